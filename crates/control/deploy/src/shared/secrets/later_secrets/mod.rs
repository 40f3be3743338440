//! Keeps the records of the past from showing values that have become secret since.
//!
//! Those records are never rewritten, so each reader masks what it shows. Every state that a row has had since is
//! either its present one or in the history entry of the operation that changed it, so a deleted resource still counts.
//!
//! # Terms
//!
//! - `places` are the property paths at which a resource has had secrets.

mod concealment;
pub mod plans;

pub use concealment::LaterSecrets;

use crate::shared::history::{EarlierRows, HistorySubject, NewSecrets, read_entry};
use formwork_core_model::{
    Event, Failure, OperationId, OperationRecord, Row, RowId, StackId, Timestamp, is_target_stack,
};
use formwork_engine::Recogniser;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::HistoryKey;
use futures_util::future::BoxFuture;
use serde::de::DeserializeOwned;
use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};

/// The number of entries that one query reads.
const BATCH: usize = 32;

/// The time of a record.
#[derive(Clone, Copy)]
pub struct Moment<'a> {
    /// The operation that it belongs to.
    pub operation: Option<&'a OperationId>,
    /// A time at which no later operation had begun.
    pub at: Timestamp,
}

impl<'a> Moment<'a> {
    /// The moment at which an operation started.
    pub fn from_record(record: &'a OperationRecord) -> Self {
        Self { operation: Some(&record.id), at: record.started_at }
    }
}

/// The part of the history that a request has read. One that goes from newer records to older ones reads nothing twice.
#[derive(Default)]
pub struct Scan {
    rows: concealment::SecretRows,
    /// By stack, and by whether the values of its secrets are looked for.
    stacks: HashMap<(StackId, bool), StackProgress>,
    /// The rows that have left their stacks.
    departed: HashSet<RowId>,
}

/// The part of one stack's history that was read.
#[derive(Default)]
struct StackProgress {
    present: HashSet<RowId>,
    /// The number of the oldest operation.
    before: Option<u64>,
    /// The same for the entries with pasted secrets.
    pasted_before: Option<u64>,
}

/// The secrets of the resources that some stacks have had since a moment, wherever those are now.
pub fn secrets_since<'a>(
    services: &'a Services,
    stacks: &'a [StackId],
    moment: Moment<'a>,
) -> BoxFuture<'a, Result<LaterSecrets, ControlError>> {
    Box::pin(
        async move { with_paths_of(services, &mut Scan::default(), stacks, &BTreeSet::new(), moment).await },
    )
}

/// Like [`secrets_since`], and also collects the paths of the secrets in `other` stacks. The values of those
/// are not searched for, because a reader could test guesses that way. Nor are those of targets, which all stacks
/// share.
async fn with_paths_of(
    services: &Services,
    scan: &mut Scan,
    stacks: &[StackId],
    other: &BTreeSet<StackId>,
    moment: Moment<'_>,
) -> Result<LaterSecrets, ControlError> {
    let Scan { rows, stacks: read, departed } = scan;
    let mut pending: VecDeque<StackId> = stacks.iter().chain(other).cloned().collect();
    let mut visited = HashSet::new();
    while let Some(stack) = pending.pop_front() {
        if !visited.insert(stack.clone()) {
            continue;
        }
        let is_own = stacks.contains(&stack) && !is_target_stack(&stack);
        let is_new = !read.contains_key(&(stack.clone(), is_own));
        let present = if is_new { services.reader.rows(&stack).await? } else { Vec::new() };
        let progress = read.entry((stack.clone(), is_own)).or_default();
        progress.present.extend(present.iter().map(|row| row.id.clone()));
        let entries: Vec<EarlierRows> =
            earlier_entries(services, &HistorySubject::Earlier(&stack).key(), moment, &mut progress.before)
                .await?;
        let earlier: Vec<Row> = entries.into_iter().flat_map(|entry| entry.rows).collect();
        if is_own {
            // The operation at the moment counts too: it is the one that has read these values.
            let from = Moment { operation: None, ..moment };
            let entries: Vec<NewSecrets> = earlier_entries(
                services,
                &HistorySubject::Secrets(&stack).key(),
                from,
                &mut progress.pasted_before,
            )
            .await?;
            rows.digests.extend(entries.into_iter().flat_map(|entry| entry.pasted));
        }
        // Follow the rows that have left the stack to the stack that has them now.
        for row in &earlier {
            if is_own && !progress.present.contains(&row.id) && departed.insert(row.id.clone()) {
                pending.extend(services.reader.row(&row.id).await?.map(|moved| moved.stack));
            }
        }
        for row in present.iter().chain(&earlier) {
            rows.add_paths(row, &services.catalog);
            if is_own || departed.contains(&row.id) {
                rows.add_digests(row);
            }
        }
        for row in present.iter().filter(|row| is_own || departed.contains(&row.id)) {
            rows.add_public_values(row);
        }
    }
    Ok(LaterSecrets::new(rows.clone(), &services.key))
}

