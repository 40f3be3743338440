//! Finds the values that patterns select in one version of an object, and their counterparts in another.
//!
//! The patterns are those of `ignoreChanges`. Each is a list of selectors, one for each step of a path, and `rests`
//! are the selectors that remain at the current depth.

use crate::change::compare_hinted::MAX_PAIRED;
use crate::change::rule::is_private;
use crate::change::view::{ComparableLeaf, View};
use formwork_core_model::{
    FieldHint, Json, NestedHints, Path, PathPattern, Schema, Segment, Selector, UpdateMethod, as_text, same,
};
use rustc_hash::{FxHashMap, FxHashSet};

/// The selectors that each pattern has left.
type RemainingSelectors<'p> = Vec<&'p [Selector]>;

/// A selected value.
pub(super) struct Pair<'s> {
    /// Where it is in the one version, or where it would be.
    pub(super) own: Path,
    /// Where it is in the other version, if that has it.
    pub(super) other: Option<Path>,
    pub(super) place: PathHints<'s>,
}

/// The hints at one place of a type. An array's elements share its place.
#[derive(Clone, Copy, Default)]
pub(super) struct PathHints<'s> {
    /// Set at the root only.
    schema: Option<&'s Schema>,
    pub(super) hint: Option<&'s FieldHint>,
    pub(super) within: Option<&'s NestedHints>,
    /// Whether it is at or below a key that is never read back.
    pub(super) is_private: bool,
}

impl<'s> PathHints<'s> {
    pub(super) fn root(schema: &'s Schema) -> Self {
        Self { schema: Some(schema), ..Self::default() }
    }

    /// The hints of a member.
    pub(super) fn key(self, name: &str) -> Self {
        let (hint, within) = match (self.schema.and_then(|schema| schema.property(name)), self.within) {
            (Some(property), _) => (Some(&property.hint), property.within.as_deref()),
            (None, Some(hints)) => (Some(&hints.key(name).hint), Some(&hints.key(name).within)),
            (None, None) => (None, None),
        };
        Self { schema: None, hint, within, is_private: self.is_private || hint.is_some_and(is_private) }
    }

    /// The value that tells an element from the others of its list: its index field, or else its `name`.
    fn identity<L: ComparableLeaf>(self, element: View<'_, L>) -> Option<String> {
        let found = match self.hint.map(|hint| &hint.update_method) {
            Some(UpdateMethod::EntitySet(index)) => {
                index.0.segments().iter().try_fold(element, |value, segment| match segment {
                    Segment::Key(name) => value.member(name),
                    Segment::Index(index) => value.items().nth(*index),
                })
            }
            _ => element.member("name"),
        };
        scalar(found?).map(as_text)
    }

