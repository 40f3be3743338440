//! Changes to a declaration that affect no property, and so update only the state.

use super::{NativeIdEffect, PlanDraft};
use crate::planning::case::DeclaredResource;
use crate::planning::cause::cause_about;
use formwork_core_model::{Action, Json, Object, Row, RowId, RowRef, same};
use std::collections::BTreeSet;

impl PlanDraft<'_, '_> {
    /// Adds the step that gives a row its new label. The resource's other steps follow it.
    pub(crate) fn rename(&mut self, case: &DeclaredResource<'_, '_>) {
        let Some(row) = case.row else { return };
        if !case.is_renamed() {
            return;
        }
        let mut step = self.step(case, Action::Rename { from: row.label.clone() });
        step.cause = cause_about(self.index, case.resource(), &format!("is renamed from `{}`", row.label));
        self.push_with_outcome(case, step, NativeIdEffect::Stays, true);
    }

    /// The rows that a declared resource refers to directly, including explicit dependencies. They are
    /// created before it and deleted after it.
    pub(crate) fn references(&self, node: u32) -> Vec<RowRef> {
        if let Some(row) = self.source_row(node) {
            let remaining = row.references.iter().filter(|id| !self.is_leaving(id));
            return remaining.cloned().map(RowRef::Existing).collect();
        }
        let nodes = self.links.nodes.successors(node as usize).iter();
        let rows = self.links.rows.successors(node as usize).iter();
        let rows = rows.map(|row| RowRef::Existing(self.index.request.rows[*row as usize].id.clone()));
        nodes.map(|on| self.index.node(*on).name.clone()).chain(rows).collect()
    }

    /// The row from which an undeclared resource was derived. Its references are more complete than the
    /// properties, because only a digest is stored of a secret string that was built from references.
    fn source_row(&self, node: u32) -> Option<&Row> {
        let node = self.index.node(node);
        let is_derived = node.resource.handling.follows.is_some();
        if is_derived { node.row.map(|row| &self.index.request.rows[row]) } else { None }
    }

    /// Whether the plan removes a row. A resource that is derived from its row then loses its dependency on it.
    fn is_leaving(&self, row: &RowId) -> bool {
        let index = self.index;
        index.row_index.get(row).is_some_and(|at| {
            index.row_nodes[*at].is_none() && index.request.rows[*at].is_live() && index.is_removed(*at)
        })
    }

    /// Describes each change that only the state must record; empty if there is none.
    pub(crate) fn amendments(
        &self,
        case: &DeclaredResource<'_, '_>,
        row: &Row,
        object: &Object,
    ) -> Vec<String> {
        let resource = case.resource();
        let label = &resource.label;
        let mut changed = Vec::new();
        if object.deletion_policy != resource.deletion_policy {
            changed.push(format!("the deletion policy of `{label}` changed"));
        }
        let stored = row.declared_metadata();
        if !same_metadata(stored.annotations(), resource.metadata.annotations())
            || stored.texts_slot() != resource.metadata.texts_slot()
        {
            changed.push(format!("the metadata of `{label}` changed"));
        }
        // The names of dependencies are not compared: the references below are, and they follow a rename.
        if stored.lifecycle().ignore_changes != resource.metadata.lifecycle().ignore_changes {
            changed.push(format!("the paths that `{label}` ignores changed"));
        }
        if !self.keeps_references(case, row) {
            changed.push(format!("what `{label}` depends on changed"));
        }
        if row.position != case.node.position {
            changed.push(format!("the position of `{label}` in the declaration changed"));
        }
        changed
    }

    /// Whether a resource depends on the same rows as before.
    pub(crate) fn keeps_references(&self, case: &DeclaredResource<'_, '_>, row: &Row) -> bool {
        match self.source_row(case.index) {
            Some(source) => !source.references.iter().any(|id| self.is_leaving(id)),
            None => self.same_references(case.index, row),
        }
    }

    /// Whether the row's references equal the declared ones, in any order.
    fn same_references(&self, node: u32, row: &Row) -> bool {
        // A row that moves to another target is compared as it will be after the move.
        if let Some(at) = self.index.node(node).row.filter(|at| self.index.new_target(*at).is_some()) {
            let sorted = |references: Vec<RowRef>| BTreeSet::from_iter(references);
            return sorted(self.references(node)) == sorted(self.references_after_move(at));
        }
        let rows = self.index.request.rows;
        let nodes = self.links.nodes.successors(node as usize);
        let others = self.links.rows.successors(node as usize);
        if nodes.len() + others.len() != row.references.len() {
            return false;
        }
        let declared: Option<Vec<&RowId>> = (nodes.iter().map(|on| self.index.node(*on).row))
            .chain(others.iter().map(|row| Some(*row as usize)))
            .map(|row| row.map(|row| &rows[row].id))
            .collect();
        // A dependency that has no row yet is a new one.
        let Some(mut declared) = declared else { return false };
        if declared.iter().copied().eq(&row.references) {
            return true;
        }
        let mut before: Vec<&RowId> = row.references.iter().collect();
        declared.sort_unstable();
        before.sort_unstable();
        declared == before
    }
}

fn same_metadata(left: Option<&Json>, right: Option<&Json>) -> bool {
    match (left, right) {
        (None, None) => true,
        (Some(left), Some(right)) => same(left, right),
        _ => false,
    }
}
