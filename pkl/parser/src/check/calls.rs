//! Checks the number of parameters of function literals, and the number of arguments of `Map()`.

use super::Checker;
use crate::ast::{ExprId, ExprKind, List, Name};
use crate::{DiagnosticCode, Span};

/// The most parameters of a function literal.
const MAX_FUNCTION_PARAMETERS: usize = 5;

impl Checker<'_> {
    /// Reports each function literal with too many parameters, and each `Map()` with an odd number of arguments.
    pub(super) fn check_expressions(&mut self) {
        let ast = self.ast;
        for expr in ast.exprs() {
            match expr.kind {
                ExprKind::Function { params, .. } if params.len() > MAX_FUNCTION_PARAMETERS => {
                    let text = "Function literals can have at most five parameters.";
                    self.report(DiagnosticCode::NotAllowedHere, expr.span, text);
                }
                ExprKind::Call { name, args } => self.check_map_arguments(name, args, expr.span),
                _ => {}
            }
        }
    }

    /// Reports a call of `Map` with a key that has no value, unless the module defines its own method of that name.
    fn check_map_arguments(&mut self, name: Name, args: List<ExprId>, span: Span) {
        let is_odd_map_call = args.len() % 2 == 1 && self.interner.get("Map") == Some(name.symbol);
        if is_odd_map_call && !self.ast.methods().iter().any(|method| method.name.symbol == name.symbol) {
            let text = "Number of `Map()` arguments must be a multiple of two: `Map(key1, value1, key2, value2, ..., \
                        keyN, valueN)`";
            self.report(DiagnosticCode::NotAllowedHere, span, text);
        }
    }
}
