//! Whether a declaration keeps what was changed outside Formwork, although it also changes something else.

use super::compare_hinted::MAX_PAIRED;
use formwork_core_model::{Json, same};

/// Whether `declared` has every change from `before` to `live`. False if that is in doubt.
pub(super) fn keeps_changes(before: &Json, live: &Json, declared: &Json) -> bool {
    if same(before, live) || same(live, declared) {
        return true;
    }
    match (before, live, declared) {
        (Json::Object(_) | Json::Null, Json::Object(members), Json::Object(_)) => {
            let mut names =
                members.keys().chain(before.as_object().into_iter().flat_map(|earlier| earlier.keys()));
            names.all(|name| keeps_changes(&before[name], &live[name], &declared[name]))
        }
        (Json::Array(before), Json::Array(live), Json::Array(declared)) => {
            keeps_in_place(before, live, declared) || keeps_members(before, live, declared)
        }
        (Json::String(before), Json::String(live), Json::String(declared)) => {
            keeps_in_document([before, live, declared])
        }
        _ => false,
    }
}

/// Compares strings that hold JSON documents, whatever their layout is. A change of the layout alone is not kept.
fn keeps_in_document(texts: [&String; 3]) -> bool {
    let [Ok(before), Ok(live), Ok(declared)] = texts.map(|text| serde_json::from_str::<Json>(text)) else {
        return false;
    };
    (live.is_object() || live.is_array()) && !same(&before, &live) && keeps_changes(&before, &live, &declared)
}

/// Compares lists by position. Elements that have a `name` must not have changed places.
fn keeps_in_place(before: &[Json], live: &[Json], declared: &[Json]) -> bool {
    let mut elements = before.iter().zip(live).zip(declared);
    before.len() == live.len()
        && live.len() == declared.len()
        && elements.all(|((before, live), declared)| {
            same(&live["name"], &declared["name"]) && keeps_changes(before, live, declared)
        })
}

/// Whether elements were only added or removed, and the declaration has the added ones and lacks the removed ones.
fn keeps_members(before: &[Json], live: &[Json], declared: &[Json]) -> bool {
    if [before, live, declared].iter().any(|list| list.len() > MAX_PAIRED) {
        return false;
    }
    let has = |list: &[Json], item: &Json| list.iter().any(|other| same(other, item));
    let common = |list: &[Json], other: &[Json]| -> Json {
        list.iter().filter(|item| has(other, item)).cloned().collect()
    };
    // The elements that stayed must have kept their order.
    same(&common(before, live), &common(live, before))
        && live.iter().all(|item| has(before, item) || has(declared, item))
        && before.iter().all(|item| has(live, item) || !has(declared, item))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_change_is_kept_beside_an_edit_of_another_part() {
        let spec =
            |replicas, image| json!({ "replicas": replicas, "all": [{ "name": "a", "image": image }] });
        assert!(keeps_changes(&spec(1, "v1"), &spec(3, "v1"), &spec(3, "v2")));
        assert!(keeps_changes(&spec(1, "v1"), &spec(1, "v2"), &spec(5, "v2")));
        assert!(!keeps_changes(&spec(1, "v1"), &spec(3, "v1"), &spec(1, "v2")));
        assert!(!keeps_changes(&spec(1, "v1"), &spec(3, "v1"), &spec(4, "v1")));
        assert!(!keeps_changes(&json!({ "a": 1, "b": 1 }), &json!({ "b": 1 }), &json!({ "a": 1, "b": 2 })));
    }

    #[test]
    fn a_list_keeps_what_was_added_and_removed() {
        assert!(keeps_changes(&json!([1, 2]), &json!([1, 3]), &json!([1, 3, 4])));
        assert!(!keeps_changes(&json!([1, 2]), &json!([1]), &json!([1, 2, 4])));
        assert!(!keeps_changes(&json!([1]), &json!([1, 2]), &json!([1, 4])));
        assert!(!keeps_changes(&json!([1, 2]), &json!([2, 1]), &json!([1, 2, 4])), "the order is lost");
    }
}
