//! The lease of a running operation. It is renewed in the background, and extended before a call that would outlast
//! it.
//!
//! All renewals go through one task, so that a short renewal can never shorten a longer one. Expiry is measured on
//! this process's clock from just before each renewal was requested, so it is never later than the store's.

use crate::run::outage::OUTAGE;
use crate::shared::Shared;
use formwork_core_model::Timestamp;
use formwork_store_core::{LeaseGuard, StoreError};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;

/// A lease can no longer be relied on: another process holds it, or the store could not be reached to renew it.
#[derive(Debug)]
pub(crate) struct LeaseEnd;

/// A lease that is kept alive until it is dropped.
pub(crate) struct Lease {
    guard: LeaseGuard,
    expires_at: Arc<AtomicI64>,
    extensions: mpsc::Sender<Extension>,
    ended: oneshot::Receiver<LeaseEnd>,
    renewer: JoinHandle<()>,
}

struct Extension {
    until: Timestamp,
    done: oneshot::Sender<Result<(), LeaseEnd>>,
}

impl Lease {
    /// Starts renewing a lease that was requested at `asked_at`.
    pub(crate) fn keep(shared: &Arc<Shared>, guard: LeaseGuard, asked_at: Timestamp) -> Self {
        let ttl_millis = shared.options.lease_millis;
        let expires_at = Arc::new(AtomicI64::new(asked_at.plus(ttl_millis).0));
        let (extensions, requests) = mpsc::channel(1);
        let (end, ended) = oneshot::channel();
        let renewer = Renewer {
            guard: guard.clone(),
            shared: Arc::clone(shared),
            ttl_millis,
            expires_at: Arc::clone(&expires_at),
        };
        let renewer = tokio::spawn(async move {
            let _ = end.send(renewer.run(requests).await);
        });
        Self { guard, expires_at, extensions, ended, renewer }
    }

    /// The guard that authorises commits.
    pub(crate) fn guard(&self) -> &LeaseGuard {
        &self.guard
    }

    /// Extends the lease past `moment`, unless it already lasts that long.
    pub(crate) async fn outlive(&self, moment: Timestamp) -> Result<(), LeaseEnd> {
        if self.expires_at.load(Ordering::SeqCst) > moment.0 {
            return Ok(());
        }
        let (done, answer) = oneshot::channel();
        self.extensions.send(Extension { until: moment, done }).await.map_err(|_| LeaseEnd)?;
        answer.await.unwrap_or(Err(LeaseEnd))
    }

    /// Waits until the lease can no longer be relied on.
    pub(crate) async fn ended(&mut self) -> LeaseEnd {
        (&mut self.ended).await.unwrap_or(LeaseEnd)
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.renewer.abort();
    }
}

struct Renewer {
    guard: LeaseGuard,
    shared: Arc<Shared>,
    ttl_millis: u64,
    expires_at: Arc<AtomicI64>,
}

impl Renewer {
    /// Renews the lease after each third of its TTL, and at once when an extension is requested. A failed renewal is
    /// retried sooner. Returns when the lease is lost, or has expired without the store being reached.
    async fn run(self, mut requests: mpsc::Receiver<Extension>) -> LeaseEnd {
        let mut pause = self.ttl_millis / 3;
        loop {
            let request = tokio::select! {
                request = requests.recv() => request,
                () = tokio::time::sleep(Duration::from_millis(pause.max(1))) => None,
            };
            let until = request.as_ref().map_or(Timestamp(0), |request| request.until);
            let renewed = self.renew(until).await;
            if let Some(request) = request {
                // The receiver is gone if the operation was dropped.
                let _ = request.done.send(if renewed.is_ok() { Ok(()) } else { Err(LeaseEnd) });
            }
            pause = match renewed {
                Ok(()) => self.ttl_millis / 3,
                Err(StoreError::LeaseLost { .. }) => return LeaseEnd,
                Err(error) => {
                    tracing::warn!(%error, "a lease could not be renewed; trying again");
                    // An expired lease can be renewed once the database is back, unless another process took it
                    // first.
                    let grace = if error.is_unavailable() { OUTAGE.as_secs() * 1000 } else { 0 };
                    if self.shared.clock.now()
                        >= Timestamp(self.expires_at.load(Ordering::SeqCst)).plus(grace)
                    {
                        return LeaseEnd;
                    }
                    self.ttl_millis / 12
                }
            };
        }
    }

    /// Renews the lease for its TTL, or until a third of the TTL after `until` if that is later. Never shortens the
    /// lease.
    async fn renew(&self, until: Timestamp) -> Result<(), StoreError> {
        let asked_at = self.shared.clock.now();
        let left = Timestamp(self.expires_at.load(Ordering::SeqCst)).since(asked_at);
        let needed = match until.since(asked_at) {
            0 => 0,
            millis => millis + self.ttl_millis / 3 + 1,
        };
        let ttl = self.ttl_millis.max(left).max(needed);
        self.shared.store.renew(&self.guard, ttl).await?;
        self.expires_at.fetch_max(asked_at.plus(ttl).0, Ordering::SeqCst);
        Ok(())
    }
}
