//! Lowering: translates syntax trees to the intermediate representation (IR), and resolves names to scopes. A name that
//! cannot be resolved is an error only when it is evaluated, as the language requires.

mod body;
mod expr;
mod module;
mod outline;
mod parents;
mod types;

pub(crate) use body::{Arguments, lower_body};
pub(crate) use module::{Source, lower_class, lower_module};
pub(crate) use outline::Outline;

use pkl_parser::ast::{self, Ast};
use pkl_parser::{Interner, Span, Symbol};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use crate::ir::{
    Barrier, Code, Expr, ExprIx, Inferred, IrId, Lambda, LambdaCode, LazyBody, Member, MemberSource, Method,
    MethodCode, MethodKind, Names, Parameter, Scope, ScopeKind, Site, Ty, TyIx,
};

/// Numbers that are unique in a store.
#[derive(Debug, Default)]
pub(crate) struct Numbers {
    sites: AtomicU32,
    locals: AtomicU32,
}

impl Numbers {
    /// Allocates a `Site`: the key under which an evaluation caches something about one place in the code.
    pub(crate) fn site(&self) -> Site {
        Site(self.sites.fetch_add(1, Ordering::Relaxed))
    }

    /// Allocates the key of a `local` property.
    pub(crate) fn local(&self) -> u32 {
        self.locals.fetch_add(1, Ordering::Relaxed)
    }
}

/// The module that is being lowered, and the shared tables that lowering needs.
#[derive(Clone, Copy)]
pub(crate) struct Context<'a> {
    pub(crate) module: IrId,
    pub(crate) ast: &'a Ast,
    pub(crate) numbers: &'a Numbers,
    /// The names of the base module, unless it is the base module that is lowered.
    pub(crate) base: Option<&'a Names>,
    pub(crate) words: &'a Words,
}

/// Names that the language itself gives a meaning.
#[derive(Debug)]
pub(crate) struct Words {
    pub(crate) list: Symbol,
    pub(crate) set: Symbol,
    pub(crate) map: Symbol,
    pub(crate) bytes: Symbol,
    pub(crate) default: Symbol,
}

impl Words {
    pub(crate) fn new(interner: &Interner) -> Self {
        Self {
            list: interner.intern("List"),
            set: interner.intern("Set"),
            map: interner.intern("Map"),
            bytes: interner.intern("Bytes"),
            default: interner.intern("default"),
        }
    }
}

/// Makes one piece of code.
struct Lowerer<'a> {
    cx: Context<'a>,
    code: Code,
    scope: Arc<Scope>,
    /// The next free variable.
    next: u32,
    /// The name of the property whose code it is.
    property: Option<Symbol>,
}

impl<'a> Lowerer<'a> {
    fn new(cx: Context<'a>, scope: Arc<Scope>, first_slot: u32) -> Self {
        let code = Code {
            module: cx.module,
            exprs: Vec::new(),
            spans: Vec::new(),
            types: Vec::new(),
            type_spans: Vec::new(),
            root: 0,
            ty: None,
            frame_size: first_slot,
        };
        Self { cx, code, scope, next: first_slot, property: None }
    }

    fn push(&mut self, expr: Expr, span: Span) -> ExprIx {
        push_first_alone(&mut self.code.exprs, expr);
        push_first_alone(&mut self.code.spans, span);
        u32::try_from(self.code.exprs.len() - 1)
            .expect("a bounded source has fewer nodes than u32 has numbers")
    }

    fn push_type(&mut self, ty: Ty, span: Span) -> TyIx {
        push_first_alone(&mut self.code.types, ty);
        push_first_alone(&mut self.code.type_spans, span);
        u32::try_from(self.code.types.len() - 1)
            .expect("a bounded source has fewer nodes than u32 has numbers")
    }

    /// Allocates a frame slot for a variable, and brings its name into scope.
    fn declare(&mut self, name: Option<Symbol>) -> u32 {
        let slot = self.take_slot();
        self.scope = self.scope.inside(ScopeKind::Variable { name, slot });
        slot
    }

    /// Allocates the next frame slot without naming it.
    fn take_slot(&mut self) -> u32 {
        let slot = self.next;
        self.next += 1;
        self.code.frame_size = self.code.frame_size.max(self.next);
        slot
    }

    /// Runs `lower` with the scope and variables of now, and forgets what it declared.
    fn scoped<T>(&mut self, lower: impl FnOnce(&mut Self) -> T) -> T {
        let scope = Arc::clone(&self.scope);
        let next = self.next;
        let result = lower(self);
        self.scope = scope;
        self.next = next;
        result
    }

    /// Lowers the parameters' types, then declares the parameters as variables.
    fn parameters(&mut self, list: ast::List<ast::Parameter>) -> Box<[Parameter]> {
        let parameters = &self.cx.ast[list];
        // The types cannot see the parameters, but their constraints need slots, which must not be the parameters'.
        let first = self.next;
        for _ in parameters {
            self.take_slot();
        }
        let lowered: Vec<Parameter> = parameters
            .iter()
            .map(|parameter| Parameter {
                name: parameter.name.map(|name| name.symbol),
                ty: parameter.ty.map(|ty| self.ty(ty)),
            })
            .collect();
        self.next = first;
        for parameter in &lowered {
            self.declare(parameter.name);
        }
        lowered.into()
    }

    /// The scope for a lambda that is written here, in which the frame's variables are captured.
    fn captured_scope(&self) -> Arc<Scope> {
        captured(&self.scope, self.next, 0)
    }

    /// Records an object body with its scope, to be lowered on first use.
    fn lazy_body(&self, body: ast::BodyId) -> Box<LazyBody> {
        Box::new(LazyBody {
            module: self.cx.module,
            ast: body,
            scope: Arc::clone(&self.scope),
            visible: self.next,
            body: std::sync::OnceLock::new(),
            unapplied: std::sync::OnceLock::new(),
        })
    }

