//! The declaration of a call of a Terraform module, and its inputs as expressions in Terraform's JSON syntax.

use crate::failure::Failure;
use crate::secrets::Secrets;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_model::module_call::APPROVED;
use formwork_model::{Json, Path, Segment};
use formwork_plugin::PropertyProblem;
use serde::{Deserialize, Serialize};
use serde_json::Map;

/// The properties that hold the values of variables.
pub(super) const INPUTS: [&str; 2] = ["inputs", "secretInputs"];
/// Those that only a root has. All are secret, since a credential often lacks `sensitive`.
pub(super) const ROOT_INPUTS: [&str; 3] = ["environmentInputs", "secretEnvironmentInputs", "variableFiles"];
/// The arguments of a `module` block that are not variables.
const RESERVED: [&str; 8] =
    ["source", "version", "providers", "count", "for_each", "depends_on", "lifecycle", "locals"];
/// A value of any type that no plan knows.
const UNKNOWN: &str = "jsondecode(timestamp())";

/// A call's properties, with its secrets in the clear.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Call {
    pub(super) properties: Json,
    /// The values that are known only during the apply.
    pub(super) unknown: Vec<Path>,
    pub(super) secret: Vec<Path>,
}

impl Call {
    /// A call with these properties, without the list of approved changes that the host adds to them.
    pub(super) fn new(properties: &Json, unknown: &[Path], secret: &[Path]) -> Self {
        let mut members = properties.as_object().cloned().unwrap_or_default();
        members.shift_remove(APPROVED);
        let mut secret = secret.to_vec();
        secret.sort();
        Self { properties: members.into(), unknown: unknown.to_vec(), secret }
    }

    /// The checksum, which is safe to use as the name of a directory.
    pub(super) fn checksum(&self) -> Result<&str, Failure> {
        let is_valid = |text: &&str| text.len() == 64 && text.bytes().all(|digit| digit.is_ascii_hexdigit());
        let found = self.properties["checksum"].as_str().filter(is_valid);
        found.ok_or_else(|| problem(Path::of(["checksum"]), "must be 64 hexadecimal digits"))
    }

    /// The workspace, which every root has and no other call.
    pub(super) fn workspace(&self) -> Option<&str> {
        self.properties["workspace"].as_str()
    }

    /// Whether the value at a path is unknown, wholly or in part.
    pub(super) fn is_unknown_at(&self, path: &Path) -> bool {
        self.unknown.iter().any(|unknown| unknown.contains(path) || path.contains(unknown))
    }

    /// Whether the value at a path is secret, wholly or in part. All of `secretInputs` is.
    pub(super) fn is_secret_at(&self, path: &Path) -> bool {
        secret_groups().iter().any(|group| group.contains(path))
            || self.secret.iter().any(|secret| secret.contains(path) || path.contains(secret))
    }

    /// Adds the call's secret values to those that are redacted.
    pub(super) fn add_secrets(&self, secrets: &mut Secrets) {
        secrets.add_declared(&self.properties, &self.secret);
        secrets.add_declared(&self.properties, &secret_groups());
    }

    /// The arguments that set the module's variables.
    pub(super) fn arguments(&self) -> Result<Map<String, Json>, Failure> {
        let mut all = Vec::new();
        for group in INPUTS {
            let path = Path::of([group]);
            let values = &self.properties[group];
            if self.unknown.contains(&path) || !(values.is_object() || values.is_null()) {
                return Err(problem(path, "must be a mapping whose keys are known before the apply"));
            }
            for (name, value) in values.as_object().into_iter().flatten() {
                let mut path = path.key(name.as_str());
                all.push((name.as_str(), self.expression(value, &mut path), path));
            }
        }
        let nulls = self.properties["nullInputs"].as_array().into_iter().flatten();
        all.extend(
            nulls.map(|name| (name.as_str().unwrap_or_default(), Json::Null, Path::of(["nullInputs"]))),
        );
        let mut arguments = Map::new();
        for (name, value, path) in all {
            if !is_identifier(name) || RESERVED.contains(&name) {
                return Err(problem(path, "is not a possible name of a variable"));
            }
            if arguments.insert(name.to_owned(), value).is_some() {
                return Err(problem(path, "sets a variable that is set already"));
            }
        }
        Ok(arguments)
    }

