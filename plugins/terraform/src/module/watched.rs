//! Tells the host which attributes of a call's objects can drift: those that are neither outputs nor ignored.
//!
//! The outputs of a type come from the schema of its provider. If that is not installed, as in most roots, the program
//! prints the schema once, and the call keeps the answer.

use super::root::{Module, Root};
use super::runner::{ResolvedCall, Runner};
use super::stored::CallState;
use super::workspace::Workspace;
use crate::schema::{AttributeKind, Block};
use crate::state_file::without_keys;
use formwork_core_model::reserved::{ATTEMPTED, DECLARED_ATTRIBUTES, UNWATCHED};
use formwork_hcl::{Configuration, Dialect, TopLevelBlock, literal};
use formwork_model::Json;
use formwork_model::module_call::{RESOURCES, type_in};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// How many levels of blocks are searched for outputs. Some schemas have thousands of deeper blocks.
const DEPTH: usize = 3;

/// The paths of the outputs of each type, as `ignore_changes` would spell them.
pub(super) type Outputs = BTreeMap<String, Vec<String>>;

/// The arguments of a module's resources, by their addresses without keys.
#[derive(Default)]
pub(super) struct Arguments(BTreeMap<String, ResourceArguments>);

struct ResourceArguments {
    /// The names of those that its block has, whatever their values are.
    declared: BTreeSet<String>,
    /// The paths in its `ignore_changes`.
    ignored: Vec<String>,
}

impl Arguments {
    /// The arguments in a module, and in those that it calls.
    pub(super) fn from_module(module: &Module) -> Self {
        let mut found = BTreeMap::new();
        let mut parsed = BTreeMap::new();
        for (prefix, directory) in module.directories() {
            let read = || Configuration::read_as(&directory, Dialect::OpenTofu).unwrap_or_default();
            for resource in parsed.entry(directory.clone()).or_insert_with(read).of_kind("resource") {
                let (Some(kind), Some(name)) = (resource.label(0), resource.label(1)) else { continue };
                let arguments =
                    ResourceArguments { declared: declared_in(resource), ignored: ignored_in(resource) };
                found.insert(format!("{prefix}{kind}.{name}"), arguments);
            }
        }
        Self(found)
    }

    fn at(&self, address: &str) -> Option<&ResourceArguments> {
        self.0.get(&without_keys(address))
    }
}

fn declared_in(resource: &TopLevelBlock) -> BTreeSet<String> {
    let body = &resource.block.body;
    let blocks = body.blocks().map(|block| match block.labels.first() {
        Some(label) if block.ident.as_str() == "dynamic" => label.as_str(),
        _ => block.ident.as_str(),
    });
    body.attributes().map(|attribute| attribute.key.as_str()).chain(blocks).map(str::to_owned).collect()
}

fn ignored_in(resource: &TopLevelBlock) -> Vec<String> {
    let mut lifecycles = resource.block.body.get_blocks("lifecycle");
    if let Some(ignored) = lifecycles.find_map(|lifecycle| lifecycle.body.get_attribute("ignore_changes")) {
        let Some(paths) = ignored.value.as_array() else { return vec!["all".to_owned()] };
        return paths.iter().filter_map(formwork_hcl::path_text).collect();
    }
    let mut paths = Vec::new();
    let in_json = resource.attribute("lifecycle").and_then(literal).unwrap_or_default();
    formwork_secret::for_each_text(&in_json["ignore_changes"], &mut |path| paths.push(path.to_owned()));
    paths
}

/// The outputs of an installed provider's type.
fn outputs_of(block: &Block, depth: usize) -> Vec<String> {
    let mut outputs = Vec::new();
    let mut nested: Vec<_> = block.blocks.iter().collect();
    for (name, attribute) in &block.attributes {
        match &attribute.kind {
            _ if !attribute.is_settable() => outputs.push(name.clone()),
            AttributeKind::Nested(inner) => nested.push((name, inner)),
            AttributeKind::Plain(_) => {}
        }
    }
    for (name, inner) in nested.into_iter().filter(|_| depth > 1) {
        outputs.extend(outputs_of(&inner.block, depth - 1).iter().map(|path| format!("{name}.{path}")));
    }
    outputs
}

