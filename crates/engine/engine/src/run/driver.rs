//! The loop that executes one operation. Each turn commits its records before it starts its actions.
//!
//! The [`Operation`] is a state machine without I/O. The driver feeds it inputs, commits the resulting batch of
//! records, and starts the batch's actions.

use crate::calls::Calls;
use crate::calls::lookup::OwnedIds;
use crate::calls::place::PlaceChecks;
use crate::calls::receipts::{OpenCall, Receipts, StopMode};
use crate::concurrency::Requester;
use crate::log;
use crate::owners::{Asker, OwnerSearch, SideEffects, SurvivingObjects};
use crate::private::{PendingPrivate, PrivateSlots};
use crate::reads::observe::Observer;
use crate::run::handle::TaskChannels;
use crate::run::hooks::Ending;
use crate::run::lease::{Lease, LeaseEnd};
use crate::run::type_limits::FetchedLimits;
use crate::run::work::Work;
use crate::secrets::provider_held::{SecretSources, outputs, outputs_in};
use crate::secrets::redact::{KnownSecrets, earlier_secrets};
use crate::shared::Shared;
use crate::slots::StoredSlots;
use crate::targets::{ConfigCache, TargetLocation, target_row};
use formwork_core_model::{
    Failure, OperationId, OperationStatus, Plan, PlanAttachments, Row, RowId, RowRef, SecretSlots, StackId,
    StepId, TargetName, TargetRev, Timestamp, TypeName,
};
use formwork_engine_core::{Act, Batch, Input, Operation, Records, SecretOutput};
use formwork_store_core::{Finish, ObjectWrite, StoreError, Unit};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{DirBuilder, File};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use std::{fs, io};
use tokio::time::Instant;
use tracing::Instrument as _;

/// How long an operation must be idle before its list of waiting steps is published.
const PUBLISH_DELAY: Duration = Duration::from_millis(20);
/// The maximum age of the published list while the operation is busy.
const MAX_PUBLISHED_AGE: Duration = Duration::from_millis(250);

/// Executes one operation.
pub(crate) struct Driver {
    shared: Arc<Shared>,
    plan: Arc<Plan>,
    operation: Operation,
    calls: Arc<Calls>,
    lease: Lease,
    stored_slots: StoredSlots,
    private_slots: PrivateSlots,
    receipts: Receipts,
    owners: Arc<OwnerSearch>,
    surviving_objects: Arc<SurvivingObjects>,
    side_effects: SideEffects,
    work: Work,
    start_mode: StartMode,
    /// A cache of the rows of the targets used so far.
    targets: BTreeMap<(StackId, TargetName), RowId>,
    published_at: Option<Instant>,
    /// The limit of concurrent steps that was last logged.
    logged_slots: Option<usize>,
}

/// The inputs for building a [`Driver`].
pub(crate) struct DriverParts {
    /// Has the project and the caller.
    pub(crate) observer: Observer,
    pub(crate) trace: Option<String>,
    pub(crate) operation: Operation,
    pub(crate) slots: SecretSlots,
    pub(crate) attachments: PlanAttachments,
    pub(crate) stored_slots: StoredSlots,
    pub(crate) lease: Lease,
    pub(crate) start_mode: StartMode,
    pub(crate) requester: Requester,
}

/// Whether a driver starts a new operation or resumes one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StartMode {
    /// The operation is new.
    Start,
    /// It was recovered from its journal.
    Resume {
        /// The process that ran it before.
        previous_owner: PreviousOwner,
    },
}

/// The process that ran an operation before it was recovered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PreviousOwner {
    /// This process, whose earlier calls may still be running.
    ThisProcess,
    /// A process that is known to be dead.
    Dead,
    /// A process whose lease expired. It may only be stalled.
    Expired,
}

