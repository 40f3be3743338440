//! Compares values using the hints of nested keys. This is the counterpart of [`compare`] for types that have hints
//! inside their properties.
//!
//! A hint is a schema's statement on how a value is compared and updated, such as that it is a set, or create-only.

use super::compare::{Sameness, Secrets, by_index, compare, compare_property, same_if, worst};
use super::view::{ComparableLeaf, View};
use crate::{
    FieldHint, Json, NestedHints, NestedKey, PropertySchema, Stored, StoredLeaf, UpdateMethod, canonical,
};
use rustc_hash::{FxHashMap, FxHashSet};

/// The hints for a value and for its nested keys. An array's elements share the array's hints.
#[derive(Clone, Copy, Debug)]
pub struct Hints<'s> {
    pub hint: &'s FieldHint,
    pub within: &'s NestedHints,
}

impl<'s> Hints<'s> {
    /// The hints of a property, if it has nested hints.
    pub fn of(property: &'s PropertySchema) -> Option<Self> {
        Some(Self { hint: &property.hint, within: property.within.as_deref()? })
    }

    /// The hints of a member.
    #[must_use]
    pub fn key(self, name: &str) -> Self {
        let NestedKey { hint, within } = self.within.key(name);
        Self { hint, within }
    }
}

/// Whether a provider never returns a value, so that it cannot be compared with an observed one.
pub fn is_private(hint: &FieldHint) -> bool {
    hint.write_only || hint.opaque
}

/// The set of nested keys that a value declares, each identified by the address of its hint.
pub type DeclaredKeys = FxHashSet<*const FieldHint>;

/// The two values that are compared, which determine the keys that count.
#[derive(Clone, Copy, Debug)]
pub enum Operands<'d> {
    /// The declared and the last sent value. Every key counts.
    Sent,
    /// The declared and the observed value. Keys that are never read back are ignored.
    Seen,
    /// The provider's last response and the observed value. Undeclared keys with a provider default are
    /// ignored too.
    Drift(&'d DeclaredKeys),
}

/// Options for one comparison.
#[derive(Clone, Copy, Debug)]
pub struct CompareOptions<'d> {
    pub operands: Operands<'d>,
    /// Whether create-only keys are skipped.
    pub skip_create_only: bool,
}

impl<'d> CompareOptions<'d> {
    pub fn new(operands: Operands<'d>) -> Self {
        Self { operands, skip_create_only: false }
    }

    /// How a secret that only one side has is treated: only a check for drift tolerates it.
    fn secrets(self) -> Secrets {
        match self.operands {
            Operands::Sent | Operands::Seen => Secrets::Strict,
            Operands::Drift(_) => Secrets::Hidden,
        }
    }

    /// Whether the comparison ignores a key.
    pub fn skips(self, key: Hints<'_>) -> bool {
        let hint = key.hint;
        let hidden = match self.operands {
            Operands::Sent => false,
            Operands::Seen => is_private(hint),
            Operands::Drift(declared) => {
                is_private(hint) || hint.has_provider_default && !declared.contains(&std::ptr::from_ref(hint))
            }
        };
        hidden || self.skip_create_only && hint.create_only
    }
}

/// Compares two values of one property or nested key.
pub fn compare_hinted<A: ComparableLeaf, B: ComparableLeaf>(
    hints: Hints<'_>,
    left: View<'_, A>,
    right: View<'_, B>,
    options: CompareOptions<'_>,
) -> Sameness {
    // Strings that contain JSON are compared by their content, not their formatting.
    if hints.hint.format.as_deref() == Some("json")
        && let (View::Json(left), View::Json(right)) = (left, right)
        && (left.is_string() || right.is_string())
    {
        return same_if(json_text(left) == json_text(right));
    }
    if hints.hint.update_method == UpdateMethod::Atomic {
        return compare(left, right, options.secrets());
    }
    if left.member_count().is_some() && right.member_count().is_some() {
        return compare_objects(hints, left, right, options);
    }
    let Some(count) = left.item_count() else { return compare(left, right, options.secrets()) };
    let Some(other) = right.item_count() else { return compare(left, right, options.secrets()) };
    match &hints.hint.update_method {
        UpdateMethod::EntitySet(index) => match (by_index(&index.0, left), by_index(&index.0, right)) {
            (Some(entities), Some(others)) => {
                // If the key has a provider default, entities that the provider added are not a difference.
                let may_have_more =
                    hints.hint.has_provider_default && matches!(options.operands, Operands::Seen);
                if count != other && !(may_have_more && count < other) {
                    return Sameness::Different;
                }
                worst(entities.into_iter().map(|(key, entity)| match others.get(&key) {
                    Some(other) => compare_hinted(hints, entity, *other, options),
                    None => Sameness::Different,
                }))
            }
            _ => compare_unordered(hints, left, right, options),
        },
        UpdateMethod::Set => compare_unordered(hints, left, right, options),
        UpdateMethod::Array | UpdateMethod::Atomic if count == other => worst(
            left.items().zip(right.items()).map(|(left, right)| compare_hinted(hints, left, right, options)),
        ),
        UpdateMethod::Array | UpdateMethod::Atomic => Sameness::Different,
    }
}

