//! Runs each create, update or delete in a task of its own, so that it outlives the call and even the host.
//!
//! A repeated call finds the change's receipt, and so does not send the change again.

use super::Bridge;
use super::change::{Change, claim_leftover, failed};
use super::existing::step_of;
use super::new_parents::NewParents;
use crate::calls::{Applied, Planned, ProviderSession};
use crate::failure::Failure;
use crate::object::Object;
use crate::provider::ChangeRegistration;
use crate::provider::caller::Caller;
use crate::receipts::{ChangeOutcome, ChangeStart, Receipt, ReceiptState, Receipts};
use crate::wire::Method;
use formwork_model::{ClientToken, Json, OperationErrorCode as Code, OperationId, Secret, TypeName};
use formwork_plugin::{CallContext, Operation, OperationStatus, ProgressResult, StatusRequest};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{OwnedMutexGuard, watch};
use tokio::time::{Instant, sleep, sleep_until, timeout_at};
use tracing::Instrument as _;

/// How long a call waits for a change that has started before it answers `IN_PROGRESS`.
const FIRST_WAIT: Duration = Duration::from_secs(2);
/// How long a status call waits for the outcome.
const STATUS_WAIT: Duration = Duration::from_secs(10);
/// How often the receipt of another process is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long a stopped provider may take to answer before it is killed.
const STOP_GRACE: Duration = Duration::from_secs(30);

/// The changes that run in this process.
#[derive(Default)]
pub(super) struct Jobs {
    running: Mutex<HashMap<ClientToken, JobHandle>>,
    /// Once set, no further change is sent to a provider.
    closing: watch::Sender<bool>,
    /// A lock for each name that is being created.
    name_locks: Mutex<HashMap<String, Weak<tokio::sync::Mutex<()>>>>,
    pub(super) new_parents: NewParents,
}

#[derive(Clone)]
struct JobHandle {
    progress: watch::Receiver<Progress>,
    canceled: watch::Sender<bool>,
}

#[derive(Clone)]
enum Progress {
    Waiting,
    Started,
    Over(Box<ChangeOutcome>),
}

/// One change, as its task sees it.
pub(super) struct Job {
    pub(super) token: ClientToken,
    /// The step that asked for it.
    pub(super) step: Option<String>,
    pub(super) operation: Option<OperationId>,
    target_config: Secret<Json>,
    bridge: Bridge,
    receipts: Arc<Receipts>,
    receipt: Arc<Receipt>,
    /// Only a create's receipt is flushed to disk. An update or delete whose receipt is lost can be sent again.
    is_durable: bool,
    progress: watch::Sender<Progress>,
    canceled: watch::Sender<bool>,
}

impl Jobs {
    /// Waits until no other create with this [name](super::existing::Lookup::name) runs.
    pub(super) async fn lock_name(&self, name: &str) -> OwnedMutexGuard<()> {
        let turn = {
            let mut name_locks = self.name_locks.lock();
            name_locks.retain(|_, turn| turn.strong_count() > 0);
            let slot = name_locks.entry(name.to_owned()).or_default();
            let turn = slot.upgrade().unwrap_or_default();
            *slot = Arc::downgrade(&turn);
            turn
        };
        turn.lock_owned().await
    }

    /// Signals a cancel to the change with this token, if it runs in this process.
    pub(super) fn cancel(&self, token: ClientToken) {
        if let Some(handle) = self.running.lock().get(&token) {
            handle.canceled.send_replace(true);
        }
    }

    /// Lets the changes that have started end, and drops the others.
    pub(super) async fn finish(&self) {
        self.closing.send_replace(true);
        let running: Vec<JobHandle> = self.running.lock().values().cloned().collect();
        for mut handle in running {
            let _ = handle.progress.wait_for(|progress| matches!(progress, Progress::Over(_))).await;
        }
    }
}

