//! Records the safeguards that rows gain although the request does not declare them.

use super::RemovalPlanner;
use crate::planning::draft::keeping_step;
use crate::planning::request_index::ReadResult;
use formwork_core_model::{Action, Cause, DeletionPolicy, Guard, Object, Row, Step, StepId};
use rustc_hash::FxHashMap;

impl RemovalPlanner<'_, '_, '_> {
    /// Records the safeguards that undeclared rows gain. A row that is removed gets its own first, so that it keeps it if
    /// the operation fails in between.
    ///
    /// Returns the steps that each row's removal must wait for: the user for which a row is retained may not leave before that is
    /// recorded, since the next plan would no longer see the reason.
    pub(super) fn record_gained_policies(&mut self) -> FxHashMap<usize, Vec<StepId>> {
        let index = self.index;
        let mut records: FxHashMap<usize, Vec<StepId>> = FxHashMap::default();
        for at in self.policies.rows() {
            let row = &index.request.rows[at];
            let Some(object) = &row.current else { continue };
            if row.intent.is_some() {
                continue;
            }
            let policy = self.policies.for_row(at, object.deletion_policy);
            let exists = !matches!(index.seen[at], ReadResult::Gone)
                && !index.abilities(&object.type_name).data_source;
            if exists && policy != object.deletion_policy {
                self.draft.pin_name(&object.type_name);
                let record = self.draft.push(policy_record(row, object, policy), Some(at));
                if let Some(user) = self.policies.user_of(at) {
                    records.entry(user).or_default().push(record);
                    records.entry(at).or_default().push(record);
                }
            }
        }

        for (row, policy) in index.request.desired.stacks.iter().flat_map(|stack| &stack.gained.excluded) {
            let Some(object) = &row.current else { continue };
            self.draft.push_for_excluded(policy_record(row, object, *policy), row);
        }
        records
    }
}

/// The step that gives a row another deletion policy, and leaves the rest of it as it is.
fn policy_record(row: &Row, object: &Object, policy: DeletionPolicy) -> Step {
    let label = &row.label;
    let mut step = keeping_step(row, &object.type_name, &object.target, Action::Record);
    step.guard =
        Guard::Unchanged { native_id: object.native_id.clone(), generation: row.generation, baseline: None };
    step.deletion_policy = policy;
    step.cause = Cause::new(format!("the deletion policy of `{label}` changed"), None);
    step
}
