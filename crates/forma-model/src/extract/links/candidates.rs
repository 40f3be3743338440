//! The properties that a value could refer to, and the choice among them.

use super::Linkable;
use formwork_core_model::{Json, Path, Segment};
use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};

/// The properties that name an object, in the order in which they are preferred if they are equal.
const NAMING: [&str; 3] = ["name", "arn", "id"];
/// Values that name nothing, though some types have them as their id.
const MEANINGLESS: [&str; 5] = ["none", "default", "true", "false", "null"];
/// The shortest output that is unlikely to equal an unrelated value, in bytes.
const DISTINCT: usize = 8;
/// The shortest value that is looked for inside strings, in bytes.
const EMBEDDABLE: usize = 10;

/// A top-level string property of an object.
#[derive(Clone, Copy)]
pub(super) struct Candidate<'a> {
    pub(super) object: usize,
    pub(super) key: &'a str,
    pub(super) value: &'a str,
    pub(super) is_secret: bool,
    /// Whether the provider chose the value: it is nowhere in the object's declaration.
    is_generated: bool,
}

/// Where a value is used.
pub(super) struct Place<'p> {
    pub(super) user: Option<usize>,
    /// The objects that it may refer to, if they are known.
    pub(super) among: Option<&'p BTreeSet<usize>>,
    pub(super) path: &'p Path,
}

impl Place<'_> {
    fn keys(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.path.segments().iter().filter_map(|segment| match segment {
            Segment::Key(key) => Some(&**key),
            Segment::Index(_) => None,
        })
    }

    /// The nearest key, without a plural ending: `subnet_id` for `subnet_ids[0]`.
    fn key(&self) -> String {
        self.keys().next_back().unwrap_or_default().trim_end_matches('s').to_ascii_lowercase()
    }

    /// Whether the value is a name that the author chose, which other objects often have too.
    fn is_own_name(&self) -> bool {
        let mut keys = self.keys();
        matches!(
            (keys.next(), keys.next()),
            (Some("name" | "description"), None) | (Some("tags" | "labels"), _)
        )
    }
}

pub(super) struct Candidates<'a> {
    objects: &'a [Linkable],
    by_object: Vec<Vec<Candidate<'a>>>,
    by_value: HashMap<&'a str, Vec<Candidate<'a>>>,
}

/// It holds secrets.
impl std::fmt::Debug for Candidates<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Candidates").finish_non_exhaustive()
    }
}

impl<'a> Candidates<'a> {
    pub(super) fn new(objects: &'a [Linkable]) -> Self {
        let by_object: Vec<_> = objects.iter().enumerate().map(|(at, object)| of(at, object)).collect();
        let mut by_value: HashMap<&str, Vec<_>> = HashMap::new();
        for candidate in by_object.iter().flatten() {
            by_value.entry(candidate.value).or_default().push(*candidate);
        }
        Self { objects, by_object, by_value }
    }

