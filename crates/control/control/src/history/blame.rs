//! Finds the operation that set each property of a resource.
//!
//! That is the newest one which changed the applied value, or overwrote its drift, or else the one that created the
//! object. A step that failed or was skipped does not count.
//!
//! An entry is an index record of the history, for one operation and one property or row.

use super::History;
use super::object_blame::Sought;
use formwork_access::authorise;
use formwork_access::operations::{may_see_values, shown_stacks};
use formwork_access::stacks::{PLAN, stack_request};
use formwork_api::StateEntry;
use formwork_commands::records::reaped::reaped_targets;
use formwork_commands::state::objects::{entry_of, find_shown_objects, objects_of};
use formwork_commands::state::{entry, find_row};
use formwork_commands::template::Formations;
use formwork_commands::template::view::load_formation;
use formwork_core_model::{
    Action, EventAction, EventStatus, Json, Observation, OperationId, OperationRecord, OperationStatus, Path,
    ProjectId, Row, StepId, Stored, Timestamp, mask, same, target_stack,
};
use formwork_deploy::authorise::{Effect, Purpose};
use formwork_deploy::observe::drift::{DriftFound, ResourceDrift, describe_drift, recorded_drift};
use formwork_deploy::observe::pasted::SecretSources;
use formwork_deploy::shared::history::{
    Creation, HistorySubject, Line, PropertyEntry, Provenance, leaves, member, read_entry,
};
use formwork_deploy::shared::secrets::later_secrets::{Moment, secrets_since};
use formwork_forma_model::is_forma_stack;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_store_core::{FoundEntry, HistoryKey};
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};

/// The number of entries that one query reads. The first one usually decides.
const BATCH: usize = 8;

/// Selects the resource to explain.
#[derive(Clone, Debug, Default)]
pub struct BlameQuery {
    /// The project.
    pub project_id: Option<ProjectId>,
    /// `LABEL`, `STACK/LABEL` or `STACK/TYPE/LABEL`. A formation's name stands for a stack's.
    pub address: String,
    /// Whether to read the object now, instead of using the last sync's result.
    pub live: bool,
}

/// The origin of each property of a resource.
#[derive(Clone, Debug)]
pub struct Blame {
    /// The resource.
    pub resource: StateEntry,
    /// Its applied properties.
    pub properties: Vec<BlamedProperty>,
    /// The operations that they name.
    pub operations: Vec<(OperationRecord, Option<Provenance>)>,
    /// Its drift. `None` if there is none, or the caller may not plan the stack.
    pub drift: Option<ResourceDrift>,
    /// Whether the object was read for this request.
    pub is_live: bool,
    /// When a sync last read the object, if the caller may plan the stack.
    pub synced_at: Option<Timestamp>,
    /// The addresses of a group's objects, each with its last change, if the caller may plan the stack.
    pub objects: Vec<(String, Option<PropertySource>)>,
}

/// One applied property.
#[derive(Clone, Debug)]
pub struct BlamedProperty {
    /// Its path.
    pub path: Path,
    /// Its value, with secrets masked.
    pub value: Json,
    /// `None` if its operation was pruned, or the caller may not follow it.
    pub source: Option<PropertySource>,
}

/// The change that gave a property its value.
#[derive(Clone, Debug)]
pub struct PropertySource {
    /// The operation.
    pub operation: OperationId,
    /// The value that it replaced, with secrets masked.
    pub before: Option<Json>,
    /// Whether that value was drift.
    pub reverted_drift: bool,
    /// The file and the line of the declaration.
    pub line: Option<(String, u32)>,
}

/// A change that took effect.
#[derive(Clone)]
pub(super) struct Cause {
    pub(super) number: u64,
    pub(super) record: OperationRecord,
    pub(super) before: Option<Stored>,
    pub(super) reverts: bool,
    pub(super) line: Option<Line>,
}

/// A path, its masked value and the cause of that value.
type ExplainedValue = (Path, Json, Option<Cause>);

/// The operations that an answer names, by their numbers.
type NamedOperations = BTreeMap<u64, OperationRecord>;

