//! Converts between literals and JSON.

use hcl::edit::expr::Expression as Written;
use hcl::expr::{BinaryOp, BinaryOperator, Operation, TemplateExpr, UnaryOperator};
use hcl::template::{Element, Strip};
use hcl::{Expression, Number, Template};
use serde_json::{Map, Value};

/// The value of an expression, if it is a literal.
pub fn literal(expression: &Written) -> Option<Value> {
    to_json(expression.clone()).ok()
}

/// A value as a literal in the native syntax, on one line.
pub fn literal_text(value: &Value) -> String {
    value.to_string().replace("${", "$${").replace("%{", "%%{")
}

/// Converts a literal to JSON.
///
/// # Errors
/// The kind of expression that was found instead, such as "a reference".
pub fn to_json(expression: Written) -> Result<Value, &'static str> {
    convert(&expression.into())
}

/// Like [`to_json`], for the expression type of the `hcl` crate that has no layout.
pub(crate) fn convert(expression: &Expression) -> Result<Value, &'static str> {
    Ok(match expression {
        Expression::Null => Value::Null,
        Expression::Bool(value) => Value::Bool(*value),
        Expression::Number(number) => numeral(number)?,
        Expression::String(text) => Value::String(text.clone()),
        Expression::TemplateExpr(template) => Value::String(text(template)?),
        Expression::Array(items) => Value::Array(items.iter().map(convert).collect::<Result<_, _>>()?),
        Expression::Object(entries) => {
            let mut object = Map::new();
            for (key, value) in entries {
                let key = match key {
                    hcl::ObjectKey::Identifier(name) => name.to_string(),
                    hcl::ObjectKey::Expression(key) => match convert(key)? {
                        Value::String(key) => key,
                        other @ (Value::Number(_) | Value::Bool(_)) => other.to_string(),
                        _ => return Err("a key that is not a string"),
                    },
                    _ => return Err("a key of another kind"),
                };
                object.insert(key, convert(value)?);
            }
            Value::Object(object)
        }
        Expression::Parenthesis(inner) => convert(inner)?,
        Expression::Operation(operation) => match &**operation {
            Operation::Unary(unary) if unary.operator == UnaryOperator::Neg => match &unary.expr {
                Expression::Number(number) => numeral(&-*number)?,
                _ => return Err("an operation"),
            },
            Operation::Binary(binary) => calculated(binary).ok_or("an operation")?,
            Operation::Unary(_) => return Err("an operation"),
        },
        Expression::Variable(_) | Expression::Traversal(_) => return Err("a reference"),
        Expression::FuncCall(_) => return Err("a call"),
        Expression::Conditional(_) => return Err("a condition"),
        Expression::ForExpr(_) => return Err("a `for`"),
        _ => return Err("an expression of another kind"),
    })
}

/// The result of a calculation with numbers, such as `24 * 60`, if it is finite and a whole one is exact.
fn calculated(operation: &BinaryOp) -> Option<Value> {
    const LARGEST_EXACT: f64 = 9_007_199_254_740_991.0;
    let left = convert(&operation.lhs_expr).ok()?.as_f64()?;
    let right = convert(&operation.rhs_expr).ok()?.as_f64()?;
    let result = match operation.operator {
        BinaryOperator::Plus => left + right,
        BinaryOperator::Minus => left - right,
        BinaryOperator::Mul => left * right,
        BinaryOperator::Div => left / right,
        _ => return None,
    };
    let is_exact = [left, right, result].iter().all(|number| number.abs() <= LARGEST_EXACT);
    // A whole number is written without a fraction, and so is read as an integer.
    is_exact.then(|| result.to_string().parse().ok()).flatten()
}

/// Converts a number to JSON, as an integer if it is one.
fn numeral(number: &Number) -> Result<Value, &'static str> {
    let whole = number.as_i64().map(Value::from).or_else(|| number.as_u64().map(Value::from));
    let float = || number.as_f64().and_then(serde_json::Number::from_f64).map(Value::Number);
    whole.or_else(float).ok_or("an invalid number")
}

/// The text of a template that has no directives, and interpolates only whole numbers that follow from literals.
fn text(template: &TemplateExpr) -> Result<String, &'static str> {
    let template = Template::from_expr(template).map_err(|_| "a template that is not well formed")?;
    let part = |element: &Element| match element {
        Element::Literal(text) => Ok(text.clone()),
        // A lone interpolation would keep its type.
        Element::Interpolation(inner) if inner.strip == Strip::None && template.elements().len() > 1 => {
            convert(&inner.expr)
                .ok()
                .filter(Value::is_i64)
                .map(|number| number.to_string())
                .ok_or("a template")
        }
        _ => Err("a template"),
    };
    template.elements().iter().map(part).collect()
}
