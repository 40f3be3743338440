//! Follows the names in a module's types to their classes and aliases, across imports.

use crate::catalog::Catalog;
use crate::module::{Class, Module, Property, Type};
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::rc::Rc;

/// The longest chain of superclasses, aliases or extended modules that is followed.
const MAX_CHAIN: usize = 12;
/// The most aliases that one call expands. Aliases that refer to each other twice would otherwise never end.
const MAX_EXPANSIONS: usize = 50_000;
/// The module with the base classes, whose properties every resource has.
const FORMAE: &str = "@formae/formae.pkl";
/// The classes of that module that stand for a value which is not written out.
const DEFERRED: [&str; 4] = ["Resolvable", "Embedded", "Value", "SecretValue"];
/// The classes of that module that refer to a resource which holds secrets.
const SECRET_REFERENCES: [&str; 2] = ["ScalarSecretResolvable", "MapSecretResolvable"];
/// The property of those classes that refers to the secrets.
const SECRET_VALUE: &str = "secretValue";
/// The property in which a schema names the property with its secret. A forma neither sets nor reads it.
const VALUE_PROPERTY: &str = "valueProperty";

/// Loads each module once.
pub(crate) struct Resolver<'c> {
    catalog: &'c Catalog,
    modules: RefCell<HashMap<String, Option<Rc<Module>>>>,
    expansions: Cell<usize>,
}

/// A class with its module.
#[derive(Clone)]
pub(crate) struct LocatedClass {
    pub(crate) uri: String,
    module: Rc<Module>,
    index: usize,
}

impl LocatedClass {
    pub(crate) fn class(&self) -> &Class {
        &self.module.classes[self.index]
    }

    /// The classes of its module that extend it.
    pub(crate) fn subclasses(&self) -> Vec<&str> {
        let extends = |class: &&Class| class.parent.as_ref() == Some(&self.class().name);
        self.module.classes.iter().filter(extends).map(|class| class.name.as_str()).collect()
    }
}

/// A property that can be set, with its type resolved.
pub(crate) struct Field {
    pub(crate) property: Property,
    pub(crate) shape: Shape,
}

impl Field {
    pub(crate) fn has_hint(&self, name: &str) -> bool {
        self.property.hints.iter().any(|hint| hint == name)
    }

    /// Whether the property must be set: it has no default, and is neither nullable nor a collection, or a hint
    /// requires it.
    pub(crate) fn is_required(&self) -> bool {
        let is_collection = matches!(self.shape.alternatives.first(), Some(Kind::Collection(..)));
        let needs_value = !self.shape.is_nullable && !is_collection;
        self.property.default.is_none()
            && (needs_value || self.has_hint("required") || self.has_hint("requiredOnCreate"))
    }
}

/// A type without aliases, and without the classes of references and secrets.
#[derive(Default)]
pub(crate) struct Shape {
    pub(crate) alternatives: Vec<Kind>,
    pub(crate) is_nullable: bool,
    pub(crate) takes_references: bool,
    pub(crate) is_secret: bool,
    /// The doc comment of the alias that constrains it.
    pub(crate) doc: String,
}

pub(crate) enum Kind {
    /// A type such as `String`, as it is shown.
    Plain(String),
    /// `Listing`, `Mapping` or the like, with its type arguments.
    Collection(String, Vec<Shape>),
    Block(LocatedClass),
}

impl Shape {
    /// The class of the value or of its elements.
    pub(crate) fn block(&self) -> Option<&LocatedClass> {
        self.alternatives.iter().find_map(|kind| match kind {
            Kind::Plain(_) => None,
            Kind::Collection(_, arguments) => arguments.last()?.block(),
            Kind::Block(class) => Some(class),
        })
    }

