//! The record of a lookup: a value that a forma read while it was evaluated.

use formwork_core_model::Json;
use formwork_core_model::reserved::UNKNOWN_PLACEHOLDER;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The source of a lookup's values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LookupKind {
    /// A data source.
    Data,
    /// The outputs of a forma's stack.
    Stack,
    /// The outputs of a formation.
    Formation,
}

impl LookupKind {
    /// Its name on the wire.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Data => "data",
            Self::Stack => "stack",
            Self::Formation => "formation",
        }
    }

    /// The kind with this name.
    pub fn parse(name: &str) -> Option<Self> {
        [Self::Data, Self::Stack, Self::Formation].into_iter().find(|kind| kind.as_str() == name)
    }

    /// Names a lookup of this kind in a message.
    pub fn subject(self, name: &str) -> String {
        match self {
            Self::Data => format!("`{name}`"),
            Self::Stack | Self::Formation => format!("the outputs of the {} `{name}`", self.as_str()),
        }
    }
}

/// A lookup with its answer. It holds no secret, and no configuration of a target.
///
/// In `arguments` and `values`, `{"$secret": 0}` stands for a secret, and every other key that begins with `$` has one
/// more in front. `{"$unknown": 0}` stands for a planned output that was not known, and that the forma has not read.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Lookup {
    /// Its source.
    pub kind: LookupKind,
    /// The type of the data source, or the name of the stack or formation.
    pub name: String,
    /// The target of a data source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// The properties of a data source, or the names of the wanted outputs; null for all outputs.
    #[serde(default, skip_serializing_if = "Json::is_null")]
    pub arguments: Json,
    /// The answer, an object. It is null in the record of a stack if it was too large to keep.
    #[serde(default, skip_serializing_if = "Json::is_null")]
    pub values: Json,
    /// The references whose stored values the answer depends on, as the wire has them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub references: Vec<Json>,
}

impl Lookup {
    /// The most distinct lookups of one forma.
    pub const MAX_COUNT: usize = 100;
    /// The largest lookup that a forma keeps, in bytes of JSON.
    pub const MAX_BYTES: usize = 1 << 20;
    /// The largest size of all lookups of one forma, in bytes of JSON.
    pub const MAX_TOTAL_BYTES: usize = 8 << 20;

    /// The member of a target's capabilities that has the reason why they could not be read, in place of all others.
    pub const FAILURE: &'static str = "failure";
    /// The member of a target's capabilities with the labels of the sources that were expanded on a guess.
    pub const GUESSING_SOURCES: &'static str = "guessingSources";
    /// The member of a target's capabilities with the objects that sources leave out only because they exist. It has the
    /// label of such a source by the object's type and id.
    pub const RELIED_ON: &'static str = "reliedOn";

    /// Whether a type is `NAMESPACE::Target::Capabilities`: the data source, without arguments and without a schema, with
    /// which a plugin tells sources what a target offers.
    pub fn names_capabilities(type_name: &str) -> bool {
        type_name.split_once("::").is_some_and(|(_, name)| name == "Target::Capabilities")
    }

    /// Whether a type is `NAMESPACE::Target::Outline`: the data source with which a plugin describes a target's objects to
    /// sources. It has no effect and shows no contents, so whoever may plan may read it with any arguments.
    pub fn names_outline(type_name: &str) -> bool {
        type_name.split_once("::").is_some_and(|(_, name)| name == "Target::Outline")
    }

    /// Whether a type is `NAMESPACE::Target::Values`: the data source that gives a source one object with its secrets. Its
    /// `message` has the `type` and the `id` of that object, by which the server finds its stack.
    pub fn names_values(type_name: &str) -> bool {
        type_name.split_once("::").is_some_and(|(_, name)| name == "Target::Values")
    }

    /// Whether a type is one of the data sources that only sources read. Their failures are answers.
    pub fn serves_sources(type_name: &str) -> bool {
        let names = ["Target::Capabilities", "Target::Outline", "Target::Contents", "Target::Values"];
        type_name.split_once("::").is_some_and(|(_, name)| names.contains(&name))
    }

    /// Whether it asks for the [capabilities](Self::names_capabilities) of its target.
    pub fn is_of_capabilities(&self) -> bool {
        self.kind == LookupKind::Data && Self::names_capabilities(&self.name)
    }

    /// Whether a source was expanded on a guess, for lack of a complete answer to this lookup.
    pub fn is_guessed_by(&self, source: &str) -> bool {
        let labels = self.values[Self::GUESSING_SOURCES].as_array();
        self.is_of_capabilities() && labels.is_some_and(|labels| labels.iter().any(|label| label == source))
    }

    /// Whether both ask the same, as far as that can be told without their secrets.
    pub fn asks_as(&self, other: &Self) -> bool {
        (self.kind, &self.name, &self.target, &self.arguments)
            == (other.kind, &other.name, &other.target, &other.arguments)
    }

    /// Whether a member of a lookup's values stands for an output that is known only after an apply.
    pub fn is_unknown(value: &Json) -> bool {
        value.get(UNKNOWN_PLACEHOLDER).is_some()
    }

    /// Whether another answer is the same as its own, apart from the outputs that were [unknown](Self::is_unknown) to it.
    pub fn agrees_with(&self, values: &Json) -> bool {
        let Some((own, others)) = self.values.as_object().zip(values.as_object()) else {
            return self.values == *values;
        };
        others.keys().all(|name| own.contains_key(name))
            && own.iter().all(|(name, value)| Self::is_unknown(value) || others.get(name) == Some(value))
    }

    /// The outputs that it asks for, among the values of a lookup of all outputs.
    pub fn wanted_of(&self, all: &Json) -> Json {
        let (Some(names), Some(members)) = (self.arguments.as_array(), all.as_object()) else {
            return all.clone();
        };
        let is_wanted = |key: &str| names.iter().any(|name| name == key.strip_prefix('$').unwrap_or(key));
        let wanted = members.iter().filter(|(key, _)| is_wanted(key));
        Json::Object(wanted.map(|(key, value)| (key.clone(), value.clone())).collect())
    }

    /// Its size in bytes of JSON.
    pub fn size(&self) -> usize {
        serde_json::to_vec(self).map_or(usize::MAX, |bytes| bytes.len())
    }

    /// The limit that a forma with these lookups exceeds, as a clause.
    pub fn excess(lookups: &[Self]) -> Option<String> {
        if lookups.len() > Self::MAX_COUNT {
            return Some(format!("a forma can make at most {} distinct lookups", Self::MAX_COUNT));
        }
        let total = lookups.iter().map(Self::size).fold(0, usize::saturating_add);
        (total > Self::MAX_TOTAL_BYTES)
            .then(|| format!("the lookups of a forma can have at most {} MiB", Self::MAX_TOTAL_BYTES >> 20))
    }
}

impl fmt::Display for Lookup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.kind.subject(&self.name))
    }
}
