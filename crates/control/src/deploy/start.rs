//! Starts the operation for an authorised plan, and plans again if another operation got there first.

use super::decisions::decided_steps;
use super::effects::keeper_writes;
use super::{Clearance, Decisions, LockChecker, ModuleDecisions, PermittedPlan, PreparedPlan, Starter};
use crate::{ControlError, Principal, ids};
use formwork_core_model::{
    ErrorCode, OperationId, OperationKind, Plan, PlanHash, ProjectId, RowRef, StackId, WireCode,
};
use formwork_engine::{BeginError, BeginRequest, hand_over_decisions};
use formwork_rules::Backoff;
use formwork_store_core::{DomainError, ObjectWrite, StoreError};

/// The number of planning attempts before `PLAN_OUTDATED` is returned.
const ATTEMPTS: u32 = 4;

/// The pauses in which another operation gets to create a target that this one needs.
const CREATION: Backoff = Backoff::from_millis(100, 1_000);

/// Inputs for starting an operation, other than its plan.
pub(crate) struct StartOperation<'a> {
    pub(crate) principal: &'a Clearance,
    pub(crate) project: &'a ProjectId,
    pub(crate) stack: StackId,
    pub(crate) operation: OperationId,
    pub(crate) kind: OperationKind,
    pub(crate) records: Vec<ObjectWrite>,
    pub(crate) permitted: PermittedPlan,
    pub(crate) decisions: &'a Decisions,
}

impl Starter {
    /// Starts an operation. Once this returns, the operation is durable and continues without the caller.
    /// Returns the warnings of rules.
    ///
    /// Every operation starts here, so a check that must cover all of them belongs here.
    ///
    /// `on_conflict` builds the error for a write in `start.records` that the store rejects.
    ///
    /// # Errors
    /// `PLAN_OUTDATED`, `OPERATION_IN_PROGRESS`, `SHUTTING_DOWN`; `VALIDATION_FAILED` for a decision that cannot be used,
    /// or a plan that a rule rejects;
    /// `OUTCOME_UNKNOWN` for a module that needs one; `APPROVAL_REQUIRED`.
    pub(crate) async fn start(
        &self,
        prepared: PreparedPlan,
        start: StartOperation<'_>,
        on_conflict: fn(DomainError) -> ControlError,
    ) -> Result<Vec<formwork_core_model::Diagnostic>, ControlError> {
        let StartOperation { principal, project, stack, operation, kind, mut records, permitted, decisions } =
            start;
        let modules = ModuleDecisions::of(&prepared, decisions)?;
        if let Some(refusal) = modules.refusals.into_iter().next() {
            return Err(refusal);
        }
        if let Some(refusal) =
            self.assessor.deletes_in_use(&prepared.plan, &prepared.rows).await?.into_iter().next()
        {
            return Err(refusal);
        }
        let judgement = self.rules.judge_by_rules(principal, &prepared).await?;
        if let Some(rejection) = judgement.rejection() {
            return Err(rejection);
        }
        let warnings = judgement.warnings();
        let review = self.approvals.demand_approval(principal, &prepared, &operation, &mut records).await?;
        let minted = mint_rows(&prepared.plan);
        let history = self.history_entries(principal, &prepared, &minted, review.as_ref()).await?;
        let (plan, mut secrets) = (prepared.plan, prepared.secrets);
        for (row, decided) in &modules.decided {
            hand_over_decisions(row, decided, &mut secrets);
        }
        let secret_reads = principal.records_to_start()?;
        records.extend(keeper_writes(&plan, principal));
        records.extend(principal.guest_writes(&plan, &prepared.rows).await?);
        records.extend(principal.reach_write(&operation, &plan).await?);
        let decided = decided_steps(&plan, &prepared.rows, &modules.others)?;
        records.extend(
            self.host.demand_host_to_start(principal, project, &operation, (&plan, &prepared.rows)).await?,
        );
        let mut detail = serde_json::json!({ "operation_id": operation, "plan_hash": prepared.hash });
        if !decisions.is_empty() {
            detail["unknown_outcomes"] = serde_json::json!(decisions);
        }
        if !warnings.is_empty() {
            detail["rule_warnings"] = warnings.iter().map(|it| it.message.as_str()).collect();
        }
        let elsewhere =
            self.locator.owners_elsewhere(principal, (&plan, &secrets), &minted, &decided).await?;
        records.extend(self.locator.place_writes((&plan, &prepared.rows), &prepared.places, &minted).await?);
        let request = BeginRequest {
            id: operation,
            kind,
            project: project.clone(),
            actor: principal.actor.clone(),
            trace: principal.trace.clone(),
            plan: plan.clone(),
            secrets,
            rows: prepared.rows,
            minted,
            objects: records,
            requires: vec![project.to_string()],
            audit: [permitted.records(stack.as_str(), &detail), secret_reads].concat(),
            decisions: decided,
            elsewhere,
            note: prepared.state_edit.map(|edit| edit.command().to_owned()),
            history,
        };
        // Planning goes on without its client, and may have taken minutes.
        if principal.via.cutoff.is_set() {
            let message =
                "The credential ended or lost permissions while the plan was made. Nothing was started.";
            return Err(ControlError::new(WireCode::Unauthorized, message));
        }
        match self.engine.begin(request).await {
            Ok(_) => Ok(warnings),
            // The project was deleted since planning, which is allowed while it is empty.
            Err(BeginError::Store(StoreError::Object(DomainError::NotFound { id })))
                if id == project.as_str() =>
            {
                Err(ControlError::not_found("Project", &id))
            }
            // Another operation started between our read of a record and our write.
            Err(BeginError::Store(StoreError::Object(error @ DomainError::VersionConflict { .. }))) => {
                self.locks.demand_idle(principal, &stack).await?;
                Err(on_conflict(error))
            }
            Err(BeginError::Store(StoreError::Object(error))) => Err(on_conflict(error)),
            Err(error) => Err(self.locks.not_begun(principal, error, &plan).await),
        }
    }
}

