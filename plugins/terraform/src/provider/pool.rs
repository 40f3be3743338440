//! The running providers: one for each target configuration, started on first use and ended when idle.
//!
//! Providers log in once and expect to live for one plan or apply. So an operation keeps the process that it first gets,
//! and for other work a process that stays in use is renewed.
//!
//! **Architecture invariant:** the cap on processes delays only background work, and ends no process that is in use.

use super::caller::{Caller, CommonDirectory, END_POLL_INTERVAL, HostOperation};
use super::{ChangeRegistration, Process};
use crate::failure::Failure;
use crate::options::is_on_server;
use formwork_model::OperationId;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared, join_all};
use parking_lot::Mutex;
use sha2::{Digest as _, Sha256};
use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::Instant;

/// How long a failed start is answered from memory, so that a thousand reads do not start a thousand processes.
const REMEMBER_FAILURE: Duration = Duration::from_secs(3);
/// How often a process is checked for calls that still use it.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long a process must be unused before it counts as idle under the cap, and not as between two calls.
const SHORTEST_IDLE: Duration = Duration::from_millis(750);
/// How long background work waits for room before it exceeds the cap. The host takes a target that has not answered within
/// a minute for unreachable.
const LONGEST_WAIT: Duration = Duration::from_secs(30);

/// The digest of a target's configuration.
pub(crate) type Key = [u8; 32];

type Started = Result<Arc<Process>, (Failure, Instant)>;

type Starting = Shared<BoxFuture<'static, Started>>;

/// The process of one configuration, which may still be starting or may have failed to start.
struct Slot {
    started: Starting,
    created: Instant,
    used: Instant,
}

impl Slot {
    fn process(&self) -> Option<&Arc<Process>> {
        self.started.peek()?.as_ref().ok()
    }

