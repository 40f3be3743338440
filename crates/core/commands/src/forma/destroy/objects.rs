//! `destroy --only CALL/ADDRESS`: deletes some objects of a call.
//!
//! The call stays, so this is planned as an apply of it, in which its plugin is asked for those deletes and nothing else.

use crate::forma::objects::only::OnlySelection;
use crate::forma::start::show_or_start;
use crate::forma::{AppliedForma, ApplyForma, Formae};
use formwork_core_model::{Mode, OnFailure, OperationKind, Plan, ProjectId, Step};
use formwork_deploy::authorise::Purpose;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_forma_model::{Forma, Resource, Selection, stack_id};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;
use std::sync::Arc;

impl Formae {
    /// Plans the deletion of the objects that a forma's `only` names, and shows or starts it. That runs and records the call's
    /// present declaration, so it needs the permission to apply.
    pub(super) fn destroy_objects<'a>(
        &'a self,
        principal: &'a Principal,
        project: &'a ProjectId,
        forma: &'a Forma,
        options: &'a RequestOptions,
        intent: Intent,
    ) -> BoxFuture<'a, Result<AppliedForma, ControlError>> {
        Box::pin(async move {
            let call = only_call(forma)?;
            let selection =
                Selection { only: forma.selection.only.clone(), destroy: true, ..Selection::default() };
            let request = ApplyForma {
                project_id: Some(project.clone()),
                forma: Arc::new(Forma { selection, ..forma.clone() }),
                mode: Mode::Reconcile,
                on_failure: OnFailure::Continue,
                // As in any destroy, the drift of an object does not keep it from being deleted.
                options: RequestOptions { force: true, cascade: false, ..options.clone() },
            };
            let purpose = if intent == Intent::Run { Purpose::Apply } else { Purpose::Plan };
            let clearance = &self.planner.authorise(principal, project, purpose, &request.forma).await?;
            let assessed = self.assess_forma(clearance, project, &request, intent).await?;
            check_nothing_else_changes(assessed.plan(), call)?;
            let mut applied = show_or_start(&self.pipeline, assessed, OperationKind::Update).await?;
            applied.planned.drift.clear();
            Ok(applied)
        })
    }
}

/// The call whose objects are named. Fails if anything else is named too.
fn only_call(forma: &Forma) -> Result<&Resource, ControlError> {
    let OnlySelection { whole, objects } = OnlySelection::of(forma)?;
    match objects.first_key_value() {
        Some((at, _)) if objects.len() == 1 && whole.is_empty() => Ok(&forma.resources[*at]),
        _ => Err(ControlError::validation(
            "`destroy --only` takes either resources or the objects of one call. Run it once for each.",
        )),
    }
}

/// Rejects a plan that would also write a resource that the call depends on, or one that depends on it.
fn check_nothing_else_changes(plan: &Plan, call: &Resource) -> Result<(), ControlError> {
    let stack = stack_id(&plan.project, &call.stack);
    let is_call =
        |step: &Step| step.stack == stack && step.type_name == call.type_name && step.label == call.label;
    match plan.steps.iter().find(|step| step.action.has_effect() && !step.is_target() && !is_call(step)) {
        Some(step) => Err(ControlError::validation(format!(
            "Cannot destroy objects of `{}`: that would also change `{}`. Apply or revert its changes first.",
            call.label, step.label
        ))),
        None => Ok(()),
    }
}
