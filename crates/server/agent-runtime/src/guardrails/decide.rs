//! Evaluates one guardrail for one tool call. A guardrail puts the call in a class: A runs, B runs if its guard
//! expression holds, C needs an approval, and D is blocked. No I/O.

use crate::logic;
use crate::models::items;
use crate::whole::Whole;
use formwork_model::Json;
use formwork_platform::records::variables;
use formwork_secret::Wipe;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// The decision on a call, from the mildest to the strictest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Decision {
    #[default]
    Execute,
    Approval,
    /// The guard of class B does not hold. The call is stopped, and an exception is raised for a person to review.
    Tripwire,
    Blocked,
}

impl Decision {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Execute => "execute",
            Self::Approval => "route_to_approval",
            Self::Tripwire => "tripwire",
            Self::Blocked => "blocked",
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Class {
    A,
    B,
    #[default]
    C,
    D,
}

/// Whether the result of a guardrail's context tool is merged over the request's context, or replaces it.
#[derive(Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum ContextMode {
    #[default]
    Merge,
    Replace,
}

/// The properties of a guardrail.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Guardrail {
    /// A class, or an expression that gives one.
    class: Json,
    default_class: Class,
    guard: Json,
    /// Whether a failed guard asks for an approval, instead of stopping the call.
    escalate: bool,
    pub(super) expires_in: Option<Whole>,
    pub(super) context_tool_id: Option<String>,
    pub(super) context_mode: ContextMode,
}

impl Guardrail {
    /// The variables that its expressions read.
    pub(super) fn variables(&self) -> Vec<&str> {
        [variables(&self.class), variables(&self.guard)].concat()
    }
}

impl Wipe for Guardrail {
    fn wipe(&mut self) {
        self.class.wipe();
        self.guard.wipe();
    }
}

/// How a decision came about.
#[derive(Clone, Debug, Default)]
pub(super) struct Ruling {
    pub(super) class: Class,
    /// Whether the guard holds, for class B.
    pub(super) guard_result: Option<bool>,
    pub(super) reason: String,
}

/// The value of a variable, if it has one.
pub(super) fn variable<'d>(data: &'d Json, path: &str) -> Option<&'d Json> {
    let pointer = format!("/{}", path.replace('~', "~0").replace('/', "~1").replace('.', "/"));
    data.pointer(&pointer).filter(|value| !value.is_null())
}

/// Evaluates a JSON Logic expression. JSON Logic would compare a missing variable as 0 or an empty string, so reading
/// one is an error here, unless the `var` has a default or is in a branch that is not taken.
fn value(expression: &Json, data: &Json) -> Result<Json, String> {
    let is_true =
        |value: &Json| logic::holds(&json!({ "var": "it" }), &json!({ "it": value })).unwrap_or(false);
    let operation =
        expression.as_object().filter(|members| members.len() == 1).and_then(|members| members.iter().next());
    // Short-circuiting operators are evaluated here, so that only the branches taken are checked for missing variables.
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

/// The path of the first variable that has no default and no value in `data`.
fn first_missing(expression: &Json, data: &Json) -> Option<String> {
    match expression {
        Json::Array(items) => items.iter().find_map(|item| first_missing(item, data)),
        Json::Object(members) if members.contains_key("preserve") => None,
        Json::Object(members) => {
            // Each argument of `??` is the default of those before it.
            if let Some(last) = members.get("??").and_then(|arguments| items(arguments).last()) {
                return first_missing(last, data);
            }
            let path = match (members.get("var"), members.get("val")) {
                (Some(Json::Array(arguments)), _) if arguments.len() == 1 => {
                    arguments[0].as_str().map(str::to_owned)
                }
                (_, Some(Json::Array(names))) => {
                    Some(names.iter().map(logic::text).collect::<Vec<_>>().join("."))
                }
                (var, val) => var.or(val).and_then(Json::as_str).map(str::to_owned),
            };
            // A path that starts with no member of `data` refers to a list's element, as inside `map`, and is not
            // checked.
            let is_ours =
                |path: &String| path.split('.').next().is_some_and(|first| data.get(first).is_some());
            let missing =
                path.filter(|path| is_ours(path) && logic::evaluate(expression, data) == Ok(Json::Null));
            missing.or_else(|| members.values().find_map(|member| first_missing(member, data)))
        }
        _ => None,
    }
}

/// The decision and its reason. `data` is an error if the guardrail's context could not be fetched.
pub(super) fn decide(guardrail: &Guardrail, data: Result<&Json, &str>) -> (Decision, Ruling) {
    let evaluate = |expression: &Json| value(expression, data?);
    let class_of = |value: &Json| if value.is_string() { Class::deserialize(value).ok() } else { None };
    let given = match class_of(&guardrail.class) {
        // A fixed `D` needs no context, and must not become something milder without one.
        Some(Class::D) => Ok(Class::D),
        _ => evaluate(&guardrail.class)
            .and_then(|result| class_of(&result).ok_or_else(|| "`class` gave no class".to_owned())),
    };
    let (class, mut reason) = match given {
        Ok(class) => (class, format!("class {class:?}")),
        Err(problem) => (
            guardrail.default_class,
            format!("class {:?} by default, since {problem}", guardrail.default_class),
        ),
    };
    let decision = match class {
        Class::A => Decision::Execute,
        // The `if` turns any truthy value into `true`.
        Class::B => match evaluate(&json!({ "if": [guardrail.guard, true, false] })) {
            Ok(Json::Bool(true)) => Decision::Execute,
            unmet => {
                reason = match unmet {
                    Ok(_) => format!("{reason}, and its guard does not hold"),
                    Err(problem) => format!("{reason}, and its guard cannot be checked: {problem}"),
                };
                if guardrail.escalate { Decision::Approval } else { Decision::Tripwire }
            }
        },
        Class::C => Decision::Approval,
        Class::D => Decision::Blocked,
    };
    let guard_result = (class == Class::B).then_some(decision == Decision::Execute);
    (decision, Ruling { class, guard_result, reason })
}

#[cfg(test)]
mod tests {
    use super::Decision::{Approval, Blocked, Execute, Tripwire};
    use super::*;

    fn decide(guardrail: &Json, data: Result<&Json, &str>) -> (Decision, String) {
        let (decision, ruling) =
            super::decide(&Guardrail::deserialize(guardrail).expect("a guardrail"), data);
        (decision, ruling.reason)
    }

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
