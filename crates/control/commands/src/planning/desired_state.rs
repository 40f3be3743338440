//! The one path from a desired state to a plan that can be assessed.
//!
//! A verb builds and loads a [`FormaPlanInput`], and calls [`plan_desired`](FormaPlanner::plan_desired). It may then
//! add its records to the result, which [`prepare`](FormaPlanner::prepare) gives the inputs of the guards.
//!
//! A verb that changes its declarations in view of the first plan makes that plan itself, between
//! [`begin_plan`](FormaPlanner::begin_plan) and [`finish_plan`](FormaPlanner::finish_plan).

use super::checks::CommandChecks;
use super::local_files::LocalFiles;
use super::options::{Dependents, PlanOptions};
use super::skips::report_kept_drift;
use super::{FormaPlanInput, FormaPlanner, forced, generators, safeguards, takeovers};
use crate::planning::common::keyed_resources;
use crate::records::misspelt_stacks::StackLabels;
use formwork_core_model::{
    Action, Desired, Diagnostic, Diagnostics, OnFailure, Plan, ResourceDesired, Step, is_target_stack,
};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::consult::Consulted;
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::prepare::consent::OverwriteConsent;
use formwork_deploy::prepare::kept_parts::has_kept_parts;
use formwork_deploy::shared::kept_safeguards::keep_safeguards;
use formwork_identity::Principal;
use formwork_planner::{PlanOutput, matched_rows, plan};
use formwork_services::error::ControlError;
use formwork_services::log::Stage;
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;

/// Adapts an input to the objects that were just read.
type AfterReads<'a> = dyn FnMut(&mut FormaPlanInput) -> Result<(), ControlError> + Send + 'a;

/// The complete plan of a desired state, whose hash is not fixed yet.
pub struct PlannedState {
    pub(crate) input: FormaPlanInput,
    pub(crate) output: PlanOutput,
    pub(crate) consent: OverwriteConsent,
    options: PlanOptions,
}

/// An input that is ready for its first plan.
pub(crate) struct OpenPlan {
    pub(crate) input: FormaPlanInput,
    options: PlanOptions,
    /// The warnings about the drifted objects that calls leave out.
    kept: Vec<Diagnostic>,
    stage: Stage,
}

