//! Questions about the values in declarations, rows and plans, which every level of this crate asks.

use formwork_core_model::{
    Expr, Label, Observation, Patch, PatchOp, Path, Ref, RefPath, RefTarget, StackId, Step, Stored, Tree,
    TypeName,
};
use formwork_deploy::authorise::each_ref;
use formwork_forma_model::stack_id;

/// Whether one of a value's leaves passes a test.
pub(crate) fn has_leaf<L: Clone>(value: &Tree<L>, test: impl Fn(&L) -> bool) -> bool {
    let mut found = false;
    value.for_each_leaf(&mut |_, leaf| found = found || test(leaf));
    found
}

/// All references in a value.
pub(crate) fn references(value: &Expr) -> Vec<Ref> {
    let mut found = Vec::new();
    value.for_each_leaf(&mut |_, leaf| each_ref(leaf, &mut |reference| found.push(reference.clone())));
    found
}

/// The properties of an object, if it was read and exists.
pub(crate) fn live_properties(seen: Option<&Observation>) -> Option<&Stored> {
    if let Observation::Present { properties, .. } = seen? { Some(properties) } else { None }
}

/// The changes that a step is known to make. There are none unless its patch is final.
pub(crate) fn known_changes(step: &Step) -> &[PatchOp] {
    if let Patch::Final(changes) = &step.patch { changes } else { &[] }
}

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
