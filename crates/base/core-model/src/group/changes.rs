//! The changes that a step makes inside a group.
//!
//! The step's patch has them below [`RESOURCES`], with reserved keys beside each object's attributes, so
//! the plan's hash covers them. Only this file reads those keys.

use super::{Declaration, InnerAction, RESOURCES, UNSAVED, data_type_in, inner_path, type_in};
use crate::reserved::PARTIAL;
use crate::{Action, Json, PatchOp, Path, Plan, Planned, Segment, Step, Stored, Tree};
use formwork_model::module_call::{ACTION, DECLARED_AT, FORCED_BY, MOVED_FROM, ON_DESTROY, PLANNED};
use formwork_model::module_edit::EXISTING;
use indexmap::IndexMap;
use serde::{Deserialize as _, Serialize};

/// The changes that a step makes inside a group. A step that deletes the whole group lists no objects.
#[derive(Clone, Debug)]
pub struct GroupChanges<'a> {
    /// The objects that change, in the plugin's order.
    pub objects: Vec<ObjectChange<'a>>,
    /// Whether the step creates a group that could not be planned beforehand, because its target was not known.
    pub is_unplanned: bool,
    patch: &'a [PatchOp],
}

/// The change of one object. See [`Plan::object_changes`].
#[derive(Clone, Debug, PartialEq)]
pub struct ObjectChange<'a> {
    /// Its address in its group; empty for a resource's own object.
    pub address: &'a str,
    /// The action on it.
    pub action: InnerAction,
    /// Whether the step does not list it, because it acts on the whole group.
    pub follows_group: bool,
    /// The address that it had, if the step moves it.
    pub moved_from: Option<&'a str>,
    /// The attributes that it has, if it comes from outside the group.
    pub existing: Option<&'a Planned>,
    /// The names of the attributes that force its replacement.
    pub forced_by: Vec<&'a str>,
    /// Where the group's code declares it.
    pub declaration: Option<Declaration>,
    /// The values that differ.
    pub attributes: Vec<AttributeChange<'a>>,
}

/// The change of one value of a group's object.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct AttributeChange<'a> {
    /// The path from the object's attributes.
    pub path: &'a [Segment],
    /// The old value, if there is one.
    pub before: Option<&'a Stored>,
    /// The new value; `None` if it is removed.
    pub after: Option<&'a Planned>,
}

/// One change that a plan showed. The plugin reads it as [`formwork_model::module_call::Approved`].
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ApprovedChange {
    /// The path in the group's properties.
    pub path: Path,
    /// The new value; null if it is removed or open.
    pub after: Json,
    /// Whether the new value is unknown or secret, so that any will do.
    pub is_open: bool,
}

impl<'a> GroupChanges<'a> {
    /// The changes of one of a plan's steps; `None` if its resource is not a group.
    pub fn from_step(plan: &Plan, step: &'a Step) -> Option<Self> {
        plan.is_group(&step.type_name).then(|| Self::decode(step))
    }

    /// The changes of a step whose resource is known to be a group.
    pub fn decode(step: &'a Step) -> Self {
        let patch = step.patch_operations();
        // An object's action need not be the first of its entries.
        let mut objects: IndexMap<&str, ObjectChange<'a>> = patch
            .iter()
            .filter_map(ObjectChange::from_action)
            .map(|object| (object.address, object))
            .collect();
        for operation in patch {
            if let Some((address, path)) = inner_path(&operation.path)
                && let Some(object) = objects.get_mut(address)
            {
                object.add(path, operation);
            }
        }
        Self { objects: objects.into_values().collect(), is_unplanned: is_unplanned(step), patch }
    }

    /// The addresses of the objects that are deleted or replaced.
    pub fn deleted(&self) -> impl Iterator<Item = &'a str> {
        self.objects.iter().filter(|object| object.action.deletes()).map(|object| object.address)
    }

    /// The addresses of the objects that are imported.
    pub fn adopted(&self) -> impl Iterator<Item = &'a str> {
        self.objects.iter().filter(|object| object.action == InnerAction::Adopt).map(|object| object.address)
    }

    /// The changes that the plugin may make; `None` if the group is unplanned, and may create any object.
    pub fn approved(&self) -> Option<Vec<ApprovedChange>> {
        if self.is_unplanned {
            return None;
        }
        let approved = |operation: &PatchOp| {
            let after = operation.after.as_ref().map_or(Some(Json::Null), |after| after.as_plain().cloned());
            ApprovedChange {
                path: operation.path.clone(),
                is_open: after.is_none(),
                after: after.unwrap_or_default(),
            }
        };
        Some(
            self.patch
                .iter()
                .filter(|operation| inner_path(&operation.path).is_some())
                .map(approved)
                .collect(),
        )
    }
}

impl<'a> ObjectChange<'a> {
    /// Whether the object is inside a group.
    pub fn is_inner(&self) -> bool {
        !self.address.is_empty()
    }

    /// The path of its attributes in a response.
    pub fn path(&self) -> Path {
        if self.is_inner() { Path::of([RESOURCES, self.address]) } else { Path::root() }
    }

    /// The object's name for users: `LABEL` or `LABEL/ADDRESS`.
    pub fn name(&self, step: &Step) -> String {
        if self.is_inner() { format!("{}/{}", step.label, self.address) } else { step.label.to_string() }
    }

