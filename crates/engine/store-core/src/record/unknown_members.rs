//! Carries the members that a type does not know from a stored document into its replacement.
//!
//! Three documents take part: the stored one, the known one, which is the stored one decoded and encoded again, and the
//! new one. A member is unknown if the stored document has it and the known one does not. So no type has to declare
//! anything, and a known member that the new document lacks stays removed.

use super::decode;
use formwork_core_model::Json;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, json};

/// Encodes a value with the members of a stored document that its type does not know.
///
/// Such a member stays as long as the object that holds it does. In an array, that is an item which is unchanged,
/// wherever it moves, or one that is changed in its place. Nothing is kept of a document that cannot be decoded.
pub fn encode_over<T: Serialize + DeserializeOwned>(new: &T, stored: &Json) -> Json {
    let reencoded = |document: &Json| decode::<T>(document).ok().map(|value| json!(value));
    let new = json!(new);
    let Some(known) = reencoded(stored).filter(|known| known != stored) else { return new };
    let mut merged = new.clone();
    carry_over(stored, &known, &mut merged);
    // A member that is read under one name and written under another looks unknown, and would bring its value back.
    if reencoded(&merged).as_ref() == Some(&new) { merged } else { new }
}

/// Copies into `new` the members that `stored` has and `known` lacks, at any depth.
fn carry_over(stored: &Json, known: &Json, new: &mut Json) {
    match (stored, known, new) {
        (Json::Object(stored), Json::Object(known), Json::Object(new)) => carry_members(stored, known, new),
        (Json::Array(stored), Json::Array(known), Json::Array(new)) if stored.len() == known.len() => {
            carry_items(stored, known, new);
        }
        _ => {}
    }
}

/// [`carry_over`] for an object.
fn carry_members(stored: &Map<String, Json>, known: &Map<String, Json>, new: &mut Map<String, Json>) {
    for (name, stored_value) in stored {
        match (known.get(name), new.get_mut(name)) {
            (Some(known_value), Some(new_value)) => carry_over(stored_value, known_value, new_value),
            // The code has cleared it.
            (Some(_), None) => {}
            // A struct that is not written while it has its defaults may still hold unknown members.
            (None, Some(new_value)) => carry_over(stored_value, &json!({}), new_value),
            (None, None) => {
                new.insert(name.clone(), stored_value.clone());
            }
        }
    }
}

/// [`carry_over`] for an array. An unchanged item is matched by its value, and a changed one by its position.
fn carry_items(stored: &[Json], known: &[Json], new: &mut [Json]) {
    let mut is_taken = vec![false; known.len()];
    let mut changed = Vec::new();
    for (place, item) in new.iter_mut().enumerate() {
        match (0..known.len()).find(|earlier| !is_taken[*earlier] && known[*earlier] == *item) {
            Some(earlier) => {
                is_taken[earlier] = true;
                carry_over(&stored[earlier], &known[earlier], item);
            }
            None => changed.push(place),
        }
    }
    for place in changed {
        if is_taken.get(place) == Some(&false) {
            carry_over(&stored[place], &known[place], &mut new[place]);
        }
    }
}
