//! Finds the generated fields whose values only work together, such as a password and its hash, or a certificate and
//! its key.

use super::find::Field;
use super::pattern::{decoded_word, is_hash_of};
use super::pem::Keys;
use formwork_core_model::sha256_hex;

/// The length from which a part counts anywhere in another one. A shorter one could be in a checksum by chance.
const SHORTEST_WITHIN: usize = 8;
/// The length of the longest password that `bcrypt` takes.
const LONGEST_PASSWORD: usize = 72;

/// The generated contents of a field.
struct Contents {
    /// Its parts that no other field has by chance, and the texts that those encode.
    parts: Vec<String>,
    keys: Keys,
    /// Its hashes of generated passwords.
    hashes: Vec<String>,
    /// The checksums of its value and its parts.
    checksums: Vec<String>,
    /// Whether it is a pod's annotation, whose checksum only has to change.
    is_of_pods: bool,
}

impl Contents {
    /// Extracts the generated parts of a field's value, with their keys, password hashes and checksums.
    fn from_field(field: &Field, value: &str, is_of_pods: bool) -> Self {
        let mut parts = field.pattern.distinctive_parts(value);
        let encoded = |part: &String| decoded_word(part).filter(|text| text.len() >= SHORTEST_WITHIN);
        let within: Vec<String> = parts.iter().filter_map(encoded).collect();
        parts.extend(within);
        let mut keys = Keys::default();
        for part in &parts {
            keys.add(part);
        }
        let texts = parts.iter().map(String::as_str).chain([value]);
        let checksums = texts.map(|text| sha256_hex(text.as_bytes())).collect();
        Self { parts, keys, hashes: field.pattern.hashes_of_generated(value), checksums, is_of_pods }
    }

    /// Whether this field contains a part, a key, a signature, a checksum or a password hash of the `other` field.
    fn depend_on(&self, other: &Self) -> bool {
        let has = |part: &String| {
            self.parts
                .iter()
                .any(|own| own == part || part.len() >= SHORTEST_WITHIN && own.contains(part.as_str()))
        };
        let has_hash_of = |part: &String| {
            part.len() <= LONGEST_PASSWORD && self.hashes.iter().any(|hash| is_hash_of(hash, part.as_bytes()))
        };
        if other.parts.iter().any(has) || self.keys.depend_on(&other.keys) {
            return true;
        }
        // A checksum in a pod's annotation only has to change, so it ties no fields together.
        if self.is_of_pods || other.is_of_pods || other.parts.is_empty() {
            return false;
        }
        other.checksums.iter().any(has) || other.parts.iter().any(has_hash_of)
    }
}

/// For each field, the first one of its group: they share a generated part, or one has a hash of another, its public key or
/// its signature. `values` are those of one rendering.
pub(super) fn groups(fields: &[Field], values: &[String], are_of_pods: &[bool]) -> Vec<usize> {
    let contents: Vec<Contents> =
        (0..fields.len()).map(|at| Contents::from_field(&fields[at], &values[at], are_of_pods[at])).collect();
    let mut groups: Vec<usize> = (0..fields.len()).collect();
    for (later, own) in contents.iter().enumerate() {
        for (earlier, other) in contents[..later].iter().enumerate() {
            // Groups are merged under the lower of their two numbers.
            let low = groups[earlier].min(groups[later]);
            let high = groups[earlier].max(groups[later]);
            if low != high && (own.depend_on(other) || other.depend_on(own)) {
                for group in groups.iter_mut().filter(|group| **group == high) {
                    *group = low;
                }
            }
        }
    }
    groups
}
