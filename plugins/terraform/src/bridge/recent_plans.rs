//! The provider's plans of creates, kept for the apply that follows. A create then costs one call instead of three.
//!
//! A plan is kept only if all values are known and there is no `depends_on`. It is used once, for the same configuration,
//! by the process that made it. So is the result of a plan's lookup, for the same name.

use super::existing::Found;
use crate::calls::{Planned, ProviderSession};
use crate::declared::CheckedDeclaration;
use crate::provider::Process;
use parking_lot::{Mutex, MutexGuard};
use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// How long a plan is kept at most.
const LIFETIME: Duration = Duration::from_secs(120);
/// The most bytes of configuration whose plans are kept, and how many each plan counts for at least.
const MAX_BYTES: usize = 16 * 1024 * 1024;
const MIN_BYTES_PER_PLAN: usize = 2048;

#[derive(Default)]
pub(super) struct RecentPlans(Arc<Mutex<PlanCache>>);

#[derive(Default)]
struct PlanCache {
    /// By type and digest of the configuration.
    plans: HashMap<(String, String), (Weak<Process>, Planned)>,
    /// By process and name.
    found: HashMap<(usize, String), (Weak<Process>, Found)>,
    /// The size of all that was added since the map was last emptied.
    bytes: usize,
}

impl RecentPlans {
    /// Caches the plan of a create, unless the cache is full.
    pub(super) fn keep(&self, session: &ProviderSession, declared: &CheckedDeclaration, planned: Planned) {
        if let Some(mut kept) = self.with_room_for(declared.size.max(MIN_BYTES_PER_PLAN)) {
            kept.plans.insert(key(session, declared), (Arc::downgrade(&session.process), planned));
        }
    }

    /// Caches the result of a lookup, unless the cache is full.
    pub(super) fn keep_found(&self, session: &ProviderSession, name: &str, found: Found) {
        if let Some(mut kept) = self.with_room_for(2 * name.len()) {
            // The weak reference keeps another process from getting the address.
            kept.found.insert(found_key(session, name), (Arc::downgrade(&session.process), found));
        }
    }

    /// Removes and returns the cached result of a lookup.
    pub(super) fn take_found(&self, session: &ProviderSession, name: &str) -> Option<Found> {
        Some(self.0.lock().found.remove(&found_key(session, name))?.1)
    }

    /// Counts an entry, and returns the cache unless it is full. The first entry starts a timer that empties it.
    fn with_room_for(&self, bytes: usize) -> Option<MutexGuard<'_, PlanCache>> {
        let mut kept = self.0.lock();
        if kept.bytes == 0 {
            // Plans hold secrets, and most are never applied.
            let shared = Arc::clone(&self.0);
            tokio::spawn(async move {
                tokio::time::sleep(LIFETIME).await;
                *shared.lock() = PlanCache::default();
            });
        }
        kept.bytes = kept.bytes.saturating_add(bytes);
        (kept.bytes <= MAX_BYTES).then_some(kept)
    }

    /// A copy of the cached plan of a declaration, if the session's process made it.
    pub(super) fn get(&self, session: &ProviderSession, declared: &CheckedDeclaration) -> Option<Planned> {
        let kept = self.0.lock();
        let (process, planned) = kept.plans.get(&key(session, declared))?;
        (process.as_ptr() == Arc::as_ptr(&session.process)).then(|| planned.clone())
    }

    /// Removes the cached plan of a declaration, and returns it if the session's process made it.
    pub(super) fn take(&self, session: &ProviderSession, declared: &CheckedDeclaration) -> Option<Planned> {
        let (process, planned) = self.0.lock().plans.remove(&key(session, declared))?;
        (process.as_ptr() == Arc::as_ptr(&session.process)).then_some(planned)
    }
}

fn key(session: &ProviderSession, declared: &CheckedDeclaration) -> (String, String) {
    (session.kind.name.clone(), declared.digest.clone())
}

fn found_key(session: &ProviderSession, name: &str) -> (usize, String) {
    (Arc::as_ptr(&session.process).addr(), name.to_owned())
}
