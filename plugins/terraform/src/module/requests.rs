//! `--replace`, `--adopt`, `--only` and `--exclude` with a `CALL/ADDRESS`, as parts of the program's plan. No I/O.

use super::changes::Change;
use super::instances::{addresses, not_found, parsed};
use super::providers::Providers;
use super::stored::{CallState, contains_secret, has_sensitive};
use super::{CALL, inner_address};
use crate::failure::Failure;
use crate::json::is_blank;
use crate::secrets::Secrets;
use formwork_model::module_call::{ACTION, InnerAction, RESOURCES};
use formwork_model::module_edit::{EXISTING, REQUESTED, Requested};
use formwork_model::{Json, Path};
use formwork_rules::ObjectAddress;
use serde::Deserialize as _;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The objects that one plan is to replace or import.
#[derive(Default)]
pub(super) struct Requests {
    replace: Vec<ObjectAddress>,
    /// The objects that the plan is limited to; empty for all.
    only: Vec<ObjectAddress>,
    /// Whether the plan deletes those.
    destroys: bool,
    /// The objects that the plan leaves out.
    pub(super) exclude: Vec<ObjectAddress>,
    /// The ids of the objects to import, by address.
    pub(super) import: BTreeMap<String, String>,
    /// The objects before the plan.
    pub(super) existing: Vec<ObjectAddress>,
}

impl Requests {
    /// The requests in the configuration of a call's target.
    pub(super) fn new(config: &Json, stored: &CallState, providers: &Providers) -> Result<Self, Failure> {
        let Ok(mut requested) = Requested::deserialize(&config[REQUESTED]) else {
            return Ok(Self::default());
        };
        // The import of an unsaved object is a decision, which may come after the plan.
        let doubts = stored.doubts(providers);
        requested.import.retain(|address, _| !doubts.contains_key(address));
        let existing = addresses(&stored.document());
        for text in requested.import.keys() {
            let address = parsed(text)?;
            if address.resource.is_none() || address.deposed.is_some() {
                return Err(Failure::rejected(format!(
                    "`{text}` is not the address of one object to import"
                )));
            }
            if existing.contains(&address) {
                return Err(Failure::rejected(format!(
                    "`{text}` is in the state already, and needs no decision. Leave out `--adopt`, or run \
                     `formwork state rm` on it first"
                )));
            }
        }
        let all_parsed =
            |texts: &[String]| texts.iter().map(|text| parsed(text)).collect::<Result<Vec<_>, Failure>>();
        Ok(Self {
            replace: all_parsed(&requested.replace)?,
            only: all_parsed(&requested.only)?,
            destroys: requested.destroy,
            exclude: all_parsed(&requested.exclude)?,
            import: requested.import,
            existing,
        })
    }

    /// The arguments of `plan`. The program takes only single instances.
    pub(super) fn arguments(&self) -> Vec<String> {
        let is_selected =
            |address: &&ObjectAddress| self.replace.iter().any(|selector| selector.selects(address));
        // An instance that the module moves to the address is not in the state under it yet.
        let named = self.replace.iter().filter(|selector| {
            selector.resource.is_some() && !self.existing.iter().any(|address| selector.selects(address))
        });
        let all = self.existing.iter().filter(is_selected).chain(named);
        let current: BTreeSet<_> = all.filter(|address| address.deposed.is_none()).collect();
        current.into_iter().map(|address| format!("-replace={CALL}.{address}")).collect()
    }

    /// Whether the plan is limited to some objects.
    pub(super) fn is_partial(&self) -> bool {
        !self.only.is_empty() || !self.exclude.is_empty()
    }

    /// The arguments of `--only`. The plan also covers the objects to replace and to import, and the `adopted` ones.
    pub(super) fn targets(&self, adopted: &BTreeMap<String, String>) -> Vec<String> {
        if self.only.is_empty() {
            return Vec::new();
        }
        let named = self.only.iter().chain(&self.replace).map(ToString::to_string);
        let imported = self.import.keys().chain(adopted.keys()).cloned();
        let targets = named.chain(imported).map(|address| format!("-target={CALL}.{address}"));
        targets.chain(self.destroys.then(|| "-destroy".to_owned())).collect()
    }

