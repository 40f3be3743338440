//! An operation's work in progress: tasks for calls, reads and lookups, timers, and the queues in which calls wait
//! for the rate and concurrency limits.
//!
//! Nothing here is durable. After a crash, the recovered operation requests it all again.
//!
//! A call first gets a turn within its target's concurrency limit. It then waits in the lane of its plugin's
//! namespace for the rate limit. A write that has passed both gets a permit; the operation then journals the call's
//! intent, and only then is the call made.

use crate::calls::Calls;
use crate::calls::answer::{CallNotMade, Remarks};
use crate::calls::lookup::{OwnedIds, find};
use crate::calls::rate::Share;
use crate::calls::read_back::ReadBack;
use crate::concurrency::{CallDescriptor, CallOutcome, Gate, Purpose, Requester, Turn};
use crate::log;
use crate::owners::OwnerSearch;
use crate::reads::contents::Transition;
use crate::reads::owning_row::OwningRow;
use crate::reads::{BACKOFF, MAX_RETRIES};
use crate::secrets::provider_held::SecretSources;
use crate::secrets::to_digests::{SecretPlaces, digest_places, places_after_write, secret_places};
use crate::targets::TargetLocation;
use crate::versions::VersionChoice;
use formwork_core_model::group::GroupChanges;
use formwork_core_model::reserved::{APPROVED, OVERWRITES};
use formwork_core_model::{
    Action, ErrorCode, Failure, Fence, IntentKind, Plan, Row, RowId, RowRef, StepId, Stored, Timestamp,
    TypeName,
};
use formwork_engine_core::{
    Answer, AskAnswer, AskCall, Call, CallId, Input, LookupCall, LookupResult, Operation, OwnerQuery,
    PermitRequest, PollCall, ReadAnswer, ReadCall, Timer, TimerKey,
};
use formwork_plugin::ResourcePlugin;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::task::{AbortHandle, Id, JoinError, JoinSet};
use tokio::time::Instant;
use tracing::{Instrument as _, Span};

/// The tasks, timers and queued calls of one operation.
pub(crate) struct Work {
    calls: Arc<Calls>,
    plan: Arc<Plan>,
    /// The step that adopts an object, for each row that has one.
    adoptions: BTreeMap<RowRef, StepId>,
    requester: Requester,
    tasks: JoinSet<TaskOutput>,
    under_way: HashMap<Id, (TaskKind, AbortHandle)>,
    /// The number of tasks in `under_way` that only wait.
    idle: usize,
    /// The turns of the writes that no task has: those that are about to be sent, and those between two polls.
    writes: BTreeMap<WriteKey, Turn>,
    /// The limits of writes that the operation has used.
    write_gates: Vec<Arc<Gate>>,
    lanes: BTreeMap<String, Lane>,
    /// Types whose plugin did not arrive in time.
    given_up: BTreeSet<TypeName>,
    /// How often each step's reads and questions were repeated.
    repeats: BTreeMap<StepId, u32>,
    timers: BTreeSet<(Timestamp, TimerKey)>,
    ready: VecDeque<Input>,
}

/// A step's write, or its undo.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct WriteKey {
    step: StepId,
    is_undo: bool,
}

impl WriteKey {
    fn new(step: StepId, kind: IntentKind) -> Self {
        Self { step, is_undo: kind == IntentKind::Undo }
    }
}

/// The purpose of a spawned task.
#[derive(Clone, Copy)]
enum TaskKind {
    Call(CallId),
    Read(StepId),
    Ask(StepId),
    Find(StepId),
    Owners(StepId, IntentKind),
    SurvivingObjects,
    SideEffects,
    /// Waits for a turn, for the rate limit or for a plugin.
    Wait,
}

/// The output of a spawned task.
enum TaskOutput {
    Input(Input),
    /// The answer to a call. One that is in progress may keep its turn.
    Answered(CallId, (Answer, Remarks), Option<Turn>),
    /// A call to this namespace has got its turn.
    Admitted(String, Box<(QueuedCall, Turn)>),
    /// The lane's reserved call is due.
    LaneDue(String),
    /// A read or a question has failed, perhaps because of too many calls at once.
    Repeat(Box<QueuedCall>),
    /// A call's pause has ended, its plugin was registered, or the wait for that timed out.
    Arrived(Box<QueuedCall>),
}

