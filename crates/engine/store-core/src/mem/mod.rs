//! A store in memory: for tests and for the simulator, which injects faults and crashes it.
//!
//! Its futures are always ready at once, so that a simulator without an async runtime can poll them
//! a single time.

mod fault;
mod indexes;
mod ledger;
mod records;
mod state;
mod table;

pub use fault::Fault;

use crate::backend::{Backend, LeaseTables, Snapshots, Tables, Write};
use crate::{Clock, LeaseHolder, StoreError, SystemClock};
use fault::Injected;
use formwork_core_model::{Fence, StackId, Timestamp};
use parking_lot::{Mutex, MutexGuard};
use state::State;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use tokio::sync::watch;

/// The duration of the lease that the other process takes in [`Fault::LeaseLost`].
const STRANGER_TTL_MILLIS: u64 = 60_000;

/// When acknowledged writes are durable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Durability {
    /// When they are acknowledged, as a store must.
    #[default]
    Sync,
    /// After [`MemStore::flush`] only: the mutation "no fsync", which tests must notice.
    None,
}

/// The options of an in-memory store.
#[derive(Clone)]
pub struct MemOptions {
    /// Its clock.
    pub clock: Arc<dyn Clock>,
    /// When writes are durable.
    pub durability: Durability,
    /// Whether it rejects stale fences; not doing so is a mutation that tests must notice.
    pub check_fence: bool,
}

impl Default for MemOptions {
    fn default() -> Self {
        Self { clock: Arc::new(SystemClock), durability: Durability::Sync, check_fence: true }
    }
}

impl fmt::Debug for MemOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MemOptions")
            .field("durability", &self.durability)
            .field("check_fence", &self.check_fence)
            .finish_non_exhaustive()
    }
}

/// A store in memory. Clones are handles to the same store, like several processes on one file.
#[derive(Clone)]
pub struct MemStore {
    shared: Arc<Shared>,
}

impl fmt::Debug for MemStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MemStore").field("options", &self.shared.options).finish_non_exhaustive()
    }
}

struct Shared {
    options: MemOptions,
    inner: Mutex<Inner>,
    signal: watch::Sender<u64>,
}

#[derive(Clone, Default)]
struct Inner {
    /// The current state, which readers see.
    volatile: State,
    /// The state that survives a crash under [`Durability::None`]. Otherwise `volatile` survives.
    durable: State,
    /// How many writes there were.
    writes: u64,
    /// The count that [`MemStore::reads`] returns.
    reads: u64,
    /// The scheduled faults, by the number of the write.
    faults: BTreeMap<u64, Fault>,
    /// Whether the process is dead.
    gone: bool,
}

impl MemStore {
    /// An empty store.
    pub fn new(options: MemOptions) -> Self {
        Self::with(options, Inner::default())
    }

    fn with(options: MemOptions, inner: Inner) -> Self {
        let last = inner.volatile.events.last_key().copied().unwrap_or_default();
        let shared = Shared { options, inner: Mutex::new(inner), signal: watch::Sender::new(last) };
        Self { shared: Arc::new(shared) }
    }

    /// Simulates a crash, and returns the store as the next process finds it, with only the durable writes. Every
    /// later call through this handle or a clone of it fails. Scheduled faults and the count of writes carry over.
    #[must_use]
    pub fn crash(&self) -> Self {
        let mut inner = self.shared.lock();
        let was = std::mem::replace(&mut *inner, Inner { gone: true, ..Inner::default() });
        let left = match self.shared.options.durability {
            Durability::Sync => Inner { gone: false, ..was },
            Durability::None => Inner { volatile: was.durable.clone(), gone: false, ..was },
        };
        Self::with(self.shared.options.clone(), left)
    }

    /// Returns an independent copy, including scheduled faults.
    #[must_use]
    pub fn fork(&self) -> Self {
        Self::with(self.shared.options.clone(), self.shared.lock().clone())
    }

    /// Makes the acknowledged writes durable, under [`Durability::None`].
    pub fn flush(&self) {
        self.shared.lock().flush(self.shared.options.durability);
    }

    /// Returns the number of writes, including failed ones. Every call of [`Store`](crate::Store) that may change
    /// something counts as one.
    pub fn writes(&self) -> u64 {
        self.shared.lock().writes
    }

    /// Returns the number of reads, plus that of the rows and objects in the lists that they have returned.
    pub fn reads(&self) -> u64 {
        self.shared.lock().reads
    }

    /// Schedules a fault for the next write that has none yet.
    pub fn fail_next(&self, fault: Fault) {
        let mut inner = self.shared.lock();
        let mut number = inner.writes;
        while inner.faults.contains_key(&number) {
            number += 1;
        }
        inner.faults.insert(number, fault);
    }

