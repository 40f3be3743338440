//! Discovery: lists the unmanaged objects on the targets of a project and records them, so that declaring one
//! imports it.

use crate::activity::Activity;
use crate::discovery_coverage::{TargetCoverage, check_patterns, keep_default_marks, selected};
use crate::discovery_inline::Wholes;
use crate::health::HealthMonitor;
use formwork_access::actors::system_principal;
use formwork_access::projects::project_ids;
use formwork_access::stacks::stack_request;
use formwork_access::{Authoriser, authorise};
use formwork_commands::records::reaped::ReapedTargets;
use formwork_commands::records::selection::targets_of_others;
use formwork_commands::records::unmanaged::{UnmanagedDoc, records};
use formwork_commands::records::unmanaged_content::withhold_content;
use formwork_core_model::provider_work::DISCOVERY_ACTOR;
use formwork_core_model::{
    ErrorCode, Failure, Generation, Json, NativeId, ProjectId, Row, RowId, Sameness, Stored, TargetName,
    Timestamp, TypeName, is_target_stack, target_stack,
};
use formwork_deploy::authorise::{Effect, Effects, Purpose};
use formwork_deploy::locate::scopes::{Location, Scopes};
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::shared::roots::Root;
use formwork_deploy::shared::secrets::former_secrets;
use formwork_engine::versions::VersionChoice;
use formwork_engine::{DiscoverRequest, FormerSecrets, Undiscovered};
use formwork_forma_model::is_forma_stack;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::records::damaged::reported;
use formwork_services::services::Services;
use formwork_services::types::catalog::TargetTypes;
use formwork_store_core::{DomainTx, NewObject, Record as _, Store, encode_over};
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

/// The secrets in a project's state, for one run. An object may be reachable through several targets, so each scan needs those of
/// all stacks.
#[derive(Default)]
struct ManagedSecrets {
    known: FormerSecrets,
    /// The moment up to which they are complete.
    read_at: Option<Activity>,
}

/// The delay before the first scan of a new or changed target, in milliseconds.
const FIRST_SCAN_DELAY: u64 = 10_000;

/// The time of the next scan of each target, by row and generation.
#[derive(Debug, Default)]
pub struct DiscoveryTimers(BTreeMap<(RowId, Generation), Timestamp>);

/// An unmanaged object that discovery found.
#[derive(Clone, Debug, PartialEq)]
pub struct FoundResource {
    /// Its target.
    pub target: String,
    /// Its type.
    pub type_name: TypeName,
    /// The provider's id.
    pub native_id: NativeId,
    /// A suggested label. Declaring a resource with this label, or with the id as its label, imports the object.
    pub label: String,
    /// Its properties, secrets and free-form content masked.
    pub properties: Json,
}

/// The result of a discovery run.
#[derive(Clone, Debug, Default)]
pub struct DiscoveryReport {
    /// The unmanaged objects.
    pub found: Vec<FoundResource>,
    /// The types that could not be listed, each with its target. The type `*` stands for a whole target.
    pub left_out: Vec<(String, Undiscovered)>,
    /// The extent of the scan of each target.
    pub coverage: Vec<TargetCoverage>,
}

impl DiscoveryReport {
    /// Reports that a whole target was not scanned.
    fn leave_out(&mut self, target: &Row, failure: Failure) {
        self.left_out.push((target.label.to_string(), Undiscovered { type_name: "*".into(), failure }));
    }
}

/// Finds unmanaged resources on targets and records them.
pub struct Discovery {
    services: Arc<Services>,
    authoriser: Arc<Authoriser>,
    health: Arc<HealthMonitor>,
    store: Arc<dyn Store>,
    pipeline: Arc<Pipeline>,
}

