//! Turns Ctrl-C, SIGTERM and SIGHUP into a cancel of the operations that this process runs (INV-35).
//!
//! A task of its own listens, so that a command which is blocked on its output cancels all the same.

use crate::exit::Exit;
use crate::interrupt::{StopRequest, StopSignal};
use formwork_api::Client;
use formwork_client::session::OwnWork;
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
    /// The operations of this process are canceled, and the command waits for their running steps.
    Canceling,
    /// The command exits without waiting: this is the second signal, or the process runs nothing.
    Now,
}

/// The listener of one session.
pub(super) struct Signals {
    pub(super) stopping: watch::Receiver<Stopping>,
    start: Arc<Notify>,
    task: JoinHandle<()>,
}

impl Signals {
    /// Starts listening when this process begins an operation, or at [`listen`](Self::listen). Until then, each signal ends
    /// the process.
    pub(super) fn new(client: Client, work: OwnWork) -> Self {
        let (sender, stopping) = watch::channel(Stopping::No);
        let start = Arc::new(Notify::new());
        let started = Arc::clone(&start);
        let task = tokio::spawn(async move {
            // An operation makes its first calls before the response that names it has arrived.
            tokio::select! {
                () = work.next_event() => {}
                () = started.notified() => {}
            }
            let mut request = StopRequest::listen();
            request.next().await;
            if work.is_busy() {
                // The follower must know of the signal before it sees the operation end.
                sender.send_replace(Stopping::Canceling);
                tokio::select! {
                    () = cancel_all(&client, &work) => {}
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
        Self { stopping, start, task }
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

/// Cancels each operation of this process, including those that start later. It skips the restore (the operation that
/// undoes an apply) of an apply that it has cancelled, which is part of that cancellation. It never returns.
async fn cancel_all(client: &Client, work: &OwnWork) {
    let mut canceled = BTreeSet::new();
    loop {
        for operation in work.operations() {
            // A request that fails, as it does while the store is busy, is repeated.
            if !canceled.contains(&operation)
                && restored_apply(&operation).is_none_or(|apply| !canceled.contains(&apply))
                && client.cancel_operation(operation.as_str(), false).await.is_ok()
            {
                canceled.insert(operation);
            }
        }
        tokio::time::sleep(CANCEL_INTERVAL).await;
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
