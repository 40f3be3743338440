//! Starts the operation of an assessed plan, and plans again if another operation got there first.

mod emergency;
mod history;
pub mod input_files;
mod needs_refresh;
mod provenance;
mod read_log;
mod side_records;

use crate::assess::assessment::GuardFacts;
use crate::assess::locks::LockChecker;
use crate::assess::{AssessRequest, AssessedPlan, ShownPlan};
use crate::authorise::{AuthorisedCaller, Effect, target_owner_writes};
use crate::locate::Locator;
use crate::prepare::PreparedPlan;
use crate::shared::request::Intent;
use crate::shared::restore::RestoreNote;
use crate::shared::secrets::former_secrets;
use crate::shared::versions::VersionKeeper;
use crate::start::read_log::Beginning;
use formwork_core_model::group::is_state_only;
use formwork_core_model::{
    Diagnostic, ErrorCode, Json, OperationId, OperationKind, Plan, PlanHash, RowRef, StackId, TARGET_STACK,
};
use formwork_engine::progress::{self, Phase};
use formwork_engine::{BeginError, BeginRequest, Engine};
use formwork_rules::{Backoff, ObjectAddress};
use formwork_services::error::ControlError;
use formwork_services::log::Stage;
use formwork_services::records::ids;
use formwork_services::services::Services;
use formwork_store_core::{AuditRecord, DomainError, StoreError};
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The number of planning attempts before `PLAN_OUTDATED` is returned.
const ATTEMPTS: u32 = 4;

/// The pauses in which another operation gets to create a target that this one needs.
const CREATION: Backoff = Backoff::from_millis(100, 1_000);

/// The operation that a plan becomes.
pub struct NewOperation {
    pub id: OperationId,
    pub kind: OperationKind,
    /// The stack that its audit record names.
    pub stack: StackId,
    /// Builds the error for a write to the front end's records that the store rejects.
    pub on_conflict: fn(DomainError) -> ControlError,
}

/// The result of running a plan.
pub struct Started {
    /// `None` if the plan changes nothing, or the request is a dry run.
    pub operation: Option<OperationId>,
    pub shown: ShownPlan,
}

/// Starts the operation of an assessed plan.
pub struct Starter {
    pub(crate) services: Arc<Services>,
    pub(crate) versions: Arc<VersionKeeper>,
    pub(crate) locks: Arc<LockChecker>,
    pub(crate) locator: Arc<Locator>,
    pub(crate) engine: Arc<Engine>,
}

