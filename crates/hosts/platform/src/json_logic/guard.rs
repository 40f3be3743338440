//! Evaluates JSON Logic within a budget. A guard, which is a condition that permits something, has stricter rules.

use super::evaluation::{Evaluation, Fault};
use super::paths::Scope;
use super::{MOST_COST, PER_ELEMENT, first_argument, is_true};
use crate::node::Node;
use formwork_core_model::Json;
use std::cell::Cell;

/// The budget of a guard. Other requests wait while it is evaluated.
const MOST_COST_OF_GUARD: usize = MOST_COST / 4;
/// The largest integer of which each smaller one differs as a float, which is what numbers compare as.
const LARGEST_EXACT: u64 = 1 << 53;

/// Why an expression has no answer: the end of a sentence about it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unevaluated {
    /// It costs too much.
    #[error("it would go through too much data; make what it reads smaller, or the expression simpler")]
    TooCostly,
    /// It may read a number that would be compared as another.
    #[error("`{0}` is an integer beyond 2^53, which compares as its neighbours do; keep it as text")]
    Inexact(String),
    /// An operator can't be applied to the data. The data is not quoted: it may be a secret.
    #[error("{0}")]
    Failed(String),
}

/// Whether an expression that was checked holds for data.
///
/// # Errors
/// [`Unevaluated`]. The caller must not treat that as a pass.
pub(crate) fn holds(logic: &Json, data: &Json) -> Result<bool, Unevaluated> {
    if let Some(path) = inexact_that_is_read(logic, data) {
        return Err(Unevaluated::Inexact(path));
    }
    within(MOST_COST_OF_GUARD, data, false, |evaluation, scope| evaluation.whole(logic, scope))
        .map(|value| is_true(&value))
}

/// The value of an expression. With `lists_have_result`, the member `result` of a list is that list.
///
/// # Errors
/// [`Unevaluated`].
pub fn evaluate(logic: &Json, data: &Json, lists_have_result: bool) -> Result<Json, Unevaluated> {
    within(MOST_COST, data, lists_have_result, |evaluation, scope| evaluation.whole(logic, scope))
}

/// The same for a mapping. All its expressions share one budget.
///
/// # Errors
/// [`Unevaluated`].
pub fn map(mapping: &Json, data: &Json, lists_have_result: bool) -> Result<Json, Unevaluated> {
    within(MOST_COST, data, lists_have_result, |evaluation, scope| evaluation.mapping(mapping, scope))
}

/// Runs an evaluation over `data` within a budget.
fn within<'l>(
    budget: usize,
    data: &Json,
    lists_have_result: bool,
    run: impl FnOnce(&mut Evaluation<'l>, Scope<'_>) -> Result<Json, Fault>,
) -> Result<Json, Unevaluated> {
    let scope = Scope { data, index: None, outer: None, lists_have_result, scanned: &Cell::new(0) };
    let mut evaluation = Evaluation::new(budget);
    let problem = match run(&mut evaluation, scope) {
        Ok(value) => return Ok(value),
        Err(Fault::TooCostly) => return Err(Unevaluated::TooCostly),
        Err(Fault::NotANumber) => "a value is not a number, or a calculation has no result",
        Err(Fault::InvalidArguments) => "an operator does not take what it is given",
        Err(Fault::UnknownOperator) => "an object is not one known operator; build objects with 'eachKey'",
        Err(Fault::Thrown(_)) => "it ends with an error of its own",
    };
    Err(Unevaluated::Failed(match evaluation.failed_in {
        Some(operator) => format!("{problem} (in '{operator}')"),
        None => problem.to_owned(),
    }))
}

/// The first integer literal beyond 2^53. Numbers compare as floats, so it would equal its neighbours.
pub(crate) fn inexact_literal(logic: Node<'_>) -> Option<&Json> {
    let mut pending = vec![logic];
    while let Some(node) = pending.pop() {
        if let Some(number) = node.json().filter(|value| is_inexact(value)) {
            return Some(number);
        }
        pending.extend(node.items().into_iter().rev());
        pending.extend(node.members().into_iter().rev().map(|(_, member)| member));
    }
    None
}

