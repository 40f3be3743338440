//! Lays out chains of member accesses and calls, such as `a.b.c(…)?.d`.

use pkl_parser::ast::{ExprId, ExprKind, List};

use super::Builder;
use crate::layout::Piece;

/// `.name` or `.name(args)`
struct Link {
    args: Option<List<ExprId>>,
}

impl Builder<'_> {
    /// Emits a chain on one line if it fits, and otherwise with each link on its own line. The base is the expression
    /// before the first dot. Property accesses before the first call stay on the base's line if they fit.
    pub(super) fn chain(&mut self, expr: ExprId) {
        let (base, links) = self.links(expr);
        let base_calls = matches!(
            self.ast[base].kind,
            ExprKind::Call { .. } | ExprKind::SuperMember { args: Some(_), .. }
        );
        let first_call = links.iter().position(|link| link.args.is_some());
        let last = links.len() - 1;
        // The only call is the last link. Its arguments are outside the group, so they break without
        // breaking the chain.
        if !base_calls && first_call == Some(last) {
            self.expr(base);
            self.open_group();
            self.links_on_lines(&links[..last]);
            self.link_name(Piece::SoftLine);
            self.dedent();
            self.close_group();
            return self.optional_args(links[last].args);
        }
        // The number of links that stay with the base.
        let with_base = if base_calls { 0 } else { first_call.unwrap_or(0) };
        // With a single link the base is outside the group, so a base of several lines does not break the chain.
        if links.len() == 1 {
            self.expr(base);
            self.open_group();
        } else {
            self.open_group();
            self.expr(base);
        }
        self.open_group();
        self.links_on_lines(&links[..with_base]);
        if with_base > 0 && self.comments_follow() {
            self.push(Piece::Break);
        }
        self.dedent();
        self.close_group();
        if self.takes_two_functions(base, &links) {
            self.push(Piece::Break);
        }
        self.links_on_lines(&links[with_base..]);
        self.dedent();
        self.close_group();
    }

    /// Emits indented links, each after an optional line break. The caller must end the indentation.
    fn links_on_lines(&mut self, links: &[Link]) {
        self.indent();
        for link in links {
            self.link_name(Piece::SoftLine);
            self.optional_args(link.args);
        }
    }

    /// Splits a chain into its base and its links, in source order.
    fn links(&self, expr: ExprId) -> (ExprId, Vec<Link>) {
        let mut links = Vec::new();
        let mut at = expr;
        while let ExprKind::Member { receiver, args, .. } = self.ast[at].kind {
            links.push(Link { args });
            at = receiver;
        }
        links.reverse();
        (at, links)
    }

    /// Emits the separator, then `.name` or `?.name`.
    fn link_name(&mut self, separator: Piece<'static>) {
        self.gap(separator);
        self.emit_token();
        self.adjacent_token();
    }

    /// Whether at least two of the chain's calls have a lambda as an argument.
    fn takes_two_functions(&self, base: ExprId, links: &[Link]) -> bool {
        let base_args = match self.ast[base].kind {
            ExprKind::Call { args, .. } => Some(args),
            ExprKind::SuperMember { args, .. } => args,
            _ => None,
        };
        let calls = links.iter().filter_map(|link| link.args).chain(base_args);
        let is_function = |arg: &ExprId| matches!(self.ast[*arg].kind, ExprKind::Function { .. });
        calls.filter(|args| self.ast[*args].iter().any(is_function)).count() > 1
    }
}
