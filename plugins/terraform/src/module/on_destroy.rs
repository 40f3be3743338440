//! The settings with which a module's code changes its destroy: `lifecycle { destroy = false }`, and actions.
//!
//! The plan of a destroy does not run the program, so a read reports them.

use super::inner_address;
use super::instances::address_from_root;
use super::outside::is_in_name;
use super::root::Module;
use crate::state_file::without_keys;
use formwork_hcl::{Configuration, Dialect, TopLevelBlock, literal};
use formwork_model::Json;
use formwork_model::module_call::InnerAction;
use std::collections::{BTreeMap, BTreeSet};

/// The events of an `action_trigger` that a destroy causes.
const EVENTS: [&str; 2] = ["before_destroy", "after_destroy"];

/// The settings that change a destroy, by the addresses of resources without keys.
#[derive(Clone, Default)]
pub(super) struct OnDestroy {
    /// The resources whose objects stay.
    pub(super) kept: BTreeSet<String>,
    /// The addresses of the actions that deleting a resource's object triggers.
    pub(super) actions: BTreeMap<String, BTreeSet<String>>,
    /// Whether only the program can tell if a resource is kept: `destroy` is an expression, or differs in a `.tofu` file.
    has_undecided: bool,
}

/// The resources that are taken out of a state before a destroy, so that their objects stay.
#[derive(Default)]
pub(super) struct SetAside(Vec<Json>);

impl SetAside {
    /// Adds them to a state that the destroy has saved, so that the call still has them if the destroy fails.
    pub(super) fn put_back(&self, state: String) -> String {
        if self.0.is_empty() {
            return state;
        }
        let mut document: Json = serde_json::from_str(&state).unwrap_or_default();
        let Some(resources) = document.get_mut("resources").and_then(Json::as_array_mut) else {
            return state;
        };
        resources.extend(self.0.iter().cloned());
        document.to_string()
    }

    /// The number of their objects.
    pub(super) fn count(&self) -> usize {
        self.0.iter().filter_map(|resource| resource["instances"].as_array()).map(Vec::len).sum()
    }
}

impl OnDestroy {
    /// The settings of a module, and of those that it calls.
    pub(super) fn from_module(module: &Module) -> Self {
        let mut found = Self::default();
        for (prefix, directory) in module.directories() {
            // Parsing is slow, and few modules have these settings.
            let mut own = module.sources.iter().filter(|source| source.directory == directory);
            if !own.any(|source| may_have_settings(&source.text)) {
                continue;
            }
            // Either program may run the destroy.
            let mut settings: BTreeMap<String, BTreeSet<Option<bool>>> = BTreeMap::new();
            for dialect in [Dialect::OpenTofu, Dialect::Terraform] {
                let configuration = Configuration::read_as(&directory, dialect).unwrap_or_default();
                for resource in configuration.of_kind("resource") {
                    let (Some(kind), Some(name)) = (resource.label(0), resource.label(1)) else { continue };
                    let address = format!("{prefix}{kind}.{name}");
                    for action in destroy_actions(resource) {
                        found.actions.entry(address.clone()).or_default().insert(format!("{prefix}{action}"));
                    }
                    settings.entry(address).or_default().insert(destroy_setting(resource));
                }
            }
            for (address, values) in settings {
                if values.len() > 1 || values.contains(&None) {
                    found.has_undecided = true;
                } else if values.contains(&Some(false)) {
                    found.kept.insert(address);
                }
            }
        }
        found
    }

    /// Whether the program needs the module's code to follow them.
    pub(super) fn needs_code(&self) -> bool {
        self.has_undecided || !self.actions.is_empty()
    }

    /// The objects at these addresses that a destroy forgets, and the actions that it invokes for the others.
    pub(super) fn effects<'a>(
        &self,
        objects: impl Iterator<Item = &'a String>,
    ) -> BTreeMap<String, InnerAction> {
        let mut effects = BTreeMap::new();
        for address in objects {
            let resource = without_keys(address.split(" (deposed ").next().unwrap_or_default());
            if self.kept.contains(&resource) {
                effects.insert(address.clone(), InnerAction::Forget);
                continue;
            }
            for action in self.actions.get(&resource).into_iter().flatten() {
                effects.insert(format!("{action} (destroy of {address})"), InnerAction::Invoke);
            }
        }
        effects
    }

    /// Takes the objects that stay out of a state. Every version of both programs then leaves them alone, with or without the
    /// module's code.
    pub(super) fn set_aside(&self, state: &str) -> (String, SetAside) {
        let mut document: Json = serde_json::from_str(state).unwrap_or_default();
        let resources = match document.get_mut("resources").and_then(Json::as_array_mut) {
            Some(resources) if !self.kept.is_empty() => resources,
            _ => return (state.to_owned(), SetAside::default()),
        };
        let (kept, others) = std::mem::take(resources).into_iter().partition(|resource: &Json| {
            let address = address_from_root(resource);
            resource["mode"] == "managed" && self.kept.contains(&without_keys(inner_address(&address)))
        });
        *resources = others;
        (document.to_string(), SetAside(kept))
    }
}

