//! Reshapes properties that were read from the server to match their declaration wherever the two mean the same, so
//! that order and defaults do not show as drift.

use formwork_model::{Json, same};

/// Gives `found` the shape of `declared`: sets get the declared order, and defaults are present or absent as declared.
pub(crate) fn align(found: &mut Json, declared: &Json) {
    let (Some(members), Some(wanted)) = (found.as_object_mut(), declared.as_object()) else { return };
    for (name, value) in wanted {
        match members.get_mut(name) {
            Some(found) => align_value(name, found, value),
            // The server reports nothing for an empty value, so the declared one is no difference.
            None if is_empty_value(value) || name == "comment" && value == "" => {
                members.insert(name.clone(), value.clone());
            }
            None => {}
        }
    }
}

/// Aligns the value of the member `name` with its declaration, recursively.
fn align_value(name: &str, found: &mut Json, declared: &Json) {
    match (found, declared) {
        (Json::Array(found), Json::Array(declared)) if is_ordered(name, declared) => {
            for (found, declared) in found.iter_mut().zip(declared) {
                align_value(name, found, declared);
            }
        }
        (Json::Array(found), Json::Array(declared)) => align_list(name, found, declared),
        (Json::Object(found), Json::Object(declared)) => {
            // Drop the defaults that were not declared, and add those that were.
            found.retain(|name, value| declared.contains_key(name) || !is_default(name, value));
            for (name, value) in declared {
                match found.get_mut(name) {
                    Some(found) => align_value(name, found, value),
                    None if is_empty_value(value) || is_default(name, value) => {
                        found.insert(name.clone(), value.clone());
                    }
                    None => {}
                }
            }
        }
        _ => {}
    }
}

/// Whether the order of a list matters: arguments, and the columns of a key.
fn is_ordered(name: &str, declared: &[Json]) -> bool {
    match name {
        "arguments" | "keys" | "referencedColumns" => true,
        "columns" => declared.iter().all(Json::is_string),
        _ => false,
    }
}

/// Puts elements into the declared order, each found by its name or its value; undeclared ones come last.
fn align_list(name: &str, found: &mut Vec<Json>, declared: &[Json]) {
    let mut rest = std::mem::take(found);
    for wanted in declared {
        let Some(at) = rest.iter().position(|other| is_same_element(other, wanted)) else { continue };
        let mut element = rest.remove(at);
        align_value(name, &mut element, wanted);
        found.push(element);
    }
    found.append(&mut rest);
}

/// Whether two list elements stand for the same thing: by schema and name if they have a name, and otherwise by value.
fn is_same_element(found: &Json, declared: &Json) -> bool {
    match found["name"].as_str() {
        // Tables of a publication are told apart by their schema, too.
        Some(name) => declared["name"] == name && found["schema"].as_str() == declared["schema"].as_str(),
        None => same(found, declared),
    }
}

fn is_empty_value(value: &Json) -> bool {
    match value {
        Json::Null => true,
        Json::Array(items) => items.is_empty(),
        Json::Object(members) => members.is_empty(),
        _ => false,
    }
}

/// Whether a nested member, at any depth, has its default value.
fn is_default(name: &str, value: &Json) -> bool {
    match name {
        "comment" => value == "",
        "nullable" => value == true,
        "unique" | "nullsNotDistinct" | "deferrable" | "initiallyDeferred" | "descending" | "nullsFirst" => {
            value == false
        }
        "method" => value == "btree",
        "onDelete" | "onUpdate" => value == "NO ACTION",
        "mode" => value == "IN",
        "include" => is_empty_value(value),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn defaults_and_order_follow_the_declaration() {
        let mut found = json!({
            "name": "t",
            "columns": [
                { "name": "a", "type": "text", "nullable": true },
                { "name": "b", "type": "text", "nullable": false },
            ],
            "memberOf": ["x", "y"],
        });
        let declared = json!({
            "columns": [{ "name": "b", "type": "text", "nullable": false }, { "name": "a", "type": "text" }],
            "memberOf": ["y", "z", "x"],
            "checks": [],
            "comment": null,
        });
        align(&mut found, &declared);
        let expected = json!({
            "name": "t",
            "columns": [{ "name": "b", "type": "text", "nullable": false }, { "name": "a", "type": "text" }],
            "memberOf": ["y", "x"],
            "checks": [],
            "comment": null,
        });
        assert_eq!(found, expected);
    }

    #[test]
    fn the_order_of_a_key_counts() {
        let mut found = json!({ "primaryKey": { "name": "k", "columns": ["a", "b"] } });
        let before = found.clone();
        align(&mut found, &json!({ "primaryKey": { "columns": ["b", "a"] } }));
        assert_eq!(found, before);
    }

    #[test]
    fn a_difference_stays_one() {
        let mut found = json!({ "columns": [{ "name": "a", "nullable": false }], "owner": "me" });
        align(&mut found, &json!({ "columns": [{ "name": "a" }], "owner": "you" }));
        assert_eq!(found, json!({ "columns": [{ "name": "a", "nullable": false }], "owner": "me" }));
    }
}
