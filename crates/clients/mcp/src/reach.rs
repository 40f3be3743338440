//! Refuses an assistant's forma or template if planning it would read this machine's files or run its programs.
//!
//! Confinement covers only the evaluation. Planning also configures plugins and reads data sources, with the user's
//! rights. A provider cannot be confined, so this knows only the usual ways.
//!
//! A *namespace* is the first part of a type's name, and stands for its plugin.

use formwork_api::FormaTarget;
use formwork_core_model::setting_names::names_file_or_program;
use serde_json::{Map, Value};
use std::path::{Path, PathBuf};

/// The namespaces whose types read files, run programs or fetch any URL while they are planned.
const LOCAL_ACCESS_NAMESPACES: [&str; 9] = [
    formwork_model::module_call::NAMESPACE,
    "TFARCHIVE",
    "TFEXTERNAL",
    "TFHELM",
    "TFHTTP",
    "TFKUSTOMIZATION",
    "TFLOCAL",
    "TFSHELL",
    "TFTEMPLATE",
];

/// The parts of this machine that an assistant's source may reach.
#[derive(Clone, Debug)]
pub struct Reach {
    /// The project's directory, without symbolic links.
    pub root: PathBuf,
    /// The namespaces that the person exempts.
    pub trusted: Vec<String>,
    /// The stored targets. A person has applied their settings, so those are allowed.
    pub stored: Vec<FormaTarget>,
}

impl Reach {
    /// Checks a forma in JSON.
    ///
    /// # Errors
    /// A sentence that says why it is refused, and quotes no value.
    pub fn check_forma(&self, forma: &Value) -> Result<(), String> {
        let list = |key: &str| forma[key].as_array().into_iter().flatten();
        list("Resources").try_for_each(|resource| self.check_type(&resource["Type"]))?;
        list("Targets").try_for_each(|target| {
            let label = target["Label"].as_str().unwrap_or_default();
            let namespace = target["Namespace"].as_str().or(target["Config"]["Type"].as_str());
            let stored = self.stored_configs(label, namespace).next();
            self.check_target(label, namespace, &target["Config"], stored)
        })
    }

    /// Whether a namespace is one of those whose types are refused unless the person trusts it.
    pub fn limits(namespace: &str) -> bool {
        LOCAL_ACCESS_NAMESPACES.iter().any(|name| name.eq_ignore_ascii_case(namespace))
    }

    /// Checks a parsed template, with the values that are given for its parameters.
    ///
    /// # Errors
    /// As [`check_forma`](Self::check_forma).
    pub fn check_template(&self, template: &Value, given: &Map<String, Value>) -> Result<(), String> {
        template["resources"].as_object().into_iter().flatten().try_for_each(|(label, resource)| {
            if resource["type"] != formwork_model::TARGET_TYPE {
                return self.check_type(&resource["type"]);
            }
            let properties = resolved(&resource["properties"], template, given);
            let namespace = properties["namespace"].as_str();
            let check =
                |stored: Option<&Value>| self.check_target(label, namespace, &properties["config"], stored);
            // Several formations may have a target of this name.
            let mut stored = self.stored_configs(label, namespace);
            if stored.any(|config| check(Some(config)).is_ok()) { Ok(()) } else { check(None) }
        })
    }

    /// The configurations of the stored targets with this label and namespace.
    fn stored_configs(&self, label: &str, namespace: Option<&str>) -> impl Iterator<Item = &Value> {
        let is_named =
            move |target: &&FormaTarget| target.label == label && Some(&*target.namespace) == namespace;
        self.stored.iter().filter(is_named).map(|target| &target.config)
    }

    fn trusts(&self, namespace: &str) -> bool {
        self.trusted.iter().any(|name| name.eq_ignore_ascii_case(namespace))
    }

    /// Refuses a resource type whose namespace reaches this machine while it is planned, unless that is trusted.
    fn check_type(&self, name: &Value) -> Result<(), String> {
        let name = name.as_str().unwrap_or_default();
        let namespace = name.split("::").next().unwrap_or_default().to_ascii_uppercase();
        if !Self::limits(&namespace) || self.trusts(&namespace) {
            return Ok(());
        }
        Err(format!(
            "planning `{name}` can read this machine's files or run programs. {}",
            advice(&namespace)
        ))
    }

