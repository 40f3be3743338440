//! Resolves a reference to a declared value that the creation of a new object repeats.
//!
//! A provider returns the values that it was given, unless it normalises them. So a resource that only
//! copies such a value need not follow its source, and must not be replaced with it.

use super::foreseen::property;
use super::{Resolver, descend};
use crate::change::View;
use formwork_core_model::{Action, Json, Path, Ref, RefPath, Segment, digest_of};
use formwork_rules::{is_in_id, without_id_suffix};

/// The properties that name an object even if its id is generated, as that of a database instance is.
const NAME_KEYS: [&str; 2] = ["identifier", "name"];

impl Resolver<'_, '_> {
    /// The referenced value of a resource's new object, if it is declared and the provider has returned it before.
    pub(super) fn repeated_value(&self, node: u32, reference: &Ref) -> Option<Json> {
        let value = self.declared_value(node, reference)?;
        let plans = self.world.node(node).abilities.plans;
        (self.was_returned(node, reference, &value) || plans && self.was_copied(&value)).then_some(value)
    }

    /// Whether the referenced resource's old object has a value.
    fn was_returned(&self, node: u32, reference: &Ref, value: &Json) -> bool {
        let old = self.world.object_of(node).zip(property(reference));
        let old = old.and_then(|((_, answered), path)| descend(View::of(answered), path.segments()));
        matches!(old, Some(View::Json(old)) if old == value)
    }

    /// Whether the referring object has a value. This needs no old object, so it also holds for a new label or type.
    fn was_copied(&self, value: &Json) -> bool {
        let Some(previous) = self.previous else { return false };
        let digest = digest_of(self.world.request.key, value);
        let mut is_concealed = false;
        previous.for_each_leaf(&mut |_, leaf| is_concealed |= leaf.digest() == Some(digest));
        is_concealed || occurs_in(value, &previous.comparable())
    }

    /// The referenced value as its resource's step sends it. `None` for the name of a replaced object, since an object
    /// that names it may lie inside it.
    fn declared_value(&self, node: u32, reference: &Ref) -> Option<Json> {
        let step = self.steps.get(self.planned_outcomes[node as usize]?.step.index())?;
        let path = property(reference)?;
        let value = step.after.as_ref()?.at(&path)?.into_plain()?;
        match step.action {
            Action::Create if self.world.node(node).abilities.plans => Some(value),
            Action::Replace if !self.may_attach_by(node, &path, &value) => Some(value),
            _ => None,
        }
    }

    /// Whether the referring object may lie in a resource's old object, or be attached to it, by this value.
    fn may_attach_by(&self, node: u32, path: &Path, value: &Json) -> bool {
        let named = self.world.node(node);
        if !self.world.request.hints.may_be_attached(&self.resource.type_name, &named.resource.type_name) {
            return false;
        }
        if self.is_name(node, path, value) {
            return true;
        }
        if named.abilities.plans {
            return false;
        }
        // A plugin's names follow no convention, so only a top-level value that an update can change is surely none.
        let asked = RefPath::Property(path.clone());
        path.segments().len() > 1 || value.is_object() || self.is_fixed(node, &asked)
    }

    /// Whether other objects may address a resource's old object by this value of a property.
    fn is_name(&self, node: u32, path: &Path, value: &Json) -> bool {
        let id = self.world.object_of(node).map_or("", |(object, _)| object.native_id.as_str());
        let id = without_id_suffix(id).unwrap_or(id);
        matches!(path.segments(), [Segment::Key(key)] if NAME_KEYS.contains(&&**key))
            || value.as_str().is_some_and(|text| is_in_id(text, id))
    }
}

/// Whether a value is a part of a document, or of one of its strings.
fn occurs_in(value: &Json, document: &Json) -> bool {
    value == document
        || match document {
            Json::String(text) => value.as_str().is_some_and(|value| is_in_id(value, text)),
            Json::Array(items) => items.iter().any(|item| occurs_in(value, item)),
            Json::Object(members) => members.values().any(|member| occurs_in(value, member)),
            _ => false,
        }
}
