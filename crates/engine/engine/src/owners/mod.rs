//! Before an object is deleted, finds the other rows that manage it too: its other owners.
//!
//! Two objects count as the same only on evidence: the same type, the same place (`places.rs`), and an equal native id or equal
//! properties (`evidence.rs`). The rows come from the store, so a search gives the same result after a crash. It
//! connects only to the targets that its caller may reach (`reach.rs`).
//!
//! Where a provider plans, an equal name (`names.rs`) is evidence too: across its types, and before a create
//! (`name_conflicts.rs`). An equal id alone is not, since two resources may manage parts of one object (`parts.rs`). The source
//! can settle a doubt (`overrides.rs`).

mod contents;
mod evidence;
mod index;
mod name_conflicts;
mod names;
mod overrides;
mod parts;
mod places;
mod reach;
mod retyped;
mod side_effects;
mod surviving_objects;

use crate::reads::observe::Observer;
use crate::shared::Shared;
use crate::targets::ConfigCache;
use evidence::{are_alike, compare_records, has_identity, is_specific, mark, provider_id};
use formwork_core_model::{
    ActorId, ErrorCode, Evidence, Failure, Json, NativeId, Object, Observation, OperationKind, Path,
    PinnedType, Plan, ResourceKind, Row, RowId, Sameness, StepId, TypeName, Undo, same,
};
use formwork_engine_core::{OtherOwner, namespace_of, object_for_step};
use formwork_plugin::EXISTED;
use formwork_rules::{Backoff, without_id_suffix};
use formwork_store_core::{OwnedObject, StoreError, StoredObject};
use futures_util::future::BoxFuture;
use index::{Index, Key};
use name_conflicts::PlannedChanges;
pub use name_conflicts::{DeclaredTargets, NameConflict, OwnerFate, may_take_over};
use names::NameIndex;
use parking_lot::Mutex;
use parts::{Share, Views, share};
use places::KnownTargets;
pub use reach::Reach;
pub(crate) use reach::{Asker, OUTSIDER};
pub(crate) use side_effects::SideEffects;
use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
pub(crate) use surviving_objects::SurvivingObjects;
use tokio::sync::OnceCell;

/// The most objects that are read because they share a key with one being deleted. An id that more share proves nothing.
const MAX_CANDIDATES: usize = 16;
/// How often a search is repeated while the store fails.
const MAX_RETRIES: u32 = 7;
/// The pauses before those retries.
const BACKOFF: Backoff = Backoff::from_millis(200, 10_000);

/// The searches for the objects that one plan creates or deletes. Nothing is changed or stored.
pub struct OwnerSearch {
    shared: Arc<Shared>,
    observer: Observer,
    plan: Arc<Plan>,
    asker: Asker,
    /// The types whose providers plan, and of which the plan may delete an object.
    indexed: BTreeSet<TypeName>,
    index: Mutex<Index>,
    /// The namespaces of those types, and of the types of which a create may take an object over.
    namespaces: BTreeSet<String>,
    names: Mutex<NameIndex>,
    /// Locked while a plugin is asked for the names of the index.
    naming: tokio::sync::Mutex<()>,
    changes: OnceLock<PlannedChanges>,
    overrides: OnceLock<overrides::Overrides>,
    /// Set once the indexes have the rows of all stacks of the project, to whether any had an object of those namespaces.
    had_objects: OnceCell<bool>,
    targets: tokio::sync::Mutex<KnownTargets>,
    configs: ConfigCache,
}

/// An object, with the row that has it.
#[derive(Clone, Copy)]
struct RowObject<'a> {
    row: &'a Row,
    object: &'a Object,
}

impl RowObject<'_> {
    fn is_deposed(self) -> bool {
        self.row.current.as_ref().is_none_or(|current| !std::ptr::eq(current, self.object))
    }
}

/// Why a search has no result.
enum SearchError {
    Store(StoreError),
    /// An object could not be read, for this reason.
    Unread(String),
}

