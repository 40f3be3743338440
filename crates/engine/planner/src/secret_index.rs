//! Finds secrets in values and in texts, and masks them. Each reader feeds an index with the secrets that it knows of.
//!
//! A digest only shows whether a whole string equals a secret, so each word and each quoted part of a text is tried. A
//! secret that was encoded, or joined to other characters, is found only by its plaintext.
//!
//! `at` is the path of the value at hand among its resource's properties. `places` are the paths at which that resource has
//! had secrets at any time.

use formwork_core_model::json::{edit_strings, for_each_scalar};
use formwork_core_model::reserved::{SECRET_PLACEHOLDER, UNKNOWN_PLACEHOLDER};
use formwork_core_model::{
    Amend, Digest, InstanceKey, Json, Patch, Path, Planned, PlannedLeaf, Segment, Step, Stored, StoredLeaf,
    Tree, Unabsorbed, as_text, digest_of, mask,
};
use formwork_secret::{MIN_SECRET_BYTES, REDACTED, Redactor, for_each_text};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

/// The maximum length of a string that is searched word by word, in bytes.
const MAX_TEXT_BYTES: usize = 64 << 10;

/// The keys of the objects that stand for a secret, an unknown value or a template's expression.
const PLACEHOLDERS: [&str; 6] =
    ["no_echo", SECRET_PLACEHOLDER, UNKNOWN_PLACEHOLDER, "ref", "ref_attr", "param"];

/// Some secrets, by their paths, their digests and their plaintexts.
///
/// A value at a secret path is always masked. Elsewhere a secret is not searched for if a public value has it too, since the two
/// are then equal by chance, as a role's name and a weak password are.
#[derive(Clone, Debug, Default)]
pub struct SecretIndex {
    /// Without it, the index can neither recognise digests nor make them.
    key: Option<InstanceKey>,
    paths: Vec<Path>,
    digests: Arc<BTreeSet<Digest>>,
    listed: DigestsByKeys,
    values: Redactor,
    /// The public scalars, as text.
    public: BTreeSet<String>,
    searches_keys: bool,
}

impl SecretIndex {
    /// An index without secrets.
    pub fn new(key: &InstanceKey) -> Self {
        Self { key: Some(key.clone()), ..Self::default() }
    }

    /// Also masks the objects that have a secret in a key, for values that anybody may have written.
    #[must_use]
    pub fn searching_keys(self) -> Self {
        Self { searches_keys: true, ..self }
    }

    /// Makes any value at a path secret.
    pub fn add_path(&mut self, path: Path) {
        self.paths.push(path);
    }

    /// Adds secrets that are found in any text.
    pub fn add_digests(&mut self, digests: impl IntoIterator<Item = Digest>) {
        Arc::make_mut(&mut self.digests).extend(digests);
    }

    /// Adds a text by its digest, so that it is not searched for in other encodings or within words.
    pub fn add_whole(&mut self, text: &str) {
        self.add_digests(self.key.as_ref().map(|key| digest_of(key, &text.into())));
    }

    /// Adds the secret of a list element. It is found at any position, but only under the same keys.
    pub fn add_listed(&mut self, path: &Path, digest: Digest) {
        self.listed.add(path, digest);
    }

    /// Adds the strings of a secret, which are found in any encoding. Add the public values first.
    pub fn add_value(&mut self, secret: &Json) {
        for_each_text(secret, &mut |text| {
            if !self.is_public(text) {
                self.values.add_json(&text.into());
            }
        });
    }

    /// Adds the scalars of a value that is shown anyway.
    pub fn add_public(&mut self, value: &Json) {
        for_each_scalar(value, &mut |scalar| _ = self.public.insert(as_text(scalar)));
    }

    /// Adds the secrets that a value has in the clear, so that their copies in other values are found.
    pub fn learn(&mut self, value: &Json, at: &Path, places: &[Path]) {
        for secret in self.find(value, at, places).iter().filter_map(|path| path.get(value)) {
            for_each_text(secret, &mut |text| {
                for range in self.recognised(text) {
                    self.add_value(&text[range].into());
                }
            });
            self.add_value(secret);
        }
    }

    /// Whether it knows no secret.
    pub fn is_empty(&self) -> bool {
        self.paths.is_empty() && self.digests.is_empty() && self.listed.0.is_empty() && self.values.is_empty()
    }

    /// Whether a text is, or is a part of, a public value.
    pub fn is_public(&self, text: &str) -> bool {
        self.public.iter().any(|public| public.contains(text))
    }

    /// Whether a text contains a secret.
    pub fn has_secret(&self, text: &str) -> bool {
        matches!(self.redact(text), Cow::Owned(_))
    }

