//! Adds to a plan's changes what plugins have found out about its deletes.

use super::changes::PlanChange;
use super::details::ShownAction;
use formwork_core_model::{NativeId, Plan, RowRef};
use formwork_plugin::Contents;
use std::collections::BTreeMap;

/// The contents of deleted objects, by their rows and ids.
pub(crate) type DeletedContents = BTreeMap<(RowRef, NativeId), Contents>;

/// Names the unmanaged objects that go with each delete, and shows one whose object stays as a forget.
pub(crate) fn add_contents(changes: &mut [PlanChange], plan: &Plan, all: &DeletedContents) {
    for PlanChange { details, physical_resource_id, .. } in changes {
        if !matches!(
            details.shown_action,
            ShownAction::Delete | ShownAction::Replace | ShownAction::ReplaceCleanup
        ) {
            continue;
        }
        let row = details.steps.first().and_then(|id| plan.step(*id)).map(|step| step.row.clone());
        let Some(contents) = row.zip(physical_resource_id.clone()).and_then(|key| all.get(&key)) else {
            continue;
        };
        if contents.stays {
            // Its review did not know the plan's other deletes, and may have warned of a loss.
            details.warnings.clone_from(&contents.warnings);
            if details.shown_action == ShownAction::Delete {
                details.shown_action = ShownAction::Forget;
                details.keeps_object = true;
            }
        } else if !contents.blocks {
            details.also_deletes.clone_from(&contents.unmanaged);
            details.also_deletes_more = (contents.unnamed > 0).then_some(contents.unnamed);
        }
    }
}
