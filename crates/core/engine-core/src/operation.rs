//! The operation: its durable state, its outstanding work, and the loop that advances it.

use crate::bystanders::BystanderCheck;
use crate::draft::Draft;
use crate::durable_state::{CancelMode, DurableState, Phase, TrackKey};
use crate::fold::fold;
use crate::live::{Activity, Live};
use crate::rollback::Rollback;
use crate::schedule::{Consequence, Layout, Schedule, StepState};
use crate::side_effects::SideEffectReads;
use crate::withholding::Withholding;
use crate::{Act, Batch, Input, Limits, Opening, OperationSpec, ReplayError, Timer, TimerKey, TypeLimits};
use formwork_core_model::group::keep_unselected;
use formwork_core_model::{
    ActorId, Certainty, Entry, EventStatus, Failure, InstanceKey, IntentKind, JOURNAL_VERSION, JournalEntry,
    NativeId, OpenIntent, OperationId, OperationStatus, Outcome, PinnedType, Plan, PluginHints, Row, RowId,
    RowRef, StackId, Step, StepId, Stored, Timestamp, TypeName,
};
use indexmap::IndexMap;
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// One run of one plan, as a state machine.
///
/// Its durable state changes only through journal entries, each of which is applied at once and added to the
/// returned batch. If a batch cannot be committed, the caller must drop the operation and rebuild it with
/// [`replay`](Self::replay).
#[derive(Debug)]
pub struct Operation {
    pub(crate) id: OperationId,
    pub(crate) plan: Arc<Plan>,
    pub(crate) actor: ActorId,
    pub(crate) key: InstanceKey,
    pub(crate) limits: Limits,
    pub(crate) type_limits: BTreeMap<TypeName, TypeLimits>,
    /// For each type, the scope that becomes part of its new idempotency tokens.
    pub(crate) token_scopes: BTreeMap<TypeName, String>,
    /// The provider's last progress note for each unfinished call.
    pub(crate) notes: BTreeMap<TrackKey, String>,
    /// Whether the process that ran the operation before this one is known to be dead.
    pub(crate) caller_died: bool,
    /// Whether that process may still be running, and so may its calls.
    pub(crate) caller_may_live: bool,
    pub(crate) seed: u64,
    /// The ids of the rows that the plan creates, indexed by their number in the plan.
    pub(crate) minted: Vec<RowId>,
    pub(crate) rows: IndexMap<RowId, Row>,
    pub(crate) layout: Layout,
    /// The state that the journal determines.
    pub(crate) facts: DurableState,
    pub(crate) schedule: Schedule,
    /// The work that is outstanding in this process.
    pub(crate) live: BTreeMap<TrackKey, Live>,
    pub(crate) slots_used: usize,
    /// The number of consecutive polls of each call that were answered with `SERVICE_UNAVAILABLE`.
    pub(crate) poll_outages: BTreeMap<TrackKey, u32>,
    /// Calls that may be made again as soon as a slot is free.
    pub(crate) again: BTreeSet<TrackKey>,
    /// The running step of each row. A row has only one intent at a time.
    pub(crate) busy: FxHashMap<RowId, StepId>,
    /// The steps that wait for each busy row.
    pub(crate) queued: FxHashMap<RowId, Vec<StepId>>,
    /// For each stack, whether no more steps may start in it.
    pub(crate) stopped: Vec<bool>,
    pub(crate) undoing: Rollback,
    pub(crate) bystanders: BystanderCheck,
    pub(crate) side_effects: SideEffectReads,
    pub(crate) hints: Arc<PluginHints>,
    /// The user's decisions on unknown creates of earlier operations: the object to adopt, or `None` to
    /// discard.
    pub(crate) decisions: FxHashMap<StepId, Option<(NativeId, Stored)>>,
    /// The objects that the steps of a state edit give their rows.
    pub(crate) edited: FxHashMap<StepId, formwork_core_model::Object>,
    /// Rows that the store refused to remove, with the reason.
    refused: FxHashMap<RowId, Failure>,
    /// Whether it comes from a backup, and so may only read.
    pub(crate) restored: bool,
    /// Set if it was resumed for a user who has not confirmed its plan.
    pub(crate) withholding: Option<Withholding>,
    /// The batch that the current input is producing.
    pub(crate) out: Draft,
    stacks: FxHashSet<StackId>,
}

