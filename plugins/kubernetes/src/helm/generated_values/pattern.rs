//! The fixed text and the generated parts of a field, as two renderings with different placeholders show them.
//!
//! A placeholder is a fixed value that replaces the result of a random or time-dependent template function. A pattern
//! therefore depends on everything that the field depends on, but not on randomness or the clock. Patterns hold
//! secrets, and so have no `Debug`.

use super::copies::{MARK_END, MARK_START, Replace, placeholders_in, replaced};
use super::pem::CertificateSubject;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::{Json, sha256_hex};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::HashSet;

/// The start of a hash of `bcrypt`, its cost, and the length of the salt and the digest that follow.
const HASH_START: &str = "$2a$10$";
const HASH_COST: u32 = 10;
const HASH_LENGTH: usize = 53;
/// The length from which two fields are unlikely to have the same random letters by coincidence.
const DISTINCTIVE_LETTERS: usize = 4;
/// The same length for random digits.
const DISTINCTIVE_DIGITS: usize = 6;
/// The same length for any other generated text. It excludes timestamps such as `20060102T150405Z`, which unrelated
/// fields often share.
const DISTINCTIVE_OTHERS: usize = 24;

/// The shape of a field's values.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Pattern {
    /// The layers of base64 around the parts.
    layers: usize,
    parts: Vec<Part>,
}

/// A part of a field. A `digest` is that of its two placeholders.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
enum Part {
    Text(String),
    /// Random characters, a time, or something computed from those, within one line.
    Drawn {
        digest: String,
        length: Option<usize>,
        is_distinctive: bool,
        /// Whether it may be a checksum or an encoding of other text too.
        is_computed: bool,
    },
    /// Any text.
    Lines {
        digest: String,
    },
    /// A key or a certificate.
    Pem {
        digest: String,
        subject: Option<CertificateSubject>,
    },
    /// The salt and the digest of a given password, which is in base64, or [sealed](Pattern::sealed).
    Hash {
        password: String,
    },
}

/// The relation between the two placeholders' texts in one place.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Relation {
    Same,
    /// They are the letters of a random string's placeholders.
    Letters,
    Marks,
    Other,
}

struct Span {
    relation: Relation,
    first: String,
    second: String,
}

impl Pattern {
    /// The pattern of a field that has these texts with the first and with the second placeholders.
    pub(crate) fn from_renderings(first: &str, second: &str) -> Self {
        if let Some((first, second)) = decoded(first).zip(decoded(second)) {
            let inner = Self::from_renderings(&first, &second);
            return Self { layers: inner.layers + 1, ..inner };
        }
        Self { layers: 0, parts: spans(first, second).into_iter().map(Part::from_span).collect() }
    }

    /// The pattern of a field of which nothing is known but a digest of its inputs.
    pub(crate) fn opaque(digest: String) -> Self {
        Self { layers: 0, parts: vec![Part::Lines { digest }] }
    }

    /// The pattern of a field without generated parts.
    pub(crate) fn literal(text: &str) -> Self {
        Self { layers: 0, parts: vec![Part::Text(text.to_owned())] }
    }

    /// The pattern with values in place of the placeholders that `lookup` has returned; `None` if one is not text where
    /// it has to be.
    pub(crate) fn with_copies(&self, replace: Replace<'_>) -> Option<Self> {
        let mut filled = self.clone();
        for part in &mut filled.parts {
            if let Part::Text(text) | Part::Hash { password: text } = part {
                *text = String::from_utf8(replaced(text, replace)).ok()?;
            }
        }
        Some(filled)
    }

    /// The placeholders that [`with_copies`](Self::with_copies) replaces, in order and with repeats.
    pub(crate) fn placeholders(&self) -> Vec<String> {
        let mut found = Vec::new();
        for part in &self.parts {
            if let Part::Text(text) | Part::Hash { password: text } = part {
                found.extend(placeholders_in(text));
            }
        }
        found
    }

    /// Builds a value of this pattern from the generated parts of one whose pattern differs only in its text.
    pub(crate) fn with_parts_of(&self, other: &Self, value: &str) -> Option<String> {
        let captures = if self.is_literal() { Vec::new() } else { other.captures(value)? };
        if captures.len() == self.generated_parts().count() { self.completed(captures) } else { None }
    }

