//! The parts of the guards that need a command's source, or the records of stacks.

use super::FormaPlanner;
use super::drift::drift_error;
use super::generators::patched_users;
use super::options::PlanOptions;
use super::shared_targets::shared_targets;
use super::takeovers::{Confirmation, unconfirmed_deletes};
use crate::records::stacks::origin::{Origin, check_plan_deletes};
use crate::records::stacks::{NamedStack, stacks_labelled};
use async_trait::async_trait;
use formwork_core_model::{Diagnostic, Mode, Plan, RowId, is_target_stack};
use formwork_deploy::assess::assessment::{Assessment, RefusalKind};
use formwork_deploy::assess::overwrite::Overwrite;
use formwork_deploy::assess::{FrontEndChecks, GuardContext, PlannedCommand};
use formwork_deploy::shared::steps::stack_name;
use formwork_services::error::ControlError;
use std::collections::BTreeSet;

/// The checks of a planned desired state that its guards call.
pub struct CommandChecks<'a> {
    pub(crate) planner: &'a FormaPlanner,
    pub(super) options: PlanOptions,
    /// The warnings of planning.
    pub(crate) warnings: Vec<Diagnostic>,
    /// The rows that an earlier undo has marked.
    pub(super) marked: BTreeSet<RowId>,
}

#[async_trait]
impl FrontEndChecks for CommandChecks<'_> {
    fn command(&self) -> &PlannedCommand {
        &self.options.for_guards
    }

    async fn check_request(
        &self,
        _: &GuardContext<'_>,
        assessment: &mut Assessment,
    ) -> Result<(), ControlError> {
        assessment.warn(self.warnings.iter().cloned());
        Ok(())
    }

    async fn check_environments(
        &self,
        context: &GuardContext<'_>,
        assessment: &mut Assessment,
    ) -> Result<(), ControlError> {
        if !self.options.checks_environments {
            return Ok(());
        }
        let plan = context.plan;
        // Only the project and the environment count for a stack outside a merged forma, so any file of that project will do.
        let part = self.options.forma.parts.iter().min_by_key(|part| part.owner.is_some());
        let origin = Origin::from_options(context.options).of_part(part);
        let reached =
            stacks_labelled(&self.planner.services, &plan.project, &self.reached_stacks(context)).await?;
        let changed = stacks_labelled(&self.planner.services, &plan.project, &changed_stacks(plan)).await?;
        let of_stacks = origin.check_reached(&NamedStack::docs(&reached)).and_then(|mut warnings| {
            // A patch already has these warnings for the stacks that it names.
            warnings.retain(|warning| self.warnings.iter().all(|earlier| earlier.message != warning.message));
            // A generated value may reach another project's stack without a flag, but not another environment's.
            origin.check(Mode::Patch, &NamedStack::docs(&changed), None)?;
            Ok(warnings)
        });
        let shared = shared_targets(&self.planner.services, context.caller, &origin, plan).await?;
        // A patch replaces only the objects that it names.
        let reconciled = (self.options.mode == Some(Mode::Reconcile)).then_some(&*self.options.forma);
        let of_deletes = match of_stacks {
            Ok(warnings) => {
                check_plan_deletes(&self.planner.services, context, reconciled).await.map(|()| warnings)
            }
            refused => refused,
        };
        for result in [of_deletes, origin.check_shared(shared)] {
            match result {
                Ok(warnings) => assessment.warn(warnings),
                Err(mut error) => {
                    if let Some(hint) = self.options.environment_hint {
                        for diagnostic in &mut error.diagnostics {
                            diagnostic.hint = Some(hint.to_owned());
                        }
                    }
                    assessment.refuse(RefusalKind::Invalid, error);
                }
            }
        }
        Ok(())
    }

    fn drift_error(&self, context: &GuardContext<'_>, unforced: &[&Overwrite]) -> ControlError {
        match &self.options.drift_error {
            Some(own_error) => own_error(context, unforced),
            None => drift_error(&self.options.forma, context.prepared, unforced),
        }
    }

    /// Refuses a plan that deletes an older object which an undo has kept, undoes a rollback, or whose rotation would skip a user.
    async fn check_blockers(
        &self,
        context: &GuardContext<'_>,
        assessment: &mut Assessment,
    ) -> Result<(), ControlError> {
        // An undo returns to an earlier value, and has its own rules for patches.
        if matches!(self.command(), PlannedCommand::Apply | PlannedCommand::Rotate { .. }) {
            Box::pin(patched_users::check(&self.planner.services, context, assessment)).await?;
        }
        if !self.options.confirms_kept_deletes {
            return Ok(());
        }
        if let Some(error) = unconfirmed_deletes(
            context.prepared,
            &self.marked,
            &self.planner.services.catalog,
            Confirmation::Force,
        ) {
            assessment.refuse(RefusalKind::Rejected, error);
        }
        if self.options.mode == Some(Mode::Reconcile) {
            let forma = &self.options.forma;
            let is_whole = forma.selection.only.is_empty() && !forma.leaves_out();
            super::rollbacks::check(&self.planner.services, context, is_whole, assessment).await?;
        }
        Ok(())
    }
}

impl CommandChecks<'_> {
    /// The stacks that the plan cascades to or moves resources out of. Those that its source reconciles are left out, since
    /// they were checked by name.
    fn reached_stacks(&self, context: &GuardContext<'_>) -> BTreeSet<String> {
        let sources = context.plan.steps.iter().filter_map(|step| step.move_source()?.stack);
        let mut labels: BTreeSet<String> = sources.map(str::to_owned).collect();
        labels.extend(context.cascaded().iter().map(|change| change.stack.to_owned()));
        &labels - &self.options.reconciled
    }
}

/// The labels of the stacks in which a plan has anything to do.
fn changed_stacks(plan: &Plan) -> BTreeSet<String> {
    let changes = plan.steps.iter().filter(|step| step.changes_state());
    let stacks: BTreeSet<_> =
        changes.map(|step| &step.stack).filter(|stack| !is_target_stack(stack)).collect();
    stacks.into_iter().map(|stack| stack_name(plan, stack).to_owned()).collect()
}