/// Why a driver stopped.
#[derive(Debug)]
pub(crate) enum Stop {
    /// The operation has finished.
    Done { status: OperationStatus, failure: Option<Failure> },
    /// The lease was lost.
    LeaseLost,
    /// The store failed, so the state in memory may differ from the durable state.
    Fault(StoreError),
    /// The process is shutting down.
    Shutdown,
}

impl From<StoreError> for Stop {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::LeaseLost { .. } => Self::LeaseLost,
            other => Self::Fault(other),
        }
    }
}

impl From<LeaseEnd> for Stop {
    fn from(_: LeaseEnd) -> Self {
        Self::LeaseLost
    }
}

impl Driver {
    /// Builds a driver without starting it.
    pub(crate) fn new(shared: &Arc<Shared>, parts: DriverParts) -> Self {
        let DriverParts { observer, mut operation, slots, attachments, start_mode, .. } = parts;
        let plan = Arc::clone(operation.plan());
        operation.set_hints(Arc::clone(shared.registry.hints()));
        for (step, object) in &attachments.edited {
            operation.set_edited(*step, object.clone());
        }
        let calls = Arc::new(Calls {
            copies: crate::calls::copies::CopyDirectory::new(&shared.options.copies, operation.id()),
            operation: operation.id().clone(),
            shared: Arc::clone(shared),
            observer,
            trace: parts.trace,
            plan: Arc::clone(&plan),
            secrets: KnownSecrets::new(&slots, earlier_secrets(operation.rows(), &shared.key))
                .with_public(Arc::clone(&plan)),
            private: PendingPrivate::from_attachments(&plan, &attachments, |step| {
                operation.row_for(&step.row)
            }),
            targets: ConfigCache::default(),
            places: PlaceChecks::default(),
            limits: FetchedLimits::default(),
            slots,
            attachments,
            closed: AtomicBool::new(false),
        });
        let work = Work::new(Arc::clone(&calls), parts.requester);
        let asker = Asker::run(calls.operation.clone());
        let actor = calls.observer.actor.clone();
        let owners = Arc::new(OwnerSearch::new(shared, Arc::clone(&plan), actor, asker));
        let resumed = (start_mode != StartMode::Start).then_some(&operation);
        Self {
            shared: Arc::clone(shared),
            private_slots: PrivateSlots::from_rows(operation.rows(), &shared.registry),
            receipts: Receipts::from_rows(operation.rows(), Arc::clone(&shared.registry)),
            surviving_objects: Arc::new(SurvivingObjects::new(Arc::clone(&owners), resumed)),
            side_effects: SideEffects::new(Arc::clone(&owners), Arc::clone(&calls), &operation),
            owners,
            plan,
            operation,
            calls,
            lease: parts.lease,
            stored_slots: parts.stored_slots,
            work,
            start_mode,
            targets: BTreeMap::new(),
            published_at: None,
            logged_slots: None,
        }
    }

    /// Executes the operation until it finishes or cannot continue in this process.
    pub(crate) async fn run(&mut self, channels: &mut TaskChannels) -> Stop {
        match self.run_turns(channels).await {
            Ok(never) => match never {},
            Err(stop) => stop,
        }
    }

    /// Starts or resumes the operation, and then alternates between committing a batch and gathering inputs. It ends
    /// only with a [`Stop`], even if the operation succeeds.
    async fn run_turns(&mut self, channels: &mut TaskChannels) -> Result<std::convert::Infallible, Stop> {
        // The transaction that began the operation has recorded its versions, and its locks keep them.
        let stacks = self.plan.stacks.iter().map(|stack| stack.id.clone()).collect();
        self.shared.versions().follow(&stacks).await?;
        self.fetch_limits_of_open_calls().await;
        self.pass_on_token_scopes();
        let now = self.shared.clock.now();
        let mut batch = match self.start_mode {
            StartMode::Start => self.operation.start(now),
            StartMode::Resume { previous_owner } => {
                // A cancel that was requested while nobody ran the operation must come before its next call.
                let request = self.shared.store.reader().cancel_request(&self.calls.operation).await?;
                channels.unsettled.extend(request.map(|force| Input::Cancel { force }));
                match previous_owner {
                    PreviousOwner::ThisProcess => {}
                    PreviousOwner::Dead => self.operation.note_caller_died(),
                    PreviousOwner::Expired => self.operation.note_caller_may_live(),
                }
                for (row, failure) in &channels.refused {
                    self.operation.refuse(row.clone(), failure.clone());
                }
                self.operation.resume(now)
            }
        };
        // Repeat the requests that a failed commit may have lost.
        self.handle(&mut batch, channels.unsettled.clone());
        loop {
            self.turn(batch).await?;
            channels.unsettled.clear();
            let inputs = self.gather(channels).await?;
            self.pass_on_limits();
            batch = Batch::default();
            self.handle(&mut batch, inputs);
        }
    }

