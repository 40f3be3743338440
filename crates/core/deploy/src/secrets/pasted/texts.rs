//! Picks the strings that may be, or may contain, a secret.

use formwork_core_model::{Row, Stored};
use formwork_planner::IgnoredChanges;
use formwork_secret::{MIN_SECRET_BYTES, for_each_text, may_be_word};
use std::collections::BTreeSet;

/// The shortest part of a secret that is searched for, in bytes.
const SHORTEST_PART: usize = 8;

/// The strings that a value has in the clear.
pub(super) fn texts_of(value: &Stored) -> BTreeSet<String> {
    let mut texts = BTreeSet::new();
    for_each_text(&value.masked(), &mut |text| _ = texts.insert(text.to_owned()));
    texts
}

/// The strings of one of a row's values, apart from the ignored ones, which an apply copies from the live object.
pub(super) fn managed_texts(row: &Row, value: &Stored) -> BTreeSet<String> {
    match IgnoredChanges::of(row.declared_metadata()) {
        Some(ignored) => texts_of(&ignored.removed_from(value)),
        None => texts_of(value),
    }
}

/// Whether a row has an ignored string with room for a secret.
pub(crate) fn has_ignored_text(row: &Row) -> bool {
    let (Some(object), Some(_)) = (&row.current, IgnoredChanges::of(row.declared_metadata())) else {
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

/// The parts of a secret string that may be secrets themselves, such as the password of a URL. Ordinary words, the names
/// of settings and addresses are left out, since plain values share them.
pub(super) fn confidential_parts(secret: &str) -> Vec<&str> {
    let is_border = |letter: char| letter.is_whitespace() || "\"'`<>()[]{},;:=@&?#/\\".contains(letter);
    let mut parts = Vec::new();
    let mut end = 0;
    // A URL's password is followed by its host, port and database.
    let mut follows_password = false;
    for piece in secret.split_inclusive(is_border) {
        let is_introduced = secret[..end].ends_with(':') && piece.ends_with('@');
        let after = &secret[end + piece.trim_end_matches(is_border).len()..];
        end += piece.len();
        let part = piece.trim_matches(|letter: char| !letter.is_alphanumeric());
        let is_name = is_in_one_case(part) && !part.contains(char::is_numeric);
        let is_word = is_name && may_be_word(part);
        let is_key = is_name && after.trim_start_matches(['"', '\'', ' ']).starts_with([':', '=']);
        let is_address = !part.contains(char::is_uppercase)
            && (part.contains('.') || is_region(part) || (follows_password && !piece.ends_with('@')));
        follows_password = is_introduced || (follows_password && piece.ends_with([':', '/']));
        if part.len() >= SHORTEST_PART && (is_introduced || !(is_word || is_key || is_address)) {
            parts.push(part);
        }
    }
    parts
}

/// Whether a text has the form of `eu-west-1` or `us-gov-east-1`.
fn is_region(text: &str) -> bool {
    let words: Vec<&str> = text.split('-').collect();
    let [area, names @ .., number] = &words[..] else { return false };
    area.len() == 2 && names.iter().all(|name| may_be_word(name)) && number.parse::<u8>().is_ok()
}

/// Whether the letters after the first are all in lower case, or all in upper case.
fn is_in_one_case(text: &str) -> bool {
    !text.chars().skip(1).any(char::is_uppercase) || !text.contains(char::is_lowercase)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_confidential_part_of_a_longer_secret_is_searched_for() {
        for (secret, part) in [
            ("user/first-token", "first-token"),
            ("postgresql://app:sunshine@db.example.com:5432/customers", "sunshine"),
            ("REGION=eu-west-1 DB=postgres://app:sunshine@orders-db:5432/orders-prod", "sunshine"),
            ("https://app:pw@orders-db/orders-prod?key=first-token", "first-token"),
            ("https://example.com/hooks/first-token", "first-token"),
            ("max_connections = 10\nAPI_TOKEN=qZxWvUtS", "qZxWvUtS"),
            (r#"{"client_secret":"größe-4711"}"#, "größe-4711"),
        ] {
            assert_eq!(confidential_parts(secret), [part]);
        }
    }

    #[test]
    fn an_edit_is_small_if_it_adds_less_than_a_secret() {
        assert!(is_small_edit("workers=2;", "workers=16;"));
        assert!(!is_small_edit("u:@host", "u:hunter2@host"));
    }
}
