//! In which order things must have come and gone, by the provider's own log.

use crate::declared::{Declaration, Key};
use formwork_plugin_fake_cloud::{Event, Line};
use std::collections::{BTreeMap, BTreeSet};

/// Which must go before which.
type Before = BTreeMap<Key, BTreeSet<Key>>;

/// When each was made or deleted, by its place in the log.
fn moments(lines: &[Line], declaration: &Declaration, deleted: bool) -> BTreeMap<Key, usize> {
    let keys: BTreeMap<(String, String), Key> = declaration
        .resources
        .iter()
        .map(|resource| ((resource.key.sort.type_name().to_owned(), resource.label()), resource.key))
        .collect();
    let mut moments = BTreeMap::new();
    for (at, line) in lines.iter().enumerate() {
        let type_name = match &line.event {
            Event::Created { type_name, .. } if !deleted => type_name,
            Event::Deleted { type_name, .. } if deleted => type_name,
            _ => continue,
        };
        let label = line.event.effect_for().and_then(|caller| caller.label.clone()).unwrap_or_default();
        if let Some(key) = keys.get(&(type_name.clone(), label)) {
            moments.insert(*key, at);
        }
    }
    moments
}

/// Whether one must go before another, by way of others.
fn reaches(before: &Before, from: Key, to: Key, without: (Key, Key)) -> bool {
    let mut waiting = vec![from];
    let mut seen = BTreeSet::new();
    while let Some(key) = waiting.pop() {
        for next in before.get(&key).into_iter().flatten() {
            if (key, *next) == without || !seen.insert(*next) {
                continue;
            }
            if *next == to {
                return true;
            }
            waiting.push(*next);
        }
    }
    false
}

/// The parts of what each needs at run time: what is in it.
fn parts(declaration: &Declaration) -> impl Iterator<Item = (Key, Key)> {
    let needs = declaration
        .resources
        .iter()
        .filter_map(|resource| Some((resource.key, resource.service.as_ref()?.runs_on?)));
    needs.flat_map(|(needy, whole)| {
        let within = declaration.resources.iter().filter(move |resource| resource.parent == Some(whole));
        within.map(move |part| (needy, part.key)).filter(|(needy, part)| part < needy)
    })
}

/// What was not made after all that it needs.
pub(crate) fn made_too_early(lines: &[Line], declaration: &Declaration) -> Option<String> {
    let made = moments(lines, declaration, false);
    let needs = declaration
        .resources
        .iter()
        .flat_map(|resource| resource.needs().into_iter().map(|need| (resource.key, need)));
    let mut all = needs.chain(parts(declaration)).chain(declaration.reached());
    let (needy, need) = all.find(|(needy, need)| made.get(needy) < made.get(need))?;
    Some(format!("{needy:?} was made before {need:?}"))
}

/// What was not deleted before all that it needs, or after all that is reached through it.
pub(crate) fn deleted_too_late(lines: &[Line], declaration: &Declaration) -> Option<String> {
    let gone = moments(lines, declaration, true);
    let mut before = Before::new();
    let needs = declaration
        .resources
        .iter()
        .flat_map(|resource| resource.needs().into_iter().map(|need| (resource.key, need)));
    for (first, then) in needs.chain(parts(declaration)) {
        before.entry(first).or_default().insert(then);
    }
    let is_wrong = |(first, then): &(Key, Key)| gone.get(first) > gone.get(then);
    let strict = before.iter().flat_map(|(first, all)| all.iter().map(|then| (*first, *then)));
    if let Some((first, then)) = strict.clone().find(is_wrong) {
        return Some(format!("{first:?} was deleted after {then:?}"));
    }
    let reached: Vec<(Key, Key)> = declaration.reached().map(|(through, entry)| (entry, through)).collect();
    let mut all = before.clone();
    for (first, then) in &reached {
        all.entry(*first).or_default().insert(*then);
    }
    // Where both can't be, what is needed comes first.
    let mut possible = reached.iter().filter(|(first, then)| !reaches(&all, *then, *first, (*first, *then)));
    let (entry, through) = possible.find(|pair| is_wrong(pair))?;
    Some(format!("{entry:?}, through which {through:?} is reached, was deleted after it"))
}
