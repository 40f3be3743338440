//! Holds back the outputs that an apply declares until they have taken effect.
//!
//! A stack's record is written when its operation begins. It keeps its earlier outputs, and has the declared ones beside
//! them until the operation ends. A new output is stored at once, but marked: a consumer must get an error for it, and not
//! take it for an output that the stack lacks.

use super::StackDoc;
use super::outputs::{public_declaration, with_references};
use super::settings::SettingChange;
use crate::records::values::means;
use formwork_core_model::{Expr, ExprLeaf, Json, Ref, StackId, Step, references_in, same};
use formwork_engine::Ending;
use formwork_forma_model::{Forma, wire};

/// Marks the outputs that an apply adds. Those that it declares again while they are unconfirmed are taken out of
/// `before`, so that its plan lists them and runs even if nothing else is left to do.
pub(crate) fn mark(forma: &Forma, before: &mut StackDoc, after: &mut StackDoc) {
    for output in forma.all_outputs().filter(|output| output.stack == Some(after.label.as_str())) {
        if before.unconfirmed_outputs.contains(output.name) {
            before.outputs.shift_remove(output.name);
        }
        if after.outputs.contains_key(output.name) && !before.outputs.contains_key(output.name) {
            after.unconfirmed_outputs.insert(output.name.to_owned());
        }
    }
}

/// Gives `after` the earlier declarations of the outputs that it changes or removes, and makes its own pending.
pub(crate) fn hold_back(before: &StackDoc, after: &mut StackDoc) {
    let stays = |(name, old): (&String, &Json)| after.outputs.get(name).is_some_and(|new| same(old, new));
    if !before.outputs.iter().all(stays) {
        after.pending_outputs = Some(after.outputs.clone());
        after.outputs.extend(before.outputs.clone());
    }
}

/// Publishes those of an operation's changes to a stack's outputs that have taken effect, and drops the others. Returns
/// whether `doc` may have changed.
pub(crate) fn confirm(id: &StackId, doc: &mut StackDoc, ending: &Ending<'_>) -> bool {
    if doc.pending_outputs.is_none() && doc.unconfirmed_outputs.is_empty() {
        return false;
    }
    let project = &ending.plan.project;
    let declared = doc.pending_outputs.take().unwrap_or_else(|| doc.outputs.clone());
    for SettingChange { kind, stack, name, .. } in SettingChange::of_plan(ending.plan) {
        if kind != "output" || stack.as_ref() != Some(&doc.label) {
            continue;
        }
        let new = declared.get(&name).and_then(|stored| public_declaration(stored, project));
        let published = doc.outputs.get(&name).filter(|_| !doc.unconfirmed_outputs.contains(&name));
        let old = published.and_then(|stored| public_declaration(stored, project));
        // A literal, a secret or a removal says something about the stack as a whole.
        let needs_whole_stack = new.as_ref().is_none_or(|new| !changes_only_references(old.as_ref(), new));
        let is_applied = new.iter().flat_map(references_in).all(|reference| is_applied(reference, ending));
        if !is_applied || needs_whole_stack && !ending.has_finished(id) {
            continue;
        }
        doc.unconfirmed_outputs.remove(&name);
        if let Some(stored) = declared.get(&name) {
            doc.outputs.insert(name, stored.clone());
        } else {
            doc.outputs.shift_remove(&name);
        }
    }
    true
}

/// Whether a new declaration brings no literal part that the old one lacks.
fn changes_only_references(old: Option<&Expr>, new: &Expr) -> bool {
    let Some(any) = references_in(new).last() else { return false };
    let literal_parts =
        |value: &Expr| wire::write_value(&with_references(value, &|reference| reference.clone_from(any)));
    matches!(new, Expr::Leaf(ExprLeaf::Ref(_)))
        || old.is_some_and(|old| literal_parts(old) == literal_parts(new))
}

/// Whether the ending operation has done all that it was to write to the resource that a reference names.
fn is_applied(reference: &Ref, ending: &Ending<'_>) -> bool {
    let writes_it =
        |step: &&Step| means(reference, &step.stack, &step.type_name, &step.label) && !step.deletes_object();
    ending.plan.steps.iter().filter(writes_it).all(|step| ending.has_applied(step))
}
