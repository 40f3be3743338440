//! The nodes of a syntax tree as one type, so that one walk serves them all.

use pkl_parser::ast::{
    Annotation, Ast, BodyId, ClassId, ClassMember, ExprId, ExprKind, List, MemberValue, MethodId, Module,
    ModuleMember, ObjectMemberKind, Parameter, PropertyId, PropertyValue, StringPartKind, TypeAliasId,
    TypeId, TypeKind,
};

/// A node of one module's tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Node {
    Module,
    Class(ClassId),
    Alias(TypeAliasId),
    Property(PropertyId),
    Method(MethodId),
    Annotation(TypeId, Option<BodyId>),
    Body(BodyId),
    /// The member at a position of a body, unless it is a property or a method.
    Member(BodyId, usize),
    Expr(ExprId),
    Type(TypeId),
}

impl Node {
    /// The parameters or variables that it binds.
    pub(crate) fn parameters(self, ast: &Ast) -> &[Parameter] {
        &ast[match self {
            Self::Method(id) => ast[id].params,
            Self::Body(id) => ast[id].params,
            Self::Member(..) => match self.member(ast) {
                Some(ObjectMemberKind::For { variables, .. }) => variables,
                _ => List::EMPTY,
            },
            Self::Expr(id) => match ast[id].kind {
                ExprKind::Let { variable: list, .. } | ExprKind::Function { params: list, .. } => list,
                _ => List::EMPTY,
            },
            _ => List::EMPTY,
        }]
    }

    /// The syntax of a [`Node::Member`]; `None` for any other node.
    pub(crate) fn member(self, ast: &Ast) -> Option<ObjectMemberKind> {
        if let Self::Member(body, at) = self { Some(ast[ast[body].members][at].kind) } else { None }
    }

    /// The members of a module, a class or a body.
    pub(crate) fn members(self, ast: &Ast, root: &Module) -> Vec<Self> {
        match self {
            Self::Module => (ast[root.members].iter())
                .map(|member| match *member {
                    ModuleMember::Class(id) => Self::Class(id),
                    ModuleMember::TypeAlias(id) => Self::Alias(id),
                    ModuleMember::Property(id) => Self::Property(id),
                    ModuleMember::Method(id) => Self::Method(id),
                })
                .collect(),
            Self::Class(id) => (ast[id].body.iter().flat_map(|body| &ast[body.members]))
                .map(|member| match *member {
                    ClassMember::Property(id) => Self::Property(id),
                    ClassMember::Method(id) => Self::Method(id),
                })
                .collect(),
            Self::Body(id) => (ast[ast[id].members].iter().enumerate())
                .map(|(at, member)| match member.kind {
                    ObjectMemberKind::Property(id) => Self::Property(id),
                    ObjectMemberKind::Method(id) => Self::Method(id),
                    _ => Self::Member(id, at),
                })
                .collect(),
            _ => Vec::new(),
        }
    }

    pub(crate) fn annotations<'a>(self, ast: &'a Ast, root: &Module) -> &'a [Annotation] {
        &ast[match self {
            Self::Module => root.decl.map_or(List::EMPTY, |header| header.annotations),
            Self::Class(id) => ast[id].annotations,
            Self::Alias(id) => ast[id].annotations,
            Self::Property(id) => ast[id].annotations,
            Self::Method(id) => ast[id].annotations,
            _ => List::EMPTY,
        }]
    }

    /// The nodes directly below it.
    pub(crate) fn children(self, ast: &Ast, root: &Module) -> Vec<Self> {
        // First the children that several kinds of node have, then those that are particular to this kind.
        let mut all = self.members(ast, root);
        let annotations = self.annotations(ast, root).iter();
        all.extend(annotations.map(|annotation| Self::Annotation(annotation.ty, annotation.body)));
        all.extend(self.parameters(ast).iter().filter_map(|parameter| parameter.ty).map(Self::Type));
        match self {
            Self::Module | Self::Body(_) => {}
            Self::Class(id) => all.extend(ast[id].superclass.map(Self::Type)),
            Self::Alias(id) => all.push(Self::Type(ast[id].ty)),
            Self::Property(id) => {
                all.extend(ast[id].ty.map(Self::Type));
                match ast[id].value {
                    PropertyValue::None => {}
                    PropertyValue::Expr(value) => all.push(Self::Expr(value)),
                    PropertyValue::Bodies(bodies) => all.extend(ast[bodies].iter().copied().map(Self::Body)),
                }
            }
            Self::Method(id) => {
                all.extend(ast[id].return_type.map(Self::Type));
                all.extend(ast[id].body.map(Self::Expr));
            }
            Self::Annotation(ty, body) => {
                all.extend([Self::Type(ty)].into_iter().chain(body.map(Self::Body)));
            }
            Self::Member(..) => {
                all.extend(self.member(ast).into_iter().flat_map(|member| member_children(ast, member)));
            }
            Self::Expr(id) => all.extend(expression_children(ast, ast[id].kind)),
            Self::Type(id) => all.extend(type_children(ast, ast[id].kind)),
        }
        all
    }
}

