//! `--on-failure restore`: undoes a failed apply with a second, ordinary operation.
//!
//! Before the apply, `arming.rs` keeps the facts that it is about to overwrite, and `limits.rs` names the steps that cannot be
//! undone. After its failure, `journal.rs` selects the changes to undo, and `scope.rs` passes their plan through the guards. A
//! resource that a guard refuses stays, and the rest is planned again (`refusals.rs`). At the end, `reading.rs` reads the objects
//! again for the report.
//!
//! A `RestoreNote` records that an apply wants a restore.

mod arming;
mod checks;
mod comparison;
mod journal;
mod limits;
mod obstacle;
mod outcomes;
mod reading;
mod records;
mod refusals;
mod scope;
mod secrets;

use super::needs::keep_needed;
use super::{Extent, Undoer};
use crate::planning::FormaPlanner;
use formwork_core_model::restore::{restore_id, restored_apply};
use formwork_core_model::target::is_target;
use formwork_core_model::{Action, ErrorCode, Guard, OperationId, OperationRecord, Plan, StackId};
use formwork_deploy::approval::ReviewRecord;
use formwork_deploy::authorise::{Effects, Purpose};
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::shared::history::interrupted::{PendingRollback, RollbackDelete};
use formwork_deploy::shared::history::{HistorySubject, Provenance, read_entry};
use formwork_deploy::shared::restore::{GIVEN_UP, ReportDoc, RestoreNote, close, succeeded_steps};
use formwork_deploy::shared::steps::stack_name;
use formwork_engine::Requester;
use formwork_engine::versions::VersionChoice;
use formwork_identity::{IdentityError, Principal};
use formwork_rules::Backoff;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::{LeaseHolder, Record as _, RestoreRecord, Store, StoredRecord};
use futures_util::future::BoxFuture;
use refusals::is_about_access;
use scope::RestoreScope;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The pauses between the attempts to start a restore.
const BACKOFF: Backoff = Backoff::from_millis(100, 5_000);
/// The number of attempts before objects count as unreachable.
const ACCESS_ATTEMPTS: u32 = 5;
/// How long a process on another machine counts as planning the restore of an apply that it has seen fail.
const RESTORE_CLAIM_MILLIS: u64 = 60_000;

/// The consent to a restore's deletes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestoreDeletes {
    /// It deletes the objects that the apply has created.
    Confirmed,
    /// It only returns the other objects. The apply was interrupted, and its objects may hold data by now.
    Withheld,
}

/// The treatment of objects that cannot be reached.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Unreachable {
    /// The attempt fails, and is repeated.
    Retry,
    /// The restore is left to a later command, which may have the right credentials, if it can do nothing else.
    Postpone,
    /// They are reported as not restored.
    Report,
}

/// Restores failed applies.
pub struct Restorer {
    services: Arc<Services>,
    store: Arc<dyn Store>,
    planner: Arc<FormaPlanner>,
    pipeline: Arc<Pipeline>,
}

