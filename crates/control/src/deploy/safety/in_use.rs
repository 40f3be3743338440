//! A plan may not delete or replace an object of the platform that unfinished work needs, such as a waiting run, or
//! that its history keeps, such as an agent with generations. A delete that takes history along gets a warning.
//!
//! Work starts and ends without a lock, so each delete is checked again when it runs. This check refuses the plan before
//! any of its steps has changed something.

use crate::ControlError;
use crate::deploy::{Assessor, PreparedPlan};
use formwork_core_model::{
    Action, Condition, DeletionPolicy, Diagnostic, DiagnosticCode, ErrorCode, NativeId, Path, Plan, Row,
    RowId, RowRef, Step, WireCode,
};
use formwork_store_core::KeptByHistory;
use serde_json::json;
use std::collections::HashMap;

/// The objects of the platform that a plan touches.
#[derive(Default)]
struct Touched<'p> {
    deletes: Vec<&'p Step>,
    /// The object of each of those steps.
    deleted: Vec<NativeId>,
    updated: Vec<NativeId>,
}

impl Assessor {
    /// A refusal for each such object.
    pub(in crate::deploy) async fn deletes_in_use(
        &self,
        plan: &Plan,
        rows: &[Row],
    ) -> Result<Vec<ControlError>, ControlError> {
        let Touched { deletes, deleted, updated } = self.touched_objects(plan, rows);
        if deleted.is_empty() {
            return Ok(Vec::new());
        }
        let (found, mut refusals) =
            (self.deletion_rules.in_use(&*self.store, &plan.project, &deleted, &updated).await?, Vec::new());
        let mut kept = self.deletion_rules.kept_by_history(&*self.store, &plan.project, &deleted).await?;
        for used in found {
            kept.remove(&used.id);
            let Some(step) = deleted.iter().position(|id| id.as_str() == used.id).map(|at| deletes[at])
            else {
                continue;
            };
            let meta = json!({ "logical_id": step.label, "resource_type": step.type_name, "needed_by": used.needed_by });
            let message = format!("`{}`: {}", step.label, used.message);
            refusals.push(ControlError::new(WireCode::StillReferenced, message).with_meta(meta));
        }
        for (step, id) in deletes.iter().zip(&deleted).filter(|(step, _)| !is_leftover(step)) {
            refusals.extend(kept.get(id.as_str()).map(|kept| kept_by_history(step, id, kept)));
        }
        Ok(refusals)
    }

    /// Warns of each delete that takes along what was written at run time, such as a memory's entries.
    pub(super) async fn warn_of_deleted_history(
        &self,
        prepared: &mut PreparedPlan,
    ) -> Result<(), ControlError> {
        let Touched { deletes, deleted, .. } = self.touched_objects(&prepared.plan, &prepared.rows);
        if deleted.is_empty() {
            return Ok(());
        }
        let histories = self.deletion_rules.histories(&*self.store, &prepared.plan.project, &deleted).await?;
        for (step, id) in deletes.iter().zip(&deleted) {
            let Some(history) = histories.get(id.as_str()) else { continue };
            let message =
                format!("Deleting `{}` also deletes {history}, which no source declares.", step.label);
            let path = Path::of(["resources"]).key(step.label.as_str());
            let warning = Diagnostic::warning(DiagnosticCode::BlockedDeletion, path, message);
            prepared.warnings.push(warning.refined(ErrorCode::UnmanagedContents).hint(how_to_keep(step)));
        }
        Ok(())
    }

    fn touched_objects<'p>(&self, plan: &'p Plan, rows: &[Row]) -> Touched<'p> {
        let mut touched = Touched::default();
        let of_platform = |step: &&Step| !self.catalog.is_outside(&step.type_name);
        if !plan.steps.iter().filter(|step| is_delete(step)).any(|step| of_platform(&step)) {
            return touched;
        }
        let current: HashMap<&RowId, &NativeId> =
            rows.iter().filter_map(|row| Some((&row.id, &row.current.as_ref()?.native_id))).collect();
        for step in plan.steps.iter().filter(of_platform) {
            let id = match (&step.action, &step.row) {
                (Action::Cleanup { native_id: Some(id) }, _) => Some(id),
                (_, RowRef::Existing(row)) => current.get(row).copied(),
                (_, RowRef::New(_)) => None,
            };
            match id {
                Some(id) if is_delete(step) => {
                    touched.deletes.push(step);
                    touched.deleted.push(id.clone());
                }
                Some(id) if step.action == Action::Update => touched.updated.push(id.clone()),
                _ => {}
            }
        }
        touched
    }
}

fn is_delete(step: &Step) -> bool {
    matches!(step.action, Action::Delete { .. } | Action::Cleanup { .. })
        && step.deletion_policy != DeletionPolicy::Retain
        && !matches!(step.when, Condition::Collided(_))
}

/// The cleanup of what an earlier operation replaced. Its failure does not fail a deploy.
fn is_leftover(step: &Step) -> bool {
    matches!(step.action, Action::Cleanup { .. }) && step.when == Condition::Always
}

fn how_to_keep(step: &Step) -> String {
    format!(
        "If you renamed it, set `alias` to `{}` on the new resource. To keep the object, first apply it with \
         `deletion_policy: retain` (in Pkl, `retain = true`).",
        step.label
    )
}

fn kept_by_history(step: &Step, id: &NativeId, kept: &KeptByHistory) -> ControlError {
    let KeptByHistory { code, reason, remedy } = kept;
    let message =
        format!("`{}`: {reason} {} To delete it with its history, {remedy}.", step.label, how_to_keep(step));
    let meta =
        json!({ "logical_id": step.label, "resource_type": step.type_name, "physical_resource_id": id });
    ControlError::new(*code, message).with_meta(meta)
}
