//! The steps of an object that names a replaced one, and may have been changed or lost with it.

use crate::progress::Progress;
use crate::step_outcome::drifted;
use formwork_core_model::{Action, Outcome, Step, with_value};
use formwork_planner::{IgnoredChanges, Reread, baseline};

/// Whether this operation may have changed a step's object, by replacing [one that it names](Step::rereads_after).
pub(crate) fn must_reread(progress: &Progress, step: &Step) -> bool {
    step.rereads_after.iter().any(|row| progress.has_written(row))
}

/// Whether a step's object may be lost. One that this operation has written since the replacement is not.
pub(crate) fn may_be_lost(progress: &Progress, step: &Step) -> bool {
    must_reread(progress, step) && !progress.has_written(&step.row)
}

/// Whether a step updates one object in place after such a replacement, so that it gives back what the object has lost. A
/// group's run has its own plan for that.
pub(crate) fn may_repair(progress: &Progress, step: &Step) -> bool {
    step.action == Action::Update && must_reread(progress, step) && !progress.plan.is_group(&step.type_name)
}

/// Whether a new read differs from the plan's in a way that no replacement of this operation explains. An object
/// that may lie in the replaced one can lose any value, and another only the name.
pub(crate) fn has_drifted(progress: &Progress, step: &Step, reread: Reread<'_>) -> bool {
    let differs = reread.has_drifted(&progress.plan, step);
    if !differs || !must_reread(progress, step) {
        return differs;
    }
    if !may_repair(progress, step) || progress.plan.has_recreation(step) {
        return false;
    }
    let Some((planned, sent)) = step.before.as_ref().zip(reread.sent) else { return true };
    let mut seen = reread.seen.clone();
    for path in step.naming_properties() {
        seen = with_value(&seen, &path, planned.at(&path));
    }
    let ignored = IgnoredChanges::of_guard(&step.guard);
    let fingerprint = baseline(progress.abilities(&step.type_name).plans, ignored.as_ref(), &seen, sent);
    Reread { seen: &seen, fingerprint: &fingerprint, ..reread }.has_drifted(&progress.plan, step)
}

/// The outcome of an update whose object was lost with a replaced one.
pub(crate) fn outcome_of_loss(progress: &Progress, step: &Step) -> Outcome {
    if progress.plan.has_recreation(step) {
        return Outcome::NoOp;
    }
    Outcome::Failed { failure: drifted(step, "it is gone since an object that it names was replaced") }
}

/// Whether this operation has created an object that a step refers to, at the step's own target. A part of it, such as
/// a setting or an empty grant, can then be read although nobody has created it.
pub(crate) fn refers_to_new_object(progress: &Progress, step: &Step) -> bool {
    step.after_steps.iter().filter_map(|id| progress.plan.step(*id)).any(|other| {
        matches!(other.action, Action::Create | Action::Replace)
            && progress.abilities(&other.type_name).plans
            && other.target.name == step.target.name
            && step.references.contains(&other.row)
            && progress.has_written(&other.row)
    })
}