/// The calls of one namespace that have their turns and wait for the rate limit, in order.
#[derive(Default)]
struct Lane {
    waiting: VecDeque<(QueuedCall, Turn)>,
    reservation: Reservation,
}

/// The state of the rate-limit reservation for a lane's next call.
#[derive(Default, PartialEq, Eq)]
enum Reservation {
    /// No reservation has been made.
    #[default]
    None,
    /// It is reserved and not yet due.
    Reserved,
    /// It is due.
    Due,
}

/// A request that counts against a namespace's rate limit.
enum QueuedCall {
    Permit(PermitRequest),
    Read {
        call: Box<ReadCall>,
        location: TargetLocation,
        places: SecretPlaces,
        owner: Option<Box<OwningRow>>,
        asked_at: Timestamp,
    },
    Ask {
        call: Box<AskCall>,
        location: TargetLocation,
        sources: SecretSources,
        asked_at: Timestamp,
    },
    Poll {
        poll: PollCall,
        row: Option<RowId>,
        location: TargetLocation,
        places: SecretPlaces,
        read_back: Option<Box<ReadBack>>,
        asked_at: Timestamp,
    },
}

impl QueuedCall {
    fn type_name(&self) -> &TypeName {
        match self {
            Self::Permit(request) => &request.type_name,
            Self::Read { call, .. } => &call.type_name,
            Self::Ask { call, .. } => &call.type_name,
            Self::Poll { poll, .. } => &poll.type_name,
        }
    }

    fn step(&self) -> StepId {
        match self {
            Self::Permit(request) => request.step,
            Self::Read { call, .. } => call.step,
            Self::Ask { call, .. } => call.step,
            Self::Poll { poll, .. } => poll.id.step,
        }
    }

    fn purpose(&self) -> Purpose {
        match self {
            Self::Permit(request) => Purpose::Write(request.kind),
            Self::Ask { call, .. } if call.object.is_some() => Purpose::Question,
            Self::Read { .. } | Self::Ask { .. } => Purpose::Read,
            Self::Poll { .. } => Purpose::Poll,
        }
    }
}

impl Work {
    /// Creates an empty set of work.
    pub(crate) fn new(calls: Arc<Calls>, requester: Requester) -> Self {
        let plan = Arc::clone(&calls.plan);
        let adopting = plan.steps.iter().filter(|step| matches!(step.action, Action::Adopt { .. }));
        Self {
            adoptions: adopting.map(|step| (step.row.clone(), step.id)).collect(),
            calls,
            plan,
            requester,
            tasks: JoinSet::new(),
            under_way: HashMap::new(),
            idle: 0,
            writes: BTreeMap::new(),
            write_gates: Vec::new(),
            lanes: BTreeMap::new(),
            given_up: BTreeSet::new(),
            repeats: BTreeMap::new(),
            timers: BTreeSet::new(),
            ready: VecDeque::new(),
        }
    }

    /// Whether any call to a provider is in flight.
    pub(crate) fn is_calling(&self) -> bool {
        self.under_way.len() > self.idle
    }

