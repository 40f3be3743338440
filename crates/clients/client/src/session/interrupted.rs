//! Decides what a command without a server does with interrupted operations (INV-35).
//!
//! It resumes only the plan that it has started or applies again. It settles the calls of the others, and starts none of
//! their steps, since the user may have stopped them on purpose. Even that uses this command's credentials, so it leaves
//! the operations of other projects and environments alone.
//!
//! A *rollback* undoes the steps of a failed operation. A *restore* is a separate operation that returns the stacks of
//! a failed apply to their earlier state. An inert operation can be ended without changing any object, because it
//! comes from a backup or was canceled by force.

use super::recovery::WaitReporter;
use crate::context::{Context, Notice, RollbackChoice};
use crate::error::SessionError;
use crate::project_file::Project;
use formwork_control::{Control, InterruptedOperation, RestoreDeletes, RestoreStatus};
use formwork_core_model::restore::{restore_id, restored_apply};
use formwork_core_model::{OperationId, OperationKind, OperationRecord, OperationStatus, Timestamp};
use formwork_engine::{Clock as _, Finished, OperationHandle, Resumption, SystemClock, Waiting, WaitsFor};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How often the waiting steps of a resumed operation are checked and reported.
const WAIT_REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// How often a command that follows another process's operation checks whether that process has died.
const FOLLOW_INTERVAL: Duration = Duration::from_secs(1);

/// The relation of a command to an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Involvement {
    /// The command started it or applies it again, so its plan is the one that the user has confirmed.
    Started,
    /// The command has canceled it.
    Canceled,
    /// The command has found it.
    Found,
    /// The command only watches it.
    Watches,
}

/// Resumes interrupted operations for one command.
pub(super) struct Resumer {
    context: Context,
    control: Arc<Control>,
    memory: Mutex<ResumerState>,
}

#[derive(Default)]
struct ResumerState {
    /// The operations that were left alone, and reported.
    left: BTreeSet<OperationId>,
    /// The operations that were taken over.
    taken: Vec<OperationRecord>,
    /// When the last of them was.
    taken_at: Timestamp,
}

impl Resumer {
    pub(super) fn new(context: Context, control: Arc<Control>) -> Self {
        Self { context, control, memory: Mutex::default() }
    }

    /// Settles the operations that are this command's to settle, and reports each other one once. A review or a saved plan
    /// can go on only while its operation is open, so that is left.
    pub(super) async fn catch_up(&self) -> Result<(), SessionError> {
        let mut operations = self.control.instance.interrupted().await?;
        operations.retain(|operation| operation.saved_as.is_none() || !self.is_own(operation));
        self.end_each(operations, Involvement::Found).await.map(drop)
    }

    /// Settles the `holder` of a lock if it is interrupted, or all such operations if the holder is unknown. Returns whether
    /// one has ended. Only a cancel ends the operation of a review, since its approval would go with it.
    pub(super) async fn release(&self, holder: Option<&str>) -> Result<bool, SessionError> {
        let mut operations = self.control.instance.interrupted().await?;
        operations.retain(|operation| holder.is_none_or(|holder| operation.record.id.as_str() == holder));
        operations.retain(|operation| operation.open_review.is_none());
        self.end_each(operations, Involvement::Found).await
    }

    /// The interrupted operation that applies the review with this id, or the saved plan with this hash.
    pub(super) async fn repeatable(&self, name: &str) -> Result<Option<OperationId>, SessionError> {
        let applies_it = |operation: &&InterruptedOperation| {
            operation.saved_as.as_deref() == Some(name) && self.is_own(operation)
        };
        // These come first, so that a lease which expires between the two reads is not missed.
        let held = self.control.instance.held_elsewhere().await?;
        if let Some(operation) = held.iter().find(applies_it) {
            return Err(SessionError::HeldElsewhere { operation: operation.record.id.to_string() });
        }
        let operations = self.control.instance.interrupted().await?;
        let found = operations.iter().find(applies_it);
        Ok(found.map(|operation| apply_of(&operation.record.id)))
    }