    /// The time since a call or an operation last had its process; `None` if one has it now, or waits for its start.
    fn unused_for(&mut self) -> Option<Duration> {
        let is_awaited = self.started.strong_count().is_some_and(|count| count > 1);
        if is_awaited || self.process().is_some_and(|process| Arc::strong_count(process) > 1) {
            self.used = Instant::now();
            return None;
        }
        Some(self.used.elapsed())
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

/// A process that stays until an operation ends.
struct Kept {
    key: Key,
    operation: OperationId,
    process: Arc<Process>,
}

/// The limits of a pool.
#[derive(Clone, Copy)]
pub(crate) struct PoolLimits {
    pub(crate) idle: Duration,
    pub(crate) renew_after: Duration,
    pub(crate) max_processes: usize,
}

/// The processes of a pool.
#[derive(Default)]
struct State {
    /// The processes that get new work.
    slots: HashMap<Key, Slot>,
    /// The processes that were renewed, and may still have calls.
    earlier: Vec<(Key, Weak<Process>)>,
    kept: Vec<Kept>,
}

impl State {
    /// The process that an operation keeps. Without a server, the calls outside any operation are the same command's.
    fn kept_for(&self, key: Key, operation: Option<&HostOperation>) -> Option<Arc<Process>> {
        let found = self.kept.iter().find(|kept| {
            let is_own = operation.map_or(!is_on_server(), |operation| operation.id == kept.operation);
            is_own && kept.key == key && kept.process.is_usable() && !kept.process.is_outdated()
        });
        found.map(|kept| Arc::clone(&kept.process))
    }

    /// The number of processes that run or are starting.
    fn count(&self) -> usize {
        let renewed = self.earlier.iter().filter(|(key, weak)| {
            let current = self.slots.get(key).and_then(Slot::process);
            weak.strong_count() > 0 && current.is_none_or(|process| Arc::as_ptr(process) != weak.as_ptr())
        });
        self.slots.len() + renewed.count()
    }

    /// Ends idle processes, the longest unused first, until at most `wanted` are left. Returns
    /// whether that was reached.
    fn shrink_to(&mut self, wanted: usize) -> bool {
        while self.count() > wanted {
            let unused = self.slots.iter_mut().filter_map(|(key, slot)| Some((slot.unused_for()?, *key)));
            match unused.max() {
                Some((time, key)) if time >= SHORTEST_IDLE => self.end(key),
                _ => return false,
            }
        }
        true
    }

    /// Removes a slot, and shuts its process down.
    fn end(&mut self, key: Key) {
        if let Some(process) = self.slots.remove(&key).as_ref().and_then(Slot::process).cloned() {
            self.earlier.retain(|(_, weak)| weak.as_ptr() != Arc::as_ptr(&process));
            tokio::spawn(async move { process.shut_down().await });
        }
    }

    /// Whether operations keep all processes, so that none will soon be idle.
    fn is_all_kept(&self) -> bool {
        self.slots.keys().all(|key| self.kept.iter().any(|kept| kept.key == *key))
    }
}

/// The provider processes, by the digests of their configurations.
pub(crate) struct Pool {
    state: Arc<Mutex<State>>,
    limits: PoolLimits,
}

impl Pool {
    pub(crate) fn new(limits: PoolLimits) -> Self {
        Self { state: Arc::default(), limits }
    }

    /// The [caller](Caller)'s process for a configuration. `start` runs in a task of its own, so it continues if its caller
    /// is cancelled.
    pub(crate) async fn get<F>(&self, key: Key, start: impl FnOnce() -> F) -> Result<Arc<Process>, Failure>
    where
        F: Future<Output = Result<Arc<Process>, Failure>> + Send + 'static,
    {
        let caller = Caller::current();
        let operation = caller.operation();
        let asked = Instant::now();
        let started = loop {
            {
                let mut state = self.state.lock();
                if let Some(process) = state.kept_for(key, operation.as_ref()) {
                    return Ok(process);
                }
                let must_wait = caller.is_background
                    && asked.elapsed() < LONGEST_WAIT
                    && !state.slots.contains_key(&key)
                    && !state.shrink_to(self.limits.max_processes - 1)
                    && !state.is_all_kept();
                if !must_wait {
                    break self.find_or_start(&mut state, key, &caller, start);
                }
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        };
        let process = started.await.map_err(|(failure, _)| failure)?;
        Ok(match operation {
            Some(operation) => self.keep(key, operation, process),
            None => process,
        })
    }

    /// The start of the process that gets new work. A new one takes the place of an idle one, if the pool is full.
    fn find_or_start<F>(
        &self,
        state: &mut State,
        key: Key,
        caller: &Caller,
        start: impl FnOnce() -> F,
    ) -> Starting
    where
        F: Future<Output = Result<Arc<Process>, Failure>> + Send + 'static,
    {
        let mut old = None;
        if let Some(slot) = state.slots.get_mut(&key).filter(|slot| slot.is_usable()) {
            let is_aged = slot.created.elapsed() >= self.limits.renew_after;
            old = slot.process().filter(|process| is_aged || process.is_outdated()).cloned();
            if old.is_none() {
                slot.used = Instant::now();
                return slot.started.clone();
            }
        }
        if let Some(old) = &old {
            state.earlier.retain(|(_, weak)| weak.strong_count() > 0 && weak.as_ptr() != Arc::as_ptr(old));
            state.earlier.push((key, Arc::downgrade(old)));
        }
        let started = start().map(move |result| choose_after_start(result, old)).boxed().shared();
        tokio::spawn(started.clone().map(drop));
        let now = Instant::now();
        state.slots.insert(key, Slot { started: started.clone(), created: now, used: now });
        let watch = IdleWatch { key, created: now, limits: self.limits, directory: caller.directory.clone() };
        tokio::spawn(watch.run(Arc::downgrade(&self.state)));
        state.shrink_to(self.limits.max_processes);
        started
    }

    /// Keeps a process until an operation ends. Returns the one that it has already, if another call was first.
    fn keep(&self, key: Key, operation: HostOperation, process: Arc<Process>) -> Arc<Process> {
        let mut state = self.state.lock();
        if let Some(first) = state.kept_for(key, Some(&operation)) {
            return first;
        }
        let is_watched = state.kept.iter().any(|kept| kept.operation == operation.id);
        state.kept.retain(|kept| kept.key != key || kept.operation != operation.id);
        state.kept.push(Kept { key, operation: operation.id.clone(), process: Arc::clone(&process) });
        if !is_watched {
            tokio::spawn(release_after(operation, Arc::downgrade(&self.state)));
        }
        process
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
        let state = self.state.lock();
        let renewed =
            state.earlier.iter().filter(|(of, _)| *of == key).filter_map(|(_, weak)| weak.upgrade());
        let mut all = renewed.chain(state.slots.get(&key).and_then(Slot::process).cloned());
        let process = all
            .find(|candidate| candidate.is_usable() && candidate.is_changing(operation))
            .unwrap_or_else(|| Arc::clone(own));
        let registration = process.register_change(operation)?;
        Some((process, registration))
    }

    /// Ends every process that has started.
    pub(crate) async fn shut_down(&self) {
        let State { slots, earlier, kept } = std::mem::take(&mut *self.state.lock());
        let mut running: Vec<_> = earlier.iter().filter_map(|(_, weak)| weak.upgrade()).collect();
        running.extend(slots.values().filter_map(Slot::process).cloned());
        running.extend(kept.into_iter().map(|kept| kept.process));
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

/// Releases an operation's processes once it has ended.
async fn release_after(operation: HostOperation, state: Weak<Mutex<State>>) {
    while operation.is_running() {
        tokio::time::sleep(END_POLL_INTERVAL).await;
    }
    if let Some(state) = state.upgrade() {
        state.lock().kept.retain(|kept| kept.operation != operation.id);
    }
}

/// Ends the process of one slot once it has been unused for long enough, or the pool is over its cap.
struct IdleWatch {
    key: Key,
    /// Tells the slot from its successors.
    created: Instant,
    limits: PoolLimits,
    directory: Option<CommonDirectory>,
}

impl IdleWatch {
    async fn run(self, state: Weak<Mutex<State>>) {
        // The operations that were running when its time was up. One may need the login of its plan only in a late step.
        let mut awaited: Option<Vec<HostOperation>> = None;
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            let Some(shared) = state.upgrade() else { return };
            let mut state = shared.lock();
            state.shrink_to(self.limits.max_processes);
            let Some(slot) = state.slots.get_mut(&self.key).filter(|slot| slot.created == self.created)
            else {
                return;
            };
            if slot.unused_for().is_none_or(|time| time < self.limits.idle) {
                awaited = None;
                continue;
            }
            let operations = awaited
                .get_or_insert_with(|| self.directory.as_ref().map_or_default(CommonDirectory::running));
            operations.retain(HostOperation::is_running);
            if operations.is_empty() {
                state.end(self.key);
                return;
            }
        }
    }
}

/// A digest that differs for any two lists.
pub(crate) fn digest(parts: &[&[u8]]) -> Key {
    let mut digest = Sha256::new();
    for part in parts {
        digest.update(part.len().to_le_bytes());
        digest.update(part);
    }
    digest.finalize().into()
}