    /// Starts a call, unless its `check` answers in its place. Its intent must already be durable.
    pub(crate) fn call(
        &mut self,
        call: Call,
        fence: Option<Fence>,
        row: Option<&Row>,
        location: TargetLocation,
        sources: SecretSources,
        check: BoxFuture<'static, Option<Answer>>,
    ) {
        let calls = Arc::clone(&self.calls);
        let places = row.map_or_default(|row| places_after_write(row, calls.shared.registry.hints()));
        let id = call.id;
        let read_back = row.and_then(|row| ReadBack::from_row(row, &self.calls));
        let replaced = self.plan.step(id.step).and_then(|step| Transition::of_replaced(&self.plan, step));
        let hooks = self.plan.step(id.step).and_then(|step| step.hooks.as_ref());
        let leaves_objects = hooks.is_some_and(|hooks| hooks.leaves_objects);
        // The engine's own rollback of a step keeps its rule.
        let forward = self.plan.step(id.step).filter(|_| id.kind != IntentKind::Undo);
        let puts_back = forward.and_then(|step| step.puts_back.clone());
        let group = self.plan.step(id.step).and_then(|step| GroupChanges::from_step(&self.plan, step));
        let approved = group.as_ref().map(GroupChanges::approved);
        let mut turn = self.writes.remove(&WriteKey::new(id.step, id.kind)).unwrap_or_default();
        // A write usually keeps its turn while it is polled. An object of a type with tiers, such as a Kubernetes kind,
        // may become ready only through the steps that follow it, so it frees the turn for them.
        let keeps_turn = !self.plan.types.get(&call.type_name).is_some_and(|pinned| pinned.has_tiers);
        self.spawn(TaskKind::Call(id), async move {
            if let Some(answer) = check.await {
                return TaskOutput::Answered(id, (answer, Remarks::default()), None);
            }
            let answer = match calls.prepare(call, &location, sources, fence, places).await {
                Ok(mut prepared) => {
                    prepared.replaced = replaced;
                    if leaves_objects {
                        prepared.leave_objects();
                    }
                    if let Some(response) = puts_back {
                        prepared.put_back(*response);
                    }
                    if let (IntentKind::Create, Some(overwrites)) =
                        (id.kind, calls.attachments.overwrites.get(&id.step))
                    {
                        prepared.tell(OVERWRITES, serde_json::json!(overwrites));
                    }
                    // A group, such as a Terraform module, is told the approved changes, the user's decisions and the
                    // plan's reads.
                    if let Some(approved) = approved {
                        prepared.tell(APPROVED, serde_json::json!(approved));
                        prepared.decide(&calls.attachments, id.step);
                        prepared.repeat(calls.shown_reads(id.step));
                    }
                    turn.sent();
                    calls.make(prepared, read_back).await
                }
                Err(not_made) => (not_made.into(), Remarks::default()),
            };
            let turn = after_write(turn, &answer.0, keeps_turn);
            TaskOutput::Answered(id, answer, turn)
        });
    }

    /// Stops waiting for a call.
    pub(crate) fn cancel(&mut self, call: CallId) {
        let is_for_call = |(task_kind, _): &&(TaskKind, AbortHandle)| matches!(task_kind, TaskKind::Call(id) if *id == call);
        // The aborted task is joined like any other, but yields no answer.
        if let Some((_, abort)) = self.under_way.values().find(is_for_call) {
            abort.abort();
        }
    }

    /// Starts a lookup. It applies the target's limits itself, so it is not queued.
    pub(crate) fn find(
        &mut self,
        mut call: LookupCall,
        row: Option<&Row>,
        location: TargetLocation,
        owned: Vec<(TargetLocation, OwnedIds)>,
    ) {
        let calls = Arc::clone(&self.calls);
        let places = self.places_of(row);
        let step = call.step;
        let requester = self.requester.clone();
        self.spawn(TaskKind::Find(step), async move {
            let asked_at = calls.shared.clock.now();
            let _turn = requester.acquire(1).await;
            call.deadline = call.deadline.plus(calls.shared.clock.now().since(asked_at));
            let found = find(&calls, call, &location, places, owned).await;
            let found = found.unwrap_or_else(|failure| LookupResult::Failed { failure });
            TaskOutput::Input(Input::LookupDone { step, found })
        });
    }