/// The same for a block as `providers schema -json` prints it.
fn printed_outputs(block: &Json, depth: usize) -> Vec<String> {
    let members = |key: &str| block[key].as_object().into_iter().flatten();
    let mut outputs = Vec::new();
    let mut nested: Vec<_> = members("block_types").map(|(name, inner)| (name, &inner["block"])).collect();
    for (name, attribute) in members("attributes") {
        if attribute["required"] == true || attribute["optional"] == true {
            nested.push((name, &attribute["nested_type"]));
        } else {
            outputs.push(name.clone());
        }
    }
    for (name, inner) in nested.into_iter().filter(|_| depth > 1) {
        outputs.extend(printed_outputs(inner, depth - 1).iter().map(|path| format!("{name}.{path}")));
    }
    outputs
}

/// Adds to a read the objects that unfinished runs have begun to change. One that a state edit has taken away since is not missed.
pub(super) fn add_attempted(stored: &CallState, properties: &mut Json) {
    let Some(mut attempted) = stored.attempted.clone() else { return };
    attempted.retain(|address, _| !stored.edited.contains(address));
    properties[ATTEMPTED] = json!(attempted);
}

impl Runner {
    /// The outputs of the types in a root's state that neither an installed provider nor the call knows.
    pub(super) async fn unknown_outputs(
        &self,
        resolved: &ResolvedCall,
        root: &Root,
        workspace: &Workspace,
    ) -> Outputs {
        let stored = &resolved.stored;
        let mut types = if root.as_is.is_some() { stored.blocks(&self.0.providers) } else { BTreeMap::new() };
        types.retain(|name, block| {
            block.is_none() && name != "terraform_data" && !stored.type_outputs.contains_key(name)
        });
        if types.is_empty() {
            return Outputs::new();
        }
        let mut printed = Json::Null;
        let arguments = ["providers", "schema", "-json"];
        if self
            .run_read_only(resolved, root, workspace, &arguments, |document| printed = document)
            .await
            .is_err()
        {
            tracing::info!(
                "cannot read the schemas of a root's providers, so changes of outputs count as drift"
            );
            return Outputs::new();
        }
        let providers =
            || printed["provider_schemas"].as_object().into_iter().flat_map(serde_json::Map::values);
        let outputs = |name: String| {
            let schema = providers().find_map(|provider| provider["resource_schemas"].get(&name));
            (name, schema.map_or_default(|schema| printed_outputs(&schema["block"], DEPTH)))
        };
        types.into_keys().map(outputs).collect()
    }

    /// Adds the names of the attributes that the code sets to a call's properties.
    pub(super) fn add_declared(&self, stored: &CallState, properties: &mut Json) {
        let Some(traits) = self.traits(stored, None) else { return };
        let addresses = properties[RESOURCES].as_object().into_iter().flat_map(serde_json::Map::keys);
        let declared: BTreeMap<_, _> = addresses
            .filter_map(|address| Some((address, &traits.arguments.at(address)?.declared)))
            .collect();
        properties[DECLARED_ATTRIBUTES] = json!(declared);
    }

    /// Adds the paths whose changes are no drift to a read. Among them are the attributes that the objects did not have
    /// `before` it, even as null: they come from a newer provider.
    pub(super) fn add_unwatched(
        &self,
        stored: &CallState,
        before: &BTreeMap<String, Json>,
        properties: &mut Json,
    ) {
        let traits = self.traits(stored, None);
        let mut outputs = stored.type_outputs.clone();
        for (name, block) in stored.blocks(&self.0.providers) {
            outputs.extend(block.map(|block| (name, outputs_of(&block, DEPTH))));
        }
        for (address, attributes) in stored.attributes() {
            let mut paths = outputs.get(type_in(&address)).cloned().unwrap_or_default();
            let arguments = traits.as_ref().and_then(|traits| traits.arguments.at(&address));
            paths.extend(arguments.into_iter().flat_map(|arguments| arguments.ignored.iter().cloned()));
            let names = attributes.as_object().into_iter().flat_map(serde_json::Map::keys);
            paths.extend(
                names.filter(|name| before.get(&address).is_some_and(|old| old.get(name).is_none())).cloned(),
            );
            properties[UNWATCHED][address] = paths.into();
        }
    }
}
