//! The evaluator of JSON Logic. It counts what it reads and copies, so that no expression takes unbounded time or
//! memory.

use super::coerce::{calculated, compares, is_same, is_true, number, text};
use super::paths::{Scope, split};
use formwork_core_model::Json;
use serde_json::json;
use std::borrow::Cow;

/// The cost of one operation, and of copying one value. A byte of a string costs 1.
const STEP_COST: usize = 32;
/// The cost of a value that is only compared.
const COMPARISON_COST: usize = 4;
/// How deep a copied value may be nested. `reduce` could otherwise nest one as deep as its list is long.
const DEEPEST: usize = 128;

type Value<'a> = Result<Cow<'a, Json>, Fault>;

/// Why an expression has no value.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Fault {
    /// The budget is spent. `try` does not catch this.
    TooCostly,
    NotANumber,
    InvalidArguments,
    UnknownOperator,
    /// From `throw`, with the `type` that `try` passes on.
    Thrown(Box<Json>),
}

pub(super) struct Evaluation<'l> {
    budget: usize,
    /// The innermost operator that failed.
    pub(super) failed_in: Option<&'l str>,
}

fn owned<'a>(value: impl Into<Json>) -> Cow<'a, Json> {
    Cow::Owned(value.into())
}

fn list(arguments: &Json) -> Result<&[Json], Fault> {
    arguments.as_array().map(Vec::as_slice).ok_or(Fault::InvalidArguments)
}

/// The arguments as a list. A value that is not a list is the only argument.
fn one_or_more(arguments: &Json) -> &[Json] {
    list(arguments).unwrap_or(std::slice::from_ref(arguments))
}

/// The items to iterate over. Null, false, 0 and an empty string or object have none.
fn items(source: &Json) -> Result<&[Json], Fault> {
    if is_true(source) { list(source) } else { Ok(&[]) }
}

impl<'l> Evaluation<'l> {
    pub(super) fn new(budget: usize) -> Self {
        Self { budget, failed_in: None }
    }

    fn spend(&mut self, cost: usize) -> Result<(), Fault> {
        self.budget = self.budget.checked_sub(cost).ok_or(Fault::TooCostly)?;
        Ok(())
    }

    /// Charges the budget for traversing a value: `price` for each value in it, and 1 for each byte of text.
    fn weigh(&mut self, value: &Json, price: usize, depth: usize) -> Result<(), Fault> {
        self.spend(price)?;
        match value {
            _ if depth > DEEPEST => Err(Fault::TooCostly),
            Json::String(text) => self.spend(text.len()),
            Json::Array(items) => items.iter().try_for_each(|item| self.weigh(item, price, depth + 1)),
            Json::Object(members) => members.iter().try_for_each(|(name, member)| {
                self.spend(name.len()).and_then(|()| self.weigh(member, price, depth + 1))
            }),
            _ => Ok(()),
        }
    }

    /// Clones a value, and charges the budget for it.
    fn copy(&mut self, value: &Json) -> Result<Json, Fault> {
        self.weigh(value, STEP_COST, 0).map(|()| value.clone())
    }

    /// Evaluates an expression to an owned value.
    pub(super) fn whole(&mut self, logic: &'l Json, scope: Scope<'_>) -> Result<Json, Fault> {
        match self.value(logic, scope)? {
            Cow::Borrowed(value) => self.copy(value),
            Cow::Owned(value) => Ok(value),
        }
    }

    /// The value of a mapping. The recursion ends with the depth of stored JSON, which is bounded.
    pub(super) fn mapping(&mut self, mapping: &'l Json, scope: Scope<'_>) -> Result<Json, Fault> {
        match mapping {
            Json::Array(items) => items.iter().map(|item| self.mapping(item, scope)).collect(),
            Json::Object(members)
                if members.len() == 1 && members.keys().all(|name| super::is_operator(name)) =>
            {
                self.whole(mapping, scope)
            }
            Json::Object(members) => members
                .iter()
                .map(|(name, member)| Ok((name.clone(), self.mapping(member, scope)?)))
                .collect(),
            literal => Ok(literal.clone()),
        }
    }

    /// Evaluates an expression, and returns whether its value is truthy.
    fn holds(&mut self, logic: &'l Json, scope: Scope<'_>) -> Result<bool, Fault> {
        self.value(logic, scope).map(|value| is_true(&value))
    }

