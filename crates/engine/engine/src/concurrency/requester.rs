//! Identifies the command for which a task makes plugin calls, and enforces its `--parallelism`.
//!
//! The requester is task-local, so that it applies to every call of a request, whichever stage or check makes it.

use crate::reads::recent::RecentReads;
use crate::terraform::roots::RequestRoots;
use formwork_core_model::group::EphemeralValues;
use std::num::NonZeroU16;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

static NEXT_ID: AtomicU64 = AtomicU64::new(1);

tokio::task_local! {
    static CURRENT: Requester;
}

/// A request or an operation. Requesters share a target's limit evenly. The default stands for all other work.
#[derive(Clone, Debug, Default)]
pub struct Requester {
    id: u64,
    bound: Option<ParallelismLimit>,
    reads: Option<Arc<RecentReads>>,
    roots: Option<Arc<RequestRoots>>,
}

#[derive(Clone, Debug)]
struct ParallelismLimit {
    parallelism: NonZeroU16,
    turns: Arc<Semaphore>,
    /// The one turn that the work holds already.
    held: Option<Arc<Semaphore>>,
}

impl Requester {
    /// A new requester that has at most `parallelism` calls in flight.
    pub fn new(parallelism: Option<NonZeroU16>) -> Self {
        let id = NEXT_ID.fetch_add(1, Ordering::Relaxed);
        let bound = |calls: NonZeroU16| ParallelismLimit {
            parallelism: calls,
            turns: Arc::new(Semaphore::new(calls.get().into())),
            held: None,
        };
        let roots = Some(Arc::new(RequestRoots::new(Vec::new())));
        Self { id, bound: parallelism.map(bound), reads: Some(Arc::default()), roots }
    }

    /// The same new requester, with values for the ephemeral variables of root modules.
    #[must_use]
    pub fn with_ephemeral_values(self, values: Vec<EphemeralValues>) -> Self {
        Self { roots: Some(Arc::new(RequestRoots::new(values))), ..self }
    }

    /// The requester of an operation that this one begins.
    pub(crate) fn for_operation(&self) -> Self {
        let new = Self::new(self.parallelism());
        Self { reads: self.reads.clone(), roots: self.roots.clone().or(new.roots), ..new }
    }

    /// The root modules of the request; `None` for work that belongs to no request.
    pub(crate) fn roots(&self) -> Option<&RequestRoots> {
        self.roots.as_deref()
    }

    /// The latest reads of the request's plan; `None` for work that belongs to no request.
    pub(crate) fn recent_reads(&self) -> Option<&RecentReads> {
        self.reads.as_deref()
    }

    /// The requester of this task.
    pub fn current() -> Self {
        CURRENT.try_with(Clone::clone).unwrap_or_default()
    }

    /// Runs a future as this requester. An operation that it begins inherits the `parallelism`.
    pub fn scope<F: Future>(self, future: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, future)
    }

    /// Waits until this task's requester may make another call. Hold the result during the call, and no longer.
    pub async fn turn() -> Option<OwnedSemaphorePermit> {
        Self::current().acquire(1).await
    }

    /// Waits for `count` turns, or for all if there are fewer.
    pub(crate) async fn acquire(&self, count: u16) -> Option<OwnedSemaphorePermit> {
        let bound = self.bound.as_ref()?;
        // The semaphores are never closed.
        let free = Arc::clone(&bound.turns).acquire_many_owned(count.min(bound.parallelism.get()).into());
        let Some(held) = &bound.held else { return free.await.ok() };
        tokio::select! {
            biased;
            turn = Arc::clone(held).acquire_owned() => turn.ok(),
            turn = free => turn.ok(),
        }
    }

    /// The requester for work that holds a turn already. Its calls can always use that turn, since waiting only for
    /// another could deadlock.
    pub(crate) fn within_turn(&self) -> Self {
        let with_held =
            |bound: ParallelismLimit| ParallelismLimit { held: Some(Arc::new(Semaphore::new(1))), ..bound };
        Self { bound: self.bound.clone().map(with_held), ..self.clone() }
    }

    /// Its number, which is 0 for the default.
    pub(crate) fn id(&self) -> u64 {
        self.id
    }

    pub(crate) fn parallelism(&self) -> Option<NonZeroU16> {
        self.bound.as_ref().map(|bound| bound.parallelism)
    }

    /// The requester of a recovered operation. The parallelism of the command that resumes it binds too.
    pub(crate) fn resumed(stored: Option<NonZeroU16>) -> Self {
        Self::new(stored.into_iter().chain(Self::current().parallelism()).min())
    }
}
