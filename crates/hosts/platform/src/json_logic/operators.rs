//! The operators of JSON Logic, and how many arguments each takes.

use crate::node::Node;
use formwork_core_model::wording::counted;

/// An operator.
pub(super) struct Operator {
    pub(super) name: &'static str,
    least: usize,
    most: usize,
    /// Whether even one argument must stand in a list.
    listed: bool,
    /// Whether one expression may give the list of its arguments.
    spread: bool,
}

/// An operator that takes from `least` to `most` arguments.
const fn takes(name: &'static str, least: usize, most: usize) -> Operator {
    Operator { name, least, most, listed: false, spread: false }
}

/// An operator whose whole list of arguments may also come from one expression.
const fn spreads(name: &'static str, least: usize, most: usize) -> Operator {
    Operator { spread: true, ..takes(name, least, most) }
}

/// An operator that takes one or more arguments, always in a list.
const fn takes_list(name: &'static str) -> Operator {
    Operator { listed: true, ..takes(name, 1, MANY) }
}

const MANY: usize = usize::MAX;

pub(super) static OPERATORS: &[Operator] = &[
    takes("var", 0, 2),
    takes("missing", 0, MANY),
    spreads("missing_some", 2, 2),
    takes_list("if"),
    takes_list("?:"),
    takes("==", 2, MANY),
    takes("===", 2, MANY),
    takes("!=", 2, MANY),
    takes("!==", 2, MANY),
    takes("!", 1, 1),
    takes("!!", 1, 1),
    takes_list("or"),
    takes_list("and"),
    takes(">", 2, MANY),
    takes(">=", 2, MANY),
    takes("<", 2, MANY),
    takes("<=", 2, MANY),
    takes("max", 1, MANY),
    takes("min", 1, MANY),
    takes("+", 0, MANY),
    takes("-", 1, MANY),
    takes("*", 0, MANY),
    takes("/", 1, MANY),
    spreads("%", 2, MANY),
    takes("map", 2, 2),
    takes("filter", 2, 2),
    takes("reduce", 2, 3),
    takes("all", 2, 2),
    takes("every", 2, 2),
    takes("none", 2, 2),
    takes("some", 2, 2),
    takes("merge", 0, MANY),
    spreads("in", 2, 2),
    takes("cat", 0, MANY),
    spreads("substr", 2, 3),
    takes("not", 1, 1),
    takes_list("??"),
    takes("val", 0, MANY),
    takes("exists", 1, MANY),
    spreads("get", 2, 3),
    takes("length", 1, 1),
    takes("keys", 1, 1),
    takes("preserve", 0, MANY),
    takes("eachKey", 1, 1),
    takes_list("pipe"),
    takes("try", 1, MANY),
    takes("throw", 1, 1),
];

pub(super) fn operator(name: &str) -> Option<&'static Operator> {
    OPERATORS.iter().find(|operator| operator.name == name)
}

impl Operator {
    /// The problem with the number of arguments, if any: the end of a sentence about it.
    pub(super) fn problem(&self, arguments: Node<'_>) -> Option<String> {
        if arguments.is_expression() || (self.spread && arguments.is_object()) {
            return None;
        }
        if self.name == "eachKey" && !arguments.is_object() {
            return Some("takes an object".to_owned());
        }
        if self.listed && !arguments.is_array() {
            return Some("takes a list of arguments".to_owned());
        }
        let given = if arguments.is_array() { arguments.items().len() } else { 1 };
        if (self.least..=self.most).contains(&given) {
            return None;
        }
        let arguments = |count: usize| counted(count, "argument");
        let takes = match (self.least, self.most) {
            (least, most) if least == most => arguments(least),
            (least, MANY) => format!("{} at least", arguments(least)),
            (least, most) => format!("{least} to {}", arguments(most)),
        };
        Some(format!("takes {takes}, not {given}"))
    }
}