    fn finish(mut self, root: ExprIx) -> Code {
        self.code.root = root;
        self.code
    }
}

/// Adds an item, the first without room for more: most pieces of code are a constant or a type's name.
fn push_first_alone<T>(items: &mut Vec<T>, item: T) {
    if items.is_empty() {
        items.reserve_exact(1);
    }
    items.push(item);
}

/// Marks the variables of `scope` as captured, if it has any in the slots from `base` up to `visible`.
fn captured(scope: &Arc<Scope>, visible: u32, base: u32) -> Arc<Scope> {
    if visible == base { Arc::clone(scope) } else { scope.inside(ScopeKind::Captured { base }) }
}

/// The scope of a member's code and declared type.
fn member_scope(member: &Member) -> Arc<Scope> {
    match member.name {
        Some(name) if member.modifiers.contains(ast::ModifierKind::Const) => {
            member.scope.inside(ScopeKind::Barrier(Barrier::Const(name)))
        }
        _ => Arc::clone(&member.scope),
    }
}

/// The code of a member's value.
pub(crate) fn lower_member(cx: Context<'_>, member: &Member) -> Code {
    let mut lowerer = Lowerer::new(cx, member_scope(member), 0);
    lowerer.property = member.name;
    let root = match member.source {
        MemberSource::Expr(expr) => lowerer.expr_in(expr, Inferred::Member),
        MemberSource::Matched(expr) => lowerer.expr(expr),
        MemberSource::Bodies(bodies) => {
            // `default { … }` amends a function, and its keys, conditions and iterated values belong to that.
            if member.name == Some(cx.words.default) && lowerer.scope.is_body() {
                lowerer.scope = lowerer.scope.inside(ScopeKind::Function);
            }
            // `name { … } { … }` amends the inherited value with each body in turn.
            let mut value = lowerer.push(Expr::Inherited, member.name_span);
            for &body in &cx.ast[bodies] {
                let lazy = lowerer.lazy_body(body);
                value = lowerer.push(Expr::Amend { receiver: value, body: lazy }, member.name_span);
            }
            value
        }
        _ => lowerer.push(Expr::TypeDefault, member.name_span),
    };
    lowerer.finish(root)
}

/// The code of a member's declared type.
pub(crate) fn lower_member_type(cx: Context<'_>, member: &Member) -> Option<Code> {
    Some(lower_type(cx, &member_scope(member), member.ty?))
}

/// The code of a type that stands alone.
pub(crate) fn lower_type(cx: Context<'_>, scope: &Arc<Scope>, ty: ast::TypeId) -> Code {
    let mut lowerer = Lowerer::new(cx, Arc::clone(scope), 0);
    let ty = lowerer.ty(ty);
    lowerer.code.ty = Some(ty);
    let root = lowerer.push(Expr::Null, Span::default());
    lowerer.finish(root)
}

/// The code of an expression that stands alone.
pub(crate) fn lower_expression(cx: Context<'_>, scope: &Arc<Scope>, expr: ast::ExprId) -> Code {
    let mut lowerer = Lowerer::new(cx, Arc::clone(scope), 0);
    let root = lowerer.expr_in(expr, Inferred::Unknown);
    lowerer.finish(root)
}

/// The code of an annotation: the object it stands for.
pub(crate) fn lower_annotation(cx: Context<'_>, scope: &Arc<Scope>, annotation: &ast::Annotation) -> Code {
    let scope = scope.inside(ScopeKind::Barrier(Barrier::Annotation));
    let mut lowerer = Lowerer::new(cx, scope, 0);
    let ty = lowerer.ty(annotation.ty);
    let body = annotation.body.map(|body| lowerer.lazy_body(body));
    let root = lowerer.push(Expr::New { ty, body }, annotation.span);
    lowerer.finish(root)
}

/// The code of a method.
pub(crate) fn lower_method(cx: Context<'_>, method: &Method) -> MethodCode {
    let declared = &cx.ast[method.ast];
    let mut scope = Arc::clone(method.scope.get().expect("a method's scope is set with its class"));
    if method.modifiers.contains(ast::ModifierKind::Const) {
        scope = scope.inside(ScopeKind::Barrier(Barrier::Const(method.name)));
    }
    if !declared.type_params.is_empty() {
        let names = cx.ast[declared.type_params].iter().map(|parameter| parameter.name.symbol).collect();
        scope = scope.inside(ScopeKind::TypeParameters { names, alias: false });
    }
    let mut lowerer = Lowerer::new(cx, scope, 0);
    let params = lowerer.parameters(declared.params);
    let result = declared.return_type.map(|ty| lowerer.ty(ty));
    let root = match method.kind {
        MethodKind::Expr(body) => {
            let inferred = result.map_or(Inferred::Dynamic, Inferred::Type);
            lowerer.expr_in(body, inferred)
        }
        MethodKind::External | MethodKind::Abstract => lowerer.push(Expr::Null, method.span),
    };
    MethodCode { params, result, code: lowerer.finish(root) }
}

/// The parameters and code of a function literal.
pub(crate) fn lower_lambda(cx: Context<'_>, lambda: &Lambda) -> LambdaCode {
    let mut lowerer = Lowerer::new(cx, Arc::clone(&lambda.scope), 0);
    let params = lowerer.parameters(lambda.params);
    let root = lowerer.expr_in(lambda.body, Inferred::Unknown);
    let code = lowerer.finish(root);
    let is_plain = code.frame_size as usize == params.len() && params.iter().all(|param| param.ty.is_none());
    LambdaCode { params, is_plain, captures: code.exprs.iter().any(Expr::may_use_captured), code }
}