    pub(crate) fn is_literal(&self) -> bool {
        self.generated_parts().next().is_none()
    }

    /// Whether the fixed text contains a text.
    pub(super) fn has_in_text(&self, wanted: &str) -> bool {
        self.parts.iter().any(|part| matches!(part, Part::Text(text) if text.contains(wanted)))
    }

    /// Whether a generated part of a value looks like a date, or like the seconds since 1970.
    pub(crate) fn has_time(&self, value: &str) -> bool {
        let is_time = |number: &str| match number.len() {
            4 | 8 | 12 | 14 => number.starts_with("20"),
            length => length >= 10,
        };
        self.generated_parts().zip(self.captures(value).unwrap_or_default()).any(|(part, text)| {
            matches!(part, Part::Drawn { is_distinctive: false, .. })
                && text.len() >= "20060102".len()
                && text.split(|letter: char| !letter.is_ascii_digit()).any(is_time)
        })
    }

    /// The SHA-256 digest of the pattern's JSON form.
    pub(super) fn digest(&self) -> String {
        sha256_hex(json!(self).to_string().as_bytes())
    }

    /// Returns the sealed pattern, which is stored beside a value: each password is replaced by its bcrypt hash. The
    /// salt comes from the value, so the result is repeatable.
    pub(super) fn sealed(&self, value: &str) -> Self {
        let mut sealed = self.clone();
        for part in &mut sealed.parts {
            if let Part::Hash { password } = part {
                let mut salt = [0; 16];
                salt.copy_from_slice(&sha256_hex(value.as_bytes()).as_bytes()[..16]);
                let hash =
                    bcrypt::hash_with_salt(STANDARD.decode(&password).unwrap_or_default(), HASH_COST, salt);
                *password = hash.map_or_default(|hash| hash.to_string());
            }
        }
        sealed
    }

    /// Whether the field has fixed text.
    pub(super) fn has_text(&self) -> bool {
        self.parts.iter().any(|part| matches!(part, Part::Text(text) if !text.trim().is_empty()))
    }

    /// Whether the field has a key, a certificate or a hash.
    pub(super) fn has_credentials(&self) -> bool {
        self.parts.iter().any(|part| matches!(part, Part::Pem { .. } | Part::Hash { .. }))
    }

    /// Whether a part of the field may hide inputs that its value does not show.
    pub(super) fn hides_inputs(&self) -> bool {
        self.parts
            .iter()
            .any(|part| matches!(part, Part::Drawn { is_computed: true, .. } | Part::Lines { .. }))
    }

    /// Whether a value has the fixed text, and generated parts of the right lengths.
    pub(crate) fn matches(&self, value: &str) -> bool {
        self.captures(value).is_some()
    }

    /// Whether the chart could have generated a value, as far as the value itself shows.
    pub(super) fn explains(&self, value: &str) -> bool {
        let captures = self.captures(value);
        captures.is_some_and(|captures| {
            self.generated_parts().zip(&captures).all(|(part, text)| part.accepts(text))
        })
    }

    /// Builds a value of this pattern that reuses the generated parts of `value`, whose sealed pattern is `earlier`. A
    /// hash is recomputed if its password has changed. Returns `None` if a generated part depends on an input that has
    /// changed, or if it is not clear where each part belongs.
    pub(super) fn carried_over(&self, earlier: &Self, value: &str) -> Option<String> {
        if self.sealed(value) == *earlier {
            return Some(value.to_owned());
        }
        let generated_parts: Vec<&Part> = self.generated_parts().collect();
        let has_same_parts = generated_parts.len() == earlier.generated_parts().count()
            && generated_parts.iter().zip(earlier.generated_parts()).all(|(own, other)| own.is_like(other));
        let has_same_text = self.parts.len() == earlier.parts.len()
            && self.parts.iter().zip(&earlier.parts).all(|(own, other)| own.is_like(other));
        // New text may indent or escape several lines differently, and may have swapped two parts that look alike.
        let can_move = |(at, part): (usize, &&Part)| match part {
            Part::Drawn { .. } => !generated_parts[..at].contains(part),
            Part::Hash { .. } => true,
            _ => false,
        };
        let is_clear = has_same_parts && (has_same_text || generated_parts.iter().enumerate().all(can_move));
        if !is_clear {
            return None;
        }
        self.completed(earlier.captures(value)?)
    }

