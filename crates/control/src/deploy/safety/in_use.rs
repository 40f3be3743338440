//! A plan may not delete or replace an object of the platform that unfinished work needs, such as a waiting run.
//!
//! Work starts and ends without a lock, so each delete is checked again when it runs. This check refuses the plan before
//! any of its steps has changed something.

use crate::ControlError;
use crate::deploy::Deployer;
use formwork_model::{Action, Condition, DeletionPolicy, NativeId, Plan, Row, RowId, RowRef, Step, WireCode};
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

impl Deployer {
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
            (self.platform.in_use(&plan.project, &deleted, &updated).await?, Vec::new());
        for used in found {
            let Some(step) = deleted.iter().position(|id| id.as_str() == used.id).map(|at| deletes[at])
            else {
                continue;
            };
            let meta = json!({ "logical_id": step.label, "resource_type": step.type_name, "needed_by": used.needed_by });
            let message = format!("`{}`: {}", step.label, used.message);
            refusals.push(ControlError::new(WireCode::StillReferenced, message).with_meta(meta));
        }
        Ok(refusals)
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
