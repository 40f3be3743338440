//! Infers, from the outside in, the type that the surrounding code expects of a body or an expression.

use super::scope::arguments;
use super::{Declaration, Query, Resolver, Type};
use crate::Module;
use crate::tree::Node;
use pkl_parser::ast::{BinaryOp, BodyId, ExprId, ExprKind, ObjectMemberKind};
use std::rc::Rc;

impl Resolver<'_> {
    /// The type of the object that a body's members belong to.
    pub(crate) fn object(&self, module: &Rc<Module>, body: BodyId) -> Type {
        let body = module.object_body(body);
        Type::Object(Rc::clone(module), body, self.amended_by(module, body).into())
    }

    /// The type of the elements, or of the entries' values, of the object that a body's members belong to.
    pub(crate) fn element_of(&self, module: &Rc<Module>, body: BodyId) -> Type {
        self.content_type(module, &self.object(module, body), false)
    }

    /// The type of the object that a body amends.
    pub(crate) fn amended_by(&self, module: &Rc<Module>, body: BodyId) -> Type {
        let node = Node::Body(body);
        self.run_query(module, node, Query::Amended, || {
            let Some(parent) = module.parent(node) else { return Type::Unknown };
            // In `name { } { }`, each body amends the one before it.
            let before = module.children(parent).into_iter().take_while(|child| *child != node).last();
            let found = match (parent, before) {
                (_, Some(Node::Body(before))) => self.object(module, before),
                // `@Class { }` and `new Class { }`
                (Node::Annotation(written, _), _) | (Node::Expr(_), Some(Node::Type(written))) => {
                    self.resolve_type(module, written, &[])
                }
                // `(receiver) { }`
                (Node::Expr(_), Some(Node::Expr(receiver))) => self.type_of(module, receiver),
                // `new { }`
                (Node::Expr(id), _) => self.expected(module, id),
                // `[key] { }`
                (Node::Member(outer, _), _) => self.element_of(module, outer),
                _ => {
                    // `name { }` amends the value of the inherited property.
                    let overridden = self.overridden(&Declaration::from_node(module, parent));
                    Type::any_of(overridden.first().map(|inherited| self.value_of(inherited)))
                }
            };
            found.amended()
        })
    }

    /// The type that an expression must have where it stands.
    pub(crate) fn expected(&self, module: &Rc<Module>, id: ExprId) -> Type {
        let ast = module.ast();
        let node = Node::Expr(id);
        self.run_query(module, node, Query::Expected, || match module.parent(node) {
            Some(parent @ Node::Property(_)) => self.required_type(&Declaration::from_node(module, parent)),
            Some(Node::Method(method)) => {
                ast[method].return_type.map_or_default(|written| self.resolve_type(module, written, &[]))
            }
            Some(parent @ Node::Member(body, _)) => match parent.member(ast) {
                Some(ObjectMemberKind::Entry { key, .. }) if key == id => {
                    // `true` selects the type of the keys.
                    self.content_type(module, &self.object(module, body), true)
                }
                Some(ObjectMemberKind::Element(_) | ObjectMemberKind::Entry { .. }) => {
                    self.element_of(module, body)
                }
                Some(ObjectMemberKind::Predicate { condition, .. }) if condition != id => {
                    self.element_of(module, body)
                }
                _ => Type::Unknown,
            },
            Some(Node::Expr(parent)) => self.expected_within(module, parent, id),
            _ => Type::Unknown,
        })
    }

    /// The type that the expression `parent` expects of its direct child `id`.
    fn expected_within(&self, module: &Rc<Module>, parent: ExprId, id: ExprId) -> Type {
        match module.ast()[parent].kind {
            ExprKind::If { condition: other, .. } | ExprKind::Let { value: other, .. } if other == id => {
                Type::Unknown
            }
            // The child's value becomes the parent's value.
            ExprKind::Parenthesized(_)
            | ExprKind::If { .. }
            | ExprKind::Let { .. }
            | ExprKind::Trace(_)
            | ExprKind::Binary { op: BinaryOp::Coalesce, .. } => self.expected(module, parent),
            // The right side of a comparison is expected to be like the left side.
            ExprKind::Binary { op: BinaryOp::Equal | BinaryOp::NotEqual, left, .. } if left != id => {
                self.type_of(module, left)
            }
            // The body of a lambda has the result type of the function type that is expected.
            ExprKind::Function { .. } => {
                let expected = self.expected(module, parent);
                let result = |alternative: &Type| {
                    if let Type::Function(_, result) = alternative { Some((**result).clone()) } else { None }
                };
                expected.alternatives().into_iter().find_map(result).unwrap_or_default()
            }
            _ => self.expected_argument(module, parent, id).unwrap_or_default(),
        }
    }

    /// The declared type of the parameter that receives the argument `id`. Returns `None` if `call` is not a call.
    fn expected_argument(&self, module: &Rc<Module>, call: ExprId, id: ExprId) -> Option<Type> {
        let at = module.ast()[arguments(module, call)?].iter().position(|argument| *argument == id)?;
        let method = self.referent(module, call)?;
        let written = method.node()?.parameters(method.module.ast()).get(at)?.ty?;
        Some(self.resolve_type(&method.module, written, &method.bindings))
    }
}
