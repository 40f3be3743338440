//! The graph of the references in a stack's state.

use super::{Overview, VisibleStack};
use formwork_access::authorise;
use formwork_commands::state::{ListedRow, find_row};
use formwork_core_model::{ProjectId, RowId, RowStatus};
use formwork_deploy::observe::drift::{DriftFound, stored_drift};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// The most nodes of a graph, unless all resources are asked for.
const MAX_NODES: usize = 200;

/// The choice of a graph.
#[derive(Clone, Copy, Debug, Default)]
pub struct GraphQuery<'a> {
    /// The project.
    pub project_id: Option<&'a ProjectId>,
    /// The name of a stack or formation, or the id of a formation.
    pub stack: &'a str,
    /// Only the resource with this address, and its neighbours in all stacks that the caller may see.
    pub around: Option<&'a str>,
    /// Whether each resource has a node, however many there are. Otherwise a large stack has a node for each type.
    pub all: bool,
}

/// Resources or types, and the references between them.
#[derive(Clone, Debug)]
pub struct StateGraph {
    /// The nodes.
    pub nodes: Vec<StateNode>,
    /// The references, as the indices of the referring and the referred node.
    pub edges: BTreeSet<(usize, usize)>,
    /// How many resources have no node, because there would be too many.
    pub omitted: usize,
}

/// A resource, or all resources of a type.
#[derive(Clone, Debug)]
pub struct StateNode {
    /// Its stack, by name.
    pub stack: String,
    /// Its type.
    pub type_name: String,
    /// The resource's label; `None` for a type.
    pub label: Option<String>,
    /// How many resources it stands for.
    pub count: usize,
    /// The drift that the resource's last sync found, if the caller may plan its stack.
    pub drift: Option<DriftFound>,
    /// Whether the resource's last step failed.
    pub failed: bool,
}

impl Overview {
    /// The graph of a stack or formation.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, also for a stack that the principal may not see; `VALIDATION_FAILED` for an address that
    /// does not match exactly one resource.
    pub fn graph<'a>(
        &'a self,
        principal: &'a Principal,
        query: GraphQuery<'a>,
    ) -> BoxFuture<'a, Result<StateGraph, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, query.project_id)?;
            let stacks = self.visible(principal, &project, None).await?;
            let stack = stacks.iter().find(|stack| stack.is_called(query.stack));
            let stack = stack.ok_or_else(|| ControlError::not_found("Stack", query.stack))?;
            let mut rows = self.listed(stack).await?;
            if let Some(address) = query.around {
                rows = self.neighbourhood(address, stack, rows, &stacks).await?;
            }
            let limit = if query.all { usize::MAX } else { MAX_NODES };
            let by_type = query.around.is_none() && rows.len() > limit;
            let mut drift = HashMap::new();
            for stack in &stacks {
                if by_type || !rows.iter().any(|(_, row)| row.stack == stack.id) {
                    continue;
                }
                let Some(known) = self.known_drift(stack).await? else { continue };
                for (_, row) in rows.iter().filter(|(_, row)| row.stack == stack.id) {
                    if let Some(found) = stored_drift(&self.services, row, &known) {
                        drift.insert(row.id.clone(), found.found);
                    }
                }
            }
            Ok(draw(&rows, drift, by_type, limit))
        })
    }

    /// The row with an address among the `rows` of `stack`, then the rows that it refers to, then those that refer to it.
    async fn neighbourhood(
        &self,
        address: &str,
        stack: &VisibleStack,
        rows: Vec<ListedRow>,
        visible: &[VisibleStack],
    ) -> Result<Vec<ListedRow>, ControlError> {
        let centre = find_row(address, &rows)?.clone();
        let id = &centre.1.id;
        let inbound = self.services.reader.inbound(&stack.id).await?;
        let referrers = inbound.iter().filter(|(_, referred)| referred == id).map(|(from, _)| from);
        let mut missing: BTreeSet<&RowId> = referrers.chain(&centre.1.references).collect();
        let mut others = visible.iter().filter(|other| other.id != stack.id);
        let mut next = Some(rows);
        let mut near = Vec::new();
        while let Some(mut rows) = next.take() {
            rows.retain(|(_, row)| (missing.remove(&row.id) || row.references.contains(id)) && row.id != *id);
            near.append(&mut rows);
            // Other stacks are read only while a neighbour is still missing.
            if let Some(other) = others.next()
                && !missing.is_empty()
            {
                next = Some(self.listed(other).await?);
            }
        }
        // If there are too many, those that it depends on are kept.
        near.sort_by_key(|(_, row)| !centre.1.references.contains(&row.id));
        near.insert(0, centre);
        Ok(near)
    }

    /// The live rows of a stack, each with the stack's name.
    async fn listed(&self, stack: &VisibleStack) -> Result<Vec<ListedRow>, ControlError> {
        Ok(self.live_rows(stack).await?.into_iter().map(|row| (stack.name.clone(), row)).collect())
    }
}

/// Gives each address a node, or each type, in the order of the rows and up to the limit.
fn draw(
    rows: &[ListedRow],
    mut drift: HashMap<RowId, DriftFound>,
    by_type: bool,
    limit: usize,
) -> StateGraph {
    let mut nodes = Vec::new();
    let mut omitted = 0;
    let mut by_name = BTreeMap::new();
    let mut by_row = HashMap::new();
    for (stack, row) in rows {
        let type_name = row.type_name.as_str();
        let label = (!by_type).then(|| row.label.as_str());
        let at = *by_name.entry((stack, type_name, label)).or_insert(nodes.len());
        if at >= limit {
            omitted += 1;
            continue;
        }
        if at == nodes.len() {
            let type_name = type_name.to_owned();
            let label = label.map(str::to_owned);
            nodes.push(StateNode {
                stack: stack.clone(),
                type_name,
                label,
                count: 0,
                drift: None,
                failed: false,
            });
        }
        let node = &mut nodes[at];
        node.count += 1;
        node.failed |= !by_type && row.status == RowStatus::Failed;
        if let Some(found) = drift.remove(&row.id) {
            node.drift = Some(found);
        }
        by_row.insert(&row.id, at);
    }
    let mut edges = BTreeSet::new();
    for (_, row) in rows {
        let Some(from) = by_row.get(&row.id) else { continue };
        let referred = row.references.iter().filter_map(|id| by_row.get(id));
        edges.extend(referred.filter(|to| *to != from).map(|to| (*from, *to)));
    }
    StateGraph { nodes, edges, omitted }
}