    /// Recomputes the hashes in a value that are of other passwords, so that the pattern [explains](Self::explains) it.
    /// Returns `None` if the value does not fit in another respect.
    pub(super) fn conformed(&self, value: &str) -> Option<String> {
        self.completed(self.captures(value)?)
    }

    /// Builds a value whose generated parts are filled with the characters of `digest`.
    pub(super) fn filled(&self, digest: &str) -> String {
        let filling = |part: &Part| match part {
            Part::Drawn { length: Some(length), .. } => digest.chars().cycle().take(*length).collect(),
            _ => digest.to_owned(),
        };
        self.assemble(self.generated_parts().map(filling).collect())
    }

    /// The generated parts of a value that no other field has by chance. If it does not match, all of it counts.
    pub(super) fn distinctive_parts(&self, value: &str) -> Vec<String> {
        let Some(captures) = self.captures(value) else {
            return vec![self.decode_layers(value).unwrap_or_else(|| value.to_owned())];
        };
        let is_distinctive = |(part, text): &(&Part, String)| match part {
            Part::Drawn { is_distinctive, .. } => *is_distinctive,
            Part::Lines { .. } => text.len() >= DISTINCTIVE_OTHERS,
            _ => true,
        };
        self.generated_parts().zip(captures).filter(is_distinctive).map(|(_, text)| text).collect()
    }

    /// The hashes in a value whose passwords are generated.
    pub(super) fn hashes_of_generated(&self, value: &str) -> Vec<String> {
        let captures = self.generated_parts().zip(self.captures(value).unwrap_or_default());
        let hashes =
            captures.filter(|(part, _)| matches!(part, Part::Drawn { length: Some(HASH_LENGTH), .. }));
        hashes.map(|(_, text)| text).collect()
    }

    /// The generated parts: all but the fixed text.
    fn generated_parts(&self) -> impl Iterator<Item = &Part> {
        self.parts.iter().filter(|part| !matches!(part, Part::Text(_)))
    }

    /// The value without its layers of base64.
    fn decode_layers(&self, value: &str) -> Option<String> {
        (0..self.layers).try_fold(value.to_owned(), |text, _| decoded(&text))
    }

    /// The text of each generated part of a value.
    pub(super) fn captures(&self, value: &str) -> Option<Vec<String>> {
        let mut captures = capture(&self.parts, &self.decode_layers(value)?, &mut HashSet::new())?;
        captures.reverse();
        Some(captures)
    }

    /// The value with these generated parts, and new hashes where they are needed. `None` if another part does not fit.
    fn completed(&self, mut captures: Vec<String>) -> Option<String> {
        for (part, text) in self.generated_parts().zip(&mut captures) {
            if part.accepts(text) {
                continue;
            }
            let Part::Hash { password } = part else { return None };
            let hash = bcrypt::hash(STANDARD.decode(password).ok()?, HASH_COST).ok()?;
            hash.get(HASH_START.len()..)?.clone_into(text);
        }
        Some(self.assemble(captures))
    }

    /// Builds a value from the fixed text and these generated parts, and encodes it in the pattern's layers of base64.
    fn assemble(&self, captures: Vec<String>) -> String {
        let mut captures = captures.into_iter();
        let text = |part: &Part| match part {
            Part::Text(text) => text.clone(),
            _ => captures.next().unwrap_or_default(),
        };
        let joined: String = self.parts.iter().map(text).collect();
        (0..self.layers).fold(joined, |text, _| STANDARD.encode(text))
    }
}

