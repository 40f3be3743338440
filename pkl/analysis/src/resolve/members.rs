//! Finds the members of a type, including the inherited ones, and infers their types.
//!
//! A parameter named `from` is the module of the query. It only serves to import `pkl:base`.

use super::types::bind;
use super::{Bindings, Declaration, DeclarationKind, NameFilter, Query, Resolver, Type};
use crate::Module;
use crate::tree::Node;
use pkl_parser::ast::{ModifierKind, ObjectMemberKind, PropertyValue};
use std::collections::HashMap;
use std::rc::Rc;

/// The most classes and bodies that one type is searched through. Classes may extend each other in a circle.
const MAX_LAYERS: usize = 64;

/// A body, a class or a module that gives a type some of its members.
pub(crate) struct Layer {
    module: Rc<Module>,
    holder: Node,
    bindings: Bindings,
}

impl Layer {
    /// Its name, if it is a class of `pkl:base`.
    fn built_in(&self) -> Option<&str> {
        if self.module.uri() != "pkl:base" {
            return None;
        }
        let name = self.module.name(self.holder)?;
        Some(self.module.word(name.span))
    }
}

impl Resolver<'_> {
    /// Lists the bodies, classes and modules that each alternative of a type inherits from, the most specific first.
    pub(crate) fn layers(&self, from: &Module, of: &Type) -> Vec<Layer> {
        let mut layers = Vec::new();
        for alternative in of.alternatives() {
            let mut open = vec![alternative.clone()];
            for _ in 0..MAX_LAYERS {
                let Some(next) = open.pop() else { break };
                match next {
                    Type::Unknown => {}
                    Type::Literal(_) => open.push(self.built_in(from, "String")),
                    // A function is an instance of `Function0`, `Function1` and so on. Its result is the
                    // last type argument.
                    Type::Function(parameters, result) => {
                        if let Type::Class(base, id, _) =
                            self.built_in(from, &format!("Function{}", parameters.len()))
                        {
                            let arguments = parameters.iter().cloned().chain([(*result).clone()]).collect();
                            open.push(Type::Class(base, id, arguments));
                        }
                    }
                    Type::Nullable(_) | Type::Union(..) => {
                        open.extend(next.alternatives().into_iter().rev().cloned());
                    }
                    Type::Object(module, body, amended) => {
                        open.push((*amended).clone());
                        layers.push(Layer { module, holder: Node::Body(body), bindings: Rc::default() });
                    }
                    Type::Class(module, id, arguments) => {
                        let holder = id.map_or(Node::Module, Node::Class);
                        let bindings = id.map(|id| bind(&module, module.ast()[id].type_params, &arguments));
                        let layer = Layer { module, holder, bindings: bindings.unwrap_or_default() };
                        open.push(self.superclass(&layer.module, holder, &layer.bindings));
                        layers.push(layer);
                    }
                }
            }
        }
        layers
    }

    /// The type that a module, a class or a body builds on.
    pub(crate) fn superclass(&self, module: &Rc<Module>, holder: Node, bindings: &[(String, Type)]) -> Type {
        match holder {
            Node::Body(body) => self.amended_by(module, module.object_body(body)),
            Node::Class(id) => match module.ast()[id].superclass {
                Some(written) => self.resolve_type(module, written, bindings),
                // `Any` is the root of the hierarchy.
                None if module.uri() == "pkl:base" && module.word(module.ast()[id].name.span) == "Any" => {
                    Type::Unknown
                }
                None => self.built_in(module, "Typed"),
            },
            _ if module.base().is_none() => self.built_in(module, "Module"),
            _ => self.module_base(module).map_or_default(|base| Type::plain(&base, None)),
        }
    }

    /// The declarations of a module, a class or a body, including the local ones.
    pub(crate) fn declared_in(module: &Rc<Module>, holder: Node, wanted: NameFilter<'_>) -> Vec<Declaration> {
        // A module's own names are looked up in an index, which is built on first use.
        if let (Node::Module, Some(name)) = (holder, wanted) {
            let names = module.names.get_or_init(|| {
                let mut names = HashMap::<String, Vec<DeclarationKind>>::new();
                for declaration in Self::declared_in(module, holder, None) {
                    names.entry(declaration.name().to_owned()).or_default().push(declaration.kind);
                }
                names
            });
            let kinds = names.get(name).into_iter().flatten();
            return kinds.map(|kind| Declaration::new(module, *kind)).collect();
        }
        let mut nodes = module.members(holder);
        // The properties that `when` generates are the object's own.
        let mut next = 0;
        while let Some(node) = nodes.get(next) {
            if let Some(ObjectMemberKind::When { then, otherwise, .. }) = node.member(module.ast()) {
                nodes.extend(
                    [then].into_iter().chain(otherwise).flat_map(|body| module.members(Node::Body(body))),
                );
            }
            next += 1;
        }
        let imports = if holder == Node::Module { module.root().imports.len() } else { 0 };
        let named =
            nodes.into_iter().filter(|node| !matches!(node, Node::Member(..))).map(DeclarationKind::Node);
        (named.chain((0..imports).map(DeclarationKind::Import)))
            .filter(|kind| wanted.is_none_or(|name| module.word(kind.span(module)) == name))
            .map(|kind| Declaration::new(module, kind))
            .collect()
    }

    /// The declarations of a module, a class or a body that are visible from outside: neither local nor imports.
    pub(crate) fn public_declarations(
        module: &Rc<Module>,
        holder: Node,
        wanted: NameFilter<'_>,
    ) -> Vec<Declaration> {
        let mut found = Self::declared_in(module, holder, wanted);
        found.retain(|declaration| declaration.node().is_some() && !declaration.has(ModifierKind::Local));
        found
    }

    /// The members of a type, the most specific declaration of each name first.
    pub(crate) fn members(&self, from: &Module, of: &Type, wanted: NameFilter<'_>) -> Vec<Declaration> {
        let of_layer = |Layer { module, holder, bindings }: Layer| {
            let found = Self::public_declarations(&module, holder, wanted).into_iter();
            found.map(move |declaration| Declaration { bindings: Rc::clone(&bindings), ..declaration })
        };
        self.layers(from, of).into_iter().flat_map(of_layer).collect()
    }

    /// The inherited declarations that a property or a method overrides, the nearest first. A local one overrides none.
    pub(crate) fn overridden(&self, member: &Declaration) -> Vec<Declaration> {
        let Some(node @ (Node::Property(_) | Node::Method(_))) = member.node() else { return Vec::new() };
        let holder = if member.has(ModifierKind::Local) { None } else { member.module.parent(node) };
        let Some(holder) = holder else { return Vec::new() };
        let inherited = self.superclass(&member.module, holder, &member.bindings);
        let mut found = self.members(&member.module, &inherited, Some(member.name()));
        // Properties and methods have separate namespaces.
        found.retain(|declaration| declaration.is_method() == member.is_method());
        found
    }

    /// The type that a property must have, whatever its value.
    pub(crate) fn required_type(&self, property: &Declaration) -> Type {
        if property.is_typed() {
            return self.value_of(property);
        }
        let overridden = self.overridden(property);
        let typed = overridden.iter().find(|declaration| declaration.is_typed()).or(overridden.first());
        typed.map_or_default(|declaration| self.value_of(declaration))
    }

    /// The type of the value that a name stands for.
    pub(crate) fn value_of(&self, declaration: &Declaration) -> Type {
        let Declaration { module, kind, bindings } = declaration;
        let ast = module.ast();
        match *kind {
            DeclarationKind::Import(_) => self.instance(declaration, Rc::default()),
            DeclarationKind::Parameter(node, at) => self.parameter(module, node, at),
            DeclarationKind::Node(Node::Class(_)) => self.built_in(module, "Class"),
            DeclarationKind::Node(node @ Node::Property(id)) => {
                self.run_query(module, node, Query::Type, || {
                    // A declared type takes precedence over the type of the value.
                    if let Some(written) = ast[id].ty {
                        return self.resolve_type(module, written, bindings);
                    }
                    match ast[id].value {
                        PropertyValue::None => Type::Unknown,
                        PropertyValue::Expr(value) => {
                            self.type_of(module, value).or_else(|| self.required_type(declaration))
                        }
                        PropertyValue::Bodies(bodies) => {
                            ast[bodies].last().map_or_default(|body| self.object(module, *body))
                        }
                    }
                })
            }
            DeclarationKind::Node(_) => Type::Unknown,
        }
    }

    /// The type of the keys (if `is_key`) or of the values of a listing, a mapping or a collection.
    pub(crate) fn content_type(&self, from: &Module, of: &Type, is_key: bool) -> Type {
        let content = |layer: Layer| {
            let argument = |at: usize| layer.bindings.get(at).map(|(_, bound)| bound.clone());
            match layer.built_in()? {
                "Mapping" | "Map" => argument(usize::from(!is_key)),
                "Listing" | "Collection" if !is_key => argument(0),
                // The keys are indices. The values of an `IntSeq` are integers too.
                "Listing" | "Collection" | "IntSeq" => Some(self.built_in(from, "Int")),
                _ => None,
            }
        };
        Type::any_of(self.layers(from, of).into_iter().filter_map(content))
    }

    /// Whether a type is, or extends, one of these classes of `pkl:base`.
    pub(crate) fn is_built_in(&self, from: &Module, of: &Type, names: &[&str]) -> bool {
        self.layers(from, of).iter().any(|layer| layer.built_in().is_some_and(|name| names.contains(&name)))
    }

    /// Whether an instance of a class is accepted where a type is expected, as far as that is known.
    pub(crate) fn fits(&self, from: &Module, class: &Type, expected: &Type) -> bool {
        let layers = self.layers(from, class);
        expected.alternatives().into_iter().any(|alternative| match alternative {
            Type::Class(module, id, _) => {
                let holder = id.map_or(Node::Module, Node::Class);
                // One file may be reached by several URIs.
                let is_same = |other: &Module| other.text().as_str() == module.text().as_str();
                layers.iter().any(|layer| layer.holder == holder && is_same(&layer.module))
            }
            Type::Literal(_) => false,
            _ => true,
        })
    }
}
