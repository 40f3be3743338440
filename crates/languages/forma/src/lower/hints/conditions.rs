//! Warns of `==`, `!=`, `??` and `is` on a reference such as `bucket.res.arn`. Its value is known only during the
//! apply, so the test sees the reference object and never the value.

use super::WATCHED;
use super::scopes::{Kind, Module, Reach};
use formwork_core_model::{Diagnostic, ErrorCode, Path};
use pkl_parser::Span;
use pkl_parser::ast::{BinaryOp, Expr, ExprId, ExprKind, MemberAccess, Name, PropertyValue};
use std::collections::HashMap;

/// The most names of one file that are looked up, each in a pass over its syntax.
const MAX_LOOKUPS: usize = 50;

/// The types that a value can have, but never a reference.
const VALUE_TYPES: [&str; 12] = [
    "Null", "String", "Boolean", "Int", "Float", "Number", "List", "Listing", "Set", "Map", "Mapping",
    "Dynamic",
];

const LATER: &str = "a reference has its value only during the apply";
const COMPARE: &str = "compare the value that the forma declares, without `.res`";
const TEST: &str = "test the value that the forma declares, without `.res`";
const FALLBACK: &str = "for a fallback during the apply, write `.orElse(FALLBACK)` after the reference";

/// Whether a text may have such a test, so that it is worth parsing.
pub(super) fn may_test_reference(text: &str) -> bool {
    text.contains(".res.") && ["==", "!=", "??", " is "].iter().any(|operator| text.contains(operator))
}

/// The search of one module.
pub(super) struct Conditions<'m> {
    module: &'m Module,
    /// The offsets of the names of the properties whose values are references, by those names.
    aliases: HashMap<&'m str, Vec<u32>>,
    lookups: usize,
}

impl<'m> Conditions<'m> {
    /// Prepares the search by indexing the properties whose values are references.
    pub(super) fn new(module: &'m Module) -> Self {
        let mut aliases: HashMap<&str, Vec<u32>> = HashMap::new();
        for property in module.ast.properties() {
            if matches!(property.value, PropertyValue::Expr(value) if is_attribute(module, value)) {
                aliases.entry(module.name(property.name)).or_default().push(property.name.span.start);
            }
        }
        Self { module, aliases, lookups: MAX_LOOKUPS }
    }

    /// The warning for an expression whose result does not depend on the value of the reference in it.
    pub(super) fn check(&mut self, expr: &Expr) -> Option<(Span, Diagnostic)> {
        let module = self.module;
        let warning =
            |message: String| Diagnostic::warning(ErrorCode::InvalidExpression, Path::root(), message);
        let found = match expr.kind {
            ExprKind::Binary { op: op @ (BinaryOp::Equal | BinaryOp::NotEqual), left, right, .. } => {
                let other = if self.is_reference(left) {
                    right
                } else if self.is_reference(right) {
                    left
                } else {
                    return None;
                };
                let found = warning(format!("This is always {}: {LATER}", op == BinaryOp::NotEqual));
                if matches!(module.ast[other].kind, ExprKind::Null) {
                    found.hint(TEST).note(FALLBACK)
                } else if is_plain_value(module, other) {
                    found.hint(COMPARE)
                } else if self.is_reference(other) {
                    warning(format!("This compares two references, and not their values: {LATER}"))
                        .hint(COMPARE)
                } else {
                    return None;
                }
            }
            ExprKind::Binary { op: BinaryOp::Coalesce, left, .. } if self.is_reference(left) => {
                warning(format!("The fallback after `??` is never used: {LATER}"))
                    .hint("write `.orElse(FALLBACK)` in place of `?? FALLBACK`")
            }
            ExprKind::Is { operand, ty } if self.is_reference(operand) => {
                let mut alternatives = module.ast[ty].span.text(&module.text).split('|');
                let is_of_values = alternatives.all(|alternative| {
                    let name = alternative.split(['<', '(', '?']).next().unwrap_or_default();
                    VALUE_TYPES.contains(&name.trim())
                });
                is_of_values.then(|| warning(format!("This is always false: {LATER}")).hint(TEST))?
            }
            _ => return None,
        };
        Some((expr.span, found))
    }

    /// Whether an expression is a reference, directly or through a `local`.
    fn is_reference(&mut self, id: ExprId) -> bool {
        match self.module.ast[id].kind {
            ExprKind::Name(name) => self.is_alias(name),
            _ => is_attribute(self.module, id),
        }
    }

    /// Whether a name means a local whose value is a reference. Any other property may be overridden.
    fn is_alias(&mut self, name: Name) -> bool {
        let text = self.module.name(name);
        if self.lookups == 0 {
            return false;
        }
        let Some(offsets) = self.aliases.get(text) else { return false };
        let meant = self.module.bindings(text, name.span.start).into_iter().next();
        let is_alias = meant.is_some_and(|binding| {
            matches!(binding.kind, Kind::Property { reach: Reach::Local, .. })
                && offsets.contains(&binding.at)
        });
        self.lookups -= 1;
        is_alias
    }
}

/// Whether code is `NAME.res.PROPERTY`, or a part of that property. After `?.` the result may really be null.
fn is_attribute(module: &Module, mut id: ExprId) -> bool {
    let mut is_last = true;
    loop {
        match module.ast[id].kind {
            ExprKind::Parenthesized(inner) | ExprKind::NonNull(inner) => id = inner,
            ExprKind::Member { receiver, access: MemberAccess::Plain, name, args } => {
                let name = module.name(name);
                if name == "res" {
                    return !is_last;
                }
                if WATCHED.contains(&name) || args.is_some() && name != "at" {
                    return false;
                }
                id = receiver;
                is_last = false;
            }
            _ => return false,
        }
    }
}

/// Whether code is a literal or an input variable, neither of which can be a reference.
fn is_plain_value(module: &Module, id: ExprId) -> bool {
    let expr = &module.ast[id];
    matches!(expr.kind, ExprKind::String(_) | ExprKind::Int(_) | ExprKind::Float(_) | ExprKind::Bool(_))
        || matches!(expr.kind, ExprKind::Member { .. })
            && expr.span.text(&module.text).starts_with("properties.")
}
