//! Supervises an operation in this process. After a store fault, its driver is dropped and rebuilt from the
//! journal, with exponential back-off and a limited number of attempts.

use crate::Resumption;
use crate::owners::OUTSIDER;
use crate::run::driver::{Driver, PreviousOwner, Stop};
use crate::run::handle::{Finished, TaskChannels};
use crate::run::recovery::{LoadError, load};
use crate::shared::Shared;
use formwork_core_model::{ErrorCode, Failure, OperationId};
use formwork_rules::Backoff;
use formwork_store_core::{Referrer, StoreError, TakenOver};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

/// The maximum number of consecutive faults without progress.
const MAX_CONSECUTIVE_FAULTS: u32 = 8;
/// The maximum total number of faults.
const MAX_FAULTS: u32 = 64;
/// The pauses after consecutive faults.
const BACKOFF: Backoff = Backoff::from_millis(100, 10_000);

/// Executes an operation until it leaves this process. `resumption` holds for each driver that is rebuilt.
pub(crate) async fn supervise(
    shared: Arc<Shared>,
    id: OperationId,
    mut driver: Driver,
    mut channels: TaskChannels,
    resumption: Resumption,
) {
    driver.notify_monitor();
    let mark = driver.mark_as_running();
    let mut budget = FaultBudget::default();
    let finished = loop {
        let reached = driver.sequence();
        let stop = driver.run(&mut channels).await;
        // New journal entries count as progress.
        if driver.sequence() > reached {
            budget.consecutive = 0;
        }
        // Dropping the driver stops any call that has not been sent yet.
        drop(driver);
        match stop {
            Stop::Done { status, failure } => break Finished::Done { status, failure },
            Stop::Shutdown => break Finished::Left,
            Stop::LeaseLost => {
                tracing::warn!(
                    "the lease may have expired; the operation continues only if no other process has \
                     taken it over"
                );
            }
            // The rebuilt operation is told of the refusal, and fails only the steps that would remove this row.
            Stop::Fault(StoreError::Referenced { row, by }) if !channels.refused.contains_key(&row) => {
                tracing::warn!(%row, ?by, "other stacks refer to an object that would be deleted; keeping it");
                channels.refused.insert(row, still_referenced(&by));
                budget.discount_last();
            }
            Stop::Fault(error) => {
                tracing::error!(
                    error = &error as &dyn std::error::Error,
                    "the store failed; recovering from the journal"
                );
            }
        }
        match reopen(&shared, &id, &resumption, &mut budget).await {
            Ok(reopened) => driver = reopened,
            Err(finished) => break finished,
        }
    };
    drop(mark);
    tracing::info!(?finished, "this process is releasing the operation");
    if let Some(monitor) = &shared.options.monitor {
        monitor.ended(&id, &finished);
    }
    channels.waiting.send_replace(Vec::new());
    channels.finished.send_replace(Some(finished));
}

/// Reacquires the operation's lease and rebuilds its driver. This process's own lease is taken over even before it
/// expires, because nothing acts under it any more. Another owner's lease must have expired.
async fn reopen(
    shared: &Arc<Shared>,
    id: &OperationId,
    resumption: &Resumption,
    budget: &mut FaultBudget,
) -> Result<Driver, Finished> {
    let options = &shared.options;
    loop {
        let Some(pause) = budget.next() else {
            tracing::error!("stopping after too many faults; the next recovery resumes the operation");
            return Err(Finished::Left);
        };
        crate::log::pause("the operation resumes after a fault", pause);
        let mut stopping = shared.stopping();
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            _ = stopping.wait_for(|stopping| *stopping) => return Err(Finished::Left),
        }
        let asked_at = shared.clock.now();
        let taken =
            shared.store.take_over(id, &options.owner, Some(&options.owner), options.lease_millis).await;
        match taken {
            Ok(TakenOver::Taken(guard)) => {
                match load(shared, id, guard, asked_at, PreviousOwner::ThisProcess, resumption).await {
                    Ok(driver) => return Ok(driver),
                    Err(LoadError::Store(error)) => {
                        tracing::warn!(%error, "the operation can't be loaded yet");
                    }
                    Err(error) => {
                        shared.report_unreadable(id, &error);
                        return Err(Finished::Left);
                    }
                }
            }
            Ok(TakenOver::Held(_)) => return Err(Finished::Lost),
            Ok(TakenOver::Nothing) => return Err(ended(shared, id).await),
            Err(error) => tracing::warn!(%error, "the operation can't be taken over yet"),
        }
    }
}

/// The failure for a resource that cannot be deleted because other stacks refer to it. It does not name them, since
/// whoever reads the operation's events may not be allowed to see them.
fn still_referenced(by: &[Referrer]) -> Failure {
    let message = format!("It can't be deleted: {OUTSIDER} still refers to it. Plan again to see which.");
    let references = vec![json!({ "formation_id": "(hidden)", "logical_id": "(hidden)" }); by.len()];
    Failure::new(ErrorCode::StillReferenced, message).meta(json!({ "references": references }))
}

/// The result of an operation whose last commit turned out to be durable.
async fn ended(shared: &Shared, id: &OperationId) -> Finished {
    match shared.store.reader().operation(id).await {
        Ok(Some(record)) if record.status.is_final() => {
            Finished::Done { status: record.status, failure: record.failure }
        }
        _ => Finished::Left,
    }
}

/// Counts store faults against their limits.
#[derive(Debug, Default)]
struct FaultBudget {
    consecutive: u32,
    total: u32,
}

impl FaultBudget {
    /// Discounts the last fault, which was a rejection rather than a failure of the store.
    fn discount_last(&mut self) {
        self.consecutive = 0;
        self.total = self.total.saturating_sub(1);
    }

    /// Counts a fault and returns the pause before the next attempt; `None` if a limit is exceeded.
    fn next(&mut self) -> Option<Duration> {
        self.consecutive += 1;
        self.total += 1;
        if self.consecutive > MAX_CONSECUTIVE_FAULTS || self.total > MAX_FAULTS {
            return None;
        }
        Some(BACKOFF.delay(self.consecutive - 1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_and_patience_ends() {
        let mut budget = FaultBudget::default();
        let pauses: Vec<_> = std::iter::from_fn(|| budget.next()).collect();
        assert_eq!(pauses.len(), MAX_CONSECUTIVE_FAULTS as usize);
        assert!(pauses.is_sorted() && pauses.iter().all(|pause| *pause <= BACKOFF.max));
    }

    #[test]
    fn progress_does_not_buy_patience_for_ever() {
        let mut budget = FaultBudget::default();
        let attempts = std::iter::from_fn(|| {
            budget.consecutive = 0;
            budget.next()
        });
        assert_eq!(attempts.count(), MAX_FAULTS as usize);
    }
}
