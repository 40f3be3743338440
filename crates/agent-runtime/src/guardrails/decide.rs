//! What one guardrail says of one call. No I/O.

use super::Decision;
use crate::logic;
use crate::models::items;
use formwork_model::Json;
use serde_json::json;

/// The value of an expression, or why it has none. JSON Logic would compare a missing value as 0 or an empty text, so
/// reading one is an error, unless the `var` has a default or a branch that is not taken holds it.
fn value(expression: &Json, data: &Json) -> Result<Json, String> {
    let is_true =
        |value: &Json| logic::holds(&json!({ "var": "it" }), &json!({ "it": value })).unwrap_or(false);
    let operation =
        expression.as_object().filter(|members| members.len() == 1).and_then(|members| members.iter().next());
    match operation.map(|(operator, arguments)| (operator.as_str(), items(arguments))) {
        Some(("if" | "?:", arguments)) => {
            for branch in arguments.chunks(2) {
                match branch {
                    [condition, then] if is_true(&value(condition, data)?) => return value(then, data),
                    [otherwise] => return value(otherwise, data),
                    _ => {}
                }
            }
            Ok(Json::Null)
        }
        Some((operator @ ("and" | "or"), arguments)) => {
            let mut last = Json::Null;
            for argument in arguments {
                last = value(argument, data)?;
                if is_true(&last) == (operator == "or") {
                    break;
                }
            }
            Ok(last)
        }
        _ => match first_missing(expression, data) {
            Some(path) => Err(format!("`{path}` has no value")),
            None => logic::evaluate(expression, data).map_err(|error| error.message),
        },
    }
}

/// The first variable without a default that the data lacks. Those of a list's elements are not looked at.
fn first_missing<'e>(expression: &'e Json, data: &Json) -> Option<&'e str> {
    match expression {
        Json::Array(items) => items.iter().find_map(|item| first_missing(item, data)),
        Json::Object(members) => {
            let path = match members.get("var") {
                Some(Json::Array(arguments)) if arguments.len() == 1 => arguments[0].as_str(),
                other => other.and_then(Json::as_str),
            };
            let is_ours = |path: &&str| path.split('.').next().is_some_and(|first| data.get(first).is_some());
            let pointer =
                |path: &str| format!("/{}", path.replace('~', "~0").replace('/', "~1").replace('.', "/"));
            let missing =
                path.filter(is_ours).filter(|path| data.pointer(&pointer(path)).is_none_or(Json::is_null));
            missing.or_else(|| members.values().find_map(|member| first_missing(member, data)))
        }
        _ => None,
    }
}

/// The decision and its reason. `data` is an error if the guardrail's context could not be fetched.
pub(super) fn decide(guardrail: &Json, data: Result<&Json, &str>) -> (Decision, String) {
    let evaluate = |expression: &Json| value(expression, data?);
    let (class, why) = match evaluate(&guardrail["class"]) {
        // A fixed `D` needs no context, and must not become something milder without one.
        _ if guardrail["class"] == "D" => ("D".to_owned(), String::new()),
        Ok(Json::String(class)) if ["A", "B", "C", "D"].contains(&class.as_str()) => (class, String::new()),
        other => {
            let problem = other.err().unwrap_or_else(|| "`class` gave no class".to_owned());
            (
                guardrail["default_class"].as_str().unwrap_or("C").to_owned(),
                format!(" by default, since {problem}"),
            )
        }
    };
    let reason = format!("class {class}{why}");
    match class.as_str() {
        "A" => (Decision::Execute, reason),
        "B" => {
            let problem = match evaluate(&json!({ "if": [guardrail["guard"], true, false] })) {
                Ok(Json::Bool(true)) => return (Decision::Execute, reason),
                Ok(_) => "its guard does not hold".to_owned(),
                Err(problem) => format!("its guard cannot be checked: {problem}"),
            };
            let decision =
                if guardrail["escalate"] == true { Decision::Approval } else { Decision::Tripwire };
            (decision, format!("{reason}, and {problem}"))
        }
        "D" => (Decision::Blocked, reason),
        _ => (Decision::Approval, reason),
    }
}

#[cfg(test)]
mod tests {
    use super::Decision::{Approval, Blocked, Execute, Tripwire};
    use super::*;

    #[test]
    fn a_missing_value_never_lets_a_call_through() {
        let small = json!({ "<": [{ "var": "args.amount" }, 100] });
        let by_amount = json!({ "if": [small, "A", "D"] });
        let for_refunds = json!({ "if": [{ "==": [{ "var": "args.kind" }, "refund"] }, by_amount, "A"] });
        for (guardrail, args, expected) in [
            (json!({ "class": by_amount }), json!({ "amount": 5 }), Execute),
            (json!({ "class": by_amount }), json!({ "amount": 500 }), Blocked),
            (json!({ "class": by_amount }), json!({}), Approval),
            (json!({ "class": by_amount, "default_class": "D" }), json!({ "amount": null }), Blocked),
            (json!({ "class": for_refunds }), json!({ "kind": "lookup" }), Execute),
            (json!({ "class": for_refunds }), json!({ "kind": "refund" }), Approval),
            (json!({ "class": { "var": "args.kind" } }), json!({ "kind": "E" }), Approval),
            (json!({ "class": "B", "guard": small }), json!({ "amount": 5 }), Execute),
            (json!({ "class": "B", "guard": small }), json!({}), Tripwire),
            (json!({ "class": "B", "guard": small, "escalate": true }), json!({ "amount": 500 }), Approval),
            (
                json!({ "class": "B", "guard": { "<": [{ "var": ["args.amount", 0] }, 1] } }),
                json!({}),
                Execute,
            ),
            (json!({ "class": "B" }), json!({}), Tripwire),
        ] {
            let (decision, reason) = decide(&guardrail, Ok(&json!({ "args": args })));
            assert_eq!(decision, expected, "{guardrail} of {args}: {reason}");
        }
    }

    #[test]
    fn without_its_context_a_guardrail_has_its_default_class() {
        let unfetched = || Err("the context tool failed");
        assert_eq!(decide(&json!({ "class": "A" }), unfetched()).0, Approval);
        assert_eq!(decide(&json!({ "class": "D", "default_class": "A" }), unfetched()).0, Blocked);
    }
}
