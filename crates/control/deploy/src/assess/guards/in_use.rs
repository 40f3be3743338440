//! A plan may not delete or replace an object of the platform that unfinished work needs, such as a waiting run, or
//! that its history keeps, such as an agent with generations.
//!
//! Work starts and ends without a lock, so each delete is checked again when it runs. This check refuses the plan
//! before any of its steps has changed something.

use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use crate::shared::request::Intent;
use formwork_core_model::{Action, Condition, DeletionPolicy, ErrorCode, NativeId, RowId, RowRef, Step};
use formwork_platform::Platform;
use formwork_services::error::ControlError;
use formwork_store_core::KeptByHistory;
use serde_json::json;
use std::collections::HashMap;

/// The objects of the platform that a plan touches.
#[derive(Default)]
pub(super) struct PlatformChanges<'p> {
    pub(super) deletes: Vec<&'p Step>,
    /// The object of each of those steps.
    pub(super) deleted: Vec<NativeId>,
    updated: Vec<NativeId>,
}

/// Blocks the plan for each deleted platform object that is in use, or that its history keeps.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    // The preview of a locked stack would judge deletes that its operation has yet to record. A run may get the lock.
    if assessment.facts.is_locked && context.intent != Intent::Run {
        return Ok(());
    }
    let PlatformChanges { deletes, deleted, updated } = PlatformChanges::from_context(context);
    if deleted.is_empty() {
        return Ok(());
    }
    let rules = context.assessor.deletion_rules;
    let store = &*context.assessor.store;
    let project = &context.plan.project;
    let mut kept = rules.kept_by_history(store, project, &deleted).await?;
    for used in rules.in_use(store, project, &deleted, &updated).await? {
        kept.remove(&used.id);
        let Some(position) = deleted.iter().position(|id| id.as_str() == used.id) else { continue };
        let step = deletes[position];
        let meta =
            json!({ "logical_id": step.label, "resource_type": step.type_name, "needed_by": used.needed_by });
        let message = format!("`{}`: {}", step.label, used.message);
        assessment.refuse(
            RefusalKind::Blocked,
            ControlError::new(ErrorCode::StillReferenced, message).with_meta(meta).about(step),
        );
    }
    // The refusal to delete a formation already names the objects that their history keeps.
    if assessment.has_refusal(ErrorCode::FormationDeleteFailed) {
        return Ok(());
    }
    for (step, id) in deletes.iter().zip(&deleted) {
        if !is_leftover(step)
            && let Some(history) = kept.get(id.as_str())
        {
            assessment.refuse(RefusalKind::Blocked, kept_by_history(step, id, history));
        }
    }
    Ok(())
}

impl<'p> PlatformChanges<'p> {
    /// Collects the platform objects that a plan deletes and updates. The result is empty for a plan that deletes none.
    pub(super) fn from_context(context: &GuardContext<'p>) -> Self {
        let plan = context.plan;
        let rows = &context.prepared.rows;
        let mut touched = Self::default();
        let of_platform = |step: &&Step| Platform::srn_type(&step.type_name).is_some();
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

/// Whether a step deletes its object, and is not only a fallback for a name collision.
fn is_delete(step: &Step) -> bool {
    step.deletes_object()
        && step.deletion_policy != DeletionPolicy::Retain
        && !matches!(step.when, Condition::Collided(_))
}

/// The cleanup of what an earlier operation replaced. Its failure does not fail a deploy.
fn is_leftover(step: &Step) -> bool {
    matches!(step.action, Action::Cleanup { .. }) && step.when == Condition::Always
}

/// The advice for a user who did not mean to delete the step's object.
pub(super) fn how_to_keep(step: &Step) -> String {
    format!(
        "If you renamed it, set `alias` to `{}` on the new resource. To keep the object, first apply it with \
         `deletion_policy: retain` (in Pkl, `retain = true`).",
        step.label
    )
}

/// The error for the delete of an object that its history keeps.
fn kept_by_history(step: &Step, id: &NativeId, kept: &KeptByHistory) -> ControlError {
    let KeptByHistory { code, reason, remedy } = kept;
    let message =
        format!("`{}`: {reason} {} To delete it with its history, {remedy}.", step.label, how_to_keep(step));
    let meta =
        json!({ "logical_id": step.label, "resource_type": step.type_name, "physical_resource_id": id });
    ControlError::new(*code, message).with_meta(meta).about(step)
}
