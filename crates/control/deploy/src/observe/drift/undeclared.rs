//! The changes of an object outside its declaration: all that are drift, and those that a step reverts.

use super::read_marks::is_unwritten;
use super::{DriftChange, DriftFound, ResourceDrift};
use crate::shared::secrets::attributes::{shown_attributes, shown_inner_attributes};
use formwork_core_model::group::{GroupChanges, RESOURCES, inner_path};
use formwork_core_model::{
    Catalog as _, DriftedProperty, Json, Object, Observation, Patch, PatchOp, Path, Row, Segment, Step,
    Stored, TypeRules, mask,
};
use formwork_planner::{
    DriftRules, IgnoredChanges, OwnObjects, UndeclaredChange, added_values, baseline_in, baseline_marks,
    reverted_objects, reverted_properties, secret_paths, undeclared_changes, with_baseline, with_values,
};
use formwork_services::services::Services;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The undeclared values of a row's object that differ from their baseline, unless they are ignored or our `own` objects
/// account for them.
pub(crate) fn unexplained(
    services: &Services,
    row: &Row,
    live: &Stored,
    own: &OwnObjects<'_>,
) -> Vec<UndeclaredChange> {
    let mut changes =
        with_rules(services, row, live, |rules, live| undeclared_changes(rules, row, live, own));
    changes.retain(|change| !is_unwritten(live, &change.path));
    changes.extend(additions(row, live));
    changes
}

/// The values that a plugin reports as added by others, unless they are ignored.
fn additions(row: &Row, live: &Stored) -> Vec<UndeclaredChange> {
    let mut added = added_values(live);
    if !added.is_empty()
        && let Some(ignored) = IgnoredChanges::from_metadata(row.declared_metadata())
    {
        let ignored = ignored.paths_in(&with_values(live, &added));
        added.retain(|(path, _)| !ignored.iter().any(|outer| outer.contains(path)));
    }
    added
        .into_iter()
        .map(|(path, value)| UndeclaredChange { path, was: Json::Null, is: value.masked() })
        .collect()
}

