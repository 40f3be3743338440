//! The values that a chart generates, such as passwords, certificates and timestamps.
//!
//! The client finds them by rendering the chart with placeholders (fixed results) for the functions that generate
//! them, and replaces each with a reference into one Secret of the release. The plugin fills that Secret once, from the
//! live objects or else from one rendering, so the values fit together even if the first apply is interrupted, and
//! every clone of the project gets the same ones. Each value is stored with its pattern (its fixed text and its
//! generated parts), which shows whether an edit concerns it.
//!
//! | file | job |
//! |---|---|
//! | `calls.rs`, `placeholders.tpl`, `strings.tpl`, `view.rs` | a private view of the chart that calls the placeholders |
//! | `pattern.rs`, `pem.rs` | the fixed text and the generated parts of a field; the contents of certificates |
//! | `find.rs`, `groups.rs` | from the renderings to the entries |
//! | `copies.rs`, `traces.rs` | the values that `lookup` finds, and the fields that are made from them |
//! | `settle.rs` | the value of each entry, in the plugin |

pub(crate) mod calls;
pub(crate) mod copies;
pub(crate) mod find;
mod groups;
pub(crate) mod pattern;
pub(crate) mod pem;
pub(crate) mod settle;
pub(crate) mod traces;
pub(crate) mod view;

use super::render_context::Address;
use crate::object::items;
use copies::{Copies, Source};
use formwork_core_model::{Json, sha256_hex};
use pattern::Pattern;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The `type` of the Secret.
pub(crate) const SECRET_TYPE: &str = "formwork/helm-generated";
/// Its key that holds the list of [`Entry`].
pub(crate) const INDEX: &str = "index";
/// The prefix of the Secret's key for the drawn values, which one rendering has newly generated. The rest of the key
/// changes when new values are needed.
pub(crate) const DRAWN: &str = "drawn-";
/// The prefix of the Secret's key for the patterns of that rendering.
pub(crate) const DRAWN_PATTERNS: &str = "patterns-";
/// The member of the JSON that is stored for a value which is not a string. A reference selects it.
pub(crate) const JSON_MEMBER: &str = "value";
/// The key and the value of the [watching](Entry::watching) entry, and its group.
pub(crate) const WATCH: &str = "watched-lookups";
const NO_GROUP: usize = 1 << 30;

/// A field with a generated value.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Entry {
    /// The value's key in the Secret.
    pub(crate) key: String,
    pub(crate) api_version: String,
    pub(crate) kind: String,
    pub(crate) namespace: String,
    /// Empty for a hook whose name is generated too.
    pub(crate) name: String,
    /// The steps to the field. An item of a list goes by its `name`, or else by its position.
    pub(crate) path: Vec<String>,
    pub(crate) nature: Nature,
    /// For [`Nature::Restart`], a digest of the release's ConfigMaps and Secrets. Otherwise a digest that release 0.2.0
    /// compares in place of patterns.
    pub(crate) inputs: String,
    /// The same for all entries whose values are equal.
    pub(crate) twins: usize,
    /// The same for all entries whose values only work together.
    pub(crate) group: usize,
    /// The requests to regenerate its group. Each is honoured once.
    pub(crate) requests: Vec<String>,
    /// `None` in an entry of release 0.2.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) pattern: Option<Pattern>,
    /// Whether the value is not a string, and so is stored as JSON.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_json: bool,
    /// Whether the chart's own value does not fit the pattern, which then can only be compared with other patterns.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_irregular: bool,
    /// The revision of the release's phases, if they have upgrade hooks. It omits the generated fields, so an edit of those alone
    /// would run no hook. It is not stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) revision: Option<String>,
    /// The looked-up values that it is made from.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "copies::encoded")]
    pub(crate) copies: Option<Copies>,
}

/// The purpose of a generated value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Nature {
    /// Its generated parts must stay.
    #[default]
    Text,
    /// The same, in an entry of release 0.2.0 that has a password's hash.
    Hash,
    /// An annotation that is there to restart pods. It changes with its pattern, and with the release's ConfigMaps and Secrets.
    Restart,
}

impl Entry {
    /// An entry without a field, which only has the values that a rendering depends on.
    pub(crate) fn watching(copies: Copies) -> Self {
        let (pattern, copies) = (Some(Pattern::literal(WATCH)), Some(copies));
        Self { key: WATCH.to_owned(), twins: NO_GROUP, group: NO_GROUP, pattern, copies, ..Self::default() }
    }

