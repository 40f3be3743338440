//! A rollback's part in the undo: it plans a reconcile of the stack, with the checks of any apply.

use super::{RollBack, warnings, way_back};
use crate::formae::Formae;
use crate::planning::FormaPlanInput;
use crate::planning::desired_state::PlannedState;
use crate::planning::drift::error_with_hints;
use crate::planning::forced::named_paths;
use crate::planning::options::PlanOptions;
use crate::planning::takeovers::add_earlier_records;
use crate::records::reaped::reaped_targets;
use crate::records::stacks::origin::Origin;
use crate::records::stacks::{NamedStack, StackDoc, rolled_back};
use crate::start::{AppliedForma, show_or_start};
use crate::undo::UndoScope;
use crate::undo::adjustment::source_row;
use crate::undo::change::{Changes, Reason, StayCause, UndoAction};
use crate::undo::declare::Declarations;
use crate::undo::references::ChangedReferences;
use async_trait::async_trait;
use formwork_core_model::{
    Desired, Diagnostic, ErrorCode, Matching, Mode, OperationKind, Ownership, ProjectId, Row, StackDesired,
    StackKey, Subject, stricter,
};
use formwork_deploy::assess::overwrite::Overwrite;
use formwork_deploy::assess::{AssessRequest, GuardContext, PlannedCommand};
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::request::Intent;
use formwork_forma_model::Forma;
use formwork_services::error::ControlError;
use formwork_store_core::ObjectWrite;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;

/// One rollback of a stack.
pub(super) struct RollbackScope<'a> {
    pub(super) formae: &'a Formae,
    pub(super) request: &'a RollBack,
    pub(super) assess: AssessRequest<'a>,
    pub(super) project: &'a ProjectId,
    pub(super) stack: &'a NamedStack,
    /// The stack's rows.
    pub(super) rows: &'a [Row],
    /// The warnings about the stack's owner.
    pub(super) warnings: Vec<Diagnostic>,
}

