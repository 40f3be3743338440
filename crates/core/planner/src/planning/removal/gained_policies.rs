//! Records the safeguards that rows gain although the request does not declare them.

use super::RemovalPlanner;
use crate::planning::draft::{blank_step, row_ref};
use crate::planning::request_index::ReadResult;
use formwork_core_model::{Action, Cause, DeletionPolicy, Guard, Object, Row, RowRef, Step};

impl RemovalPlanner<'_, '_, '_> {
    /// Records the safeguards that undeclared rows gain. A row that is removed gets its own first, so that it keeps it if
    /// the operation fails in between.
    pub(super) fn record_gained_policies(&mut self) {
        let world = self.world;
        for at in self.policies.rows() {
            let row = &world.request.rows[at];
            let Some(object) = &row.current else { continue };
            if row.intent.is_some() {
                continue;
            }
            let policy = self.policies.for_row(at, object.deletion_policy);
            let exists = !matches!(world.seen[at], ReadResult::Gone)
                && !world.abilities(&object.type_name).data_source;
            if exists && policy != object.deletion_policy {
                self.draft.pin_name(&object.type_name);
                self.draft.push(policy_record(row, object, policy), Some(at));
            }
        }

        for (row, policy) in world.request.desired.stacks.iter().flat_map(|stack| &stack.gained.excluded) {
            let Some(object) = &row.current else { continue };
            self.draft.push_for_excluded(policy_record(row, object, *policy), row);
        }
    }
}

/// The step that gives a row another deletion policy, and leaves the rest of it as it is.
fn policy_record(row: &Row, object: &Object, policy: DeletionPolicy) -> Step {
    let label = &row.label;
    let type_name = object.type_name.clone();
    let mut step =
        blank_step(&row.stack, label, row_ref(row), type_name, object.target.clone(), Action::Record);
    step.guard =
        Guard::Unchanged { native_id: object.native_id.clone(), generation: row.generation, baseline: None };
    step.deletion_policy = policy;
    step.references = row.references.iter().cloned().map(RowRef::Existing).collect();
    step.metadata.clone_from(row.declared_metadata());
    step.position = row.position;
    step.cause = Cause::of(format!("the deletion policy of `{label}` changed"), None);
    step
}
