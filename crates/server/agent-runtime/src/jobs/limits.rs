//! Limits on the size and depth of the values that background jobs store.

use formwork_model::{Json, depth};
use serde_json::json;

/// The deepest value that a record may hold. With the record around it, it stays within what the store reads back.
pub(super) const DEEPEST: usize = 100;

/// The first characters of a text.
pub(super) fn cut(text: &str, most: usize) -> &str {
    text.char_indices().nth(most).map_or(text, |(end, _)| &text[..end])
}

/// A value as it is if it is small, else `{truncated, preview}`.
pub(super) fn abridged(value: Json) -> Json {
    const MOST: usize = 4000;
    let text = formwork_model::as_text(&value);
    let preview = cut(&text, MOST);
    if preview.len() == text.len() && depth(&value) <= DEEPEST {
        return value;
    }
    json!({ "truncated": true, "preview": preview })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_and_deep_values_become_previews() {
        assert_eq!(abridged(json!({ "a": [1] })), json!({ "a": [1] }));
        assert_eq!(
            abridged(json!("ä".repeat(4001))),
            json!({ "truncated": true, "preview": "ä".repeat(4000) })
        );
        let deep = (0..=DEEPEST).fold(json!(1), |inner, _| json!([inner]));
        assert_eq!(abridged(deep)["truncated"], true);
    }
}