impl From<StoreError> for SearchError {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

/// An object that is about to be deleted. It is read at most once, and only if another row may have it.
struct ObjectToDelete<'a> {
    held: RowObject<'a>,
    pinned: &'a PinnedType,
    live: OnceCell<Result<Option<Json>, String>>,
}

impl OwnerSearch {
    /// Prepares the searches. `asker` limits the stacks that they may reach and name.
    pub(crate) fn new(shared: &Arc<Shared>, plan: Arc<Plan>, actor: ActorId, asker: Asker) -> Self {
        let deleting =
            plan.steps.iter().filter(|step| step.deletes_object() || step.undo == Undo::DeleteCreated);
        let mut indexed: BTreeSet<TypeName> = deleting.map(|step| step.type_name.clone()).collect();
        indexed.retain(|name| plan.abilities(name).plans);
        let created = plan.steps.iter().filter(|step| may_take_over(&plan, step)).map(|step| &step.type_name);
        let named = indexed.iter().filter(|type_name| !plan.is_group(type_name)).chain(created);
        let namespaces = named.map(|type_name| namespace_of(type_name).to_owned()).collect();
        Self {
            shared: Arc::clone(shared),
            observer: Observer { is_locating: true, ..Observer::new(shared, plan.project.clone(), actor) },
            plan,
            asker,
            indexed,
            index: Mutex::default(),
            namespaces,
            names: Mutex::default(),
            naming: tokio::sync::Mutex::default(),
            changes: OnceLock::new(),
            overrides: OnceLock::new(),
            had_objects: OnceCell::new(),
            targets: tokio::sync::Mutex::default(),
            configs: ConfigCache::default(),
        }
    }

    /// Notes rows that the operation has changed.
    pub(crate) fn follow(&self, rows: &[Row]) {
        let mut index = self.index.lock();
        for row in rows {
            let Some(object) = &row.current else { continue };
            let pinned = self.plan.types.get(&object.type_name);
            if let Some(pinned) = pinned
                && self.indexed.contains(&object.type_name)
            {
                index.add(pinned, &row.id, object);
            }
            if self.namespaces.contains(namespace_of(&object.type_name)) {
                self.names().add(row, object, pinned);
            } else {
                self.names().other_types.insert(object.type_name.clone());
            }
        }
    }