impl Part {
    /// Classifies a span as fixed text or as one kind of generated part.
    fn from_span(span: Span) -> Self {
        let Span { relation, first, second } = span;
        if relation == Relation::Same {
            return Self::Text(first);
        }
        let digest = sha256_hex(json!([first, second]).to_string().as_bytes());
        if relation == Relation::Marks
            && let Some((own, other)) = mark(&first).zip(mark(&second))
        {
            // An argument counts as given, and not generated, if both renderings agree on it.
            let given = |name: &str| own.get(name).filter(|value| **value == other[name]);
            return match given("password").and_then(Json::as_str) {
                Some(password) => Self::Hash { password: password.to_owned() },
                None if own["password"].is_string() => Self::Drawn {
                    digest,
                    length: Some(HASH_LENGTH),
                    is_distinctive: true,
                    is_computed: false,
                },
                None => {
                    let subject =
                        given("subject").and_then(|subject| CertificateSubject::deserialize(subject).ok());
                    Self::Pem { digest, subject }
                }
            };
        }
        if [&first, &second].iter().any(|text| text.contains('\n') || text.contains(MARK_START)) {
            return Self::Lines { digest };
        }
        let length = first.chars().count();
        // In the second rendering, the placeholders of random letters consist of `K`.
        let shortest = if second.chars().all(|letter| letter.eq_ignore_ascii_case(&'k')) {
            DISTINCTIVE_LETTERS
        } else if relation == Relation::Letters {
            DISTINCTIVE_DIGITS
        } else {
            DISTINCTIVE_OTHERS
        };
        let letters = "k".repeat(DISTINCTIVE_LETTERS);
        let encodes_letters =
            decoded_word(&second).is_some_and(|text| text.to_lowercase().contains(&letters));
        let is_distinctive = encodes_letters || length >= shortest && !first.contains([':', ' ']);
        let is_computed = shortest == DISTINCTIVE_OTHERS && is_distinctive && !first.contains('-');
        let length = (second.chars().count() == length).then_some(length);
        Self::Drawn { digest, length, is_distinctive, is_computed }
    }

    /// Whether two parts are equal, but for their passwords.
    fn is_like(&self, other: &Self) -> bool {
        self == other || matches!((self, other), (Self::Hash { .. }, Self::Hash { .. }))
    }

    /// Whether a certificate or a hash was made from this part's arguments.
    fn accepts(&self, text: &str) -> bool {
        match self {
            Self::Pem { subject: Some(subject), .. } => subject.matches_certificate(text),
            Self::Hash { password } => {
                STANDARD.decode(password).is_ok_and(|password| is_hash_of(text, &password))
            }
            _ => true,
        }
    }

    /// The positions at which this part can end, if it starts a text.
    fn ends(&self, text: &str) -> Vec<usize> {
        let boundaries = |text: &str| -> Vec<usize> {
            text.char_indices().map(|(at, _)| at).chain([text.len()]).collect()
        };
        let line = text.split('\n').next().unwrap_or_default();
        match self {
            Self::Text(own) if text.starts_with(own.as_str()) => vec![own.len()],
            Self::Drawn { length: Some(length), .. } => {
                boundaries(line).get(*length).copied().into_iter().collect()
            }
            Self::Hash { .. } => boundaries(line).get(HASH_LENGTH).copied().into_iter().collect(),
            Self::Drawn { .. } => boundaries(line),
            Self::Lines { .. } => boundaries(text),
            Self::Pem { .. } if text.starts_with("-----BEGIN") => {
                text.match_indices("-----").nth(3).map(|(at, dashes)| at + dashes.len()).into_iter().collect()
            }
            Self::Text(_) | Self::Pem { .. } => Vec::new(),
        }
    }
}

/// Whether a salt and a digest are those of a password.
pub(super) fn is_hash_of(hash: &str, password: &[u8]) -> bool {
    bcrypt::verify(password, &format!("{HASH_START}{hash}")).unwrap_or(false)
}

/// The text that a value encodes, if it is base64.
pub(crate) fn decoded(value: &str) -> Option<String> {
    String::from_utf8(STANDARD.decode(value).ok()?).ok().filter(|text| !text.is_empty())
}

/// [`decoded`] for a word, which ends before its padding.
pub(super) fn decoded_word(word: &str) -> Option<String> {
    decoded(&format!("{word}{}", "=".repeat(word.len().next_multiple_of(4) - word.len())))
}

