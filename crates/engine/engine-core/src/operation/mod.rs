//! The state machine: the parts that an operation consists of, and the loop that advances it.
//!
//! Only this folder sees the whole [`Operation`]. Its files make the transitions, in the order of a step's life: `step`,
//! `queries`, `calling`, `answers` and `settling`. A call without a clear success goes through `retrying`, `resolving` or
//! `reviewing`. `stop` and `resume` concern the whole operation.

mod answers;
mod calling;
mod queries;
mod resolving;
mod resume;
mod retrying;
mod reviewing;
mod settling;
mod step;
mod stop;

use crate::batch::Draft;
use crate::call::CallBuilder;
use crate::durable_state::TrackKey;
use crate::edits::Edits;
use crate::live::{Activity, LiveWork};
use crate::preconditions::Preconditions;
use crate::progress::Progress;
use crate::recovery::Recovery;
use crate::retry::RetryRules;
use crate::rollback::Rollback;
use crate::row_locks::RowLocks;
use crate::schedule::Schedule;
use crate::side_effects::SideEffectReads;
use crate::stack_outcomes::{self, StackOutcome};
use crate::surviving_objects::SurvivingObjectCheck;
use crate::values::Values;
use crate::{
    Act, Batch, Input, Limits, Opening, OperationSpec, TimerKey, TypeLimits, Waiting, events, finish,
};
use formwork_core_model::restore::RestoreRole;
use formwork_core_model::{
    ActorId, Entry, ErrorCode, EventStatus, Failure, InstanceKey, NativeId, Object, OperationId,
    OperationStatus, Outcome, Plan, PluginHints, Row, RowId, RowRef, StackId, Step, StepId, Stored,
    Timestamp, TypeName,
};
use rustc_hash::FxHashMap;
use std::collections::BTreeMap;
use std::sync::Arc;

/// One run of one plan, as a state machine.
///
/// Its durable state changes only through journal entries, each of which is applied at once and added to the
/// returned batch. If a batch cannot be committed, the caller must drop the operation and rebuild it with
/// [`replay`](Self::replay).
#[derive(Debug)]
pub struct Operation {
    progress: Progress,
    actor: ActorId,
    key: InstanceKey,
    hints: Arc<PluginHints>,
    seed: u64,
    limits: Limits,
    type_limits: BTreeMap<TypeName, TypeLimits>,
    /// For each type, the scope that becomes part of its new idempotency tokens.
    token_scopes: BTreeMap<TypeName, String>,
    recovery: Recovery,
    /// The user's decisions on unknown creates of earlier operations: the object to adopt, or `None` to
    /// discard.
    decisions: FxHashMap<StepId, Option<(NativeId, Stored)>>,
    edits: Edits,
    /// Rows that the store refused to remove, with the reason.
    refused: FxHashMap<RowId, Failure>,
    schedule: Schedule,
    row_locks: RowLocks,
    /// For each stack, whether no more steps may start in it.
    stopped: Vec<bool>,
    live: LiveWork,
    /// The provider's last progress note for each unfinished call.
    notes: BTreeMap<TrackKey, String>,
    /// The number of consecutive polls of each call that were answered with `SERVICE_UNAVAILABLE`.
    poll_outages: BTreeMap<TrackKey, u32>,
    undoing: Rollback,
    surviving_objects: SurvivingObjectCheck,
    side_effects: SideEffectReads,
    /// The batch that the current input is producing.
    out: Draft,
}

impl Operation {
    /// Creates an operation, along with the records to store before it starts. Nothing is started yet.
    pub fn open(spec: OperationSpec, now: Timestamp) -> (Self, Opening) {
        let mut operation = Self::new(spec);
        let new_rows = operation.progress.add_new_rows();
        let started = Entry::Started {
            plan: operation.progress.plan.hash(),
            actor: operation.actor.clone(),
            seed: operation.seed,
            minted: operation.progress.minted.clone(),
        };
        let started = operation.progress.entry(now, started);
        operation.progress.apply(&started, true, &mut operation.out.touched);
        let events = events::operation_events(&operation.progress, now, EventStatus::Started, None, None);
        operation.schedule.queue_all(&operation.progress.layout);
        (operation, Opening { started, new_rows, events })
    }