impl Job {
    /// Records the start, then applies. The outer error means that nothing was sent, the inner that the outcome is unknown.
    pub(super) async fn apply(
        &self,
        session: &mut ProviderSession,
        prior: &Object,
        planned: &Planned,
        start: ChangeStart,
    ) -> Result<Result<Applied, Failure>, Failure> {
        // While this registration is held, the cancel of another change does not stop the provider.
        let registration = self.register_with_process(session).await?;
        let process = Arc::clone(&session.process);
        let mut canceled = self.canceled.subscribe();
        let mut closing = self.bridge.0.jobs.closing.subscribe();
        let target = self.bridge.target(&self.target_config)?;
        let address = &self.bridge.settings().address;
        let write_lock =
            Caller::current().operation().and_then(|operation| target.write_lock(&operation, address));
        let permits = process.run_limits.of_resource(self.operation.as_ref());
        let turn = async {
            let permit = process.apply_permit().await;
            let turn = process.write_turns.take(write_lock.as_ref()).await;
            let beside_runs = Box::pin(permits.acquire(Method::Apply)).await;
            turn.map(|turn| (permit, turn, beside_runs))
        };
        let _turn = tokio::select! {
            biased;
            _ = canceled.wait_for(|canceled| *canceled) => return Err(Failure::rejected("canceled before it was sent")),
            _ = closing.wait_for(|closing| *closing) => return Err(Failure::rejected("Formwork stopped before it was sent")),
            turn = turn => turn?,
        };
        if process.has_exited() {
            return Err(Failure::Unavailable(
                "the provider crashed before this change was sent; apply again".to_owned(),
            ));
        }
        self.record_start(start).await.map_err(|error| unwritable(&self.receipts, &error))?;
        self.progress.send_replace(Progress::Started);
        let limit = self.bridge.0.options.limits.change();
        // A cancel or the time limit stops the provider. The call is still awaited, since it may return a state.
        let interrupt = async {
            let _ = tokio::time::timeout(limit, canceled.wait_for(|canceled| *canceled)).await;
            drop(registration);
            process.stop_when_all_canceled(STOP_GRACE).await;
            std::future::pending().await
        };
        tokio::select! {
            answer = session.apply(prior, planned) => Ok(answer),
            never = interrupt => never,
        }
    }

    /// Registers the change with a process, to which the session moves. If the session's own was retired since the plan,
    /// a cancel may have stopped it, so another is started.
    async fn register_with_process(
        &self,
        session: &mut ProviderSession,
    ) -> Result<ChangeRegistration, Failure> {
        let pool = &self.bridge.0.pool;
        let key = self.bridge.target(&self.target_config)?.key;
        let mut found = pool.register_change(key, &session.process, self.operation.as_ref());
        if found.is_none() {
            let other = self.bridge.session(Arc::clone(&session.kind), &self.target_config).await?;
            found = pool.register_change(key, &other.process, self.operation.as_ref());
        }
        let (process, registration) = found.ok_or_else(|| {
            Failure::Unavailable(
                "the provider was stopped before this change was sent; apply again".to_owned(),
            )
        })?;
        session.process = process;
        Ok(registration)
    }

    /// Writes the start of the change to its receipt. If that fails the receipt is cleared, since nothing will be sent.
    async fn record_start(&self, start: ChangeStart) -> io::Result<()> {
        let written = async {
            self.receipt.write_start(start)?;
            let receipt = Arc::clone(&self.receipt);
            let receipts = Arc::clone(&self.receipts);
            self.durably(move || receipt.flush().and_then(|()| receipts.flush_names())).await
        };
        written.await.inspect_err(|_| drop(self.receipt.clear()))
    }

    /// Runs `flush` on a blocking thread, if this job's receipt must reach the disk.
    async fn durably(&self, flush: impl FnOnce() -> io::Result<()> + Send + 'static) -> io::Result<()> {
        if self.is_durable { tokio::task::spawn_blocking(flush).await? } else { Ok(()) }
    }

