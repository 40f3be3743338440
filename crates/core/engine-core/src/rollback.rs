//! Rollback: deletes the objects that a failed operation created, dependents first and newest first.
//!
//! An object is *held* if it must stay because a dependent step, its *holder*, was not undone.

use crate::durable_state::{CancelMode, Ending, OutcomeKind, TrackKey};
use crate::live::PendingCall;
use crate::needed::KeepReason;
use crate::operation::Operation;
use formwork_core_model::{
    Action, Event, Failure, InputLeaf, Inputs, NativeId, Outcome, Path, Segment, Step, StepId, Timestamp,
    Undo, WireCode,
};
use formwork_rules::Law;
use rustc_hash::{FxHashMap, FxHashSet};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// Steps ordered by the time they ended, newest first.
type Newest = BTreeSet<(Reverse<u32>, StepId)>;

/// The undos of all stacks that roll back.
#[derive(Debug, Default)]
pub(crate) struct Rollback {
    stage: Stage,
    /// For each step that began, how many of its dependents are not undone yet.
    waiting: FxHashMap<StepId, u32>,
    ready: Newest,
    /// The ready undos of types that run one at a time.
    ready_serial: Newest,
    serial_busy: bool,
    /// Steps that have been subtracted from their dependencies' counts. A step whose late answer arrives
    /// after that may still need an undo, but is subtracted only once.
    counted: FxHashSet<StepId>,
    /// Steps whose objects must stay, each with the dependent step that was not undone.
    held: FxHashMap<StepId, StepId>,
    /// Steps whose objects a remaining object needs, whether or not its step waited for them.
    needed: FxHashMap<StepId, KeepReason>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Stage {
    /// Not started: nothing has failed, or a step is still in flight.
    #[default]
    Before,
    Undoing,
}

impl Operation {
    /// Whether a rollback is due or has undos left to start.
    pub(crate) fn undo_is_open(&self) -> bool {
        let undo = &self.undoing;
        self.will_undo()
            && (undo.stage == Stage::Before || !undo.ready.is_empty() || !undo.ready_serial.is_empty())
    }

    /// Whether the stacks that roll back have stopped, and neither a forced cancel nor a restore from a backup rules
    /// out their undos.
    fn will_undo(&self) -> bool {
        self.layout.rolling_back().next().is_some_and(|stack| self.stopped[stack])
            && self.facts.canceled != Some(CancelMode::Forced)
            && !self.restored
    }

    /// Advances the rollback by one move. Returns whether it made progress.
    pub(crate) fn advance_undo(&mut self, now: Timestamp) -> bool {
        if !self.will_undo() {
            return false;
        }
        if self.undoing.stage == Stage::Before {
            let is_drained = self.is_drained();
            if is_drained {
                self.order_undos(now);
            }
            return is_drained;
        }
        let Some(step) = self.next_undo() else { return false };
        self.undo(now, step);
        true
    }

    /// Whether no step is in flight in the stacks that roll back, and none in another stack that depends on
    /// them.
    fn is_drained(&self) -> bool {
        if self.layout.rolling_back().any(|stack| self.schedule.begun_in(stack) > 0) {
            return false;
        }
        if self.layout.stacks.len() == 1 {
            return true;
        }
        let builds_on = |key: &TrackKey| {
            let mut before = self.step(key.step).into_iter().flat_map(|step| &step.after_steps);
            before.any(|on| self.step(*on).is_some() && self.layout.rolls_back(*on))
        };
        !self.live.keys().chain(&self.again).any(|key| !key.undo && builds_on(key))
    }

    /// Orders the undos: a step is undone after all steps that depend on it, directly or through steps that
    /// have nothing to undo.
    fn order_undos(&mut self, now: Timestamp) {
        if self.facts.canceled.is_some() && self.facts.rollbacks.is_empty() {
            let failure = crate::stop::canceled();
            self.record(now, formwork_core_model::Entry::RollbackStarted { step: None, failure });
        }
        self.undoing.stage = Stage::Undoing;
        self.undoing.needed = self.needed();
        let began: Vec<StepId> = (self.layout.rolling_back())
            .flat_map(|stack| &self.layout.stacks[stack].waves)
            .flat_map(|wave| wave.steps.iter().map(|at| StepId(*at)))
            .filter(|step| self.took_part(*step))
            .collect();
        let mut free = Vec::new();
        for step in &began {
            let dependents = self.layout.dependents(*step);
            let count =
                dependents.filter(|other| self.layout.rolls_back(*other) && self.took_part(*other)).count();
            let count = u32::try_from(count).unwrap_or(u32::MAX);
            self.undoing.waiting.insert(*step, count);
            if count == 0 {
                free.push(*step);
            }
        }
        self.queue_undos(free);
    }

