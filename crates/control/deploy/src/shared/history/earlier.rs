//! The rows of a stack as they were before an operation. Undoing later operations gives the stack at any time.

use super::ChangedRow;
use formwork_core_model::group::GroupChanges;
use formwork_core_model::{Action, EditRole, Plan, Row, RowId, StackId, Step, Stored};
use serde::{Deserialize, Serialize};

/// The rows that an operation may change in one stack, or move into or out of it.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct EarlierRows {
    /// Those that had an object, without the provider's responses.
    pub rows: Vec<Row>,
    /// Those that had none.
    pub absent: Vec<RowId>,
    /// Those that adopt an existing object.
    pub adopted: Vec<RowId>,
    /// Those that give up their object without deleting it.
    pub forgotten: Vec<RowId>,
    /// Those that gain or lose existing objects of a group.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub edited: Vec<RowId>,
}

impl EarlierRows {
    /// Records the earlier state of the `touched` rows that are in `stack` before or after the plan.
    pub(crate) fn new(plan: &Plan, stack: &StackId, touched: &[ChangedRow<'_>]) -> Self {
        let mut earlier = Self::default();
        for ChangedRow { id, row, steps } in touched {
            if row.is_none_or(|row| row.stack != *stack) && steps.iter().all(|step| step.stack != *stack) {
                continue;
            }
            match row.filter(|row| row.current.is_some()) {
                Some(row) => earlier.rows.push(declared(row)),
                None => earlier.absent.push((*id).clone()),
            }
            if steps.iter().any(|step| matches!(step.action, Action::Adopt { .. })) {
                earlier.adopted.push((*id).clone());
            }
            let edits = |step: &Step| {
                step.edit_role().is_some_and(|role| *role != EditRole::Follows)
                    || GroupChanges::from_step(plan, step)
                        .is_some_and(|group| group.adopted().next().is_some())
            };
            if steps.iter().copied().any(edits) {
                earlier.edited.push((*id).clone());
            }
            let is_data = |step: &Step| plan.is_data_source(&step.type_name);
            if steps.iter().any(|step| step.action == Action::Forget && !is_data(step)) {
                earlier.forgotten.push((*id).clone());
            }
        }
        earlier
    }
}

/// A row without the provider's responses, its deposed objects and its unfinished call.
fn declared(row: &Row) -> Row {
    let mut row = Row { deposed: Vec::new(), intent: None, failure: None, ..row.clone() };
    if let Some(object) = &mut row.current {
        object.echo = Stored::empty_object();
        object.observed = None;
    }
    row
}
