//! Reads the parts of a module call's stored state that an export needs. It is the reverse of `adoption.rs`.

use super::CALL;
use super::as_is::{addresses, state_file};
use super::root::VALUE;
use super::stored::CallState;
use super::workspace::MODULES;
use crate::schema::Type;
use formwork_core_model::group::LINKED_STATES;
use formwork_model::Json;
use formwork_plugin::Private;
use std::collections::BTreeMap;

/// A call as it was last stored. All of it is secret.
pub(crate) struct StoredCall {
    /// The elements of its state's `resources`, under the call's new address.
    pub(crate) resources: Vec<Json>,
    pub(crate) outputs: BTreeMap<String, StoredOutput>,
    /// The properties of its last run, with their secrets; null if it has had none.
    pub(crate) properties: Json,
    /// Whether a killed run may have left objects outside the state.
    pub(crate) has_doubts: bool,
    /// Whether state edits have given or taken objects since its last run.
    pub(crate) is_edited: bool,
}

pub(crate) struct StoredOutput {
    pub(crate) value: Json,
    /// Its type, if that is stored.
    pub(crate) kind: Option<Type>,
    pub(crate) is_secret: bool,
}

impl StoredCall {
    /// Reads private bytes for a call with this address, such as `module.net`.
    pub(crate) fn read(private: &Private, address: &str) -> Option<Self> {
        let stored = CallState::parse(private).ok()?;
        let mut document = stored.document();
        let mut outputs = BTreeMap::new();
        for (name, output) in &stored.outputs {
            let in_root = format!("{VALUE}{name}");
            let in_state = &document["outputs"][&in_root];
            let kind = if !in_state.is_null() && in_state["value"] == output.value {
                Some(&in_state["type"])
            } else {
                stored.output_types.get(&in_root)
            };
            let kind = kind.and_then(|kind| Type::from_json(kind).ok());
            outputs.insert(
                name.clone(),
                StoredOutput { value: output.value.clone(), kind, is_secret: output.is_secret },
            );
        }
        let mut resources = match document.get_mut("resources").map(Json::take) {
            Some(Json::Array(resources)) => resources,
            _ => Vec::new(),
        };
        resources
            .retain(|resource| resource["module"].as_str().is_some_and(|module| module.starts_with(CALL)));
        for resource in &mut resources {
            readdress(&mut resource["module"], address);
            for instance in resource["instances"].as_array_mut().into_iter().flatten() {
                addresses::elements(instance, "/dependencies").for_each(|name| readdress(name, address));
            }
        }
        Some(Self {
            resources,
            outputs,
            properties: stored.call.as_ref().map_or_default(|call| call.properties.clone()),
            has_doubts: !(stored.unsaved.is_empty() && stored.pending.is_empty()),
            is_edited: !stored.edited.is_empty(),
        })
    }
}

/// Replaces the leading `module.this` of an address in the state by the call's new address.
fn readdress(inner: &mut Json, address: &str) {
    if let Some(rest) = inner.as_str().and_then(|text| text.strip_prefix(CALL)) {
        *inner = format!("{address}{rest}").into();
    }
}

/// The directory in which `path.module` starts while Formwork runs the module with this checksum.
pub(crate) fn place_of(checksum: &str) -> String {
    format!("{MODULES}/{checksum:.12}")
}

/// A root as it was last stored. All of it is secret.
pub(crate) struct StoredRoot {
    /// Its state, with its own addresses; null if no run has saved one.
    pub(crate) state: Json,
    /// The path at which the program looks for that without a backend.
    pub(crate) file: String,
    pub(crate) has_doubts: bool,
    pub(crate) is_edited: bool,
    /// The stacks whose outputs it has in place of remote states.
    pub(crate) linked_stacks: Vec<String>,
}

impl StoredRoot {
    /// Reads private bytes; `None` unless they are a root's.
    pub(crate) fn read(private: &Private) -> Option<Self> {
        let stored = CallState::parse(private).ok()?;
        let file = state_file(stored.root_call()?.workspace()?);
        let mut state = stored.document();
        addresses::unwrap_state(&mut state);
        let has_doubts = !(stored.unsaved.is_empty() && stored.pending.is_empty());
        let links = stored.root_call()?.properties[LINKED_STATES].as_object();
        let linked_stacks = links.into_iter().flat_map(serde_json::Map::keys).cloned().collect();
        Some(Self { state, file, has_doubts, is_edited: !stored.edited.is_empty(), linked_stacks })
    }
}
