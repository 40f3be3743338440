//! Runs each periodic job only while this agent holds its lease, so that agents on one store do not repeat each other.
//!
//! Several agents can share a PostgreSQL store.

use formwork_control::Control;
use formwork_core_model::OwnerId;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};

const LEASE_MILLIS: u64 = 15_000;
const RENEW_INTERVAL: Duration = Duration::from_secs(5);
/// How long an agent that stops tries to hand its jobs over.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);

/// The periodic jobs of one agent.
pub(super) struct Jobs<'c> {
    control: &'c Control,
    /// `None` if no other agent can use the store, so that no lease is needed.
    owner: Option<OwnerId>,
    /// The names of the jobs whose leases this agent asks for.
    wanted: Mutex<BTreeSet<String>>,
    /// The names of the jobs whose leases it holds.
    held: watch::Sender<BTreeSet<String>>,
}

impl<'c> Jobs<'c> {
    pub(super) fn new(control: &'c Control, owner: Option<OwnerId>) -> Self {
        Self { control, owner, wanted: Mutex::default(), held: watch::Sender::default() }
    }

    /// Starts a job whenever this agent gets its lease, and drops it when the lease is lost.
    pub(super) async fn run<F: Future<Output = ()>>(&self, name: &str, job: impl Fn() -> F) {
        if self.owner.is_none() {
            return job().await;
        }
        self.wanted.lock().insert(name.to_owned());
        let mut held = self.held.subscribe();
        while held.wait_for(|held| held.contains(name)).await.is_ok() {
            tracing::info!(job = name, "this agent now runs a periodic job");
            let lost = async { drop(held.wait_for(|held| !held.contains(name)).await) };
            tokio::select! {
                () = job() => return,
                () = lost => tracing::info!(job = name, "this agent no longer runs a periodic job"),
            }
        }
    }

    /// Takes and renews the leases of the jobs that were passed to [`run`](Self::run), until it is dropped.
    pub(super) async fn keep_leases(&self) {
        let Some(owner) = &self.owner else { return };
        // Lets the jobs that start together with this register as wanted first.
        sleep(Duration::from_millis(1)).await;
        let mut ends = Instant::now();
        loop {
            let renew = async {
                let asked = Instant::now();
                let wanted = self.wanted.lock().clone();
                (asked, self.control.job_leases.claim(owner, wanted, LEASE_MILLIS).await)
            };
            match self.expiring(ends, renew).await {
                (asked, Ok(held)) => {
                    // Counted from the request, so that this agent never overestimates its lease.
                    ends = asked + Duration::from_millis(LEASE_MILLIS);
                    self.held.send_replace(held);
                }
                (_, Err(error)) => {
                    tracing::warn!(
                        error = &error as &dyn std::error::Error,
                        "cannot renew the leases of periodic jobs"
                    );
                }
            }
            self.expiring(ends, sleep(RENEW_INTERVAL)).await;
        }
    }

    /// Waits for `work`, and stops all jobs if their leases expire, at `ends`, before it completes.
    async fn expiring<T>(&self, ends: Instant, work: impl Future<Output = T>) -> T {
        let mut work = std::pin::pin!(work);
        tokio::select! {
            done = &mut work => return done,
            () = sleep_until(ends) => drop(self.held.send_replace(BTreeSet::new())),
        }
        work.await
    }

    /// Lets another agent take the jobs without waiting for their leases to end.
    pub(super) async fn release(&self) {
        if let Some(owner) = &self.owner {
            // If this fails, the leases end by themselves.
            drop(timeout(RELEASE_TIMEOUT, self.control.job_leases.claim(owner, BTreeSet::new(), 0)).await);
        }
    }
}