impl Discovery {
    pub fn new(
        services: &Arc<Services>,
        store: &Arc<dyn Store>,
        authoriser: &Arc<Authoriser>,
        health: &Arc<HealthMonitor>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            services: services.clone(),
            authoriser: authoriser.clone(),
            health: health.clone(),
            store: store.clone(),
            pipeline: pipeline.clone(),
        }
    }

    /// Scans a project's targets, or one of them, for unmanaged objects. The results replace those of earlier
    /// scans. A scan of all targets skips those that the caller may not use.
    ///
    /// # Errors
    /// `FORBIDDEN`, `RESOURCE_NOT_FOUND` for a target that does not exist, `TARGET_REAPED`.
    pub fn discover<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        target: Option<&'a str>,
    ) -> BoxFuture<'a, Result<DiscoveryReport, ControlError>> {
        self.discover_types(principal, project, target, &[])
    }

    /// Like [`discover`](Self::discover), for the types that match one of the patterns, if there are any. The records
    /// of other types stay.
    ///
    /// # Errors
    /// Also `VALIDATION_FAILED` for a pattern that matches no type.
    pub fn discover_types<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        target: Option<&'a str>,
        patterns: &'a [String],
    ) -> BoxFuture<'a, Result<DiscoveryReport, ControlError>> {
        Box::pin(async move {
            const ACTION: &str = "stacks:ApplyStack";
            let project = self.authoriser.project_to_write(principal, project, ACTION).await?;
            authorise::check_allowed(principal, &stack_request(ACTION, &project, "*"))?;
            let named: Effects = target.iter().map(|name| Effect::UseTarget((*name).to_owned())).collect();
            let caller =
                self.pipeline.authoriser.authorise(principal, &project, Purpose::Apply, named).await?;
            // The targets that the caller may not use are treated as if they did not exist.
            let mut closed = caller.closed_targets(Purpose::Apply).await?;
            if target.is_none() {
                closed.extend(targets_of_others(&*self.services.reader, principal, &project).await?);
            }
            let mut rows = self.services.reader.rows(&target_stack(&project)).await?;
            rows.retain(|row| !closed.contains(row.label.as_str()));
            ReapedTargets::among(&rows).check_none_of(target.map(TargetName::from).as_ref())?;
            let wanted = |row: &&Row| {
                row.current.is_some()
                    && target
                        .map_or_else(|| row.as_target().is_discoverable(), |name| name == row.label.as_str())
            };
            let mut targets: Vec<&Row> = rows.iter().filter(wanted).collect();
            if let Some(name) = target
                && targets.is_empty()
            {
                return Err(ControlError::not_found("Target", name));
            }
            if !patterns.is_empty() {
                let types: Vec<TargetTypes> =
                    targets.iter().map(|target| self.services.catalog.types_at(target)).collect();
                check_patterns(patterns, &types)?;
                targets.retain(|target| {
                    selected(self.services.catalog.types_at(target), patterns) != TargetTypes::default()
                });
            }
            let mut all = DiscoveryReport::default();
            let mut secrets = ManagedSecrets::default();
            for target in targets {
                if target.is_reaped() {
                    all.leave_out(target, Failure::new(ErrorCode::TargetReaped, ReapedTargets::REASON));
                } else if self.services.catalog.lacks_plugin_for(target) {
                    all.leave_out(target, Failure::new(ErrorCode::PluginUnavailable, "no plugin serves it"));
                } else {
                    self.discover_at(principal, &project, target, patterns, &mut secrets, &mut all).await?;
                }
            }
            Ok(all)
        })
    }

    /// Scans the targets of all projects that are due: each soon after it is created or changed, and then every
    /// `interval` milliseconds. Returns `None` if none was due. A failure on one target is logged and does not
    /// stop the others.
    ///
    /// # Errors
    /// The targets can't be listed.
    pub fn discover_due<'a>(
        &'a self,
        timers: &'a mut DiscoveryTimers,
        interval: u64,
    ) -> BoxFuture<'a, Result<Option<DiscoveryReport>, ControlError>> {
        Box::pin(async move {
            let mut all = None;
            let mut next = BTreeMap::new();
            for project in project_ids(&self.services).await? {
                // A failure in one project must not stop the others.
                let mut targets = self.services.reader.rows(&target_stack(&project)).await.unwrap_or_else(|error| {
                    tracing::warn!(%project, error = &error as &dyn std::error::Error, "discovery failed");
                    Vec::new()
                });
                targets.retain(|row| {
                    row.current.is_some() && row.as_target().is_discoverable() && !row.is_reaped()
                });
                let mut secrets = ManagedSecrets::default();
                for target in targets {
                    // A changed target has a new generation, and so no timer: it is scanned soon.
                    let key = (target.id.clone(), target.generation);
                    let now = self.services.clock.now();
                    let mut due =
                        timers.0.get(&key).copied().unwrap_or(now.plus(FIRST_SCAN_DELAY.min(interval)));
                    if due <= now {
                        let principal = system_principal(DISCOVERY_ACTOR, &project);
                        let scan = self.discover_at(
                            &principal,
                            &project,
                            &target,
                            &[],
                            &mut secrets,
                            all.get_or_insert_default(),
                        );
                        if let Err(error) = VersionChoice::default().scope(scan).await {
                            let error = &error as &dyn std::error::Error;
                            tracing::warn!(%project, target = %target.label, error, "discovery failed");
                        }
                        due = self.services.clock.now().plus(interval);
                    }
                    next.insert(key, due);
                }
            }
            timers.0 = next;
            Ok(all)
        })
    }

    /// Scans one target, adds the results to `all`, and stores them.
    async fn discover_at(
        &self,
        principal: &Principal,
        project: &ProjectId,
        target: &Row,
        patterns: &[String],
        secrets: &mut ManagedSecrets,
        all: &mut DiscoveryReport,
    ) -> Result<(), ControlError> {
        let effect = Effect::UseTarget(target.label.to_string());
        let caller =
            &self.pipeline.authoriser.authorise(principal, project, Purpose::Apply, effect.into()).await?;
        let earlier = self.earlier_docs(project, target).await?;
        let mut request = self.discover_request(caller, project, target, &earlier, secrets).await?;
        // The request has chosen the provider's version, and with it the types.
        let types = selected(self.services.catalog.types_at(target), patterns);
        request.types.clone_from(&types.listed);
        let hints = self.services.catalog.hints();
        let may_omit = |name: &TypeName| hints.discovery().omit_unreadable.contains(name);
        // Once a target leads elsewhere, a read of its earlier objects would fail, or find them in their own region.
        let mut place = None;
        if types.listed.iter().any(may_omit) || earlier.iter().any(|doc| doc.found_in.is_some()) {
            let generation = format!("{} ", target.generation.0);
            place = match self.pipeline.locator.scope(project, &target.clone().into()).await {
                Ok(scope) => Some(generation + scope.as_str()),
                // A failure is no evidence that it has moved.
                Err(_) => earlier
                    .iter()
                    .filter_map(|doc| doc.found_in.clone())
                    .find(|own| own.starts_with(&generation))
                    .or(Some(generation)),
            };
            let expected = earlier.iter().filter(|doc| doc.found_in == place);
            request.expected = expected.map(|doc| (doc.type_name.clone(), doc.native_id.clone())).collect();
        }
        let mut scopes = Scopes::of_request(&self.pipeline.locator, caller);
        // What this run has found through another region is not read again.
        request.managed.extend(self.found_in_other_regions(project, target, &all.found, &mut scopes).await?);
        let discoveries = self.pipeline.observer.discover(caller, request).await?;
        // If the target changed during the scan, the results may describe another location.
        let now = self.services.reader.row(&target.id).await?;
        if now.is_none_or(|now| now.generation != target.generation) {
            let message = "the target was changed during the scan: try again";
            all.leave_out(target, Failure::new(ErrorCode::OperationInProgress, message));
            return Ok(());
        }
        self.health.sample(project, target, discoveries.reachability).await?;
        // Only the records of types that were listed in full are removed.
        let mut complete: BTreeSet<TypeName> = types.listed.iter().cloned().collect();
        complete.retain(|name| !discoveries.unlistable.contains(name));
        let mut coverage = TargetCoverage::new(target.label.as_str(), types, &discoveries);
        // A note names only the first few, and users look for their secrets' types.
        coverage.types.on_request.sort_by_key(|name| !hints.stores_secrets(name));
        // Such a type has no objects of its own: its effects on those that it covers are found singly.
        if !coverage.types.listed.is_empty() {
            coverage.types.unlistable.retain(|name| self.services.catalog.hints().coverage(name).is_empty());
        }
        for left_out in discoveries.left_out {
            complete.retain(|name| *name != left_out.type_name && left_out.type_name.as_str() != "*");
            all.left_out.push((target.label.to_string(), left_out));
        }
        let mut docs = Vec::new();
        let nested = self.nested_roots(target).await?;
        let has_parts =
            discoveries.found.iter().any(|found| hints.as_inline_part(&found.type_name).is_some());
        let rows = if has_parts { self.pipeline.locator.rows_of(project).await? } else { Vec::new() };
        let wholes = Wholes::new(&rows, hints);
        for mut doc in discoveries.found.into_iter().map(|found| UnmanagedDoc::from_discovered(target, found))
        {
            if wholes.declare(&doc, project, &mut scopes).await? {
                continue;
            }
            doc.found_in = place.clone().filter(|_| may_omit(&doc.type_name));
            let contents = hints.contents(&doc.type_name);
            withhold_content(&mut doc, contents, &self.services.key);
            if nested.is_in_inner(&doc) || !doc.is_unmanaged(project, &mut scopes).await? {
                continue;
            }
            let location = Location { project, stack: &target.stack, target: &doc.target };
            // A stack on a target with an enclosing directory may manage the object under another id.
            if !nested.has_outer
                || scopes.owners_under_other_roots(location, &doc.type_name, &doc.native_id).await?.is_empty()
            {
                docs.push(doc);
            }
        }
        let own: Vec<_> = docs.iter().map(FoundResource::from_record).collect();
        let known = self.found_in_other_regions(project, target, &own, &mut scopes).await?;
        docs.retain(|doc| !known.contains(&(doc.type_name.clone(), doc.native_id.clone())));
        // Listing unmanaged resources calls no plugin, so it needs the scopes used here on record.
        scopes.record().await?;
        keep_default_marks(&mut docs, &earlier);
        coverage.types.listed.retain(|name| complete.contains(name));
        coverage.defaults = docs.iter().filter(|doc| doc.is_default).count();
        all.coverage.push(coverage);
        all.found.extend(docs.iter().map(FoundResource::from_record));
        self.store_found(project, target, complete, &docs).await
    }

    /// Those of some objects at a target that have a global type, and are on record for another target of the same account.
    async fn found_in_other_regions(
        &self,
        project: &ProjectId,
        target: &Row,
        objects: &[FoundResource],
        scopes: &mut Scopes<'_>,
    ) -> Result<BTreeSet<(TypeName, NativeId)>, ControlError> {
        let global =
            objects.iter().filter(|found| self.services.catalog.hints().is_global(found.type_name.as_str()));
        let global: BTreeMap<_, _> =
            global.map(|found| ((&found.type_name, &found.native_id), found)).collect();
        if global.is_empty() {
            return Ok(BTreeSet::new());
        }
        let name = TargetName::from(target.label.as_str());
        let mut others = self.services.reader.rows(&target.stack).await?;
        others.retain(|other| {
            other.id != target.id && other.as_target().is_discoverable() && !other.is_reaped()
        });
        let mut known = BTreeSet::new();
        for other in &others {
            for theirs in self.earlier_docs(project, other).await? {
                let Some(own) = global.get(&(&theirs.type_name, &theirs.native_id)) else { continue };
                let own = Stored::Plain(own.properties.clone());
                let objects =
                    [(&name, &own), (&theirs.target, &theirs.properties)].map(|(name, properties)| {
                        (Location { project, stack: &target.stack, target: name }, Some(properties))
                    });
                if scopes.compare(objects, &theirs.type_name, true).await?.proven() == Sameness::Same {
                    known.insert((theirs.type_name, theirs.native_id));
                }
            }
        }
        Ok(known)
    }

    /// The results of a target's earlier scans, without the damaged records, which this scan replaces.
    async fn earlier_docs(
        &self,
        project: &ProjectId,
        target: &Row,
    ) -> Result<Vec<UnmanagedDoc>, ControlError> {
        let found = self.services.reader.objects(&records(project, Some(target.label.as_str()))).await?.items;
        Ok(found.iter().map(UnmanagedDoc::read).filter_map(reported).collect())
    }

    /// A target's roots, compared with those of the targets of every project.
    async fn nested_roots(&self, target: &Row) -> Result<NestedRoots<'_>, ControlError> {
        let hints = self.services.catalog.hints();
        let mut nested = NestedRoots::new(Root::all_of(target, hints));
        if nested.is_empty() {
            return Ok(nested);
        }
        for project in project_ids(&self.services).await? {
            let targets = self.services.reader.rows(&target_stack(&project)).await?;
            for other in targets.iter().flat_map(|target| Root::all_of(target, hints)) {
                nested.add(&other);
            }
        }
        Ok(nested)
    }

    /// The discovery request for a target, with the objects and labels that are already known there, and no types.
    async fn discover_request(
        &self,
        principal: &Principal,
        project: &ProjectId,
        target: &Row,
        earlier: &[UnmanagedDoc],
        secrets: &mut ManagedSecrets,
    ) -> Result<DiscoverRequest, ControlError> {
        let mut labels: BTreeMap<_, _> = earlier
            .iter()
            .map(|doc| ((doc.type_name.clone(), doc.native_id.clone()), doc.label.clone()))
            .collect();
        let mut managed = BTreeSet::new();
        let rows = self.pipeline.locator.rows_at(project, target).await?;
        for row in &rows {
            for (type_name, native_id) in row.objects() {
                let object = (type_name.clone(), native_id.clone());
                labels.insert(object.clone(), row.label.to_string());
                managed.insert(object);
            }
        }
        // Versions may spell an object's id differently, so those of the target's stacks serve if no lock file names one.
        self.pipeline.versions.adopt(rows.iter().map(|row| row.stack.clone()).collect()).await?;
        let reader = &*self.services.reader;
        let now = Activity::new(reader, project).await?;
        let changed = match &secrets.read_at {
            Some(earlier) => earlier.stacks_since(reader, project).await?,
            None => None,
        };
        let changed_rows = if let Some(mut stacks) = changed {
            stacks.retain(|stack| is_forma_stack(stack) && !is_target_stack(stack));
            reader.rows_of_stacks(&stacks).await?
        } else {
            self.pipeline.locator.rows_of(project).await?
        };
        former_secrets::add_managed(&mut secrets.known, &changed_rows, self.services.catalog.hints());
        secrets.read_at = Some(now);
        // Load the former secret paths after the rows: if an object has just left the rows, its record exists by then.
        let mut secret_paths = secrets.known.clone();
        former_secrets::add_stored(&mut secret_paths, reader, project).await?;
        Ok(DiscoverRequest {
            project: project.clone(),
            actor: principal.actor.clone(),
            trace: principal.trace.clone(),
            target: Some(target.clone()),
            types: Vec::new(),
            catalog: self.services.catalog.clone(),
            managed,
            labels,
            expected: BTreeSet::new(),
            secret_paths,
        })
    }

    /// Stores `docs`, and removes the other records of the completely listed types. Writes only the differences.
    async fn store_found(
        &self,
        project: &ProjectId,
        target: &Row,
        complete: BTreeSet<TypeName>,
        docs: &[UnmanagedDoc],
    ) -> Result<(), ControlError> {
        let query = records(project, Some(target.label.as_str()));
        let mut new: BTreeMap<String, (UnmanagedDoc, NewObject)> = BTreeMap::new();
        for doc in docs {
            let object = doc.record(project);
            new.insert(object.id.clone(), (doc.clone(), object));
        }
        let job = Box::new(move |tx: &mut dyn DomainTx| {
            for record in tx.list(&query)?.items {
                if let Some((doc, object)) = new.get_mut(&record.id) {
                    // Most records are unchanged, and this runs while the store is locked.
                    if object.doc != record.doc {
                        object.doc = encode_over(doc, &record.doc);
                    }
                    if object.doc == record.doc {
                        new.remove(&record.id);
                        continue;
                    }
                }
                // Delete a record that is damaged, or that this scan supersedes.
                let stored = reported(UnmanagedDoc::from_document(&record.id, &record.doc));
                if new.contains_key(&record.id) || stored.is_none_or(|doc| complete.contains(&doc.type_name))
                {
                    tx.delete(&record.id)?;
                }
            }
            for (_, object) in new.into_values() {
                tx.insert(object)?;
            }
            Ok(Json::Null)
        });
        self.store.domain(None, None, job).await?;
        Ok(())
    }
}