    /// Applies the change, records its outcome in the receipt, and publishes it to the waiting calls.
    async fn run(self, change: Change) {
        let made = self.bridge.apply_change(&self, &change).await;
        let is_dropped = made.is_err() && *self.bridge.0.jobs.closing.borrow();
        // An `Err` means that nothing was sent, so the error code must be one that implies no change.
        let outcome = made
            .unwrap_or_else(|failure| failed(change.operation(), Code::InvalidRequest, failure.to_string()));
        // The receipt of a dropped change stays empty, so that the next bridge makes it.
        if !is_dropped {
            let receipt = Arc::clone(&self.receipt);
            let written = async {
                self.receipt.write_outcome(outcome.clone())?;
                self.durably(move || receipt.flush()).await
            };
            if let Err(error) = written.await {
                tracing::warn!("{}", unwritable(&self.receipts, &error));
            }
        }
        let Self { token, bridge, receipt, progress, .. } = self;
        bridge.0.jobs.running.lock().remove(&token);
        drop(receipt);
        progress.send_replace(Progress::Over(Box::new(outcome)));
    }
}

impl Bridge {
    /// Starts a change, or finds the one that has its token.
    pub(super) async fn submit(&self, context: &CallContext, change: Change) -> ChangeOutcome {
        let operation = change.operation();
        let token = context.token.unwrap_or_else(random_token);
        let soon = Instant::now() + FIRST_WAIT;
        let latest = Instant::now() + self.0.options.limits.call();
        let receipts = match self.receipts() {
            Ok(receipts) => receipts,
            Err(error) => {
                let message = format!("cannot create a directory for receipts: {error}");
                return failed(operation, Code::InvalidRequest, message);
            }
        };
        // Get an empty receipt for this token, or answer from the receipt that an earlier call left.
        let receipt = loop {
            match receipts.find(token, true) {
                Ok(ReceiptState::Unsent(receipt)) => break receipt,
                // A new apply has the token of an earlier one that failed without an object.
                Ok(ReceiptState::Over(outcome, Some(receipt)))
                    if context.attempt <= 1 && left_nothing(&outcome) =>
                {
                    match receipt.clear() {
                        Ok(()) => break receipt,
                        Err(_) => return *outcome,
                    }
                }
                Ok(ReceiptState::Over(outcome, _)) => return *outcome,
                Ok(ReceiptState::Abandoned(_))
                    if operation == Operation::Delete && Instant::now() < latest =>
                {
                    // The bridge that sent this delete has died. A delete is safe to send again.
                    receipts.remove(token);
                    sleep(POLL_INTERVAL).await;
                }
                Ok(ReceiptState::Abandoned(start)) => {
                    let (type_name, target_config) = change.type_and_target();
                    return self.recover(operation, token, &start, type_name, target_config).await;
                }
                Ok(ReceiptState::Running { has_started })
                    if Instant::now() >= if has_started { soon } else { latest } =>
                {
                    return in_progress(operation, token);
                }
                Ok(ReceiptState::Running { .. }) => sleep(POLL_INTERVAL).await,
                Err(error) => {
                    // An earlier attempt may have been sent.
                    let code = if context.attempt > 1 { Code::InternalFailure } else { Code::InvalidRequest };
                    return failed(operation, code, unwritable(&receipts, &error).to_string());
                }
            }
        };
        let mut progress = self.spawn(token, context, receipts, receipt, change);
        // A change that still waits for its turn gets no request id: after a crash it is then sent again, and not polled.
        let _ =
            timeout_at(latest, progress.wait_for(|progress| !matches!(progress, Progress::Waiting))).await;
        outcome_by(progress, soon).await.unwrap_or_else(|| in_progress(operation, token))
    }

    /// Starts the task of a change, and returns a receiver of its progress.
    fn spawn(
        &self,
        token: ClientToken,
        context: &CallContext,
        receipts: Arc<Receipts>,
        receipt: Receipt,
        change: Change,
    ) -> watch::Receiver<Progress> {
        let job = Job {
            token,
            step: step_of(context),
            operation: context.operation.clone(),
            target_config: change.type_and_target().1.clone(),
            bridge: self.clone(),
            receipts,
            receipt: Arc::new(receipt),
            is_durable: change.operation() == Operation::Create,
            progress: watch::Sender::new(Progress::Waiting),
            canceled: watch::Sender::new(false),
        };
        let progress = job.progress.subscribe();
        self.0
            .jobs
            .running
            .lock()
            .insert(token, JobHandle { progress: progress.clone(), canceled: job.canceled.clone() });
        tokio::spawn(self.caller(context).scope(job.run(change)).in_current_span());
        progress
    }

