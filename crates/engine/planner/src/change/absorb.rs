//! Finds the smallest edits that make a declaration match the observed state, and so *absorb* its drift.
//!
//! This is the inverse of the change rule ([`diff`](super::diff)).

use super::compare::{Sameness, entity_key};
use super::compare_hinted::{IndexedItems, MAX_PAIRED, Operands, unequal};
use super::drift::drift;
use super::kept::keeps_changes;
use super::rule::{CompareRules, is_private};
use super::view::View;
use formwork_core_model::{
    Amend, Amendment, DriftedProperty, Json, Object, PatchOp, Path, Planned, PlannedLeaf, Schema, Segment,
    Stored, StoredLeaf, TypeCapabilities, UpdateMethod, mask,
};
use std::sync::Arc;

type DeclaredView<'a> = View<'a, PlannedLeaf>;
type ObservedView<'a> = View<'a, StoredLeaf>;

/// The declared properties that have drifted and differ from the observed state, each with the edits that
/// would make it match.
///
/// Differences that the change rule ignores cause no edit: the order of a set, the formatting of a JSON
/// string, and values that are never read back. Provider defaults stay undeclared. A property is left out if its
/// declaration has all that drifted, and differs only in other parts.
pub fn unabsorbed(
    schema: &Schema,
    capabilities: &TypeCapabilities,
    object: &Object,
    observed: &Stored,
    declared: &Planned,
) -> Vec<DriftedProperty> {
    // Leave out the members that others have added to shared collections, such as labels.
    let own = super::ignored::co_owned::own_parts(schema, object, Some(observed), Planned::default);
    let (object, observed) = match &own {
        Some((object, Some(observed))) => (object, observed),
        _ => (object, observed),
    };
    let property = |change: PatchOp| {
        let [Segment::Key(name)] = change.path.segments() else { return None };
        // The property was never sent, so the drift is a value that has appeared.
        if View::of(&object.sent).member(name).is_none() {
            return unabsorbed_appearance(schema, name, observed, declared);
        }
        // Skip the property if its declaration already has every part that drifted.
        let [before, live] =
            [&object.echo, observed].map(|state| state.at(&change.path).map(|value| value.comparable()));
        if live.is_some_and(|live| {
            let wanted = declared.at(&change.path).unwrap_or_default().masked();
            keeps_changes(&before.unwrap_or_default(), &live, &wanted)
        }) {
            return None;
        }
        let declared = View::of(declared).member(name)?;
        let rules = CompareRules::from_schema(schema, name);
        let mut found = Amendments::default();
        match View::of(observed).member(name) {
            Some(seen) if rules.compare(Operands::Seen, declared, seen) == Sameness::Same => {
                return None;
            }
            Some(seen) => found.diff_unequal(rules, &change.path, declared, seen),
            None => found.push(change.path.clone(), Amend::Remove),
        }
        let sent = View::of(&object.sent).member(name)?;
        // If the declaration has also changed since it was sent, absorbing would overwrite that change.
        let conflict = rules.compare(Operands::Sent, declared, sent) == Sameness::Different;
        Some(DriftedProperty { name: name.clone(), conflict, amendments: found.0 })
    };
    // Only the properties that were sent, or recorded as unset, are checked for drift.
    let drifted = drift(schema, capabilities, object, observed, Some(&object.sent));
    drifted.into_iter().filter_map(property).collect()
}

/// The edit that declares a value which has appeared in an omitted property; `None` if the declaration has it.
fn unabsorbed_appearance(
    schema: &Schema,
    name: &Arc<str>,
    observed: &Stored,
    declared: &Planned,
) -> Option<DriftedProperty> {
    let rules = CompareRules::from_schema(schema, name);
    let path = Path::root().key(Arc::clone(name));
    let seen = View::of(observed).member(name)?;
    let mut found = Amendments::default();
    let Some(wanted) = View::of(declared).member(name) else {
        found.push(path, Amend::Add(declarable(rules, seen)));
        return Some(DriftedProperty { name: Arc::clone(name), conflict: false, amendments: found.0 });
    };
    // The property has been declared since the last apply, so a different live value is a conflict.
    let live = seen.comparable()?;
    let nothing = if live.is_array() { Json::Array(Vec::new()) } else { Json::Null };
    if rules.compare(Operands::Seen, wanted, seen) == Sameness::Same
        || keeps_changes(&nothing, &live, &declared.at(&path)?.masked())
    {
        return None;
    }
    found.diff_unequal(rules, &path, wanted, seen);
    Some(DriftedProperty { name: Arc::clone(name), conflict: true, amendments: found.0 })
}

