//! The one path from a desired state to a plan that can be assessed.
//!
//! A command builds and loads a [`FormaPlanInput`], and calls [`plan_desired`](FormaPlanner::plan_desired). It may then
//! add its records to the result, which [`prepare`](FormaPlanner::prepare) gives the inputs of the guards.

use super::checks::CommandChecks;
use super::command::{Apply, Command, Dependents};
use super::kept_drift::KeptDrift;
use super::{FormaPlanInput, forced};
use crate::forma::{FormaPlanner, generators};
use formwork_core_model::{Diagnostic, OnFailure};
use formwork_deploy::authorise::Clearance;
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::prepare::consent::OverwriteConsent;
use formwork_deploy::prepare::kept_parts::has_kept_parts;
use formwork_deploy::shared::kept_safeguards::keep_safeguards;
use formwork_planner::{PlanOutput, matched_rows};
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;

/// The complete plan of a desired state, whose hash is not fixed yet.
pub struct PlannedState<'a> {
    pub(in crate::forma) input: FormaPlanInput,
    pub(in crate::forma) output: PlanOutput,
    pub(super) consent: OverwriteConsent,
    command: Command<'a>,
}

impl FormaPlanner {
    /// Plans a loaded input with its dependents, and has plugins validate the declarations that it sends.
    ///
    /// # Errors
    /// `VALIDATION_FAILED`; `PLAN_OUTDATED` if a row changes from which a declaration was rebuilt.
    pub fn plan_desired<'s, 'a: 's>(
        &'s self,
        clearance: &'s Clearance,
        mut input: FormaPlanInput,
        command: Command<'a>,
    ) -> BoxFuture<'s, Result<PlannedState<'a>, ControlError>> {
        Box::pin(async move {
            let choices = command.choices();
            if choices.keeps_safeguards {
                let matched = matched_rows(&input.request(self));
                keep_safeguards(&mut input.desired, &input.rows, matched, &self.catalog, |_, _| false);
            }
            if has_kept_parts(&input.desired) {
                let matched = matched_rows(&input.request(self));
                let used =
                    self.pipeline.preparer.fill_kept_parts(&mut input.desired, &input.rows, matched).await?;
                input.sources.add(used);
            }
            let kept = match &command {
                Command::Apply(Apply { request, .. })
                    if request.forma.selection.keep_drift && !request.options.force =>
                {
                    Box::pin(self.keep_drift(clearance, &request.forma, &mut input)).await?
                }
                _ => KeptDrift::default(),
            };
            let mut output = self.first_plan(clearance, &mut input, &command).await?;
            if choices.dependents != Dependents::Stay {
                let on_failure = match &command {
                    Command::Apply(apply) => apply.request.on_failure,
                    _ => OnFailure::Continue,
                };
                output = self.with_cascade(clearance, &mut input, output, on_failure).await?;
            }
            output.warnings.extend(kept.into_warnings(&output.plan)?);
            self.check_accepted(clearance, &input.desired, &output.plan).await?;
            let consent = forced::consent(&command, &output.plan)?;
            Ok(PlannedState { input, output, consent, command })
        })
    }

    /// Fixes a plan's hash, and returns it with the checks that its guards call. `warnings` are those of planning.
    ///
    /// # Errors
    /// `SECRET_NOT_DECRYPTABLE`; the store fails.
    pub async fn prepare<'a>(
        &'a self,
        clearance: &Clearance,
        planned: PlannedState<'a>,
        warnings: Vec<Diagnostic>,
    ) -> Result<(PreparedPlan, CommandChecks<'a>), ControlError> {
        let PlannedState { mut input, output, consent, command } = planned;
        let choices = command.choices();
        // The guards must see the excluded rows too.
        input.rows.extend(input.exclusion.into_rows());
        let mut prepared = self.pipeline.preparer.prepare(output, input.rows).await?;
        if choices.stops_for_drift {
            let observer = &self.pipeline.observer;
            prepared.remains = observer
                .remains(clearance, &input.desired, &input.relocations, &prepared.rows, &input.observed)
                .await?;
        }
        if choices.reports_reads {
            self.pipeline.preparer.report_unread(&mut input.consultation, &mut prepared).await?;
        }
        if choices.may_be_approved {
            self.pipeline.consultant.keep_reads(clearance, prepared.hash, input.consultation);
        }
        prepared.scope = match choices.dependents {
            Dependents::Stay | Dependents::Follow => None,
            Dependents::NeedFlag => Some(input.scope),
            Dependents::NeedFlagUnlessBound => {
                input.scope.followers = input.rotations.followers;
                input.scope.secret_holders = input.rotations.holders;
                Some(input.scope)
            }
        };
        prepared.overwrite_consent = choices.stops_for_drift.then_some(consent);
        prepared.observed = input.observed;
        prepared.known_places = input.relocations.places;
        prepared.is_unattended = choices.is_unattended;
        Ok((prepared, CommandChecks { planner: self, command, warnings }))
    }

    /// Plans the declarations without their dependents. A command may change them in view of the result.
    async fn first_plan(
        &self,
        clearance: &Clearance,
        input: &mut FormaPlanInput,
        command: &Command<'_>,
    ) -> Result<PlanOutput, ControlError> {
        match command {
            Command::Apply(apply) => Box::pin(self.plan_declared(clearance, input, apply)).await,
            Command::RollBack(_) => Box::pin(self.plan_around_excluded(clearance, input)).await,
            Command::Policy => Box::pin(self.plan_restorable(clearance, input)).await,
            Command::Restore(_) | Command::Rotate(_) => self.consulted_plan(clearance, input).await,
        }
    }

    /// Plans again until the plan includes every cascaded update and deletion, and checks its generated values.
    async fn with_cascade(
        &self,
        clearance: &Clearance,
        input: &mut FormaPlanInput,
        mut output: PlanOutput,
        on_failure: OnFailure,
    ) -> Result<PlanOutput, ControlError> {
        input.exclusion.check_unaffected(&output.plan)?;
        while self.extend(clearance, input, &output.plan, on_failure).await? {
            self.load(clearance, input).await?;
            output = self.consulted_plan(clearance, input).await?;
            input.exclusion.check_unaffected(&output.plan)?;
        }
        let unrepaired = self.unrepaired_dependents(clearance, &input.rows, &output.plan).await?;
        output.warnings.extend(unrepaired);
        generators::check(input, &mut output, &self.catalog)?;
        Ok(output)
    }
}
