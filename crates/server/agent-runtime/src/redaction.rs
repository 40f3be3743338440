//! Collects the secrets to redact from the responses of tools and providers, including the parts of a secret that a
//! server might echo on their own.

use crate::Record;
use formwork_core_model::setting_names::{has_credential_word, is_plain_header_at};
use formwork_model::{Json, Path, Secret};
use formwork_secret::{MIN_SECRET_BYTES, Redactor, for_each_text, may_be_word};

/// Adds a header's value to the secrets, and also what follows its scheme (`Bearer`) and its other parts.
pub(crate) fn add_credential(secrets: &mut Redactor, value: &str) {
    secrets.add(&Secret::new(value.to_owned()));
    if let Some((_, token)) = value.split_once(' ').filter(|(_, token)| !token.contains(' ')) {
        secrets.add(&Secret::new(token.to_owned()));
    }
    add_parts(secrets, value);
}

/// Adds every string in a JSON value, with its parts.
pub(crate) fn add_all(secrets: &mut Redactor, value: &Json) {
    secrets.add_json(value);
    for_each_text(value, &mut |text| add_parts(secrets, text));
}

/// Adds what a peer can echo alone: the parts of a URL, and the values of `name=value` pairs, as in a cookie.
///
/// Nothing says which part of an encrypted value is the secret, so all count that are not ordinary words.
pub(crate) fn add_parts(secrets: &mut Redactor, value: &str) {
    if value.split_whitespace().next().is_some_and(|first| first.contains("://") && !first.contains('"')) {
        return add_url(secrets, value.trim());
    }
    // A document, such as a key file, is not sent as it is.
    if value.contains('\n') || value.starts_with('{') {
        return;
    }
    for word in value.split([' ', ';', ',']) {
        if word.contains("://") {
            add_url(secrets, word);
        } else {
            word.split('&').filter(|pair| pair.contains('=')).for_each(|pair| add_pair(secrets, pair));
        }
    }
}

/// Adds the parts of a secret URL: its login, long host labels, unusual path segments and query values.
fn add_url(secrets: &mut Redactor, url: &str) {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let (address, query) = rest.split_once(['?', '#']).unwrap_or((rest, ""));
    let (authority, path) = address.split_at(address.find('/').unwrap_or(address.len()));
    let (login, host) = authority.rsplit_once('@').unwrap_or(("", authority));
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    add_decoded(secrets, password);
    // Short labels are regions and the like.
    let labels = host.split(['.', ':']).filter(|label| label.len() >= 12);
    let pieces = path.split(['/', ':', ';', '=', '{', '}']);
    for part in path.split('/').chain(pieces).chain(labels).chain([user]).filter(|part| !is_ordinary(part)) {
        add_decoded(secrets, part);
    }
    // Even a secret that looks like a word is found where the whole path is quoted.
    if path
        .rsplit_once('/')
        .is_some_and(|(before, last)| !before.is_empty() && last.len() >= MIN_SECRET_BYTES)
    {
        add_decoded(secrets, path);
    }
    query.split(['&', '#']).for_each(|pair| add_pair(secrets, pair));
}

/// Adds a `name=value` pair, and its value if that could be a secret. Version parameters are skipped.
fn add_pair(secrets: &mut Redactor, pair: &str) {
    let (name, value) = pair.split_once('=').unwrap_or((pair, pair));
    if name.to_ascii_lowercase().ends_with("version") {
        return;
    }
    let value = value.trim_matches('"');
    if name != pair {
        add_decoded(secrets, pair);
    }
    // A value that looks like a word still counts if its name suggests a credential, or is as short as `k` or `sig`.
    if !is_ordinary(value) || (name != pair && (has_credential_word(name) || name.len() <= 3)) {
        add_decoded(secrets, value);
    }
}

/// Adds a part as it is written, and in its percent-decoded forms.
fn add_decoded(secrets: &mut Redactor, part: &str) {
    let decoded = |text: &str| percent_encoding::percent_decode_str(text).decode_utf8_lossy().into_owned();
    for text in [part.to_owned(), decoded(part), decoded(&part.replace('+', " "))] {
        secrets.add(&Secret::new(text));
    }
}

/// Whether a text could be one word of a language.
fn is_ordinary(text: &str) -> bool {
    may_be_word(text) && text.chars().skip(1).all(char::is_lowercase)
}

/// The values that a record stores encrypted, given its decrypted properties.
pub(crate) fn sealed_values(record: &Record, opened: &Json) -> Redactor {
    let mut secrets = Redactor::new();
    for path in serde_json::from_value::<Vec<Path>>(record.doc["sealed"].clone()).unwrap_or_default() {
        // Such a header is stored encrypted like all others, but its value is an ordinary word in an answer.
        if !is_plain_header_at(&path)
            && let Some(value) = path.get(opened)
        {
            for_each_text(value, &mut |text| add_credential(&mut secrets, text));
        }
    }
    secrets
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_parts_of_a_value_are_redacted_but_not_its_ordinary_words() {
        let mut secrets = super::Redactor::new();
        let url = "https://ada:hunter@example.com/orders/T0K3N-1/{id}?k=swordfish&view=detailed&other=a%2Fb+c99\
                   &api-version=2024-10-21";
        super::add_credential(&mut secrets, url);
        super::add_credential(&mut secrets, "theme=purple; session=S3SS10N");
        for part in ["hunter", "T0K3N-1", "swordfish", "a/b c99", "a/b+c99", "a%2Fb+c99", "S3SS10N"] {
            assert_eq!(secrets.redact(part), "(secret)", "{part}");
        }
        let plain = "detailed purple orders at example.com on 2024-10-21";
        assert_eq!(secrets.redact(plain), plain);
    }
}