impl Operation {
    /// Creates an operation, along with the records to store before it starts. Nothing is started yet.
    pub fn open(spec: OperationSpec, now: Timestamp) -> (Self, Opening) {
        let mut operation = Self::new(spec);
        let new_rows: Vec<Row> = operation.new_rows().into_values().collect();
        operation.rows.reserve_exact(new_rows.len());
        for row in &new_rows {
            operation.rows.insert(row.id.clone(), row.clone());
        }
        let started = Entry::Started {
            plan: operation.plan.hash(),
            actor: operation.actor.clone(),
            seed: operation.seed,
            minted: operation.minted.clone(),
        };
        let started = operation.entry(now, started);
        operation.apply(&started, true);
        let events = operation.operation_events(now, EventStatus::Started, None, None);
        operation.schedule.queue_all(&operation.layout);
        (operation, Opening { started, new_rows, events })
    }

    fn new(spec: OperationSpec) -> Self {
        let layout = Layout::new(&spec.plan);
        let stacks = layout.stacks.len();
        Self {
            schedule: Schedule::new(&spec.plan, &layout),
            facts: DurableState::new(spec.plan.steps.len()),
            layout,
            id: spec.id,
            actor: spec.actor,
            key: spec.key,
            limits: spec.limits,
            type_limits: BTreeMap::new(),
            token_scopes: BTreeMap::new(),
            notes: BTreeMap::new(),
            caller_died: false,
            caller_may_live: false,
            seed: spec.seed,
            minted: spec.minted,
            rows: spec.rows.into_iter().map(|row| (row.id.clone(), row)).collect(),
            live: BTreeMap::new(),
            slots_used: 0,
            poll_outages: BTreeMap::new(),
            again: BTreeSet::new(),
            busy: FxHashMap::default(),
            queued: FxHashMap::default(),
            stopped: vec![false; stacks],
            decisions: FxHashMap::default(),
            edited: FxHashMap::default(),
            refused: FxHashMap::default(),
            undoing: Rollback::default(),
            bystanders: BystanderCheck::default(),
            side_effects: SideEffectReads::NotStarted,
            hints: Arc::default(),
            restored: false,
            withholding: None,
            out: Draft::default(),
            stacks: spec.plan.stacks.iter().map(|stack| stack.id.clone()).collect(),
            plan: spec.plan,
        }
    }

    /// The rows that the plan creates, by their number.
    fn new_rows(&self) -> BTreeMap<u32, Row> {
        let mut rows = BTreeMap::new();
        for step in &self.plan.steps {
            let RowRef::New(number) = step.row else { continue };
            let Some(id) = self.minted.get(number as usize) else { continue };
            rows.entry(number).or_insert_with(|| {
                let stack = step.stack.clone();
                let label = step.label.clone();
                Row::new(id.clone(), stack, label, step.type_name.clone(), step.position)
            });
        }
        rows
    }

    /// Notes the user's decision for a `Resolve` step: the object to adopt, or `None` if there is none. Call
    /// this between [`open`](Self::open) and [`start`](Self::start). The decision is not journaled, so if a
    /// crash comes first, the step runs as if there had been none.
    pub fn decide(&mut self, step: StepId, adopt: Option<(NativeId, Stored)>) {
        self.decisions.insert(step, adopt);
    }

    /// Notes that the store refused to remove a row, before any part of the removal was committed. The steps
    /// and undos that would delete its object then fail. Call this between [`replay`](Self::replay) and
    /// [`resume`](Self::resume). The refusal is not journaled, so after a crash the store is asked again.
    pub fn refuse(&mut self, row: RowId, failure: Failure) {
        self.refused.insert(row, failure);
    }

    /// The store's reason for refusing to remove a step's row, if any.
    pub(crate) fn refusal(&self, step: &Step) -> Option<Failure> {
        self.refused.get(&self.row_id(&step.row)).cloned()
    }

    /// Starts the operation. The records from [`open`](Self::open) must be durable by then.
    pub fn start(&mut self, now: Timestamp) -> Batch {
        self.reinstate(now);
        self.advance(now);
        self.flush()
    }