    /// Rejects an address of `--only` that is in neither the state nor the plan, since the program ignores it. Also rejects a
    /// change of an excluded object, which `-target` adds if a selected one depends on it.
    pub(super) fn check_targets(&self, plan: &Json) -> Result<(), Failure> {
        for selector in &self.only {
            let exists = self.existing.iter().any(|address| selector.selects(address));
            if !exists && !planned_objects(plan).any(|(address, _)| selector.selects(&address)) {
                return Err(not_found(selector, &self.existing));
            }
        }
        for (address, planned) in planned_objects(plan) {
            if self.exclude.iter().any(|selector| selector.selects(&address)) && !has_action(planned, "no-op")
            {
                return Err(Failure::rejected(format!(
                    "`{address}` cannot be left out, because another change depends on it and the program has no \
                     `-exclude`. Exclude that change too, name the wanted ones with `--only`, or use OpenTofu 1.9 or later"
                )));
            }
        }
        Ok(())
    }

    /// Rejects a plan, in the form of `show -json`, that lacks a requested replacement. The program ignores an address
    /// without an object.
    pub(super) fn check_replacements(&self, plan: &Json) -> Result<(), Failure> {
        for selector in &self.replace {
            let selected: Vec<(ObjectAddress, &Json)> =
                planned_objects(plan).filter(|(address, _)| selector.selects(address)).collect();
            if selected.is_empty() {
                return Err(not_found(selector, &self.existing));
            }
            let stays = |planned: &Json| !has_action(planned, "create") && !has_action(planned, "delete");
            if let Some((address, _)) = selected.iter().find(|(_, planned)| stays(planned)) {
                return Err(Failure::rejected(format!(
                    "`{address}` cannot be replaced while the module moves or forgets it. Apply that first"
                )));
            }
        }
        Ok(())
    }

    /// Rejects a plan that lacks a requested import, or would replace its object.
    pub(super) fn check_imports(&self, plan: &Json) -> Result<(), Failure> {
        for text in self.import.keys() {
            let wanted = parsed(text)?;
            let found = planned_objects(plan).find(|(address, _)| *address == wanted);
            let Some((_, planned)) = found.filter(|(_, planned)| !planned["change"]["importing"].is_null())
            else {
                return Err(Failure::rejected(format!(
                    "the module would not create `{text}`, so nothing can be imported there"
                )));
            };
            if has_action(planned, "delete") || has_action(planned, "create") {
                let forcing = planned["change"]["replace_paths"].as_array().into_iter().flatten();
                let names: Vec<&str> = forcing.filter_map(|path| path[0].as_str()).collect();
                let cause =
                    if names.is_empty() { String::new() } else { format!(" for `{}`", names.join("`, `")) };
                return Err(Failure::rejected(format!(
                    "the module would replace the imported `{text}`{cause}. Set inputs that match the object"
                )));
            }
        }
        Ok(())
    }
}

/// Marks the imports among the changes of a plan's objects, and adds the attributes that they have. The `unsaved` ones were
/// shown as creates. One that a root's `import` block replaces stays a replacement.
pub(super) fn mark_imports(
    plan: &Json,
    unsaved: &BTreeMap<String, String>,
    changes: &mut Vec<Change>,
    secrets: &Secrets,
    providers: &Providers,
) {
    for (_, planned) in planned_objects(plan) {
        let address = inner_address(planned["address"].as_str().unwrap_or_default());
        if planned["change"]["importing"].is_null() || unsaved.contains_key(address) {
            continue;
        }
        let path = Path::of([RESOURCES, address]);
        if !has_action(planned, "create") {
            let action = path.key(ACTION);
            changes.retain(|change| change.shown().path != action);
            changes.push(Change::new(action, Json::Null, json!(InnerAction::Adopt)));
        }
        changes.push(Change::new(
            path.key(EXISTING),
            Json::Null,
            public_attributes(planned, secrets, providers),
        ));
    }
}

