//! Lays out expressions for the formatter.
//!
//! The methods emit the source's tokens in order, and choose the separators.

use pkl_parser::TokenKind;
use pkl_parser::ast::{
    BinaryOp, Expr, ExprId, ExprKind, List, Parameter, StringId, TYPE_TEST_PRECEDENCE, TypeId,
};

use super::{Builder, is_comment};
use crate::layout::Piece;

/// The right side of an operator in a chain of operators that bind equally.
enum Right {
    Expr(ExprId),
    Type(TypeId),
}

impl Builder<'_> {
    /// An expression; the caller has emitted the gap before it.
    pub(super) fn expr(&mut self, expr: ExprId) {
        let Expr { span, kind } = self.ast[expr];
        self.nested(span, |builder| builder.expr_of_kind(expr, &kind));
    }

    /// Emits an expression by the rule for its kind.
    fn expr_of_kind(&mut self, id: ExprId, kind: &ExprKind) {
        match *kind {
            // There is none in a tree without diagnostics.
            ExprKind::Error => {}
            ExprKind::Null
            | ExprKind::Bool(_)
            | ExprKind::Float(_)
            | ExprKind::This
            | ExprKind::Outer
            | ExprKind::Module
            | ExprKind::Name(_) => self.emit_token(),
            ExprKind::Int(_) => {
                // The smallest integer is parsed together with its minus sign, so it has two tokens.
                let is_smallest = self.peek() == TokenKind::Minus;
                self.emit_token();
                if is_smallest {
                    self.adjacent_token();
                }
            }
            ExprKind::String(string) => self.string(string),
            ExprKind::Call { name, args } => {
                self.emit_token();
                self.tight_gap();
                if self.is_map(name, args) {
                    self.map_args(args);
                } else {
                    self.args(args);
                }
            }
            ExprKind::Member { .. } => self.chain(id),
            // `super`, `.` and the name.
            ExprKind::SuperMember { args, .. } => {
                self.emit_token();
                self.adjacent_token();
                self.adjacent_token();
                self.optional_args(args);
            }
            ExprKind::SuperSubscript(index) => {
                self.emit_token();
                self.subscript(index);
            }
            ExprKind::Subscript { receiver, index } => {
                self.expr(receiver);
                self.subscript(index);
            }
            ExprKind::NonNull(operand) => {
                self.expr(operand);
                self.adjacent_token();
                self.comments_below();
            }
            ExprKind::Unary { operand, .. } => self.unary(operand),
            ExprKind::Binary { .. } | ExprKind::Is { .. } | ExprKind::As { .. } => self.operators(id),
            ExprKind::If { .. } => self.conditional(id),
            ExprKind::Let { .. } => self.bindings(id),
            ExprKind::Function { params, body } => self.function(params, body),
            ExprKind::Parenthesized(inner) => self.in_parens(|builder| builder.expr(inner)),
            ExprKind::New { ty, body } => {
                self.emit_token();
                if let Some(ty) = ty {
                    self.gap(Piece::Space);
                    self.ty(ty);
                }
                self.gap(Piece::Space);
                self.body(body);
            }
            ExprKind::Amend { receiver, body } => {
                self.expr(receiver);
                self.gap(Piece::Space);
                self.body(body);
            }
            ExprKind::Throw(inner) | ExprKind::Trace(inner) | ExprKind::Read { uri: inner, .. } => {
                self.emit_token();
                self.tight_gap();
                self.in_parens(|builder| builder.expr(inner));
            }
            ExprKind::Import { uri, .. } => self.import_call(uri),
        }
    }

    /// Emits `[index]`.
    fn subscript(&mut self, index: ExprId) {
        self.adjacent_token();
        self.tight_gap();
        self.expr(index);
        self.adjacent_token();
    }

    /// Emits `-operand` or `!operand`.
    fn unary(&mut self, operand: ExprId) {
        let is_not = self.peek() == TokenKind::Bang;
        self.emit_token();
        // Without a space, `! !x` would become the operator `!!`.
        let separator = if is_not && self.peek() == TokenKind::Bang { Piece::Space } else { Piece::Nothing };
        self.gap(separator);
        self.expr(operand);
    }

    /// Emits `import("uri")` or `import*("uri")`.
    fn import_call(&mut self, uri: StringId) {
        self.emit_token();
        self.adjacent_token();
        self.tight_gap();
        self.string(uri);
        self.adjacent_token();
    }

    /// `(inner)`; the caller has emitted the gap before it.
    pub(super) fn in_parens(&mut self, build: impl FnOnce(&mut Self)) {
        self.open_group();
        self.emit_token();
        self.indent();
        self.gap(Piece::SoftLine);
        build(self);
        self.close_indented();
        self.close_group();
    }

    /// Emits the argument list of a member access, if it is a call.
    pub(super) fn optional_args(&mut self, args: Option<List<ExprId>>) {
        if let Some(args) = args {
            self.tight_gap();
            self.args(args);
        }
    }

    /// Emits `(args)`; the caller has emitted the gap before it. If the last argument is the only object or lambda, it
    /// starts on the call's line. Otherwise each argument gets its own line if they don't fit on one.
    pub(super) fn args(&mut self, args: List<ExprId>) {
        let args = &self.ast[args];
        let Some((last, init)) = args.split_last() else {
            return self.bracketed(args, |_, _| {});
        };
        let last_alone = self.stays_on_line(*last) && !init.iter().any(|arg| self.stays_on_line(*arg));
        let has_comment = self.line_comment_before(*last)
            || self.trivia_from(self.ast[*last].span.end).any(|kind| kind == TokenKind::LineComment);
        // Arguments that were written as a list below the parenthesis stay a list. The test must not match the output
        // of `args_with_last_on_line`, or formatting twice would change the text.
        let inside = self.token().span.end;
        let is_list = args.len() > 2
            && self.newline_between(inside, self.ast[args[0]].span.start)
            && (self.are_on_lines(args) || self.trivia_from(inside).any(is_comment));
        if last_alone && !has_comment && !is_list {
            return self.args_with_last_on_line(init, *last);
        }
        self.open_group();
        if self.are_on_lines(args) {
            self.push(Piece::Break);
        }
        self.bracketed_in_group(args, |builder, arg| builder.expr(*arg));
        self.close_group();
    }

    /// Whether a line ended between two arguments.
    pub(super) fn are_on_lines(&self, args: &[ExprId]) -> bool {
        args.windows(2).any(|pair| {
            let left = self.ast[pair[0]].span;
            let right = self.ast[pair[1]].span;
            self.newline_between(left.end, right.start)
        })
    }

    /// Emits `(init…, last)`, where `last` is an object or a lambda that starts on the line of the argument before it.
    fn args_with_last_on_line(&mut self, init: &[ExprId], last: ExprId) {
        self.open_group();
        self.emit_token();
        if !init.is_empty() {
            self.open_group();
            for (index, arg) in init.iter().enumerate() {
                if index == 0 {
                    self.tight_gap();
                } else {
                    self.gap(Piece::Line);
                }
                self.expr(*arg);
                self.adjacent_token();
            }
            self.close_group();
        }
        self.gap(if init.is_empty() { Piece::Nothing } else { Piece::Space });
        self.expr(last);
        // This form has no trailing comma. After a body, the parenthesis follows the brace directly: `})`.
        self.skip(TokenKind::Comma);
        self.gap(if self.ends_with_body(last) { Piece::Nothing } else { Piece::SoftLine });
        self.close_group();
        self.emit_token();
    }

    /// Emits a lambda, `(params) -> body`.
    fn function(&mut self, params: List<Parameter>, body: ExprId) {
        self.parameters(params);
        self.assignment(body);
    }

    /// `if … else if … else …`, all on one line or each part on its own.
    fn conditional(&mut self, expr: ExprId) {
        self.open_group();
        if self.is_multiline(self.ast[expr].span) {
            self.push(Piece::Break);
        }
        let mut next = Some(expr);
        while let Some(expr) = next.take() {
            let ExprKind::If { condition, then, otherwise } = self.ast[expr].kind else { break };
            self.emit_token();
            self.gap(Piece::Space);
            self.in_parens(|builder| builder.expr(condition));
            self.indent();
            self.gap(Piece::Line);
            self.expr(then);
            self.before_else();
            // `else if` continues the chain at the same indentation, unless a comment separates the two words.
            if matches!(self.ast[otherwise].kind, ExprKind::If { .. }) && !self.comments_follow() {
                self.gap(Piece::Space);
                next = Some(otherwise);
            } else {
                let shares_line = self.comments_follow()
                    && !self.newline_between(self.token().span.start, self.ast[otherwise].span.start);
                self.indent();
                self.gap(if shares_line { Piece::Space } else { Piece::Line });
                self.expr(otherwise);
                self.dedent();
            }
        }
        self.close_group();
    }

    /// Emits the comments before `else`, ends the indentation of the first branch, and emits `else`. The comments are
    /// indented like that branch, and keep the blank lines before them. A blank line directly before `else` is kept
    /// only after a line comment.
    fn before_else(&mut self) {
        let end = self.next_significant();
        let mut newlines = 0;
        let mut ends_line = false;
        while self.at < end {
            let token = self.token();
            self.at += 1;
            newlines += u32::from(token.kind == TokenKind::Newline);
            if !is_comment(token.kind) {
                continue;
            }
            if newlines == 0 {
                self.push(Piece::Space);
                self.comment(token);
            } else {
                self.push(if newlines > 1 { Piece::BlankLine } else { Piece::Line });
                self.own_line_comment(token);
            }
            ends_line = token.kind == TokenKind::LineComment;
            newlines = 0;
        }
        self.dedent();
        self.push(if ends_line && newlines > 1 { Piece::BlankLine } else { Piece::Line });
        self.emit_token();
    }

    /// `let (…) let (…) …`, all on one line or each on its own.
    fn bindings(&mut self, expr: ExprId) {
        self.open_group();
        if self.is_multiline(self.ast[expr].span) {
            self.push(Piece::Break);
        }
        let mut next = Some(expr);
        while let Some(expr) = next.take() {
            let ExprKind::Let { variable, value, body } = self.ast[expr].kind else { break };
            self.emit_token();
            self.gap(Piece::Space);
            self.binding(variable, value);
            // Consecutive `let`s are aligned. Only the final body is indented.
            if matches!(self.ast[body].kind, ExprKind::Let { .. }) {
                self.gap(Piece::Line);
                next = Some(body);
            } else {
                self.on_next_line(|builder| builder.expr(body));
            }
        }
        self.close_group();
    }

    /// Emits the `(variable = value)` of a `let`. The parser gives it a list of one variable.
    fn binding(&mut self, variable: List<Parameter>, value: ExprId) {
        self.in_parens(|builder| {
            builder.parameter(&builder.ast[variable][0]);
            builder.assignment(value);
        });
    }

    /// Emits a chain of operators of equal precedence, each on its own line if they don't fit on one.
    fn operators(&mut self, expr: ExprId) {
        let precedence = self.precedence(expr);
        let (first, rights) = self.operands(expr, precedence);
        let must_break = self.operators_must_break(first, &rights, precedence);
        // With a single operator the left operand is outside the group, so its own line breaks do not break the
        // group.
        if rights.len() == 1 {
            self.expr(first);
            self.open_group();
        } else {
            self.open_group();
            self.expr(first);
        }
        if must_break {
            self.push(Piece::Break);
        }
        self.indent();
        for right in &rights {
            // A line can't begin with a minus sign: that would be an element of its own.
            let is_minus = self.peek() == TokenKind::Minus;
            self.token_after(if is_minus { Piece::Space } else { Piece::Line });
            self.gap(if is_minus { Piece::Line } else { Piece::Space });
            match *right {
                Right::Expr(operand) => self.expr(operand),
                Right::Type(ty) => self.ty(ty),
            }
        }
        self.dedent();
        self.close_group();
    }

    /// The precedence of an operator expression.
    fn precedence(&self, expr: ExprId) -> Option<u8> {
        match self.ast[expr].kind {
            ExprKind::Binary { op, .. } => Some(op.precedence()),
            ExprKind::Is { .. } | ExprKind::As { .. } => Some(TYPE_TEST_PRECEDENCE),
            _ => None,
        }
    }

    /// The first operand and the right sides of a chain. Powers nest to the right, all else to the left.
    fn operands(&self, expr: ExprId, precedence: Option<u8>) -> (ExprId, Vec<Right>) {
        let mut rights = Vec::new();
        let mut at = expr;
        // `a ** (b ** c)`: descend to the right, which yields the operands in source order.
        if precedence == Some(BinaryOp::Power.precedence()) {
            let mut first = expr;
            while let ExprKind::Binary { op: BinaryOp::Power, left, right, .. } = self.ast[at].kind {
                if at == expr {
                    first = left;
                } else {
                    rights.push(Right::Expr(left));
                }
                at = right;
            }
            rights.push(Right::Expr(at));
            return (first, rights);
        }
        // `(a + b) + c`: descend to the left, which yields them in reverse.
        while self.precedence(at) == precedence {
            at = match self.ast[at].kind {
                ExprKind::Binary { left, right, .. } => {
                    rights.push(Right::Expr(right));
                    left
                }
                ExprKind::Is { operand, ty } | ExprKind::As { operand, ty } => {
                    rights.push(Right::Type(ty));
                    operand
                }
                _ => break,
            };
        }
        rights.reverse();
        (at, rights)
    }

    /// Whether the outermost operator was written with a line end beside it.
    fn operators_must_break(&self, first: ExprId, rights: &[Right], precedence: Option<u8>) -> bool {
        let span = |right: &Right| match *right {
            Right::Expr(expr) => self.ast[expr].span,
            Right::Type(ty) => self.ast[ty].span,
        };
        // In a chain of `**` or `??` the first operator counts as the outermost. In any other chain the last does.
        let outermost_first = precedence == Some(BinaryOp::Power.precedence())
            || precedence == Some(BinaryOp::Coalesce.precedence());
        let (left, right) = match rights {
            [.., before, last] if !outermost_first => (span(before), span(last)),
            [right, ..] => (self.ast[first].span, span(right)),
            [] => return false,
        };
        self.newline_between(left.end, right.start)
    }
}
