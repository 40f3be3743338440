//! Names the values inside a group that may be overridden defaults. A rollback cannot send them one by one.

use super::past::Undone;
use crate::undo::added::is_blank;
use formwork_core_model::group::{GroupChanges, RESOURCES};
use formwork_core_model::{Action, Diagnostic, ErrorCode, Json, Path, Plan, Segment, Step, same};

/// The warning for a group that gained an input later, if a rollback's plan leaves some of its attributes different.
pub(super) fn warning(group: &Undone, plan: &Plan) -> Option<Diagnostic> {
    let row = group.now.as_ref()?;
    let earlier = group.then.as_ref()?.current.as_ref()?;
    let present = row.current.as_ref()?;
    let declared = earlier.sent.masked();
    let mut versions = group.versions.iter().map(|(_, sent)| sent).chain([&present.sent]);
    if !versions.any(|sent| has_addition(&declared, &sent.masked())) {
        return None;
    }

    let steps: Vec<&Step> = plan.steps.iter().filter(|step| step.row.existing() == Some(&row.id)).collect();
    let before = earlier.echo.masked();
    let after = present.echo.masked();
    let mut remaining = Vec::new();
    for (address, attributes) in after[RESOURCES].as_object()? {
        let Some(original) = before[RESOURCES].get(address) else { continue };
        for (name, value) in attributes.as_object().into_iter().flatten() {
            let is_alike = same(&original[name], value) || is_blank(&original[name]) && is_blank(value);
            if !is_alike && !steps.iter().any(|step| changes_attribute(step, address, name)) {
                remaining.push(format!("`{address}.{name}`"));
            }
        }
    }
    if remaining.is_empty() {
        return None;
    }

    let message = format!(
        "The defaults inside `{}` are not checked: it gained an input later, and this rollback does not reset {}",
        row.label,
        remaining.join(", ")
    );
    let path = Path::of(["resources", row.label.as_str()]);
    let warning = Diagnostic::warning(ErrorCode::InvalidValue, path, message);
    Some(
        warning
            .refined(ErrorCode::CannotRollBack)
            .hint("declare the input with its earlier value, and apply"),
    )
}

/// Whether `later` has a value, at any depth, where `earlier` has none.
fn has_addition(earlier: &Json, later: &Json) -> bool {
    match later {
        Json::Null => false,
        Json::Object(members) => members.iter().any(|(name, value)| has_addition(&earlier[name], value)),
        Json::Array(items) => items.iter().enumerate().any(|(at, item)| has_addition(&earlier[at], item)),
        _ => earlier.is_null(),
    }
}

/// Whether a group's step changes an attribute, or makes its object anew.
fn changes_attribute(step: &Step, address: &str, name: &str) -> bool {
    if matches!(step.action, Action::Create | Action::Replace) {
        return true;
    }
    let key = Segment::Key(name.into());
    let group = GroupChanges::decode(step);
    let Some(object) = group.objects.iter().find(|object| object.address == address) else { return false };
    object.action.deletes() || object.attributes.iter().any(|change| change.path.first() == Some(&key))
}