/// The search in the history of one row.
pub(super) struct BlameSearch<'a> {
    pub(super) history: &'a History,
    pub(super) row: &'a Row,
    sent: &'a Stored,
    /// The steps that succeeded, for operations that did not as a whole.
    outcomes: BTreeMap<OperationId, BTreeSet<StepId>>,
}

impl History {
    /// Explains a resource's properties.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` for an address that does not match exactly one visible resource; `FORBIDDEN` for a
    /// formation that the caller may not plan.
    pub fn blame<'a>(
        &'a self,
        principal: &'a Principal,
        query: &'a BlameQuery,
    ) -> BoxFuture<'a, Result<Blame, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, query.project_id.as_ref())?;
            let mut rows = self.rows_like(principal, &project, None, &query.address).await?;
            rows.retain(|(_, row)| row.is_live());
            let may_plan = |stack: &str| authorise::may(principal, &stack_request(PLAN, &project, stack));
            let inner = find_shown_objects(&query.address, &rows, &self.services.catalog, &may_plan)?;
            let ((stack, row), resource) = if let Some(inner) = inner {
                (inner.group, entry_of(&inner, may_plan(&inner.group.0), &self.services.catalog)?)
            } else {
                let listed = find_row(&query.address, &rows)?;
                (listed, entry(listed))
            };
            let inner_address = resource.label.strip_prefix(&format!("{}/", row.label));
            // The permission that reading drift needs; `None` if the caller may see no drift.
            let effect = if is_forma_stack(&row.stack) {
                may_plan(stack).then(|| Effect::Stack(stack.clone()))
            } else {
                // As in the state, a formation's properties need the permission to plan it.
                let record = load_formation(&self.services, principal, &row.stack).await?;
                authorise::check_allowed(
                    principal,
                    &Formations::planning(&record.project, Some(&record.id)),
                )?;
                Some(Effect::Formation(Some(record.id)))
            };
            let empty = Stored::empty_object();
            let sent = row.current.as_ref().map_or(&empty, |object| &object.sent);
            let search = || BlameSearch { history: self, row, sent, outcomes: BTreeMap::new() };
            let mut operations = NamedOperations::new();
            let explained = match inner_address.zip(resource.attributes.as_ref()) {
                Some((address, attributes)) => search().attributes(&project, address, attributes).await?,
                None => search().properties(&project).await?,
            };
            let mut properties = Vec::new();
            for (path, value, cause) in explained {
                properties.push(BlamedProperty {
                    path,
                    value,
                    source: source_of(principal, cause, &mut operations),
                });
            }
            let mut objects = Vec::new();
            if inner_address.is_none() && effect.is_some() {
                let all = objects_of(row, &self.services.catalog);
                let sought = all.iter().map(|object| Sought::new(&object.address, None)).collect();
                let causes = search().inner_causes(&project, sought).await?;
                for (object, cause) in all.into_iter().zip(causes) {
                    objects.push((object.address, source_of(principal, cause, &mut operations)));
                }
            }
            let values = properties.iter_mut().map(|property| &mut property.value).collect();
            self.pipeline.observer.conceal_recorded(principal, &project, row, values).await?;
            let mut named = Vec::new();
            for record in operations.into_values().rev() {
                let provenance = self.provenance(principal, &record).await?;
                // A template is sent without its name.
                if !is_forma_stack(&row.stack)
                    && let Some(file) =
                        provenance.as_ref().and_then(|provenance| provenance.report.file.as_ref())
                {
                    for source in properties.iter_mut().filter_map(|property| property.source.as_mut()) {
                        if source.operation == record.id
                            && let Some((name, _)) = &mut source.line
                        {
                            name.clone_from(file);
                        }
                    }
                }
                named.push((record, provenance));
            }
            let is_live = query.live && effect.is_some();
            let observed = row.current.as_ref().and_then(|object| object.observed.as_ref());
            let synced_at = observed.filter(|_| effect.is_some()).map(|(_, at)| *at);
            let mut drift = match effect {
                Some(effect) if query.live => {
                    self.live_drift(principal, &project, effect, row, &rows).await?
                }
                Some(_) => recorded_drift(&self.services, row),
                None => None,
            };
            if !is_live {
                let shown = drift.iter_mut().collect();
                self.pipeline
                    .observer
                    .conceal_pasted(principal, &project, &row.stack, shown, SecretSources::State)
                    .await?;
            }
            if let Some(address) = inner_address {
                drift = drift.and_then(|whole| whole.of_object(address));
            }
            Ok(Blame { resource, properties, operations: named, drift, is_live, synced_at, objects })
        })
    }

    /// Conceals the replaced values that have been secret since.
    async fn conceal_earlier_values(
        &self,
        row: &Row,
        causes: &mut [(Path, Option<Cause>)],
    ) -> Result<(), ControlError> {
        let changes =
            causes.iter().filter_map(|(_, cause)| cause.as_ref()).filter(|cause| cause.before.is_some());
        let Some(oldest) = changes.min_by_key(|cause| cause.number) else { return Ok(()) };
        let secrets = secrets_since(
            &self.services,
            std::slice::from_ref(&row.stack),
            Moment::from_record(&oldest.record),
        )
        .await?;
        let places = secrets.of_row(&row.id);
        for (path, cause) in causes {
            secrets.index.mask_change(
                cause.as_mut().and_then(|cause| cause.before.as_mut()),
                None,
                path,
                &places,
            );
        }
        Ok(())
    }

    /// Reads a row's object from its provider, and returns its drift.
    async fn live_drift(
        &self,
        principal: &Principal,
        project: &ProjectId,
        effect: Effect,
        row: &Row,
        listed: &[(String, Row)],
    ) -> Result<Option<ResourceDrift>, ControlError> {
        let caller =
            &self.pipeline.authoriser.authorise(principal, project, Purpose::Plan, effect.into()).await?;
        let unread =
            |reason: &str| describe_drift(&self.services, row, DriftFound::Unreadable(reason.to_owned()));
        if self.services.reader.lease(&row.stack).await?.is_some() {
            return Ok(unread("an operation is changing its stack"));
        }
        if reaped_targets(&self.services, project).await?.hides(row) {
            return Ok(unread("its target was reaped"));
        }
        let mut all: Vec<Row> =
            listed.iter().map(|(_, other)| other).filter(|other| other.stack == row.stack).cloned().collect();
        if is_forma_stack(&row.stack) {
            all.extend(self.services.reader.rows(&target_stack(project)).await?);
        }
        let rows = std::slice::from_ref(row);
        let observed: BTreeMap<_, Observation> =
            self.pipeline.observer.observe(caller, project, rows, &all).await?;
        let mut found = self.pipeline.observer.drift_of_rows(project, rows, &observed).await?;
        let shown = found.values_mut().collect();
        let sources = SecretSources::StateAndProviders(caller, &observed);
        self.pipeline.observer.conceal_pasted(caller, project, &row.stack, shown, sources).await?;
        Ok(found.remove(&row.id))
    }
}

