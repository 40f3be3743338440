//! The values of a root's variables, in the forms from which the program takes them.

use crate::failure::Failure;
use crate::module::call::{Call, INPUTS, ROOT_INPUTS, is_identifier, problem};
use crate::module::root::Module;
use crate::secrets::Secrets;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_hcl::{Configuration, Dialect, literal, parse_file};
use formwork_model::{Json, Path};
use serde_json::Map;
use std::collections::BTreeSet;

/// The sources of a run's variables. All of it is secret.
#[derive(Default)]
pub(in crate::module) struct Variables {
    /// The `TF_VAR_*`.
    pub(super) environment: Vec<(String, String)>,
    pub(super) files: Vec<VariableFile>,
    /// The values of sensitive variables among them.
    pub(in crate::module) secrets: Secrets,
}

pub(super) struct VariableFile {
    /// Its name in the workspace. The program loads such files by itself, in the order of their names. Unlike `-var-file`,
    /// that also gives every version the ephemeral values for a saved plan.
    pub(super) name: String,
    /// The name that its user knows.
    shown: String,
    pub(super) text: String,
}

impl Variables {
    pub(super) fn of(call: &Call, sensitive: &BTreeSet<String>) -> Result<Self, Failure> {
        if let Some(path) = call.unknown.first() {
            let message = "must be known when a root is planned. First apply the resource that it refers to, with `--only`";
            return Err(problem(path.clone(), message));
        }
        let members = |group: &str| call.properties[group].as_object().into_iter().flatten();
        let [public, secret, files] = ROOT_INPUTS;
        let mut variables = Self::default();
        for group in [public, secret] {
            for (name, value) in members(group) {
                let assignment = decoded(value).unwrap_or_default();
                let text = if group == public {
                    assignment.strip_prefix(&format!("{name}="))
                } else {
                    value.as_str()
                };
                let text = text.filter(|_| is_identifier(name));
                let text =
                    text.ok_or_else(|| problem(Path::of([group, name]), "must be the text of a variable"))?;
                variables.environment.push((format!("TF_VAR_{name}"), text.to_owned()));
                variables.add_secrets(&assignments(&format!("{name} = {text}\n")), sensitive);
            }
        }
        let mut given: Vec<_> = members(files).collect();
        given.sort_by_key(|&(key, _)| precedence(key));
        for (key, encoded) in given {
            let text = decoded(encoded)
                .ok_or_else(|| problem(Path::of([files, key]), "must be UTF-8 text in Base64"))?;
            variables.add_secrets(&assignments(&text), sensitive);
            variables.add_file(precedence(key).2, text);
        }
        variables.add_file("inputs.json", declared(call, sensitive)?.to_string());
        Ok(variables)
    }

    fn add_file(&mut self, shown: &str, text: String) {
        let ending = if shown.rsplit('.').next() == Some("json") { ".json" } else { "" };
        let name = format!("formwork-{:05}.auto.tfvars{ending}", self.files.len());
        self.files.push(VariableFile { name, shown: shown.to_owned(), text });
    }

    fn add_secrets(&mut self, values: &Json, sensitive: &BTreeSet<String>) {
        let paths: Vec<Path> = sensitive.iter().map(|name| Path::of([name.as_str()])).collect();
        self.secrets.add_declared(values, &paths);
    }

    /// A message of the program, with the files' own names.
    pub(in crate::module) fn with_own_names(&self, message: String) -> String {
        self.files.iter().fold(message, |message, file| message.replace(&file.name, &file.shown))
    }
}

/// The text in a Base64 string. The encoding keeps its public parts from being masked wherever they occur.
fn decoded(encoded: &Json) -> Option<String> {
    String::from_utf8(STANDARD.decode(encoded.as_str()?).ok()?).ok()
}

/// The place of a variable file in Terraform's order, which ends with its name.
fn precedence(key: &str) -> (Option<u32>, bool, &str) {
    match key.split_once(':').and_then(|(position, path)| Some((position.parse().ok()?, path))) {
        Some((position, path)) => (Some(position), true, path),
        None => (None, !matches!(key, "terraform.tfvars" | "terraform.tfvars.json"), key),
    }
}

/// The literal values in a variable file. The program reports one that is malformed.
fn assignments(text: &str) -> Json {
    serde_json::from_str(text).unwrap_or_else(|_| {
        let body = parse_file(text).unwrap_or_default();
        body.attributes().filter_map(|entry| Some((entry.key.as_str(), literal(&entry.value)?))).collect()
    })
}

/// The values that the forma sets.
fn declared(call: &Call, sensitive: &BTreeSet<String>) -> Result<Json, Failure> {
    let mut values = Map::new();
    for group in INPUTS {
        for (name, value) in call.properties[group].as_object().into_iter().flatten() {
            let path = Path::of([group, name]);
            if call.is_secret_at(&path) && !sensitive.contains(name) {
                let message = "is a secret, and a plan would show the values that are derived from it. Declare the root's \
                    variable with `sensitive = true`";
                return Err(problem(path, message));
            }
            values.insert(name.clone(), value.clone());
        }
    }
    let nulls = call.properties["nullInputs"].as_array().into_iter().flatten().filter_map(Json::as_str);
    values.extend(nulls.map(|name| (name.to_owned(), Json::Null)));
    Ok(values.into())
}

/// The names of a root's sensitive and ephemeral variables.
pub(super) fn sensitive_names(module: &Module) -> Result<BTreeSet<String>, Failure> {
    if !module.mentions(&["sensitive", "ephemeral"]) {
        return Ok(BTreeSet::new());
    }
    let directory = module.files.join(&module.manifest.directory);
    let read = |dialect| Configuration::read_as(&directory, dialect).and_then(|parsed| parsed.variables());
    let mut all = read(Dialect::OpenTofu).map_err(|error| Failure::rejected(error.to_string()))?;
    if module.sources.iter().any(|source| !Dialect::Terraform.knows(&source.name)) {
        all.extend(read(Dialect::Terraform).unwrap_or_default());
    }
    all.retain(|variable| variable.sensitive || variable.ephemeral);
    Ok(all.into_iter().map(|variable| variable.name).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn files_are_loaded_in_terraforms_order() {
        let mut keys =
            ["10:a.tfvars", "2:b.tfvars", "a.auto.tfvars", "terraform.tfvars.json", "terraform.tfvars"];
        let reversed: Vec<&str> = keys.into_iter().rev().collect();
        keys.sort_by_key(|&key| precedence(key));
        assert_eq!(keys[..], reversed[..]);
    }

    #[test]
    fn only_the_sensitive_values_of_a_file_are_secrets() {
        let text = STANDARD.encode("name = \"public\"\nlogin = { password = \"hidden\" }\n");
        let call = Call::new(&json!({ "variableFiles": { "terraform.tfvars": text } }), &[], &[]);
        let variables = Variables::of(&call, &["login".to_owned()].into()).expect("valid");
        assert_eq!(variables.secrets.texts().collect::<Vec<_>>(), ["hidden"]);
    }
}