/// The rows of a stack as each of its operations found them, the latest first.
pub async fn earlier_rows(services: &Services, stack: &StackId) -> Result<Vec<Row>, ControlError> {
    let beginning = Moment { operation: None, at: Timestamp(0) };
    let entries: Vec<EarlierRows> =
        earlier_entries(services, &HistorySubject::Earlier(stack).key(), beginning, &mut None).await?;
    Ok(entries.into_iter().flat_map(|entry| entry.rows).collect())
}

/// The entries of the operations after a moment, the latest first. `before` is the number of the last one that was
/// read.
async fn earlier_entries<T: DeserializeOwned>(
    services: &Services,
    key: &HistoryKey,
    moment: Moment<'_>,
    before: &mut Option<u64>,
) -> Result<Vec<T>, ControlError> {
    let mut entries = Vec::new();
    loop {
        let batch = services.reader.history(key, *before, BATCH).await?;
        if batch.is_empty() {
            return Ok(entries);
        }
        for entry in batch {
            // The damaged record of another operation must not hide this one.
            if entry
                .operation
                .is_ok_and(|record| Some(&record.id) == moment.operation || record.started_at < moment.at)
            {
                return Ok(entries);
            }
            *before = Some(entry.number);
            entries.extend(read_entry::<T>(entry.body).ok());
        }
    }
}

/// Redacts the failures of finished operations, and their events. A provider's message may quote a value.
pub async fn redact_failures(
    services: &Services,
    records: &mut [OperationRecord],
    events: &mut [Event],
) -> Result<(), ControlError> {
    let has_failed_step = events.iter().any(|event| event.failure.is_some());
    let mut failed = Vec::new();
    for record in &*records {
        if record.status.is_final() && (has_failed_step || record.failure.is_some()) {
            failed.push(record);
        }
    }
    let Some(oldest) = failed.iter().min_by_key(|record| record.started_at) else { return Ok(()) };
    let moment = Moment::from_record(oldest);
    let stacks: BTreeSet<StackId> = failed.iter().flat_map(|record| record.stacks.clone()).collect();
    let mut digests = Vec::new();
    for stack in &stacks {
        let entries: Vec<NewSecrets> =
            earlier_entries(services, &HistorySubject::Secrets(stack).key(), moment, &mut None).await?;
        digests.extend(entries.into_iter().flat_map(|entry| entry.digests));
    }
    // Rows are read only for a message that quotes a later secret, which few do.
    let recogniser = Recogniser::new(digests, &services.key);
    let is_quoted = |text: &str| !recogniser.secrets_in(text).is_empty();
    let has_quote = |failure: Option<&Failure>| failure.is_some_and(|failure| is_quoted(&failure.message));
    if !failed.iter().any(|record| has_quote(record.failure.as_ref()))
        && !events
            .iter()
            .any(|event| has_quote(event.failure.as_ref()) || event.note.as_deref().is_some_and(is_quoted))
    {
        return Ok(());
    }
    // A stack that cannot be read must not fail a list, so none of its values then counts as public.
    let found = secrets_since(services, &Vec::from_iter(stacks), moment).await;
    let secrets = found.unwrap_or_else(|_| LaterSecrets::of_recogniser(recogniser, &services.key));
    for note in events.iter_mut().filter_map(|event| event.note.as_mut()) {
        secrets.redact(note);
    }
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
