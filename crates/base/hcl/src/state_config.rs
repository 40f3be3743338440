//! Says which state a backend's settings and a workspace lead to, whether a root writes it or a data source reads it.

use crate::constants::{Scope, text};
use crate::{Configuration, Inputs, TopLevelBlock, literal};
use hcl::edit::structure::Body;
use serde_json::{Map, Value, json};
use std::path::{Path, PathBuf};

/// The backend that keeps a state in a file.
pub const LOCAL_BACKEND: &str = "local";
const DEFAULT_WORKSPACE: &str = "default";

/// The settings of a backend that say where its state is. A dot leads into a block. An unknown backend has none.
pub fn locating_settings(backend: &str) -> &'static [&'static str] {
    match backend {
        LOCAL_BACKEND => &["path", "workspace_dir"],
        "s3" => &["bucket", "key", "workspace_key_prefix"],
        "gcs" => &["bucket", "prefix"],
        "azurerm" => &["storage_account_name", "container_name", "key"],
        "oss" | "cos" => &["bucket", "prefix", "key"],
        "consul" => &["path"],
        "http" => &["address"],
        "pg" => &["conn_str", "schema_name"],
        "kubernetes" => &["secret_suffix", "namespace"],
        "remote" => &["organization", "hostname", "workspaces.name", "workspaces.prefix"],
        _ => &[],
    }
}

/// The place of a state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StateLocation {
    /// A file. A relative path starts at the root module.
    File(PathBuf),
    /// A text that is the same for all spellings of one state in a backend of this type.
    Remote(String),
}

/// A backend with its [locating settings](locating_settings) and a workspace, as they are written. An unset one is empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateConfig {
    /// The backend's type.
    pub backend: String,
    /// The workspace.
    pub workspace: String,
    values: Vec<String>,
}

impl StateConfig {
    /// Collects the settings. `setting` gives null for one that is unset, and `None` for one that is not known.
    pub fn new(backend: &str, workspace: &str, setting: impl Fn(&str) -> Option<Value>) -> Option<Self> {
        let value_of = |name: &&str| {
            let value = match name.split_once('.') {
                Some((block, inner)) => {
                    let outer = setting(block)?;
                    outer.get(0).unwrap_or(&outer)[inner].clone()
                }
                None => setting(name)?,
            };
            if value.is_null() { Some(String::new()) } else { text(&value) }
        };
        let values = locating_settings(backend).iter().map(value_of).collect::<Option<_>>()?;
        Some(Self { backend: backend.to_owned(), workspace: workspace.to_owned(), values })
    }

    /// `BACKEND:DIGEST`, by which a run recognises exactly these values. The digest is SHA-256 of the backend, the workspace
    /// and the settings, on lines of their own.
    pub fn spelling(&self) -> String {
        let lines = [&[self.backend.clone(), self.workspace.clone()], &self.values[..]].concat();
        format!("{}:{}", self.backend, formwork_model::sha256_hex(lines.join("\n").as_bytes()))
    }

    /// The place of the state; `None` if a setting that it depends on is left to `init` or to the environment.
    pub fn location(&self) -> Option<StateLocation> {
        let workspace = or(&self.workspace, DEFAULT_WORKSPACE);
        let is_default = workspace == DEFAULT_WORKSPACE;
        let values: Vec<&str> = self.values.iter().map(String::as_str).collect();
        let parts = match (self.backend.as_str(), &values[..]) {
            (LOCAL_BACKEND, [path, _]) if is_default => {
                return Some(StateLocation::File(or(path, "terraform.tfstate").into()));
            }
            (LOCAL_BACKEND, [_, directory]) => {
                let directory = Path::new(or(directory, "terraform.tfstate.d"));
                return Some(StateLocation::File(directory.join(workspace).join("terraform.tfstate")));
            }
            (_, [] | ["", ..]) | ("s3", [_, "", _]) | ("azurerm", [_, "", _] | [_, _, ""]) => return None,
            ("s3", [bucket, key, _]) if is_default => json!([bucket, key]),
            ("s3", [bucket, key, prefix]) => {
                json!([bucket, format!("{}/{workspace}/{key}", or(prefix, "env:"))])
            }
            ("gcs", [bucket, prefix]) => json!([bucket, prefix.trim_matches('/'), workspace]),
            ("azurerm", [account, container, key]) if is_default => json!([account, container, key]),
            ("azurerm", [account, container, key]) => {
                json!([account, container, format!("{key}env:{workspace}")])
            }
            ("http", [address]) => json!([without_login(address)]),
            ("pg", [address, schema]) => {
                let database = without_login(address).split('?').next();
                json!([database, or(schema, "terraform_remote_state"), workspace])
            }
            ("kubernetes", [suffix, namespace]) => json!([suffix, or(namespace, "default"), workspace]),
            ("remote", [organization, host, name, prefix]) => {
                let prefixed = format!("{prefix}{workspace}");
                json!([organization, or(host, "app.terraform.io"), or(name, &prefixed)])
            }
            _ => json!([values, workspace]),
        };
        Some(StateLocation::Remote(parts.to_string()))
    }
}

fn or<'a>(value: &'a str, default: &'a str) -> &'a str {
    if value.is_empty() { default } else { value }
}

/// A URL from its host on. A reader may log in as somebody else.
fn without_login(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let authority = rest.split('/').next().unwrap_or_default();
    authority.rfind('@').map_or(rest, |at| &rest[at + 1..])
}

/// The type of the backend in a `terraform` block, and its settings by name. One that is not a constant is `None`.
fn backend_in(settings: &TopLevelBlock, scope: &Scope<'_>) -> Option<(String, Inputs)> {
    if settings.is_json() {
        let (backend, body) = match settings.attribute("cloud") {
            Some(cloud) => ("remote".to_owned(), literal(cloud)?),
            None => literal(settings.attribute("backend")?)?.as_object()?.clone().into_iter().next()?,
        };
        let members = body.as_object()?.iter();
        return Some((backend, members.map(|(name, value)| (name.clone(), Some(value.clone()))).collect()));
    }
    let block =
        settings.block.body.blocks().find(|own| own.has_ident("backend") || own.has_ident("cloud"))?;
    let backend = block.labels.first().map_or("remote", |label| label.as_str());
    let arguments = |body: &Body| -> Inputs {
        body.attributes().map(|own| (own.key.as_str().to_owned(), scope.value(&own.value, false))).collect()
    };
    let mut values = arguments(&block.body);
    for inner in block.body.blocks() {
        let known: Option<Map<String, Value>> =
            arguments(&inner.body).into_iter().map(|(name, value)| Some((name, value?))).collect();
        values.insert(inner.ident.as_str().to_owned(), known.map(Value::Object));
    }
    Some((backend.to_owned(), values))
}

impl Configuration {
    /// The type of the backend that a root declares, and its settings by name.
    pub fn backend(&self, inputs: &Inputs) -> Option<(String, Inputs)> {
        let scope = Scope::new(self, inputs);
        // An override file comes last, and wins.
        self.of_kind("terraform").filter_map(|block| backend_in(block, &scope)).last()
    }

    /// The type of a root's backend, and the settings for one workspace unless they are not constants.
    pub fn own_state(&self, inputs: &Inputs, workspace: &str) -> (String, Option<StateConfig>) {
        let (backend, values) =
            self.backend(inputs).unwrap_or_else(|| (LOCAL_BACKEND.to_owned(), Inputs::new()));
        let setting = |name: &str| values.get(name).cloned().unwrap_or(Some(Value::Null));
        let config = StateConfig::new(&backend, workspace, setting);
        (backend, config)
    }
}
