//! A parsed Pkl file, with two things that the parser leaves out: links to parent nodes, and a search by offset.

use crate::resolve::DeclarationKind;
use crate::text::Text;
use crate::tree::Node;
use pkl_parser::ast::{self, Ast, BodyId, ExprKind, ModifierSet, Name, ObjectMemberKind, StringId, TypeKind};
use pkl_parser::{Diagnostic, Interner, Origin, Parsed, Span, check_module, parse_module};
use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::HashMap;
use std::rc::Rc;
use std::sync::Arc;

/// A module's text and tree. The tree is whole even if the text has errors.
pub struct Module {
    uri: String,
    text: Text,
    /// Each module has its own interner, so that the names of earlier edits are freed with them.
    interner: Interner,
    parsed: Parsed<ast::Module>,
    parents: OnceCell<HashMap<Node, Node>>,
    /// Its own members and imports by name, for the resolver.
    pub(crate) names: OnceCell<HashMap<String, Vec<DeclarationKind>>>,
}

/// A name in the source.
#[derive(Clone, Copy)]
pub(crate) struct Occurrence {
    pub(crate) node: Node,
    pub(crate) span: Span,
    pub(crate) role: Role,
}

/// Which of a node's names an [`Occurrence`] is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// The name that the node declares, reads or calls.
    Own,
    /// The node's parameter at this position.
    Parameter(usize),
    /// The part of a type's dotted name at this position.
    Part(usize),
}

/// The text with blanks in place of a byte order mark, so that offsets do not shift.
pub(crate) fn without_bom(text: &str) -> Cow<'_, str> {
    text.strip_prefix('\u{feff}').map_or(Cow::Borrowed(text), |rest| Cow::Owned(format!("   {rest}")))
}

impl Module {
    /// Parses a text. Its imports are resolved against the URI.
    pub fn parse(uri: impl Into<String>, text: impl Into<Arc<str>>) -> Rc<Self> {
        let text = Text::new(text);
        let interner = Interner::new();
        let parsed = parse_module(&without_bom(text.as_str()), &interner);
        Rc::new(Self {
            uri: uri.into(),
            text,
            interner,
            parsed,
            parents: OnceCell::new(),
            names: OnceCell::new(),
        })
    }

    /// Its URI.
    pub fn uri(&self) -> &str {
        &self.uri
    }

    /// Its text.
    pub fn text(&self) -> &Text {
        &self.text
    }

    /// Its syntax errors, or else the other errors that need nothing but the text.
    pub fn errors(&self) -> Vec<Diagnostic> {
        if !self.parsed.diagnostics.is_empty() {
            return self.parsed.diagnostics.clone();
        }
        let origin = if self.uri.starts_with("pkl:") { Origin::StandardLibrary } else { Origin::User };
        check_module(&without_bom(self.text.as_str()), &self.parsed, &self.interner, origin)
    }

    /// The address of the module that it amends or extends, as written.
    pub fn base(&self) -> Option<&str> {
        self.ast().constant(self.root().decl?.base?.uri)
    }

    /// The addresses that it amends, extends and imports, as written, each with the place of its string.
    pub fn addresses(&self) -> impl Iterator<Item = (&str, Span)> {
        let ast = self.ast();
        let base = self.root().decl.and_then(|header| header.base).map(|base| base.uri);
        let clauses = ast[self.root().imports].iter().map(|import| import.uri);
        let expressions = (ast.exprs().iter()).filter_map(|expression| {
            if let ExprKind::Import { uri, .. } = expression.kind { Some(uri) } else { None }
        });
        let with_span = move |id: StringId| Some((ast.constant(id)?, ast[id].span));
        base.into_iter().chain(clauses).chain(expressions).filter_map(with_span)
    }

