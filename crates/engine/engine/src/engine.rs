//! The engine: begins, recovers and stops operations.
//!
//! It is also the entry point for calls to plugins that change nothing, such as reads, imports and discovery.

use crate::concurrency::Requester;
use crate::owners::{Asker, OwnerSearch, Reach};
use crate::reads::contents::contents;
use crate::reads::discover::{DiscoverRequest, Discoveries};
use crate::reads::identity::identities;
use crate::reads::observe::Observer;
use crate::run::decisions;
use crate::run::driver::{Driver, DriverParts, PreviousOwner, StartMode};
use crate::run::lease::Lease;
use crate::run::recovery::{LoadError, load, replay};
use crate::run::supervisor::supervise;
use crate::shared::{RunPermit, Shared};
use crate::slots::{StoredSlots, seal_all, seal_plan};
use crate::versions::{VersionChoice, Versions};
use crate::{
    BeginError, BeginRequest, CancelOutcome, Clock, Endpoint, EngineOptions, Hooks, Misplaced,
    ObserveRequest, OperationHandle, Registry, Resumption, ScopeRecord, Share, Standing,
};
use formwork_core_model::{
    ActorId, Entry, Failure, InstanceKey, NativeId, Observation, OperationId, OperationRecord,
    OperationStatus, OwnerId, Plan, ProjectId, Row, RowId, StepId, TargetAddress, TargetName, TargetRev,
};
use formwork_engine_core::{Input, Operation, OperationSpec, PendingUndo};
use formwork_plugin::{CallContext, Scope};
use formwork_secret::random_bytes;
use formwork_store_core::{
    Begin, Begun, LeaseGuard, LeaseHolder, Locks, OpenOperation, Store, StoreError, TakenOver,
};
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tracing::Instrument as _;

/// Executes operations. Each runs in its own task, independently of the caller that began it.
pub struct Engine {
    shared: Arc<Shared>,
}

impl Engine {
    /// Creates an engine on a store. It needs a tokio runtime with timers.
    pub fn new(
        store: Arc<dyn Store>,
        registry: Arc<Registry>,
        key: InstanceKey,
        clock: Arc<dyn Clock>,
        hooks: Arc<dyn Hooks>,
        options: EngineOptions,
    ) -> Arc<Self> {
        Arc::new(Self { shared: Arc::new(Shared::new(store, registry, key, clock, hooks, options)) })
    }