    /// An input as an expression, in which secret parts are `sensitive` and unknown parts stay unknown in a plan.
    fn expression(&self, value: &Json, path: &mut Path) -> Json {
        let is_secret =
            self.secret.iter().any(|secret| secret.contains(path)) || Path::of([INPUTS[1]]).contains(path);
        if self.unknown.contains(path) {
            return if is_secret { format!("${{sensitive({UNKNOWN})}}") } else { format!("${{{UNKNOWN}}}") }
                .into();
        }
        if is_secret && !self.is_unknown_at(path) {
            return format!("${{sensitive(jsondecode({}))}}", encoded(&value.to_string())).into();
        }
        let mut below = |segment: Segment, value: &Json| {
            path.push(segment);
            let found = self.expression(value, path);
            path.pop();
            found
        };
        match value {
            Json::Array(items) => {
                items.iter().enumerate().map(|(at, item)| below(Segment::Index(at), item)).collect()
            }
            Json::Object(members) => members
                .iter()
                .map(|(key, member)| (text(key), below(Segment::Key(key.as_str().into()), member)))
                .collect(),
            Json::String(plain) => text(plain).into(),
            _ => value.clone(),
        }
    }
}

/// The template whose result is exactly this text. In Terraform's JSON every string and every key is a template.
pub(super) fn text(plain: &str) -> String {
    if plain.contains("${") || plain.contains("%{") {
        format!("${{{}}}", encoded(plain))
    } else {
        plain.to_owned()
    }
}

/// An HCL expression that gives this text. Base64 avoids all escaping.
fn encoded(plain: &str) -> String {
    format!("base64decode(\"{}\")", STANDARD.encode(plain))
}

pub(super) fn is_identifier(name: &str) -> bool {
    name.starts_with(|first: char| first.is_alphabetic() || first == '_')
        && name.chars().all(|letter| letter.is_alphanumeric() || letter == '_' || letter == '-')
}

pub(super) fn problem(path: Path, message: &str) -> Failure {
    Failure::Rejected(vec![PropertyProblem { path, message: message.to_owned() }])
}

/// The properties that are secret as a whole.
fn secret_groups() -> [Path; 4] {
    [INPUTS[1], ROOT_INPUTS[0], ROOT_INPUTS[1], ROOT_INPUTS[2]].map(|group| Path::of([group]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn no_input_is_evaluated_or_changes_the_call() {
        let arguments =
            |properties: Json| Call::new(&properties, &[], &[]).arguments().ok().map(Json::Object);
        let quoted = r#"${base64decode("JHt4fQ==")}"#;
        assert_eq!(
            arguments(json!({ "inputs": { "a": { "${x}": ["${x}"] } } })),
            Some(json!({ "a": { quoted: [quoted] } }))
        );
        for name in ["source", "for_each", "//", ""] {
            assert_eq!(arguments(json!({ "inputs": { name: "x" } })), None, "{name}");
        }
        assert_eq!(arguments(json!({ "inputs": { "a": 1 }, "nullInputs": ["a"] })), None);
    }

    #[test]
    fn only_the_unknown_or_secret_part_of_a_value_is_marked() {
        let list = Path::of(["inputs", "ids"]);
        let call =
            Call::new(&json!({ "inputs": { "ids": ["a", null, "x"] } }), &[list.index(1)], &[list.index(2)]);
        assert_eq!(
            call.arguments().expect("they are valid")["ids"],
            json!(["a", "${jsondecode(timestamp())}", r#"${sensitive(jsondecode(base64decode("Ingi")))}"#])
        );
    }
}