#[async_trait]
impl UndoScope for RollbackScope<'_> {
    type Output = AppliedForma;

    async fn load(
        &self,
        changes: &Changes,
        mut declarations: Declarations,
    ) -> Result<ControlFlow<AppliedForma, (FormaPlanInput, PlanOptions)>, ControlError> {
        let Self { formae, request, assess, project, stack, .. } = *self;
        let mut resources = declarations.remove(&stack.id).unwrap_or_default();
        let targets: Vec<_> = resources.iter().filter_map(|resource| resource.target.clone()).collect();
        reaped_targets(&formae.services, project).await?.check_none_of(&targets)?;
        let key = StackKey::new(project.clone(), stack.label.as_str());
        let mut empty =
            StackDesired::nothing(stack.id.clone(), key, Ownership::Full, Matching::TypeLabelTarget);
        empty.gained.policy = stack.doc().map_or_default(|doc| doc.unconfirmed_flags().policy());
        // A resource that is created again gets the present safeguards of its stack.
        let of_stack = stack.doc().map_or_default(|doc| doc.safeguards.policy());
        for resource in resources.iter_mut().filter(|resource| resource.handling.follows.is_none()) {
            resource.deletion_policy = stricter(resource.deletion_policy, empty.gained.policy);
            if source_row(resource).is_some_and(|row| !changes[&row].now.is_live()) {
                resource.deletion_policy = stricter(resource.deletion_policy, of_stack);
            }
        }
        let stacks = vec![StackDesired { resources, ..empty }];
        let mut input =
            FormaPlanInput::new(Desired { project: project.clone(), stacks, source_map: Arc::default() });
        input.provider_plan_cache =
            formae.pipeline.provider_planner.provider_plan_cache(assess.caller, request.options.plan_hash);
        input.provider_plan_cache.is_approved = request.options.review_id.is_some();
        input.provider_plan_cache.has_applied_inputs = true;
        input.provider_plan_cache.postpone_roots();
        let staying = changes.values().filter(|change| change.is_staying());
        input.skips.leave_unread(staying.map(|change| change.now.id.clone()));
        let released = changes.values().filter(|change| change.intended == UndoAction::Release);
        input.released = released.map(|change| change.now.id.clone()).collect();
        input.relocations.facts.is_from_history = true;
        input.scope.stacks.insert(stack.id.clone());
        input.sources.add_whole_stack(&stack.id, self.rows);
        formae.planner.load(assess.caller, &mut input).await?;

        let mut forma = Forma::default();
        forma.selection.force.clone_from(&request.force);
        let keeps_drift = request.options.keeps_drift && !request.options.force;
        let options = PlanOptions {
            for_guards: PlannedCommand::Undo { keeps_drift: BTreeSet::new() },
            forma: Arc::new(forma),
            drift_error: Some(Box::new(drift_error)),
            keeps_drift_except: keeps_drift.then(|| named_paths(&input.desired, &request.force)),
            ..PlanOptions::default()
        };
        Ok(ControlFlow::Continue((input, options)))
    }

    async fn finish(
        &self,
        changes: &Changes,
        planned: PlannedState,
        references: ChangedReferences,
    ) -> Result<AppliedForma, ControlError> {
        let Self { formae, request, assess, project, .. } = *self;
        let plan = &planned.output.plan;
        for step in plan.steps.iter().filter(|step| step.may_replace()) {
            let change = step.row.existing().and_then(|row| changes.get(row));
            if change.is_some_and(|change| change.stay_cause() == Some(&StayCause::Excluded)) {
                return Err(ControlError::validation(format!(
                    "Cannot exclude `{}`: the rollback would have to replace it. Apply the source of that operation instead.",
                    step.label
                )));
            }
        }
        let way_back = way_back::hint(&*formae.services.reader, project, request).await?;
        let mut warnings = self.warnings.clone();
        warnings.extend(warnings::of_plan(changes, plan, &references, &formae.services.catalog));
        warnings.extend(warnings::of_staying(changes, request, &way_back, &formae.services.catalog));
        warnings.extend(warnings::source_differs(changes, plan, request));
        let (mut prepared, checks) = formae.planner.prepare(assess.caller, planned, warnings).await?;
        add_earlier_records(&mut prepared, &|row| changes.get(row)?.earlier());
        prepared.records = Vec::from_iter(self.stack_record(changes, &prepared));
        prepared.notes.rollback_to = Some(request.to.clone());
        let assessed = formae.pipeline.assessor.assess(prepared, assess, &checks).await?;
        show_or_start(&formae.pipeline, assessed, OperationKind::Update).await
    }

    /// Leaves the objects with data whose return a plugin rejects, such as a table with a new column. A user reads any other
    /// refusal, and decides.
    fn narrow(&self, changes: &mut Changes, error: ControlError) -> Result<(), ControlError> {
        let catalog = &self.formae.services.catalog;
        let mut has_left = false;
        for diagnostic in &error.diagnostics {
            if diagnostic.precise_code == Some(ErrorCode::ChangeRejected)
                && let Some(Subject::Row(row)) = diagnostic.subject.as_deref()
                && let Some(change) = changes.get_mut(row)
                && change.intended == UndoAction::Return
                && change.now.is_live()
                && catalog.hints().loss_consent(&change.now.type_name).is_some()
            {
                // The message begins by naming the resource.
                let message = diagnostic.message.as_str();
                let text = message.split_once("`: ").map_or(message, |(_, reason)| reason);
                has_left |= change.leave(Reason::new(StayCause::Other, text));
            }
        }
        if has_left { Ok(()) } else { Err(error) }
    }
}

impl RollbackScope<'_> {
    /// The write that marks the stack's rows and the values that the plan takes back, if it changes the stack's record.
    fn stack_record(&self, changes: &Changes, prepared: &PreparedPlan) -> Option<ObjectWrite> {
        let stack = self.stack;
        let Some(earlier) = stack.doc() else {
            // The stack was destroyed since, so it needs a new record if it gets a resource back.
            changes.values().find(|change| change.intended == UndoAction::Return)?;
            let origin = Origin::from_options(&self.request.options);
            let mut doc = StackDoc { label: stack.label.clone(), ..StackDoc::default() };
            origin.record(&mut doc);
            doc.source_environment = origin.environment_after(Mode::Reconcile, &doc);
            return Some(stack.write(self.project, &doc));
        };
        let mut doc = earlier.clone();
        let marked = changes.values().filter(|change| change.needs_mark());
        doc.undo_marks.extend(marked.map(|change| (change.now.id.clone(), change.now.generation)));
        rolled_back::record(&mut doc.rolled_back, &stack.id, prepared, &self.formae.services.key);
        (doc != *earlier).then(|| stack.write(self.project, &doc))
    }
}

/// The error for a rollback that would overwrite drift. Its hints suit a command without a source.
fn drift_error(context: &GuardContext<'_>, unforced: &[&Overwrite]) -> ControlError {
    if context.intent == Intent::Review {
        let message = "The rollback would overwrite drift. To submit it anyway, add `--force`.";
        return ControlError::new(ErrorCode::Drifted, message);
    }
    error_with_hints(&Forma::default(), context.prepared, unforced, |resource, name, _| {
        format!("`--exclude {resource}` keeps the change, `--force={name}` overwrites it")
    })
}
