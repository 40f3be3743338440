//! JSON Logic, with the operators and conversions of SOAT's engine. This file checks the structure of an expression and
//! lists its variables without evaluating anything. An object with one member is an operation.

mod coerce;
mod evaluation;
#[cfg(test)]
mod evaluation_tests;
mod guard;
mod operators;
mod paths;

pub use coerce::{is_true, text};
pub use guard::{Unevaluated, evaluate, map};
pub(crate) use guard::{holds, inexact_literal};

use crate::findings::Findings;
use crate::node::Node;
use formwork_core_model::{ErrorCode, Path};
use operators::{OPERATORS, operator};

/// How deep an expression may be nested. People write a handful of levels.
const DEEPEST: usize = 64;
/// The budget of an evaluation: two million steps or copied values, or as many bytes of strings as it says.
const MOST_COST: usize = 64_000_000;

/// The operators whose second argument is evaluated for each element, so that its variables are
/// the element's own.
const PER_ELEMENT: &[&str] = &["map", "filter", "reduce", "all", "every", "none", "some"];

/// Checks that a value is a JSON Logic expression: an object with one known operator, down to
/// every argument. An expression of the template stands for a right one.
pub(crate) fn check(expression: Node<'_>, at: &Path, findings: &mut Findings) {
    if expression.is_expression() {
        return;
    }
    if expression.members().len() != 1 {
        let message = format!("`{at}` must be a JSON Logic expression: an object with one operator");
        findings.error(ErrorCode::InvalidValue, at.clone(), message);
        return;
    }
    // An explicit stack in place of recursion, since the input decides the depth.
    let mut pending = vec![(at.clone(), 0, expression)];
    while let Some((path, depth, node)) = pending.pop() {
        if depth > DEEPEST {
            let message = format!("JSON Logic in `{at}` can be nested {DEEPEST} deep at most");
            findings.error(ErrorCode::InputTooLarge, at.clone(), message);
            return;
        }
        let items = node.items();
        let below = items.into_iter().enumerate();
        let mut below: Vec<_> = below.map(|(index, item)| (path.index(index), depth + 1, item)).collect();
        if let [(name, argument)] = node.members()[..] {
            let problem = match operator(name) {
                Some(known) => {
                    known.problem(argument).map(|problem| format!("JSON Logic operator '{name}' {problem}"))
                }
                None => Some(unknown(name)),
            };
            match problem {
                Some(message) => findings.error(ErrorCode::InvalidValue, path, message),
                // The argument of `preserve` is data. That of `eachKey` is an object whose members are expressions.
                None if name == "preserve" => {}
                None if name == "eachKey" => {
                    let members = argument.members().into_iter();
                    below.extend(members.map(|(key, member)| (path.key(name).key(key), depth + 1, member)));
                }
                None => below.push((path.key(name), depth + 1, argument)),
            }
        }
        pending.extend(below.into_iter().rev());
    }
}

/// Checks a mapping: data in which an object whose only key names an operator is an expression, at any depth.
pub(crate) fn check_mapping(mapping: Node<'_>, at: &Path, findings: &mut Findings) {
    let is_operation = |node: Node<'_>| matches!(node.members()[..], [(name, _)] if is_operator(name));
    let mut pending = vec![(at.clone(), mapping)];
    while let Some((path, node)) = pending.pop() {
        if is_operation(node) {
            check(node, &path, findings);
            continue;
        }
        let members = node.members();
        // An unknown key whose list holds operations is probably a misspelt operator.
        if let [(name, arguments)] = members[..]
            && arguments.items().into_iter().any(is_operation)
        {
            let message = format!(
                "'{name}' is not a JSON Logic operator, so `{path}` is an object with that key. If that is meant, \
                 write it inside `eachKey`."
            );
            findings.warning(ErrorCode::InvalidValue, path.clone(), message);
        }
        pending.extend(members.into_iter().rev().map(|(name, member)| (path.key(name), member)));
        pending.extend(node.items().into_iter().enumerate().rev().map(|(at, item)| (path.index(at), item)));
    }
}

fn is_operator(name: &str) -> bool {
    operator(name).is_some()
}

