//! Finds the property of another object that a literal value most likely came from, so that the value can be
//! written as a reference.

use super::Linkable;
use super::identifiers::{Evidence, evidence, is_distinct, of_read};
use formwork_core_model::{Json, Path};
use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};

/// The properties that name an object, in the order in which they are preferred if they are equal.
pub(super) const NAMING_KEYS: [&str; 3] = ["name", "arn", "id"];
/// Values that name nothing, though some types have them as their id.
const MEANINGLESS: [&str; 5] = ["none", "default", "true", "false", "null"];
/// The shortest output that is unlikely to equal an unrelated value, in bytes.
pub(super) const MIN_DISTINCT_LEN: usize = 8;
/// The shortest value that is looked for inside strings, in bytes.
const MIN_EMBEDDED_LEN: usize = 10;
/// The longest value that is looked for inside strings without a known dependency, and the longest such string, in bytes.
const MAX_EMBEDDED_LEN: usize = 256;
const MAX_SEARCHED_LEN: usize = 64 << 10;
/// The key of a candidate that is an object's native id, and none of its properties.
pub(super) const NATIVE_ID: &str = "$native_id";

/// A top-level string property of an object.
#[derive(Clone, Copy)]
pub(super) struct Candidate<'a> {
    pub(super) object: usize,
    pub(super) key: &'a str,
    pub(super) value: &'a str,
    pub(super) is_secret: bool,
    /// Whether the provider chose the value: it is nowhere in the object's declaration.
    pub(super) is_generated: bool,
}

/// Where a value is used.
pub(super) struct ValueUse<'p> {
    /// The position of the object that has the value; `None` for an output.
    pub(super) user: Option<usize>,
    /// The objects that it may refer to, if they are known.
    pub(super) among: Option<&'p BTreeSet<usize>>,
    pub(super) path: &'p Path,
}

impl ValueUse<'_> {
    /// The nearest key, without a plural ending: `subnet_id` for `subnet_ids[0]`.
    pub(super) fn key(&self) -> String {
        self.path.keys().next_back().unwrap_or_default().trim_end_matches('s').to_ascii_lowercase()
    }

    /// Whether the value is a name that the author chose, which other objects often have too.
    fn is_own_name(&self) -> bool {
        let mut keys = self.path.keys();
        matches!(
            (keys.next(), keys.next()),
            (Some("name" | "description"), None) | (Some("tags" | "labels"), _)
        )
    }
}

/// The properties that can be referred to, indexed by object and by value.
pub(super) struct Candidates<'a> {
    objects: &'a [Linkable],
    by_object: Vec<Vec<Candidate<'a>>>,
    by_value: HashMap<&'a str, Vec<Candidate<'a>>>,
}

/// Omits the fields, which hold secrets.
impl std::fmt::Debug for Candidates<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Candidates").finish_non_exhaustive()
    }
}

impl<'a> Candidates<'a> {
    pub(super) fn new(objects: &'a [Linkable]) -> Self {
        let by_object: Vec<_> =
            objects.iter().enumerate().map(|(at, object)| candidates_of(at, object)).collect();
        let mut by_value: HashMap<&str, Vec<_>> = HashMap::new();
        for candidate in by_object.iter().flatten() {
            by_value.entry(candidate.value).or_default().push(*candidate);
        }
        Self { objects, by_object, by_value }
    }

