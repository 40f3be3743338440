//! Finds the objects that an operation's deletes have damaged. A surviving object is an object that should outlast them.
//!
//! Each surviving object is read before a delete of its type and again at the end, so that neither older drift nor a provider's
//! own spelling of a value counts as damage. Two types of a provider may manage one object, so some objects of its other
//! types are read too.
//!
//! A row's generation rises with each write or delete of one of its objects.

use super::evidence::provider_id;
use super::{OwnerSearch, RowObject};
use formwork_core_model::wording::first_few;
use formwork_core_model::{
    Action, Entry, ErrorCode, Failure, Generation, IntentKind, JournalEntry, Json, NativeId, Object,
    Observation, Outcome, Path, Row, RowId, TargetName, TypeName,
};
use formwork_engine_core::{Operation, OwnerQuery, may_overlap, namespace_of};
use formwork_planner::{drift, observed_as_declared};
use formwork_rules::shell_word;
use futures_util::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The most objects of a type and target that are watched although the operation does not write them.
const MAX_KEPT: usize = 100;
/// How many objects are read at once.
const PARALLEL: usize = 16;
/// The pauses before an object that seems damaged is read again. A service may answer from a stale replica.
const CONFIRM_AFTER: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(4)];
/// The most resources that the failure names.
const MAX_NAMED: usize = 5;

/// The objects that stay while one operation deletes others of their types.
pub(crate) struct SurvivingObjects {
    search: Arc<OwnerSearch>,
    queue: Mutex<Queue>,
    /// Locked while it is filled, so that no delete overtakes those reads.
    before: tokio::sync::Mutex<BTreeMap<RowId, Baseline>>,
}

#[derive(Default)]
struct Queue {
    /// The rows to read before the next delete of their type.
    unread: BTreeMap<TypeName, BTreeSet<RowId>>,
    /// The types and targets whose kept rows have been queued.
    chosen: BTreeSet<(TypeName, TargetName)>,
    /// The types for whose removals the rows of other types have been queued.
    removed: BTreeSet<TypeName>,
}

/// An object that existed before the deletes.
struct Baseline {
    generation: Generation,
    native_id: Option<NativeId>,
    /// Whether its row had a replaced object too, whose cleanup raises the generation without a write.
    has_deposed: bool,
    /// The declared properties that had drifted already.
    drifted: Vec<Path>,
}

impl Baseline {
    fn from_row(row: &Row, drifted: Vec<Path>) -> Self {
        let native_id = row.current.as_ref().map(|object| object.native_id.clone());
        Self { generation: row.generation, native_id, has_deposed: !row.deposed.is_empty(), drifted }
    }

    /// Whether a read shows the object without new drift.
    fn is_intact(&self, read: &DriftRead) -> bool {
        matches!(read, Ok(Some(drifted)) if drifted.iter().all(|path| self.drifted.contains(path)))
    }

    /// Whether a row still has the object, and has not written it since.
    fn holds_for(&self, row: &Row) -> bool {
        let native_id = row.current.as_ref().map(|object| &object.native_id);
        native_id == self.native_id.as_ref() && (row.generation == self.generation || self.has_deposed)
    }
}

/// The declared properties of an object that have drifted, `None` if it is gone, or why it could not be read.
type DriftRead = Result<Option<Vec<Path>>, String>;

impl SurvivingObjects {
    /// Starts to watch for one operation. In a `resumed` one the earlier reads are lost, so the objects that it has
    /// written are expected to be as it left them.
    pub(crate) fn new(search: Arc<OwnerSearch>, resumed: Option<&Operation>) -> Self {
        let plan = &search.plan;
        let written = plan.steps.iter().filter(|step| {
            matches!(step.action, Action::Create | Action::Update | Action::Replace)
                && plan.types.get(&step.type_name).is_some_and(may_overlap)
        });
        let rows = written.filter_map(|step| resumed?.written_by(step));
        let intact = |row: &Row| (row.id.clone(), Baseline::from_row(row, Vec::new()));
        let before = tokio::sync::Mutex::new(rows.map(intact).collect::<BTreeMap<_, _>>());
        Self { search, queue: Mutex::default(), before }
    }

