//! Lowers the declarations of modules and classes. A module is lowered from its outline, the list of its declarations;
//! the code inside them is lowered on first use.

use pkl_parser::ast::{self, ModifierKind};
use pkl_parser::{Interner, Symbol};
use std::sync::{Arc, OnceLock};

use super::outline::{Declaration, Head, Kind, Outline, Signature};
use super::{Context, Numbers};
use crate::heap::PropertyKey;
use crate::ir::{
    AliasIr, Barrier, ClassIr, ClassMembers, ImportIr, IrId, Member, MemberSource, Method, MethodKind,
    MethodRef, Modifiers, ModuleIr, Name, Names, Scope, ScopeKind, Syntax,
};

/// A module that was read.
pub(crate) struct Source {
    pub(crate) uri: Arc<str>,
    pub(crate) text: Arc<str>,
    pub(crate) outline: Outline,
    pub(crate) syntax: Syntax,
}

/// Lowers the outline of a module, without a look at its tree. Classes and bodies follow when they are used.
pub(crate) fn lower_module(id: IrId, source: Source, interner: &Interner, numbers: &Numbers) -> ModuleIr {
    let Source { uri, text, outline, syntax } = source;
    let owner = Owner { module: id, numbers, class_name: None };
    let name: Arc<str> = outline.name.as_deref().unwrap_or_else(|| import_name(&uri)).into();
    let names = Arc::new(owner.names(&outline.imports, &outline.declarations));
    let scope = Scope::root(ScopeKind::Object(Arc::clone(&names)));
    let class = ClassIr {
        name: interner.intern(name.rsplit('.').next().unwrap_or_default()),
        modifiers: outline.modifiers,
        span: outline.span,
        ast: None,
        scope: Arc::clone(&scope),
        type_parameters: Box::default(),
        superclass: None,
        members: owner.members(&outline.imports, &outline.declarations, &names, &scope).into(),
    };
    let (classes, aliases) = types(id, outline.declarations, &scope);
    ModuleIr {
        id,
        uri,
        name,
        link: outline.link,
        orphan: outline.orphan,
        min_version: outline.min_version,
        names,
        scope,
        class,
        classes,
        aliases,
        imports: outline.imports,
        annotations: elsa::sync::FrozenMap::new(),
        supertypes: elsa::sync::FrozenMap::new(),
        expression: OnceLock::new(),
        lines: OnceLock::new(),
        source: text,
        ast: syntax,
    }
}

/// The name of a module that declares none: the last part of its URI, without `.pkl`.
fn import_name(uri: &str) -> &str {
    let path = uri.split_once(':').map_or(uri, |(_, path)| path);
    let last = path.rsplit('/').next().unwrap_or(path);
    last.strip_suffix(".pkl").unwrap_or(last)
}

/// Builds the IR of a module's classes and aliases. Their scopes allow only const members of the module.
fn types(module: IrId, declarations: Vec<Declaration>, scope: &Arc<Scope>) -> (Vec<ClassIr>, Vec<AliasIr>) {
    let class_scope = scope.inside(ScopeKind::Barrier(Barrier::Class));
    let mut classes = Vec::new();
    let mut aliases = Vec::new();
    for Declaration { head, kind } in declarations {
        let name = head.name.symbol;
        let modifiers = head.modifiers;
        let span = head.span;
        match kind {
            Kind::Class { id, type_parameters, superclass } => {
                let ast = Some(id);
                let scope = Arc::clone(&class_scope);
                let members = OnceLock::new();
                classes.push(ClassIr {
                    name,
                    modifiers,
                    span,
                    ast,
                    scope,
                    type_parameters,
                    superclass,
                    members,
                });
            }
            Kind::Alias { id, type_parameters } => {
                let mut scope = scope.inside(ScopeKind::Barrier(Barrier::Alias(name)));
                if !type_parameters.is_empty() {
                    scope = scope
                        .inside(ScopeKind::TypeParameters { names: type_parameters.clone(), alias: true });
                }
                let ty = OnceLock::new();
                aliases.push(AliasIr { name, module, modifiers, span, ast: id, scope, type_parameters, ty });
            }
            Kind::Property { .. } | Kind::Method(_) => {}
        }
    }
    (classes, aliases)
}

/// Lowers the members of a class that a module declares.
pub(crate) fn lower_class(cx: Context<'_>, class: &ClassIr) -> ClassMembers {
    let id = class.ast.expect("the members of a module's own class are lowered with the module");
    let declarations = Declaration::of_class(cx.ast, id);
    let owner = Owner { module: cx.module, numbers: cx.numbers, class_name: Some(class.name) };
    let names = Arc::new(owner.names(&[], &declarations));
    let outer = if class.type_parameters.is_empty() {
        Arc::clone(&class.scope)
    } else {
        class.scope.inside(ScopeKind::TypeParameters { names: class.type_parameters.clone(), alias: false })
    };
    owner.members(&[], &declarations, &names, &outer.inside(ScopeKind::Object(Arc::clone(&names))))
}

/// A method of an object body.
pub(super) fn body_method(cx: Context<'_>, id: ast::MethodId, modifiers: Modifiers) -> Arc<Method> {
    let ast::Method { name, span, .. } = cx.ast[id];
    let owner = Owner { module: cx.module, numbers: cx.numbers, class_name: None };
    owner.method(Head { name, modifiers, span }, Signature::from_ast(cx.ast, id))
}

