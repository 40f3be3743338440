//! Builds the reads of a step's object, and judges what they show.
//!
//! A guard's baseline is the fingerprint of the object as the plan read it.

use crate::ReadCall;
use crate::durable_state::OutcomeKind;
use crate::progress::Progress;
use formwork_core_model::reserved::EXISTED;
use formwork_core_model::{Action, Object, Path, PluginHints, Step, Stored, Timestamp};
use formwork_planner::ContentChange;

/// Builds the request to read a step's object.
pub(crate) fn read_call(progress: &Progress, now: Timestamp, step: &Step, object: &Object) -> ReadCall {
    let timeout = progress.capabilities(step).map_or(0, |capabilities| capabilities.timeout_millis);
    let prior = if matches!(step.action, Action::Adopt { .. }) {
        // Prior properties may select the fields of a read, and this one must cover those that the plan saw.
        step.before.clone()
    } else {
        Some(object.echo.clone())
    };
    ReadCall {
        step: step.id,
        type_name: object.type_name.clone(),
        target: object.target.clone(),
        native_id: object.native_id.clone(),
        prior,
        deadline: now.plus(timeout),
    }
}

/// Whether a step would overwrite a content that somebody has changed since its plan was made.
pub(crate) fn loses_new_content(
    progress: &Progress,
    hints: &PluginHints,
    step: &Step,
    seen: &Stored,
) -> bool {
    let object = progress.current(&step.row);
    // The delete of a replacement has neither the plan's read nor the declaration.
    let step = progress.replacement_after(step).unwrap_or(step);
    let Some((object, planned)) = object.zip(step.before.as_ref()) else { return false };
    if *planned == object.sent {
        return false;
    }
    let has_written_type = |other: &Step| {
        other.type_name == step.type_name && progress.facts.steps[other.id.index()].forward.calls > 0
    };
    ContentChange::find(hints, object, seen).iter().any(|change| {
        let may_be_own = change.is_shared() && progress.plan.steps.iter().any(has_written_type);
        !may_be_own && planned.at(&change.path) != seen.at(&change.path) && change.is_lost_by(step)
    })
}

/// Whether this operation has overwritten an object at a step's target. A create may take the name that a create-first
/// replacement gives up, and its old object is then gone without any drift.
pub(crate) fn has_overwritten_beside(progress: &Progress, step: &Step) -> bool {
    let has_overwritten = |other: &Step| {
        let object = progress.current(&other.row);
        progress.has_ended_as(other.id, OutcomeKind::Present)
            && object.and_then(|object| object.echo.at(&Path::of([EXISTED])))
                == Some(Stored::Plain(true.into()))
    };
    let creates_beside = |other: &&Step| {
        matches!(other.action, Action::Create | Action::Replace) && other.target.name == step.target.name
    };
    progress.plan.steps.iter().filter(creates_beside).any(has_overwritten)
}
