//! Builds an operation's progress events.

use crate::batch::Draft;
use crate::durable_state::TrackKey;
use crate::progress::Progress;
use formwork_core_model::{
    Action, Condition, Event, EventAction, EventStatus, EventSubject, Failure, NativeId, Outcome, RowId,
    Step, Timestamp,
};

/// The events about the operation itself, one per stack.
pub(crate) fn operation_events(
    progress: &Progress,
    now: Timestamp,
    status: EventStatus,
    failure: Option<&Failure>,
    note: Option<&str>,
) -> Vec<Event> {
    let event = |stack: &formwork_core_model::PlannedStack| Event {
        sequence: 0,
        at: now,
        operation: progress.id.clone(),
        stack: stack.id.clone(),
        subject: None,
        action: EventAction::Operation,
        status,
        native_id: None,
        failure: failure.cloned(),
        attempt: None,
        note: note.map(str::to_owned),
    };
    progress.plan.stacks.iter().map(event).collect()
}

impl Draft {
    /// Reports that a call is about to be made.
    pub(crate) fn emit_started(
        &mut self,
        progress: &Progress,
        now: Timestamp,
        key: TrackKey,
        row: &RowId,
        attempt: u32,
    ) {
        let Some(step) = progress.plan.step(key.step) else { return };
        let action = action_of(step, key, None);
        let mut event = step_event(progress, now, step, row, action, EventStatus::Started);
        event.attempt = Some(attempt);
        self.events.push(event);
    }

    /// Reports that a step is waiting.
    pub(crate) fn emit_waiting(
        &mut self,
        progress: &Progress,
        now: Timestamp,
        key: TrackKey,
        failure: Option<Failure>,
        note: &str,
    ) {
        let Some(step) = progress.plan.step(key.step) else { return };
        let action = action_of(step, key, None);
        let row = progress.row_id(&step.row);
        let attempt = progress.facts.track(key).map(|track| track.attempt).filter(|attempt| *attempt > 0);
        let mut event = step_event(progress, now, step, &row, action, EventStatus::Waiting);
        event.attempt = attempt;
        event.failure = failure;
        event.note = Some(note.to_owned());
        self.events.push(event);
    }

    /// Reports the end of a step or its undo. Uninteresting results have no event, such as a successful read,
    /// or a delete or cleanup that was not needed.
    pub(crate) fn emit_settled(
        &mut self,
        progress: &Progress,
        now: Timestamp,
        key: TrackKey,
        row: &RowId,
        outcome: &Outcome,
    ) {
        let Some(step) = progress.plan.step(key.step) else { return };
        let is_no_op = matches!(outcome, Outcome::NoOp);
        let silent = match step.action {
            _ if matches!(step.when, Condition::Collided(_) | Condition::Lost) => is_no_op,
            Action::Cleanup { .. } | Action::Delete { .. } => is_no_op,
            Action::Read => outcome.is_success(),
            Action::Record | Action::Forget if progress.abilities(&step.type_name).data_source => {
                outcome.is_success()
            }
            _ => false,
        };
        if silent && !key.undo {
            return;
        }
        let action = action_of(step, key, Some(outcome));
        let status = match outcome {
            Outcome::Skipped { .. } | Outcome::Collided { .. } => EventStatus::Skipped,
            other if other.is_success() => EventStatus::Succeeded,
            _ => EventStatus::Failed,
        };
        let native_id = named_object(outcome)
            .or_else(|| progress.facts.track(key)?.acts_on.clone())
            .or_else(|| Some(progress.rows.get(row)?.current.as_ref()?.native_id.clone()));
        let attempt = progress.facts.track(key).map(|track| track.attempt).filter(|attempt| *attempt > 0);
        let skipped = matches!(outcome, Outcome::Skipped { .. });
        let mut event = step_event(progress, now, step, row, action, status);
        event.native_id = native_id;
        event.attempt = attempt;
        if action == EventAction::Delete && matches!(outcome, Outcome::Forgotten) {
            event.note = Some(format!("{}: nothing was deleted", Event::FORGOTTEN));
        }
        if let Outcome::Collided { failure } = outcome {
            let note = format!("it already exists, so the old object is deleted first: {}", failure.message);
            event.note = Some(note);
        } else {
            match outcome.failure() {
                Some(failure) if skipped => event.note = Some(failure.message.clone()),
                failure => event.failure = failure.cloned(),
            }
        }
        self.events.push(event);
    }
}

/// An event about a step, without its optional fields.
fn step_event(
    progress: &Progress,
    now: Timestamp,
    step: &Step,
    row: &RowId,
    action: EventAction,
    status: EventStatus,
) -> Event {
    Event {
        sequence: 0,
        at: now,
        operation: progress.id.clone(),
        stack: step.stack.clone(),
        subject: Some(EventSubject {
            row: row.clone(),
            label: step.label.clone(),
            type_name: step.type_name.clone(),
            step: step.id,
        }),
        action,
        status,
        native_id: None,
        failure: None,
        attempt: None,
        note: None,
    }
}

/// The native id of the object that an outcome is about, if the outcome has one.
fn named_object(outcome: &Outcome) -> Option<NativeId> {
    match outcome {
        Outcome::Present { object, .. } | Outcome::Partial { object, .. } => Some(object.native_id.clone()),
        Outcome::Absent { native_id } | Outcome::Kept { native_id } => Some(native_id.clone()),
        Outcome::Recorded { object } => object.as_ref().map(|object| object.native_id.clone()),
        _ => None,
    }
}

/// The action that an event shows for a step. Once the outcome is known, it reflects that rather than the
/// plan.
fn action_of(step: &Step, key: TrackKey, outcome: Option<&Outcome>) -> EventAction {
    if key.undo {
        return match outcome {
            Some(Outcome::Kept { .. } | Outcome::Skipped { .. }) => EventAction::RollbackSkipped,
            _ => EventAction::Rollback,
        };
    }
    let base = match &step.action {
        Action::Create => EventAction::Create,
        Action::Update => EventAction::Update,
        Action::Replace => EventAction::Replace,
        Action::Delete { .. } | Action::Forget => EventAction::Delete,
        Action::Cleanup { .. } => EventAction::ReplaceCleanup,
        Action::Adopt { .. } => EventAction::Adopt,
        Action::Rename { .. } | Action::Edit { .. } | Action::Read | Action::Record => EventAction::Record,
        Action::Resolve => EventAction::Resolve,
        Action::NoOp => EventAction::NoOp,
    };
    match (outcome, base) {
        (Some(Outcome::Present { deposes: true, .. }), EventAction::Update) => EventAction::Replace,
        (Some(Outcome::Kept { .. }), EventAction::ReplaceCleanup) => EventAction::ReplaceRetained,
        (Some(Outcome::NoOp), EventAction::Create | EventAction::Update | EventAction::Replace) => {
            EventAction::NoOp
        }
        (
            Some(Outcome::Recorded { .. }),
            EventAction::Create | EventAction::Update | EventAction::Replace,
        ) => EventAction::Record,
        (_, base) => base,
    }
}