impl FoundResource {
    fn from_record(doc: &UnmanagedDoc) -> Self {
        Self {
            target: doc.target.to_string(),
            type_name: doc.type_name.clone(),
            native_id: doc.native_id.clone(),
            label: doc.label.clone(),
            properties: doc.properties.masked(),
        }
    }
}

/// The roots of a scanned target, and their relation to those of the other targets.
///
/// One target's root may be inside another's.
struct NestedRoots<'h> {
    own: Vec<Root<'h>>,
    /// The directories of the roots below them.
    inner: Vec<PathBuf>,
    /// Whether another root is above one of them. Its stacks know the scanned objects by other ids.
    pub(crate) has_outer: bool,
}

impl<'h> NestedRoots<'h> {
    fn new(own: Vec<Root<'h>>) -> Self {
        Self { own, inner: Vec::new(), has_outer: false }
    }

    /// Whether the scanned target has no root.
    fn is_empty(&self) -> bool {
        self.own.is_empty()
    }

    /// Compares the root of another target with them.
    fn add(&mut self, other: &Root<'_>) {
        for own in self.own.iter().filter(|own| own.directory != other.directory) {
            self.has_outer |= own.directory.starts_with(&other.directory);
            if other.directory.starts_with(&own.directory) {
                self.inner.push(other.directory.clone());
            }
        }
    }

    /// Whether an object of the scanned target is inside a root below it.
    fn is_in_inner(&self, doc: &UnmanagedDoc) -> bool {
        self.own.iter().filter(|own| own.holds(&doc.type_name)).any(|own| {
            let path = own.path_of(doc.native_id.as_str());
            self.inner.iter().any(|inner| path.starts_with(inner) && path != *inner)
        })
    }
}