    /// Whether a step has ended without being skipped.
    fn took_part(&self, step: StepId) -> bool {
        let ending = self.facts.steps[step.index()].forward.ending();
        ending.is_some_and(|ending| ending.how != OutcomeKind::Skipped)
    }

    /// Queues the undos of these steps. A step with nothing to undo releases its dependencies instead.
    fn queue_undos(&mut self, mut free: Vec<StepId>) {
        while let Some(step) = free.pop() {
            if !self.needs_undo(step) {
                free.extend(self.count_down(step));
                continue;
            }
            // An earlier process may have left the undo in flight.
            if self
                .facts
                .track(TrackKey { step, undo: true })
                .is_some_and(crate::durable_state::Track::is_open)
            {
                self.undoing.serial_busy |= self.layout.is_serial(step);
                continue;
            }
            let order = self.facts.steps[step.index()].forward.ending().map_or(0, |ending| ending.order);
            let undo = &mut self.undoing;
            let ready = if self.layout.is_serial(step) { &mut undo.ready_serial } else { &mut undo.ready };
            ready.insert((Reverse(order), step));
        }
    }

    /// Counts a step as undone, and returns its dependencies that have no other dependent left to undo.
    fn count_down(&mut self, step: StepId) -> Vec<StepId> {
        let holder = self.holder(step);
        let Some(planned) = self.plan.step(step) else { return Vec::new() };
        // A surviving object holds only the rows that it refers to, not every step that it waited for.
        let survives = holder == Some(step) && self.undo_ending(step).is_none()
            || self.undoing.needed.contains_key(&step);
        let keeps = |on: StepId| {
            !survives || self.plan.step(on).is_some_and(|on| planned.references.contains(&on.row))
        };
        let holder_of = |on: &StepId| match holder {
            Some(holder) => keeps(*on).then_some(holder),
            None => self.is_needed_by_retained(planned, *on).then_some(step),
        };
        // For each dependency, the step that holds its object, if there is one.
        let holders: Vec<Option<StepId>> = planned.after_steps.iter().map(holder_of).collect();
        let Rollback { waiting, held, counted, .. } = &mut self.undoing;
        let again = !counted.insert(step);
        let mut freed = Vec::new();
        for (on, holder) in planned.after_steps.iter().zip(holders) {
            if let Some(count) = waiting.get_mut(on) {
                if let Some(holder) = holder {
                    held.entry(*on).or_insert(holder);
                }
                if again {
                    continue;
                }
                *count = count.saturating_sub(1);
                if *count == 0 {
                    freed.push(*on);
                }
            }
        }
        freed
    }

    /// Whether a step created an object that the rollback retains, and that may need the object of the step `on`. It
    /// may if it refers to that object, or is ordered after it by tier: a Kubernetes object names its namespace and its
    /// CRD without a reference.
    pub(crate) fn is_needed_by_retained(&self, step: &Step, on: StepId) -> bool {
        let needs = |on: &Step| step.references.contains(&on.row) || self.plan.only_follows(step, on);
        step.undo == Undo::KeepRetained
            && self.made_by(step.id).is_some()
            && Law::Contents.is_enforced()
            && self.plan.step(on).is_some_and(needs)
    }

    /// Whether a step refers to the row of `on` as its parent.
    fn is_inside(&self, step: &Step, on: StepId) -> bool {
        let Some(parent) = self.plan.step(on) else { return false };
        let Some(inputs) = &step.inputs else { return false };
        let mut names =
            self.plan.types.get(&step.type_name).into_iter().flat_map(|pinned| &pinned.list_parameters);
        names.any(|name| {
            let path: Path = name.split('.').map(|key| Segment::Key(key.into())).collect();
            matches!(inputs.at(&path), Some(Inputs::Leaf(InputLeaf::Ref(bound))) if bound.row == parent.row)
        })
    }

