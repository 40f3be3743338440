//! The reading side of a store: planning, validating, status and diff hold this and nothing else,
//! so they can't write.

use crate::{
    AuditRecord, FoundEntry, HistoryKey, LeaseHolder, Link, Lock, OwnedObject, SavedPlan, StoreError,
    StoredObject, TargetUse, UniqueKey, UseFilter,
};
use async_trait::async_trait;
use formwork_core_model::{
    Event, JournalEntry, Json, OperationId, OperationRecord, Plan, PlanHash, ProjectId, Row, RowId, Sealed,
    SlotId, StackId, TargetName, TypeName,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The filter and page of a list of objects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListQuery {
    /// The type of the objects.
    pub type_name: String,
    /// The projects to search. Empty means all.
    pub projects: Vec<ProjectId>,
    /// Only those that link to this id through this field.
    pub linked: Option<Link>,
    /// The maximum number of objects to return.
    pub limit: usize,
    /// The number of objects to skip.
    pub offset: usize,
}

impl ListQuery {
    /// The query for all objects of a type, in all projects.
    pub fn of_type(type_name: &str) -> Self {
        Self {
            type_name: type_name.to_owned(),
            projects: Vec::new(),
            linked: None,
            limit: usize::MAX,
            offset: 0,
        }
    }

    /// Selects only the objects of one project.
    #[must_use]
    pub fn in_project(self, project: &ProjectId) -> Self {
        Self { projects: vec![project.clone()], ..self }
    }

    /// Selects only the objects with this link, if one is given.
    #[must_use]
    pub fn linked(self, link: impl Into<Option<Link>>) -> Self {
        Self { linked: link.into(), ..self }
    }

    /// Only the objects whose `field` links to `id`.
    #[must_use]
    pub fn linked_to(self, field: &str, id: &str) -> Self {
        self.linked(Link { field: field.to_owned(), to: id.to_owned() })
    }

    /// Selects one page.
    #[must_use]
    pub fn page(self, limit: usize, offset: usize) -> Self {
        Self { limit, offset, ..self }
    }
}

/// A range of the values of a unique key, in the order of their bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyRange {
    /// The project of the objects.
    pub project: ProjectId,
    /// Their type.
    pub type_name: String,
    /// The key.
    pub key: String,
    /// The lowest value.
    pub from: String,
    /// The most values to return.
    pub limit: usize,
}

impl KeyRange {
    /// All values of a key.
    pub fn all(project: &ProjectId, type_name: &str, key: &str) -> Self {
        Self {
            project: project.clone(),
            type_name: type_name.to_owned(),
            key: key.to_owned(),
            from: String::new(),
            limit: usize::MAX,
        }
    }
}

/// An operation that is not finished.
#[derive(Debug)]
pub struct OpenOperation {
    /// Its id.
    pub id: OperationId,
    /// Its record, or why it can't be read.
    pub record: Result<OperationRecord, StoreError>,
    /// The holder of its leases.
    pub holder: Option<LeaseHolder>,
}

/// A page of a list.
#[derive(Clone, Debug, PartialEq)]
pub struct Page<T> {
    /// The items of this page.
    pub items: Vec<T>,
    /// The number of items on all pages.
    pub total: usize,
}

impl<T> Page<T> {
    /// The same page with each item converted.
    pub fn map<U>(self, convert: impl FnMut(T) -> U) -> Page<U> {
        Page { items: self.items.into_iter().map(convert).collect(), total: self.total }
    }
}

