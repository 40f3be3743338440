//! Infers the type of an expression from its parts, without evaluating it.

use super::scope::arguments;
use super::{Declaration, Query, Resolver, Type};
use crate::Module;
use crate::tree::Node;
use pkl_parser::ast::{BinaryOp, ExprId, ExprKind, ObjectMemberKind, TypeId, TypeKind};
use std::rc::Rc;

impl Resolver<'_> {
    /// Infers the type of an expression's value; [`Type::Unknown`] if that is not possible.
    pub(crate) fn type_of(&self, module: &Rc<Module>, id: ExprId) -> Type {
        use BinaryOp as Op;
        use ExprKind as E;
        let ast = module.ast();
        let node = Node::Expr(id);
        let of = |id| self.type_of(module, id);
        self.run_query(module, node, Query::Type, || match ast[id].kind {
            E::Error | E::Null | E::Throw(_) | E::Read { .. } | E::Import { glob: true, .. } => Type::Unknown,
            E::Bool(_) | E::Is { .. } => self.built_in(module, "Boolean"),
            E::Int(_) => self.built_in(module, "Int"),
            E::Float(_) => self.built_in(module, "Float"),
            E::String(_) => self.built_in(module, "String"),
            // The number says how many enclosing objects to skip.
            E::This => self.this(module, node, 0),
            E::Outer => self.this(module, node, 1),
            E::Module => Type::plain(module, None),
            E::Name(_) | E::Call { .. } | E::Member { .. } | E::SuperMember { .. } => {
                match (self.referent(module, id), arguments(module, id)) {
                    (Some(method), Some(given)) => self.call_result_type(&method, module, &ast[given]),
                    (Some(declaration), None) => self.value_of(&declaration),
                    (None, _) => Type::Unknown,
                }
            }
            // `false` selects the type of the values, not of the keys.
            E::Subscript { receiver, .. } => self.content_type(module, &of(receiver), false),
            E::SuperSubscript(_) => self.content_type(module, &self.super_at(module, node), false),
            E::NonNull(inner)
            | E::Parenthesized(inner)
            | E::Trace(inner)
            | E::Unary { operand: inner, .. }
            | E::Let { body: inner, .. } => of(inner),
            E::Binary { op, left, right, .. } => match op {
                Op::Coalesce => of(left).or_else(|| of(right)),
                // The right side is a function, and `amended` yields its result.
                Op::Pipe => of(right).amended(),
                Op::Add
                | Op::Subtract
                | Op::Multiply
                | Op::Divide
                | Op::IntDivide
                | Op::Remainder
                | Op::Power => of(left),
                _ => self.built_in(module, "Boolean"),
            },
            E::As { ty, .. } => self.resolve_type(module, ty, &[]),
            E::If { then, otherwise, .. } => Type::any_of([of(then), of(otherwise)]),
            E::Function { params, body } => {
                Type::Function(vec![Type::Unknown; params.len()].into(), of(body).into())
            }
            E::New { body, .. } | E::Amend { body, .. } => self.object(module, body),
            E::Import { uri, .. } => {
                let imported = ast.constant(uri).and_then(|address| self.import(module, address));
                imported.map_or_default(|target| Type::plain(&target, None))
            }
        })
    }

    /// Infers the type that a method returns when it is called with the arguments `given`, which are in `caller`.
    fn call_result_type(&self, method: &Declaration, caller: &Rc<Module>, given: &[ExprId]) -> Type {
        let module = &method.module;
        let ast = method.module.ast();
        let Some(Node::Method(id)) = method.node() else { return Type::Unknown };
        let Some(written) = ast[id].return_type else {
            return ast[id].body.map_or_default(|body| self.type_of(module, body));
        };
        // The method's own type parameters start as unknown, and are inferred from the arguments.
        let mut bindings = super::types::bind(module, ast[id].type_params, &[]).to_vec();
        if !bindings.is_empty() {
            for (parameter, argument) in ast[ast[id].params].iter().zip(given) {
                if let Some(pattern) = parameter.ty {
                    infer(module, pattern, &self.type_of(caller, *argument), &mut bindings);
                }
            }
        }
        // The type parameters of the class come last, so the method's own hide them.
        bindings.extend(method.bindings.iter().cloned());
        self.resolve_type(module, written, &bindings)
    }

    /// The type of a parameter, or of a variable of `let` or `for`.
    pub(super) fn parameter(&self, module: &Rc<Module>, node: Node, at: usize) -> Type {
        let parameters = node.parameters(module.ast());
        if let Some(written) = parameters[at].ty {
            return self.resolve_type(module, written, &[]);
        }
        match (node, node.member(module.ast())) {
            (_, Some(ObjectMemberKind::For { iterable, .. })) => {
                // In `for (key, value in …)`, the last variable is the value and the one before it is the key.
                self.content_type(module, &self.type_of(module, iterable), at + 1 < parameters.len())
            }
            (Node::Expr(id), _) => {
                if let ExprKind::Let { value, .. } = module.ast()[id].kind {
                    return self.type_of(module, value);
                }
                // A lambda's parameter has its type from the function type that is expected of the lambda.
                let expected = self.expected(module, id);
                let of_function = |alternative: &Type| {
                    if let Type::Function(all, _) = alternative { all.get(at).cloned() } else { None }
                };
                expected.alternatives().into_iter().find_map(of_function).unwrap_or_default()
            }
            _ => Type::Unknown,
        }
    }
}

/// Binds the type parameters in the type of a method's parameter to the matching parts of its argument's type.
fn infer(module: &Module, pattern: TypeId, actual: &Type, bindings: &mut [(String, Type)]) {
    let ast = module.ast();
    match (ast[pattern].kind, actual) {
        (TypeKind::Function { result, .. }, Type::Function(_, actual)) => {
            infer(module, result, actual, bindings);
        }
        (TypeKind::Nullable(inner) | TypeKind::Parenthesized(inner), _) => {
            infer(module, inner, actual, bindings);
        }
        (TypeKind::Declared { name, args }, _) => {
            // The name is a type parameter that is still unbound, or else a generic class whose arguments may hold one.
            let name = ast[name].last().map_or("", |part| module.word(part.span));
            if let Some((_, bound)) =
                bindings.iter_mut().find(|(parameter, bound)| parameter == name && !bound.is_known())
            {
                *bound = actual.clone();
            } else if let ("VarArgs", [element]) = (name, &ast[args]) {
                infer(module, *element, actual, bindings);
            } else if let Type::Class(_, _, arguments) = actual {
                for (pattern, actual) in ast[args].iter().zip(arguments.iter()) {
                    infer(module, *pattern, actual, bindings);
                }
            }
        }
        _ => {}
    }
}
