//! Applies journal entries to rows. Nothing else changes a row. It is used while running, on replay for rows
//! that the operation does not store, and to test that a store's rows are the fold of its journal.

use crate::row_objects::{deposed_position, is_same_object};
use formwork_core_model::{
    Action, Certainty, EditRole, Entry, Failure, IntentKind, JournalEntry, NativeId, Object,
    OperationErrorCode, Outcome, Path, Plan, Row, RowId, RowStatus, Step, StepId,
};
use formwork_planner::{PatchMark, with_values, without_baseline};

/// Applies an entry to a row, and returns whether the row changed. The store updates the row's revision.
/// `minted` holds the ids of the plan's new rows, from the journal's `started` entry.
///
/// Pure and total: an entry about another row, or about a step that the plan does not have, changes nothing.
pub fn fold(row: &mut Row, entry: &JournalEntry, plan: &Plan, minted: &[RowId]) -> bool {
    match &entry.entry {
        Entry::Intent { row: id, intent } if *id == row.id => {
            if let Some(step) = plan.step(intent.step) {
                add_references(row, step, minted);
                if step.action == Action::Create && row.current.is_none() {
                    copy_patch_mark(row, step);
                }
            }
            row.intent = Some((**intent).clone());
            true
        }
        Entry::Accepted { attempt, request_id, native_id, .. } => {
            let Some(intent) = &mut row.intent else { return false };
            if intent.operation != entry.operation || intent.step != attempt.step {
                return false;
            }
            intent.request_id = Some(request_id.clone());
            intent.native_id = native_id.clone().or(intent.native_id.take());
            true
        }
        Entry::Settled { step, kind, row: id, outcome } if *id == row.id => {
            let Some(planned) = plan.step(*step) else { return false };
            let pinned = plan.types.get(&planned.type_name);
            let unreadable = pinned.is_some_and(|pinned| !pinned.capabilities.read);
            // An update of a provider that plans is polled only because the call itself is slow.
            let polls_wait = pinned.is_some_and(|pinned| !pinned.abilities.plans);
            let was_waiting = row.intent.as_ref().is_some_and(|intent| {
                polls_wait && intent.kind == IntentKind::Update && intent.request_id.is_some()
            });
            let settled =
                SettledStep { entry, step: planned, id: *step, kind: *kind, minted, unreadable, was_waiting };
            settled.fold(row, outcome)
        }
        Entry::Affected { row: id, values } if *id == row.id => {
            let Some(object) = &mut row.current else { return false };
            let members = values.members().into_iter().flatten();
            let values: Vec<_> = members.map(|(name, value)| (Path::root().key(name), value)).collect();
            let is_affected = |mark: &Path| values.iter().any(|(path, _)| path.contains(mark));
            object.echo = with_values(&without_baseline(&object.echo, is_affected), &values);
            // The last sync is older, and would now differ from the response.
            if let Some((seen, _)) = &mut object.observed {
                *seen = with_values(seen, &values);
            }
            true
        }
        Entry::Reinstated { object } if object.row == row.id => {
            object.apply_to(row);
            true
        }
        _ => false,
    }
}

/// Marks the row of a patch's create before the call, which may leave an object even if it never succeeds.
fn copy_patch_mark(row: &mut Row, step: &Step) {
    let mark = PatchMark::from_metadata(&step.metadata);
    if mark != PatchMark::from_metadata(row.declared_metadata()) {
        let mut metadata = row.declared_metadata().clone();
        mark.unwrap_or_default().write_to(&mut metadata);
        row.declare_metadata(metadata);
    }
}

/// A settled step, or undo, that is folded into its row.
struct SettledStep<'a> {
    entry: &'a JournalEntry,
    step: &'a Step,
    id: StepId,
    kind: Option<IntentKind>,
    minted: &'a [RowId],
    /// Whether objects of the step's type can't be read.
    unreadable: bool,
    /// Whether the provider had accepted an update, and was being polled for its end.
    was_waiting: bool,
}

