//! Sync: reads the objects of all stacks in chunks and records what it sees, so that drift is known before the
//! next plan. It starts no operation and affects no plan.

use crate::health::HealthMonitor;
use crate::new_drift;
use crate::sync_report::{SkipScope, Synchronized};
use crate::sync_schedule::{Cadence, Candidate, SyncTimers};
use crate::watched_stacks::{StackRef, readable_watched_stacks, watched_stacks};
use formwork_access::actors::system_principal;
use formwork_access::projects::{check_project_exists, project_ids};
use formwork_access::stacks::{PLAN, stack_request};
use formwork_access::{Authoriser, authorise};
use formwork_commands::records::misspelt_stacks::{QueryUse, check_named_stacks};
use formwork_commands::records::reaped::{ReapedTargets, reaped_targets};
use formwork_core_model::group::is_module_call;
use formwork_core_model::provider_work::SYNC_ACTOR;
use formwork_core_model::{Observation, ProjectId, Row, RowId, StackId, TargetName, target_stack};
use formwork_deploy::authorise::{AuthorisedCaller, Effects, Purpose};
use formwork_deploy::observe::drift::{DriftFound, with_drift_marks};
use formwork_deploy::pipeline::Pipeline;
use formwork_engine::versions::VersionChoice;
use formwork_engine::{Reachability, Share};
use formwork_forma_model::is_forma_stack;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::query::{Query, RESOURCES, SearchableRow};
use formwork_services::services::Services;
use formwork_services::services::tally::DriftChecks;
use formwork_store_core::{ObservationWrite, Store};
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, try_join_all};
use futures_util::stream::{self, StreamExt as _};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::sync::Semaphore;

/// How many stacks, and how many targets per stack, are read concurrently.
const CONCURRENT_STACKS: usize = 4;
const CONCURRENT_TARGETS: usize = 4;
/// How many of those targets may be providers', each of which needs a process. It is below a server's default cap on
/// processes, since a call's timeout runs while it waits for one.
const CONCURRENT_PROVIDERS: usize = 6;
/// How many of those turns a target's module calls take. Beside the target's own provider, they run a program and another provider.
const TURNS_OF_MODULES: u32 = 2;
/// How many objects are read before the observations are stored.
const CHUNK_SIZE: usize = 128;
/// How many objects of a target are read first. If all of these fail, the rest are not read.
const PROBE_SIZE: usize = 4;
/// How many stacks are read at a time to find the objects that are due.
const STACKS_PER_READ: usize = 50;
/// The maximum number of objects in one scheduled round.
const MAX_PER_ROUND: usize = 2_000;

/// A request to sync.
#[derive(Clone, Debug, Default)]
pub struct Synchronize {
    /// The project.
    pub project_id: Option<ProjectId>,
    /// A query that selects the resources. By default, all of them.
    pub query: Option<String>,
}

fn log_failure(project: &ProjectId, error: &ControlError) {
    tracing::warn!(%project, error = error as &dyn std::error::Error, "cannot sync a project's objects");
}

/// The values that all reads of one sync share.
struct SyncContext<'a> {
    caller: &'a AuthorisedCaller,
    project: &'a ProjectId,
    targets: Vec<Row>,
    reaped: ReapedTargets,
    /// The groups in which no read succeeded, with the reason.
    outages: Mutex<BTreeMap<GroupKey, String>>,
    provider_turns: Semaphore,
}

/// Identifies objects that are read through one connection: the stack of their target, its name, and their
/// namespace.
type GroupKey = (StackId, TargetName, String);

/// A stack's objects of one namespace at one target.
struct Group<'a> {
    stack: &'a StackRef,
    /// The targets that the stack can use: a formation's own, or the project's.
    targets: &'a [Row],
    key: GroupKey,
}

impl Group<'_> {
    /// The scope under which the report lists the group's unread objects.
    fn place(&self) -> SkipScope {
        let (_, target, namespace) = &self.key;
        SkipScope::Target(target.to_string(), namespace.clone())
    }
}

/// Reads managed objects from their providers and records drift.
pub struct Syncer {
    services: Arc<Services>,
    authoriser: Arc<Authoriser>,
    health: Arc<HealthMonitor>,
    store: Arc<dyn Store>,
    pipeline: Arc<Pipeline>,
}