    /// Replaces the secrets in a message. The result is borrowed if there are none.
    pub fn redact<'t>(&self, text: &'t str) -> Cow<'t, str> {
        let text = self.values.redact(text);
        let found = self.recognised(&text);
        if found.is_empty() {
            return text;
        }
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

    /// Replaces the secrets in every string of a document.
    pub fn redact_all(&self, document: &mut Json) {
        edit_strings(document, &|text| self.redact(text).into_owned());
    }

    /// The paths of the parts of a value that are or contain a secret, relative to that value.
    pub fn find(&self, value: &Json, at: &Path, places: &[Path]) -> Vec<Path> {
        let mut found = Vec::new();
        self.search(value, at, places, &mut found);
        found.iter().map(|path| path.segments()[at.segments().len()..].iter().cloned().collect()).collect()
    }

    /// Masks the parts of a value that are or contain a secret.
    pub fn mask(&self, value: &mut Json) {
        for path in self.find(value, &Path::root(), &[]) {
            if let Some(part) = path.get_mut(value) {
                *part = mask();
            }
        }
    }

    /// Like [`mask`](Self::mask), with digests as the masks.
    pub fn mask_stored(&self, value: &mut Stored, at: &Path, places: &[Path]) {
        let Some(key) = &self.key else { return };
        for path in self.find(&value.masked(), at, places) {
            replace_stored(value, &path, &|plain| digest_of(key, plain));
        }
    }

    /// Like [`mask_stored`](Self::mask_stored), for an old and a new value.
    pub fn mask_change(
        &self,
        before: Option<&mut Stored>,
        after: Option<&mut Planned>,
        at: &Path,
        places: &[Path],
    ) {
        if let Some(before) = before {
            self.mask_stored(before, at, places);
        }
        let (Some(after), Some(key)) = (after, &self.key) else { return };
        for path in self.find(&after.masked(), at, places) {
            replace(after, path.segments(), &|_| None, &|plain| PlannedLeaf::Secret(digest_of(key, plain)));
        }
    }

    /// Masks the old values of a step and, with `masks_new`, its new ones. It is then fit to be shown, not to be run.
    pub fn mask_step(&self, step: &mut Step, masks_new: bool, places: &[Path]) {
        let after = step.after.as_mut().filter(|_| masks_new);
        self.mask_change(step.before.as_mut(), after, &Path::root(), places);
        let Patch::Final(patch) = &mut step.patch else { return };
        for change in patch {
            let after = change.after.as_mut().filter(|_| masks_new);
            self.mask_change(change.before.as_mut(), after, &change.path, places);
        }
    }

    /// Masks the values that absorbing some drift would write.
    pub fn mask_amendments(&self, drift: &mut Unabsorbed) {
        let Unabsorbed::Changed(properties) = drift else { return };
        for property in properties {
            for amendment in &mut property.amendments {
                if self.has_secret(&amendment.path.to_string()) {
                    amendment.path = Path::of([&property.name]);
                    amendment.op = Amend::Replace(mask());
                } else if let Amend::Add(live) | Amend::Replace(live) = &mut amendment.op {
                    self.mask(live);
                }
            }
        }
    }

    /// Appends the paths of the outermost secret parts of a value.
    fn search(&self, value: &Json, at: &Path, places: &[Path], found: &mut Vec<Path>) {
        // A template's expression at such a place says only where the secret came from.
        let is_placeholder = value.as_object().is_some_and(|members| {
            members.len() == 1 && PLACEHOLDERS.iter().any(|key| members.contains_key(*key))
        });
        let places = if is_placeholder { &[] } else { places };
        if self.is_secret(value, at, places) {
            return found.push(at.clone());
        }
        for (index, item) in value.as_array().into_iter().flatten().enumerate() {
            self.search(item, &at.index(index), places, found);
        }
        for (name, member) in value.as_object().into_iter().flatten() {
            self.search(member, &at.key(name.as_str()), places, found);
        }
    }

    /// Whether a value must be masked as a whole.
    fn is_secret(&self, value: &Json, at: &Path, places: &[Path]) -> bool {
        if value.is_null() {
            return false;
        }
        let mut fixed_paths = self.paths.iter().chain(places.iter().filter(|place| !is_in_list(place)));
        if fixed_paths.any(|path| path.contains(at))
            || self.key.as_ref().is_some_and(|key| self.listed.has(at, value, key))
        {
            return true;
        }
        match value {
            Json::Array(_) => false,
            Json::Object(members) => self.searches_keys && members.keys().any(|key| self.has_secret(key)),
            Json::String(text) if self.has_secret(text) => true,
            // The element that had a secret may have moved and changed since, so any position counts.
            scalar => {
                places.iter().any(|place| is_in_list(place) && keys_of(place).contains(&keys_of(at)))
                    && (!self.public.contains(&as_text(scalar)) || self.has_digest(scalar))
            }
        }
    }

    fn has_digest(&self, value: &Json) -> bool {
        self.key.as_ref().is_some_and(|key| self.digests.contains(&digest_of(key, value)))
    }

    /// The ranges of a text that have the digest of a secret, in order.
    fn recognised(&self, text: &str) -> Vec<Range<usize>> {
        let mut ranges = if self.digests.is_empty() { Vec::new() } else { candidates(text) };
        ranges.retain(|range| {
            let part = &text[range.clone()];
            self.has_digest(&part.into()) && !self.is_public(part)
        });
        ranges
    }
}

/// The digests of secrets, by their paths without indices. Under other keys, a value is equal to one by chance.
#[derive(Clone, Debug, Default)]
pub struct DigestsByKeys(BTreeMap<Path, BTreeSet<Digest>>);