    /// Notes the objects that the operation has written.
    pub(crate) fn follow(&self, entries: &[JournalEntry]) {
        for entry in entries {
            if let Entry::Settled { row, outcome: Outcome::Present { object, .. }, .. } = &entry.entry
                && self.search.plan.types.get(&object.type_name).is_some_and(may_overlap)
                && !is_identified(object)
            {
                self.queue.lock().unread.entry(object.type_name.clone()).or_default().insert(row.clone());
            }
        }
    }

    /// The reads that must end before a delete is sent. A rollback has none, since its operation fails anyway.
    pub(crate) fn before_delete(
        self: &Arc<Self>,
        operation: &Operation,
        query: &OwnerQuery,
    ) -> Option<BoxFuture<'static, ()>> {
        if query.kind == IntentKind::Undo {
            return None;
        }
        let row = operation.row(&query.row)?;
        let deleted =
            formwork_engine_core::object_for_step(row, operation.plan().step(query.step)?, &query.native_id)?;
        self.search.plan.types.get(&deleted.type_name).filter(|pinned| may_overlap(pinned))?;
        let type_name = deleted.type_name.clone();
        let mut queue = self.queue.lock();
        if queue.chosen.insert((type_name.clone(), deleted.target.name.clone())) {
            queue.unread.entry(type_name.clone()).or_default().extend(nearest_kept(operation, deleted));
        }
        // The delete before a replacement is followed by a create of its own type.
        let is_removal = operation.plan().step(query.step)?.action != (Action::Delete { replacing: true });
        if is_removal && queue.removed.insert(type_name.clone()) {
            queue.unread.entry(type_name.clone()).or_default().extend(of_other_types(operation, deleted));
        }
        let this = Arc::clone(self);
        Some(Box::pin(async move { this.read_queued(&type_name).await }))
    }

    /// Reads the surviving objects that are queued for a type, and stores their baselines.
    async fn read_queued(&self, type_name: &TypeName) {
        let mut before = self.before.lock().await;
        let ids = self.queue.lock().unread.remove(type_name).unwrap_or_default();
        let reader = self.search.shared.store.reader();
        let mut rows = Vec::new();
        for id in ids {
            rows.extend(reader.row(&id).await.ok().flatten().filter(|row| row.intent.is_none()));
        }
        let results = self.read_all(&rows).await;
        for (row, read) in rows.iter().zip(results) {
            let known = before.get(&row.id).is_some_and(|baseline| baseline.generation == row.generation);
            if !known && let Ok(Some(drifted)) = read {
                before.insert(row.id.clone(), Baseline::from_row(row, drifted));
            }
        }
    }

    /// The failure of an operation whose deletes have damaged an object, or may have.
    pub(crate) fn check(self: &Arc<Self>, operation: &Operation) -> BoxFuture<'static, Option<Failure>> {
        let may_be_watched = |row: &&Row| {
            row.current.is_some() && self.search.plan.types.get(&row.type_name).is_some_and(may_overlap)
        };
        let remaining: BTreeSet<RowId> =
            operation.rows().filter(may_be_watched).map(|row| row.id.clone()).collect();
        let this = Arc::clone(self);
        Box::pin(async move { this.damage(remaining).await })
    }

    /// Reads the `remaining` surviving objects again, and compares them with their baselines.
    async fn damage(&self, remaining: BTreeSet<RowId>) -> Option<Failure> {
        let mut before = std::mem::take(&mut *self.before.lock().await);
        before.retain(|id, _| remaining.contains(id));
        let reader = self.search.shared.store.reader();
        let mut rows = Vec::new();
        for (id, baseline) in &before {
            match reader.row(id).await {
                // An object that was written after the deletes is as that write left it.
                Ok(row) => rows.extend(row.filter(|row| baseline.holds_for(row))),
                Err(error) => return Some(unchecked("the other objects", &error.to_string())),
            }
        }
        let mut results = self.read_all(&rows).await;
        for pause in CONFIRM_AFTER {
            let suspects =
                rows.into_iter().zip(&results).filter(|(row, read)| !before[&row.id].is_intact(read));
            rows = suspects.map(|(row, _)| row).collect();
            if rows.is_empty() {
                return None;
            }
            crate::log::pause("objects that a delete may have damaged are read again", pause);
            tokio::time::sleep(pause).await;
            results = self.read_all(&rows).await;
        }
        let mut damaged = Vec::new();
        let mut unread = None;
        for (row, read) in rows.iter().zip(results) {
            let label = row.label.as_str();
            let is_new =
                |path: &&Path| before.get(&row.id).is_some_and(|baseline| !baseline.drifted.contains(*path));
            match read {
                Ok(None) => damaged.push((label, format!("`{label}` is gone"))),
                Ok(Some(drifted)) => {
                    let changed = drifted.iter().find(is_new);
                    damaged.extend(changed.map(|path| (label, format!("`{label}.{path}` has changed"))));
                }
                Err(reason) => unread = Some(unchecked(&format!("`{label}`"), &reason)),
            }
        }
        if damaged.is_empty() { unread } else { Some(report(&damaged)) }
    }

    /// Reads the drift of each row, a few at a time. The results are in the order of the rows.
    async fn read_all(&self, rows: &[Row]) -> Vec<DriftRead> {
        let mut results = Vec::with_capacity(rows.len());
        for batch in rows.chunks(PARALLEL) {
            let reads: Vec<_> = batch.iter().map(|row| self.read(row)).collect();
            results.extend(join_all(reads).await);
        }
        results
    }

    /// Reads a row's object, and returns the paths of its declared properties that have drifted, apart from ignored
    /// ones.
    async fn read(&self, row: &Row) -> DriftRead {
        let Some(object) = &row.current else { return Ok(None) };
        let Some(pinned) = self.search.plan.types.get(&object.type_name) else { return Ok(None) };
        let held = RowObject { row, object };
        match self.search.observe(pinned, held, held).await.map_err(|error| error.to_string())? {
            Observation::Present { properties, .. } => {
                let ignored = formwork_planner::IgnoredChanges::from_metadata(row.declared_metadata());
                let quiet = ignored
                    .map(|ignored| ignored.as_answered(Some(&*pinned.schema), &properties, &object.echo));
                let seen = observed_as_declared(object, quiet.as_ref().unwrap_or(&properties));
                let changes = drift(&pinned.schema, &pinned.capabilities, object, &seen, Some(&object.sent));
                Ok(Some(changes.into_iter().map(|change| change.path).collect()))
            }
            Observation::Gone { .. } => Ok(None),
            Observation::Failed { message, .. } => Err(message),
        }
    }
}

