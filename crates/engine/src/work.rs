//! What an operation has under way: calls, reads and lookups as tasks, timers, and the queues in
//! which calls wait for their turn.
//!
//! Nothing here is durable: after a crash all of it is gone, and the operation asks again.

use crate::answer::Unmade;
use crate::calls::{Calls, Poll, Whose, places_of};
use crate::lookup::{Owned, find};
use crate::read_back::ReadBack;
use crate::secrets::provider_held::Held;
use crate::secrets::to_digests::{SecretPlaces, digest_places};
use crate::targets::TargetLocation;
use formwork_engine_core::{
    Answer, AskAnswer, AskCall, Call, CallId, Found, Input, LookupCall, PermitRequest, ReadAnswer, ReadCall,
    Timer, TimerKey,
};
use formwork_model::{Failure, Fence, Plan, Row, StepId, Timestamp, TypeName, WireCode};
use formwork_plugin::ResourcePlugin;
use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::task::{AbortHandle, Id, JoinError, JoinSet};
use tokio::time::Instant;

/// What an operation has under way.
pub(crate) struct Work {
    calls: Arc<Calls>,
    plan: Arc<Plan>,
    /// How many calls, reads and lookups may be under way at once.
    concurrency: usize,
    missing_plugin_millis: u64,
    tasks: JoinSet<Done>,
    under_way: HashMap<Id, (TaskKind, AbortHandle)>,
    /// How many of them only wait.
    idle: usize,
    /// Permits that were given out and whose calls have not begun.
    granted: usize,
    lanes: BTreeMap<String, Lane>,
    /// Types whose plugin was waited for in vain.
    given_up: BTreeSet<TypeName>,
    timers: BTreeSet<(Timestamp, TimerKey)>,
    ready: VecDeque<Input>,
}

/// The purpose of a spawned task.
#[derive(Clone, Copy)]
enum TaskKind {
    Call(CallId),
    Read(StepId),
    Ask(StepId),
    Find(StepId),
    /// It only waits.
    Wait,
}

/// What a task came back with.
enum Done {
    Input(Input),
    /// The answer to a call, and what the call still waits for.
    Answered(CallId, (Answer, Option<String>)),
    /// The lane's reserved call is due.
    LaneDue(String),
    /// A plugin came, or was waited for in vain.
    Arrived(Box<Turn>),
}

/// The calls of one namespace, in the order in which they were asked for.
#[derive(Default)]
struct Lane {
    waiting: VecDeque<Turn>,
    pass: Pass,
}

/// Whether a lane's next call may be made.
#[derive(Default, PartialEq, Eq)]
enum Pass {
    /// It has to be asked for.
    #[default]
    None,
    /// It is reserved and not yet due.
    Reserved,
    /// It is there.
    Due,
}

/// Something that counts against a namespace's rate.
enum Turn {
    Permit(PermitRequest),
    Read {
        call: Box<ReadCall>,
        place: TargetLocation,
        places: SecretPlaces,
        whose: Option<Box<Whose>>,
        asked_at: Timestamp,
    },
    Ask {
        call: Box<AskCall>,
        place: TargetLocation,
        held: Held,
        asked_at: Timestamp,
    },
    Poll {
        poll: Poll,
        places: SecretPlaces,
        read_back: Option<Box<ReadBack>>,
        asked_at: Timestamp,
    },
}

impl Turn {
    fn type_name(&self) -> &TypeName {
        match self {
            Self::Permit(request) => &request.type_name,
            Self::Read { call, .. } => &call.type_name,
            Self::Ask { call, .. } => &call.type_name,
            Self::Poll { poll, .. } => &poll.type_name,
        }
    }
}

