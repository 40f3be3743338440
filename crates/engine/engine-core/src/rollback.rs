//! Orders the undos of a rollback, dependents first and newest first, and decides which objects must stay.
//!
//! An object must stay if a step that depends on it was not undone.

use crate::barriers::{self, Barriers};
use crate::durable_state::{OutcomeKind, TrackKey};
use crate::live::LiveWork;
use crate::needed;
use crate::needed::KeepReason;
use crate::progress::Progress;
use crate::schedule::Schedule;
use formwork_core_model::{Action, ErrorCode, Failure, InputLeaf, Inputs, Path, Segment, Step, StepId, Undo};
use rustc_hash::{FxHashMap, FxHashSet};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// Steps ordered by the time they ended, newest first.
type Newest = BTreeSet<(Reverse<u32>, StepId)>;

/// The undos of all stacks that roll back.
#[derive(Debug, Default)]
pub(crate) struct Rollback {
    /// It starts once a step has failed, and none is in flight any more.
    has_started: bool,
    /// For each step that began, how many of its dependents are not undone yet.
    waiting: FxHashMap<StepId, u32>,
    /// The order between stacks, in reverse.
    barriers: Barriers,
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

impl Rollback {
    pub(crate) fn has_started(&self) -> bool {
        self.has_started
    }

    /// Whether an undo no longer waits for its dependents, and has not begun.
    pub(crate) fn has_ready(&self) -> bool {
        !self.ready.is_empty() || !self.ready_serial.is_empty()
    }

    /// Orders the undos: a step is undone after all steps that depend on it, directly or through steps that
    /// have nothing to undo.
    pub(crate) fn start(&mut self, progress: &Progress) {
        self.has_started = true;
        self.needed = needed::find(progress);
        let began: Vec<StepId> = (progress.layout.rolling_back())
            .flat_map(|stack| &progress.layout.stacks[stack].waves)
            .flat_map(|wave| wave.steps.iter().map(|at| StepId(*at)))
            .filter(|step| progress.took_part(*step))
            .collect();
        for step in &began {
            let dependents = progress.layout.dependents(*step);
            let count = dependents
                .filter(|other| progress.layout.rolls_back(*other) && progress.took_part(*other))
                .count();
            let count = u32::try_from(count).unwrap_or(u32::MAX);
            self.waiting.insert(*step, count);
        }
        let has_begun = |step: StepId| self.waiting.contains_key(&step);
        self.barriers = Barriers::reversed(barriers::in_plan(&progress.plan), has_begun);
        for held in self.barriers.held() {
            *self.waiting.entry(held).or_default() += 1;
        }
        let free = began.into_iter().filter(|step| self.waiting[step] == 0).collect();
        self.queue_undos(progress, free);
    }

    /// Queues the undos of these steps. A step with nothing to undo releases its dependencies instead.
    fn queue_undos(&mut self, progress: &Progress, mut free: Vec<StepId>) {
        while let Some(step) = free.pop() {
            if !needs_undo(progress, step) {
                free.extend(self.count_down(progress, step));
                continue;
            }
            // An earlier process may have left the undo in flight.
            if progress.is_in_flight(TrackKey { step, undo: true }) {
                self.begin_undo(progress, step);
                continue;
            }
            let order = progress.ending(step).map_or(0, |ending| ending.order);
            let ready =
                if progress.layout.is_serial(step) { &mut self.ready_serial } else { &mut self.ready };
            ready.insert((Reverse(order), step));
        }
    }

