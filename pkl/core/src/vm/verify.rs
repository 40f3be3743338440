//! Verifies the types and annotations that a module declares before it is rendered, whether or not they are used.
//! The objects of annotations are created only to report their errors.

use super::{Resolved, Vm};
use crate::error::{ErrorCode, Failure, Raised, Result};
use crate::ir::{AliasIr, Code, Ty, TyIx};
use crate::value::{ModuleId, ObjectId, TypeAliasId};

impl<'ir> Vm<'ir> {
    /// Verifies the module that an object stands for, and those it builds on.
    pub(crate) fn verify(&mut self, object: ObjectId) -> Result<()> {
        let mut current = self.module_with_object(object);
        while let Some(module) = current {
            let ir = self.module(module).ir;
            // The standard library is trusted, and each module is verified once.
            if ir.uri.starts_with("pkl:") || !self.checks.verified.insert(module) {
                break;
            }
            let object = self.module_object(module)?;
            self.verify_declarations(module, object).map_err(|error| error.leave(|| ir.name.to_string()))?;
            current = self.module(module).base;
        }
        Ok(())
    }

    /// Verifies one module's annotations, aliases, own members and classes.
    fn verify_declarations(&mut self, module: ModuleId, object: ObjectId) -> Result<()> {
        let ir = self.module(module).ir;
        if let Some(decl) = ir.ast.root().decl {
            self.annotation_objects(module, &ir.scope, decl.annotations)?;
        }
        for position in 0..ir.aliases.len() {
            let alias = self.alias_at(module, position);
            self.verify_alias(alias)?;
            let declared = &ir.ast[ir.aliases[position].ast];
            self.annotation_objects(module, &ir.scope, declared.annotations)?;
        }
        let class = self.heap.object(object).class;
        // An amending module has its parent's class, so its own members are taken from its IR.
        if self.module(module).base.is_none() || self.heap.class(class).module == module {
            self.verify_members(module, self.heap.class(class).ir)?;
        } else {
            self.verify_members(module, &ir.class)?;
        }
        for position in 0..ir.classes.len() {
            let class = self.class_at(module, position)?;
            if let Some(id) = ir.classes[position].ast {
                self.annotation_objects(module, &ir.scope, ir.ast[id].annotations)?;
            }
            self.verify_members(module, self.heap.class(class).ir)?;
        }
        Ok(())
    }

    /// Fails if an alias contains itself, by way of the aliases of its module. No other module is loaded for this.
    pub(super) fn check_acyclic(&mut self, alias: TypeAliasId, way: &mut Vec<TypeAliasId>) -> Result<()> {
        if self.checks.acyclic.contains(&alias) {
            return Ok(());
        }
        self.check_stack()?;
        let ir = self.heap.alias(alias).ir;
        let module = self.heap.alias(alias).module;
        let code = self.store.alias_type(ir);
        let mut pending = Vec::from_iter(code.ty);
        way.push(alias);
        while let Some(ty) = pending.pop() {
            match &code.types[ty as usize] {
                Ty::Named { path, args, .. } => {
                    pending.extend(args);
                    let mut aliases = self.module(module).ir.aliases.iter();
                    let Some(position) = aliases.position(|other| **path == [other.name]) else { continue };
                    let next = self.alias_at(module, position);
                    if way.contains(&next) {
                        return Err(cyclic(ir));
                    }
                    self.check_acyclic(next, way)?;
                }
                Ty::Nullable(inner) | Ty::Constrained { base: inner, .. } => pending.push(*inner),
                Ty::Union { members, .. } => pending.extend(members),
                Ty::Function { params, result } => pending.extend(params.iter().chain([result])),
                _ => {}
            }
        }
        way.pop();
        self.checks.acyclic.insert(alias);
        Ok(())
    }

    /// Verifies the declared types and the annotations of a class's properties and methods.
    fn verify_members(&mut self, module: ModuleId, class: &'ir crate::ir::ClassIr) -> Result<()> {
        let ir = self.module(module).ir;
        let members = self.store.class_members(ir, class);
        for member in &members.properties {
            if let Some(code) = self.store.member_type(member) {
                self.verify_types(code)?;
            }
            if let Some(id) = member.ast {
                self.annotation_objects(module, &ir.scope, ir.ast[id].annotations)?;
            }
        }
        for method in &members.methods {
            let lowered = self.store.method_code(method);
            for ty in lowered.params.iter().filter_map(|param| param.ty).chain(lowered.result) {
                self.verify_type(&lowered.code, ty)?;
            }
            self.annotation_objects(module, &ir.scope, ir.ast[method.ast].annotations)?;
        }
        Ok(())
    }

    /// Verifies the type that `code` was lowered from, including its `Reference<…>` arguments.
    fn verify_types(&mut self, code: &'ir Code) -> Result<()> {
        let Some(ty) = code.ty else { return Ok(()) };
        self.verify_type(code, ty)?;
        self.verify_referents(code, ty)
    }

    /// Fails unless each name in a type resolves, and has either no type arguments or the right number.
    fn verify_type(&mut self, code: &'ir Code, ty: TyIx) -> Result<()> {
        let all = |vm: &mut Self, types: &[TyIx]| types.iter().try_for_each(|&ty| vm.verify_type(code, ty));
        match &code.types[ty as usize] {
            Ty::Named { args, .. } => {
                let wanted = match self.resolve_type(code, ty)? {
                    Some(Resolved::Class(class)) => self.heap.class(class).ir.type_parameters.len(),
                    Some(Resolved::Alias(alias)) => self.heap.alias(alias).ir.type_parameters.len(),
                    None => 0,
                };
                if !args.is_empty() && args.len() != wanted {
                    let message = format!("Expected {wanted} type argument(s) but got {}.", args.len());
                    return Err(Raised::new(ErrorCode::InvalidDeclaration, message)
                        .locate(code.module, code.type_spans[ty as usize]));
                }
                all(self, args)
            }
            Ty::Nullable(inner) | Ty::Constrained { base: inner, .. } => self.verify_type(code, *inner),
            Ty::Union { members, .. } => all(self, members),
            Ty::Function { params, result } => {
                all(self, params)?;
                self.verify_type(code, *result)
            }
            Ty::Unknown
            | Ty::Nothing
            | Ty::Module(_)
            | Ty::StringLiteral(_)
            | Ty::AliasParameter(_)
            | Ty::Variable(_) => Ok(()),
        }
    }

    /// Verifies an alias's type, and fails if the alias is cyclic.
    fn verify_alias(&mut self, alias: TypeAliasId) -> Result<()> {
        self.check_acyclic(alias, &mut Vec::new())?;
        let code = self.store.alias_type(self.heap.alias(alias).ir);
        self.verify_types(code)?;
        // `check_acyclic` stays within one module. Follow direct aliases of aliases across modules too.
        let mut seen = vec![alias];
        loop {
            let current = seen[seen.len() - 1];
            let code = self.store.alias_type(self.heap.alias(current).ir);
            let ty = code.ty.expect("the code of a type has a type");
            match self.resolve_type(code, ty)? {
                Some(Resolved::Alias(next)) if seen.contains(&next) => {
                    return Err(cyclic(self.heap.alias(current).ir));
                }
                Some(Resolved::Alias(next)) => seen.push(next),
                _ => return Ok(()),
            }
        }
    }
}

fn cyclic(alias: &AliasIr) -> Failure {
    Raised::new(ErrorCode::InvalidDeclaration, "Type alias definitions must not be cyclic.")
        .locate(alias.module, alias.span)
}