impl Work {
    /// Nothing under way.
    pub(crate) fn new(
        calls: Arc<Calls>,
        plan: Arc<Plan>,
        concurrency: usize,
        missing_plugin_millis: u64,
    ) -> Self {
        Self {
            calls,
            plan,
            concurrency: concurrency.max(1),
            missing_plugin_millis,
            tasks: JoinSet::new(),
            under_way: HashMap::new(),
            idle: 0,
            granted: 0,
            lanes: BTreeMap::new(),
            given_up: BTreeSet::new(),
            timers: BTreeSet::new(),
            ready: VecDeque::new(),
        }
    }

    /// Whether a provider has something of this operation to answer.
    pub(crate) fn is_calling(&self) -> bool {
        self.calling() > 0
    }

    /// Starts a call. Its intent is durable.
    pub(crate) fn call(
        &mut self,
        call: Call,
        fence: Option<Fence>,
        row: Option<&Row>,
        place: TargetLocation,
        held: Held,
    ) {
        let (calls, places, id) = (Arc::clone(&self.calls), places_of(row), call.id);
        let read_back = row.and_then(|row| ReadBack::of(row, &self.plan));
        self.spawn(TaskKind::Call(id), async move {
            let answer = match calls.prepare(call, &place, held, fence, places).await {
                Ok(prepared) => calls.make(prepared, read_back).await,
                Err(unmade) => (unmade.into(), None),
            };
            Done::Answered(id, answer)
        });
    }

    /// Stops waiting for a call.
    pub(crate) fn cancel(&mut self, call: CallId) {
        let is_it = |(task_kind, _): &&(TaskKind, AbortHandle)| matches!(task_kind, TaskKind::Call(id) if *id == call);
        // The task's end is noticed like any other; it just has no answer.
        if let Some((_, abort)) = self.under_way.values().find(is_it) {
            abort.abort();
        }
    }

    /// Starts a search. It keeps the pace of its namespace by itself.
    pub(crate) fn find(&mut self, call: LookupCall, row: Option<&Row>, place: TargetLocation, owned: Owned) {
        let (calls, places, step) = (Arc::clone(&self.calls), places_of(row), call.step);
        self.spawn(TaskKind::Find(step), async move {
            let found = find(&calls, call, &place, places, owned).await;
            Done::Input(Input::LookupDone { step, found })
        });
    }

    /// Asks for a permit.
    pub(crate) fn request_permit(&mut self, request: PermitRequest) {
        self.enqueue(Turn::Permit(request));
    }

    /// The permits that can be given out at once.
    pub(crate) fn take_permits(&mut self) -> Vec<Input> {
        self.pump();
        self.ready.drain(..).collect()
    }

    /// Reads an object once it is its turn.
    pub(crate) fn read(&mut self, call: ReadCall, row: Option<&Row>, place: TargetLocation) {
        let asked_at = self.calls.clock.now();
        let whose = row.map(|row| Box::new(Whose::of(row, &call.native_id)));
        let mut places = places_of(row);
        // The row of an object that is being adopted does not know yet where its secrets are.
        let adopting = self
            .plan
            .step(call.step)
            .filter(|step| matches!(step.action, formwork_model::Action::Adopt { .. }));
        places.extend(adopting.and_then(|step| step.before.as_ref()).into_iter().flat_map(digest_places));
        self.enqueue(Turn::Read { call: Box::new(call), place, places, whose, asked_at });
    }

    /// Asks a provider once it is its turn.
    pub(crate) fn ask(&mut self, call: Box<AskCall>, place: TargetLocation, held: Held) {
        self.enqueue(Turn::Ask { call, place, held, asked_at: self.calls.clock.now() });
    }

    /// Polls once it is its turn.
    pub(crate) fn poll(&mut self, poll: Poll, row: Option<&Row>) {
        let asked_at = self.calls.clock.now();
        let read_back = row.and_then(|row| ReadBack::of(row, &self.plan)).map(Box::new);
        self.enqueue(Turn::Poll { poll, places: places_of(row), read_back, asked_at });
    }

    /// Tells when a moment has come.
    pub(crate) fn set_timer(&mut self, timer: &Timer) {
        self.timers.insert((timer.at, timer.key));
    }