    /// For each element of one list, the position of the same element in the other. A provider may reorder a list, and
    /// a declaration may gain or lose elements. The members for which `is_ignored` is true are no evidence.
    pub(super) fn partners<A: ComparableLeaf, B: ComparableLeaf>(
        self,
        own: &[View<'_, A>],
        other: &[View<'_, B>],
        is_ignored: &dyn Fn(&str) -> bool,
    ) -> Vec<Option<usize>> {
        let index_field = match self.hint.map(|hint| &hint.update_method) {
            Some(UpdateMethod::EntitySet(index)) => index.0.to_string(),
            _ => "name".to_owned(),
        };
        if !is_ignored(&index_field)
            && let (Some(own_positions), Some(positions)) = (self.by_identity(own), self.by_identity(other))
        {
            let mut partners = vec![None; own.len()];
            for (identity, at) in own_positions {
                partners[at] = positions.get(&identity).copied();
            }
            return partners;
        }
        // Two elements are alike if they agree in every scalar member that is not ignored.
        let resembles = |at: usize, partner: usize| {
            own[at].members().filter(|(name, _)| !is_ignored(name)).all(|(name, member)| {
                let there = other[partner].member(name).and_then(scalar);
                scalar(member).is_none_or(|value| there.is_some_and(|there| same(value, there)))
            })
        };
        let mut partners = vec![None; own.len()];
        let mut taken = vec![false; other.len()];
        // First like elements at the same position, then like ones elsewhere, then whatever is at the same position.
        for (anywhere, must_resemble) in [(false, true), (true, true), (false, false)] {
            for (at, partner) in partners.iter_mut().enumerate().filter(|(_, partner)| partner.is_none()) {
                let mut candidates = if anywhere { 0..MAX_PAIRED } else { at..at + 1 };
                *partner = candidates.find(|candidate| {
                    taken.get(*candidate) == Some(&false) && (!must_resemble || resembles(at, *candidate))
                });
                if let Some(found) = *partner {
                    taken[found] = true;
                }
            }
        }
        partners
    }

    /// The positions of elements by their identities; `None` unless each has its own.
    fn by_identity<L: ComparableLeaf>(self, items: &[View<'_, L>]) -> Option<FxHashMap<String, usize>> {
        let positions = items.iter().enumerate().map(|(at, item)| Some((self.identity(*item)?, at)));
        positions.collect::<Option<FxHashMap<_, _>>>().filter(|distinct| distinct.len() == items.len())
    }
}

/// The value, if it is plain JSON and neither an object nor an array.
fn scalar<L: ComparableLeaf>(value: View<'_, L>) -> Option<&Json> {
    match value {
        View::Json(value) if !value.is_object() && !value.is_array() => Some(value),
        _ => None,
    }
}

/// The values that `patterns` select in either version. With `is_loose`, a name may be spelled in camel case, and a
/// single object may have an index, as in the paths of Terraform providers.
pub(super) fn pairs<'s, A: ComparableLeaf, B: ComparableLeaf>(
    patterns: &[PathPattern],
    is_loose: bool,
    schema: Option<&'s Schema>,
    own: View<'_, A>,
    other: View<'_, B>,
) -> Vec<Pair<'s>> {
    // An empty pattern selects every property.
    const EACH: &[Selector] = &[Selector::Each];
    let rests: RemainingSelectors<'_> = patterns
        .iter()
        .map(|pattern| if pattern.selectors().is_empty() { EACH } else { pattern.selectors() })
        .collect();
    let mut walk = Walk { is_loose, own: Path::root(), other: Path::root(), found: Vec::new() };
    walk.objects(&rests, PathHints { schema, ..PathHints::default() }, Some(own), Some(other));
    walk.found
}

/// Walks two versions of an object side by side. `own` and `other` are the current position in each.
struct Walk<'s> {
    is_loose: bool,
    own: Path,
    other: Path,
    found: Vec<Pair<'s>>,
}

impl<'s> Walk<'s> {
    /// Runs `work` with both current paths extended by one segment.
    fn enter(&mut self, own: Segment, other: Segment, work: impl FnOnce(&mut Self)) {
        self.own.push(own);
        self.other.push(other);
        work(self);
        self.own.pop();
        self.other.pop();
    }

    /// Records the current position as a selected value.
    fn select(&mut self, place: PathHints<'s>, is_in_other: bool) {
        self.found.push(Pair {
            own: self.own.clone(),
            other: is_in_other.then(|| self.other.clone()),
            place,
        });
    }

    /// Walks a value that both versions have.
    fn both<A: ComparableLeaf, B: ComparableLeaf>(
        &mut self,
        rests: &[&[Selector]],
        place: PathHints<'s>,
        own: View<'_, A>,
        other: View<'_, B>,
    ) {
        let rests = &self.without_index(rests, own, other);
        if ends(rests) {
            self.select(place, true);
        } else if own.member_count().is_some() && other.member_count().is_some() {
            self.objects(rests, place, Some(own), Some(other));
        } else if own.item_count().is_some() && other.item_count().is_some() {
            self.lists(rests, place, &own.items().collect::<Vec<_>>(), &other.items().collect::<Vec<_>>());
        }
    }

