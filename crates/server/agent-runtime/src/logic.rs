//! JSON Logic expressions, and mappings that hold them.

use crate::{Code, Error, Result};
use formwork_model::Json;
use formwork_platform::records;
use serde_json::Map;

pub use records::text_of as text;

/// Converts an evaluation problem to `EXPRESSION_FAILED`.
fn evaluated(value: Result<Json, records::Unevaluated>) -> Result<Json> {
    value.map_err(|problem| {
        Error::new(Code::ExpressionFailed, format!("An expression cannot be evaluated: {problem}"))
    })
}

/// The value of an expression.
pub fn evaluate(expression: &Json, data: &Json) -> Result<Json> {
    evaluated(records::evaluate(expression, data, false))
}

/// Whether the value of an expression is true by the rules of JSON Logic.
pub fn holds(expression: &Json, data: &Json) -> Result<bool> {
    evaluate(expression, data).map(|value| records::is_true(&value))
}

/// The value of a mapping. An object whose only key names an operator is evaluated, at any depth; everything else is
/// literal.
pub fn map(mapping: &Json, data: &Json) -> Result<Json> {
    evaluated(records::evaluate_mapping(mapping, data, false))
}

/// [`map`] in an orchestration run. There `result` of a list is that list, because graphs that were written when a
/// `tool` node wrapped its list in `{result}` still read it so.
pub fn in_run(mapping: &Json, data: &Json) -> Result<Json> {
    evaluated(records::evaluate_mapping(mapping, data, true))
}

/// [`holds`] in an orchestration run.
pub fn holds_in_run(expression: &Json, data: &Json) -> Result<bool> {
    evaluated(records::evaluate(expression, data, true)).map(|value| records::is_true(&value))
}

/// [`map`] key by key: a key that happens to name an operator is still a key.
pub fn members(members: &Map<String, Json>, data: &Json) -> Result<Map<String, Json>> {
    by_key(members, |values| map(values, data))
}

/// [`members`] in an orchestration run.
pub fn members_in_run(members: &Map<String, Json>, data: &Json) -> Result<Json> {
    by_key(members, |values| in_run(values, data)).map(Json::Object)
}

/// Evaluates each member with `how`. They are passed as one list, so that they share one evaluation budget.
fn by_key(members: &Map<String, Json>, how: impl FnOnce(&Json) -> Result<Json>) -> Result<Map<String, Json>> {
    let mut values = how(&members.values().cloned().collect())?;
    let values = values.as_array_mut().into_iter().flatten().map(Json::take);
    Ok(members.keys().cloned().zip(values).collect())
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