    /// Evaluates an expression, borrowing the result where possible. The depth of stored JSON bounds the recursion.
    fn value<'a>(&mut self, logic: &'l Json, scope: Scope<'a>) -> Value<'a>
    where
        'l: 'a,
    {
        self.spend(STEP_COST)?;
        match logic {
            Json::Array(items) => {
                items.iter().map(|item| self.whole(item, scope)).collect::<Result<Json, _>>().map(Cow::Owned)
            }
            Json::Object(members) => match members.iter().next() {
                None => Ok(Cow::Borrowed(logic)),
                Some(_) if members.len() > 1 => Err(Fault::UnknownOperator),
                Some((operator, arguments)) => self.operation(operator, arguments, scope).inspect_err(|_| {
                    self.failed_in.get_or_insert(operator);
                }),
            },
            literal => Ok(Cow::Borrowed(literal)),
        }
    }

    /// Applies an operator. Those that control the evaluation of their arguments are handled here, the rest in `eager`.
    fn operation<'a>(&mut self, operator: &str, arguments: &'l Json, scope: Scope<'a>) -> Value<'a>
    where
        'l: 'a,
    {
        let first = || one_or_more(arguments).first().unwrap_or(&Json::Null);
        match operator {
            "preserve" => Ok(Cow::Borrowed(arguments)),
            "!" | "not" | "!!" => Ok(owned(self.holds(first(), scope)? == (operator == "!!"))),
            "if" | "?:" => {
                // The arguments are pairs of a condition and a value. A single one at the end is the else.
                for branch in list(arguments)?.chunks(2) {
                    if branch.len() == 1 || self.holds(&branch[0], scope)? {
                        return self.value(&branch[branch.len() - 1], scope);
                    }
                }
                Ok(owned(()))
            }
            "and" | "or" | "??" => {
                let mut last = owned(());
                for argument in list(arguments)? {
                    last = self.value(argument, scope)?;
                    let is_decisive =
                        if operator == "??" { !last.is_null() } else { is_true(&last) == (operator == "or") };
                    if is_decisive {
                        break;
                    }
                }
                Ok(last)
            }
            "==" | "===" | "!=" | "!==" | "<" | "<=" | ">" | ">=" => {
                self.chain(operator, list(arguments)?, scope).map(owned)
            }
            "length" => match &*self.value(first(), scope)? {
                Json::String(text) => self.spend(text.len()).map(|()| owned(text.encode_utf16().count())),
                Json::Array(items) => Ok(owned(items.len())),
                Json::Object(members) => Ok(owned(members.len())),
                _ => Err(Fault::InvalidArguments),
            },
            "eachKey" => {
                let members = arguments.as_object().ok_or(Fault::InvalidArguments)?;
                let mut object = serde_json::Map::new();
                for (name, member) in members {
                    self.spend(name.len())?;
                    object.insert(name.clone(), self.whole(member, scope)?);
                }
                Ok(owned(object))
            }
            "map" | "filter" | "all" | "every" | "some" | "none" => {
                self.each(operator, list(arguments)?, scope).map(Cow::Owned)
            }
            "reduce" => self.reduce(list(arguments)?, scope).map(Cow::Owned),
            "pipe" => self.pipe(list(arguments)?, scope).map(Cow::Owned),
            "try" => self.attempt(one_or_more(arguments), scope).map(Cow::Owned),
            _ if super::is_operator(operator) => self.eager(operator, arguments, scope),
            _ => Err(Fault::UnknownOperator),
        }
    }

    /// Whether a comparison holds for each argument and the next.
    fn chain(&mut self, operator: &str, arguments: &'l [Json], scope: Scope<'_>) -> Result<bool, Fault> {
        let [first, _, ..] = arguments else { return Err(Fault::InvalidArguments) };
        let mut one = self.value(first, scope)?;
        for argument in &arguments[1..] {
            let other = self.value(argument, scope)?;
            if !one.is_null() && !other.is_null() {
                self.weigh(&one, COMPARISON_COST, 0).and_then(|()| self.weigh(&other, COMPARISON_COST, 0))?;
            } else if let Some(text) = one.as_str().or(other.as_str()) {
                self.spend(text.len())?;
            }
            if !compares(operator, &one, &other)? {
                return Ok(false);
            }
            one = other;
        }
        Ok(true)
    }

    /// Evaluates `map`, `filter`, `all`, `every`, `some` or `none` over a list.
    fn each(&mut self, operator: &str, arguments: &'l [Json], scope: Scope<'_>) -> Result<Json, Fault> {
        let [source, body, ..] = arguments else { return Err(Fault::InvalidArguments) };
        let source = self.value(source, scope)?;
        let all = items(&source)?;
        let mut kept = Vec::new();
        let collects = matches!(operator, "map" | "filter");
        let needs_all = matches!(operator, "all" | "every");
        for (index, item) in all.iter().enumerate() {
            let around = scope.with(&source, collects.then_some(index));
            let inner = around.with(item, None);
            if operator == "map" {
                kept.push(self.whole(body, inner)?);
            } else if self.holds(body, inner)? != needs_all {
                // This item decides: `some` has found a match, or `all` or `none` has a counterexample.
                if !collects {
                    return Ok(json!(operator == "some"));
                }
                kept.push(self.copy(item)?);
            }
        }
        // No item decided. `all` of an empty list is false.
        Ok(if collects { kept.into() } else { json!(operator == "none" || (needs_all && !all.is_empty())) })
    }