/// Calls `compare` with the rules of a row's type, and with its live properties without the ignored changes.
pub(super) fn with_rules(
    services: &Services,
    row: &Row,
    live: &Stored,
    compare: impl FnOnce(&DriftRules<'_>, &Stored) -> Vec<UndeclaredChange>,
) -> Vec<UndeclaredChange> {
    // A sync's read has marks too, so it may equal a response that has drift.
    let Some(object) = row.current.as_ref().filter(|object| *baseline_in(&object.echo) != *live) else {
        return Vec::new();
    };
    let Some(rules) = services.catalog.get(&object.type_name).filter(|rules| !rules.abilities().data_source)
    else {
        return Vec::new();
    };
    let is_group = services.catalog.is_group(&object.type_name);
    let ignored = IgnoredChanges::from_metadata(row.declared_metadata()).filter(|_| !is_group);
    let quiet =
        ignored.map(|ignored| ignored.as_answered(Some(&**rules.schema()), live, &baseline_in(&object.echo)));
    let rules = DriftRules {
        schema: rules.schema(),
        capabilities: rules.capabilities(),
        hints: services.catalog.hints(),
        plans: rules.abilities().plans,
        is_group,
    };
    compare(&rules, quiet.as_ref().unwrap_or(live))
}

/// The changes as users see them. The checksum of a secret is masked, since it would let anyone test a guess.
pub(crate) fn shown_changes(
    services: &Services,
    object: &Object,
    live: &Stored,
    changes: Vec<UndeclaredChange>,
) -> Vec<DriftChange> {
    if changes.is_empty() {
        return Vec::new();
    }
    let states = [&object.echo, live]
        .map(|state| shown_attributes(&Object { echo: state.clone(), ..object.clone() }, &services.catalog));
    let rules = services.catalog.get(&object.type_name);
    let shown = |UndeclaredChange { path, was, is }| {
        if let Some((address, [])) = inner_path(&path).filter(|_| is.is_null()) {
            let was = shown_inner_attributes(&object.echo, address, services.catalog.hints());
            return DriftChange { path, was, is: None };
        }
        let is_secret = states.iter().any(|state| path.get(state) == Some(&mask()))
            || rules.as_deref().is_some_and(|rules| has_unsent_secret(rules, &path, [&was, &is]));
        let [was, is] =
            [was, is].map(|value: Json| (!value.is_null()).then(|| if is_secret { mask() } else { value }));
        DriftChange { path, was, is }
    };
    changes.into_iter().map(shown).collect()
}

/// Whether the schema makes a part of some values secret. A read conceals only the secrets that were sent, except that of a
/// provider which plans.
fn has_unsent_secret(rules: &dyn TypeRules, path: &Path, values: [&Json; 2]) -> bool {
    let Some(Segment::Key(name)) = path.segments().first().filter(|_| !rules.abilities().plans) else {
        return false;
    };
    let within = rules.schema().property(name).and_then(|property| property.within.as_deref());
    within.is_some_and(|within| within.has(&|hint| hint.opaque))
        || values.into_iter().any(|value| !secret_paths(rules, path, value).is_empty())
}

/// A sync's read with the baseline of its undeclared drift, so that the state alone tells what the sync has found.
pub fn with_drift_marks(row: &Row, live: Stored, drift: Option<&ResourceDrift>) -> Stored {
    let (Some(object), Some(DriftFound::Changed(changes))) = (&row.current, drift.map(|drift| &drift.found))
    else {
        return live;
    };
    // The elements of a declared list have undeclared members.
    let may_be_undeclared = |change: &&DriftChange| {
        object.sent.at(&change.path).is_none() || change.was.as_ref().is_some_and(Json::is_array)
    };
    let mark =
        |change: &DriftChange| (change.path.clone(), Stored::Plain(change.was.clone().unwrap_or_default()));
    with_baseline(&live, &changes.iter().filter(may_be_undeclared).map(mark).collect::<Vec<_>>())
}

/// The changes that a stored read is [marked](with_drift_marks) with.
pub(super) fn recorded_changes(seen: &Stored) -> Vec<UndeclaredChange> {
    let added = added_values(seen);
    let change = |(path, was): (Path, Stored)| {
        let was = was.masked();
        if let Some((path, value)) = added.iter().find(|(other, _)| other.pointer() == path.pointer()) {
            return UndeclaredChange { path: path.clone(), was, is: value.masked() };
        }
        let is = if was == mask() { mask() } else { seen.at(&path).unwrap_or_default().masked() };
        UndeclaredChange { path, was, is }
    };
    baseline_marks(seen).into_iter().map(change).collect()
}

/// The properties outside the declaration that a provider's step reverts, each with the edits that would keep it. For a
/// group, they are the addresses of its objects.
pub(crate) fn reverted_drift(
    services: &Services,
    step: &Step,
    row: &Row,
    seen: &Observation,
) -> Vec<DriftedProperty> {
    let (Patch::Final(patch), Some(declared)) = (&step.patch, &step.after) else { return Vec::new() };
    let (Some(object), Some(properties)) = (&row.current, seen.properties()) else {
        return Vec::new();
    };
    let Some(rules) = services.catalog.get(&object.type_name).filter(|rules| rules.abilities().plans) else {
        return Vec::new();
    };
    if services.catalog.is_group(&object.type_name) {
        let changes = unexplained(services, row, properties, &OwnObjects::default());
        return reverted_objects(&changes, &under_old_addresses(step, patch));
    }
    let ignored = IgnoredChanges::from_metadata(row.declared_metadata());
    let quiet = ignored.map(|ignored| ignored.as_answered(Some(&**rules.schema()), properties, &object.echo));
    let properties = quiet.as_ref().unwrap_or(properties);
    reverted_properties(rules.schema(), rules.capabilities(), object, properties, patch, declared)
}

/// A step's patch with the addresses that the objects of its group have before it, and under which they were read.
fn under_old_addresses<'p>(step: &Step, patch: &'p [PatchOp]) -> Cow<'p, [PatchOp]> {
    let objects = GroupChanges::decode(step).objects;
    let moved: BTreeMap<&str, &str> =
        objects.iter().filter_map(|object| Some((object.address, object.moved_from?))).collect();
    if moved.is_empty() {
        return Cow::Borrowed(patch);
    }
    let old_path = |path: &Path| {
        let (address, rest) = inner_path(path)?;
        Some(Path::of([RESOURCES, *moved.get(address)?]).join(&rest.iter().cloned().collect::<Path>()))
    };
    let renamed = |change: &PatchOp| PatchOp {
        path: old_path(&change.path).unwrap_or_else(|| change.path.clone()),
        ..change.clone()
    };
    patch.iter().map(renamed).collect()
}
