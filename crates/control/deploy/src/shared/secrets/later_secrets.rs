//! Keeps the records of the past from showing values that have become secret since.
//!
//! Those records are never rewritten, so each reader masks what it shows. Every state that a row has had since is
//! either its present one or in the history entry of the operation that changed it, so a deleted resource still counts.
//!
//! # Terms
//!
//! - `places` are the property paths at which a resource has had secrets.

use super::kept_secrecy::own_digest;
use super::managed;
use crate::shared::history::{EarlierRows, HistorySubject, NewSecrets, read_entry};
use formwork_core_model::{
    BoundRef, Event, Failure, Inputs, Label, OperationId, OperationRecord, Path, Plan, Planned, Row, RowId,
    StackId, Step, Stored, Timestamp, is_target_stack, secret_paths_of,
};
use formwork_planner::SecretIndex;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_services::types::catalog::TypeCatalog;
use formwork_store_core::HistoryKey;
use futures_util::future::BoxFuture;
use serde::de::DeserializeOwned;
use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};
use std::sync::Arc;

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

/// The secrets that some resources have had since an old record was made.
#[derive(Clone)]
pub struct LaterSecrets {
    /// Masks them, given the places of a resource.
    pub index: SecretIndex,
    paths: HashMap<RowId, BTreeSet<Path>>,
    /// The rows that have had each label, with their stacks.
    labels: HashMap<Label, BTreeSet<(StackId, RowId)>>,
}

impl LaterSecrets {
    /// Whether no row has had a secret.
    pub fn is_empty(&self) -> bool {
        self.paths.is_empty() && self.index.is_empty()
    }

    /// The paths of a row's secrets.
    pub fn of_row(&self, row: &RowId) -> Vec<Path> {
        self.paths.get(row).into_iter().flatten().cloned().collect()
    }

    /// The paths of the secrets of every row that has had a label. Without a stack, in any.
    pub fn of_label(&self, stack: Option<&StackId>, label: &str) -> Vec<Path> {
        let rows = self.labels.get(&Label::from(label)).into_iter().flatten();
        let rows = rows.filter(|(own, _)| stack.is_none_or(|stack| own == stack));
        rows.flat_map(|(_, row)| self.of_row(row)).collect()
    }

    /// Notes the paths at which a row has secrets.
    fn add_paths(&mut self, row: &Row, catalog: &TypeCatalog) {
        self.labels.entry(row.label.clone()).or_default().insert((row.stack.clone(), row.id.clone()));
        let values = row.current.iter().flat_map(|object| [&object.sent, &object.echo]);
        let mut paths: Vec<Path> =
            values.chain(row.intent.iter().map(|intent| &intent.sent)).flat_map(secret_paths_of).collect();
        for content in catalog.hints().contents(&row.type_name) {
            if content.spelling_paths().iter().any(|path| paths.contains(path)) {
                paths.extend(content.spelling_paths());
                paths.extend(content.checksum_paths());
            }
        }
        if !paths.is_empty() {
            self.paths.entry(row.id.clone()).or_default().extend(paths);
        }
    }

    /// The paths of the secrets of a step's resource, and of its values that are made from another resource's secret.
    fn of_step(&self, step: &Step) -> Vec<Path> {
        let mut places = self.of_label(Some(&step.stack), step.label.as_str());
        places.extend(step.row.existing().into_iter().flat_map(|row| self.of_row(row)));
        let Some(inputs) = &step.inputs else { return places };
        inputs.for_each_leaf(&mut |path, leaf| {
            if leaf.references().any(|bound| self.leads_to_secret(bound)) {
                places.push(path.clone());
            }
        });
        places
    }

    /// Whether a reference selects a secret, a part of one, or a value that contains one.
    fn leads_to_secret(&self, bound: &BoundRef) -> bool {
        let Some(path) = bound.reference.path.property() else { return false };
        // A plan does not know the values of a row that it creates.
        let Some(row) = bound.row.existing() else { return false };
        let places = self.of_row(row);
        places.iter().any(|place| place.contains(&path) || path.contains(place))
    }
}

