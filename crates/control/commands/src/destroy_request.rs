//! `destroy --only CALL/ADDRESS`: deletes some objects of a call.
//!
//! The call stays, so this is planned as an apply of it, in which its plugin is asked for those deletes and nothing else.

use super::{DestroySet, listing_dependents};
use crate::apply::ApplyForma;
use crate::formae::Formae;
use crate::planning::only::OnlySelection;
use crate::records::stacks::stack_rows;
use crate::start::{AppliedForma, show_or_start};
use formwork_core_model::{Action, Mode, OnFailure, OperationKind, ProjectId, Row, StackId, Step, TypeName};
use formwork_deploy::assess::AssessedPlan;
use formwork_deploy::authorise::{Clearance, Purpose};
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
            check_no_dependents(clearance, call, &stack_rows(&self.services, project).await?)?;
            let assessed = self.assess_forma(clearance, project, &request, None, intent).await?;
            check_nothing_else_changes(&assessed, call)?;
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

/// Rejects the destroy if other resources depend on the call, since any object may feed its outputs. `all` has the rows by
/// stack label.
fn check_no_dependents(
    clearance: &Clearance,
    call: &Resource,
    all: &[(String, Vec<Row>)],
) -> Result<(), ControlError> {
    let is_call = |stack: &str, row: &Row| {
        stack == &*call.stack && row.type_name == call.type_name && row.label == call.label
    };
    let dependents = DestroySet::selecting(all, is_call).dependents;
    if dependents.is_empty() {
        return Ok(());
    }
    let message = format!(
        "{} resource(s) depend on `{}`; nothing was destroyed. Destroy them first, or remove the objects from the code and \
         apply it.",
        dependents.len(),
        call.label
    );
    Err(listing_dependents(clearance, message, dependents))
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
