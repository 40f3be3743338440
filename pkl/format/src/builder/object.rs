//! Lays out object bodies, `{ … }`, and their members.
//!
//! The methods emit the source's tokens in order, and choose the separators.

use pkl_parser::ast::{Body, BodyId, ExprId, List, MemberValue, ObjectMember, ObjectMemberKind, Parameter};

use super::Builder;
use super::block::Block;
use crate::layout::Piece;

impl Builder<'_> {
    /// `{ … }`; the caller has emitted the gap before it.
    pub(super) fn body(&mut self, body: BodyId) {
        let body = self.ast[body];
        self.nested(body.span, |builder| {
            builder.open_group();
            builder.emit_token();
            builder.body_content(&body);
            builder.close_group();
        });
    }

    /// Emits everything after a body's opening brace, including the closing one. An empty body becomes `{}`.
    fn body_content(&mut self, body: &Body) {
        if body.members.is_empty() && body.params.is_empty() && !self.comments_follow() {
            return self.adjacent_token();
        }
        if self.must_break(body) {
            self.push(Piece::Break);
        }
        self.body_parameters(body.params);
        self.block_members(Block::Object, &self.ast[body.members], Self::object_member);
        self.push(Piece::Line);
        self.emit_token();
    }

    /// Whether the source has a line end between two members, or between a member and a brace; the body then stays on
    /// several lines. A line end between the parameters and the first member does not count.
    fn must_break(&self, body: &Body) -> bool {
        let members = &self.ast[body.members];
        let (Some(first), Some(last)) = (members.first(), members.last()) else { return false };
        let apart_from_open =
            body.params.is_empty() && self.newline_between(body.span.start, first.span.start);
        apart_from_open
            || self.newline_between(last.span.end, body.span.end)
            || members.windows(2).any(|pair| self.newline_between(pair[0].span.end, pair[1].span.start))
    }

    /// ` a, b ->`, or nothing.
    fn body_parameters(&mut self, params: List<Parameter>) {
        if params.is_empty() {
            return;
        }
        self.open_group();
        self.indent();
        self.indent();
        for (index, param) in self.ast[params].iter().enumerate() {
            if index > 0 {
                self.adjacent_token();
            }
            self.gap(Piece::Line);
            self.parameter(param);
        }
        self.skip(pkl_parser::TokenKind::Comma);
        self.dedent();
        self.dedent();
        self.token_after(Piece::Space);
        self.close_group();
    }

    /// Emits one member of a body by the rule for its kind.
    fn object_member(&mut self, member: &ObjectMember) {
        match member.kind {
            ObjectMemberKind::Element(element) => self.expr(element),
            ObjectMemberKind::Property(property) => self.property(property),
            ObjectMemberKind::Method(method) => self.method(method),
            ObjectMemberKind::Entry { key, value } => self.entry(key, value),
            // `[[condition]]`: `[[` is one token, and `]]` is two.
            ObjectMemberKind::Predicate { condition, value } => {
                self.emit_token();
                self.tight_gap();
                self.expr(condition);
                self.adjacent_token();
                self.emit_token();
                match value {
                    MemberValue::Expr(value) => self.assignment_on_lines(value),
                    MemberValue::Bodies(bodies) => self.bodies(bodies),
                }
            }
            ObjectMemberKind::Spread { value, .. } => {
                self.emit_token();
                self.tight_gap();
                self.expr(value);
            }
            ObjectMemberKind::When { condition, then, otherwise } => {
                self.emit_token();
                self.gap(Piece::Space);
                self.in_parens(|builder| builder.expr(condition));
                self.gap(Piece::Space);
                self.body(then);
                if let Some(otherwise) = otherwise {
                    self.token_after(Piece::Space);
                    self.gap(Piece::Space);
                    self.body(otherwise);
                }
            }
            ObjectMemberKind::For { variables, iterable, body } => self.for_each(variables, iterable, body),
        }
    }

    /// Emits `[key]` and the entry's value.
    fn entry(&mut self, key: ExprId, value: MemberValue) {
        self.emit_token();
        self.tight_gap();
        self.expr(key);
        self.adjacent_token();
        self.member_value(value);
    }

    /// Emits an entry's ` = value`, or its bodies.
    fn member_value(&mut self, value: MemberValue) {
        match value {
            // The gap is emitted before indenting, so a comment on its own line is aligned with the key.
            MemberValue::Expr(value) if self.line_comment_before(value) && !self.stays_on_line(value) => {
                self.token_after(Piece::Space);
                self.gap(Piece::Space);
                self.indent();
                self.expr(value);
                self.dedent();
            }
            MemberValue::Expr(value) => self.assignment(value),
            MemberValue::Bodies(bodies) => self.bodies(bodies),
        }
    }

    /// Emits the generator `for (variables in iterable) { … }`.
    fn for_each(&mut self, variables: List<Parameter>, iterable: ExprId, body: BodyId) {
        self.emit_token();
        self.gap(Piece::Space);
        self.open_group();
        self.emit_token();
        self.indent();
        self.gap(Piece::SoftLine);
        self.open_group();
        for (index, variable) in self.ast[variables].iter().enumerate() {
            if index > 0 {
                self.adjacent_token();
                self.gap(Piece::Space);
            }
            self.parameter(variable);
        }
        self.token_after(Piece::Space);
        // An object or a lambda starts on the line of `in`. Any other iterable may move to the next line.
        if self.stays_on_line(iterable) {
            self.gap(Piece::Space);
            self.expr(iterable);
        } else {
            self.on_next_line(|builder| builder.expr(iterable));
        }
        self.close_group();
        self.close_indented();
        self.close_group();
        self.gap(Piece::Space);
        self.body(body);
    }
}