    /// The secrets of these objects that a string contains, generated ones first.
    pub(super) fn secrets_in(&self, text: &str, among: &BTreeSet<usize>) -> Vec<Candidate<'a>> {
        if text.len() < DISTINCT {
            return Vec::new();
        }
        let all = among.iter().flat_map(|object| &self.by_object[*object]);
        let secrets = all.filter(|it| it.value.len() >= DISTINCT && self.is_secret_in(it, text));
        let mut secrets: Vec<_> = secrets.copied().collect();
        secrets.sort_by_key(|it| !it.is_generated);
        secrets
    }

    /// Whether a string contains a secret of any object, however short.
    pub(super) fn has_any_secret(&self, text: &str) -> bool {
        self.by_object.iter().flatten().any(|it| self.is_secret_in(it, text))
    }

    fn is_secret_in(&self, candidate: &Candidate<'_>, text: &str) -> bool {
        candidate.is_secret
            && text.contains(candidate.value)
            && self.by_value.get(candidate.value).is_some_and(|same| same.iter().all(|it| it.is_secret))
    }

    /// Whether an object has a secret that its provider chose.
    pub(super) fn generates_secret(&self, object: usize) -> bool {
        self.by_object[object].iter().any(|it| it.is_secret && it.is_generated)
    }

    /// The property that a value most likely comes from; `None` if two objects are equally likely.
    pub(super) fn equal(&self, text: &str, place: &Place<'_>) -> Option<Candidate<'a>> {
        let key = place.key();
        let is_plausible = |it: &&Candidate<'_>| {
            let is_allowed = match place.among {
                Some(among) => among.contains(&it.object),
                None => is_identifier(it) || NAMING.contains(&it.key) && self.affinity(it, &key) == 2,
            };
            is_allowed && Some(it.object) != place.user && (it.is_generated || !place.is_own_name())
        };
        let rank = |it: &Candidate<'_>| {
            let depth = self.objects[it.object].dependencies.as_ref().map_or(0, Vec::len);
            (it.is_secret, !NAMING.contains(&it.key), Reverse(self.affinity(it, &key)), depth)
        };
        let plausible: Vec<&Candidate<'a>> = self.by_value.get(text)?.iter().filter(is_plausible).collect();
        let best = plausible.iter().map(|it| rank(it)).min()?;
        let mut objects = plausible.iter().filter(|it| rank(it) == best).map(|it| it.object);
        let object = objects.next().filter(|first| objects.all(|other| other == *first))?;
        let preference = |it: &&Candidate<'_>| {
            let matched = if key.ends_with(it.key) { it.key.len() } else { 0 };
            (Reverse(matched), NAMING.iter().position(|key| *key == it.key).unwrap_or(NAMING.len()))
        };
        plausible.into_iter().filter(|it| it.object == object).min_by_key(preference).copied()
    }

    /// The generated values inside a string with their offsets, in order and without overlap. The `secrets` win, then longer ones.
    pub(super) fn within(
        &self,
        text: &str,
        place: &Place<'_>,
        secrets: &[Candidate<'a>],
    ) -> Vec<(usize, Candidate<'a>)> {
        let Some(among) = place.among.filter(|_| text.len() > EMBEDDABLE) else { return Vec::new() };
        let all = among.iter().flat_map(|object| &self.by_object[*object]);
        let values = all.filter(|it| it.is_generated && !it.is_secret && it.value.len() >= EMBEDDABLE);
        let values: BTreeSet<_> = values
            .filter(|it| text.contains(it.value))
            .map(|it| (Reverse(it.value.len()), it.value))
            .collect();
        let mut found: Vec<(usize, Candidate<'a>)> = Vec::new();
        let public =
            values.into_iter().filter_map(|(_, value)| self.equal(value, place).filter(|it| !it.is_secret));
        for candidate in secrets.iter().copied().chain(public) {
            for (start, _) in text.match_indices(candidate.value) {
                let end = start + candidate.value.len();
                let is_word = !text[..start].ends_with(char::is_alphanumeric)
                    && !text[end..].starts_with(char::is_alphanumeric);
                if is_word && found.iter().all(|(at, it)| end <= *at || at + it.value.len() <= start) {
                    found.push((start, candidate));
                }
            }
        }
        found.sort_by_key(|(start, _)| *start);
        found
    }

    /// How well a key names a candidate's type: 2 for `role` and `IAM::Role`, 1 for `role` and `IAM::RolePolicy`.
    fn affinity(&self, candidate: &Candidate<'_>, key: &str) -> u8 {
        let type_name = self.objects[candidate.object].type_name.as_str().to_ascii_lowercase();
        let noun = key.rsplit('_').find(|word| !word.is_empty() && !NAMING.contains(word));
        noun.map_or(0, |noun| u8::from(type_name.contains(noun)) + u8::from(type_name.ends_with(noun)))
    }
}

/// Whether a value is an id that a provider generated.
fn is_identifier(candidate: &Candidate<'_>) -> bool {
    candidate.is_generated && NAMING.contains(&candidate.key) && candidate.value.len() >= DISTINCT
}

fn of(position: usize, object: &Linkable) -> Vec<Candidate<'_>> {
    let declared = object.declaration.expose().as_object();
    let declared: BTreeSet<&str> = declared.into_iter().flatten().filter_map(|(_, it)| it.as_str()).collect();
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
    let is_telling = |it: &Candidate<'_>| {
        // Short words such as `STANDARD` are a provider's defaults, and `us-east-1` is shared by all.
        let is_distinct = it.value.len() >= DISTINCT
            && !it.value.chars().all(|letter| letter.is_alphabetic() || letter == '_')
            && !matches!(it.key, "region" | "project" | "location")
            && !it.key.ends_with("_region");
        let is_naming = NAMING.contains(&it.key) && !MEANINGLESS.contains(&it.value);
        !it.value.is_empty() && (it.is_secret || is_naming || it.is_generated && is_distinct)
    };
    secrets.chain(public).filter(is_telling).collect()
}
