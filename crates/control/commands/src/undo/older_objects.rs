//! Keeps an undo from deleting an object that is, or may be, older than its create.

use super::change::{Changes, UndoAction};
use formwork_core_model::{Diagnostic, ErrorCode, Path, Row};
use formwork_deploy::shared::takeover::Takeover;
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;

/// Finds the objects that creates have taken over, among the present rows of those that were `created`. One that was as declared
/// leaves the state, and any other stays.
pub(super) fn keep_older_objects(changes: &mut Changes, created: &[Row], catalog: &TypeCatalog) {
    let mut takeovers = Takeover::among(&Vec::from_iter(created), catalog);
    // If a create has taken over the object of an earlier resource, the undo writes that again.
    for change in changes.values_mut() {
        let Some(object) = change.earlier() else { continue };
        let count = takeovers.len();
        takeovers.retain(|_, takeover| !takeover.is_recorded_as(object));
        change.applied.is_overwritten = takeovers.len() < count;
    }
    for (id, takeover) in takeovers {
        let Some(change) = changes.get_mut(&id) else { continue };
        change.applied.is_taken_over = true;
        if change.then.is_none() && Takeover::is_import(&change.now) {
            change.intended = UndoAction::Release;
        } else if !change.is_forced && !change.is_staying() && change.intended != UndoAction::Release {
            change.intended = UndoAction::stay(takeover.reason());
        }
    }
}

/// The error for the rows that stop a rollback, each with its reason and a hint. `Ok` if there are none.
pub(super) fn cannot_roll_back(refusals: Vec<(&Row, String, String)>) -> Result<(), ControlError> {
    if refusals.is_empty() {
        return Ok(());
    }
    let errors = refusals.into_iter().map(|(Row { label, .. }, reason, hint)| {
        let message = format!("Cannot roll back `{label}`: {reason}");
        Diagnostic::error(ErrorCode::CannotRollBack, Path::of(["resources", label.as_str()]), message)
            .hint(hint)
    });
    Err(ControlError::validation("Some resources cannot be rolled back. Nothing was changed.")
        .with_diagnostics(errors))
}
