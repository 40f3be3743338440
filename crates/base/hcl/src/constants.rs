//! Evaluates the expressions that must be known before anything is planned, such as the `source` of a call.

use crate::literal::convert;
use crate::{Configuration, TopLevelBlock, literal};
use hcl::expr::{BinaryOperator, FuncCall, Operation, Traversal, TraversalOperator, UnaryOperator};
use hcl::template::{Element, Strip};
use hcl::{Expression, ObjectKey, Template};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// The arguments that a call passes, by name. One that is not a constant is `None`.
pub type Inputs = BTreeMap<String, Option<Value>>;

/// The most levels of expressions, with those of the locals that they name. It also ends a cycle.
const MAX_DEPTH: usize = 64;
/// The budget of one evaluation, in bytes of values. Locals that each repeat the next would otherwise grow without bound.
const BUDGET: usize = 1 << 20;
/// The part of the budget that each expression uses.
const STEP_COST: usize = 200;

/// The names that have constant values in one instance of a block. Each method returns `None` for any other value.
#[derive(Clone)]
pub(crate) struct Scope<'a> {
    configuration: &'a Configuration,
    inputs: &'a Inputs,
    /// The values of names such as `each.key`.
    others: BTreeMap<&'static str, Value>,
}

impl<'a> Scope<'a> {
    pub(crate) fn new(configuration: &'a Configuration, inputs: &'a Inputs) -> Self {
        Self { configuration, inputs, others: BTreeMap::new() }
    }

    pub(crate) fn with(mut self, name: &'static str, value: Value) -> Self {
        self.others.insert(name, value);
        self
    }

    pub(crate) fn argument(&self, block: &TopLevelBlock, name: &str) -> Option<Value> {
        self.value(block.attribute(name)?, block.is_json())
    }

    pub(crate) fn value(&self, written: &hcl::edit::expr::Expression, is_json: bool) -> Option<Value> {
        self.evaluation(is_json).value(&Expression::from(written.clone()))
    }

    /// One member of an argument, which is null if either is not set. The other members need not be constants.
    pub(crate) fn member(&self, block: &TopLevelBlock, name: &str, key: &str) -> Option<Value> {
        let Some(written) = block.attribute(name) else { return Some(Value::Null) };
        let mut evaluation = self.evaluation(block.is_json());
        let expression = Expression::from(written.clone());
        let Expression::Object(entries) = &expression else {
            return Some(evaluation.value(&expression)?[key].clone());
        };
        for (own, value) in entries {
            if evaluation.object_key(own)? == key {
                return evaluation.value(value);
            }
        }
        Some(Value::Null)
    }

    fn evaluation(&self, is_json: bool) -> Evaluation<'_> {
        Evaluation { scope: self, is_json, depth: 0, budget: BUDGET }
    }
}

/// The evaluation of one argument. Each method returns `None` for an expression that is not a constant.
struct Evaluation<'a> {
    scope: &'a Scope<'a>,
    /// Whether the expression is from a JSON file, whose strings are templates.
    is_json: bool,
    depth: usize,
    budget: usize,
}