    /// Fetches the limits of the types with open calls from an earlier process or operation, so that those calls
    /// resume under them.
    async fn fetch_limits_of_open_calls(&mut self) {
        let intents = self.operation.rows().filter_map(|row| row.intent.as_ref());
        let types: BTreeSet<TypeName> = intents.map(|intent| intent.type_name.clone()).collect();
        let calls = &self.calls;
        let fetches = types.iter().map(|type_name| async move {
            if let Some(plugin) = calls.shared.registry.plugin(type_name) {
                calls.limits.fetch(&*plugin, type_name).await;
            }
        });
        futures_util::future::join_all(fetches).await;
        self.pass_on_limits();
    }

    /// Tells the operation the scope of each plugin's tokens, for the types that keep receipts.
    fn pass_on_token_scopes(&mut self) {
        for (type_name, _) in self.plan.types.iter().filter(|(_, pinned)| pinned.abilities.receipts) {
            if let Some(scope) =
                self.shared.registry.plugin(type_name).and_then(|plugin| plugin.token_scope())
            {
                self.operation.set_token_scope(type_name.clone(), scope);
            }
        }
    }

    /// Tells the operation the type limits that have been fetched so far.
    fn pass_on_limits(&mut self) {
        for (type_name, limits) in self.calls.limits.all() {
            self.operation.set_type_limits(type_name, limits);
        }
    }

    /// Feeds inputs to the operation, along with the permits that can be granted immediately. One commit then
    /// covers both the end of a step and the intents of the steps that waited for it.
    fn handle(&mut self, batch: &mut Batch, inputs: Vec<Input>) {
        let now = self.shared.clock.now();
        let open = !self.shared.is_stopping();
        let options = &self.shared.options;
        let usual_permits = options.limits.concurrency;
        let max_permits = options.max_permits.max(usual_permits);
        let mut inputs = inputs;
        loop {
            // A target's limit is known only once a step has asked for a permit there.
            let slots = (usual_permits + self.work.extra_permits()).min(max_permits);
            if self.logged_slots.replace(slots) != Some(slots) {
                tracing::debug!(target: "formwork::limit", limit = slots, "set the limit of concurrent steps");
            }
            self.operation.set_permits(slots);
            for input in inputs {
                batch.merge(self.operation.handle(now, input));
            }
            // No new call starts during shutdown; recovery starts it later.
            let requests = batch.take_permit_requests();
            if !open {
                return;
            }
            for request in requests {
                self.work.request_permit(request);
            }
            inputs = self.work.take_permits();
            if inputs.is_empty() {
                return;
            }
        }
    }

    /// Reports to the monitor that this process is executing the operation.
    pub(crate) fn notify_monitor(&self) {
        if let Some(monitor) = &self.shared.options.monitor {
            monitor.began(&self.calls.operation, &self.plan, self.calls.trace.as_deref());
        }
    }

