//! Takes work from the queue: an agent process takes all that is due, and a waiting request takes its own.

use super::lease::{Lease, after, until};
use super::{audit_feed, deliveries, evals, runs, tasks, triggers};
use crate::{Code, Record, Result, Runtime};
use formwork_model::Timestamp;
use formwork_platform::work::queue::{self, Kind};
use formwork_store_core::UnreadableRecord;
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join, join_all};
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// How often the queue is read for work that other processes wrote.
const POLL: Duration = Duration::from_secs(1);
/// The shortest pause between two readings.
const MIN_POLL: Duration = Duration::from_millis(20);
/// How long a run sleeps before it looks again at a child that a restore has paused.
const PAUSED: Duration = Duration::from_secs(10);
/// How many records of one kind an agent process works on at once.
const AT_ONCE: usize = 32;

/// Claims and runs queued work until the process stops.
pub(crate) async fn serve(runtime: &Runtime) {
    // Each kind of work has its own concurrency limit, so that one kind cannot starve the others.
    let lanes = Kind::ALL.map(|kind| (kind, Arc::new(Semaphore::new(AT_ONCE))));
    let mut was_failing = false;
    while !runtime.stopping.is_triggered() {
        let mut pause = POLL;
        let mut failure = None;
        for (kind, places) in &lanes {
            match take_due(runtime, *kind, places).await {
                Ok(next) => pause = pause.min(next),
                Err(error) => failure = Some(error),
            }
        }
        // Log only the first of consecutive failures.
        if let Some(error) = &failure
            && !was_failing
        {
            tracing::warn!(%error, "cannot read the queue of runs and deliveries");
        }
        was_failing = failure.is_some();
        let _ = tokio::time::timeout(pause.max(MIN_POLL), runtime.wake.notified()).await;
    }
}

/// Claims and starts the due work of one kind, while `places` has permits. Returns how soon to read the queue again.
async fn take_due(runtime: &Runtime, kind: Kind, places: &Arc<Semaphore>) -> Result<Duration> {
    let entries = queue::earliest(&*runtime.reader, kind, AT_ONCE).await?;
    let is_all = entries.len() < AT_ONCE;
    let mut started = false;
    for (due, id) in entries {
        if due > runtime.now() {
            return Ok(until(runtime.now(), due));
        }
        let Ok(place) = places.clone().try_acquire_owned() else { return Ok(POLL) };
        let Some((lease, record)) = Lease::claim(runtime, &id).await? else { continue };
        started = true;
        let handle = runtime.handle();
        runtime.spawn(async move {
            work(handle.clone(), lease, record).await;
            drop(place);
            handle.wake.notify_one();
        });
    }
    // After a full page, more work may be due at once.
    Ok(if is_all || !started { POLL } else { Duration::ZERO })
}

/// Works on a claimed record until it rests or the claim ends. After a fault the lease runs out, and the record comes
/// up again. The future is boxed because a run waits for the runs that it starts.
fn work(runtime: Arc<Runtime>, lease: Lease, record: Record) -> BoxFuture<'static, ()> {
    let causes = match causes_of(&record) {
        Ok(causes) => causes,
        // Without its causes, nothing would stop a loop of triggers.
        Err(error) => {
            tracing::error!("{error}");
            return Box::pin(std::future::ready(()));
        }
    };
    Box::pin(crate::causes::scope(causes, async move {
        let runtime = &*runtime;
        let lease = &lease;
        let working: BoxFuture<'_, Result<()>> = match lease.kind {
            Kind::Schedule => Box::pin(triggers::fire_scheduled(runtime, lease)),
            Kind::Firing => Box::pin(triggers::carry_out(runtime, lease)),
            Kind::Run => Box::pin(runs::advance(runtime, lease, record)),
            Kind::EvalRun => Box::pin(evals::carry_out(runtime, lease)),
            Kind::Ingestion => Box::pin(super::ingestions::carry_out(runtime, lease)),
            Kind::Task => Box::pin(tasks::advance(runtime, lease)),
            Kind::AuditFeed => Box::pin(audit_feed::advance(runtime, lease, record)),
            Kind::Delivery | Kind::DeliveryRetry => {
                Box::pin(deliveries::attempt(runtime, lease, record, deliveries::TIMEOUT))
            }
        };
        // Renew the lease beside the work. If it is lost, the work is dropped.
        tokio::select! {
            done = working => {
                if let Some(error) = done.err().filter(|error| !error.is(Code::LeaseLost)) {
                    tracing::warn!(record = lease.id, %error, "work was interrupted and will be taken up again");
                }
            }
            () = lease.keep(runtime) => {}
        }
    }))
}