    /// What has happened, without waiting. `open`: calls may begin.
    pub(crate) fn take_ready(&mut self, open: bool) -> Vec<Input> {
        while let Some(done) = self.tasks.try_join_next_with_id() {
            self.finished(done);
        }
        let now = self.calls.clock.now();
        while let Some((at, key)) = self.timers.first().copied() {
            if at > now {
                break;
            }
            self.timers.pop_first();
            self.ready.push_back(Input::TimerDue(key));
        }
        if open {
            self.pump();
        }
        self.ready.drain(..).collect()
    }

    /// Waits until there may be something to take.
    pub(crate) async fn changed(&mut self) {
        let timer = self.timers.first().map(|(at, _)| at.since(self.calls.clock.now()).max(1));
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

    /// The acts that follow from the permits have been started.
    pub(crate) fn permits_used(&mut self) {
        self.granted = 0;
    }

    fn enqueue(&mut self, turn: Turn) {
        let type_name = turn.type_name();
        match self.calls.registry.plugin(type_name) {
            Some(plugin) => self.lane(&*plugin).waiting.push_back(turn),
            // The call will say by itself that nobody is there to take it.
            None if self.given_up.contains(type_name) => self.begin(turn),
            None => {
                let (calls, type_name) = (Arc::clone(&self.calls), type_name.clone());
                let within = Duration::from_millis(self.missing_plugin_millis);
                self.spawn(TaskKind::Wait, async move {
                    calls.registry.arrival(&type_name, within).await;
                    Done::Arrived(Box::new(turn))
                });
            }
        }
    }

    fn lane(&mut self, plugin: &dyn ResourcePlugin) -> &mut Lane {
        self.lanes.entry(plugin.namespace().to_owned()).or_default()
    }

    /// Begins what may begin: within the concurrency, at the pace of each namespace.
    fn pump(&mut self) {
        let namespaces: Vec<String> = self
            .lanes
            .iter()
            .filter(|(_, lane)| !lane.waiting.is_empty())
            .map(|(name, _)| name.clone())
            .collect();
        for namespace in namespaces {
            while self.has_room() {
                let Some(turn) = self.next_turn(&namespace) else { break };
                self.begin(turn);
            }
        }
    }

    fn has_room(&self) -> bool {
        self.calling() + self.granted < self.concurrency
    }

    fn calling(&self) -> usize {
        self.under_way.len() - self.idle
    }

    /// The next of a lane, if it may begin now.
    fn next_turn(&mut self, namespace: &str) -> Option<Turn> {
        let lane = self.lanes.get_mut(namespace)?;
        let first = lane.waiting.front()?;
        match lane.pass {
            Pass::Due => {}
            Pass::Reserved => return None,
            Pass::None => {
                // A plugin does not unregister, so the lane's plugin is still there.
                let plugin = self.calls.registry.plugin(first.type_name())?;
                if let Some(due) = self.calls.rates.of(&*plugin).reserve(Instant::now()) {
                    lane.pass = Pass::Reserved;
                    let namespace = namespace.to_owned();
                    self.spawn(TaskKind::Wait, async move {
                        tokio::time::sleep_until(due).await;
                        Done::LaneDue(namespace)
                    });
                    return None;
                }
            }
        }
        lane.pass = Pass::None;
        lane.waiting.pop_front()
    }

    fn begin(&mut self, turn: Turn) {
        match turn {
            Turn::Permit(PermitRequest { step, kind, .. }) => {
                self.granted += 1;
                self.ready.push_back(Input::PermitGranted { step, kind });
            }
            Turn::Read { mut call, place, places, whose, asked_at } => {
                call.deadline = self.postponed(call.deadline, asked_at);
                let (calls, step) = (Arc::clone(&self.calls), call.step);
                self.spawn(TaskKind::Read(step), async move {
                    let answer = calls.read(*call, &place, places, whose).await;
                    Done::Input(Input::ReadDone { step, answer })
                });
            }
            Turn::Ask { mut call, place, held, asked_at } => {
                call.deadline = self.postponed(call.deadline, asked_at);
                let (calls, step) = (Arc::clone(&self.calls), call.step);
                self.spawn(TaskKind::Ask(step), async move {
                    Done::Input(Input::AskDone {
                        step,
                        answer: calls.ask_provider(*call, &place, &held).await,
                    })
                });
            }
            Turn::Poll { mut poll, places, read_back, asked_at } => {
                poll.deadline = self.postponed(poll.deadline, asked_at);
                let (calls, call) = (Arc::clone(&self.calls), poll.call);
                self.spawn(TaskKind::Call(call), async move {
                    let answer = match calls.prepare_poll(poll, places).await {
                        Ok(prepared) => calls.make(prepared, read_back.map(|boxed| *boxed)).await,
                        Err(unmade) => (unmade.into(), None),
                    };
                    Done::Answered(call, answer)
                });
            }
        }
    }

    /// A deadline, later by the time that was spent waiting for a turn.
    fn postponed(&self, deadline: Timestamp, asked_at: Timestamp) -> Timestamp {
        deadline.plus(self.calls.clock.now().since(asked_at))
    }

    fn spawn(&mut self, task_kind: TaskKind, task: impl Future<Output = Done> + Send + 'static) {
        let abort = self.tasks.spawn(task);
        self.idle += usize::from(matches!(task_kind, TaskKind::Wait));
        self.under_way.insert(abort.id(), (task_kind, abort));
    }

    fn finished(&mut self, done: Result<(Id, Done), JoinError>) {
        let id = match &done {
            Ok((id, _)) => *id,
            Err(error) => error.id(),
        };
        let task_kind = self.under_way.remove(&id).map(|(task_kind, _)| task_kind);
        self.idle -= usize::from(matches!(task_kind, Some(TaskKind::Wait)));
        match done {
            Ok((_, Done::Input(input))) => self.ready.push_back(input),
            Ok((_, Done::Answered(call, (answer, note)))) => {
                self.ready.extend(note.map(|note| Input::Noted { call, note }));
                self.ready.push_back(Input::Answered { call, answer });
            }
            Ok((_, Done::LaneDue(namespace))) => {
                if let Some(lane) = self.lanes.get_mut(&namespace) {
                    lane.pass = Pass::Due;
                }
            }
            Ok((_, Done::Arrived(turn))) => {
                if self.calls.registry.plugin(turn.type_name()).is_none() {
                    self.given_up.insert(turn.type_name().clone());
                }
                self.enqueue(*turn);
            }
            Err(error) if error.is_cancelled() => {}
            // A panic in a plugin is caught at the call, so this one is ours: the operation must
            // not wait for ever for an answer that does not come.
            Err(_) => self.ready.extend(task_kind.and_then(broken)),
        }
    }
}

impl Drop for Work {
    fn drop(&mut self) {
        // Calls that are out may finish; nobody listens. What is not out stays in.
        self.calls.closed.store(true, Ordering::SeqCst);
        self.tasks.detach_all();
    }
}

/// The input that reports a panicked task to its operation.
fn broken(task_kind: TaskKind) -> Option<Input> {
    let failure = Failure::new(WireCode::InternalError, "the call could not be executed");
    match task_kind {
        TaskKind::Call(call) => Some(Input::Answered { call, answer: Unmade::Unasked(failure).into() }),
        TaskKind::Read(step) => {
            Some(Input::ReadDone { step, answer: ReadAnswer::Failed { code: None, failure } })
        }
        TaskKind::Ask(step) => Some(Input::AskDone { step, answer: AskAnswer::Failed(failure) }),
        TaskKind::Find(step) => Some(Input::LookupDone { step, found: Found::Failed { failure } }),
        TaskKind::Wait => None,
    }
}
