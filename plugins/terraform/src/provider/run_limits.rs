//! Limits the calls that the runs of modules, and the plain resources beside them, make to one process.
//!
//! Each run makes ten calls at once, and many run side by side. Terraform makes ten for everything together, and a
//! provider that does not retry may fail with more.

use crate::type_facts::FACTS;
use crate::wire::Method;
use formwork_model::OperationId;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};

/// Terraform's default `-parallelism`.
pub(crate) const CALLS_OF_RUN: u16 = 10;
/// If no permit is granted for this long, slow calls hold them all.
const STANDSTILL: Duration = Duration::from_secs(2);
/// The number of such periods that a read waits in a queue which moves.
const MOST_PERIODS: u32 = 5;

/// The limits of one process. Each operation has its own, so that none waits for another's slow writes.
pub(crate) struct RunLimits {
    takes_many: bool,
    in_use: Mutex<HashMap<Option<OperationId>, Weak<Permits>>>,
}

impl RunLimits {
    /// The limits for the provider with a name such as `aws`.
    pub(crate) fn new(provider: &str) -> Self {
        Self { takes_many: FACTS.many_writes.has(&format!("{provider}_")), in_use: Mutex::default() }
    }

    /// The permits that the runs of an operation share, or those of plans. The engine enforces a `parallelism` itself.
    pub(crate) fn permits(&self, operation: Option<&OperationId>, parallelism: Option<u64>) -> Arc<Permits> {
        if self.takes_many || parallelism.is_some_and(|calls| calls > u64::from(CALLS_OF_RUN)) {
            return Arc::new(Permits::new(Semaphore::MAX_PERMITS));
        }
        let permits = self.shared_by(operation);
        permits.has_runs.store(true, Ordering::Relaxed);
        permits
    }

    /// The permits for a plain resource. It shares a process with runs only in an operation.
    pub(crate) fn of_resource(&self, operation: Option<&OperationId>) -> ResourcePermits {
        ResourcePermits((operation.is_some() && !self.takes_many).then(|| self.shared_by(operation)))
    }

    fn shared_by(&self, operation: Option<&OperationId>) -> Arc<Permits> {
        let mut in_use = self.in_use.lock();
        in_use.retain(|_, permits| permits.strong_count() > 0);
        let known = in_use.entry(operation.cloned()).or_default();
        let permits = known.upgrade().unwrap_or_else(|| Arc::new(Permits::new(CALLS_OF_RUN.into())));
        *known = Arc::downgrade(&permits);
        permits
    }
}

/// A plain resource's access to the permits of its operation.
pub(crate) struct ResourcePermits(Option<Arc<Permits>>);

impl ResourcePermits {
    /// Counts a call against the limit. It waits only once a run shares that limit: until then the engine bounds the calls,
    /// and the user may have asked for more than ten.
    pub(crate) async fn acquire(&self, method: Method) -> Option<SemaphorePermit<'_>> {
        let permits = self.0.as_ref()?;
        if !permits.has_runs.load(Ordering::Relaxed) {
            permits.shared.try_acquire().ok()
        } else if method == Method::Apply {
            permits.acquire().await
        } else {
            permits.acquire_to_read().await
        }
    }
}

/// The permits for calls. Their semaphores are never closed, so none is refused.
pub(crate) struct Permits {
    shared: Semaphore,
    /// How often a shared one was granted.
    grants: AtomicU64,
    spare: Semaphore,
    has_runs: AtomicBool,
}

impl Permits {
    fn new(calls: usize) -> Self {
        Self {
            shared: Semaphore::new(calls),
            grants: AtomicU64::new(0),
            spare: Semaphore::new(1),
            has_runs: AtomicBool::new(false),
        }
    }

    /// Waits for one of the shared permits.
    pub(crate) async fn acquire(&self) -> Option<SemaphorePermit<'_>> {
        let permit = self.shared.acquire().await.ok();
        self.grants.fetch_add(1, Ordering::Relaxed);
        permit
    }

    /// Like [`Self::acquire`], but takes the spare permit at a standstill or after a long wait. A read or a plan has a
    /// time limit, which another run's slow creates would outlast.
    pub(crate) async fn acquire_to_read(&self) -> Option<SemaphorePermit<'_>> {
        tokio::select! {
            biased;
            permit = self.acquire() => permit,
            permit = self.spare_at_standstill() => permit,
        }
    }

    async fn spare_at_standstill(&self) -> Option<SemaphorePermit<'_>> {
        for _ in 0..MOST_PERIODS {
            let before = self.grants.load(Ordering::Relaxed);
            tokio::time::sleep(STANDSTILL).await;
            if self.grants.load(Ordering::Relaxed) == before {
                break;
            }
        }
        self.spare.acquire().await.ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;

    #[test]
    fn the_runs_of_an_operation_share_ten_calls_unless_the_provider_retries_or_the_user_asks() {
        let operation = OperationId::from("op_one");
        for (provider, parallelism, has_room) in [
            ("consul", None, false),
            ("consul", Some(10), false),
            ("consul", Some(50), true),
            ("aws", None, true),
        ] {
            let limits = RunLimits::new(provider);
            let first = limits.permits(Some(&operation), parallelism);
            let _taken = first.shared.try_acquire_many(10).expect("ten are free");
            let second = limits.permits(Some(&operation), parallelism);
            assert_eq!(second.shared.available_permits() > 0, has_room, "{provider}, {parallelism:?}");
            assert!(limits.permits(None, None).shared.available_permits() >= 10);
        }
    }

    #[tokio::test]
    async fn plain_resources_and_runs_make_ten_calls_together() {
        let operation = OperationId::from("op_one");
        let limits = RunLimits::new("consul");
        let resource = limits.of_resource(Some(&operation));
        let mut changes = Vec::new();
        for _ in 0..CALLS_OF_RUN {
            changes.push(resource.acquire(Method::Apply).await);
        }
        let _with_flag = limits.permits(Some(&operation), Some(50));
        assert!(resource.acquire(Method::Apply).now_or_never().is_some(), "the engine's limit applies");

        let run = limits.permits(Some(&operation), None);
        assert!(run.acquire().now_or_never().is_none(), "earlier changes count");
        drop(changes.pop());
        let change_of_run = run.acquire().await;
        assert!(resource.acquire(Method::Apply).now_or_never().is_none());
        assert!(resource.acquire(Method::Read).now_or_never().is_none());
        drop(change_of_run);
        assert!(resource.acquire(Method::Apply).await.is_some());
    }

    #[tokio::test]
    async fn a_read_does_not_wait_for_the_end_of_slow_changes() {
        let permits = Permits::new(1);
        let _change = permits.acquire().await;
        assert!(permits.acquire_to_read().now_or_never().is_none());
        let read = tokio::time::timeout(STANDSTILL * 10, permits.acquire_to_read()).await;
        assert!(read.expect("the spare permit").is_some());
    }
}