    /// Rebuilds an operation from its journal. The entries are not folded into its rows again, because the
    /// store commits rows together with the journal.
    ///
    /// # Errors
    /// If the journal does not belong to an operation on this plan.
    pub fn replay(mut spec: OperationSpec, journal: &[JournalEntry]) -> Result<Self, ReplayError> {
        let Some(Entry::Started { plan, actor, seed, minted }) = journal.first().map(|first| &first.entry)
        else {
            return Err(ReplayError::NotStarted);
        };
        let expected = spec.plan.hash();
        if *plan != expected {
            return Err(ReplayError::OtherPlan { expected, found: *plan });
        }
        spec.seed = *seed;
        spec.actor.clone_from(actor);
        spec.minted.clone_from(minted);
        let mut operation = Self::new(spec);
        for entry in journal {
            operation.check_entry(entry)?;
            // `false`: the stored rows already include the entry.
            operation.apply(entry, false);
        }
        operation.rebuild();
        Ok(operation)
    }

    /// Checks that a journal entry belongs to this operation and can follow those already applied.
    fn check_entry(&self, entry: &JournalEntry) -> Result<(), ReplayError> {
        let sequence = entry.sequence;
        if entry.version > JOURNAL_VERSION {
            return Err(ReplayError::Version { sequence, found: entry.version });
        }
        if entry.operation != self.id {
            return Err(ReplayError::OtherOperation { sequence, found: entry.operation.clone() });
        }
        if sequence != self.facts.sequence {
            return Err(ReplayError::Gap { expected: self.facts.sequence, found: sequence });
        }
        let again = sequence > 0 && matches!(entry.entry, Entry::Started { .. });
        if again || self.facts.finished.is_some() {
            return Err(ReplayError::OutOfOrder { sequence });
        }
        match step_of(&entry.entry) {
            Some(step) if self.plan.step(step).is_none() => Err(ReplayError::NoSuchStep { sequence, step }),
            _ => Ok(()),
        }
    }

    /// Rebuilds the schedule from the durable state.
    fn rebuild(&mut self) {
        for at in 0..self.plan.steps.len() {
            let step = self.plan.steps[at].id;
            let track = &self.facts.steps[at].forward;
            if track.is_settled() {
                let consequence = self.consequence(step);
                self.schedule.done(&self.layout, step, consequence);
            } else if track.is_open() {
                self.schedule.begin(&self.layout, step);
                if matches!(track.phase, Phase::Accepted { .. }) {
                    self.schedule.release_followers(&self.layout, step);
                }
                let row = self.row_id(&self.plan.steps[at].row);
                self.busy.insert(row, step);
                self.take_turn(&Arc::clone(&self.plan).steps[at]);
            }
        }
        self.schedule.queue_all(&self.layout);
        // Stop the stacks that the journaled rollbacks and cancels had stopped.
        for (step, _) in self.facts.rollbacks.clone() {
            for stack in self.stops(step) {
                self.stop(stack);
            }
        }
        if self.facts.canceled.is_some() {
            self.stop_all();
        }
    }

    /// Continues after a replay, with the retries, polls, lookups and undos that the journal requires.
    pub fn resume(&mut self, now: Timestamp) -> Batch {
        if let Some((status, failure)) = self.facts.finished.clone() {
            self.out.then.push(Act::Finish { status, failure });
            return self.flush();
        }
        self.reinstate(now);
        for at in 0..self.plan.steps.len() {
            let step = self.plan.steps[at].id;
            for key in [TrackKey::forward(step), TrackKey { step, undo: true }] {
                if self.facts.track(key).is_some_and(crate::durable_state::Track::is_open) {
                    self.resume_track(now, key);
                }
            }
        }
        if self.facts.canceled == Some(CancelMode::Forced) {
            self.abandon_all(now);
        }
        self.advance(now);
        self.flush()
    }