    /// The type as it is shown, with its alternatives joined by `|`.
    pub(crate) fn text(&self) -> String {
        let mut texts: Vec<String> = (self.alternatives.iter())
            .map(|kind| match kind {
                Kind::Plain(text) => text.clone(),
                Kind::Collection(name, arguments) => {
                    format!("{name}<{}>", arguments.iter().map(Self::text).collect::<Vec<_>>().join(", "))
                }
                Kind::Block(located) => located.class().name.clone(),
            })
            .collect();
        texts.dedup();
        if texts.is_empty() { "a reference or formae.value(…)".to_owned() } else { texts.join("|") }
    }
}

enum TypeDefinition {
    Class(LocatedClass),
    /// The alias is in the module with this URI.
    Alias(String, Type, String),
}

impl<'c> Resolver<'c> {
    pub(crate) fn new(catalog: &'c Catalog) -> Self {
        Self { catalog, modules: RefCell::default(), expansions: Cell::new(0) }
    }

    fn module(&self, uri: &str) -> Option<Rc<Module>> {
        let mut modules = self.modules.borrow_mut();
        modules.entry(uri.to_owned()).or_insert_with(|| self.catalog.module(uri).map(Rc::new)).clone()
    }

    /// The class that a name stands for in a module.
    pub(crate) fn class(&self, uri: &str, name: &str) -> Option<LocatedClass> {
        match self.find(uri, name)? {
            TypeDefinition::Class(located) => Some(located),
            TypeDefinition::Alias(uri, aliased, _) => self.shape(&uri, &aliased, 0).block().cloned(),
        }
    }

    /// Finds the class or alias that a name, which may begin with an import, stands for in a module or in those that it
    /// extends.
    fn find(&self, uri: &str, name: &str) -> Option<TypeDefinition> {
        let (mut uri, name) = match name.split_once('.') {
            Some((import, name)) => (join(uri, self.module(uri)?.imports.get(import)?), name),
            None => (uri.to_owned(), name),
        };
        for _ in 0..MAX_CHAIN {
            let module = self.module(&uri)?;
            if let Some(index) = module.classes.iter().position(|class| class.name == name) {
                return Some(TypeDefinition::Class(LocatedClass { uri, module, index }));
            }
            if let Some((aliased, doc)) = module.aliases.get(name) {
                return Some(TypeDefinition::Alias(uri, aliased.clone(), doc.clone()));
            }
            uri = join(&uri, module.base.as_ref()?);
        }
        None
    }

    /// A class and its superclasses, without the base classes of `@formae` unless it is one itself.
    fn chain(&self, class: &LocatedClass) -> Vec<LocatedClass> {
        let parent = |located: &LocatedClass| self.class(&located.uri, located.class().parent.as_ref()?);
        let all = std::iter::successors(Some(class.clone()), parent).take(MAX_CHAIN);
        all.take_while(|located| located.uri != FORMAE || class.uri == FORMAE).collect()
    }

    /// The properties of a class that are not fixed, with the inherited ones.
    pub(crate) fn fields(&self, class: &LocatedClass) -> Vec<Field> {
        let mut fields: Vec<Field> = Vec::new();
        for located in self.chain(class).iter().rev() {
            for property in &located.class().properties {
                let shape = property.declared.as_ref().map(|written| self.shape(&located.uri, written, 0));
                let Some(known) = fields.iter_mut().find(|field| field.property.name == property.name) else {
                    let untyped =
                        || Shape { alternatives: vec![Kind::Plain("Any".to_owned())], ..Shape::default() };
                    fields.push(Field { property: property.clone(), shape: shape.unwrap_or_else(untyped) });
                    continue;
                };
                // A subclass overrides the property. It inherits the documentation and the type unless it gives its
                // own.
                let doc = if property.doc.is_empty() { &known.property.doc } else { &property.doc }.clone();
                known.property = Property { doc, ..property.clone() };
                if let Some(shape) = shape {
                    known.shape = shape;
                }
            }
        }
        let is_internal =
            |field: &Field| field.property.name == VALUE_PROPERTY && field.property.declared.is_none();
        fields.retain(|field| !field.property.is_fixed && !is_internal(field));
        if let Some(secret) = self.secret_value(class) {
            fields.retain(|field| field.property.name != SECRET_VALUE);
            fields.insert(0, secret);
        }
        fields
    }

