//! Interrupted calls: the time after which they can have no effect, and the reads that show their outcome.
//!
//! An intent's `not_after` is the time after which its call may not begin to take effect.

use crate::durable_state::{Phase, TrackKey};
use crate::progress::Progress;
use crate::step_properties::ResolvedProperties;
use crate::{ReadCall, object_for_step};
use formwork_core_model::{Action, OpenIntent, Patch, PatchOp, Replacement, Step, Timestamp};

/// The intent of an interrupted call that cannot continue after `ends`, if that gives it an earlier deadline.
pub(crate) fn shortened_intent(progress: &Progress, key: TrackKey, ends: Timestamp) -> Option<OpenIntent> {
    let track = progress.facts.track(key).filter(|track| track.phase == Phase::Calling)?;
    let intent = progress.intent(key)?;
    let not_after = ends.max(track.may_land_until);
    if not_after >= intent.not_after || progress.resolves(key) {
        return None;
    }
    Some(OpenIntent { not_after, ..intent.clone() })
}

/// Whether a read can determine the outcome of a step's unanswered update.
pub(crate) fn can_review(progress: &Progress, key: TrackKey) -> bool {
    let updates = !key.undo
        && progress
            .step(key.step)
            .is_some_and(|step| step.action == Action::Update && !progress.abilities(&step.type_name).plans);
    let capabilities = progress.called_capabilities(key);
    let may_rename = progress.step(key.step).is_some_and(|step| progress.may_rename(step));
    updates
        && capabilities
            .is_some_and(|found| found.read && (may_rename || found.replacement == Replacement::Declared))
}

/// The read that shows whether a step's update took place. The sent properties are passed as the prior state, so that
/// the provider formats the values as it would have in the update's response.
pub(crate) fn read_of_updated(progress: &Progress, now: Timestamp, key: TrackKey) -> Option<ReadCall> {
    let intent = progress.intent(key)?;
    Some(ReadCall {
        step: key.step,
        type_name: intent.type_name.clone(),
        target: intent.target.clone(),
        native_id: intent.native_id.clone()?,
        prior: Some(intent.sent.clone()),
        deadline: now.plus(progress.timeout_millis(key)),
    })
}

/// The read that shows whether a step's delete took place; `None` if its type cannot be read.
pub(crate) fn read_of_deleted(progress: &Progress, now: Timestamp, key: TrackKey) -> Option<ReadCall> {
    let intent = progress.intent(key)?;
    let capabilities = progress.called_capabilities(key).filter(|capabilities| capabilities.read)?;
    let row = progress.row_of(key.step)?;
    let object = object_for_step(row, progress.step(key.step)?, intent.native_id.as_ref()?)?;
    Some(ReadCall {
        step: key.step,
        type_name: object.type_name.clone(),
        target: object.target.clone(),
        native_id: object.native_id.clone(),
        prior: Some(object.echo.clone()),
        deadline: now.plus(capabilities.timeout_millis),
    })
}

/// Whether a remaining change is the step's own: it comes from the declaration, the plan showed it, or it is a secret,
/// which no read can confirm.
pub(crate) fn is_own(step: &Step, prepared: &ResolvedProperties, change: &PatchOp) -> bool {
    let planned =
        matches!(&step.patch, Patch::Final(planned) if planned.iter().any(|shown| shown.path == change.path));
    let mut secret = false;
    prepared
        .sent
        .for_each_leaf(&mut |path, leaf| secret |= leaf.digest().is_some() && change.path.contains(path));
    !change.drift || planned || secret
}
