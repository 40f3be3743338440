//! The outputs whose apply has not succeeded.
//!
//! A stack's outputs are stored when its operation begins. One that is new may name an object which the operation then
//! fails to create, so no lookup gets it until an apply that declares it has succeeded.

use super::StackDoc;
use super::outputs::OutputDeclarations;
use super::settings::SettingChange;
use formwork_core_model::{StackId, same};
use formwork_engine::Ending;

/// Marks the outputs that an apply adds or changes. Those that it declares again while they are unconfirmed are taken out
/// of `before`, so that its plan lists them and runs even if nothing else is left to do.
pub(crate) fn mark(declared: &OutputDeclarations, before: &mut StackDoc, after: &mut StackDoc) {
    for (name, value) in declared {
        if before.unconfirmed_outputs.contains(name) {
            before.outputs.shift_remove(name);
        }
        if before.outputs.get(name).is_none_or(|old| !same(old, value)) {
            after.unconfirmed_outputs.insert(name.clone());
        }
    }
    after.unconfirmed_outputs.retain(|name| after.outputs.contains_key(name));
}

/// Confirms the outputs that an operation has listed for a stack which it has written. Returns whether there were any.
pub(crate) fn confirm(id: &StackId, doc: &mut StackDoc, ending: &Ending<'_>) -> bool {
    if !ending.has_written(id) || doc.unconfirmed_outputs.is_empty() {
        return false;
    }
    let mut is_changed = false;
    for change in SettingChange::of_plan(ending.plan) {
        if change.kind == "output" && change.stack.as_ref() == Some(&doc.label) {
            is_changed |= doc.unconfirmed_outputs.remove(&change.name);
        }
    }
    is_changed
}
