//! The objects that annotations stand for.

use pkl_parser::ast::{self, Ast, ExprKind, ObjectMemberKind, PropertyValue, StringPartKind};
use std::sync::Arc;

use super::{Known, Resolved, Vm};
use crate::error::{ErrorCode, Failure, Raised, Result};
use crate::ir::{Code, Scope};
use crate::value::{ModuleId, Value};

impl<'ir> Vm<'ir> {
    /// The objects that annotations stand for, made once per evaluation.
    ///
    /// Annotations of one module that are written alike are one object, if they hold nothing but constants: a schema
    /// says the same of thousands of properties, and nothing can tell two equal objects apart.
    pub(crate) fn annotation_objects(
        &mut self,
        module: ModuleId,
        scope: &Arc<Scope>,
        annotations: ast::List<ast::Annotation>,
    ) -> Result<Vec<Value>> {
        let ir = self.module(module).ir;
        let mut objects = Vec::with_capacity(annotations.len());
        for annotation in &ir.ast[annotations] {
            let (text, place) = ((module, annotation.span.text(&ir.source)), (module, annotation.span.start));
            if let Some(&known) =
                self.checks.equal_annotations.get(&text).or_else(|| self.checks.annotations.get(&place))
            {
                objects.push(known);
                continue;
            }
            let code = self.store.annotation_code(ir, annotation, scope);
            let object = self.annotation_object(module, code, annotation)?;
            if is_constant(&ir.ast, annotation) {
                self.checks.equal_annotations.insert(text, object);
            } else {
                self.checks.annotations.insert(place, object);
            }
            objects.push(object);
        }
        Ok(objects)
    }

    fn annotation_object(
        &mut self,
        module: ModuleId,
        code: &'ir Code,
        annotation: &ast::Annotation,
    ) -> Result<Value> {
        let located = |error: Failure| error.locate(code.module, annotation.span);
        let class = match self.resolve_type(code, 0).map_err(located)? {
            Some(Resolved::Class(class)) => Some(class),
            _ => None,
        };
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
