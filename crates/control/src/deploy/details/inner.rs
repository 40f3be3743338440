//! The changes of the objects in a Terraform module.

use super::PropertyChange;
use super::provider::{is_computed, put};
use formwork_core_model::module_call::{
    self, FORCED_BY, InnerAction, MOVED_FROM, PLANNED, RESOURCES, UNSAVED, inner_path, is_module,
};
use formwork_core_model::{Action, Json, Observation, PatchOp, Path, Row, Segment, Step};
use indexmap::IndexMap;
use std::sync::Arc;

/// The change of one object of a module.
#[derive(Clone, Debug)]
pub struct InnerChange {
    /// Its address in the module.
    pub address: String,
    /// The action on it.
    pub action: InnerAction,
    /// The address that it had, if the module moves it.
    pub moved_from: Option<String>,
    /// The attributes that differ.
    pub properties: Vec<PropertyChange>,
}

impl InnerChange {
    fn new(address: &str, action: InnerAction) -> Self {
        Self { address: address.to_owned(), action, moved_from: None, properties: Vec::new() }
    }

    /// Adds the change of one value, at a path from the object's attributes.
    fn add(&mut self, name: &Arc<str>, within: &[Segment], operation: &PatchOp) {
        let plain = operation.after.as_ref().and_then(|after| after.as_plain());
        if &**name == MOVED_FROM {
            self.moved_from = plain.and_then(Json::as_str).map(str::to_owned);
        } else if &**name == FORCED_BY {
            let forcing = plain.and_then(Json::as_array).map_or(&[][..], Vec::as_slice);
            for property in self.properties.iter_mut().filter(|it| forcing.iter().any(|by| *by == *it.name)) {
                property.forces_replacement.push(Path::root().key(Arc::clone(&property.name)));
            }
        } else if !name.starts_with('$') {
            if self.properties.last().is_none_or(|last| last.name != *name) {
                self.properties.push(PropertyChange { name: Arc::clone(name), ..PropertyChange::default() });
            }
            let Some(property) = self.properties.last_mut() else { return };
            if operation.before.is_some() {
                property.before = put(property.before.take(), within, operation.before.clone());
            }
            property.after = put(property.after.take(), within, operation.after.clone());
        }
    }
}

/// Whether a change in a step's patch is about the objects of a module.
pub(super) fn is_inner(step: &Step, operation: &PatchOp) -> bool {
    is_module(&step.type_name)
        && (inner_path(&operation.path).is_some()
            || [PLANNED, UNSAVED].iter().any(|it| operation.path == Path::of([*it])))
}

/// The warning for a module whose objects are not known.
pub(super) fn warning(step: &Step) -> Option<String> {
    let text =
        "its objects are planned during the apply, because its target's configuration is not known yet";
    module_call::is_unplanned(step).then(|| text.to_owned())
}

/// The changes that a step makes inside a module; none for any other step.
pub(super) fn changes(step: &Step, row: Option<&Row>, observed: Option<&Observation>) -> Vec<InnerChange> {
    if !is_module(&step.type_name) {
        return Vec::new();
    }
    let mut all = Vec::new();
    if matches!(step.action, Action::Delete { .. } | Action::Replace) {
        let properties = match observed {
            Some(Observation::Present { properties, .. }) => Some(properties),
            _ => row.and_then(|row| row.current.as_ref()).map(|object| &object.echo),
        };
        let objects = properties.and_then(|it| it.at(&Path::of([RESOURCES]))?.members()).unwrap_or_default();
        all.extend(objects.iter().map(|(address, _)| InnerChange::new(address, InnerAction::Delete)));
    }
    let mut planned: IndexMap<&str, InnerChange> = module_call::inner_actions(step)
        .map(|(address, action)| (address, InnerChange::new(address, action)))
        .collect();
    for operation in module_call::changes(step) {
        let Some((address, [Segment::Key(name), within @ ..])) = inner_path(&operation.path) else {
            continue;
        };
        let Some(change) = planned.get_mut(address) else { continue };
        change.add(name, within, operation);
    }
    for mut change in planned.into_values() {
        // A replacement always gets new computed values, so they are not worth showing.
        if change.action == InnerAction::Replace {
            change
                .properties
                .retain(|it| !it.forces_replacement.is_empty() || !is_computed(it.after.as_ref()));
        }
        all.push(change);
    }
    all
}