/// The reading side of a store. Each call sees one consistent state.
#[async_trait]
pub trait Reader: Send + Sync + 'static {
    /// The rows of a stack, tombstones included, by position and then id.
    async fn rows(&self, stack: &StackId) -> Result<Vec<Row>, StoreError>;

    /// The rows of several stacks, tombstones included: in the order of `stacks`, then by position and id.
    async fn rows_of_stacks(&self, stacks: &[StackId]) -> Result<Vec<Row>, StoreError>;

    /// The types that the stacks and formations of a project have at targets, sorted. No row is read.
    async fn target_uses(&self, project: &ProjectId, filter: UseFilter)
    -> Result<Vec<TargetUse>, StoreError>;

    /// The types in the index of targets, of all projects, sorted. That costs one step of the index for each.
    async fn used_types(&self) -> Result<Vec<TypeName>, StoreError>;

    /// The names of the targets in that index, likewise.
    async fn used_targets(&self) -> Result<Vec<TargetName>, StoreError>;

    /// One row.
    async fn row(&self, id: &RowId) -> Result<Option<Row>, StoreError>;

    /// The rows of any stack that own or have claimed a provider object, sorted by id. Read a row to find out which.
    async fn owners(&self, object: &OwnedObject) -> Result<Vec<RowId>, StoreError>;

    /// The rows outside a stack that refer directly to rows of it: `(referrer, referred)`.
    async fn inbound(&self, stack: &StackId) -> Result<Vec<(RowId, RowId)>, StoreError>;

    /// One operation.
    async fn operation(&self, id: &OperationId) -> Result<Option<OperationRecord>, StoreError>;

    /// A stack's operations, oldest first.
    async fn operations(
        &self,
        stack: &StackId,
        limit: usize,
        offset: usize,
    ) -> Result<Page<OperationRecord>, StoreError>;

    /// A project's operations, newest first, each with its number: those before a number, if one is given. One whose
    /// record can't be read is among them, with the reason in place of the record.
    async fn latest_operations(
        &self,
        project: &ProjectId,
        before: Option<u64>,
        limit: usize,
    ) -> Result<Vec<(u64, Result<OperationRecord, StoreError>)>, StoreError>;

    /// The history entries with a key, newest first: those of operations before a number, if one is given.
    async fn history(
        &self,
        key: &HistoryKey,
        before: Option<u64>,
        limit: usize,
    ) -> Result<Vec<FoundEntry>, StoreError>;

    /// The operation of the newest history entry with each key. One whose record can't be read is left out.
    async fn newest_operations(
        &self,
        keys: &[HistoryKey],
    ) -> Result<BTreeMap<HistoryKey, OperationRecord>, StoreError>;

    /// The history entry of one operation.
    async fn history_of(&self, operation: &OperationId, key: &HistoryKey)
    -> Result<Option<Json>, StoreError>;

    /// All operations that are not finished. One whose record can't be read is among them, with
    /// the reason in place of the record.
    async fn open_operations(&self) -> Result<Vec<OpenOperation>, StoreError>;

    /// The plan of an operation.
    async fn plan(&self, operation: &OperationId) -> Result<Option<Arc<Plan>>, StoreError>;

    /// The plan of an operation, for listing its steps. Very large strings in it may be empty.
    async fn plan_outline(&self, operation: &OperationId) -> Result<Option<Arc<Plan>>, StoreError> {
        self.plan(operation).await
    }

    /// A plan that was saved to be applied by its hash.
    async fn saved_plan(&self, hash: &PlanHash) -> Result<Option<SavedPlan>, StoreError>;

    /// The journal of an operation, in order.
    async fn journal(&self, operation: &OperationId) -> Result<Vec<JournalEntry>, StoreError>;

    /// The sealed slots of an operation.
    async fn slots(&self, operation: &OperationId) -> Result<Vec<(SlotId, Sealed)>, StoreError>;

    /// The sealed slots of a row.
    async fn row_slots(&self, row: &RowId) -> Result<Vec<(SlotId, Sealed)>, StoreError>;

    /// The events of an operation after a cursor, in order.
    async fn events(
        &self,
        operation: &OperationId,
        after: u64,
        limit: usize,
    ) -> Result<Vec<Event>, StoreError>;

    /// The first event of each of these operations.
    async fn first_events(
        &self,
        operations: &[OperationId],
    ) -> Result<BTreeMap<OperationId, Event>, StoreError>;

    /// The holder of a stack's lease.
    async fn lease(&self, stack: &StackId) -> Result<Option<LeaseHolder>, StoreError>;

    /// The holder of a lock that excludes one of these.
    async fn blocker(&self, wanted: &[Lock]) -> Result<Option<LeaseHolder>, StoreError>;

    /// Whether an unfinished operation is to be canceled by force; `None` if it is not to be canceled.
    async fn cancel_request(&self, operation: &OperationId) -> Result<Option<bool>, StoreError>;

    /// One object.
    async fn object(&self, id: &str) -> Result<Option<StoredObject>, StoreError>;

    /// Those of the objects with these ids that exist, by id.
    async fn objects_by_id(&self, ids: &[String]) -> Result<BTreeMap<String, StoredObject>, StoreError>;

    /// The values of a unique key within a range, each with the id of its object. No object is read.
    async fn key_range(&self, range: KeyRange) -> Result<Vec<(String, String)>, StoreError>;

    /// The object that has this unique key.
    async fn find_object(
        &self,
        project: Option<&ProjectId>,
        type_name: &str,
        key: &UniqueKey,
    ) -> Result<Option<StoredObject>, StoreError>;

    /// A page of a type's objects, oldest first.
    async fn objects(&self, query: &ListQuery) -> Result<Page<StoredObject>, StoreError>;

    /// The objects that refer to this id: their ids, types and the property, at most `most`.
    async fn links_to(&self, id: &str, most: usize) -> Result<Vec<(String, String, String)>, StoreError>;

    /// A page of the audit log, newest first.
    async fn audit_log(
        &self,
        project: Option<&ProjectId>,
        limit: usize,
        offset: usize,
    ) -> Result<Page<AuditRecord>, StoreError>;

    /// A digest of the ledger, journals, events and objects. Two digests are equal exactly if those contents are
    /// (INV-5).
    async fn logical_digest(&self) -> Result<String, StoreError>;
}
