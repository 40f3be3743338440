//! The checks that are specific to a restore. No user reviews its plan, so it refuses changes of which an apply would
//! only warn.

use super::arming::RestoreInputs;
use super::change::RestoreAction;
use super::survey::{Survey, UNCONFIRMED};
use super::{RestoreDeletes, limits};
use crate::planning::FormaPlanInput;
use crate::planning::generators::is_inner_secret_only;
use formwork_core_model::group::{GroupChanges, InnerAction, RESOURCES, destroyed_objects};
use formwork_core_model::{
    Action, ErrorCode, Observation, Patch, PatchOp, Path, Plan, Planned, Row, RowId, Step,
};
use formwork_deploy::assess::guards::restore_losses::{refuse, refuse_as};
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;
use std::collections::BTreeSet;

impl Survey {
    /// The rows whose drift the restore must not overwrite.
    pub(super) fn rows_keeping_drift(&self) -> BTreeSet<RowId> {
        let mut rows = BTreeSet::new();
        for change in self.changes.values() {
            let row = &change.now;
            // A failed write may have left its values behind, which look like drift. The drift check recognises them
            // only for an object that never became ready.
            let may_be_own = change.has_failed && !row.is_unready() && change.reinstatement().is_none();
            if !may_be_own && !change.is_overwritten {
                rows.insert(row.id.clone());
            }
        }
        rows
    }

    /// Refuses the resources that could not be read. If their target is to be returned, that stays first: the apply may have
    /// replaced credentials which have ended since.
    pub(super) fn check_all_read(&self, input: &FormaPlanInput) -> Result<(), ControlError> {
        let mut reasons = Vec::new();
        for (row, seen) in &input.observed {
            let Observation::Failed { message, .. } = seen else { continue };
            let Some(change) = self.changes.get(row) else { continue };
            let name = change.now.target().map_or("", |name| name.as_str());
            let target = (self.changes.values()).find(|other| {
                other.is_target()
                    && other.intended == RestoreAction::Return
                    && other.now.label.as_str() == name
            });
            reasons.push(match target {
                Some(target) => {
                    (target.now.id.clone(), "its earlier settings do not reach its resources".to_owned())
                }
                None => (row.clone(), format!("it could not be read: {message}")),
            });
        }
        refuse_as(ErrorCode::UnreadableResource, reasons)
    }

    /// Refuses each step that would delete an object which the apply has not created.
    pub(super) fn check_harmless(&self, plan: &Plan, catalog: &TypeCatalog) -> Result<(), ControlError> {
        let mut reasons: Vec<(RowId, String)> = Vec::new();
        for step in plan.steps.iter().filter(|step| step.action.has_effect() || step.action == Action::Forget)
        {
            let Some(row) = step.row.existing() else { continue };
            reasons.extend(self.harm(plan, step, catalog).map(|reason| (row.clone(), reason)));
        }
        refuse(reasons)
    }

    /// Refuses each group whose earlier inputs would overwrite a change from outside that the apply has left alone, as when its
    /// inputs have absorbed a hotfix. The values of a group's objects cannot be sent one by one.
    pub(super) fn check_groups_keep_drift(
        &self,
        plan: &Plan,
        inputs: &RestoreInputs,
    ) -> Result<(), ControlError> {
        let mut reasons = Vec::new();
        for step in plan.steps.iter().filter(|step| plan.is_group(&step.type_name)) {
            let Some(row) = step.row.existing() else { continue };
            let (Some(change), Some(before)) = (self.changes.get(row), inputs.before.get(row)) else {
                continue;
            };
            let applied = change.write.and_then(|step| self.plan.step(step)).map_or(&[][..], patch_of);
            let overwritten = patch_of(step).iter().find(|own| {
                Path::of([RESOURCES]).contains(&own.path)
                    && own.after.as_ref().is_none_or(Planned::is_known)
                    && before.had_drift_at(&own.path)
                    && !applied
                        .iter()
                        .any(|other| other.path.contains(&own.path) || own.path.contains(&other.path))
            });
            if let Some(PatchOp { path, .. }) = overwritten {
                let reason = format!("its return would overwrite `{path}`, which the apply has not changed");
                reasons.push((row.clone(), reason));
            }
        }
        refuse(reasons)
    }

    /// The reason why a step of the restore is unsafe, if it is.
    fn harm(&self, plan: &Plan, step: &Step, catalog: &TypeCatalog) -> Option<String> {
        let change = step.row.existing().and_then(|row| self.changes.get(row));
        // An object that is created again may get the row of a deleted resource with the same label.
        if step.action == Action::Create && change.is_none() {
            return None;
        }
        let Some(change) = change.filter(|change| !change.is_staying()) else {
            return Some(format!("the restore would also have to change `{}`", step.label));
        };
        if self.deletes == RestoreDeletes::Withheld
            && (limits::destroys(plan, step) || !limits::losses(plan, step, catalog).is_empty())
        {
            return Some(UNCONFIRMED.to_owned());
        }
        if let Some(reason) = forced_delete(plan, step, &change.now) {
            return Some(reason);
        }
        if change.intended != RestoreAction::Return {
            return None;
        }
        // Finishing a rotation may replace the objects that hold only the secret, as the apply would have.
        let is_rotated = self.rotated.contains_key(&change.now.id);
        let may_replace = change.has_lost_object() || is_rotated && change.is_secret_only(catalog);
        if matches!(step.action, Action::Replace | Action::Delete { .. }) && !may_replace {
            return Some(
                "only a replacement would undo its change, and that would delete its data".to_owned(),
            );
        }
        // In a group, such as a module call, the restore may delete only inner objects that the apply has
        // created.
        let applied =
            change.write.and_then(|step| GroupChanges::from_step(&self.plan, self.plan.step(step)?));
        let is_new = |address: &str| {
            applied.iter().flat_map(|group| &group.objects).any(|object| {
                object.address == address && (object.action.deletes() || object.action == InnerAction::Create)
            })
        };
        let is_renewed = |address: &str| {
            is_rotated && is_inner_secret_only(address, change.now.declared_metadata(), catalog)
        };
        let older = GroupChanges::from_step(plan, step)?
            .deleted()
            .find(|address| !is_new(address) && !is_renewed(address))?;
        Some(format!("its return would delete `{older}`, which the apply has not created"))
    }
}

/// The reason against a step that would delete a group's object together with its contents, which no read shows.
fn forced_delete(plan: &Plan, step: &Step, row: &Row) -> Option<String> {
    let group = GroupChanges::from_step(plan, step)?;
    let answered = row.current.as_ref().map(|object| &object.echo);
    for properties in step.before.iter().chain(answered) {
        let mut deleted: Vec<&str> = group.deleted().collect();
        if step.deletes_object() {
            let all = destroyed_objects(properties).into_iter();
            deleted.extend(all.filter(|(_, action)| action.deletes()).map(|(address, _)| address));
        }
        for address in deleted {
            for flag in ["force_destroy", "force_delete"] {
                let value = properties.at(&Path::of([RESOURCES, address, flag]));
                if value.is_some_and(|value| value.masked() == true) {
                    return Some(format!("`{address}` has `{flag}`, and may have gained data"));
                }
            }
        }
    }
    None
}

fn patch_of(step: &Step) -> &[PatchOp] {
    match &step.patch {
        Patch::Final(changes) => changes,
        Patch::None | Patch::AtRuntime => &[],
    }
}