fn differs(rules: CompareRules<'_>, declared: DeclaredView<'_>, seen: ObservedView<'_>) -> bool {
    rules.compare(Operands::Seen, declared, seen) == Sameness::Different
}

/// The comparison rules for a member of a value, or for an element if `name` is `None`.
fn nested_rules<'s>(rules: CompareRules<'s>, name: Option<&str>) -> CompareRules<'s> {
    let hints = rules.hints.filter(|_| *rules.method != UpdateMethod::Atomic);
    let rules = CompareRules { hints, ..rules };
    name.map_or(rules.element(), |name| rules.key(name))
}

/// Whether the value is write-only or opaque, so that a read says nothing about it.
fn is_hidden(rules: CompareRules<'_>) -> bool {
    rules.hints.is_some_and(|hints| is_private(hints.hint))
}

/// Converts an observed value to its declared form, without write-only and opaque keys.
fn declarable(rules: CompareRules<'_>, seen: ObservedView<'_>) -> Json {
    if seen.member_count().is_some() {
        let members = seen.members().map(|(name, member)| (name, nested_rules(rules, Some(name)), member));
        let shown = members.filter(|(_, rules, _)| !is_hidden(*rules));
        return shown.map(|(name, rules, member)| (name, declarable(rules, member))).collect();
    }
    match seen {
        _ if seen.item_count().is_some() => {
            seen.items().map(|item| declarable(nested_rules(rules, None), item)).collect()
        }
        View::Json(value) => value.clone(),
        _ => mask(),
    }
}

/// Collects the edits while a declared and an observed value are walked side by side.
#[derive(Default)]
struct Amendments(Vec<Amendment>);

impl Amendments {
    fn push(&mut self, path: Path, op: Amend) {
        self.0.push(Amendment { path, op });
    }

    /// Adds the edits for one value, if it differs.
    fn value(
        &mut self,
        rules: CompareRules<'_>,
        path: &Path,
        declared: DeclaredView<'_>,
        seen: ObservedView<'_>,
    ) {
        if differs(rules, declared, seen) {
            self.diff_unequal(rules, path, declared, seen);
        }
    }

    /// Adds the edits for a value that is known to differ.
    fn diff_unequal(
        &mut self,
        rules: CompareRules<'_>,
        path: &Path,
        declared: DeclaredView<'_>,
        seen: ObservedView<'_>,
    ) {
        if declared.member_count().is_some() && seen.member_count().is_some() {
            self.object(rules, path, declared, seen);
        } else if declared.item_count().is_none() || seen.item_count().is_none() {
            // A value that replaced a secret is treated as secret too.
            let value = if declared.has_secret() { mask() } else { declarable(rules, seen) };
            self.push(path.clone(), Amend::Replace(value));
        } else if matches!(rules.method, UpdateMethod::Array | UpdateMethod::Atomic) {
            self.sequence(nested_rules(rules, None), path, declared, seen);
        } else {
            self.set(rules, path, declared, seen);
        }
    }

    /// Diffs an object, member by member.
    fn object(
        &mut self,
        rules: CompareRules<'_>,
        path: &Path,
        declared: DeclaredView<'_>,
        seen: ObservedView<'_>,
    ) {
        for (name, member) in declared.members() {
            let rules = nested_rules(rules, Some(name));
            match seen.member(name) {
                _ if is_hidden(rules) => {}
                Some(other) => self.value(rules, &path.key(name), member, other),
                None if member.is_hidden() => {}
                None => self.push(path.key(name), Amend::Remove),
            }
        }
        // Add the members that only the observation has, except provider defaults.
        for (name, member) in seen.members().filter(|(name, _)| declared.member(name).is_none()) {
            let rules = nested_rules(rules, Some(name));
            if !is_hidden(rules) && !rules.hints.is_some_and(|hints| hints.hint.has_provider_default) {
                self.push(path.key(name), Amend::Add(declarable(rules, member)));
            }
        }
    }