    /// Begins an operation. Once this returns, the operation is durable and runs independently of the caller.
    ///
    /// # Errors
    /// [`BeginError`]. Nothing is stored in that case.
    pub fn begin(
        self: &Arc<Self>,
        request: BeginRequest,
    ) -> BoxFuture<'_, Result<OperationHandle, BeginError>> {
        Box::pin(async move {
            if self.shared.is_stopping() {
                return Err(BeginError::ShuttingDown);
            }
            let run_permit = RunPermit::take(&self.shared, request.id.clone())
                .map_err(|running| BeginError::TooMany { running })?;
            // Use a separate task, so that a cancelled caller cannot leave a stored operation without a driver.
            let requester = Requester::current().for_operation();
            let begin = VersionChoice::current().scope(begin(Arc::clone(&self.shared), run_permit, request));
            let begun = tokio::spawn(requester.scope(begin)).await;
            begun.unwrap_or_else(|error| match error.try_into_panic() {
                Ok(panic) => std::panic::resume_unwind(panic),
                Err(_) => Err(BeginError::ShuttingDown),
            })
        })
    }

    /// Takes over every unfinished operation whose lease has expired, whose owner is dead, or which this owner ran
    /// before a restart. The hooks decide how much of each is carried out.
    /// An operation that cannot be read is skipped and reported by
    /// [`unreadable`](Self::unreadable).
    ///
    /// # Errors
    /// [`StoreError`] if the operations cannot be listed or the store fails midway. Operations that were already
    /// taken over keep running.
    pub fn recover<'a>(
        self: &'a Arc<Self>,
        is_dead: &'a (dyn Fn(&OwnerId) -> bool + Send + Sync),
    ) -> BoxFuture<'a, Result<Vec<OperationHandle>, StoreError>> {
        Box::pin(async move {
            let mut recovered = Vec::new();
            for open in self.shared.store.reader().open_operations().await? {
                let is_dead = open.holder.as_ref().is_some_and(|holder| is_dead(&holder.owner));
                if !self.is_interrupted(&open, is_dead) {
                    continue;
                }
                let now = self.shared.clock.now();
                let idle_millis = open.holder.as_ref().map_or(0, |holder| now.since(holder.expires_at));
                let resumption = match &open.record {
                    Ok(record) => self.shared.hooks.resumption(record, idle_millis).await?,
                    Err(_) => Some(Resumption::SETTLE),
                };
                let Some(resumption) = resumption else { continue };
                recovered.extend(self.recover_one(&open, is_dead, resumption).await?);
            }
            Ok(recovered)
        })
    }

    /// The unfinished operations that no process runs, oldest first.
    ///
    /// # Errors
    /// The operations cannot be listed.
    pub fn interrupted(&self) -> BoxFuture<'_, Result<Vec<OpenOperation>, StoreError>> {
        Box::pin(async move {
            let mut open = self.shared.store.reader().open_operations().await?;
            open.retain(|open| self.is_interrupted(open, false));
            Ok(open)
        })
    }

    /// Takes over one of the [interrupted](Self::interrupted) operations. Returns `None` if it is not among them, or
    /// cannot be read.
    ///
    /// # Errors
    /// The store fails.
    pub fn resume<'a>(
        &'a self,
        id: &'a OperationId,
        resumption: Resumption,
    ) -> BoxFuture<'a, Result<Option<OperationHandle>, StoreError>> {
        Box::pin(async move {
            match self.interrupted().await?.iter().find(|open| open.id == *id) {
                Some(open) => self.recover_one(open, false, resumption).await,
                None => Ok(None),
            }
        })
    }

    /// The plan of an interrupted operation, and the deletes that its rollback has yet to make. `None` if the operation
    /// cannot be read, or is canceled by force.
    ///
    /// # Errors
    /// The store fails.
    #[expect(clippy::type_complexity, reason = "a pair in a boxed future")]
    pub fn pending_undos<'a>(
        &'a self,
        id: &'a OperationId,
    ) -> BoxFuture<'a, Result<Option<(Arc<Plan>, Vec<PendingUndo>)>, StoreError>> {
        Box::pin(async move {
            let cancel = self.shared.store.reader().cancel_request(id).await?;
            if cancel == Some(true) {
                return Ok(None);
            }
            let operation = match replay(&self.shared, id).await {
                Ok(replayed) => replayed.operation,
                Err(LoadError::Store(error)) => return Err(error),
                Err(LoadError::Unreadable { .. }) => return Ok(None),
            };
            Ok(Some((Arc::clone(operation.plan()), operation.pending_undos(cancel.is_some()))))
        })
    }

    /// Whether this process may take an operation over. `is_dead` says that its holder is known to be dead.
    fn is_interrupted(&self, open: &OpenOperation, is_dead: bool) -> bool {
        if self.shared.has_permit(&open.id) || self.shared.is_stopping() {
            return false;
        }
        let Some(holder) = &open.holder else { return true };
        is_dead || holder.owner == self.shared.options.owner || self.is_gone(holder)
    }

    /// Takes over an operation's lease and resumes it. `None` if another process holds it, or it cannot be read.
    async fn recover_one(
        &self,
        open: &OpenOperation,
        is_dead: bool,
        resumption: Resumption,
    ) -> Result<Option<OperationHandle>, StoreError> {
        let shared = &self.shared;
        let options = &self.shared.options;
        let id = &open.id;
        let owner = open.holder.as_ref().map(|holder| &holder.owner);
        // A holder that is known to be dead, or is this process before a restart, loses its lease without a wait.
        let dead = owner.filter(|owner| {
            is_dead || **owner == options.owner || self.is_neighbour_running(owner) == Some(false)
        });
        let asked_at = shared.clock.now();
        let taken = match shared.store.take_over(id, &options.owner, dead, options.lease_millis).await {
            Err(error @ (StoreError::Unreadable { .. } | StoreError::Newer { .. })) => {
                shared.report_unreadable(id, &error);
                return Ok(None);
            }
            taken => taken?,
        };
        let TakenOver::Taken(guard) = taken else { return Ok(None) };
        let previous_owner = match dead {
            Some(dead) if *dead == options.owner => PreviousOwner::ThisProcess,
            Some(_) => PreviousOwner::Dead,
            None => PreviousOwner::Expired,
        };
        match load(shared, id, guard, asked_at, previous_owner, &resumption).await {
            Ok(driver) => {
                tracing::info!(operation = %id, "recovered");
                Ok(Some(spawn(shared, RunPermit::force(shared, id.clone()), driver, resumption)))
            }
            Err(LoadError::Store(error)) => Err(error),
            Err(error) => {
                shared.report_unreadable(id, &error);
                Ok(None)
            }
        }
    }

    /// Whether this process is a server, whose operations the next server resumes.
    pub fn is_server(&self) -> bool {
        self.shared.options.is_server
    }

    /// The operations that could not be recovered, with the reasons. They stay in the store unchanged.
    pub fn unreadable(&self) -> BTreeMap<OperationId, String> {
        self.shared.unreadable()
    }

    /// The operations that run in this process, by id.
    pub fn running(&self) -> Vec<OperationHandle> {
        self.shared.running()
    }

    /// The handle of an operation, if it runs in this process.
    pub fn handle(&self, id: &OperationId) -> Option<OperationHandle> {
        self.shared.handle(id)
    }

    /// Whether the holder of a lease still runs its operation. If not, the operation waits to be recovered.
    pub fn is_alive(&self, holder: &LeaseHolder) -> bool {
        let is_leased = self.shared.options.shares_store && holder.expires_at > self.shared.clock.now();
        self.shared.has_permit(&holder.operation)
            || self.is_neighbour_running(&holder.owner).unwrap_or(is_leased)
    }

    /// Whether another process held a lease and is known to be gone: it shared this data directory and has exited, or else
    /// its lease has expired. A process of this data directory that is only suspended keeps its operation.
    pub fn is_gone(&self, holder: &LeaseHolder) -> bool {
        let is_leased = holder.expires_at > self.shared.clock.now();
        holder.owner != self.shared.options.owner
            && !self.is_neighbour_running(&holder.owner).unwrap_or(is_leased)
    }

    /// Whether a lease is held from another data directory, so that only its expiry can show that the holder has died.
    pub fn is_held_elsewhere(&self, holder: &LeaseHolder) -> bool {
        holder.owner != self.shared.options.owner
            && self.is_neighbour_running(&holder.owner).is_none()
            && !self.is_gone(holder)
    }

    /// Whether the owner of a lease is still running, if it is a process of this data directory; otherwise `None`.
    fn is_neighbour_running(&self, owner: &OwnerId) -> Option<bool> {
        self.shared.options.neighbours.as_ref()?.is_running(owner)
    }

    /// Checks decisions about unknown outcomes as [`begin`](Self::begin) does. Nothing is changed or stored.
    ///
    /// # Errors
    /// [`BeginError::MayLand`], [`BeginError::NotAdoptable`].
    pub fn check_decisions<'a>(
        &'a self,
        plan: &'a Plan,
        rows: &'a [Row],
        actor: &'a ActorId,
        decided: BTreeMap<StepId, Option<NativeId>>,
    ) -> BoxFuture<'a, Result<(), BeginError>> {
        Box::pin(async move {
            let observer = self.observer(&plan.project, actor);
            decisions::read(&observer, plan, rows, &observer.context(0), decided).await.map(drop)
        })
    }

    /// Asks an operation of this process to stop. One of any process also obeys [`Store::request_cancel`].
    pub async fn cancel(&self, id: &OperationId, force: bool) -> CancelOutcome {
        match self.handle(id) {
            Some(handle) if handle.send(Input::Cancel { force }).await => CancelOutcome::Requested,
            _ => CancelOutcome::NotRunning,
        }
    }

    /// Reads the rows' objects, in parallel and within the rate and time limits. Rows without an object and types
    /// that cannot be read are skipped. A missing plugin or a failed read gives [`Observation::Failed`].
    pub fn observe(&self, request: ObserveRequest) -> BoxFuture<'_, BTreeMap<RowId, Observation>> {
        let observer = self.observer(&request.project, &request.actor);
        Box::pin(async move { observer.observe_current(request).await })
    }

    /// Like [`observe`](Self::observe), but also collects the reads' private bytes in `fresh`, for a plan.
    pub fn observe_into<'a>(
        &'a self,
        request: ObserveRequest,
        fresh: &'a Arc<crate::FreshPrivate>,
    ) -> BoxFuture<'a, BTreeMap<RowId, Observation>> {
        let observer = self.observer(&request.project, &request.actor);
        let observer = Observer { fresh: Some(Arc::clone(fresh)), ..observer };
        Box::pin(async move { observer.observe_current(request).await })
    }

    /// Asks providers the planner's questions, in parallel and within the rate and time limits. Nothing is changed
    /// or stored.
    pub fn ask<'a>(
        &'a self,
        request: crate::AskRequest<'a>,
    ) -> BoxFuture<'a, Vec<(formwork_planner::QuestionKey, formwork_planner::Opinion)>> {
        Box::pin(async move { self.observer(request.project, request.actor).ask(request).await })
    }

    /// Reads the rows' objects at `endpoint` instead of at their own targets. The reads' private bytes are
    /// collected in `fresh`.
    pub fn observe_at<'a>(
        &'a self,
        request: ObserveRequest,
        endpoint: &'a Endpoint,
        fresh: Option<Arc<crate::FreshPrivate>>,
    ) -> BoxFuture<'a, BTreeMap<RowId, Observation>> {
        let observer = self.observer(&request.project, &request.actor);
        Box::pin(read_at(Observer { fresh, ..observer }, request, endpoint))
    }

    /// [`observe_at`](Self::observe_at), to find out whether the objects are at `endpoint` too. One that its plugin knows
    /// to be elsewhere is gone.
    pub fn locate_at<'a>(
        &'a self,
        request: ObserveRequest,
        endpoint: &'a Endpoint,
        fresh: Option<Arc<crate::FreshPrivate>>,
    ) -> BoxFuture<'a, BTreeMap<RowId, Observation>> {
        let observer = self.observer(&request.project, &request.actor);
        Box::pin(read_at(Observer { fresh, is_locating: true, ..observer }, request, endpoint))
    }

    /// The value of a reference to a row's secret, from the ledger or else from its provider.
    ///
    /// # Errors
    /// The secret is unavailable.
    pub fn secret<'a>(
        &'a self,
        project: &'a ProjectId,
        actor: &'a ActorId,
        row: &'a RowId,
        reference: &'a formwork_core_model::Ref,
    ) -> BoxFuture<'a, Result<formwork_core_model::Secret<formwork_core_model::Json>, Failure>> {
        Box::pin(async move { self.observer(project, actor).secret_of(row, reference).await })
    }

    /// Those of the `wanted` secrets that a row stores, or that a read of its object returns.
    pub fn sent_secrets<'a>(
        &'a self,
        project: &'a ProjectId,
        actor: &'a ActorId,
        row: &'a Row,
        wanted: Vec<formwork_core_model::Digest>,
    ) -> BoxFuture<
        'a,
        Vec<(formwork_core_model::Digest, formwork_core_model::Secret<formwork_core_model::Json>)>,
    > {
        Box::pin(async move { self.observer(project, actor).sent_secrets(row, wanted).await })
    }

    /// Decrypts a row's secrets and private bytes. No plugin is called.
    ///
    /// # Errors
    /// They cannot be read or decrypted.
    pub fn open_row<'a>(&'a self, row: &'a Row) -> BoxFuture<'a, Result<crate::OpenedRow, Failure>> {
        Box::pin(crate::opened_row::open(&self.shared, row))
    }

    /// The scope of a target; empty if its plugin reports none or is not installed.
    ///
    /// # Errors
    /// The target cannot be reached, or a secret in its configuration is not available.
    pub fn scope<'a>(
        &'a self,
        project: &'a ProjectId,
        actor: &'a ActorId,
        target: &'a Endpoint,
    ) -> BoxFuture<'a, Result<Scope, Failure>> {
        Box::pin(async move {
            let scope = self.observer(project, actor).scope(target, Share::Whole).await;
            let scope = scope.transpose()?.filter(|scope| TargetAddress::in_scope(scope.as_str()).is_none());
            Ok(scope.unwrap_or_default())
        })
    }

    /// Compares the current scope of a target with the recorded one. A target whose plugin is missing counts as
    /// unchanged, since nothing can be called there. With a `borrower`, a type that may use another plugin's target,
    /// that type's plugin is asked.
    pub fn standing<'a>(
        &'a self,
        project: &'a ProjectId,
        actor: &'a ActorId,
        target: &'a Endpoint,
        record: &'a ScopeRecord,
        borrower: Option<&'a formwork_core_model::TypeName>,
    ) -> BoxFuture<'a, Standing> {
        Box::pin(async move {
            let observer = self.observer(project, actor);
            let scope = match borrower.and_then(|type_name| observer.shared.registry.plugin(type_name)) {
                Some(plugin) => Some(observer.scope_from(&*plugin, target, Share::Whole).await),
                None => observer.scope(target, Share::Whole).await,
            };
            let asked = scope.zip(target.row.current.as_ref());
            asked.map_or(Standing::Same, |(now, object)| record.compare(now, &object.sent))
        })
    }

    /// The targets of a request's rows that have a recorded scope and are not known to lead there now.
    pub fn misplaced<'a>(
        &'a self,
        request: &'a ObserveRequest,
    ) -> BoxFuture<'a, BTreeMap<TargetName, Misplaced>> {
        Box::pin(async move { self.observer(&request.project, &request.actor).misplaced(request).await })
    }

    /// Asks a plugin which objects go with the deleted ones among `objects`.
    ///
    /// # Errors
    /// The plugin could not find out, or a secret in the target's configuration is not available.
    pub fn contents<'a>(
        &'a self,
        project: &'a ProjectId,
        actor: &'a ActorId,
        plugin: &'a dyn formwork_plugin::ResourcePlugin,
        target: &'a Endpoint,
        objects: Vec<formwork_plugin::ManagedObject>,
    ) -> BoxFuture<'a, Result<Vec<formwork_plugin::Contents>, Failure>> {
        Box::pin(async move { contents(&self.observer(project, actor), plugin, target, objects).await })
    }

    /// Asks the plugin of some groups for the identities of the objects that these resources have.
    ///
    /// # Errors
    /// The plugin could not find out.
    pub fn identities<'a>(
        &'a self,
        project: &'a ProjectId,
        actor: &'a ActorId,
        plugin: &'a dyn formwork_plugin::ResourcePlugin,
        resources: Vec<formwork_plugin::ResourceProperties>,
    ) -> BoxFuture<'a, Result<Vec<formwork_plugin::ObjectIdentity>, Failure>> {
        Box::pin(async move { identities(&self.observer(project, actor), plugin, resources).await })
    }

    /// Prepares the searches for other rows that have the objects which a plan deletes.
    pub fn owner_search(&self, plan: Arc<Plan>, actor: ActorId, reach: Reach) -> OwnerSearch {
        OwnerSearch::new(&self.shared, plan, actor, Asker::Plan(reach))
    }

    /// Asks plugins about the steps that change their objects. Returns the reviews that have a warning or a rejection.
    pub fn review<'a>(
        &'a self,
        request: crate::ReviewPlan<'a>,
    ) -> BoxFuture<'a, BTreeMap<StepId, formwork_plugin::Review>> {
        Box::pin(async move { self.observer(&request.plan.project, request.actor).review(request).await })
    }

    /// Confirms that objects are unchanged by listing them, if their plugins list properties. The result has only
    /// the unchanged rows; use [`observe`](Self::observe) for the others. A [misplaced](Self::misplaced) target confirms
    /// nothing.
    pub fn confirm<'a>(&'a self, request: &'a ObserveRequest) -> BoxFuture<'a, BTreeMap<RowId, Observation>> {
        Box::pin(async move {
            let observer = self.observer(&request.project, &request.actor);
            let is_in_place = observer.misplaced(request).await.is_empty();
            if is_in_place { observer.confirm(request).await } else { BTreeMap::new() }
        })
    }

    /// Asks the plugins of the rows' types to import an object for each. Nothing is changed or stored.
    pub fn import(
        &self,
        request: ObserveRequest,
        questions: BTreeMap<RowId, crate::ImportQuestion>,
    ) -> BoxFuture<'_, crate::ImportAnswers> {
        let observer = self.observer(&request.project, &request.actor);
        Box::pin(async move { observer.import(request, questions).await })
    }

    /// Asks the plugin of a group for an edit of its state. Nothing is changed or stored.
    ///
    /// # Errors
    /// The plugin rejects the edit, or the stored state or the target's configuration is not available.
    pub fn edit_group<'a>(
        &'a self,
        request: ObserveRequest,
        question: crate::EditQuestion<'a>,
    ) -> BoxFuture<'a, Result<crate::EditAnswer, Failure>> {
        Box::pin(async move {
            self.observer(&request.project, &request.actor).edit_group(request, question).await
        })
    }

    /// Finds the unmanaged objects at a target. Nothing is changed or stored.
    pub fn discover(&self, request: DiscoverRequest) -> BoxFuture<'_, Discoveries> {
        Box::pin(async move { self.observer(&request.project, &request.actor).discover(request).await })
    }

    /// Stops starting calls, waits up to `grace` for those in flight, and leaves unfinished operations to the next
    /// recovery.
    pub async fn shutdown(&self, grace: Duration) {
        self.shared.stop();
        let running = self.running();
        let all = async {
            for handle in &running {
                handle.finished().await;
            }
        };
        if tokio::time::timeout(grace, all).await.is_err() {
            tracing::warn!("the grace period is over; unfinished operations are left to recovery");
        }
        self.shared.abort_all();
    }

    /// The versions of providers that stacks and the current request use.
    pub fn versions(&self) -> Versions<'_> {
        self.shared.versions()
    }

    fn observer(&self, project: &ProjectId, actor: &ActorId) -> Observer {
        Observer::new(&self.shared, project.clone(), actor.clone())
    }
}

