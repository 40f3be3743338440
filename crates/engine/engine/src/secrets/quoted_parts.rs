//! Finds the parts of secret strings that a message quotes, such as the password of a URL or the literal in an SQL
//! expression.
//!
//! Nothing says which part of such a string is the confidential one, so any text that it shares with the message counts.
//! Ordinary words are shared by chance, and count only where they stand as a value.

use formwork_core_model::{Json, Secret, Tree};
use formwork_secret::{MIN_SECRET_BYTES, REDACTED, for_each_text, may_be_word};
use std::collections::{BTreeSet, HashMap};
use std::ops::Range;
use std::sync::Arc;

/// The length from which a run of words is not taken for a common phrase, in bytes.
const LONG_PHRASE_BYTES: usize = 24;
const QUOTES: [char; 3] = ['"', '\'', '`'];

/// Removes the parts of secrets from a provider's messages.
#[derive(Clone, Debug, Default)]
pub struct PartRedactor {
    secrets: Vec<Arc<Secret<String>>>,
    /// The strings and keys that are declared in the clear, in lower case.
    public: Arc<BTreeSet<String>>,
}

impl PartRedactor {
    /// Adds the strings of a secret.
    pub fn add(&mut self, secret: &Json) {
        for_each_text(secret, &mut |text| {
            if text.len() >= MIN_SECRET_BYTES {
                self.secrets.push(Arc::new(Secret::new(text.to_owned())));
            }
        });
    }

    /// Keeps the keys and the public strings of a declaration readable, even if a secret contains them too. Add the
    /// secrets first: without any, the declaration is not searched.
    pub fn add_public<L>(&mut self, declared: &Tree<L>) {
        if !self.secrets.is_empty() {
            collect_public(declared, Arc::make_mut(&mut self.public));
        }
    }

    /// Keeps only the keys, names and kinds of a declaration readable. Its other strings may be secret by its type's schema.
    pub fn add_names<L>(&mut self, declared: &Tree<L>) {
        collect_names(declared, Arc::make_mut(&mut self.public));
    }

    /// Replaces the parts in a message from which the whole secrets have been removed.
    pub fn redact(&self, message: &str) -> String {
        if self.secrets.is_empty() {
            return message.to_owned();
        }
        let secrets: Vec<String> =
            self.secrets.iter().flat_map(|secret| spellings(secret.expose())).collect();
        // A secret may contain the word in the replacement.
        let pieces: Vec<String> =
            message.split(REDACTED).map(|piece| self.redact_piece(piece, &secrets)).collect();
        pieces.join(REDACTED)
    }

    /// Replaces each confidential range that a text shares with the `secrets`, which are in lower case.
    fn redact_piece(&self, text: &str, secrets: &[String]) -> String {
        let mut redacted = String::new();
        let mut copied = 0;
        for shared in shared_ranges(text, secrets) {
            let part = tidied(text, &shared);
            if !self.is_confidential(text, &part, secrets) {
                continue;
            }
            if part.start >= copied {
                redacted.push_str(&text[copied..part.start]);
                redacted.push_str(REDACTED);
            }
            copied = copied.max(part.end);
        }
        redacted.push_str(&text[copied..]);
        redacted
    }

    /// Whether a range that a text shares with a secret must be hidden. Short ranges and public names need not be.
    /// Anything that is not ordinary words must be. Ordinary words are hidden only if they are a value in a secret.
    fn is_confidential(&self, text: &str, part: &Range<usize>, secrets: &[String]) -> bool {
        let shared = &text[part.clone()];
        let core = shared.trim_matches(|letter: char| !letter.is_alphanumeric());
        let lower = core.to_ascii_lowercase();
        // An ARN has only the names of an account and an object, which a secret such as a URL may repeat.
        let word =
            text[..part.end].rsplit(|letter: char| letter.is_whitespace() || QUOTES.contains(&letter)).next();
        let is_in_arn = word.is_some_and(|word| {
            word.len() > shared.len() && word.trim_start_matches('(').starts_with("arn:aws")
        });
        if shared.len() < MIN_SECRET_BYTES || self.public.contains(&lower) || is_in_arn {
            return false;
        }
        if core.len() >= LONG_PHRASE_BYTES || !core.split(' ').all(may_be_word) {
            return true;
        }
        if core.len() < MIN_SECRET_BYTES {
            // Either a short word with its surroundings, or a password that consists mostly of symbols.
            return shared.len() - core.len() > 3;
        }
        let is_quoted = text[..part.start].ends_with(QUOTES) && text[part.end..].starts_with(QUOTES);
        let has_inner_capital = core.split(' ').any(|word| word.chars().skip(1).any(char::is_uppercase));
        let stands_out = is_quoted || has_inner_capital;
        secrets.iter().any(|secret| has_value(secret, &lower, stands_out))
    }
}