impl SettledStep<'_> {
    /// Applies the step's outcome to its row, and returns whether the row changed.
    fn fold(&self, row: &mut Row, outcome: &Outcome) -> bool {
        let acted_on = self.acted_on(row);
        // After these two outcomes an intent stays open, for a later operation to resolve.
        if !matches!(outcome, Outcome::Unknown { .. } | Outcome::Skipped { .. }) {
            self.close_intent(row);
        }
        match outcome {
            Outcome::Present { object, deposes } => self.present(row, object, *deposes),
            Outcome::Absent { native_id } => self.absent(row, native_id),
            Outcome::Kept { native_id } => {
                if matches!(self.step.action, Action::Cleanup { .. })
                    && !self.is_undo()
                    && let Some(position) = deposed_position(row, self.step, native_id)
                {
                    row.deposed.remove(position);
                }
            }
            Outcome::NoOp => return self.no_op(row),
            Outcome::Collided { .. } => {}
            Outcome::Recorded { object } => self.recorded(row, object.as_deref()),
            Outcome::Forgotten => {
                row.current = None;
                row.intent = None;
                self.mark_deleted(row);
            }
            Outcome::Failed { failure } => {
                let current = row.current.as_ref().map(|object| &object.native_id);
                if self.proves_absence(failure) && current == acted_on.as_ref() {
                    row.current = None;
                }
                self.failed(row, failure);
            }
            Outcome::Unknown { failure } => self.failed(row, failure),
            Outcome::Partial { object, failure } => {
                // An object was created, so the next attempt is a new effect and needs a new token. Otherwise
                // a provider that remembers tokens would return this failure forever.
                row.generation = row.generation.next();
                self.add_partial(row, object);
                self.failed(row, failure);
            }
            Outcome::Uncertain { failure } => {
                // This is the second effect in a row that may have happened. Repeating the first with its old
                // token would only return its old result, so start a new generation.
                if acted_on.is_some_and(|native_id| mark_uncertain(row, self.step, &native_id)) {
                    row.generation = row.generation.next();
                }
                if self.was_waiting {
                    self.failed(row, &failure.clone().waiting_again());
                } else {
                    self.failed(row, failure);
                }
            }
            Outcome::Skipped { .. } => return false,
        }
        if matches!(outcome, Outcome::Present { .. } | Outcome::Recorded { object: Some(_) }) {
            row.bind_references(self.step, self.minted);
        }
        true
    }

    /// Whether the step has no declaration behind it. The read of a data source has one.
    fn declares_nothing(&self) -> bool {
        self.step.action == Action::Resolve || self.step.action == Action::Read && self.step.inputs.is_none()
    }

    fn is_undo(&self) -> bool {
        self.kind == Some(IntentKind::Undo)
    }

    /// Whether `NOT_FOUND` from an update proves that the object is gone. It does for a type that cannot be
    /// read: nothing else would reveal it, and every later update would fail in the same way.
    fn proves_absence(&self, failure: &Failure) -> bool {
        let not_found = failure.code == OperationErrorCode::NotFound.as_str();
        self.unreadable && self.kind == Some(IntentKind::Update) && not_found
    }

    /// The object that the step's call acts on.
    fn acted_on(&self, row: &Row) -> Option<NativeId> {
        let named = row.intent.as_ref().and_then(|intent| intent.native_id.clone());
        let current = || row.current.as_ref().map(|object| object.native_id.clone());
        match self.step.action {
            Action::Cleanup { .. } => named,
            _ => named.or_else(current),
        }
    }

    /// Closes the step's own intent, or the earlier one that the step resolves.
    fn close_intent(&self, row: &mut Row) {
        let own = |intent: &formwork_core_model::OpenIntent| {
            intent.operation == self.entry.operation && intent.step == self.id
        };
        if row.intent.as_ref().is_some_and(|intent| own(intent) || self.step.action == Action::Resolve) {
            row.intent = None;
        }
    }

    /// Makes a created or updated object the row's current one.
    fn present(&self, row: &mut Row, object: &Object, deposes: bool) {
        let before = row.current.replace(object.clone());
        let fresh = before.is_none();
        if let Some(before) = before.filter(|before| deposes && !is_same_object(before, object)) {
            depose(row, before);
        }
        row.deposed.retain(|deposed| !is_same_object(deposed, object));
        row.generation = row.generation.next();
        row.status = match self.step.action {
            Action::Update | Action::Replace => RowStatus::Updated,
            Action::Resolve if !fresh => RowStatus::Updated,
            _ => RowStatus::Created,
        };
        row.failure = None;
        self.declare(row);
    }

    /// Records a partly created object. If the row has a working object it keeps that, and the new one is
    /// deposed. The row has none if the step is a create, which is planned and guarded only when the old
    /// object is gone, or if the new object has the same caller-chosen id.
    ///
    /// A new object that may still become ready deposes the old one instead, which stays until it is ready.
    fn add_partial(&self, row: &mut Row, object: &Object) {
        let works = |current: &Object| self.step.action != Action::Create && !is_same_object(current, object);
        let has_working = row.current.as_ref().is_some_and(works);
        if has_working && object.certainty != Certainty::Uncertain {
            return depose(row, object.clone());
        }
        row.deposed.retain(|deposed| !is_same_object(deposed, object));
        // The earlier failure was about another object.
        row.failure = None;
        let previous = row.current.replace(object.clone());
        if has_working && let Some(old) = previous {
            depose(row, old);
            row.type_name = object.type_name.clone();
        }
    }

    /// Removes a deleted object from the row.
    fn absent(&self, row: &mut Row, native_id: &NativeId) {
        row.generation = row.generation.next();
        if let Some(position) = deposed_position(row, self.step, native_id) {
            row.deposed.remove(position);
            return;
        }
        if row.current.as_ref().is_none_or(|current| current.native_id != *native_id) {
            return;
        }
        row.current = None;
        // The row stays, because the replacement's create follows.
        if self.step.action == (Action::Delete { replacing: true }) && !self.is_undo() {
            row.status = RowStatus::Pending;
            return;
        }
        self.mark_deleted(row);
    }

    /// Marks a row that has no object left as deleted. If the object was the remains of a failed step, the
    /// row keeps that failure.
    fn mark_deleted(&self, row: &mut Row) {
        row.references.clear();
        row.referents.clear();
        if !(self.is_undo() && row.status == RowStatus::Failed) {
            row.status = RowStatus::Deleted;
            row.failure = None;
        }
    }

    /// Applies a step that had nothing to do, and returns whether the row changed. An update or replacement whose
    /// condition did not hold still applies the declaration's annotations. A planned no-op only clears an earlier
    /// failure.
    fn no_op(&self, row: &mut Row) -> bool {
        match self.step.action {
            Action::Update | Action::Replace => {
                if let Some(current) = &mut row.current {
                    current.deletion_policy = self.step.deletion_policy;
                }
                clear_failure(row);
                self.declare(row);
                true
            }
            Action::NoOp => clear_failure(row),
            Action::Resolve => true,
            _ => false,
        }
    }

    /// Applies a step that changed only the state, without a call that writes.
    fn recorded(&self, row: &mut Row, object: Option<&Object>) {
        let had = row.current.is_some();
        let stays_unready = row.is_unready() && !matches!(self.step.action, Action::Adopt { .. });
        if let Some(object) = object {
            row.current = Some(object.clone());
        }
        if self.declares_nothing() || self.step.records_only_policy() {
            return;
        }
        if let Some(role) = self.step.edit_role() {
            return self.edited(row, role, had);
        }
        if stays_unready {
            return self.declare(row);
        }
        if row.current.is_some() && !matches!(row.status, RowStatus::Created | RowStatus::Updated) {
            row.status = if had { RowStatus::Updated } else { RowStatus::Created };
        }
        if !matches!(self.step.action, Action::Rename { .. }) {
            row.failure = None;
        }
        self.declare(row);
    }

    /// Completes a row that a state edit has changed or created. `had` is whether the row had an object before the
    /// edit. The row's failure stays.
    fn edited(&self, row: &mut Row, role: &EditRole, had: bool) {
        let is_provisional = row.is_provisional() || !had || *role == EditRole::Follows;
        if !had && row.current.is_some() {
            row.status = RowStatus::Created;
        }
        self.declare(row);
        if is_provisional {
            row.mark_provisional();
        }
    }

    /// Marks the row as failed. A failed cleanup, undo or read does not affect the resource's status. An unready object
    /// stays unready. A data source keeps the failure of its read, since its stored values may be outdated.
    fn failed(&self, row: &mut Row, failure: &Failure) {
        if self.step.action == Action::Read && !self.declares_nothing() && row.current.is_some() {
            row.failure = Some(failure.clone());
        }
        if self.is_undo() || matches!(self.step.action, Action::Cleanup { .. } | Action::Read) {
            return;
        }
        row.status = RowStatus::Failed;
        row.failure = Some(if row.is_unready() { failure.clone().waiting_again() } else { failure.clone() });
        if !row.is_live() {
            row.references.clear();
        }
    }

    /// Copies the row's own fields from the declaration: label, position, type, metadata and references.
    fn declare(&self, row: &mut Row) {
        if self.declares_nothing() {
            return;
        }
        row.label = self.step.label.clone();
        row.position = self.step.position;
        if matches!(self.step.action, Action::Rename { .. }) {
            return self.move_row(row);
        }
        row.type_name = self.step.type_name.clone();
        row.declare_metadata(self.step.metadata.clone());
        row.references.clear();
        add_references(row, self.step, self.minted);
    }

    /// Moves the row to the step's stack and target, if the step is a move.
    fn move_row(&self, row: &mut Row) {
        let Some(source) = self.step.move_source() else { return };
        row.stack = self.step.stack.clone();
        if let Some(old) = source.target {
            row.retarget(old, &self.step.target);
            row.references.clear();
            add_references(row, self.step, self.minted);
        }
    }
}