/// Reads the rows' objects as if they were all on `endpoint`.
async fn read_at(
    observer: Observer,
    mut request: ObserveRequest,
    endpoint: &Endpoint,
) -> BTreeMap<RowId, Observation> {
    let target = TargetRev { name: endpoint.row.label.as_str().into(), revision: 0 };
    for object in request.rows.iter_mut().filter_map(|row| row.current.as_mut()) {
        object.target = target.clone();
    }
    request.targets = vec![endpoint.row.clone()];
    observer.observe(request, &endpoint.secrets).await
}

/// Stores a new operation in one transaction, and starts its driver.
async fn begin(
    shared: Arc<Shared>,
    run_permit: RunPermit,
    request: BeginRequest,
) -> Result<OperationHandle, BeginError> {
    let BeginRequest { id, actor, plan, secrets, mut attachments, rows, minted, .. } = request;
    let observer = Observer::new(&shared, request.project.clone(), actor.clone());
    let context = CallContext { trace: request.trace.clone(), ..observer.context(0) };
    // Check the user's `--adopt` and `--discard` decisions, and read the objects to adopt.
    let decisions = decisions::read(&observer, &plan, &rows, &context, request.decisions).await?;
    // Reading the objects to adopt may have taken a while.
    let now = shared.clock.now();
    let claims = decisions::claims(&plan, &rows, &minted, &decisions, &request.elsewhere);
    let decided = decisions::events(&plan, &rows, &decisions, &id, &actor, now);
    let claiming = minted.clone();
    let stored_slots = StoredSlots::from_rows(&rows);
    let locks = Locks::from_plan(&plan, &rows);
    let spec = OperationSpec {
        id: id.clone(),
        plan: Arc::clone(&plan),
        rows,
        actor: actor.clone(),
        seed: u64::from_le_bytes(random_bytes()),
        minted,
        key: shared.key.clone(),
        limits: shared.options.limits.clone(),
    };
    let (mut operation, opening) = Operation::open(spec, now);
    // Reuse the hash in the opening entry rather than hashing the plan again.
    let plan_hash = match &opening.started.entry {
        Entry::Started { plan, .. } => *plan,
        _ => plan.hash(),
    };
    let mut events = opening.events;
    if let Some(first) = events.first_mut() {
        first.note = request.note;
    }
    events.extend(decided);
    for (step, adopt) in decisions {
        operation.decide(step, adopt);
    }
    let record = OperationRecord {
        id: id.clone(),
        project: request.project,
        stacks: plan.stacks.iter().map(|stack| stack.id.clone()).collect(),
        names: plan.stacks.iter().map(|stack| Arc::clone(&stack.key.name)).collect(),
        kind: request.kind,
        status: OperationStatus::Running,
        actor,
        plan_hash,
        started_at: now,
        updated_at: now,
        finished_at: None,
        failure: None,
        is_incomplete: request.is_incomplete,
    };
    attachments.parallelism = Requester::current().parallelism();
    let mut slots = seal_all(&shared.key, &id, &attachments.stored_with(&secrets));
    if request.concealed_plan.is_some() {
        slots.push(seal_plan(&shared.key, &id, &plan));
    }
    let begin = Begin {
        operation: record,
        locks,
        owner: shared.options.owner.clone(),
        ttl_millis: shared.options.lease_millis,
        plan: request.concealed_plan.unwrap_or_else(|| Arc::clone(&plan)),
        slots,
        new_rows: opening.new_rows,
        started: opening.started,
        events,
        objects: request.objects,
        requires: request.requires,
        audit: request.audit,
        claims,
        history: request.history,
    };
    let asked_at = shared.clock.now();
    // This transaction makes the operation durable and takes its locks. No step starts before it.
    let guard = lease_or_error(shared.store.begin(begin).await, &plan, &claiming)?;
    let parts = DriverParts {
        observer,
        trace: request.trace,
        operation,
        slots: secrets,
        attachments,
        stored_slots,
        lease: Lease::keep(&shared, guard, asked_at),
        start_mode: StartMode::Start,
        requester: Requester::current(),
    };
    Ok(spawn(&shared, run_permit, Driver::new(&shared, parts), Resumption::Whole))
}