    /// Diffs an ordered array: common elements stay, and the runs between them are exchanged.
    fn sequence(
        &mut self,
        rules: CompareRules<'_>,
        path: &Path,
        declared: DeclaredView<'_>,
        seen: ObservedView<'_>,
    ) {
        let old: IndexedItems<'_, _> = declared.items().enumerate().collect();
        let new: IndexedItems<'_, _> = seen.items().enumerate().collect();
        let end = old.len();
        let mut old = &old[..];
        let mut new = &new[..];
        while let Some((lost, gained)) = next_common(rules, old, new) {
            self.exchange(rules, path, &old[..lost], &new[..gained], old[lost].0);
            old = &old[lost + 1..];
            new = &new[gained + 1..];
        }
        self.exchange(rules, path, old, new, end);
    }

    /// Diffs an unordered array. New elements are appended.
    fn set(
        &mut self,
        rules: CompareRules<'_>,
        path: &Path,
        declared: DeclaredView<'_>,
        seen: ObservedView<'_>,
    ) {
        let element = nested_rules(rules, None);
        let is_partner = |old: DeclaredView<'_>, new: ObservedView<'_>| match rules.method {
            UpdateMethod::EntitySet(index) if entity_key(&index.0, old).is_some() => {
                entity_key(&index.0, old) == entity_key(&index.0, new)
            }
            _ => !differs(element, old, new),
        };
        // Exact matches need no edit. Pair up the rest, and diff each pair.
        let (old, mut gained) = unequal(declared, seen);
        let mut lost = Vec::new();
        for (index, item) in old {
            match gained.iter().take(MAX_PAIRED).position(|(_, new)| is_partner(item, *new)) {
                Some(partner) => self.value(element, &path.index(index), item, gained.remove(partner).1),
                None => lost.push((index, item)),
            }
        }
        let end = declared.item_count().unwrap_or_default();
        if *rules.method == UpdateMethod::Set && lost.len() == 1 {
            self.exchange(element, path, &lost, &gained, end);
        } else {
            // A new element is not an edit of a lost one if it has another entity key, or if several were
            // lost.
            self.exchange(element, path, &lost, &[], end);
            self.exchange(element, path, &[], &gained, end);
        }
    }

    /// Replaces `lost` with `gained`: pairwise if their counts are equal, and otherwise by removing the
    /// former and inserting the latter before index `next`.
    fn exchange(
        &mut self,
        rules: CompareRules<'_>,
        path: &Path,
        lost: &[(usize, DeclaredView<'_>)],
        gained: &[(usize, ObservedView<'_>)],
        next: usize,
    ) {
        if lost.len() == gained.len() {
            for ((index, old), (_, new)) in lost.iter().zip(gained) {
                self.value(rules, &path.index(*index), *old, *new);
            }
            return;
        }
        for (index, _) in lost {
            self.push(path.index(*index), Amend::Remove);
        }
        for (_, new) in gained {
            self.push(path.index(next), Amend::Add(declarable(rules, *new)));
        }
    }
}

/// The nearest positions at which two sequences have the same element.
fn next_common(
    rules: CompareRules<'_>,
    old: &[(usize, DeclaredView<'_>)],
    new: &[(usize, ObservedView<'_>)],
) -> Option<(usize, usize)> {
    let distances = 0..MAX_PAIRED.min(old.len() + new.len());
    let mut pairs = distances.flat_map(|distance| (0..=distance).map(move |lost| (lost, distance - lost)));
    pairs.find(|(lost, gained)| {
        old.get(*lost).zip(new.get(*gained)).is_some_and(|(old, new)| !differs(rules, old.1, new.1))
    })
}
