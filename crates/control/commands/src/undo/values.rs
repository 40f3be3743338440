//! Adjusts the earlier declaration of one resource, so that it sends the values that its object had. A value that somebody has
//! changed since a failed apply stays.

use super::added::{added, is_blank, property_of, sendable};
use super::adjustment::{Adjustment, Adjustments, source_row};
use super::change::{Change, Changes};
use super::drift::drifted_values;
use crate::planning::FormaPlanInput;
use formwork_core_model::generator::is_generator;
use formwork_core_model::{
    Action, Catalog as _, Lifecycle, Object, Observation, Path, ResourceDesired, Step, Stored, TypeName,
    TypeRules, references_in, same, with_value,
};
use formwork_deploy::shared::omitted::begins_at;
use formwork_services::types::catalog::TypeCatalog;
use std::sync::Arc;

/// Gives a declaration the values of its `earlier` object, as far as they are known.
pub(super) fn return_values(
    resource: &mut ResourceDesired,
    change: &Change,
    earlier: &Object,
    catalog: &TypeCatalog,
) -> Adjustment {
    let mut adjustment = match EarlierValues::new(change, catalog) {
        Some(values) => values.declare(resource),
        None => Adjustment::new(resource, earlier.clone()),
    };
    for (path, value) in &change.applied.defaults {
        if let Ok(value) = value {
            adjustment.set(resource, path, Some(value));
            // The earlier declaration may have ignored this value, and the undo has to write it.
            let mut lifecycle = resource.metadata.lifecycle().clone();
            lifecycle.ignore_changes.retain(|ignored| !begins_at(ignored, property_of(path)));
            resource.metadata = resource.metadata.with_lifecycle(lifecycle);
        }
    }
    let Some(present) = &change.now.current else { return adjustment };
    for path in change.kept.refused.keys() {
        adjustment.set_as_declared(resource, path, present.sent.at(path).as_ref());
    }
    // A consent to lose data was given for a plan that a user saw, and not for its undo.
    let is_updated = match &change.applied.write {
        Some(step) => step.action == Action::Update,
        None => change.may_be_written() && !same(&earlier.sent.comparable(), &present.sent.comparable()),
    };
    if let Some(name) = catalog.hints().loss_consent(&resource.type_name) {
        let path = Path::of([name]);
        let consent = present.sent.at(&path);
        if is_updated && !change.is_forced && consent.is_some() && consent == earlier.sent.at(&path) {
            adjustment.set(resource, &path, None);
        }
    }
    adjustment
}

/// Makes a loaded input keep the values that were changed outside since a failed apply.
pub(super) fn keep_later_changes(
    changes: &mut Changes,
    input: &mut FormaPlanInput,
    adjustments: &mut Adjustments,
    catalog: &TypeCatalog,
) {
    for resource in input.desired.resources_mut() {
        if let Some(row) = source_row(resource)
            && let Some(Observation::Present { properties, .. }) = input.observed.get(&row)
            && let (Some(change), Some(adjustment)) = (changes.get_mut(&row), adjustments.get_mut(&row))
        {
            let values = EarlierValues::new(change, catalog);
            let kept = values.map(|values| values.keep_later_changes(resource, adjustment, properties));
            change.kept.changed_since = kept.unwrap_or_default();
        }
    }
}

/// The facts from which the values of one resource follow.
struct EarlierValues<'a> {
    change: &'a Change,
    catalog: &'a TypeCatalog,
    rules: Arc<dyn TypeRules>,
    /// The record of its object before the apply.
    earlier: Object,
    /// That object as the apply has found it.
    live: &'a Stored,
    /// The apply's step that has, or may have, written that object.
    update: Option<&'a Step>,
}

/// Whether a type's reads can be sent back as properties. Those of a group cannot. Nor can those of a type that covers other objects:
/// a grant on all tables reads as empty if one table lacks it.
pub(super) fn reads_own_values(catalog: &TypeCatalog, type_name: &TypeName) -> bool {
    !catalog.is_group(type_name) && !is_generator(type_name) && catalog.hints().coverage(type_name).is_empty()
}

impl<'a> EarlierValues<'a> {
    /// `None` if the earlier declaration is all that is known of the resource's values.
    fn new(change: &'a Change, catalog: &'a TypeCatalog) -> Option<Self> {
        let before = change.applied.before.as_ref()?;
        let earlier = Object { echo: before.echo.clone(), ..change.earlier()?.clone() };
        let rules = catalog.get(&earlier.type_name)?;
        if change.is_target()
            || rules.abilities().data_source
            || !reads_own_values(catalog, &earlier.type_name)
        {
            return None;
        }
        let update = change.applied.write.as_ref().filter(|step| step.action == Action::Update);
        Some(Self { change, catalog, rules, earlier, live: before.live.as_ref()?, update })
    }

    /// Gives the declaration the values that the apply has found.
    fn declare(&self, resource: &mut ResourceDesired) -> Adjustment {
        let mut adjustment = Adjustment::new(resource, self.earlier.clone());
        // An ignored value counts too, since the apply may have stopped ignoring it.
        let sent = with_value(&self.earlier.sent, &Path::of([Lifecycle::PROPERTY]), None);
        for (path, value) in drifted_values(&*self.rules, &Object { sent, ..self.earlier.clone() }, self.live)
        {
            adjustment.set_as_drift(resource, &path, value.as_ref());
        }
        for path in self.changed_undeclared() {
            if !adjustment.overlaps(&path)
                && let Some(value) = sendable(self.live, &path)
            {
                adjustment.set(resource, &path, Some(&value));
            }
        }
        if let Some(present) = &self.change.now.current {
            for path in self.only_recorded(present) {
                adjustment.set_as_drift(resource, &path, present.sent.at(&path).as_ref());
            }
            self.suspend_ignoring(resource, &mut adjustment, present);
        }
        adjustment
    }