    /// Evaluates `reduce`. Without an initial value it starts from the first item, or from the identity of `+` or `*`.
    fn reduce(&mut self, arguments: &'l [Json], scope: Scope<'_>) -> Result<Json, Fault> {
        let [source, body, rest @ ..] = arguments else { return Err(Fault::InvalidArguments) };
        let source = self.value(source, scope)?;
        let mut all = items(&source)?.iter();
        let mut accumulator = match rest.first() {
            Some(initial) => self.whole(initial, scope)?,
            None => match all.next() {
                Some(first) => self.copy(first)?,
                None if body.get("+").is_some() => json!(0),
                None if body.get("*").is_some() => json!(1),
                None => return Err(Fault::InvalidArguments),
            },
        };
        let around = scope.with(&source, None);
        for item in all {
            let data = Json::from_iter([("accumulator", accumulator), ("current", self.copy(item)?)]);
            accumulator = self.whole(body, around.with(&data, None))?;
        }
        Ok(accumulator)
    }

    /// Evaluates `pipe`, in which each step reads the value of the one before.
    fn pipe(&mut self, steps: &'l [Json], scope: Scope<'_>) -> Result<Json, Fault> {
        let (first, rest) = steps.split_first().ok_or(Fault::InvalidArguments)?;
        let around = scope.with(&Json::Null, None);
        let mut value = self.whole(first, around.with(scope.data, None))?;
        for step in rest {
            value = self.whole(step, around.with(&value, None))?;
        }
        Ok(value)
    }

    /// Evaluates `try`: the first argument that succeeds. Each later one reads the `type` of the failure before it.
    fn attempt(&mut self, arguments: &'l [Json], scope: Scope<'_>) -> Result<Json, Fault> {
        let (first, rest) = arguments.split_first().ok_or(Fault::InvalidArguments)?;
        let mut outcome = self.whole(first, scope);
        let around = scope.with(&Json::Null, None);
        for argument in rest {
            let kind = match outcome {
                Ok(_) | Err(Fault::TooCostly) => return outcome,
                Err(Fault::NotANumber) => json!("NaN"),
                Err(Fault::InvalidArguments) => json!("Invalid Arguments"),
                Err(Fault::UnknownOperator) => json!("Unknown Operator"),
                Err(Fault::Thrown(kind)) => *kind,
            };
            self.failed_in = None;
            outcome = self.whole(argument, around.with(&Json::from_iter([("type", kind)]), None));
        }
        outcome
    }

    /// An operator whose arguments are all evaluated first. One expression may give the whole list of them.
    fn eager<'a>(&mut self, operator: &str, arguments: &'l Json, scope: Scope<'a>) -> Value<'a>
    where
        'l: 'a,
    {
        let given = one_or_more(arguments);
        let values =
            given.iter().map(|argument| self.value(argument, scope)).collect::<Result<Vec<_>, _>>()?;
        // These also take a list that is their only argument.
        let unwraps = match operator {
            "+" | "-" | "cat" | "val" | "var" | "throw" => given.len() == 1 && !given[0].is_array(),
            "max" | "min" | "*" | "missing" => given.len() == 1,
            _ => false,
        };
        let values: Vec<&Json> = match values.first().and_then(|first| first.as_array()) {
            Some(all) if unwraps || !arguments.is_array() => all.iter().collect(),
            _ => values.iter().map(|value| &**value).collect(),
        };
        // `get` reads only a part of its first argument.
        for value in values.iter().skip(usize::from(operator == "get")) {
            self.weigh(value, if operator == "in" { COMPARISON_COST } else { STEP_COST }, 0)?;
        }
        let argument = |index: usize| values.get(index).copied().unwrap_or(&Json::Null);
        let path = |value: &Json| if value.is_null() { String::new() } else { text(value) };
        let value = match operator {
            "var" => scope.at(&path(argument(0))).unwrap_or_else(|| owned(argument(1).clone())),
            "val" => scope.named(&values).unwrap_or(owned(())),
            "exists" => owned(scope.named(&values).is_some()),
            "get" => {
                let found = scope.with(argument(0), None).read(&split(&text(argument(1))));
                owned(self.copy(found.as_deref().unwrap_or(argument(2)))?)
            }
            "missing" => owned(missing(&values, scope)),
            "missing_some" => {
                let names: Vec<&Json> = list(argument(1))?.iter().collect();
                let absent = missing(&names, scope);
                let present = Json::from(names.iter().filter(|name| !name.is_null()).count() - absent.len());
                owned(if compares(">=", &present, argument(0))? { Vec::new() } else { absent })
            }
            _ => owned(calculate(operator, &values)?),
        };
        // Charges for the strings that the paths above have scanned.
        self.spend(scope.scanned.take()).map(|()| value)
    }
}