/// The canonical form of a value, or of the JSON that a string contains. Other strings are returned
/// unchanged.
fn json_text(value: &Json) -> String {
    let Json::String(text) = value else { return canonical(value) };
    serde_json::from_str(text).map_or_else(|_| text.clone(), |parsed: Json| canonical(&parsed))
}

/// Compares two objects member by member, each under its own hints, and skips the keys that `options`
/// ignores.
fn compare_objects<A: ComparableLeaf, B: ComparableLeaf>(
    hints: Hints<'_>,
    left: View<'_, A>,
    right: View<'_, B>,
    options: CompareOptions<'_>,
) -> Sameness {
    let hides = options.secrets() == Secrets::Hidden;
    let shared = worst(left.members().map(|(name, member)| {
        let key = hints.key(name);
        match right.member(name) {
            _ if options.skips(key) => Sameness::Same,
            Some(other) => compare_hinted(key, member, other, options),
            None if matches!(member, View::Unknown) => Sameness::Unknown,
            None => same_if(hides && member.is_hidden()),
        }
    }));
    if shared == Sameness::Different {
        return shared;
    }
    let extra = right.members().filter(|(name, _)| left.member(name).is_none());
    shared.max(worst(extra.map(|(name, member)| {
        let key = hints.key(name);
        // The provider may choose the value of a key that is not declared.
        let chosen = !hides && key.hint.has_provider_default;
        same_if(chosen || options.skips(key) || hides && member.is_hidden())
    })))
}

/// Compares two arrays as multisets: each element needs its own partner that is equal under the hints.
fn compare_unordered<A: ComparableLeaf, B: ComparableLeaf>(
    hints: Hints<'_>,
    left: View<'_, A>,
    right: View<'_, B>,
    options: CompareOptions<'_>,
) -> Sameness {
    if left.item_count() != right.item_count() {
        return Sameness::Different;
    }
    // Exactly equal elements are dropped first, because pairing the rest compares each with every other.
    let (left, right) = unequal(left, right);
    if left.len() != right.len() {
        return Sameness::Different;
    }
    if left.len() > MAX_PAIRED {
        let pairs = left.into_iter().zip(right);
        return worst(pairs.map(|((_, left), (_, right))| compare_hinted(hints, left, right, options)));
    }
    let answers: Vec<Vec<Sameness>> = (left.iter())
        .map(|(_, left)| {
            right.iter().map(|(_, right)| compare_hinted(hints, *left, *right, options)).collect()
        })
        .collect();
    // Whether every element can get its own partner, with no pair comparing worse than `most`.
    let all_pair = |most: Sameness| {
        let pairs = pair_up(left.len(), |at, other| answers[at][other] <= most);
        pairs.iter().all(Option::is_some)
    };
    if all_pair(Sameness::Same) {
        Sameness::Same
    } else if all_pair(Sameness::Unknown) {
        Sameness::Unknown
    } else {
        Sameness::Different
    }
}

/// Whether the value to be sent (`desired`) equals the existing one (`there`) under a property's or key's
/// hints.
pub fn is_same(hint: &FieldHint, within: &NestedHints, desired: &Stored, there: &Stored) -> bool {
    let hints = Hints { hint, within };
    compare_hinted(hints, View::of(desired), View::of(there), CompareOptions::new(Operands::Sent))
        == Sameness::Same
}

