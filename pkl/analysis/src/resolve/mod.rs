//! The resolver, which finds the declarations of names and the types of expressions on demand.
//!
//! It lives for one request of the editor. Each inference is a query about a node. A query that depends on itself,
//! or takes too long, yields [`Type::Unknown`].

mod expected;
mod expressions;
mod members;
mod scope;
mod types;

use crate::tree::Node;
use crate::{Module, Sources};
use pkl_parser::ast::{BodyId, ClassId, ModifierKind};
use pkl_parser::{Span, import_name};
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::rc::Rc;

/// How many queries may be open at once.
const MAX_DEPTH: usize = 200;
/// How many nested queries one outermost query may make.
const MAX_STEPS: u32 = 20_000;

/// The type of a value, as far as it is known.
#[derive(Clone, Default)]
pub(crate) enum Type {
    #[default]
    Unknown,
    /// An instance of a class, or of a module if there is no id, with its type arguments.
    Class(Rc<Module>, Option<ClassId>, Rc<[Self]>),
    /// A body, with the object that it amends.
    Object(Rc<Module>, BodyId, Rc<Self>),
    /// A string literal type, as it is written, with its quotes.
    Literal(Rc<str>),
    Nullable(Rc<Self>),
    /// The alternatives, and the position of the default.
    Union(Rc<[Self]>, Option<usize>),
    /// The parameters and the result.
    Function(Rc<[Self]>, Rc<Self>),
}

impl Type {
    /// The type of a class without type arguments, or of the module itself if `class` is `None`.
    pub(crate) fn plain(module: &Rc<Module>, class: Option<ClassId>) -> Self {
        Self::Class(Rc::clone(module), class, Rc::default())
    }

    pub(crate) fn is_known(&self) -> bool {
        !matches!(self, Self::Unknown)
    }

    /// This type if it is known, and otherwise the result of `other`.
    pub(crate) fn or_else(self, other: impl FnOnce() -> Self) -> Self {
        if self.is_known() { self } else { other() }
    }

    /// The union of the known types among these; [`Type::Unknown`] if none is known.
    pub(crate) fn any_of(types: impl IntoIterator<Item = Self>) -> Self {
        let mut known: Vec<Self> = types.into_iter().filter(Self::is_known).collect();
        if known.len() > 1 { Self::Union(known.into(), None) } else { known.pop().unwrap_or_default() }
    }

    /// The alternatives of all its unions, without null.
    pub(crate) fn alternatives(&self) -> Vec<&Self> {
        /// Aliases of aliases can double the number with each step.
        const MAX_VISITED: usize = 4096;
        let mut found = Vec::new();
        let mut open = vec![self];
        for _ in 0..MAX_VISITED {
            match open.pop() {
                None => break,
                Some(Self::Nullable(inner)) => open.push(inner),
                Some(Self::Union(members, _)) => open.extend(members.iter().rev()),
                Some(other) => found.push(other),
            }
        }
        found
    }

    /// The type of the object that a body amends where this type is declared: the type without `?`, a function's
    /// result, or a union's default.
    pub(crate) fn amended(&self) -> Self {
        match self {
            Self::Nullable(inner) | Self::Function(_, inner) => inner.amended(),
            Self::Union(members, Some(default)) => members.get(*default).map_or_default(Self::amended),
            other => other.clone(),
        }
    }
}

/// The types that type parameters stand for.
pub(crate) type Bindings = Rc<[(String, Type)]>;

/// A named declaration, with the module that it is in.
#[derive(Clone)]
pub(crate) struct Declaration {
    pub(crate) module: Rc<Module>,
    pub(crate) kind: DeclarationKind,
    /// The type arguments of the class that it was found in.
    pub(crate) bindings: Bindings,
}

/// Where a declaration is in its module's tree.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum DeclarationKind {
    /// A module, a class, an alias, a property or a method.
    Node(Node),
    /// The import clause at this position.
    Import(usize),
    /// The parameter of a node at this position.
    Parameter(Node, usize),
}

impl Declaration {
    pub(crate) fn new(module: &Rc<Module>, kind: DeclarationKind) -> Self {
        Self { module: Rc::clone(module), kind, bindings: Rc::default() }
    }

    pub(crate) fn from_node(module: &Rc<Module>, node: Node) -> Self {
        Self::new(module, DeclarationKind::Node(node))
    }

    /// Its node; `None` for an import or a parameter.
    pub(crate) fn node(&self) -> Option<Node> {
        if let DeclarationKind::Node(node) = self.kind { Some(node) } else { None }
    }

    /// The place of its name.
    pub(crate) fn span(&self) -> Span {
        self.kind.span(&self.module)
    }

    pub(crate) fn name(&self) -> &str {
        self.module.word(self.span())
    }