    /// Walks each member of either version of an object that a pattern leads into.
    fn objects<A: ComparableLeaf, B: ComparableLeaf>(
        &mut self,
        rests: &[&[Selector]],
        place: PathHints<'s>,
        own: Option<View<'_, A>>,
        other: Option<View<'_, B>>,
    ) {
        let mut names: Vec<&str> = own.into_iter().flat_map(View::members).map(|(name, _)| name).collect();
        let others = other.into_iter().flat_map(View::members).map(|(name, _)| name);
        names.extend(others.filter(|name| own.and_then(|object| object.member(name)).is_none()));
        for name in names {
            let within = self.within(rests, name);
            // An output is not a property, so `*` does not select it.
            if within.is_empty() || place.schema.is_some_and(|schema| schema.property(name).is_none()) {
                continue;
            }
            let is_property = rests.iter().any(|rest| matches!(rest.first(), Some(Selector::Name(_))));
            let own_member = own.and_then(|object| object.member(name));
            let other_member = other.and_then(|object| object.member(name));
            let key = Segment::Key(name.into());
            self.enter(key.clone(), key, |walk| {
                walk.member(&within, place.key(name), own_member, other_member, is_property);
            });
        }
    }

    /// Walks a member of an object, which either version may lack.
    fn member<A: ComparableLeaf, B: ComparableLeaf>(
        &mut self,
        rests: &[&[Selector]],
        place: PathHints<'s>,
        own: Option<View<'_, A>>,
        other: Option<View<'_, B>>,
        is_property: bool,
    ) {
        if ends(rests) {
            return self.select(place, other.is_some());
        }
        let own = own.filter(|view| !matches!(view, View::Json(Json::Null)));
        let other = other.filter(|view| !matches!(view, View::Json(Json::Null)));
        let is_covered = match (own, other) {
            (Some(own), Some(other)) => return self.both(rests, place, own, other),
            // An entry that comes or goes is a change, whatever is ignored in it.
            _ if !is_property => return,
            (Some(own), None) => self.covers(rests, own),
            (None, Some(other)) => self.covers(rests, other),
            (None, None) => return,
        };
        if is_covered {
            return self.select(place, other.is_some());
        }
        // An object that comes or goes does so whole. Only the entries of a mapping are independent of each other.
        let entries: RemainingSelectors<'_> =
            rests.iter().copied().filter(|rest| matches!(rest, [Selector::Key(_)])).collect();
        self.objects(&entries, place, own, other);
    }

    /// Whether an object has nothing but selected values.
    fn covers<L: ComparableLeaf>(&self, rests: &[&[Selector]], value: View<'_, L>) -> bool {
        let rests = &self.without_index(rests, value, value);
        ends(rests)
            || value.member_count().is_some_and(|count| count > 0)
                && value.members().all(|(name, member)| {
                    let within = self.within(rests, name);
                    !within.is_empty() && self.covers(&within, member)
                })
    }