    fn new(spec: OperationSpec) -> Self {
        let progress = Progress::new(spec.id, spec.plan, spec.rows, spec.minted);
        Self {
            actor: spec.actor,
            key: spec.key,
            hints: Arc::default(),
            seed: spec.seed,
            limits: spec.limits,
            type_limits: BTreeMap::new(),
            token_scopes: BTreeMap::new(),
            recovery: Recovery::default(),
            decisions: FxHashMap::default(),
            edits: Edits::default(),
            refused: FxHashMap::default(),
            schedule: Schedule::new(&progress.plan, &progress.layout),
            row_locks: RowLocks::default(),
            stopped: vec![false; progress.layout.stacks.len()],
            live: LiveWork::default(),
            notes: BTreeMap::new(),
            poll_outages: BTreeMap::new(),
            undoing: Rollback::default(),
            surviving_objects: SurvivingObjectCheck::default(),
            side_effects: SideEffectReads::NotStarted,
            out: Draft::default(),
            progress,
        }
    }

    /// Notes the user's decision for a `Resolve` step: the object to adopt, or `None` if there is none. Call
    /// this between [`open`](Self::open) and [`start`](Self::start). The decision is not journaled, so if a
    /// crash comes first, the step runs as if there had been none.
    pub fn decide(&mut self, step: StepId, adopt: Option<(NativeId, Stored)>) {
        self.decisions.insert(step, adopt);
    }

    /// Notes the object that the step of a state edit gives its row. It is not journaled, so call this before
    /// [`start`](Self::start) and before [`resume`](Self::resume).
    pub fn set_edited(&mut self, step: StepId, object: Object) {
        self.edits.insert(step, object);
    }

    /// Gives the operation the plugins' hints, which no plan pins.
    pub fn set_hints(&mut self, hints: Arc<PluginHints>) {
        self.hints = hints;
    }

    /// Changes the number of step permits, from the next input on. Steps in progress keep theirs.
    pub fn set_permits(&mut self, permits: usize) {
        self.limits.concurrency = permits;
    }

    /// Sets the limits of a type's calls. They are not journaled, so the driver sets them again after a
    /// replay.
    pub fn set_type_limits(&mut self, type_name: TypeName, limits: TypeLimits) {
        self.type_limits.insert(type_name, limits);
    }

    /// Sets the scope of a type's new tokens. It becomes part of them, so each intent records it.
    pub fn set_token_scope(&mut self, type_name: TypeName, scope: String) {
        self.token_scopes.insert(type_name, scope);
    }

    /// Starts the operation. The records from [`open`](Self::open) must be durable by then.
    pub fn start(&mut self, now: Timestamp) -> Batch {
        self.reinstate(now);
        self.advance(now);
        self.flush()
    }

    /// Gives the rows of a restore their replaced objects back, in its first commit.
    fn reinstate(&mut self, now: Timestamp) {
        let plan = Arc::clone(&self.progress.plan);
        let has_only_started = self.progress.facts.sequence == 1;
        if let Some(RestoreRole::Restore { reinstated }) = &plan.restore
            && has_only_started
            && !self.recovery.restored
        {
            for object in reinstated {
                self.record(now, Entry::Reinstated { object: object.clone() });
            }
        }
    }

    /// Handles an input. Total: one that does not apply, because it is late, a duplicate or about an unknown
    /// step, gives an empty batch.
    pub fn handle(&mut self, now: Timestamp, input: Input) -> Batch {
        if self.is_finished() {
            return Batch::default();
        }
        match input {
            Input::ReadDone { step, answer } => self.on_read(now, step, answer),
            Input::AskDone { step, answer } => self.on_asked(now, step, answer),
            Input::Noted { call, note } => self.on_note(now, call, &note),
            Input::Logged { call, notes } => self.on_logged(now, call, &notes),
            Input::LookupDone { step, found } => self.on_found(now, step, found),
            Input::OwnersFound { step, kind, found } => {
                self.on_owners(now, TrackKey::from_intent(step, kind), found);
            }
            Input::SurvivingObjectsChecked(damage) => self.surviving_objects.on_checked(damage),
            Input::SideEffectsRead(effects) => self.on_side_effects(now, effects),
            Input::PermitGranted { step, kind } => self.on_permit(now, TrackKey::from_intent(step, kind)),
            Input::Answered { call, answer } => self.on_answer(now, call, answer),
            Input::TimerDue(timer) => self.on_timer(now, timer),
            Input::Cancel { force } => self.on_cancel(now, force),
        }
        self.advance(now);
        self.flush()
    }