fn member_children(ast: &Ast, member: ObjectMemberKind) -> Vec<Node> {
    use ObjectMemberKind as M;
    match member {
        M::Property(_) | M::Method(_) => Vec::new(),
        M::Element(value) | M::Spread { value, .. } => vec![Node::Expr(value)],
        M::Entry { key, value } | M::Predicate { condition: key, value } => match value {
            MemberValue::Expr(value) => vec![Node::Expr(key), Node::Expr(value)],
            MemberValue::Bodies(bodies) => {
                [Node::Expr(key)].into_iter().chain(ast[bodies].iter().copied().map(Node::Body)).collect()
            }
        },
        M::When { condition, then, otherwise } => {
            [Node::Expr(condition), Node::Body(then)].into_iter().chain(otherwise.map(Node::Body)).collect()
        }
        M::For { iterable, body, .. } => vec![Node::Expr(iterable), Node::Body(body)],
    }
}

fn expression_children(ast: &Ast, kind: ExprKind) -> Vec<Node> {
    use ExprKind as E;
    let all = |list: &[ExprId]| list.iter().copied().map(Node::Expr).collect::<Vec<_>>();
    let arguments = |args: Option<List<ExprId>>| all(&ast[args.unwrap_or(List::EMPTY)]);
    match kind {
        E::String(id) => (ast[ast[id].parts].iter())
            .filter_map(|part| match part.kind {
                StringPartKind::Interpolation(inner) => Some(Node::Expr(inner)),
                StringPartKind::Text(_) => None,
            })
            .collect(),
        E::Call { args, .. } => arguments(Some(args)),
        E::SuperMember { args, .. } => arguments(args),
        E::Member { receiver, args, .. } => [all(&[receiver]), arguments(args)].concat(),
        E::SuperSubscript(inner)
        | E::NonNull(inner)
        | E::Parenthesized(inner)
        | E::Throw(inner)
        | E::Trace(inner)
        | E::Unary { operand: inner, .. }
        | E::Function { body: inner, .. }
        | E::Read { uri: inner, .. } => all(&[inner]),
        E::Subscript { receiver: left, index: right }
        | E::Binary { left, right, .. }
        | E::Let { value: left, body: right, .. } => all(&[left, right]),
        E::Is { operand, ty } | E::As { operand, ty } => vec![Node::Expr(operand), Node::Type(ty)],
        E::If { condition, then, otherwise } => all(&[condition, then, otherwise]),
        E::New { ty, body } => ty.map(Node::Type).into_iter().chain([Node::Body(body)]).collect(),
        E::Amend { receiver, body } => vec![Node::Expr(receiver), Node::Body(body)],
        _ => Vec::new(),
    }
}

fn type_children(ast: &Ast, kind: TypeKind) -> Vec<Node> {
    let all = |list: List<TypeId>| ast[list].iter().copied().map(Node::Type);
    match kind {
        TypeKind::Declared { args: list, .. } | TypeKind::Union { members: list, .. } => all(list).collect(),
        TypeKind::Nullable(inner) | TypeKind::Parenthesized(inner) => vec![Node::Type(inner)],
        TypeKind::Constrained { base, constraints } => {
            ast[constraints].iter().copied().map(Node::Expr).chain([Node::Type(base)]).collect()
        }
        TypeKind::Function { params, result } => all(params).chain([Node::Type(result)]).collect(),
        _ => Vec::new(),
    }
}
