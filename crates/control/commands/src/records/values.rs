//! Questions about the values in declarations, rows and plans, which every level of this crate asks.

use formwork_core_model::{Expr, Observation, Patch, PatchOp, Ref, Step, Stored, Tree};
use formwork_deploy::authorise::each_ref;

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
