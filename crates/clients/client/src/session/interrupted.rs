//! Decides which interrupted operations a command without a server resumes, and how far (INV-35).
//!
//! A resumed operation runs with this command's variables, and so with its credentials. The command therefore leaves
//! the operations of other projects and environments alone. It starts no delete of its own project's either, since the
//! user may have stopped that operation on purpose.
//!
//! A *rollback* undoes the steps of a failed operation. A *restore* is a separate operation that returns the stacks of
//! a failed apply to their earlier state. An inert operation can be ended without changing any object, because it
//! comes from a backup or was canceled by force.

use super::recovery::WaitReporter;
use crate::context::{Context, Notice, RollbackChoice};
use crate::error::SessionError;
use crate::project_file::Project;
use formwork_control::{Control, InterruptedOperation, PendingRollback, RestoreDeletes, RestoreStatus};
use formwork_core_model::restore::{restore_id, restored_apply};
use formwork_core_model::{OperationId, OperationKind, OperationStatus};
use formwork_engine::{Clock as _, Finished, OperationHandle, Resumption, SystemClock};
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
    /// The command started it, so its plan is the one that the user has confirmed.
    Started,
    /// The command has canceled it.
    Canceled,
    /// The command has found it, or only watches it.
    Found,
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
    /// The names and ids of the stacks and formations whose destroy was resumed.
    destroyed: BTreeSet<String>,
}

impl Resumer {
    pub(super) fn new(context: Context, control: Arc<Control>) -> Self {
        Self { context, control, memory: Mutex::default() }
    }

    /// Resumes the operations that are this command's to resume, and reports each other one once. With `wait`, it waits
    /// until they end.
    pub(super) async fn resume_all(&self, wait: bool) -> Result<(), SessionError> {
        self.resume_each(self.control.instance.interrupted().await?, wait).await
    }

    /// Waits for the restore of an apply that has ended, if it has one. If no process runs the restore, this one starts
    /// or resumes it first.
    async fn finish_restore(
        &self,
        apply: &OperationId,
        involvement: Involvement,
    ) -> Result<(), SessionError> {
        if self.control.instance.restore_report(apply).await?.is_none() {
            return Ok(());
        }
        self.resume(apply, involvement).await?;
        let restore = restore_id(apply);
        self.resume(&restore, involvement).await?;
        if let Some(handle) = self.control.instance.handle(&restore) {
            self.await_end(&handle).await?;
        }
        let report = self.control.instance.restore_report(apply).await?;
        if let Some(report) =
            report.filter(|report| !matches!(report.status, RestoreStatus::Pending | RestoreStatus::Running))
        {
            self.context.notify(Notice::Restored(&report));
        }
        Ok(())
    }

    /// Resumes an operation that the command has found. With `wait`, it waits until that has ended, and its restore too.
    async fn resume_found(&self, operation: &InterruptedOperation, wait: bool) -> Result<(), SessionError> {
        let handle = self.take_over(operation, Involvement::Found).await?;
        if !wait {
            return Ok(());
        }
        let id = &operation.record.id;
        if let Some(handle) = handle.filter(|handle| handle.id() == id) {
            self.await_and_report(&handle).await?;
        }
        self.finish_restore(&restored_apply(id).unwrap_or_else(|| id.clone()), Involvement::Found).await
    }

