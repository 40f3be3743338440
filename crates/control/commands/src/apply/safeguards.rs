//! Gives the resources of a forma the `protect` and `retain` of their stacks.

use super::ApplyForma;
use crate::planning::FormaPlanInput;
use crate::records::stacks::{NamedStack, StackDoc};
use formwork_core_model::{Diagnostic, ErrorCode, Mode, Path, Row, stricter};
use formwork_forma_model::{Forma, Safeguards};
use formwork_services::error::ControlError;
use std::collections::HashMap;

/// Completes the deletion policies of declared resources from the state. A stack that the forma only refers to passes
/// on the flags that it was last applied with, and a patch lifts no safeguard that it does not mention.
///
/// Returns a warning for each stack whose new flags a patch cannot give to all of its resources.
pub(crate) fn inherit(
    request: &ApplyForma,
    stacks: &[NamedStack],
    input: &mut FormaPlanInput,
) -> Vec<Diagnostic> {
    let forma = &request.forma;
    let is_patch = request.mode == Mode::Patch;
    let declared: HashMap<&Path, _> =
        forma.resources.iter().map(|resource| (&resource.path, resource)).collect();
    let mut warnings = Vec::new();
    for stack in &mut input.desired.stacks {
        let Some(known) = stacks.iter().find(|known| known.id == stack.id) else { continue };
        let own = forma.stacks.iter().find(|declaration| *declaration.label == *known.label);
        if own.is_some() && !is_patch {
            continue;
        }
        let stored = known.doc().map_or_default(|doc| doc.safeguards);
        let unconfirmed = known.doc().map_or_default(StackDoc::unconfirmed_flags);
        // Only a patch inherits from rows. Matched rows are removed, which leaves those that it does not
        // declare.
        let rows = input.rows.iter().filter(|row| is_patch && row.stack == stack.id && row.current.is_some());
        let mut rows: HashMap<_, &Row> = rows.map(|row| ((&row.type_name, row.label.clone()), row)).collect();
        for resource in &mut stack.resources {
            let Some(declaration) = declared.get(&resource.path) else { continue };
            let mut labels = std::iter::once(&declaration.label).chain(&declaration.alias);
            let row = labels.find_map(|label| rows.remove(&(&declaration.type_name, label.clone())));
            let row = row.or_else(|| {
                let moves = input.relocations.moves.iter();
                let here = moves.filter(|row_move| {
                    is_patch && row_move.stack == stack.key && row_move.label == resource.label
                });
                here.filter_map(|row_move| input.rows.iter().find(|row| row.id == row_move.row))
                    .find(|row| row.type_name == declaration.type_name)
            });
            let object = row.and_then(|row| row.current.as_ref());
            let before = object.map(|object| Safeguards::from(object.deletion_policy).or(unconfirmed));
            // The declaration wins over the stored object, and that over the stored flags of the stack.
            resource.deletion_policy = forma.safeguards_of(declaration).or(before.unwrap_or(stored)).policy();
        }
        if let Some(own) = own.filter(|own| own.safeguards.or(stored) != stored && !rows.is_empty()) {
            let message = format!(
                "A patch changes `protect` and `retain` only for the resources that it declares, not for the other {} of stack `{}`",
                rows.len(),
                own.label
            );
            let warning = Diagnostic::warning(ErrorCode::ProtectedResource, own.path.clone(), message)
                .refined(ErrorCode::SafeguardNotApplied);
            warnings.push(
                warning.at(forma.source_map.place(&own.path)).hint("apply the stack with `--mode reconcile`"),
            );
        }
    }
    warnings
}

/// Lets the stacks of an apply with `--only` gain the flags of the `whole` forma. Lifting one takes a wider apply.
pub(crate) fn add_stack_flags(whole: &Forma, stacks: &mut [NamedStack]) {
    if whole.selection.only.is_empty() {
        return;
    }
    for stack in stacks {
        if let Some(declared) = whole.stacks.iter().find(|declared| *declared.label == *stack.label) {
            stack.added_flags = declared.safeguards.added_to(Safeguards::default());
        }
    }
}

/// Extends the flags that a stack [gains](StackDoc::gained_flags) to the resources that a reconcile removes or excludes.
///
/// # Errors
/// `VALIDATION_FAILED` for an excluded resource that cannot get them.
pub(crate) fn extend_gained(
    request: &ApplyForma,
    stacks: &[NamedStack],
    input: &mut FormaPlanInput,
) -> Result<(), ControlError> {
    if request.mode != Mode::Reconcile {
        return Ok(());
    }
    let forma = &request.forma;
    for stack in &mut input.desired.stacks {
        // A renamed stack removes resources under its old label.
        let name = &stack.key.name;
        let own = forma.stacks.iter().find(|own| own.label == *name || own.alias.as_ref() == Some(name));
        let label = own.map_or(name, |own| &own.label);
        let flags = own.map_or_default(|own| own.safeguards);
        let known = stacks.iter().find(|known| *known.label == **label);
        let gained = match known.and_then(|known| known.doc().or(known.inherited.as_ref())) {
            Some(doc) => doc.gained_flags(flags),
            None => flags.added_to(Safeguards::default()),
        };
        if gained.is_unset() {
            continue;
        }
        stack.gained.policy = gained.policy();
        let declared: HashMap<_, Safeguards> = (forma.resources.iter())
            .filter(|resource| resource.stack == *label)
            .map(|resource| ((&resource.type_name, &resource.label), resource.safeguards))
            .collect();
        for row in input.skips.hidden_rows().filter(|row| row.stack == stack.id && row.is_live()) {
            let flags = declared.get(&(&row.type_name, &row.label)).copied().unwrap_or_default();
            let stored = row.current.as_ref().map_or_default(|object| object.deletion_policy);
            let policy = stricter(stored, flags.or(gained).policy());
            if policy == stored {
                continue;
            }
            if row.intent.is_some() {
                return Err(ControlError::validation(format!(
                    "Cannot exclude `{}` while its stack gains `protect` or `retain`: the outcome of its last change is \
                     not known. Apply it too, or change the stack later.",
                    row.label
                )));
            }
            stack.gained.excluded.push((row.clone(), policy));
        }
    }
    Ok(())
}
