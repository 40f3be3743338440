//! Picks the strings that may be, or may contain, a secret.

use formwork_core_model::{Row, Stored};
use formwork_planner::IgnoredChanges;
use formwork_secret::{MIN_SECRET_BYTES, for_each_text};
use std::collections::BTreeSet;

/// The strings that a value has in the clear.
pub(super) fn texts_of(value: &Stored) -> BTreeSet<String> {
    let mut texts = BTreeSet::new();
    for_each_text(&value.masked(), &mut |text| _ = texts.insert(text.to_owned()));
    texts
}

/// The strings of one of a row's values, apart from the ignored ones, which an apply copies from the live object.
pub(super) fn managed_texts(row: &Row, value: &Stored) -> BTreeSet<String> {
    match IgnoredChanges::from_metadata(row.declared_metadata()) {
        Some(ignored) => texts_of(&ignored.removed_from(value)),
        None => texts_of(value),
    }
}

/// Whether a row has an ignored string with room for a secret.
pub(crate) fn has_ignored_text(row: &Row) -> bool {
    let (Some(object), Some(_)) = (&row.current, IgnoredChanges::from_metadata(row.declared_metadata()))
    else {
        return false;
    };
    let managed = managed_texts(row, &object.echo);
    texts_of(&object.echo).difference(&managed).any(|text| text.len() >= MIN_SECRET_BYTES)
}

/// The strings with room for a secret that a read has, and its row does not. They need not be drift: the property may
/// be ignored or undeclared.
pub(crate) fn new_texts(row: &Row, live: &Stored) -> BTreeSet<String> {
    let Some(object) = row.current.as_ref().filter(|object| object.echo != *live) else {
        return BTreeSet::new();
    };
    let [answered, sent] = [&object.echo, &object.sent].map(texts_of);
    let mut texts = texts_of(live);
    texts.retain(|text| text.len() >= MIN_SECRET_BYTES && !answered.contains(text) && !sent.contains(text));
    texts
}

/// Whether an edit has no room for a secret, as from `workers=2` to `workers=8`.
pub(super) fn is_small_edit(old: &str, new: &str) -> bool {
    let is_same = |(one, other): &(u8, u8)| one == other;
    let start = old.bytes().zip(new.bytes()).take_while(is_same).count();
    let end = old.bytes().rev().zip(new.bytes().rev()).take_while(is_same).count();
    new.len() < (start + end).min(old.len()) + MIN_SECRET_BYTES
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_edit_is_small_if_it_adds_less_than_a_secret() {
        assert!(is_small_edit("workers=2;", "workers=16;"));
        assert!(!is_small_edit("u:@host", "u:hunter2@host"));
    }
}
