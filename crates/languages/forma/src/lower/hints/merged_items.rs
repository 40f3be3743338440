//! Warns of a list's item that lacks its `new`, and so silently amends the item before it.

use super::syntax::MISSING_NEW;
use crate::lower::Walk;
use formwork_core_model::{Diagnostic, DiagnosticCode, Path, Span};
use pkl_parser::ast::{ExprKind, ObjectMemberKind};
use std::sync::Arc;

impl Walk<'_, '_, '_> {
    /// Checks the files that the forma's values come from.
    pub(super) fn check_merged_items(&mut self) {
        for file in 0..u16::MAX {
            let Some(source) = self.sources.file(Span { file, start: 0, end: 0 }) else { return };
            let is_pkl =
                std::path::Path::new(&*source.name).extension().is_some_and(|extension| extension == "pkl");
            if !is_pkl || !source.text.lines().any(|line| line.trim_start().starts_with('{')) {
                continue;
            }
            let (name, text) = (Arc::clone(&source.name), Arc::clone(&source.text));
            let module = self.parsed(&name, &text);
            let ast = &module.ast;
            for member in ast.bodies().iter().flat_map(|body| &ast[body.members]) {
                let ObjectMemberKind::Element(item) = member.kind else { continue };
                let ExprKind::Amend { receiver, body } = ast[item].kind else { continue };
                let start = ast[body].span.start;
                let before = ast[receiver].span;
                if before.text(&text).ends_with('}') && module.line(before.end) < module.line(start) {
                    let message = "This block changes the item before it, and adds none";
                    let warning =
                        Diagnostic::warning(DiagnosticCode::MisplacedExpression, Path::root(), message);
                    self.push(warning.at(self.place(Span { file, start, end: start + 1 })).hint(MISSING_NEW));
                }
            }
        }
    }
}