    /// Marks the operation as running, if it uses a plugin that may run providers.
    pub(super) fn mark_as_running(&self) -> Option<RunningMark> {
        let directory = self.shared.options.running_marks.as_ref()?;
        if !self.plan.types.values().any(|pinned| pinned.abilities.receipts) {
            return None;
        }
        RunningMark::create(directory, &self.calls.operation)
            .inspect_err(|error| tracing::warn!(%error, "cannot mark the operation, so its providers may log in again"))
            .ok()
    }

    pub(crate) fn plan(&self) -> &Arc<Plan> {
        &self.plan
    }

    /// The sequence number of the journal's next entry.
    pub(crate) fn sequence(&self) -> u64 {
        self.operation.next_sequence()
    }

    /// **Commit before acting**: one commit makes all records of a turn durable, and only then do the turn's
    /// actions start. If the commit fails, nothing is started and the operation is dropped.
    async fn turn(&mut self, batch: Batch) -> Result<(), Stop> {
        let objects = self.final_writes(&batch).await?;
        let Shared { key, registry, options, .. } = &*self.shared;
        // The rows' encrypted secrets and private bytes change in the same commit as the rows.
        let mut row_slots = self.stored_slots.follow(&batch.rows, &self.calls.slots, key);
        row_slots.extend(self.private_slots.follow(&batch.rows, &self.calls.private, registry, key));
        // Tell the searches for shared and damaged objects, and the tracker of receipts, what this turn changes.
        self.owners.follow(&batch.rows);
        self.surviving_objects.follow(&batch.entries);
        let given_up = self.receipts.follow(&batch.entries, &batch.rows);
        let store = &self.shared.store;
        let guard = self.lease.guard();
        let at = self.shared.clock.now();
        let commit = |records: Records| {
            let Records { entries, rows, events, finish } = records;
            let finish = finish.map(|(status, failure)| Finish { status, failure, at });
            let unit = Unit { entries, rows, events, row_slots, objects, finish };
            async move {
                if options.shares_store {
                    crate::run::outage::commit(&**store, guard, options.lease_millis, unit).await
                } else {
                    store.commit(guard, unit).await
                }
            }
        };
        log::events(&self.plan, &batch.events);
        let monitored = self.shared.options.monitor.as_ref().map(|monitor| (monitor, batch.events.clone()));
        let began = Instant::now();
        let acts = batch.after_commit(commit).await?;
        log::waited("a commit of the state", None, began.elapsed());
        if let Some((monitor, events)) = monitored {
            monitor.committed(&events);
        }
        self.receipts.committed();
        for call in given_up {
            self.stop_call(call, StopMode::Abandoned);
        }
        // A request can be lost, so each turn repeats it. The plugin interrupts a run only once.
        if self.operation.is_canceled() {
            for call in self.receipts.interruptible() {
                self.stop_call(call, StopMode::Graceful);
            }
        }
        self.start(acts).await
    }

    /// Asks a plugin, in the background, to stop an unfinished call.
    fn stop_call(&mut self, call: OpenCall, mode: StopMode) {
        let calls = Arc::clone(&self.calls);
        let location = self.locate_for_step(call.step, &call.target);
        let choice = self.work.versions_of(Some(call.step));
        let span = log::step_span(&self.plan, call.step);
        let stop = async move { calls.stop_call(call, &location, mode).await };
        self.receipts.spawn(choice.scope(stop.instrument(span)));
    }

    /// The writes that the hooks add to the operation's last commit; empty for any other commit.
    async fn final_writes(&self, batch: &Batch) -> Result<Vec<ObjectWrite>, StoreError> {
        let Some((status, failure)) = batch.finish() else { return Ok(Vec::new()) };
        let rows = |row: &RowRef| self.operation.row_for(row);
        let ending = Ending {
            operation: &self.calls.operation,
            plan: &self.plan,
            rows: &rows,
            status,
            failure,
            events: &batch.events,
            stacks: self.operation.stack_outcomes(),
            done: self.plan.steps.iter().map(|step| self.operation.is_done(step)).collect(),
            was_resumed: self.start_mode != StartMode::Start,
            at: self.shared.clock.now(),
        };
        self.shared.hooks.finishing(&ending).await
    }

