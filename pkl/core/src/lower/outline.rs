//! The outline of a module: its header, imports and declarations, without their contents. That is enough to load the
//! module, so a cached syntax tree need not be decoded until its code is used.

use bitcode::{Decode, Encode};
use pkl_parser::ast::{self, Ast, ModuleBaseKind, ModuleMember};
use pkl_parser::{Interner, Span, Symbol};
use std::sync::Arc;

use crate::ir::{ImportIr, Modifiers, ModuleLink};

/// The outline of a source, wherever that is from. It is kept beside the source's tree, whose nodes it names.
#[derive(Debug, Default, Encode, Decode)]
pub(crate) struct Outline {
    /// The name, if one is declared.
    pub(super) name: Option<String>,
    pub(super) modifiers: Modifiers,
    pub(super) span: Span,
    pub(super) link: Option<ModuleLink>,
    /// The place of a `new { … }` whose parent cannot be inferred.
    pub(super) orphan: Option<Span>,
    /// The `minPklVersion` of `@ModuleInfo`, and its place.
    pub(super) min_version: Option<(String, Span)>,
    pub(super) imports: Vec<ImportIr>,
    pub(super) declarations: Vec<Declaration>,
}

/// A member of a module or class.
#[derive(Debug, Encode, Decode)]
pub(super) struct Declaration {
    pub(super) head: Head,
    pub(super) kind: Kind,
}

/// The parts that every declaration has.
#[derive(Clone, Copy, Debug, Encode, Decode)]
pub(super) struct Head {
    pub(super) name: ast::Name,
    pub(super) modifiers: Modifiers,
    pub(super) span: Span,
}

/// The kind of a declaration, with its syntax node.
#[derive(Debug, Encode, Decode)]
pub(super) enum Kind {
    Class { id: ast::ClassId, type_parameters: Box<[Symbol]>, superclass: Option<ast::TypeId> },
    Alias { id: ast::TypeAliasId, type_parameters: Box<[Symbol]> },
    Property { id: ast::PropertyId, ty: Option<ast::TypeId>, value: ast::PropertyValue },
    Method(Signature),
}

/// The facts about a method that are needed before its first call.
#[derive(Clone, Copy, Debug, Encode, Decode)]
pub(super) struct Signature {
    pub(super) id: ast::MethodId,
    pub(super) body: Option<ast::ExprId>,
    pub(super) arity: usize,
    pub(super) annotated: bool,
}

impl Outline {
    /// The outline of a tree.
    pub(crate) fn from_ast(ast: &Ast, root: ast::Module, interner: &Interner) -> Self {
        let name = root.decl.map_or_default(|decl| &ast[decl.name]);
        let name: Vec<Arc<str>> = name.iter().map(|part| interner.text(part.symbol)).collect();
        let link = |base: ast::ModuleBase| ModuleLink {
            extends: base.kind == ModuleBaseKind::Extends,
            uri: ast.constant(base.uri).unwrap_or_default().to_owned(),
            span: base.span,
        };
        Self {
            name: (!name.is_empty()).then(|| name.join(".")),
            modifiers: root.decl.map_or_default(|decl| ast.modifier_set(decl.modifiers)),
            span: root.decl.map_or(root.span, |decl| decl.span),
            link: root.decl.and_then(|decl| decl.base).map(link),
            orphan: super::parents::orphan(ast, root),
            min_version: root.decl.and_then(|decl| {
                ast[decl.annotations].iter().find_map(|annotation| min_version(ast, annotation, interner))
            }),
            imports: ast[root.imports].iter().map(|node| import(ast, node, interner)).collect(),
            declarations: ast[root.members]
                .iter()
                .map(|member| Declaration::from_member(ast, *member))
                .collect(),
        }
    }
}

/// Reads `minPklVersion` from a `@ModuleInfo` annotation. It uses the syntax alone, so that it also works for a module
/// that this version of the language cannot evaluate.
fn min_version(ast: &Ast, annotation: &ast::Annotation, interner: &Interner) -> Option<(String, Span)> {
    let ast::TypeKind::Declared { name, .. } = ast[annotation.ty].kind else { return None };
    if &*interner.text(ast[name].last()?.symbol) != "ModuleInfo" {
        return None;
    }
    ast[ast[annotation.body?].members].iter().find_map(|member| {
        let ast::ObjectMemberKind::Property(id) = member.kind else { return None };
        let ast::PropertyValue::Expr(value) = ast[id].value else { return None };
        let ast::ExprKind::String(text) = ast[value].kind else { return None };
        let version = ast.constant(text)?;
        let is_minimum = &*interner.text(ast[id].name.symbol) == "minPklVersion";
        is_minimum.then(|| (version.to_owned(), ast[value].span))
    })
}

/// Describes an import clause, which is named by its alias or else by the end of its URI.
fn import(ast: &Ast, node: &ast::Import, interner: &Interner) -> ImportIr {
    let uri = ast.constant(node.uri).unwrap_or_default();
    // In a URI without a path, such as `pkl:math`, the name follows the colon.
    let implied = pkl_parser::import_name(uri).rsplit(':').next().unwrap_or_default();
    let name = node.alias.map_or_else(|| interner.intern(implied), |alias| alias.symbol);
    ImportIr { name, uri: uri.to_owned(), glob: node.glob, span: node.span }
}

impl Declaration {
    fn from_member(ast: &Ast, member: ModuleMember) -> Self {
        let declared = |name, modifiers, span, kind| Self {
            head: Head { name, modifiers: ast.modifier_set(modifiers), span },
            kind,
        };
        let names = |list: ast::List<ast::TypeParameter>| {
            ast[list].iter().map(|parameter| parameter.name.symbol).collect()
        };
        match member {
            ModuleMember::Class(id) => {
                let ast::Class { name, modifiers, span, type_params, superclass, .. } = ast[id];
                declared(
                    name,
                    modifiers,
                    span,
                    Kind::Class { id, type_parameters: names(type_params), superclass },
                )
            }
            ModuleMember::TypeAlias(id) => {
                let ast::TypeAlias { name, modifiers, span, type_params, .. } = ast[id];
                declared(name, modifiers, span, Kind::Alias { id, type_parameters: names(type_params) })
            }
            ModuleMember::Property(id) => {
                let ast::Property { name, modifiers, span, ty, value, .. } = ast[id];
                declared(name, modifiers, span, Kind::Property { id, ty, value })
            }
            ModuleMember::Method(id) => {
                let ast::Method { name, modifiers, span, .. } = ast[id];
                declared(name, modifiers, span, Kind::Method(Signature::from_ast(ast, id)))
            }
        }
    }

    /// The members of a class.
    pub(super) fn of_class(ast: &Ast, class: ast::ClassId) -> Vec<Self> {
        let members = ast[class].body.map_or_default(|body| &ast[body.members]);
        let declared = |member: &ast::ClassMember| match *member {
            ast::ClassMember::Property(id) => Self::from_member(ast, ModuleMember::Property(id)),
            ast::ClassMember::Method(id) => Self::from_member(ast, ModuleMember::Method(id)),
        };
        members.iter().map(declared).collect()
    }
}

impl Signature {
    pub(super) fn from_ast(ast: &Ast, id: ast::MethodId) -> Self {
        let node = &ast[id];
        Self { id, body: node.body, arity: node.params.len(), annotated: !node.annotations.is_empty() }
    }
}
