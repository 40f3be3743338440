//! Translates OpenAPI's `nullable` keyword, which JSON Schema lacks, into plain JSON Schema.

use formwork_core_model::Json;
use serde_json::Map;

/// Keywords whose value is a schema.
const SCHEMA_KEYWORDS: [&str; 11] = [
    "items",
    "additionalItems",
    "additionalProperties",
    "contains",
    "propertyNames",
    "not",
    "if",
    "then",
    "else",
    "unevaluatedItems",
    "unevaluatedProperties",
];
/// Keywords whose value is a list of schemas; `items` may be one as well.
const SCHEMA_LIST_KEYWORDS: [&str; 5] = ["allOf", "anyOf", "oneOf", "prefixItems", "items"];
/// Keywords whose value is an object of schemas.
const SCHEMA_MAP_KEYWORDS: [&str; 5] =
    ["properties", "patternProperties", "$defs", "definitions", "dependentSchemas"];

/// Rewrites a schema and its subschemas to accept null wherever they say `"nullable": true`. Data in `const`, `enum`
/// and the like is left alone. The JSON parser's depth limit bounds the recursion.
pub(crate) fn spell_out(schema: &mut Json) {
    let Json::Object(members) = schema else { return };
    if members.get("nullable") == Some(&Json::Bool(true)) {
        admit_null(members);
    }
    for (keyword, value) in members {
        let keyword = keyword.as_str();
        match value {
            Json::Array(items) if SCHEMA_LIST_KEYWORDS.contains(&keyword) => {
                items.iter_mut().for_each(spell_out);
            }
            Json::Object(named) if SCHEMA_MAP_KEYWORDS.contains(&keyword) => {
                named.values_mut().for_each(spell_out);
            }
            Json::Object(_) if SCHEMA_KEYWORDS.contains(&keyword) => spell_out(value),
            _ => {}
        }
    }
}

/// Adds null to a schema's `enum`, and to its `type` if that is a single name.
fn admit_null(schema: &mut Map<String, Json>) {
    if let Some(kind @ Json::String(_)) = schema.get_mut("type") {
        *kind = Json::Array(vec![kind.take(), "null".into()]);
    }
    if let Some(Json::Array(allowed)) = schema.get_mut("enum")
        && !allowed.contains(&Json::Null)
    {
        allowed.push(Json::Null);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn null_passes_where_the_schema_says_so_and_nowhere_else() {
        let mut schema = json!({
            "properties": {
                "nullable": { "type": "string" },
                "a": { "type": "string", "nullable": true, "enum": ["x"] },
                "b": { "type": "array", "items": { "type": "integer", "nullable": true } },
                "c": { "const": { "type": "string", "nullable": true } },
            },
            "anyOf": [{ "type": "object", "nullable": false }],
        });
        spell_out(&mut schema);
        assert_eq!(
            schema,
            json!({
                "properties": {
                    "nullable": { "type": "string" },
                    "a": { "type": ["string", "null"], "nullable": true, "enum": ["x", null] },
                    "b": { "type": "array", "items": { "type": ["integer", "null"], "nullable": true } },
                    "c": { "const": { "type": "string", "nullable": true } },
                },
                "anyOf": [{ "type": "object", "nullable": false }],
            })
        );
    }
}