    /// Starts the actions of a committed turn.
    ///
    /// The lease is first extended past the calls' deadlines, unless the store is shared. With a shared store, the
    /// next owner instead waits for each call's deadline and continues the other steps meanwhile.
    async fn start(&mut self, acts: Vec<Act>) -> Result<(), Stop> {
        self.work.release_turns(&self.operation);
        if let Some(latest) = acts.iter().filter_map(not_after).max()
            && !self.shared.options.shares_store
        {
            self.lease.outlive(latest).await?;
        }
        let open = !self.shared.is_stopping();
        for act in acts {
            match act {
                Act::Finish { status, failure } => {
                    self.receipts.finish().await;
                    return Err(Stop::Done { status, failure });
                }
                Act::CancelCall(call) => self.work.cancel(call),
                Act::SetTimer(timer) => self.work.set_timer(&timer),
                // No new query starts during shutdown; recovery starts it later. A call whose intent is durable is
                // still made, because skipping it would look like an unknown outcome.
                Act::Poll(_)
                | Act::Read(_)
                | Act::Ask(_)
                | Act::Find(_)
                | Act::FindOwners(_)
                | Act::CheckSurvivingObjects
                | Act::ReadSideEffects
                    if !open => {}
                Act::Call(call) => {
                    let location = self.locate(Some(&call.stack), &call.target);
                    let sources = self.secret_sources(outputs(&call));
                    let fence = self.lease.guard().fence(&call.stack);
                    let row = self.operation.row(&call.row);
                    // A create may first need a check that it will not overwrite another resource's object.
                    let check = self.owners.before_create(&call, self.start_mode);
                    let reads = self.side_effects.before_write(&self.operation, &call);
                    let check = Box::pin(async move {
                        futures_util::future::join_all(reads).await;
                        check?.await
                    });
                    self.work.call(*call, fence, row, location, sources, check);
                }
                Act::Poll(poll) => {
                    let location = self.locate_for_step(poll.id.step, &poll.target);
                    let row = row_of(&self.operation, &self.plan, poll.id.step);
                    self.work.poll(poll, row, location);
                }
                Act::Read(read) => {
                    let location = self.locate_for_step(read.step, &read.target);
                    let row = row_of(&self.operation, &self.plan, read.step);
                    self.work.read(read, row, location);
                }
                Act::Ask(ask) => {
                    let location = self.locate_for_step(ask.step, &ask.target);
                    let sources = self.secret_sources(outputs_in(&ask.secrets));
                    self.work.ask(ask, location, sources);
                }
                Act::Find(find) => {
                    let location = self.locate_for_step(find.step, &find.target);
                    let by_target = OwnedIds::by_target(self.operation.rows(), &find);
                    let owned = (by_target.into_iter())
                        .map(|(target, ids)| (self.locate_for_step(find.step, &target), ids))
                        .collect();
                    let row = self.operation.row(&find.row);
                    self.work.find(*find, row, location, owned);
                }
                Act::FindOwners(query) => {
                    let row = self.operation.row(&query.row).cloned();
                    let reads = self.surviving_objects.before_delete(&self.operation, &query);
                    self.work.find_owners(query, row, Arc::clone(&self.owners), reads);
                }
                Act::CheckSurvivingObjects => {
                    self.work.check_surviving_objects(self.surviving_objects.check(&self.operation));
                }
                Act::ReadSideEffects => self.work.read_side_effects(self.side_effects.find(&self.operation)),
                // Permit requests were removed from the batch before the commit.
                Act::RequestPermit(_) => {}
            }
        }
        Ok(())
    }

