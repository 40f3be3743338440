//! Merges declared values into existing ones for `Ownership::Additive`, under which collections only grow.

use super::compare::{Sameness, Secrets, compare, entity_key};
use super::compare_hinted::{CompareOptions, Operands, compare_hinted};
use super::rule::CompareRules;
use super::view::View;
use formwork_core_model::{
    Json, Leaf, Planned, PlannedLeaf, Segment, Stored, StoredLeaf, Tree, UpdateMethod,
};
use indexmap::IndexMap;
use std::collections::BTreeMap;

/// A leaf type that stored leaves can be converted to.
pub(crate) trait Lifted: Leaf {
    /// Converts one stored reference or secret.
    fn lift(leaf: &StoredLeaf) -> Tree<Self>;
}

impl Lifted for PlannedLeaf {
    /// A resolved reference becomes the value that was sent, and any secret becomes its digest.
    fn lift(leaf: &StoredLeaf) -> Planned {
        match leaf {
            StoredLeaf::Resolved { sent, .. } => Planned::Plain(sent.clone()),
            StoredLeaf::Sealed { digest, .. }
            | StoredLeaf::Digest(digest)
            | StoredLeaf::Held { digest, .. } => Planned::Leaf(Self::Secret(*digest)),
        }
    }
}

/// Converts a stored value to the value type of another phase.
pub(crate) fn lift<L: Lifted>(stored: &Stored) -> Tree<L> {
    stored.map_leaves(|_, leaf| L::lift(leaf))
}

/// Merges a declared value into `base`. Objects and arrays keep their existing members.
///
/// `desired` is used to match elements, and the result is built from `declared`, which is the same declaration
/// in the output's phase. A leaf in `declared` replaces the existing value.
pub(crate) fn merge<L: Lifted>(
    base: &Stored,
    desired: &Planned,
    declared: &Tree<L>,
    rules: CompareRules<'_>,
) -> Tree<L> {
    // A value that stays as it is keeps its references and secrets.
    let stays = || declared.as_plain().is_none() && desired.comparable() == Some(base.comparable());
    if *rules.method == UpdateMethod::Atomic || stays() {
        return declared.clone();
    }
    if let (Some(base), Some(desired), Some(declared)) =
        (base.members(), desired.members(), declared.members())
    {
        return merge_objects(base, &desired.into_iter().collect(), &declared.into_iter().collect(), rules);
    }
    match (base.items(), desired.items(), declared.items()) {
        (Some(base), Some(desired), Some(declared)) => merge_arrays(&base, &desired, &declared, rules),
        _ => declared.clone(),
    }
}

/// Merges two objects: the existing members keep their order, and new ones are appended.
fn merge_objects<L: Lifted>(
    base: Vec<(std::sync::Arc<str>, Stored)>,
    desired: &IndexMap<std::sync::Arc<str>, Planned>,
    declared: &IndexMap<std::sync::Arc<str>, Tree<L>>,
    rules: CompareRules<'_>,
) -> Tree<L> {
    let mut merged = IndexMap::new();
    for (name, value) in base {
        let member = match (desired.get(&name), declared.get(&name)) {
            (Some(desired), Some(declared)) => merge(&value, desired, declared, rules.key(&name)),
            _ => lift(&value),
        };
        merged.insert(name, member);
    }
    for (name, value) in declared {
        merged.entry(name.clone()).or_insert_with(|| value.clone());
    }
    Tree::object(merged)
}

/// Keeps all existing elements, and appends the declared ones that match none. An existing element
/// is merged with the one that has its key or name.
fn merge_arrays<L: Lifted>(
    base: &[Stored],
    desired: &[Planned],
    declared: &[Tree<L>],
    rules: CompareRules<'_>,
) -> Tree<L> {
    let mut taken = vec![false; desired.len()];
    let mut merged = Vec::with_capacity(base.len() + declared.len());
    let old_names: Vec<_> = base.iter().map(|item| element_name(&item.masked())).collect();
    let new_names: Vec<_> = desired.iter().map(|item| element_name(&item.masked())).collect();
    let is_keyed = matches!(rules.method, UpdateMethod::EntitySet(_));
    for (index, item) in base.iter().enumerate() {
        let same = desired.iter().position(|wanted| is_same_element(item, wanted, rules));
        let found = if is_keyed { same } else { same.or_else(|| namesake(&old_names, index, &new_names)) };
        if let Some(at) = found {
            taken[at] = true;
        }
        merged.push(match found {
            Some(at) if (is_keyed || same.is_none()) && at < declared.len() => {
                merge(item, &desired[at], &declared[at], rules.element())
            }
            _ => lift(item),
        });
    }
    let rest = declared.iter().zip(&taken).filter(|(_, taken)| !**taken);
    merged.extend(rest.map(|(item, _)| item.clone()));
    Tree::array(merged)
}

/// The members that name an element of a list without a key. It is empty for an unnamed element.
pub(super) type ElementName = BTreeMap<String, Json>;

/// An element's `name` or `id`, with the members by which elements of one name usually differ.
pub(super) fn element_name(element: &Json) -> ElementName {
    let is_named = element["name"].is_string() || element["id"].is_string();
    let mut name = ElementName::new();
    for (key, value) in element.as_object().filter(|_| is_named).into_iter().flatten() {
        if ["name", "id", "namespace", "kind", "type"].contains(&key.as_str())
            || key.to_lowercase().ends_with("path")
        {
            name.insert(key.clone(), value.clone());
        }
    }
    name
}

/// The index in `others` of the name at an index of `own`, if each list has that name exactly once.
pub(super) fn namesake(own: &[ElementName], index: usize, others: &[ElementName]) -> Option<usize> {
    let name = own.get(index).filter(|name| !name.is_empty())?;
    let has_once = |list: &[ElementName]| list.iter().filter(|other| *other == name).count() == 1;
    others.iter().position(|other| other == name).filter(|_| has_once(own) && has_once(others))
}

/// Whether an existing element is the declared one: by key in an entity set, and otherwise by value.
fn is_same_element(item: &Stored, wanted: &Planned, rules: CompareRules<'_>) -> bool {
    if let UpdateMethod::EntitySet(index) = rules.method {
        let key = entity_key(&index.0, View::of(item));
        return key.is_some() && key == entity_key(&index.0, View::of(wanted));
    }
    let answer = match rules.hints {
        Some(hints) => {
            compare_hinted(hints, View::of(wanted), View::of(item), CompareOptions::new(Operands::Sent))
        }
        None => compare(View::of(item), View::of(wanted), Secrets::Strict),
    };
    answer == Sameness::Same
}

/// The value of one property.
pub(crate) fn property_of(properties: &Stored, name: &str) -> Option<Stored> {
    properties.child(&Segment::Key(name.into()))
}