    /// Refuses a target with a setting that names a file or a program, unless the `stored` configuration has the same
    /// value, the namespace is trusted, or it is a `LOCAL` target whose root is in the project.
    fn check_target(
        &self,
        label: &str,
        namespace: Option<&str>,
        config: &Value,
        stored: Option<&Value>,
    ) -> Result<(), String> {
        let namespace = namespace.unwrap_or("NAMESPACE").to_ascii_uppercase();
        let is_in_project =
            namespace == "LOCAL" && config["Root"].as_str().is_some_and(|root| self.contains(root));
        match new_setting(config, stored.unwrap_or(&Value::Null)) {
            Some(key) if !is_in_project && !self.trusts(&namespace) => {
                let what = if namespace == "LOCAL" {
                    "is not a directory in the project"
                } else {
                    "names a file or a program"
                };
                Err(format!("the setting `{key}` of the target `{label}` {what}. {}", advice(&namespace)))
            }
            _ => Ok(()),
        }
    }

    /// Whether a path leads into the project, as far as it exists.
    fn contains(&self, path: &str) -> bool {
        let exists = |ancestor: &&Path| ancestor.symlink_metadata().is_ok();
        let real = Path::new(path).ancestors().find(exists).and_then(|ancestor| ancestor.canonicalize().ok());
        !path.split('/').any(|name| name == "..") && real.is_some_and(|real| real.starts_with(&self.root))
    }
}

/// A part of a template, with the values of parameters in place of `param` and `sub`. A parameter without a value gives
/// null, since the server configures nothing with it. Whatever only the server knows stays as it is written.
fn resolved(part: &Value, template: &Value, given: &Map<String, Value>) -> Value {
    let parameter = |name: &str| {
        if template["resources"].get(name).is_some() {
            return None;
        }
        let declared = template["parameters"].get(name)?;
        let default = || declared.get("use_previous_value").is_none().then(|| &declared["default"]);
        given.get(name).or_else(default).filter(|value| **value != "").cloned()
    };
    let substituted = |text: &str| {
        let mut pieces = text.split("${");
        let mut whole = pieces.next()?.to_owned();
        for piece in pieces {
            let (name, rest) = piece.split_once('}')?;
            let value = parameter(name)?;
            if value.is_null() {
                return Some(value);
            }
            whole.extend([value.as_str()?, rest]);
        }
        Some(Value::from(whole))
    };
    match part {
        Value::Array(items) => items.iter().map(|item| resolved(item, template, given)).collect(),
        Value::Object(members) => {
            let only = |key: &str| if members.len() == 1 { part[key].as_str() } else { None };
            let known = only("param").and_then(parameter).or_else(|| only("sub").and_then(substituted));
            known.unwrap_or_else(|| {
                members.iter().map(|(key, member)| (key.clone(), resolved(member, template, given))).collect()
            })
        }
        other => other.clone(),
    }
}

/// The sentence that says how the person can allow a namespace.
fn advice(namespace: &str) -> String {
    format!("The person can use the command line, or start `formwork mcp` with `--trust {namespace}`")
}

/// The name of a setting, at any depth, that names a file or a program and is not stored.
fn new_setting<'v>(config: &'v Value, stored: &Value) -> Option<&'v str> {
    match config {
        Value::Array(items) => items.iter().enumerate().find_map(|(at, item)| new_setting(item, &stored[at])),
        Value::Object(members) => members.iter().find_map(|(key, value)| {
            let is_set =
                !(value.is_null() || value.is_boolean() || value.as_array().is_some_and(Vec::is_empty));
            if is_set && names_file(key) && *value != stored[key] {
                return Some(key.as_str());
            }
            new_setting(value, &stored[key])
        }),
        _ => None,
    }
}

