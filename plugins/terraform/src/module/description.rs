//! Describes the plugin that runs Terraform modules, so that Formwork knows it without starting it.
//!
//! Its Pkl classes are in `@formae/terraform.pkl`.

use super::proxy::Lifetime;
use super::runner::{HostEnvironment, Runner};
use super::{ABOUT, TYPE};
use crate::options::ModuleLimits;
use formwork_forma_model::extract::{ConfigDescriptor, ResourceDescriptor};
use formwork_model::Json;
use formwork_model::module_call::NAMESPACE;
use formwork_plugin::wire::{Announcement, Description};
use serde_json::json;
use std::fmt::Write as _;

/// The properties of a call.
const FIELDS: [&str; 13] = [
    "source",
    "version",
    "checksum",
    "inputs",
    "secretInputs",
    "nullInputs",
    "protectedInModule",
    "workspace",
    "environmentInputs",
    "secretEnvironmentInputs",
    "variableFiles",
    "ephemeralInputs",
    "linkedStates",
];

/// The properties of the plugin's manifest.
pub fn manifest() -> Json {
    json!({
        "name": ABOUT.name,
        "version": ABOUT.version,
        "namespace": NAMESPACE,
        "license": "Apache-2.0",
        "minFormaeVersion": "0.84.0",
        "summary": "Terraform modules, run with tofu or terraform",
    })
}

/// The plugin's files, each with its path. It has no schema package of its own.
pub fn files() -> Vec<(String, String)> {
    let mut text = "amends \"@formae/plugin-manifest.pkl\"\n\n".to_owned();
    for (name, value) in manifest().as_object().into_iter().flatten() {
        _ = writeln!(text, "{name} = {value}");
    }
    let schema = "/// The classes are in `@formae/terraform.pkl`.\nmodule modules\n".to_owned();
    vec![("formae-plugin.pkl".to_owned(), text), ("schema/pkl/modules.pkl".to_owned(), schema)]
}

/// The announcement of the plugin's process, and the optional calls that it answers.
pub fn announcement() -> (Announcement, Description) {
    let plugin = Runner::new(HostEnvironment::default(), None, Lifetime::default(), ModuleLimits::default());
    (Announcement::of(&plugin, ABOUT.name, ABOUT.version), Description::of(&plugin))
}

/// The configuration of a target with several providers.
pub fn config() -> ConfigDescriptor {
    let described = json!({
        "Module": "terraform.pkl",
        "Class": "Providers",
        "Schema": { "Hints": { "Targets": { "CreateOnly": false }, "workingDirectory": { "CreateOnly": false } } },
        "Fields": {
            "Targets": { "Name": "targets", "Required": false, "Kinds": [] },
            "workingDirectory": { "Name": "workingDirectory", "Required": false, "Kinds": [] },
        },
    });
    serde_json::from_value(described).expect("it has the members of a descriptor")
}

/// The plugin's one type.
pub fn types() -> Vec<ResourceDescriptor> {
    let hint = |name: &str| {
        json!({
            "CreateOnly": false, "WriteOnly": false, "Required": name == "source" || name == "checksum",
            "RequiredOnCreate": false, "RequiredOnUpdate": false, "HasProviderDefault": false,
            "Opaque": name == "secretInputs" || super::call::ROOT_INPUTS.contains(&name),
            "AttachesTo": false, "EdgeKind": "default", "IndexField": "",
            "UpdateMethod": "Atomic", "Format": "",
        })
    };
    let described = json!({
        "Type": TYPE,
        "Module": "terraform.pkl",
        "Class": "Module",
        "Description": "A call of a Terraform module.",
        "Schema": {
            "Identifier": "$.id",
            "Fields": FIELDS,
            "Hints": FIELDS.into_iter().map(|name| (name, hint(name))).collect::<Json>(),
            "Discoverable": false,
            "Extractable": false,
            "Portable": false,
            "Parent": "",
            "ParentMappings": [],
        },
        "MemberHints": {},
        "Names": FIELDS.into_iter().map(|name| (name, name)).collect::<Json>(),
        "Defaults": [],
        "Descriptions": {},
    });
    vec![serde_json::from_value(described).expect("it has the members of a descriptor")]
}
