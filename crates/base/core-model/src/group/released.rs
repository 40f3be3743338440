//! The default for released data: the one type that is a group by its name.
//!
//! Release 0.2.0 had no declaration of groups. Its rows, plans and interrupted operations have only this type's name, and
//! must be protected even where its plugin is not loaded. New ones are stored in the same form, so that their hashes match.
//!
//! **Architecture invariant:** no other file of the core knows this name.
//!
//! The type in question is the call of a Terraform module.

use crate::reserved::GROUP_SECRET_MARKS;
use crate::{TypeAbilities, TypeName};
use formwork_model::module_call::{MODULE_TYPE, SECRET_MARKS};

/// Whether a type is that of the calls of Terraform modules and roots. It is a group without saying so.
pub fn is_module_call(type_name: &TypeName) -> bool {
    type_name.as_str() == MODULE_TYPE
}

/// Whether a type may be on the target of another plugin, whose credentials its own plugin then gets. No plugin can
/// declare that for itself.
pub fn may_borrow_target(type_name: &TypeName) -> bool {
    is_module_call(type_name)
}

/// The type of [module calls](is_module_call). Only its objects can be those of plain resources too.
pub fn module_call_type() -> TypeName {
    MODULE_TYPE.into()
}

/// The abilities that a plan pins for a type: all but the one that its name implies.
pub(crate) fn pinned_abilities(type_name: &TypeName, mut abilities: TypeAbilities) -> TypeAbilities {
    if is_module_call(type_name) {
        abilities.groups_objects = false;
    }
    abilities
}

/// The property with a mark for each secret output of a group, which changes with the output.
///
/// For every other type it has a reserved name. So the planner and the engine agree about a referenced row, although a plan
/// does not pin that row's type.
pub fn secret_marks_property(type_name: &TypeName) -> &'static str {
    if is_module_call(type_name) { SECRET_MARKS } else { GROUP_SECRET_MARKS }
}
