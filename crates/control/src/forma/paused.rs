//! The pause of a stack's policies after a restore. It is part of the stack's record, so it follows a rename and ends
//! with the stack.

use super::stacks::{NamedStack, StackDoc, StackRecord};
use crate::ControlError;
use crate::damaged::reported;
use formwork_core_model::{Diagnostic, DiagnosticCode, Path, WireCode};
use formwork_forma_model::Forma;
use formwork_store_core::{DomainError, DomainTx, Record as _, StoredRecord};

/// The stacks of all projects that have policies. A damaged one is logged: no policy acts on it, and it must not keep a
/// restored store from opening.
pub(crate) fn with_policies(tx: &mut dyn DomainTx) -> Result<Vec<StoredRecord<StackDoc>>, DomainError> {
    let stacks = tx.list(&StackDoc::query())?.items.into_iter().map(StackDoc::decode).filter_map(reported);
    Ok(stacks.filter(|stack| !stack.doc.policies.is_empty()).collect())
}

/// Changes the record of a stack, if it exists.
pub(crate) fn change(
    tx: &mut dyn DomainTx,
    id: &str,
    edit: impl FnOnce(&mut StackDoc),
) -> Result<(), DomainError> {
    let Some(mut stack) = StackDoc::load_in(tx, id)? else { return Ok(()) };
    edit(&mut stack.doc);
    stack.update(tx)
}

/// Fails if the policies of a stack are paused.
pub(crate) fn demand_resumed(stack: &StackRecord) -> Result<(), ControlError> {
    if !stack.doc.policies_paused {
        return Ok(());
    }
    let message = format!(
        "The policies of stack '{}' are paused since a restore. An admin resumes them with `formwork resume-automation`.",
        stack.doc.label
    );
    Err(ControlError::new(WireCode::ValidationFailed, message))
}

/// A warning for each stack whose declared policies will not act.
pub(super) fn warnings(forma: &Forma, stacks: &[NamedStack]) -> Vec<Diagnostic> {
    let warning = |stack: &NamedStack| {
        let declared = forma.stacks.iter().find(|it| *it.label == *stack.label)?;
        declared.policies.as_ref().filter(|policies| !policies.is_empty())?;
        stack.doc().or(stack.inherited.as_ref()).filter(|doc| doc.policies_paused)?;
        let message = format!("The policies of stack `{}` are paused since a restore", stack.label);
        let warning = Diagnostic::warning(DiagnosticCode::InvalidValue, Path::of(["Stacks"]), message);
        Some(warning.hint("an admin resumes them with `formwork resume-automation`"))
    };
    stacks.iter().filter_map(warning).collect()
}
