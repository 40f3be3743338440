//! Assembles the document. The planned and the prior values follow from the changes, so each secret is withheld in one place.

use super::constants::ShownValues;
use super::objects::{Objects, outputs};
use super::values::{WITHHELD, known, sensitive_marks, unknown_marks};
use super::{Layout, configuration};
use crate::export::writer::TERRAFORM_VERSION;
use crate::state_file::address_parts;
use formwork_core_model::has_mask;
use formwork_core_model::report::is_unknown;
use formwork_model::Json;
use serde_json::{Map, json};
use std::collections::{BTreeMap, BTreeSet};

const FORMAT_VERSION: &str = "1.2";
/// The parts of Terraform's document that are never written.
const NEVER_WRITTEN: [&str; 7] = [
    "resource_drift",
    "relevant_attributes",
    "checks",
    "action_invocations",
    "timestamp",
    "the data sources and outputs of prior_state",
    "the constants and variables whose values no object or output shows",
];
/// Those that only a root has, if it is the whole plan and its program has planned it.
const ONLY_OF_ROOT: [&str; 2] = ["variables", "output_changes"];

pub(super) fn write(layout: &Layout<'_>) -> Json {
    let Objects { all: objects, mut notes, has_deferred } = Objects::from_layout(layout);
    if layout.plan.is_partial {
        notes.push("the resources that the plan does not select are left out".to_owned());
    }
    let root = layout.sole_root().map(super::Place::report).filter(|report| !report.is_null());
    let outputs = layout.sole_root().map_or_default(outputs);
    let shown = ShownValues::from_objects(&objects, &outputs);
    let mut configuration = configuration::render(layout);
    shown.filter_configuration(&mut configuration);
    let version = layout.places.values().find_map(|place| place.report()["terraform_version"].as_str());
    let version = version.unwrap_or(TERRAFORM_VERSION);

    let mut document = json!({ "format_version": FORMAT_VERSION, "terraform_version": version });
    let mut missing = NEVER_WRITTEN.to_vec();
    match root {
        Some(report) if report["variables"].is_object() => {
            document["variables"] = report["variables"].clone();
            shown.filter_variables(&mut document["variables"], &configuration["root_module"]["variables"]);
        }
        Some(_) => {}
        None => missing.extend(ONLY_OF_ROOT),
    }
    document["planned_values"]["root_module"] = root_module(&objects, "after");
    document["resource_changes"] = objects.iter().map(resource_change).collect();
    if !outputs.is_empty() {
        let remaining = outputs.iter().filter(|(_, change)| change["actions"][0] != "delete");
        document["planned_values"]["outputs"] =
            remaining.map(|(name, change)| (name.as_str(), planned_output(&change["after"]))).collect();
        document["output_changes"] =
            outputs.iter().map(|(name, found)| (name.as_str(), change(found))).collect();
    }
    let prior = json!({ "root_module": root_module(&objects, "before") });
    document["prior_state"] =
        json!({ "format_version": "1.0", "terraform_version": version, "values": prior });
    document["configuration"] = configuration;
    document["applyable"] = layout.plan.is_applyable.into();
    document["complete"] = (!layout.plan.is_partial && !has_deferred).into();
    document["errored"] = false.into();
    document["formwork"] =
        json!({ "notes": notes, "withheld": withheld(&objects, &outputs), "missing": missing });
    document
}

fn resource_change(object: &Json) -> Json {
    let mut written = object.as_object().cloned().unwrap_or_default();
    written.shift_remove("schema_version");
    written.insert("change".to_owned(), change(&object["change"]));
    written.into()
}

/// The change of an object or an output.
fn change(reported: &Json) -> Json {
    let [before, after] = [&reported["before"], &reported["after"]];
    let mut written = json!({
        "actions": reported["actions"],
        "before": known(before),
        "after": known(after),
        "after_unknown": unknown_marks(after),
        "before_sensitive": sensitive_marks(before),
        "after_sensitive": sensitive_marks(after),
    });
    if after.is_null() && before.is_object() {
        written["after_unknown"] = json!({});
    }
    if let Json::Array(paths) = &reported["replace_paths"] {
        // A path into a secret may have one of its keys.
        let shown = |path: &Json| {
            let name = path[0].as_str().unwrap_or_default();
            if has_mask(&before[name]) || has_mask(&after[name]) { json!([name]) } else { path.clone() }
        };
        written["replace_paths"] = paths.iter().map(shown).collect();
    }
    // The id that was given for an import may be the secret itself, as for a password.
    if let Some(importing) = reported.get("importing") {
        let id = importing.get("id").unwrap_or(&before["id"]);
        let is_shown = id.is_string() && *id == before["id"] || !has_mask(before);
        written["importing"]["id"] = if is_shown { known(id) } else { WITHHELD.into() };
    }
    written
}

fn planned_output(value: &Json) -> Json {
    let mut output = json!({ "sensitive": sensitive_marks(value) == true });
    if !is_unknown(value) {
        output["value"] = known(value);
    }
    output
}

/// The attributes of each object that are withheld in whole or in part, by address, and likewise the outputs.
fn withheld(objects: &[Json], outputs: &Map<String, Json>) -> Json {
    let mut by_address = Map::new();
    for object in objects {
        let sides = ["before", "after"].into_iter().filter_map(|side| object["change"][side].as_object());
        let names: BTreeSet<&String> =
            sides.flatten().filter(|(_, value)| has_mask(value)).map(|(name, _)| name).collect();
        if !names.is_empty() {
            by_address.insert(object["address"].as_str().unwrap_or_default().to_owned(), json!(names));
        }
    }
    let outputs: Vec<&String> =
        outputs.iter().filter(|(_, change)| has_mask(change)).map(|(name, _)| name).collect();
    json!({ "resources": by_address, "outputs": outputs })
}

/// A module of `planned_values` or `prior_state`.
#[derive(Default)]
struct Module {
    resources: Vec<Json>,
    /// By their whole addresses.
    children: BTreeMap<String, Module>,
}

impl Module {
    fn into_json(self, address: Option<String>) -> Json {
        let mut module = json!({});
        if !self.resources.is_empty() {
            module["resources"] = self.resources.into();
        }
        if let Some(address) = address {
            module["address"] = address.into();
        }
        if !self.children.is_empty() {
            let children = self.children.into_iter();
            module["child_modules"] =
                children.map(|(address, child)| child.into_json(Some(address))).collect();
        }
        module
    }
}

/// The tree of the objects that exist on one `side` of their changes.
fn root_module(objects: &[Json], side: &str) -> Json {
    let mut root = Module::default();
    for object in objects {
        let value = &object["change"][side];
        if value.is_null() {
            continue;
        }
        let mut resource = Map::new();
        for key in ["address", "mode", "type", "name", "index", "provider_name", "schema_version"] {
            resource.extend(object.get(key).map(|found| (key.to_owned(), found.clone())));
        }
        resource.extend(object.get("deposed").map(|key| ("deposed_key".to_owned(), key.clone())));
        resource.insert("values".to_owned(), known(value));
        resource.insert("sensitive_values".to_owned(), sensitive_marks(value));
        let parts: Vec<&str> =
            object["module_address"].as_str().into_iter().flat_map(address_parts).collect();
        let mut module = &mut root;
        for end in (2..=parts.len()).step_by(2) {
            module = module.children.entry(parts[..end].join(".")).or_default();
        }
        module.resources.push(resource.into());
    }
    root.into_json(None)
}
