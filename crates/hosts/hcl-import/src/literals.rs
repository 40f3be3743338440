//! Finds the values that are written out in a configuration, without translating it.

use crate::expressions::static_key;
use crate::scope::{Steps, attribute};
use formwork_forma_model::extract::frames::words;
use formwork_hcl::hcl::edit::expr::{Expression, FuncCall, TraversalOperator};
use formwork_hcl::hcl::edit::visit::{Visit, visit_func_call};
use formwork_hcl::hcl::edit::{Decorated, Formatted, Number, Spanned};
use formwork_hcl::{Configuration, literal};
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// The deepest nesting of expressions and locals that is followed.
const MAX_DEPTH: usize = 10;
/// The functions whose result is, or is a spelling of, one of their arguments.
#[rustfmt::skip]
const PASS_THROUGH_FUNCTIONS: &[&str] = &[
    "base64encode", "coalesce", "concat", "merge", "sensitive", "tolist", "tomap", "toset", "tostring", "trimspace", "try",
];

/// The strings in a value, at any depth.
pub(crate) fn strings(value: &Json) -> Vec<&str> {
    match value {
        Json::String(text) => vec![text.as_str()],
        _ => elements(value).into_iter().flat_map(strings).collect(),
    }
}

/// The items of an array, or the values of an object. Any other value has none.
pub(crate) fn elements(value: &Json) -> Vec<&Json> {
    match value {
        Json::Array(items) => items.iter().collect(),
        Json::Object(members) => members.values().collect(),
        _ => Vec::new(),
    }
}

/// The key of a step, if it is written out.
pub(crate) fn key_of(step: &TraversalOperator) -> Option<Json> {
    match step {
        TraversalOperator::GetAttr(name) => Some(name.as_str().into()),
        TraversalOperator::LegacyIndex(index) => Some((*index.value()).into()),
        TraversalOperator::Index(key) => literal(key),
        _ => None,
    }
}

/// The member or item of a value that a key or index selects.
fn child<'v>(value: &'v Json, key: &Json) -> Option<&'v Json> {
    match key {
        Json::String(name) => value.get(name),
        _ => value.get(usize::try_from(key.as_u64()?).ok()?),
    }
}

/// The first two names of a reference, and its other steps.
fn start_of(expression: &Expression) -> Option<(&str, &str, Steps<'_>)> {
    let traversal = expression.as_traversal()?;
    let (name, steps) = attribute(&traversal.operators)?;
    Some((traversal.expr.as_variable()?.as_str(), name, steps))
}

/// The name of the variable that an expression is.
pub(crate) fn variable_of(expression: &Expression) -> Option<&str> {
    let (root, name, steps) = start_of(expression)?;
    (root == "var" && steps.is_empty()).then_some(name)
}

/// Follows variables, locals and loops to their values.
#[derive(Clone)]
pub(crate) struct Literals<'a> {
    configuration: &'a Configuration,
    variables: &'a Json,
    /// The names of the enclosing loops, each with its elements.
    loops: Vec<(String, Vec<Json>)>,
}

impl<'a> Literals<'a> {
    pub(crate) fn new(configuration: &'a Configuration, variables: &'a Json) -> Self {
        Self { configuration, variables, loops: Vec::new() }
    }

    /// A copy in which `name` is bound to the elements of `over`.
    pub(crate) fn within(&self, name: &str, over: Option<&Expression>) -> Self {
        let collections = over.map_or_default(|collection| self.possible(collection));
        let mut inner = self.clone();
        inner.loops.push((name.to_owned(), collections.iter().flat_map(elements).cloned().collect()));
        inner
    }

