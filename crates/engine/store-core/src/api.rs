//! The writing side of a store.

use crate::{DomainFailure, DomainJob, HistoryEntry, Locks, ObjectWrite, Reader, StoreError};
use async_trait::async_trait;
use formwork_core_model::{
    ClientToken, Event, Failure, Fence, InstanceKey, JournalEntry, Json, NativeId, OperationId,
    OperationRecord, OperationStatus, OwnerId, Plan, PlanHash, ProjectId, Row, RowId, Sealed, SlotId,
    StackId, StepId, Stored, Timestamp, TypeName,
};
use std::sync::Arc;

/// The writing side of a store. Everything it acknowledges is durable.
#[async_trait]
pub trait Store: Send + Sync + 'static {
    /// Returns the read-only side, for code that must not write (INV-5).
    fn reader(&self) -> Arc<dyn Reader>;

    /// Returns a counter that increases with every stored event. A subscription waits on it and then reads from its
    /// cursor.
    fn event_signal(&self) -> tokio::sync::watch::Receiver<u64>;

    /// Makes every later write fail unless the store still belongs to this instance key. The check is part
    /// of the write's transaction, so a process that outlives a rotation stores nothing. The store also encrypts the
    /// settings of targets with the key, so it must have its inheritance.
    fn bind_to_key(&self, key: &InstanceKey);

    /// Begins an operation: takes the leases of its locks in id order, checks that the plan's
    /// bases still hold, and stores the operation, its plan, its sealed slots, its new rows, its
    /// first entry, events and objects, all in one transaction.
    ///
    /// # Errors
    /// [`StoreError`]; nothing is stored then.
    async fn begin(&self, begin: Begin) -> Result<Begun, StoreError>;

    /// Stores a unit of an operation in one transaction, if the guard's fences are still the
    /// newest and its leases have not run out by the store's own clock. Units of several
    /// operations may share one fsync, each under a savepoint of its own.
    ///
    /// # Errors
    /// [`StoreError::LeaseLost`] if the fences are stale; another [`StoreError`] if it is not
    /// known whether the unit is durable. In each case the caller sends nothing more.
    async fn commit(&self, guard: &LeaseGuard, unit: Unit) -> Result<(), StoreError>;

    /// Extends the guard's leases, even if they have run out, as long as nobody has taken them over.
    ///
    /// # Errors
    /// [`StoreError::LeaseLost`] if they were taken over or released.
    async fn renew(&self, guard: &LeaseGuard, ttl_millis: u64) -> Result<(), StoreError>;

    /// Takes over an unfinished operation whose leases have expired or whose owner is `dead`. The leases get new
    /// fences, so later writes of the old owner are rejected.
    ///
    /// # Errors
    /// [`StoreError`].
    async fn take_over(
        &self,
        operation: &OperationId,
        owner: &OwnerId,
        dead: Option<&OwnerId>,
        ttl_millis: u64,
    ) -> Result<TakenOver, StoreError>;

    /// Asks the process that runs an operation, or the one that recovers it, to cancel it. A forced request stays
    /// forced. Nothing is stored for an operation that has ended.
    ///
    /// # Errors
    /// [`StoreError`].
    async fn request_cancel(&self, operation: &OperationId, force: bool) -> Result<(), StoreError>;

    /// Runs a job over the objects of in-process types, in one transaction. It checks the fence, and returns the stored
    /// outcome if `token` has one. Otherwise it runs the job and stores the outcome under the token. A failed job
    /// stores nothing, not even its token.
    ///
    /// # Errors
    /// [`DomainFailure`]: the job's own error, a stale fence, or a fault of the store.
    async fn domain(
        &self,
        fence: Option<(StackId, Fence)>,
        token: Option<ClientToken>,
        job: DomainJob,
    ) -> Result<Json, DomainFailure>;

    /// Runs a job like [`domain`](Self::domain), and keeps nothing that it wrote. In a bucket it needs only read access.
    ///
    /// # Errors
    /// [`DomainFailure`]: the job's own error, or a fault of the store.
    async fn dry_run(&self, job: DomainJob) -> Result<Json, DomainFailure>;

    /// Saves a plan so that it can be shown and applied by its hash. It is kept for 30 days, or until 1000 newer
    /// plans exist. Saving it again resets its age.
    ///
    /// # Errors
    /// [`StoreError`].
    async fn save_plan(&self, plan: SavedPlan) -> Result<(), StoreError>;

    /// Stores observations, by compare-and-set on the generation. Rows under a lease are skipped. Returns the number
    /// written.
    ///
    /// # Errors
    /// [`StoreError`].
    async fn observe(&self, observations: Vec<ObservationWrite>) -> Result<usize, StoreError>;

    /// Appends an audit record that belongs to no other write, such as a denial. A process that may only read its
    /// bucket appends none.
    ///
    /// # Errors
    /// [`StoreError`].
    async fn audit(&self, record: AuditRecord) -> Result<(), StoreError>;

    /// Deletes the journals and slots of up to `most` operations that ended before `before`. Returns the number of
    /// operations.
    ///
    /// # Errors
    /// [`StoreError`].
    async fn compact(&self, before: Timestamp, most: usize) -> Result<usize, StoreError>;
}

