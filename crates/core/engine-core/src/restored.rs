//! Resumes an operation that was running when a backup was taken. The original may have continued, so no call
//! is repeated.
//!
//! The steps run in their usual order, but each call counts as sent and unanswered, and a read decides its outcome. So
//! the ledger learns of every step that the original finished after the backup. Nothing is retried or rolled back.

use crate::durable_state::TrackKey;
use crate::live::Activity;
use crate::operation::Operation;
use crate::{Act, ReadAnswer, ReadCall};
use formwork_core_model::{Attempt, Entry, Failure, IntentKind, Outcome, Timestamp, WireCode};

impl Operation {
    /// Notes that the operation comes from a backup. Call this between [`replay`](Self::replay) and
    /// [`resume`](Self::resume).
    pub fn note_restored(&mut self) {
        self.restored = true;
    }

    /// Determines the outcome of a step's open intent by reading, without making its call.
    pub(crate) fn inspect(&mut self, now: Timestamp, key: TrackKey) {
        let Some(intent) = self.intent(key) else { return };
        let attempt = Attempt { step: key.step, kind: intent.kind, number: intent.attempt };
        let read = if deletes(intent.kind) { self.read_of_deleted(now, key) } else { None };
        let failure = Failure::new(
            WireCode::Canceled,
            "The ledger was restored from a backup taken before this step ended.",
        );
        self.record(now, Entry::Ambiguous { attempt, resolve_at: now, failure });
        match read {
            Some(read) => {
                self.set_live(now, key, Activity::Reviewing);
                self.out.then.push(Act::Read(read));
            }
            None => self.resolve(now, key),
        }
    }

    /// The read that shows whether a step's delete took place; `None` if its type cannot be read.
    pub(crate) fn read_of_deleted(&self, now: Timestamp, key: TrackKey) -> Option<ReadCall> {
        let intent = self.intent(key)?;
        let capabilities = self.called_capabilities(key).filter(|capabilities| capabilities.read)?;
        let row = self.row_of(key.step)?;
        let object = crate::object_for_step(row, self.step(key.step)?, intent.native_id.as_ref()?)?;
        Some(ReadCall {
            step: key.step,
            type_name: object.type_name.clone(),
            target: object.target.clone(),
            native_id: object.native_id.clone(),
            prior: Some(object.echo.clone()),
            deadline: now.plus(capabilities.timeout_millis),
        })
    }

    /// Ends an unanswered delete according to a read of its object. An object that still exists is left to the next
    /// plan.
    pub(crate) fn on_delete_reviewed(&mut self, now: Timestamp, key: TrackKey, answer: &ReadAnswer) {
        let outcome = match (answer, self.intent(key).and_then(|intent| intent.native_id.clone())) {
            (ReadAnswer::Gone, Some(native_id)) => Outcome::Absent { native_id },
            _ => Outcome::Uncertain { failure: self.last_failure(key) },
        };
        self.settle(now, key, outcome);
    }
}

/// Whether an intent of a step, and not of its undo, deletes an object.
pub(crate) fn deletes(kind: IntentKind) -> bool {
    matches!(kind, IntentKind::Delete | IntentKind::Cleanup)
}

/// The failure of a restored operation that the original had not finished.
pub(crate) fn not_continued() -> Failure {
    Failure::new(
        WireCode::Canceled,
        "The operation was running when the backup was taken, and was not continued. Apply again to finish it.",
    )
}
