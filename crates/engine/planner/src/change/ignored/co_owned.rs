//! Co-owned collections: those that others write to as well, such as labels.
//! A member is foreign if it is neither declared nor was last sent.
//!
//! Comparisons get the provider's values without the foreign members ([`without_foreign`]), and the engine adds them to the
//! call of an update ([`with_foreign`]). They never become part of what a row has sent, which is the record of ownership.

use super::edit::{at, items, members};
use super::pairs::PathHints;
use crate::change::compare_hinted::is_seen_as;
use crate::change::view::View;
use formwork_core_model::{
    CoOwned, Json, NestedHints, Object, Path, Planned, PlannedLeaf, Schema, Stored, StoredLeaf, UpdateMethod,
    as_text, same,
};
use formwork_rules::Wildcards;
use std::borrow::Cow;
use std::sync::Arc;

/// A provider's properties with only those members of co-owned collections that one of the `claims` has. A collection
/// that none has is left out.
pub fn without_foreign<'p>(schema: &Schema, properties: &'p Stored, claims: &[&Stored]) -> Cow<'p, Stored> {
    rewritten(schema, properties, claims, &mut |found| {
        // The counterparts are this collection in each claim.
        let first = found.counterparts.iter().flatten().next()?;
        let Some(value) = found.value.clone() else {
            // A provider may leave out a collection whose last member has gone.
            return Some(filtered(first.clone(), |_| false));
        };
        Some(filtered(value, |member| {
            found.counterparts.iter().flatten().any(|claim| found.has(claim, member))
        }))
    })
}

/// A provider's properties without the members that match the system patterns of their collection.
pub fn without_system_members<'p>(schema: &Schema, properties: &'p Stored) -> Cow<'p, Stored> {
    rewritten(schema, properties, &[], &mut |found| {
        let is_system = |name: String| {
            let mut patterns = found.collection.system_patterns.iter();
            patterns.any(|pattern| Wildcards::StarAndQuestionMark.matches(pattern, &name))
        };
        Some(filtered(found.value.clone()?, |member| !found.name_of(member).is_some_and(is_system)))
    })
}

/// The properties of an update with the foreign members of `live`, after the declared ones. An omitted collection stays
/// omitted.
///
/// # Errors
/// The keys of a collection that has a foreign member with a secret, whose value is not known.
pub fn with_foreign(
    schema: &Schema,
    desired: &Stored,
    live: &Stored,
    sent: &Stored,
) -> Result<Stored, String> {
    let mut concealed = None;
    let whole = rewritten(schema, desired, &[live, sent], &mut |found| {
        let own = found.value.clone()?;
        let [Some(live), sent] = found.counterparts.as_slice() else { return Some(own) };
        let is_claimed = |member: Member<'_>| sent.iter().chain([&own]).any(|claim| found.has(claim, member));
        let foreign = filtered(live.clone(), |member| !is_claimed(member));
        let view = View::of(&foreign);
        if view.member_count().or(view.item_count()).is_none_or(|count| count == 0) {
            return Some(own);
        }
        // A secret is only a digest here, so the merged collection could not be sent.
        if view.has_secret() || matches!(View::of(&own), View::Digest(_)) {
            concealed = Some(found.collection.keys.join("."));
        }
        Some(if view.item_count().is_some() {
            Stored::array(items(own).into_iter().chain(items(foreign)).collect())
        } else {
            Stored::object(members(own).into_iter().chain(members(foreign)).collect())
        })
    });
    concealed.map_or_else(|| Ok(whole.into_owned()), Err)
}

/// Whether two observations of an object differ only in the foreign members of co-owned collections.
pub(crate) fn differ_only_in_foreign(schema: &Schema, sent: &Stored, before: &Stored, now: &Stored) -> bool {
    let own = |seen: &Stored| without_foreign(schema, seen, &[sent]).comparable();
    !CoOwned::all_in(schema).is_empty() && same(&own(before), &own(now))
}

/// An object and its observation without foreign members; `None` if its type has no co-owned collection.
pub(in crate::change) fn own_parts(
    schema: &Schema,
    object: &Object,
    observed: Option<&Stored>,
    declared: impl FnOnce() -> Planned,
) -> Option<(Object, Option<Stored>)> {
    if CoOwned::all_in(schema).is_empty() {
        return None;
    }
    // Convert the declaration to a stored value, so that it can claim members as `object.sent` does.
    let declared = declared().map_leaves(|_, leaf| match leaf {
        PlannedLeaf::Unknown { .. } => Stored::Plain(Json::Null),
        PlannedLeaf::Secret(digest) | PlannedLeaf::Kept(digest) => Stored::Leaf(StoredLeaf::Digest(*digest)),
    });
    let own =
        |properties: &Stored| without_foreign(schema, properties, &[&object.sent, &declared]).into_owned();
    Some((Object { echo: own(&object.echo), ..object.clone() }, observed.map(own)))
}

/// One occurrence of a co-owned collection.
struct Occurrence<'a> {
    collection: &'a CoOwned,
    place: PathHints<'a>,
    value: Option<Stored>,
    /// The same collection in each of the other versions of the object.
    counterparts: Vec<Option<Stored>>,
}

