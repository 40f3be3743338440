//! The durable state of an operation, rebuilt from its journal. Applying a record is the only way to change it.

use formwork_core_model::{
    Action, Attempt, Entry, Failure, Guard, IntentKind, JournalEntry, NativeId, OperationStatus, Outcome,
    Plan, RowId, Step, StepId, Timestamp,
};
use rustc_hash::FxHashMap;

/// Identifies a [`Track`]: either a step's forward run or its undo.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct TrackKey {
    pub(crate) step: StepId,
    pub(crate) undo: bool,
}

impl TrackKey {
    pub(crate) fn forward(step: StepId) -> Self {
        Self { step, undo: false }
    }

    pub(crate) fn from_intent(step: StepId, kind: IntentKind) -> Self {
        Self { step, undo: kind == IntentKind::Undo }
    }
}

/// The progress of a step or its undo.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) enum Phase {
    /// Not started.
    #[default]
    Waiting,
    /// A call was about to be made, or was made.
    Calling,
    /// The provider has accepted the call, which is still in progress.
    Accepted { request_id: String, poll_at: Timestamp, deadline: Timestamp },
    /// It will be tried again.
    Backoff { at: Timestamp },
    /// Whether it had an effect is not known.
    Doubtful { resolve_at: Timestamp },
    /// Finished.
    Settled(Ending),
}

/// How a step, or its undo, ended.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Ending {
    pub(crate) how: OutcomeKind,
    /// The number of steps and undos that ended before it.
    pub(crate) order: u32,
    /// The object that it created, updated or adopted.
    pub(crate) made: Option<NativeId>,
    /// Whether it replaced the row's object.
    pub(crate) replaced: bool,
}

/// [`Outcome`] without its contents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OutcomeKind {
    Present,
    Absent,
    Kept,
    NoOp,
    Collided,
    Recorded,
    Forgotten,
    Failed,
    Partial,
    Uncertain,
    Unknown,
    Skipped,
}

impl OutcomeKind {
    pub(crate) fn from_outcome(outcome: &Outcome) -> Self {
        match outcome {
            Outcome::Present { .. } => Self::Present,
            Outcome::Absent { .. } => Self::Absent,
            Outcome::Kept { .. } => Self::Kept,
            Outcome::NoOp => Self::NoOp,
            Outcome::Collided { .. } => Self::Collided,
            Outcome::Recorded { .. } => Self::Recorded,
            Outcome::Forgotten => Self::Forgotten,
            Outcome::Failed { .. } => Self::Failed,
            Outcome::Partial { .. } => Self::Partial,
            Outcome::Uncertain { .. } => Self::Uncertain,
            Outcome::Unknown { .. } => Self::Unknown,
            Outcome::Skipped { .. } => Self::Skipped,
        }
    }

    pub(crate) fn is_success(self) -> bool {
        !matches!(self, Self::Failed | Self::Partial | Self::Uncertain | Self::Unknown | Self::Skipped)
    }
}

/// The journaled state of a step or its undo.
#[derive(Clone, Debug, Default)]
pub(crate) struct Track {
    pub(crate) phase: Phase,
    /// The number of the last attempt; 0 before the first.
    pub(crate) attempt: u32,
    /// How many calls were made in this operation.
    pub(crate) calls: u32,
    /// How many retries were scheduled after a failure.
    pub(crate) retries: u32,
    /// How many times its outcome was recorded as unknown.
    pub(crate) doubts: u32,
    /// Whether an earlier attempt may have had an effect.
    pub(crate) in_doubt: bool,
    /// Whether the provider has accepted one of its calls, and begun to work on it.
    pub(crate) was_accepted: bool,
    /// The latest time at which the provider may start the last call.
    pub(crate) not_after: Timestamp,
    /// The latest time at which a call with an unknown outcome may start; the epoch if there was none.
    pub(crate) may_land_until: Timestamp,
    /// When it began.
    pub(crate) since: Timestamp,
    /// Its last failure.
    pub(crate) failure: Option<Box<Failure>>,
    /// The object that its call acts on.
    pub(crate) acts_on: Option<NativeId>,
}

impl Track {
    pub(crate) fn ending(&self) -> Option<&Ending> {
        match &self.phase {
            Phase::Settled(ending) => Some(ending),
            _ => None,
        }
    }

    pub(crate) fn is_settled(&self) -> bool {
        self.ending().is_some()
    }

