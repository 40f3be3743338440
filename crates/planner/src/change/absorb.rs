//! The change rule backwards: the least that a declaration must change in to be *already there*.

use super::compare::{Sameness, Secrets, compare_property, entity_key};
use super::compare_hinted::{Guide, Lens, Look, MOST_PAIRED, Placed, compare_guided, unequal};
use super::drift::drift;
use super::rule::{Way, hint, is_private};
use super::view::View;
use formwork_model::{
    Amend, Amendment, DriftedProperty, Json, Object, PatchOp, Path, Planned, PlannedLeaf, Schema, Segment,
    Stored, StoredLeaf, TypeCapabilities, UpdateMethod, mask,
};

type Declared<'a> = View<'a, PlannedLeaf>;
type Seen<'a> = View<'a, StoredLeaf>;

/// The declared properties that drifted and do not say what is observed, each with what would make it say so.
///
/// What the change rule does not count stays as it is declared: the order of a set, the spelling of a JSON text, what is
/// never read back. What the provider chooses by itself stays undeclared.
pub fn unabsorbed(
    schema: &Schema,
    capabilities: &TypeCapabilities,
    object: &Object,
    observed: &Stored,
    declared: &Planned,
) -> Vec<DriftedProperty> {
    let property = |change: PatchOp| {
        let [Segment::Key(name)] = change.path.segments() else { return None };
        let declared = View::of(declared).member(name)?;
        let guide = schema.property(name).and_then(Guide::of);
        let way = Way { method: &hint(schema, name).update_method, guide };
        let mut found = Amendments::default();
        match View::of(observed).member(name) {
            Some(seen) if compared(way, Look::Seen, declared, seen) == Sameness::Same => return None,
            Some(seen) => found.different(way, &change.path, declared, seen),
            None => found.push(change.path.clone(), Amend::Remove),
        }
        let sent = View::of(&object.sent).member(name)?;
        let conflict = compared(way, Look::Sent, declared, sent) == Sameness::Different;
        Some(DriftedProperty { name: name.clone(), conflict, amendments: found.0 })
    };
    let drifted = drift(schema, capabilities, object, observed, Some(&object.sent));
    drifted.into_iter().filter_map(property).collect()
}

fn compared(way: Way<'_>, look: Look<'_>, declared: Declared<'_>, other: Seen<'_>) -> Sameness {
    match way.guide {
        Some(guide) => compare_guided(guide, declared, other, Lens::new(look)),
        None => compare_property(way.method, declared, other, Secrets::Strict),
    }
}

fn differs(way: Way<'_>, declared: Declared<'_>, seen: Seen<'_>) -> bool {
    compared(way, Look::Seen, declared, seen) == Sameness::Different
}

/// How a member, or with `None` an element, of a value compares.
fn within<'s>(way: Way<'s>, name: Option<&str>) -> Way<'s> {
    let guide = way.guide.filter(|_| *way.method != UpdateMethod::Atomic);
    let guide = guide.map(|guide| name.map_or(guide, |name| guide.key(name)));
    Way { method: guide.map_or(&UpdateMethod::Array, |guide| &guide.hint.update_method), guide }
}

fn is_hidden(way: Way<'_>) -> bool {
    way.guide.is_some_and(|guide| is_private(guide.hint))
}

/// What is seen, as it would be declared.
fn declarable(way: Way<'_>, seen: Seen<'_>) -> Json {
    if seen.member_count().is_some() {
        let members = seen.members().map(|(name, member)| (name, within(way, Some(name)), member));
        let shown = members.filter(|(_, way, _)| !is_hidden(*way));
        return shown.map(|(name, way, member)| (name, declarable(way, member))).collect();
    }
    match seen {
        _ if seen.item_count().is_some() => {
            seen.items().map(|item| declarable(within(way, None), item)).collect()
        }
        View::Json(value) => value.clone(),
        _ => mask(),
    }
}

#[derive(Default)]
struct Amendments(Vec<Amendment>);

impl Amendments {
    fn push(&mut self, path: Path, op: Amend) {
        self.0.push(Amendment { path, op });
    }

    fn value(&mut self, way: Way<'_>, path: &Path, declared: Declared<'_>, seen: Seen<'_>) {
        if differs(way, declared, seen) {
            self.different(way, path, declared, seen);
        }
    }

