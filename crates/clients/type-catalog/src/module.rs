//! The declarations of one Pkl module, as far as they describe types.

use pkl_parser::ast::{
    self, Annotation, Ast, ClassMember, DocComment, ExprId, ExprKind, List, ModifierKind, ModuleMember,
    ObjectMemberKind, PropertyValue, TypeId, TypeKind,
};
use pkl_parser::{Interner, import_name, parse_module};
use std::collections::BTreeMap;

/// The most levels of a type that are read.
const MAX_DEPTH: usize = 32;

#[derive(Default)]
pub(crate) struct Module {
    pub(crate) doc: String,
    /// The URI of the module that it extends or amends.
    pub(crate) base: Option<String>,
    /// The URIs, by the names that they are imported as.
    pub(crate) imports: BTreeMap<String, String>,
    pub(crate) classes: Vec<Class>,
    /// The type and the doc comment of each type alias.
    pub(crate) aliases: BTreeMap<String, (Type, String)>,
}

pub(crate) struct Class {
    pub(crate) name: String,
    pub(crate) doc: String,
    /// The name of its superclass, as it is written.
    pub(crate) parent: Option<String>,
    /// The type in its `ResourceHint`.
    pub(crate) resource_type: Option<String>,
    pub(crate) properties: Vec<Property>,
}

#[derive(Clone)]
pub(crate) struct Property {
    pub(crate) name: String,
    pub(crate) doc: String,
    pub(crate) declared: Option<Type>,
    /// The source of its default.
    pub(crate) default: Option<String>,
    pub(crate) is_fixed: bool,
    /// The members of its hint that are true, such as `createOnly`.
    pub(crate) hints: Vec<String>,
    /// The message of its `Deprecated`, which may be empty.
    pub(crate) deprecated: Option<String>,
}

/// A type as it is written.
#[derive(Clone)]
pub(crate) enum Type {
    /// A dotted name, with its type arguments.
    Named(String, Vec<Type>),
    Nullable(Box<Type>),
    Union(Vec<Type>),
    /// A type and the source of its constraints.
    Constrained(Box<Type>, String),
    /// The source of any other, such as a string literal.
    Other(String),
}

impl Module {
    /// Reads whatever declarations a text has, even if it has errors.
    pub(crate) fn parse(source: &str) -> Self {
        let interner = Interner::new();
        let parsed = parse_module(source, &interner);
        let ast = &parsed.ast;
        let root = &parsed.root;
        let reader = Reader { source, ast, members: &ast[root.members] };
        let uri = |literal| ast.constant(literal).map(str::to_owned);
        let mut module = Self {
            doc: reader.doc(root.decl.as_ref().and_then(|declaration| declaration.doc)),
            base: root.decl.as_ref().and_then(|declaration| uri(declaration.base.as_ref()?.uri)),
            ..Self::default()
        };
        for import in ast[root.imports].iter().filter(|import| !import.glob) {
            let Some(uri) = uri(import.uri) else { continue };
            let name = import.alias.map_or_else(|| import_name(&uri), |alias| reader.name(alias)).to_owned();
            module.imports.insert(name, uri);
        }
        for member in reader.members {
            match member {
                ModuleMember::Class(id) => module.classes.push(reader.class(&ast[*id])),
                ModuleMember::TypeAlias(id) => {
                    let alias = &ast[*id];
                    let definition = (reader.type_of(alias.ty, 0), reader.doc(alias.doc));
                    module.aliases.insert(reader.name(alias.name).to_owned(), definition);
                }
                ModuleMember::Property(_) | ModuleMember::Method(_) => {}
            }
        }
        module
    }
}

/// The first characters of a text, with `…` in place of the rest.
fn cut(text: &str, most: usize) -> String {
    text.char_indices().nth(most).map_or_else(|| text.to_owned(), |(end, _)| format!("{}…", &text[..end]))
}

/// Extracts declarations from the syntax tree of one module.
struct Reader<'a> {
    source: &'a str,
    ast: &'a Ast,
    members: &'a [ModuleMember],
}