/// Matches `text` against `parts` by backtracking, and returns the texts of the generated parts, last first. `tried`
/// records the positions already attempted, so that none is repeated.
fn capture(parts: &[Part], text: &str, tried: &mut HashSet<(usize, usize)>) -> Option<Vec<String>> {
    let Some((part, rest)) = parts.split_first() else { return text.is_empty().then(Vec::new) };
    if !tried.insert((parts.len(), text.len())) {
        return None;
    }
    for end in part.ends(text) {
        if let Some(mut captures) = capture(rest, &text[end..], tried) {
            if !matches!(part, Part::Text(_)) {
                captures.push(text[..end].to_owned());
            }
            return Some(captures);
        }
    }
    None
}

/// Decodes a mark: the JSON between [`MARK_START`] and [`MARK_END`] that stands in for a key, certificate or hash.
fn mark(text: &str) -> Option<Json> {
    serde_json::from_str(&decoded(text.strip_prefix(MARK_START)?.strip_suffix(MARK_END)?)?).ok()
}

/// Whether a character can be part of a checksum or of base64.
fn is_of_word(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "+/".contains(letter)
}

/// The marks and the words of a text, and each character between them.
fn pieces(mut text: &str) -> Vec<&str> {
    let mut pieces = Vec::new();
    while let Some(first) = text.chars().next() {
        let word = &text[..text.find(|letter| !is_of_word(letter)).unwrap_or(text.len())];
        let length = match word.find(MARK_START) {
            Some(0) => text.find(MARK_END).map_or(word.len(), |end| end + MARK_END.len()),
            Some(start) => start,
            None => word.len().max(first.len_utf8()),
        };
        pieces.push(&text[..length]);
        text = &text[length..];
    }
    pieces
}

/// Aligns the two texts of a field. A checksum's placeholders agree in some characters, so a word that differs in anything but
/// the letters of random strings differs as a whole.
fn spans(first: &str, second: &str) -> Vec<Span> {
    let own = pieces(first);
    let other = pieces(second);
    let mut spans = Vec::new();
    // The pieces cannot be paired, so everything between the common prefix and suffix is one generated span.
    if own.len() != other.len() {
        let is_same = |(own, other): &(&&str, &&str)| own == other;
        let start = own.iter().zip(&other).take_while(is_same).count();
        let end = own[start..].iter().rev().zip(other[start..].iter().rev()).take_while(is_same).count();
        let before = own[..start].concat();
        let after = own[own.len() - end..].concat();
        let middle = |pieces: &[&str]| pieces[start..pieces.len() - end].concat();
        add_span(&mut spans, Relation::Same, &before, &before);
        add_span(&mut spans, Relation::Other, &middle(&own), &middle(&other));
        add_span(&mut spans, Relation::Same, &after, &after);
        return spans;
    }
    // These pairs are the characters that `placeholders.tpl` prints for random strings in the two renderings.
    let is_letter = |pair: (char, char)| {
        matches!(pair, ('w'..='z' | 'W'..='Z', 'k' | 'K') | ('7', '3')) || pair.0 == pair.1
    };
    for (own, other) in own.into_iter().zip(other) {
        if own == other {
            add_span(&mut spans, Relation::Same, own, other);
        } else if mark(own).is_some() && mark(other).is_some() {
            add_span(&mut spans, Relation::Marks, own, other);
        } else if own.len() == other.len() && own.chars().zip(other.chars()).all(is_letter) {
            for (own, other) in own.chars().zip(other.chars()) {
                let relation = if own == other { Relation::Same } else { Relation::Letters };
                add_span(&mut spans, relation, &own.to_string(), &other.to_string());
            }
        } else {
            add_span(&mut spans, Relation::Other, own, other);
        }
    }
    spans
}

