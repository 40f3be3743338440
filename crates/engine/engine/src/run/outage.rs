//! Commits that wait for a database that is restarting.
//!
//! Recovering from the journal instead would lose the answers of the calls in flight, and leave their outcomes
//! unknown.

use formwork_store_core::{LeaseGuard, Store, StoreError, Unit};
use std::time::Duration;
use tokio::time::Instant;

/// How long an operation waits for an unavailable store before it is dropped and recovered.
pub(crate) const OUTAGE: Duration = Duration::from_secs(300);
/// The pause between two attempts.
const PAUSE: Duration = Duration::from_millis(250);

/// Commits a unit, retrying while the store is unavailable. A lease that expired meanwhile is renewed, unless
/// another process has taken it.
pub(crate) async fn commit(
    store: &dyn Store,
    guard: &LeaseGuard,
    ttl_millis: u64,
    unit: Unit,
) -> Result<(), StoreError> {
    let until = Instant::now() + OUTAGE;
    let mut is_in_doubt = false;
    loop {
        let error = match store.commit(guard, unit.clone()).await {
            Ok(()) => return Ok(()),
            // Only this guard writes the journal, so an earlier attempt was stored although it reported an error.
            Err(StoreError::OutOfSequence { expected, found, .. })
                if is_in_doubt && expected == found + unit.entries.len() as u64 =>
            {
                return Ok(());
            }
            Err(StoreError::LeaseLost { .. }) if Instant::now() < until => {
                match store.renew(guard, ttl_millis).await {
                    Ok(()) => continue,
                    Err(error) => error,
                }
            }
            Err(error) => error,
        };
        if !error.is_unavailable() || Instant::now() >= until {
            return Err(error);
        }
        if !is_in_doubt {
            tracing::warn!(error = &error as &dyn std::error::Error, "waiting for the database");
        }
        is_in_doubt = true;
        crate::log::pause("the retry of a commit of the state", PAUSE);
        tokio::time::sleep(PAUSE).await;
    }
}
