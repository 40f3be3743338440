//! Values that appear in the properties which a reconciled forma omits.
//!
//! The engine notes in [`Object::unset`] which of them had no value after an apply, and only those count. So a plan never
//! removes a value that was there already, or one in a row without that note, or in a property that a later schema adds.
//!
//! A *forma* is a Pkl file that declares resources, and *reconcile* is the mode of apply that removes whatever it does
//! not declare.

use super::additive::property_of;
use super::declared::is_empty;
use super::ignored::items;
use super::rule::is_private;
use super::view::View;
use formwork_core_model::{
    FieldHint, NestedHints, NestedKey, Object, Path, PinnedType, Schema, Segment, Stored, StoredLeaf,
};
use std::sync::Arc;

/// The properties that were not sent, have no value in the response, and that nothing but a declaration should set.
pub fn unset_properties(pinned: &PinnedType, sent: &Stored, response: &Stored) -> Vec<Arc<str>> {
    if !pinned.follows_hints() || !pinned.capabilities.read {
        return Vec::new();
    }
    // Only the types of plugins (which have nested hints) and of the platform (which have IAM actions) can be
    // told to remove a property.
    let is_of_platform = pinned.capabilities.iam.is_some();
    let unset = pinned.schema.properties.iter().filter(|(name, property)| {
        (is_of_platform || property.within.is_some())
            && is_watched(&property.hint)
            && !property.within.as_ref().is_some_and(|within| within.has(&|hint| hint.opaque))
            && !pinned.capabilities.outputs.contains(name)
            && View::of(sent).member(name).is_none()
            && !has_value(response, name, property.within.as_deref())
    });
    unset.map(|(name, _)| Arc::clone(name)).collect()
}

/// The [unset](Object::unset) properties of an object that have a value in an observation, beyond the
/// [shared](super::without_shared) elements in its response.
pub fn appeared<'a>(
    schema: &'a Schema,
    object: &'a Object,
    observed: &'a Stored,
) -> impl Iterator<Item = &'a Arc<str>> {
    object.unset.iter().filter(move |name| {
        schema.property(name).is_some_and(|property| {
            let within = property.within.as_deref();
            has_value(observed, name, within)
                && is_watched(&property.hint)
                && has_new_element(&object.echo, observed, name, within)
                && View::of(&object.sent).member(name).is_none()
        })
    })
}

/// Whether the observed value of a property has an element that the response lacks.
fn has_new_element(echo: &Stored, observed: &Stored, name: &str, within: Option<&NestedHints>) -> bool {
    if !has_value(echo, name, within) {
        return true;
    }
    let [known, seen] = [echo, observed].map(|state| property_of(state, name).unwrap_or_default());
    let within = within.unwrap_or(&NestedKey::plain().within);
    let is_new = |key: Option<&str>, element: &Stored| {
        selected_elements(&known, |other_key, other| other_key == key && other == element).is_none()
    };
    selected_elements(&seen, is_new).is_some_and(|new| !is_blank(View::of(&new), within))
}

/// A list or an object with only the selected elements; `None` if there are none. Any other value is its own only element.
/// The items of a member that is a list are selected singly.
fn selected_elements(value: &Stored, selects: impl Fn(Option<&str>, &Stored) -> bool) -> Option<Stored> {
    let selected = |key: Option<&str>, part: &Stored| {
        if View::of(part).item_count().is_none() {
            return selects(key, part).then(|| part.clone());
        }
        let mut elements = items(part.clone());
        elements.retain(|element| selects(key, element));
        (!elements.is_empty()).then(|| Stored::array(elements))
    };
    let Some(members) = value.members() else { return selected(None, value) };
    let mut kept = Vec::new();
    for (key, member) in members {
        if let Some(left) = selected(Some(&*key), &member) {
            kept.push((key, left));
        }
    }
    (!kept.is_empty()).then(|| Stored::object(kept.into_iter().collect()))
}

/// The [shared](super::without_shared) elements of a property, which stay when those that have [`appeared`] are removed.
pub fn shared_elements(schema: &Schema, object: &Object, name: &str) -> Option<Stored> {
    let within = schema.property(name)?.within.as_deref();
    property_of(&object.echo, name).filter(|_| has_value(&object.echo, name, within))
}

/// The properties that an update may remove: those that were `sent`, with the properties and nested keys that have
/// appeared since.
pub fn with_appeared(schema: &Schema, object: &Object, observed: &Stored, sent: &Stored) -> Stored {
    let mut added: Vec<(Path, Stored)> = Vec::new();
    for name in appeared(schema, object, observed) {
        added.extend(property_of(observed, name).map(|value| (Path::root().key(Arc::clone(name)), value)));
    }
    for (name, value) in sent.members().unwrap_or_default() {
        let Some(property) = schema.property(&name) else { continue };
        let Some(within) = property.within.as_deref() else { continue };
        let Some(seen) = property_of(observed, &name) else { continue };
        if is_watched(&property.hint) {
            let echo = property_of(&object.echo, &name).unwrap_or_default();
            add_new_keys(&Path::root().key(name), within, [&value, &echo, &seen], &mut added);
        }
    }
    super::with_values(sent, &added)
}

/// Adds the keys that an observed object has, and that neither the sent one nor the response had.
fn add_new_keys(
    path: &Path,
    within: &NestedHints,
    [sent, echo, seen]: [&Stored; 3],
    added: &mut Vec<(Path, Stored)>,
) {
    if sent.members().is_none() {
        return;
    }
    for (name, member) in seen.members().unwrap_or_default() {
        let key = within.key(&name);
        if !is_watched(&key.hint) {
            continue;
        }
        let path = path.key(Arc::clone(&name));
        let segment = Segment::Key(name);
        let echo = echo.child(&segment).unwrap_or_default();
        match sent.child(&segment) {
            Some(sent) => add_new_keys(&path, &key.within, [&sent, &echo, &member], added),
            None if echo != member && is_blank(View::of(&echo), &key.within) => added.push((path, member)),
            None => {}
        }
    }
}

/// Whether a plan removes a value that appears in an omitted property with this hint.
///
/// Provider defaults stay. So do create-only values, because an omission must never replace an object.
/// So do secrets: one that was never sent is not masked in a read, so a plan would show it.
fn is_watched(hint: &FieldHint) -> bool {
    !(hint.has_provider_default || hint.create_only || is_private(hint))
}

/// Whether the property `name` is present and not blank.
pub(super) fn has_value(properties: &Stored, name: &str, within: Option<&NestedHints>) -> bool {
    let within = within.unwrap_or(&NestedKey::plain().within);
    View::of(properties).member(name).is_some_and(|value| !is_blank(value, within))
}

/// Whether a value counts as unset. Many plugins return `false`, `0` or an empty string for a field that is
/// not set.
fn is_blank(value: View<'_, StoredLeaf>, within: &NestedHints) -> bool {
    if value.member_count().is_none() {
        return matches!(value, View::Json(value) if is_empty(value));
    }
    // The entry of a mapping counts whatever its value is.
    value.members().all(|(name, member)| match within.named.get(name) {
        Some(key) => key.hint.has_provider_default || key.hint.write_only || is_blank(member, &key.within),
        None => matches!(member, View::Json(value) if value.is_null()),
    })
}
