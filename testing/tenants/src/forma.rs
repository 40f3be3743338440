//! Builds formae in the JSON form that the command line sends.

use base64::Engine as _;
use serde_json::{Value, json};
use std::path::Path;

pub(crate) const FILE: &str = "LOCAL::FS::File";
pub(crate) const DIRECTORY: &str = "LOCAL::FS::Directory";
pub(crate) const SQL_DATABASE: &str = "POSTGRES::Server::Database";
pub(crate) const SQL_SCHEMA: &str = "POSTGRES::Database::Schema";
pub(crate) const PASSWORD: &str = "LOCAL::Random::Password";
pub(crate) const ROLE: &str = "POSTGRES::Server::Role";
/// Its create overwrites a file that exists.
pub(crate) const PROVIDER_FILE: &str = "TFLOCAL::File::File";
pub(crate) const DATA_SOURCE: &str = "TFLOCAL::DataSource::File";

/// Ten years. No policy acts while the test runs, unless a request makes it.
pub(crate) const LONG: u64 = 315_360_000;

#[derive(Clone, Default)]
pub(crate) struct Forma {
    pub(crate) stacks: Vec<Value>,
    pub(crate) targets: Vec<Value>,
    pub(crate) policies: Vec<Value>,
    pub(crate) resources: Vec<Value>,
    /// The flags that single out resources or targets, such as `Replace`.
    pub(crate) selection: Option<Value>,
}

impl Forma {
    /// Adds a stack, a target or a policy in place of any that has its label.
    pub(crate) fn declare(list: &mut Vec<Value>, declaration: Value) {
        list.retain(|other| other["Label"] != declaration["Label"]);
        list.push(declaration);
    }

    /// Adds a resource, and returns it for further members.
    pub(crate) fn add(
        &mut self,
        [stack, target, type_name, label]: [&str; 4],
        properties: Value,
    ) -> &mut Value {
        let mut resource = json!({ "Label": label, "Type": type_name, "Stack": stack, "Target": target });
        resource["Properties"] = properties;
        let at = self.resources.len();
        self.resources.push(resource);
        &mut self.resources[at]
    }

    /// Adds a file whose path is its label.
    pub(crate) fn file(
        &mut self,
        [stack, target, label]: [&str; 3],
        content: impl Into<Value>,
    ) -> &mut Value {
        let content = content.into();
        let key = if content["$visibility"] == "Opaque" { "secretContent" } else { "content" };
        self.add([stack, target, FILE, label], json!({ "path": label, key: content }))
    }

    /// The labels of the targets that its resources name and that it does not declare.
    pub(crate) fn known_targets(&self) -> Vec<&Value> {
        let mut known = Vec::new();
        for label in self.resources.iter().map(|resource| &resource["Target"]) {
            if !known.contains(&label) && self.targets.iter().all(|target| target["Label"] != *label) {
                known.push(label);
            }
        }
        known
    }

    /// The whole document. Its schemas are taken from a forma that the binary has evaluated.
    pub(crate) fn json(&self, evaluated: &Value) -> Value {
        let mut schemas = json!({});
        for name in self.resources.iter().filter_map(|resource| resource["Type"].as_str()) {
            schemas[name] = evaluated["Schemas"][name].clone();
        }
        let mut targets = self.targets.clone();
        for target in &mut targets {
            let mut samples = evaluated["Targets"].as_array().into_iter().flatten();
            let sample = samples.find(|sample| sample["Namespace"] == target["Namespace"]);
            target["ConfigSchema"] = sample.map_or_default(|sample| sample["ConfigSchema"].clone());
        }
        json!({
            "Stacks": self.stacks, "Targets": targets, "KnownTargets": self.known_targets(), "Policies": self.policies,
            "Resources": self.resources, "Selection": self.selection.as_ref().unwrap_or(&json!({})), "Schemas": schemas,
        })
    }
}

fn target(label: &str, namespace: &str, mut config: Value) -> Value {
    config["Type"] = namespace.into();
    json!({ "Label": label, "Namespace": namespace, "Config": config, "Discoverable": false })
}

pub(crate) fn local_target(label: &str, root: &Path) -> Value {
    target(label, "LOCAL", json!({ "Root": root }))
}

pub(crate) fn database_target(label: &str, port: u16, password: Value) -> Value {
    let mut config = json!({ "Host": "127.0.0.1", "Port": port, "User": "postgres", "Database": "postgres", "SslMode": "disable" });
    config["Password"] = password;
    target(label, "POSTGRES", config)
}

/// A target of Terraform's `local` provider, which reads any file that the server can.
pub(crate) fn provider_target(label: &str) -> Value {
    json!({ "Label": label, "Namespace": "TFLOCAL", "Config": {}, "Discoverable": false })
}

pub(crate) fn secret(value: &str) -> Value {
    json!({ "$value": value, "$visibility": "Opaque", "$strategy": "Update" })
}

pub(crate) fn reference([stack, type_name, label, property]: [&str; 4]) -> Value {
    let visibility = if type_name == PASSWORD { "Opaque" } else { "Clear" };
    json!({ "$res": true, "$label": label, "$type": type_name, "$stack": stack, "$property": property, "$visibility": visibility })
}

/// A string with a reference in it.
pub(crate) fn embedded(reference: &Value) -> Value {
    let frame = base64::engine::general_purpose::STANDARD.encode(reference.to_string());
    json!({ "$embed": true, "$template": format!("<\u{1e}{frame}\u{1f}>") })
}

pub(crate) fn named_ttl(label: &str, seconds: u64) -> Value {
    json!({ "Type": "ttl", "Label": label, "TTLSeconds": seconds, "OnDependents": "abort" })
}

pub(crate) fn cascading_ttl(seconds: u64) -> Value {
    json!({ "Type": "ttl", "TTLSeconds": seconds, "OnDependents": "cascade" })
}

pub(crate) fn auto_reconcile() -> Value {
    json!({ "Type": "auto-reconcile", "IntervalSeconds": LONG })
}

pub(crate) fn policy_reference(label: &str) -> Value {
    json!({ "$ref": format!("policy://{label}") })
}