impl Starter {
    /// Starts the operation of an assessed plan. Once this returns, the operation is durable and
    /// continues without the caller.
    ///
    /// The transaction that begins it checks again what may have changed since the assessment: the locks, the revisions
    /// of the rows, and the versions of the review and the other records.
    ///
    /// # Errors
    /// `PLAN_OUTDATED`, `OPERATION_IN_PROGRESS`, `SHUTTING_DOWN`.
    pub fn start<'a>(
        &'a self,
        assessed: AssessedPlan<'a>,
        operation: NewOperation,
    ) -> BoxFuture<'a, Result<Started, ControlError>> {
        // The future is large, and would be part of that of every front end.
        Box::pin(self.begin(assessed, operation))
    }

    /// The body of [`start`](Self::start). A dry run, and a plan without changes, start no operation.
    async fn begin(
        &self,
        assessed: AssessedPlan<'_>,
        operation: NewOperation,
    ) -> Result<Started, ControlError> {
        let _stage = Stage::for_plan("start", assessed.plan());
        let _phase = progress::enter(Phase::Starting);
        let AssessedPlan { mut prepared, request, mut assessment } = assessed;
        let caller = request.caller;
        if request.intent != Intent::Run || !caller.is_for_change() {
            return Err(ControlError::new(ErrorCode::InternalError, "A preview cannot start an operation."));
        }
        let shown = ShownPlan::take(&prepared, &mut assessment, Intent::Run);
        if request.options.dry_run {
            assessment.check_no_failure_foreseen()?;
            return Ok(Started { operation: None, shown });
        }
        let facts = assessment.facts;
        self.record_unchanged_stacks(caller, &mut prepared).await?;
        // A plan without changes starts no operation, but what planning has learnt is still recorded.
        if !prepared.needs_operation(self.services.conventions) {
            let records = self.side_records(&prepared, &facts, None).await?;
            self.commit_without_operation(&prepared, records).await?;
            return Ok(Started { operation: None, shown });
        }
        let mut audit = audit_records(request, &operation, &shown, &facts);
        if let Some(emergency) = &facts.emergency {
            audit.extend(self.emergency_records(caller, emergency, &prepared.plan.project, &operation.id));
        }
        prepared.notes.applied_as = request.options.is_saved().then_some(prepared.hash);
        // The history keeps those of the warnings that make the operation incomplete.
        prepared.warnings.clone_from(&shown.warnings);
        let begin = self.begin_request(caller, prepared, facts, &operation, audit).await?;
        // Planning goes on without its client, and may have taken minutes.
        if caller.via.cutoff.is_set() {
            let message = "The credential ended or lost permissions, or the client left, while the plan was made. Nothing was started.";
            return Err(ControlError::new(ErrorCode::Unauthorized, message));
        }
        if let Err(error) = self.engine.begin(begin).await {
            return Err(self.begin_error(caller, error, &shown.plan, &operation).await);
        }
        // A client that has left meanwhile found no operation to cancel.
        if caller.via.cutoff.is_set() {
            self.engine.cancel(&operation.id, false).await;
        }
        Ok(Started { operation: Some(operation.id), shown })
    }

    /// Gathers all that is written in the transaction which begins an operation.
    async fn begin_request(
        &self,
        caller: &AuthorisedCaller,
        mut prepared: PreparedPlan,
        mut facts: GuardFacts,
        operation: &NewOperation,
        audit: Vec<AuditRecord>,
    ) -> Result<BeginRequest, ControlError> {
        // The ids of the new rows, the state's records of resources, are fixed first: other records refer to them.
        let minted = mint_rows(&prepared.plan);
        let review = facts.review.as_ref().map(|review| &review.record);
        let reason = facts.emergency.as_ref().map(|emergency| &emergency.reason);
        let history = self.history_entries(caller, &prepared, &minted, review, reason).await?;
        if let Some(emergency) = &facts.emergency {
            let writes = self.emergency_writes(caller, emergency, &prepared, &operation.id).await?;
            prepared.records.extend(writes);
        }
        let beginning = Beginning { operation: &operation.id, minted: &minted };
        let side_records = self.side_records(&prepared, &facts, Some(beginning)).await?;
        let files = input_files::writes(&self.services, &mut prepared, &minted).await?;
        prepared.stack_secrets.mark_pasted(&mut prepared.plan, &prepared.observed);
        // The other new values stay, since a restore compares with them.
        let concealed_plan =
            prepared.stack_secrets.concealed_plan(&prepared.plan, |step| !step.pasted().is_empty());
        // A review that is applied from its source runs a fresh plan, which may leave out other files.
        if let Some(review) = &mut facts.review {
            review.record.doc.waiting.clone_from(&prepared.notes.waiting);
        }
        let is_incomplete = provenance::shortfalls(&prepared).next().is_some();
        let PreparedPlan {
            plan,
            secrets,
            mut attachments,
            rows,
            mut records,
            state_edit,
            restore_inputs,
            ..
        } = prepared;
        records.extend(restore_inputs.map(|inputs| RestoreNote::insertion(&operation.id, &plan, inputs)));
        records.extend(side_records.into_writes());
        records.extend(files);
        attachments.decided = facts.decided_objects;
        attachments.overwrites = facts.overwrites;
        if let Some(review) = &mut facts.review {
            records.extend(review.mark_applied(&operation.id));
        }
        // Records that later permission checks, discovery and the run itself depend on.
        records.extend(target_owner_writes(&plan, caller));
        records.extend(former_secrets::writes(&plan, &rows, self.services.catalog.hints()));
        records.extend(caller.guest_writes(&plan, &rows).await?);
        records.extend(caller.reach_write(&operation.id, &plan).await?);
        records.extend(facts.unchecked_targets.write(&operation.id));
        records.extend(facts.closed_scopes.insertion(&operation.id));
        let elsewhere =
            self.locator.owners_elsewhere(caller, &plan, &secrets, &minted, &facts.decided_steps).await?;
        Ok(BeginRequest {
            id: operation.id.clone(),
            kind: operation.kind,
            project: plan.project.clone(),
            actor: caller.actor.clone(),
            trace: caller.trace.clone(),
            requires: vec![plan.project.to_string()],
            plan,
            concealed_plan: concealed_plan.map(Into::into),
            secrets,
            attachments,
            rows,
            minted,
            objects: records,
            audit,
            decisions: facts.decided_steps,
            elsewhere,
            note: state_edit.map(|edit| edit.command().to_owned()),
            is_incomplete,
            history,
        })
    }

    /// Converts the engine's refusal to begin into the caller's error.
    async fn begin_error(
        &self,
        caller: &AuthorisedCaller,
        error: BeginError,
        plan: &Plan,
        operation: &NewOperation,
    ) -> ControlError {
        match error {
            // The project was deleted since planning, which is allowed while it is empty.
            BeginError::Store(StoreError::Object(DomainError::NotFound { id }))
                if id == plan.project.as_str() =>
            {
                ControlError::not_found("Project", &id)
            }
            // Another operation started between our read of a record and our write.
            BeginError::Store(StoreError::Object(error @ DomainError::VersionConflict { .. })) => {
                match self.locks.ensure_idle(caller, &operation.stack).await {
                    Ok(()) => (operation.on_conflict)(error),
                    Err(held) => held,
                }
            }
            BeginError::Store(StoreError::Object(error)) => (operation.on_conflict)(error),
            error => self.locks.not_begun(caller, error, plan).await,
        }
    }

    /// Takes the closed stacks out of a plan's side records, and stores the notes about its other unchanged stacks.
    ///
    /// Its caller needs no right to apply them. The records of a stack that the caller may only plan stay as they are.
    async fn record_unchanged_stacks(
        &self,
        caller: &AuthorisedCaller,
        prepared: &mut PreparedPlan,
    ) -> Result<(), ControlError> {
        if prepared.plan.order.is_none() {
            return Ok(());
        }
        let unchanged = prepared.unchanged.take();
        let mut labels: BTreeSet<String> = prepared.confirms.keys().cloned().collect();
        for change in &prepared.file_changes {
            labels.extend(change.doc["label"].as_str().map(str::to_owned));
        }
        if let Some(whole) = &unchanged {
            labels.extend(whole.plan.stacks.iter().map(|stack| stack.key.name.to_string()));
        }
        let mut open = BTreeSet::new();
        for label in labels {
            if label == TARGET_STACK || caller.would_allow(Effect::Stack(label.clone())).await? {
                open.insert(label);
            }
        }
        prepared.confirms.retain(|label, _| open.contains(label));
        prepared
            .file_changes
            .retain(|change| change.doc["label"].as_str().is_some_and(|label| open.contains(label)));

        let Some(mut whole) = unchanged else { return Ok(()) };
        Arc::make_mut(&mut whole.plan).stacks.retain(|stack| open.contains(&*stack.key.name));
        let notes = self.stack_notes(&whole, None).await?;
        self.commit_without_operation(&whole, notes).await
    }
}