/// A resource's `lifecycle` in the JSON syntax; null in the native one.
fn json_lifecycle(resource: &TopLevelBlock) -> Json {
    resource.attribute("lifecycle").and_then(literal).unwrap_or_default()
}

/// The value of a resource's `destroy`; `None` if it is not a literal.
fn destroy_setting(resource: &TopLevelBlock) -> Option<bool> {
    let mut native = resource.block.body.get_blocks("lifecycle");
    if let Some(destroy) = native.find_map(|lifecycle| lifecycle.body.get_attribute("destroy")) {
        return literal(&destroy.value)?.as_bool();
    }
    let in_json = json_lifecycle(resource);
    blocks(&in_json).iter().find_map(|lifecycle| lifecycle.get("destroy")).map_or(Some(true), Json::as_bool)
}

/// The addresses of the actions that deleting a resource's object triggers.
fn destroy_actions(resource: &TopLevelBlock) -> Vec<String> {
    let mut triggers = Vec::new();
    for lifecycle in resource.block.body.get_blocks("lifecycle") {
        triggers.extend(lifecycle.body.get_blocks("action_trigger").map(|block| block.body.to_string()));
    }
    for lifecycle in blocks(&json_lifecycle(resource)) {
        triggers.extend(blocks(&lifecycle["action_trigger"]).iter().map(Json::to_string));
    }
    triggers.retain(|trigger| EVENTS.iter().any(|event| trigger.contains(event)));
    let names = triggers
        .iter()
        .flat_map(|trigger| trigger.split(|character| !is_in_name(character) && character != '.'));
    names.filter(|name| name.starts_with("action.")).map(str::to_owned).collect()
}

/// Whether a text has a trigger, or sets something named `destroy`.
fn may_have_settings(text: &str) -> bool {
    let is_set = |(at, name): (usize, &str)| {
        let after = text[at + name.len()..].trim_start_matches(['"', ' ', '\t']);
        !text[..at].ends_with(is_in_name) && after.starts_with(['=', ':'])
    };
    text.contains("action_trigger") || text.match_indices("destroy").any(is_set)
}

/// The blocks of one kind in the JSON syntax, which are an object or a list of objects.
fn blocks(value: &Json) -> &[Json] {
    match value {
        Json::Array(items) => items,
        Json::Object(_) => std::slice::from_ref(value),
        _ => &[],
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::module::manifest::{Call, Manifest};
    use crate::module::root::Source;
    use serde_json::json;
    use std::fs;

    const OUTER: &str = r#"
resource "a_b" "kept" {
  lifecycle { destroy = false }
}
resource "a_b" "open" {
  lifecycle { destroy = var.wanted }
}
resource "a_b" "gone" {
  lifecycle {
    destroy = true
    action_trigger {
      events  = [before_destroy]
      actions = [action.a_backup.last]
    }
    action_trigger {
      events  = [after_create]
      actions = [action.a_seed.first]
    }
  }
}
"#;

    #[test]
    fn a_destroy_leaves_the_kept_objects_and_names_its_actions() {
        let home = tempfile::tempdir().expect("a directory");
        let files = home.path().to_owned();
        fs::create_dir_all(files.join("main/inner")).expect("created");
        fs::write(files.join("main/main.tf"), OUTER).expect("written");
        let inner = json!({ "resource": { "a_b": { "gone": { "lifecycle": { "destroy": false } } } } });
        fs::write(files.join("main/inner/main.tf.json"), inner.to_string()).expect("written");
        let calls =
            vec![Call { key: "in".to_owned(), directory: "main/inner".to_owned(), ..Call::default() }];
        let manifest = Manifest { directory: "main".to_owned(), calls, ..Manifest::default() };
        let sources = Source::read_all(&files, &manifest).expect("they are read");
        let found = OnDestroy::from_module(&Module {
            checksum: String::new(),
            files,
            manifest,
            sources,
            sent: None,
            unpacked: None,
        });

        let objects = ["a_b.kept[0]", "a_b.open", "a_b.gone", "module.in[\"x\"].a_b.gone"].map(str::to_owned);
        let expected = json!({
            "a_b.kept[0]": "forget",
            "action.a_backup.last (destroy of a_b.gone)": "invoke",
            "module.in[\"x\"].a_b.gone": "forget",
        });
        assert_eq!(json!(found.effects(objects.iter())), expected);

        let resource =
            |module, name| json!({ "module": module, "mode": "managed", "type": "a_b", "name": name });
        let gone = resource("module.this", "gone");
        let all =
            [resource("module.this", "kept"), gone.clone(), resource("module.this.module.in[0]", "gone")];
        let (state, aside) = found.set_aside(&json!({ "resources": all }).to_string());
        assert_eq!(state, json!({ "resources": [gone] }).to_string());
        assert_eq!(aside.put_back(state), json!({ "resources": [all[1], all[0], all[2]] }).to_string());
    }
}
