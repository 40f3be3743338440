//! Resolves names. Pkl looks in the lexical scope, then in `pkl:base`, then in `this`.

use super::{Declaration, DeclarationKind, NameFilter, Resolver, Type};
use crate::Module;
use crate::tree::Node;
use pkl_parser::ast::{ExprId, ExprKind, List, ObjectMemberKind, TypeKind};
use std::rc::Rc;

/// The scopes around a node, the innermost first: each as the child that leads to it, and its own node.
///
/// The key of an entry and the head of a generator are evaluated before their object exists, so its body is left out.
fn scopes(module: &Module, node: Node) -> impl Iterator<Item = (Node, Node)> {
    // Set on leaving a key or the head of a generator, and cleared by the object body that is skipped for it.
    let mut is_before_object = false;
    module.path(node).filter(move |&(child, parent)| {
        match (parent, parent.member(module.ast())) {
            (
                _,
                Some(
                    ObjectMemberKind::Entry { key: head, .. }
                    | ObjectMemberKind::For { iterable: head, .. }
                    | ObjectMemberKind::When { condition: head, .. },
                ),
            ) if child == Node::Expr(head) => is_before_object = true,
            // The body of a generator is no object, and so no scope of its own.
            (Node::Body(body), _) if module.body_around_generator(body).is_some() => return false,
            (Node::Body(_), _) => return !std::mem::take(&mut is_before_object),
            _ => {}
        }
        true
    })
}

impl Resolver<'_> {
    /// The declarations in the scopes around a node, the innermost first.
    fn lexical_declarations(module: &Rc<Module>, node: Node, wanted: NameFilter<'_>) -> Vec<Declaration> {
        let ast = module.ast();
        let mut found = Vec::new();
        for (child, scope) in scopes(module, node) {
            // The variables of `for` are visible only in its body, and that of `let` is not visible in its own value.
            let sees_parameters = match scope {
                Node::Member(..) => matches!(child, Node::Body(_)),
                Node::Expr(id) => {
                    !matches!(ast[id].kind, ExprKind::Let { value, .. } if child == Node::Expr(value))
                }
                _ => true,
            };
            let visible = if sees_parameters { scope.parameters(ast).len() } else { 0 };
            let parameters =
                (0..visible).map(|at| Declaration::new(module, DeclarationKind::Parameter(scope, at)));
            found.extend(parameters.filter(|parameter| {
                !parameter.name().is_empty() && wanted.is_none_or(|name| parameter.name() == name)
            }));
            found.extend(Self::declared_in(module, scope, wanted));
        }
        found
    }

    /// The public declarations of `pkl:base`.
    pub(super) fn base_declarations(&self, module: &Module, wanted: NameFilter<'_>) -> Vec<Declaration> {
        self.import(module, "pkl:base")
            .map_or_default(|base| Self::public_declarations(&base, Node::Module, wanted))
    }

    /// Everything that a name at a node may refer to, in the order in which Pkl looks.
    pub(crate) fn visible(&self, module: &Rc<Module>, node: Node) -> Vec<Declaration> {
        let of_this = self.members(module, &self.this(module, node, 0), None);
        [Self::lexical_declarations(module, node, None), self.base_declarations(module, None), of_this]
            .concat()
    }

    /// The type of `this` at a node, after skipping `outer` enclosing receivers: 0 gives `this`, and 1 gives `outer`.
    pub(crate) fn this(&self, module: &Rc<Module>, node: Node, outer: usize) -> Type {
        let ast = module.ast();
        // In a type constraint `this` is the value being checked, and in a `[[predicate]]` it is the element.
        let is_receiver = |&(child, scope): &(Node, Node)| match scope {
            Node::Module | Node::Class(_) | Node::Body(_) => true,
            Node::Type(id) => matches!((ast[id].kind, child), (TypeKind::Constrained { .. }, Node::Expr(_))),
            _ => matches!(
                scope.member(ast),
                Some(ObjectMemberKind::Predicate { condition, .. }) if child == Node::Expr(condition)
            ),
        };
        match scopes(module, node).filter(is_receiver).nth(outer).map(|(_, scope)| scope) {
            Some(Node::Module) => Type::plain(module, None),
            Some(Node::Class(id)) => Type::plain(module, Some(id)),
            Some(Node::Body(body)) => self.object(module, body),
            Some(Node::Type(id)) => self.resolve_type(module, id, &[]),
            Some(Node::Member(body, _)) => self.element_of(module, body),
            _ => Type::Unknown,
        }
    }

    /// The type of `super` at a node.
    pub(crate) fn super_at(&self, module: &Rc<Module>, node: Node) -> Type {
        let holder = scopes(module, node)
            .find(|(_, scope)| matches!(scope, Node::Module | Node::Class(_) | Node::Body(_)));
        holder.map_or_default(|(_, holder)| self.superclass(module, holder, &[]))
    }

    /// Finds the declaration of the name that an expression reads or calls.
    pub(crate) fn referent(&self, module: &Rc<Module>, id: ExprId) -> Option<Declaration> {
        let node = Node::Expr(id);
        let wanted = Some(module.word(module.name(node)?.span));
        let is_call = arguments(module, id).is_some();
        // Methods have a namespace of their own: a call finds only methods, and a read finds none.
        let first = |found: Vec<Declaration>| {
            found.into_iter().find(|declaration| declaration.is_method() == is_call)
        };
        let of = |receiver: Type| first(self.members(module, &receiver, wanted));
        match module.ast()[id].kind {
            ExprKind::Member { receiver, .. } => of(self.type_of(module, receiver)),
            ExprKind::SuperMember { .. } => of(self.super_at(module, node)),
            _ => first(Self::lexical_declarations(module, node, wanted))
                .or_else(|| first(self.base_declarations(module, wanted)))
                .or_else(|| of(self.this(module, node, 0))),
        }
    }
}

/// The arguments of an expression, if it is a call.
pub(super) fn arguments(module: &Module, id: ExprId) -> Option<List<ExprId>> {
    match module.ast()[id].kind {
        ExprKind::Call { args, .. } => Some(args),
        ExprKind::Member { args, .. } | ExprKind::SuperMember { args, .. } => args,
        _ => None,
    }
}
