//! The values of a root's variables, in the forms from which the program takes them.

use crate::failure::Failure;
use crate::json::numbers_and_texts;
use crate::module::call::{Call, INPUTS, ROOT_INPUTS, is_identifier, problem};
use crate::module::root::Module;
use crate::module::sent::SentCode;
use crate::secrets::Secrets;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::group::{EPHEMERAL_INPUTS, EphemeralValues, variable_file_order};
use formwork_hcl::{Configuration, Dialect, literal, parse_file};
use formwork_model::{Json, Path, as_text};
use serde_json::Map;
use std::collections::{BTreeMap, BTreeSet};

/// The sources of a run's variables. All of it is secret.
#[derive(Default)]
pub(in crate::module) struct Variables {
    /// The `TF_VAR_*`.
    pub(super) environment: Vec<(String, String)>,
    pub(super) files: Vec<VariableFile>,
    /// The values of sensitive variables among them.
    pub(in crate::module) secrets: Secrets,
    /// The values of ephemeral variables. Unlike those, they are masked without being stored.
    pub(in crate::module) ephemeral_secrets: Secrets,
    /// The numbers in sensitive variables, as texts.
    pub(super) secret_numbers: Vec<String>,
    /// The strings and numbers in all but the ephemeral ones.
    pub(super) scalars: Vec<Scalar>,
}

/// A string or a number in a variable's value.
pub(super) struct Scalar {
    pub(super) is_sensitive: bool,
    pub(super) text: String,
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
    pub(super) fn from_call(
        call: &Call,
        sensitive: &BTreeSet<String>,
        ephemeral: EphemeralValues,
    ) -> Result<Self, Failure> {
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
                variables.add_scalars(&Json::from(text), sensitive.contains(name));
                variables.add_secrets(&assignments(&format!("{name} = {text}\n")), sensitive);
            }
        }
        let mut given: Vec<_> = members(files).collect();
        given.sort_by_key(|&(key, _)| variable_file_order(key));
        for (key, encoded) in given {
            let text = decoded(encoded)
                .ok_or_else(|| problem(Path::of([files, key]), "must be UTF-8 text in Base64"))?;
            variables.add_secrets(&assignments(&text), sensitive);
            variables.add_file(variable_file_order(key).2, text);
        }
        variables.add_ephemeral(ephemeral);
        let inputs = declared(call, sensitive)?;
        for (name, value) in inputs.as_object().into_iter().flatten() {
            variables.add_scalars(value, sensitive.contains(name));
        }
        variables.add_file("inputs.json", inputs.to_string());
        Ok(variables)
    }

    fn add_ephemeral(&mut self, EphemeralValues { environment, values, .. }: EphemeralValues) {
        let whole = [Path::root()];
        for (name, text) in environment {
            self.ephemeral_secrets.add(&text);
            self.ephemeral_secrets.add_declared(&assignments(&format!("{name} = {text}\n")), &whole);
            let key = format!("TF_VAR_{name}");
            self.environment.retain(|(earlier, _)| *earlier != key);
            self.environment.push((key, text));
        }
        if !values.is_empty() {
            let values: Json = values.into_iter().collect();
            self.ephemeral_secrets.add_declared(&values, &whole);
            self.add_file("ephemeral.json", values.to_string());
        }
    }

    fn add_file(&mut self, shown: &str, text: String) {
        let ending = if shown.rsplit('.').next() == Some("json") { ".json" } else { "" };
        let name = format!("formwork-{:05}.auto.tfvars{ending}", self.files.len());
        self.files.push(VariableFile { name, shown: shown.to_owned(), text });
    }

    fn add_secrets(&mut self, values: &Json, sensitive: &BTreeSet<String>) {
        let paths: Vec<Path> = sensitive.iter().map(|name| Path::of([name.as_str()])).collect();
        self.secrets.add_declared(values, &paths);
        for (name, value) in values.as_object().into_iter().flatten() {
            self.add_scalars(value, sensitive.contains(name));
        }
    }

    fn add_scalars(&mut self, value: &Json, is_sensitive: bool) {
        for scalar in numbers_and_texts(value) {
            let text = as_text(scalar);
            if is_sensitive && scalar.is_number() {
                self.secret_numbers.push(text.clone());
            }
            self.scalars.push(Scalar { is_sensitive, text });
        }
    }

    /// A message of the program, with the files' own names.
    pub(in crate::module) fn with_own_names(&self, message: String) -> String {
        self.files.iter().fold(message, |message, file| message.replace(&file.name, &file.shown))
    }
}