    pub(crate) fn is_method(&self) -> bool {
        matches!(self.kind, DeclarationKind::Node(Node::Method(_)))
    }

    pub(crate) fn has(&self, modifier: ModifierKind) -> bool {
        self.node().is_some_and(|node| self.module.modifiers(node).contains(modifier))
    }

    /// Whether it is a property with a type.
    pub(crate) fn is_typed(&self) -> bool {
        matches!(self.kind, DeclarationKind::Node(Node::Property(id)) if self.module.ast()[id].ty.is_some())
    }
}

impl DeclarationKind {
    /// The span of the declared name; an empty span if there is no name.
    fn span(self, module: &Module) -> Span {
        let ast = module.ast();
        let name = match self {
            Self::Node(Node::Module) => {
                module.root().decl.and_then(|header| ast[header.name].last().copied())
            }
            Self::Node(node) => module.name(node),
            Self::Parameter(node, at) => node.parameters(ast)[at].name,
            Self::Import(at) => {
                let import = ast[module.root().imports][at];
                if import.alias.is_none() {
                    // The name is part of the address.
                    let span = ast[import.uri].span;
                    let name = import_name(ast.constant(import.uri).unwrap_or(""));
                    let written = module.source(span);
                    // Search before the file extension, which could contain the name too. `pkl:` addresses have none.
                    let before_ending = if written.contains("\"pkl:") { None } else { written.rfind('.') };
                    let start = written[..before_ending.unwrap_or(written.len())].rfind(name);
                    let start = start.map(|at| span.start + crate::text::saturating_u32(at));
                    return start
                        .map_or(span, |at| Span::new(at, at + crate::text::saturating_u32(name.len())));
                }
                import.alias
            }
        };
        name.map_or_default(|name| name.span)
    }
}

/// Chooses declarations by name. `None` chooses all.
pub(crate) type NameFilter<'a> = Option<&'a str>;

/// The kind of a query about a node. It is part of the key by which cycles are detected.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Query {
    Type,
    Expected,
    Amended,
}

/// Imported modules, by the URI of the importing one and the address.
type Imported = HashMap<(String, String), Option<Rc<Module>>>;

/// Answers queries about names and types, and loads imported modules as they are needed.
pub(crate) struct Resolver<'a> {
    pub(crate) sources: &'a dyn Sources,
    imported: RefCell<Imported>,
    /// The queries that are in progress, the outermost first.
    open: RefCell<Vec<(*const Module, Node, Query)>>,
    /// The number of queries since the outermost one began.
    steps: Cell<u32>,
}

impl<'a> Resolver<'a> {
    pub(crate) fn new(sources: &'a dyn Sources) -> Self {
        Self { sources, imported: RefCell::default(), open: RefCell::default(), steps: Cell::new(0) }
    }

    /// Loads the module that `from` refers to by an address. Results are cached, failures too.
    pub(crate) fn import(&self, from: &Module, address: &str) -> Option<Rc<Module>> {
        // A standard library module is the same for every importer, so they share one cache entry.
        let base = if address.starts_with("pkl:") { "" } else { from.uri() };
        let mut imported = self.imported.borrow_mut();
        let entry = imported.entry((base.to_owned(), address.to_owned()));
        entry.or_insert_with(|| self.sources.import(from.uri(), address)).clone()
    }

    /// Loads the module of the import clause at position `at`. Returns `None` for a glob import.
    pub(crate) fn imported(&self, module: &Module, at: usize) -> Option<Rc<Module>> {
        let import = module.ast()[module.root().imports][at];
        if import.glob {
            return None;
        }
        self.import(module, module.ast().constant(import.uri)?)
    }

    /// A class of `pkl:base`.
    pub(crate) fn built_in(&self, from: &Module, name: &str) -> Type {
        let Some(base) = self.import(from, "pkl:base") else { return Type::Unknown };
        for declaration in Self::declared_in(&base, Node::Module, Some(name)) {
            if let Some(Node::Class(id)) = declaration.node() {
                return Type::plain(&base, Some(id));
            }
        }
        Type::Unknown
    }

    /// Runs a query, unless it depends on itself or takes too long.
    fn run_query(
        &self,
        module: &Rc<Module>,
        node: Node,
        query: Query,
        answer: impl FnOnce() -> Type,
    ) -> Type {
        let key = (Rc::as_ptr(module), node, query);
        let depth = self.open.borrow().len();
        self.steps.set(if depth == 0 { 0 } else { self.steps.get().saturating_add(1) });
        if depth >= MAX_DEPTH || self.steps.get() >= MAX_STEPS || self.open.borrow().contains(&key) {
            return Type::Unknown;
        }
        self.open.borrow_mut().push(key);
        let found = answer();
        self.open.borrow_mut().pop();
        found
    }
}