    /// Locates the targets of the objects whose secrets a call needs.
    fn secret_sources<'o>(&mut self, outputs: impl Iterator<Item = &'o SecretOutput>) -> SecretSources {
        let mut sources = SecretSources::default();
        for output in outputs {
            let location = self.locate(Some(&output.stack), &output.target);
            sources.insert((output.stack.clone(), output.target.clone()), location);
        }
        sources
    }

    /// Locates a target in the stack of a step's row.
    fn locate_for_step(&mut self, step: StepId, target: &TargetRev) -> TargetLocation {
        let stack = row_of(&self.operation, &self.plan, step).map(|row| row.stack.clone());
        self.locate(stack.as_ref(), target)
    }

    /// Locates a target. The id of its row is cached.
    fn locate(&mut self, stack: Option<&StackId>, target: &TargetRev) -> TargetLocation {
        if *target == TargetRev::default() {
            return TargetLocation::new(target, None);
        }
        let Some(stack) = stack else {
            return TargetLocation::new(target, None);
        };
        let key = (stack.clone(), target.name.clone());
        if !self.targets.contains_key(&key)
            && let Some(row) = target_row(self.operation.rows(), stack, &target.name)
        {
            self.targets.insert(key.clone(), row.id.clone());
        }
        let row = self.targets.get(&key).and_then(|row| self.operation.row(row));
        TargetLocation::new(target, row)
    }

    /// Waits for at least one input, and returns all inputs that are ready by then.
    async fn gather(&mut self, channels: &mut TaskChannels) -> Result<Vec<Input>, Stop> {
        let mut stopping = self.shared.stopping();
        loop {
            let open = !*stopping.borrow_and_update();
            let mut inputs = self.work.take_ready(open);
            while let Ok(input) = channels.inbox.try_recv() {
                channels.unsettled.push(input.clone());
                inputs.push(input);
            }
            if !inputs.is_empty() {
                channels.is_outdated = true;
                if self.published_at.is_none_or(|at| at.elapsed() > MAX_PUBLISHED_AGE) {
                    self.publish(channels);
                }
                return Ok(inputs);
            }
            if !open && !self.work.is_calling() {
                return Err(Stop::Shutdown);
            }
            tokio::select! {
                () = self.work.changed() => {}
                Some(input) = channels.inbox.recv() => {
                    channels.unsettled.push(input.clone());
                    channels.is_outdated = true;
                    return Ok(vec![input]);
                }
                end = self.lease.ended() => return Err(end.into()),
                Ok(()) = stopping.changed() => {}
                () = tokio::time::sleep(PUBLISH_DELAY), if channels.is_outdated => self.publish(channels),
            }
        }
    }

    /// Publishes the list of waiting steps to the operation's handle.
    fn publish(&mut self, channels: &mut TaskChannels) {
        channels.waiting.send_replace(self.operation.waiting(self.shared.clock.now()));
        channels.is_outdated = false;
        self.published_at = Some(Instant::now());
    }
}

/// The time after which no effect of a call may begin; `None` for other actions.
fn not_after(act: &Act) -> Option<Timestamp> {
    match act {
        Act::Call(call) => Some(call.not_after),
        _ => None,
    }
}

fn row_of<'a>(operation: &'a Operation, plan: &Plan, step: StepId) -> Option<&'a Row> {
    operation.row_for(&plan.step(step)?.row)
}

/// A locked file that is named after an operation. It is removed when dropped; after a kill, by the recovery's mark.
///
/// The mark is a lock on a file. Unlike a last call to each plugin, it also ends when this process is killed.
pub(crate) struct RunningMark {
    path: PathBuf,
    _lock: File,
}

impl RunningMark {
    pub(crate) fn create(directory: &Path, operation: &OperationId) -> io::Result<Self> {
        DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
        let path = directory.join(operation.as_str());
        let file = File::options().read(true).append(true).create(true).open(&path)?;
        // The lock is shared, because a stalled process may still have the operation's earlier mark.
        file.lock_shared()?;
        Ok(Self { path, _lock: file })
    }
}

impl Drop for RunningMark {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}
