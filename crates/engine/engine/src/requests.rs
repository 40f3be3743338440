//! The engine's request, result and error types.

use crate::calls::rate::Share;
use formwork_core_model::{
    ActorId, Catalog, Failure, NativeId, OperationId, OperationKind, Plan, PlanAttachments, ProjectId, Row,
    RowId, SecretSlots, StepId, Timestamp, TypeName,
};
use formwork_store_core::{AuditRecord, HistoryEntry, LeaseHolder, ObjectWrite, StoreError};
use std::collections::BTreeMap;
use std::sync::Arc;

/// An operation to begin.
#[derive(Debug)]
pub struct BeginRequest {
    /// Its id.
    pub id: OperationId,
    /// The kind of operation.
    pub kind: OperationKind,
    /// The project.
    pub project: ProjectId,
    /// The caller.
    pub actor: ActorId,
    /// The caller's W3C trace context (`traceparent`), which is passed to providers.
    pub trace: Option<String>,
    /// The plan to execute.
    pub plan: Arc<Plan>,
    /// The plan to store, if `plan` has live values that contain a secret. That one is then stored encrypted, until the
    /// operation ends.
    pub concealed_plan: Option<Arc<Plan>>,
    /// The plaintexts of the plan's slots.
    pub secrets: SecretSlots,
    /// The other facts that the operation needs.
    pub attachments: PlanAttachments,
    /// All rows of the plan's stacks, and rows of other stacks that steps refer to.
    pub rows: Vec<Row>,
    /// The ids of the plan's new rows: the n-th is `RowRef::New(n)`.
    pub minted: Vec<RowId>,
    /// Records of `control` to store in the same commit.
    pub objects: Vec<ObjectWrite>,
    /// Objects that must exist in the store when the operation begins.
    pub requires: Vec<String>,
    /// The access decisions that allow the operation, written atomically with it.
    pub audit: Vec<AuditRecord>,
    /// The user's decisions about unknown outcomes of earlier operations: for each `resolve` step, the object to
    /// adopt, or `None` if the call created none.
    pub decisions: BTreeMap<StepId, Option<NativeId>>,
    /// For each step that adopts an object: the rows that have or adopt its type and id in another scope.
    pub elsewhere: BTreeMap<StepId, Vec<RowId>>,
    /// The note of the operation's first event.
    pub note: Option<String>,
    /// Whether its plan leaves a part of the request undone, as that of an incomplete rollback does.
    pub is_incomplete: bool,
    /// Its history entries.
    pub history: Vec<HistoryEntry>,
}

/// Why an operation did not begin. Nothing is stored in that case.
#[derive(Debug, thiserror::Error)]
pub enum BeginError {
    /// Another operation holds one of the locks.
    #[error("operation `{}` holds the lease `{}`", .0.operation, .0.stack)]
    Held(LeaseHolder),
    /// The ledger changed after the plan was made. Holds the first step whose assumptions no longer hold.
    #[error("the ledger has changed since step {0} was planned")]
    Moved(StepId),
    /// The limit on concurrent operations is reached.
    #[error("{running} operations are already running, which is the limit")]
    TooMany {
        /// The number of running operations.
        running: usize,
    },
    /// A decision was made too early: the call that it settles may still take effect.
    #[error("the call that step {step} settles may still take effect until {until}", until = .until.0)]
    MayLand {
        /// The step.
        step: StepId,
        /// The latest time at which the call can take effect.
        until: Timestamp,
    },
    /// The object that the user decided to adopt does not exist, cannot be read, or is already managed.
    #[error("the object to adopt in step {step} can't be read: {}", failure.as_ref().map_or("it does not exist", |failure| &failure.message))]
    NotAdoptable {
        /// The step.
        step: StepId,
        /// Why it cannot be adopted; `None` if it does not exist.
        failure: Option<Failure>,
    },
    /// The engine is shutting down.
    #[error("the engine is shutting down")]
    ShuttingDown,
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// The result of a request to cancel an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CancelOutcome {
    /// The request was delivered to the operation.
    Requested,
    /// The operation does not run in this process: it has finished, or another process owns it.
    NotRunning,
}

/// A request to read the live state of objects.
#[derive(Clone)]
pub struct ObserveRequest {
    /// The project.
    pub project: ProjectId,
    /// The caller.
    pub actor: ActorId,
    /// The caller's W3C trace context (`traceparent`), which is passed to providers.
    pub trace: Option<String>,
    /// The rows whose current objects are read.
    pub rows: Vec<Row>,
    /// The rows of the objects' targets. Other rows in this list are ignored.
    pub targets: Vec<Row>,
    /// The types' schemas and capabilities.
    pub types: Arc<dyn Catalog>,
    /// The share of the providers' rate limits that the reads may use.
    pub share: Share,
}

impl ObserveRequest {
    /// The timeout of a slow call for a type, in milliseconds: `least`, unless the operator allows its calls more.
    pub(crate) fn timeout_of(&self, type_name: &TypeName, least: u64) -> u64 {
        self.types.get(type_name).map_or(least, |rules| rules.capabilities().timeout_millis.max(least))
    }
}