    /// Waits a while for the outcome of a change that answered `IN_PROGRESS`.
    pub(super) async fn poll(&self, request: &StatusRequest) -> ChangeOutcome {
        let operation = Operation::CheckStatus;
        let unknown = |reason: &str| failed(operation, Code::InternalFailure, reason);
        let (Ok(token), Ok(receipts)) = (request.request_id.parse(), self.receipts()) else {
            return unknown(NO_RECEIPT);
        };
        let until = Instant::now() + STATUS_WAIT;
        let running = self.0.jobs.running.lock().get(&token).map(|handle| handle.progress.clone());
        if let Some(progress) = running
            && let Some(outcome) = outcome_by(progress, until).await
        {
            return outcome;
        }
        loop {
            // The change belongs to another process, has ended, or is still running: its receipt says which.
            return match receipts.find(token, false) {
                Ok(ReceiptState::Over(outcome, _)) => *outcome,
                Ok(ReceiptState::Unsent(_)) => failed(
                    operation,
                    Code::InvalidRequest,
                    "Formwork stopped before it was sent; apply again",
                ),
                Ok(ReceiptState::Abandoned(start)) => {
                    self.recover(operation, token, &start, &request.resource_type, &request.target_config)
                        .await
                }
                Ok(ReceiptState::Running { .. }) if Instant::now() >= until => in_progress(operation, token),
                Ok(ReceiptState::Running { .. }) => {
                    sleep_until(until.min(Instant::now() + POLL_INTERVAL)).await;
                    continue;
                }
                Err(error) if error.kind() == io::ErrorKind::NotFound => unknown(NO_RECEIPT),
                Err(error) => unknown(&unwritable(&receipts, &error).to_string()),
            };
        }
    }

    /// The outcome of a change whose bridge died: a tainted object if a create left one, or else an unknown outcome.
    /// The change is not sent again.
    async fn recover(
        &self,
        operation: Operation,
        token: ClientToken,
        start: &ChangeStart,
        type_name: &TypeName,
        target_config: &Secret<Json>,
    ) -> ChangeOutcome {
        let message = "the provider's plugin was killed before the provider answered";
        let leftover = async {
            start.absent.as_ref()?;
            let mut session = self.session(self.kind(type_name).ok()?, target_config).await.ok()?;
            claim_leftover(&mut session, start, &token.to_string(), message).await?
        };
        leftover.await.unwrap_or_else(|| failed(operation, Code::InternalFailure, message))
    }
}

const NO_RECEIPT: &str = "this machine has no receipt for the change";

/// The outcome of a job, if it ends before the deadline.
async fn outcome_by(mut progress: watch::Receiver<Progress>, deadline: Instant) -> Option<ChangeOutcome> {
    let over =
        timeout_at(deadline, progress.wait_for(|progress| matches!(progress, Progress::Over(_)))).await;
    match &*over.ok()?.ok()? {
        Progress::Over(outcome) => Some((**outcome).clone()),
        Progress::Waiting | Progress::Started => None,
    }
}

/// Whether a change definitely failed and returned no object, so that it may be tried again.
fn left_nothing(outcome: &ChangeOutcome) -> bool {
    let result = &outcome.result;
    let has_found_object =
        result.operation == Operation::Create && result.error_code == Some(Code::AlreadyExists);
    result.operation_status == OperationStatus::Failure
        && (has_found_object || result.error_code == Some(Code::InvalidRequest))
}

/// The answer for a change that is still running. Its token is the request id with which the host polls.
fn in_progress(operation: Operation, token: ClientToken) -> ChangeOutcome {
    ChangeOutcome { result: ProgressResult::in_progress(operation, token.to_string(), None), stored: None }
}

/// The failure for a receipt that cannot be read or written.
fn unwritable(receipts: &Receipts, error: &io::Error) -> Failure {
    Failure::Unavailable(format!("cannot use the receipts in `{}`: {error}", receipts.directory().display()))
}

fn random_token() -> ClientToken {
    let digits = formwork_secret::hex(&formwork_secret::random_bytes::<32>());
    digits.parse().expect("64 hexadecimal digits are a token")
}