/// Clears a failed row's failure if its object is certain and ready, and it has no open intent. Returns whether it did.
fn clear_failure(row: &mut Row) -> bool {
    let known = row.current.as_ref().is_some_and(|object| object.certainty == Certainty::Certain);
    let recovers = row.status == RowStatus::Failed && known && row.intent.is_none() && !row.is_unready();
    if recovers {
        row.status = RowStatus::Updated;
        row.failure = None;
    }
    recovers
}

/// Marks the object that a call acted on as uncertain. Returns whether it already was.
fn mark_uncertain(row: &mut Row, step: &Step, native_id: &NativeId) -> bool {
    let object = match deposed_position(row, step, native_id) {
        Some(position) => row.deposed.get_mut(position),
        None => row.current.as_mut().filter(|object| object.native_id == *native_id),
    };
    let Some(object) = object else { return false };
    let was_uncertain = object.certainty == Certainty::Uncertain;
    if object.certainty == Certainty::Certain {
        object.certainty = Certainty::Uncertain;
    }
    was_uncertain
}

/// Adds an object to the row's deposed objects, in place of any earlier entry for the same object.
fn depose(row: &mut Row, object: Object) {
    row.deposed.retain(|other| !is_same_object(other, &object));
    row.deposed.push(object);
}

/// Adds a step's references to the row. While the call is in flight, both the old and the new references
/// count.
fn add_references(row: &mut Row, step: &Step, minted: &[RowId]) {
    for reference in &step.references {
        let id = reference.id(minted);
        if let Some(id) = id.filter(|id| !row.references.contains(id)) {
            row.references.push(id.clone());
        }
    }
}
