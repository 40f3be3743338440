//! Hands a request to destroy to the verb that plans it.
//!
//! Whole resources are for `destroy/`. With `--only CALL/ADDRESS` the call stays, so that is planned as an apply of it, in
//! which its plugin is asked for those deletes and nothing else.

use crate::apply::ApplyForma;
use crate::destroy::{DestroyForma, check_no_dependents};
use crate::formae::Formae;
use crate::planning::only::OnlySelection;
use crate::records::stacks::stack_rows;
use crate::start::{AppliedForma, show_or_start};
use formwork_access::stacks::DESTROY;
use formwork_core_model::{Action, Mode, OnFailure, OperationKind, ProjectId, StackId, Step, TypeName};
use formwork_deploy::assess::AssessedPlan;
use formwork_deploy::authorise::Purpose;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_deploy::start::retry_if_outdated;
use formwork_forma_model::{Forma, Resource, Selection, stack_id};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;
use std::sync::Arc;

impl Formae {
    /// Destroys the selected resources. Targets stay, since other resources may use them, unless their
    /// configuration refers to a destroyed resource or the forma declares only targets. The resources on a
    /// destroyed target count as its dependents.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`, `STILL_REFERENCED`, `PLAN_OUTDATED`, `OPERATION_IN_PROGRESS`.
    pub fn destroy<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a DestroyForma,
    ) -> BoxFuture<'a, Result<AppliedForma, ControlError>> {
        let intent = Intent::of_simulation(request.simulate);
        Box::pin(retry_if_outdated(request.options.plan_hash, move || {
            self.destroy_once(principal, request, intent)
        }))
    }

    /// Plans a destroy, and shows or starts it. `intent` takes the place of the request's `simulate`.
    pub fn destroy_once<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a DestroyForma,
        intent: Intent,
    ) -> BoxFuture<'a, Result<AppliedForma, ControlError>> {
        Box::pin(async move {
            let project =
                self.authoriser.project_to_write(principal, request.project_id.as_ref(), DESTROY).await?;
            if let Some(forma) = request.what.forma()
                && !OnlySelection::from_forma(forma)?.objects.is_empty()
            {
                return self.destroy_objects(principal, &project, forma, &request.options, intent).await;
            }
            Box::pin(self.destroy_resources(principal, &project, request, intent)).await
        })
    }

    /// Plans the deletion of the objects that a forma's `only` names, and shows or starts it. That runs and records the call's
    /// present declaration, so it needs the permission to apply.
    fn destroy_objects<'a>(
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
            let caller = &self.planner.authorise(principal, project, purpose, &request.forma).await?;
            check_no_dependents(caller, call, &stack_rows(&self.services, project).await?)?;
            let assessed = self.assess_forma(caller, project, &request, None, intent).await?;
            check_nothing_else_changes(&assessed, call)?;
            let mut applied = show_or_start(&self.pipeline, assessed, OperationKind::Update).await?;
            applied.planned.drift.clear();
            Ok(applied)
        })
    }
}

/// The call whose objects are named. Fails if anything else is named too.
fn only_call(forma: &Forma) -> Result<&Resource, ControlError> {
    let OnlySelection { whole, objects } = OnlySelection::from_forma(forma)?;
    match objects.first_key_value() {
        Some((at, _)) if objects.len() == 1 && whole.is_empty() => Ok(&forma.resources[*at]),
        _ => Err(ControlError::validation(
            "`destroy --only` takes either resources or the objects of one call. Run it once for each.",
        )),
    }
}

/// Rejects a plan that would also change another resource or a target, or rename the call.
fn check_nothing_else_changes(assessed: &AssessedPlan<'_>, call: &Resource) -> Result<(), ControlError> {
    let plan = assessed.plan();
    let own = stack_id(&plan.project, &call.stack);
    let is_call = |stack: &StackId, type_name: &TypeName, label: &str| {
        *stack == own && *type_name == call.type_name && label == call.label.as_str()
    };
    let is_extra = |step: &&Step| {
        if is_call(&step.stack, &step.type_name, step.label.as_str()) {
            // The dependents of a renamed call refer to a row with another label, so they were not found.
            matches!(step.action, Action::Rename { .. } | Action::Edit { .. })
        } else {
            step.action.has_effect() && !step.is_target()
        }
    };
    // A target also has an update if only the checkout differs, which is shown as no change.
    let shown = assessed.changes().iter().find(|change| {
        !change.details.shown_action.is_unchanged()
            && !is_call(&change.stack, &change.resource_type, &change.logical_id)
    });
    let stepped = plan.steps.iter().find(is_extra).map(|step| step.label.as_str());
    match stepped.or(shown.map(|change| change.logical_id.as_str())) {
        Some(label) => Err(ControlError::validation(format!(
            "Cannot destroy objects of `{}`: that would also change `{label}`. Apply or revert its changes first.",
            call.label
        ))),
        None => Ok(()),
    }
}
