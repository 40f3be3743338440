//! The running providers: one for each target configuration, started on first use and ended when idle.
//!
//! Providers log in once and expect to live for one plan or apply, so a process that stays in use is renewed.

use super::{ChangeRegistration, Process};
use crate::failure::Failure;
use formwork_model::OperationId;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared, join_all};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use tokio::time::Instant;

/// How long a failed start is answered from memory, so that a thousand reads do not start a thousand processes.
const REMEMBER_FAILURE: Duration = Duration::from_secs(3);
/// How often a renewed process is checked for calls that still use it.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The digest of a target's configuration.
pub(crate) type Key = [u8; 32];

type Started = Result<Arc<Process>, (Failure, Instant)>;

/// The process of one configuration, which may still be starting or may have failed to start.
struct Slot {
    started: Shared<BoxFuture<'static, Started>>,
    created: Instant,
    used: Instant,
}

impl Slot {
    fn process(&self) -> Option<&Arc<Process>> {
        self.started.peek()?.as_ref().ok()
    }

    /// Whether a caller gets this slot's result: it is starting, its process is usable, or it has only just failed.
    fn is_usable(&self) -> bool {
        match self.started.peek() {
            None => true,
            Some(Ok(process)) => process.is_usable(),
            Some(Err((_, at))) => at.elapsed() < REMEMBER_FAILURE,
        }
    }
}

/// The provider processes, by the digests of their configurations.
pub(crate) struct Pool {
    slots: Arc<Mutex<HashMap<Key, Slot>>>,
    /// The processes that were renewed, and may still have calls. It is locked after `slots`.
    earlier: Mutex<Vec<(Key, Weak<Process>)>>,
    idle: Duration,
    renew_after: Duration,
}

impl Pool {
    pub(crate) fn new(idle: Duration, renew_after: Duration) -> Self {
        Self { slots: Arc::default(), earlier: Mutex::default(), idle, renew_after }
    }

    /// The process for a configuration. `start` runs in a task of its own, so it continues if its caller is cancelled.
    pub(crate) async fn get<F>(&self, key: Key, start: impl FnOnce() -> F) -> Result<Arc<Process>, Failure>
    where
        F: Future<Output = Result<Arc<Process>, Failure>> + Send + 'static,
    {
        let started = {
            let mut slots = lock(&self.slots);
            let usable = slots.get_mut(&key).filter(|slot| slot.is_usable());
            let old = usable.as_deref().filter(|slot| {
                slot.created.elapsed() >= self.renew_after
                    || slot.process().is_some_and(|process| process.is_outdated())
            });
            let old = old.and_then(Slot::process).cloned();
            // `old` is set if the slot's process is due for renewal.
            if old.is_none()
                && let Some(slot) = usable
            {
                slot.used = Instant::now();
                slot.started.clone()
            } else {
                if let Some(old) = &old {
                    let mut earlier = lock(&self.earlier);
                    earlier.retain(|(_, weak)| weak.strong_count() > 0 && weak.as_ptr() != Arc::as_ptr(old));
                    earlier.push((key, Arc::downgrade(old)));
                }
                let starting = start().map(move |result| choose_after_start(result, old));
                let started = starting.boxed().shared();
                tokio::spawn(started.clone().map(drop));
                let now = Instant::now();
                if slots.insert(key, Slot { started: started.clone(), created: now, used: now }).is_none() {
                    tokio::spawn(end_when_idle(Arc::downgrade(&self.slots), key, self.idle));
                }
                started
            }
        };
        started.await.map_err(|(failure, _)| failure)
    }

    /// Registers a change with the process that runs its operation's other changes, or else with `own`; `None` if that
    /// is retired. Providers keep conflicting changes apart with locks in their memory, which two processes do not share.
    /// Other operations do not join, or overlapping ones would keep an old process for ever.
    pub(crate) fn register_change(
        &self,
        key: Key,
        own: &Arc<Process>,
        operation: Option<&OperationId>,
    ) -> Option<(Arc<Process>, ChangeRegistration)> {
        let slots = lock(&self.slots);
        let earlier = lock(&self.earlier);
        let renewed = earlier.iter().filter(|(of, _)| *of == key).filter_map(|(_, weak)| weak.upgrade());
        let mut all = renewed.chain(slots.get(&key).and_then(Slot::process).cloned());
        let process = all
            .find(|candidate| candidate.is_usable() && candidate.is_changing(operation))
            .unwrap_or_else(|| Arc::clone(own));
        let registration = process.register_change(operation)?;
        Some((process, registration))
    }

    /// Ends every process that has started.
    pub(crate) async fn shut_down(&self) {
        let slots = std::mem::take(&mut *lock(&self.slots));
        let mut running: Vec<_> = lock(&self.earlier).iter().filter_map(|(_, weak)| weak.upgrade()).collect();
        running.extend(slots.values().filter_map(Slot::process).cloned());
        join_all(running.iter().map(|process| process.shut_down())).await;
    }
}

/// The process to use after a start. The `old` one stays if the start failed: its session may outlast the token that it
/// logged in with.
fn choose_after_start(started: Result<Arc<Process>, Failure>, old: Option<Arc<Process>>) -> Started {
    match (started, old) {
        (Ok(process), Some(old)) => {
            tokio::spawn(end_when_unused(old));
            Ok(process)
        }
        (Err(failure), Some(old)) if old.try_keep() => {
            tracing::warn!("cannot renew a provider's process, so it stays in use: {failure}");
            Ok(old)
        }
        (started, _) => started.map_err(|failure| (failure, Instant::now())),
    }
}

/// Shuts a renewed process down once no call holds it any more.
async fn end_when_unused(process: Arc<Process>) {
    while Arc::strong_count(&process) > 1 {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    process.shut_down().await;
}

/// Watches one slot, and removes it and ends its process once it has been unused for `idle`.
async fn end_when_idle(slots: Weak<Mutex<HashMap<Key, Slot>>>, key: Key, idle: Duration) {
    loop {
        tokio::time::sleep(idle / 5).await;
        let Some(slots) = slots.upgrade() else { return };
        let ended = {
            let mut slots = lock(&slots);
            let Some(slot) = slots.get_mut(&key) else { return };
            let is_busy = match slot.started.peek() {
                None => true,
                Some(started) => started.as_ref().is_ok_and(|process| Arc::strong_count(process) > 1),
            };
            if is_busy {
                slot.used = Instant::now();
            }
            if slot.used.elapsed() < idle {
                continue;
            }
            slots.remove(&key)
        };
        if let Some(Ok(process)) = ended.as_ref().and_then(|slot| slot.started.peek()) {
            process.shut_down().await;
        }
        return;
    }
}

/// Locks a mutex, even a poisoned one: no lock of the bridge guards an invariant that a panic could break.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
