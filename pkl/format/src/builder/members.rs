//! Lays out classes, type aliases, properties and methods, and the bracketed lists that they contain.
//!
//! The methods emit the source's tokens in order, and choose the separators.

use pkl_parser::TokenKind;
use pkl_parser::ast::{
    Annotation, BodyId, ClassBody, ClassId, ClassMember, DocComment, ExprId, ExprKind, List, MethodId,
    Modifier, ModifierKind, Parameter, PropertyId, PropertyValue, TypeAliasId, TypeParameter,
};

use super::block::Block;
use super::{Builder, is_comment};
use crate::layout::Piece;

impl<'s> Builder<'s> {
    /// Doc comment and annotations, each on lines of its own, without blank lines.
    pub(super) fn doc_and_annotations(&mut self, doc: Option<DocComment>, annotations: List<Annotation>) {
        if doc.is_some() {
            while self.peek() == TokenKind::DocComment {
                self.tight_gap();
                self.doc_line();
                self.gap(Piece::HardLine);
            }
        }
        for annotation in &self.ast[annotations] {
            self.emit_token();
            self.tight_gap();
            self.ty(annotation.ty);
            if let Some(body) = annotation.body {
                self.gap(Piece::Space);
                self.body(body);
            }
            self.gap(Piece::HardLine);
        }
    }

    /// One line of a doc comment, with a space after `///`.
    fn doc_line(&mut self) {
        let text = self.text_of(self.token());
        let content = &text[3..];
        if content.is_empty() || content.starts_with(char::is_whitespace) {
            return self.emit_token();
        }
        self.push(Piece::Text("/// "));
        self.push(Piece::Text(content));
        self.advance();
    }

    /// Modifiers in order, with a space after each. Comments between them come before them all.
    pub(super) fn modifiers(&mut self, modifiers: List<Modifier>) {
        let modifiers = &self.ast[modifiers];
        let Some(last) = modifiers.last() else { return };
        // Consume the modifiers' tokens, emitting only the comments among them. The words come from the tree, sorted.
        while self.token().span.start < last.span.end {
            let token = self.token();
            self.at += 1;
            if is_comment(token.kind) {
                self.comment(token);
                self.push(Piece::Space);
            }
        }
        let mut sorted: Vec<&Modifier> = modifiers.iter().collect();
        sorted.sort_by_key(|modifier| rank(modifier.kind));
        for (index, modifier) in sorted.iter().enumerate() {
            self.push(Piece::Text(modifier.kind.as_str()));
            if index + 1 < sorted.len() {
                self.push(Piece::Space);
            }
        }
        self.gap(Piece::Space);
    }

    /// Emits `class Name<T> extends Base { … }`, with its doc comment, annotations and modifiers.
    pub(super) fn class(&mut self, class: ClassId) {
        let class = self.ast[class];
        self.doc_and_annotations(class.doc, class.annotations);
        self.modifiers(class.modifiers);
        self.emit_token();
        self.token_after(Piece::Space);
        self.type_parameters(class.type_params);
        if let Some(superclass) = class.superclass {
            self.open_group();
            self.indent();
            self.token_after(Piece::Line);
            self.open_group();
            self.gap(Piece::Line);
            self.ty(superclass);
            self.close_group();
            self.dedent();
            self.close_group();
        }
        if let Some(body) = class.body {
            self.gap(Piece::Space);
            self.class_body(&body);
        }
    }

    /// Emits a class's braces, and each member on a line of its own. An empty body becomes `{}`.
    fn class_body(&mut self, body: &ClassBody) {
        self.emit_token();
        if body.members.is_empty() && !self.comments_follow() {
            return self.adjacent_token();
        }
        self.block_members(Block::Class, &self.ast[body.members], |builder, member| match *member {
            ClassMember::Property(property) => builder.property(property),
            ClassMember::Method(method) => builder.method(method),
        });
        self.push(Piece::HardLine);
        self.emit_token();
    }

    /// Emits `typealias Name<T> = Type`, with its doc comment, annotations and modifiers.
    pub(super) fn type_alias(&mut self, alias: TypeAliasId) {
        let alias = self.ast[alias];
        self.doc_and_annotations(alias.doc, alias.annotations);
        self.modifiers(alias.modifiers);
        self.open_group();
        self.emit_token();
        self.token_after(Piece::Space);
        self.type_parameters(alias.type_params);
        self.token_after(Piece::Space);
        self.on_next_line(|builder| builder.ty(alias.ty));
        self.close_group();
    }

    /// Emits `name: Type = value` or `name { … }`, with its doc comment, annotations and modifiers.
    pub(super) fn property(&mut self, property: PropertyId) {
        let property = self.ast[property];
        self.doc_and_annotations(property.doc, property.annotations);
        self.modifiers(property.modifiers);
        self.emit_token();
        self.type_annotation(property.ty);
        match property.value {
            PropertyValue::None => {}
            PropertyValue::Expr(value) => self.assignment(value),
            PropertyValue::Bodies(bodies) => self.bodies(bodies),
        }
    }

