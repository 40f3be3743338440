//! Implements [`Reader`] for any database that can read a consistent snapshot of [`Tables`].

use super::Tables;
use crate::{
    AuditRecord, FoundEntry, HistoryKey, KeyRange, LeaseHolder, ListQuery, Lock, OpenOperation, OwnedObject,
    Page, Reader, SavedPlan, StoreError, StoredObject, TargetUse, UniqueKey, UseFilter, rules,
};
use async_trait::async_trait;
use formwork_core_model::{
    Event, JournalEntry, Json, OperationId, OperationRecord, Plan, PlanHash, ProjectId, Row, RowId, Sealed,
    SlotId, StackId, TargetName, TypeName,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A database that runs read-only transactions. Every implementation is a [`Reader`].
pub trait Snapshots: Send + Sync + 'static {
    /// Runs a read-only job on one consistent snapshot. It may be [rehearsed](super::LeaseTables::rehearse) first.
    fn read<T: Send + 'static>(
        &self,
        job: impl Fn(&mut dyn Tables) -> Result<T, StoreError> + Send + 'static,
    ) -> impl Future<Output = Result<T, StoreError>> + Send;
}

#[async_trait]
impl<S: Snapshots> Reader for S {
    async fn rows(&self, stack: &StackId) -> Result<Vec<Row>, StoreError> {
        let stack = stack.clone();
        self.read(move |tables| tables.rows(&stack)).await
    }

    async fn rows_of_stacks(&self, stacks: &[StackId]) -> Result<Vec<Row>, StoreError> {
        let Some(wanted) = distinct(stacks) else { return Ok(Vec::new()) };
        let mut rows = self.read(move |tables| tables.rows_of_stacks(&wanted)).await?;
        let places: BTreeMap<&StackId, usize> = stacks.iter().zip(0..).collect();
        rows.sort_by_cached_key(|row| (places.get(&row.stack).copied(), row.position, row.id.clone()));
        Ok(rows)
    }

    async fn target_uses(
        &self,
        project: &ProjectId,
        filter: UseFilter,
    ) -> Result<Vec<TargetUse>, StoreError> {
        if filter.values().is_empty() {
            return Ok(Vec::new());
        }
        let project = project.clone();
        self.read(move |tables| tables.target_uses(&project, &filter)).await
    }

    async fn used_types(&self) -> Result<Vec<TypeName>, StoreError> {
        self.read(|tables| tables.used_types()).await
    }

    async fn used_targets(&self) -> Result<Vec<TargetName>, StoreError> {
        self.read(|tables| tables.used_targets()).await
    }

    async fn row(&self, id: &RowId) -> Result<Option<Row>, StoreError> {
        let id = id.clone();
        self.read(move |tables| tables.row(&id)).await
    }

    async fn owners(&self, object: &OwnedObject) -> Result<Vec<RowId>, StoreError> {
        let object = object.clone();
        self.read(move |tables| tables.owners(&object)).await
    }

    async fn inbound(&self, stack: &StackId) -> Result<Vec<(RowId, RowId)>, StoreError> {
        let stack = stack.clone();
        self.read(move |tables| tables.inbound(&stack)).await
    }

    async fn operation(&self, id: &OperationId) -> Result<Option<OperationRecord>, StoreError> {
        let id = id.clone();
        self.read(move |tables| tables.operation(&id)).await
    }

    async fn operations(
        &self,
        stack: &StackId,
        limit: usize,
        offset: usize,
    ) -> Result<Page<OperationRecord>, StoreError> {
        let stack = stack.clone();
        self.read(move |tables| tables.operations(&stack, limit, offset)).await
    }

    async fn latest_operations(
        &self,
        project: &ProjectId,
        before: Option<u64>,
        limit: usize,
    ) -> Result<Vec<(u64, Result<OperationRecord, StoreError>)>, StoreError> {
        let project = project.clone();
        self.read(move |tables| tables.latest_operations(&project, before, limit)).await
    }

    async fn history(
        &self,
        key: &HistoryKey,
        before: Option<u64>,
        limit: usize,
    ) -> Result<Vec<FoundEntry>, StoreError> {
        let key = key.clone();
        self.read(move |tables| tables.history(&key, before, limit)).await
    }

    async fn newest_operations(
        &self,
        keys: &[HistoryKey],
    ) -> Result<BTreeMap<HistoryKey, OperationRecord>, StoreError> {
        let Some(keys) = distinct(keys) else { return Ok(BTreeMap::new()) };
        self.read(move |tables| tables.newest_operations(&keys)).await
    }

    async fn history_of(
        &self,
        operation: &OperationId,
        key: &HistoryKey,
    ) -> Result<Option<Json>, StoreError> {
        let operation = operation.clone();
        let key = key.clone();
        self.read(move |tables| tables.history_of(&operation, &key)).await
    }

    async fn open_operations(&self) -> Result<Vec<OpenOperation>, StoreError> {
        self.read(|tables| {
            let leases = tables.held_leases()?.into_iter();
            let holders: Vec<_> = leases.filter_map(|lease| lease.holder).collect();
            let mut open = Vec::new();
            for (id, record) in tables.open_operations()? {
                let holder = holders.iter().find(|holder| holder.operation == id).cloned();
                open.push(OpenOperation { id, record, holder });
            }
            Ok(open)
        })
        .await
    }