    /// The resource's type, or the provider's name for the type of an inner object.
    pub fn type_name(&self, step: &Step) -> String {
        if !self.is_inner() {
            return step.type_name.to_string();
        }
        data_type_in(self.address).unwrap_or_else(|| type_in(self.address).to_owned())
    }

    /// Encodes the action, the old address and the existing attributes as patch entries. Changes of attributes
    /// are not encoded.
    pub fn to_patch(&self) -> Vec<PatchOp> {
        let entries = [
            (ACTION, Some(Planned::Plain(serde_json::json!(self.action)))),
            (MOVED_FROM, self.moved_from.map(|address| Planned::Plain(address.into()))),
            (EXISTING, self.existing.cloned()),
        ];
        let operation = |(key, after): (&str, Option<Planned>)| {
            let path = Path::of([RESOURCES, self.address, key]);
            Some(PatchOp {
                path,
                before: None,
                after: Some(after?),
                drift: false,
                immutable: false,
                place: None,
            })
        };
        entries.into_iter().filter_map(operation).collect()
    }

    /// A change that has only an action.
    pub fn new(address: &'a str, action: InnerAction) -> Self {
        Self {
            address,
            action,
            follows_group: false,
            moved_from: None,
            existing: None,
            forced_by: Vec::new(),
            declaration: None,
            attributes: Vec::new(),
        }
    }

    /// The object whose action an entry of the patch sets, if it sets one.
    fn from_action(operation: &'a PatchOp) -> Option<Self> {
        let (address, [Segment::Key(key)]) = inner_path(&operation.path)? else { return None };
        if &**key != ACTION {
            return None;
        }
        let action = InnerAction::deserialize(operation.after.as_ref()?.as_plain()?).ok()?;
        Some(Self::new(address, action))
    }

    /// Decodes one patch entry of this object: a reserved key sets its field, and any other path is an
    /// attribute change.
    fn add(&mut self, path: &'a [Segment], operation: &'a PatchOp) {
        let plain = operation.after.as_ref().and_then(Planned::as_plain);
        match path.first() {
            Some(Segment::Key(key)) if &**key == EXISTING => self.existing = operation.after.as_ref(),
            Some(Segment::Key(key)) if &**key == MOVED_FROM => self.moved_from = plain.and_then(Json::as_str),
            Some(Segment::Key(key)) if &**key == FORCED_BY => {
                let names = plain.and_then(Json::as_array).into_iter().flatten();
                self.forced_by.extend(names.filter_map(Json::as_str));
            }
            Some(Segment::Key(key)) if &**key == DECLARED_AT => {
                self.declaration = plain.and_then(|value| Declaration::deserialize(value).ok());
            }
            Some(Segment::Key(key)) if key.starts_with('$') => {}
            _ => self.attributes.push(AttributeChange {
                path,
                before: operation.before.as_ref(),
                after: operation.after.as_ref(),
            }),
        }
    }
}

/// Whether a group's step is [unplanned](GroupChanges::is_unplanned).
pub fn is_unplanned(step: &Step) -> bool {
    let planned = Path::of([PLANNED]);
    matches!(step.action, Action::Create | Action::Replace)
        && step.patch_operations().iter().all(|operation| operation.path != planned)
}

/// The addresses of the objects of a group with these properties.
pub fn inner_addresses(properties: &Stored) -> Vec<&str> {
    keys_of(properties, RESOURCES)
}

/// The keys of a property, without a copy of its values.
fn keys_of<'a>(properties: &'a Stored, name: &str) -> Vec<&'a str> {
    let plain = match properties {
        Tree::Plain(value) => value.get(name),
        Tree::Object(members) => match members.get(name) {
            Some(Tree::Object(inner)) => return inner.keys().map(|key| &**key).collect(),
            other => other.and_then(Stored::as_plain),
        },
        Tree::Leaf(_) | Tree::Array(_) => None,
    };
    let Some(Json::Object(inner)) = plain else { return Vec::new() };
    inner.keys().map(String::as_str).collect()
}

/// The effects of deleting a group with these properties, by address. It may keep some objects, and invoke actions.
pub fn destroyed_objects(properties: &Stored) -> Vec<(&str, InnerAction)> {
    let mut all: IndexMap<&str, InnerAction> =
        inner_addresses(properties).into_iter().map(|address| (address, InnerAction::Delete)).collect();
    // Every object is deleted, unless the group names another action for it.
    for address in keys_of(properties, ON_DESTROY) {
        let action = properties.at(&Path::of([ON_DESTROY, address])).and_then(Stored::into_plain);
        if let Some(action) = action.and_then(|action| InnerAction::deserialize(action).ok()) {
            all.insert(address, action);
        }
    }
    all.into_iter().collect()
}

/// Whether a path in a group's patch is about its objects, and not about one of its own properties.
pub fn is_inner_change(path: &Path) -> bool {
    inner_path(path).is_some() || [PARTIAL, PLANNED, UNSAVED].iter().any(|key| *path == Path::of([*key]))
}

/// Whether a path in a group's patch only says where an object is declared.
pub fn is_declaration(path: &Path) -> bool {
    matches!(inner_path(path), Some((_, [Segment::Key(key)])) if &**key == DECLARED_AT)
}
