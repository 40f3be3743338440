//! A plan's effect on the value of a reference, as far as its steps tell.

use super::references::overlaps;
use formwork_core_model::{Action, Json, Object, Patch, Path, Plan, Planned, Ref, Step, same};
use formwork_planner::{is_create_only, renames_object};
use formwork_services::records::stack_users::ValueEffect;

/// The value that a reference has after a plan which changes it.
#[derive(Debug)]
pub(super) enum NewValue {
    Known(Json),
    /// Another value, which is secret or known only in part.
    Other,
    /// It may be the same.
    Unknown,
    Removed,
}

impl NewValue {
    pub(super) fn effect(&self) -> ValueEffect {
        match self {
            Self::Known(_) | Self::Other => ValueEffect::Changed,
            Self::Unknown => ValueEffect::Unknown,
            Self::Removed => ValueEffect::Removed,
        }
    }
}

/// The value of a reference after a step on its resource, which now has `object`; `None` if it stays.
pub(super) fn new_value(
    plan: &Plan,
    step: &Step,
    object: Option<&Object>,
    reference: &Ref,
) -> Option<NewValue> {
    let is_new_object = match step.action {
        Action::Delete { replacing: false } | Action::Forget => return Some(NewValue::Removed),
        Action::Create | Action::Replace | Action::Adopt { .. } => true,
        Action::Update | Action::Read | Action::Record => false,
        _ => return None,
    };
    let gets_new_id = is_new_object || step.action == Action::Update && renames_object(plan, step);
    let Some(path) = reference.path.property() else { return gets_new_id.then_some(NewValue::Unknown) };
    if step.unchanged.contains(&path) {
        return None;
    }
    // The repair of drift leads back to the value that the state has.
    let change = step.patch_operations().iter().find(|change| !change.drift && overlaps(&change.path, &path));
    let planned = match (change, step.after.as_ref().and_then(|after| after.at(&path))) {
        (Some(change), _) if change.path.segments().len() <= path.segments().len() => {
            let rest: Path = path.segments().iter().skip(change.path.segments().len()).cloned().collect();
            change.after.as_ref().and_then(|after| after.at(&rest))
        }
        (Some(change), _) if change.after.as_ref().is_none_or(Planned::is_known) => {
            return Some(NewValue::Other);
        }
        (Some(_), _) => None,
        (None, Some(declared)) => Some(declared),
        (None, None) if is_new_object || may_compute_again(plan, step, object, &path) => None,
        (None, None) => return None,
    };
    let Some(value) = planned.as_ref().and_then(Planned::comparable) else { return Some(NewValue::Unknown) };
    let mut present = object.into_iter().flat_map(|object| [&object.sent, &object.echo]);
    if present.any(|stored| stored.at(&path).is_some_and(|stored| same(&stored.comparable(), &value))) {
        return None;
    }
    Some(match planned.and_then(Planned::into_plain) {
        Some(value) if reference.json.is_none() => NewValue::Known(value),
        // The part that the reference selects may stay.
        Some(_) => NewValue::Unknown,
        None => NewValue::Other,
    })
}

/// Whether a step that keeps its object may give another value to a property that is not declared.
fn may_compute_again(plan: &Plan, step: &Step, object: Option<&Object>, path: &Path) -> bool {
    if step.action != Action::Update {
        return plan.is_data_source(&step.type_name) && step.after.is_some();
    }
    // A provider that plans lists every value that changes.
    if plan.abilities(&step.type_name).plans && matches!(step.patch, Patch::Final(_)) {
        return false;
    }
    let is_id = object.is_some_and(|object| {
        object.echo.at(path).is_some_and(|value| value.comparable() == object.native_id.as_str())
    });
    if is_id {
        return renames_object(plan, step);
    }
    !plan.types.get(&step.type_name).is_some_and(|pinned| is_create_only(&pinned.schema, path))
}
