//! Finds the changes that an operation's writes have made to their neighbours: the objects of the same provider that they
//! refer to or name, as a resource that tunes a mount names the mount.
//!
//! Each neighbour is read once at the end and, unless the operation has written it, once before the first of those writes.
//! [`WrittenValues`] decides which differences are the operation's own.

use super::evidence::provider_id;
use super::{OwnerSearch, RowObject};
use crate::calls::Calls;
use formwork_core_model::{Certainty, Json, Observation, Path, Row, RowId, SlotId, Stored, TypeName};
use formwork_engine_core::{Call, CallKind, Operation, SecretPiece, may_overlap, namespace_of};
use formwork_planner::{PatchMark, WrittenValues};
use formwork_secret::{confidential_parts, for_each_text};
use futures_util::future::{BoxFuture, FutureExt as _, Shared};
use futures_util::stream::{self, StreamExt as _};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// How many objects are read at once.
const PARALLEL: usize = 16;
/// The time for one read. It is short, because a write waits for it.
const TIMEOUT: Duration = Duration::from_secs(20);
/// The longest string that may name an object, in bytes.
const LONGEST_NAME: usize = 400;
/// The most segments of a name within a longer path, such as `team/store` in `sys/mounts/team/store/tune`.
const MOST_SEGMENTS: usize = 4;

type Read = Shared<BoxFuture<'static, Option<Stored>>>;

/// The writes of one operation, and the earlier state of their neighbours.
pub(crate) struct SideEffects {
    search: Arc<OwnerSearch>,
    calls: Arc<Calls>,
    /// The rows that the plan removes, which need no reads.
    removed: BTreeSet<RowId>,
    /// The rows that may be neighbours, by the strings that name them.
    by_name: BTreeMap<String, BTreeSet<RowId>>,
    writers: BTreeMap<RowId, Writer>,
    before: BTreeMap<RowId, Read>,
}

/// A row whose object the operation has created, updated or deleted.
#[derive(Default)]
struct Writer {
    references: BTreeSet<RowId>,
    /// The strings of its properties that may name an object.
    names: BTreeSet<String>,
    /// The id and the sent properties of its earlier objects.
    earlier: Vec<Json>,
    secrets: Vec<SlotId>,
}

impl SideEffects {
    pub(crate) fn new(search: Arc<OwnerSearch>, calls: Arc<Calls>, operation: &Operation) -> Self {
        let steps = search.plan.steps.iter();
        let removals = steps.filter(|step| step.action.is_removal());
        let removed = removals.filter_map(|step| step.row.existing().cloned()).collect();
        let mut effects = Self {
            search,
            calls,
            removed,
            by_name: BTreeMap::new(),
            writers: BTreeMap::new(),
            before: BTreeMap::new(),
        };
        effects.index(operation);
        effects
    }

    /// Notes a write, and returns the reads that must end before it is sent.
    pub(crate) fn before_write(&mut self, operation: &Operation, call: &Call) -> Vec<Read> {
        let Some(row) = operation.row(&call.row).filter(|_| self.is_watched(&call.type_name)) else {
            return Vec::new();
        };
        self.writers.entry(row.id.clone()).or_default().add(row, call);
        let mut reads = Vec::new();
        for neighbour in self.neighbours(operation, row) {
            if !self.writers.contains_key(&neighbour.id) {
                let start = || read(&self.search, neighbour);
                reads.push(self.before.entry(neighbour.id.clone()).or_insert_with(start).clone());
            }
        }
        reads
    }