/// Adds a span, merging it with the last one if their relations are equal. The words of a date or a UUID are one span,
/// with the punctuation between them.
fn add_span(spans: &mut Vec<Span>, relation: Relation, first: &str, second: &str) {
    if first.is_empty() && second.is_empty() {
        return;
    }
    if let [.., before, between] = spans.as_mut_slice()
        && [before.relation, between.relation, relation] == [Relation::Other, Relation::Same, Relation::Other]
        && between.first.chars().all(|letter| "-:., ".contains(letter))
    {
        before.first.push_str(&between.first);
        before.second.push_str(&between.second);
        spans.pop();
    }
    match spans.last_mut() {
        Some(last) if last.relation == relation && relation != Relation::Marks => {
            last.first.push_str(first);
            last.second.push_str(second);
        }
        _ => spans.push(Span { relation, first: first.to_owned(), second: second.to_owned() }),
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// The pattern of a text in which `*` is a random letter, `@` a time, and `#PASSWORD#` a hash.
    pub(in crate::helm::generated_values) fn pattern(text: &str) -> Pattern {
        let with = |letter: &str, time: &str| {
            let piece = |(at, piece): (usize, &str)| {
                let mark =
                    json!({ "password": STANDARD.encode(piece), "isFirst": letter == "z" }).to_string();
                let hash = format!("{HASH_START}{MARK_START}{}{MARK_END}", STANDARD.encode(mark));
                if at % 2 == 1 { hash } else { piece.replace('*', letter).replace('@', time) }
            };
            text.split('#').enumerate().map(piece).collect::<String>()
        };
        Pattern::from_renderings(&with("z", "2002-03-05 5:06"), &with("k", "2003-12-24 23:47"))
    }

    fn carried(earlier: &str, value: &str, wanted: &str) -> Option<String> {
        pattern(wanted).carried_over(&pattern(earlier).sealed(value), value)
    }

    #[test]
    fn new_text_takes_the_generated_parts_that_it_leaves_alone() {
        assert_eq!(carried("a/old/****", "a/old/r4nd", "a/newer/****").unwrap(), "a/newer/r4nd");
        assert_eq!(carried("**old***", "r4oldn0m", "**new***").unwrap(), "r4newn0m");
        assert_eq!(
            carried("v1 at @\n", "v1 at 2031-01-01 0:00\n", "v2 at @").unwrap(),
            "v2 at 2031-01-01 0:00"
        );
        assert_eq!(carried("****", "r4nd", "*****"), None);
        assert_eq!(carried("a=** b=**", "a=r4 b=nd", "b=** c=**"), None);
    }

    #[test]
    fn base64_is_opened_and_a_checksum_is_not() {
        let of = |stage: &str, wrap: fn(String) -> String| {
            Pattern::from_renderings(&wrap(format!("{stage}:zzzz")), &wrap(format!("{stage}:kkkk")))
        };
        let encode: fn(String) -> String = |text| STANDARD.encode(text);
        let value = STANDARD.encode("old:r4nd");
        assert_eq!(
            of("new", encode).carried_over(&of("old", encode), &value),
            Some(STANDARD.encode("new:r4nd"))
        );
        let header: fn(String) -> String = |text| format!("Basic {}", STANDARD.encode(text));
        assert_eq!(of("u", header).distinctive_parts("Basic dTpyNG5k"), ["dTpyNG5k"]);
        let sum: fn(String) -> String = |text| sha256_hex(text.as_bytes());
        let value = sha256_hex(b"old:r4nd");
        assert!(of("old", sum).explains(&value));
        assert_eq!(of("new", sum).carried_over(&of("old", sum), &value), None);
    }

    #[test]
    fn a_hash_follows_its_password_which_is_not_stored() {
        // Helm printed this for the password `p`.
        let value = "u:$2a$10$IvCZdNRnRZDUGmlm7h5E9u4gPMdvIEJfAz4mXQ8Em8SzuT2wzNtlK";
        assert_eq!(carried("u:#p#", value, "v:#p#").unwrap(), value.replace("u:", "v:"));
        let changed = carried("u:#p#", value, "u:#canary#").unwrap();
        assert!(changed != value && pattern("u:#canary#").explains(&changed));
        let stored = json!(pattern("u:#canary#").sealed(&changed)).to_string();
        assert!(!stored.contains(&STANDARD.encode("canary")), "{stored}");
    }
}
