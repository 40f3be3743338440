//! The properties of stored and planned objects in one form, so that they can be compared. No I/O.

use formwork_core_model::group::{GroupChanges, InnerAction, RESOURCES};
use formwork_core_model::{
    Action, Catalog, InputLeaf, Json, Path, Plan, Planned, RefPath, RowRef, Segment, Step, Stored, Tree,
};
use serde_json::Map;
use std::collections::BTreeMap;

/// Stands for a planned value that is secret, or that only the run knows. It is a string, so that a plugin which is
/// asked for an object's container passes it on.
pub(super) const UNKNOWN: &str = "(known after apply)";

/// The properties of an object. Those of a group have its objects, by address.
pub(super) struct Properties(pub(super) Json);

impl Properties {
    /// Merges stored properties. A later layer wins.
    pub(super) fn stored(layers: &[&Stored]) -> Self {
        Self::merged(layers.iter().map(|layer| layer.comparable()))
    }

    /// The properties that a step leaves. For a group, only the objects that change are included.
    pub(super) fn planned(plan: &Plan, step: &Step) -> Self {
        if let Some(changes) = GroupChanges::from_step(plan, step) {
            return Self::of_group(step, &changes);
        }
        let adopted = step.before.as_ref().filter(|_| matches!(step.action, Action::Adopt { .. }));
        Self::merged(adopted.map(Stored::comparable).into_iter().chain(step.after.as_ref().map(marked)))
    }

    /// Fills in the unknown values that only repeat the declared name of another object, such as a new namespace.
    /// `writes` has the step that writes each row's object.
    pub(super) fn with_declared_names(
        mut self,
        step: &Step,
        writes: &BTreeMap<&RowRef, &Step>,
        catalog: &dyn Catalog,
    ) -> Self {
        let Some(inputs) = &step.inputs else { return self };
        inputs.for_each_leaf(&mut |path, leaf| {
            if let Some(value) = path.get_mut(&mut self.0)
                && *value == UNKNOWN
                && let Some(name) = declared_name(leaf, writes, catalog)
            {
                *value = name;
            }
        });
        self
    }

    fn merged(layers: impl Iterator<Item = Json>) -> Self {
        let mut all = Map::new();
        for layer in layers {
            if let Json::Object(members) = layer {
                all.extend(members.into_iter().filter(|(_, value)| !value.is_null()));
            }
        }
        Self(Json::Object(all))
    }

    fn of_group(step: &Step, changes: &GroupChanges<'_>) -> Self {
        if changes.is_unplanned {
            return Self(UNKNOWN.into());
        }
        let before = step.before.as_ref().map_or_default(Stored::comparable);
        let mut objects = Map::new();
        if matches!(step.action, Action::Adopt { .. }) {
            objects = before[RESOURCES].as_object().cloned().unwrap_or_default();
        }
        for object in changes.objects.iter().filter(|object| object.action != InnerAction::Read) {
            let mut attributes =
                object.existing.map_or_else(|| before[RESOURCES][object.address].clone(), marked);
            for change in &object.attributes {
                set(&mut attributes, change.path, change.after.map_or_default(marked));
            }
            objects.insert(object.address.to_owned(), attributes);
        }
        Self(Json::from_iter([(RESOURCES, Json::Object(objects))]))
    }

    /// The value at a path, or the unknown value that contains it; `None` if it is not set.
    pub(super) fn at(&self, path: &Path) -> Option<&Json> {
        let mut value = &self.0;
        for segment in path.segments() {
            value = match segment {
                _ if *value == UNKNOWN => break,
                Segment::Key(key) => value.get(&**key)?,
                Segment::Index(index) => value.get(*index)?,
            };
        }
        (!value.is_null()).then_some(value)
    }

    /// Whether an attribute has a word, as an id has its region. `address` selects an object of a group.
    pub(super) fn mention(&self, address: Option<&str>, word: &str) -> bool {
        let attributes = address.map_or(&self.0, |address| &self.0[RESOURCES][address]);
        let values = attributes.as_object().into_iter().flat_map(Map::values);
        values.filter_map(Json::as_str).any(|text| formwork_rules::is_in_id(word, text))
    }
}

/// A planned value, with [`UNKNOWN`] for each part that cannot be read.
fn marked(value: &Planned) -> Json {
    value.to_json(&|_| UNKNOWN.into())
}

/// Sets the value at a path, and creates the objects and arrays on the way.
fn set(whole: &mut Json, path: &[Segment], value: Json) {
    match path {
        [] => *whole = value,
        [Segment::Key(key), rest @ ..] => {
            if !whole.is_object() {
                *whole = Json::Object(Map::new());
            }
            set(&mut whole[&**key], rest, value);
        }
        [Segment::Index(index), rest @ ..] => {
            let mut items = whole.as_array_mut().map_or_default(std::mem::take);
            items.resize(items.len().max(index + 1), Json::Null);
            set(&mut items[*index], rest, value);
            *whole = Json::Array(items);
        }
    }
}

/// The declared value of the identifying property that an input refers to, if the plan writes that object.
fn declared_name(
    input: &InputLeaf,
    writes: &BTreeMap<&RowRef, &Step>,
    catalog: &dyn Catalog,
) -> Option<Json> {
    let InputLeaf::Ref(bound) = input else { return None };
    let RefPath::Property(path) = &bound.reference.path else { return None };
    let source = writes.get(&bound.row)?;
    if bound.reference.json.is_some() || !catalog.get(&source.type_name)?.identity().contains(path) {
        return None;
    }
    if let Some(name) = source.after.as_ref()?.at(path)?.into_plain() {
        return name.is_string().then_some(name);
    }
    let Tree::Leaf(further) = source.inputs.as_ref()?.at(path)? else { return None };
    declared_name(&further, writes, catalog)
}