    /// Reads the neighbours at the end, and returns the new values that the writes explain.
    pub(crate) fn find(&mut self, operation: &Operation) -> BoxFuture<'static, Vec<(RowId, Stored)>> {
        self.index(operation);
        let mut writers_of: BTreeMap<&RowId, Vec<&Row>> = BTreeMap::new();
        for writer in self.writers.keys().filter_map(|id| operation.row(id)) {
            for neighbour in self.neighbours(operation, writer) {
                writers_of.entry(&neighbour.id).or_default().push(writer);
            }
        }
        let steps = operation.plan().steps.iter();
        let written: BTreeSet<&RowId> =
            steps.filter_map(|step| Some(&operation.written_by(step)?.id)).collect();
        let comparisons: Vec<_> = (writers_of.into_iter())
            .filter_map(|(id, writers)| self.compare(operation.row(id)?, &writers, written.contains(id)))
            .collect();
        let results = stream::iter(comparisons).buffered(PARALLEL);
        results.filter_map(std::future::ready).collect().boxed()
    }

    /// The last read of one neighbour, and its comparison; `None` if its earlier state is not known.
    fn compare(
        &self,
        row: &Row,
        writers: &[&Row],
        is_written: bool,
    ) -> Option<BoxFuture<'static, Option<(RowId, Stored)>>> {
        let response = row.current.as_ref()?.echo.clone();
        let before = if is_written { response.clone() } else { self.before.get(&row.id)?.peek()?.clone()? };
        let values = self.written_values(row, writers);
        let schema = Arc::clone(&self.search.plan.types.get(&row.type_name)?.schema);
        let sent = row.current.as_ref()?.sent.clone();
        let patched = PatchMark::from_metadata(row.declared_metadata()).unwrap_or_default().properties(&sent);
        let after = read(&self.search, row);
        let calls = Arc::clone(&self.calls);
        let id = row.id.clone();
        let label = row.label.clone();
        let writers: Vec<String> = writers.iter().map(|writer| writer.label.to_string()).collect();
        Some(Box::pin(async move {
            let mut effects = values.effects(&response, &before, &after.await?);
            effects.retain(|_, value| !has_secret(&calls, value));
            // The next apply declares a patched value again, and would undo an effect that it does not see as a change.
            effects.retain(|name, _| patched.iter().all(|property| *property.name != **name));
            // The next apply would remove a new element of such a list, which is the writer's object, as a membership is.
            // It stays drift, so that the apply stops.
            effects.retain(|name, value| {
                let path = Path::of([name.as_str()]);
                let is_enforced = sent.at(&path).is_some()
                    || schema.property(name).is_some_and(|property| !property.hint.has_provider_default);
                let earlier = before.at(&path).unwrap_or_default().comparable();
                let is_new = |element: &Json| earlier.as_array().is_none_or(|old| !old.contains(element));
                !(is_enforced && value.as_array().is_some_and(|elements| elements.iter().any(is_new)))
            });
            for property in effects.keys() {
                tracing::debug!(
                    target: "formwork::inference",
                    resource = %label, ?property, ?writers,
                    "a change is not drift: it occurred during writes that name the object and declare its values"
                );
            }
            (!effects.is_empty()).then(|| (id, Stored::Plain(effects.into())))
        }))
    }

    fn written_values(&self, neighbour: &Row, writers: &[&Row]) -> WrittenValues {
        let mut values = WrittenValues::default();
        for row in writers {
            let writer = &self.writers[&row.id];
            let secrets = writer.secrets.iter().filter_map(|slot| Some(self.calls.slots.get(slot)?.expose()));
            for value in writer.earlier.iter().chain(&id_and_properties(row)).chain(secrets) {
                values.add(value);
            }
            values.add_type(row.type_name.as_str(), neighbour.type_name.as_str());
            if row.type_name == neighbour.type_name
                && let Some(content) =
                    self.calls.shared.registry.hints().content_attribute(row.type_name.as_str())
            {
                values.add_attribute(&content.attribute);
            }
        }
        values
    }

    /// The neighbours of a writer. One of its own type counts only if both share their content.
    fn neighbours<'o>(&self, operation: &'o Operation, row: &Row) -> Vec<&'o Row> {
        let writer = &self.writers[&row.id];
        let named = writer.names.iter().filter_map(|name| self.by_name.get(name)).flatten();
        let ids: BTreeSet<&RowId> = named.chain(&writer.references).collect();
        let is_neighbour = |other: &&Row| {
            let shares_content = self.content_holder(other).is_some_and(|name| writer.names.contains(&name));
            other.id != row.id
                && self.is_settled(other)
                && namespace_of(&other.type_name) == namespace_of(&row.type_name)
                && (other.type_name != row.type_name || shares_content)
        };
        ids.into_iter().filter_map(|id| operation.row(id)).filter(is_neighbour).collect()
    }

    fn index(&mut self, operation: &Operation) {
        for row in operation.rows() {
            let Some(object) = row.current.as_ref().filter(|_| self.is_settled(row)) else { continue };
            for name in self.content_holder(row).into_iter().chain([provider_id(object)]) {
                self.by_name.entry(name).or_default().insert(row.id.clone());
            }
        }
        self.by_name.remove("");
    }

    /// The name by which a row shares its content with others, such as the secret of a version.
    fn content_holder(&self, row: &Row) -> Option<String> {
        let content = self.calls.shared.registry.hints().content_attribute(row.type_name.as_str())?;
        let name = row.current.as_ref()?.sent.at(&Path::of([content.shared_by.as_deref()?]))?;
        name.masked().as_str().map(str::to_owned)
    }

    /// Whether a row stays in one of the plan's stacks, with a response that can be trusted.
    fn is_settled(&self, row: &Row) -> bool {
        self.is_watched(&row.type_name)
            && row.intent.is_none()
            && row.current.as_ref().is_some_and(|object| object.certainty == Certainty::Certain)
            && !self.removed.contains(&row.id)
            && self.search.plan.stacks.iter().any(|stack| stack.id == row.stack)
    }

    fn is_watched(&self, type_name: &TypeName) -> bool {
        let plan = &self.search.plan;
        plan.types.get(type_name).is_some_and(may_overlap) && !plan.is_group(type_name)
    }
}

