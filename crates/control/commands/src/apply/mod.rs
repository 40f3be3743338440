//! Applies a forma, or only plans or validates it.
//!
//! `phases.rs` lists the phases that plan it, and `plan.rs` has that plan assessed. The remaining submodules hold the parts
//! of phases, and the flags that only an apply has.

mod adoption;
mod confirmed_parts;
mod create_options;
mod delete_first;
mod discovered;
mod emptying;
mod failed_outputs;
mod kept_patches;
mod moves;
mod patch;
mod patch_marks;
mod patch_references;
mod pending_rotations;
mod phases;
mod plan;
mod resets;
mod safeguards;
pub(crate) mod snapshot;
mod stack_alias;
mod stacks;
pub(crate) mod unchanged_stacks;
mod validate;

use crate::formae::Formae;
use crate::records::stacks::origin::Origin;
use crate::start::{AppliedForma, show_or_start};
use formwork_access::stacks::APPLY;
use formwork_core_model::{Mode, OnFailure, OperationKind, ProjectId};
use formwork_deploy::authorise::Purpose;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_deploy::start::retry_if_outdated;
use formwork_forma_model::Forma;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;
use std::sync::Arc;
use unchanged_stacks::{Narrowed, narrow};

/// A request to apply a forma.
#[derive(Clone, Debug)]
pub struct ApplyForma {
    /// The project.
    pub project_id: Option<ProjectId>,
    /// The evaluated forma.
    pub forma: Arc<Forma>,
    /// Whether undeclared resources of its stacks are deleted (reconcile) or kept (patch).
    pub mode: Mode,
    /// The effect of a failed step on the rest of the operation.
    pub on_failure: OnFailure,
    /// The options.
    pub options: RequestOptions,
}

impl ApplyForma {
    /// The project directory, file and environment that the request comes from.
    pub(crate) fn origin(&self) -> Origin {
        Origin::from_options(&self.options)
    }

    /// The [origin](Self::origin) of one of its stacks, which in a merged forma has a file of its own.
    pub(crate) fn origin_of(&self, stack: &str) -> Origin {
        self.origin().of_stack(&self.forma, stack)
    }
}

impl Formae {
    /// Applies a forma. Once this returns, the operation is durable and continues without the caller.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`, `STILL_REFERENCED`, `DRIFTED`, `PLAN_OUTDATED`, `OPERATION_IN_PROGRESS`. An
    /// error stores nothing, except the audit record of a denial.
    pub fn apply<'a>(
        &'a self,
        principal: &'a Principal,
        request: ApplyForma,
    ) -> BoxFuture<'a, Result<AppliedForma, ControlError>> {
        Box::pin(async move {
            retry_if_outdated(request.options.plan_hash, || self.apply_once(principal, &request)).await
        })
    }

    /// One attempt: authorises, plans and checks the forma, and starts the operation if there is work to do.
    async fn apply_once(
        &self,
        principal: &Principal,
        request: &ApplyForma,
    ) -> Result<AppliedForma, ControlError> {
        let project = self.authoriser.project_to_write(principal, request.project_id.as_ref(), APPLY).await?;
        let Narrowed { request, unchanged } = narrow(self, principal, &project, request, Intent::Run).await?;
        let request = &*request;
        let caller = &self.planner.authorise(principal, &project, Purpose::Apply, &request.forma).await?;
        let assessed = self.assess_forma(caller, &project, request, unchanged, Intent::Run).await?;
        let mut applied = show_or_start(&self.pipeline, assessed, OperationKind::Update).await?;
        // Watch the operation, in order to restore the previous state if it fails and the request asks for
        // that.
        self.restorer.clone().attend_started(&applied);
        applied.planned.lookups.clone_from(&request.forma.lookups);
        applied.planned.composition = request.forma.composition();
        Ok(applied)
    }
}
