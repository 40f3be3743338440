//! Keeps results within 16 KB, and says what was left out.
//!
//! A result holds its document twice, as structured content and as text, and the limit is for both together.

use formwork_core_model::shortened;
use serde_json::{Map, Value};

/// The most bytes of both copies of a document. The rest of the 16 KB is for the envelope.
const BUDGET: usize = 15_000;
/// The part of the budget that is kept for `left_out` and `next_offset`.
const RESERVE: usize = 500;
/// The most bytes of one item of a list.
const ITEM: usize = 3_000;
/// The most bytes of the members beside a list.
const HEAD: usize = 8_000;

/// The bytes that a value takes in a result.
fn cost(value: &Value) -> usize {
    let text = value.to_string();
    2 * text.len() + text.bytes().filter(|byte| matches!(byte, b'"' | b'\\')).count()
}

/// Removes the members that are null, empty strings or empty lists.
pub(crate) fn without_empty(mut value: Value) -> Value {
    if let Some(members) = value.as_object_mut() {
        members.retain(|_, member| {
            !(member.is_null() || *member == "" || member.as_array().is_some_and(Vec::is_empty))
        });
    }
    value
}

/// A value with at most `width` items in each list and object, and strings in proportion.
fn narrowed(value: &Value, width: usize, depth: usize) -> Value {
    let more = |count: usize| (count > width).then(|| Value::from(format!("… {} more", count - width)));
    match value {
        Value::String(text) => shortened(text, 16 * width + 16).into(),
        Value::Array(_) | Value::Object(_) if depth > width => "…".into(),
        Value::Array(items) => items
            .iter()
            .take(width)
            .map(|item| narrowed(item, width, depth + 1))
            .chain(more(items.len()))
            .collect(),
        Value::Object(members) => {
            // The members of the outermost object are those of a schema.
            let (kept, more) = if depth == 0 { (members.len(), None) } else { (width, more(members.len())) };
            let member = |(name, member): (&String, &Value)| {
                (shortened(name, 100), narrowed(member, width, depth + 1))
            };
            members.iter().take(kept).map(member).chain(more.map(|more| ("…".to_owned(), more))).collect()
        }
        other => other.clone(),
    }
}

/// A value that costs at most `most`, and whether it had to be shortened.
fn shrunk(value: Value, most: usize) -> (Value, bool) {
    if cost(&value) <= most {
        return (value, false);
    }
    let mut tries = [256, 128, 64, 32, 16, 8, 4, 2, 1].into_iter().map(|width| narrowed(&value, width, 0));
    (tries.find(|candidate| cost(candidate) <= most).unwrap_or_else(|| Value::Object(Map::new())), true)
}

/// An item of a list, shortened if it would crowd out the others.
pub(crate) fn item(value: Value) -> Value {
    shrunk(value, ITEM).0
}

/// Shortens a document if it is too large for a result. Every result passes through this.
pub(crate) fn fitted(document: Value) -> Value {
    if cost(&document) <= BUDGET {
        return document;
    }
    let mut document = shrunk(document, BUDGET - RESERVE).0;
    document["left_out"] = "long values end in `…`".into();
    document
}

/// Adds a list under `key` to the object `head`, with as many items as fit. Returns the document and their number.
fn fill(head: Value, key: &str, items: impl IntoIterator<Item = Value>) -> (Value, usize) {
    let mut document = shrunk(head, HEAD).0;
    let mut left = BUDGET - RESERVE - cost(&document);
    let fits = |item: Value| {
        left = left.checked_sub(cost(&item) + 2)?;
        Some(item)
    };
    let taken: Vec<Value> = items.into_iter().map(item).map_while(fits).collect();
    let count = taken.len();
    document[key] = taken.into();
    (document, count)
}

/// Adds the first items of a list to the object `head`, under `key`. `advice` says how to get the others.
pub(crate) fn first(head: Value, key: &str, items: Vec<Value>, advice: &str) -> Value {
    let total = items.len();
    let (mut document, count) = fill(head, key, items);
    if count < total {
        document["left_out"] = format!("{} more {key}: {advice}", total - count).into();
    }
    document
}

/// Adds a page of a list. `items` begin at `offset`, and `total` counts all, if that is known.
pub(crate) fn page(
    head: Value,
    key: &str,
    items: impl IntoIterator<Item = Value>,
    offset: usize,
    total: Option<usize>,
) -> Value {
    let (mut document, count) = fill(head, key, items);
    let next = offset.saturating_add(count);
    if total.is_none_or(|total| next < total) {
        let more = total.map_or_else(|| "more".to_owned(), |total| format!("{} more", total - next));
        document["left_out"] = format!("{more} {key}: call again with `offset` {next}").into();
        document["next_offset"] = next.into();
    }
    document
}