    /// Waits for the restore of an apply that has ended, if it has one. If no process runs the restore, this one starts
    /// or resumes it first. Returns whether a restore has ended.
    async fn finish_restore(
        &self,
        apply: &OperationId,
        involvement: Involvement,
    ) -> Result<bool, SessionError> {
        if self.control.instance.restore_report(apply).await?.is_none() {
            return Ok(false);
        }
        self.resume(apply, involvement).await?;
        let restore = restore_id(apply);
        self.resume(&restore, involvement).await?;
        if let Some(handle) = self.control.instance.handle(&restore) {
            self.await_end(&handle).await?;
        }
        let report = self.control.instance.restore_report(apply).await?;
        let ended =
            report.filter(|report| !matches!(report.status, RestoreStatus::Pending | RestoreStatus::Running));
        if let Some(report) = &ended {
            self.context.notify(Notice::Restored(report));
        }
        Ok(ended.is_some())
    }

    /// Takes over an operation if it is interrupted, and waits until that has ended, and its restore too. Returns whether
    /// it was taken over here, or its restore has ended.
    async fn end(&self, id: &OperationId, involvement: Involvement) -> Result<bool, SessionError> {
        let handle = self.resume(id, involvement).await?;
        match handle.as_ref().filter(|handle| handle.id() == id) {
            Some(handle) if involvement == Involvement::Found => self.await_and_report(handle).await?,
            Some(handle) => drop(self.await_end(handle).await?),
            None => {}
        }
        let is_restored = self.finish_restore(&apply_of(id), involvement).await?;
        Ok(handle.is_some() || is_restored)
    }