impl Writer {
    fn add(&mut self, row: &Row, call: &Call) {
        self.references.extend(row.references.iter().cloned());
        self.earlier.extend(id_and_properties(row));
        let sending = row.intent.as_ref().map(|intent| intent.sent.masked());
        for value in self.earlier.iter().chain(&sending) {
            for_each_text(value, &mut |text| {
                if text.len() <= LONGEST_NAME {
                    let segments: Vec<&str> = text.split('/').collect();
                    let runs = (1..=MOST_SEGMENTS).flat_map(|length| segments.windows(length));
                    self.names.extend(runs.map(|run| run.join("/")));
                    self.names.insert(text.to_owned());
                }
            });
        }
        if let CallKind::Create { secrets, .. } | CallKind::Update { secrets, .. } = &call.kind {
            for piece in secrets.iter().flat_map(|fill| &fill.pieces) {
                if let SecretPiece::Slot(slot) = piece {
                    self.secrets.push(slot.clone());
                }
            }
        }
    }
}

fn id_and_properties(row: &Row) -> Option<Json> {
    row.current.as_ref().map(|object| serde_json::json!([provider_id(object), object.sent.masked()]))
}

/// Whether a value contains one of the operation's secrets or a confidential part of one, and so must not enter the journal.
fn has_secret(calls: &Calls, value: &Json) -> bool {
    let mut is_found = false;
    for secret in calls.slots.values() {
        for_each_text(secret.expose(), &mut |secret| {
            for part in confidential_parts(secret).into_iter().chain([secret]) {
                for_each_text(value, &mut |text| is_found |= !part.is_empty() && text.contains(part));
            }
        });
    }
    is_found
}

/// A row's live properties; `None` if they cannot be read, so that any change stays drift.
fn read(search: &Arc<OwnerSearch>, row: &Row) -> Read {
    let search = Arc::clone(search);
    let row = row.clone();
    let reading = async move {
        let held = RowObject { row: &row, object: row.current.as_ref()? };
        let pinned = search.plan.types.get(&held.object.type_name)?;
        match tokio::time::timeout(TIMEOUT, search.observe(pinned, held, held)).await {
            Ok(Ok(Observation::Present { properties, .. })) => Some(properties),
            _ => None,
        }
    };
    reading.boxed().shared()
}
