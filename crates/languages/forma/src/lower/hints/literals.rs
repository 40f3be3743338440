//! Warns of code that is valid Pkl but does not do what it does in HCL: `"${name}"`, and comparing a reference.

use super::conditions::{Conditions, may_test_reference};
use super::is_path;
use super::scopes::{Holder, Kind, Module, Reach};
use crate::lower::Walk;
use crate::lower::sources::is_foreign;
use formwork_core_model::{Diagnostic, ErrorCode, Path, Span};
use pkl_parser::ast::{Expr, ExprKind, StringPartKind};

/// The most names of one file that are looked up, each in a pass over its syntax.
const MAX_LOOKUPS: usize = 50;

/// The words before the first dot of an interpolation in HCL, and that of an input variable here.
const PREFIXES: [&str; 5] = ["var", "local", "each", "count", "properties"];

impl Walk<'_, '_, '_> {
    /// Checks the author's files that the forma's values come from. Only a file with suspect text is parsed.
    pub(super) fn check_literals(&mut self) {
        let is_suspect = |text: &str| placeholders(text).next().is_some() || may_test_reference(text);
        for (file, module) in self.suspect_files(|file| !is_foreign(&file.name) && is_suspect(&file.text)) {
            let mut lookups = MAX_LOOKUPS;
            let mut conditions = Conditions::new(&module);
            for expr in module.ast.exprs() {
                let found = interpolation(&module, expr, &mut lookups).or_else(|| conditions.check(expr));
                if let Some((span, warning)) = found {
                    self.push(warning.at(self.place(Span { file, start: span.start, end: span.end })));
                }
            }
        }
    }
}

/// Each `${path}` in a text, with its offset.
fn placeholders(text: &str) -> impl Iterator<Item = (usize, &str)> {
    text.match_indices("${").filter_map(|(at, _)| {
        let rest = &text[at + 2..];
        let end = rest.find(|letter: char| !letter.is_alphanumeric() && !matches!(letter, '_' | '.'))?;
        let path = &rest[..end];
        // Names in capitals are a shell's.
        let is_code = rest[end..].starts_with('}') && is_path(path) && path.contains(char::is_lowercase);
        is_code.then_some((at, path))
    })
}

/// Finds a `${path}` in a string literal whose first name the forma declares. A literal between `#"` and `"#` is
/// meant as it is written.
fn interpolation(
    module: &Module,
    expr: &Expr,
    lookups: &mut usize,
) -> Option<(pkl_parser::Span, Diagnostic)> {
    let ExprKind::String(literal) = expr.kind else { return None };
    let literal = &module.ast[literal];
    if literal.delimiter.pounds > 0 {
        return None;
    }
    let texts = module.ast[literal.parts].iter().filter(|part| matches!(part.kind, StringPartKind::Text(_)));
    for part in texts {
        for (at, path) in placeholders(part.span.text(&module.text)) {
            let start = part.span.start + u32::try_from(at).ok()?;
            let (first, rest) = path.split_once('.').unwrap_or((path, ""));
            let is_prefixed = PREFIXES.contains(&first) && !rest.is_empty();
            if !is_prefixed {
                *lookups = lookups.checked_sub(1)?;
                let is_meant = |kind| match kind {
                    Kind::Property { holder, reach } => {
                        reach == Reach::Local || matches!(holder, Holder::Module | Holder::Class)
                    }
                    Kind::Variable(_) => true,
                    Kind::Import => !rest.is_empty(),
                };
                if !module.bindings(first, start).into_iter().any(|binding| is_meant(binding.kind)) {
                    continue;
                }
            }
            let code = match first {
                "var" if is_prefixed => format!("properties.{rest}"),
                "local" if is_prefixed => rest.to_owned(),
                "each" | "count" if is_prefixed => "VARIABLE".to_owned(),
                _ => path.to_owned(),
            };
            let message = "`${…}` is not an interpolation in Pkl, so it is sent as it is written";
            let warning = Diagnostic::warning(ErrorCode::InvalidExpression, Path::root(), message)
                .hint(format!("write `\\({code})`"))
                .note("to keep it, write the string between `#\"` and `\"#`");
            return Some((
                pkl_parser::Span::new(start, start + u32::try_from(path.len() + 3).ok()?),
                warning,
            ));
        }
    }
    None
}
