//! The checks that are specific to a restore. No user reviews its plan, so it refuses changes of which an apply would
//! only warn.

use super::journal::UNCONFIRMED;
use super::{RestoreDeletes, limits};
use crate::planning::FormaPlanInput;
use crate::planning::generators::is_inner_secret_only;
use crate::records::from_rows::by_id;
use crate::undo::adjustment::source_row;
use crate::undo::change::{Change, Changes, UndoAction};
use formwork_core_model::group::{GroupChanges, InnerAction};
use formwork_core_model::{Action, ErrorCode, Observation, Path, Plan, Planned, RowId, Step};
use formwork_deploy::assess::guards::undo_losses::refuse;
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;
use std::collections::BTreeSet;

/// The rows whose drift the restore must not overwrite.
pub(super) fn rows_keeping_drift(changes: &Changes) -> BTreeSet<RowId> {
    // A failed write may have left its values behind, which look like drift. The drift check recognises them
    // only for an object that never became ready.
    let may_be_own = |change: &Change| {
        change.applied.has_failed && !change.now.is_unready() && change.reinstatement().is_none()
    };
    let keeping = changes.values().filter(|change| !may_be_own(change) && !change.applied.is_overwritten);
    keeping.map(|change| change.now.id.clone()).collect()
}

/// Refuses the resources that could not be read. If their target is to be returned, that stays first: the apply may have
/// replaced credentials which have ended since.
pub(super) fn check_all_read(changes: &Changes, input: &FormaPlanInput) -> Result<(), ControlError> {
    let mut reasons = Vec::new();
    for (row, seen) in &input.observed {
        let (Observation::Failed { message, .. }, Some(change)) = (seen, changes.get(row)) else { continue };
        let target = changes.values().find(|other| {
            other.is_target()
                && other.intended == UndoAction::Return
                && change.now.is_at(other.now.label.as_str())
        });
        reasons.push(match target {
            Some(target) => {
                (target.now.id.clone(), "its earlier settings do not reach its resources".to_owned())
            }
            None => (row.clone(), format!("it could not be read: {message}")),
        });
    }
    refuse(ErrorCode::UnreadableResource, reasons)
}

/// Refuses each declaration that the planner pairs with another row than its own. One whose object is gone may get a new row,
/// or the object that has taken its name.
pub(super) fn check_rows_matched(
    input: &FormaPlanInput,
    matched: &[Option<usize>],
) -> Result<(), ControlError> {
    let rows = by_id(&input.rows);
    let mut reasons = Vec::new();
    for (resource, position) in input.desired.resources().zip(matched) {
        let Some(own) = source_row(resource) else { continue };
        let paired = position.and_then(|position| input.rows.get(position)).filter(|row| row.is_live());
        let is_right = if rows.get(&own).is_some_and(|own| own.is_live()) {
            paired.is_some_and(|row| row.id == own)
        } else {
            paired.is_none_or(|row| input.cascade.going.contains(&row.id))
        };
        if !is_right {
            reasons.push((own, "another resource has its earlier label or name".to_owned()));
        }
    }
    refuse(ErrorCode::InvalidValue, reasons)
}

/// Refuses each step that would delete or overwrite something which the apply has not made.
pub(super) fn check_harmless(
    changes: &Changes,
    plan: &Plan,
    deletes: RestoreDeletes,
    catalog: &TypeCatalog,
) -> Result<(), ControlError> {
    let mut reasons: Vec<(RowId, String)> = Vec::new();
    for step in plan.steps.iter().filter(|step| step.action.has_effect() || step.action == Action::Forget) {
        let Some(row) = step.row.existing() else { continue };
        let is_unconfirmed = deletes == RestoreDeletes::Withheld
            && (limits::destroys(plan, step) || !limits::losses(plan, step, catalog).is_empty());
        let reason = match changes.get(row) {
            // An object that is created again may get the row of a deleted resource with the same label.
            None if step.action == Action::Create => None,
            Some(change) if change.is_undone() && is_unconfirmed => Some(UNCONFIRMED.to_owned()),
            Some(change) if change.intended == UndoAction::Return => {
                older_loss(change, plan, step, catalog).or_else(|| overwritten_drift(change, plan, step))
            }
            Some(change) if change.is_undone() => None,
            _ => Some(format!("the restore would also have to change `{}`", step.label)),
        };
        reasons.extend(reason.map(|reason| (row.clone(), reason)));
    }
    refuse(ErrorCode::InvalidValue, reasons)
}

/// The reason against a step that would delete an object which the apply has not created.
fn older_loss(change: &Change, plan: &Plan, step: &Step, catalog: &TypeCatalog) -> Option<String> {
    // Finishing a rotation may replace the objects that hold only the secret, as the apply would have.
    let is_rotated = change.applied.generator.is_some() || change.follows_generator;
    let may_replace = change.has_lost_object() || is_rotated && change.is_secret_only(catalog);
    if matches!(step.action, Action::Replace | Action::Delete { .. }) && !may_replace {
        return Some("only a replacement would undo its change, and that would delete its data".to_owned());
    }
    let own = GroupChanges::from_step(plan, step)?;
    let applied = change.applied.write.as_ref().and_then(|write| GroupChanges::from_step(plan, write));
    let is_new = |address: &str| {
        applied.iter().flat_map(|group| &group.objects).any(|object| {
            object.address == address && (object.action.deletes() || object.action == InnerAction::Create)
        })
    };
    let is_renewed =
        |address: &str| is_rotated && is_inner_secret_only(address, change.now.declared_metadata(), catalog);
    let older = own.deleted().find(|address| !is_new(address) && !is_renewed(address))?;
    Some(format!("its return would delete `{older}`, which the apply has not created"))
}

/// The reason against a group's earlier inputs if they would overwrite a change from outside that the apply has left alone, as when
/// its inputs have absorbed a hotfix. The values of a group's objects cannot be sent one by one.
fn overwritten_drift(change: &Change, plan: &Plan, step: &Step) -> Option<String> {
    let before = change.applied.before.as_ref()?;
    let applied = change.applied.write.as_ref().map_or(&[][..], Step::patch_operations);
    let mut paths = Vec::new();
    for object in plan.object_changes(step, None) {
        let known = object.attributes.iter().filter(|own| own.after.is_none_or(Planned::is_known));
        paths.extend(known.map(|own| object.path().join(&own.path.iter().cloned().collect::<Path>())));
    }
    let path = paths.iter().find(|path| {
        before.had_drift_at(path)
            && !applied.iter().any(|other| other.path.contains(path) || path.contains(&other.path))
    })?;
    Some(format!("its return would overwrite `{path}`, which the apply has not changed"))
}