/// The module, class or body whose declarations are lowered.
#[derive(Clone, Copy)]
struct Owner<'a> {
    module: IrId,
    numbers: &'a Numbers,
    class_name: Option<Symbol>,
}

impl Owner<'_> {
    /// Builds the name table of a scope. Imports count as local const properties, and types as const ones.
    fn names(self, imports: &[ImportIr], declarations: &[Declaration]) -> Names {
        let methods = method_count(declarations);
        let mut names = Names::default();
        names.properties.reserve(imports.len() + declarations.len() - methods);
        names.methods.reserve(methods);
        let local_key = || PropertyKey::Local(self.numbers.local());
        for import in imports {
            names.properties.insert(import.name, Name::new(local_key(), true));
        }
        for Declaration { head, kind } in declarations {
            let name = head.name.symbol;
            let is_local = head.modifiers.contains(ModifierKind::Local);
            let is_type = matches!(kind, Kind::Class { .. } | Kind::Alias { .. });
            let constant = is_type || head.modifiers.contains(ModifierKind::Const);
            if let Kind::Method(signature) = kind {
                let local = is_local.then(|| self.method(*head, *signature));
                names.methods.insert(name, MethodRef { local, constant });
            } else {
                let key = if is_local { local_key() } else { PropertyKey::Named(name) };
                names.properties.insert(name, Name::new(key, constant));
            }
        }
        names
    }

    /// Builds the definitions of the imports and declarations, whose code sees `scope`.
    fn members(
        self,
        imports: &[ImportIr],
        declarations: &[Declaration],
        names: &Names,
        scope: &Arc<Scope>,
    ) -> ClassMembers {
        let member = |head, source| self.member(head, source, names, scope);
        let mut properties =
            Vec::with_capacity(imports.len() + declarations.len() - method_count(declarations));
        for (&ImportIr { name, span, .. }, position) in imports.iter().zip(0..) {
            let modifiers = Modifiers::EMPTY.with(ModifierKind::Local).with(ModifierKind::Const);
            let head = Head { name: ast::Name { symbol: name, span }, modifiers, span };
            properties.push(member(head, MemberSource::Import(position)));
        }
        let mut methods = Vec::new();
        let mut classes = 0;
        let mut aliases = 0;
        for &Declaration { head, ref kind } in declarations {
            // Classes and aliases are hidden properties of their module.
            let hidden = Head { modifiers: head.modifiers.with(ModifierKind::Hidden), ..head };
            match *kind {
                Kind::Class { .. } => {
                    properties.push(member(hidden, MemberSource::Class(classes)));
                    classes += 1;
                }
                Kind::Alias { .. } => {
                    properties.push(member(hidden, MemberSource::Alias(aliases)));
                    aliases += 1;
                }
                Kind::Property { id, ty, value } => {
                    properties.push(Member {
                        ty,
                        ast: Some(id),
                        ..member(head, source_of(value, head.modifiers))
                    });
                }
                Kind::Method(signature) => {
                    // A local method was already created for the name table.
                    let local = names.methods.get(&head.name.symbol).and_then(|found| found.local.clone());
                    let method = local.unwrap_or_else(|| self.method(head, signature));
                    // Two declarations of one name share a scope; the second one wins, as for any duplicate.
                    let _already_set = method.scope.set(Arc::clone(scope));
                    methods.push(method);
                }
            }
        }
        ClassMembers { properties, methods, scope: Arc::clone(scope) }
    }

    /// A property definition without type or syntax node, keyed as in `names`.
    fn member(self, head: Head, source: MemberSource, names: &Names, scope: &Arc<Scope>) -> Member {
        Member {
            key: names.properties.get(&head.name.symbol).map(|name| name.key),
            name: Some(head.name.symbol),
            modifiers: head.modifiers,
            name_span: head.name.span,
            ..Member::unnamed(self.module, source, head.span, Arc::clone(scope))
        }
    }

    /// A method definition whose scope is set later, and whose code is lowered on the first call.
    fn method(self, head: Head, signature: Signature) -> Arc<Method> {
        let kind = match signature.body {
            Some(body) => MethodKind::Expr(body),
            None if head.modifiers.contains(ModifierKind::External) => MethodKind::External,
            None => MethodKind::Abstract,
        };
        Arc::new(Method {
            module: self.module,
            name: head.name.symbol,
            modifiers: head.modifiers,
            kind,
            ast: signature.id,
            span: head.span,
            arity: signature.arity,
            annotated: signature.annotated,
            scope: OnceLock::new(),
            code: OnceLock::new(),
            site: self.numbers.site(),
            class_name: self.class_name,
        })
    }
}

fn method_count(declarations: &[Declaration]) -> usize {
    declarations.iter().filter(|declaration| matches!(declaration.kind, Kind::Method(_))).count()
}

fn source_of(value: ast::PropertyValue, modifiers: Modifiers) -> MemberSource {
    match value {
        ast::PropertyValue::Expr(expr) => MemberSource::Expr(expr),
        ast::PropertyValue::Bodies(bodies) => MemberSource::Bodies(bodies),
        ast::PropertyValue::None if modifiers.contains(ModifierKind::External) => MemberSource::External,
        ast::PropertyValue::None => MemberSource::Default,
    }
}