/// The guard of an operation that the store has begun, or the reason that it has not.
fn lease_or_error(
    begun: Result<Begun, StoreError>,
    plan: &Plan,
    minted: &[RowId],
) -> Result<LeaseGuard, BeginError> {
    match begun {
        Ok(Begun::Running(guard)) => Ok(guard),
        Ok(Begun::Held(holder)) => Err(BeginError::Held(holder)),
        Ok(Begun::Moved(step)) => Err(BeginError::Moved(step)),
        Err(StoreError::Owned { row, native_id }) => Err(decisions::not_claimed(plan, minted, &row)
            .unwrap_or(BeginError::Store(StoreError::Owned { row, native_id }))),
        Err(error) => Err(error.into()),
    }
}

/// Runs an operation in its own task, which releases the permit when it ends.
fn spawn(
    shared: &Arc<Shared>,
    run_permit: RunPermit,
    driver: Driver,
    resumption: Resumption,
) -> OperationHandle {
    let id = run_permit.id().clone();
    let (handle, channels) = OperationHandle::new(id.clone(), Arc::clone(driver.plan()));
    let span = tracing::info_span!("operation", operation = %id);
    let supervision =
        VersionChoice::default().scope(supervise(Arc::clone(shared), id, driver, channels, resumption));
    // Cancels that other processes have stored are passed on for as long as the operation runs.
    let requests = crate::run::cancel::relay(shared.store.reader(), handle.clone());
    shared.register_task(handle.clone(), || {
        let task = async move {
            tokio::select! {
                () = supervision => {}
                never = requests => match never {},
            }
            drop(run_permit);
        };
        tokio::spawn(task.instrument(span)).abort_handle()
    });
    handle
}