impl FormaPlanner {
    /// Plans a loaded input with its dependents, and has plugins validate the declarations that it sends.
    ///
    /// # Errors
    /// `VALIDATION_FAILED`; `PLAN_OUTDATED` if a row changes from which a declaration was rebuilt.
    pub fn plan_desired<'s>(
        &'s self,
        caller: &'s AuthorisedCaller,
        input: FormaPlanInput,
        options: PlanOptions,
    ) -> BoxFuture<'s, Result<PlannedState, ControlError>> {
        Box::pin(async move {
            let mut open = self.begin_plan(caller, input, options).await?;
            let first = if open.options.is_unattended {
                Box::pin(self.plan_unattended(caller, &mut open.input)).await?
            } else {
                self.consulted_plan(caller, &mut open.input).await?
            };
            self.finish_plan(caller, open, first).await
        })
    }

    /// Gives a loaded input the safeguards, the parts of secrets and the drift that its options keep.
    pub(crate) async fn begin_plan(
        &self,
        caller: &AuthorisedCaller,
        mut input: FormaPlanInput,
        mut options: PlanOptions,
    ) -> Result<OpenPlan, ControlError> {
        let stage = Stage::for_desired("plan", &input.desired);
        if options.keeps_safeguards {
            let matched = matched_rows(&input.request(self));
            keep_safeguards(&mut input.desired, &input.rows, matched, &self.services.catalog, |_, _| false);
        }
        if !input.is_incomplete && has_kept_parts(&input.desired) {
            let matched = matched_rows(&input.request(self));
            let used =
                self.pipeline.preparer.fill_kept_parts(&mut input.desired, &input.rows, matched).await?;
            input.sources.add(used);
        }
        let kept = match options.keeps_drift_except.take() {
            Some(forced) => Box::pin(self.keep_drift(caller, &options.forma, forced, &mut input)).await?,
            None => Vec::new(),
        };
        Ok(OpenPlan { input, options, kept, stage })
    }

    /// Adds the dependents to the first plan of an input, and has plugins validate the declarations that it sends.
    pub(crate) async fn finish_plan(
        &self,
        caller: &AuthorisedCaller,
        open: OpenPlan,
        mut output: PlanOutput,
    ) -> Result<PlannedState, ControlError> {
        let OpenPlan { mut input, options, kept, stage: _stage } = open;
        if options.dependents != Dependents::Stay {
            output = self.with_cascade(caller, &mut input, output, options.on_failure).await?;
        }
        report_kept_drift(&input.skips, kept, &mut output)?;
        if options.validates {
            self.check_accepted(caller, &input.desired, &output.plan).await?;
        }
        let consent = forced::consent(&options, &output.plan)?;
        Ok(PlannedState { input, output, consent, options })
    }

    /// Fixes a plan's hash, and returns it with the checks that its guards call. `warnings` are those of planning.
    ///
    /// # Errors
    /// `SECRET_NOT_DECRYPTABLE`; the store fails.
    pub async fn prepare<'a>(
        &'a self,
        caller: &AuthorisedCaller,
        planned: PlannedState,
        warnings: Vec<Diagnostic>,
    ) -> Result<(PreparedPlan, CommandChecks<'a>), ControlError> {
        let PlannedState { mut input, mut output, consent, options } = planned;
        let _stage = Stage::for_desired("prepare", &input.desired);
        // The guards must see the excluded rows too.
        input.rows.extend(input.skips.hidden_rows().cloned());
        let marked = takeovers::marked_rows(&*self.services.reader, &output.plan, &input.rows).await?;
        takeovers::put_back(&mut output.plan, &input.rows, &self.services.catalog, &|row| {
            options.puts_back || marked.contains(row)
        });
        if options.puts_back {
            takeovers::delete_only_empty(&mut output.plan, &consent.forced, &self.services.catalog);
        }
        let files = LocalFiles::new(self, &output.plan, &input.rows);
        Box::pin(files.record(&mut output, &options, &mut input.provider_plan_cache.files)).await?;
        let mut prepared = self.pipeline.preparer.prepare(output, input.rows).await?;
        prepared.unasked = std::mem::take(&mut input.provider_plan_cache.unasked);
        prepared.asked = std::mem::take(&mut input.provider_plan_cache.asked);
        if options.stops_for_drift {
            let observer = &self.pipeline.observer;
            prepared.remains = observer
                .remains(caller, &input.desired, &input.relocations, &prepared.rows, &input.observed)
                .await?;
        }
        if options.reports_reads {
            self.pipeline.preparer.report_unread(&mut input.provider_plan_cache, &mut prepared).await?;
        }
        if options.may_be_approved {
            self.pipeline.provider_planner.keep_reads(caller, prepared.hash, input.provider_plan_cache);
        }
        prepared.scope = match options.dependents {
            Dependents::Stay | Dependents::Follow => None,
            Dependents::NeedFlag => Some(input.scope),
            Dependents::NeedFlagUnlessBound => {
                input.scope.secret_consumers = input.rotations.secret_consumers;
                input.scope.secret_only_stores = input.rotations.secret_only_stores;
                Some(input.scope)
            }
        };
        prepared.overwrite_consent = options.stops_for_drift.then_some(consent);
        prepared.observed = input.observed;
        prepared.known_places = input.relocations.places;
        prepared.is_incomplete = input.is_incomplete;
        prepared.is_unattended = options.is_unattended;
        Ok((prepared, CommandChecks { planner: self, options, warnings, marked }))
    }

    /// Plans again until the plan includes every cascaded update and deletion, and checks its generated values.
    async fn with_cascade(
        &self,
        caller: &AuthorisedCaller,
        input: &mut FormaPlanInput,
        mut output: PlanOutput,
        on_failure: OnFailure,
    ) -> Result<PlanOutput, ControlError> {
        input.skips.check_unaffected(&output.plan).map_err(ControlError::validation)?;
        while self.extend(caller, input, &output.plan, on_failure).await? {
            self.load(caller, input).await?;
            output = self.consulted_plan(caller, input).await?;
            input.skips.check_unaffected(&output.plan).map_err(ControlError::validation)?;
        }
        let unrepaired = self.unrepaired_dependents(caller, &input.rows, &output.plan).await?;
        output.warnings.extend(unrepaired);
        Box::pin(generators::check_readers_follow(self, caller, input, &output.plan)).await?;
        generators::check(input, &mut output, &self.services.catalog)?;
        Ok(output)
    }

    /// Plans with the opinions of providers. Their responses are cached for the next plan of the same input.
    pub(crate) fn consulted_plan<'a>(
        &'a self,
        caller: &'a AuthorisedCaller,
        input: &'a mut FormaPlanInput,
    ) -> BoxFuture<'a, Result<PlanOutput, ControlError>> {
        Box::pin(async move {
            Box::pin(self.prepare_generated(input)).await?;
            let error = match self.read_and_plan(caller, input, &mut |_| Ok(())).await? {
                Ok(mut planning) => {
                    planning.secrets.append(&mut input.rotations.texts);
                    return Ok(planning);
                }
                Err(found) => safeguards::unplannable(&found),
            };
            Err(self.with_stack_hints(caller, input, error).await)
        })
    }

    /// Consults providers, and plans again for as long as planning needs objects whose reads were deferred. `after_reads`
    /// may adapt the declarations to those. The inner result is the planner's, which each front end words in its own terms.
    pub(crate) async fn read_and_plan(
        &self,
        caller: &AuthorisedCaller,
        input: &mut FormaPlanInput,
        after_reads: &mut AfterReads<'_>,
    ) -> Result<Result<PlanOutput, Diagnostics>, ControlError> {
        // A provider would reject a declaration whose values are left out.
        if input.is_incomplete {
            return Ok(plan(&input.request(self)));
        }
        loop {
            let mut provider_plan_cache = std::mem::take(&mut input.provider_plan_cache);
            let consulted = self
                .pipeline
                .provider_planner
                .consult(caller, &input.request(self), &mut provider_plan_cache)
                .await;
            input.provider_plan_cache = provider_plan_cache;
            match consulted? {
                Consulted::Done(planned) => return Ok(*planned),
                Consulted::NeedsReads(wanted) => {
                    Box::pin(self.read_deferred(caller, input, &wanted)).await?;
                    after_reads(input)?;
                }
            }
        }
    }

    /// Plans without consulting providers. The result shows the order of steps and must not be applied.
    pub fn forma_plan(&self, input: &FormaPlanInput) -> Result<PlanOutput, ControlError> {
        plan(&input.request(self)).map_err(|found| safeguards::unplannable(&found))
    }

    /// Asks the plugins that support validation whether they accept the resources that a plan sends them.
    ///
    /// # Errors
    /// Every rejection, with its source location; or a plugin's failure to validate.
    async fn check_accepted(
        &self,
        principal: &Principal,
        desired: &Desired,
        plan: &Plan,
    ) -> Result<(), ControlError> {
        let sends = |step: &&Step| matches!(step.action, Action::Create | Action::Update | Action::Replace);
        let sent: BTreeSet<_> = plan.steps.iter().filter(sends).map(Step::key).collect();
        let asked: Vec<&ResourceDesired> = keyed_resources(desired)
            .filter(|(key, resource)| resource.handling.follows.is_none() && sent.contains(key))
            .map(|(_, resource)| resource)
            .collect();
        let found =
            self.pipeline.provider_planner.ask_handlers_of(principal, desired, asked.into_iter()).await?;
        if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(()) }
    }
}

impl FormaPlanner {
    /// Adds those hints to the error of a failed plan.
    pub async fn with_stack_hints(
        &self,
        principal: &Principal,
        input: &FormaPlanInput,
        mut error: ControlError,
    ) -> ControlError {
        let declared = (input.desired.stacks.iter())
            .filter(|stack| !is_target_stack(&stack.id))
            .map(|stack| stack.key.name.to_string())
            .collect();
        let referred = (input.known.iter())
            .filter(|(_, id)| !is_target_stack(id))
            .map(|(key, _)| key.name.to_string())
            .collect();
        let labels = StackLabels { declared, referred };
        // A hint only advises, so the plan's error is reported even if the stacks cannot be read.
        _ = labels.suggest(&self.services, principal, &input.desired.project, &mut error.diagnostics).await;
        error
    }
}
