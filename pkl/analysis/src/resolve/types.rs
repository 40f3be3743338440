//! Resolves type annotations, as they are written in the source, to [`Type`]s.

use super::{Bindings, Declaration, DeclarationKind, NameFilter, Query, Resolver, Type};
use crate::Module;
use crate::tree::Node;
use pkl_parser::ast::{List, Name, TypeId, TypeKind, TypeParameter};
use std::rc::Rc;

/// Pairs type parameters with their arguments.
pub(super) fn bind(module: &Module, parameters: List<TypeParameter>, arguments: &[Type]) -> Bindings {
    let pair = |(at, parameter): (usize, &TypeParameter)| {
        (module.word(parameter.name.span).to_owned(), arguments.get(at).cloned().unwrap_or_default())
    };
    module.ast()[parameters].iter().enumerate().map(pair).collect()
}

/// Whether a declaration can be used as a type. An import can, because a module is also a class.
fn is_type(declaration: &Declaration) -> bool {
    matches!(
        declaration.kind,
        DeclarationKind::Import(_) | DeclarationKind::Node(Node::Class(_) | Node::Alias(_))
    )
}

impl Resolver<'_> {
    /// Resolves a type annotation, substituting the bindings for type parameters.
    pub(crate) fn resolve_type(&self, module: &Rc<Module>, id: TypeId, bindings: &[(String, Type)]) -> Type {
        self.run_query(module, Node::Type(id), Query::Type, || {
            let ast = module.ast();
            let one = |id: TypeId| self.resolve_type(module, id, bindings);
            let all = |list: List<TypeId>| ast[list].iter().copied().map(one).collect::<Rc<[Type]>>();
            match ast[id].kind {
                TypeKind::Error | TypeKind::Unknown | TypeKind::Nothing => Type::Unknown,
                TypeKind::Module => Type::plain(module, None),
                TypeKind::StringLiteral(text) => Type::Literal(module.source(ast[text].span).into()),
                TypeKind::Nullable(inner) => Type::Nullable(one(inner).into()),
                TypeKind::Parenthesized(inner) | TypeKind::Constrained { base: inner, .. } => one(inner),
                TypeKind::Union { members, default } => {
                    Type::Union(all(members), default.map(|at| at as usize))
                }
                TypeKind::Function { params, result } => Type::Function(all(params), one(result).into()),
                TypeKind::Declared { name, args } => {
                    // A type parameter hides a class of the same name.
                    if let [only] = &ast[name]
                        && let Some((_, bound)) =
                            bindings.iter().find(|(parameter, _)| parameter == module.word(only.span))
                    {
                        return bound.clone();
                    }
                    self.type_named(module, &ast[name])
                        .map_or_default(|declaration| self.instance(&declaration, all(args)))
                }
            }
        })
    }

    /// The type that a class, an alias or an import declares.
    pub(crate) fn instance(&self, declaration: &Declaration, arguments: Rc<[Type]>) -> Type {
        let module = &declaration.module;
        match declaration.kind {
            DeclarationKind::Import(at) => {
                self.imported(module, at).map_or_default(|imported| Type::plain(&imported, None))
            }
            DeclarationKind::Node(Node::Module) => Type::plain(module, None),
            DeclarationKind::Node(Node::Class(id)) => Type::Class(Rc::clone(module), Some(id), arguments),
            DeclarationKind::Node(Node::Alias(id)) => {
                let alias = module.ast()[id];
                self.resolve_type(module, alias.ty, &bind(module, alias.type_params, &arguments))
            }
            _ => Type::Unknown,
        }
    }

    /// The declaration of a type's dotted name.
    pub(crate) fn type_named(&self, module: &Rc<Module>, parts: &[Name]) -> Option<Declaration> {
        let (last, before) = parts.split_last()?;
        self.types_after(module, before, Some(module.word(last.span))).into_iter().next()
    }

    /// The types that may follow these parts of a dotted name.
    pub(crate) fn types_after(
        &self,
        module: &Rc<Module>,
        before: &[Name],
        wanted: NameFilter<'_>,
    ) -> Vec<Declaration> {
        let own = |wanted| Self::declared_in(module, Node::Module, wanted).into_iter().filter(is_type);
        match before {
            [] => {
                // Look in this module, then in `pkl:base`, then in the module that this one amends or extends.
                // A search for one name stops at the first of these that has it.
                let mut found: Vec<_> = own(wanted).collect();
                if wanted.is_none() || found.is_empty() {
                    found.extend(self.base_declarations(module, wanted).into_iter().filter(is_type));
                }
                if wanted.is_none() || found.is_empty() {
                    found
                        .extend(self.module_base(module).map_or_default(|base| self.types_of(&base, wanted)));
                }
                found
            }
            // The qualifier must be an import.
            [first] => {
                let imported =
                    own(Some(module.word(first.span))).find_map(|declaration| match declaration.kind {
                        DeclarationKind::Import(at) => self.imported(module, at),
                        _ => None,
                    });
                imported.map_or_default(|imported| self.types_of(&imported, wanted))
            }
            _ => Vec::new(),
        }
    }

    /// The classes and aliases that a module offers to others, with those that it inherits.
    pub(crate) fn types_of(&self, module: &Rc<Module>, wanted: NameFilter<'_>) -> Vec<Declaration> {
        /// Modules may extend each other in a circle.
        const MAX_BASES: usize = 32;
        let chain = std::iter::successors(Some(Rc::clone(module)), |derived| self.module_base(derived))
            .take(MAX_BASES);
        chain
            .flat_map(|base| Self::public_declarations(&base, Node::Module, wanted))
            .filter(is_type)
            .collect()
    }

    /// Loads the module that a module amends or extends.
    pub(crate) fn module_base(&self, module: &Module) -> Option<Rc<Module>> {
        self.import(module, module.base()?)
    }
}
