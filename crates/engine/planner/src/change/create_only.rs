//! Finds changes to nested create-only keys, and compares the nested parts of a value that are never read back.
//!
//! A change to a create-only key forces a replacement. Write-only and opaque keys, called private here, are never
//! read back.

use super::compare::{Sameness, entity_key};
use super::compare_hinted::{CompareOptions, Hints, MAX_PAIRED, compare_hinted, pair_up, unequal};
use super::rule::is_private;
use super::view::{ComparableLeaf, View};
use formwork_core_model::{FieldHint, Path, Segment, UpdateMethod, canonical};
use rustc_hash::FxHashMap;

/// A change of a nested key that cannot change in place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CreateOnlyChange {
    /// Its path within the declared property.
    pub(crate) path: Path,
    /// Its path within the previous value, whose array indices may differ.
    pub(crate) before: Path,
    /// Whether it certainly changes.
    pub(crate) certain: bool,
}

/// Whether a key cannot change in place.
pub(crate) fn is_fixed(hint: &FieldHint) -> bool {
    hint.create_only
}

/// Finds the create-only keys that differ between two values. Adding or removing a whole object does not
/// count as a change to its keys.
pub(crate) fn find_create_only_changes<A: ComparableLeaf, B: ComparableLeaf>(
    hints: Hints<'_>,
    left: View<'_, A>,
    right: View<'_, B>,
    options: CompareOptions<'_>,
) -> Vec<CreateOnlyChange> {
    let mut finder =
        CreateOnlyFinder { options, found: Vec::new(), path: Path::root(), before: Path::root() };
    if hints.within.has(&is_fixed) {
        finder.value(hints, left, right);
    }
    finder.found
}

/// Walks two values side by side. `path` and `before` are the current position in each.
struct CreateOnlyFinder<'d> {
    options: CompareOptions<'d>,
    found: Vec<CreateOnlyChange>,
    path: Path,
    before: Path,
}

impl CreateOnlyFinder<'_> {
    /// Searches the members or elements of two values. An atomic value is not searched.
    fn value<A: ComparableLeaf, B: ComparableLeaf>(
        &mut self,
        hints: Hints<'_>,
        left: View<'_, A>,
        right: View<'_, B>,
    ) {
        if hints.hint.update_method == UpdateMethod::Atomic {
            return;
        }
        for (name, member) in left.members() {
            let key = hints.key(name);
            if !self.options.skips(key) {
                self.at(Segment::Key(name.into()), Segment::Key(name.into()), |finder| {
                    finder.member(key, Some(member), right.member(name));
                });
            }
        }
        // Removing a key is a change too, unless the provider supplies a default for it.
        let gone = right.members().filter(|(name, _)| left.member(name).is_none());
        for (name, member) in gone {
            let key = hints.key(name);
            if !self.options.skips(key) && !key.hint.has_provider_default {
                self.at(Segment::Key(name.into()), Segment::Key(name.into()), |finder| {
                    finder.member(key, None::<View<'_, A>>, Some(member));
                });
            }
        }
        if left.item_count().is_some() && right.item_count().is_some() {
            self.elements(hints, left, right);
        }
    }

    /// Records a change if the key is create-only and its values may differ. Searches inside any other key.
    fn member<A: ComparableLeaf, B: ComparableLeaf>(
        &mut self,
        key: Hints<'_>,
        left: Option<View<'_, A>>,
        right: Option<View<'_, B>>,
    ) {
        let answer = match (left, right) {
            (Some(left), Some(right)) if !key.hint.create_only => return self.value(key, left, right),
            (Some(left), Some(right)) => compare_hinted(key, left, right, self.options),
            (Some(View::Unknown), None) => Sameness::Unknown,
            _ => Sameness::Different,
        };
        if key.hint.create_only && answer != Sameness::Same {
            self.found.push(CreateOnlyChange {
                path: self.path.clone(),
                before: self.before.clone(),
                certain: answer == Sameness::Different,
            });
        }
    }

    /// Searches each pair of corresponding array elements.
    fn elements<A: ComparableLeaf, B: ComparableLeaf>(
        &mut self,
        hints: Hints<'_>,
        left: View<'_, A>,
        right: View<'_, B>,
    ) {
        for (at, other) in pairs(hints, left, right, self.options) {
            let Some(left) = left.items().nth(at) else { continue };
            let Some(right) = right.items().nth(other) else { continue };
            self.at(Segment::Index(at), Segment::Index(other), |finder| finder.value(hints, left, right));
        }
    }

    /// Runs `visit` with both current paths extended by one segment.
    fn at(&mut self, path: Segment, before: Segment, visit: impl FnOnce(&mut Self)) {
        self.path.push(path);
        self.before.push(before);
        visit(self);
        self.path.pop();
        self.before.pop();
    }
}