    /// Resumes a step or undo where an earlier process left it.
    fn resume_track(&mut self, now: Timestamp, key: TrackKey) {
        // An operation from a backup may only read, so a read decides the outcome of its open call.
        if self.restored && self.intent(key).is_some() {
            return self.inspect(now, key);
        }
        let Some(track) = self.facts.track(key) else { return };
        let kind = self.kind(key);
        let (state, timer, at) = match track.phase {
            Phase::Calling => {
                // The call was journaled, but its answer was not. Poll for it if the provider can find it by its token;
                // otherwise its outcome is in doubt.
                if self.caller_died {
                    self.cut_off(now, key);
                }
                if self.polls_by_token(key)
                    && let Some(intent) = self.intent(key).cloned()
                {
                    return self.resume_polling(now, key, &intent, intent.token.to_string());
                }
                let failure = Failure::new(
                    formwork_core_model::WireCode::OutcomeUnknown,
                    "The process exited before the provider responded.",
                );
                match self.stray_call_ends(now, key) {
                    Some(over) => self.schedule_resolution(now, key, over, failure),
                    None => self.doubt(now, key, failure, false),
                }
                return;
            }
            Phase::Accepted { poll_at, .. } => (Activity::PollPause, TimerKey::Poll(key.step, kind), poll_at),
            Phase::Backoff { at } => (Activity::Backoff, TimerKey::Retry(key.step, kind), at),
            Phase::Doubtful { resolve_at } => {
                (Activity::Doubt, TimerKey::Resolve(key.step, kind), resolve_at)
            }
            Phase::Waiting | Phase::Settled(_) => return,
        };
        if matches!(state, Activity::Backoff) && self.is_stopped(key) {
            self.abandon(now, key);
            return;
        }
        self.set_live(now, key, state);
        self.out.then.push(Act::SetTimer(Timer { key: timer, at: at.max(now) }));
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
            Input::LookupDone { step, found } => self.on_found(now, step, found),
            Input::OwnersFound { step, kind, found } => self.on_owners(now, TrackKey::of(step, kind), found),
            Input::BystandersChecked(damage) => self.on_bystanders(damage),
            Input::SideEffectsRead(effects) => self.on_side_effects(now, effects),
            Input::PermitGranted { step, kind } => self.on_permit(now, TrackKey::of(step, kind)),
            Input::Answered { call, answer } => self.on_answer(now, call, answer),
            Input::TimerDue(timer) => self.on_timer(now, timer),
            Input::Cancel { force } => self.on_cancel(now, force),
        }
        self.advance(now);
        self.flush()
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
        if self.slot_free()
            && let Some(key) = self.again.pop_first()
        {
            self.dispatch_again(now, key);
            return true;
        }
        if let Some(step) = self.schedule.next(self.slot_free()) {
            self.begin(now, step);
            return true;
        }
        self.advance_undo(now)
            || self.finish_if_done(now)
            || self.cancel_if_parked(now)
            || self.fail_stuck_step(now)
    }

    /// Fails a step that can never start, so that an inconsistent plan does not hang.
    fn fail_stuck_step(&mut self, now: Timestamp) -> bool {
        if !self.live.is_empty() || !self.again.is_empty() || self.schedule.open == 0 {
            return false;
        }
        let Some(step) = self.schedule.stuck() else { return false };
        let failure = Failure::new(
            formwork_core_model::WireCode::InternalError,
            "The step is waiting for a dependency that will never finish.",
        );
        self.settle(now, TrackKey::forward(step), Outcome::Failed { failure });
        true
    }

    /// Applies a journal entry and adds it to the batch.
    pub(crate) fn record(&mut self, now: Timestamp, entry: Entry) {
        let entry = self.entry(now, entry);
        self.apply(&entry, true);
        self.out.entries.push(entry);
    }

    /// Wraps an entry for the journal, with the next sequence number.
    fn entry(&self, now: Timestamp, entry: Entry) -> JournalEntry {
        JournalEntry {
            version: JOURNAL_VERSION,
            operation: self.id.clone(),
            sequence: self.facts.sequence,
            at: now,
            entry,
        }
    }

    /// Applies a journal entry. This is the only mutation of the durable state, both live and on replay.
    ///
    /// `folds` is whether to update rows too; on replay the store's rows already include the entry. Rows of
    /// other stacks are never stored by this operation, so they are always folded.
    fn apply(&mut self, entry: &JournalEntry, folds: bool) {
        let plan = &self.plan;
        let layout = &self.layout;
        self.facts.apply(entry, plan, |step| is_leak(plan, layout, step));
        let id = match &entry.entry {
            Entry::Intent { row, .. } | Entry::Settled { row, .. } | Entry::Affected { row, .. } => {
                row.clone()
            }
            Entry::Reinstated { object } => object.row.clone(),
            Entry::Accepted { attempt, .. } => match self.plan.step(attempt.step) {
                Some(step) => self.row_id(&step.row),
                None => return,
            },
            _ => return,
        };
        let Some(row) = self.rows.get_mut(&id) else { return };
        let own = self.stacks.contains(&row.stack);
        let folds = folds || !own;
        let changed = folds && fold(row, entry, &self.plan, &self.minted);
        if changed && own {
            self.out.touched.insert(id);
        }
    }

    /// Ends a step, or its undo.
    pub(crate) fn settle(&mut self, now: Timestamp, key: TrackKey, mut outcome: Outcome) {
        let Some(step) = self.plan.step(key.step) else { return };
        // Complete the outcome's object before it is journaled: the marks of its secrets, and its unset properties.
        if let Outcome::Present { object, .. } | Outcome::Recorded { object: Some(object) } = &mut outcome
            && let Some(recorded) = &step.recorded
        {
            recorded.apply_to(object);
            self.note_unset(step, object, false);
        }
        if let Outcome::Present { object, .. } | Outcome::Recorded { object: Some(object) } = &mut outcome
            && let Some(earlier) = self.row_for(&step.row).and_then(|row| row.current.as_ref())
        {
            if earlier.certainty == Certainty::Certain {
                keep_unselected(step, &earlier.echo, &mut object.echo);
            }
            formwork_planner::keep_applied_content(&self.hints, step, earlier, object);
        }
        self.follow_marking(step, &mut outcome);
        self.follow_omissions(step, &mut outcome);
        let row = self.row_id(&step.row);
        let called = self.facts.track(key).is_some_and(|track| track.calls > 0);
        let kind = (called || key.undo).then(|| self.kind(key));
        self.take_live(key);
        self.again.remove(&key);
        self.emit_settled(now, key, &row, &outcome);
        self.record(now, Entry::Settled { step: key.step, kind, row: row.clone(), outcome });
        if key.undo {
            self.undone(key.step);
            return;
        }
        let was_done = self.schedule.state(key.step) == StepState::Done;
        let consequence = self.consequence(key.step);
        self.schedule.done(&self.layout, key.step, consequence);
        self.release(&row, key.step);
        // A late answer can settle a step a second time, and then its object may need an undo.
        if was_done {
            self.settled_again(key.step);
        }
    }

    /// Lets the next step of a row begin, and those that waited for this step's turn to end.
    pub(crate) fn release(&mut self, row: &RowId, step: StepId) {
        self.end_turn(step);
        if self.busy.get(row) != Some(&step) {
            return;
        }
        self.busy.remove(row);
        for step in self.queued.remove(row).unwrap_or_default() {
            self.schedule.requeue(step);
        }
    }

    /// The effect of a settled step on the steps that wait for it.
    fn consequence(&self, step: StepId) -> Consequence {
        let success =
            self.facts.steps[step.index()].forward.ending().is_some_and(|ending| ending.how.is_success());
        let leak = self.is_leak(step);
        let cleanup =
            matches!(self.plan.steps[step.index()].action, formwork_core_model::Action::Cleanup { .. });
        let teardown = self.plan.kind == formwork_core_model::OperationKind::Delete;
        // A failed cleanup blocks nothing here; `blocked_by_cleanup` skips the steps that must not run.
        Consequence { pass: success || cleanup, closes_later_waves: !success && !leak && !teardown }
    }

    /// Whether a step can fail without failing the operation.
    pub(crate) fn is_leak(&self, step: StepId) -> bool {
        is_leak(&self.plan, &self.layout, step)
    }

    /// Returns the batch under construction, and starts an empty one.
    fn flush(&mut self) -> Batch {
        std::mem::take(&mut self.out).into_batch(&self.rows)
    }

    /// The row id for one of the plan's row references.
    pub(crate) fn row_id(&self, row: &RowRef) -> RowId {
        match row {
            RowRef::Existing(id) => id.clone(),
            // A plan with more new rows than were minted fails at these steps: no row has this id.
            RowRef::New(number) => {
                self.minted.get(*number as usize).cloned().unwrap_or_else(|| RowId::from(""))
            }
        }
    }

    pub(crate) fn step(&self, step: StepId) -> Option<&Step> {
        self.plan.step(step)
    }

    /// The row of a step.
    pub(crate) fn row_of(&self, step: StepId) -> Option<&Row> {
        self.row_for(&self.plan.step(step)?.row)
    }

    /// The schema and capabilities of a type, as the plan recorded them.
    pub(crate) fn pinned(&self, type_name: &TypeName) -> Option<&PinnedType> {
        self.plan.types.get(type_name)
    }

    /// The open intent of a step or its undo. For a `Resolve` step, this is the earlier operation's intent.
    pub(crate) fn intent(&self, key: TrackKey) -> Option<&OpenIntent> {
        let intent = self.row_of(key.step)?.intent.as_ref()?;
        let own = intent.operation == self.id && TrackKey::of(intent.step, intent.kind) == key;
        let resolves = self.step(key.step)?.action == formwork_core_model::Action::Resolve;
        (own || (resolves && !key.undo)).then_some(intent)
    }

    /// The kind of effect that a step or its undo has.
    pub(crate) fn kind(&self, key: TrackKey) -> IntentKind {
        use formwork_core_model::Action;
        if key.undo {
            return IntentKind::Undo;
        }
        match self.step(key.step).map(|step| &step.action) {
            Some(Action::Update) => IntentKind::Update,
            Some(Action::Delete { .. }) => IntentKind::Delete,
            Some(Action::Cleanup { .. }) => IntentKind::Cleanup,
            Some(Action::Resolve) => self.intent(key).map_or(IntentKind::Create, |intent| intent.kind),
            _ => IntentKind::Create,
        }
    }

    /// Whether the operation has finished.
    pub fn is_finished(&self) -> bool {
        self.facts.finished.is_some()
    }

    /// How it ended.
    pub fn status(&self) -> Option<(OperationStatus, Option<&Failure>)> {
        self.facts.finished.as_ref().map(|(status, failure)| (*status, failure.as_ref()))
    }

    /// Its id.
    pub fn id(&self) -> &OperationId {
        &self.id
    }

    /// The plan that it executes.
    pub fn plan(&self) -> &Arc<Plan> {
        &self.plan
    }

    /// The actor who requested it. Calls and recovery run as this actor.
    pub fn actor(&self) -> &ActorId {
        &self.actor
    }

    /// The rows, with all journal entries applied.
    pub fn rows(&self) -> impl Iterator<Item = &Row> {
        self.rows.values()
    }

    /// A row, with all journal entries applied.
    pub fn row(&self, id: &RowId) -> Option<&Row> {
        self.rows.get(id)
    }

    /// The row for one of the plan's row references.
    pub fn row_for(&self, row: &RowRef) -> Option<&Row> {
        self.rows.get(row.id(&self.minted)?)
    }

    /// Gives the operation the plugins' hints, which no plan pins.
    pub fn set_hints(&mut self, hints: Arc<PluginHints>) {
        self.hints = hints;
    }

    /// The number of the next journal entry.
    pub fn next_sequence(&self) -> u64 {
        self.facts.sequence
    }
}

/// The step that an entry is about.
fn step_of(entry: &Entry) -> Option<StepId> {
    match entry {
        Entry::Intent { intent, .. } => Some(intent.step),
        Entry::Accepted { attempt, .. }
        | Entry::RetryAt { attempt, .. }
        | Entry::Ambiguous { attempt, .. } => Some(attempt.step),
        Entry::Settled { step, .. } => Some(*step),
        Entry::RollbackStarted { step, .. } => *step,
        Entry::Started { .. }
        | Entry::CancelRequested { .. }
        | Entry::Reinstated { .. }
        | Entry::Affected { .. }
        | Entry::Finished { .. } => None,
    }
}

/// Whether a step can fail without failing the operation. A cleanup always can. So can a removal in a stack that would
/// otherwise roll back, since all declared resources exist.
fn is_leak(plan: &Plan, layout: &Layout, step: StepId) -> bool {
    use formwork_core_model::Action;
    match plan.step(step).map(|step| &step.action) {
        Some(Action::Cleanup { .. }) => true,
        Some(Action::Delete { replacing: false } | Action::Forget) => {
            layout.stacks[layout.stack_of(step)].rolls_back
        }
        _ => false,
    }
}
