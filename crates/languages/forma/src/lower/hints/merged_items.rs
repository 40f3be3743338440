//! Warns of a list's item that lacks its `new`, and so silently amends the item before it.

use super::scopes::Module;
use super::syntax::MISSING_NEW;
use crate::lower::Walk;
use formwork_core_model::{Diagnostic, ErrorCode, Path, Span};
use pkl_parser::ast::{ExprKind, ObjectMemberKind};

pub(super) const MERGED: &str = "This block changes the item before it, and adds none";

impl Walk<'_, '_, '_> {
    /// Checks the files that the forma's values come from.
    pub(super) fn check_merged_items(&mut self) {
        let is_pkl =
            |name: &str| std::path::Path::new(name).extension().is_some_and(|extension| extension == "pkl");
        let has_block = |text: &str| text.lines().any(|line| line.trim_start().starts_with('{'));
        for (file, module) in self.suspect_files(|file| is_pkl(&file.name) && has_block(&file.text)) {
            for (_, start) in merged_items(&module) {
                let warning = Diagnostic::warning(ErrorCode::MisplacedExpression, Path::root(), MERGED);
                self.push(warning.at(self.place(Span { file, start, end: start + 1 })).hint(MISSING_NEW));
            }
        }
    }
}

/// The offsets of each item that a block on a later line amends, and of the first such block.
pub(super) fn merged_items(module: &Module) -> impl Iterator<Item = (u32, u32)> {
    let ast = &module.ast;
    ast.bodies().iter().flat_map(move |body| &ast[body.members]).filter_map(move |member| {
        let ObjectMemberKind::Element(mut item) = member.kind else { return None };
        let mut first = None;
        while let ExprKind::Amend { receiver, body } = ast[item].kind {
            let before = ast[receiver].span;
            let start = ast[body].span.start;
            if before.text(&module.text).ends_with('}') && module.line(before.end) < module.line(start) {
                first = Some((before.start, start));
            }
            item = receiver;
        }
        first
    })
}
