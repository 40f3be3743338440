//! Finds secrets in a string when only their digests are known, as for secrets that an earlier operation sent.
//!
//! A digest only shows whether a whole string equals the secret, so each word and each quoted part is tried. A secret
//! that the provider encoded or joined to other characters is not found, because that needs the plaintext. The
//! current operation's secrets are searched for by plaintext instead.

use formwork_core_model::{Digest, InstanceKey, Json, Row, RowId, StoredLeaf, digest_of};
use formwork_engine_core::shown_by;
use formwork_secret::{MIN_SECRET_BYTES, REDACTED};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The maximum length of a searched string, in bytes.
const MAX_TEXT_BYTES: usize = 64 << 10;

/// Recognises secrets by their digests.
#[derive(Clone, Debug)]
pub struct Recogniser {
    key: InstanceKey,
    digests: Vec<Digest>,
}

impl Recogniser {
    /// A recogniser for the secrets with these digests.
    pub fn new(digests: Vec<Digest>, key: &InstanceKey) -> Self {
        Self { key: key.clone(), digests }
    }

    /// Builds a recogniser for the secrets in these rows; `None` if they have none.
    pub(crate) fn from_rows<'a>(rows: impl IntoIterator<Item = &'a Row>, key: &InstanceKey) -> Option<Self> {
        let rows: BTreeMap<&RowId, &Row> = rows.into_iter().map(|row| (&row.id, row)).collect();
        let is_public_at_source = |leaf: &StoredLeaf| match leaf {
            StoredLeaf::Held { reference, row, digest } => {
                let shown = rows.get(row).and_then(|row| shown_by(row, reference));
                shown.is_some_and(|value| digest_of(key, &value) == *digest)
            }
            _ => false,
        };
        let mut digests = Vec::new();
        let mut shown = BTreeSet::new();
        for row in rows.values() {
            let objects =
                row.current.iter().chain(&row.deposed).flat_map(|object| [&object.sent, &object.echo]);
            for stored in objects.chain(row.intent.iter().map(|intent| &intent.sent)) {
                stored.for_each_leaf(&mut |_, leaf| {
                    let digest = leaf.digest().filter(|digest| digest.key_id == key.digest_id());
                    digests.extend(digest);
                    if let Some(digest) = digest
                        && is_public_at_source(leaf)
                    {
                        shown.insert(digest.hex());
                    }
                });
            }
        }
        // A value that is public in its source row is not a secret, even if it was passed to a secret property.
        digests.retain(|digest| !shown.contains(&digest.hex()));
        digests.sort_unstable_by_key(Digest::hex);
        digests.dedup();
        (!digests.is_empty()).then(|| Self { key: key.clone(), digests })
    }

    /// The secrets that occur in a string.
    pub fn secrets_in<'t>(&self, text: &'t str) -> Vec<&'t str> {
        if self.digests.is_empty() {
            return Vec::new();
        }
        let mut parts: Vec<&str> = candidates(text).into_iter().map(|range| &text[range]).collect();
        // A long string is not searched, but may be a secret itself.
        if text.len() > MAX_TEXT_BYTES {
            parts.push(text);
        }
        parts.retain(|part| self.is_secret(part));
        parts
    }

    /// Replaces the secrets in a string. The result is borrowed if there are none.
    pub(crate) fn redact<'t>(&self, text: &'t str) -> Cow<'t, str> {
        let mut found: Vec<Range<usize>> =
            candidates(text).into_iter().filter(|range| self.is_secret(&text[range.clone()])).collect();
        if found.is_empty() {
            return Cow::Borrowed(text);
        }
        found.sort_unstable_by_key(|range| (range.start, range.end));
        let mut redacted = String::new();
        let mut copied = 0;
        for range in found {
            // Overlapping matches become one replacement.
            if range.start >= copied {
                redacted.push_str(&text[copied..range.start]);
                redacted.push_str(REDACTED);
            }
            copied = copied.max(range.end);
        }
        redacted.push_str(&text[copied..]);
        Cow::Owned(redacted)
    }

    fn is_secret(&self, text: &str) -> bool {
        self.digests.contains(&digest_of(&self.key, &Json::from(text)))
    }
}