/// The part of the history that a request has read. One that goes from newer records to older ones reads nothing twice.
#[derive(Default)]
pub struct Scan {
    secrets: Option<LaterSecrets>,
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
    let Scan { secrets, stacks: read, departed } = scan;
    let secrets = secrets.get_or_insert_with(|| LaterSecrets {
        index: SecretIndex::new(&services.key),
        paths: HashMap::new(),
        labels: HashMap::new(),
    });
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
            let key = HistorySubject::Secrets(&stack).key();
            let entries: Vec<NewSecrets> =
                earlier_entries(services, &key, from, &mut progress.pasted_before).await?;
            secrets.index.add_digests(entries.into_iter().flat_map(|entry| entry.pasted));
        }
        // Follow the rows that have left the stack to the stack that has them now.
        for row in &earlier {
            if is_own && !progress.present.contains(&row.id) && departed.insert(row.id.clone()) {
                pending.extend(services.reader.row(&row.id).await?.map(|moved| moved.stack));
            }
        }
        for row in present.iter().chain(&earlier) {
            secrets.add_paths(row, &services.catalog);
            if is_own || departed.contains(&row.id) {
                let sent = row.current.iter().map(|object| &object.sent);
                let sent = sent.chain(row.intent.iter().map(|intent| &intent.sent));
                secrets.index.add_digests(sent.flat_map(Stored::leaves).filter_map(own_digest));
            }
        }
        for row in present.iter().filter(|row| is_own || departed.contains(&row.id)) {
            if let Some(object) = &row.current {
                secrets.index.add_public(&managed(row, &object.sent).masked());
            }
        }
    }
    Ok(secrets.clone())
}

/// Conceals the later secrets in an operation's plan, and returns them. The plan is then fit to be shown, not to be
/// run.
pub async fn conceal_plan(
    services: &Services,
    scan: &mut Scan,
    record: &OperationRecord,
    plan: &mut Arc<Plan>,
) -> Result<LaterSecrets, ControlError> {
    // A value may come from a secret of another stack, so find the stacks that the plan refers to.
    let own: BTreeSet<&RowId> = plan.steps.iter().filter_map(|step| step.row.existing()).collect();
    let referred = plan.steps.iter().flat_map(|step| &step.references).filter_map(|row| row.existing());
    let foreign: BTreeSet<&RowId> = referred.filter(|row| !own.contains(row)).collect();
    let mut other = BTreeSet::new();
    for row in foreign {
        other.extend(services.reader.row(row).await?.map(|row| row.stack));
    }
    let mut secrets =
        with_paths_of(services, scan, &record.stacks, &other, Moment::from_record(record)).await?;
    if secrets.is_empty() {
        return Ok(secrets);
    }
    // Learn the plaintexts from all steps first, so that a copy in any other step is masked too.
    let places: Vec<Vec<Path>> = plan.steps.iter().map(|step| secrets.of_step(step)).collect();
    for (step, places) in plan.steps.iter().zip(&places) {
        let before = step.before.as_ref().map(Stored::masked);
        for value in before.into_iter().chain(step.after.as_ref().map(Planned::masked)) {
            secrets.index.learn(&value, &Path::root(), places);
        }
    }
    for (step, places) in Arc::make_mut(plan).steps.iter_mut().zip(&places) {
        secrets.index.mask_step(step, true, places);
        step.recorded = None;
        // Readers need only to know that there were inputs.
        if step.has_inputs() {
            step.inputs = Some(Inputs::empty_object());
        }
    }
    Ok(secrets)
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
    let has_failed =
        |record: &&OperationRecord| record.status.is_final() && (has_failed_step || record.failure.is_some());
    let failed = || records.iter().filter(has_failed);
    let Some(oldest) = failed().min_by_key(|record| record.started_at).cloned() else { return Ok(()) };
    let moment = Moment::from_record(&oldest);
    let stacks: BTreeSet<StackId> = failed().flat_map(|record| record.stacks.clone()).collect();
    let mut index = SecretIndex::new(&services.key);
    for stack in &stacks {
        let entries: Vec<NewSecrets> =
            earlier_entries(services, &HistorySubject::Secrets(stack).key(), moment, &mut None).await?;
        index.add_digests(entries.into_iter().flat_map(|entry| entry.digests));
    }
    let mut texts = Vec::new();
    let mut failures: Vec<&mut Failure> =
        records.iter_mut().filter_map(|record| record.failure.as_mut()).collect();
    for event in events {
        texts.extend(event.note.as_mut());
        failures.extend(event.failure.as_mut());
    }
    let (messages, details): (Vec<_>, Vec<_>) =
        failures.into_iter().map(|failure| (&mut failure.message, failure.meta.as_mut())).unzip();
    texts.extend(messages);
    // Rows are read only for a message that quotes a later secret, which few do.
    if !texts.iter().any(|text| index.has_secret(text)) {
        return Ok(());
    }
    // A stack that cannot be read must not fail a list, so none of its values then counts as public.
    let found = secrets_since(services, &Vec::from_iter(stacks), moment).await;
    let index = found.map_or(index, |secrets| secrets.index);
    for text in texts {
        *text = index.redact(text).into_owned();
    }
    for meta in details.into_iter().flatten() {
        index.redact_all(meta);
    }
    Ok(())
}