/// Pairs the elements of two arrays that represent the same item: by index, by entity key, or, in a set, by
/// all keys that are not create-only.
fn pairs<A: ComparableLeaf, B: ComparableLeaf>(
    hints: Hints<'_>,
    left: View<'_, A>,
    right: View<'_, B>,
    options: CompareOptions<'_>,
) -> Vec<(usize, usize)> {
    match &hints.hint.update_method {
        UpdateMethod::Array | UpdateMethod::Atomic => {
            if left.item_count() == right.item_count() {
                return (0..left.item_count().unwrap_or_default()).map(|at| (at, at)).collect();
            }
            Vec::new()
        }
        UpdateMethod::EntitySet(index) => {
            let places: FxHashMap<String, usize> = (right.items().enumerate())
                .filter_map(|(at, entity)| Some((entity_key(&index.0, entity)?, at)))
                .collect();
            (left.items().enumerate())
                .filter_map(|(at, entity)| Some((at, *places.get(&entity_key(&index.0, entity)?)?)))
                .collect()
        }
        UpdateMethod::Set => unordered_pairs(hints, left, right, options),
    }
}

/// Pairs the elements of two multisets that differ only in create-only keys.
fn unordered_pairs<A: ComparableLeaf, B: ComparableLeaf>(
    hints: Hints<'_>,
    left: View<'_, A>,
    right: View<'_, B>,
    options: CompareOptions<'_>,
) -> Vec<(usize, usize)> {
    let (left, right) = unequal(left, right);
    if left.len() != right.len() || left.len() > MAX_PAIRED {
        return Vec::new();
    }
    let options = CompareOptions { skip_create_only: true, ..options };
    let partners = pair_up(left.len(), |at, other| {
        compare_hinted(hints, left[at].1, right[other].1, options) == Sameness::Same
    });
    let pairs = partners.into_iter().enumerate();
    pairs.filter_map(|(at, other)| Some((left[at].0, right[other?].0))).collect()
}

/// Whether the nested keys that are never read back are equal in both values; `false` if any is unknown.
pub(crate) fn same_private_parts<A: ComparableLeaf, B: ComparableLeaf>(
    hints: Hints<'_>,
    left: View<'_, A>,
    right: View<'_, B>,
) -> bool {
    if !hints.within.has(&is_private) {
        return true;
    }
    let parts = private_parts(hints, left);
    parts.is_some() && parts == private_parts(hints, right)
}

/// The paths and values of the nested keys that are never read back; `None` if any is unknown.
fn private_parts<L: ComparableLeaf>(hints: Hints<'_>, value: View<'_, L>) -> Option<Vec<(Path, String)>> {
    let mut parts = Vec::new();
    collect_private(hints, value, &mut Path::root(), &mut parts)?;
    parts.sort();
    Some(parts)
}

/// Appends the path and canonical text of each private key below `path`; `None` if one is unknown.
fn collect_private<L: ComparableLeaf>(
    hints: Hints<'_>,
    value: View<'_, L>,
    path: &mut Path,
    into: &mut Vec<(Path, String)>,
) -> Option<()> {
    for (at, item) in value.items().enumerate() {
        path.push(Segment::Index(at));
        collect_private(hints, item, path, into)?;
        path.pop();
    }
    for (name, member) in value.members() {
        let key = hints.key(name);
        path.push(Segment::Key(name.into()));
        if is_private(key.hint) {
            into.push((path.clone(), canonical(&member.comparable()?)));
        } else {
            collect_private(key, member, path, into)?;
        }
        path.pop();
    }
    Some(())
}
