//! Limits on the nesting depth of JSON values: one for inputs, and a larger one for stored records.
//!
//! **Architecture invariant:** every accepted input can be stored and read back. An unreadable journal would leave an
//! operation that cannot be finished.

use crate::Json;
use serde::de::DeserializeOwned;

/// The maximum nesting depth of any input: requests, templates and providers' responses.
pub const INPUT_DEPTH: usize = 100;

/// The maximum number of levels that a record adds around the values that it holds.
const RECORD_OVERHEAD: usize = 32;

/// The maximum nesting depth of a stored record. A [`Tree`](crate::Tree) is stored with two levels for each level of
/// its value, down to a leaf.
pub const STORED_DEPTH: usize = 2 * INPUT_DEPTH + RECORD_OVERHEAD;

/// The reason why stored JSON cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum Unreadable {
    /// It is nested deeper than [`STORED_DEPTH`].
    #[error("nested deeper than {STORED_DEPTH} levels")]
    TooDeep,
    /// It is not JSON, or not of the expected type.
    #[error(transparent)]
    Malformed(#[from] serde_json::Error),
}

/// The nesting depth of a value; 0 for a scalar.
pub fn depth(value: &Json) -> usize {
    // A stack of our own, since a provider decides how deep its answers are.
    let mut deepest = 0;
    let mut pending = vec![(value, 1)];
    while let Some((value, level)) = pending.pop() {
        match value {
            Json::Array(items) => pending.extend(items.iter().map(|item| (item, level + 1))),
            Json::Object(members) => pending.extend(members.values().map(|member| (member, level + 1))),
            _ => continue,
        }
        deepest = deepest.max(level);
    }
    deepest
}

/// Whether a JSON text is nested no deeper than [`STORED_DEPTH`].
pub fn is_storable(text: &str) -> bool {
    // Counting chunks in `u8` lets the compiler vectorise the loop.
    let count = |piece: &[u8]| piece.iter().map(|byte| u8::from(matches!(byte, b'[' | b'{'))).sum::<u8>();
    let brackets: usize = text.as_bytes().chunks(128).map(|piece| usize::from(count(piece))).sum();
    // Nearly all texts have too few brackets to be too deep, and that is told quickly.
    brackets <= STORED_DEPTH || depth_of_text(text) <= STORED_DEPTH
}

/// Reads a text that [`is_storable`].
///
/// # Errors
/// [`Unreadable`].
pub fn read_stored<T: DeserializeOwned>(text: &str) -> Result<T, Unreadable> {
    if !is_storable(text) {
        return Err(Unreadable::TooDeep);
    }
    let mut deserializer = serde_json::Deserializer::from_str(text);
    // The parser would stop before `STORED_DEPTH`, which was checked.
    deserializer.disable_recursion_limit();
    let value = T::deserialize(&mut deserializer)?;
    deserializer.end()?;
    Ok(value)
}

/// The nesting depth of a JSON text, found by counting the brackets outside strings.
fn depth_of_text(text: &str) -> usize {
    let mut depth = 0_usize;
    let mut deepest = 0;
    let mut in_string = false;
    let mut escaped = false;
    for byte in text.bytes() {
        match byte {
            _ if escaped => escaped = false,
            b'\\' if in_string => escaped = true,
            b'"' => in_string = !in_string,
            b'[' | b'{' if !in_string => {
                depth += 1;
                deepest = deepest.max(depth);
            }
            b']' | b'}' if !in_string => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    deepest
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Ref, Stored, StoredLeaf};
    use serde_json::json;

    fn nested(levels: usize) -> Json {
        (0..levels).fold(json!(1), |inner, _| json!({ "n": inner }))
    }

    #[test]
    fn depth_counts_arrays_and_objects() {
        assert_eq!((depth(&json!(1)), depth(&json!({})), depth(&json!([1, { "a": [] }]))), (0, 1, 3));
        assert_eq!(depth(&nested(1000)), 1000);
        assert_eq!(depth_of_text(r#"{"a":"[[\"[{","b":[1,{"c":2}]}"#), 3);
        assert_eq!(depth_of_text("1"), 0);
    }

    #[test]
    fn a_value_of_the_greatest_depth_can_be_kept_with_a_leaf_at_its_bottom() {
        let leaf = StoredLeaf::Resolved { reference: Ref::native_id("A").into(), sent: json!("a_1") };
        let deepest = (0..INPUT_DEPTH)
            .fold(Stored::Leaf(leaf), |inner, _| Stored::object([("n".into(), inner)].into_iter().collect()));
        let text = serde_json::to_string(&deepest).expect("JSON");
        assert_eq!(read_stored::<Stored>(&text).expect("readable"), deepest);
        assert!(depth_of_text(&text) + RECORD_OVERHEAD / 2 <= STORED_DEPTH, "{}", depth_of_text(&text));
    }

    #[test]
    fn what_is_deeper_than_anything_kept_is_refused_before_it_is_parsed() {
        let bottom = nested(STORED_DEPTH).to_string();
        assert_eq!(read_stored::<Json>(&bottom).expect("readable"), nested(STORED_DEPTH));
        for deeper in [nested(STORED_DEPTH + 1).to_string(), "[".repeat(1_000_000)] {
            assert!(matches!(read_stored::<Json>(&deeper), Err(Unreadable::TooDeep)));
        }
        let wide = json!(vec![json!({}); 2 * STORED_DEPTH]).to_string();
        assert!(read_stored::<Json>(&wide).is_ok());
        assert!(matches!(read_stored::<Json>("[1] 2"), Err(Unreadable::Malformed(_))));
    }
}
