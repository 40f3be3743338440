//! The syntax tree's nodes for modules, imports, classes, type aliases and doc comments.

use std::borrow::Cow;

use super::{Annotation, Id, List, MethodId, Modifier, Name, PropertyId, StringId, TypeId};
use crate::Span;

/// The id of a class in its [`Ast`](super::Ast).
pub type ClassId = Id<Class>;

/// The id of a type alias in its [`Ast`](super::Ast).
pub type TypeAliasId = Id<TypeAlias>;

/// A module: a whole file.
#[derive(Debug, Clone, Copy)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub struct Module {
    /// The whole text.
    pub span: Span,
    /// The module's own declaration; without `module`, `amends` and `extends` there is none.
    pub decl: Option<ModuleDecl>,
    /// The imports.
    pub imports: List<Import>,
    /// Classes, type aliases, properties and methods in source order.
    pub members: List<ModuleMember>,
}

/// A module's header: `module a.b.c`, `amends "uri"` or `extends "uri"`, with its doc comment, annotations
/// and modifiers.
#[derive(Debug, Clone, Copy)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub struct ModuleDecl {
    /// Its whole span, from the doc comment on.
    pub span: Span,
    /// The module's doc comment.
    pub doc: Option<DocComment>,
    /// The module's annotations.
    pub annotations: List<Annotation>,
    /// The module's modifiers.
    pub modifiers: List<Modifier>,
    /// The dotted name after `module`; empty without.
    pub name: List<Name>,
    /// The `amends` or `extends` clause.
    pub base: Option<ModuleBase>,
}

/// The module that a module builds on.
#[derive(Debug, Clone, Copy)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub struct ModuleBase {
    /// Keyword and address.
    pub span: Span,
    /// Whether it is amended or extended.
    pub kind: ModuleBaseKind,
    /// The address, a constant string.
    pub uri: StringId,
}

/// How a module builds on another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub enum ModuleBaseKind {
    /// `amends`
    Amends,
    /// `extends`
    Extends,
}

/// `import "uri" as alias`, `import* "pattern" as alias`
#[derive(Debug, Clone, Copy)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub struct Import {
    /// Its whole span.
    pub span: Span,
    /// Whether it is `import*`.
    pub glob: bool,
    /// The address, a constant string.
    pub uri: StringId,
    /// The name after `as`.
    pub alias: Option<Name>,
}

/// A member of a module.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub enum ModuleMember {
    /// A class.
    Class(ClassId),
    /// A type alias.
    TypeAlias(TypeAliasId),
    /// A property.
    Property(PropertyId),
    /// A method.
    Method(MethodId),
}

/// `class Name<T> extends Base { … }`
#[derive(Debug, Clone, Copy)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub struct Class {
    /// Its whole span, from the doc comment on.
    pub span: Span,
    /// The doc comment.
    pub doc: Option<DocComment>,
    /// The annotations.
    pub annotations: List<Annotation>,
    /// The modifiers.
    pub modifiers: List<Modifier>,
    /// The name.
    pub name: Name,
    /// `<in T, out U>`; empty without.
    pub type_params: List<TypeParameter>,
    /// The type after `extends`.
    pub superclass: Option<TypeId>,
    /// The members, if there is a body.
    pub body: Option<ClassBody>,
}

/// `{ … }` of a class.
#[derive(Debug, Clone, Copy)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub struct ClassBody {
    /// Its whole span, braces included.
    pub span: Span,
    /// The members in source order.
    pub members: List<ClassMember>,
}

/// A member of a class.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub enum ClassMember {
    /// A property.
    Property(PropertyId),
    /// A method.
    Method(MethodId),
}

/// `typealias Name<T> = Type`
#[derive(Debug, Clone, Copy)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub struct TypeAlias {
    /// Its whole span, from the doc comment on.
    pub span: Span,
    /// The doc comment.
    pub doc: Option<DocComment>,
    /// The annotations.
    pub annotations: List<Annotation>,
    /// The modifiers.
    pub modifiers: List<Modifier>,
    /// The name.
    pub name: Name,
    /// `<T, U>`; empty without.
    pub type_params: List<TypeParameter>,
    /// The aliased type.
    pub ty: TypeId,
}

/// A type parameter of a class, type alias or method.
#[derive(Debug, Clone, Copy)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub struct TypeParameter {
    /// Its whole span.
    pub span: Span,
    /// `in` or `out`, if written.
    pub variance: Option<Variance>,
    /// The name.
    pub name: Name,
}

/// The variance of a type parameter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub enum Variance {
    /// `in`
    In,
    /// `out`
    Out,
}

/// A doc comment: one or more lines that begin with `///`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "bitcode", derive(bitcode::Encode, bitcode::Decode))]
pub struct DocComment {
    /// From the first `///` to the end of the last line.
    pub span: Span,
}

impl DocComment {
    /// The text without `///`, without one space after it, lines joined by `\n`.
    pub fn text(self, source: &str) -> Cow<'_, str> {
        let whole = self.span.text(source);
        // A comment of one line is returned without copying.
        if let Some(only) = whole.strip_prefix("/// ").filter(|rest| !rest.as_bytes().contains(&b'\n')) {
            return Cow::Borrowed(only);
        }
        let lines = whole.lines().filter_map(|line| line.trim_start().strip_prefix("///"));
        let mut lines = lines.map(|line| line.strip_prefix(' ').unwrap_or(line));
        let mut text = Cow::Borrowed(lines.next().unwrap_or_default());
        for line in lines {
            text.to_mut().extend(["\n", line]);
        }
        text
    }
}
