//! Lays out a whole module: its header, imports and members.

use pkl_parser::TokenKind;
use pkl_parser::ast::{List, Module, ModuleDecl, ModuleMember};

use super::Builder;
use super::block::{Block, GapPosition};
use crate::layout::Piece;

impl Builder<'_> {
    /// Emits the whole file, with a final line end. `block_gap` emits the blank lines and comments between the parts.
    pub(super) fn module(&mut self, module: &Module) {
        let mut position = GapPosition::First;
        if let Some(decl) = module.decl {
            self.block_gap(Block::Module, position);
            self.module_decl(&decl);
            position = GapPosition::AfterHeader;
        }
        if !module.imports.is_empty() {
            self.imports(module.imports, position);
            position = GapPosition::AfterHeader;
        }
        for member in &self.ast[module.members] {
            self.block_gap(Block::Module, position);
            self.module_member(*member);
            position = GapPosition::Between;
        }
        let is_empty = position == GapPosition::First;
        self.block_gap(Block::Module, if is_empty { GapPosition::Only } else { GapPosition::Last });
        self.push(Piece::HardLine);
    }

    /// Emits the header: `module a.b`, and the `amends` or `extends` clause, of which either may be missing.
    fn module_decl(&mut self, decl: &ModuleDecl) {
        self.doc_and_annotations(decl.doc, decl.annotations);
        self.modifiers(decl.modifiers);
        if !decl.name.is_empty() {
            self.emit_token();
            self.gap(Piece::Space);
            self.dotted_name(decl.name, Piece::Nothing);
        }
        let Some(base) = decl.base else { return };
        if !decl.name.is_empty() {
            self.gap(if self.comments_follow() { Piece::HardLine } else { Piece::BlankLine });
        }
        self.open_group();
        self.emit_token();
        self.on_next_line(|builder| builder.string(base.uri));
        self.close_group();
    }

    fn module_member(&mut self, member: ModuleMember) {
        match member {
            ModuleMember::Class(class) => self.class(class),
            ModuleMember::TypeAlias(alias) => self.type_alias(alias),
            ModuleMember::Property(property) => self.property(property),
            ModuleMember::Method(method) => self.method(method),
        }
    }

    /// `a.b.c` with a separator before each dot, indented; the caller has emitted the gap before it.
    pub(super) fn dotted_name<T>(&mut self, names: List<T>, separator: Piece<'static>) {
        self.emit_token();
        self.indent();
        for _ in 1..names.len() {
            debug_assert_eq!(self.peek(), TokenKind::Dot);
            self.token_after(separator);
            self.adjacent_token();
        }
        self.dedent();
    }
}