/// Like [`is_same`], but ignores the keys that a provider never returns.
pub fn is_seen_as(hint: &FieldHint, within: &NestedHints, desired: &Stored, seen: &Stored) -> bool {
    let hints = Hints { hint, within };
    compare_hinted(hints, View::of(desired), View::of(seen), CompareOptions::new(Operands::Seen))
        == Sameness::Same
}

/// [`is_seen_as`] for a whole property without secrets, whether or not it has nested hints.
pub fn is_property_seen_as(property: &PropertySchema, desired: &Json, seen: &Json) -> bool {
    let (desired, seen) = (View::<StoredLeaf>::Json(desired), View::<StoredLeaf>::Json(seen));
    let answer = match Hints::of(property) {
        Some(hints) => compare_hinted(hints, desired, seen, CompareOptions::new(Operands::Seen)),
        None => compare_property(&property.hint.update_method, desired, seen, Secrets::Strict),
    };
    answer == Sameness::Same
}

/// The most elements without an exact match that are paired up. Beyond this limit they are compared by
/// position.
pub const MAX_PAIRED: usize = 200;

/// Array elements with their indices.
pub type IndexedItems<'v, L> = Vec<(usize, View<'v, L>)>;

/// The elements of each multiset that have no exact match in the other, in order.
pub fn unequal<'l, 'r, A: ComparableLeaf, B: ComparableLeaf>(
    left: View<'l, A>,
    right: View<'r, B>,
) -> (IndexedItems<'l, A>, IndexedItems<'r, B>) {
    let mut known: FxHashMap<String, usize> = FxHashMap::default();
    for item in right.items().filter_map(View::comparable) {
        *known.entry(canonical(&item)).or_default() += 1;
    }
    // Each left element uses up one equal right element. `equal` counts those matches, so that the second pass
    // can drop the same elements from the right.
    let mut equal: FxHashMap<String, usize> = FxHashMap::default();
    let left = left.items().enumerate().filter(|(_, item)| {
        let Some(text) = item.comparable().map(|item| canonical(&item)) else { return true };
        let Some(count) = known.get_mut(&text).filter(|count| **count > 0) else { return true };
        *count -= 1;
        *equal.entry(text).or_default() += 1;
        false
    });
    let left = left.collect();
    let right = right.items().enumerate().filter(|(_, item)| {
        let Some(text) = item.comparable().map(|item| canonical(&item)) else { return true };
        let Some(count) = equal.get_mut(&text).filter(|count| **count > 0) else { return true };
        *count -= 1;
        false
    });
    (left, right.collect())
}

/// Finds a maximum bipartite matching between two multisets of `count` elements. Returns the partner of each
/// element of the first.
pub fn pair_up(count: usize, fits: impl Fn(usize, usize) -> bool) -> Vec<Option<usize>> {
    let mut taken: Vec<Option<usize>> = vec![None; count];
    for at in 0..count {
        let mut tried = vec![false; count];
        find_partner(at, &fits, &mut tried, &mut taken);
    }
    let mut partners = vec![None; count];
    for (other, at) in taken.iter().enumerate() {
        if let Some(at) = at {
            partners[*at] = Some(other);
        }
    }
    partners
}

/// Finds a partner for `at` along an augmenting path, reassigning earlier pairs if needed. The recursion
/// depth is at most the number of elements, which [`MAX_PAIRED`] limits.
fn find_partner(
    at: usize,
    fits: &impl Fn(usize, usize) -> bool,
    tried: &mut [bool],
    taken: &mut [Option<usize>],
) -> bool {
    for other in 0..taken.len() {
        if tried[other] || !fits(at, other) {
            continue;
        }
        tried[other] = true;
        let free = match taken[other] {
            None => true,
            Some(holder) => find_partner(holder, fits, tried, taken),
        };
        if free {
            taken[other] = Some(at);
            return true;
        }
    }
    false
}

/// Collects the nested keys that a value declares.
pub fn declared_keys<L: ComparableLeaf>(hints: Hints<'_>, value: View<'_, L>, into: &mut DeclaredKeys) {
    value.items().for_each(|item| declared_keys(hints, item, into));
    for (name, member) in value.members() {
        let key = hints.key(name);
        into.insert(std::ptr::from_ref(key.hint));
        declared_keys(key, member, into);
    }
}
