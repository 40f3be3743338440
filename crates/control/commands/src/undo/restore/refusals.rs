//! Narrows a restore until nothing refuses it.

use crate::undo::change::{Change, Changes, Reason, StayCause, UndoAction};
use formwork_core_model::{Diagnostic, ErrorCode, Path, Subject};
use formwork_services::error::ControlError;

/// Whether an error says that objects could not be reached, which may pass or be the fault of one command's settings.
pub(super) fn is_about_access(error: &ControlError) -> bool {
    error.diagnostics.iter().any(|diagnostic| {
        diagnostic.code == ErrorCode::UnreadableResource
            || diagnostic.precise_code == Some(ErrorCode::WrongCluster)
    })
}

/// Takes the resources that an error names out of the restore. If it names none, the targets go, or else the deletes, or
/// else all. So each call narrows the restore.
pub(super) fn narrow_after(changes: &mut Changes, error: &ControlError) {
    let mut has_narrowed = false;
    for change in changes.values_mut().filter(|change| change.is_undone()) {
        if let Some((property, reason)) = refused_property(change, error) {
            change.kept.refused.insert(property, reason);
            has_narrowed = true;
        } else if let Some(reason) = reason_against(change, error) {
            // The smallest part goes first: a delete, else the undoing of a move, else all.
            if !change.is_losing_object() && change.has_moved() && !change.kept.place {
                change.kept.place = true;
            } else {
                change.keep_object(Reason::new(StayCause::Other, &reason));
            }
            has_narrowed = true;
        }
    }
    let reason = first_reason(error);
    let is_returned_target = |change: &Change| change.is_target() && change.intended == UndoAction::Return;
    if !has_narrowed
        && !keep_all(changes, is_returned_target, &reason)
        && !keep_all(changes, Change::is_losing_object, &reason)
    {
        keep_all(changes, Change::is_undone, &reason);
    }
}

/// Keeps the present objects of some resources. Returns whether there were any.
pub(super) fn keep_all(changes: &mut Changes, is_such: fn(&Change) -> bool, reason: &str) -> bool {
    let mut has_kept = false;
    for change in changes.values_mut().filter(|change| is_such(change)) {
        has_kept |= change.keep_object(Reason::new(StayCause::Other, reason));
    }
    has_kept
}

/// A further property whose return a plugin rejects, with its reason. The resource's other properties may still return.
fn refused_property(change: &Change, error: &ControlError) -> Option<(Path, String)> {
    let subject = Subject::Row(change.now.id.clone());
    let rejection = error.diagnostics.iter().find(|diagnostic| {
        diagnostic.precise_code == Some(ErrorCode::ChangeRejected)
            && diagnostic.subject.as_deref() == Some(&subject)
    })?;
    // Its path is `resources.LABEL.properties.NAME`.
    let property = Path::from_iter([rejection.path.segments().get(3)?.clone()]);
    let is_further = change.intended == UndoAction::Return && !change.kept.refused.contains_key(&property);
    is_further.then(|| (property, rejection.message.clone()))
}

/// The first reason that an error gives against restoring a resource, if it names that.
fn reason_against(change: &Change, error: &ControlError) -> Option<String> {
    let is_named = |subject: &Subject| match subject {
        Subject::Row(row) => *row == change.now.id,
        Subject::New(stack, type_name, label) => change
            .destination()
            .is_some_and(|row| (&row.stack, &row.type_name, &row.label) == (stack, type_name, label)),
    };
    let mut diagnostics = error.diagnostics.iter();
    match diagnostics.find(|diagnostic| diagnostic.subject.as_deref().is_some_and(is_named)) {
        Some(diagnostic) => Some(reason_of(diagnostic)),
        None => error.subjects.iter().any(is_named).then(|| first_reason(error)),
    }
}

fn first_reason(error: &ControlError) -> String {
    error.diagnostics.first().map_or_else(|| error.message.clone(), reason_of)
}

/// The reason to report for a diagnostic. Anyone who may see the apply can read it, so it names no resource of another
/// stack.
fn reason_of(diagnostic: &Diagnostic) -> String {
    if diagnostic.precise_code == Some(ErrorCode::DeclaredContents) {
        "it contains a resource that stays".to_owned()
    } else if diagnostic.code == ErrorCode::ProtectedResource {
        "a safeguard keeps it, or an object in it".to_owned()
    } else {
        diagnostic.message.clone()
    }
}
