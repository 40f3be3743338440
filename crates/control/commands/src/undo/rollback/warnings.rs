//! The warnings of a rollback. One with the code `cannot-roll-back` makes it incomplete.

use super::{RollBack, address_of, defaults};
use crate::planning::takeovers::forget_or_delete;
use crate::undo::change::{Change, Changes, StayCause, UndoAction, steps_by_change};
use crate::undo::references::ChangedReferences;
use formwork_core_model::wording::backticked;
use formwork_core_model::{Catalog as _, Diagnostic, ErrorCode, Label, Path, Plan, Row, Step};
use formwork_deploy::shared::secrets::kept_secrecy::sent;
use formwork_planner::PatchMark;
use formwork_rules::shell_word;
use formwork_services::types::catalog::TypeCatalog;
use std::collections::BTreeSet;

fn warning(code: ErrorCode, label: &Label, message: String) -> Diagnostic {
    Diagnostic::warning(code, Path::of(["resources", label.as_str()]), message)
}

/// The warnings about the parts of returning resources that keep their values, and about their references.
pub(super) fn of_plan(
    changes: &Changes,
    plan: &Plan,
    references: &ChangedReferences,
    catalog: &TypeCatalog,
) -> Vec<Diagnostic> {
    let mut steps = steps_by_change(changes, plan);
    let mut warnings = Vec::new();
    for (id, change) in changes.iter().filter(|(_, change)| change.intended == UndoAction::Return) {
        let label = &change.then.as_ref().unwrap_or(&change.now).label;
        if change.kept.settings {
            let message = format!(
                "The generator `{label}` is not rolled back: it keeps its present value and settings, since not all of its users can follow"
            );
            let hint = "to draw a new value with its earlier settings, apply the source of that operation";
            warnings.push(warning(ErrorCode::SecretUnavailableDiagnostic, label, message).hint(hint));
        }
        for path in &change.kept.secrets {
            let message =
                format!("The secret `{label}.{path}` is not rolled back: it keeps its present value");
            let hint = "to return to its earlier value, apply the source of that operation with that secret";
            warnings.push(warning(ErrorCode::SecretUnavailableDiagnostic, label, message).hint(hint));
        }
        for message in defaults::remaining(change, &steps.remove(id).unwrap_or_default(), catalog) {
            let hint = "declare the value that it should have, and apply";
            warnings.push(warning(ErrorCode::CannotRollBack, label, message).hint(hint));
        }
    }
    for (label, path) in &references.pinned {
        let message = format!(
            "`{label}.{path}` has its earlier value after this rollback, although the value that it refers to has changed"
        );
        let hint =
            format!("to follow the reference again, apply with `--force={}`", shell_word(label.as_str()));
        warnings.push(warning(ErrorCode::SourceDiffers, label, message).hint(hint));
    }
    for (label, path) in &references.followed {
        let message = format!(
            "`{label}.{path}` is not rolled back: another stack has replaced or renamed the object that it named"
        );
        let hint = "to return to that object, roll its stack back";
        warnings.push(warning(ErrorCode::CannotRollBack, label, message).hint(hint));
    }
    warnings
}

/// The warnings about the resources that stay, first those with a hint. `way_back` is the hint for each that lacks an input.
pub(super) fn of_staying(
    changes: &Changes,
    request: &RollBack,
    way_back: &str,
    catalog: &TypeCatalog,
) -> Vec<Diagnostic> {
    let mut warnings = Vec::new();
    for change in changes.values() {
        let UndoAction::Stay(reason) = &change.intended else { continue };
        let label = &change.now.label;
        let text = &reason.text;
        let left = warning(ErrorCode::CannotRollBack, label, format!("`{label}` is not rolled back: {text}"));
        let name = || name_in_flag(changes, &change.now, request);
        warnings.push(match &reason.cause {
            StayCause::Input(path) if path.is_root() => left.hint(way_back),
            StayCause::Input(path) => {
                warning(ErrorCode::CannotRollBack, label, lacks_input(change, path, text)).hint(way_back)
            }
            StayCause::Excluded => continue,
            _ if catalog.abilities_of(&change.now.type_name).data_source => continue,
            StayCause::Data if change.then.is_none() => {
                let kept = warning(ErrorCode::UnmanagedContents, label, format!("`{label}` is kept: {text}"));
                if change.kept.is_needed {
                    kept
                } else {
                    kept.hint(format!(
                        "to delete it, apply a source without it, or pass `--force={}`",
                        name()
                    ))
                }
            }
            StayCause::Data if change.kept.is_needed => left,
            StayCause::Data => left.hint(format!("to give up that data, pass `--force={}`", name())),
            StayCause::Other if change.applied.is_taken_over => left.hint(forget_or_delete(&name())),
            StayCause::InUse | StayCause::Other => left,
        });
    }
    warnings.sort_by_key(|warning| (warning.hint.is_none(), warning.path.clone()));
    warnings.extend(changes.values().flat_map(|change| change.kept.details.iter().cloned()));
    warnings
}

/// The message for a resource that lacks the earlier input of one property. It names the others that have changed.
fn lacks_input(change: &Change, path: &Path, reason: &str) -> String {
    let label = &change.now.label;
    let message = format!("`{label}.{path}` is not rolled back: {reason}. No change to `{label}` is undone");
    let (Some(earlier), Some(present)) = (change.then.as_ref().and_then(sent), sent(&change.now)) else {
        return message;
    };
    let members = [earlier, present].into_iter().flat_map(|sent| sent.members().unwrap_or_default());
    let mut others: BTreeSet<Path> = members.map(|(name, _)| Path::of([&name])).collect();
    others.retain(|other| {
        let [was, is] = [earlier, present].map(|sent| sent.at(other).map(|value| value.comparable()));
        was != is && !other.contains(path)
    });
    if others.is_empty() { message } else { format!("{message}, not even to {}", backticked(&others)) }
}

/// The warning that the source still has the changes, unless the plan takes back nothing but patches.
pub(super) fn source_differs(changes: &Changes, plan: &Plan, request: &RollBack) -> Option<Diagnostic> {
    let patches = |row: &Row| PatchMark::from_metadata(row.declared_metadata());
    let is_patched = |step: &Step| {
        let change = step.row.existing().and_then(|row| changes.get(row));
        change.is_some_and(|change| {
            patches(&change.now).is_some_and(|mark| Some(mark) != change.then.as_ref().and_then(patches))
        })
    };
    plan.steps.iter().find(|step| step.action.has_effect() && !is_patched(step))?;
    let message = format!(
        "After this rollback, the source of `{}` differs from its resources, and an apply that would undo the rollback stops",
        request.stack
    );
    let hint = format!(
        "change the source too; `formwork history {}` shows the commit of that operation",
        request.to
    );
    Some(Diagnostic::warning(ErrorCode::SourceDiffers, Path::root(), message).hint(hint))
}

/// The name of a resource on a command line: its label or, if another has that too, its full address.
pub(super) fn name_in_flag(changes: &Changes, row: &Row, request: &RollBack) -> String {
    let address = address_of(row, request);
    let is_unique = changes.values().filter(|other| other.now.label == row.label).count() == 1;
    shell_word(&if is_unique { address.label.to_owned() } else { address.full() })
}
