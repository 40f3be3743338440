//! Plans *cleanups*: the deletes of deposed objects. They run last.

use super::RemovalPlanner;
use crate::planning::cause::declaration_place;
use crate::planning::draft::{CleanupDraft, blank_step, row_ref};
use formwork_core_model::{Action, Condition, DeletionPolicy, NativeId, OperationKind, Row, Step};

/// The wave of deletions: after all creations and updates of the stack.
pub(crate) const DELETES: u32 = 1;
/// The wave of cleanups. It follows all deletes, except those of objects that a deposed object refers to.
pub(crate) const CLEANUPS: u32 = 2;

impl RemovalPlanner<'_, '_, '_> {
    /// The step that deletes a deposed object.
    pub(super) fn cleanup(&mut self, cleanup: CleanupDraft) -> Step {
        let row = &self.world.request.rows[cleanup.row];
        self.draft.pin_name(&cleanup.type_name);
        let action = Action::Cleanup { native_id: cleanup.native_id };
        let mut step =
            blank_step(&row.stack, &row.label, row_ref(row), cleanup.type_name, cleanup.target, action);
        if let Condition::Replaced(on) = cleanup.when {
            step.after_steps.push(on);
        }
        step.after_steps.extend(self.draft.resolving.get(&cleanup.row));
        step.when = cleanup.when;
        step.before = cleanup.before;
        // A reaped target has stayed unreachable, so its object is left alone.
        let is_reaped_target = self.world.is_reaped_target(&step.target.name);
        step.deletion_policy = if is_reaped_target { DeletionPolicy::Retain } else { cleanup.policy };
        step.wave = if self.world.request.kind == OperationKind::Delete { 0 } else { CLEANUPS };
        step.position = cleanup.node.map_or(row.position, |node| self.world.node(node).position);
        step.place =
            cleanup.node.and_then(|node| declaration_place(self.world, self.world.node(node).resource));
        step.cause = cleanup.cause;
        step
    }
}

/// The id of the object that a cleanup deletes. If an update only may replace the object, it is the row's
/// current one.
pub(crate) fn deposed_id<'a>(cleanup: &'a CleanupDraft, rows: &'a [Row]) -> Option<&'a NativeId> {
    let current = || rows[cleanup.row].current.as_ref().map(|object| &object.native_id);
    cleanup.native_id.as_ref().or_else(current)
}
