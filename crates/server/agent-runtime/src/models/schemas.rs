//! Rewrites users' JSON Schemas into the subsets that model providers accept. Values are validated against the
//! originals afterwards. No I/O.

use formwork_model::Json;
use serde_json::{Map, json};

type Schema = Map<String, Json>;

const UNIONS: [&str; 3] = ["allOf", "anyOf", "oneOf"];
/// Claude fails to compile a grammar with many more optional properties.
const MOST_OPTIONAL: usize = 10;
const CLAUDE_KEYWORDS: [&str; 10] =
    ["type", "title", "description", "enum", "const", "properties", "required", "items", "anyOf", "allOf"];

/// Calls `change` on a schema, and then on each schema inside it.
fn walk(schema: &mut Json, change: &mut impl FnMut(&mut Schema)) {
    let Some(members) = schema.as_object_mut() else { return };
    change(members);
    for (keyword, value) in members {
        match (keyword.as_str(), value) {
            ("properties" | "patternProperties" | "$defs" | "definitions", Json::Object(named)) => {
                named.values_mut().for_each(|inner| walk(inner, change));
            }
            ("allOf" | "anyOf" | "oneOf" | "items" | "prefixItems", Json::Array(listed)) => {
                for inner in listed {
                    walk(inner, change);
                }
            }
            ("items" | "additionalProperties" | "contains" | "not" | "if" | "then" | "else", inner) => {
                walk(inner, change);
            }
            _ => {}
        }
    }
}

fn has_type(schema: &Schema, name: &str) -> bool {
    schema
        .get("type")
        .is_some_and(|kind| kind == name || super::items(kind).iter().any(|listed| listed == name))
}

/// Removes a keyword, and tells the model of it in the description.
fn describe(schema: &mut Schema, keyword: &str) {
    let Some(value) = schema.shift_remove(keyword) else { return };
    let before = schema.get("description").and_then(Json::as_str).unwrap_or_default();
    let description = format!("{before}\n{keyword}: {value}");
    schema.insert("description".to_owned(), description.trim_start().into());
}

/// The schema of a tool's arguments. OpenAI and Anthropic demand an object without unions at the top. OpenAI also
/// rejects an array without `items`, `propertyNames`, and a pattern that looks around.
pub(super) fn of_tool(schema: &Json) -> Json {
    let mut top = schema.as_object().cloned().unwrap_or_default();
    let mut properties = top.get("properties").and_then(Json::as_object).cloned().unwrap_or_default();
    // Flatten top-level unions: offer the properties of all branches, and move the union into the description.
    let branches = UNIONS.iter().filter_map(|keyword| top.get(*keyword)).flat_map(super::items);
    for (name, inner) in branches.filter_map(|branch| branch["properties"].as_object()).flatten() {
        properties.entry(name).or_insert_with(|| inner.clone());
    }
    for keyword in UNIONS.into_iter().chain(["not", "enum"]) {
        describe(&mut top, keyword);
    }
    top.insert("type".to_owned(), json!("object"));
    top.insert("properties".to_owned(), properties.into());
    let mut schema = Json::Object(top);
    walk(&mut schema, &mut |schema| {
        describe(schema, "propertyNames");
        let pattern = schema.get("pattern").and_then(Json::as_str).unwrap_or_default();
        if ["(?=", "(?!", "(?<=", "(?<!"].iter().any(|lookaround| pattern.contains(lookaround)) {
            describe(schema, "pattern");
        }
        if has_type(schema, "array") {
            schema.entry("items").or_insert_with(|| json!({}));
        }
    });
    schema
}

/// Rewrites a schema for Claude's `output_config`, in which objects allow no additional properties. `None` if that
/// would exclude valid answers, or if the schema has references, which may be circular.
pub(super) fn for_claude(schema: &Json) -> Option<Json> {
    let mut schema = schema.clone();
    let mut fits = true;
    let mut optional = 0;
    walk(&mut schema, &mut |schema| {
        if let Some(branches) = schema.shift_remove("oneOf") {
            fits &= schema.insert("anyOf".to_owned(), branches).is_none();
        }
        let is_typed =
            ["type", "enum", "const", "anyOf", "allOf"].iter().any(|keyword| schema.contains_key(*keyword));
        let is_open = schema.get("additionalProperties").is_some_and(|more| *more != false);
        fits &=
            is_typed && !is_open && !schema.contains_key("$ref") && !schema.contains_key("patternProperties");
        fits &= !has_type(schema, "array") || schema.get("items").is_some_and(Json::is_object);
        let is_closed = schema.shift_remove("additionalProperties").is_some();
        schema.retain(|keyword, _| !keyword.starts_with('$'));
        // Keywords that Claude does not support move into the description.
        let others = schema.keys().filter(|keyword| !CLAUDE_KEYWORDS.contains(&keyword.as_str()));
        for keyword in others.cloned().collect::<Vec<_>>() {
            describe(schema, &keyword);
        }
        if has_type(schema, "object") {
            let count = schema.get("properties").and_then(Json::as_object).map_or(0, Map::len);
            optional += count
                .saturating_sub(schema.get("required").map_or(0, |required| super::items(required).len()));
            // Closing a free-form object would allow only `{}`.
            fits &= count > 0 || is_closed;
            schema.insert("additionalProperties".to_owned(), json!(false));
        }
    });
    (fits && optional <= MOST_OPTIONAL).then_some(schema)
}

/// The schema for Gemini's `responseJsonSchema`, which has no `const`.
pub(super) fn for_gemini(schema: &Json) -> Json {
    let mut schema = schema.clone();
    walk(&mut schema, &mut |schema| {
        if let Some(value) = schema.shift_remove("const") {
            schema.insert("enum".to_owned(), json!([value]));
        }
    });
    schema
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tool_has_an_object_at_the_top_and_items_in_each_array() {
        let either = json!([{ "properties": { "pattern": { "type": "array" } } }]);
        let expected = json!({
            "type": "object", "description": format!("oneOf: {either}"),
            "properties": { "pattern": { "type": "array", "items": {} } },
        });
        assert_eq!(of_tool(&json!({ "oneOf": either })), expected);
    }

    #[test]
    fn claude_gets_closed_objects_or_no_schema() {
        let schema =
            json!({ "type": "object", "properties": { "minimum": { "type": "integer", "minimum": 1 } } });
        let closed = json!({
            "type": "object", "additionalProperties": false,
            "properties": { "minimum": { "type": "integer", "description": "minimum: 1" } },
        });
        assert_eq!(for_claude(&schema), Some(closed));
        for inner in
            [json!({ "type": "object" }), json!({}), json!({ "$ref": "#" }), json!({ "type": "array" })]
        {
            assert_eq!(for_claude(&json!({ "type": "object", "properties": { "a": inner } })), None);
        }
    }
}