    /// Starts the retry, poll or resolution that a timer stands for. A timer whose step has moved on is ignored.
    fn on_timer(&mut self, now: Timestamp, timer: TimerKey) {
        match timer {
            TimerKey::Retry(step, kind) => {
                let key = TrackKey::from_intent(step, kind);
                if matches!(self.live.state(key), Some(Activity::Backoff)) {
                    self.live.take(key);
                    self.live.again.insert(key);
                }
            }
            TimerKey::Poll(step, kind) => {
                let key = TrackKey::from_intent(step, kind);
                if matches!(self.live.state(key), Some(Activity::PollPause)) {
                    self.poll(now, key);
                }
            }
            TimerKey::Resolve(step, kind) => {
                let key = TrackKey::from_intent(step, kind);
                match self.live.state(key) {
                    Some(Activity::Doubt) => self.resolve(now, key),
                    Some(Activity::CheckPause(failure)) => {
                        self.find(now, key, Activity::Checking(failure.clone()));
                    }
                    _ => {}
                }
            }
        }
    }

    /// Starts every step that can start. This terminates because each round settles or starts something.
    fn advance(&mut self, now: Timestamp) {
        while !self.is_finished() && self.advance_once(now) {}
    }

    /// Makes the most urgent move that is possible. Returns `false` if the operation must wait for an input.
    fn advance_once(&mut self, now: Timestamp) -> bool {
        if let Some(blocked) = self.schedule.blocked.pop_front() {
            self.on_blocked(now, blocked);
            return true;
        }
        if self.has_free_permit()
            && let Some(key) = self.live.again.pop_first()
        {
            self.dispatch_again(now, key);
            return true;
        }
        if self.recovery.wind_down.is_none()
            && let Some(step) = self.schedule.next(self.has_free_permit())
        {
            self.begin(now, step);
            return true;
        }
        self.cancel_if_settled(now)
            || self.advance_undo(now)
            || self.finish_if_done(now)
            || self.fail_stuck_step(now)
    }

    /// Fails a step that can never start, so that an inconsistent plan does not hang.
    fn fail_stuck_step(&mut self, now: Timestamp) -> bool {
        if !self.live.is_empty() || self.schedule.open == 0 {
            return false;
        }
        let Some(step) = self.schedule.stuck() else { return false };
        let failure = Failure::new(
            ErrorCode::InternalError,
            "The step is waiting for a dependency that will never finish.",
        );
        self.settle(now, TrackKey::forward(step), Outcome::Failed { failure });
        true
    }

    /// Ends the operation if nothing is left to do or to wait for. Returns whether it did.
    fn finish_if_done(&mut self, now: Timestamp) -> bool {
        let idle = self.live.is_empty();
        if self.schedule.open > 0
            || !idle
            || self.undo_is_open()
            || self.surviving_objects.delays_finish(&self.progress, &mut self.out.then)
            || self.side_effects.delays_finish(&self.progress, &self.surviving_objects, &mut self.out.then)
        {
            return false;
        }
        let (status, failure) =
            finish::final_result(&self.progress, &self.recovery, self.surviving_objects.damage());
        let failure = failure.map(|failure| self.recovery.mention_kept(failure));
        self.record(now, Entry::Finished { status, failure: failure.clone() });
        let ended = match status {
            OperationStatus::Succeeded => EventStatus::Succeeded,
            _ => EventStatus::Failed,
        };
        let events = events::operation_events(&self.progress, now, ended, failure.as_ref(), None);
        self.out.events.extend(events);
        self.out.then.push(Act::Finish { status, failure });
        true
    }

    fn on_side_effects(&mut self, now: Timestamp, effects: Vec<(RowId, Stored)>) {
        self.side_effects = SideEffectReads::Done;
        for (row, values) in effects {
            self.record(now, Entry::Affected { row, values });
        }
    }

