//! JSON Logic expressions, and mappings that hold them.

use crate::{Code, Error, Result};
use formwork_model::Json;
use formwork_platform::records;
use serde_json::Map;

type Evaluate = fn(&Json, &Json) -> Result<Json, String>;

fn evaluated(how: Evaluate, expression: &Json, data: &Json) -> Result<Json> {
    how(expression, data).map_err(|problem| {
        Error::new(Code::ExpressionFailed, format!("An expression cannot be evaluated: {problem}"))
    })
}

/// The value of an expression.
pub fn evaluate(expression: &Json, data: &Json) -> Result<Json> {
    evaluated(records::evaluate, expression, data)
}

/// Whether the value of an expression is true by the rules of JSON Logic.
pub fn holds(expression: &Json, data: &Json) -> Result<bool> {
    evaluate(expression, data).map(|value| records::is_true(&value))
}

/// A value as a string, as `cat` writes it.
pub fn text(value: &Json) -> String {
    records::text_of(value)
}

/// The value of a mapping. An object whose only key names an operator is evaluated, at any depth; everything else is
/// literal.
pub fn map(mapping: &Json, data: &Json) -> Result<Json> {
    mapped(records::evaluate, mapping, data)
}

/// [`map`] in an orchestration run. There `result` of a list is that list, because graphs that were written when a
/// `tool` node wrapped its list in `{result}` still read it so.
pub fn in_run(mapping: &Json, data: &Json) -> Result<Json> {
    mapped(records::evaluate_in_run, mapping, data)
}

/// [`holds`] in an orchestration run.
pub fn holds_in_run(expression: &Json, data: &Json) -> Result<bool> {
    evaluated(records::evaluate_in_run, expression, data).map(|value| records::is_true(&value))
}

/// [`in_run`] key by key: a key that happens to name an operator is still a key.
pub fn members_in_run(members: &Map<String, Json>, data: &Json) -> Result<Json> {
    members.iter().map(|(name, member)| Ok((name.clone(), in_run(member, data)?))).collect()
}

/// The recursion ends with the depth of stored JSON, which is bounded.
fn mapped(how: Evaluate, mapping: &Json, data: &Json) -> Result<Json> {
    match mapping {
        Json::Array(items) => items.iter().map(|item| mapped(how, item, data)).collect(),
        Json::Object(members)
            if members.len() == 1 && members.keys().all(|name| records::is_operator(name)) =>
        {
            evaluated(how, mapping, data)
        }
        Json::Object(members) => {
            members.iter().map(|(name, member)| Ok((name.clone(), mapped(how, member, data)?))).collect()
        }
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
