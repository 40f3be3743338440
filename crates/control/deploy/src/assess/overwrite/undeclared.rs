//! The drift of values that the last declaration left to the service: whether a step loses one, and the edit that declares it.

use super::final_patch;
use crate::observe::drift::ignored_by;
use crate::observe::drift::undeclared::shown_changes;
use formwork_core_model::group::{GroupChanges, inner_path};
use formwork_core_model::{
    Action, Amend, Amendment, DriftedProperty, Path, Row, Segment, Step, Stored, Unabsorbed, mask,
};
use formwork_planner::{UndeclaredChange, baseline_in};
use formwork_services::services::Services;

/// The changes that a step's declaration does not begin to ignore.
pub(super) fn unignored<'c>(
    services: &Services,
    step: &Step,
    live: &Stored,
    changes: &'c [UndeclaredChange],
) -> Vec<&'c UndeclaredChange> {
    let watched = ignored_by(services, step).map(|ignored| ignored.removed_from(live));
    let is_ignored = |path: &Path| {
        watched.as_ref().is_some_and(|watched| watched.at(path).is_none() && live.at(path).is_some())
    };
    changes.iter().filter(|change| !is_ignored(&change.path)).collect()
}

/// Whether a step deletes the object with a changed value, or begins to declare another value for it.
pub(super) fn is_lost_by(step: &Step, sent: &Stored, change: &UndeclaredChange) -> bool {
    let path = &change.path;
    let declared = step.after.as_ref().and_then(|after| after.at(path));
    if declared.as_ref().is_some_and(|declared| change.is_kept_by(declared)) {
        return false;
    }
    match step.action {
        Action::Delete { .. } | Action::Replace => true,
        Action::Update if declared.is_some() && sent.at(path).is_none() => final_patch(step)
            .is_none_or(|patch| patch.iter().any(|own| own.path.contains(path) || path.contains(&own.path))),
        _ => false,
    }
}

/// Whether a group's step deletes the object that has a changed attribute.
pub(super) fn is_deleted_by(step: &Step, change: &UndeclaredChange) -> bool {
    let Some((address, [_, ..])) = inner_path(&change.path) else { return false };
    let objects = GroupChanges::decode(step).objects;
    matches!(step.action, Action::Delete { .. } | Action::Replace)
        || objects
            .iter()
            .any(|object| object.moved_from.unwrap_or(object.address) == address && object.action.deletes())
}

/// The edits that would give a step's declaration the live values of these changes. `rows` are those of its plan.
pub(crate) fn edits(
    services: &Services,
    step: &Step,
    row: &Row,
    live: &Stored,
    changes: &[UndeclaredChange],
    rows: &[Row],
) -> Vec<DriftedProperty> {
    let Some(object) = &row.current else { return Vec::new() };
    let is_referred_to = rows.iter().any(|other| other.references.contains(&row.id));
    let edit = |change: &UndeclaredChange| {
        let path = &change.path;
        if let Some((address, _)) = inner_path(path).filter(|_| services.catalog.is_group(&object.type_name))
        {
            return Some(DriftedProperty { name: address.into(), conflict: false, amendments: Vec::new() });
        }
        let Some(Segment::Key(name)) = path.segments().first() else { return None };
        let declared = step.after.as_ref().map(|after| after.at(path).is_some());
        let was_declared = object.sent.at(path).is_some();
        let is_declared = declared.unwrap_or(was_declared);
        let conflict = is_declared && !was_declared;
        if conflict && !is_lost_by(step, &object.sent, change) {
            return None;
        }
        let shown = shown_changes(services, object, live, vec![change.clone()]);
        let is_secret = shown.iter().any(|shown| shown.is == Some(mask()));
        let value = if is_secret { mask() } else { change.declarable() };
        let op = match (value.is_null(), is_declared) {
            (true, _) => Amend::Remove,
            (false, true) => Amend::Replace(value),
            (false, false) => Amend::Add(value),
        };
        // Declaring a list would declare again the elements that are resources of their own.
        let has_elements = change.was.as_array().is_some_and(|elements| !elements.is_empty());
        let is_shared = has_elements
            && (is_referred_to
                || baseline_in(&object.echo).at(path).unwrap_or_default().masked() != change.was);
        let amendments =
            if is_shared && !is_declared { Vec::new() } else { vec![Amendment { path: path.clone(), op }] };
        Some(DriftedProperty { name: name.clone(), conflict, amendments })
    };
    unignored(services, step, live, changes).into_iter().filter_map(edit).collect()
}

/// Adds edits to a resource's drift, except where it has one already.
pub fn add_edits(drift: &mut Option<Unabsorbed>, edits: Vec<DriftedProperty>) {
    for mut edit in edits {
        let Unabsorbed::Changed(all) = drift.get_or_insert_with(|| Unabsorbed::Changed(Vec::new())) else {
            return;
        };
        let Some(known) = all.iter_mut().find(|known| known.name == edit.name) else {
            all.push(edit);
            continue;
        };
        let is_apart = |one: &Path, other: &Path| !one.contains(other) && !other.contains(one);
        // A property without amendments cannot be absorbed.
        edit.amendments.retain(|new| {
            !known.amendments.is_empty() && known.amendments.iter().all(|old| is_apart(&old.path, &new.path))
        });
        known.amendments.extend(edit.amendments);
    }
}