/// The text in a Base64 string. The encoding keeps its public parts from being masked wherever they occur.
pub(in crate::module) fn decoded(encoded: &Json) -> Option<String> {
    String::from_utf8(STANDARD.decode(encoded.as_str()?).ok()?).ok()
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

/// The literal values in a call's variable files.
pub(super) fn assigned_in(call: &Call) -> Map<String, Json> {
    let mut files: Vec<_> = call.properties[ROOT_INPUTS[2]].as_object().into_iter().flatten().collect();
    files.sort_by_key(|&(key, _)| variable_file_order(key));
    let mut values = Map::new();
    for text in files.into_iter().filter_map(|(_, encoded)| decoded(encoded)) {
        if let Json::Object(own) = assignments(&text) {
            values.extend(own);
        }
    }
    values
}

/// The values that a call gives its variables. Those of the environment stay encoded.
pub(super) fn values_of(call: &Call) -> Map<String, Json> {
    let group = |name: &str| call.properties[name].as_object().cloned().unwrap_or_default();
    let mut values = group(ROOT_INPUTS[0]);
    values.extend(group(ROOT_INPUTS[1]));
    values.extend(assigned_in(call));
    values.extend(INPUTS.into_iter().flat_map(group));
    values
}

/// The names of the variables that a call's properties set.
pub(super) fn names_set_by(call: &Call) -> BTreeSet<String> {
    let groups = INPUTS.into_iter().chain([ROOT_INPUTS[0], ROOT_INPUTS[1]]);
    let members = groups.filter_map(|group| call.properties[group].as_object()).flat_map(Map::keys);
    let nulls = call.properties["nullInputs"].as_array().into_iter().flatten().filter_map(Json::as_str);
    let mut names: BTreeSet<String> = members.cloned().chain(nulls.map(str::to_owned)).collect();
    names.extend(assigned_in(call).into_iter().map(|(name, _)| name));
    names
}

/// The variables of a root's code.
#[derive(Default)]
pub(super) struct DeclaredVariables {
    pub(super) names: BTreeSet<String>,
    /// The sensitive and the ephemeral ones.
    pub(super) sensitive: BTreeSet<String>,
    /// The ephemeral ones, and whether each is required.
    pub(super) ephemeral: BTreeMap<String, bool>,
}

impl DeclaredVariables {
    pub(super) fn from_module(module: &Module) -> Result<Self, Failure> {
        let directory = module.files.join(&module.manifest.directory);
        let read =
            |dialect| Configuration::read_as(&directory, dialect).and_then(|parsed| parsed.variables());
        let mut all = read(Dialect::OpenTofu).map_err(|error| Failure::rejected(error.to_string()))?;
        if module.sources.iter().any(|source| !Dialect::Terraform.knows(&source.name)) {
            all.extend(read(Dialect::Terraform).unwrap_or_default());
        }
        let mut this = Self::default();
        for variable in all {
            if variable.sensitive || variable.ephemeral {
                this.sensitive.insert(variable.name.clone());
            }
            if variable.ephemeral {
                this.ephemeral.insert(variable.name.clone(), variable.is_required);
            }
            this.names.insert(variable.name);
        }
        Ok(this)
    }

    /// Like [`Self::from_module`], but without parsing a root that has no secret variable.
    pub(super) fn secret_ones(module: &Module) -> Result<Self, Failure> {
        if module.mentions(&["sensitive", "ephemeral"]) {
            Self::from_module(module)
        } else {
            Ok(Self::default())
        }
    }

    /// The names of those whose values may be stored.
    pub(super) fn stored(self) -> BTreeSet<String> {
        self.names.into_iter().filter(|name| !self.ephemeral.contains_key(name)).collect()
    }

    /// The values of the ephemeral ones: those that a request has `given`, or else those that the operator has.
    ///
    /// # Errors
    /// One that is required, or that the call was declared with, has none. Its default could lead to another account.
    pub(super) fn ephemeral_values(
        &self,
        call: &Call,
        given: &[EphemeralValues],
        sent: Option<&SentCode>,
    ) -> Result<EphemeralValues, Failure> {
        let mut all = EphemeralValues::default();
        all.environment
            .extend(self.ephemeral.keys().filter_map(|name| Some((name.clone(), granted(name, sent)?))));
        for values in given {
            if values.is_for_root(call.properties["source"].as_str(), call.workspace()) {
                all.extend(values.clone());
            }
        }
        all.environment.retain(|name, _| self.ephemeral.contains_key(name));
        all.values.retain(|name, _| self.ephemeral.contains_key(name));
        for (name, is_required) in &self.ephemeral {
            let is_needed = *is_required || listed_ephemeral(call).any(|listed| listed == name);
            if is_needed && all.names().all(|own| own != name) && !names_set_by(call).contains(name) {
                let how = if crate::confinement::policy().is_some() {
                    let grant = how_to_grant(name, sent);
                    format!("in the root's project; `drift` also needs the stack's name. {grant}")
                } else {
                    "again".to_owned()
                };
                return Err(Failure::rejected(format!(
                    "its ephemeral variable `{name}` has no value, and none is ever stored. Set `TF_VAR_{name}`, and run the \
                     command {how}"
                )));
            }
        }
        Ok(all)
    }
}

/// The names of a root's ephemeral variables.
pub(in crate::module) fn ephemeral_names(module: &Module) -> Result<Vec<String>, Failure> {
    Ok(DeclaredVariables::secret_ones(module)?.ephemeral.into_keys().collect())
}

/// The ephemeral variables that a call was declared with.
pub(super) fn listed_ephemeral(call: &Call) -> impl Iterator<Item = &str> {
    call.properties[EPHEMERAL_INPUTS].as_array().into_iter().flatten().filter_map(Json::as_str)
}

/// The value of an ephemeral variable that the operator, or the user of a command without a server, has given all runs.
fn granted(name: &str, sent: Option<&SentCode>) -> Option<String> {
    let key = format!("TF_VAR_{name}");
    match sent {
        Some(sent) => sent.environment.iter().find(|(own, _)| *own == *key)?.1.to_str().map(str::to_owned),
        // An operation that a command resumes has no request.
        None => crate::module::caller::variable(&key).or_else(|| std::env::var(&key).ok()),
    }
}

fn how_to_grant(name: &str, sent: Option<&SentCode>) -> String {
    let setting =
        if sent.is_some() { "the target's `grants`" } else { "the `environment` of `terraform-modules`" };
    format!("For the server's own work, its operator can add `TF_VAR_{name}` to {setting} in `plugins.json`")
}

/// On a server, the warning about a root whose background work will lack an ephemeral value.
pub(in crate::module) fn background_warning(call: &Call, sent: Option<&SentCode>) -> Option<String> {
    crate::confinement::policy()?;
    let name = listed_ephemeral(call).find(|name| granted(name, sent).is_none())?;
    Some(format!(
        "its ephemeral variable `{name}` is not stored, so the server's syncs, drift checks, policies and resumed operations will lack it and \
         fail. {}",
        how_to_grant(name, sent)
    ))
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
        keys.sort_by_key(|&key| variable_file_order(key));
        assert_eq!(keys[..], reversed[..]);
    }

    #[test]
    fn only_the_sensitive_values_of_a_file_are_secrets() {
        let text = STANDARD.encode("name = \"public\"\nlogin = { password = \"hidden\" }\n");
        let call = Call::new(&json!({ "variableFiles": { "terraform.tfvars": text } }), &[], &[]);
        let variables = Variables::from_call(&call, &["login".to_owned()].into(), EphemeralValues::default())
            .expect("valid");
        assert_eq!(variables.secrets.texts().collect::<Vec<_>>(), ["hidden"]);
    }
}
