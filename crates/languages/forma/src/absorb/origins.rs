//! Finds the literal that a value may come from through the branches of `if` and the arguments of modules.
//!
//! The search goes by names and text alone. An edit of its result counts only once an evaluation has verified it.

use super::syntax::Syntax;
use pkl_parser::ast::{ExprKind, MemberValue};
use std::collections::HashSet;

/// A value in a module.
pub(super) type Located<'s> = (&'s Syntax, MemberValue);

/// The only literal with the code `declared` that `start` may stand for. `None` if there is none, or if there are several.
pub(super) fn origin<'s>(modules: &[&'s Syntax], start: Located<'s>, declared: &str) -> Option<Located<'s>> {
    let mut open = vec![start];
    let mut names = HashSet::new();
    let mut seen = HashSet::new();
    let mut found = Vec::new();
    while let Some((syntax, value)) = open.pop() {
        let value = syntax.followed(value);
        let MemberValue::Expr(expr) = value else { continue };
        let span = syntax.span(value);
        if !seen.insert((syntax.file, span.start, span.end)) {
            continue;
        }
        let code = span.text(&syntax.text);
        let within = |inner| (syntax, MemberValue::Expr(inner));
        match syntax.ast[expr].kind {
            _ if code == declared => found.push((syntax, value)),
            ExprKind::Parenthesized(inner) => open.push(within(inner)),
            ExprKind::If { then, otherwise, .. } => open.extend([within(then), within(otherwise)]),
            // A variable of the forma is set outside the code.
            _ if code.starts_with("properties.") => {}
            ExprKind::Name(name) | ExprKind::Member { name, args: None, .. } => {
                let name = name.span.text(&syntax.text).trim_matches('`');
                if names.insert(name) {
                    open.extend(modules.iter().copied().flat_map(|module| arguments(module, name)));
                }
            }
            _ => {}
        }
    }
    let [only] = found[..] else { return None };
    Some(only)
}

/// The values that a module's objects give to a property. The default of a class is none of them.
fn arguments<'s>(module: &'s Syntax, name: &str) -> Vec<Located<'s>> {
    let sites = module.ast.bodies().iter().flat_map(|body| module.sites(body));
    sites.filter(|site| site.name() == Some(name)).filter_map(|site| Some((module, site.value()?))).collect()
}