/// Adds the page of a whole list that begins at `offset`.
pub(crate) fn page_of(head: Value, key: &str, items: Vec<Value>, offset: usize) -> Value {
    let total = items.len();
    page(head, key, items.into_iter().skip(offset), offset, Some(total))
}

/// Adds the part of a text that begins at the character `offset`.
pub(crate) fn text(head: Value, text: &str, offset: usize) -> Value {
    let mut document = shrunk(head, HEAD).0;
    let mut left = BUDGET - RESERVE - cost(&document);
    let quotes = cost(&"".into());
    let fits = |letter: char| {
        left = left.checked_sub(cost(&letter.to_string().into()) - quotes)?;
        Some(letter)
    };
    let part: String = text.chars().skip(offset).map_while(fits).collect();
    let next = offset.saturating_add(part.chars().count());
    let total = text.chars().count();
    document["text"] = part.into();
    if next < total {
        let note = format!("{} more characters: call again with `offset` {next}", total - next);
        document["left_out"] = note.into();
        document["next_offset"] = next.into();
    }
    document
}

/// Like [`text`], for source code. Anything less than the whole is named `part`, so that it cannot pass for a file.
pub(crate) fn source(head: Value, code: &str, offset: usize) -> Value {
    let mut document = text(head, code, offset);
    if (offset > 0 || document.get("next_offset").is_some())
        && let Some(part) = document.as_object_mut().and_then(|members| members.shift_remove("text"))
    {
        document["part"] = part;
        document["next"] = "Not a whole file. Join all parts, or narrow the query.".into();
    }
    document
}

/// Whether a document fits in a result as it is.
pub(crate) fn fits(document: &Value) -> bool {
    cost(document) <= BUDGET - RESERVE
}

/// Whether these members stay whole beside a list.
pub(crate) fn fits_beside_list(head: &Value) -> bool {
    cost(head) <= HEAD
}

/// A document, shortened if necessary. With an offset, a part of its whole JSON text instead.
pub(crate) fn whole_or_part(document: Value, offset: Option<usize>) -> Value {
    if let Some(offset) = offset {
        return text(Value::Object(Map::new()), &document.to_string(), offset);
    }
    let (mut document, is_shortened) = shrunk(document, BUDGET - RESERVE);
    if is_shortened {
        document["left_out"] =
            "long values end in `…`: call again with `offset` 0 to read all, in parts".into();
    }
    document
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn bytes(document: &Value) -> usize {
        json!(rmcp::model::CallToolResult::structured(document.clone())).to_string().len()
    }

    #[test]
    fn pages_fit_and_together_have_every_item() {
        let items: Vec<Value> = (0..3_000).map(|n| json!({ "n": n, "text": "\"é\\\n" })).collect();
        let mut seen = Vec::new();
        let mut offset = Some(0);
        while let Some(at) = offset {
            let page = page_of(json!({ "head": "x".repeat(50_000) }), "items", items.clone(), at);
            assert!(bytes(&page) < 16_000);
            seen.extend(page["items"].as_array().unwrap().clone());
            offset = page["next_offset"].as_u64().map(|next| usize::try_from(next).unwrap());
        }
        assert_eq!(seen, items);
    }

    #[test]
    fn a_large_document_can_be_read_whole_in_parts() {
        let document = json!({ "a": "\u{1}\"ü".repeat(9_000), "b": vec![json!({ "c": 1 }); 2_000] });
        let short = whole_or_part(document.clone(), None);
        assert!(bytes(&short) < 16_000 && short["left_out"].is_string(), "{short}");
        let mut whole = String::new();
        let mut offset = Some(0);
        while offset.is_some() {
            let part = whole_or_part(document.clone(), offset);
            assert!(bytes(&part) < 16_000);
            whole += part["text"].as_str().unwrap();
            offset = part["next_offset"].as_u64().map(|next| usize::try_from(next).unwrap());
        }
        assert_eq!(whole, document.to_string());
    }

    #[test]
    fn a_part_of_source_code_is_not_named_like_the_whole() {
        assert_eq!(source(json!({}), "a = 1", 0), json!({ "text": "a = 1" }));
        let long = "a = 1\n".repeat(2_000);
        for offset in [0, 11_000] {
            let part = source(json!({}), &long, offset);
            assert!(part.get("text").is_none() && part["part"].is_string(), "{part}");
            assert_eq!(fitted(part.clone()), part);
        }
    }

    #[test]
    fn any_shape_fits() {
        let deep = (0..100).fold(json!("x".repeat(99_999)), |inner, _| json!({ "k".repeat(500): [inner] }));
        let wide: Map<String, Value> = (0..9_000).map(|n| (n.to_string(), n.into())).collect();
        for document in [deep, json!({ "wide": wide }), Value::Object(wide.clone())] {
            assert!(bytes(&fitted(document)) < 16_000);
        }
        assert_eq!(page_of(json!({}), "items", vec![1.into()], usize::MAX), json!({ "items": [] }));
    }
}
