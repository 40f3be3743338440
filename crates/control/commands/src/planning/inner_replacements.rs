//! Finds the rows that use an object which a plan replaces inside a group.
//!
//! A row records only that it refers to the group. It is a dependent if one of the outputs that it uses leads to that object.

use super::FormaPlanInput;
use crate::records::from_rows::{Rows, expression, names, properties_of};
use formwork_core_model::{
    Observation, Plan, ProjectId, Ref, Row, RowId, StackId, Step, Stored, references_in,
};
use formwork_planner::{refers_to_replaced, replaced_in_group};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use std::borrow::Cow;

/// The updates of groups that replace some of their objects.
pub(super) struct InnerReplacements<'a> {
    project: &'a ProjectId,
    updates: Vec<GroupUpdate<'a>>,
}

struct GroupUpdate<'a> {
    step: &'a Step,
    row: &'a Row,
    /// The group's properties, as they were read or else as they are stored.
    live: &'a Stored,
}

impl<'a> InnerReplacements<'a> {
    pub(crate) fn find(plan: &'a Plan, input: &'a FormaPlanInput) -> Self {
        let mut updates = Vec::new();
        for step in &plan.steps {
            if replaced_in_group(step).next().is_some()
                && let Some(row) = step.row_in(&input.rows)
                && let Some(object) = &row.current
            {
                let live =
                    input.observed.get(&row.id).and_then(Observation::properties).unwrap_or(&object.echo);
                updates.push(GroupUpdate { step, row, live });
            }
        }
        Self { project: &plan.project, updates }
    }

    /// The stacks that have the groups.
    pub(crate) fn stacks(&self) -> Vec<&'a StackId> {
        self.updates.iter().map(|update| &update.row.stack).collect()
    }

    /// Whether a row is one of the groups.
    pub(crate) fn has(&self, row: &RowId) -> bool {
        self.updates.iter().any(|update| update.row.id == *row)
    }

    /// The step that replaces an object which a row uses, if there is one.
    pub(super) async fn affecting(
        &self,
        services: &Services,
        row: &Row,
    ) -> Result<Option<&'a Step>, ControlError> {
        for update in &self.updates {
            if !row.references.contains(&update.row.id) {
                continue;
            }
            let mut known = Rows::from([(&update.row.id, Cow::Borrowed(update.row))]);
            let declared = expression(&properties_of(services, self.project, row, &mut known).await?);
            let is_affected = |reference: &Ref| {
                names(reference, update.row) && refers_to_replaced(update.step, update.live, reference)
            };
            if references_in(&declared).any(is_affected) {
                return Ok(Some(update.step));
            }
        }
        Ok(None)
    }

    /// Fails if `--exclude` leaves out a row that uses a replaced object.
    pub(super) async fn check_exclusion(
        &self,
        services: &Services,
        input: &FormaPlanInput,
    ) -> Result<(), ControlError> {
        for row in input.skips.hidden_rows() {
            if let Some(step) = self.affecting(services, row).await? {
                return Err(ControlError::validation(format!(
                    "Cannot exclude `{}`: it depends on an object in `{}`, which the plan replaces. Exclude both, or neither.",
                    row.label, step.label
                )));
            }
        }
        Ok(())
    }
}
