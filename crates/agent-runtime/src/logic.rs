//! JSON Logic expressions, and mappings that hold them.

use crate::{Error, Result};
use formwork_model::Json;
use formwork_platform::records;

/// The value of an expression.
pub fn evaluate(expression: &Json, data: &Json) -> Result<Json> {
    records::evaluate(expression, data).map_err(|problem| {
        Error::new(422, "EXPRESSION_FAILED", format!("An expression cannot be evaluated: {problem}"))
    })
}

/// Whether the value of an expression is true by the rules of JSON Logic.
pub fn holds(expression: &Json, data: &Json) -> Result<bool> {
    Ok(evaluate(&serde_json::json!({ "!!": [expression] }), data)? == true)
}

/// The value of a mapping. An object whose only key names an operator is evaluated, at any depth; `{preserve: x}` is
/// `x` as it stands; everything else is literal. The recursion ends with the depth of stored JSON, which is bounded.
pub fn map(mapping: &Json, data: &Json) -> Result<Json> {
    match mapping {
        Json::Array(items) => items.iter().map(|item| map(item, data)).collect(),
        Json::Object(members) => match members.iter().next().filter(|_| members.len() == 1) {
            Some((name, kept)) if name == "preserve" => Ok(kept.clone()),
            Some((name, _)) if records::is_operator(name) => evaluate(mapping, data),
            _ => members.iter().map(|(name, member)| Ok((name.clone(), map(member, data)?))).collect(),
        },
        literal => Ok(literal.clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_mapping_evaluates_operators_at_any_depth_and_keeps_the_rest() {
        let mapping = json!({
            "userName": { "var": "a.b" },
            "deep": [{ "only": { "cat": ["x", { "var": "n" }] } }],
            "kept": { "preserve": { "var": "n" } },
            "two": { "var": "n", "other": 1 },
        });
        assert_eq!(
            map(&mapping, &json!({ "a": { "b": "B" }, "n": 2 })),
            Ok(json!({
                "userName": "B",
                "deep": [{ "only": "x2" }],
                "kept": { "var": "n" },
                "two": { "var": "n", "other": 1 },
            }))
        );
    }
}
