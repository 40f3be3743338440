//! Plans *cleanups*: the deletes of deposed objects. They run last.

use super::declare::row_ref;
use super::draft::{CleanupDraft, PlanDraft, blank_step};
use formwork_core_model::{Action, Condition, DeletionPolicy, NativeId, OperationKind, Row, Step};

/// The wave of deletions: after all creations and updates of the stack.
pub(crate) const DELETES: u32 = 1;
/// The wave of cleanups. It follows all deletes, except those of objects that a deposed object refers to.
pub(crate) const CLEANUPS: u32 = 2;

impl PlanDraft<'_, '_> {
    /// The step that deletes a deposed object.
    pub(crate) fn cleanup(&mut self, draft: CleanupDraft) -> Step {
        let row = &self.world.request.rows[draft.row];
        self.pin_name(&draft.type_name);
        let action = Action::Cleanup { native_id: draft.native_id };
        let mut step =
            blank_step(&row.stack, &row.label, row_ref(row), draft.type_name, draft.target, action);
        if let Condition::Replaced(on) = draft.when {
            step.after_steps.push(on);
        }
        step.after_steps.extend(self.resolving.get(&draft.row));
        step.when = draft.when;
        step.before = draft.before;
        // A reaped target has stayed unreachable, so its object is left alone.
        let is_reaped_target = self.world.is_reaped_target(&step.target.name);
        step.deletion_policy = if is_reaped_target { DeletionPolicy::Retain } else { draft.policy };
        step.wave = if self.world.request.kind == OperationKind::Delete { 0 } else { CLEANUPS };
        step.position = draft.node.map_or(row.position, |node| self.world.node(node).position);
        step.place = draft
            .node
            .and_then(|node| super::cause::declaration_place(self.world, self.world.node(node).resource));
        step.cause = draft.cause;
        step
    }
}

/// The id of the object that a cleanup deletes. If an update only may replace the object, it is the row's
/// current one.
pub(crate) fn deposed_id<'a>(draft: &'a CleanupDraft, rows: &'a [Row]) -> Option<&'a NativeId> {
    let current = || rows[draft.row].current.as_ref().map(|object| &object.native_id);
    draft.native_id.as_ref().or_else(current)
}
