//! Decides whether the text around a secret can be written into code.
//!
//! A Terraform state marks only whole strings as sensitive, so the rest of such a string may be secret too. Only text
//! of a known form is written.

use formwork_core_model::setting_names::is_public_in_logins;

/// Stands for a reference in the text that is judged.
pub const HOLE: char = '\0';

/// The runs of letters and digits in a text.
pub fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric()).filter(|word| !word.is_empty())
}

/// Whether a text has nothing but keys, punctuation, holes and addresses. An address is a URL whose password is a hole,
/// or the value of a key such as `host`. Each of its words must pass `is_public`.
pub fn is_harmless(text: &str, is_public: impl Fn(&str) -> bool) -> bool {
    let mut rest = text;
    while let Some(start) = rest.find(char::is_alphanumeric) {
        rest = &rest[start..];
        match url(rest).or_else(|| key(rest)) {
            Some((address, after)) if words(address).all(&is_public) => rest = after,
            _ => return false,
        }
    }
    true
}

/// Whether a character may occur in a key, a URL scheme or a host name.
fn is_in_name(letter: char) -> bool {
    letter.is_alphanumeric() || matches!(letter, '_' | '-' | '.' | '+')
}

/// Whether a character may occur in a part of an address: a name character or a [`HOLE`].
fn is_in_part(letter: char) -> bool {
    is_in_name(letter) || letter == HOLE
}

/// Reads the `scheme://user:HOLE@host/path` at the start of a text. Returns the part after the scheme, and the
/// remaining text.
fn url(text: &str) -> Option<(&str, &str)> {
    let address = text.trim_start_matches(is_in_name).strip_prefix("://")?;
    let rest = address.trim_start_matches(is_in_part).strip_prefix(':')?;
    let rest = rest.strip_prefix(HOLE)?.strip_prefix('@')?;
    let rest = rest.trim_start_matches(|letter: char| is_in_part(letter) || matches!(letter, ':' | '/'));
    Some(address.split_at(address.len() - rest.len()))
}

/// Reads the `KEY=`, `key: ` or `key":` at the start of a text. Returns its value if that is an address, and the text after
/// it. Any other value must be a hole, a URL or a collection, since base64 ends in `=` too.
fn key(text: &str) -> Option<(&str, &str)> {
    let rest = text.trim_start_matches(is_in_name);
    let name = &text[..text.len() - rest.len()];
    let spaced = || [" = ", ": ", "\":"].into_iter().find_map(|separator| rest.strip_prefix(separator));
    let value = rest.strip_prefix('=').or_else(|| Some(spaced()?.trim_start_matches(' ')))?;
    let value = value.trim_start_matches(['"', '\'']);
    let after = value.trim_start_matches(is_in_part);
    let last = words(name).last().unwrap_or_default();
    if url(value).is_none() && after.len() < value.len() && is_public_in_logins(last) {
        return Some(value.split_at(value.len() - after.len()));
    }
    (value.starts_with([HOLE, '{', '[']) || url(value).is_some()).then_some(("", value))
}
