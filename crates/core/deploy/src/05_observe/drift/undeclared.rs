//! Finds the changes of an object outside its declaration, and those of them that a step reverts.

use super::DriftFinder;
use formwork_core_model::group::is_group;
use formwork_core_model::{Catalog as _, DriftedProperty, Observation, Patch, Row, Step};
use formwork_planner::{IgnoredChanges, UndeclaredChanges};

impl DriftFinder {
    /// The properties outside the declaration that a step reverts, each with the edits that would keep it.
    pub(crate) fn reverted(&self, step: &Step, row: &Row, seen: &Observation) -> Vec<DriftedProperty> {
        let (Patch::Final(patch), Some(declared)) = (&step.patch, &step.after) else { return Vec::new() };
        self.undeclared(row, seen, |changes| changes.reverted_by(patch, declared)).unwrap_or_default()
    }

    /// Inspects the changes outside a row's declaration; `None` if there are none, or its provider does not plan.
    pub(crate) fn undeclared<T>(
        &self,
        row: &Row,
        seen: &Observation,
        inspect: impl FnOnce(&UndeclaredChanges<'_>) -> T,
    ) -> Option<T> {
        let (Some(object), Observation::Present { properties, .. }) = (&row.current, seen) else {
            return None;
        };
        let rules = self.catalog.get(&object.type_name).filter(|rules| rules.abilities().plans)?;
        let is_group = is_group(&object.type_name, rules.abilities());
        // A group's unfinished run changes its objects.
        if is_group && row.intent.is_some() {
            return None;
        }
        let ignored = IgnoredChanges::of(row.declared_metadata());
        let quiet =
            ignored.map(|ignored| ignored.as_answered(Some(&**rules.schema()), properties, &object.echo));
        let properties = quiet.as_ref().unwrap_or(properties);
        let changes = if is_group {
            UndeclaredChanges::of_group(object, properties)?
        } else {
            UndeclaredChanges::of(rules.schema(), rules.capabilities(), object, properties)?
        };
        Some(inspect(&changes))
    }
}
