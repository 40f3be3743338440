//! Compares the answers of a data source, leaving out the parts that differ at every read.

use formwork_core_model::{Json, canonical_bytes};

/// Whether an answer has changed since `saved`. `first` and `second` are two present ones: a part in which they differ,
/// such as a time or a request's id, says nothing about the objects that the source describes.
pub(super) fn has_changed(saved: &Json, first: &Json, second: &Json) -> bool {
    if saved == first || saved == second {
        return false;
    }
    match (saved, first, second) {
        (Json::Object(members), Json::Object(present), Json::Object(_)) => members
            .keys()
            .chain(present.keys())
            .any(|key| has_changed(&saved[key], &first[key], &second[key])),
        (Json::Array(saved), Json::Array(first), Json::Array(second)) => {
            has_list_changed(saved, first, second)
        }
        _ if first == second => true,
        // A document in a string can have both kinds of parts.
        _ => match [saved, first, second].map(document) {
            [Some(saved), Some(first), Some(second)] => has_changed(&saved, &first, &second),
            _ => false,
        },
    }
}

/// [`has_changed`] for lists. A length or an order that differs between the two present answers is not compared.
fn has_list_changed(saved: &[Json], first: &[Json], second: &[Json]) -> bool {
    if first.len() != second.len() {
        return false;
    }
    if saved.len() != first.len() {
        return true;
    }
    if first != second && sorted(first) == sorted(second) {
        return sorted(saved) != sorted(first);
    }
    saved.iter().zip(first).zip(second).any(|((saved, first), second)| has_changed(saved, first, second))
}

fn sorted(items: &[Json]) -> Vec<Vec<u8>> {
    let mut items: Vec<_> = items.iter().map(canonical_bytes).collect();
    items.sort_unstable();
    items
}

/// The object or list that a string holds as JSON.
fn document(value: &Json) -> Option<Json> {
    let parsed: Json = serde_json::from_str(value.as_str()?).ok()?;
    (parsed.is_object() || parsed.is_array()).then_some(parsed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_a_part_that_is_the_same_at_both_reads_can_have_changed() {
        let timed = |time: u32, name: &str| json!({ "result": { "time": time, "name": name } });
        let text = |time: u32, name: &str| Json::from(timed(time, name).to_string());
        for (answers, expected) in [
            ([json!("a"), json!("b"), json!("b")], true),
            ([json!("a"), json!("b"), json!("c")], false),
            ([json!({}), json!({ "new": 1 }), json!({ "new": 1 })], true),
            ([timed(1, "a"), timed(2, "a"), timed(3, "a")], false),
            ([timed(1, "a"), timed(2, "b"), timed(3, "b")], true),
            ([text(1, "a"), text(2, "a"), text(3, "a")], false),
            ([text(1, "a"), text(2, "b"), text(3, "b")], true),
            ([json!([1, 2, 3]), json!([2, 1, 3]), json!([3, 2, 1])], false),
            ([json!([1, 2, 3]), json!([2, 1, 4]), json!([4, 2, 1])], true),
            ([json!([1, 2]), json!([2, 1]), json!([2, 1])], true),
            ([json!([timed(1, "a")]), json!([timed(2, "a"), 1]), json!([timed(3, "a"), 1])], true),
        ] {
            let [saved, first, second] = &answers;
            assert_eq!(has_changed(saved, first, second), expected, "{answers:?}");
        }
    }
}