    /// The field, as messages name it.
    pub(crate) fn shown(&self) -> String {
        format!("`{}` of {} `{}`", self.path.join("."), self.kind, self.name)
    }

    pub(crate) fn sources(&self) -> &[Source] {
        self.copies.as_ref().map_or(&[], |copies| &copies.sources)
    }

    /// The values that it copies from outside the release.
    pub(crate) fn foreign_sources(&self) -> impl Iterator<Item = &Source> {
        let is_foreign = move |source: &&Source| {
            self.copies.as_ref().is_some_and(|copies| copies.foreign.contains(&source.object))
        };
        self.sources().iter().filter(is_foreign)
    }

    /// Whether it has both copied and generated parts.
    pub(crate) fn is_mixed(&self) -> bool {
        self.copies.is_some() && !self.pattern.as_ref().is_some_and(Pattern::is_literal)
    }

    /// Whether its value was given to it, and says nothing about how the chart would generate one.
    pub(crate) fn is_given(&self) -> bool {
        self.copies.is_some() || self.pattern.as_ref().is_some_and(Pattern::is_literal)
    }

    /// Whether a looked-up value is from this very field.
    pub(crate) fn is_place_of(&self, source: &Source) -> bool {
        self.is_in(&source.object) && source.key() == self.path.last().map(String::as_str)
    }

    /// Whether it is a field of this object.
    pub(crate) fn is_in(&self, object: &Address) -> bool {
        self.kind == object.kind
            && self.name == object.name
            && (object.namespace.is_empty() || self.namespace == object.namespace)
    }

    /// The advice to set `regenerate` for the field, with a number above those of its current requests.
    pub(crate) fn regenerate_hint(&self) -> String {
        let numbers =
            self.requests.iter().filter_map(|request| request.rsplit('=').next()?.parse::<u32>().ok());
        let next = u64::from(numbers.max().unwrap_or(0)) + 1;
        let [narrowest, _] = request_names(&self.name, &self.path);
        format!("set `regenerate {{ [\"{narrowest}\"] = \"{next}\" }}`")
    }

    /// The field's value in an object, as it is stored.
    pub(crate) fn value_in(&self, object: &Json) -> Option<String> {
        let mut value = object;
        for step in &self.path {
            let named = items(value).iter().find(|item| item["name"] == **step);
            value = named.or_else(|| value.get(step)).or_else(|| value.get(step.parse::<usize>().ok()?))?;
        }
        Some(stored_text(value, self.is_json))
    }
}

/// A field's value as it is stored. YAML reads a random string as a number if it happens to look like one.
fn stored_text(value: &Json, is_json: bool) -> String {
    match value {
        _ if is_json => serde_json::json!({ JSON_MEMBER: value }).to_string(),
        Json::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// The names by which `regenerate` selects a field: `OBJECT/KEY` if it is a key of a Secret or a ConfigMap, and `OBJECT`.
pub(crate) fn request_names(object: &str, path: &[String]) -> [String; 2] {
    let narrowest = match path {
        [field, key] if ["data", "stringData", "binaryData"].contains(&field.as_str()) => {
            format!("{object}/{key}")
        }
        _ => object.to_owned(),
    };
    [narrowest, object.to_owned()]
}

/// A request to regenerate, as entries have it. They are secrets, so with its slash the name would be masked in hints.
pub(crate) fn recorded_request(name: &str, request: &str) -> String {
    format!("{}={request}", name.replace('/', " "))
}

/// The requests of all these entries.
pub(crate) fn requests_of(entries: &[Entry]) -> BTreeSet<String> {
    entries.iter().flat_map(|entry| entry.requests.clone()).collect()
}

/// The name of a release's Secret of generated values.
pub(crate) fn secret_name(release: &str) -> String {
    format!("formwork.helm.{release}.generated")
}

/// A digest that is the same for entries as they are declared and as they are stored, which seals their passwords.
pub(crate) fn digest_of_patterns(entries: &[Entry]) -> String {
    let comparable = |entry: &Entry| {
        let pattern = entry.pattern.as_ref().filter(|pattern| !pattern.has_credentials());
        serde_json::json!([entry.key, entry.requests, pattern])
    };
    sha256_hex(entries.iter().map(comparable).collect::<Json>().to_string().as_bytes())
}