/// A cause as the caller may see it. Its operation is added to `operations`.
fn source_of(
    principal: &Principal,
    cause: Option<Cause>,
    operations: &mut NamedOperations,
) -> Option<PropertySource> {
    let cause = cause.filter(|cause| shown_stacks(principal, &cause.record).is_some())?;
    // Reverted drift is a live value, which needs more permission than an applied one.
    let is_hidden = cause.reverts && !may_see_values(principal, &cause.record);
    let before = if is_hidden { None } else { cause.before };
    let source = PropertySource {
        operation: cause.record.id.clone(),
        before: before.map(|value| value.masked()),
        reverted_drift: cause.reverts,
        line: cause.line.map(|Line(file, line)| (file.to_string(), line)),
    };
    operations.insert(cause.number, cause.record);
    Some(source)
}

impl BlameSearch<'_> {
    /// The row's applied properties.
    async fn properties(self, project: &ProjectId) -> Result<Vec<ExplainedValue>, ControlError> {
        let Self { history, row, sent, .. } = self;
        let mut causes = self.causes(project).await?;
        history.conceal_earlier_values(row, &mut causes).await?;
        let mut all = Vec::new();
        for (path, cause) in causes {
            let value = sent.at(&path).map_or_default(|value| value.masked());
            all.push((path, value, cause));
        }
        Ok(all)
    }

    /// The masked attributes of one of a group's objects.
    async fn attributes(
        self,
        project: &ProjectId,
        address: &str,
        attributes: &Json,
    ) -> Result<Vec<ExplainedValue>, ControlError> {
        let mut values = Vec::new();
        for mut path in leaves(&Stored::Plain(attributes.clone())) {
            // A mask is one value, although it is an object.
            let mut parent = path.clone();
            parent.pop();
            if parent.get(attributes) == Some(&mask()) {
                path = parent;
            }
            if let Some(value) = path.get(attributes).filter(|value| !value.is_null()).cloned() {
                values.push((path, value));
            }
        }
        let sought = values.iter().map(|value| Sought::new(address, Some(value.clone()))).collect();
        let causes = self.inner_causes(project, sought).await?;
        Ok(values.into_iter().zip(causes).map(|((path, value), cause)| (path, value, cause)).collect())
    }

    /// Each property with its cause.
    async fn causes(mut self, project: &ProjectId) -> Result<Vec<(Path, Option<Cause>)>, ControlError> {
        // Changes from before the latest creation were to another object, so the search ends there.
        let created = self.creation().await?;
        let floor = created.as_ref().map(|(cause, _)| cause.number);
        let mut all = Vec::new();
        let mut unused = BTreeSet::new();
        for path in leaves(self.sent) {
            let mut cause: Option<Cause> = None;
            // An entry is at an outer path if the value there was not known when it was planned.
            let depths = (1..=path.segments().len()).rev();
            for at in depths.map(|depth| path.segments()[..depth].iter().cloned().collect::<Path>()) {
                let floor = cause.as_ref().map(|found| found.number).or(floor);
                if !unused.contains(&at.pointer()) {
                    cause = self.change(&at, &path, floor, &mut unused).await?.or(cause);
                }
            }
            let of_creation = |(cause, lines): &(Cause, BTreeMap<String, Line>)| Cause {
                line: lines.get(&path.pointer()).or(cause.line.as_ref()).cloned(),
                ..cause.clone()
            };
            let cause = cause.or_else(|| created.as_ref().map(of_creation));
            all.push((path, cause));
        }
        self.add_unindexed(project, &mut all).await?;
        Ok(all)
    }

    /// The newest creation that took effect, with the lines of its properties.
    async fn creation(&mut self) -> Result<Option<(Cause, BTreeMap<String, Line>)>, ControlError> {
        let key = HistorySubject::Created(&self.row.id).key();
        let mut before = None;
        while let Some(batch) = self.next(&key, &mut before).await? {
            for FoundEntry { number, operation, body } in batch {
                let record = operation?;
                let Creation { step, line, lines } = read_entry(body)?;
                if self.took_effect(&record, step).await? {
                    return Ok(Some((Cause { number, record, before: None, reverts: false, line }, lines)));
                }
            }
        }
        Ok(None)
    }

    /// The newest change of `path` after the operation `floor`, among the entries at `at`. A path without any entry is
    /// added to `unused`.
    async fn change(
        &mut self,
        at: &Path,
        path: &Path,
        floor: Option<u64>,
        unused: &mut BTreeSet<String>,
    ) -> Result<Option<Cause>, ControlError> {
        let key = HistorySubject::Property(&self.row.id, at).key();
        let mut before = None;
        let within: Path = path.segments()[at.segments().len()..].iter().cloned().collect();
        while let Some(batch) = self.next(&key, &mut before).await? {
            for FoundEntry { number, operation, body } in batch {
                if floor.is_some_and(|floor| number <= floor) {
                    return Ok(None);
                }
                let mut entry: PropertyEntry = read_entry(body)?;
                entry.before = entry.before.and_then(|value| member(&value, &within));
                entry.live = entry.live.and_then(|value| member(&value, &within));
                if let Some(cause) = self.cause_of(path, entry, number, operation?).await? {
                    return Ok(Some(cause));
                }
            }
        }
        if before.is_none() {
            unused.insert(at.pointer());
        }
        Ok(None)
    }

    /// The cause that an entry describes, if it took effect. No later entry has taken effect, so this one did if the
    /// value differs from the one that it replaced.
    async fn cause_of(
        &mut self,
        path: &Path,
        entry: PropertyEntry,
        number: u64,
        record: OperationRecord,
    ) -> Result<Option<Cause>, ControlError> {
        let was = entry.before.as_ref().map(Stored::comparable);
        let is = self.sent.at(path).as_ref().map(Stored::comparable);
        let is_changed = !was.zip(is).is_some_and(|(was, is)| same(&was, &is));
        if !(is_changed || entry.reverts && self.took_effect(&record, entry.step).await?) {
            return Ok(None);
        }
        let before = if entry.reverts { entry.live } else { entry.before };
        Ok(Some(Cause { number, record, before, reverts: entry.reverts, line: entry.line }))
    }

    /// Looks for the missing causes in the plans of older releases.
    async fn add_unindexed(
        &mut self,
        project: &ProjectId,
        all: &mut [(Path, Option<Cause>)],
    ) -> Result<(), ControlError> {
        let mut before = None;
        while all.iter().any(|(_, cause)| cause.is_none()) {
            let rows = std::slice::from_ref(self.row);
            let Some(change) = self.history.unindexed_changes(project, rows, before, 1).await?.pop() else {
                break;
            };
            before = Some(change.number);
            for step in change.steps.iter().rev() {
                if !self.took_effect(&change.record, step.id).await? {
                    continue;
                }
                let creates = matches!(step.action, Action::Create | Action::Adopt { .. });
                for (path, cause) in all.iter_mut().filter(|(_, cause)| cause.is_none()) {
                    let number = change.number;
                    let record = change.record.clone();
                    if creates {
                        let line = step.place.as_ref().map(Line::from);
                        *cause = Some(Cause { number, record, before: None, reverts: false, line });
                    } else if let Some(entry) = PropertyEntry::of_patch(step, path) {
                        *cause = self.cause_of(path, entry, number, record).await?;
                    }
                }
            }
        }
        Ok(())
    }

    /// The next batch of older entries, if there are any. It advances `before`.
    async fn next(
        &self,
        key: &HistoryKey,
        before: &mut Option<u64>,
    ) -> Result<Option<Vec<FoundEntry>>, ControlError> {
        let batch = self.history.services.reader.history(key, *before, BATCH).await?;
        *before = batch.last().map(|last| last.number).or(*before);
        Ok(if batch.is_empty() { None } else { Some(batch) })
    }

    /// Whether a step changed the row's object and was not rolled back.
    pub(super) async fn took_effect(
        &mut self,
        record: &OperationRecord,
        step: StepId,
    ) -> Result<bool, ControlError> {
        if record.status == OperationStatus::Succeeded {
            return Ok(true);
        }
        if !self.outcomes.contains_key(&record.id) {
            let mut succeeded = BTreeSet::new();
            for event in self.history.services.reader.events(&record.id, 0, usize::MAX).await? {
                let Some(subject) = event.subject.filter(|subject| subject.row == self.row.id) else {
                    continue;
                };
                // A create that fails later, such as while it waits, still leaves its object.
                let has_object = event.native_id.is_some() && event.action == EventAction::Create;
                if event.status == EventStatus::Succeeded && event.action == EventAction::Rollback {
                    succeeded.remove(&subject.step);
                } else if event.status == EventStatus::Succeeded || has_object {
                    succeeded.insert(subject.step);
                }
            }
            self.outcomes.insert(record.id.clone(), succeeded);
        }
        Ok(self.outcomes[&record.id].contains(&step))
    }
}
