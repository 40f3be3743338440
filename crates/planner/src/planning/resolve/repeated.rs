//! Resolves a reference to a declared value that the creation of a new object repeats.
//!
//! A provider that plans returns the values that it was given. So a resource that only copies such a value need not
//! follow its source, and must not be replaced with it.

use super::foreseen::property;
use super::{RefValue, Resolver, descend};
use crate::change::View;
use crate::planning::request_index::Referent;
use formwork_core_model::{Action, Json, Path, Ref, Segment, Stored, StoredLeaf};
use formwork_rules::{is_in_id, without_id_suffix};

/// The properties that name an object even if its id is generated, as that of a database instance is.
const NAME_KEYS: [&str; 2] = ["identifier", "name"];

impl Resolver<'_, '_> {
    /// Whether a resource's new object gets the referenced value that its old one returned.
    pub(super) fn is_repeated(&self, node: u32, reference: &Ref) -> bool {
        let answered = || {
            let (_, answered) = self.world.object_of(node)?;
            match descend(View::of(answered), property(reference)?.segments())? {
                View::Json(value) => Some(value),
                _ => None,
            }
        };
        self.declared_value(node, reference).is_some_and(|value| answered() == Some(&value))
    }

    /// The value that was last sent at a path, if the referenced resource declares just that. This needs no old object,
    /// so it also holds after a change of that resource's type.
    pub(super) fn as_repeated(&self, reference: &Ref, path: &Path) -> RefValue {
        let Referent::Node(node) = self.world.find(self.stack, &reference.to) else {
            return RefValue::Unknown;
        };
        let Some(Stored::Leaf(StoredLeaf::Resolved { sent, .. })) = self.previous_at(path) else {
            return RefValue::Unknown;
        };
        if reference.json.is_none() && self.declared_value(node, reference).as_ref() == Some(&sent) {
            RefValue::Value(sent)
        } else {
            RefValue::Unknown
        }
    }

    /// The referenced value as its resource's step sends it. `None` for the name of a replaced object, since an object
    /// that names it may lie inside it.
    fn declared_value(&self, node: u32, reference: &Ref) -> Option<Json> {
        if !self.world.node(node).abilities.plans {
            return None;
        }
        let step = self.steps.get(self.planned_outcomes[node as usize]?.step.index())?;
        let path = property(reference)?;
        let value = step.after.as_ref()?.at(&path)?.into_plain()?;
        match step.action {
            Action::Create => Some(value),
            Action::Replace if !self.is_name(node, &path, &value) => Some(value),
            _ => None,
        }
    }

    /// Whether other objects may address a resource's old object by this value of a property.
    fn is_name(&self, node: u32, path: &Path, value: &Json) -> bool {
        let id = self.world.object_of(node).map_or("", |(object, _)| object.native_id.as_str());
        let id = without_id_suffix(id).unwrap_or(id);
        matches!(path.segments(), [Segment::Key(key)] if NAME_KEYS.contains(&&**key))
            || value.as_str().is_some_and(|text| is_in_id(text, id))
    }
}
