//! Gathers the facts about the places of objects, to compare them. An object's identity is its place, its type and its
//! native id.
//!
//! A row names its target, and the target has the scope. The scope is recorded beside the target's own row, so it is
//! known even when the address stops responding.

use super::Locator;
use crate::authorise::AuthorisedCaller;
use crate::shared::provisional_rows::{is_provisional, provisional_target_row};
use crate::shared::roots::Root;
use crate::shared::targets::is_target_named;
use formwork_core_model::{
    Action, Catalog as _, Comparison, DeletionPolicy, Evidence, Failure, InputLeaf, Json, NativeId, Place,
    Plan, ProjectId, Row, RowId, Sameness, SecretSlots, StackId, Step, StepId, Stored, StoredLeaf,
    TargetAddress, TargetName, TypeName, is_target_stack, target_stack,
};
use formwork_engine::{Endpoint, Engine, ScopeRecord};
use formwork_plugin::Scope;
use formwork_services::error::ControlError;
use formwork_services::services::loaded::StackRows;
use formwork_store_core::{DomainTx, Reader, StoreError};
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The actor that plugins see in a `scope` call.
pub(crate) const ACTOR: &str = "agent:scope";

/// The location of an object: a target name, resolved in a stack of a project.
#[derive(Clone, Copy)]
pub struct Location<'a> {
    pub project: &'a ProjectId,
    pub stack: &'a StackId,
    pub target: &'a TargetName,
}

/// Which scopes to use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScopeSource {
    /// Only the recorded ones: no plugin is called.
    Records,
    /// Also the ones that plugins report now.
    Plugins,
}

/// Compares the scopes of targets for one request, and looks each up only once.
pub struct Scopes<'a> {
    locator: &'a Locator,
    source: ScopeSource,
    /// If set, plugins are asked only about the targets that this request may connect to.
    caller: Option<&'a AuthorisedCaller>,
    projects: BTreeMap<StackId, Option<ProjectId>>,
    targets: BTreeMap<(StackId, TargetName), Option<Row>>,
    /// The rows of each project's shared targets.
    shared: BTreeMap<ProjectId, Arc<StackRows>>,
    by_target: BTreeMap<RowId, BTreeSet<Scope>>,
    /// The scopes that plugins reported for targets without a record.
    unrecorded: Vec<(ProjectId, Row, Scope)>,
    /// Provisional rows for the shared targets that the request creates.
    new_targets: Vec<Endpoint>,
}

impl<'a> Scopes<'a> {
    pub fn new(locator: &'a Locator, source: ScopeSource) -> Self {
        Self {
            locator,
            source,
            caller: None,
            projects: BTreeMap::new(),
            targets: BTreeMap::new(),
            shared: BTreeMap::new(),
            by_target: BTreeMap::new(),
            unrecorded: Vec::new(),
            new_targets: Vec::new(),
        }
    }

    /// Asks plugins about the request's own targets, and uses the records of the others.
    pub fn of_request(locator: &'a Locator, caller: &'a AuthorisedCaller) -> Self {
        Self { caller: Some(caller), ..Self::new(locator, ScopeSource::Plugins) }
    }

    /// Also resolves the names of targets that do not exist yet. The caller must be authorised to connect to them.
    #[must_use]
    pub fn with_new_targets(self, provisional_rows: impl Iterator<Item = Endpoint>) -> Self {
        Self { new_targets: provisional_rows.collect(), ..self }
    }

