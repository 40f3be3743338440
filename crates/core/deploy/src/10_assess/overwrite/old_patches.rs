//! Finds the objects that a patch of release 0.4.0 or earlier has added. Their rows have no mark, so only the history tells.

use super::OverwriteFinder;
use crate::prepare::PreparedPlan;
use crate::shared::steps::{ResourceKey, key_of};
use formwork_core_model::{Action, Ownership, Row, StackId, Step};
use formwork_planner::PatchMark;
use formwork_services::error::ControlError;
use std::collections::BTreeSet;

/// How many of a stack's latest operations are searched.
const MAX_OPERATIONS: usize = 32;

impl OverwriteFinder {
    /// The steps of a reconcile that delete such an object, with their rows.
    pub(super) async fn deletes_of_old_patches<'a>(
        &self,
        prepared: &'a PreparedPlan,
    ) -> Vec<(&'a Step, &'a Row)> {
        let mut found = Vec::new();
        if !prepared.overwrite_consent.as_ref().is_some_and(|consent| consent.is_reconcile) {
            return found;
        }
        let deletes: Vec<&Step> = prepared
            .plan
            .steps
            .iter()
            .filter(|step| matches!(step.action, Action::Delete { replacing: false }))
            .collect();
        let stacks: BTreeSet<&StackId> = deletes.iter().map(|step| &step.stack).collect();
        let mut added = BTreeSet::new();
        for stack in stacks {
            // Damaged history must not block an apply.
            added.extend(self.added_without_mark(stack).await.unwrap_or_default());
        }
        for step in deletes {
            if added.contains(&key_of(step)) {
                let row = prepared.rows.iter().find(|row| step.row.existing() == Some(&row.id));
                found.extend(row.map(|row| (step, row)));
            }
        }
        found
    }

    /// The unmarked resources that patches have created since a stack's last other operation.
    async fn added_without_mark(&self, stack: &StackId) -> Result<Vec<ResourceKey>, ControlError> {
        let total = self.reader.operations(stack, 1, 0).await?.total;
        let latest =
            self.reader.operations(stack, MAX_OPERATIONS, total.saturating_sub(MAX_OPERATIONS)).await?.items;
        let mut added = Vec::new();
        for operation in latest.iter().rev() {
            let Some(plan) = self.reader.plan_outline(&operation.id).await? else { break };
            if !plan.stacks.iter().any(|own| own.id == *stack && own.ownership == Ownership::Additive) {
                break;
            }
            for step in &plan.steps {
                let is_new = step.action == Action::Create && step.row.existing().is_none();
                if is_new && step.stack == *stack && PatchMark::of(&step.metadata).is_none() {
                    added.push(key_of(step));
                }
            }
        }
        Ok(added)
    }
}
