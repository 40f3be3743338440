//! The use of a provider's process by one run of a module, beside other runs and plain resources.
//!
//! **Architecture invariant:** a run that is stopped or killed interrupts no other change. Its process gets no new work, and
//! is stopped or killed once the others have ended.

use super::run_limits::Permits;
use super::writers::{WriteLock, WriteTurn};
use super::{ChangeRegistration, Process};
use crate::wire::Method;
use formwork_model::OperationId;
use parking_lot::Mutex;
use prost::bytes::Bytes;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};

/// How long a stopped provider may take to answer. As in Terraform, that is in effect for as long as the run's program waits.
const STOP_GRACE: Duration = Duration::from_hours(48);
/// How long the change of a run that has died keeps its turn.
const ORPHAN_GRACE: Duration = Duration::from_secs(120);
/// The error of a change that a stopped run did not send, which therefore had no effect.
pub(crate) const UNSENT: &str = "canceled before it was sent";

/// A run's hold on a configured process.
pub(crate) struct Usage {
    process: Arc<Process>,
    write_lock: Option<WriteLock>,
    /// The permits for calls, which it shares with other runs.
    permits: Arc<Permits>,
    /// Keeps the cancel of another change from stopping the process.
    registration: Mutex<Option<ChangeRegistration>>,
    /// Once set, no further change is sent.
    is_closed: watch::Sender<bool>,
    /// The number of changes that were sent, and have no answer.
    unanswered: AtomicUsize,
    stopping: Mutex<JoinSet<()>>,
}

impl Usage {
    pub(crate) fn new(
        process: Arc<Process>,
        operation: Option<&OperationId>,
        write_lock: Option<WriteLock>,
        parallelism: Option<u64>,
    ) -> Self {
        Self {
            registration: Mutex::new(process.register_change(operation)),
            permits: process.run_limits.permits(operation, parallelism),
            process,
            write_lock,
            is_closed: watch::Sender::new(false),
            unanswered: AtomicUsize::new(0),
            stopping: Mutex::default(),
        }
    }

    /// Passes a call on. A change first waits until no other process writes with the same configuration.
    pub(crate) async fn forward(&self, request: Request<Body>) -> Result<Response<Body>, Status> {
        if request.uri().path() != Method::Apply.path(self.process.protocol()) {
            let _permit = self.permits.acquire_to_read().await;
            return send(&self.process, request).await;
        }
        let mut is_closed = self.is_closed.subscribe();
        let closed = async {
            let _ = is_closed.wait_for(|is_closed| *is_closed).await;
        };
        let admitted = async {
            let turn = self.process.write_turns.take(self.write_lock.as_ref()).await;
            let permit = self.permits.acquire().await;
            turn.map(|turn| (turn, permit))
        };
        let turn = tokio::select! {
            biased;
            () = closed => Err(UNSENT.to_owned()),
            turn = admitted => turn.map_err(|failure| failure.to_string()),
        };
        let (turn, _permit) = match turn {
            Ok(admission) => admission,
            Err(reason) => return Ok(Status::aborted(reason).into_http()),
        };
        let (answered, answer) = oneshot::channel();
        if let Some(turn) = turn {
            tokio::spawn(hold_turn(turn, answer, Arc::clone(&self.process)));
        }
        self.unanswered.fetch_add(1, Ordering::SeqCst);
        let response = send(&self.process, request).await?;
        self.unanswered.fetch_sub(1, Ordering::SeqCst);
        let _ = answered.send(());
        Ok(response)
    }

    /// Makes a call that changes nothing. The process is retired if it does not answer.
    pub(crate) async fn exchange(&self, path: &str, message: Bytes) -> Result<Bytes, Status> {
        let _permit = self.permits.acquire_to_read().await;
        self.process.connection().exchange(path, message).await.inspect_err(|_| self.process.retire())
    }

    /// Has the run's calls interrupted, without waiting for that.
    pub(crate) fn stop(&self) {
        if self.close() {
            let process = Arc::clone(&self.process);
            self.stopping.lock().spawn(async move { process.stop_when_all_canceled(STOP_GRACE).await });
        }
    }

    /// Ends the use, and waits until no change of the run can go on.
    pub(crate) async fn end(&self) {
        self.close();
        self.stopping.lock().abort_all();
        if self.has_unanswered_change() {
            self.process.kill_when_all_canceled().await;
        }
    }

    /// Refuses further changes. Returns whether it was open until now.
    fn close(&self) -> bool {
        *self.registration.lock() = None;
        !self.is_closed.send_replace(true)
    }

    fn has_unanswered_change(&self) -> bool {
        self.unanswered.load(Ordering::SeqCst) > 0 && !self.process.has_exited()
    }
}

/// A run whose plugin was killed does not [end](Usage::end) its use.
impl Drop for Usage {
    fn drop(&mut self) {
        if self.has_unanswered_change()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            let process = Arc::clone(&self.process);
            runtime.spawn(async move { process.kill_when_all_canceled().await });
        }
    }
}

/// Holds a change's turn until its answer. If the run dies first, the provider may still be writing, so the turn lasts until
/// the process exits. That wait has a limit, since the runs that keep the process alive may be waiting for another writer.
async fn hold_turn(turn: WriteTurn, answer: oneshot::Receiver<()>, process: Arc<Process>) {
    if answer.await.is_err() {
        process.wait_for_exit(ORPHAN_GRACE).await;
    }
    drop(turn);
}

/// Passes a call on as it is. The program takes `UNAVAILABLE` for the death of a provider, and does not repeat the call.
pub(crate) async fn send(process: &Process, request: Request<Body>) -> Result<Response<Body>, Status> {
    process.connection().forward(request).await.map_err(|error| {
        process.retire();
        Status::unavailable(error.to_string())
    })
}
