//! An operation's plan, and the state of its steps and rows according to the journal.

use crate::ReplayError;
use crate::durable_state::{DurableState, Ending, OutcomeKind, Phase, Track, TrackKey};
use crate::fold::fold;
use crate::row_objects::is_same_object;
use crate::schedule::{Consequence, Layout};
use crate::step_outcome::canceled;
use formwork_core_model::{
    Action, Entry, ErrorCode, Failure, IntentKind, JOURNAL_VERSION, JournalEntry, NativeId, Object,
    OpenIntent, OperationId, OperationKind, Ownership, PinnedType, Plan, Row, RowId, RowRef, StackId, Step,
    StepId, Timestamp, TypeAbilities, TypeCapabilities, TypeName,
};
use formwork_planner::can_rename;
use indexmap::{IndexMap, IndexSet};
use rustc_hash::FxHashSet;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The part of an operation that survives a crash. Once the operation is open, only [`apply`](Self::apply) changes it, so
/// a decision that reads nothing else is the same after a replay.
#[derive(Debug)]
pub(crate) struct Progress {
    pub(crate) id: OperationId,
    pub(crate) plan: Arc<Plan>,
    pub(crate) layout: Layout,
    /// The ids of the rows that the plan creates, indexed by their number in the plan.
    pub(crate) minted: Vec<RowId>,
    pub(crate) rows: IndexMap<RowId, Row>,
    /// The state that the journal determines.
    pub(crate) facts: DurableState,
    /// The stacks whose rows the operation stores.
    stacks: FxHashSet<StackId>,
}

impl Progress {
    pub(crate) fn new(id: OperationId, plan: Arc<Plan>, rows: Vec<Row>, minted: Vec<RowId>) -> Self {
        Self {
            id,
            layout: Layout::new(&plan),
            minted,
            rows: rows.into_iter().map(|row| (row.id.clone(), row)).collect(),
            facts: DurableState::new(plan.steps.len()),
            stacks: plan.stacks.iter().map(|stack| stack.id.clone()).collect(),
            plan,
        }
    }