    /// Schedules a fault for the write with this number, counted from 0 like [`writes`](Self::writes).
    pub fn fail_at(&self, number: u64, fault: Fault) {
        self.shared.lock().faults.insert(number, fault);
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Inner> {
        // A panic inside a transaction is caught and undone, so the state is whole.
        self.inner.lock()
    }

    /// Runs a job as one transaction, with the fault that is scheduled for this write, if any.
    fn write<T, E: From<StoreError>>(
        &self,
        write: &Write,
        job: impl FnOnce(&mut dyn Tables) -> Result<T, E>,
    ) -> Result<T, E> {
        let mut inner = self.lock();
        if inner.gone {
            return Err(Injected::Gone.error(write.doing).into());
        }
        let number = inner.writes;
        inner.writes += 1;
        let fault = inner.faults.remove(&number);
        match fault {
            Some(Fault::FailBefore) => return Err(Injected::Asked.error(write.doing).into()),
            Some(Fault::UnavailableBefore) => return Err(Injected::outage(write.doing).into()),
            Some(Fault::Torn) => {
                inner.gone = true;
                return Err(Injected::Asked.error(write.doing).into());
            }
            Some(Fault::LeaseLost) => inner.simulate_takeover(&write.stacks, self.options.clock.now())?,
            Some(Fault::FailAfter | Fault::UnavailableAfter) | None => {}
        }
        let answer = job(&mut inner.tables(&self.options));
        if answer.is_err() {
            inner.volatile.undo();
            return answer;
        }
        inner.volatile.keep();
        self.signal_events(&inner);
        // These faults report a failure although the write is durable.
        let error = match fault {
            Some(Fault::FailAfter) => Injected::Asked.error(write.doing),
            Some(Fault::UnavailableAfter) => Injected::outage(write.doing),
            _ => return answer,
        };
        inner.flush(self.options.durability);
        Err(error.into())
    }

    /// Wakes the subscribers if the newest event has changed.
    fn signal_events(&self, inner: &Inner) {
        let last = inner.volatile.events.last_key().copied().unwrap_or_default();
        self.signal.send_if_modified(|told| std::mem::replace(told, last) != last);
    }
}

impl Inner {
    fn tables<'a>(&'a mut self, options: &MemOptions) -> MemTables<'a> {
        MemTables {
            state: &mut self.volatile,
            now: options.clock.now(),
            check_fence: options.check_fence,
            listed: 0,
        }
    }

    fn flush(&mut self, durability: Durability) {
        if durability == Durability::None {
            self.durable = self.volatile.clone();
        }
    }

    /// Gives the leases of `stacks` to another owner, as a takeover by another process would.
    fn simulate_takeover(&mut self, stacks: &[StackId], now: Timestamp) -> Result<(), StoreError> {
        let mut tables = MemTables { state: &mut self.volatile, now, check_fence: true, listed: 0 };
        for stack in stacks {
            let Some(mut lease) = tables.lease(stack)? else { continue };
            let Some(holder) = lease.holder else { continue };
            lease.fence = Fence(lease.fence.0 + 1);
            let expires_at = now.plus(STRANGER_TTL_MILLIS);
            lease.holder = Some(LeaseHolder { owner: "stranger".into(), since: now, expires_at, ..holder });
            tables.put_lease(&lease)?;
        }
        self.volatile.keep();
        Ok(())
    }
}

/// The tables within one transaction.
struct MemTables<'a> {
    state: &'a mut State,
    now: Timestamp,
    check_fence: bool,
    /// How many rows and objects it has returned in lists.
    listed: usize,
}

impl Backend for MemStore {
    type Snapshots = Self;

    fn snapshots(&self) -> Arc<Self> {
        Arc::new(self.clone())
    }

    fn signal(&self) -> watch::Receiver<u64> {
        self.shared.signal.subscribe()
    }

    async fn write<T, E>(
        &self,
        write: Write,
        job: impl FnOnce(&mut dyn Tables) -> Result<T, E> + Send + 'static,
    ) -> Result<T, E>
    where
        T: Send + 'static,
        E: From<StoreError> + Send + 'static,
    {
        self.shared.write(&write, job)
    }
}

impl Snapshots for MemStore {
    async fn read<T: Send + 'static>(
        &self,
        job: impl Fn(&mut dyn Tables) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        let mut inner = self.shared.lock();
        if inner.gone {
            return Err(Injected::Gone.error("reading"));
        }
        let mut tables = inner.tables(&self.shared.options);
        let answer = job(&mut tables);
        let listed = tables.listed as u64;
        inner.reads += 1 + listed;
        // A reading job changes nothing, and if it did, nobody would see it.
        inner.volatile.undo();
        answer
    }
}