    async fn plan(&self, operation: &OperationId) -> Result<Option<Arc<Plan>>, StoreError> {
        let operation = operation.clone();
        self.read(move |tables| tables.plan(&operation)).await
    }

    async fn plan_outline(&self, operation: &OperationId) -> Result<Option<Arc<Plan>>, StoreError> {
        let operation = operation.clone();
        self.read(move |tables| tables.plan_outline(&operation)).await
    }

    async fn saved_plan(&self, hash: &PlanHash) -> Result<Option<SavedPlan>, StoreError> {
        let hash = *hash;
        self.read(move |tables| tables.saved_plan(&hash)).await
    }

    async fn journal(&self, operation: &OperationId) -> Result<Vec<JournalEntry>, StoreError> {
        let operation = operation.clone();
        self.read(move |tables| tables.journal(&operation)).await
    }

    async fn slots(&self, operation: &OperationId) -> Result<Vec<(SlotId, Sealed)>, StoreError> {
        let operation = operation.clone();
        self.read(move |tables| tables.slots(&operation)).await
    }

    async fn row_slots(&self, row: &RowId) -> Result<Vec<(SlotId, Sealed)>, StoreError> {
        let row = row.clone();
        self.read(move |tables| tables.row_slots(&row)).await
    }

    async fn events(
        &self,
        operation: &OperationId,
        after: u64,
        limit: usize,
    ) -> Result<Vec<Event>, StoreError> {
        let operation = operation.clone();
        self.read(move |tables| tables.events(&operation, after, limit)).await
    }

    async fn first_events(
        &self,
        operations: &[OperationId],
    ) -> Result<BTreeMap<OperationId, Event>, StoreError> {
        let Some(operations) = distinct(operations) else { return Ok(BTreeMap::new()) };
        let events = self.read(move |tables| tables.first_events(&operations)).await?;
        Ok(events.into_iter().map(|event| (event.operation.clone(), event)).collect())
    }

    async fn lease(&self, stack: &StackId) -> Result<Option<LeaseHolder>, StoreError> {
        let stack = stack.clone();
        self.read(move |tables| Ok(tables.lease(&stack)?.and_then(|lease| lease.holder))).await
    }

    async fn blocker(&self, wanted: &[Lock]) -> Result<Option<LeaseHolder>, StoreError> {
        let wanted = wanted.to_vec();
        self.read(move |tables| rules::blocker(tables, &wanted)).await
    }

    async fn cancel_request(&self, operation: &OperationId) -> Result<Option<bool>, StoreError> {
        let operation = operation.clone();
        self.read(move |tables| rules::cancel_request(tables, &operation)).await
    }

    async fn object(&self, id: &str) -> Result<Option<StoredObject>, StoreError> {
        let id = id.to_owned();
        self.read(move |tables| tables.object(&id)).await
    }

    async fn objects_by_id(&self, ids: &[String]) -> Result<BTreeMap<String, StoredObject>, StoreError> {
        let Some(ids) = distinct(ids) else { return Ok(BTreeMap::new()) };
        let objects = self.read(move |tables| tables.objects_by_id(&ids)).await?;
        Ok(objects.into_iter().map(|object| (object.id.clone(), object)).collect())
    }

    async fn key_range(&self, range: KeyRange) -> Result<Vec<(String, String)>, StoreError> {
        self.read(move |tables| tables.key_range(&range)).await
    }

    async fn find_object(
        &self,
        project: Option<&ProjectId>,
        type_name: &str,
        key: &UniqueKey,
    ) -> Result<Option<StoredObject>, StoreError> {
        let project = project.cloned();
        let type_name = type_name.to_owned();
        let key = key.clone();
        self.read(move |tables| tables.find_object(project.as_ref(), &type_name, &key)).await
    }

    async fn objects(&self, query: &ListQuery) -> Result<Page<StoredObject>, StoreError> {
        let query = query.clone();
        self.read(move |tables| tables.objects(&query)).await
    }

    async fn links_to(&self, id: &str, most: usize) -> Result<Vec<(String, String, String)>, StoreError> {
        let id = id.to_owned();
        self.read(move |tables| tables.links_to(&id, most)).await
    }

    async fn audit_log(
        &self,
        project: Option<&ProjectId>,
        limit: usize,
        offset: usize,
    ) -> Result<Page<AuditRecord>, StoreError> {
        let project = project.cloned();
        self.read(move |tables| tables.audit_log(project.as_ref(), limit, offset)).await
    }

    async fn logical_digest(&self) -> Result<String, StoreError> {
        self.read(rules::logical_digest).await
    }
}

/// Each of the values once; `None` if there are none, and so nothing to read.
fn distinct<T: Clone + Ord>(values: &[T]) -> Option<Vec<T>> {
    (!values.is_empty()).then(|| BTreeSet::from_iter(values).into_iter().cloned().collect())
}