    /// The step because of which this step's dependencies must stay: itself if its undo failed or its object
    /// survives, or else the dependent that holds it.
    fn holder(&self, step: StepId) -> Option<StepId> {
        if let Some(ending) = self.undo_ending(step) {
            return (!ending.how.is_success()).then_some(step);
        }
        let held = self.undoing.held.get(&step).copied();
        held.or_else(|| self.may_refer(step).then_some(step))
    }

    /// Whether the step's object survives the rollback and may refer to others. An updated object keeps its new state,
    /// and one whose create has an unknown outcome may exist until the next deploy resolves it.
    fn may_refer(&self, step: StepId) -> bool {
        let updates = self.step(step).is_some_and(|step| step.action == Action::Update);
        updates && self.made_by(step).is_some() || self.is_unknown(step)
    }

    /// Whether a step ended with an unknown outcome.
    fn is_unknown(&self, step: StepId) -> bool {
        let ending = self.facts.steps.get(step.index()).and_then(|facts| facts.forward.ending());
        ending.is_some_and(|ending| ending.how == OutcomeKind::Unknown)
    }

    fn undo_ending(&self, step: StepId) -> Option<&Ending> {
        self.facts.track(TrackKey { step, undo: true })?.ending()
    }

    /// Whether a step has made an object, has an undo in the plan, and has not been undone yet.
    fn needs_undo(&self, step: StepId) -> bool {
        let declared = self.step(step).is_some_and(|step| step.undo != Undo::Nothing);
        let undone = self
            .facts
            .track(TrackKey { step, undo: true })
            .is_some_and(crate::durable_state::Track::is_settled);
        declared && !undone && self.made_by(step).is_some()
    }

    /// The object that a step created, updated or adopted.
    pub(crate) fn made_by(&self, step: StepId) -> Option<NativeId> {
        self.facts.steps.get(step.index())?.forward.ending()?.made.clone()
    }

    /// Takes the next ready undo, if the concurrency limit allows one. Undos of serial types go first, one at a time.
    fn next_undo(&mut self) -> Option<StepId> {
        let slot_free = self.slot_free();
        let undo = &mut self.undoing;
        if !slot_free {
            return None;
        }
        if !undo.serial_busy
            && let Some((_, step)) = undo.ready_serial.pop_first()
        {
            return Some(step);
        }
        undo.ready.pop_first().map(|(_, step)| step)
    }

    /// Starts the delete of a step's object, or settles the undo at once if the object must stay.
    fn undo(&mut self, now: Timestamp, step: StepId) {
        let key = TrackKey { step, undo: true };
        let Some(planned) = self.step(step) else { return };
        let Some(native_id) = self.made_by(step) else { return };
        if planned.undo == Undo::KeepRetained {
            self.settle(now, key, Outcome::Kept { native_id });
            return;
        }
        if planned.undo == Undo::Release {
            // Only the record is removed and the object stays, so its dependents do not matter.
            let outcome = match self.refusal(planned) {
                Some(failure) => Outcome::Failed { failure },
                None => Outcome::Forgotten,
            };
            self.settle(now, key, outcome);
            return;
        }
        if let Some(failure) = self.withhold_undo(step).or_else(|| self.why_held(step)) {
            self.settle(now, key, Outcome::Skipped { failure });
            return;
        }
        if let Some(failure) = self.why_not_undone(step) {
            self.settle(now, key, Outcome::Failed { failure });
            return;
        }
        if let Some(failure) = self.undoing.needed.get(&step).map(KeepReason::failure) {
            self.settle(now, key, Outcome::Skipped { failure });
            return;
        }
        self.undoing.serial_busy |= self.layout.is_serial(step);
        // If another row may have the same object, the delete waits for the search for such rows.
        if !self.find_owners(now, key, &native_id) {
            self.request_permit(now, key, PendingCall::Delete(native_id));
        }
    }

