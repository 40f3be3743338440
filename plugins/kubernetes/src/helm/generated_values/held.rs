//! The values that a rendering holds anywhere, so that one which has only moved does not count as lost. No I/O.

use super::pattern::decoded;
use formwork_core_model::{Json, sha256_hex};
use formwork_secret::for_each_text;
use std::collections::BTreeSet;

/// The member of the drawn values that has the digests.
pub(crate) const HELD: &str = "held";
/// The length of the shortest word that counts within a longer text.
const SHORTEST_WORD: usize = 8;

/// Short digests of texts, of their words, and of the texts that they encode.
#[derive(Default)]
pub(crate) struct Held(BTreeSet<String>);

impl Held {
    pub(crate) fn of(objects: &[Json]) -> Self {
        let mut held = Self::default();
        for object in objects.iter().filter(|object| object["kind"] != "CustomResourceDefinition") {
            for_each_text(object, &mut |text| held.add(text));
        }
        held
    }

    pub(crate) fn parse(text: &str) -> Self {
        Self(text.split(' ').map(str::to_owned).collect())
    }

    pub(crate) fn into_text(self) -> String {
        Vec::from_iter(self.0).join(" ")
    }

    pub(super) fn add(&mut self, text: &str) {
        let words = text.split(|letter: char| !letter.is_alphanumeric() && letter != '-');
        self.0.extend(words.filter(|word| word.len() >= SHORTEST_WORD).chain([text]).map(digest));
        if let Some(inner) = decoded(text) {
            self.add(&inner);
        }
    }

    pub(super) fn has(&self, value: &str) -> bool {
        self.0.contains(&digest(value)) || decoded(value).is_some_and(|inner| self.has(&inner))
    }
}

fn digest(text: &str) -> String {
    sha256_hex(text.trim().as_bytes())[..10].to_owned()
}
