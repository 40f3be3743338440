//! Creates that took effect, but whose objects were not seen to become ready. Such an object is kept, and the next
//! plan updates it in place, which waits for it again.
//!
//! A *tainted* object, by contrast, is known to be broken, and the next plan replaces it.

use crate::answer::object_of;
use crate::durable_state::TrackKey;
use crate::operation::Operation;
use formwork_core_model::{
    Certainty, Failure, IntentKind, NativeId, OperationErrorCode as Code, Outcome, Stored, Timestamp,
    WireCode,
};

/// The failure of a call that was still in progress when its polls ended.
pub(crate) fn unfinished() -> Failure {
    Failure::new(WireCode::RequestTimeout, "The provider did not finish in time.")
}

impl Operation {
    /// Records a create that failed and left an object behind. The object is tainted, unless it may still become ready.
    pub(crate) fn partial(&mut self, now: Timestamp, key: TrackKey, native_id: NativeId, failure: Failure) {
        self.settle_partial(now, key, native_id, None, failure);
    }

    /// Records an accepted create whose poll failed. An object that is not stable yet, or whose provider could not be
    /// asked, is not known to be broken.
    pub(crate) fn partial_after_poll(
        &mut self,
        now: Timestamp,
        key: TrackKey,
        native_id: NativeId,
        code: Code,
        failure: Failure,
    ) {
        // A provider that plans reports every failed create in this way, and its updates do not wait.
        let plans = self.intent(key).is_some_and(|intent| self.abilities(&intent.type_name).plans);
        let is_stated = failure.meta.as_ref().is_some_and(|meta| meta[Failure::WAIT_AGAIN].is_boolean());
        let may_pass = matches!(code, Code::NotStabilized | Code::ServiceUnavailable) && !plans && !is_stated;
        self.partial(now, key, native_id, if may_pass { failure.waiting_again() } else { failure });
    }

    /// Records the object that a lookup found. If its create was still in progress, it exists but is not ready.
    pub(crate) fn settle_found(&mut self, now: Timestamp, key: TrackKey, native_id: NativeId, seen: Stored) {
        let failure = self.last_failure(key);
        if self.kind(key) == IntentKind::Create && failure == unfinished() {
            self.settle_partial(now, key, native_id, Some(seen), failure.waiting_again());
        } else {
            self.settle_present(now, key, native_id, Some(seen));
        }
    }

    /// Ends a step with a partly created object: uncertain if the failure says that it may still become ready, and
    /// otherwise tainted.
    fn settle_partial(
        &mut self,
        now: Timestamp,
        key: TrackKey,
        native_id: NativeId,
        seen: Option<Stored>,
        failure: Failure,
    ) {
        let Some(intent) = self.intent(key) else { return };
        let certainty = if failure.waits_again() { Certainty::Uncertain } else { Certainty::Tainted };
        let object = object_of(intent, native_id, seen, certainty);
        self.settle(now, key, Outcome::Partial { object: Box::new(object), failure });
    }
}