impl<'a> Reader<'a> {
    /// A name as it must be written, so with its backticks.
    fn name(&self, name: ast::Name) -> &'a str {
        name.span.text(self.source)
    }

    /// The text of a doc comment, on one line.
    fn doc(&self, doc: Option<DocComment>) -> String {
        doc.map_or_default(|comment| {
            comment.text(self.source).split_whitespace().collect::<Vec<_>>().join(" ")
        })
    }

    /// Extracts a class with its properties, and the resource type that its `ResourceHint` names.
    fn class(&self, class: &ast::Class) -> Class {
        let members = class.body.as_ref().map_or(&[][..], |body| &self.ast[body.members]);
        let properties = members.iter().filter_map(|member| match member {
            ClassMember::Property(id) => self.property(&self.ast[*id]),
            ClassMember::Method(_) => None,
        });
        let hint = self.annotation(class.annotations, |name| {
            name.ends_with("ResourceHint") && !name.contains("SubResource")
        });
        let resource_type = hint.and_then(|annotation| self.text_in(annotation, "type"));
        Class {
            name: self.name(class.name).to_owned(),
            doc: self.doc(class.doc),
            parent: class.superclass.map(|id| self.ast[id].span.text(self.source).to_owned()),
            resource_type,
            properties: properties.collect(),
        }
    }

    /// Extracts a property with its hints. `None` for a local one.
    fn property(&self, property: &ast::Property) -> Option<Property> {
        let modifiers = self.ast.modifier_set(property.modifiers);
        if modifiers.contains(ModifierKind::Local) {
            return None;
        }
        let hint = self.annotation(property.annotations, |name| name.ends_with("FieldHint"));
        let hints = hint.into_iter().flat_map(|annotation| self.members_of(annotation));
        let hints = hints.filter(|(_, value)| matches!(self.ast[*value].kind, ExprKind::Bool(true)));
        let deprecated = self.annotation(property.annotations, |name| name == "Deprecated");
        Some(Property {
            name: self.name(property.name).to_owned(),
            doc: self.doc(property.doc),
            declared: property.ty.map(|id| self.type_of(id, 0)),
            default: match property.value {
                PropertyValue::None => None,
                PropertyValue::Expr(value) => Some(cut(self.ast[value].span.text(self.source), 80)),
                PropertyValue::Bodies(_) => Some("{ … }".to_owned()),
            },
            is_fixed: modifiers.contains(ModifierKind::Fixed) || modifiers.contains(ModifierKind::Const),
            hints: hints.map(|(name, _)| name.to_owned()).collect(),
            deprecated: deprecated.map(|annotation| self.text_in(annotation, "message").unwrap_or_default()),
        })
    }

    /// The first of some annotations whose class name `is_wanted`.
    fn annotation(&self, all: List<Annotation>, is_wanted: impl Fn(&str) -> bool) -> Option<&'a Annotation> {
        self.ast[all].iter().find(|annotation| is_wanted(self.ast[annotation.ty].span.text(self.source)))
    }

    /// The properties that an annotation sets.
    fn members_of(&self, annotation: &Annotation) -> impl Iterator<Item = (&'a str, ExprId)> + use<'a> {
        let ast = self.ast;
        let source = self.source;
        let members = annotation.body.map_or(&[][..], |body| &ast[ast[body].members]);
        members.iter().filter_map(move |member| {
            let ObjectMemberKind::Property(id) = member.kind else { return None };
            let PropertyValue::Expr(value) = ast[id].value else { return None };
            Some((ast[id].name.span.text(source), value))
        })
    }

    /// The value of an annotation's member, if that is a string literal or a property of the module that is one.
    fn text_in(&self, annotation: &Annotation, member: &str) -> Option<String> {
        let (_, value) = self.members_of(annotation).find(|(name, _)| *name == member)?;
        let literal = |value: ExprId| match self.ast[value].kind {
            ExprKind::String(literal) => self.ast.constant(literal).map(str::to_owned),
            _ => None,
        };
        let (ExprKind::Name(name) | ExprKind::Member { name, .. }) = self.ast[value].kind else {
            return literal(value);
        };
        self.members.iter().find_map(|member| {
            let ModuleMember::Property(id) = member else { return None };
            let PropertyValue::Expr(value) = self.ast[*id].value else { return None };
            if self.ast[*id].name.symbol == name.symbol { literal(value) } else { None }
        })
    }

    /// Converts a type of the syntax tree. `depth` counts the enclosing types, to limit the recursion.
    fn type_of(&self, id: TypeId, depth: usize) -> Type {
        let inner = |id: &TypeId| self.type_of(*id, depth + 1);
        match &self.ast[id].kind {
            _ if depth > MAX_DEPTH => Type::Other("…".to_owned()),
            TypeKind::Declared { name, args } => {
                let names: Vec<&str> = self.ast[*name].iter().map(|part| self.name(*part)).collect();
                Type::Named(names.join("."), self.ast[*args].iter().map(inner).collect())
            }
            TypeKind::Nullable(base) => Type::Nullable(Box::new(inner(base))),
            TypeKind::Parenthesized(base) => inner(base),
            TypeKind::Union { members, .. } => Type::Union(self.ast[*members].iter().map(inner).collect()),
            TypeKind::Constrained { base, constraints } => {
                let sources: Vec<&str> =
                    self.ast[*constraints].iter().map(|id| self.ast[*id].span.text(self.source)).collect();
                Type::Constrained(Box::new(inner(base)), cut(&sources.join(", "), 80))
            }
            _ => Type::Other(cut(self.ast[id].span.text(self.source), 80)),
        }
    }
}