    /// Resumes each operation in turn. One that must be left interrupted is reported, and skipped from then on.
    async fn resume_each(
        &self,
        operations: Vec<InterruptedOperation>,
        wait: bool,
    ) -> Result<(), SessionError> {
        for operation in operations {
            // A forced cancel may have come since the operation was left alone.
            if !operation.is_inert && self.memory.lock().left.contains(&operation.record.id) {
                continue;
            }
            match self.resume_found(&operation, wait).await {
                Ok(()) => {}
                Err(reason) if reason.is_operation_left() => {
                    self.context.notify(Notice::LeftInterrupted(&reason));
                    self.memory.lock().left.insert(operation.record.id);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Like [`resume_all`](Self::resume_all), for a console, where a person can cancel an operation but has asked for no
    /// other to go on. The console may have other variables than the command that started it.
    pub(super) async fn resume_canceled(&self) -> Result<(), SessionError> {
        let mut operations = self.control.instance.interrupted().await?;
        operations.retain(|operation| operation.is_inert || operation.is_canceled);
        self.resume_each(operations, false).await
    }

    /// Takes over those of the `canceled` operations that are interrupted, and returns them. Each finds its stored
    /// request before it makes a call. With `wait`, it waits until they end.
    ///
    /// # Errors
    /// One of them is left alone. The others are ended all the same.
    pub(super) async fn settle(
        &self,
        canceled: &[OperationId],
        wait: bool,
    ) -> Result<Vec<OperationId>, SessionError> {
        let mut settled = Vec::new();
        let mut first_left = None;
        for id in canceled {
            match self.settle_one(id, wait).await {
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

    /// Takes over one canceled operation so that it ends, and then runs its restore, which a cancel does not stop.
    /// Returns whether the operation was taken over here, or has a restore.
    async fn settle_one(&self, id: &OperationId, wait: bool) -> Result<bool, SessionError> {
        let handle = self.resume(id, Involvement::Canceled).await?;
        let apply = restored_apply(id).unwrap_or_else(|| id.clone());
        let has_stopped = handle.is_some() || self.control.instance.restore_report(&apply).await?.is_some();
        if wait || self.control.instance.owes_restore(&apply).await? {
            if let Some(handle) = &handle {
                self.await_end(handle).await?;
            }
            self.finish_restore(&apply, Involvement::Canceled).await?;
        }
        Ok(has_stopped)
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

    /// Whether this command has resumed a destroy of the stack or formation with this name or id.
    pub(super) fn has_resumed_destroy(&self, name: &str) -> bool {
        self.memory.lock().destroyed.contains(name)
    }

    /// Resumes an operation, or starts the restore of one that has ended. Returns `None` if another process was first.
    async fn take_over(
        &self,
        operation: &InterruptedOperation,
        involvement: Involvement,
    ) -> Result<Option<OperationHandle>, SessionError> {
        let record = &operation.record;
        if !self.may_take_over(operation, involvement) {
            return Err(SessionError::ForeignOperation {
                operation: record.id.to_string(),
                project: operation.project.clone().unwrap_or_default(),
                environment: operation.environment.clone(),
            });
        }
        // An operation that has ended is listed as interrupted because its restore has not started.
        if record.status.is_final() {
            let deletes = self.restore_deletes(&record.id, involvement).await?;
            self.context.notify(Notice::Restoring(record.id.as_str()));
            let started = self.control.instance.restore(&record.id, deletes).await;
            return started.map_err(|error| SessionError::PostponedRestore {
                apply: record.id.to_string(),
                reason: error
                    .diagnostics
                    .first()
                    .map_or_else(|| error.message.clone(), |first| first.message.clone()),
            });
        }
        let resumption = self.resumption(&record.id, involvement).await?;
        let Some(handle) = self.control.instance.resume(&record.id, resumption).await? else {
            return Ok(None);
        };
        self.context.notify(match involvement {
            Involvement::Canceled => Notice::Settling(record.id.as_str()),
            Involvement::Started | Involvement::Found => Notice::Recovering(record.id.as_str()),
        });
        // Remembered for `has_resumed_destroy`.
        if record.kind == OperationKind::Delete {
            let names = record.names.iter().map(ToString::to_string);
            self.memory.lock().destroyed.extend(names.chain(record.stacks.iter().map(ToString::to_string)));
        }
        Ok(Some(handle))
    }

    /// Whether the operation is this command's own, or of its project and environment. A cancel is no exception: it
    /// repeats the creates that were in flight, and its rollback deletes.
    fn may_take_over(&self, operation: &InterruptedOperation, involvement: Involvement) -> bool {
        let project = self.context.project().ok().flatten().map(Project::id);
        involvement == Involvement::Started
            || operation.may_be_resumed_in(project, self.context.environment())
    }

    /// Decides which deletes a resumed operation may make. Unless this command started the operation, the user is shown
    /// the deletes of its rollback, if one is due, and asked to confirm them.
    async fn resumption(
        &self,
        id: &OperationId,
        involvement: Involvement,
    ) -> Result<Resumption, SessionError> {
        if involvement == Involvement::Started {
            return Ok(Resumption::Whole);
        }
        if restored_apply(id).is_some() {
            return Ok(match self.restore_deletes(id, involvement).await? {
                RestoreDeletes::Confirmed => Resumption::Whole,
                RestoreDeletes::Withheld => Resumption::WithoutDeletes { confirmed_undos: BTreeSet::new() },
            });
        }
        let rollback = self.control.instance.pending_rollback(id).await?;
        if rollback.deletes.is_empty() {
            return Ok(Resumption::WithoutDeletes { confirmed_undos: rollback.steps });
        }
        self.context.notify(Notice::PendingRollback { operation: id.as_str(), deletes: &rollback.deletes });
        match self.context.observer.decide_rollback() {
            RollbackChoice::Delete => Ok(Resumption::WithoutDeletes { confirmed_undos: rollback.steps }),
            RollbackChoice::Keep => Ok(Resumption::WithoutDeletes { confirmed_undos: BTreeSet::new() }),
            RollbackChoice::Postpone => Err(SessionError::UnconfirmedRollback { operation: id.to_string() }),
        }
    }

    /// Shows the deletes of a restore, given as its own operation or as its apply, and asks whether to make them.
    async fn restore_deletes(
        &self,
        id: &OperationId,
        involvement: Involvement,
    ) -> Result<RestoreDeletes, SessionError> {
        if involvement == Involvement::Started {
            return Ok(RestoreDeletes::Confirmed);
        }
        // The restore itself reports a record that cannot be read.
        let Ok(PendingRollback { deletes, .. }) = self.control.instance.pending_restore(id).await else {
            return Ok(RestoreDeletes::Withheld);
        };
        if deletes.is_empty() {
            return Ok(RestoreDeletes::Confirmed);
        }
        let apply = restored_apply(id).unwrap_or_else(|| id.clone());
        self.context.notify(Notice::PendingRestore { apply: apply.as_str(), deletes: &deletes });
        // An apply that was only interrupted may have been healthy, so asking for a restore does not confirm its deletes.
        let observer = &self.context.observer;
        let has_failed = self.control.instance.has_failed_step(&apply).await?;
        let choice = if has_failed { observer.decide_restore() } else { observer.decide_rollback() };
        match choice {
            RollbackChoice::Delete => Ok(RestoreDeletes::Confirmed),
            RollbackChoice::Keep => Ok(RestoreDeletes::Withheld),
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