    /// Emits `function name<T>(params): Type = body`, with its doc comment, annotations and modifiers.
    pub(super) fn method(&mut self, method: MethodId) {
        let method = self.ast[method];
        self.doc_and_annotations(method.doc, method.annotations);
        self.modifiers(method.modifiers);
        self.emit_token();
        self.token_after(Piece::Space);
        self.type_parameters(method.type_params);
        self.tight_gap();
        self.open_group();
        // The return type is in the parameters' group, so a long return type breaks the parameter list.
        self.bracketed_in_group(&self.ast[method.params], Self::parameter);
        self.type_annotation(method.return_type);
        self.close_group();
        match method.body {
            Some(body) if self.line_comment_before(body) => self.assignment_on_lines(body),
            Some(body) => self.assignment(body),
            None => {}
        }
    }

    /// ` = value`. An object or a function stays on the line; any other value may move to the next.
    pub(super) fn assignment(&mut self, value: ExprId) {
        if !self.stays_on_line(value) {
            return self.assignment_on_lines(value);
        }
        self.token_after(Piece::Space);
        self.gap(Piece::Space);
        self.expr(value);
    }

    /// ` = value`, which may go to the next line.
    pub(super) fn assignment_on_lines(&mut self, value: ExprId) {
        self.token_after(Piece::Space);
        self.open_group();
        self.on_next_line(|builder| builder.expr(value));
        self.close_group();
    }

    /// Whether an expression starts on the current line, however long it is. Objects and functions do.
    pub(super) fn stays_on_line(&self, expr: ExprId) -> bool {
        self.is_object(expr) || matches!(self.ast[expr].kind, ExprKind::Function { .. })
    }

    /// Whether an expression ends with an object body, at any depth. Nothing else ends with `}`.
    pub(super) fn ends_with_body(&self, expr: ExprId) -> bool {
        self.ast[expr].span.text(self.source).ends_with('}')
    }

    /// Whether an expression is an object with a body.
    pub(super) fn is_object(&self, expr: ExprId) -> bool {
        matches!(self.ast[expr].kind, ExprKind::New { .. } | ExprKind::Amend { .. })
    }

    /// Emits consecutive object bodies, each after a space.
    pub(super) fn bodies(&mut self, bodies: List<BodyId>) {
        for body in &self.ast[bodies] {
            self.gap(Piece::Space);
            self.body(*body);
        }
    }

    /// `<in T, out U>`, or nothing.
    fn type_parameters(&mut self, params: List<TypeParameter>) {
        if params.is_empty() {
            return;
        }
        self.tight_gap();
        self.bracketed(&self.ast[params], |builder, param| {
            builder.emit_token();
            if param.variance.is_some() {
                builder.token_after(Piece::Space);
            }
        });
    }

    /// `(a, b: T)`; the caller has emitted the gap before it.
    pub(super) fn parameters(&mut self, params: List<Parameter>) {
        self.bracketed(&self.ast[params], Self::parameter);
    }

    /// Emits `name` or `name: Type`.
    pub(super) fn parameter(&mut self, parameter: &Parameter) {
        self.emit_token();
        self.type_annotation(parameter.ty);
    }

    /// Items between brackets, each on its own line if they don't fit on one, then with a comma after the
    /// last. The caller has emitted the gap before the opening bracket.
    pub(super) fn bracketed<T>(&mut self, items: &'s [T], item: impl Fn(&mut Self, &'s T)) {
        self.open_group();
        self.bracketed_in_group(items, item);
        self.close_group();
    }

    /// Like [`Self::bracketed`], but within a group that the caller has opened.
    pub(super) fn bracketed_in_group<T>(&mut self, items: &'s [T], item: impl Fn(&mut Self, &'s T)) {
        self.emit_token();
        if items.is_empty() {
            return self.adjacent_token();
        }
        self.indent();
        for (index, one) in items.iter().enumerate() {
            if index > 0 {
                self.adjacent_token();
            }
            self.gap(if index == 0 { Piece::SoftLine } else { Piece::Line });
            item(self, one);
        }
        // Drop the source's trailing comma. A broken list gets one back, unless a comment follows its last item.
        self.skip(TokenKind::Comma);
        if !self.comments_follow() && !matches!(self.pieces.last(), Some(Piece::LineBeforeText)) {
            self.push(Piece::IfBroken(","));
        }
        self.close_indented();
    }

    /// Emits an optional line break, ends the indentation, and emits the closing bracket.
    pub(super) fn close_indented(&mut self) {
        self.gap(Piece::SoftLine);
        self.dedent();
        self.emit_token();
    }
}

/// The place of a modifier among others; those of one rank stay as written.
fn rank(kind: ModifierKind) -> u8 {
    match kind {
        ModifierKind::Abstract | ModifierKind::Open => 0,
        ModifierKind::External => 1,
        ModifierKind::Local | ModifierKind::Hidden => 2,
        ModifierKind::Const | ModifierKind::Fixed => 3,
    }
}