    /// The other rows whose current objects are, or may be, the object that a step deletes from a row. A deposed object
    /// may also be the current one of its own row.
    ///
    /// # Errors
    /// The store fails, or an object that may be the same cannot be read.
    pub fn find<'a>(
        &'a self,
        row: &'a Row,
        step: StepId,
        native_id: &'a NativeId,
    ) -> BoxFuture<'a, Result<Vec<OtherOwner>, Failure>> {
        Box::pin(async move {
            let object = self.plan.step(step).and_then(|step| object_for_step(row, step, native_id));
            let Some((object, pinned)) =
                object.and_then(|object| Some((object, self.plan.types.get(&object.type_name)?)))
            else {
                return Ok(Vec::new());
            };
            let deleted = ObjectToDelete { held: RowObject { row, object }, pinned, live: OnceCell::new() };
            let mut retries = 0;
            let (code, reason) = loop {
                match self.owners(&deleted).await {
                    Ok(owners) => return Ok(owners),
                    Err(SearchError::Store(StoreError::Fault { .. })) if retries < MAX_RETRIES => {}
                    Err(SearchError::Store(error)) => break (ErrorCode::InternalError, error.to_string()),
                    Err(SearchError::Unread(reason)) => break (ErrorCode::PluginUnavailable, reason),
                }
                crate::log::pause("the retry of a query of the state", BACKOFF.delay(retries));
                tokio::time::sleep(BACKOFF.delay(retries)).await;
                retries += 1;
            };
            let label = &row.label;
            let message =
                format!("`{label}` was not deleted, because another resource may have its object: {reason}");
            Err(Failure::new(code, message))
        })
    }

    /// One attempt of [`find`](Self::find): collects candidates by native id and by properties, then compares each.
    async fn owners(&self, deleted: &ObjectToDelete<'_>) -> Result<Vec<OtherOwner>, SearchError> {
        let RowObject { row: own, object } = deleted.held;
        let reader = self.shared.store.reader();
        let mut candidates = BTreeSet::new();
        if !object.native_id.as_str().is_empty() {
            let owned =
                OwnedObject { native_id: object.native_id.clone(), type_name: object.type_name.clone() };
            candidates.extend(reader.owners(&owned).await?);
            if !deleted.held.is_deposed() {
                candidates.remove(&own.id);
            }
        }
        if self.indexed.contains(&object.type_name) {
            candidates.extend(self.similar(deleted).await?);
        }
        // The plugin may know that no two resources can have this object, whatever their ids are.
        if !candidates.is_empty() && self.is_unshared(deleted).await {
            return Ok(Vec::new());
        }
        let mut owners = Vec::new();
        for id in candidates {
            let Some(row) = reader.row(&id).await? else { continue };
            let Some(other) = row.current.as_ref().filter(|current| current.type_name == object.type_name)
            else {
                continue;
            };
            owners.extend(self.owner(deleted, RowObject { row: &row, object: other }).await?);
        }
        // Another type of the same provider may manage the object too.
        if self.indexed.contains(&object.type_name) && !self.plan.is_group(&object.type_name) {
            owners.extend(Box::pin(self.owners_of_other_types(deleted)).await?);
        }
        if owners.is_empty() {
            owners.extend(Box::pin(self.retyped_owner(deleted)).await?);
        }
        if owners.is_empty()
            && let Some(successor) = doubtful_successor(deleted)
        {
            owners.push(self.other_owner(deleted.held, successor, None, false));
        }
        Ok(owners)
    }

    /// The rows that may have the object under another native id.
    async fn similar(&self, deleted: &ObjectToDelete<'_>) -> Result<Vec<RowId>, SearchError> {
        let RowObject { row, object } = deleted.held;
        let echo = object.echo.comparable();
        let Some(stored) = mark(deleted.pinned, &echo) else { return Ok(Vec::new()) };
        self.loaded().await?;
        let is_deposed = deleted.held.is_deposed();
        let others = |key: Key| -> Vec<RowId> {
            let index = self.index.lock();
            let rows = index.rows(&object.type_name, key).filter(|id| is_deposed || **id != row.id);
            rows.take(MAX_CANDIDATES + 1).cloned().collect()
        };
        let id = provider_id(object);
        let has_id = is_specific(&id, &echo);
        let name_conflicts = others(Key::Id(id));
        if name_conflicts.is_empty() || has_id && name_conflicts.len() <= MAX_CANDIDATES {
            return Ok(name_conflicts);
        }
        // Another row's create may have changed the object since its own last write.
        let live = self.live(deleted).await?.ok().flatten().and_then(|live| mark(deleted.pinned, &live));
        Ok(live.into_iter().chain([stored]).flat_map(|mark| others(Key::Mark(mark))).collect())
    }

    /// Fills the indexes, once. Returns whether the project then had an object of the plan's providers.
    async fn loaded(&self) -> Result<bool, StoreError> {
        self.had_objects.get_or_try_init(|| self.load()).await.copied()
    }

    /// Indexes the rows of all stacks of the project. Returns whether any has an object of the plan's providers.
    async fn load(&self) -> Result<bool, StoreError> {
        let reader = self.shared.store.reader();
        let mut stacks = BTreeSet::from_iter(self.shared.hooks.stacks(&self.plan.project).await?);
        stacks.extend(self.plan.stacks.iter().map(|stack| stack.id.clone()));
        for stack in stacks {
            match reader.rows(&stack).await {
                Ok(rows) => self.follow(&rows),
                // One damaged stack must not stop every delete of the project.
                Err(error @ StoreError::Unreadable { .. }) => {
                    tracing::warn!(%error, %stack, "cannot search a stack");
                }
                Err(error) => return Err(error),
            }
        }
        Ok(!self.names().types.is_empty())
    }

    /// The row of `other` as an owner of the object being deleted, unless the two are known to differ.
    async fn owner(
        &self,
        deleted: &ObjectToDelete<'_>,
        other: RowObject<'_>,
    ) -> Result<Option<OtherOwner>, SearchError> {
        let own = deleted.held;
        let plans = deleted.pinned.abilities.plans;
        let has_synthetic_id =
            |held: RowObject<'_>| plans && without_id_suffix(held.object.native_id.as_str()).is_some();
        let has_same_id = own.object.native_id == other.object.native_id;
        if !(has_same_id || has_synthetic_id(own) || has_synthetic_id(other)) {
            return Ok(None);
        }
        let record = self.shared.store.reader().object(other.row.stack.as_str()).await?;
        let project = record
            .as_ref()
            .and_then(|record| record.project.clone())
            .unwrap_or_else(|| self.plan.project.clone());
        let is_foreign = project != self.plan.project;
        let is_open = !is_foreign && self.reaches(other.row).await?;
        let places = self.compare_targets(deleted, other, is_open, &project).await?;
        let is_one_place = places.proven() == Sameness::Same;
        let has_one_identity = is_one_place && has_same_id && !has_constant_id(deleted, other.object);
        let may_be_part =
            deleted.pinned.kind() == ResourceKind::ProviderPlanned && own.row.id != other.row.id;
        // Equal declarations with one id in one place are one object, as after a new label, even if they are `distinct`.
        let is_repetition =
            is_one_place && same(&own.object.sent.comparable(), &other.object.sent.comparable());
        let sameness = match places.proven() {
            Sameness::Different => Sameness::Different,
            _ if has_one_identity && !(may_be_part && is_open) => Sameness::Same,
            // Another project's objects are not read, and a doubt about them must not block this one.
            _ if is_foreign => Sameness::Different,
            _ if own.row.id != other.row.id
                && !is_repetition
                && self.is_declared_distinct(self.is_distinct(own.row), other).await? =>
            {
                Sameness::Different
            }
            Sameness::Same if !has_one_identity && !deleted.pinned.capabilities.read => Sameness::Different,
            _ => self.compare_reads(deleted, other, is_open, is_one_place, has_one_identity).await?,
        };
        // An identity includes the part of the place, if its object has one.
        let is_there = is_one_place
            || places.evidence == Evidence::Part && plans && !has_synthetic_id(own) && has_same_id;
        let is_certain = sameness == Sameness::Same && is_there;
        tracing::debug!(
            target: "formwork::inference",
            deleted = %own.row.label, other = %other.row.label, has_same_id, ?places, ?sameness, is_certain,
            "judged whether another resource has a deleted object"
        );
        let owner =
            || OtherOwner { is_one_place, ..self.other_owner(own, other, record.as_ref(), is_certain) };
        Ok((sameness != Sameness::Different).then(owner))
    }

    /// The row of `other` as an owner of the object of `own`. `record` is that of its stack.
    fn other_owner(
        &self,
        own: RowObject<'_>,
        other: RowObject<'_>,
        record: Option<&StoredObject>,
        is_certain: bool,
    ) -> OtherOwner {
        let label = &other.row.label;
        let is_foreign =
            record.and_then(|record| record.project.as_ref()).is_some_and(|of| *of != self.plan.project);
        let is_retyped = own.row.stack == other.row.stack
            && own.row.label == *label
            && own.object.type_name != other.object.type_name;
        let stack = record.and_then(|record| record.names().stack());
        let name = match stack {
            _ if is_foreign => "a resource of another project".to_owned(),
            _ if !self.may_name(other.row) => OUTSIDER.to_owned(),
            _ if other.row.id == own.row.id || is_retyped => format!("the new `{label}`"),
            Some(stack) if other.row.stack != own.row.stack => format!("`{label}` in stack `{stack}`"),
            _ => format!("`{label}`"),
        };
        OtherOwner {
            row: other.row.id.clone(),
            native_id: other.object.native_id.clone(),
            name,
            is_certain,
            is_one_place: is_certain,
        }
    }

    /// Compares two objects. `is_open` says whether the search may connect to the other one's target.
    async fn compare_reads(
        &self,
        deleted: &ObjectToDelete<'_>,
        other: RowObject<'_>,
        is_open: bool,
        is_one_place: bool,
        has_one_identity: bool,
    ) -> Result<Sameness, SearchError> {
        let ObjectToDelete { held: own, pinned, .. } = *deleted;
        if !pinned.capabilities.read {
            return Ok(if has_constant_id(deleted, other.object) {
                Sameness::Different
            } else {
                Sameness::Same
            });
        }
        let at = if is_open {
            other
        } else if self.have_one_configuration(own, other).await? {
            own
        } else {
            return Ok(compare_records(pinned, own.object, other.object, is_one_place));
        };
        match (self.live(deleted).await?, self.read(pinned, other, at).await?) {
            (Ok(Some(left)), Ok(Some(right))) if has_one_identity || are_alike(pinned, &left, &right) => {
                let share = share(&Views::new(own.object, left), &Views::new(other.object, right));
                Ok(self.compare_shares(deleted, other, share).await?)
            }
            _ if has_one_identity => Ok(Sameness::Same),
            (Ok(Some(left)), Ok(Some(right)))
                if pinned.kind() == ResourceKind::ProviderPlanned
                    && is_specific(&provider_id(own.object), &left)
                    && left["id"] == right["id"] =>
            {
                let overlaps = parts::have_common_member(
                    &Views::new(own.object, left),
                    &Views::new(other.object, right),
                );
                Ok(if overlaps && !self.changes().creates(own.row) {
                    Sameness::Unknown
                } else {
                    Sameness::Different
                })
            }
            // One that is gone is not the other.
            (Ok(_), Ok(_)) | (Ok(None), _) | (_, Ok(None)) => Ok(Sameness::Different),
            _ if compare_records(pinned, own.object, other.object, true) == Sameness::Same => {
                Ok(Sameness::Same)
            }
            (Ok(_), Err(reason)) if !self.may_name(other.row) => {
                tracing::warn!(row = %other.row.id, reason, "cannot read an object that may be the deleted one");
                Err(SearchError::Unread(format!("{OUTSIDER} could not be read")))
            }
            (Err(reason), _) | (_, Err(reason)) => Err(SearchError::Unread(reason)),
        }
    }

    /// Whether a resource that reads like the deleted one has all of its object.
    async fn compare_shares(
        &self,
        deleted: &ObjectToDelete<'_>,
        other: RowObject<'_>,
        share: Share,
    ) -> Result<Sameness, StoreError> {
        let own = deleted.held;
        Ok(match share {
            Share::Whole => Sameness::Same,
            _ if deleted.pinned.kind() != ResourceKind::ProviderPlanned => Sameness::Same,
            _ if self.is_named_by_plugin(own.object).await => Sameness::Same,
            Share::Unknown if has_identity(own.object) => Sameness::Same,
            _ if has_identity(own.object)
                || own.row.id == other.row.id
                || !self.may_overrule(other).await? =>
            {
                Sameness::Unknown
            }
            Share::OtherMembers if !self.may_succeed(own, other) => Sameness::Different,
            Share::OtherMembers | Share::Unknown => Sameness::Unknown,
        })
    }

    /// Whether a resource may have taken the place of a removed one, so that the two were never declared together.
    fn may_succeed(&self, removed: RowObject<'_>, other: RowObject<'_>) -> bool {
        let was_refused = removed
            .row
            .failure
            .as_ref()
            .is_some_and(|failure| failure.code == ErrorCode::SharedObject.as_str());
        self.plan.kind != OperationKind::Delete
            && self.is_planned(other.row)
            && (was_refused || removed.row.label == other.row.label || self.changes().creates(other.row))
    }

    /// The current properties of the object being deleted, as [`Self::read`] returns them. It is read only once.
    async fn live(&self, deleted: &ObjectToDelete<'_>) -> Result<Result<Option<Json>, String>, StoreError> {
        deleted.live.get_or_try_init(|| self.read(deleted.pinned, deleted.held, deleted.held)).await.cloned()
    }

    /// An object's properties at the target of `at`, `None` if it is gone, or why it could not be read.
    async fn read(
        &self,
        pinned: &PinnedType,
        held: RowObject<'_>,
        at: RowObject<'_>,
    ) -> Result<Result<Option<Json>, String>, StoreError> {
        Ok(match self.observe(pinned, held, at).await? {
            Observation::Present { properties, .. } => Ok(Some(properties.comparable())),
            Observation::Gone { .. } => Ok(None),
            Observation::Failed { message, .. } => Err(message),
        })
    }

    /// Reads the object `held` at the target of the object `at`.
    async fn observe(
        &self,
        pinned: &PinnedType,
        held: RowObject<'_>,
        at: RowObject<'_>,
    ) -> Result<Observation, StoreError> {
        let target = self.target_of(at, &self.plan.project).await?;
        Ok(self.observe_at(pinned, held, target.as_ref()).await)
    }

    /// Reads an object at the target that has this row.
    async fn observe_at(
        &self,
        pinned: &PinnedType,
        held: RowObject<'_>,
        target: Option<&Row>,
    ) -> Observation {
        let mut context = self.observer.context(0);
        // Otherwise a group would log in again, and its calls would not count against the operation's limit.
        if let Asker::Run(operation, _) = &self.asker
            && self.is_planned(held.row)
            && self.plan.is_group(&held.object.type_name)
        {
            context.operation = Some(operation.clone());
        }

        let reading = self.observer.observe_one(
            held.row,
            held.object,
            target,
            &self.configs,
            &pinned.capabilities,
            context,
        );
        Box::pin(reading).await
    }
}

