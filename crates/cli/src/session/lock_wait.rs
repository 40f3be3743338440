//! `--lock-timeout`: waits for the operation that holds a lock, and then repeats the request.
//!
//! The client waits, not the server, so no request stays open behind a load balancer and Ctrl-C leaves nothing behind.
//! A request that was refused for a lock has changed nothing, so it is safe to repeat.

use crate::error::CommandError;
use crate::session::Session;
use crate::ui::activity::{self, Phase};
use crate::ui::say;
use formwork_api::{Client, ErrorDetail, StreamItem};
use formwork_core_model::ErrorCode;
use formwork_diagnostics::clean;
use formwork_rules::Backoff;
use std::cell::{Cell, OnceCell, RefCell};
use std::time::{Duration, Instant};

/// The `replans` of [`retry`] for a command that never plans again, because its plan was approved.
pub(crate) const NEVER: &[ErrorCode] = &[];
/// The `replans` of [`retry`] for a command that plans again if another operation got there first.
pub(crate) const OUTDATED: &[ErrorCode] = &[ErrorCode::PlanOutdated];

/// How many races in a row a request may lose without having to wait in between.
const MAX_REPLANS: u32 = 10;
/// The pauses before a request is repeated, if the holder cannot be followed.
const BACKOFF: Backoff = Backoff::from_millis(250, 5_000);
/// How often a command that is its own server checks whether the holder's process has died.
const RECOVERY_INTERVAL: Duration = Duration::from_secs(2);

/// The state of one command's waits. They share the timeout, which runs from the first.
pub(crate) struct LockWait {
    timeout: Duration,
    since: OnceCell<Instant>,
    pauses: Cell<u32>,
    /// The last refusal that was shown.
    shown: RefCell<String>,
}

impl LockWait {
    pub(crate) fn new(timeout: Duration) -> Self {
        Self { timeout, since: OnceCell::new(), pauses: Cell::new(0), shown: RefCell::default() }
    }

    /// The rest of the timeout; `None` if it is over.
    fn left(&self) -> Option<Duration> {
        self.timeout
            .checked_sub(self.since.get_or_init(Instant::now).elapsed())
            .filter(|left| !left.is_zero())
    }

    /// The pause before the next look at a lock; `None` if the timeout is over. Prints each reason once.
    pub(super) fn next_pause(&self, reason: &str) -> Option<Duration> {
        let left = self.left()?;
        if self.shown.replace(reason.to_owned()) != reason {
            say(format_args!("waiting up to {} s for a lock: {reason}", left.as_millis().div_ceil(1000)));
        }
        Some(left.min(RECOVERY_INTERVAL))
    }
}

/// Runs `attempt` until it is not refused for a lock, or the timeout is over. Until then it is also repeated after the
/// errors in `replans`.
///
/// # Errors
/// That of the last attempt.
pub(crate) async fn retry<T>(
    session: &Session,
    replans: &[ErrorCode],
    attempt: impl AsyncFn() -> Result<T, CommandError>,
) -> Result<T, CommandError> {
    // The number of races lost in a row: errors in `replans`, caused by another operation that got there first.
    let mut lost = 0;
    loop {
        if session.was_interrupted() {
            return Err(CommandError::Interrupted);
        }
        let result = attempt().await;
        let Err(CommandError::Api { error, .. } | CommandError::Refused { error, .. }) = &result else {
            return result;
        };
        let has_lost = replans.iter().any(|code| code.as_str() == error.body.code);
        if has_lost && lost < MAX_REPLANS && session.lock_wait().left().is_some() {
            lost += 1;
            tracing::debug!(target: "formwork::wait", attempt = lost + 1, "planning again after another operation");
        } else if wait_for_holder(session, &error.body).await? {
            lost = 0;
        } else {
            return result;
        }
    }
}

/// If a refusal is for a lock, waits until its holder has ended or the timeout is over. Returns whether it has waited,
/// and the request is to be repeated.
///
/// # Errors
/// This process is the server, and cannot use its store.
pub(crate) async fn wait_for_holder(session: &Session, refusal: &ErrorDetail) -> Result<bool, CommandError> {
    let wait = session.lock_wait();
    if refusal.code != ErrorCode::OperationInProgress.as_str() {
        return Ok(false);
    }
    let holder = refusal.known_meta().operation_id;
    if session.release(holder.as_deref()).await? {
        return Ok(true);
    }
    let Some(left) = wait.left() else { return Ok(false) };
    // Print each reason only once.
    if wait.shown.replace(refusal.message.clone()) != refusal.message {
        // The last sentence is advice, which the command is already following.
        let reason = refusal.message.rsplit_once(". ").map_or(&*refusal.message, |(reason, _)| reason);
        say(format_args!(
            "waiting up to {} s for a lock: {}",
            left.as_millis().div_ceil(1000),
            clean(reason)
        ));
    }
    let _phase = activity::enter(Phase::WaitingForLock);
    let began = Instant::now();
    // Follow the holder to its end. If that is not possible, pause for longer each time.
    let released = async {
        if let Some(operation) = &holder
            && has_ended(session.client(), operation).await
        {
            return;
        }
        tokio::time::sleep(BACKOFF.delay(wait.pauses.replace(wait.pauses.get().saturating_add(1)))).await;
    };
    let mut released = std::pin::pin!(tokio::time::timeout(left, released));
    loop {
        // End the holder if its process has died. This is outside the `select!`, which could cancel it between
        // taking the operation over and starting it.
        session.release(holder.as_deref()).await?;
        tokio::select! {
            _ = &mut released => break,
            () = tokio::time::sleep(RECOVERY_INTERVAL) => {}
        }
    }
    tracing::debug!(
        target: "formwork::wait",
        reason = "a lock",
        holder = holder.as_deref(),
        wait_ms = began.elapsed().as_millis(),
        "waited"
    );
    Ok(true)
}

/// Follows an operation to its end, which is much cheaper than planning over and over. `false` if that is not possible.
pub(crate) async fn has_ended(client: &Client, operation: &str) -> bool {
    let mut stream = client.follow_operation(operation, 0);
    loop {
        match stream.next().await {
            Ok(Some(StreamItem::End(_))) => return true,
            Ok(Some(_)) => {}
            Ok(None) | Err(_) => return false,
        }
    }
}
