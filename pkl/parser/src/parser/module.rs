//! Parses modules, imports, classes and type aliases.
//!
//! A preamble is the doc comment, annotations and modifiers before a declaration.

use super::Parser;
use super::member::{DANGLING_DOC_COMMENT, Preamble};
use crate::ast::{
    Class, ClassId, Import, List, Module, ModuleBase, ModuleBaseKind, ModuleDecl, ModuleMember, TypeAlias,
    TypeAliasId,
};
use crate::{DiagnosticCode, Span, TokenKind};

impl Parser<'_> {
    /// Parses a whole file: an optional header, the imports, and the members.
    pub(super) fn module(&mut self) -> Module {
        let from = self.index;
        let preamble = self.preamble();
        // The first preamble belongs to the header if there is one, and is otherwise kept for the first member.
        let begins_decl = matches!(self.kind(), TokenKind::Module | TokenKind::Amends | TokenKind::Extends);
        let (decl, mut preamble) = if begins_decl && !self.panicking {
            (Some(self.module_decl(preamble)), None)
        } else {
            (None, Some(preamble).filter(|preamble| !preamble.is_empty()))
        };
        if self.panicking {
            self.recover_in_module(from);
            preamble = None;
        }
        let imports = self.imports(&mut preamble);
        let members = self.module_members(preamble);
        let span = Span::new(0, self.token().span.end);
        Module { span, decl, imports, members }
    }

    /// Parses the header: `module a.b`, an `amends` or `extends` clause, or both.
    fn module_decl(&mut self, preamble: Preamble) -> ModuleDecl {
        let name = if self.eat(TokenKind::Module) { self.qualified_name() } else { List::EMPTY };
        let start = self.start();
        let kind = match self.kind() {
            TokenKind::Amends => Some(ModuleBaseKind::Amends),
            TokenKind::Extends => Some(ModuleBaseKind::Extends),
            _ => None,
        };
        let kind = if self.panicking { None } else { kind };
        let base = kind.map(|kind| {
            self.bump();
            let uri = self.string_constant();
            ModuleBase { span: self.span_from(start), kind, uri }
        });
        let Preamble { start, doc, annotations, modifiers } = preamble;
        ModuleDecl { span: self.span_from(start), doc, annotations, modifiers, name, base }
    }

    /// Parses the import clauses. A `preamble` that was read before the first of them is reported and taken away.
    fn imports(&mut self, preamble: &mut Option<Preamble>) -> List<Import> {
        let mut imports = Vec::new();
        while !self.panicking && matches!(self.kind(), TokenKind::Import | TokenKind::ImportGlob) {
            let from = self.index;
            if preamble.take().is_some() {
                self.report(
                    DiagnosticCode::NotAllowedHere,
                    self.token().span,
                    "Imports cannot have doc comments, annotations or modifiers.",
                );
            }
            imports.push(self.import());
            if self.panicking {
                self.recover_in_module(from);
            }
        }
        self.ast.list(imports)
    }

    fn import(&mut self) -> Import {
        let start = self.start();
        let glob = self.bump().kind == TokenKind::ImportGlob;
        let uri = self.string_constant();
        let alias = if self.eat(TokenKind::As) { self.name() } else { None };
        Import { span: self.span_from(start), glob, uri, alias }
    }

    /// Parses the members up to the end of the text. `preamble` is that of the first member, if it has been
    /// read already.
    fn module_members(&mut self, mut preamble: Option<Preamble>) -> List<ModuleMember> {
        let mut members = Vec::new();
        while preamble.is_some() || !self.at(TokenKind::End) {
            let from = self.index;
            let preamble = preamble.take().unwrap_or_else(|| self.preamble());
            members.extend(self.module_member(preamble));
            if self.panicking {
                self.recover_in_module(from);
            }
        }
        self.ast.list(members)
    }

    fn module_member(&mut self, preamble: Preamble) -> Option<ModuleMember> {
        if self.panicking {
            return None;
        }
        match self.kind() {
            TokenKind::Identifier => self.property(preamble).map(ModuleMember::Property),
            TokenKind::Function => self.method(preamble, None).map(ModuleMember::Method),
            TokenKind::Class => self.class(preamble).map(ModuleMember::Class),
            TokenKind::TypeAlias => self.type_alias(preamble).map(ModuleMember::TypeAlias),
            kind => {
                self.report_invalid_member(kind, &preamble);
                None
            }
        }
    }

    /// Reports a token that cannot begin a member of a module, with the most specific message that applies.
    fn report_invalid_member(&mut self, kind: TokenKind, preamble: &Preamble) {
        let span = self.token().span;
        match kind {
            TokenKind::End => self.unexpected_end(span),
            TokenKind::Import | TokenKind::ImportGlob if !preamble.is_empty() => self.fail(
                DiagnosticCode::NotAllowedHere,
                span,
                "Imports cannot have doc comments, annotations or modifiers.",
            ),
            TokenKind::DocComment => {
                self.fail(DiagnosticCode::DanglingDocComment, span, DANGLING_DOC_COMMENT);
            }
            _ if self.at_keyword() => self.keyword_as_name(),
            _ => self.fail_here(super::NO_MEMBER),
        }
    }

    /// Parses a class. The next token must be `class`. Returns `None` if the name is missing.
    fn class(&mut self, preamble: Preamble) -> Option<ClassId> {
        self.bump();
        let name = self.name()?;
        let type_params = self.type_parameters();
        let superclass = self.eat(TokenKind::Extends).then(|| self.ty("a type"));
        let body = (!self.panicking && self.at(TokenKind::LeftBrace)).then(|| self.class_body());
        let Preamble { start, doc, annotations, modifiers } = preamble;
        let span = self.span_from(start);
        let class = Class { span, doc, annotations, modifiers, name, type_params, superclass, body };
        Some(self.ast.add(class))
    }

    /// Parses a type alias. The next token must be `typealias`. Returns `None` if the name is missing.
    fn type_alias(&mut self, preamble: Preamble) -> Option<TypeAliasId> {
        self.bump();
        let name = self.name()?;
        let type_params = self.type_parameters();
        self.expect(TokenKind::Assign);
        let ty = self.ty("a type");
        let Preamble { start, doc, annotations, modifiers } = preamble;
        let span = self.span_from(start);
        Some(self.ast.add(TypeAlias { span, doc, annotations, modifiers, name, type_params, ty }))
    }
}