/// The event triggers that led to a record's work: those of a firing, of its caller, or of an ingestion's caller.
fn causes_of(record: &Record) -> Result<Vec<String>, UnreadableRecord> {
    let places = [
        "/system/causes",
        "/system/caller/lineage/causes",
        "/system/ingestion/attempt/caller/lineage/causes",
    ];
    for place in places {
        if let Some(causes) = record.doc.pointer(place) {
            return Vec::deserialize(causes).map_err(|_| UnreadableRecord::at(record, place));
        }
    }
    Ok(Vec::new())
}

/// A record that somebody waited for.
pub(super) struct AwaitedWork {
    pub(super) record: Record,
    /// When its work goes on, if it has neither ended nor stopped for input.
    pub(super) goes_on: Option<Timestamp>,
}

/// Waits until a record ends or needs input, and does its work unless another process does. It returns earlier if the
/// record sleeps for longer than `patience`, if a restore has paused it, or if this process stops.
pub(super) async fn wait_for_work(
    runtime: &Runtime,
    record: &Record,
    patience: Duration,
) -> Result<AwaitedWork> {
    let read = || runtime.get(&record.project, &record.type_name, &record.id);
    let mut pause = MIN_POLL;
    loop {
        // Work without a queue entry has ended, or waits for input.
        let Some(entry) = queue::read(&*runtime.reader, &record.id).await? else {
            return Ok(AwaitedWork { record: read().await?, goes_on: None });
        };
        if entry.paused {
            return Ok(AwaitedWork { record: read().await?, goes_on: Some(after(runtime.now(), PAUSED)) });
        }
        let wait = until(runtime.now(), entry.due);
        let is_stopping = runtime.stopping.is_triggered();
        if is_stopping || (entry.claim.is_none() && !wait.is_zero()) {
            let record = read().await?;
            if record.system("status") == "awaiting_input" {
                return Ok(AwaitedWork { record, goes_on: None });
            }
            if is_stopping || wait > patience {
                return Ok(AwaitedWork { record, goes_on: Some(entry.due) });
            }
        }
        if wait.is_zero()
            && let Some((lease, record)) = Lease::claim(runtime, &record.id).await?
        {
            // After a panic, which has been reported, the lease runs out like that of a dead process.
            let _ = runtime.spawn(work(runtime.handle(), lease, record)).await;
            pause = MIN_POLL;
            continue;
        }
        tokio::time::sleep(pause.min(wait.max(MIN_POLL))).await;
        pause = POLL.min(pause + MIN_POLL);
    }
}

/// For a command that serves itself and is about to exit: if its work caused events, makes one attempt at the
/// deliveries that are due. The rest waits for an agent process or the next such command.
pub async fn send_due_deliveries(runtime: &Runtime) {
    /// More deliveries than one command causes, and few enough for the command to exit soon.
    const MOST: usize = 256;
    /// A receiver that has failed before must not hold up a command for long.
    const RETRY_TIMEOUT: Duration = Duration::from_secs(2);
    // Nobody else waits for the notification in such a process, so it is still there.
    let has_queued =
        runtime.control.notifier.has_queued() || formwork_platform::work::has_queued_deliveries();
    if runtime.wake.notified().now_or_never().is_none() && !has_queued {
        return;
    }
    let Ok(entries) = queue::earliest(&*runtime.reader, Kind::Delivery, MOST).await else { return };
    let attempts = entries.into_iter().map(|(_, id)| async move {
        if let Ok(Some((lease, record))) = Lease::claim(runtime, &id).await {
            work(runtime.handle(), lease, record).await;
        }
    });
    let failed = queue::earliest(&*runtime.reader, Kind::DeliveryRetry, MOST).await.unwrap_or_default();
    let retries = failed.into_iter().filter(|(due, _)| *due <= runtime.now()).map(|(_, id)| async move {
        if let Ok(Some((lease, record))) = Lease::claim(runtime, &id).await
            && let Err(error) = Box::pin(deliveries::attempt(runtime, &lease, record, RETRY_TIMEOUT)).await
        {
            tracing::warn!(record = id, %error, "work was interrupted and will be taken up again");
        }
    });
    join(join_all(attempts), join_all(retries)).await;
}
