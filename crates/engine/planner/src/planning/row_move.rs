//! The plan that gives one row another stack or label, without a declaration. It has one step and calls no provider.

use super::draft::keeping_step;
use formwork_core_model::{
    Action, BaseRow, Catalog, Cause, Label, OnFailure, OperationKind, Ownership, PLAN_FORMAT, Patch,
    PinnedType, Plan, PlannedStack, Row, RowId, StackId, StackKey,
};
use indexmap::IndexMap;

/// A row and its destination.
#[derive(Clone, Copy, Debug)]
pub struct RowMove<'a> {
    /// The row. It has no open intent.
    pub row: &'a Row,
    /// The name of its stack.
    pub from: &'a StackKey,
    /// The id and the name of its new stack, which may be the same.
    pub to: (&'a StackId, &'a StackKey),
    /// Its new label.
    pub label: &'a Label,
    /// The rows of the new stack. No live one has both the row's type and the new label.
    pub neighbours: &'a [Row],
}

/// Plans the move of a row. Everything but its stack and label stays as it is.
pub fn plan_move(request: &RowMove<'_>, catalog: &dyn Catalog) -> Plan {
    let RowMove { row, from, to: (stack, to), label, neighbours } = *request;
    let object = row.current.as_ref();
    let target = object.map_or_default(|object| object.target.clone());
    let action = Action::Rename { from: row.label.clone() };
    let mut step = keeping_step(row, &row.type_name, &target, action);
    step.stack = stack.clone();
    step.label = label.clone();
    if *stack != row.stack {
        step.patch = Patch::of_move((&from.name, &to.name), ("", ""));
    }
    step.deletion_policy = object.map_or_default(|object| object.deletion_policy);
    step.cause = Cause::new(format!("`{label}` moves from `{}/{}`", from.name, row.label), None);

    let base = |stack: &StackId, row, beside| BaseRow {
        step: step.id,
        stack: stack.clone(),
        label: label.clone(),
        row,
        beside,
    };
    // These bases reject the plan if the row changes, or the new label is taken, before the plan starts.
    let mut beside: Vec<RowId> =
        neighbours.iter().filter(|other| other.label == *label).map(|other| other.id.clone()).collect();
    beside.sort_unstable();
    let bases =
        vec![base(&row.stack, Some((row.id.clone(), row.revision)), Vec::new()), base(stack, None, beside)];

    let mut stacks = Vec::from([(&row.stack, from), (stack, to)].map(|(id, key)| PlannedStack {
        id: id.clone(),
        key: key.clone(),
        on_failure: OnFailure::Continue,
        ownership: Ownership::DeclaredOnly,
        outputs: IndexMap::new(),
        metadata: None,
    }));
    stacks.sort_by(|left, right| left.id.cmp(&right.id));
    stacks.dedup_by(|left, right| left.id == right.id);
    let pinned =
        catalog.get(&row.type_name).map(|rules| (row.type_name.clone(), PinnedType::from_rules(&*rules)));
    Plan {
        format: PLAN_FORMAT,
        kind: OperationKind::Update,
        project: to.project.clone(),
        stacks,
        steps: vec![step],
        bases,
        types: pinned.into_iter().collect(),
        restore: None,
        order: None,
        files: Vec::new(),
    }
}