/// A member of a collection.
#[derive(Clone, Copy)]
enum Member<'m> {
    Key(&'m str),
    Element(&'m Stored),
}

impl Occurrence<'_> {
    /// Whether a collection has a member: by its key, by its index field, or else by its value.
    fn has(&self, collection: &Stored, member: Member<'_>) -> bool {
        let element = match member {
            Member::Key(key) => return View::of(collection).member(key).is_some(),
            Member::Element(element) => element,
        };
        let Some(hint) = self.place.hint else { return false };
        let no_hints = NestedHints::default();
        let index = self.index_of(element);
        items(collection.clone()).iter().any(|own| match &index {
            Some(_) => self.index_of(own) == index,
            None => is_seen_as(hint, self.place.within.unwrap_or(&no_hints), own, element),
        })
    }

    /// The value of an element's index field as text; `None` unless the collection is an entity set.
    fn index_of(&self, element: &Stored) -> Option<String> {
        let UpdateMethod::EntitySet(index) = &self.place.hint?.update_method else { return None };
        Some(as_text(&at(element, &index.0)?.comparable()))
    }

    /// The text that system patterns are matched against.
    fn name_of(&self, member: Member<'_>) -> Option<String> {
        match member {
            Member::Key(key) => Some(key.to_owned()),
            Member::Element(element) => self.index_of(element).or_else(|| element.as_plain().map(as_text)),
        }
    }
}

/// A collection with only some of its members; any other value as it is.
fn filtered(value: Stored, keeps: impl Fn(Member<'_>) -> bool) -> Stored {
    if View::of(&value).item_count().is_some() {
        Stored::array(items(value).into_iter().filter(|element| keeps(Member::Element(element))).collect())
    } else if View::of(&value).member_count().is_some() {
        Stored::object(members(value).into_iter().filter(|(key, _)| keeps(Member::Key(key))).collect())
    } else {
        value
    }
}

/// A function that returns the new value of a collection; `None` leaves it out.
type Rewrite<'r> = dyn FnMut(&Occurrence<'_>) -> Option<Stored> + 'r;

/// Properties in which each co-owned collection is rewritten.
fn rewritten<'p>(
    schema: &Schema,
    properties: &'p Stored,
    others: &[&Stored],
    rewrite: &mut Rewrite<'_>,
) -> Cow<'p, Stored> {
    let mut result = Cow::Borrowed(properties);
    for collection in &CoOwned::all_in(schema) {
        let root = Occurrence {
            collection,
            place: PathHints::root(schema),
            value: Some(result.into_owned()),
            counterparts: others.iter().map(|other| Some(Stored::clone(other))).collect(),
        };
        result = Cow::Owned(walk(root, &collection.keys, rewrite).unwrap_or_else(Stored::empty_object));
    }
    result
}

/// Follows `keys` from a value to the collections below it, and returns the value with those rewritten.
/// `None` removes the value.
fn walk(here: Occurrence<'_>, keys: &[String], rewrite: &mut Rewrite<'_>) -> Option<Stored> {
    let Some((key, rest)) = keys.split_first() else { return rewrite(&here) };
    let Occurrence { collection, place, value, counterparts } = here;
    let value = value?;
    if View::of(&value).item_count().is_some() {
        // The keys have no indices, so they apply to each element of a list.
        let elements = items(value);
        let mut partners: Vec<_> =
            counterparts.into_iter().map(|other| partners_of(place, &elements, other).into_iter()).collect();
        let walked = elements.into_iter().map(|element| {
            let counterparts = partners.iter_mut().map(|list| list.next().flatten()).collect();
            let found = Occurrence { collection, place, value: Some(element), counterparts };
            walk(found, keys, rewrite).unwrap_or_else(Stored::empty_object)
        });
        return Some(Stored::array(walked.collect()));
    }
    if View::of(&value).member_count().is_none() {
        return Some(value);
    }
    let mut object = members(value);
    let names: Vec<Arc<str>> =
        if key == "*" { object.keys().cloned().collect() } else { vec![key.as_str().into()] };
    let is_set = |member: &Stored| !matches!(View::of(member), View::Json(Json::Null));
    let mut has_lost = false;
    for name in names {
        let path = Path::of([&*name]);
        let found = Occurrence {
            collection,
            place: place.key(&name),
            value: object.get(&name).cloned().filter(is_set),
            counterparts: counterparts
                .iter()
                .map(|other| at(other.as_ref()?, &path).filter(is_set))
                .collect(),
        };
        let was_set = found.value.is_some();
        if let Some(member) = walk(found, rest, rewrite) {
            object.insert(name, member);
        } else if was_set {
            object.shift_remove(&name);
            has_lost = true;
        }
    }
    // An object that exists only for foreign members goes with them.
    let is_foreign = has_lost && object.is_empty() && counterparts.iter().all(Option::is_none);
    (!is_foreign).then(|| Stored::object(object))
}

/// For each element of a list, the same element of another version of that list.
fn partners_of(place: PathHints<'_>, elements: &[Stored], other: Option<Stored>) -> Vec<Option<Stored>> {
    let others = other.map_or_default(items);
    let own_views: Vec<_> = elements.iter().map(View::of).collect();
    let other_views: Vec<_> = others.iter().map(View::of).collect();
    let positions = place.partners(&own_views, &other_views, &|_| false);
    positions.into_iter().map(|position| others.get(position?).cloned()).collect()
}
