//! The graph of the references in a stack's state.

use super::{Overview, Visible};
use crate::forma::state::{Listed, find_row};
use crate::{ControlError, Principal, access};
use formwork_core_model::{ProjectId, RowId};
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// The most nodes of a graph.
const MAX_NODES: usize = 200;

/// Resources or types, and the references between them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateGraph {
    /// The nodes.
    pub nodes: Vec<StateNode>,
    /// The references, as the indices of the referring and the referred node.
    pub edges: BTreeSet<(usize, usize)>,
    /// How many resources have no node, because there would be too many.
    pub omitted: usize,
}

/// A resource, or all resources of a type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateNode {
    /// Its stack, by name.
    pub stack: String,
    /// Its type.
    pub type_name: String,
    /// The resource's label; `None` for a type.
    pub label: Option<String>,
    /// How many resources it stands for.
    pub count: usize,
}

impl Overview {
    /// The graph of a stack or formation: by type if it is large. With `around`, that of one resource and its neighbours
    /// in all stacks that the principal may see.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, also for a stack that the principal may not see; `VALIDATION_FAILED` for an address that
    /// does not match exactly one resource.
    pub fn graph<'a>(
        &'a self,
        p: &'a Principal,
        (project, name): (Option<&'a ProjectId>, &'a str),
        around: Option<&'a str>,
    ) -> BoxFuture<'a, Result<StateGraph, ControlError>> {
        Box::pin(async move {
            let project = access::project_of(p, project)?;
            let stacks = self.visible(p, &project).await?;
            let stack = stacks.iter().find(|it| it.is_called(name));
            let stack = stack.ok_or_else(|| ControlError::not_found("Stack", name))?;
            let rows = self.listed(stack).await?;
            let Some(address) = around else { return Ok(draw(&rows, rows.len() > MAX_NODES)) };
            let centre = find_row(address, &rows)?.clone();
            let id = &centre.1.id;
            let inbound = self.reader.inbound(&stack.id).await?;
            let referrers = inbound.iter().filter(|(_, referred)| referred == id).map(|(from, _)| from);
            let mut missing: BTreeSet<&RowId> = referrers.chain(&centre.1.references).collect();
            let (mut others, mut next) = (stacks.iter().filter(|it| it.id != stack.id), Some(rows));
            let mut near = Vec::new();
            while let Some(mut rows) = next.take() {
                rows.retain(|(_, row)| {
                    (missing.remove(&row.id) || row.references.contains(id)) && row.id != *id
                });
                near.append(&mut rows);
                if let Some(other) = others.next().filter(|_| !missing.is_empty()) {
                    next = Some(self.listed(other).await?);
                }
            }
            // If there are too many, those that it depends on are kept.
            near.sort_by_key(|(_, row)| !centre.1.references.contains(&row.id));
            near.insert(0, centre);
            Ok(draw(&near, false))
        })
    }

    async fn listed(&self, stack: &Visible) -> Result<Vec<Listed>, ControlError> {
        Ok(self.live_rows(stack).await?.into_iter().map(|row| (stack.name.clone(), row)).collect())
    }
}

/// Gives each address a node, or each type, in the order of the rows and up to the limit.
fn draw(rows: &[Listed], by_type: bool) -> StateGraph {
    let (mut nodes, mut omitted) = (Vec::new(), 0);
    let (mut by_name, mut by_row) = (BTreeMap::new(), HashMap::new());
    for (stack, row) in rows {
        let (type_name, label) = (row.type_name.as_str(), (!by_type).then(|| row.label.as_str()));
        let at = *by_name.entry((stack, type_name, label)).or_insert(nodes.len());
        if at >= MAX_NODES {
            omitted += 1;
            continue;
        }
        if at == nodes.len() {
            let (type_name, label) = (type_name.to_owned(), label.map(str::to_owned));
            nodes.push(StateNode { stack: stack.clone(), type_name, label, count: 0 });
        }
        nodes[at].count += 1;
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