    /// Whether it has started and not finished.
    pub(crate) fn is_open(&self) -> bool {
        !matches!(self.phase, Phase::Waiting | Phase::Settled(_))
    }
}

/// The two tracks of a step.
#[derive(Clone, Debug, Default)]
pub(crate) struct StepTracks {
    pub(crate) forward: Track,
    pub(crate) undo: Option<Box<Track>>,
}

/// This operation's effects on a row.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct OwnEffects {
    /// The amount by which it raised the generation.
    pub(crate) rises: u64,
    /// Whether it deleted the object in order to replace it.
    pub(crate) deleted_first: bool,
    /// Whether it resolved an earlier intent and found its object.
    pub(crate) resolved: bool,
}

/// The first cause of the operation's failure.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum FirstFailure {
    Step(StepId),
    Cancel,
}

/// The way in which an operation was canceled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CancelMode {
    /// Calls in flight finish, and stacks roll back as after a failure.
    Graceful,
    /// Calls in flight are abandoned, and nothing is rolled back.
    Forced,
}

/// The journaled state of an operation.
#[derive(Clone, Debug, Default)]
pub(crate) struct DurableState {
    /// The number of the next entry.
    pub(crate) sequence: u64,
    pub(crate) steps: Vec<StepTracks>,
    pub(crate) own: FxHashMap<RowId, OwnEffects>,
    /// The step that started each rollback (`None` for a cancel) and the reason, in order.
    pub(crate) rollbacks: Vec<(Option<StepId>, Failure)>,
    /// The strongest cancel that was requested, if any.
    pub(crate) canceled: Option<CancelMode>,
    pub(crate) first_failure: Option<FirstFailure>,
    /// Steps that failed, in order; skipped ones are not among them.
    pub(crate) failures: Vec<StepId>,
    /// Steps that failed, or were skipped because of one that did, without failing the operation.
    pub(crate) leaks: Vec<StepId>,
    pub(crate) finished: Option<(OperationStatus, Option<Failure>)>,
    ended: u32,
}

impl DurableState {
    pub(crate) fn new(steps: usize) -> Self {
        Self { steps: vec![StepTracks::default(); steps], ..Self::default() }
    }

    pub(crate) fn track(&self, key: TrackKey) -> Option<&Track> {
        let step = self.steps.get(key.step.index())?;
        if key.undo { step.undo.as_deref() } else { Some(&step.forward) }
    }

    fn track_mut(&mut self, key: TrackKey) -> Option<&mut Track> {
        let step = self.steps.get_mut(key.step.index())?;
        Some(if key.undo { step.undo.get_or_insert_default() } else { &mut step.forward })
    }

    /// Applies a journal entry. `is_leak` returns whether a step can fail without failing the operation.
    pub(crate) fn apply(&mut self, entry: &JournalEntry, plan: &Plan, is_leak: impl Fn(StepId) -> bool) {
        self.sequence = entry.sequence + 1;
        match &entry.entry {
            Entry::Started { .. } | Entry::Reinstated { .. } | Entry::Affected { .. } => {}
            Entry::Intent { intent, .. } => {
                let Some(track) = self.begin(TrackKey::from_intent(intent.step, intent.kind), entry.at)
                else {
                    return;
                };
                track.phase = Phase::Calling;
                // An intent that repeats an attempt's number only shortens its deadline, and is not a new
                // call.
                track.calls += u32::from(track.calls == 0 || track.attempt != intent.attempt);
                track.attempt = intent.attempt;
                track.not_after = intent.not_after;
                track.acts_on.clone_from(&intent.native_id);
            }
            Entry::Accepted { attempt, request_id, poll_at, deadline, .. } => {
                let Some(track) = self.begin_attempt(*attempt, entry.at) else { return };
                track.was_accepted = true;
                track.phase = Phase::Accepted {
                    request_id: request_id.clone(),
                    poll_at: *poll_at,
                    deadline: *deadline,
                };
            }
            Entry::RetryAt { attempt, at, failure, in_doubt } => {
                let Some(track) = self.begin_attempt(*attempt, entry.at) else { return };
                track.phase = Phase::Backoff { at: *at };
                track.retries += 1;
                track.in_doubt = *in_doubt;
                track.failure = Some(Box::new(failure.clone()));
            }
            Entry::Ambiguous { attempt, resolve_at, failure } => {
                let Some(track) = self.begin_attempt(*attempt, entry.at) else { return };
                track.phase = Phase::Doubtful { resolve_at: *resolve_at };
                track.doubts += 1;
                track.in_doubt = true;
                track.may_land_until = track.may_land_until.max(track.not_after);
                track.failure = Some(Box::new(failure.clone()));
            }
            Entry::Settled { step, kind, row, outcome } => {
                let key = TrackKey { step: *step, undo: *kind == Some(IntentKind::Undo) };
                self.settle(key, row, outcome, plan, is_leak);
            }
            Entry::RollbackStarted { step, failure } => self.rollbacks.push((*step, failure.clone())),
            Entry::CancelRequested { force } => {
                let is_forced = *force || self.canceled == Some(CancelMode::Forced);
                self.canceled = Some(if is_forced { CancelMode::Forced } else { CancelMode::Graceful });
                self.first_failure.get_or_insert(FirstFailure::Cancel);
            }
            Entry::Finished { status, failure } => self.finished = Some((*status, failure.clone())),
        }
    }