    fn different(&mut self, way: Way<'_>, path: &Path, declared: Declared<'_>, seen: Seen<'_>) {
        if declared.member_count().is_some() && seen.member_count().is_some() {
            self.object(way, path, declared, seen);
        } else if declared.item_count().is_none() || seen.item_count().is_none() {
            // What took the place of a secret is one.
            let value = if declared.has_secret() { mask() } else { declarable(way, seen) };
            self.push(path.clone(), Amend::Replace(value));
        } else if matches!(way.method, UpdateMethod::Array | UpdateMethod::Atomic) {
            self.sequence(within(way, None), path, declared, seen);
        } else {
            self.set(way, path, declared, seen);
        }
    }

    fn object(&mut self, way: Way<'_>, path: &Path, declared: Declared<'_>, seen: Seen<'_>) {
        for (name, member) in declared.members() {
            let way = within(way, Some(name));
            match seen.member(name) {
                _ if is_hidden(way) => {}
                Some(other) => self.value(way, &path.key(name), member, other),
                None if member.is_hidden() => {}
                None => self.push(path.key(name), Amend::Remove),
            }
        }
        for (name, member) in seen.members().filter(|(name, _)| declared.member(name).is_none()) {
            let way = within(way, Some(name));
            if !is_hidden(way) && !way.guide.is_some_and(|guide| guide.hint.has_provider_default) {
                self.push(path.key(name), Amend::Add(declarable(way, member)));
            }
        }
    }

    /// Elements in order: those that are still there stay, and what is between them is exchanged.
    fn sequence(&mut self, way: Way<'_>, path: &Path, declared: Declared<'_>, seen: Seen<'_>) {
        let old: Placed<'_, _> = declared.items().enumerate().collect();
        let new: Placed<'_, _> = seen.items().enumerate().collect();
        let (mut old, mut new, end) = (&old[..], &new[..], old.len());
        while let Some((lost, gained)) = next_common(way, old, new) {
            self.exchange(way, path, &old[..lost], &new[..gained], old[lost].0);
            (old, new) = (&old[lost + 1..], &new[gained + 1..]);
        }
        self.exchange(way, path, old, new, end);
    }

    /// Elements in any order: new ones come last.
    fn set(&mut self, way: Way<'_>, path: &Path, declared: Declared<'_>, seen: Seen<'_>) {
        let element = within(way, None);
        let is_partner = |old: Declared<'_>, new: Seen<'_>| match way.method {
            UpdateMethod::EntitySet(index) if entity_key(&index.0, old).is_some() => {
                entity_key(&index.0, old) == entity_key(&index.0, new)
            }
            _ => !differs(element, old, new),
        };
        let (old, mut gained) = unequal(declared, seen);
        let mut lost = Vec::new();
        for (index, item) in old {
            match gained.iter().take(MOST_PAIRED).position(|(_, new)| is_partner(item, *new)) {
                Some(partner) => self.value(element, &path.index(index), item, gained.remove(partner).1),
                None => lost.push((index, item)),
            }
        }
        let end = declared.item_count().unwrap_or_default();
        if *way.method == UpdateMethod::Set && lost.len() == 1 {
            self.exchange(element, path, &lost, &gained, end);
        } else {
            // Another entity, or one of several, is not what an element became.
            self.exchange(element, path, &lost, &[], end);
            self.exchange(element, path, &[], &gained, end);
        }
    }

    /// Some elements for others: one by one if they are as many, otherwise the new ones go before `next`.
    fn exchange(
        &mut self,
        way: Way<'_>,
        path: &Path,
        lost: &[(usize, Declared<'_>)],
        gained: &[(usize, Seen<'_>)],
        next: usize,
    ) {
        if lost.len() == gained.len() {
            for ((index, old), (_, new)) in lost.iter().zip(gained) {
                self.value(way, &path.index(*index), *old, *new);
            }
            return;
        }
        for (index, _) in lost {
            self.push(path.index(*index), Amend::Remove);
        }
        for (_, new) in gained {
            self.push(path.index(next), Amend::Add(declarable(way, *new)));
        }
    }
}

/// The nearest positions at which two sequences have the same element.
fn next_common(
    way: Way<'_>,
    old: &[(usize, Declared<'_>)],
    new: &[(usize, Seen<'_>)],
) -> Option<(usize, usize)> {
    let distances = 0..MOST_PAIRED.min(old.len() + new.len());
    let mut pairs = distances.flat_map(|distance| (0..=distance).map(move |lost| (lost, distance - lost)));
    pairs.find(|(lost, gained)| {
        old.get(*lost).zip(new.get(*gained)).is_some_and(|(old, new)| !differs(way, old.1, new.1))
    })
}