/// The message for an operator that does not exist.
fn unknown(operator: &str) -> String {
    let known: Vec<_> = OPERATORS.iter().map(|operator| operator.name).collect();
    format!("Unknown JSON Logic operator '{operator}'. Known: {}", known.join(", "))
}

/// All variables of the data that an expression reads, in order; those that stand for parts of an
/// element in `map` and its like are not among them.
pub(crate) fn variables(logic: Node<'_>) -> Vec<&str> {
    named_by(logic, &["var"])
}

/// The same, with the paths whose absence it tests.
pub(crate) fn paths(logic: Node<'_>) -> Vec<&str> {
    named_by(logic, &["var", "missing", "missing_some"])
}

/// The literal paths in the arguments of one of the operators that take paths.
fn path_arguments<'a>(operator: &str, arguments: Node<'a>) -> Vec<&'a str> {
    let first = first_argument(arguments);
    let paths = match operator {
        "missing" if first.is_array() => first.items(),
        "missing" if arguments.is_array() => arguments.items(),
        "missing_some" => arguments.items().get(1).map_or_default(|list| list.items()),
        _ => vec![first],
    };
    paths.into_iter().filter_map(Node::text).collect()
}

/// Collects the literal paths that these operators read from the outer data, in order.
fn named_by<'a>(logic: Node<'a>, operators: &[&str]) -> Vec<&'a str> {
    let mut found = Vec::new();
    let mut pending = vec![logic];
    while let Some(node) = pending.pop() {
        let members = node.members();
        let is_operation = members.len() == 1;
        let mut below = Vec::new();
        for (name, member) in members {
            if operators.contains(&name) {
                found.extend(path_arguments(name, member));
            }
            if is_operation && name == "preserve" {
                continue;
            }
            if is_operation && name == "eachKey" {
                below.extend(member.members().into_iter().map(|(_, value)| value));
            } else if is_operation && matches!(name, "pipe" | "try") {
                // The later arguments read the value or the failure of the one before.
                below.push(first_argument(member));
            } else if is_operation && PER_ELEMENT.contains(&name) && member.is_array() {
                // The second argument reads the element, not the outer data.
                let arguments = member.items().into_iter().enumerate();
                below.extend(arguments.filter(|(index, _)| *index != 1).map(|(_, argument)| argument));
            } else {
                below.push(member);
            }
        }
        below.extend(node.items());
        pending.extend(below.into_iter().rev());
    }
    found
}

/// Whether an expression contains an object literal, outside `preserve` and `eachKey`.
pub(crate) fn holds_object(logic: Node<'_>) -> bool {
    let mut pending = vec![logic];
    while let Some(node) = pending.pop() {
        let members = node.members();
        match members[..] {
            [("preserve", _)] => {}
            [("eachKey", object)] => pending.extend(object.members().into_iter().map(|(_, member)| member)),
            [(_, arguments)] => pending.push(arguments),
            _ if node.is_object() => return true,
            _ => {}
        }
        pending.extend(node.items());
    }
    false
}