    /// Adds the rows that the plan creates, and returns them.
    pub(crate) fn add_new_rows(&mut self) -> Vec<Row> {
        let new_rows: Vec<Row> = self.new_rows().into_values().collect();
        self.rows.reserve_exact(new_rows.len());
        for row in &new_rows {
            self.rows.insert(row.id.clone(), row.clone());
        }
        new_rows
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

    /// Checks that a journal entry belongs to this operation and can follow those already applied.
    pub(crate) fn check_entry(&self, entry: &JournalEntry) -> Result<(), ReplayError> {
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

    /// Wraps an entry for the journal, with the next sequence number.
    pub(crate) fn entry(&self, now: Timestamp, entry: Entry) -> JournalEntry {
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
    /// other stacks are never stored by this operation, so they are always folded. A row that has to be stored is added
    /// to `touched`.
    pub(crate) fn apply(&mut self, entry: &JournalEntry, folds: bool, touched: &mut IndexSet<RowId>) {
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
            touched.insert(id);
        }
    }

    pub(crate) fn step(&self, step: StepId) -> Option<&Step> {
        self.plan.step(step)
    }

    /// The schema and capabilities of a type, as the plan recorded them.
    pub(crate) fn pinned(&self, type_name: &TypeName) -> Option<&PinnedType> {
        self.plan.types.get(type_name)
    }

    pub(crate) fn capabilities(&self, step: &Step) -> Option<&TypeCapabilities> {
        self.pinned(&step.type_name).map(|pinned| &pinned.capabilities)
    }

    /// The capabilities of the type that was called.
    pub(crate) fn called_capabilities(&self, key: TrackKey) -> Option<&TypeCapabilities> {
        let called = self.intent(key).and_then(|intent| self.pinned(&intent.type_name));
        called.or_else(|| self.pinned(&self.step(key.step)?.type_name)).map(|pinned| &pinned.capabilities)
    }

    /// The abilities that the plan recorded for a type; the defaults for an unknown type.
    pub(crate) fn abilities(&self, type_name: &TypeName) -> TypeAbilities {
        self.plan.abilities(type_name)
    }

    pub(crate) fn is_readable(&self, step: &Step) -> bool {
        self.capabilities(step).is_some_and(|capabilities| capabilities.read)
    }

    /// Which fields the declaration of a step owns.
    pub(crate) fn ownership(&self, step: &Step) -> Ownership {
        self.plan.ownership(step)
    }

    /// Whether a step is an update that keeps its object even if it returns another native id.
    pub(crate) fn may_rename(&self, step: &Step) -> bool {
        step.action == Action::Update
            && self
                .pinned(&step.type_name)
                .is_some_and(|pinned| can_rename(&pinned.schema, &pinned.capabilities))
    }

    /// Whether a step resolves the call of an earlier operation.
    pub(crate) fn resolves(&self, key: TrackKey) -> bool {
        self.step(key.step).is_some_and(|step| step.action == Action::Resolve)
    }

    /// Whether a step can fail without failing the operation.
    pub(crate) fn is_leak(&self, step: StepId) -> bool {
        is_leak(&self.plan, &self.layout, step)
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

    /// The row for one of the plan's row references.
    pub(crate) fn row_for(&self, row: &RowRef) -> Option<&Row> {
        self.rows.get(row.id(&self.minted)?)
    }

    /// The row of a step.
    pub(crate) fn row_of(&self, step: StepId) -> Option<&Row> {
        self.row_for(&self.plan.step(step)?.row)
    }

    /// The open intent of a step or its undo. For a `Resolve` step, this is the earlier operation's intent.
    pub(crate) fn intent(&self, key: TrackKey) -> Option<&OpenIntent> {
        let intent = self.row_of(key.step)?.intent.as_ref()?;
        let own = intent.operation == self.id && TrackKey::from_intent(intent.step, intent.kind) == key;
        let resolves = self.step(key.step)?.action == Action::Resolve;
        (own || (resolves && !key.undo)).then_some(intent)
    }

    /// The kind of effect that a step or its undo has.
    pub(crate) fn kind(&self, key: TrackKey) -> IntentKind {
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

    /// Whether a step's object replaces the row's current one. A create never does: it is planned, and
    /// guarded, only if the row's object is gone. Nor does an update that renames the object.
    pub(crate) fn replaces(&self, key: TrackKey, object: &Object) -> bool {
        let before = self.row_of(key.step).and_then(|row| row.current.as_ref());
        let replaces =
            self.step(key.step).is_some_and(|step| step.action != Action::Create && !self.may_rename(step));
        replaces && before.is_some_and(|before| !is_same_object(before, object))
    }

    /// Whether this operation settled an earlier effect on the row.
    pub(crate) fn was_resolved(&self, row: &Row) -> bool {
        self.facts.own.get(&row.id).is_some_and(|own| own.resolved)
    }

    pub(crate) fn has_written(&self, row: &RowRef) -> bool {
        self.facts.own.get(&self.row_id(row)).is_some_and(|own| own.rises > 0)
    }

    /// Whether a step has a journal entry.
    pub(crate) fn has_begun(&self, step: StepId) -> bool {
        self.facts.steps[step.index()].forward.phase != Phase::Waiting
    }

    pub(crate) fn is_in_flight(&self, key: TrackKey) -> bool {
        self.facts.track(key).is_some_and(Track::is_open)
    }

    /// How a step has ended, if it has.
    pub(crate) fn ending(&self, step: StepId) -> Option<&Ending> {
        self.facts.steps.get(step.index())?.forward.ending()
    }

    /// Whether a step has ended in this way.
    pub(crate) fn has_ended_as(&self, step: StepId, how: OutcomeKind) -> bool {
        self.ending(step).is_some_and(|ending| ending.how == how)
    }

    /// How long a call of the track may take.
    pub(crate) fn timeout_millis(&self, key: TrackKey) -> u64 {
        self.called_capabilities(key).map_or(0, |capabilities| capabilities.timeout_millis)
    }

    /// Whether an earlier call of the track may have taken effect.
    pub(crate) fn is_in_doubt(&self, key: TrackKey) -> bool {
        self.facts.track(key).is_some_and(|track| track.in_doubt)
    }

    /// The current object of a row.
    pub(crate) fn current(&self, row: &RowRef) -> Option<&Object> {
        self.row_for(row)?.current.as_ref()
    }

    /// The replacement that `step` makes room for, if it is the delete that comes first.
    pub(crate) fn replacement_after(&self, step: &Step) -> Option<&Step> {
        if step.action != (Action::Delete { replacing: true }) {
            return None;
        }
        let mut later = self.plan.steps.iter().skip(step.id.index());
        later.find(|other| other.action == Action::Replace && other.row == step.row)
    }

    /// How long the effect of a call may take to become visible, in milliseconds.
    pub(crate) fn settle_millis(&self, key: TrackKey) -> u64 {
        self.called_capabilities(key).map_or(0, |capabilities| capabilities.settle_millis)
    }

    /// Whether a step has ended without being skipped.
    pub(crate) fn took_part(&self, step: StepId) -> bool {
        self.ending(step).is_some_and(|ending| ending.how != OutcomeKind::Skipped)
    }

    /// Whether a step ended with an unknown outcome.
    pub(crate) fn is_unknown(&self, step: StepId) -> bool {
        self.has_ended_as(step, OutcomeKind::Unknown)
    }

    /// Whether the step `on` was a replacement whose create failed with `ALREADY_EXISTS`, so that its fallback runs.
    pub(crate) fn has_collided(&self, on: StepId) -> bool {
        self.has_ended_as(on, OutcomeKind::Collided)
    }

    /// Whether the step `on` has replaced its row's object.
    pub(crate) fn was_replaced(&self, on: StepId) -> bool {
        self.ending(on).is_some_and(|ending| ending.replaced)
    }

    /// The object that a step created, updated or adopted.
    pub(crate) fn made_by(&self, step: StepId) -> Option<NativeId> {
        self.ending(step)?.made.clone()
    }

    pub(crate) fn undo_ending(&self, step: StepId) -> Option<&Ending> {
        self.facts.track(TrackKey { step, undo: true })?.ending()
    }

    /// The effect of a settled step on the steps that wait for it.
    pub(crate) fn consequence(&self, step: StepId) -> Consequence {
        let success = self.ending(step).is_some_and(|ending| ending.how.is_success());
        let leak = self.is_leak(step);
        let cleanup = matches!(self.plan.steps[step.index()].action, Action::Cleanup { .. });
        let teardown = self.plan.kind == OperationKind::Delete;
        // A failed cleanup blocks nothing here; `blocked_by_cleanup` skips the steps that must not run.
        Consequence { pass: success || cleanup, closes_later_waves: !success && !leak && !teardown }
    }

    /// The last journaled failure of a step or its undo, or a generic one if it has none.
    pub(crate) fn last_failure(&self, key: TrackKey) -> Failure {
        let failure = self.facts.track(key).and_then(|track| track.failure.as_deref().cloned());
        failure.unwrap_or_else(|| Failure::new(ErrorCode::OutcomeUnknown, "The outcome is not known."))
    }

    /// The reason to skip the dependents of a step. It names the root failure.
    pub(crate) fn skip_reason(&self, step: StepId) -> Failure {
        let track = self.facts.steps.get(step.index()).map(|facts| &facts.forward);
        if let Some(failure) = track.and_then(|track| track.failure.as_deref()) {
            if self.has_ended_as(step, OutcomeKind::Skipped) {
                return failure.clone();
            }
            let label = self.step(step).map_or("", |step| step.label.as_str());
            let message = format!("not started, because `{label}` failed: {}", failure.message);
            return Failure { code: failure.code.clone(), message, meta: None };
        }
        if self.facts.canceled.is_some() {
            return canceled();
        }
        let rolled = self.facts.rollbacks.last().map(|(_, failure)| failure.clone());
        rolled.unwrap_or_else(|| {
            Failure::new(ErrorCode::Unknown, "not started, because its stack is rolling back")
        })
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
    match plan.step(step).map(|step| &step.action) {
        Some(Action::Cleanup { .. }) => true,
        Some(Action::Delete { replacing: false } | Action::Forget) => {
            layout.stacks[layout.stack_of(step)].rolls_back
        }
        _ => false,
    }
}
