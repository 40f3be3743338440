//! Starts the plan of a forma, or previews that.

use crate::deploy::{
    Clearance, ModuleDecisions, PermittedPlan, Pipeline, PreparedPlan, Run, StartOperation, check_decisions,
    outdated,
};
use crate::{AppliedForma, ControlError, Decisions, PlannedForma, Principal, ids};
use formwork_core_model::{Action, OperationId, OperationKind, Plan, ProjectId, TARGET_STACK};
use formwork_forma_model::stack_id;
use formwork_store_core::{DomainError, ObjectWrite};
use std::collections::BTreeSet;

/// Inputs for starting the plan of a forma.
pub(crate) struct StartForma<'a> {
    pub(crate) project: &'a ProjectId,
    pub(crate) kind: OperationKind,
    pub(crate) prepared: PreparedPlan,
    /// The plan as it is shown to the user.
    pub(crate) planned: PlannedForma,
    /// The writes to the records of stacks and policies.
    pub(crate) records: Vec<ObjectWrite>,
    pub(crate) permitted: PermittedPlan,
}

/// Starts a plan, unless it changes nothing.
///
/// # Errors
/// `PLAN_OUTDATED`, `OPERATION_IN_PROGRESS`.
pub(crate) async fn start_forma(
    pipeline: &Pipeline,
    p: &Clearance,
    work: StartForma<'_>,
    decisions: &Decisions,
) -> Result<AppliedForma, ControlError> {
    let StartForma { project, kind, prepared, mut planned, records, permitted } = work;
    check_decisions(&prepared.plan, &ModuleDecisions::of(&prepared, decisions)?.others)?;
    if is_idle(&prepared.plan) && records.is_empty() {
        pipeline.starter.record_places(p, &prepared).await?;
        return Ok(AppliedForma { operation: None, planned });
    }
    let operation = OperationId::from(ids::mint("op"));
    // The stack that the audit record names. A plan that changes only records may have none.
    let first = prepared.plan.stacks.first().map(|stack| stack.id.clone());
    let start = StartOperation {
        principal: p,
        project,
        stack: first.unwrap_or_else(|| stack_id(project, "*")),
        operation: operation.clone(),
        kind,
        records,
        permitted,
        decisions,
    };
    planned.warnings.extend(pipeline.starter.start(prepared, start, record_conflict).await?);
    Ok(AppliedForma { operation: Some(operation), planned })
}

/// Adds to a plan that is only shown the reasons why [`start_forma`] or its operation would fail. `decisions` is `None`
/// if they are given later.
///
/// # Errors
/// `VALIDATION_FAILED` for a decision that does not name one create of unknown outcome.
pub(crate) async fn preview_forma(
    pipeline: &Pipeline,
    p: &Principal,
    (prepared, mut planned): (&PreparedPlan, PlannedForma),
    decisions: Option<&Decisions>,
) -> Result<PlannedForma, ControlError> {
    let run = Run { decisions, starts: !is_idle(&prepared.plan) || planned.changes_anything() };
    let forecast = pipeline.assessor.forecast_prepared(p, prepared, run).await?;
    planned.warnings.extend(forecast.warnings);
    planned.refusals = forecast.refusals;
    Ok(planned)
}

/// Whether a plan does nothing.
fn is_idle(plan: &Plan) -> bool {
    plan.steps.iter().all(|step| step.action == Action::NoOp)
}

/// The stacks that a plan changes, by label.
pub(super) fn labels_of(plan: &Plan) -> BTreeSet<String> {
    let names = plan.stacks.iter().map(|stack| &*stack.key.name);
    names.filter(|name| *name != TARGET_STACK).map(str::to_owned).collect()
}

/// The error for a rejected write to the record of a stack or policy: it was created, deleted or changed since planning.
fn record_conflict(error: DomainError) -> ControlError {
    match error {
        DomainError::KeyTaken { .. } | DomainError::NotFound { .. } | DomainError::VersionConflict { .. } => {
            outdated("A stack")
        }
        error => error.into(),
    }
}