    /// Starts a search for the other owners of a row's object, and the `reads` that precede its delete. All apply the
    /// targets' limits themselves. An undo also asks for the object's contents.
    pub(crate) fn find_owners(
        &mut self,
        query: OwnerQuery,
        row: Option<Row>,
        search: Arc<OwnerSearch>,
        reads: Option<BoxFuture<'static, ()>>,
    ) {
        let OwnerQuery { step, kind, native_id, .. } = query;
        let requester = self.requester.clone();
        self.spawn(TaskKind::Owners(step, kind), async move {
            let _turn = requester.acquire(1).await;
            let mut found = match &row {
                Some(row) => search.find(row, step, &native_id).await,
                None => Ok(Vec::new()),
            };
            // An object that another row has is only forgotten.
            if let Some(row) = row.filter(|_| kind == IntentKind::Undo)
                && found.as_ref().is_ok_and(|others| others.iter().all(|other| !other.is_certain))
            {
                found = search.check_empty(&row).await.and(found);
            }
            if let Some(reads) = reads {
                reads.await;
            }
            TaskOutput::Input(Input::OwnersFound { step, kind, found })
        });
    }

    /// Starts the reads that follow an operation's deletes.
    pub(crate) fn check_surviving_objects(&mut self, check: BoxFuture<'static, Option<Failure>>) {
        let requester = self.requester.clone();
        self.spawn(TaskKind::SurvivingObjects, async move {
            let _turn = requester.acquire(1).await;
            TaskOutput::Input(Input::SurvivingObjectsChecked(check.await))
        });
    }

    /// Starts the reads of the objects that an operation's writes may have changed too.
    pub(crate) fn read_side_effects(&mut self, reads: BoxFuture<'static, Vec<(RowId, Stored)>>) {
        let requester = self.requester.clone();
        self.spawn(TaskKind::SideEffects, async move {
            let _turn = requester.acquire(1).await;
            TaskOutput::Input(Input::SideEffectsRead(reads.await))
        });
    }

    /// Queues a request for a permit.
    pub(crate) fn request_permit(&mut self, request: PermitRequest) {
        self.enqueue(QueuedCall::Permit(request));
    }

    /// Starts the queued work that the limits allow, and returns the ready inputs, including the granted permits.
    pub(crate) fn take_permits(&mut self) -> Vec<Input> {
        self.start_queued();
        self.ready.drain(..).collect()
    }

    /// Queues a read.
    pub(crate) fn read(&mut self, call: ReadCall, row: Option<&Row>, location: TargetLocation) {
        let asked_at = self.calls.shared.clock.now();
        let owner = row.map(|row| Box::new(OwningRow::new(row, &call.native_id, self.plan.step(call.step))));
        let places = self.places_when_adopted(&call, row).unwrap_or_else(|| self.places_of(row));
        self.enqueue(QueuedCall::Read { call: Box::new(call), location, places, owner, asked_at });
    }

    /// The paths of a row's secrets; empty without a row.
    fn places_of(&self, row: Option<&Row>) -> SecretPlaces {
        row.map_or_default(|row| secret_places(row, self.calls.shared.registry.hints()))
    }

    /// The paths of the secrets in the plan's observation of an object that this operation adopts, and has not written.
    ///
    /// The guards of all its steps compare with that observation. The row's own paths would not do: it has none before the
    /// adoption, and afterwards also those of values that equal any secret of the operation.
    fn places_when_adopted(&self, call: &ReadCall, row: Option<&Row>) -> Option<SecretPlaces> {
        let step = self.plan.step(call.step)?;
        let adoption = self.plan.step(*self.adoptions.get(&step.row)?)?;
        let is_adopted =
            matches!(&adoption.action, Action::Adopt { native_id } if *native_id == call.native_id);
        let is_unwritten = step.id == adoption.id || row.is_none_or(|row| row.intent.is_none());
        if is_adopted && is_unwritten { adoption.before.as_ref().map(digest_places) } else { None }
    }

    /// Queues a question to a provider.
    pub(crate) fn ask(&mut self, call: Box<AskCall>, location: TargetLocation, sources: SecretSources) {
        self.enqueue(QueuedCall::Ask { call, location, sources, asked_at: self.calls.shared.clock.now() });
    }

    /// Queues a poll.
    pub(crate) fn poll(&mut self, poll: PollCall, row: Option<&Row>, location: TargetLocation) {
        let asked_at = self.calls.shared.clock.now();
        let read_back = row.and_then(|row| ReadBack::from_row(row, &self.calls)).map(Box::new);
        let places = self.places_of(row);
        let row = row.map(|row| row.id.clone());
        self.enqueue(QueuedCall::Poll { poll, row, location, places, read_back, asked_at });
    }

