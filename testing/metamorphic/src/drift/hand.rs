//! What somebody does to an object behind our back, and what of that matters.

use formwork_core_model::{Json, canonical};
use formwork_plugin_fake_cloud::{CHILD, GRAND_CHILD, NAMED, RESOURCE};
use formwork_sim::Chance;
use serde_json::{Map, json};

/// The lists whose order means nothing, as the fake cloud's schema says.
const SETS: [&str; 4] = ["tags", "rules", "zones", "notes"];
/// Texts that source has to take care with.
const TEXTS: [&str; 8] =
    ["by hand", "", "a \"b\" \\(c)", "two\nlines\r\n", "ü€𝄞\u{202e}", "// }; {", "\"#", "null"];

/// The properties of a type that can be changed by hand.
fn changeable(type_name: &str) -> &'static [&'static str] {
    match type_name {
        RESOURCE => &["value", "region", "tier", "tags", "password"],
        CHILD => &["value", "tier"],
        GRAND_CHILD => &["value", "tier", "tags", "password"],
        NAMED => &["value", "zone"],
        _ => &["tier", "settings", "rules", "ports", "zones", "notes", "policy", "document", "password"],
    }
}

/// The members that an object under a key may have, but for what identifies it.
fn optional(key: &str) -> &'static [&'static str] {
    match key {
        "settings" => &["size", "engine", "document", "labels"],
        "rules" => &["action", "ports", "zones"],
        "tags" => &["value"],
        "policy" => &["allow", "to", "labels"],
        _ => &["l0", "l1", "l2", "a.b/c", "default"],
    }
}

/// Changes, adds or removes one thing of an object, at any depth.
pub(super) fn change(chance: &mut Chance, type_name: &str, properties: &mut Map<String, Json>) {
    change_member(chance, "", changeable(type_name), properties);
}

fn change_member(chance: &mut Chance, parent: &str, keys: &[&str], members: &mut Map<String, Json>) {
    let key = keys[chance.index(keys.len())];
    let is_always_there = parent == "tags" || matches!(key, "tier" | "size");
    match members.get_mut(key) {
        Some(_) if !is_always_there && chance.happens(150) => _ = members.shift_remove(key),
        Some(Json::Object(inner)) => change_member(chance, key, optional(key), inner),
        Some(Json::Array(items)) => (0..=chance.below(3)).for_each(|_| change_items(chance, key, items)),
        _ => _ = members.insert(key.to_owned(), fresh(chance, key)),
    }
}

fn change_items(chance: &mut Chance, key: &str, items: &mut Vec<Json>) {
    let at = chance.index(items.len() + 1);
    match (chance.below(5), items.get_mut(at)) {
        (0, _) | (_, None) => items.insert(at, element(chance, key)),
        (1, _) => _ = items.remove(at),
        (2, _) => items.swap(0, at),
        (_, Some(Json::Object(entity))) => change_member(chance, key, optional(key), entity),
        (_, Some(item)) => *item = element(chance, key),
    }
}

fn fresh(chance: &mut Chance, key: &str) -> Json {
    match key {
        "size" => json!(chance.below(20)),
        "document" => json!(json!({ "n": chance.below(9) }).to_string()),
        "settings" => json!({ "size": 8, "labels": fresh(chance, "labels") }),
        "labels" | "policy" => json!({ "l1": fresh(chance, "") }),
        "tags" | "rules" | "zones" | "notes" | "ports" | "to" => {
            (0..chance.below(3)).map(|_| element(chance, key)).collect()
        }
        _ => json!(chance.pick(&TEXTS)),
    }
}

fn element(chance: &mut Chance, key: &str) -> Json {
    match key {
        "tags" => json!({ "key": format!("k{}", chance.any()), "value": fresh(chance, "") }),
        "rules" => json!({ "id": format!("r{}", chance.any()), "ports": fresh(chance, "ports") }),
        "ports" | "to" => json!(chance.below(6).cast_signed() - 1),
        _ => fresh(chance, ""),
    }
}

/// The same in other words: sets and members in another order, JSON texts spelled otherwise.
pub(super) fn respell(chance: &mut Chance, members: &mut Map<String, Json>) {
    *members = std::mem::take(members).into_iter().rev().collect();
    for (key, value) in members {
        match value {
            Json::String(text) if key == "document" => text.insert(1, ' '),
            Json::Object(inner) => respell(chance, inner),
            Json::Array(items) if SETS.contains(&key.as_str()) => {
                crate::pkl::mix(chance, items);
                items.iter_mut().filter_map(Json::as_object_mut).for_each(|item| respell(chance, item));
            }
            _ => {}
        }
    }
}