/// The audit records that an operation begins with: the request's action, and the secrets of other stacks that it
/// reads.
fn audit_records(
    request: AssessRequest<'_>,
    operation: &NewOperation,
    shown: &ShownPlan,
    facts: &GuardFacts,
) -> Vec<AuditRecord> {
    let mut detail = serde_json::json!({ "operation_id": operation.id, "plan_hash": shown.hash });
    if !request.options.decisions.is_empty() {
        detail["unknown_outcomes"] = serde_json::json!(request.options.decisions);
        // The id of a generated value, such as a password, is that value.
        for (name, id) in detail["unknown_outcomes"].as_object_mut().into_iter().flatten() {
            if ObjectAddress::splits(name).any(|(_, address)| is_state_only(&address.to_string()))
                && !id.is_null()
            {
                *id = formwork_core_model::mask();
            }
        }
    }
    let is_of_rule = |warning: &&Diagnostic| {
        matches!(warning.precise_code, Some(ErrorCode::RuleViolated | ErrorCode::RuleUndecided))
    };
    let rule_warnings: Vec<&str> =
        shown.warnings.iter().filter(is_of_rule).map(|warning| warning.message.as_str()).collect();
    if !rule_warnings.is_empty() {
        detail["rule_warnings"] = rule_warnings.into();
    }
    let actions = if facts.required_actions.is_empty() {
        Json::Null
    } else {
        serde_json::json!({ "actions": facts.required_actions })
    };
    let mut records = request.caller.permits().records(operation.stack.as_str(), &detail, actions);
    records.extend(request.caller.secret_records());
    records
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
pub async fn retry_if_outdated<T, F: Future<Output = Result<T, ControlError>>>(
    approved: Option<PlanHash>,
    attempt: impl Fn() -> F,
) -> Result<T, ControlError> {
    if approved.is_none() {
        for round in 0..ATTEMPTS - 1 {
            match attempt().await {
                Err(error) if error.code == ErrorCode::PlanOutdated => {}
                Err(error) if crate::assess::locks::is_for_creation(&error) => {
                    tokio::time::sleep(CREATION.delay(round)).await;
                }
                done => return done,
            }
            tracing::debug!(target: "formwork::wait", attempt = round + 2, "planning again after another operation");
        }
    }
    attempt().await
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    /// Fails with `code` the first `failures` times. Returns whether the result is a success, and the number of
    /// attempts.
    async fn run(approved: Option<PlanHash>, code: ErrorCode, failures: u32) -> (bool, u32) {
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
        assert_eq!(run(None, ErrorCode::PlanOutdated, 2).await, (true, 3));
        assert_eq!(run(None, ErrorCode::PlanOutdated, 9).await, (false, ATTEMPTS));
        assert_eq!(run(None, ErrorCode::Forbidden, 1).await, (false, 1));
        let hash = "ab".repeat(32).parse().expect("a plan hash");
        assert_eq!(run(Some(hash), ErrorCode::PlanOutdated, 1).await, (false, 1));
    }
}