impl Evaluation<'_> {
    /// Evaluates the argument `name` of a block.
    fn argument(&mut self, block: &TopLevelBlock, name: &str) -> Option<Value> {
        let expression = Expression::from(block.attribute(name)?.clone());
        let outer = std::mem::replace(&mut self.is_json, block.is_json());
        let value = self.value(&expression);
        self.is_json = outer;
        value
    }

    /// Evaluates an expression, within the limits on depth and budget.
    fn value(&mut self, expression: &Expression) -> Option<Value> {
        self.budget = self.budget.checked_sub(STEP_COST)?;
        if self.depth == MAX_DEPTH {
            return None;
        }
        self.depth += 1;
        let value = self.evaluate(expression);
        self.depth -= 1;
        self.budget = self.budget.checked_sub(value.as_ref()?.to_string().len())?;
        value
    }

    /// Evaluates an expression by its kind of syntax. Its parts go through [`Self::value`].
    fn evaluate(&mut self, expression: &Expression) -> Option<Value> {
        match expression {
            Expression::String(text) if self.is_json => {
                // The strings inside an interpolation are native ones.
                self.is_json = false;
                let value = text.parse::<Template>().ok().and_then(|template| self.template(&template));
                self.is_json = true;
                value
            }
            Expression::TemplateExpr(template) => self.template(&Template::from_expr(template).ok()?),
            Expression::Parenthesis(inner) => self.value(inner),
            Expression::Array(items) => items.iter().map(|item| self.value(item)).collect(),
            Expression::Object(entries) => {
                let mut object = Map::new();
                for (key, value) in entries {
                    object.insert(self.object_key(key)?, self.value(value)?);
                }
                Some(object.into())
            }
            Expression::Traversal(traversal) => self.traversal(traversal),
            Expression::Conditional(choice) => {
                let holds = self.value(&choice.cond_expr)?.as_bool()?;
                self.value(if holds { &choice.true_expr } else { &choice.false_expr })
            }
            Expression::FuncCall(call) => self.function(call),
            Expression::Operation(operation) => {
                convert(expression).ok().or_else(|| self.condition(operation).map(Value::Bool))
            }
            _ => convert(expression).ok(),
        }
    }

    fn object_key(&mut self, key: &ObjectKey) -> Option<String> {
        match key {
            ObjectKey::Identifier(name) => Some(name.to_string()),
            ObjectKey::Expression(key) => text(&self.value(key)?),
            _ => None,
        }
    }

    /// Evaluates a string with interpolations, but no directives. A lone interpolation keeps its type.
    fn template(&mut self, template: &Template) -> Option<Value> {
        if let [Element::Interpolation(only)] = template.elements() {
            return self.value(&only.expr);
        }
        let mut joined = String::new();
        for element in template.elements() {
            match element {
                Element::Literal(part) => joined += part,
                Element::Interpolation(part) if part.strip == Strip::None => {
                    joined += &text(&self.value(&part.expr)?)?;
                }
                _ => return None,
            }
        }
        Some(joined.into())
    }

    /// Evaluates an expression with attributes and indices, such as `local.sources["vpc"]`.
    fn traversal(&mut self, traversal: &Traversal) -> Option<Value> {
        let mut operators = traversal.operators.iter();
        let mut value = match &traversal.expr {
            Expression::Variable(scope) => {
                let name = self.key(operators.next()?)?;
                self.named(scope.as_str(), &name)?
            }
            other => self.value(other)?,
        };
        for operator in operators {
            let key = self.key(operator)?;
            value = match value {
                Value::Array(items) => items.into_iter().nth(key.parse().ok()?)?,
                Value::Object(mut members) => members.remove(&key)?,
                _ => return None,
            };
        }
        Some(value)
    }

    /// The attribute name or index that one step of a traversal selects.
    fn key(&mut self, operator: &TraversalOperator) -> Option<String> {
        match operator {
            TraversalOperator::GetAttr(name) => Some(name.to_string()),
            TraversalOperator::Index(key) => text(&self.value(key)?),
            TraversalOperator::LegacyIndex(index) => Some(index.to_string()),
            TraversalOperator::AttrSplat | TraversalOperator::FullSplat => None,
        }
    }

    /// The value of `local.NAME`, `var.NAME` or another name of the scope. A variable that is not passed has its default.
    fn named(&mut self, scope: &str, name: &str) -> Option<Value> {
        let configuration = self.scope.configuration;
        match scope {
            "local" => {
                let block = configuration.of_kind("locals").find(|block| block.attribute(name).is_some())?;
                self.argument(block, name)
            }
            "var" => {
                if let Some(passed) = self.scope.inputs.get(name) {
                    return passed.clone();
                }
                let block = configuration.of_kind("variable").find(|block| block.label(0) == Some(name))?;
                literal(block.attribute("default")?)
            }
            _ => self.scope.others.get(format!("{scope}.{name}").as_str()).cloned(),
        }
    }

    /// Evaluates `!`, `==`, `!=`, `&&` or `||`.
    fn condition(&mut self, operation: &Operation) -> Option<bool> {
        match operation {
            Operation::Unary(unary) if unary.operator == UnaryOperator::Not => {
                Some(!self.value(&unary.expr)?.as_bool()?)
            }
            Operation::Unary(_) => None,
            Operation::Binary(binary) => {
                let left = self.value(&binary.lhs_expr)?;
                let right = self.value(&binary.rhs_expr)?;
                match binary.operator {
                    BinaryOperator::Eq => Some(left == right),
                    BinaryOperator::NotEq => Some(left != right),
                    BinaryOperator::And => Some(left.as_bool()? && right.as_bool()?),
                    BinaryOperator::Or => Some(left.as_bool()? || right.as_bool()?),
                    _ => None,
                }
            }
        }
    }

    /// Evaluates a call of one of the functions with which names are commonly built.
    fn function(&mut self, call: &FuncCall) -> Option<Value> {
        if call.expand_final || !call.name.namespace.is_empty() {
            return None;
        }
        let arguments: Vec<Value> =
            call.args.iter().map(|argument| self.value(argument)).collect::<Option<_>>()?;
        let result = match (call.name.name.as_str(), arguments.as_slice()) {
            ("lower", [value]) => text(value)?.to_lowercase(),
            ("upper", [value]) => text(value)?.to_uppercase(),
            ("join", [Value::String(separator), Value::Array(items)]) => {
                self.budget = self.budget.checked_sub(separator.len().saturating_mul(items.len()))?;
                items.iter().map(text).collect::<Option<Vec<_>>>()?.join(separator)
            }
            ("format", [Value::String(pattern), values @ ..]) => formatted(pattern, values)?,
            ("tostring", [value]) => text(value)?,
            (name, arguments) => return of_collections(name, arguments),
        };
        Some(result.into())
    }
}

/// The result of a function of lists or maps. A set stays a list.
fn of_collections(function: &str, arguments: &[Value]) -> Option<Value> {
    match (function, arguments) {
        ("toset" | "tolist", [list @ Value::Array(_)]) => Some(list.clone()),
        ("tomap", [map @ Value::Object(_)]) => Some(map.clone()),
        ("length", [Value::Array(items)]) => Some(items.len().into()),
        ("lookup", [Value::Object(members), key, default @ ..]) => {
            members.get(&text(key)?).or_else(|| default.first()).cloned()
        }
        ("coalesce", values) => values.iter().find(|value| !value.is_null() && **value != "").cloned(),
        ("merge", maps) => {
            let mut merged = Map::new();
            for map in maps {
                merged.extend(map.as_object()?.clone());
            }
            Some(merged.into())
        }
        _ => None,
    }
}

/// The result of `format`, if its pattern has only `%s`, `%v` and `%d`.
fn formatted(pattern: &str, values: &[Value]) -> Option<String> {
    let mut parts = pattern.split('%');
    let mut result = parts.next()?.to_owned();
    let mut values = values.iter();
    for part in parts {
        result += &text(values.next()?)?;
        result += part.strip_prefix(['s', 'v', 'd'])?;
    }
    values.next().is_none().then_some(result)
}

/// The string that a value converts to.
pub(crate) fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        _ => None,
    }
}