    /// Ends each operation in turn, and returns whether any has ended. One that must be left interrupted is reported, and
    /// skipped from then on.
    async fn end_each(
        &self,
        operations: Vec<InterruptedOperation>,
        involvement: Involvement,
    ) -> Result<bool, SessionError> {
        let mut has_ended = false;
        for InterruptedOperation { record, is_inert, .. } in operations {
            // A forced cancel may have come since the operation was left alone.
            if !is_inert && self.memory.lock().left.contains(&record.id) {
                continue;
            }
            match self.end(&record.id, involvement).await {
                Ok(is_over) => has_ended |= is_over,
                Err(reason) if reason.is_operation_left() => {
                    self.context.notify(Notice::LeftInterrupted(&reason));
                    self.memory.lock().left.insert(record.id);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(has_ended)
    }

    /// Like [`catch_up`](Self::catch_up), for a console, where a person can cancel an operation but has asked nothing about
    /// the others. The console may have other variables than the command that started it.
    pub(super) async fn resume_canceled(&self) -> Result<(), SessionError> {
        let mut operations = self.control.instance.interrupted().await?;
        operations.retain(|operation| operation.is_inert || operation.is_canceled);
        self.end_each(operations, Involvement::Canceled).await.map(drop)
    }

    /// Ends those of the `canceled` operations that are interrupted, and returns them. A cancel does not stop a restore.
    ///
    /// # Errors
    /// One of them is left alone. The others are ended all the same.
    pub(super) async fn settle(&self, canceled: &[OperationId]) -> Result<Vec<OperationId>, SessionError> {
        let mut settled = Vec::new();
        let mut first_left = None;
        for id in canceled {
            match self.end(id, Involvement::Canceled).await {
                Ok(true) => settled.push(id.clone()),
                Ok(false) => {}
                Err(reason) if reason.is_operation_left() && first_left.is_none() => {
                    first_left = Some(reason);
                }
                Err(reason) if reason.is_operation_left() => {
                    self.context.notify(Notice::LeftInterrupted(&reason));
                }
                Err(error) => return Err(error),
            }
        }
        first_left.map_or(Ok(settled), Err)
    }

    /// Takes over an operation, if it is interrupted. For a failed apply, it starts the restore.
    pub(super) async fn resume(
        &self,
        id: &OperationId,
        involvement: Involvement,
    ) -> Result<Option<OperationHandle>, SessionError> {
        let interrupted = self.control.instance.interrupted().await?;
        match interrupted.iter().find(|operation| operation.record.id == *id) {
            Some(operation) => self.take_over(operation, involvement).await,
            None => Ok(None),
        }
    }

    /// Watches an operation, and resumes it whenever its process dies. Returns only if it cannot end, with the reason.
    pub(super) async fn attend(&self, id: &OperationId, involvement: Involvement) -> SessionError {
        loop {
            if self.control.operations.running().contains(id) {
                // This process runs it. The wait ends only if it is abandoned because the store is unreachable.
                self.control.operations.given_up(id).await;
                return SessionError::GivenUp { operation: id.to_string() };
            }
            match self.resume(id, involvement).await {
                Ok(Some(handle)) if handle.id() == id => continue,
                Ok(_) => {}
                Err(reason) if reason.is_operation_left() => return reason,
                // The follower's own requests decide how long a failing store is waited for.
                Err(error) => tracing::debug!(%error, "cannot look for interrupted operations"),
            }
            tokio::time::sleep(FOLLOW_INTERVAL).await;
        }
    }

    /// Whether this command has taken over an operation of this kind on the stack or formation with this name or id.
    pub(super) fn has_taken_over(&self, kind: OperationKind, name: &str) -> bool {
        self.memory.lock().taken.iter().filter(|record| record.kind == kind).any(|record| {
            record.names.iter().any(|own| **own == *name)
                || record.stacks.iter().any(|id| id.as_str() == name)
        })
    }

    /// Whether this process does nothing but wait for the calls of a killed one. The next command can do that as well.
    pub(super) fn only_awaits_killed_calls(&self) -> bool {
        let taken_at = self.memory.lock().taken_at;
        let is_killed_call = |step: &Waiting| {
            step.since <= taken_at && matches!(step.on, WaitsFor::Resolution(_) | WaitsFor::Provider(_))
        };
        let operations = &self.control.operations;
        let waits: Vec<Waiting> = operations.running().iter().flat_map(|id| operations.waiting(id)).collect();
        !waits.is_empty() && waits.iter().all(is_killed_call)
    }

    /// Resumes an operation, or starts the restore of one that has ended. Returns `None` if another process was first.
    async fn take_over(
        &self,
        operation: &InterruptedOperation,
        involvement: Involvement,
    ) -> Result<Option<OperationHandle>, SessionError> {
        let record = &operation.record;
        if involvement != Involvement::Started && !self.is_own(operation) {
            return Err(SessionError::ForeignOperation {
                operation: record.id.to_string(),
                project: operation.project.clone().unwrap_or_default(),
                environment: operation.environment.clone(),
            });
        }
        // Watching must not end an operation that a server or a repeated command would finish.
        let may_go_on = operation.is_served && !operation.is_canceled || operation.saved_as.is_some();
        if involvement == Involvement::Watches && may_go_on && !operation.is_inert {
            return Err(SessionError::Interrupted { operation: record.id.to_string() });
        }
        // An operation that has ended is listed as interrupted because its restore has not started.
        if record.status.is_final() {
            let Some(deletes) = self.consent_to_restore(&record.id, involvement).await? else {
                self.control.instance.give_up_restore(&record.id).await?;
                return Ok(None);
            };
            self.context.notify(Notice::Restoring(record.id.as_str()));
            let started = self.control.instance.restore(&record.id, deletes).await;
            return started.map_err(|error| {
                let reason = error.diagnostics.first().map_or(&error.message, |first| &first.message).clone();
                SessionError::PostponedRestore { apply: record.id.to_string(), reason }
            });
        }
        let resumption = self.resumption(&record.id, involvement).await?;
        self.memory.lock().taken_at = SystemClock.now();
        let Some(handle) = self.control.instance.resume(&record.id, resumption).await? else {
            return Ok(None);
        };
        self.context.notify(match involvement {
            Involvement::Canceled => Notice::Settling(record.id.as_str()),
            _ => Notice::Recovering(record.id.as_str()),
        });
        self.memory.lock().taken.push(record.clone());
        Ok(Some(handle))
    }

    /// Whether the operation is of this command's project and environment. A cancel needs that too: it repeats the creates
    /// that were in flight, and its rollback deletes.
    fn is_own(&self, operation: &InterruptedOperation) -> bool {
        let project = self.context.project().ok().flatten().map(Project::id);
        operation.may_be_resumed_in(project, self.context.environment())
    }

    /// Decides how much of an operation is carried out. Unless this command started it, the user is shown the deletes of
    /// its rollback, if one is due, and asked to confirm them.
    async fn resumption(
        &self,
        id: &OperationId,
        involvement: Involvement,
    ) -> Result<Resumption, SessionError> {
        if involvement == Involvement::Started {
            return Ok(Resumption::Whole);
        }
        if restored_apply(id).is_some() {
            let is_confirmed =
                self.consent_to_restore(id, involvement).await? == Some(RestoreDeletes::Confirmed);
            return Ok(if is_confirmed { Resumption::Whole } else { Resumption::SETTLE });
        }
        let rollback = self.control.instance.pending_rollback(id).await?;
        if !rollback.deletes.is_empty() {
            self.context
                .notify(Notice::PendingRollback { operation: id.as_str(), deletes: &rollback.deletes });
            match self.context.observer.decide_rollback() {
                RollbackChoice::Delete => {}
                RollbackChoice::Keep => return Ok(Resumption::SETTLE),
                RollbackChoice::Postpone => {
                    return Err(SessionError::UnconfirmedRollback { operation: id.to_string() });
                }
            }
        }
        Ok(Resumption::Settle { confirmed_undos: rollback.steps })
    }

    /// Shows a restore, given as its own operation or as its apply, and asks whether to make it. `None` gives it up.
    async fn consent_to_restore(
        &self,
        id: &OperationId,
        involvement: Involvement,
    ) -> Result<Option<RestoreDeletes>, SessionError> {
        if involvement == Involvement::Started {
            return Ok(Some(RestoreDeletes::Confirmed));
        }
        let apply = apply_of(id);
        // The restore itself reports a record that cannot be read, and the reason that it has nothing to do.
        let pending = self.control.instance.pending_restore(id).await.unwrap_or_default();
        if !pending.is_due {
            return Ok(Some(RestoreDeletes::Withheld));
        }
        let observer = &self.context.observer;
        if pending.deletes.is_empty() && (involvement == Involvement::Canceled || observer.confirms_restore())
        {
            return Ok(Some(RestoreDeletes::Confirmed));
        }
        self.context.notify(Notice::PendingRestore { apply: apply.as_str(), deletes: &pending.deletes });
        // The repeated apply must be able to return to the state before the first. If that was only interrupted, its new
        // objects may be in use by now.
        if observer.confirms_restore() {
            let has_failed = self.control.instance.has_failed_step(&apply).await?;
            return Ok(Some(if has_failed { RestoreDeletes::Confirmed } else { RestoreDeletes::Withheld }));
        }
        match observer.decide_rollback() {
            RollbackChoice::Delete => Ok(Some(RestoreDeletes::Confirmed)),
            RollbackChoice::Keep => Ok(None),
            RollbackChoice::Postpone => Err(SessionError::UnconfirmedRestore { apply: apply.to_string() }),
        }
    }

    /// Waits until a resumed operation ends, and tells the observer whether it failed.
    async fn await_and_report(&self, handle: &OperationHandle) -> Result<(), SessionError> {
        if let Finished::Done { status, failure: Some(failure) } = self.await_end(handle).await?
            && status != OperationStatus::Succeeded
        {
            self.context.notify(Notice::RecoveredAsFailed {
                operation: handle.id().as_str(),
                reason: &failure.message,
            });
        } else {
            self.context.notify(Notice::Recovered(handle.id().as_str()));
        }
        Ok(())
    }

    /// Waits until an operation ends, and meanwhile reports its steps that have to wait for long.
    async fn await_end(&self, handle: &OperationHandle) -> Result<Finished, SessionError> {
        let mut reporter = WaitReporter::default();
        let finished = loop {
            if let Ok(finished) = tokio::time::timeout(WAIT_REPORT_INTERVAL, handle.finished()).await {
                break finished;
            }
            for line in reporter.new_lines(handle.id().as_str(), &handle.waiting(), SystemClock.now()) {
                self.context.notify(Notice::Waiting(&line));
            }
        };
        match finished {
            Finished::Done { .. } => {}
            // Another process has taken the operation over.
            Finished::Lost => self.control.operations.wait(handle.id()).await?,
            Finished::Left => return Err(SessionError::GivenUp { operation: handle.id().to_string() }),
        }
        Ok(finished)
    }
}

/// The apply of a restore, or else the operation itself.
fn apply_of(id: &OperationId) -> OperationId {
    restored_apply(id).unwrap_or_else(|| id.clone())
}
