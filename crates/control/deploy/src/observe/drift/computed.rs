//! Describes the changes of computed attributes. Those that stand for content are drift, and the others are information.

use super::undeclared::with_rules;
use super::{DriftChange, DriftFound, ResourceDrift, describe_drift, without_ignored_changes};
use crate::shared::secrets::attributes::shown_attributes;
use formwork_core_model::group::inner_path;
use formwork_core_model::{Catalog as _, Certainty, Object, Observation, Path, Row, Stored, mask};
use formwork_planner::{ContentChange, IgnoredChanges, baseline_marks, changed_attributes, differences};
use formwork_services::services::Services;

/// The selected changes of a row's contents. There are none after an unfinished write, which may have made them.
pub(crate) fn content_drift(
    services: &Services,
    row: &Row,
    live: &Stored,
    selects: impl Fn(&ContentChange<'_>) -> bool,
) -> Vec<DriftChange> {
    let is_settled = |object: &&Object| object.certainty == Certainty::Certain && row.intent.is_none();
    let Some(object) = row.current.as_ref().filter(is_settled) else { return Vec::new() };
    let shown = |ContentChange { path, applied, live, .. }| {
        tracing::debug!(
            target: "formwork::inference",
            resource = %row.label, attribute = path.to_string(),
            "a content has drifted: the attribute that stands for it has changed"
        );
        // The checksum of a secret would let anyone test a guess.
        let is_secret = path.get(&shown_attributes(object, &services.catalog)) == Some(&mask());
        let [was, is] = [applied, live].map(|value| Some(if is_secret { mask() } else { value }));
        DriftChange { path, was, is }
    };
    ContentChange::find(services.catalog.hints(), object, live)
        .into_iter()
        .filter(selects)
        .map(shown)
        .collect()
}

/// The changed attributes of a provider's object that are neither ignored, nor settable, nor part of its `drift`.
pub fn computed_changes(
    services: &Services,
    row: &Row,
    seen: &Observation,
    drift: Option<&ResourceDrift>,
) -> Option<ResourceDrift> {
    let object = row.current.as_ref()?;
    services.catalog.get(&object.type_name).filter(|rules| rules.abilities().plans)?;
    let reported = match drift.map(|drift| &drift.found) {
        Some(DriftFound::Changed(changes)) => changes.as_slice(),
        Some(DriftFound::Gone | DriftFound::Unreadable(_)) => return None,
        None => &[],
    };
    let ignored = IgnoredChanges::from_metadata(row.declared_metadata());
    let seen = without_ignored_changes(services, ignored.as_ref(), row, seen);
    let Observation::Present { properties, .. } = &*seen else { return None };
    let mut paths = changed_attributes(object, properties);
    // A settable value is drift, or the work of another resource.
    let settable = with_rules(services, row, properties, |rules, live| differences(rules, object, live));
    let known = reported.iter().map(|change| &change.path).chain(settable.iter().map(|change| &change.path));
    let marks = baseline_marks(&object.echo);
    let known = known.chain(marks.iter().map(|(path, _)| path));
    paths.retain(|path| known.clone().all(|other| !other.contains(path)));
    if services.catalog.is_group(&object.type_name) {
        paths.retain(|path| inner_path(path).is_some_and(|(_, within)| !within.is_empty()));
    }
    if paths.is_empty() {
        return None;
    }
    let before = shown_attributes(object, &services.catalog);
    let live = shown_attributes(&Object { echo: properties.clone(), ..object.clone() }, &services.catalog);
    let change =
        |path: Path| DriftChange { was: path.get(&before).cloned(), is: path.get(&live).cloned(), path };
    let found = describe_drift(services, row, DriftFound::Changed(paths.into_iter().map(change).collect()))?;
    // Syncs record the times of drift only.
    Some(ResourceDrift { changed_after: None, first_seen: None, ..found })
}
