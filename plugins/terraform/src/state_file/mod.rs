//! Reads a Terraform or OpenTofu state file of version 4.
//!
//! A state file holds secrets in the clear, so no error quotes a value from it.

mod address;
mod delegated;
#[cfg(test)]
mod tests;

pub(crate) use address::parts as address_parts;
pub use address::{ProviderConfig, call_of, selects, without_keys};
pub use delegated::{DELEGATED_KEY, delegated};
pub use formwork_forma_model::extract::PUBLIC_WORDS_KEY;

use formwork_model::{Json, Secret};
use serde_json::error::Category;
use std::collections::{BTreeMap, BTreeSet};

/// The only version of the format that is read. Terraform has written it since 0.12.
const VERSION: u64 = 4;

/// The managed objects and the outputs of a state file.
#[derive(Debug, Default)]
pub struct StateFile {
    /// The instances of managed resources, in the order of the file. Deposed objects are among them.
    pub instances: Vec<Instance>,
    /// The addresses of the data sources.
    pub data_sources: Vec<String>,
    /// The instances of the root module's data sources.
    pub data: Vec<Instance>,
    /// The outputs that are not sensitive.
    pub outputs: BTreeMap<String, Json>,
    /// The names of the sensitive outputs.
    pub sensitive_outputs: Vec<String>,
}

/// One object of a managed resource.
#[derive(Debug)]
pub struct Instance {
    /// Its address: `module.net["eu"].aws_subnet.public[0]`.
    pub address: String,
    /// The module instance that it is in; empty for the root module.
    pub module: String,
    /// The provider's name for its type.
    pub provider_type: String,
    /// The provider configuration that manages it.
    pub provider: ProviderConfig,
    /// Whether it was replaced, and still has to be deleted.
    pub is_deposed: bool,
    /// Its element of `instances`, with `address` added so that equal objects get different native ids.
    pub json: Secret<Json>,
    /// The address without keys, by which dependencies name it.
    pub resource: String,
}

/// Why a file is not a state that can be imported. Each message follows the file's name and a colon.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum StateError {
    /// There is no text.
    #[error("it is empty. If the state is in a remote backend, save it with `terraform state pull > FILE`")]
    Empty,
    /// The JSON ends early.
    #[error(
        "it is truncated: the JSON ends early, at line {line}. Use `terraform.tfstate.backup`, or save the state again with `terraform state pull > FILE`"
    )]
    Truncated {
        /// The last line.
        line: usize,
    },
    /// The text is not JSON.
    #[error(
        "it is not valid JSON (line {line}, column {column}). Save the state with `terraform state pull > FILE`"
    )]
    NotJson {
        /// The line of the first error, from 1.
        line: usize,
        /// Its column, from 1.
        column: usize,
    },
    /// OpenTofu encrypted it.
    #[error(
        "it is encrypted. Save a decrypted copy with `tofu state pull > FILE`, and delete the copy after the import"
    )]
    Encrypted,
    /// It is the output of `terraform show -json`.
    #[error(
        "it is the output of `terraform show -json`, which lacks the providers' private data. Save the state with `terraform state pull > FILE`"
    )]
    Shown,
    /// It is `.terraform/terraform.tfstate`.
    #[error(
        "it holds the settings of a backend, not a state. Save the state with `terraform state pull > FILE`"
    )]
    Backend,
    /// Its format is older.
    #[error(
        "it has state version {0}, and only version {VERSION} can be imported. Upgrade it with `terraform apply -refresh-only`"
    )]
    Older(u64),
    /// Its format is newer.
    #[error("it has state version {0}, which is newer than version {VERSION}. Upgrade Formwork")]
    Newer(u64),
    /// A part of it is missing or has another shape.
    #[error("it is not a valid Terraform state: `{path}` {problem}")]
    Invalid {
        /// Which part.
        path: String,
        /// The rest of a sentence that describes the problem.
        problem: &'static str,
    },
}

fn invalid(path: impl Into<String>, problem: &'static str) -> StateError {
    StateError::Invalid { path: path.into(), problem }
}

impl StateFile {
    /// Parses the text of a state file.
    pub fn parse(text: &str) -> Result<Self, StateError> {
        let document = document(text)?;
        let mut state = Self::default();
        let resources = match &document["resources"] {
            Json::Null => &[][..],
            resources => resources.as_array().ok_or_else(|| invalid("resources", "is not a list"))?,
        };
        for (position, resource) in resources.iter().enumerate() {
            let added = state.add(resource, &format!("resources[{position}]"));
            // The values of a data source are only a convenience.
            if resource["mode"] != "data" {
                added?;
            }
        }
        let mut seen = BTreeSet::new();
        if let Some(twice) =
            state.instances.iter().find(|instance| !instance.is_deposed && !seen.insert(&instance.address))
        {
            return Err(invalid(&twice.address, "is in it twice"));
        }
        for (name, output) in document["outputs"].as_object().into_iter().flatten() {
            if output["sensitive"] == true {
                state.sensitive_outputs.push(name.clone());
            } else {
                state.outputs.insert(name.clone(), output["value"].clone());
            }
        }
        Ok(state)
    }

