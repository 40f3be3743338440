//! Groups: resources that stand for many inner objects, as the call of a module does.
//!
//! A type declares that with [`TypeAbilities::groups_objects`]. A group's objects are the members of its property
//! [`RESOURCES`], by address. Its plugin plans and changes them, and [`GroupChanges`] has what a step does to each.

mod changes;
mod partial;
mod released;
mod terraform;
#[cfg(test)]
mod tests;

pub use changes::{
    ApprovedChange, AttributeChange, GroupChanges, ObjectChange, destroyed_objects, inner_addresses,
    is_declaration, is_inner_change, is_unplanned,
};
pub use partial::{keep_unselected, mark_partial};
pub(crate) use released::pinned_abilities;
pub use released::{is_module_call, may_borrow_target, module_call_type, secret_marks_property};
pub use terraform::call::{
    CallView, EPHEMERAL_INPUTS, LINKED_STATES, PARTLY_APPLIED, is_root, is_root_variable, variable_file_order,
};
pub use terraform::code::{CodeChange, CodePart, CodeSummary, LINE_DIGEST_LENGTH};
pub use terraform::ephemeral::EphemeralValues;
pub use terraform::log::{LogKind, LogLine};

// The part of the contract with plugins that is read outside a step's patch.
pub use formwork_model::module_call::{
    APPROVED, DECIDED, Decided, Declaration, InnerAction, OUTPUTS, READS, RESOURCES, UNSAVED, data_type_in,
    inner_path, is_action, is_state_only, type_in,
};
pub use formwork_model::module_edit::{EDIT, Edit, Edited, PARCEL, REQUESTED, Requested};

use crate::reserved::SELF_CONTAINED;
use crate::{Object, Path, TypeAbilities, TypeName};

/// Whether the resources of a type are groups. Pass the default abilities for a type whose plugin is missing.
pub fn is_group(type_name: &TypeName, abilities: TypeAbilities) -> bool {
    abilities.plans && abilities.groups_objects || is_module_call(type_name)
}

/// Whether a group can have changes although neither its declaration nor its objects have, as when it has data sources or
/// reads files or the clock. That is assumed unless its plugin's latest answer denies it.
pub fn depends_on_outside(object: &Object) -> bool {
    let latest = object.observed.as_ref().map_or(&object.echo, |(properties, _)| properties);
    latest.at(&Path::of([SELF_CONTAINED])).is_none_or(|mark| mark.masked() != true)
}
