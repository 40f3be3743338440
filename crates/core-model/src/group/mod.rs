//! Groups: resources that stand for many inner objects, as the call of a module does.
//!
//! A type declares that with [`TypeAbilities::groups_objects`]. A group's objects are the members of its property
//! [`RESOURCES`], by address. Its plugin plans and changes them, and [`GroupChanges`] has what a step does to each.

mod changes;
mod released;
#[cfg(test)]
mod tests;

pub use changes::{ApprovedChange, AttributeChange, GroupChanges, ObjectChange, is_inner_change};
pub(crate) use released::pinned_abilities;
pub use released::{may_borrow_target, secret_marks_property};

// The part of the contract with plugins that is read outside a step's patch.
pub use formwork_model::module_call::{
    APPROVED, DECIDED, Decided, InnerAction, OUTPUTS, RESOURCES, UNSAVED, inner_path, is_action, type_in,
};

use crate::{Plan, TypeAbilities, TypeName};

/// Whether the resources of a type are groups. Pass the default abilities for a type whose plugin is missing.
pub fn is_group(type_name: &TypeName, abilities: TypeAbilities) -> bool {
    abilities.plans && abilities.groups_objects || released::is_implied_group(type_name)
}

impl Plan {
    /// Whether the resources of one of the plan's types are groups.
    pub fn is_group(&self, type_name: &TypeName) -> bool {
        is_group(type_name, self.types.get(type_name).map(|pinned| pinned.abilities).unwrap_or_default())
    }
}