/// The current objects in a plan, each with its element of `resource_changes`.
fn planned_objects(plan: &Json) -> impl Iterator<Item = (ObjectAddress, &Json)> {
    let all = plan["resource_changes"].as_array().into_iter().flatten();
    all.filter(|planned| planned["mode"] == "managed" && planned["deposed"].is_null()).filter_map(|planned| {
        Some((ObjectAddress::parse(inner_address(planned["address"].as_str()?))?, planned))
    })
}

/// Whether an element of `resource_changes` has this action, such as `delete`.
fn has_action(planned: &Json, name: &str) -> bool {
    planned["change"]["actions"].as_array().into_iter().flatten().any(|action| action == name)
}

/// The attributes that an object has before a plan, without those of which any part is secret.
fn public_attributes(planned: &Json, secrets: &Secrets, providers: &Providers) -> Json {
    let text = |key: &str| planned[key].as_str().unwrap_or_default();
    let block = providers.block_of(text("provider_name"), text("type"));
    let change = &planned["change"];
    let is_public = |(name, value): &(&String, &Json)| {
        let mut is_secret = contains_secret(secrets, value) || has_sensitive(block.as_deref(), name, value);
        for marks in [&change["before_sensitive"], &change["after_sensitive"]] {
            is_secret |= *marks == true || super::changes::has_any_mark(&marks[name.as_str()]);
        }
        !is_secret && !is_blank(value)
    };
    let all = change["before"].as_object().into_iter().flatten();
    all.filter(is_public).map(|(name, value)| (name.clone(), value.clone())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn replacing(selector: &str) -> Requests {
        let existing = ["a_b.node[0]", "a_b.node[0] (deposed 1)", "a_b.node[1]", "module.m.a_b.c"];
        let existing = existing.iter().filter_map(|text| ObjectAddress::parse(text)).collect();
        Requests { replace: Vec::from_iter(ObjectAddress::parse(selector)), existing, ..Requests::default() }
    }

    fn plan(address: &str, change: &Json) -> Json {
        json!({ "resource_changes": [{ "address": format!("{CALL}.{address}"), "mode": "managed", "change": change }] })
    }

    #[test]
    fn a_resource_or_a_module_is_replaced_instance_by_instance() {
        assert_eq!(
            replacing("a_b.node").arguments(),
            ["-replace=module.this.a_b.node[0]", "-replace=module.this.a_b.node[1]"]
        );
        assert_eq!(replacing("module.m").arguments(), ["-replace=module.this.module.m.a_b.c"]);
    }

    #[test]
    fn a_replacement_that_the_program_ignores_is_an_error() {
        let check = |selector: &str, actions: &[&str]| {
            replacing(selector)
                .check_replacements(&plan("a_b.node[1]", &json!({ "actions": actions })))
                .is_ok()
        };
        assert!(check("a_b.node[1]", &["delete", "create"]));
        assert!(!check("a_b.node[1]", &["no-op"]) && !check("a_b.node[2]", &["delete", "create"]));
    }

    #[test]
    fn an_import_shows_no_secret_and_is_never_a_replacement() {
        let requests =
            Requests { import: [("a_b.c".to_owned(), "7".to_owned())].into(), ..Requests::default() };
        let marked = |actions: &[&str]| {
            let change = json!({ "actions": actions, "importing": { "id": "7" },
                "before": { "id": "7", "pin": 4711 }, "after_sensitive": { "pin": true } });
            let mut changes = Vec::new();
            let providers = Providers::new(Vec::new());
            let plan = plan("a_b.c", &change);
            mark_imports(&plan, &BTreeMap::new(), &mut changes, &Secrets::default(), &providers);
            requests.check_imports(&plan).ok()?;
            Some(changes.iter().filter_map(|change| change.shown().after).collect::<Json>())
        };
        assert_eq!(marked(&["no-op"]), Some(json!(["adopt", { "id": "7" }])));
        assert_eq!(marked(&["delete", "create"]), None);
    }
}