    /// Counts a step as undone, and returns its dependencies that have no other dependent left to undo.
    fn count_down(&mut self, progress: &Progress, step: StepId) -> Vec<StepId> {
        let holder = self.holder(progress, step);
        let Some(planned) = progress.plan.step(step) else { return Vec::new() };
        // A surviving object holds only the rows that it refers to, not every step that it waited for.
        let survives =
            holder == Some(step) && progress.undo_ending(step).is_none() || self.needed.contains_key(&step);
        let keeps = |on: StepId| {
            !survives || progress.plan.step(on).is_some_and(|on| planned.references.contains(&on.row))
        };
        let holder_of = |on: &StepId| match holder {
            Some(holder) => keeps(*on).then_some(holder),
            None => needed::is_needed_by_retained(progress, planned, *on).then_some(step),
        };
        // For each dependency, the step that holds its object, if there is one.
        let holders: Vec<Option<StepId>> = planned.after_steps.iter().map(holder_of).collect();
        let Self { waiting, held, counted, barriers, .. } = self;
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
        for released in barriers.pass(step) {
            let count = waiting.entry(released).or_default();
            *count = count.saturating_sub(1);
            if *count == 0 {
                freed.push(released);
            }
        }
        freed
    }

    /// The step because of which this step's dependencies must stay: itself if its undo failed or its object
    /// survives, or else the dependent that holds it.
    fn holder(&self, progress: &Progress, step: StepId) -> Option<StepId> {
        if let Some(ending) = progress.undo_ending(step) {
            return (!ending.how.is_success()).then_some(step);
        }
        let held = self.held.get(&step).copied();
        held.or_else(|| may_refer(progress, step).then_some(step))
    }

    /// Takes the next ready undo. Undos of serial types go first, one at a time.
    pub(crate) fn next_undo(&mut self) -> Option<StepId> {
        if !self.serial_busy
            && let Some((_, step)) = self.ready_serial.pop_first()
        {
            return Some(step);
        }
        self.ready.pop_first().map(|(_, step)| step)
    }

    /// Notes that an undo is in progress. One of a serial type holds back the others.
    pub(crate) fn begin_undo(&mut self, progress: &Progress, step: StepId) {
        self.serial_busy |= progress.layout.is_serial(step);
    }

    /// The reason to keep an object whose dependent was not undone and still needs it. It names the root
    /// failure.
    pub(crate) fn why_held(&self, progress: &Progress, step: StepId) -> Option<Failure> {
        let holder = *self.held.get(&step)?;
        if progress.undo_ending(holder).is_none() {
            let label = progress.step(holder).map_or("", |holder| holder.label.as_str());
            let message = if progress.is_unknown(holder) {
                format!("kept, because `{label}` may have been created, and would refer to it.")
            } else {
                format!("kept, because `{label}` was updated and now refers to it.")
            };
            return Some(Failure::new(ErrorCode::Unknown, message));
        }
        if let Some(retained) = progress.step(holder).filter(|holder| holder.undo == Undo::KeepRetained) {
            let label = &retained.label;
            let message = if is_inside(progress, retained, step) {
                format!("kept, because it contains `{label}`, which is retained.")
            } else {
                format!("kept, because `{label}` stays, and may be in it or need it.")
            };
            return Some(Failure::new(ErrorCode::Unknown, message));
        }
        let failure = progress.last_failure(TrackKey { step: holder, undo: true });
        if progress.undo_ending(holder).is_some_and(|ending| ending.how == OutcomeKind::Skipped) {
            return Some(failure);
        }
        let label = progress.step(holder).map_or("", |holder| holder.label.as_str());
        let message = format!("kept, because `{label}` could not be rolled back: {}", failure.message);
        Some(Failure { code: failure.code, message, meta: None })
    }

    /// The reason why an undo fails: a surviving object in another stack depends on it, or its row has an open intent.
    /// `stopped` says of each stack whether it has stopped.
    pub(crate) fn why_not_undone(
        &self,
        progress: &Progress,
        stopped: &[bool],
        step: StepId,
    ) -> Option<Failure> {
        let user = progress.layout.dependents(step).find(|other| {
            let made = || progress.ending(*other).is_some_and(|end| end.made.is_some());
            let stays = !stopped[progress.layout.stack_of(*other)]
                || progress.undo_ending(*other).is_some_and(|ending| !ending.how.is_success());
            // The needs of such an object are known, and are not all the steps that it waited for.
            let is_needed = self.needed.contains_key(other);
            stays && made() && !is_needed || still_refers(progress, *other, step)
        });
        if let Some(user) = user.and_then(|user| progress.step(user)) {
            let message = format!("`{}` in another stack depends on it.", user.label);
            return Some(Failure::new(ErrorCode::Unknown, message));
        }
        let intent = progress.row_of(step)?.intent.as_ref()?;
        let message = format!("The outcome of a call in operation `{}` is unknown.", intent.operation);
        Some(Failure::new(ErrorCode::OutcomeUnknown, message))
    }

