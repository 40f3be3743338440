//! Creates that took effect, but whose objects were not seen to become ready. Such an object is kept, and the next
//! plan updates it in place, which waits for it again.
//!
//! A tainted object, by contrast, is known to be broken, and the next plan replaces it.

use crate::durable_state::TrackKey;
use crate::progress::Progress;
use formwork_core_model::{ErrorCode, Failure, OperationErrorCode as Code};

/// The failure of a call that was still in progress when its polls ended.
pub(crate) fn unfinished() -> Failure {
    Failure::new(ErrorCode::RequestTimeout, "The provider did not finish in time.")
}

/// The failure of an accepted create whose poll failed. An object that is not stable yet, or whose provider could not be
/// asked, is not known to be broken.
pub(crate) fn failure_after_poll(
    progress: &Progress,
    key: TrackKey,
    code: Code,
    failure: Failure,
) -> Failure {
    // A provider that plans reports every failed create in this way, and its updates do not wait.
    let plans = progress.intent(key).is_some_and(|intent| progress.abilities(&intent.type_name).plans);
    let is_stated = failure.meta.as_ref().is_some_and(|meta| meta[Failure::WAIT_AGAIN].is_boolean());
    let may_pass = matches!(code, Code::NotStabilized | Code::ServiceUnavailable) && !plans && !is_stated;
    if may_pass { failure.waiting_again() } else { failure }
}
