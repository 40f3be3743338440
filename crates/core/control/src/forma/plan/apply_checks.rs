//! Checks that the plan of an apply changes no other stack and overwrites no drift, unless its request allows that.

use super::cascade::{self, CascadedChange, RequestScope, check_asked_for};
use super::drift::drift_error;
use super::forced::Forced;
use super::whole_numbers::WholeNumber;
use crate::deploy::{Assessment, FrontEndChecks, GuardContext, Intent, RefusalKind};
use crate::forma::FormaPlanner;
use crate::forma::stacks::NamedStack;
use crate::{ApplyForma, ControlError};
use async_trait::async_trait;
use formwork_core_model::{Diagnostic, Mode, Plan};
use std::collections::BTreeSet;

/// The checks of a forma that wait until its plan has passed the safety laws.
pub(in crate::forma) struct ApplyChecks<'a> {
    pub(in crate::forma) planner: &'a FormaPlanner,
    pub(in crate::forma) request: &'a ApplyForma,
    /// The request with only the resources of `--only`, if it has that flag.
    pub(in crate::forma) narrowed: Option<ApplyForma>,
    /// The stacks and targets that the whole forma names.
    pub(in crate::forma) scope: RequestScope,
    pub(in crate::forma) forced: Forced<'a>,
    pub(in crate::forma) warnings: Vec<Diagnostic>,
}

#[async_trait]
impl FrontEndChecks for ApplyChecks<'_> {
    /// Adds the warnings of the apply, and refuses a cascade to other stacks or an overwrite of drift that no flag
    /// allows.
    async fn check_request(
        &self,
        context: &GuardContext<'_>,
        assessment: &mut Assessment,
    ) -> Result<(), ControlError> {
        let plan = context.plan;
        let mut warnings = self.warnings.clone();
        warnings.extend(self.planner.managed_elsewhere(context.clearance, plan).await?);
        // Find the drift that the plan would overwrite, and the part of it that `--force` does not cover.
        let overwrites = context.overwrites().await?;
        let unforced = self.forced.unforced(plan, &overwrites, &mut warnings);
        let causes = self.planner.process_state_warnings(context.prepared, &overwrites);
        warnings.extend(causes.iter().cloned());
        // Check that the other stacks and the shared targets that the plan changes are not another project's
        // or environment's.
        let cascaded = self.planner.cascaded(plan, &self.scope).await?;
        let narrowed = self.narrowed.as_ref().unwrap_or(self.request);
        let foreign = self.planner.stacks.check_reached_stacks(narrowed, plan, &cascaded).await?;
        self.check_followers(plan).await?;
        // A patch already has these warnings for the stacks that it names.
        warnings.retain(|warning| foreign.iter().all(|other| other.message != warning.message));
        warnings.extend(foreign);
        warnings.extend(
            self.planner.stacks.check_shared_targets(context.clearance, &self.request.origin(), plan).await?,
        );
        assessment.warn(warnings);

        check_cascade(context, &cascaded, assessment);
        assessment.drift = overwrites.into_iter().map(|overwrite| overwrite.drift).collect();
        if !unforced.is_empty() {
            let mut error = drift_error(&self.request.forma, context.prepared, &unforced);
            for cause in &causes {
                error.message = format!("{} {}.", error.message, cause.message);
            }
            self.planner.refuse_drift(context, error, assessment).await?;
        }
        Ok(())
    }

    /// Refuses a plan that loses data or relabels a stack because of how a whole number is formatted.
    async fn check_blockers(
        &self,
        context: &GuardContext<'_>,
        assessment: &mut Assessment,
    ) -> Result<(), ControlError> {
        let numbers = WholeNumber::all(&self.request.forma);
        if numbers.is_empty() {
            return Ok(());
        }
        let stacks = &self.planner.stacks;
        let losses =
            stacks.losses_by_numbers(&numbers, context.prepared, &assessment.changes, &self.forced).await?;
        let relabelled = stacks.stacks_relabelled_by_numbers(&numbers, self.request, context.plan).await?;
        for error in losses.into_iter().chain(relabelled) {
            assessment.refuse(RefusalKind::Rejected, error);
        }
        Ok(())
    }
}

impl ApplyChecks<'_> {
    /// Fails if a generated value would reach a stack of another environment.
    async fn check_followers(&self, plan: &Plan) -> Result<(), ControlError> {
        let mut labels = BTreeSet::new();
        for stack in plan.stacks.iter().filter(|stack| !self.scope.stacks.contains(&stack.id)) {
            if plan.steps.iter().any(|step| step.stack == stack.id && self.scope.follows_generator(step)) {
                labels.insert(stack.key.name.to_string());
            }
        }
        if labels.is_empty() {
            return Ok(());
        }
        let stacks = self.planner.stacks.stacks_labelled(&plan.project, &labels).await?;
        self.request.origin().check(Mode::Patch, &NamedStack::docs(&stacks), None).map(drop)
    }
}

/// Warns of the changes outside a request's stacks, and refuses them unless the request allows them.
pub(in crate::forma) fn check_cascade(
    context: &GuardContext<'_>,
    cascaded: &[CascadedChange],
    assessment: &mut Assessment,
) {
    assessment.warn(cascade::warning(cascaded));
    if let Err(error) = check_asked_for(cascaded, context.options.cascade) {
        assessment.refuse(RefusalKind::NeedsFlag, error);
    }
}

impl FormaPlanner {
    /// Refuses a plan for the drift that it would overwrite.
    pub(in crate::forma) async fn refuse_drift(
        &self,
        context: &GuardContext<'_>,
        error: ControlError,
        assessment: &mut Assessment,
    ) -> Result<(), ControlError> {
        // What looks like drift may be the work of another operation. A run can wait for that one, and plan again.
        if context.intent == Intent::Run && !assessment.stops(Intent::Run) {
            self.check_no_concurrent_operation(context.clearance, context.prepared).await?;
        }
        assessment.refuse(RefusalKind::NeedsFlag, error);
        Ok(())
    }
}
