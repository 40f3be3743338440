//! Lays out type annotations.

use pkl_parser::TokenKind;
use pkl_parser::ast::{List, Type, TypeId, TypeKind};

use super::Builder;
use crate::layout::Piece;

impl Builder<'_> {
    /// A type; the caller has emitted the gap before it.
    pub(super) fn ty(&mut self, ty: TypeId) {
        let Type { span, kind } = self.ast[ty];
        self.nested(span, |builder| builder.type_of_kind(&kind));
    }

    /// `: Type`, if there is one.
    pub(super) fn type_annotation(&mut self, ty: Option<TypeId>) {
        if let Some(ty) = ty {
            self.adjacent_token();
            self.gap(Piece::Space);
            self.ty(ty);
        }
    }

    /// Emits a type by the rule for its kind.
    fn type_of_kind(&mut self, kind: &TypeKind) {
        match *kind {
            // There is none in a tree without diagnostics.
            TypeKind::Error => {}
            TypeKind::Unknown | TypeKind::Nothing | TypeKind::Module => self.emit_token(),
            TypeKind::StringLiteral(string) => self.string(string),
            TypeKind::Declared { name, args } => {
                self.open_group();
                self.dotted_name(name, Piece::SoftLine);
                self.close_group();
                if !args.is_empty() {
                    self.tight_gap();
                    self.bracketed(&self.ast[args], |builder, arg| builder.ty(*arg));
                }
            }
            TypeKind::Nullable(inner) => {
                self.ty(inner);
                self.adjacent_token();
            }
            TypeKind::Constrained { base, constraints } => {
                self.ty(base);
                self.tight_gap();
                self.bracketed(&self.ast[constraints], |builder, constraint| builder.expr(*constraint));
            }
            TypeKind::Union { members, .. } => self.union(members),
            TypeKind::Function { params, result } => {
                self.open_group();
                self.bracketed(&self.ast[params], |builder, param| builder.ty(*param));
                self.token_after(Piece::Space);
                self.on_next_line(|builder| builder.ty(result));
                self.close_group();
            }
            TypeKind::Parenthesized(inner) => self.in_parens(|builder| builder.ty(inner)),
        }
    }

    /// Emits `A | B | C`, with each `|` at the start of an indented line if the alternatives don't fit on one.
    fn union(&mut self, members: List<TypeId>) {
        self.open_group();
        for (index, member) in self.ast[members].iter().enumerate() {
            if index > 0 {
                self.token_after(Piece::Line);
                self.gap(Piece::Space);
            }
            // `*` marks the default alternative.
            if self.peek() == TokenKind::Star {
                self.emit_token();
                self.tight_gap();
            }
            self.ty(*member);
            if index == 0 {
                self.indent();
            }
        }
        self.dedent();
        self.close_group();
    }
}