    /// Returns a track for writing, and notes its start time if this is its first entry.
    fn begin(&mut self, key: TrackKey, at: Timestamp) -> Option<&mut Track> {
        let track = self.track_mut(key)?;
        if track.phase == Phase::Waiting {
            track.since = at;
        }
        Some(track)
    }

    /// Like [`begin`](Self::begin), for an entry about the outcome of an attempt.
    fn begin_attempt(&mut self, attempt: Attempt, at: Timestamp) -> Option<&mut Track> {
        let track = self.begin(TrackKey::from_intent(attempt.step, attempt.kind), at)?;
        track.attempt = attempt.number;
        Some(track)
    }

    /// Records the outcome of a step or its undo, its effect on the row, and whether it fails the operation.
    fn settle(
        &mut self,
        key: TrackKey,
        row: &RowId,
        outcome: &Outcome,
        plan: &Plan,
        is_leak: impl Fn(StepId) -> bool,
    ) {
        let order = self.ended;
        self.ended += 1;
        let action = plan.step(key.step).map(|step| &step.action);
        let own = self.own.entry(row.clone()).or_default();
        let how = OutcomeKind::from_outcome(outcome);
        let made = match outcome {
            Outcome::Present { object, .. } | Outcome::Partial { object, .. } => Some(object),
            // Record the adopted object, so that a rollback releases it.
            Outcome::Recorded { object } if matches!(action, Some(Action::Adopt { .. })) => object.as_ref(),
            _ => None,
        };
        let deposes = matches!(outcome, Outcome::Present { deposes: true, .. });
        let replaced = deposes || how == OutcomeKind::Present && action == Some(&Action::Replace);
        let ending = Ending { how, order, made: made.map(|object| object.native_id.clone()), replaced };
        own.rises += u64::from(matches!(how, OutcomeKind::Present | OutcomeKind::Absent));
        own.deleted_first |=
            how == OutcomeKind::Absent && action == Some(&Action::Delete { replacing: true });
        own.resolved |= how == OutcomeKind::Present && action == Some(&Action::Resolve);
        let Some(track) = self.track_mut(key) else { return };
        // A late answer can settle a step a second time. The step is then not counted as a failure again.
        let again = track.is_settled();
        track.phase = Phase::Settled(ending);
        track.in_doubt = false;
        track.failure = outcome.failure().cloned().map(Box::new).or(track.failure.take());
        if key.undo || how.is_success() || again {
            return;
        }
        // A skipped removal leaves its object behind, so it is reported as a leak.
        let stays = how == OutcomeKind::Skipped && matches!(plan.step(key.step), Some(step) if removes(step));
        if is_leak(key.step) || stays {
            self.leaks.push(key.step);
        } else if how != OutcomeKind::Skipped {
            self.failures.push(key.step);
            self.first_failure.get_or_insert(FirstFailure::Step(key.step));
        }
    }

    /// The object that a step deposed by replacing it, if its guard or its call names one.
    pub(crate) fn deposed_by(&self, step: StepId, plan: &Plan) -> Option<NativeId> {
        match &plan.step(step)?.guard {
            Guard::Unchanged { native_id, .. } => Some(native_id.clone()),
            _ => self.steps.get(step.index())?.forward.acts_on.clone(),
        }
    }
}

/// Whether a step deletes an object for good, and not in order to replace it.
fn removes(step: &Step) -> bool {
    step.action == Action::Delete { replacing: false }
}