    /// The secrets of these objects that a string contains, generated ones first.
    pub(super) fn secrets_in(&self, text: &str, among: &BTreeSet<usize>) -> Vec<Candidate<'a>> {
        if text.len() < MIN_DISTINCT_LEN {
            return Vec::new();
        }
        let all = among.iter().flat_map(|object| &self.by_object[*object]);
        let secrets = all.filter(|candidate| {
            candidate.value.len() >= MIN_DISTINCT_LEN && self.is_secret_in(candidate, text)
        });
        let mut secrets: Vec<_> = secrets.copied().collect();
        secrets.sort_by_key(|candidate| !candidate.is_generated);
        secrets
    }

    /// Whether a string contains a secret of any object, however short.
    pub(super) fn has_any_secret(&self, text: &str) -> bool {
        self.by_object.iter().flatten().any(|candidate| self.is_secret_in(candidate, text))
    }

    /// Whether `text` contains a secret candidate whose value no object has in a public property.
    fn is_secret_in(&self, candidate: &Candidate<'_>, text: &str) -> bool {
        candidate.is_secret
            && text.contains(candidate.value)
            && self.by_value.get(candidate.value).is_some_and(|same| same.iter().all(|other| other.is_secret))
    }

    /// Whether any object can be referred to by this value.
    pub(super) fn has(&self, value: &str) -> bool {
        self.by_value.contains_key(value)
    }

    /// Whether an object has a secret that its provider chose.
    pub(super) fn generates_secret(&self, object: usize) -> bool {
        self.by_object[object].iter().any(|candidate| candidate.is_secret && candidate.is_generated)
    }

    /// The property that a value most likely comes from; `None` if two objects are equally likely.
    pub(super) fn equal(&self, text: &str, place: &ValueUse<'_>) -> Option<Candidate<'a>> {
        let key = place.key();
        let reason = |candidate: &Candidate<'_>| match place.among {
            Some(among) => among.contains(&candidate.object).then_some(Evidence::Dependency),
            None => evidence(self.objects, candidate, place),
        };
        let is_plausible = |candidate: &&Candidate<'_>| {
            reason(candidate).is_some()
                && Some(candidate.object) != place.user
                && (candidate.is_generated || !place.is_own_name())
        };
        // Lower is better: the evidence, public values, naming keys, types that the key names, then fewer dependencies.
        let rank = |candidate: &Candidate<'_>| {
            let depth = self.objects[candidate.object].dependencies.as_ref().map_or(0, Vec::len);
            (
                reason(candidate),
                candidate.is_secret,
                place.among.is_some() && !NAMING_KEYS.contains(&candidate.key),
                Reverse(affinity(&self.objects[candidate.object], &key)),
                depth,
            )
        };
        let plausible: Vec<&Candidate<'a>> = self.by_value.get(text)?.iter().filter(is_plausible).collect();
        let best = plausible.iter().map(|candidate| rank(candidate)).min()?;
        let mut objects =
            plausible.iter().filter(|candidate| rank(candidate) == best).map(|candidate| candidate.object);
        let object = objects.next().filter(|first| objects.all(|other| other == *first))?;
        // Within that object, prefer the property that the key ends with, such as `arn` for `role_arn`.
        let preference = |candidate: &&Candidate<'_>| {
            let matched = if key.ends_with(candidate.key) { candidate.key.len() } else { 0 };
            (
                Reverse(matched),
                NAMING_KEYS.iter().position(|key| *key == candidate.key).unwrap_or(NAMING_KEYS.len()),
            )
        };
        plausible.into_iter().filter(|candidate| candidate.object == object).min_by_key(preference).copied()
    }

    /// The generated values inside a string with their offsets, in order and without overlap. The `secrets` win, then longer ones.
    pub(super) fn within(
        &self,
        text: &str,
        place: &ValueUse<'_>,
        secrets: &[Candidate<'a>],
    ) -> Vec<(usize, Candidate<'a>)> {
        if text.len() <= MIN_EMBEDDED_LEN {
            return Vec::new();
        }
        let Some(among) = place.among else { return self.ids_within(text, place) };
        let all = among.iter().flat_map(|object| &self.by_object[*object]);
        let values = all.filter(|candidate| {
            candidate.is_generated && !candidate.is_secret && candidate.value.len() >= MIN_EMBEDDED_LEN
        });
        let values: BTreeSet<_> = values
            .filter(|candidate| text.contains(candidate.value))
            .map(|candidate| (Reverse(candidate.value.len()), candidate.value))
            .collect();
        let mut found: Vec<(usize, Candidate<'a>)> = Vec::new();
        let public = values
            .into_iter()
            .filter_map(|(_, value)| self.equal(value, place).filter(|candidate| !candidate.is_secret));
        for candidate in secrets.iter().copied().chain(public) {
            for (start, _) in text.match_indices(candidate.value) {
                let end = start + candidate.value.len();
                let is_word = !text[..start].ends_with(char::is_alphanumeric)
                    && !text[end..].starts_with(char::is_alphanumeric);
                if is_word && found.iter().all(|(at, other)| end <= *at || at + other.value.len() <= start) {
                    found.push((start, candidate));
                }
            }
        }
        found.sort_by_key(|(start, _)| *start);
        found
    }

    /// The generated ids inside a string. Its pieces are looked up, so the work does not grow with the number of objects.
    fn ids_within(&self, text: &str, place: &ValueUse<'_>) -> Vec<(usize, Candidate<'a>)> {
        let is_declared = place.user.is_some_and(|user| self.objects[user].is_declared_by_provider());
        if !is_declared || text.len() > MAX_SEARCHED_LEN {
            return Vec::new();
        }
        // The ARN of the bucket `shop` is no part of that of `shop-logs`.
        let is_separator = |letter: char| !letter.is_alphanumeric() && !matches!(letter, '-' | '_' | '.');
        let mut starts = vec![0];
        let mut ends = Vec::new();
        for (at, separator) in text.match_indices(is_separator) {
            ends.push(at);
            starts.push(at + separator.len());
        }
        ends.push(text.len());
        let mut found = Vec::new();
        let mut done = 0;
        for start in starts {
            if start < done {
                continue;
            }
            let first = ends.partition_point(|end| *end < start + MIN_EMBEDDED_LEN);
            let last = ends.partition_point(|end| *end <= start + MAX_EMBEDDED_LEN);
            let mut pieces = ends[first..last].iter().rev().map(|end| &text[start..*end]);
            let Some(longest) = pieces.find(|piece| self.has(piece)) else { continue };
            done = start + longest.len();
            if let Some(candidate) = self.equal(longest, place)
                && candidate.is_generated
                && !candidate.is_secret
                && is_distinct(longest)
            {
                found.push((start, candidate));
            }
        }
        found
    }
}

/// How well a key names an object's type: 2 for `role` and `IAM::Role`, 1 for `role` and `IAM::RolePolicy`.
pub(super) fn affinity(object: &Linkable, key: &str) -> u8 {
    let type_name = object.type_name.as_str().to_ascii_lowercase();
    let noun = key.rsplit('_').find(|word| !word.is_empty() && !NAMING_KEYS.contains(word));
    noun.map_or(0, |noun| u8::from(type_name.contains(noun)) + u8::from(type_name.ends_with(noun)))
}

/// The properties of an object that are distinctive enough to be referred to: secrets, names and generated values.
fn candidates_of(position: usize, object: &Linkable) -> Vec<Candidate<'_>> {
    if let Some(read) = &object.origin.read {
        return of_read(position, &object.properties, read);
    }
    let declared = object.declaration.expose().as_object();
    let declared: BTreeSet<&str> =
        declared.into_iter().flatten().filter_map(|(_, value)| value.as_str()).collect();
    let candidate = |key, value, is_secret| Candidate {
        object: position,
        key,
        value,
        is_secret,
        is_generated: !declared.contains(value),
    };
    let secrets =
        object.secrets.iter().map(|(key, value)| candidate(key.as_str(), value.expose().as_str(), true));
    let properties = object.properties.as_object().into_iter().flatten();
    let is_public = |(key, _): &(&String, &Json)| object.secrets.iter().all(|(secret, _)| secret != *key);
    let public =
        properties.filter(is_public).filter_map(|(key, value)| Some(candidate(key, value.as_str()?, false)));
    let is_distinctive = |candidate: &Candidate<'_>| {
        // Short words such as `STANDARD` are a provider's defaults, and `us-east-1` is shared by all.
        let is_distinct = candidate.value.len() >= MIN_DISTINCT_LEN
            && !candidate.value.chars().all(|letter| letter.is_alphabetic() || letter == '_')
            && !matches!(candidate.key, "region" | "project" | "location")
            && !candidate.key.ends_with("_region");
        let is_naming = NAMING_KEYS.contains(&candidate.key) && !MEANINGLESS.contains(&candidate.value);
        !candidate.value.is_empty()
            && (candidate.is_secret || is_naming || candidate.is_generated && is_distinct)
    };
    secrets.chain(public).filter(is_distinctive).collect()
}