    /// Applies a journal entry and adds it to the batch.
    fn record(&mut self, now: Timestamp, entry: Entry) {
        let entry = self.progress.entry(now, entry);
        self.progress.apply(&entry, true, &mut self.out.touched);
        self.out.entries.push(entry);
    }

    /// Asks for `act`, and leaves the track in `state` until its result comes.
    fn wait_on(&mut self, now: Timestamp, key: TrackKey, state: Activity, act: Act) {
        self.live.set(&self.progress, now, key, state);
        self.out.then.push(act);
    }

    /// Returns the batch under construction, and starts an empty one.
    fn flush(&mut self) -> Batch {
        std::mem::take(&mut self.out).into_batch(&self.progress.rows)
    }

    fn has_free_permit(&self) -> bool {
        self.live.has_free_permit(self.limits.concurrency)
    }

    fn values(&self) -> Values<'_> {
        Values { progress: &self.progress, key: &self.key, hints: &self.hints }
    }

    fn preconditions(&self) -> Preconditions<'_> {
        Preconditions {
            progress: &self.progress,
            values: self.values(),
            delete_guard: &self.schedule.delete_guard,
            restored: self.recovery.restored,
        }
    }

    fn call_builder(&self) -> CallBuilder<'_> {
        CallBuilder {
            progress: &self.progress,
            values: self.values(),
            token_scopes: &self.token_scopes,
            restored: self.recovery.restored,
        }
    }

    fn retry_rules(&self) -> RetryRules<'_> {
        RetryRules {
            progress: &self.progress,
            limits: &self.limits,
            type_limits: &self.type_limits,
            seed: self.seed,
            restored: self.recovery.restored,
        }
    }

    /// Whether the operation has finished.
    pub fn is_finished(&self) -> bool {
        self.progress.facts.finished.is_some()
    }

    /// Whether it has been canceled.
    pub fn is_canceled(&self) -> bool {
        self.progress.facts.canceled.is_some()
    }

    /// How it ended.
    pub fn status(&self) -> Option<(OperationStatus, Option<&Failure>)> {
        self.progress.facts.finished.as_ref().map(|(status, failure)| (*status, failure.as_ref()))
    }

    /// The stacks whose work stands, once the operation has failed.
    pub fn stack_outcomes(&self) -> BTreeMap<StackId, StackOutcome> {
        stack_outcomes::from_progress(&self.progress, &self.schedule.barriers)
    }

    /// Whether a step of its plan has succeeded. A rollback may have undone it since.
    pub fn is_done(&self, step: &Step) -> bool {
        stack_outcomes::is_done(&self.progress, step)
    }

    /// Its id.
    pub fn id(&self) -> &OperationId {
        &self.progress.id
    }

    /// The plan that it executes.
    pub fn plan(&self) -> &Arc<Plan> {
        &self.progress.plan
    }

    /// The actor who requested it. Calls and recovery run as this actor.
    pub fn actor(&self) -> &ActorId {
        &self.actor
    }

    /// The rows, with all journal entries applied.
    pub fn rows(&self) -> impl Iterator<Item = &Row> {
        self.progress.rows.values()
    }

    /// A row, with all journal entries applied.
    pub fn row(&self, id: &RowId) -> Option<&Row> {
        self.progress.rows.get(id)
    }

    /// The row for one of the plan's row references.
    pub fn row_for(&self, row: &RowRef) -> Option<&Row> {
        self.progress.row_for(row)
    }

    /// The row of a step that has created or updated its object.
    pub fn written_by(&self, step: &Step) -> Option<&Row> {
        self.progress.made_by(step.id).and(self.progress.row_for(&step.row))
    }

    /// The number of the next journal entry.
    pub fn next_sequence(&self) -> u64 {
        self.progress.facts.sequence
    }

    /// Whether the call of a step, or of its undo, is in flight or being polled.
    pub fn has_open_call(&self, step: StepId, undo: bool) -> bool {
        matches!(
            self.live.state(TrackKey { step, undo }),
            Some(Activity::Calling | Activity::PollPause | Activity::Polling)
        )
    }

    /// The steps in progress and the reason that each is waiting, for heartbeats and progress displays.
    pub fn waiting(&self, now: Timestamp) -> Vec<Waiting> {
        self.live.waiting(&self.progress, now)
    }
}