impl DigestsByKeys {
    /// Adds the digest of the secret at a path.
    pub fn add(&mut self, path: &Path, digest: Digest) {
        self.0.entry(keys_of(path)).or_default().insert(digest);
    }

    /// The values that have one of the digests, with their paths.
    pub fn find<'v>(&self, properties: &'v Json, key: &InstanceKey) -> Vec<(Path, &'v Json)> {
        let values = self.0.keys().flat_map(|keys| values_under(properties, keys));
        values.filter(|(path, value)| self.has(path, value, key)).collect()
    }

    fn has(&self, at: &Path, value: &Json, key: &InstanceKey) -> bool {
        !self.0.is_empty()
            && self.0.get(&keys_of(at)).is_some_and(|digests| digests.contains(&digest_of(key, value)))
    }
}

/// Replaces the plain values and resolved references at or below a path with their digests. A null stays.
pub(crate) fn replace_stored(value: &mut Stored, path: &Path, digest: &dyn Fn(&Json) -> Digest) {
    let resolved = |leaf: &StoredLeaf| match leaf {
        StoredLeaf::Resolved { sent, .. } => Some(sent.clone()),
        _ => None,
    };
    replace(value, path.segments(), &resolved, &|plain| StoredLeaf::Digest(digest(plain)));
}

/// Puts a `secret` leaf in place of each value at or below a path. `shown` gives the value that a leaf has in the clear.
fn replace<L>(
    tree: &mut Tree<L>,
    path: &[Segment],
    shown: &dyn Fn(&L) -> Option<Json>,
    secret: &dyn Fn(&Json) -> L,
) {
    let whole: Path = path.iter().cloned().collect();
    let has_value = |plain: &Json| whole.get(plain).is_some_and(|value| !value.is_null());
    if let Tree::Leaf(leaf) = tree
        && let Some(plain) = shown(leaf).filter(has_value)
    {
        *tree = Tree::Plain(plain);
    }
    let children: Vec<(Segment, &mut Tree<L>)> = match tree {
        Tree::Plain(plain) if has_value(plain) => return tree.replace_plain(&whole, |value| secret(&value)),
        Tree::Plain(_) | Tree::Leaf(_) => return,
        Tree::Array(items) => (0..).map(Segment::Index).zip(items).collect(),
        Tree::Object(members) => {
            members.iter_mut().map(|(name, member)| (Segment::Key(name.clone()), member)).collect()
        }
    };
    for (segment, child) in children {
        if path.first().is_none_or(|first| *first == segment) {
            replace(child, path.get(1..).unwrap_or_default(), shown, secret);
        }
    }
}

pub(crate) fn is_in_list(path: &Path) -> bool {
    path.segments().iter().any(|segment| matches!(segment, Segment::Index(_)))
}

/// A path without its list indices.
pub(crate) fn keys_of(path: &Path) -> Path {
    path.segments().iter().filter(|segment| matches!(segment, Segment::Key(_))).cloned().collect()
}

/// The values that a path without indices leads to, in every element of the lists on its way and at its end.
pub(crate) fn values_under<'v>(properties: &'v Json, keys: &Path) -> Vec<(Path, &'v Json)> {
    let mut found = Vec::new();
    let mut pending = vec![(Path::root(), properties, keys.segments())];
    while let Some((path, value, rest)) = pending.pop() {
        for (index, item) in value.as_array().into_iter().flatten().enumerate() {
            pending.push((path.index(index), item, rest));
        }
        match rest {
            [] => found.push((path, value)),
            [Segment::Key(name), rest @ ..] => {
                pending.extend(value.get(&**name).map(|member| (path.key(name.clone()), member, rest)));
            }
            [Segment::Index(_), ..] => {}
        }
    }
    found
}

/// The ranges of a string that may be a secret: the whole string, quoted parts, words with and without surrounding
/// punctuation, and the parts of a word between `:`, `=` or the separators of a URL.
fn candidates(text: &str) -> Vec<Range<usize>> {
    let mut parts = vec![0..text.len(), trimmed(text, 0..text.len(), char::is_whitespace)];
    if text.len() > MAX_TEXT_BYTES {
        return parts;
    }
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
    use serde_json::json;

    fn recogniser(secrets: &[&str]) -> SecretIndex {
        let key = InstanceKey::from_bytes([7; 32]);
        let mut index = SecretIndex::new(&key);
        index.add_digests(secrets.iter().map(|secret| digest_of(&key, &Json::from(*secret))));
        index
    }

    #[test]
    fn a_value_that_equals_a_secret_by_chance_is_masked_only_at_a_secret_path() {
        let mut index = recogniser(&["postgres", "tok-123/ab"]);
        index.add_public(&json!({ "role": "postgres" }));
        index.add_path(Path::of(["password"]));
        let mut value = json!({ "role": "postgres", "password": "postgres", "note": "use tok-123/ab" });
        index.mask(&mut value);
        assert_eq!(value, json!({ "role": "postgres", "password": mask(), "note": mask() }));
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