/// Adds the keys and the plaintext strings of a declaration to `public`.
fn collect_public<L>(declared: &Tree<L>, public: &mut BTreeSet<String>) {
    match declared {
        Tree::Plain(value) => {
            for_each_text(value, &mut |text| insert_public(text, public));
            for key in value.as_object().into_iter().flat_map(serde_json::Map::keys) {
                insert_public(key, public);
            }
        }
        Tree::Array(items) => items.iter().for_each(|item| collect_public(item, public)),
        Tree::Object(members) => {
            for (key, member) in members {
                insert_public(key, public);
                collect_public(member, public);
            }
        }
        Tree::Leaf(_) => {}
    }
}

/// Adds the keys of a declaration, and the values of its `name` and `kind` members, to `public`.
fn collect_names<L>(declared: &Tree<L>, public: &mut BTreeSet<String>) {
    match declared {
        Tree::Plain(value) => value["name"].as_str().into_iter().for_each(|name| insert_public(name, public)),
        Tree::Array(items) => items.iter().for_each(|item| collect_names(item, public)),
        Tree::Object(members) => {
            for (key, member) in members {
                insert_public(key, public);
                match member {
                    Tree::Plain(Json::String(name)) if ["name", "kind"].contains(&&**key) => {
                        insert_public(name, public);
                    }
                    _ => collect_names(member, public),
                }
            }
        }
        Tree::Leaf(_) => {}
    }
}

/// Adds a short string to `public`, in lower case and without the punctuation at its ends.
fn insert_public(text: &str, public: &mut BTreeSet<String>) {
    // Only names are worth the memory.
    if text.len() <= 256 {
        public.insert(text.trim_matches(|letter: char| !letter.is_alphanumeric()).to_ascii_lowercase());
    }
}

/// A secret as it is, and as a back end has it after parsing. They are in lower case, because SQL folds names.
fn spellings(secret: &str) -> Vec<String> {
    let parsed = percent_decoded(secret).replace("''", "'").replace("\\\"", "\"").replace("\\\\", "\\");
    let mut spellings = vec![secret.to_ascii_lowercase(), parsed.to_ascii_lowercase()];
    spellings.dedup();
    spellings
}