/// The properties that have got a value, apart from those with a default, write-only ones and create-only ones.
pub(super) fn appeared(
    type_name: &str,
    was: &Map<String, Json>,
    is: &Map<String, Json>,
) -> std::vec::IntoIter<&'static str> {
    let has = |properties: &Map<String, Json>, key: &str| {
        properties.get(key).is_some_and(|value| is_set(key, value))
    };
    let mut keys = changeable(type_name).to_vec();
    keys.retain(|key| !["tier", "password", "zone"].contains(key) && !has(was, key) && has(is, key));
    keys.into_iter()
}

/// The changed values that a declaration leaves to the service, as paths with dots: defaults, and create-only ones. They are
/// drift, but no plan reverts them.
pub(super) fn left_to_service(
    declared: &Json,
    was: &Map<String, Json>,
    is: &Map<String, Json>,
) -> Vec<&'static str> {
    let size = if declared.get("settings").is_some() { "settings.size" } else { "settings" };
    let has_changed = |path: &&str| {
        let [was, is] = [was, is].map(|properties| service_value(properties, path));
        path.split('.').fold(declared, |value, key| &value[key]).is_null() && was != is
    };
    ["tier", "zone", size].into_iter().filter(has_changed).collect()
}

/// The value at a path that is [left to the service](left_to_service). Of the settings, that is only their size.
pub(super) fn service_value<'p>(properties: &'p Map<String, Json>, path: &str) -> Option<&'p Json> {
    let value = match property(path) {
        "settings" => properties.get("settings")?.get("size")?,
        name => properties.get(name)?,
    };
    (!value.is_null() && value != "" && value != 0).then_some(value)
}

/// Gives an object's properties the value that is [left to the service](left_to_service) in some `earlier` ones.
pub(super) fn copy_service_value(
    earlier: &Map<String, Json>,
    path: &str,
    properties: &mut Map<String, Json>,
) {
    let value = service_value(earlier, path).cloned().unwrap_or_default();
    match property(path) {
        "settings" => properties.entry("settings").or_insert(Json::Null)["size"] = value,
        name => _ = properties.insert(name.to_owned(), value),
    }
}

/// The property that a path with dots lies in.
pub(super) fn property(path: &str) -> &str {
    path.split_once('.').map_or(path, |(name, _)| name)
}

/// Takes back the values that have appeared in an object whose responses only repeat its requests. The fake cloud's types have
/// a settle time, so no read follows such a response, and its omitted properties are watched only after a later apply.
pub(super) fn leave_unwatched(
    type_name: &str,
    declared: &Json,
    applied: &Map<String, Json>,
    properties: &mut Map<String, Json>,
) {
    let is_omitted = |key: &&str| declared.get(*key).is_none();
    if ["id", "tier"].into_iter().filter(is_omitted).any(|key| applied.contains_key(key)) {
        return;
    }
    for key in appeared(type_name, applied, properties).filter(is_omitted) {
        properties.shift_remove(key);
    }
}

fn is_set(key: &str, value: &Json) -> bool {
    match value {
        Json::Object(members) if key == "settings" => {
            members.iter().any(|(key, member)| key != "size" && is_set(key, member))
        }
        Json::Object(members) => !members.is_empty(),
        Json::Array(items) => !items.is_empty(),
        other => !other.is_null() && other != "",
    }
}

/// What a value under a key means to somebody who declared it so.
pub(super) fn meaning(key: &str, value: &Json, declared: &Json) -> Json {
    match value {
        _ if key == "password" || key == "size" && declared.is_null() => Json::Null,
        Json::String(text) if key == "document" => serde_json::from_str(text).unwrap_or_default(),
        Json::Object(members) => {
            members.iter().map(|(key, member)| (key.clone(), meaning(key, member, &declared[key]))).collect()
        }
        Json::Array(items) if SETS.contains(&key) => {
            let mut items: Vec<Json> = items.iter().map(|item| meaning("", item, &Json::Null)).collect();
            items.sort_by_key(canonical);
            items.into()
        }
        other => other.clone(),
    }
}