/// The input of [`Store::begin`].
#[derive(Clone, Debug)]
pub struct Begin {
    /// The operation, `Running`.
    pub operation: OperationRecord,
    /// The locks that it holds until it ends.
    pub locks: Locks,
    /// The process that runs it.
    pub owner: OwnerId,
    /// The duration of the leases.
    pub ttl_millis: u64,
    /// The plan that it applies.
    pub plan: Arc<Plan>,
    /// Its secret inputs, encrypted.
    pub slots: Vec<(SlotId, Sealed)>,
    /// Its new rows; inserted with revision 1.
    pub new_rows: Vec<Row>,
    /// Its first entry.
    pub started: JournalEntry,
    /// Its first events.
    pub events: Vec<Event>,
    /// Records of `control` that belong to it (the formation with its new status).
    pub objects: Vec<ObjectWrite>,
    /// Objects that must exist, such as its project. A missing one gives
    /// [`DomainError::NotFound`](crate::DomainError::NotFound).
    pub requires: Vec<String>,
    /// The access decisions that allowed it.
    pub audit: Vec<AuditRecord>,
    /// The provider objects that it imports. One that belongs to another row gives
    /// [`StoreError::Owned`](crate::StoreError::Owned). From then on no other row can claim them.
    pub claims: Vec<Claim>,
    /// Its history entries, each with another key.
    pub history: Vec<HistoryEntry>,
}

/// A row's claim on a provider object that it is about to import.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    /// The row.
    pub row: RowId,
    /// The object.
    pub object: OwnedObject,
    /// Rows whose object of the same type and id is in another scope, and so is another object.
    pub elsewhere: Vec<RowId>,
}

/// A provider object, as a key for finding rows: those that own it, those that replaced it but have not deleted it
/// yet, and those that are creating it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct OwnedObject {
    /// The provider's id.
    pub native_id: NativeId,
    /// The type it was created as.
    pub type_name: TypeName,
}

/// The result of [`Store::begin`].
#[derive(Debug)]
pub enum Begun {
    /// The operation runs, under this guard.
    Running(LeaseGuard),
    /// Another operation holds one of the locks.
    Held(LeaseHolder),
    /// The ledger changed since the plan was made. Holds the first step that is affected.
    Moved(StepId),
}

/// The result of [`Store::take_over`].
#[derive(Debug)]
pub enum TakenOver {
    /// The operation is ours, under this guard.
    Taken(LeaseGuard),
    /// Its owner still holds it.
    Held(LeaseHolder),
    /// It is finished, or does not exist.
    Nothing,
}

/// The right to write for an operation: its leases and their fences. Only stores create guards.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaseGuard {
    /// The operation.
    pub operation: OperationId,
    /// Its leases, in id order, with their fences.
    pub fences: Vec<(StackId, Fence)>,
    /// When the leases run out, by the store's clock, unless renewed.
    pub expires_at: Timestamp,
}

impl LeaseGuard {
    /// The fence of one stack.
    pub fn fence(&self, stack: &StackId) -> Option<Fence> {
        self.fences.iter().find(|(held, _)| held == stack).map(|(_, fence)| *fence)
    }
}

/// The holder of a lease.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaseHolder {
    /// The lease's id: its stack, or that of another [`Lock`](crate::Lock::of_lease).
    pub stack: StackId,
    /// The operation that holds the lease.
    pub operation: OperationId,
    /// The process that runs the operation.
    pub owner: OwnerId,
    /// When the lease was granted.
    pub since: Timestamp,
    /// When the lease expires unless it is renewed.
    pub expires_at: Timestamp,
}

/// The writes of one [`Store::commit`].
#[derive(Clone, Debug, Default)]
pub struct Unit {
    /// Journal entries, numbered consecutively after those of the last unit.
    pub entries: Vec<JournalEntry>,
    /// The rows after these entries. Each write increments the row's revision and stores its direct references.
    pub rows: Vec<Row>,
    /// Progress events for users.
    pub events: Vec<Event>,
    /// Secrets that rows keep from now on.
    pub row_slots: Vec<RowSlot>,
    /// Records of `control`.
    pub objects: Vec<ObjectWrite>,
    /// The operation is over: its record is closed, its leases are released and its slots wiped.
    pub finish: Option<Finish>,
}

/// A secret that a row keeps.
#[derive(Clone, Debug)]
pub struct RowSlot {
    /// The row.
    pub row: RowId,
    /// The slot.
    pub slot: SlotId,
    /// The encrypted value; `None` deletes it.
    pub sealed: Option<Sealed>,
}

/// The outcome of an operation.
#[derive(Clone, Debug)]
pub struct Finish {
    /// Succeeded or failed.
    pub status: OperationStatus,
    /// Why it failed.
    pub failure: Option<Failure>,
    /// When it ended.
    pub at: Timestamp,
}

/// A plan that can be shown and applied by its hash.
#[derive(Clone, Debug)]
pub struct SavedPlan {
    /// Its hash.
    pub hash: PlanHash,
    /// The project.
    pub project: ProjectId,
    /// The plan.
    pub plan: Arc<Plan>,
    /// Its secret inputs, encrypted.
    pub slots: Vec<(SlotId, Sealed)>,
    /// The request that `control` needs to apply it.
    pub request: Json,
    /// When it was made.
    pub created_at: Timestamp,
}

/// The result of reading a row's object from its provider.
#[derive(Clone, Debug)]
pub struct ObservationWrite {
    /// The row.
    pub row: RowId,
    /// The row's generation when the read began.
    pub generation: formwork_core_model::Generation,
    /// The object.
    pub native_id: NativeId,
    /// The properties that were read.
    pub properties: Stored,
    /// Whether they show drift.
    pub drifted: bool,
    /// When they were read.
    pub at: Timestamp,
}

/// A record of the audit log.
#[derive(Clone, Debug, PartialEq)]
pub struct AuditRecord {
    /// The time of the request.
    pub at: Timestamp,
    /// The caller.
    pub actor: String,
    /// The project, if any.
    pub project: Option<ProjectId>,
    /// The action that was requested.
    pub action: String,
    /// The object of the action.
    pub subject: String,
    /// Whether it was allowed.
    pub allowed: bool,
    /// Further details, with secrets redacted.
    pub detail: Json,
}