    /// Ends an undo whose delete was answered with `ALREADY_EXISTS`. For a provider that plans, this says that the create
    /// took over an object, which stays. Returns `false` for any other call.
    pub(crate) fn release_taken_over(&mut self, now: Timestamp, key: TrackKey) -> bool {
        if !key.undo || !self.step(key.step).is_some_and(|step| self.abilities(&step.type_name).plans) {
            return false;
        }
        let reported = self.out.events.len();
        self.settle(now, key, Outcome::Forgotten);
        if let Some(event) = self.out.events.get_mut(reported) {
            event.note = Some(format!("{} the object existed before this operation", Event::SHARED));
        }
        true
    }

    /// The reason to keep an object whose dependent was not undone and still needs it. It names the root
    /// failure.
    fn why_held(&self, step: StepId) -> Option<Failure> {
        let holder = *self.undoing.held.get(&step)?;
        if self.undo_ending(holder).is_none() {
            let label = self.step(holder).map_or("", |holder| holder.label.as_str());
            let message = if self.is_unknown(holder) {
                format!("kept, because `{label}` may have been created, and would refer to it.")
            } else {
                format!("kept, because `{label}` was updated and now refers to it.")
            };
            return Some(Failure::new(WireCode::Unknown, message));
        }
        if let Some(retained) = self.step(holder).filter(|holder| holder.undo == Undo::KeepRetained) {
            let label = &retained.label;
            let message = if self.is_inside(retained, step) {
                format!("kept, because it contains `{label}`, which is retained.")
            } else {
                format!("kept, because `{label}` stays, and may be in it or need it.")
            };
            return Some(Failure::new(WireCode::Unknown, message));
        }
        let failure = self.last_failure(TrackKey { step: holder, undo: true });
        if self.undo_ending(holder).is_some_and(|ending| ending.how == OutcomeKind::Skipped) {
            return Some(failure);
        }
        let label = self.step(holder).map_or("", |holder| holder.label.as_str());
        let message = format!("kept, because `{label}` could not be rolled back: {}", failure.message);
        Some(Failure { code: failure.code, message, meta: None })
    }

    /// The reason why an undo fails: a surviving object in another stack depends on it, its row has an open
    /// intent, or the store refused because a stack outside this operation refers to it.
    fn why_not_undone(&self, step: StepId) -> Option<Failure> {
        if let Some(refusal) = self.step(step).and_then(|step| self.refusal(step)) {
            return Some(refusal);
        }
        let user = self.layout.dependents(step).find(|other| {
            let made =
                || self.facts.steps[other.index()].forward.ending().is_some_and(|end| end.made.is_some());
            let stays = !self.stopped[self.layout.stack_of(*other)]
                || self.undo_ending(*other).is_some_and(|ending| !ending.how.is_success());
            // The needs of such an object are known, and are not all the steps that it waited for.
            let is_needed = self.undoing.needed.contains_key(other);
            stays && made() && !is_needed || self.still_refers(*other, step)
        });
        if let Some(user) = user.and_then(|user| self.step(user)) {
            let message = format!("`{}` in another stack depends on it.", user.label);
            return Some(Failure::new(WireCode::Unknown, message));
        }
        let intent = self.row_of(step)?.intent.as_ref()?;
        let message = format!("The outcome of a call in operation `{}` is unknown.", intent.operation);
        Some(Failure::new(WireCode::OutcomeUnknown, message))
    }

    /// Whether a step of another stack left its row referring to the row of `step`, as a move to a new target does.
    fn still_refers(&self, other: StepId, step: StepId) -> bool {
        let Some((referrer, row)) = self.row_of(other).zip(self.row_of(step)) else { return false };
        self.layout.stack_of(other) != self.layout.stack_of(step)
            && self.took_part(other)
            && referrer.is_live()
            && referrer.references.contains(&row.id)
    }

    /// Releases the undos that waited for this one, whether it succeeded or not.
    pub(crate) fn undone(&mut self, step: StepId) {
        if self.layout.is_serial(step) {
            self.undoing.serial_busy = false;
        }
        let freed = self.count_down(step);
        self.queue_undos(freed);
    }

    /// Handles a step that a late answer settled again: its object is undone with the rest.
    pub(crate) fn settled_again(&mut self, step: StepId) {
        if self.undoing.stage == Stage::Undoing && self.layout.rolls_back(step) && self.needs_undo(step) {
            self.queue_undos(vec![step]);
        }
    }
}
