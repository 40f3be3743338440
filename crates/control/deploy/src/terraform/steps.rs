//! Facts about the steps and rows of calls, for those who show or judge a plan.

use formwork_core_model::group::{
    CallView, EPHEMERAL_INPUTS, EphemeralValues, LINKED_STATES, inner_path, is_module_call,
};
use formwork_core_model::{Condition, Patch, PatchOp, Plan, Row, Segment, Step};
use formwork_engine::Requester;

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

/// Whether an update changes no property of a call but its code, or a root's variables, as after a new comment.
///
/// Its run stores those, which a drift check and a destroy use. To Terraform it is no change.
pub(crate) fn only_edits_code(step: &Step) -> bool {
    let Patch::Final(patch) = &step.patch else { return false };
    let is_root = step.after.as_ref().is_some_and(|declared| CallView::new(declared).is_root());
    let is_code = |change: &PatchOp| match change.path.segments().first() {
        Some(Segment::Key(name)) => &**name == CHECKSUM || is_root && VARIABLES.contains(&&**name),
        _ => false,
    };
    is_module_call(&step.type_name)
        && step.when == Condition::Always
        && patch.iter().any(is_code)
        && patch.iter().all(|change| is_code(change) || inner_path(&change.path).is_some())
}

/// The sentence that tells users of such a step.
pub(crate) fn note_on_edited_code(step: &Step) -> String {
    format!("The edit of `{}` changes no object and no output. An apply only stores it.", step.label.as_str())
}

/// Whether the last run of a row's call was limited to some objects.
pub(crate) fn is_partly_applied(row: &Row) -> bool {
    is_module_call(&row.type_name)
        && row.current.as_ref().is_some_and(|object| CallView::new(&object.echo).is_partly_applied())
}

/// Whether a call may be unreadable until an earlier step has run: a root is read with its new code, which may need a new
/// secret output. Its own step plans it with that value, and stops at any change that was not shown.
pub(crate) fn awaits_value(plan: &Plan, step: &Step) -> bool {
    is_module_call(&step.type_name)
        && plan.steps.iter().any(|other| other.action.has_effect() && step.references.contains(&other.row))
}

/// An ephemeral variable that a step's root was planned with, and for which the request has no value.
pub(crate) fn lacking_variable<'s>(
    step: &'s Step,
    rows: &'s [Row],
    requester: &Requester,
) -> Option<&'s str> {
    if !step.action.has_effect() || !is_module_call(&step.type_name) {
        return None;
    }
    let given = requester.ephemeral_values(step.target.name.as_str());
    if let Some(after) = &step.after {
        return first_not_given(&CallView::new(after), given);
    }
    let row = step.row_in(rows)?;
    first_not_given(&CallView::new(&row.current.as_ref()?.sent), given)
}

fn first_not_given<'s, L: Clone>(
    call: &CallView<'s, L>,
    mut given: Vec<&EphemeralValues>,
) -> Option<&'s str> {
    given.retain(|values| values.is_for_root(call.source(), call.workspace()));
    let is_given = |name: &str| given.iter().flat_map(|values| values.names()).any(|own| own == name);
    call.ephemeral_inputs().into_iter().find(|name| !is_given(name))
}