    /// The one property of a base class that is listed: the reference to a resource's secrets.
    fn secret_value(&self, class: &LocatedClass) -> Option<Field> {
        let last = self.chain(class).pop()?;
        let base = self.class(&last.uri, last.class().parent.as_ref()?)?;
        if !SECRET_REFERENCES.contains(&base.class().name.as_str()) {
            return None;
        }
        let property = base.class().properties.iter().find(|property| property.name == SECRET_VALUE)?.clone();
        Some(Field { property, shape: Shape { is_secret: true, ..Shape::default() } })
    }

    /// Resolves a type that is written in the module `uri`. `depth` counts the aliases that led here.
    fn shape(&self, uri: &str, written: &Type, depth: usize) -> Shape {
        let mut shape = Shape::default();
        self.add(&mut shape, uri, written, depth);
        shape
    }

    /// Adds the alternatives of a written type to a shape.
    fn add(&self, shape: &mut Shape, uri: &str, written: &Type, depth: usize) {
        match written {
            Type::Other(text) => shape.alternatives.push(Kind::Plain(text.clone())),
            Type::Nullable(inner) => {
                shape.is_nullable = true;
                self.add(shape, uri, inner, depth);
            }
            Type::Union(members) => members.iter().for_each(|member| self.add(shape, uri, member, depth)),
            Type::Constrained(inner, constraints) => {
                let before = shape.alternatives.len();
                self.add(shape, uri, inner, depth);
                if let [Kind::Plain(text)] = &mut shape.alternatives[before..] {
                    *text = format!("{text}({constraints})");
                }
            }
            Type::Named(name, arguments) if !arguments.is_empty() => {
                let arguments = arguments.iter().map(|argument| self.shape(uri, argument, depth)).collect();
                shape.alternatives.push(Kind::Collection(unqualified(name), arguments));
            }
            Type::Named(name, _) => self.add_named(shape, uri, name, depth),
        }
    }

    /// Adds a type that is given by name to a shape. An alias is expanded, and a class of references or secrets only
    /// sets a flag.
    fn add_named(&self, shape: &mut Shape, uri: &str, name: &str, depth: usize) {
        match self.find(uri, name) {
            Some(TypeDefinition::Class(located))
                if located.uri == FORMAE && DEFERRED.contains(&located.class().name.as_str()) =>
            {
                shape.takes_references |= located.class().name == "Resolvable";
                shape.is_secret |= located.class().name == "SecretValue";
            }
            // Its many alternatives say less than its name.
            Some(TypeDefinition::Alias(uri, ..)) if uri == FORMAE && name.ends_with("Dependency") => {
                shape.takes_references = true;
                shape.alternatives.push(Kind::Plain(name.to_owned()));
            }
            Some(TypeDefinition::Class(located)) => shape.alternatives.push(Kind::Block(located)),
            Some(TypeDefinition::Alias(uri, aliased, doc))
                if depth < MAX_CHAIN && self.expansions.get() < MAX_EXPANSIONS =>
            {
                self.expansions.set(self.expansions.get() + 1);
                if matches!(aliased, Type::Constrained(..)) {
                    shape.doc = doc;
                }
                self.add(shape, &uri, &aliased, depth + 1);
            }
            _ => shape.alternatives.push(Kind::Plain(unqualified(name))),
        }
    }
}

/// A name without `base.`, which a module writes where a class of its own hides one of Pkl's.
fn unqualified(name: &str) -> String {
    name.strip_prefix("base.").unwrap_or(name).to_owned()
}

/// The URI of an import of the module `base`.
fn join(base: &str, import: &str) -> String {
    if import.starts_with('@') {
        return import.to_owned();
    }
    let mut parts: Vec<&str> = base.split('/').collect();
    parts.pop();
    for part in import.split('/').filter(|part| *part != ".") {
        if part == ".." {
            parts.pop();
        } else {
            parts.push(part);
        }
    }
    parts.join("/")
}