fn is_inexact(value: &Json) -> bool {
    value.as_i64().map(i64::unsigned_abs).or(value.as_u64()).is_some_and(|number| number > LARGEST_EXACT)
}

/// The path of the first integer beyond 2^53 in the data that the expression may read.
fn inexact_that_is_read(logic: &Json, data: &Json) -> Option<String> {
    let mut path = String::new();
    // The expression is analysed only once such an integer turns up.
    let mut read = None;
    let mut is_read =
        |path: &str| read.get_or_insert_with(|| Reads::from_logic(Node::Plain(logic))).covers(path);
    leads_to_inexact(data, &mut path, &mut is_read).then_some(path)
}

/// Searches a value for such an integer at a path that `is_read`, and leaves that path in `path`. One buffer serves all
/// paths, since names may be long. The input's depth, which is bounded, limits the recursion.
fn leads_to_inexact(value: &Json, path: &mut String, is_read: &mut dyn FnMut(&str) -> bool) -> bool {
    let mut below = |name: &str, value: &Json| {
        let length = path.len();
        if length > 0 {
            path.push('.');
        }
        path.push_str(name);
        let found = leads_to_inexact(value, path, is_read);
        if !found {
            path.truncate(length);
        }
        found
    };
    match value {
        Json::Array(items) => items.iter().enumerate().any(|(index, item)| below(&index.to_string(), item)),
        Json::Object(members) => members.iter().any(|(name, member)| below(name, member)),
        number => is_inexact(number) && is_read(path),
    }
}

/// The parts of its data that an expression reads.
enum Reads<'l> {
    Anything,
    Paths(Vec<&'l str>),
}

impl<'l> Reads<'l> {
    /// Collects the literal paths of `var`. Any `val`, and a computed, escaped or empty path, may read anything.
    fn from_logic(logic: Node<'l>) -> Self {
        let mut paths = Vec::new();
        let mut pending = vec![(logic, false)];
        while let Some((node, is_of_element)) = pending.pop() {
            pending.extend(node.items().into_iter().map(|item| (item, is_of_element)));
            for (operator, arguments) in node.members() {
                match (operator, first_argument(arguments).text()) {
                    // What is read of an element is a part of the list.
                    ("var", Some(path)) if is_of_element && !path.starts_with("../") => {}
                    ("var", Some(path)) if !path.is_empty() && !path.contains(['/', '\\']) => {
                        paths.push(path);
                    }
                    ("var" | "val", _) => return Self::Anything,
                    _ => {}
                }
                if PER_ELEMENT.contains(&operator) {
                    let arguments = arguments.items().into_iter().enumerate();
                    pending
                        .extend(arguments.map(|(index, argument)| (argument, is_of_element || index == 1)));
                } else {
                    pending.push((arguments, is_of_element));
                }
            }
        }
        Self::Paths(paths)
    }

