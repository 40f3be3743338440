//! Recognises the update of a module call that changes no object and no output, as after a new comment.
//!
//! Its run stores the new code and variables, which a drift check and a destroy use. To Terraform it is no change.

use super::ChangeDetails;
use formwork_core_model::group::{
    CallView, EPHEMERAL_INPUTS, InnerAction, LINKED_STATES, inner_path, is_module_call,
};
use formwork_core_model::{Condition, Patch, PatchOp, Segment, Step};

/// The property that names a call's code.
const CHECKSUM: &str = "checksum";
/// The properties with the values of a root's variables.
const VARIABLES: [&str; 8] = [
    "inputs",
    "secretInputs",
    "nullInputs",
    "variableFiles",
    "environmentInputs",
    "secretEnvironmentInputs",
    EPHEMERAL_INPUTS,
    LINKED_STATES,
];

/// Whether an update changes nothing but a call's code, or a root's variables.
pub(super) fn is_only_change(step: &Step, details: &ChangeDetails) -> bool {
    let Patch::Final(patch) = &step.patch else { return false };
    let is_root = step.after.as_ref().is_some_and(|declared| CallView::new(declared).is_root());
    let is_code = |change: &PatchOp| match change.path.segments().first() {
        Some(Segment::Key(name)) => &**name == CHECKSUM || is_root && VARIABLES.contains(&&**name),
        _ => false,
    };
    is_module_call(&step.type_name)
        && step.when == Condition::Always
        && details.settings.is_empty()
        && patch.iter().any(is_code)
        && patch.iter().all(|change| is_code(change) || inner_path(&change.path).is_some())
        // The data source of a `check` block is read in every run.
        && details.inner_changes.iter().all(|inner| inner.action == InnerAction::Read)
}

/// The sentence that tells users of such a step.
pub(in crate::describe) fn note(step: &Step) -> String {
    format!("The edit of `{}` changes no object and no output. An apply only stores it.", step.label.as_str())
}
