//! The objects that annotations stand for.

use pkl_parser::ast::{self, Ast, ExprKind, ObjectMemberKind, PropertyValue, StringPartKind};
use std::sync::Arc;

use super::{Known, Vm};
use crate::error::{ErrorCode, Failure, Raised, Result};
use crate::heap::Few;
use crate::ir::Scope;
use crate::value::{ModuleId, Value};

impl Vm<'_> {
    /// The objects that annotations stand for, made once per evaluation.
    ///
    /// Annotations of one module that are written alike are one object, if they hold nothing but constants: a schema
    /// says the same of thousands of properties. So they are equal without a look at their members, and an error in one
    /// has its place in the first.
    #[inline(always)]
    pub(crate) fn annotation_objects(
        &mut self,
        module: ModuleId,
        scope: &Arc<Scope>,
        annotations: ast::List<ast::Annotation>,
    ) -> Result<Few> {
        let ir = self.module(module).ir;
        let mut objects = Few::new();
        for annotation in &ir.ast[annotations] {
            objects.push(match self.module(module).annotations.get(annotation.span.text(&ir.source)) {
                Some(&known) => known,
                None => self.own_annotation(module, scope, annotation)?,
            });
        }
        Ok(objects)
    }

    /// Creates an annotation's object, and caches it: by its text if it is constant, otherwise by its place.
    #[inline(never)]
    fn own_annotation(
        &mut self,
        module: ModuleId,
        scope: &Arc<Scope>,
        annotation: &ast::Annotation,
    ) -> Result<Value> {
        let ir = self.module(module).ir;
        let place = (module, annotation.span.start);
        if let Some(&known) = self.checks.annotations.get(&place) {
            return Ok(known);
        }
        let object = self.annotation_object(module, scope, annotation)?;
        self.heap.pin();
        if is_constant(&ir.ast, annotation) {
            self.modules[module.index()].annotations.insert(annotation.span.text(&ir.source), object);
        } else {
            self.checks.annotations.insert(place, object);
        }
        Ok(object)
    }

    /// Checks that an annotation names a subclass of `Annotation`, and evaluates it in its module.
    fn annotation_object(
        &mut self,
        module: ModuleId,
        scope: &Arc<Scope>,
        annotation: &ast::Annotation,
    ) -> Result<Value> {
        let code = self.store.annotation_code(self.module(module).ir, annotation, scope);
        let located = |error: Failure| error.locate(code.module, annotation.span);
        // The annotation's type is the first type in its code.
        let resolved = self.resolve_type(code, 0).map_err(located)?;
        let class = resolved.map_or(Ok(None), |named| self.class_behind(named)).map_err(located)?;
        let base = self.known(Known::Annotation)?;
        if !class.is_some_and(|class| self.is_subclass(class, base)) {
            return Err(located(Raised::new(ErrorCode::TypeMismatch, "Expected an annotation class.")));
        }
        let object = self.module_object(module)?;
        self.eval_in_module(code, module, object)
    }
}

/// Whether an annotation sets properties to constants, and does nothing else.
fn is_constant(ast: &Ast, annotation: &ast::Annotation) -> bool {
    let Some(body) = annotation.body else { return true };
    let sets_constant = |member: &ast::ObjectMember| {
        let ObjectMemberKind::Property(id) = member.kind else { return false };
        let property = &ast[id];
        let PropertyValue::Expr(value) = property.value else { return false };
        property.modifiers.is_empty() && property.ty.is_none() && is_literal(ast, value)
    };
    ast[body].params.is_empty() && ast[ast[body].members].iter().all(sets_constant)
}

/// Whether an expression is a constant by itself.
fn is_literal(ast: &Ast, expr: ast::ExprId) -> bool {
    match ast[expr].kind {
        ExprKind::Null | ExprKind::Bool(_) | ExprKind::Int(_) | ExprKind::Float(_) => true,
        ExprKind::String(id) => {
            let mut parts = ast[ast[id].parts].iter();
            parts.all(|part| matches!(part.kind, StringPartKind::Text(_)))
        }
        _ => false,
    }
}