    /// The rows, of any stack or project, that have the object with this type and id at a location. `seen` is the
    /// provider's response for it, if it has been read.
    pub fn owners<'s>(
        &'s mut self,
        location: Location<'s>,
        type_name: &'s TypeName,
        native_id: &'s NativeId,
        seen: Option<&'s Stored>,
    ) -> BoxFuture<'s, Result<Vec<Row>, ControlError>> {
        Box::pin(async move {
            let mut owners = Vec::new();
            for row in self.locator.owners(type_name, native_id).await? {
                if !self.is_elsewhere((location, seen), &row, native_id).await? {
                    owners.push(row);
                }
            }
            Ok(owners)
        })
    }

    /// The rows, of any stack or project, that have an object under another id, because their target has another root.
    /// That costs one lookup for each name in its path.
    pub async fn owners_under_other_roots(
        &mut self,
        location: Location<'_>,
        type_name: &TypeName,
        native_id: &NativeId,
    ) -> Result<Vec<Row>, ControlError> {
        let locator = self.locator;
        let hints = locator.services.catalog.hints();
        let roots = self.target(location).await?.map(|target| Root::all_of(&target, hints));
        let mut owners = Vec::new();
        for root in roots.unwrap_or_default() {
            if !root.holds(type_name) {
                continue;
            }
            let path = root.path_of(native_id.as_str());
            // Each directory above the object could be another target's root, and gives the id that it would have
            // there.
            for directory in path.ancestors().skip(1) {
                let id = path.strip_prefix(directory).ok().and_then(std::path::Path::to_str);
                let Some(id) = id.filter(|id| *id != native_id.as_str()) else { continue };
                for row in locator.owners(type_name, &id.into()).await? {
                    let project = self.project_of(&row.stack).await?;
                    let Some((project, target)) = project.as_ref().zip(row.target()) else { continue };
                    let theirs = self.target(Location { project, stack: &row.stack, target }).await?;
                    let roots = theirs.map_or_default(|target| Root::all_of(&target, hints));
                    if roots.iter().any(|other| other.directory == directory) {
                        owners.push(row);
                    }
                }
            }
        }
        Ok(owners)
    }

    /// Compares the places of two objects of a type, each with its provider's last response if there is one. Different
    /// values of `place` count only with `trusts_source`.
    pub async fn compare(
        &mut self,
        objects: [(Location<'_>, Option<&Stored>); 2],
        type_name: &TypeName,
        trusts_source: bool,
    ) -> Result<Comparison, ControlError> {
        let catalog = &*self.locator.services.catalog;
        let [(one, echo), (other, their_echo)] = objects;
        let Some((first, second)) = self.target(one).await?.zip(self.target(other).await?) else {
            return Ok(Comparison::unknown(Evidence::Guess));
        };
        let is_one_target = first.id == second.id;
        let variables = [echo, their_echo].map(|echo| TargetAddress::reported_in(echo?));
        if is_one_target && variables[0] == variables[1] {
            return Ok(Comparison::new(true, Evidence::Scope));
        }
        let here = self.places(one.project, &first, type_name, echo).await?;
        let mut there = self.places(other.project, &second, type_name, their_echo).await?;
        for place in there.iter_mut().filter(|place| !trusts_source && place.name != here[0].name) {
            place.name = None;
        }
        let plans = catalog.abilities_of(type_name).plans;
        let is_address = |namespace: &str, key: &str| !plans && !catalog.config_may_change(namespace, key);
        let all = here.iter().flat_map(|own| there.iter().map(|theirs| own.compare(theirs, &is_address)));
        let found = all.min().unwrap_or(Comparison::unknown(Evidence::Guess));
        Ok(if is_one_target && found.proven() != Sameness::Different {
            Comparison::new(true, Evidence::Scope)
        } else {
            found
        })
    }

    /// Whether two objects with one id are known to be in different places.
    pub(crate) async fn are_apart(
        &mut self,
        objects: [(Location<'_>, Option<&Stored>); 2],
        type_name: &TypeName,
        trusts_source: bool,
    ) -> Result<bool, ControlError> {
        Ok(self.compare(objects, type_name, trusts_source).await?.proven() == Sameness::Different)
    }

    /// The place of an object for each [scope](Self::scopes) of its target, or else one without a scope.
    async fn places(
        &mut self,
        project: &ProjectId,
        target: &Row,
        type_name: &TypeName,
        echo: Option<&Stored>,
    ) -> Result<Vec<Place>, ControlError> {
        let hints = self.locator.services.catalog.hints();
        let mut scopes = self.scopes(project, target).await?;
        scopes.extend(scopes.is_empty().then(Scope::default));
        let variables = echo.and_then(TargetAddress::reported_in).unwrap_or_default();
        let place = Place::of_row(target, hints).with_variables(variables);
        let places = scopes.iter().map(|scope| place.clone().with_scope(scope.as_str()));
        Ok(places.map(|place| place.of_object(type_name.as_str(), echo, hints)).collect())
    }

    /// The recorded scope of a target and, if plugins are asked, its current one. They differ once the server
    /// behind an address has been rebuilt.
    pub(crate) async fn scopes(
        &mut self,
        project: &ProjectId,
        target: &Row,
    ) -> Result<BTreeSet<Scope>, ControlError> {
        if let Some(known) = self.by_target.get(&target.id) {
            return Ok(known.clone());
        }
        let mut scopes = BTreeSet::from_iter(recorded(&*self.locator.services.reader, &target.id).await?);
        let new = self.new_targets.iter().find(|endpoint| endpoint.row.id == target.id).cloned();
        let is_stored = new.is_none();
        if self.source == ScopeSource::Plugins
            && self.caller.is_none_or(|caller| caller.may_probe(target))
            && let Some(scope) =
                reported(&self.locator.engine, project, &new.unwrap_or_else(|| target.clone().into())).await
        {
            if is_stored && scopes.is_empty() {
                self.unrecorded.push((project.clone(), target.clone(), scope.clone()));
            }
            scopes.insert(scope);
        }
        self.by_target.insert(target.id.clone(), scopes.clone());
        Ok(scopes)
    }

    /// Keeps the plugin from being asked about a location's target.
    pub(crate) async fn use_only_record_of(&mut self, location: Location<'_>) -> Result<(), ControlError> {
        if let Some(target) = self.target(location).await? {
            let scopes = BTreeSet::from_iter(recorded(&*self.locator.services.reader, &target.id).await?);
            self.by_target.entry(target.id).or_insert(scopes);
        }
        Ok(())
    }

    /// Records the scopes that plugins reported for targets that have none. Planning must not call this.
    pub async fn record(self) -> Result<(), ControlError> {
        let records = self.unrecorded;
        if records.is_empty() {
            return Ok(());
        }
        let job = Box::new(move |tx: &mut dyn DomainTx| {
            for (project, target, scope) in records {
                if let Some(object) = &target.current {
                    ScopeRecord::store_first(tx, &project, &target.id, &object.sent, scope, &[])?;
                }
            }
            Ok(Json::Null)
        });
        self.locator.store.domain(None, None, job).await?;
        Ok(())
    }

    /// Whether each of a row's objects with this id is in another place than `wanted`.
    async fn is_elsewhere(
        &mut self,
        wanted: (Location<'_>, Option<&Stored>),
        row: &Row,
        native_id: &NativeId,
    ) -> Result<bool, ControlError> {
        let Some(project) = self.project_of(&row.stack).await? else { return Ok(false) };
        let objects = row.current.iter().chain(&row.deposed).filter(|object| object.native_id == *native_id);
        let intent = row.intent.iter().filter(|intent| intent.native_id.as_ref() == Some(native_id));
        let owned: Vec<_> = objects
            .map(|object| (&object.target.name, Some(&object.echo)))
            .chain(intent.map(|intent| (&intent.target.name, None)))
            .collect();
        // A `place` never counts against a safeguard, or against a stack that the caller may not plan.
        let is_unguarded =
            row.current.as_ref().is_some_and(|object| object.deletion_policy == DeletionPolicy::Delete);
        let trusts_source = match self.caller {
            Some(caller) if is_unguarded && project == *wanted.0.project => {
                caller.reach().await?.includes(&row.stack)
            }
            _ => false,
        };
        for (target, echo) in owned {
            let theirs = Location { project: &project, stack: &row.stack, target };
            // A new target says nothing about where an existing object is, even if it has the name of that one's
            // target.
            let Some(target) = self.target(theirs).await?.filter(|target| !is_provisional(target)) else {
                return Ok(false);
            };
            if self.locator.services.catalog.abilities_of(&row.type_name).plans {
                self.prefer_record(&target).await?;
            }
            if !self.are_apart([wanted, (theirs, echo)], &row.type_name, trusts_source).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Uses only the recorded scope of a provider's target, if it has one. The target may lead wherever this process's variables
    /// do, which says nothing about its existing objects.
    async fn prefer_record(&mut self, target: &Row) -> Result<(), ControlError> {
        if !self.by_target.contains_key(&target.id)
            && let Some(scope) = recorded(&*self.locator.services.reader, &target.id).await?
        {
            self.by_target.insert(target.id.clone(), [scope].into());
        }
        Ok(())
    }

    /// Reads the shared targets of a project, unless that was done.
    async fn load_shared(&mut self, project: &ProjectId) -> Result<(), ControlError> {
        if !self.shared.contains_key(project) {
            self.shared.insert(project.clone(), self.locator.services.targets(project).await?);
        }
        Ok(())
    }

    /// Reads the recorded scopes of all shared targets at once, and uses only those for them.
    pub(crate) async fn use_all_records(&mut self, project: &ProjectId) -> Result<(), ControlError> {
        self.load_shared(project).await?;
        let targets: Vec<&Row> =
            self.shared[project].rows.iter().filter(|row| row.current.is_some()).collect();
        let records = ScopeRecord::read_several(&*self.locator.services.reader, &targets).await?;
        for (target, record) in targets.into_iter().zip(records) {
            // A damaged record is an error only once its target is compared.
            if let Ok(record) = record {
                self.by_target.entry(target.id.clone()).or_insert_with(|| BTreeSet::from_iter(record.scope));
            }
        }
        Ok(())
    }

    /// The project of a stack, cached.
    async fn project_of(&mut self, stack: &StackId) -> Result<Option<ProjectId>, ControlError> {
        if !self.projects.contains_key(stack) {
            let record = self.locator.services.reader.object(stack.as_str()).await?;
            self.projects.insert(stack.clone(), record.and_then(|record| record.project));
        }
        Ok(self.projects[stack].clone())
    }

    /// The row of the target that a location names: the stack's own, or else a shared one.
    async fn target(
        &mut self,
        Location { project, stack, target }: Location<'_>,
    ) -> Result<Option<Row>, ControlError> {
        let key = (stack.clone(), target.clone());
        if !target.as_str().is_empty() && !self.targets.contains_key(&key) {
            let shares_targets = self.locator.services.conventions.shares_targets(stack);
            let own =
                if shares_targets { Vec::new() } else { self.locator.services.reader.rows(stack).await? };
            self.load_shared(project).await?;
            let shared = target_stack(project);
            let new = self.new_targets.iter().map(|endpoint| &endpoint.row);
            let new = new.filter(|row| shares_targets && row.stack == shared);
            let mut rows = own.iter().chain(&self.shared[project].rows).chain(new);
            let row = rows.find(|row| is_target_named(row, target.as_str())).cloned();
            self.targets.insert(key.clone(), row);
        }
        Ok(self.targets.get(&key).cloned().flatten())
    }
}

impl Locator {
    /// The scope that a plugin reports for a target now.
    pub async fn scope(&self, project: &ProjectId, target: &Endpoint) -> Result<Scope, Failure> {
        self.engine.scope(project, &ACTOR.into(), target).await
    }

    /// Records a target's scope if none is recorded, as is the case for every target after an upgrade.
    pub async fn record_missing_scope(&self, project: &ProjectId, target: &Row) -> Result<(), ControlError> {
        if recorded(&*self.services.reader, &target.id).await?.is_some() {
            return Ok(());
        }
        let mut scopes = Scopes::new(self, ScopeSource::Plugins);
        scopes.scopes(project, target).await?;
        scopes.record().await
    }

    /// For each step that adopts an object: the rows that have or adopt its type and id in another place.
    pub(crate) async fn owners_elsewhere(
        &self,
        caller: &AuthorisedCaller,
        plan: &Plan,
        secrets: &SecretSlots,
        minted: &[RowId],
        decided: &BTreeMap<StepId, Option<NativeId>>,
    ) -> Result<BTreeMap<StepId, Vec<RowId>>, ControlError> {
        let mut adoptions: BTreeMap<(&TypeName, &NativeId), Vec<&Step>> = BTreeMap::new();
        for step in &plan.steps {
            let native_id = match &step.action {
                Action::Adopt { native_id } => Some(native_id),
                _ => decided.get(&step.id).and_then(Option::as_ref),
            };
            if let Some(native_id) = native_id {
                adoptions.entry((&step.type_name, native_id)).or_default().push(step);
            }
        }
        let creates =
            plan.steps.iter().filter(|step| step.action == Action::Create && is_target_stack(&step.stack));
        let new_targets = creates.filter_map(|step| declared_target(step, secrets));
        let mut scopes = Scopes::of_request(self, caller).with_new_targets(new_targets);
        let mut elsewhere: BTreeMap<StepId, Vec<RowId>> = BTreeMap::new();
        for ((type_name, native_id), steps) in &adoptions {
            let owners = self.owners(type_name, native_id).await?;
            for step in steps {
                let wanted = (location(plan, step), step.before.as_ref());
                let rows = elsewhere.entry(step.id).or_default();
                for owner in &owners {
                    if scopes.is_elsewhere(wanted, owner, native_id).await? {
                        rows.push(owner.id.clone());
                    }
                }
                // The plan itself may adopt the same id in another place.
                for other in steps {
                    let objects = [wanted, (location(plan, other), other.before.as_ref())];
                    if scopes.are_apart(objects, type_name, true).await? {
                        rows.extend(other.row.id(minted).cloned());
                    }
                }
            }
        }
        Ok(elsewhere)
    }
}

/// A provisional row for a target as a step configures it. A target that refers to a resource has none.
pub(crate) fn declared_target(step: &Step, slots: &SecretSlots) -> Option<Endpoint> {
    let mut secrets = SecretSlots::new();
    let sent = step.inputs.as_ref()?.try_map(&mut |_, leaf| {
        let InputLeaf::Secret { slot, digest } = leaf else { return Err(()) };
        secrets.insert(slot.clone(), slots.get(slot).ok_or(())?.clone());
        Ok(Some(Stored::Leaf(StoredLeaf::Sealed { slot: slot.clone(), digest: *digest })))
    });
    Some(Endpoint { row: provisional_target_row(&step.stack, &step.label, sent.ok()??), secrets })
}

fn location<'a>(plan: &'a Plan, step: &'a Step) -> Location<'a> {
    Location { project: &plan.project, stack: &step.stack, target: &step.target.name }
}

/// The scope that was last recorded for a target.
pub(crate) async fn recorded(reader: &dyn Reader, target: &RowId) -> Result<Option<Scope>, StoreError> {
    Ok(ScopeRecord::read_stored(reader, target).await?.scope)
}

/// The scope that a plugin reports now, unless it is empty or the target cannot be reached.
async fn reported(engine: &Engine, project: &ProjectId, target: &Endpoint) -> Option<Scope> {
    let scope = engine.scope(project, &ACTOR.into(), target).await;
    let log = |failure: &Failure| {
        // A provisional row may hold its secrets in the clear, and then its messages are not redacted.
        let reason = if is_provisional(&target.row) { &failure.code } else { &failure.message };
        tracing::debug!(target = %target.row.label, reason, "no scope");
    };
    scope.inspect_err(log).ok().filter(|scope| !scope.is_empty())
}