    /// Sets a timer, which yields [`Input::TimerDue`].
    pub(crate) fn set_timer(&mut self, timer: &Timer) {
        log::timer(&self.plan, timer, self.calls.shared.clock.now());
        self.timers.insert((timer.at, timer.key));
    }

    /// Returns the inputs that are ready, without waiting. Queued calls start only if `open` is true.
    pub(crate) fn take_ready(&mut self, open: bool) -> Vec<Input> {
        while let Some(done) = self.tasks.try_join_next_with_id() {
            self.finished(done);
        }
        let now = self.calls.shared.clock.now();
        while let Some((at, key)) = self.timers.first().copied() {
            if at > now {
                break;
            }
            self.timers.pop_first();
            self.ready.push_back(Input::TimerDue(key));
        }
        if open {
            self.start_queued();
        } else {
            self.drop_queued();
        }
        self.ready.drain(..).collect()
    }

    /// Gives up the calls that will not start, because calls in flight may need their turns to end.
    fn drop_queued(&mut self) {
        self.lanes.clear();
        self.writes.clear();
        for (task_kind, abort) in self.under_way.values() {
            if matches!(task_kind, TaskKind::Wait) {
                abort.abort();
            }
        }
    }

    /// Waits until an input may be ready.
    pub(crate) async fn changed(&mut self) {
        let timer = self.timers.first().map(|(at, _)| at.since(self.calls.shared.clock.now()).max(1));
        let due = async {
            match timer {
                Some(millis) => tokio::time::sleep(Duration::from_millis(millis)).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            done = self.tasks.join_next_with_id(), if !self.tasks.is_empty() => {
                if let Some(done) = done {
                    self.finished(done);
                }
            }
            () = due => {}
        }
    }

    /// Releases the turns of the permits that the operation did not use, and of the calls that it has stopped polling.
    pub(crate) fn release_turns(&mut self, operation: &Operation) {
        self.writes.retain(|key, _| operation.has_open_call(key.step, key.is_undo));
    }

    /// The slots that the operation needs beyond its usual ones, to fill its targets' limits of writes.
    pub(crate) fn extra_permits(&self) -> usize {
        self.write_gates.iter().map(|gate| gate.extra_permits()).sum()
    }

    /// Requests a turn for a call. If its plugin is not registered yet, first waits for that.
    fn enqueue(&mut self, queued: QueuedCall) {
        let type_name = queued.type_name();
        match self.calls.shared.registry.plugin(type_name) {
            Some(plugin) => self.request_turn(&*plugin, queued),
            // Do not wait again: the call itself reports the missing plugin.
            None if self.given_up.contains(type_name) => self.begin(queued, Turn::default()),
            None => {
                let calls = Arc::clone(&self.calls);
                let type_name = type_name.clone();
                let within = Duration::from_millis(calls.shared.options.missing_plugin_millis);
                log::step_span(&self.plan, queued.step())
                    .in_scope(|| log::pause("its plugin is registered", within));
                self.spawn(TaskKind::Wait, async move {
                    calls.shared.registry.wait_for_plugin(&type_name, within).await;
                    TaskOutput::Arrived(Box::new(queued))
                });
            }
        }
    }

    /// Passes a call to its lane once it has its turn.
    fn request_turn(&mut self, plugin: &dyn ResourcePlugin, queued: QueuedCall) {
        let namespace = plugin.namespace().to_owned();
        // A poll reuses the turn that its write has kept.
        if let QueuedCall::Poll { poll, .. } = &queued
            && let Some(turn) = self.writes.remove(&WriteKey::new(poll.id.step, poll.id.kind))
        {
            self.admit(namespace, queued, turn);
            return;
        }
        let purpose = queued.purpose();
        let target = self.calls.target_of(Some(queued.step()));
        let subject = CallDescriptor {
            plugin,
            project: &self.calls.observer.project,
            target: &target,
            type_name: queued.type_name(),
            purpose,
            is_of_step: true,
        };
        let request = self.calls.shared.rates.gates.request(subject, self.requester.clone(), Share::Whole);
        let is_known = self.write_gates.iter().any(|gate| Arc::ptr_eq(gate, &request.gate));
        if matches!(purpose, Purpose::Write(_)) && !is_known {
            self.write_gates.push(Arc::clone(&request.gate));
        }
        // The future is first polled here, so that a free turn is granted within the current commit, and calls queue in
        // order.
        let mut granted = Box::pin(tokio::task::coop::unconstrained(request.granted()));
        if let Some(turn) = granted.as_mut().now_or_never() {
            self.admit(namespace, queued, turn);
        } else {
            let span = log::step_span(&self.plan, queued.step());
            self.spawn(TaskKind::Wait, async move {
                let turn = granted.instrument(span).await;
                TaskOutput::Admitted(namespace, Box::new((queued, turn)))
            });
        }
    }

    /// Appends a call that has its turn to its namespace's lane.
    fn admit(&mut self, namespace: String, queued: QueuedCall, turn: Turn) {
        self.lanes.entry(namespace).or_default().waiting.push_back((queued, turn));
    }

    /// Starts as many queued calls as each namespace's rate limit allows.
    fn start_queued(&mut self) {
        let namespaces: Vec<String> = self
            .lanes
            .iter()
            .filter(|(_, lane)| !lane.waiting.is_empty())
            .map(|(name, _)| name.clone())
            .collect();
        for namespace in namespaces {
            while let Some((queued, turn)) = self.dequeue(&namespace) {
                self.begin(queued, turn);
            }
        }
    }

    /// Dequeues a lane's next call if the rate limit allows it now.
    fn dequeue(&mut self, namespace: &str) -> Option<(QueuedCall, Turn)> {
        let lane = self.lanes.get_mut(namespace)?;
        let (first, _) = lane.waiting.front()?;
        match lane.reservation {
            Reservation::Due => {}
            Reservation::Reserved => return None,
            Reservation::None => {
                // A plugin does not unregister, so the lane's plugin is still there.
                let plugin = self.calls.shared.registry.plugin(first.type_name())?;
                if let Some(due) = self.calls.shared.rates.bucket(&*plugin).reserve(Instant::now()) {
                    log::step_span(&self.plan, first.step()).in_scope(|| log::rate_pause(due));
                    lane.reservation = Reservation::Reserved;
                    let namespace = namespace.to_owned();
                    self.spawn(TaskKind::Wait, async move {
                        tokio::time::sleep_until(due).await;
                        TaskOutput::LaneDue(namespace)
                    });
                    return None;
                }
            }
        }
        lane.reservation = Reservation::None;
        lane.waiting.pop_front()
    }

    /// Starts a call that has passed the concurrency and rate limits.
    fn begin(&mut self, queued: QueuedCall, mut turn: Turn) {
        let may_repeat = self.repeats.get(&queued.step()).is_none_or(|count| *count < MAX_RETRIES);
        match queued {
            QueuedCall::Permit(PermitRequest { step, kind, .. }) => {
                self.writes.insert(WriteKey::new(step, kind), turn);
                self.ready.push_back(Input::PermitGranted { step, kind });
            }
            QueuedCall::Read { call, location, places, owner, asked_at } => {
                let sent = ReadCall { deadline: self.postponed(call.deadline, asked_at), ..(*call).clone() };
                let calls = Arc::clone(&self.calls);
                let step = call.step;
                // The latency of a reused read would make all others seem late.
                let may_be_reused =
                    self.requester.recent_reads().is_some_and(|reads| reads.has(&call.native_id));
                self.spawn(TaskKind::Read(step), async move {
                    turn.sent();
                    let answer = calls.read(sent, &location, places.clone(), owner.clone()).await;
                    let outcome = match &answer {
                        ReadAnswer::Failed { code, .. } => CallOutcome::of_failure(*code),
                        _ if may_be_reused => CallOutcome::Inconclusive,
                        ReadAnswer::Present { .. } | ReadAnswer::Gone => CallOutcome::Succeeded,
                    };
                    let repeats = may_repeat && turn.may_have_caused(outcome);
                    turn.end(outcome);
                    if repeats {
                        return TaskOutput::Repeat(Box::new(QueuedCall::Read {
                            call,
                            location,
                            places,
                            owner,
                            asked_at,
                        }));
                    }
                    TaskOutput::Input(Input::ReadDone { step, answer })
                });
            }
            QueuedCall::Ask { call, location, sources, asked_at } => {
                let sent = AskCall { deadline: self.postponed(call.deadline, asked_at), ..(*call).clone() };
                let calls = Arc::clone(&self.calls);
                let step = call.step;
                self.spawn(TaskKind::Ask(step), async move {
                    turn.sent();
                    let answer = calls.ask_provider(sent, &location, &sources).await;
                    let has_failed = matches!(answer, AskAnswer::Failed(_));
                    let outcome = if has_failed { CallOutcome::Failed } else { CallOutcome::Succeeded };
                    let repeats = may_repeat && turn.may_have_caused(outcome);
                    turn.end(outcome);
                    if repeats {
                        return TaskOutput::Repeat(Box::new(QueuedCall::Ask {
                            call,
                            location,
                            sources,
                            asked_at,
                        }));
                    }
                    TaskOutput::Input(Input::AskDone { step, answer })
                });
            }
            QueuedCall::Poll { mut poll, row, location, places, read_back, asked_at } => {
                poll.deadline = self.postponed(poll.deadline, asked_at);
                let calls = Arc::clone(&self.calls);
                let call = poll.id;
                self.spawn(TaskKind::Call(call), async move {
                    let answer = match calls.prepare_poll(poll, row, &location, places).await {
                        Ok(prepared) => calls.make(prepared, read_back.map(|boxed| *boxed)).await,
                        Err(not_made) => (not_made.into(), Remarks::default()),
                    };
                    // A turn that is not sent is the poll's own. Its latency says nothing, since a plugin may hold a poll.
                    let keeps_turn = turn.is_sent();
                    let turn = after_write(turn, &answer.0, keeps_turn);
                    TaskOutput::Answered(call, answer, turn)
                });
            }
        }
    }

    /// Queues a failed read or question again after a pause.
    fn repeat_later(&mut self, queued: Box<QueuedCall>) {
        let count = self.repeats.entry(queued.step()).or_default();
        let pause = BACKOFF.delay(*count);
        *count += 1;
        log::step_span(&self.plan, queued.step()).in_scope(|| log::pause("the retry", pause));
        self.spawn(TaskKind::Wait, async move {
            tokio::time::sleep(pause).await;
            TaskOutput::Arrived(queued)
        });
    }

    /// Extends a deadline by the time spent in the queue.
    fn postponed(&self, deadline: Timestamp, asked_at: Timestamp) -> Timestamp {
        deadline.plus(self.calls.shared.clock.now().since(asked_at))
    }

    /// The versions of providers for the calls of a step, or for those of no step.
    pub(crate) fn versions_of(&self, step: Option<StepId>) -> VersionChoice {
        let choice = VersionChoice::current();
        match step.and_then(|step| self.plan.step(step)) {
            Some(step) => choice.for_stack(&step.stack),
            None => choice,
        }
    }

    /// Spawns and tracks a task, with its step's provider versions and the operation's `--parallelism` in effect.
    fn spawn(&mut self, task_kind: TaskKind, task: impl Future<Output = TaskOutput> + Send + 'static) {
        let step = match &task_kind {
            TaskKind::Call(call) => Some(call.step),
            TaskKind::Read(step) | TaskKind::Ask(step) | TaskKind::Find(step) | TaskKind::Owners(step, _) => {
                Some(*step)
            }
            TaskKind::SurvivingObjects | TaskKind::SideEffects | TaskKind::Wait => None,
        };
        let span = step.map_or_else(Span::none, |step| log::step_span(&self.plan, step));
        let task = self.versions_of(step).scope(task).instrument(span);
        let abort = self.tasks.spawn(self.requester.within_turn().scope(task));
        self.idle += usize::from(matches!(task_kind, TaskKind::Wait));
        self.under_way.insert(abort.id(), (task_kind, abort));
    }

    /// Handles the output of a task that has ended.
    fn finished(&mut self, done: Result<(Id, TaskOutput), JoinError>) {
        let id = match &done {
            Ok((id, _)) => *id,
            Err(error) => error.id(),
        };
        let task_kind = self.under_way.remove(&id).map(|(task_kind, _)| task_kind);
        self.idle -= usize::from(matches!(task_kind, Some(TaskKind::Wait)));
        match done {
            Ok((_, TaskOutput::Input(input))) => self.ready.push_back(input),
            Ok((_, TaskOutput::Answered(call, (answer, Remarks { note, log }), turn))) => {
                self.writes.extend(turn.map(|turn| (WriteKey::new(call.step, call.kind), turn)));
                if !log.is_empty() {
                    self.ready.push_back(Input::Logged { call, notes: log });
                }
                self.ready.extend(note.map(|note| Input::Noted { call, note }));
                self.ready.push_back(Input::Answered { call, answer });
            }
            Ok((_, TaskOutput::Admitted(namespace, admitted))) => {
                let (queued, turn) = *admitted;
                self.admit(namespace, queued, turn);
            }
            Ok((_, TaskOutput::LaneDue(namespace))) => {
                if let Some(lane) = self.lanes.get_mut(&namespace) {
                    lane.reservation = Reservation::Due;
                }
            }
            Ok((_, TaskOutput::Repeat(queued))) => self.repeat_later(queued),
            Ok((_, TaskOutput::Arrived(queued))) => {
                if self.calls.shared.registry.plugin(queued.type_name()).is_none() {
                    self.given_up.insert(queued.type_name().clone());
                }
                self.enqueue(*queued);
            }
            Err(error) if error.is_cancelled() => {}
            // A plugin's panic is caught at the call, so this panic is the engine's. Report it, or the operation
            // would wait for ever for an answer.
            Err(_) => self.ready.extend(task_kind.and_then(panic_input)),
        }
    }
}

impl Drop for Work {
    fn drop(&mut self) {
        // Calls that were sent may finish, and their answers are ignored. No other call is sent.
        self.calls.closed.store(true, Ordering::SeqCst);
        self.tasks.detach_all();
    }
}

/// Ends a write's turn with its answer, or returns the turn if the write goes on and `keeps_turn`.
fn after_write(turn: Turn, answer: &Answer, keeps_turn: bool) -> Option<Turn> {
    let outcome = match answer {
        Answer::InProgress { .. } if keeps_turn => {
            turn.continues();
            return Some(turn);
        }
        Answer::InProgress { .. } | Answer::Success { .. } => CallOutcome::Succeeded,
        Answer::Failure { code, .. } => CallOutcome::of_failure(Some(*code)),
        Answer::Deadline | Answer::Lost { .. } => CallOutcome::Failed,
    };
    turn.end(outcome);
    None
}

/// The input that reports a panicked task to its operation.
fn panic_input(task_kind: TaskKind) -> Option<Input> {
    let failure = Failure::new(ErrorCode::InternalError, "the call could not be executed");
    match task_kind {
        TaskKind::Call(call) => Some(Input::Answered { call, answer: CallNotMade::Unasked(failure).into() }),
        TaskKind::Read(step) => {
            Some(Input::ReadDone { step, answer: ReadAnswer::Failed { code: None, failure } })
        }
        TaskKind::Ask(step) => Some(Input::AskDone { step, answer: AskAnswer::Failed(failure) }),
        TaskKind::Find(step) => Some(Input::LookupDone { step, found: LookupResult::Failed { failure } }),
        TaskKind::Owners(step, kind) => Some(Input::OwnersFound { step, kind, found: Err(failure) }),
        TaskKind::SurvivingObjects => Some(Input::SurvivingObjectsChecked(Some(failure))),
        TaskKind::SideEffects => Some(Input::SideEffectsRead(Vec::new())),
        TaskKind::Wait => None,
    }
}