    /// Adds the instances of one element of `resources`. `at` is its path, for errors.
    fn add(&mut self, resource: &Json, at: &str) -> Result<(), StateError> {
        let text =
            |key| resource[key].as_str().ok_or_else(|| invalid(format!("{at}.{key}"), "is not a string"));
        let module = resource["module"].as_str().unwrap_or_default();
        let prefix = if module.is_empty() { String::new() } else { format!("{module}.") };
        let provider_type = text("type")?;
        let name = text("name")?;
        let mode = match text("mode")? {
            "managed" => "",
            "data" => {
                self.data_sources.push(format!("{prefix}data.{provider_type}.{name}"));
                if !module.is_empty() {
                    return Ok(());
                }
                "data."
            }
            "ephemeral" => return Ok(()),
            _ => return Err(invalid(format!("{at}.mode"), "is neither `managed` nor `data`")),
        };
        let whole = format!("{prefix}{mode}{provider_type}.{name}");
        let instances = resource["instances"].as_array();
        let instances = instances.ok_or_else(|| invalid(format!("{at}.instances"), "is not a list"))?;
        for (position, instance) in instances.iter().enumerate() {
            let at = |key| format!("{at}.instances[{position}].{key}");
            let key = address::key(&instance["index_key"]);
            let key = key.ok_or_else(|| invalid(at("index_key"), "is neither a number nor a string"))?;
            if !instance["attributes"].is_object() {
                let problem = "is missing. Run `terraform apply -refresh-only` to bring the state up to date";
                return Err(invalid(at("attributes"), problem));
            }
            // With `for_each` on a provider, OpenTofu names the provider in each instance.
            let provider = instance["provider"].as_str().map_or_else(|| text("provider"), Ok)?;
            let provider = ProviderConfig::parse(provider);
            let address = format!("{whole}{key}");
            let mut json = instance.clone();
            json["address"] = address.as_str().into();
            let list = if mode.is_empty() { &mut self.instances } else { &mut self.data };
            list.push(Instance {
                address,
                module: module.to_owned(),
                provider_type: provider_type.to_owned(),
                provider: provider
                    .ok_or_else(|| invalid(&whole, "has a provider address that cannot be read"))?,
                is_deposed: instance["deposed"].as_str().is_some_and(|key| !key.is_empty()),
                json: Secret::new(json),
                resource: without_keys(&whole),
            });
        }
        Ok(())
    }

    /// For each instance, the resources that it depends on, each as the positions of its instances.
    ///
    /// A state names dependencies without keys. Of a resource in a repeated module, only the instances in the nearest
    /// module instance count.
    pub fn dependencies(&self) -> Vec<Vec<Vec<usize>>> {
        let mut by_resource: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for (position, instance) in self.instances.iter().enumerate() {
            by_resource.entry(&instance.resource).or_default().push(position);
        }
        let of = |instance: &Instance| {
            let json = instance.json.expose();
            // Terraform 0.12 wrote `depends_on`.
            let named = ["dependencies", "depends_on"].into_iter().filter_map(|key| json[key].as_array());
            let named: BTreeSet<String> =
                named.flatten().filter_map(Json::as_str).map(without_keys).collect();
            let others = named.iter().filter(|name| **name != instance.resource);
            others.filter_map(|name| Some(self.nearest(instance, by_resource.get(name.as_str())?))).collect()
        };
        self.instances.iter().map(of).collect()
    }

    /// The candidates whose module path shares the most leading parts with that of `to`.
    fn nearest(&self, to: &Instance, candidates: &[usize]) -> Vec<usize> {
        let shared =
            |position: &usize| address::shared_modules(&to.module, &self.instances[*position].module);
        let most = candidates.iter().map(shared).max();
        candidates.iter().copied().filter(|position| Some(shared(position)) == most).collect()
    }
}

/// The JSON of a state of the right version.
fn document(text: &str) -> Result<Json, StateError> {
    if text.trim().is_empty() {
        return Err(StateError::Empty);
    }
    let document: Json = serde_json::from_str(text).map_err(|error| match error.classify() {
        Category::Eof => StateError::Truncated { line: error.line() },
        _ => StateError::NotJson { line: error.line(), column: error.column() },
    })?;
    let has = |key| document.get(key).is_some();
    if has("encrypted_data") || has("encryption_version") {
        return Err(StateError::Encrypted);
    }
    if has("format_version") {
        return Err(StateError::Shown);
    }
    if has("backend") && !has("resources") {
        return Err(StateError::Backend);
    }
    match document["version"].as_u64() {
        Some(VERSION) => Ok(document),
        Some(version) if version < VERSION => Err(StateError::Older(version)),
        Some(version) => Err(StateError::Newer(version)),
        None => Err(invalid("version", "is missing")),
    }
}