/// The rows of the plan's stacks that keep an object of this one's type at its target, the most similar first.
fn nearest_kept(operation: &Operation, deleted: &Object) -> Vec<RowId> {
    let plan = operation.plan();
    let removals =
        plan.steps.iter().filter(|step| matches!(step.action, Action::Delete { .. } | Action::Forget));
    let going: BTreeSet<&RowId> =
        removals.filter_map(|step| Some(&operation.row_for(&step.row)?.id)).collect();
    let own = deleted.echo.comparable();
    let mut kept = Vec::new();
    for row in operation.rows().filter(|row| !going.contains(&row.id)) {
        let is_near = |object: &&Object| {
            object.type_name == deleted.type_name
                && object.target.name == deleted.target.name
                && (!is_identified(object)
                    || !is_identified(deleted)
                    || object.native_id == deleted.native_id)
        };
        if let Some(object) = row.current.as_ref().filter(is_near)
            && plan.stacks.iter().any(|stack| stack.id == row.stack)
        {
            kept.push((Reverse(equal_members(&own, &object.echo.comparable())), &row.id));
        }
    }
    kept.sort_unstable();
    kept.into_iter().take(MAX_KEPT).map(|(_, id)| id.clone()).collect()
}

/// The rows that may have an object of this one's type under another type of its provider: all that have the label or the
/// id of such an object that is removed, and the most similar of those that the operation has written.
fn of_other_types(operation: &Operation, deleted: &Object) -> Vec<RowId> {
    let plan = operation.plan();
    // Collect the rows that the plan removes, the labels and ids of the deleted objects of this type, and the rows that
    // it has written.
    let mut going = BTreeSet::new();
    let mut labels = BTreeSet::new();
    let mut ids = BTreeSet::from([provider_id(deleted)]);
    let mut written = BTreeSet::new();
    for step in &plan.steps {
        let Some(row) = operation.row_for(&step.row) else { continue };
        if step.action.is_removal() {
            going.insert(&row.id);
        }
        if step.deletes_object() && step.type_name == deleted.type_name {
            labels.insert((&step.stack, &step.label));
            let objects = row.current.iter().chain(&row.deposed);
            ids.extend(objects.filter(|object| object.type_name == deleted.type_name).map(provider_id));
        }
        written.extend(operation.written_by(step).map(|row| &row.id));
    }
    ids.remove("");
    let own = deleted.echo.comparable();
    let mut suspects = Vec::new();
    let mut others = Vec::new();
    for row in operation.rows().filter(|row| !going.contains(&row.id)) {
        let Some(object) = &row.current else { continue };
        if object.type_name == deleted.type_name
            || namespace_of(&object.type_name) != namespace_of(&deleted.type_name)
            || !plan.types.get(&object.type_name).is_some_and(may_overlap)
            || plan.stacks.iter().all(|stack| stack.id != row.stack)
        {
            continue;
        }
        if labels.contains(&(&row.stack, &row.label)) || ids.contains(&provider_id(object)) {
            suspects.push(row.id.clone());
        } else if written.contains(&row.id) {
            others.push((Reverse(equal_members(&own, &object.echo.comparable())), &row.id));
        }
    }
    others.sort_unstable();
    suspects.extend(others.into_iter().take(MAX_KEPT).map(|(_, id)| id.clone()));
    suspects
}

