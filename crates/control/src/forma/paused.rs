//! The pause of a stack's policies after a restore. It is part of the stack's record, so it follows a rename and ends
//! with the stack.

use super::stacks::{NamedStack, STACK, StackDoc, StackRecord};
use crate::ControlError;
use formwork_core_model::{Diagnostic, DiagnosticCode, Path, WireCode};
use formwork_forma_model::Forma;
use formwork_store_core::{DomainError, DomainTx, ListQuery, ObjectWrite, StoredObject};

/// The stacks of all projects that have policies. No policy acts on a record that cannot be read.
pub(crate) fn with_policies(tx: &mut dyn DomainTx) -> Result<Vec<(StoredObject, StackDoc)>, DomainError> {
    let query = ListQuery {
        type_name: STACK.to_owned(),
        projects: Vec::new(),
        linked: None,
        limit: usize::MAX,
        offset: 0,
    };
    let read = |object: StoredObject| {
        let doc = StackDoc::read(&object).ok().filter(|doc| !doc.policies.is_empty())?;
        Some((object, doc))
    };
    Ok(tx.list(&query)?.items.into_iter().filter_map(read).collect())
}

/// Changes the record of a stack, if it exists.
pub(crate) fn change(
    tx: &mut dyn DomainTx,
    id: &str,
    edit: impl FnOnce(&mut StackDoc),
) -> Result<(), DomainError> {
    let Some(object) = tx.get(id)? else { return Ok(()) };
    let (Ok(mut doc), Some(project)) = (StackDoc::read(&object), object.project.clone()) else {
        return Ok(());
    };
    edit(&mut doc);
    let stack = NamedStack { label: doc.label.clone(), id: id.into(), record: Some(object), inherited: None };
    if let ObjectWrite::Update(update) = stack.write(&project, &doc) {
        tx.update(update)?;
    }
    Ok(())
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
        let stored = stack.record.as_ref().and_then(|record| StackDoc::read(record).ok());
        stored.as_ref().or(stack.inherited.as_ref()).filter(|doc| doc.policies_paused)?;
        let message = format!("The policies of stack `{}` are paused since a restore", stack.label);
        let warning = Diagnostic::warning(DiagnosticCode::InvalidValue, Path::of(["Stacks"]), message);
        Some(warning.hint("an admin resumes them with `formwork resume-automation`"))
    };
    stacks.iter().filter_map(warning).collect()
}