impl Restorer {
    pub fn new(
        services: &Arc<Services>,
        store: &Arc<dyn Store>,
        planner: &Arc<FormaPlanner>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            services: services.clone(),
            store: store.clone(),
            planner: planner.clone(),
            pipeline: pipeline.clone(),
        }
    }

    /// Attends the applies that this process has taken over, and those whose restore no process is going to start. It gives
    /// up the restores of those that no server began.
    pub async fn attend_all(self: &Arc<Self>) -> Result<(), ControlError> {
        for note in RestoreNote::all(&*self.services.reader).await? {
            let is_abandoned = self.abandoned_apply(&note).await?.is_some();
            let about = Provenance::load(&*self.services.reader, &note.project, &note.apply).await?;
            if about.is_served && (is_abandoned || self.services.runs.handle(&note.apply).is_some()) {
                self.attend(&note.apply);
            } else if is_abandoned {
                self.give_up(&note.apply).await?;
            }
        }
        Ok(())
    }

    /// Ends the wait for the restore of one of the [abandoned](Self::abandoned) applies, which stays as it is.
    pub async fn give_up(&self, apply: &OperationId) -> Result<(), ControlError> {
        let report = ReportDoc::skipped("its command was interrupted, and nobody has confirmed the restore");
        close(&*self.store, apply, &report, Vec::new()).await
    }

    /// Waits in a task of its own until an apply ends, and restores it if it has failed.
    fn attend(self: &Arc<Self>, apply: &OperationId) {
        let Some(attending) = self.services.pending_restores.claim(apply) else { return };
        let restorer = Arc::clone(self);
        let apply = apply.clone();
        let work = async move {
            if let Some(handle) = restorer.services.runs.handle(&apply) {
                handle.finished().await;
            }
            if let Err(error) = restorer.restore(&apply, RestoreDeletes::Confirmed, Unreachable::Report).await
            {
                let error = &error as &dyn std::error::Error;
                tracing::warn!(%apply, error, "the restore is left to the next recovery");
            }
            drop(attending);
            if let Some(handle) = restorer.services.runs.handle(&restore_id(&apply)) {
                handle.finished().await;
            }
            // The objects are read now, even if nobody waits for the report. After an error, its first reader does that.
            if let Ok(Some(record)) = restorer.services.reader.operation(&apply).await {
                let _ = restorer.report(&record).await;
            }
        };
        tokio::spawn(Requester::current().scope(work));
    }

    /// The failed applies whose restore no process is going to start, oldest first.
    pub async fn abandoned(&self) -> Result<Vec<OperationRecord>, ControlError> {
        let mut applies = Vec::new();
        for note in RestoreNote::all(&*self.services.reader).await? {
            applies.extend(self.abandoned_apply(&note).await?);
        }
        Ok(applies)
    }

    /// The apply of a note, if it has ended and no living process attends it.
    async fn abandoned_apply(&self, note: &RestoreNote) -> Result<Option<OperationRecord>, ControlError> {
        if self.services.pending_restores.has(&note.apply) {
            return Ok(None);
        }
        let Some(apply) = self.services.reader.operation(&note.apply).await? else { return Ok(None) };
        let Some(ended_at) = apply.finished_at else { return Ok(None) };
        // The note is read again, since the apply may have ended only just now.
        let Some(note) = RestoreNote::for_apply(&*self.services.reader, &apply.id).await? else {
            return Ok(None);
        };
        let Some(owner) = note.doc.attendant.filter(|owner| *owner != self.services.pending_restores.owner)
        else {
            return Ok(Some(apply));
        };
        // A pending restore has no lease. Describe it as one, to reuse the engine's test for a dead process.
        let holder = LeaseHolder {
            stack: "".into(),
            operation: apply.id.clone(),
            owner,
            since: ended_at,
            expires_at: ended_at.plus(RESTORE_CLAIM_MILLIS),
        };
        Ok(self.services.runs.is_gone(&holder).then_some(apply))
    }

    /// Starts the restore of one of the [abandoned](Self::abandoned) applies, unless another task does.
    pub async fn take_up(&self, apply: &OperationId, deletes: RestoreDeletes) -> Result<(), ControlError> {
        let Some(_attending) = self.services.pending_restores.claim(apply) else { return Ok(()) };
        self.restore(apply, deletes, Unreachable::Postpone).await
    }

    /// The deletes that are left of a restore, given as its own operation or, before it has one, as its apply.
    pub fn pending_deletes<'a>(
        &'a self,
        id: &'a OperationId,
    ) -> BoxFuture<'a, Result<PendingRollback, ControlError>> {
        Box::pin(async move {
            let mut pending = PendingRollback::default();
            let Some(plan) = self.services.reader.plan(id).await? else { return Ok(pending) };
            // `id` is that of a restore: list its deletes that have not run. For an apply, work out what its
            // restore would delete.
            if restored_apply(id).is_some() {
                if self.services.reader.cancel_request(id).await?.is_some() {
                    return Ok(pending);
                }
                pending.is_due = true;
                let done = succeeded_steps(&self.services.reader.journal(id).await?);
                for step in
                    plan.steps.iter().filter(|step| limits::destroys(&plan, step) && !done.contains(&step.id))
                {
                    pending.deletes.push(RollbackDelete {
                        stack: stack_name(&plan, &step.stack).into(),
                        type_name: step.type_name.clone(),
                        label: step.label.clone(),
                        native_id: match (&step.action, &step.guard) {
                            (Action::Cleanup { native_id }, _) => native_id.clone(),
                            (_, Guard::Unchanged { native_id, .. }) => Some(native_id.clone()),
                            _ => None,
                        },
                    });
                }
            } else if let Some(note) = RestoreNote::for_apply(&*self.services.reader, id).await?
                && self.reason_to_skip(&note, &plan).await?.is_none()
            {
                let inputs = arming::RestoreInputs::open(&self.services.key, &note.doc)?;
                pending.is_due = true;
                let mut changes = self.select_changes(id, &plan, &inputs, RestoreDeletes::Confirmed).await?;
                keep_needed(&mut changes);
                for change in changes.values().filter(|change| change.is_losing_object()) {
                    let now = &change.now;
                    let replacement = change.applied.replacements.last().map(|new| &new.native_id);
                    pending.deletes.push(RollbackDelete {
                        stack: stack_name(&plan, &now.stack).into(),
                        type_name: now.type_name.clone(),
                        label: now.label.clone(),
                        native_id: replacement
                            .or(now.current.as_ref().map(|object| &object.native_id))
                            .cloned(),
                    });
                }
            }
            pending.deletes.retain(|delete| !is_target(&delete.type_name));
            Ok(pending)
        })
    }

    /// Starts the restore of an apply, or stores why there is none. Does nothing unless the apply has failed and has its note.
    ///
    /// # Errors
    /// The store fails, the process is shutting down, or the restore is postponed. The note then stays.
    fn restore<'a>(
        &'a self,
        apply: &'a OperationId,
        deletes: RestoreDeletes,
        after_retries: Unreachable,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            let mut round = 0;
            loop {
                let unreachable =
                    if round + 1 < ACCESS_ATTEMPTS { Unreachable::Retry } else { after_retries };
                let attempt = Box::pin(self.restore_once(apply, deletes, unreachable));
                let Err(error) = VersionChoice::default().scope(attempt).await else { return Ok(()) };
                let is_unreachable = is_about_access(&error);
                if error.code == ErrorCode::ShuttingDown
                    || is_unreachable && unreachable == Unreachable::Postpone
                {
                    return Err(error);
                }
                // Give up once the retries are spent. Unreachable objects have their own number of attempts.
                if round >= max_retries(&error) && !(is_unreachable && unreachable == Unreachable::Retry) {
                    let reason = format!("the restore could not start: {}", error.message);
                    return close(&*self.store, apply, &ReportDoc::skipped(reason), Vec::new()).await;
                }
                formwork_services::log::retry("a restore", error.code, BACKOFF.delay(round));
                tokio::time::sleep(BACKOFF.delay(round)).await;
                round += 1;
            }
        })
    }

    /// One attempt to start a restore, as the caller of the apply. It narrows the restore until no guard refuses it.
    async fn restore_once(
        &self,
        apply: &OperationId,
        deletes: RestoreDeletes,
        unreachable: Unreachable,
    ) -> Result<(), ControlError> {
        let record = self.services.reader.operation(apply).await?;
        let Some(record) = record.filter(|record| record.status.is_final()) else { return Ok(()) };
        let Some(note) = RestoreNote::for_apply(&*self.services.reader, apply).await? else { return Ok(()) };
        let plan = self.services.reader.plan(apply).await?;
        let plan = plan.ok_or_else(|| ControlError::not_found("Plan", apply.as_str()))?;
        if let Some(reason) = self.reason_to_skip(&note, &plan).await? {
            return close(&*self.store, apply, &ReportDoc::skipped(reason), Vec::new()).await;
        }
        let principal = self.caller_of(&record).await?;
        let effects = Effects::on_stacks(crate::records::stacks::labels_of(&plan));
        let caller =
            self.pipeline.authoriser.authorise(&principal, &plan.project, Purpose::Apply, effects).await?;
        self.pipeline.versions.follow(note.doc.stacks.clone()).await?;
        let inputs = arming::RestoreInputs::open(&self.services.key, &note.doc)?;
        let changes = self.select_changes(apply, &plan, &inputs, deletes).await?;
        let caller = &caller;
        let scope = RestoreScope {
            restorer: self,
            caller,
            apply,
            applied: &plan,
            inputs: &inputs,
            deletes,
            unreachable,
        };
        let undoer = Undoer {
            planner: &self.planner,
            caller,
            project: &plan.project,
            extent: Extent::Changed,
            secrets: &inputs.secrets,
        };
        undoer.undo(changes, &scope).await
    }

    /// Why an apply is not undone at all, as a clause.
    async fn reason_to_skip(
        &self,
        note: &StoredRecord<RestoreNote>,
        plan: &Plan,
    ) -> Result<Option<String>, ControlError> {
        let RestoreNote { apply, stacks, is_given_up, .. } = &note.doc;
        if *is_given_up {
            return Ok(Some(GIVEN_UP.to_owned()));
        }
        let backup = RestoreRecord::load(&*self.services.reader, RestoreRecord::ID).await?;
        if backup.is_some_and(|backup| backup.doc.taken_at >= note.created_at) {
            return Ok(Some(
                "the state comes from a backup, so the objects may have changed since".to_owned(),
            ));
        }
        let entries = self.services.reader.journal(apply).await?;
        if journal::is_past_return(plan, &entries) {
            let succeeded = succeeded_steps(&entries);
            let reason = if plan
                .steps
                .iter()
                .all(|step| step.action == Action::NoOp || succeeded.contains(&step.id))
            {
                "every step had succeeded when the apply stopped, so all of its changes are live; to undo them, use `formwork rollback --to ID`"
            } else {
                "every step but the final deletes has succeeded; the next apply repeats those"
            };
            return Ok(Some(reason.to_owned()));
        }
        self.later_operation(apply, plan, stacks).await
    }

    /// A clause about one of an apply's stacks that an operation other than its restore has changed since, if there is one.
    async fn later_operation(
        &self,
        apply: &OperationId,
        plan: &Plan,
        stacks: &BTreeSet<StackId>,
    ) -> Result<Option<String>, ControlError> {
        for stack in stacks {
            let total = self.services.reader.operations(stack, 0, 0).await?.total;
            let latest =
                self.services.reader.operations(stack, 1, total.saturating_sub(1)).await?.items.pop();
            if latest.is_some_and(|latest| latest.id != *apply && latest.id != restore_id(apply)) {
                let name = stack_name(plan, stack);
                return Ok(Some(format!("another operation has changed the stack `{name}` since")));
            }
        }
        Ok(None)
    }

    /// The caller of an apply, with the permissions that it has now.
    async fn caller_of(&self, apply: &OperationRecord) -> Result<Principal, ControlError> {
        let mut caller =
            match self.services.authenticator.resume(&apply.actor, self.services.clock.now()).await {
                Err(IdentityError::InvalidToken) => {
                    let message = "The credential of the apply has expired or was revoked.";
                    return Err(ControlError::new(ErrorCode::Unauthorized, message));
                }
                found => found?,
            };
        // The report decides which commands resume the restore if that is interrupted too.
        if let Some(about) =
            self.services.reader.history_of(&apply.id, &HistorySubject::About(&apply.project).key()).await?
        {
            let Provenance { report, review_id, .. } = read_entry(about)?;
            caller.via.report = Some(Arc::new(report));
            // The approval of an apply covers its restore.
            if let Some(id) = review_id
                && let Some(review) = ReviewRecord::load(&*self.services.reader, &id).await?
            {
                return self.pipeline.approvals.applier(&caller, &review).await;
            }
        }
        Ok(caller)
    }
}

/// How often a restore tries again after an error. It does not after a refusal of its plan.
fn max_retries(error: &ControlError) -> u32 {
    match error.code {
        // An operation on another stack may be using a target that is to be restored.
        ErrorCode::OperationInProgress | ErrorCode::RateLimited => 60,
        _ if error.precise_code == Some(ErrorCode::TooManyOperations) => 60,
        ErrorCode::PlanOutdated
        | ErrorCode::InternalError
        | ErrorCode::RequestTimeout
        | ErrorCode::ShuttingDown => 6,
        _ => 0,
    }
}