    /// Removes a leading `[0]` or `[*]` from the patterns where it stands for a single object.
    ///
    /// Terraform's paths index a block of one element, but properties have that block as a plain object. `[*]`
    /// is kept if the object may be a mapping of objects.
    fn without_index<'p, A: ComparableLeaf, B: ComparableLeaf>(
        &self,
        rests: &[&'p [Selector]],
        own: View<'_, A>,
        other: View<'_, B>,
    ) -> RemainingSelectors<'p> {
        fn is_block<L: ComparableLeaf>(object: View<'_, L>, next: &Selector) -> bool {
            object
                .members()
                .any(|(name, member)| scalar(member).is_some() || next.names_provider_key(name, false))
        }
        let stripped = |rest: &&'p [Selector]| {
            let rest: &'p [Selector] = rest;
            match rest {
                _ if !self.is_loose || own.member_count().is_none() => rest,
                [Selector::Each, next, ..] if is_block(own, next) || is_block(other, next) => &rest[1..],
                [Selector::Index(0), after @ ..] => after,
                // In a mapping, `0` is a key.
                [first, after @ ..]
                    if first.position() == Some(0)
                        && own.member("0").is_none()
                        && other.member("0").is_none() =>
                {
                    after
                }
                _ => rest,
            }
        };
        rests.iter().map(stripped).collect()
    }

    /// The patterns that lead into an object's member.
    fn within<'p>(&self, rests: &[&'p [Selector]], name: &str) -> RemainingSelectors<'p> {
        let step = |rest: &&'p [Selector]| {
            let rest: &'p [Selector] = rest;
            let (first, after) = rest.split_first()?;
            let fits = match first {
                Selector::Name(_) if self.is_loose => first.names_provider_key(name, self.own.is_root()),
                Selector::Name(own) | Selector::Key(own) => **own == *name,
                Selector::Index(_) => false,
                Selector::Each => true,
            };
            fits.then_some(after)
        };
        rests.iter().filter_map(step).collect()
    }

    /// Walks two lists, pairing their elements by identity or likeness.
    fn lists<A: ComparableLeaf, B: ComparableLeaf>(
        &mut self,
        rests: &[&[Selector]],
        place: PathHints<'s>,
        own: &[View<'_, A>],
        other: &[View<'_, B>],
    ) {
        let by_position: Vec<RemainingSelectors<'_>> = (own.iter().enumerate())
            .map(|(at, item)| element(rests, Some(at), place.identity(*item).as_deref()))
            .collect();
        // A pattern that names an element relies on its name, so only the others can ignore that.
        // Only a pattern that does not pick its element by name can ignore the member that holds the name.
        let unnamed: RemainingSelectors<'_> = (rests.iter().copied())
            .filter_map(|rest| match rest {
                [Selector::Each | Selector::Index(_), after @ ..] => Some(after),
                [Selector::Name(_), ..] => Some(rest),
                _ => None,
            })
            .collect();
        let is_ignored = |name: &str| ends(&self.within(&unnamed, name));
        let partners = place.partners(own, other, &is_ignored);
        for (at, (within, partner)) in by_position.iter().zip(&partners).enumerate() {
            let is_named = || ends(&element(rests, None, place.identity(own[at]).as_deref()));
            match partner {
                _ if within.is_empty() => {}
                Some(partner) => self.enter(Segment::Index(at), Segment::Index(*partner), |walk| {
                    walk.both(within, place, own[at], other[*partner]);
                }),
                None if is_named() => {
                    self.enter(Segment::Index(at), Segment::Index(at), |walk| walk.select(place, false));
                }
                None => {}
            }
        }
        // An element that only `other` has is selected if a pattern names it. It would be appended to `own`.
        let taken: FxHashSet<usize> = partners.into_iter().flatten().collect();
        let missing = (0..other.len()).filter(|at| !taken.contains(at));
        let named = missing.filter(|at| ends(&element(rests, None, place.identity(other[*at]).as_deref())));
        for (end, at) in (own.len()..).zip(named) {
            self.enter(Segment::Index(end), Segment::Index(at), |walk| walk.select(place, true));
        }
    }
}

/// The patterns that lead into the element of a list that has this position and identity.
fn element<'p>(
    rests: &[&'p [Selector]],
    position: Option<usize>,
    identity: Option<&str>,
) -> RemainingSelectors<'p> {
    let step = |rest: &&'p [Selector]| {
        let rest: &'p [Selector] = rest;
        match rest.split_first()? {
            (Selector::Each, after) => Some(after),
            (Selector::Index(index), after) => (position == Some(*index)).then_some(after),
            (Selector::Key(key), after) => (identity == Some(&**key)).then_some(after),
            (Selector::Name(name), after) => match name.parse::<usize>() {
                Ok(index) => (position == Some(index)).then_some(after),
                Err(_) => Some(rest),
            },
        }
    };
    rests.iter().filter_map(step).collect()
}

/// Whether a pattern ends here, and so selects the whole value.
fn ends(rests: &[&[Selector]]) -> bool {
    rests.iter().any(|rest| rest.is_empty())
}