/// Those of the names that have no value in the scope.
fn missing(names: &[&Json], scope: Scope<'_>) -> Vec<Json> {
    // An `if` without an else leaves a null in a list of names.
    let names = names.iter().copied().filter(|name| !name.is_null());
    names.filter(|name| scope.read(&split(&text(name))).is_none()).cloned().collect()
}

/// An operator that reads only its arguments.
fn calculate(operator: &str, values: &[&Json]) -> Result<Json, Fault> {
    Ok(match (operator, values) {
        ("+" | "-" | "*" | "/" | "%", _) => arithmetic(operator, values)?,
        ("max" | "min", _) => {
            let numbers: Option<Vec<f64>> = values.iter().map(|value| value.as_f64()).collect();
            let pick = if operator == "max" { f64::max } else { f64::min };
            calculated(numbers.and_then(|all| all.into_iter().reduce(pick)).ok_or(Fault::InvalidArguments)?)?
        }
        ("cat", _) => {
            values.iter().filter(|value| !value.is_null()).map(|value| text(value)).collect::<String>().into()
        }
        ("merge", _) => values.iter().flat_map(|value| one_or_more(value)).cloned().collect(),
        // `in` looks for a substring or a list element, and is false for anything else.
        ("in", [Json::String(part), Json::String(whole), ..]) => whole.contains(part.as_str()).into(),
        ("in", [item, Json::Array(all), ..]) => all.iter().any(|other| is_same(item, other)).into(),
        ("in", [_, _, ..]) => false.into(),
        ("substr", [whole, bounds @ ..]) if !whole.is_array() && !whole.is_object() => {
            substring(&if whole.is_null() { String::new() } else { text(whole) }, bounds).into()
        }
        ("keys", [Json::Object(members), ..]) => members.keys().cloned().collect(),
        ("keys", [Json::Array(all), ..]) => (0..all.len()).map(|index| index.to_string()).collect(),
        ("keys", [Json::Null, ..]) => return Err(Fault::InvalidArguments),
        ("keys", _) => json!([]),
        ("throw", [thrown, ..]) => {
            // `try` passes on the first of these members that the value has, or else the whole value.
            let kind = ["type", "error", "message"].iter().find_map(|name| thrown.get(name));
            return Err(Fault::Thrown(Box::new(kind.unwrap_or(thrown).clone())));
        }
        _ => return Err(Fault::InvalidArguments),
    })
}

/// Applies `+`, `-`, `*`, `/` or `%` from left to right. A single argument of `-` is negated, and of `/` inverted.
fn arithmetic(operator: &str, values: &[&Json]) -> Result<Json, Fault> {
    let numbers: Option<Vec<f64>> = values.iter().map(|value| number(value)).collect();
    calculated(match (operator, &numbers.ok_or(Fault::NotANumber)?[..]) {
        ("+", all) => all.iter().sum(),
        ("*", all) => all.iter().product(),
        ("-", [only]) => -only,
        ("/", [only]) => 1.0 / only,
        ("-", [first, rest @ ..]) => rest.iter().fold(*first, |left, next| left - next),
        ("/", [first, rest @ ..]) => rest.iter().fold(*first, |left, next| left / next),
        ("%", [first, rest @ ..]) if !rest.is_empty() => rest.iter().fold(*first, |left, next| left % next),
        _ => return Err(Fault::InvalidArguments),
    })
}

/// The part from a start and of a length, in UTF-16 units. Either counts from the end if it is negative.
fn substring(whole: &str, bounds: &[&Json]) -> String {
    let within = |bound: &Json, length: usize| {
        let bound = number(bound).unwrap_or(0.0).trunc();
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
        let size = (bound.abs() as usize).min(length);
        if bound < 0.0 { length - size } else { size }
    };
    let units: Vec<u16> = whole.encode_utf16().collect();
    let rest = &units[bounds.first().map_or(0, |start| within(start, units.len()))..];
    String::from_utf16_lossy(&rest[..bounds.get(1).map_or(rest.len(), |length| within(length, rest.len()))])
}
