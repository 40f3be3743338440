//! The pause of a stack's policies and rotations after the database is restored from a backup. It is part of the
//! stack's record, so it follows a rename and ends with the stack.

use super::{NamedStack, StackDoc, StackRecord};
use formwork_core_model::generator::is_generator;
use formwork_core_model::{Diagnostic, ErrorCode, Path};
use formwork_forma_model::Forma;
use formwork_services::error::ControlError;
use formwork_services::records::damaged::reported;
use formwork_store_core::{DomainError, DomainTx, Reader, Record as _, StoredRecord};

/// The stacks of all projects. A damaged one is logged: no policy acts on it, and it must not keep a
/// restored store from opening.
pub fn readable(tx: &mut dyn DomainTx) -> Result<Vec<StoredRecord<StackDoc>>, DomainError> {
    Ok(tx.list(&StackDoc::query())?.items.into_iter().map(StackDoc::decode).filter_map(reported).collect())
}

/// The ids of the stacks of all projects that have a generator. One whose rows cannot be read may have one.
pub async fn with_generators(reader: &dyn Reader) -> Result<Vec<String>, ControlError> {
    let mut ids = Vec::new();
    for stack in reader.objects(&StackDoc::query()).await?.items {
        let rows = reader.rows(&stack.id.as_str().into()).await.ok();
        let has_generator =
            rows.is_none_or(|rows| rows.iter().any(|row| row.is_live() && is_generator(&row.type_name)));
        let id = stack.id.clone();
        if has_generator && StackDoc::decode(stack).is_ok() {
            ids.push(id);
        }
    }
    Ok(ids)
}

/// Changes the record of a stack, if it exists.
pub fn change(tx: &mut dyn DomainTx, id: &str, edit: impl FnOnce(&mut StackDoc)) -> Result<(), DomainError> {
    let Some(mut stack) = StackDoc::load_in(tx, id)? else { return Ok(()) };
    edit(&mut stack.doc);
    stack.update(tx)
}

/// Fails if the policies of a stack are paused.
pub fn check_not_paused(stack: &StackRecord) -> Result<(), ControlError> {
    if !stack.doc.policies_paused {
        return Ok(());
    }
    let message = format!(
        "The policies of stack '{}' are paused since a restore. An admin resumes them with `formwork resume-automation`.",
        stack.doc.label
    );
    Err(ControlError::new(ErrorCode::ValidationFailed, message))
}

/// A warning for each stack whose declared policies will not act.
pub(crate) fn warnings(forma: &Forma, stacks: &[NamedStack]) -> Vec<Diagnostic> {
    let warning = |stack: &NamedStack| {
        let declared = forma.stacks.iter().find(|declared| *declared.label == *stack.label)?;
        // Warn only if the forma declares policies, and the record says that they are paused.
        declared.policies.as_ref().filter(|policies| !policies.is_empty())?;
        stack.doc().or(stack.inherited.as_ref()).filter(|doc| doc.policies_paused)?;
        let message = format!("The policies of stack `{}` are paused since a restore", stack.label);
        let warning = Diagnostic::warning(ErrorCode::InvalidValue, Path::of(["Stacks"]), message);
        Some(warning.hint("an admin resumes them with `formwork resume-automation`"))
    };
    stacks.iter().filter_map(warning).collect()
}
