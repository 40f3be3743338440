//! Marks the objects that a patch of release 0.4.0 or earlier has added, so that a reconcile does not delete them unasked.

use formwork_core_model::{Action, Label, Ownership, StackId, TypeName};
use formwork_planner::PatchMark;
use formwork_store_core::backend::{RowPlacement, StoreResult, Tables};
use std::collections::BTreeSet;

/// How many of a stack's latest operations are searched.
const MAX_OPERATIONS: usize = 32;

pub(super) fn mark_added_objects(tables: &mut dyn Tables, stack: &StackId) -> StoreResult<()> {
    let added = added_without_mark(tables, stack)?;
    if added.is_empty() {
        return Ok(());
    }
    for mut row in tables.rows(stack)? {
        if row.is_live() && added.contains(&(row.type_name.clone(), row.label.clone())) {
            let mut metadata = row.declared_metadata().clone();
            let mut mark = PatchMark::from_metadata(&metadata).unwrap_or_default();
            mark.is_created = true;
            mark.write_to(&mut metadata);
            row.declare_metadata(metadata);
            tables.update_row(&row, RowPlacement::Kept)?;
        }
    }
    Ok(())
}

/// The unmarked resources that patches have created since a stack's last other operation.
fn added_without_mark(tables: &mut dyn Tables, stack: &StackId) -> StoreResult<BTreeSet<(TypeName, Label)>> {
    let total = tables.operations(stack, 1, 0)?.total;
    let latest = tables.operations(stack, MAX_OPERATIONS, total.saturating_sub(MAX_OPERATIONS))?.items;
    let mut added = BTreeSet::new();
    for operation in latest.iter().rev() {
        let Some(plan) = tables.plan_outline(&operation.id)? else { break };
        if !plan.stacks.iter().any(|own| own.id == *stack && own.ownership == Ownership::Additive) {
            break;
        }
        for step in &plan.steps {
            let is_new = step.action == Action::Create && step.row.existing().is_none();
            if is_new && step.stack == *stack && PatchMark::from_metadata(&step.metadata).is_none() {
                added.insert((step.type_name.clone(), step.label.clone()));
            }
        }
    }
    Ok(added)
}