    /// The expression of the local with this name.
    fn local(&self, name: &str) -> Option<&'a Expression> {
        self.configuration.of_kind("locals").find_map(|declared| declared.attribute(name))
    }

    /// The value of a literal, or of a reference to one.
    pub(crate) fn exact(&self, expression: &Expression) -> Option<Json> {
        self.exact_at(expression, 0)
    }

    /// [`Self::exact`], after following `depth` locals.
    fn exact_at(&self, expression: &Expression, depth: usize) -> Option<Json> {
        let Some((root, name, steps)) = start_of(expression) else { return literal(expression) };
        let whole = match root {
            "var" => self.variables.get(name)?.clone(),
            "local" if depth < MAX_DEPTH => self.exact_at(self.local(name)?, depth + 1)?,
            _ => return None,
        };
        steps.iter().try_fold(&whole, |value, step| child(value, &key_of(step.value())?)).cloned()
    }

    /// The values that an expression may have, with null for their calculated parts.
    pub(crate) fn possible(&self, expression: &Expression) -> Vec<Json> {
        self.possible_at(expression, 0)
    }

    /// [`Self::possible`], at a nesting of `depth`.
    fn possible_at(&self, expression: &Expression, depth: usize) -> Vec<Json> {
        let inner = |part: &Expression| self.possible_at(part, depth + 1);
        let any = |part: &Expression| inner(part).pop().unwrap_or_default();
        match expression {
            _ if depth > MAX_DEPTH => Vec::new(),
            Expression::Parenthesis(own) => inner(own.inner()),
            Expression::Conditional(choice) => [inner(&choice.true_expr), inner(&choice.false_expr)].concat(),
            Expression::FuncCall(call) if PASS_THROUGH_FUNCTIONS.contains(&call.name.name.as_str()) => {
                call.args.iter().flat_map(inner).collect()
            }
            Expression::Array(items) => vec![items.iter().map(any).collect()],
            Expression::Object(object) => {
                let members = object
                    .iter()
                    .map(|(key, value)| (static_key(key).unwrap_or_default(), any(value.expr())));
                vec![Json::Object(members.collect())]
            }
            _ => {
                let Some((root, name, steps)) = start_of(expression) else {
                    return Vec::from_iter(literal(expression));
                };
                let bound = self.loops.iter().rev().find(|(own, _)| own == root && name == "value");
                let wholes = match root {
                    "var" => Vec::from_iter(self.variables.get(name).cloned()),
                    "local" => self.local(name).map_or_default(inner),
                    _ => bound.map_or_default(|(_, values)| values.clone()),
                };
                let mut values: Vec<&Json> = wholes.iter().collect();
                for step in steps {
                    // A calculated key or a splat may select any element.
                    values = match key_of(step.value()) {
                        Some(key) => values.into_iter().filter_map(|value| child(value, &key)).collect(),
                        None => values.into_iter().flat_map(elements).collect(),
                    };
                }
                values.into_iter().cloned().collect()
            }
        }
    }
}

/// Collects the literal strings and numbers that are not inside a call of `sensitive`.
#[derive(Default)]
struct Texts(BTreeSet<String>);

impl Visit for Texts {
    fn visit_string(&mut self, node: &Decorated<String>) {
        self.0.insert(node.value().clone());
    }

    fn visit_literal(&mut self, node: &Spanned<String>) {
        self.0.insert(node.value().clone());
    }

    fn visit_number(&mut self, node: &Formatted<Number>) {
        self.0.insert(node.value().to_string());
    }

    fn visit_func_call(&mut self, node: &FuncCall) {
        if node.name.name.as_str() != "sensitive" {
            visit_func_call(self, node);
        }
    }
}

/// Whether an expression has a string that is neither empty nor a number.
pub(crate) fn has_text(expression: &Expression) -> bool {
    let mut texts = Texts::default();
    texts.visit_expr(expression);
    texts.0.iter().any(|text| !text.is_empty() && text.parse::<f64>().is_err())
}

/// The texts of a configuration and of its variables' values: those that it does not mark as sensitive, and the others.
pub(crate) fn texts(configuration: &Configuration, variables: &Json) -> (BTreeSet<String>, BTreeSet<String>) {
    let mut open = Texts::default();
    let mut sensitive = BTreeSet::new();
    for declared in configuration.blocks.iter().filter(|declared| declared.kind() != "variable") {
        open.visit_body(&declared.block.body);
    }
    for variable in configuration.variables().unwrap_or_default() {
        let own = if variable.sensitive || variable.ephemeral { &mut sensitive } else { &mut open.0 };
        own.extend(strings(&variables[&variable.name]).into_iter().map(str::to_owned));
    }
    (open.0, sensitive)
}

/// The words that a configuration has in the clear, and that no value of a sensitive variable has.
pub fn public_words(configuration: &Configuration, variables: &Json) -> BTreeSet<String> {
    let (open, sensitive) = texts(configuration, variables);
    let hidden: BTreeSet<&str> = sensitive.iter().flat_map(|text| words(text)).collect();
    open.iter()
        .flat_map(|text| words(text))
        .filter(|word| !hidden.contains(word))
        .map(str::to_owned)
        .collect()
}

/// The `known` words that occur in the strings of a value.
pub fn words_among<'v>(value: &'v Json, known: &BTreeSet<String>) -> BTreeSet<&'v str> {
    strings(value).into_iter().flat_map(words).filter(|word| known.contains(*word)).collect()
}
