//! Leases: exclusive, expiring claims on the entries of the work queue.
//!
//! A claim moves the entry's due time to the end of the lease, so the work of a dead process becomes due again. All
//! times are the store's, so the clocks of processes need not agree.

use crate::{Code, Error, Record, Result, Runtime, Tx};
use formwork_model::{ProjectId, Timestamp};
use formwork_platform::work::queue::{self, Entry, Kind};
use formwork_platform::{ProjectSettings, records};
use serde::Deserialize;
use std::time::Duration;

/// How long a claim lasts unless it is renewed: the longest that work waits after its process died.
const LEASE: Duration = Duration::from_secs(15);
const RENEWAL: Duration = Duration::from_secs(3);
/// How long a run waits before it asks again for a place in its project.
const RUN_LIMIT_RETRY: Duration = Duration::from_secs(1);

/// A time plus a duration.
pub(super) fn after(time: Timestamp, duration: Duration) -> Timestamp {
    Timestamp(time.0.saturating_add(i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)))
}

/// How long it is from one time to a later one; zero if that has passed.
pub(super) fn until(now: Timestamp, time: Timestamp) -> Duration {
    Duration::from_millis(u64::try_from(time.0.saturating_sub(now.0)).unwrap_or(0))
}

/// The system part of a run, as far as claims read it.
#[derive(Deserialize)]
struct Nested {
    parent_run_id: Option<String>,
}

/// This process's claim on one record.
#[derive(Clone, Debug)]
pub(super) struct Lease {
    pub(super) kind: Kind,
    /// The record's id.
    pub(super) id: String,
    /// The unique token of this claim, which the queue entry holds while the claim lasts.
    claim: String,
}

impl Lease {
    /// Claims a record that is due. `None` if it is not, if it is paused, or if its project has no room for another
    /// run.
    pub(super) async fn claim(runtime: &Runtime, id: &str) -> Result<Option<(Self, Record)>> {
        let id = id.to_owned();
        let claim = format!("{} {}", runtime.owner, records::new_id("claim"));
        runtime
            .write(move |tx| {
                let now = tx.now()?;
                let Some(Entry { kind, .. }) =
                    queue::get(tx.raw, &id)?.filter(|entry| entry.due <= now && !entry.paused)
                else {
                    return Ok(None);
                };
                let Some(record) = tx.raw.get(&id)?.and_then(Record::from_object) else {
                    queue::remove(tx.raw, &id)?;
                    return Ok(None);
                };
                // Only top-level runs count towards `max_concurrent_runs`. A child run uses the slot of its waiting
                // parent.
                let counts = kind == Kind::Run && record.system_part::<Nested>()?.parent_run_id.is_none();
                if counts && is_at_run_limit(tx, &record.project)? {
                    queue::put(tx.raw, kind, &id, after(now, RUN_LIMIT_RETRY))?;
                    return Ok(None);
                }
                let due = after(now, LEASE);
                let counts_in = counts.then(|| record.project.clone());
                let entry = Entry {
                    kind,
                    record: id.clone(),
                    due,
                    claim: Some(claim.clone()),
                    counts_in,
                    paused: false,
                };
                queue::write(tx.raw, &entry)?;
                Ok(Some((Self { kind, id, claim }, record)))
            })
            .await
    }

    /// The record's queue entry. Fails with `LEASE_LOST` if this claim is no longer on it.
    fn entry(&self, tx: &mut Tx<'_>) -> Result<Entry> {
        let held = queue::get(tx.raw, &self.id)?.filter(|entry| entry.claim.as_ref() == Some(&self.claim));
        held.ok_or_else(|| Error::new(Code::LeaseLost, "The work was cancelled or taken over"))
    }

    /// Runs a job on the record in one transaction, if the claim still holds.
    pub(super) async fn write<T: Send + 'static>(
        &self,
        runtime: &Runtime,
        job: impl FnOnce(&mut Tx<'_>, Record) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let lease = self.clone();
        runtime
            .write(move |tx| {
                lease.entry(tx)?;
                let record = tx.raw.get(&lease.id)?.and_then(Record::from_object);
                job(tx, record.ok_or_else(|| Error::new(Code::LeaseLost, "The record was deleted"))?)
            })
            .await
    }

    /// Gives the record back, for any process to go on with at once.
    pub(super) async fn release(&self, runtime: &Runtime) -> Result<()> {
        let kind = self.kind;
        self.write(runtime, move |tx, record| Ok(queue::push(tx.raw, kind, &record.id)?)).await
    }

    /// Renews the claim periodically. Returns when it is lost, or when the store has been unreachable for so long that
    /// it may have expired.
    pub(super) async fn keep(&self, runtime: &Runtime) {
        let mut deadline = tokio::time::Instant::now() + LEASE;
        loop {
            tokio::time::sleep(RENEWAL).await;
            let asked = tokio::time::Instant::now();
            let lease = self.clone();
            let renewal = runtime.write(move |tx| {
                let entry = Entry { due: after(tx.now()?, LEASE), ..lease.entry(tx)? };
                Ok(queue::write(tx.raw, &entry)?)
            });
            match tokio::time::timeout_at(deadline.max(asked + RENEWAL), renewal).await {
                Ok(Ok(())) => deadline = asked + LEASE,
                // A failed renewal is retried for as long as the last successful one holds.
                Ok(Err(error)) if !error.is(Code::LeaseLost) && asked < deadline => {}
                _ => return,
            }
        }
    }
}

/// Whether the project already has `max_concurrent_runs` orchestration runs in progress.
fn is_at_run_limit(tx: &mut Tx<'_>, project: &ProjectId) -> Result<bool> {
    let settings = tx.raw.get(project.as_str())?.as_ref().map(ProjectSettings::from_project).transpose()?;
    let Some(most) = settings.and_then(|settings| settings.max_concurrent_runs) else { return Ok(false) };
    Ok(queue::running(tx.raw, project)? as u64 >= most)
}
