//! Questions about the values in declarations, rows and plans, which every level of this crate asks.

use formwork_core_model::{Label, Path, Ref, RefPath, RefTarget, StackId, TypeName};
use formwork_forma_model::stack_id;

/// The path that a reference names among the properties; `None` for the native id.
pub(crate) fn referred_path(reference: &Ref) -> Option<Path> {
    match &reference.path {
        RefPath::NativeId => None,
        RefPath::Property(path) => Some(path.clone()),
        RefPath::Output(name) => Some(Path::root().key(name.clone())),
    }
}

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
