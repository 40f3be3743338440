//! Keeps the records of the past from showing values that have become secret since.
//!
//! Those records are never rewritten, so each reader conceals what it shows. Every state that a row has had since is either
//! its present one or in the history entry of the operation that changed it, so a deleted resource still counts.

mod concealment;
mod plans;

pub(crate) use concealment::LaterSecrets;

use super::history::{EarlierRows, Subject, read_entry};
use crate::services::Services;
use crate::{ControlError, TypeCatalog};
use formwork_core_model::{
    Event, Failure, InstanceKey, OperationId, OperationRecord, Row, StackId, Timestamp, is_target_stack,
};
use formwork_store_core::Reader;
use std::collections::{BTreeSet, HashSet, VecDeque};
use std::sync::Arc;

/// The number of entries that one query reads.
const BATCH: usize = 32;

/// The time of a record.
#[derive(Clone, Copy)]
pub(crate) struct Moment<'a> {
    /// The operation that it belongs to.
    pub(crate) operation: Option<&'a OperationId>,
    /// A time at which no later operation had begun.
    pub(crate) at: Timestamp,
}

impl<'a> Moment<'a> {
    /// The time before all operations.
    pub(crate) const BEGINNING: Self = Self { operation: None, at: Timestamp(0) };

    pub(crate) fn of(record: &'a OperationRecord) -> Self {
        Self { operation: Some(&record.id), at: record.started_at }
    }
}

/// Finds the secrets that resources have had since some moment.
#[derive(Clone)]
pub(crate) struct SecretHistory {
    reader: Arc<dyn Reader>,
    catalog: Arc<TypeCatalog>,
    key: InstanceKey,
}

impl SecretHistory {
    pub(crate) fn new(services: &Services) -> Self {
        Self { reader: services.reader.clone(), catalog: services.catalog.clone(), key: services.key.clone() }
    }

    /// The secrets of the resources that some stacks have had since a moment, wherever those are now.
    pub(crate) async fn since(
        &self,
        stacks: &[StackId],
        moment: Moment<'_>,
    ) -> Result<LaterSecrets, ControlError> {
        self.with_paths_of(stacks, &BTreeSet::new(), moment).await
    }

    /// The same, with the paths of the secrets in `other` stacks. Their values are not looked for, because a reader could
    /// test guesses at them that way. Nor are those of targets, which all stacks share.
    async fn with_paths_of(
        &self,
        stacks: &[StackId],
        other: &BTreeSet<StackId>,
        moment: Moment<'_>,
    ) -> Result<LaterSecrets, ControlError> {
        let mut rows = concealment::SecretRows::default();
        let mut pending: VecDeque<StackId> = stacks.iter().chain(other).cloned().collect();
        let mut read = HashSet::new();
        let mut departed = HashSet::new();
        while let Some(stack) = pending.pop_front() {
            if !read.insert(stack.clone()) {
                continue;
            }
            let is_own = stacks.contains(&stack) && !is_target_stack(&stack);
            let present = self.reader.rows(&stack).await?;
            let earlier = self.earlier_rows(&stack, moment).await?;
            let staying: HashSet<_> = present.iter().map(|row| &row.id).collect();
            for row in earlier.iter().filter(|row| is_own && !staying.contains(&row.id)) {
                if departed.insert(row.id.clone()) {
                    pending.extend(self.reader.row(&row.id).await?.map(|moved| moved.stack));
                }
            }
            for row in present.iter().chain(&earlier) {
                rows.add_paths(row, self.catalog.hints());
                if is_own || departed.contains(&row.id) {
                    rows.add_digests(row);
                }
            }
            for row in present.iter().filter(|row| is_own || departed.contains(&row.id)) {
                rows.add_public_values(row);
            }
        }
        Ok(LaterSecrets::new(rows, &self.key))
    }

    /// The rows of a stack as each operation after a moment found them, the latest first.
    pub(crate) async fn earlier_rows(
        &self,
        stack: &StackId,
        moment: Moment<'_>,
    ) -> Result<Vec<Row>, ControlError> {
        let key = Subject::Earlier(stack).key();
        let mut rows = Vec::new();
        let mut before = None;
        loop {
            let batch = self.reader.history(&key, before, BATCH).await?;
            let Some(last) = batch.last() else { return Ok(rows) };
            before = Some(last.number);
            for entry in batch {
                // The damaged record of another operation must not hide this one.
                if entry
                    .operation
                    .is_ok_and(|record| Some(&record.id) == moment.operation || record.started_at < moment.at)
                {
                    return Ok(rows);
                }
                rows.extend(read_entry::<EarlierRows>(entry.body).unwrap_or_default().rows);
            }
        }
    }

    /// Redacts the failures of finished operations, and of their events. A provider's message may quote a value.
    pub(crate) async fn redact_failures(
        &self,
        records: &mut [OperationRecord],
        events: &mut [Event],
    ) -> Result<(), ControlError> {
        let has_failed_step = events.iter().any(|event| event.failure.is_some());
        let has_failed = |record: &&OperationRecord| {
            record.status.is_final() && (has_failed_step || record.failure.is_some())
        };
        let Some(oldest) = records.iter().filter(has_failed).min_by_key(|record| record.started_at) else {
            return Ok(());
        };
        let stacks: Vec<StackId> =
            records.iter().filter(has_failed).flat_map(|record| record.stacks.clone()).collect();
        let secrets = self.since(&stacks, Moment::of(oldest)).await?;
        let of_records = records.iter_mut().filter_map(|record| record.failure.as_mut());
        let of_events = events.iter_mut().filter_map(|event| event.failure.as_mut());
        for Failure { message, meta, .. } in of_records.chain(of_events) {
            secrets.redact(message);
            if let Some(meta) = meta {
                secrets.redact_all(meta);
            }
        }
        Ok(())
    }
}
