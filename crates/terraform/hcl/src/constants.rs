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

/// The value of a block's argument, if it follows from literals, locals and variables. Without `inputs`, no variable is known.
pub(crate) fn constant(
    configuration: &Configuration,
    inputs: Option<&Inputs>,
    block: &TopLevelBlock,
    name: &str,
) -> Option<Value> {
    Evaluation { configuration, inputs, is_json: false, depth: 0, budget: BUDGET }.argument(block, name)
}

/// The evaluation of one argument. Each method returns `None` for an expression that is not a constant.
struct Evaluation<'a> {
    configuration: &'a Configuration,
    inputs: Option<&'a Inputs>,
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
                    let key = match key {
                        ObjectKey::Identifier(name) => name.to_string(),
                        ObjectKey::Expression(key) => text(&self.value(key)?)?,
                        _ => return None,
                    };
                    object.insert(key, self.value(value)?);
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

    /// The value of `local.NAME` or `var.NAME`. A variable that is not passed has its default.
    fn named(&mut self, scope: &str, name: &str) -> Option<Value> {
        let configuration = self.configuration;
        match scope {
            "local" => {
                let block = configuration.of_kind("locals").find(|block| block.attribute(name).is_some())?;
                self.argument(block, name)
            }
            "var" => {
                if let Some(passed) = self.inputs?.get(name) {
                    return passed.clone();
                }
                let block = configuration.of_kind("variable").find(|block| block.label(0) == Some(name))?;
                literal(block.attribute("default")?)
            }
            _ => None,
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

    /// Evaluates a call of `lower`, `upper`, `join` or `format`.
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
            _ => return None,
        };
        Some(result.into())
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