/// The current object of a deposed one's row, if it has the same id and a delete might reach it.
fn doubtful_successor<'a>(deleted: &ObjectToDelete<'a>) -> Option<RowObject<'a>> {
    let RowObject { row, object: old } = deleted.held;
    let new =
        row.current.as_ref().filter(|new| deleted.held.is_deposed() && new.native_id == old.native_id)?;
    let is_doubtful = if new.type_name == old.type_name {
        // The row has one slot of private bytes for both, and that holds the new object's.
        deleted.pinned.abilities.keeps_private()
    } else {
        // A plugin's create takes over no object without saying so. But two versions of an API may serve one kind, and a
        // handler, which has no target, promises nothing.
        let [old_kind, new_kind] = [old, new].map(|object| object.type_name.as_str().rsplit("::").next());
        new.target.name == old.target.name
            && (old_kind == new_kind
                || new.target.name.as_str().is_empty()
                || new.echo.at(&Path::of([EXISTED])).is_some())
    };
    is_doubtful.then_some(RowObject { row, object: new })
}

/// Whether an id that two objects share may be the same for all of their type. A type that is read by its id has no
/// such id, but a handler may return any text.
fn has_constant_id(deleted: &ObjectToDelete<'_>, other: &Object) -> bool {
    let own = deleted.held.object;
    let sent = own.sent.comparable();
    !deleted.pinned.capabilities.read
        && !is_specific(own.native_id.as_str(), &sent)
        && !same(&sent, &other.sent.comparable())
}
