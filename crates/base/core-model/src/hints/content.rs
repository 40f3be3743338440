//! The content of an object, and the attributes that reveal it.
//!
//! The content is an object's payload, such as the text of a file. A spelling is one property that can hold it,
//! such as plain text or Base64.

use crate::{Path, Stored};
use serde::{Deserialize, Serialize};

/// Top-level properties that are spellings of one value, and the attributes that are computed from that value. The names
/// match `ContentHint` in `@formae`.
///
/// A plugin gets a secret in one of the properties as plain text, and cannot know that it is one. Its reads may return
/// the secret in another spelling, and a checksum lets anyone test a guess.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ContentHint {
    /// The spellings that a read may return.
    pub properties: Vec<String>,
    /// The spelling that the plugin knows to be secret. It reports no content, size or checksum of such an object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_property: Option<String>,
    /// The attributes that are secret if the content is.
    pub checksums: Vec<String>,
    /// The attributes that are stored in the clear, but not shown, if the content is secret.
    pub sizes: Vec<String>,
    /// The attribute with the object's Unix permissions, in octal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mode: Option<String>,
    /// Whether an object cannot be declared without its content.
    pub required: bool,
}

impl ContentHint {
    /// The paths of the spellings that a read may return.
    pub fn property_paths(&self) -> Vec<Path> {
        paths(&self.properties)
    }

    /// The path of the secret spelling.
    pub fn secret_path(&self) -> Option<Path> {
        self.secret_property.as_deref().map(|key| Path::of([key]))
    }

    /// The paths of all spellings.
    pub fn spelling_paths(&self) -> Vec<Path> {
        paths(self.properties.iter().chain(&self.secret_property))
    }

    /// The paths of the checksums.
    pub fn checksum_paths(&self) -> Vec<Path> {
        paths(&self.checksums)
    }

    /// The attributes that are computed from the content.
    pub fn derived_keys(&self) -> impl Iterator<Item = &String> {
        self.checksums.iter().chain(&self.sizes)
    }

    /// The keys of a response that reveal the content, or something about it.
    pub fn revealing_keys(&self) -> impl Iterator<Item = &String> {
        self.properties.iter().chain(self.derived_keys())
    }

    /// Whether the permissions among an object's attributes keep other users than its owner and its group from reading it.
    pub fn is_private(&self, attributes: &Stored) -> bool {
        let bits = || {
            let mode = attributes.at(&Path::of([self.mode.as_deref()?]))?;
            u32::from_str_radix(mode.as_plain()?.as_str()?, 8).ok()
        };
        bits().is_some_and(|bits| bits & 0o004 == 0)
    }
}

fn paths<'k>(keys: impl IntoIterator<Item = &'k String>) -> Vec<Path> {
    keys.into_iter().map(|key| Path::of([key.as_str()])).collect()
}

/// The usual names of a content and its attributes, for types that cannot declare them. A guess may be wrong, so it only
/// hides values that are shown, and changes no plan and no state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ContentNames {
    /// The start of the name of a content.
    pub prefix: &'static str,
    /// The words, in lower case, of which the name of a checksum contains one.
    pub checksum_words: &'static [&'static str],
    /// The whole names of other attributes that are computed from a content.
    pub derived: &'static [&'static str],
}

impl ContentNames {
    /// Builds a hint from the properties that begin with the prefix, and the attributes that are named like
    /// checksums.
    pub(super) fn guess(&self, properties: &[&str], attributes: &[&str]) -> ContentHint {
        let mut content = ContentHint::default();
        for name in properties.iter().filter(|name| name.starts_with(self.prefix)) {
            content.properties.push((*name).to_owned());
        }
        for name in attributes {
            let lower = name.to_ascii_lowercase();
            if self.checksum_words.iter().any(|word| lower.contains(word)) || self.derived.contains(name) {
                content.checksums.push((*name).to_owned());
            }
        }
        content
    }
}

/// The attribute that stands for the content of a type's objects. A change of it is drift.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct ContentAttribute {
    /// Its name.
    pub attribute: String,
    /// The properties that declare the content. The first that is set is the one that changes with each new content.
    pub sources: Vec<String>,
    /// The other properties whose update writes the content again.
    #[serde(default)]
    pub rewritten_by: Vec<String>,
    /// A write also changes the attribute of the objects that agree in this property, as the versions of one secret do.
    pub shared_by: Option<String>,
}
