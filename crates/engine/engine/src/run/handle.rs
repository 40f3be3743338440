//! The handle through which other tasks follow and cancel a running operation.

use formwork_core_model::{Failure, OperationId, OperationStatus, Plan, RowId};
use formwork_engine_core::{Input, Waiting};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use tokio::sync::{mpsc, watch};

/// The maximum number of external requests queued for an operation.
const INBOX_CAPACITY: usize = 64;

/// A handle to a running operation. Dropping it does not stop the operation.
#[derive(Clone)]
pub struct OperationHandle(Arc<Inner>);

struct Inner {
    id: OperationId,
    plan: Arc<Plan>,
    inbox: mpsc::Sender<Input>,
    waiting: watch::Receiver<Vec<Waiting>>,
    finished: watch::Receiver<Option<Finished>>,
}

/// How an operation left this process.
#[derive(Clone, Debug, PartialEq)]
pub enum Finished {
    /// The operation finished.
    Done {
        /// Succeeded or failed.
        status: OperationStatus,
        /// Why it failed.
        failure: Option<Failure>,
    },
    /// Another process took it over and continues it.
    Lost,
    /// This process left it unfinished, because it is shutting down or cannot reach the store. The next recovery
    /// continues it.
    Left,
}

/// The ends of a handle's channels that the operation's task holds, and the state that outlives a driver.
pub(crate) struct TaskChannels {
    pub(crate) inbox: mpsc::Receiver<Input>,
    pub(crate) waiting: watch::Sender<Vec<Waiting>>,
    pub(crate) finished: watch::Sender<Option<Finished>>,
    /// Whether the value published in `waiting` may be out of date.
    pub(crate) is_outdated: bool,
    /// Requests that may not be durable yet. They are repeated after a recovery.
    pub(crate) unsettled: Vec<Input>,
    /// Rows whose deletion the store rejected. They are passed to the operation after a recovery.
    pub(crate) refused: BTreeMap<RowId, Failure>,
}

impl OperationHandle {
    pub(crate) fn new(id: OperationId, plan: Arc<Plan>) -> (Self, TaskChannels) {
        let (inbox_sender, inbox) = mpsc::channel(INBOX_CAPACITY);
        let (waiting_sender, waiting) = watch::channel(Vec::new());
        let (finished_sender, finished) = watch::channel(None);
        let handle = Self(Arc::new(Inner { id, plan, inbox: inbox_sender, waiting, finished }));
        let channels = TaskChannels {
            inbox,
            waiting: waiting_sender,
            finished: finished_sender,
            is_outdated: true,
            unsettled: Vec::new(),
            refused: BTreeMap::new(),
        };
        (handle, channels)
    }

    /// The operation's id.
    pub fn id(&self) -> &OperationId {
        &self.0.id
    }

    /// The plan that the operation executes.
    pub fn plan(&self) -> &Arc<Plan> {
        &self.0.plan
    }

    /// Waits until the operation finishes or leaves this process.
    pub async fn finished(&self) -> Finished {
        let mut finished = self.0.finished.clone();
        match finished.wait_for(Option::is_some).await {
            Ok(ending) => ending.clone().unwrap_or(Finished::Left),
            // The task ended without a result: it was aborted, or the runtime is shutting down.
            Err(_) => Finished::Left,
        }
    }

    /// Waits until this process leaves the operation unfinished ([`Finished::Left`]). Never returns if the
    /// operation finishes or another process takes it over.
    pub async fn given_up(&self) {
        if self.finished().await != Finished::Left {
            std::future::pending::<()>().await;
        }
    }

    /// The steps that are waiting, and what each waits for. The list may be slightly out of date.
    pub fn waiting(&self) -> Vec<Waiting> {
        self.0.waiting.borrow().clone()
    }

    /// Sends an input to the operation, waiting while its inbox is full. Returns `false` if it no longer runs.
    pub(crate) async fn send(&self, input: Input) -> bool {
        self.0.inbox.send(input).await.is_ok()
    }
}

impl fmt::Debug for OperationHandle {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "OperationHandle({})", self.id())
    }
}
