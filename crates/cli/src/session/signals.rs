//! Turns Ctrl-C, SIGTERM and SIGHUP into a cancel of the operations that this process runs (INV-35). The first two also
//! cancel the operation that it has started on a server.
//!
//! A task of its own listens, so that a command which is blocked on its output cancels all the same.

use crate::exit::Exit;
use crate::interrupt::{StopRequest, StopSignal};
use formwork_api::Client;
use formwork_client::session::OwnWork;
use formwork_core_model::OperationId;
use formwork_core_model::restore::restored_apply;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;

/// A SIGTERM this soon after the first signal is a copy of it: `timeout` signals its child, and then its whole group.
const DUPLICATE_SIGNAL_WINDOW: Duration = Duration::from_millis(200);
/// How often a command that is stopping looks for operations that are not canceled yet.
const CANCEL_INTERVAL: Duration = Duration::from_millis(250);
/// How long a command gets to print its last message and end by itself, before the process exits.
const EXIT_GRACE_PERIOD: Duration = Duration::from_secs(2);

/// How far the user has asked the command to stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stopping {
    /// No signal has come.
    No,
    /// The operations of the command are canceled, and it waits for their running steps.
    Canceling,
    /// The command exits without waiting: this is the second signal, or it has nothing to cancel.
    Now,
}

/// The listener of one session.
pub(super) struct Signals {
    pub(super) stopping: watch::Receiver<Stopping>,
    start: Arc<Notify>,
    own_operation: watch::Sender<Option<OperationId>>,
    task: JoinHandle<()>,
}

impl Signals {
    /// Starts listening when this process begins an operation, or at [`listen`](Self::listen). Until then, each signal ends
    /// the process.
    pub(super) fn new(client: Client, work: OwnWork) -> Self {
        let (sender, stopping) = watch::channel(Stopping::No);
        let start = Arc::new(Notify::new());
        let started = Arc::clone(&start);
        let (own_operation, own) = watch::channel(None);
        let task = tokio::spawn(async move {
            // An operation makes its first calls before the response that names it has arrived.
            tokio::select! {
                () = work.next_event() => {}
                () = started.notified() => {}
            }
            let mut request = StopRequest::listen();
            // A closed terminal is no request to stop a server's work.
            let is_request = request.next().await != StopSignal::Hangup;
            // A cancel would make the rollback of an operation due that this command only settles.
            let has_work = work.is_busy() && !work.only_awaits_killed_calls();
            if has_work || is_request && own.borrow().is_some() {
                // The follower must know of the signal before it sees the operation end.
                sender.send_replace(Stopping::Canceling);
                tokio::select! {
                    () = cancel_all(&client, &work, &own) => {}
                    () = second_signal(&mut request) => {}
                }
            }
            // One receiver is the session's own. Any other belongs to code that ends the command in an orderly way.
            let is_awaited = sender.receiver_count() > 1;
            sender.send_replace(Stopping::Now);
            if is_awaited {
                tokio::time::sleep(EXIT_GRACE_PERIOD).await;
            }
            std::process::exit(Exit::Interrupted.number(false).into());
        });
        Self { stopping, start, own_operation, task }
    }

    /// Names the operation that the command has started, and listens from then on.
    pub(super) fn set_started(&self, operation: Option<OperationId>) {
        if operation.is_some() {
            self.listen();
        }
        self.own_operation.send_replace(operation);
    }

    /// Starts listening, if it has not yet.
    pub(super) fn listen(&self) {
        self.start.notify_one();
    }

    /// Ends the task, which would otherwise keep the store open.
    pub(super) async fn close(self) {
        self.task.abort();
        // The error only says that it was aborted.
        let _ = self.task.await;
    }
}

/// Cancels each operation of the command, including those that start later. It skips the restore (the operation that
/// undoes an apply) of an apply that it has cancelled, which is part of that cancellation. It returns only once nothing
/// is left but the wait for a killed process's calls.
async fn cancel_all(client: &Client, work: &OwnWork, own: &watch::Receiver<Option<OperationId>>) {
    let mut canceled = BTreeSet::new();
    loop {
        let started = own.borrow().clone();
        for operation in work.operations().into_iter().chain(started) {
            // A request that fails, as it does while the store is busy, is repeated.
            if !canceled.contains(&operation)
                && restored_apply(&operation).is_none_or(|apply| !canceled.contains(&apply))
                && client.cancel_operation(operation.as_str(), false).await.is_ok()
            {
                canceled.insert(operation);
            }
        }
        tokio::time::sleep(CANCEL_INTERVAL).await;
        if work.only_awaits_killed_calls() && work.operations().iter().all(|id| canceled.contains(id)) {
            return;
        }
    }
}

/// Waits for a signal that repeats the request to stop. A hangup never counts, since a closing terminal sends several.
async fn second_signal(request: &mut StopRequest) {
    let first = Instant::now();
    loop {
        match request.next().await {
            StopSignal::Interrupt => return,
            StopSignal::Terminate if first.elapsed() > DUPLICATE_SIGNAL_WINDOW => return,
            StopSignal::Terminate | StopSignal::Hangup => {}
        }
    }
}