/// The ranges of a string that may be a secret: the whole string, quoted parts, words with and without surrounding
/// punctuation, and the parts of a word between `:`, `=` or the separators of a URL.
fn candidates(text: &str) -> Vec<Range<usize>> {
    if text.len() > MAX_TEXT_BYTES {
        return Vec::new();
    }
    let mut parts = vec![0..text.len(), trimmed(text, 0..text.len(), char::is_whitespace)];
    for quote in ['"', '\'', '`'] {
        let marks: Vec<usize> = text.match_indices(quote).map(|(at, _)| at).collect();
        parts.extend(marks.windows(2).map(|pair| pair[0] + 1..pair[1]));
    }
    for word in
        split(text, 0..text.len(), |letter| letter.is_whitespace() || "\"'`<>()[]{},;".contains(letter))
    {
        parts.push(trimmed(text, word.clone(), is_punctuation));
        // A secret may contain some of the separators itself.
        for borders in [":=", ":=@&?#", ":=@&?#/"] {
            for piece in split(text, word.clone(), |letter| borders.contains(letter)) {
                parts.push(trimmed(text, piece.clone(), is_punctuation));
                parts.push(piece);
            }
        }
        parts.push(word);
    }
    parts.retain(|range| range.len() >= MIN_SECRET_BYTES);
    parts.sort_unstable_by_key(|range| (range.start, range.end));
    parts.dedup();
    parts
}

fn is_punctuation(letter: char) -> bool {
    letter.is_ascii_punctuation()
}

/// Splits a range of a string at the characters for which `is_border` holds.
fn split(text: &str, part: Range<usize>, is_border: impl Fn(char) -> bool) -> Vec<Range<usize>> {
    let mut pieces = Vec::new();
    let mut from = part.start;
    for (at, letter) in text[part.clone()].char_indices().filter(|(_, letter)| is_border(*letter)) {
        pieces.push(from..part.start + at);
        from = part.start + at + letter.len_utf8();
    }
    pieces.push(from..part.end);
    pieces
}

/// Narrows a range of a string by removing the characters at both ends for which `is_border` holds.
fn trimmed(text: &str, part: Range<usize>, is_border: impl Fn(char) -> bool) -> Range<usize> {
    let shown = &text[part.clone()];
    let start = part.start + (shown.len() - shown.trim_start_matches(&is_border).len());
    let length = text[start..part.end].trim_end_matches(&is_border).len();
    start..start + length
}

#[cfg(test)]
mod tests {
    use super::*;

    fn recogniser(secrets: &[&str]) -> Recogniser {
        let key = InstanceKey::from_bytes([7; 32]);
        let digests = secrets.iter().map(|secret| digest_of(&key, &Json::from(*secret))).collect();
        Recogniser { key, digests }
    }

    #[test]
    fn words_and_quotations_are_found() {
        let known = recogniser(&["tok-123/ab", "correct horse battery", "hook-key"]);
        for (text, shown) in [
            ("tok-123/ab", "(secret)"),
            ("the token tok-123/ab is no longer valid.", "the token (secret) is no longer valid."),
            ("unknown token: tok-123/ab.", "unknown token: (secret)."),
            ("token=tok-123/ab&x", "token=(secret)&x"),
            ("https://u:tok-123/ab@host/x", "https://u:(secret)@host/x"),
            ("https://host/hook/hook-key?x", "https://host/hook/(secret)?x"),
            ("token=tok-123/ab, retry", "token=(secret), retry"),
            ("{\"token\":\"tok-123/ab\"}", "{\"token\":\"(secret)\"}"),
            ("bad password 'correct horse battery'", "bad password '(secret)'"),
            ("nothing of note", "nothing of note"),
            ("é tok-123/ab é", "é (secret) é"),
            ("", ""),
        ] {
            assert_eq!(known.redact(text), shown);
        }
    }
}
