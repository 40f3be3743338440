//! Compares two values (declared, sent or observed) as same, different or not yet known.

use super::view::{ComparableLeaf, View};
use crate::{Json, Path, Segment, UpdateMethod, canonical, same};
use std::collections::BTreeMap;

/// The result of a comparison. A difference anywhere outweighs an unknown value elsewhere.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sameness {
    /// They are the same.
    Same,
    /// It depends on a value that is not known yet.
    Unknown,
    /// They differ, whatever is still unknown.
    Different,
}

/// How to treat a secret on one side when the other side has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Secrets {
    /// As a difference.
    Strict,
    /// As equal: observations may omit secrets, so their absence is not drift.
    Hidden,
}

/// Compares two values of one property.
pub fn compare_property<A: ComparableLeaf, B: ComparableLeaf>(
    method: &UpdateMethod,
    left: View<'_, A>,
    right: View<'_, B>,
    secrets: Secrets,
) -> Sameness {
    if left.item_count().is_none() || right.item_count().is_none() {
        return compare(left, right, secrets);
    }
    match method {
        UpdateMethod::Array | UpdateMethod::Atomic => compare(left, right, secrets),
        UpdateMethod::Set => compare_sets(left, right, secrets),
        UpdateMethod::EntitySet(index) => compare_entities(&index.0, left, right, secrets),
    }
}

/// Compares structurally, like [`same`] but for values with leaves.
pub fn compare<A: ComparableLeaf, B: ComparableLeaf>(
    left: View<'_, A>,
    right: View<'_, B>,
    secrets: Secrets,
) -> Sameness {
    match (left, right) {
        (View::Json(left), View::Json(right)) => same_if(same(left, right)),
        (View::Unknown, _) | (_, View::Unknown) => Sameness::Unknown,
        (View::Digest(left), View::Digest(right)) => same_if(left == right),
        (View::Digest(_), _) | (_, View::Digest(_)) => same_if(secrets == Secrets::Hidden),
        _ => match (left.item_count(), right.item_count(), left.member_count(), right.member_count()) {
            (Some(count), Some(other), ..) if count == other => {
                worst(left.items().zip(right.items()).map(|(left, right)| compare(left, right, secrets)))
            }
            (_, _, Some(_), Some(_)) => compare_objects(left, right, secrets),
            _ => Sameness::Different,
        },
    }
}

/// Compares two objects member by member. A member that only one side has is a difference, unless it is a
/// secret that the other side may omit.
fn compare_objects<A: ComparableLeaf, B: ComparableLeaf>(
    left: View<'_, A>,
    right: View<'_, B>,
    secrets: Secrets,
) -> Sameness {
    let absent = |hidden: bool| same_if(hidden && secrets == Secrets::Hidden);
    let shared = worst(left.members().map(|(name, member)| match right.member(name) {
        Some(other) => compare(member, other, secrets),
        None => absent(member.is_hidden()),
    }));
    if shared == Sameness::Different {
        return shared;
    }
    let extra = right.members().filter(|(name, _)| left.member(name).is_none());
    shared.max(worst(extra.map(|(_, member)| absent(member.is_hidden()))))
}

/// Compares two arrays as multisets. If a side may omit secrets and either contains one, they are compared by
/// position instead.
fn compare_sets<A: ComparableLeaf, B: ComparableLeaf>(
    left: View<'_, A>,
    right: View<'_, B>,
    secrets: Secrets,
) -> Sameness {
    if left.item_count() != right.item_count() {
        return Sameness::Different;
    }
    if secrets == Secrets::Hidden && (left.has_secret() || right.has_secret()) {
        return compare(left, right, secrets);
    }
    let (known, open) = tally(left);
    let (mut others, other_open) = tally(right);
    for (text, count) in known {
        let left_over = others.remove(&text).unwrap_or_default();
        // An element without a match is a difference only if no unknown element on the right could be its match.
        if left_over < count && other_open == 0 {
            return Sameness::Different;
        }
    }
    if open + other_open == 0 { Sameness::Same } else { Sameness::Unknown }
}

/// Counts the known elements by their canonical form, and the unknown ones.
fn tally<L: ComparableLeaf>(set: View<'_, L>) -> (BTreeMap<String, usize>, usize) {
    let mut known = BTreeMap::new();
    let mut open = 0;
    for item in set.items() {
        match item.comparable() {
            Some(value) => *known.entry(canonical(&value)).or_default() += 1,
            None => open += 1,
        }
    }
    (known, open)
}

/// Compares two arrays as entities keyed by a field. Falls back to multisets if a key is missing or
/// duplicated.
fn compare_entities<A: ComparableLeaf, B: ComparableLeaf>(
    index: &Path,
    left: View<'_, A>,
    right: View<'_, B>,
    secrets: Secrets,
) -> Sameness {
    if left.item_count() != right.item_count() {
        return Sameness::Different;
    }
    let Some(entities) = by_index(index, left) else { return compare_sets(left, right, secrets) };
    let Some(others) = by_index(index, right) else { return compare_sets(left, right, secrets) };
    worst(entities.into_iter().map(|(key, entity)| match others.get(&key) {
        Some(other) => compare(entity, *other, secrets),
        None => Sameness::Different,
    }))
}

/// The entities of a set by key; `None` if a key is missing or duplicated.
pub fn by_index<'a, L: ComparableLeaf>(
    index: &Path,
    set: View<'a, L>,
) -> Option<BTreeMap<String, View<'a, L>>> {
    let count = set.item_count()?;
    let entities: BTreeMap<_, _> =
        set.items().map(|item| Some((entity_key(index, item)?, item))).collect::<Option<_>>()?;
    (entities.len() == count).then_some(entities)
}

/// The key that identifies an entity within its set, in canonical form.
pub fn entity_key<L: ComparableLeaf>(index: &Path, entity: View<'_, L>) -> Option<String> {
    let key = index.segments().iter().try_fold(entity, |view, segment| match segment {
        Segment::Key(name) => view.member(name),
        Segment::Index(at) => view.items().nth(*at),
    })?;
    key.comparable().filter(|key| !matches!(key, Json::Null)).map(|key| canonical(&key))
}

pub fn same_if(same: bool) -> Sameness {
    if same { Sameness::Same } else { Sameness::Different }
}

/// Combines results: `Different` outweighs `Unknown`, which outweighs `Same`. Stops at the first difference.
pub fn worst(answers: impl Iterator<Item = Sameness>) -> Sameness {
    let mut worst = Sameness::Same;
    for answer in answers {
        worst = worst.max(answer);
        if worst == Sameness::Different {
            break;
        }
    }
    worst
}