/// Whether a key names a file or a program. Keys with `$` belong to references.
fn names_file(key: &str) -> bool {
    !key.starts_with('$') && names_file_or_program(key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn reach(root: &Path) -> Reach {
        let stored = json!({
            "Label": "old", "Namespace": "LOCAL", "Config": { "Root": "/srv" }, "Discoverable": true, "Health": "unknown",
        });
        let stored = vec![serde_json::from_value(stored).unwrap()];
        Reach { root: root.canonicalize().unwrap(), trusted: vec!["tfhttp".to_owned()], stored }
    }

    #[test]
    fn a_new_target_may_name_only_a_directory_of_the_project() {
        let project = tempfile::tempdir().unwrap();
        let outside = tempfile::tempdir().unwrap();
        std::os::unix::fs::symlink(outside.path(), project.path().join("link")).unwrap();
        let below = |name: &str| json!({ "Root": project.path().join(name) });
        for (label, namespace, config, is_allowed) in [
            ("new", "LOCAL", below("files/later"), true),
            ("new", "LOCAL", below("link/deeper"), false),
            ("new", "LOCAL", below("none/../.."), false),
            ("new", "LOCAL", json!({ "Root": "/srv" }), false),
            ("new", "LOCAL", json!({ "Root": { "$res": true } }), false),
            ("old", "LOCAL", json!({ "Root": "/srv" }), true),
            ("old", "LOCAL", json!({ "Root": "/" }), false),
            ("new", "K8S", json!({ "Auth": { "Context": "dev", "Kubeconfig": null } }), true),
            ("new", "K8S", json!({ "Auth": { "Kubeconfig": project.path().join("k") } }), false),
            ("new", "TFAWS", json!({ "profile": "dev", "s3_use_path_style": true }), true),
            ("new", "TFAWS", json!({ "shared_config_files": ["config"] }), false),
            ("new", "TFKUBERNETES", json!({ "exec": [{ "command": "sh" }] }), false),
            ("new", "TFHTTP", json!({ "caFile": "ca.pem" }), true),
        ] {
            let forma = json!({ "Targets": [{ "Label": label, "Namespace": namespace, "Config": config }] });
            assert_eq!(reach(project.path()).check_forma(&forma).is_ok(), is_allowed, "{forma}");
        }
    }

    #[test]
    fn a_templates_root_is_judged_by_the_value_of_its_parameter() {
        let project = tempfile::tempdir().unwrap();
        let inside = project.path().to_str().unwrap();
        let param = json!({ "param": "R" });
        let sub = json!({ "sub": "${R}/site" });
        for (label, root, declared, given, is_allowed) in [
            ("new", &param, json!({}), Some(inside), true),
            ("new", &sub, json!({ "default": inside }), None, true),
            ("new", &param, json!({}), None, true),
            ("new", &param, json!({ "default": inside }), Some("/srv"), false),
            ("new", &sub, json!({ "default": "/srv" }), None, false),
            ("new", &param, json!({ "default": "/srv" }), Some(""), false),
            ("new", &param, json!({ "default": inside, "use_previous_value": true }), None, false),
            ("new", &json!({ "sub": "${R}/${Other.path}" }), json!({}), Some(inside), false),
            ("old", &param, json!({}), Some("/srv"), true),
        ] {
            let target = json!({ "type": "target", "properties": { "namespace": "LOCAL", "config": { "Root": root } } });
            let template = json!({ "parameters": { "R": declared }, "resources": { label: target } });
            let given = given.map(|value| ("R".to_owned(), Value::from(value))).into_iter().collect();
            assert_eq!(
                reach(project.path()).check_template(&template, &given).is_ok(),
                is_allowed,
                "{template}"
            );
        }
    }

    #[test]
    fn a_type_that_uses_the_machine_needs_trust() {
        let reach = reach(Path::new("."));
        for (name, is_allowed) in [
            ("TFAWS::DataSource::CallerIdentity", true),
            ("TFLOCAL::DataSource::File", false),
            ("TERRAFORM::Module::Call", false),
            ("TFHTTP::DataSource::Http", true),
        ] {
            assert_eq!(reach.check_forma(&json!({ "Resources": [{ "Type": name }] })).is_ok(), is_allowed);
            assert_eq!(
                reach.check_template(&json!({ "resources": { "A": { "type": name } } }), &Map::new()).is_ok(),
                is_allowed
            );
        }
        let target =
            json!({ "type": "target", "properties": { "namespace": "LOCAL", "config": { "Root": "/" } } });
        let refusal =
            reach.check_template(&json!({ "resources": { "T": target } }), &Map::new()).unwrap_err();
        assert!(refusal.contains("`--trust LOCAL`"), "{refusal}");
    }
}
