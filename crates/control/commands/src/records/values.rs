//! Questions about the values in declarations, rows and plans, which every level of this crate asks.

use formwork_core_model::{Label, Ref, RefTarget, StackId, TypeName};
use formwork_forma_model::stack_id;

/// Whether a reference has a resource's stack and label, and no other type.
pub(crate) fn means(reference: &Ref, stack: &StackId, type_name: &TypeName, label: &Label) -> bool {
    let RefTarget::Resource { stack: Some(key), type_name: own_type, label: own_label } = &reference.to
    else {
        return false;
    };
    own_label == label
        && own_type.as_ref().is_none_or(|own| own == type_name)
        && stack_id(&key.project, &key.name) == *stack
}