impl Syncer {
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

    /// Reads each of a project's objects once and stores the observations. Objects that an operation is changing, or
    /// that cannot be read, are skipped and reported.
    ///
    /// # Errors
    /// `FORBIDDEN`, `API_KEY_PROJECT_SCOPE`; `VALIDATION_FAILED` for an invalid query.
    pub fn synchronize<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a Synchronize,
    ) -> BoxFuture<'a, Result<Synchronized, ControlError>> {
        Box::pin(async move {
            let project =
                self.authoriser.project_to_write(principal, request.project_id.as_ref(), PLAN).await?;
            authorise::check_allowed(principal, &stack_request(PLAN, &project, "*"))?;
            let query = Query::maybe(request.query.as_deref(), &RESOURCES)?;
            let stacks = watched_stacks(&self.services, principal, &project, &query).await?;
            if stacks.is_empty() {
                check_project_exists(&self.services, &project).await?;
            }
            check_named_stacks(&self.services, &project, &query, QueryUse::Read(principal)).await?;
            self.sync_stacks(principal, &project, &stacks, |stack, row| {
                query.passes(&SearchableRow { stack, row })
            })
            .await
        })
    }

    /// Syncs the objects of all projects that are due. Returns `None` if none was due.
    ///
    /// # Errors
    /// The store fails.
    pub fn synchronize_due<'a>(
        &'a self,
        timers: &'a mut SyncTimers,
        cadence: &'a Cadence,
    ) -> BoxFuture<'a, Result<Option<Synchronized>, ControlError>> {
        Box::pin(async move {
            let now = self.services.clock.now();
            if !cadence.is_on() || !timers.may_be_due(now) {
                return Ok(None);
            }
            let mut all = Vec::new();
            let mut candidates = Vec::new();
            let only = timers.due_stacks(cadence, now);
            for project in project_ids(&self.services).await? {
                let principal = system_principal(SYNC_ACTOR, &project);
                match self.objects_of(&principal, &project, only.as_ref()).await {
                    Ok((stacks, found)) => {
                        candidates.extend(found);
                        all.push((principal, project, stacks));
                    }
                    Err(error) => log_failure(&project, &error),
                }
            }
            let due: BTreeSet<RowId> =
                timers.due(&candidates, cadence, now, MAX_PER_ROUND).rows.into_iter().collect();
            candidates.retain(|candidate| due.contains(&candidate.row));
            let due_stacks: BTreeSet<StackId> =
                candidates.into_iter().map(|candidate| candidate.stack).collect();
            for (.., stacks) in &mut all {
                stacks.retain(|stack| due_stacks.contains(&stack.id));
            }
            if due.is_empty() {
                return Ok(None);
            }
            let mut round = Synchronized::default();
            let mut unseen = due.clone();
            for (principal, project, stacks) in &all {
                // A failure in one project must not stop the others.
                match self.sync_stacks(principal, project, stacks, |_, row| due.contains(&row.id)).await {
                    Ok(seen) => round.add(seen),
                    Err(error) => log_failure(project, &error),
                }
            }
            let now = self.services.clock.now();
            for (row, answered) in &round.looked {
                unseen.remove(row);
                if *answered { timers.answered(row, now) } else { timers.failed(row, now) }
            }
            // Skipped rows back off too, or they would be due again in every round.
            for row in &unseen {
                timers.failed(row, now);
            }
            Ok(Some(round.sorted()))
        })
    }

    /// The stacks of a project, or `only` some, and their objects that can be synced.
    async fn objects_of(
        &self,
        principal: &Principal,
        project: &ProjectId,
        only: Option<&BTreeSet<StackId>>,
    ) -> Result<(Vec<StackRef>, Vec<Candidate>), ControlError> {
        let mut stacks = readable_watched_stacks(&self.services, principal, project).await?;
        stacks.retain(|stack| only.is_none_or(|only| only.contains(&stack.id)));
        let reaped = reaped_targets(&self.services, project).await?;
        let mut candidates = Vec::new();
        for batch in stacks.chunks(STACKS_PER_READ) {
            let ids: Vec<StackId> = batch.iter().map(|stack| stack.id.clone()).collect();
            let mut rows = self.services.reader.rows_of_stacks(&ids).await?;
            rows.retain(|row| !reaped.hides(row));
            candidates.extend(rows.iter().filter_map(|row| self.candidate(row)));
        }
        Ok((stacks, candidates))
    }

    /// A row as input to the schedule; `None` for a target, or if it has no object that can be read.
    fn candidate(&self, row: &Row) -> Option<Candidate> {
        let object = row.current.as_ref()?;
        if row.is_target() || !self.pipeline.locator.can_be_read(row) {
            return None;
        }
        Some(Candidate {
            row: row.id.clone(),
            stack: row.stack.clone(),
            type_name: object.type_name.clone(),
            seen: object.observed.as_ref().map(|(_, at)| *at),
        })
    }

    /// Syncs the wanted rows of some stacks, and records the health of the project's targets.
    async fn sync_stacks(
        &self,
        principal: &Principal,
        project: &ProjectId,
        stacks: &[StackRef],
        is_wanted: impl Fn(&str, &Row) -> bool + Sync,
    ) -> Result<Synchronized, ControlError> {
        let effects: Effects = stacks.iter().map(StackRef::effect).collect();
        let caller = &self.pipeline.authoriser.authorise(principal, project, Purpose::Plan, effects).await?;
        let targets = self.services.reader.rows(&target_stack(project)).await?;
        let sync = SyncContext {
            caller,
            project,
            reaped: ReapedTargets::among(&targets),
            targets,
            outages: Mutex::default(),
            provider_turns: Semaphore::new(CONCURRENT_PROVIDERS),
        };
        // The stacks are read side by side, each with its own versions of providers.
        let syncs: Vec<_> = (stacks.iter())
            .map(|stack| VersionChoice::default().scope(self.sync_stack(&sync, stack, &is_wanted)).boxed())
            .collect();
        let mut syncs = stream::iter(syncs).buffer_unordered(CONCURRENT_STACKS);
        let mut all = Synchronized::default();
        while let Some(one) = syncs.next().await {
            all.add(one?);
        }
        let Synchronized { as_left: unchanged, changed, gone, failed, .. } = all;
        self.services.tally.add_checks(DriftChecks { unchanged, changed, gone, failed });
        for target in &sync.targets {
            let of_target = all.reached.iter().filter(|(name, _)| name.as_str() == target.label.as_str());
            let seen = of_target.map(|(_, seen)| *seen).max().unwrap_or_default();
            // Without a sample, only a damaged record is repaired. A round of the schedule leaves that to the target's turn.
            if seen != Reachability::Unknown || principal.actor.as_str() != SYNC_ACTOR {
                self.health.sample(project, target, seen).await?;
            }
        }
        Ok(all.sorted())
    }

    /// Syncs the wanted rows of one stack, grouped by connection, and records its new drift.
    async fn sync_stack(
        &self,
        sync: &SyncContext<'_>,
        stack: &StackRef,
        is_wanted: &(impl Fn(&str, &Row) -> bool + Sync),
    ) -> Result<Synchronized, ControlError> {
        let mut report = Synchronized::default();
        let (own_targets, mut rows): (Vec<Row>, Vec<Row>) =
            self.services.reader.rows(&stack.id).await?.into_iter().partition(Row::is_target);
        let behind = if rows.iter().any(|row| is_wanted(&stack.name, row)) {
            new_drift::Behind::find(&self.services, sync.project, stack, &rows).await
        } else {
            None
        };
        rows.retain(|row| is_wanted(&stack.name, row));
        if !rows.is_empty() {
            self.pipeline.versions.follow([stack.id.clone()].into()).await?;
        }
        // Stacks of formae (Pkl files) share the project's targets. A formation (a template) has its own.
        let (owner, targets) = if is_forma_stack(&stack.id) {
            (target_stack(sync.project), &sync.targets)
        } else {
            (stack.id.clone(), &own_targets)
        };
        let mut groups: BTreeMap<GroupKey, Vec<Row>> = BTreeMap::new();
        for row in rows {
            let Some(object) = row.current.as_ref() else { continue };
            if self.pipeline.locator.is_data_source(&row) {
                continue;
            }
            if sync.reaped.hides(&row) {
                let place =
                    SkipScope::Target(object.target.name.to_string(), namespace(object.type_name.as_str()));
                report.failed += 1;
                report.unseen(place, 1, ReapedTargets::REASON);
            } else if self.services.registry.plugin(&object.type_name).is_none() {
                let namespace = namespace(object.type_name.as_str());
                report.failed += 1;
                report.looked.push((row.id.clone(), false));
                let reason = self.services.registry.missing_version(&object.type_name);
                report.unseen(
                    SkipScope::Namespace(namespace),
                    1,
                    reason.as_deref().unwrap_or("no plugin serves it"),
                );
            } else if self.pipeline.locator.can_be_read(&row) {
                let key = (owner.clone(), object.target.name.clone(), namespace(object.type_name.as_str()));
                groups.entry(key).or_default().push(row);
            } else {
                report.skipped += 1;
                report.unseen(SkipScope::Type(object.type_name.to_string()), 1, "it can't be read");
            }
        }
        let syncs: Vec<_> = groups
            .into_iter()
            .map(|(key, rows)| self.sync_group(sync, Group { stack, targets, key }, rows).boxed())
            .collect();
        let mut syncs = stream::iter(syncs).buffer_unordered(CONCURRENT_TARGETS);
        while let Some(one) = syncs.next().await {
            report.add(one?);
        }
        let findings = new_drift::Findings { seen: std::mem::take(&mut report.seen), behind };
        new_drift::record(
            &*self.store,
            &self.services.notifier,
            sync.project,
            stack,
            findings,
            self.services.clock.now(),
        )
        .await?;
        Ok(report)
    }

    /// Syncs a group: by list calls where possible, then by reads in chunks.
    async fn sync_group(
        &self,
        sync: &SyncContext<'_>,
        group: Group<'_>,
        rows: Vec<Row>,
    ) -> Result<Synchronized, ControlError> {
        let needs_provider = rows.first().and_then(|row| row.current.as_ref()).is_some_and(|object| {
            let plugin = self.services.registry.plugin(&object.type_name);
            plugin.is_some_and(|plugin| plugin.abilities(&object.type_name).plans)
        });
        let has_modules = rows.first().is_some_and(|row| is_module_call(&row.type_name));
        let turns = if has_modules { TURNS_OF_MODULES } else { 1 };
        let _turn = if needs_provider { sync.provider_turns.acquire_many(turns).await.ok() } else { None };
        let request =
            self.pipeline.locator.observing(sync.caller, sync.project, rows, group.targets, Share::Spare);
        let _forecast = formwork_engine::progress::forecast_reads(&request.rows, &*request.types);
        let should_list =
            sync.outage(&group.key).is_none() && self.services.reader.lease(&group.stack.id).await?.is_none();
        // An object that a list call confirms needs no read of its own.
        let confirmed =
            if should_list { self.services.providers.confirm(&request).await } else { BTreeMap::new() };
        let (listed, mut rows): (Vec<Row>, Vec<Row>) =
            request.rows.into_iter().partition(|row| confirmed.contains_key(&row.id));
        let mut report = self.store_seen(sync, &group, &listed, confirmed).await?;
        // The first chunk is small, to detect an outage cheaply.
        one_of_each_type_first(&mut rows);
        let mut rest = &rows[..];
        let mut size = PROBE_SIZE;
        while !rest.is_empty() {
            if let Some(why) = sync.outage(&group.key) {
                report.failed += rest.len();
                report.looked.extend(rest.iter().map(|row| (row.id.clone(), false)));
                report.unseen(group.place(), rest.len(), &why);
                break;
            }
            let (chunk, others) = rest.split_at(size.min(rest.len()));
            let seen = self.sync_chunk(sync, &group, chunk).await?;
            // No read has succeeded, so skip the rest of this connection's objects, in all stacks.
            if seen.failed >= PROBE_SIZE.max(chunk.len())
                && report.checked == 0
                && let Some(first) = seen.unseen.first()
            {
                let mut outages = sync.outages.lock();
                outages.insert(group.key.clone(), first.reason.clone());
            }
            report.add(seen);
            rest = others;
            size = CHUNK_SIZE;
        }
        Ok(report)
    }

    /// Reads some objects, unless an operation holds their stack.
    async fn sync_chunk(
        &self,
        sync: &SyncContext<'_>,
        group: &Group<'_>,
        rows: &[Row],
    ) -> Result<Synchronized, ControlError> {
        if self.services.reader.lease(&group.stack.id).await?.is_some() {
            let mut report = Synchronized::default();
            report.skip_busy(group.stack, rows.len());
            return Ok(report);
        }
        let observed = self
            .pipeline
            .observer
            .observe_with(sync.caller, sync.project, rows.to_vec(), group.targets, Share::Spare)
            .await?;
        self.store_seen(sync, group, rows, observed).await
    }

    /// Stores the observations, except for objects that an operation changed meanwhile.
    async fn store_seen(
        &self,
        sync: &SyncContext<'_>,
        group: &Group<'_>,
        rows: &[Row],
        mut observed: BTreeMap<RowId, Observation>,
    ) -> Result<Synchronized, ControlError> {
        let mut report = Synchronized::default();
        let stack = group.stack;
        let Some(reachability) = observed.values().map(Reachability::from).max() else { return Ok(report) };
        if is_forma_stack(&stack.id) {
            let (_, target, _) = &group.key;
            report.reached.insert((target.clone(), reachability));
        }
        let mut found = self.pipeline.observer.drift_of_rows(sync.project, rows, &observed).await?;
        self.pipeline
            .observer
            .conceal_synced(sync.caller, sync.project, rows, &mut observed, &mut found)
            .await?;
        let is_held = self.services.reader.lease(&stack.id).await?.is_some();
        // Formwork's own changes are not drift.
        let are_busy = rows.iter().map(async |row| {
            Ok::<_, ControlError>(is_held || found.contains_key(&row.id) && self.was_changed(row).await?)
        });
        let are_busy = try_join_all(are_busy).await?;
        let mut writes = Vec::new();
        for (row, is_busy) in rows.iter().zip(are_busy) {
            let Some(seen) = observed.remove(&row.id) else { continue };
            let drift = found.remove(&row.id);
            if let Some(DriftFound::Unreadable(message)) = drift.as_ref().map(|drift| &drift.found) {
                report.failed += 1;
                report.looked.push((row.id.clone(), false));
                report.unseen(group.place(), 1, message);
                continue;
            }
            if is_busy {
                report.skip_busy(stack, 1);
                continue;
            }
            let drifted = drift.is_some();
            if let Observation::Present { row: id, native_id, properties, at } = seen {
                let properties = with_drift_marks(row, properties, drift.as_ref());
                writes.push(ObservationWrite {
                    row: id,
                    generation: row.generation,
                    native_id,
                    properties,
                    drifted,
                    at,
                });
            }
            report.count(stack, row, drift);
        }
        self.store.observe(writes).await?;
        Ok(report)
    }

    /// Whether an operation has changed a row since it was read.
    async fn was_changed(&self, row: &Row) -> Result<bool, ControlError> {
        let now = self.services.reader.row(&row.id).await?;
        let object = |row: &Row| row.current.as_ref().map(|object| object.native_id.clone());
        Ok(now.is_none_or(|now| now.generation != row.generation || object(&now) != object(row)))
    }
}

impl SyncContext<'_> {
    /// The reason why no read has succeeded in a group, if that is so.
    fn outage(&self, key: &GroupKey) -> Option<String> {
        self.outages.lock().get(key).cloned()
    }
}

/// Moves one row of each type to the front, so that one failing service does not look like an unreachable target.
fn one_of_each_type_first(rows: &mut [Row]) {
    let first: BTreeMap<_, _> =
        rows.iter().rev().map(|row| (row.type_name.clone(), row.id.clone())).collect();
    rows.sort_by_key(|row| first.get(&row.type_name) != Some(&row.id));
}

/// The first segment of a type's name.
fn namespace(type_name: &str) -> String {
    type_name.split("::").next().unwrap_or(type_name).to_owned()
}
