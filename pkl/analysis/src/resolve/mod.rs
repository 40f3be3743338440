//! The lazy resolver. It lives for one request.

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

/// How many questions may be open at once, and how many one answer may take. Beyond that it is "unknown".
const MAX_DEPTH: usize = 200;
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
    Literal(Rc<str>),
    Nullable(Rc<Self>),
    /// The alternatives, and the position of the default.
    Union(Rc<[Self]>, Option<usize>),
    /// The parameters and the result.
    Function(Rc<[Self]>, Rc<Self>),
}

impl Type {
    pub(crate) fn plain(module: &Rc<Module>, class: Option<ClassId>) -> Self {
        Self::Class(Rc::clone(module), class, Rc::default())
    }

    pub(crate) fn is_known(&self) -> bool {
        !matches!(self, Self::Unknown)
    }

    pub(crate) fn or_else(self, other: impl FnOnce() -> Self) -> Self {
        if self.is_known() { self } else { other() }
    }

    /// Any of those that are known.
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

    /// The object that a body amends where this type is declared.
    pub(crate) fn amended(&self) -> Self {
        match self {
            Self::Nullable(inner) | Self::Function(_, inner) => inner.amended(),
            Self::Union(members, Some(default)) => {
                members.get(*default).map(Self::amended).unwrap_or_default()
            }
            other => other.clone(),
        }
    }
}

/// The types that type parameters stand for.
pub(crate) type Bindings = Rc<[(String, Type)]>;

/// Something that has a name.
#[derive(Clone)]
pub(crate) struct Declaration {
    pub(crate) module: Rc<Module>,
    pub(crate) what: Declared,
    /// The type arguments of the class that it was found in.
    pub(crate) bindings: Bindings,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Declared {
    /// A module, a class, an alias, a property or a method.
    Node(Node),
    /// The import clause at this position.
    Import(usize),
    /// The parameter of a node at this position.
    Parameter(Node, usize),
}

impl Declaration {
    pub(crate) fn new(module: &Rc<Module>, what: Declared) -> Self {
        Self { module: Rc::clone(module), what, bindings: Rc::default() }
    }

    pub(crate) fn node(&self) -> Option<Node> {
        if let Declared::Node(node) = self.what { Some(node) } else { None }
    }

    /// The place of its name.
    pub(crate) fn span(&self) -> Span {
        self.what.span(&self.module)
    }

    pub(crate) fn name(&self) -> &str {
        self.module.word(self.span())
    }

    pub(crate) fn is_method(&self) -> bool {
        matches!(self.what, Declared::Node(Node::Method(_)))
    }

    pub(crate) fn has(&self, modifier: ModifierKind) -> bool {
        self.node().is_some_and(|node| self.module.modifiers(node).contains(modifier))
    }

    /// Whether it is a property with a type.
    pub(crate) fn is_typed(&self) -> bool {
        matches!(self.what, Declared::Node(Node::Property(id)) if self.module.ast()[id].ty.is_some())
    }
}

impl Declared {
    fn span(self, module: &Module) -> Span {
        let ast = module.ast();
        let name = match self {
            Self::Node(Node::Module) => module.root().decl.and_then(|it| ast[it.name].last().copied()),
            Self::Node(node) => module.name(node),
            Self::Parameter(node, at) => node.parameters(ast)[at].name,
            Self::Import(at) => {
                let import = ast[module.root().imports][at];
                if import.alias.is_none() {
                    // The name is part of the address.
                    let span = ast[import.uri].span;
                    let name = import_name(ast.constant(import.uri).unwrap_or(""));
                    let written = module.source(span);
                    let before_ending = written.rfind('.').filter(|_| !written.contains("\"pkl:"));
                    let start = written[..before_ending.unwrap_or(written.len())].rfind(name);
                    let start = start.map(|at| span.start + crate::text::narrow(at));
                    return start.map_or(span, |at| Span::new(at, at + crate::text::narrow(name.len())));
                }
                import.alias
            }
        };
        name.map(|it| it.span).unwrap_or_default()
    }
}

/// Chooses declarations by name. `None` chooses all.
pub(crate) type Wanted<'a> = Option<&'a str>;

/// A question about a node, to tell whether it is already open.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Question {
    Type,
    Expected,
    Amended,
}

/// Imported modules, by the URI of the importing one and the address.
type Imported = HashMap<(String, String), Option<Rc<Module>>>;

pub(crate) struct Resolver<'a> {
    pub(crate) sources: &'a dyn Sources,
    imported: RefCell<Imported>,
    open: RefCell<Vec<(*const Module, Node, Question)>>,
    steps: Cell<u32>,
}

impl<'a> Resolver<'a> {
    pub(crate) fn new(sources: &'a dyn Sources) -> Self {
        Self { sources, imported: RefCell::default(), open: RefCell::default(), steps: Cell::new(0) }
    }

    pub(crate) fn import(&self, from: &Module, address: &str) -> Option<Rc<Module>> {
        let base = if address.starts_with("pkl:") { "" } else { from.uri() };
        let mut imported = self.imported.borrow_mut();
        let entry = imported.entry((base.to_owned(), address.to_owned()));
        entry.or_insert_with(|| self.sources.import(from.uri(), address)).clone()
    }

    /// The module of an import clause.
    pub(crate) fn imported(&self, module: &Module, at: usize) -> Option<Rc<Module>> {
        let import = module.ast()[module.root().imports][at];
        self.import(module, module.ast().constant(import.uri).filter(|_| !import.glob)?)
    }

    /// A class of `pkl:base`.
    pub(crate) fn built_in(&self, from: &Module, name: &str) -> Type {
        let Some(base) = self.import(from, "pkl:base") else { return Type::Unknown };
        let class =
            Self::declared_in(&base, Node::Module, Some(name)).into_iter().find_map(|it| match it.node() {
                Some(Node::Class(id)) => Some(id),
                _ => None,
            });
        class.map(|id| Type::plain(&base, Some(id))).unwrap_or_default()
    }

    /// Answers a question, unless it depends on itself or takes too long.
    fn ask(
        &self,
        module: &Rc<Module>,
        node: Node,
        question: Question,
        answer: impl FnOnce() -> Type,
    ) -> Type {
        let key = (Rc::as_ptr(module), node, question);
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