    /// The reason to keep an object that a remaining one needs.
    pub(crate) fn why_needed(&self, step: StepId) -> Option<Failure> {
        self.needed.get(&step).map(KeepReason::failure)
    }

    /// Releases the undos that waited for this one, whether it succeeded or not.
    pub(crate) fn undone(&mut self, progress: &Progress, step: StepId) {
        if progress.layout.is_serial(step) {
            self.serial_busy = false;
        }
        let freed = self.count_down(progress, step);
        self.queue_undos(progress, freed);
    }

    /// Handles a step that a late answer settled again: its object is undone with the rest.
    pub(crate) fn settled_again(&mut self, progress: &Progress, step: StepId) {
        if self.has_started && progress.layout.rolls_back(step) && needs_undo(progress, step) {
            self.queue_undos(progress, vec![step]);
        }
    }
}

/// Whether no step is in flight in the stacks that roll back, and none in another stack that depends on
/// them.
pub(crate) fn is_drained(progress: &Progress, schedule: &Schedule, live: &LiveWork) -> bool {
    if progress.layout.rolling_back().any(|stack| schedule.begun_in(stack) > 0) {
        return false;
    }
    if progress.layout.stacks.len() == 1 {
        return true;
    }
    let builds_on = |key: &TrackKey| {
        let mut before = progress.step(key.step).into_iter().flat_map(|step| &step.after_steps);
        before.any(|on| progress.step(*on).is_some() && progress.layout.rolls_back(*on))
    };
    !live.keys().any(|key| !key.undo && builds_on(key))
}

/// Whether a step has made an object, has an undo in the plan, and has not been undone yet.
fn needs_undo(progress: &Progress, step: StepId) -> bool {
    let declared = progress.step(step).is_some_and(|step| step.undo != Undo::Nothing);
    declared && progress.undo_ending(step).is_none() && progress.made_by(step).is_some()
}

/// Whether the step's object survives the rollback and may refer to others. An updated object keeps its new state,
/// and one whose create has an unknown outcome may exist until the next deploy resolves it.
fn may_refer(progress: &Progress, step: StepId) -> bool {
    let updates = progress.step(step).is_some_and(|step| step.action == Action::Update);
    updates && progress.made_by(step).is_some() || progress.is_unknown(step)
}

/// Whether a step refers to the row of `on` as its parent.
fn is_inside(progress: &Progress, step: &Step, on: StepId) -> bool {
    let Some(parent) = progress.plan.step(on) else { return false };
    let Some(inputs) = &step.inputs else { return false };
    let mut names =
        progress.plan.types.get(&step.type_name).into_iter().flat_map(|pinned| &pinned.list_parameters);
    names.any(|name| {
        let path: Path = name.split('.').map(|key| Segment::Key(key.into())).collect();
        matches!(inputs.at(&path), Some(Inputs::Leaf(InputLeaf::Ref(bound))) if bound.row == parent.row)
    })
}

/// Whether a step of another stack left its row referring to the row of `step`, as a move to a new target does.
fn still_refers(progress: &Progress, other: StepId, step: StepId) -> bool {
    let Some((referrer, row)) = progress.row_of(other).zip(progress.row_of(step)) else { return false };
    progress.layout.stack_of(other) != progress.layout.stack_of(step)
        && progress.took_part(other)
        && referrer.is_live()
        && referrer.references.contains(&row.id)
}
