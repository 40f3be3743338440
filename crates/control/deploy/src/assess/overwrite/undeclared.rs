//! The drift of values that the last declaration left to the service: whether a step loses one, and the edit that declares it.

use super::final_patch;
use crate::observe::drift::ignored_by;
use crate::observe::drift::undeclared::shown_changes;
use formwork_core_model::group::{GroupChanges, inner_path};
use formwork_core_model::{
    Action, Amend, Amendment, DriftedProperty, Json, Object, Path, Planned, PlannedLeaf, Row, Segment, Step,
    Stored, Unabsorbed, mask,
};
use formwork_planner::{UndeclaredChange, added_values, baseline_in, is_own_leftover, with_values};
use formwork_services::services::Services;

/// The changes that a step's declaration does not begin to ignore.
pub(super) fn unignored<'c>(
    services: &Services,
    step: &Step,
    live: &Stored,
    changes: &'c [UndeclaredChange],
) -> Vec<&'c UndeclaredChange> {
    if changes.is_empty() {
        return Vec::new();
    }
    let live = &with_values(live, &added_values(live));
    let watched = ignored_by(services, step).map(|ignored| ignored.removed_from(live));
    let is_ignored = |path: &Path| {
        watched.as_ref().is_some_and(|watched| watched.at(path).is_none() && live.at(path).is_some())
    };
    changes.iter().filter(|change| !is_ignored(&change.path)).collect()
}

/// Whether a step deletes the object with a changed value, or begins to declare another value for it. Nobody's change is
/// lost with a value that the source itself has left behind.
pub(super) fn is_lost_by(step: &Step, object: &Object, change: &UndeclaredChange) -> bool {
    let path = &change.path;
    if is_own_leftover(&object.echo, path, &change.is) {
        return false;
    }
    let declared = step.after.as_ref().and_then(|after| change.value_in(after));
    if declared.as_ref().is_some_and(|declared| change.is_kept_by(declared)) {
        return false;
    }
    match step.action {
        Action::Delete { .. } | Action::Replace => true,
        Action::Update if declared.is_some() && change.value_in(&object.sent).is_none() => final_patch(step)
            .is_none_or(|patch| patch.iter().any(|own| own.path.contains(path) || path.contains(&own.path))),
        _ => false,
    }
}

/// Whether a step sends a declared secret over another value that somebody has put in its place. The plugin reports that value as
/// [added](added_values), and only the digests tell the two apart.
pub(super) fn restores_secret(step: &Step, live: &Stored, change: &UndeclaredChange) -> bool {
    let declared = step.after.as_ref().and_then(|after| after.at(&change.path));
    let Some(Planned::Leaf(declared)) = declared else { return false };
    let is_declared = |value: &Stored| match (&declared, value) {
        (PlannedLeaf::Secret(digest), Stored::Leaf(live)) => live.digest() == Some(*digest),
        _ => false,
    };
    added_values(live).iter().any(|(path, value)| *path == change.path && !is_declared(value))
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

/// The edits that would give a step's declaration the live values of these changes. `is_referred_to` is whether another row of
/// its plan refers to this one.
pub(crate) fn edits(
    services: &Services,
    step: &Step,
    row: &Row,
    live: &Stored,
    changes: &[UndeclaredChange],
    is_referred_to: bool,
) -> Vec<DriftedProperty> {
    let Some(object) = &row.current else { return Vec::new() };
    let changes = unignored(services, step, live, changes);
    if changes.is_empty() {
        return Vec::new();
    }
    let source = step.after.as_ref().map_or_else(|| object.sent.masked(), Planned::masked);
    let edit = |change: &UndeclaredChange| {
        let path = &change.path;
        if let Some((address, _)) = inner_path(path).filter(|_| services.catalog.is_group(&object.type_name))
        {
            return Some(DriftedProperty { name: address.into(), conflict: false, amendments: Vec::new() });
        }
        let Some(Segment::Key(name)) = path.segments().first() else { return None };
        let declared = step.after.as_ref().map(|after| change.value_in(after));
        let was_declared = change.value_in(&object.sent).is_some();
        let is_declared = declared.as_ref().map_or(was_declared, Option::is_some);
        let conflict = is_declared && !was_declared;
        // All secrets look alike.
        let is_absorbed =
            change.is != mask() && declared.flatten().is_some_and(|declared| change.is_kept_by(&declared));
        if is_absorbed || conflict && !is_lost_by(step, object, change) {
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
        let amendment = match op {
            Amend::Add(value) if live.at(path).is_none() => addition(&source, &changes, path, value),
            op => Amendment { path: path.clone(), op },
        };
        let amendments = if is_shared && !is_declared { Vec::new() } else { vec![amendment] };
        Some(DriftedProperty { name: name.clone(), conflict, amendments })
    };
    changes.iter().copied().filter_map(edit).collect()
}

/// The edit that declares an [added value](added_values). It adds the outermost part that the `source` lacks, with all `changes`
/// inside it, or else appends an item.
fn addition(source: &Json, changes: &[&UndeclaredChange], path: &Path, value: Json) -> Amendment {
    let mut at = Path::root();
    for (position, segment) in path.segments().iter().enumerate() {
        match at.get(source) {
            None => break,
            Some(Json::Array(items)) if position + 1 == path.segments().len() => {
                return Amendment { path: at.index(items.len()), op: Amend::Add(value) };
            }
            Some(_) => at.push(segment.clone()),
        }
    }
    let values: Vec<_> =
        changes.iter().map(|change| (change.path.clone(), change.is.clone().into())).collect();
    let whole = with_values(&source.clone().into(), &values).at(&at).map_or(value, |whole| whole.masked());
    Amendment { path: at, op: Amend::Add(whole) }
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
        // Several items can be inserted at one index.
        let is_item = |edit: &Amendment| {
            matches!((&edit.op, edit.path.segments().last()), (Amend::Add(_), Some(Segment::Index(_))))
        };
        let is_apart = |one: &Amendment, other: &Amendment| {
            !one.path.contains(&other.path) && !other.path.contains(&one.path)
                || is_item(one) && is_item(other) && one != other
        };
        // A property without amendments cannot be absorbed.
        edit.amendments.retain(|new| {
            !known.amendments.is_empty() && known.amendments.iter().all(|old| is_apart(old, new))
        });
        known.amendments.extend(edit.amendments);
    }
}