impl LockChecker {
    /// The error for a plan that the engine does not begin.
    pub(super) async fn not_begun(&self, p: &Principal, error: BeginError, plan: &Plan) -> ControlError {
        match error {
            BeginError::Held(holder) => self.held(p, &holder).await,
            BeginError::MayLand { step, until } => {
                ControlError::may_land(step, plan, until.since(self.clock.now()))
            }
            BeginError::NotAdoptable { step, failure } => {
                ControlError::not_adoptable(step, plan, failure.as_ref())
            }
            BeginError::Moved(step) => ControlError::moved(step, plan),
            BeginError::TooMany { running } => ControlError::of(
                ErrorCode::TooManyOperations,
                format!("{running} operations are already in progress, which is the limit. Try again later."),
            ),
            BeginError::ShuttingDown => ControlError::new(
                WireCode::ShuttingDown,
                "The server is shutting down; nothing was started. Try again later.",
            ),
            BeginError::Store(error) => error.into(),
        }
    }
}

/// The ids of the rows that a plan creates.
fn mint_rows(plan: &Plan) -> Vec<formwork_core_model::RowId> {
    let new_rows = plan.steps.iter().filter_map(|step| match step.row {
        RowRef::New(number) => Some(number + 1),
        RowRef::Existing(_) => None,
    });
    let mut minted: Vec<_> = (0..new_rows.max().unwrap_or(0)).map(|_| ids::mint("form_res").into()).collect();
    // Rows that are written together are then neighbours in each index, and a commit touches few pages.
    minted.sort_unstable();
    minted
}

/// Runs `attempt`, which plans and starts, and repeats it while it fails with `PLAN_OUTDATED`, or because another
/// operation is creating one of its targets. Once that target exists, a new plan may only use it.
///
/// With an `approved` hash it runs once: a new plan would not be the approved one.
pub(crate) async fn retry_if_outdated<T, F: Future<Output = Result<T, ControlError>>>(
    approved: Option<PlanHash>,
    attempt: impl Fn() -> F,
) -> Result<T, ControlError> {
    if approved.is_none() {
        for round in 0..ATTEMPTS - 1 {
            match attempt().await {
                Err(error) if error.code == WireCode::PlanOutdated => {}
                Err(error) if super::locks::is_for_creation(&error) => {
                    tokio::time::sleep(CREATION.delay(round)).await;
                }
                done => return done,
            }
        }
    }
    attempt().await
}

/// The error for a record that changed between planning and starting. `subject` begins the sentence.
pub(crate) fn outdated(subject: &str) -> ControlError {
    let message = format!("{subject} changed while the deploy was being prepared. Try again.");
    ControlError::new(WireCode::PlanOutdated, message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    /// Fails with `code` the first `failures` times. Returns whether the result is a success, and the number of attempts.
    async fn run(approved: Option<PlanHash>, code: WireCode, failures: u32) -> (bool, u32) {
        let attempts = Cell::new(0);
        let attempt = || {
            attempts.set(attempts.get() + 1);
            let fails = attempts.get() <= failures;
            std::future::ready(if fails { Err(ControlError::new(code, "failed")) } else { Ok(()) })
        };
        (retry_if_outdated(approved, attempt).await.is_ok(), attempts.get())
    }

    #[tokio::test]
    async fn only_an_outdated_plan_that_nobody_approved_is_made_again() {
        assert_eq!(run(None, WireCode::PlanOutdated, 2).await, (true, 3));
        assert_eq!(run(None, WireCode::PlanOutdated, 9).await, (false, ATTEMPTS));
        assert_eq!(run(None, WireCode::Forbidden, 1).await, (false, 1));
        let hash = "ab".repeat(32).parse().expect("a plan hash");
        assert_eq!(run(Some(hash), WireCode::PlanOutdated, 1).await, (false, 1));
    }
}