    /// The paths that the earlier declaration omits, and whose values the apply has changed.
    fn changed_undeclared(&self) -> Vec<Path> {
        let schema = self.rules.schema();
        let has_value =
            |path: &Path| sendable(self.live, path).is_some_and(|value| !is_blank(&value.masked()));
        let mut paths = Vec::new();
        if let Some(after) = self.update.and_then(|step| step.after.as_ref()) {
            let added = added(schema, &self.earlier.sent.masked(), &after.masked()).into_iter();
            paths.extend(
                added.filter(|added| added.has_default || has_value(&added.path)).map(|added| added.path),
            );
        }
        for (name, property) in &schema.properties {
            let path = Path::of([name]);
            if self.earlier.sent.at(&path).is_some() || property.hint.create_only {
                continue;
            }
            let is_changed = if property.hint.has_provider_default {
                self.has_lost_default(&path)
            } else {
                has_value(&path) && self.is_patched(&path)
            };
            if is_changed {
                paths.push(path);
            }
        }
        // The earlier declaration has its content in another spelling.
        let contents = self.catalog.hints().contents(&self.earlier.type_name);
        paths.retain(|path| contents.iter().all(|content| !content.spelling_paths().contains(path)));
        paths
    }

    /// Whether an undeclared default has changed with the apply's update, or is gone with its object. The defaults of a provider that plans
    /// do not count, since they include values that it computes.
    fn has_lost_default(&self, path: &Path) -> bool {
        let answered = self.change.now.current.as_ref().and_then(|object| object.echo.at(path));
        let is_changed = self.update.is_some()
            && !self.change.applied.has_failed
            && answered.is_some()
            && answered != self.live.at(path);
        !self.rules.abilities().plans && (is_changed || self.change.has_lost_object())
    }

    fn is_patched(&self, path: &Path) -> bool {
        self.update.into_iter().flat_map(Step::patch_operations).any(|change| path.contains(&change.path))
    }

    /// The properties whose declarations the apply has recorded without a write, since the object had those values already.
    fn only_recorded(&self, present: &Object) -> Vec<Path> {
        if self.change.applied.write.is_some() {
            return Vec::new();
        }
        let [earlier, present] = [&self.earlier, present].map(|object| object.sent.masked());
        let names = self.rules.schema().names().filter(|name| *name != Lifecycle::PROPERTY);
        names.filter(|name| !same(&earlier[name], &present[name])).map(|name| Path::of([name])).collect()
    }

    /// Stops ignoring the paths that the apply has written, since the undo has to write them too.
    fn suspend_ignoring(
        &self,
        resource: &mut ResourceDesired,
        adjustment: &mut Adjustment,
        present: &Object,
    ) {
        let Some(update) = self.update else { return };
        let path = Path::of([Lifecycle::PROPERTY]);
        let [earlier, later] =
            [&self.earlier, present].map(|object| object.sent.at(&path).unwrap_or_default().masked());
        let only_lifts = earlier
            .as_array()
            .is_some_and(|earlier| later.as_array().into_iter().flatten().all(|path| earlier.contains(path)));
        if Lifecycle::is_left_to_provider(&*self.rules) && only_lifts && earlier != later {
            adjustment.set(resource, &path, present.sent.at(&path).as_ref());
        }
        let mut lifecycle = resource.metadata.lifecycle().clone();
        lifecycle.ignore_changes.retain(|path| update.metadata.lifecycle().ignore_changes.contains(path));
        resource.metadata = resource.metadata.with_lifecycle(lifecycle);
    }

    /// Keeps the values that were changed outside since the apply, which a read shows in `now`. Returns their paths.
    fn keep_later_changes(
        &self,
        resource: &mut ResourceDesired,
        adjustment: &mut Adjustment,
        now: &Stored,
    ) -> Vec<Path> {
        let change = self.change;
        if change.has_lost_object() || change.applied.is_overwritten {
            return Vec::new();
        }
        let found = Object { echo: self.live.clone(), ..self.earlier.clone() };
        let written =
            change.now.current.as_ref().filter(|_| self.update.is_some() && !change.applied.has_failed);
        let mut kept = Vec::new();
        for (path, value) in drifted_values(&*self.rules, written.unwrap_or(&found), now) {
            // A value from a reference may have changed with its source, as in a rename.
            let is_reference =
                references_in(&resource.properties.at(&path).unwrap_or_default()).next().is_some();
            let may_be_own =
                change.applied.has_failed && (adjustment.overlaps(&path) || self.is_attempted(&path));
            if !is_reference && !may_be_own && adjustment.set_as_drift(resource, &path, value.as_ref()) {
                kept.push(path);
            }
        }
        kept
    }

    /// Whether the apply has sent another value at a path.
    fn is_attempted(&self, path: &Path) -> bool {
        let Some(after) = self.update.and_then(|step| step.after.as_ref()) else { return false };
        after.at(path).and_then(|value| value.comparable())
            != self.earlier.sent.at(path).map(|value| value.comparable())
    }
}
