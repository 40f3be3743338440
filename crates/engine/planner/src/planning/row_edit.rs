//! The steps of a state edit that rewrites objects. They have no declaration, and call no provider.

use super::draft::{blank_step, keeping_step};
use crate::graph::narrow;
use formwork_core_model::{
    Action, BaseRow, Catalog, EditRole, Label, Object, PinnedType, Plan, Row, RowId, RowRef, StackId, Step,
    StepId,
};

/// One row of a state edit.
#[derive(Clone, Copy, Debug)]
pub struct RowEdit<'a> {
    /// The row; `None` if the edit creates it. An edit creates at most one.
    pub row: Option<&'a Row>,
    /// Its stack.
    pub stack: &'a StackId,
    /// Its label.
    pub label: &'a Label,
    /// Its object, as far as it has one afterwards; else the one that it had.
    pub object: Option<&'a Object>,
    /// The rows of the stack, if the edit creates the row.
    pub neighbours: &'a [Row],
}

/// Adds the step of one row to a plan, after the edit's earlier steps. The row's settings and references stay as they are.
pub fn add_edit<'p>(
    plan: &'p mut Plan,
    edit: RowEdit<'_>,
    role: EditRole,
    catalog: &dyn Catalog,
) -> &'p mut Step {
    let RowEdit { row, stack, label, object, neighbours } = edit;
    let target = object.map_or_default(|object| object.target.clone());
    let action = Action::Edit { role };
    let mut step = if let Some(row) = row {
        Step {
            stack: stack.clone(),
            label: label.clone(),
            ..keeping_step(row, &row.type_name, &target, action)
        }
    } else {
        let type_name = object.map_or_else(|| "".into(), |object| object.type_name.clone());
        blank_step(stack, label, RowRef::New(0), type_name, target, action)
    };
    step.id = StepId(narrow(plan.steps.len()));
    step.after_steps
        .extend(plan.steps.iter().rfind(|other| other.edit_role().is_some()).map(|other| other.id));
    step.deletion_policy = object.map_or_default(|object| object.deletion_policy);

    // The base rejects the plan if the row changes, or the new label is taken, before the plan starts.
    let same_label = neighbours.iter().filter(|other| row.is_none() && other.label == *label);
    let mut beside: Vec<RowId> = same_label.map(|other| other.id.clone()).collect();
    beside.sort_unstable();
    let revision = row.map(|row| (row.id.clone(), row.revision));
    plan.bases.push(BaseRow {
        step: step.id,
        stack: stack.clone(),
        label: label.clone(),
        row: revision,
        beside,
    });
    if let Some(rules) = catalog.get(&step.type_name) {
        plan.types.insert(step.type_name.clone(), PinnedType::from_rules(&*rules));
    }
    let at = plan.steps.len();
    plan.steps.push(step);
    &mut plan.steps[at]
}