fn first_argument(argument: Node<'_>) -> Node<'_> {
    argument.items().first().copied().unwrap_or(argument)
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{Expr, ExprLeaf, Json, Ref};
    use serde_json::json;

    fn found(value: &Json) -> Vec<String> {
        let mut findings = Findings::default();
        check(Node::Plain(value), &Path::of(["guard"]), &mut findings);
        findings.into_diagnostics().map(|found| format!("{}: {}", found.path, found.message)).collect()
    }

    #[test]
    fn an_expression_is_one_known_operator_at_every_level() {
        for right in [
            json!({ "var": "args.amount" }),
            json!({ "and": [{ ">": [{ "var": "a" }, 1] }, { "in": ["x", ["x", { "k": 1, "l": 2 }]] }] }),
            json!({ "if": [true, { "cat": ["a", "b"] }, null] }),
        ] {
            assert_eq!(found(&right), Vec::<String>::new(), "{right}");
        }
        let not_one = "guard: `guard` must be a JSON Logic expression: an object with one operator";
        for wrong in [json!({}), json!({ "a": 1, "b": 2 }), json!("x"), json!([{ "var": "a" }]), json!(null)]
        {
            assert_eq!(found(&wrong), [not_one], "{wrong}");
        }
        let nested = found(&json!({ "and": [{ "var": "a" }, { "equals": [1, { "oops": 2 }] }] }));
        assert_eq!(nested.len(), 1, "{nested:?}");
        assert!(
            nested[0].starts_with("guard.and[1]: Unknown JSON Logic operator 'equals'. Known: var, missing,")
        );
    }

    #[test]
    fn an_expression_of_the_template_may_stand_anywhere() {
        let reference = || Expr::Leaf(ExprLeaf::Ref(Ref::native_id("X")));
        let nested =
            Expr::object([("==".into(), Expr::array(vec![reference(), Expr::from(json!(1))]))].into());
        for expression in [reference(), nested] {
            let mut findings = Findings::default();
            check(Node::from_expression(&expression), &Path::of(["guard"]), &mut findings);
            assert_eq!(findings.into_diagnostics().count(), 0);
        }
    }

    #[test]
    fn a_mapping_is_data_around_its_expressions() {
        let found = |value: Json| {
            let mut findings = Findings::default();
            check_mapping(Node::Plain(&value), &Path::of(["m"]), &mut findings);
            findings
                .into_diagnostics()
                .map(|diagnostic| format!("{:?} {}", diagnostic.severity, diagnostic.path))
                .collect::<Vec<_>>()
        };
        let right = json!({
            "data": { "title": { "var": "a" } },
            "kept": { "preserve": { "equals": [] } },
            "built": { "map": [[1], { "eachKey": { "id": { "var": "" } } }] },
        });
        assert_eq!(found(right), [""; 0]);
        assert_eq!(found(json!({ "a": [{ "b": { "!": { "oops": 1 } } }], "c": 1 })), ["Error m.a[0].b.!"]);
        assert_eq!(found(json!({ "equals": [{ "var": "a" }, 1] })), ["Warning m"]);
    }

    #[test]
    fn operators_take_so_many_arguments() {
        for (wrong, message) in [
            (json!({ ">": [] }), "guard: JSON Logic operator '>' takes 2 arguments at least, not 0"),
            (json!({ ">": 1 }), "guard: JSON Logic operator '>' takes 2 arguments at least, not 1"),
            (json!({ "some": [[1]] }), "guard: JSON Logic operator 'some' takes 2 arguments, not 1"),
            (json!({ "if": [] }), "guard: JSON Logic operator 'if' takes 1 argument at least, not 0"),
            (json!({ "and": true }), "guard: JSON Logic operator 'and' takes a list of arguments"),
            (json!({ "substr": ["a"] }), "guard: JSON Logic operator 'substr' takes 2 to 3 arguments, not 1"),
            (json!({ "!": [{ "in": [] }] }), "guard.![0]: JSON Logic operator 'in' takes 2 arguments, not 0"),
        ] {
            assert_eq!(found(&wrong), [message]);
        }
        assert_eq!(found(&json!({ "!": { "var": "a" } })), Vec::<String>::new());
    }

    #[test]
    fn objects_as_data_are_seen() {
        for (logic, expected) in [
            (json!({ "==": [{ "var": "a" }, [1, "x"]] }), false),
            (json!({ "in": [{ "var": "a" }, [{ "k": 1, "l": 2 }]] }), true),
            (json!({ "==": [{ "var": "a" }, {}] }), true),
        ] {
            assert_eq!(holds_object(Node::Plain(&logic)), expected, "{logic}");
        }
    }

    #[test]
    fn depth_is_bounded_and_told_once() {
        let mut deep = json!(1);
        for _ in 0..500 {
            let mut members = serde_json::Map::new();
            members.insert("!".to_owned(), Json::Array(vec![deep]));
            deep = Json::Object(members);
        }
        assert_eq!(found(&deep), ["guard: JSON Logic in `guard` can be nested 64 deep at most"]);
    }

    #[test]
    fn variables_of_an_element_are_not_variables_of_the_data() {
        let logic = json!({ "and": [
            { "some": [{ "var": "args.items" }, { "==": [{ "var": "name" }, "x"] }] },
            { "reduce": [{ "var": "args.sums" }, { "+": [{ "var": "current" }] }, { "var": "args.start" }] },
            { "var": ["args.last", 0] },
        ] });
        assert_eq!(variables(Node::Plain(&logic)), ["args.items", "args.sums", "args.start", "args.last"]);
    }
}