/// Whether an object's native id is its provider's identity, which tells it from all others of its type.
fn is_identified(object: &Object) -> bool {
    super::evidence::has_identity(object) && object.native_id.as_str().starts_with('{')
}

/// The number of top-level members that two objects have in common, as a measure of their similarity.
fn equal_members(one: &Json, other: &Json) -> usize {
    one.as_object().into_iter().flatten().filter(|(key, value)| other[key.as_str()] == **value).count()
}

/// The failure for damaged resources, each with its label and what happened to it.
fn report(damaged: &[(&str, String)]) -> Failure {
    let named = &damaged[..damaged.len().min(MAX_NAMED)];
    let facts = first_few(damaged.iter().map(|(_, fact)| fact), MAX_NAMED);
    let flags: Vec<String> =
        named.iter().map(|(label, _)| format!("--force={}", shell_word(label))).collect();
    failure(format!(
        "A delete also affected what is still declared: {}. To restore what the source declares, apply again with `{}`.",
        facts.join(", "),
        flags.join(" ")
    ))
}

/// The failure for objects that could not be read after the deletes.
fn unchecked(what: &str, reason: &str) -> Failure {
    let reason = reason.trim_end_matches('.');
    failure(format!("Cannot tell whether a delete also affected {what}: {reason}. Plan again to find out."))
}

fn failure(message: String) -> Failure {
    Failure { code: ErrorCode::SharedObject.as_str().to_owned(), message, meta: None }
}
