//! Determines the outcome of an unanswered update or delete by reading its object.

use super::Operation;
use crate::durable_state::TrackKey;
use crate::interrupted::is_own;
use crate::live::{Activity, PendingCall};
use crate::restored::deletes;
use crate::step_properties::ResolvedProperties;
use crate::{Act, ReadAnswer, backoff, interrupted, unknown_outcome};
use formwork_core_model::{Attempt, Entry, ErrorCode, Failure, Outcome, Stored, Timestamp};
use formwork_planner::{ChangeDecision, renames_object};
use std::sync::Arc;

impl Operation {
    /// Reads the object of an update that can no longer take effect.
    pub(super) fn review(&mut self, now: Timestamp, key: TrackKey) {
        let Some(call) = interrupted::read_of_updated(&self.progress, now, key) else {
            return self.stay_uncertain(now, key);
        };
        self.wait_on(now, key, Activity::Reviewing, Act::Read(call));
    }

    /// Handles the result of the read that [`review`](Self::review) started.
    pub(super) fn on_reviewed(&mut self, now: Timestamp, key: TrackKey, answer: ReadAnswer) {
        self.live.take(key);
        let doubts = self.progress.facts.track(key).map_or(0, |track| track.doubts);
        match answer {
            ReadAnswer::Present { properties, .. } => self.finish_update(now, key, properties),
            ReadAnswer::Failed { .. } if doubts < self.limits.lookups => {
                let at = now.plus(backoff::pause(&self.limits, self.seed, key, doubts));
                self.schedule_resolution(now, key, at, self.progress.last_failure(key));
            }
            // The object may have its new name.
            ReadAnswer::Gone
                if self
                    .progress
                    .step(key.step)
                    .is_some_and(|step| renames_object(&self.progress.plan, step)) =>
            {
                self.find(now, key, Activity::Finding);
            }
            ReadAnswer::Gone | ReadAnswer::Failed { .. } => self.stay_uncertain(now, key),
        }
    }

    /// Records an update that took effect, and resends one that did not, or only partly. A difference that is
    /// not in the plan is drift, and is left to the next plan.
    fn finish_update(&mut self, now: Timestamp, key: TrackKey, seen: Stored) {
        let plan = Arc::clone(&self.progress.plan);
        let Some(step) = plan.step(key.step) else { return };
        let current = self.progress.row_of(key.step).and_then(|row| row.current.clone());
        let Some(object) = current else { return self.stay_uncertain(now, key) };
        let Ok(prepared) = self.values().prepare(step) else { return self.stay_uncertain(now, key) };
        let may_resend =
            self.retry_rules().retries(key) && self.retry_rules().may_try_again(key) && !self.is_stopped(key);
        let native_id = object.native_id.clone();
        match self.values().remaining_change(step, object, &prepared, &seen) {
            Some(ChangeDecision::NoOp | ChangeDecision::Record) => {
                self.settle_present(now, key, native_id, Some(seen));
            }
            Some(ChangeDecision::Update { patch })
                if may_resend && patch.iter().all(|change| is_own(step, &prepared, change)) =>
            {
                self.request_permit(
                    now,
                    key,
                    PendingCall::Send(ResolvedProperties { observed: Some(seen), ..prepared }),
                );
            }
            _ => self.stay_uncertain(now, key),
        }
    }

    /// Ends the step with its last failure, without having learned whether the update took effect.
    fn stay_uncertain(&mut self, now: Timestamp, key: TrackKey) {
        self.end_in_doubt(now, key, self.progress.last_failure(key));
    }

    /// Determines the outcome of a step's open intent by reading, without making its call.
    pub(super) fn inspect(&mut self, now: Timestamp, key: TrackKey) {
        let Some(intent) = self.progress.intent(key) else { return };
        let attempt = Attempt { step: key.step, kind: intent.kind, number: intent.attempt };
        let read =
            if deletes(intent.kind) { interrupted::read_of_deleted(&self.progress, now, key) } else { None };
        let failure = Failure::new(
            ErrorCode::Canceled,
            "The ledger was restored from a backup taken before this step ended.",
        );
        self.record(now, Entry::Ambiguous { attempt, resolve_at: now, failure });
        match read {
            Some(read) => self.wait_on(now, key, Activity::Reviewing, Act::Read(read)),
            None => self.resolve(now, key),
        }
    }

    /// Reads the object of a withheld delete that was in flight. Returns `false` for any other call.
    pub(super) fn review_withheld_delete(&mut self, now: Timestamp, key: TrackKey) -> bool {
        if !self.recovery.is_withheld_delete(&self.progress, key) {
            return false;
        }
        let Some(read) = interrupted::read_of_deleted(&self.progress, now, key) else { return false };
        self.wait_on(now, key, Activity::Reviewing, Act::Read(read));
        true
    }

    /// Handles the read of a withheld delete's object. The read is repeated once the delete can no longer take effect,
    /// unless the object is gone and no other can get its id.
    pub(super) fn on_withheld_delete_read(&mut self, now: Timestamp, key: TrackKey, answer: &ReadAnswer) {
        let settle_millis = self.progress.settle_millis(key);
        let call_ends = self.progress.intent(key).map_or(now, |intent| intent.not_after.plus(settle_millis));
        let is_final = *answer == ReadAnswer::Gone
            && unknown_outcome::delete_may_land_until(&self.progress, now, key).is_none();
        if is_final || call_ends <= now {
            self.on_delete_reviewed(now, key, answer);
        } else {
            self.schedule_resolution(now, key, call_ends, self.progress.last_failure(key));
        }
    }

    /// Ends an unanswered delete according to a read of its object. An object that still exists is left to the next
    /// plan.
    pub(super) fn on_delete_reviewed(&mut self, now: Timestamp, key: TrackKey, answer: &ReadAnswer) {
        let outcome = match (answer, self.progress.intent(key).and_then(|intent| intent.native_id.clone())) {
            (ReadAnswer::Gone, Some(native_id)) => Outcome::Absent { native_id },
            _ => Outcome::Uncertain { failure: self.progress.last_failure(key) },
        };
        self.settle(now, key, outcome);
    }
}
