//! Checks whether a forma plans the same as a plan file.

use crate::forma::plan_file::SavedChanges;
use crate::forma::stacks::settings::SettingChange;
use crate::forma::{ApplyForma, Formae};
use formwork_control_core::error::ControlError;
use formwork_core_model::{Json, Plan, Secret, same};
use formwork_deploy::approval::first_difference;
use formwork_deploy::assess::AssessedPlan;
use formwork_deploy::assess::assessment::Intent;
use formwork_deploy::assess::prepared::PreparedPlan;
use formwork_deploy::effects::Purpose;
use formwork_forma_model::stack_id;
use formwork_identity::Principal;
use formwork_store_core::{NewObject, ObjectChange, ObjectWrite};
use futures_util::future::BoxFuture;

impl Formae {
    /// Plans a forma, and describes the first difference from a plan file's changes. Nothing is changed.
    ///
    /// # Errors
    /// Those of planning, and of opening the file.
    pub fn difference_from_file<'a>(
        &'a self,
        p: &'a Principal,
        request: &'a ApplyForma,
        text: &'a str,
    ) -> BoxFuture<'a, Result<Option<String>, ControlError>> {
        Box::pin(async move {
            let saved = self.saved_changes(text)?;
            let project = &saved.plan.project;
            if request.project_id.as_ref().is_some_and(|named| named != project) {
                return Ok(Some("it is for another tenant".to_owned()));
            }
            let purpose = if request.options.dry_run { Purpose::Plan } else { Purpose::Apply };
            let clearance = self.planner.authorise(p, project, purpose, &request.forma).await?;
            let preview = self.assess_forma(&clearance, project, request, Intent::Preview).await?.preview();
            let difference = self.difference(&saved, &preview.prepared);
            if difference.is_none() || saved.may_connect || !clearance.may_connect() {
                return Ok(difference);
            }
            // The file's author could only plan, and so had fewer answers from providers. Plan again with as few.
            drop(preview);
            clearance.forgo_connecting();
            let assessed = self.assess_forma(&clearance, project, request, Intent::Preview).await;
            Ok(match assessed.map(AssessedPlan::preview) {
                Ok(preview) => self.difference(&saved, &preview.prepared),
                Err(_) => difference,
            })
        })
    }

    /// Describes the first difference between a saved plan and a new one: in steps, settings or secret outputs.
    fn difference(&self, saved: &SavedChanges, planned: &PreparedPlan) -> Option<String> {
        if let Some(difference) = first_difference(&saved.plan, &planned.plan) {
            return Some(difference);
        }
        let changes = settings(&saved.plan);
        if changes != settings(&planned.plan) {
            return Some("it changes other settings or outputs of a stack".to_owned());
        }
        // A plan masks a secret output. Its value is only in the stack's new record.
        for change in changes.iter().filter(|change| change.kind == "output") {
            let old = self.secret_output_in(&saved.plan, &saved.records, change);
            let new = self.secret_output_in(&planned.plan, &planned.records, change);
            let is_same = match (&old, &new) {
                (Some(old), Some(new)) => same(old.expose(), new.expose()),
                (old, new) => old.is_none() && new.is_none(),
            };
            if !is_same {
                return Some(format!("it gives the output `{}` another value", change.name));
            }
        }
        None
    }

    /// The declaration that these writes store for a changed output, if it is secret.
    fn secret_output_in(
        &self,
        plan: &Plan,
        records: &[ObjectWrite],
        output: &SettingChange,
    ) -> Option<Secret<Json>> {
        let stack = stack_id(&plan.project, output.stack.as_deref()?);
        records.iter().find_map(|write| match write {
            ObjectWrite::Insert(NewObject { id, doc, .. })
            | ObjectWrite::Update(ObjectChange { id, doc, .. })
                if id == stack.as_str() =>
            {
                self.stacks.opened(&stack, &output.name, &doc["outputs"][output.name.as_str()])
            }
            _ => None,
        })
    }
}

/// The settings that a plan changes, without their places in the source.
fn settings(plan: &Plan) -> Vec<SettingChange> {
    SettingChange::of_plan(plan).into_iter().map(|change| SettingChange { place: None, ..change }).collect()
}
