//! The outputs whose apply has not succeeded.
//!
//! A stack's outputs are stored when its operation begins. One that is new may name an object which the operation then
//! fails to create, so no lookup gets it until an apply that declares it has succeeded.

use super::outputs::OutputDeclarations;
use super::policies::rewrite;
use super::settings::SettingChange;
use super::stacks::{StackDoc, StackRecord};
use formwork_core_model::{OperationStatus, same};
use formwork_engine::Ending;
use formwork_store_core::{ObjectChange, ObjectWrite, Reader, StoreError, StoredObject};

/// Marks the outputs that an apply adds or changes. Those that it declares again while they are unconfirmed are taken out
/// of `before`, so that its plan lists them and runs even if nothing else is left to do.
pub(super) fn mark(declared: &OutputDeclarations, before: &mut StackDoc, after: &mut StackDoc) {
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

/// The write that confirms the outputs which a successful operation has listed for a stack, given as its record.
pub(crate) async fn confirm(
    reader: &dyn Reader,
    stack: StoredObject,
    ending: &Ending<'_>,
) -> Result<Option<ObjectWrite>, StoreError> {
    let mut listed = SettingChange::of_plan(ending.plan);
    listed.retain(|change| change.kind == "output");
    if ending.status != OperationStatus::Succeeded || listed.is_empty() {
        return Ok(None);
    }
    let mut record = StackRecord::decode(stack)?;
    let mut is_changed = false;
    for change in listed.iter().filter(|change| change.stack.as_ref() == Some(&record.doc.label)) {
        is_changed |= record.doc.unconfirmed_outputs.remove(&change.name);
    }
    if !is_changed {
        return Ok(None);
    }
    let change = rewrite(reader, &ending.plan.project, &record).await?;
    Ok(Some(ObjectWrite::Update(ObjectChange { expected_version: None, ..change })))
}
