//! Finds the objects that a piece of unfinished work will still use.

use super::can_be_needed;
use crate::project::ProjectSettings;
use crate::registry;
use crate::versions::{PROPERTIES, find_version};
use formwork_core_model::Json;
use formwork_store_core::{DomainError, DomainTx, StoredObject};
use serde::Deserialize;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The ids in a record of work, in its properties or its system part. Each type has a few of them.
#[derive(Default, Deserialize)]
#[serde(default)]
struct WorkReferences {
    orchestration_id: Option<String>,
    orchestration_version: Option<u64>,
    agent_id: Option<String>,
    agent_version: Option<u64>,
    eval_id: Option<String>,
    trigger_id: Option<String>,
    workflow_id: Option<String>,
    workflow_version: Option<u64>,
    proposed_action: Option<ProposedAction>,
    open_nodes: Option<Vec<OpenNode>>,
}

#[derive(Deserialize)]
struct ProposedAction {
    tool_id: Option<String>,
}

#[derive(Deserialize)]
struct OpenNode {
    node: String,
}

/// Reads the ids from the properties or the system part of a record of work.
fn named(part: &Json) -> Result<WorkReferences, DomainError> {
    WorkReferences::deserialize(part).map_err(|error| DomainError::Fault(Box::new(error)))
}

/// Follows references, and remembers them for the next record.
pub(super) struct Needs<'c> {
    changing: &'c BTreeSet<String>,
    references: BTreeMap<String, Vec<String>>,
}

impl<'c> Needs<'c> {
    pub(super) fn new(changing: &'c BTreeSet<String>) -> Self {
        Self { changing, references: BTreeMap::new() }
    }

    /// The ids of the objects that a record of work needs, directly or through other objects.
    pub(super) fn needed_by(
        &mut self,
        tx: &mut dyn DomainTx,
        work: &StoredObject,
    ) -> Result<BTreeSet<String>, DomainError> {
        let own = named(&work.doc["properties"])?;
        let system = named(&work.doc["system"])?;
        // The work uses `pinned` at a fixed version, and the objects in `open` as they currently are.
        let (pinned, version, mut open) = match work.type_name.as_str() {
            "orchestration_run" => (own.orchestration_id, system.orchestration_version, Vec::new()),
            "eval_run" => (system.agent_id, system.agent_version, Vec::from_iter(own.eval_id)),
            "generation" => (own.agent_id, system.agent_version, Vec::new()),
            "task" => (own.workflow_id, system.workflow_version, Vec::new()),
            _ => {
                let tool = own.proposed_action.and_then(|proposed| proposed.tool_id);
                (None, None, [own.agent_id, own.trigger_id, tool].into_iter().flatten().collect())
            }
        };
        if let Some(object) = pinned.as_ref().map(|id| tx.get(id)).transpose()?.flatten() {
            let found = version
                .map(|version| find_version(tx, registry::catalog(), &object, version))
                .transpose()?
                .flatten();
            let properties = found
                .as_ref()
                .map_or(&object.doc["properties"], |stored| &stored.doc["properties"][PROPERTIES]);
            // A run does not need what only its finished nodes refer to.
            let left = system.open_nodes.map(|open| nodes_left(properties, &open));
            open.extend(references(tx, &object, left.as_ref().unwrap_or(properties))?);
        }
        // References are followed transitively, except from objects that the plan is about to change.
        let mut needed = BTreeSet::new();
        while let Some(id) = open.pop() {
            if needed.insert(id.clone()) && !self.changing.contains(&id) {
                open.extend_from_slice(self.references_of(tx, id)?);
            }
        }
        needed.extend(pinned);
        Ok(needed)
    }

    /// The ids that an object refers to, cached.
    fn references_of(&mut self, tx: &mut dyn DomainTx, id: String) -> Result<&[String], DomainError> {
        use std::collections::btree_map::Entry::{Occupied, Vacant};
        Ok(match self.references.entry(id) {
            Occupied(known) => known.into_mut(),
            Vacant(unknown) => {
                let object = tx.get(unknown.key())?;
                let found =
                    object.map(|object| references(tx, &object, &object.doc["properties"])).transpose()?;
                unknown.insert(found.unwrap_or_default())
            }
        })
    }
}

/// The ids in properties of an object, with the project's default route if it takes its model from there.
fn references(
    tx: &mut dyn DomainTx,
    object: &StoredObject,
    properties: &Json,
) -> Result<Vec<String>, DomainError> {
    let Some(entry) = registry::catalog().entry(&object.type_name) else { return Ok(Vec::new()) };
    let found = entry
        .references(properties)
        .into_iter()
        .filter(|reference| can_be_needed(reference.type_name.as_str()));
    let mut ids: Vec<String> = found.map(|reference| reference.to).collect();
    if let Some(project) = object.project.as_ref()
        && entry.inherits_model(properties)
        && let Some(project) = tx.get(project.as_str())?
    {
        ids.extend(ProjectSettings::from_project(&project)?.default_model_route_id);
    }
    Ok(ids)
}

/// An orchestration with only the nodes that are open or come after one that is.
fn nodes_left(orchestration: &Json, open: &[OpenNode]) -> Json {
    let all = |name: &str| orchestration[name].as_array().into_iter().flatten();
    let mut left: BTreeSet<&str> = BTreeSet::new();
    let mut next: Vec<&str> = open.iter().map(|open| open.node.as_str()).collect();
    while let Some(id) = next.pop() {
        if left.insert(id) {
            next.extend(
                all("edges").filter(|edge| edge["from"] == id).filter_map(|edge| edge["to"].as_str()),
            );
        }
    }
    let is_left = |node: &&Json| node["id"].as_str().is_some_and(|id| left.contains(id));
    json!({ "nodes": all("nodes").filter(is_left).collect::<Vec<_>>() })
}
