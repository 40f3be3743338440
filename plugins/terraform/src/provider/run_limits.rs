//! Limits the calls that the runs of modules make to one process.
//!
//! Each run makes ten calls at once, and many run side by side. Terraform makes ten for all its modules together, and a
//! provider that does not retry may fail with more.

use super::pool::lock;
use crate::type_facts::FACTS;
use formwork_model::OperationId;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, Weak};
use tokio::sync::Semaphore;

/// Terraform's default `-parallelism`.
const CAUTIOUS_CALLS: usize = 10;

/// The limits of one process. Each operation has its own, so that none waits for another's slow writes.
pub(crate) struct RunLimits {
    calls: usize,
    in_use: Mutex<HashMap<Option<OperationId>, Weak<Semaphore>>>,
}

impl RunLimits {
    /// The limits for the provider with a name such as `aws`.
    pub(crate) fn new(provider: &str) -> Self {
        let takes_many = FACTS.many_writes.has(&format!("{provider}_"));
        Self {
            calls: if takes_many { Semaphore::MAX_PERMITS } else { CAUTIOUS_CALLS },
            in_use: Mutex::default(),
        }
    }

    /// The permits that the runs of an operation share, or those of plans.
    pub(crate) fn of(&self, operation: Option<&OperationId>) -> Arc<Semaphore> {
        let mut in_use = lock(&self.in_use);
        in_use.retain(|_, permits| permits.strong_count() > 0);
        let known = in_use.entry(operation.cloned()).or_default();
        let permits = known.upgrade().unwrap_or_else(|| Arc::new(Semaphore::new(self.calls)));
        *known = Arc::downgrade(&permits);
        permits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_runs_of_an_operation_share_ten_calls_unless_the_provider_retries() {
        let operation = OperationId::from("op_one");
        for (provider, has_room) in [("consul", false), ("aws", true)] {
            let limits = RunLimits::new(provider);
            let _taken = limits.of(Some(&operation)).try_acquire_many_owned(10).expect("ten are free");
            assert_eq!(limits.of(Some(&operation)).available_permits() > 0, has_room, "{provider}");
            assert!(limits.of(None).available_permits() >= 10);
        }
    }
}