    /// The places of the names of the properties that are declared with this name, anywhere in it.
    pub fn properties_named<'a>(&'a self, name: &'a str) -> impl Iterator<Item = Span> {
        self.ast()
            .properties()
            .iter()
            .map(|property| property.name.span)
            .filter(move |span| self.word(*span) == name)
    }

    pub(crate) fn ast(&self) -> &Ast {
        &self.parsed.ast
    }

    pub(crate) fn root(&self) -> &ast::Module {
        &self.parsed.root
    }

    /// The source text of a span.
    pub(crate) fn source(&self, span: Span) -> &str {
        span.text(self.text.as_str())
    }

    /// A name without its back-quotes.
    pub(crate) fn word(&self, span: Span) -> &str {
        self.source(span).trim_matches('`')
    }

    /// The members of a module, a class or a body.
    pub(crate) fn members(&self, holder: Node) -> Vec<Node> {
        holder.members(self.ast(), self.root())
    }

    pub(crate) fn children(&self, node: Node) -> Vec<Node> {
        node.children(self.ast(), self.root())
    }

    /// The parent of each node but the module itself. The map is built on first use.
    fn parents(&self) -> &HashMap<Node, Node> {
        self.parents.get_or_init(|| {
            let mut parents = HashMap::new();
            let mut open = vec![Node::Module];
            while let Some(node) = open.pop() {
                for child in self.children(node) {
                    parents.insert(child, node);
                    open.push(child);
                }
            }
            parents
        })
    }

    pub(crate) fn parent(&self, node: Node) -> Option<Node> {
        self.parents().get(&node).copied()
    }

    /// Each node from this one up to the module's members, with its parent.
    pub(crate) fn path(&self, node: Node) -> impl Iterator<Item = (Node, Node)> {
        let step = |node| Some((node, self.parent(node)?));
        std::iter::successors(step(node), move |(_, parent)| step(*parent))
    }

    /// If a body belongs to a `for` or `when` generator, returns the body that contains the generator.
    pub(crate) fn body_around_generator(&self, body: BodyId) -> Option<BodyId> {
        let parent = self.parent(Node::Body(body))?;
        match (parent, parent.member(self.ast())?) {
            (Node::Member(outer, _), ObjectMemberKind::For { .. } | ObjectMemberKind::When { .. }) => {
                Some(outer)
            }
            _ => None,
        }
    }

    /// Climbs out of `for` and `when` generators to the body of the object that receives a body's members.
    pub(crate) fn object_body(&self, body: BodyId) -> BodyId {
        std::iter::successors(Some(body), |inner| self.body_around_generator(*inner)).last().unwrap_or(body)
    }

    /// The name that a node declares, reads or calls.
    pub(crate) fn name(&self, node: Node) -> Option<Name> {
        let ast = self.ast();
        match node {
            Node::Class(id) => Some(ast[id].name),
            Node::Alias(id) => Some(ast[id].name),
            Node::Property(id) => Some(ast[id].name),
            Node::Method(id) => Some(ast[id].name),
            Node::Expr(id) => match ast[id].kind {
                ExprKind::Name(name)
                | ExprKind::Call { name, .. }
                | ExprKind::Member { name, .. }
                | ExprKind::SuperMember { name, .. } => Some(name),
                _ => None,
            },
            _ => None,
        }
    }

    pub(crate) fn modifiers(&self, node: Node) -> ModifierSet {
        let ast = self.ast();
        ast.modifier_set(match node {
            Node::Module => self.root().decl.map_or(ast::List::EMPTY, |header| header.modifiers),
            Node::Class(id) => ast[id].modifiers,
            Node::Alias(id) => ast[id].modifiers,
            Node::Property(id) => ast[id].modifiers,
            Node::Method(id) => ast[id].modifiers,
            _ => ast::List::EMPTY,
        })
    }

    /// The name at an offset, or directly before it.
    pub(crate) fn name_at(&self, offset: u32) -> Option<Occurrence> {
        let ast = self.ast();
        // A node has up to three sorts of names: its own, those of its parameters, and the parts of a dotted type name.
        let within = |&node: &Node| {
            let parts = match node {
                Node::Type(id) => match ast[id].kind {
                    TypeKind::Declared { name, .. } => &ast[name],
                    _ => &[][..],
                },
                _ => &[][..],
            };
            let parameters = node.parameters(ast).iter().enumerate();
            (self.name(node).map(|name| (name, Role::Own)).into_iter())
                .chain(parameters.filter_map(|(at, parameter)| Some((parameter.name?, Role::Parameter(at)))))
                .chain(parts.iter().enumerate().map(|(at, name)| (*name, Role::Part(at))))
                .find(|(name, _)| {
                    name.span.start <= offset && offset <= name.span.end && !name.span.is_empty()
                })
                .map(|(name, role)| Occurrence { node, span: name.span, role })
        };
        // The keys of the map are all nodes. Where two names touch at the offset, the later one wins.
        self.parents().keys().filter_map(within).max_by_key(|occurrence| occurrence.span.start)
    }

    /// The string expression that begins at an offset.
    pub(crate) fn string_at(&self, offset: u32) -> Option<ast::ExprId> {
        self.parents().keys().find_map(|node| match *node {
            Node::Expr(id) if matches!(self.ast()[id].kind, ExprKind::String(_)) => {
                (self.ast()[id].span.start == offset).then_some(id)
            }
            _ => None,
        })
    }
}
