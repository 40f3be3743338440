//! Spells a traversal as text.

use hcl::edit::Ident;
use hcl::edit::expr::{Expression, TraversalOperator};

/// A path of `ignore_changes`, or an address.
pub fn path_text(expression: &Expression) -> Option<String> {
    let Some(traversal) = expression.as_traversal() else {
        return expression
            .as_variable()
            .map(Ident::as_str)
            .or_else(|| expression.as_str())
            .map(str::to_owned);
    };
    let step = |step: &TraversalOperator| match step {
        TraversalOperator::GetAttr(name) => Some(format!(".{}", name.as_str())),
        TraversalOperator::Index(key) => Some(format!("[{}]", crate::literal(key)?)),
        TraversalOperator::LegacyIndex(index) => Some(format!("[{}]", index.value())),
        _ => None,
    };
    let steps =
        traversal.operators.iter().map(|operator| step(operator.value())).collect::<Option<String>>()?;
    Some(format!("{}{steps}", traversal.expr.as_variable()?.as_str()))
}