fn percent_decoded(text: &str) -> String {
    let mut pieces = text.split('%');
    let mut bytes = Vec::from(pieces.next().unwrap_or_default());
    for piece in pieces {
        // `from_str_radix` accepts a sign, which no escape has.
        let digits = piece.get(..2).filter(|digits| !digits.starts_with('+'));
        if let Some(byte) = digits.and_then(|digits| u8::from_str_radix(digits, 16).ok()) {
            bytes.push(byte);
            bytes.extend(piece.bytes().skip(2));
        } else {
            bytes.push(b'%');
            bytes.extend(piece.bytes());
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// The longest ranges of a text in which each window of the minimum length occurs in a secret, by their start. The time
/// is linear in the lengths of the text and the secrets.
fn shared_ranges(text: &str, secrets: &[String]) -> Vec<Range<usize>> {
    let lower = text.to_ascii_lowercase();
    let windows = lower.as_bytes().windows(MIN_SECRET_BYTES);
    let mut is_shared: HashMap<&[u8], bool> = windows.clone().map(|window| (window, false)).collect();
    if is_shared.is_empty() {
        return Vec::new();
    }
    for window in secrets.iter().flat_map(|secret| secret.as_bytes().windows(MIN_SECRET_BYTES)) {
        if let Some(found) = is_shared.get_mut(window) {
            *found = true;
        }
    }
    let mut ranges: Vec<Range<usize>> = Vec::new();
    for (start, _) in windows.enumerate().filter(|(_, window)| is_shared[window]) {
        let end = start + MIN_SECRET_BYTES;
        match ranges.last_mut() {
            Some(last) if last.end + 1 == end => last.end = end,
            _ => ranges.push(start..end),
        }
    }
    ranges
}

/// A shared range without the spaces and quotes around it, and without the ends of words that only begin or end alike.
fn tidied(text: &str, shared: &Range<usize>) -> Range<usize> {
    let Some(mut start) = shared.clone().find(|&at| text.is_char_boundary(at)) else { return 0..0 };
    let mut end = (start..=shared.end).rfind(|&at| text.is_char_boundary(at)).unwrap_or(start);
    let is_border = |letter: char| !letter.is_alphanumeric();
    let first = text[start..end].split(is_border).next().unwrap_or_default();
    if text[..start].ends_with(char::is_alphanumeric) && may_be_word(first) {
        start += first.len();
    }
    let last = text[start..end].rsplit(is_border).next().unwrap_or_default();
    if text[end..].starts_with(char::is_alphanumeric) && may_be_word(last) {
        end -= last.len();
    }
    let is_padding = |letter: char| letter.is_whitespace() || QUOTES.contains(&letter);
    let rest = text[start..end].trim_start_matches(is_padding);
    start = end - rest.len();
    start..start + rest.trim_end_matches(is_padding).len()
}

/// Whether ordinary words are a value in a secret, rather than a key, a URL's scheme or a piece of a longer name. Unless they
/// stand out in the message, something must introduce them, as `=` or a quote does.
fn has_value(secret: &str, words: &str, stands_out: bool) -> bool {
    let joins = |letter: char| letter.is_alphanumeric() || ['-', '_'].contains(&letter);
    secret.match_indices(words).any(|(at, _)| {
        let before = &secret[..at];
        let after = &secret[at + words.len()..];
        let is_whole = !before.ends_with(joins) && !after.starts_with(joins);
        let is_key = after.trim_start_matches(QUOTES).trim_start_matches(' ').starts_with([':', '=']);
        let is_introduced = before.trim_end_matches(' ').ends_with([':', '=']) || before.ends_with(QUOTES);
        is_whole && !is_key && (stands_out || is_introduced)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::Planned;
    use serde_json::json;

    fn redacted(secret: &str, message: &str) -> String {
        let mut redactor = PartRedactor::default();
        redactor.add(&json!(secret));
        redactor.add_public(&Planned::Plain(json!({ "name": "orders_eu", "comment": null })));
        redactor.redact(message)
    }

    #[test]
    fn an_arn_stays_readable() {
        let message = "no access to arn:aws:sqs:eu-west-1:123456789012:parcels-ingest";
        assert_eq!(redacted("https://sqs.example.com/123456789012/parcels-ingest", message), message);
    }

    #[test]
    fn a_quoted_part_is_removed() {
        for (secret, message, shown) in [
            (
                "'MARKERzz91'",
                "invalid input for type uuid: \"MARKERzz91\"",
                "invalid input for type uuid: \"(secret)\"",
            ),
            ("n <> MARKERzz91", "column \"markerzz91\" does not exist", "column \"(secret)\" does not exist"),
            (
                "postgres://app:s3cr3t-pw@db/x",
                "bad password s3cr3t-pw for app",
                "bad password (secret) for app",
            ),
            ("https://app:p%40ss%21w0rd@db", "bad password p@ss!w0rd", "bad password (secret)"),
            ("'it''s-4711'", "bad \"it's-4711\"", "bad \"(secret)\""),
            ("user=ada password=sunshine", "bad password sunshine", "bad password (secret)"),
            ("{\"token\":\"sunshine\"}", "sunshine has expired", "(secret) has expired"),
            ("correct horse battery", "error near \"battery\"", "error near \"(secret)\""),
            ("login -p qZxWvUtS", "qZxWvUtS is wrong", "(secret) is wrong"),
            ("0123456789abcdef", "bad key 01234567...", "bad key (secret)..."),
            ("first\nMIIEvQ9IBAD\nlast", "bad line \\nMIIEvQ9IBAD", "bad line \\n(secret)"),
            ("'größe-4711-é'", "à «größe-4711-é»", "à «(secret)»"),
        ] {
            assert_eq!(redacted(secret, message), shown);
        }
    }

    #[test]
    fn a_percent_sign_before_a_plus_is_no_escape() {
        assert_eq!(percent_decoded("%40%+A%2B"), "@%+A+");
        let shown = redacted("https://app:p%40%+A%21w0rd@db", "bad password p@%+A!w0rd");
        assert_eq!(shown, "bad password (secret)");
    }

    #[test]
    fn only_the_names_of_another_declaration_stay() {
        let mut redactor = PartRedactor::default();
        redactor.add(&json!(r#"["shop-tls", "tls.crt", "s3cr3t-pw"]"#));
        let members = [("metadata", json!({"name": "shop-tls"})), ("tls.crt", json!("s3cr3t-pw"))];
        redactor.add_names(&Planned::Object(
            members.into_iter().map(|(key, value)| (key.into(), Planned::Plain(value))).collect(),
        ));
        assert_eq!(
            redactor.redact("`data.tls.crt` of `shop-tls`: s3cr3t-pw"),
            "`data.tls.crt` of `shop-tls`: (secret)"
        );
    }

    #[test]
    fn words_that_are_shared_by_chance_stay() {
        for (secret, message) in [
            ("wrong-password", "password authentication failed; check `password`"),
            ("postgresql://app:s3cr3t-pw@db/orders_eu", "PostgreSQL has no table \"orders_eu\""),
            ("postgres://app:s3cr3t-pw@db", "PostgreSQL refused the user \"postgres\""),
            ("select 1 from a function of a column", "the function has an unknown column"),
            ("a comment 4711", "`comment` is too long"),
            ("key='secret'", "bad value (secret)"),
            ("é-é-é-é", "ééé"),
        ] {
            assert_eq!(redacted(secret, message), message);
        }
    }
}