    /// Whether a path is one that is read, or lies below one.
    fn covers(&self, path: &str) -> bool {
        match self {
            Self::Anything => true,
            Self::Paths(paths) => paths.iter().any(|read| {
                path.strip_prefix(read).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_expression_holds_if_it_comes_to_something_true() {
        let data = json!({ "payload": { "amount": 5, "tags": ["a", "b"], "empty": [] } });
        for (logic, expected) in [
            (json!({ ">": [{ "var": "payload.amount" }, 4] }), true),
            (json!({ ">": [{ "var": "payload.amount" }, 5] }), false),
            (json!({ "in": ["b", { "var": "payload.tags" }] }), true),
            (json!({ "var": "payload.empty" }), false),
            (json!({ "var": "payload.missing" }), false),
            (json!({ "var": ["payload.missing", 1] }), true),
            (json!({ "some": [{ "var": "payload.tags" }, { "==": [{ "var": "" }, "b"] }] }), true),
            (json!({ "missing": ["payload.nothing"] }), true),
            (json!({ "missing_some": [1, ["payload.amount", "payload.x"]] }), false),
        ] {
            assert_eq!(holds(&logic, &data), Ok(expected), "{logic}");
        }
    }

    #[test]
    fn what_cannot_be_evaluated_says_so_and_quotes_nothing() {
        let data = json!({ "payload": { "text": "canary", "none": [] } });
        for logic in [
            json!({ ">": [[{ "var": "payload.text" }], 1] }),
            json!({ "+": [{ "var": "payload.text" }, 1] }),
            json!({ "max": { "var": "payload.none" } }),
        ] {
            let error = holds(&logic, &data).expect_err("no answer").to_string();
            assert!(!error.contains("canary") && !error.is_empty(), "{logic}: {error}");
        }
        let large = json!({ "payload": { "l": vec![1; 32_000] } });
        let logic = json!({ "some": [[{ "var": "payload.l" }], { "!": [{ "merge": vec![json!({ "var": "" }); 150] }] }] });
        assert_eq!(holds(&logic, &large), Err(Unevaluated::TooCostly));
    }

    #[test]
    fn integers_that_compare_as_their_neighbours_are_not_compared() {
        let largest: i64 = 1 << 53;
        let with = |number: i64| json!({ "payload": { "n": number, "l": [number], "s": "a" } });
        let equal = |path: &str| json!({ "==": [{ "var": path }, largest] });
        assert_eq!(holds(&equal("payload.n"), &with(largest)), Ok(true));
        assert_eq!(holds(&equal("payload.n"), &with(-largest)), Ok(false));
        let inexact = |path: &str| Err(Unevaluated::Inexact(path.to_owned()));
        assert_eq!(holds(&equal("payload.n"), &with(largest + 1)), inexact("payload.n"));
        assert_eq!(holds(&equal("payload.n"), &with(-largest - 1)), inexact("payload.n"));
        assert_eq!(
            holds(
                &json!({ "some": [{ "var": "payload.l" }, { "==": [{ "var": "" }, 1] }] }),
                &with(largest + 1)
            ),
            inexact("payload.l.0")
        );
        assert!(
            holds(&json!({ "!!": [{ "var": { "cat": ["payload", ".s"] } }] }), &with(largest + 1)).is_err()
        );
        assert_eq!(holds(&json!({ "==": [{ "var": "payload.s" }, "a"] }), &with(largest + 1)), Ok(true));
        let literal = json!({ "==": [{ "var": "a" }, [1, largest + 1]] });
        assert_eq!(inexact_literal(Node::Plain(&literal)), Some(&json!(largest + 1)));
        assert_eq!(inexact_literal(Node::Plain(&equal("payload.n"))), None);
    }

    #[test]
    fn the_first_integer_is_told() {
        let beyond = |more: i64| (1_i64 << 53) + more;
        let literals = json!({ "or": [{ "==": [1, beyond(1)] }, beyond(2), { "!": [beyond(3)] }] });
        assert_eq!(inexact_literal(Node::Plain(&literals)), Some(&json!(beyond(1))));
        let data = json!({ "a": [1, [beyond(1)], beyond(2)], "b": beyond(3) });
        let read = |logic: Json| inexact_that_is_read(&logic, &data);
        assert_eq!(read(json!({ "var": "" })).as_deref(), Some("a.1.0"));
        assert_eq!(read(json!({ "var": "a.2" })).as_deref(), Some("a.2"));
        assert_eq!(read(json!({ "var": "b" })).as_deref(), Some("b"));
        assert_eq!(read(json!({ "var": "c" })), None);
    }

    #[test]
    fn a_long_name_over_many_numbers_is_written_once() {
        let name = "n".repeat(31_000);
        let numbers = vec![(1_i64 << 53) + 1; 3000];
        let data = json!({ "payload": { name: numbers, "s": "a" } });
        let mut longest = 0;
        let mut path = String::new();
        let mut is_read = |path: &str| {
            longest = longest.max(path.len());
            false
        };
        assert!(!leads_to_inexact(&data, &mut path, &mut is_read));
        assert!(path.is_empty() && path.capacity() < 4 * longest, "{} of {longest}", path.capacity());
    }
}
