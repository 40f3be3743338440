//! Checks a value against a union type, and words the error if it matches none of the alternatives.

use super::types::{Mode, is_type_mismatch, wrong_type};
use super::{Frame, Resolved, Vm};
use crate::error::{Failure, Result};
use crate::ir::{Code, Ty, TyIx};
use crate::mutants::mutant;
use crate::value::{ClassId, Value};

impl<'ir> Vm<'ir> {
    /// Checks a value against each alternative in turn, and returns it as checked by the first that matches.
    pub(super) fn check_union(
        &mut self,
        value: Value,
        code: &'ir Code,
        ty: TyIx,
        members: &'ir [TyIx],
        frame: &Frame<'ir>,
        mode: Mode,
    ) -> Result<Value> {
        // To choose between `Listing<A>` and `Listing<B>`, say, the items must be checked at once.
        let decided_by_members = matches!(value, Value::Object(_) | Value::List(_) | Value::Map(_))
            && matches!(mode, Mode::Lazy { .. })
            && self.is_ambiguous(code, members, &mut Vec::new())?;
        let tried = if decided_by_members { Mode::Eager } else { mode };
        let class = self.class_of(value)?;
        let mut reasons = Vec::new();
        for &member in if mutant!(UnionFirstOnly) { &members[..1] } else { members } {
            // Skip a class that cannot match, which saves formatting an error that would be dropped.
            if matches!(code.types[member as usize], Ty::Named { .. })
                && self.is_obvious_mismatch(code, member, class)
            {
                continue;
            }
            let depth = self.depth;
            let top = self.stack.len();
            match self.check_in(value, code, member, frame, tried) {
                Ok(_) if decided_by_members => return self.check_in(value, code, member, frame, mode),
                Ok(checked) => return Ok(checked),
                Err(error) if is_type_mismatch(&error) => {
                    // Undo what the failed check left behind, and keep its error for the hint.
                    self.depth = depth;
                    self.stack.truncate(top);
                    reasons.push((member, error));
                }
                Err(error) => return Err(error),
            }
        }
        reasons.retain(|(member, _)| !self.is_obvious_mismatch(code, *member, class));
        if !reasons.is_empty() {
            return self.union_reasons(value, code, ty, &reasons);
        }
        Err(self.union_mismatch(value, code, ty)?)
    }

    /// Whether only the members of a collection tell which of a union's types it has: a class is there twice with type
    /// arguments. Nested unions, nullable types and aliases are looked into, constrained types are not.
    fn is_ambiguous(&mut self, code: &'ir Code, members: &[TyIx], seen: &mut Vec<ClassId>) -> Result<bool> {
        for &member in members {
            let is_repeated = match &code.types[member as usize] {
                Ty::Union { members, .. } => self.is_ambiguous(code, members, seen)?,
                Ty::Nullable(inner) => self.is_ambiguous(code, &[*inner], seen)?,
                Ty::Named { args, .. } => match self.resolve_type(code, member)? {
                    Some(Resolved::Class(class)) if !args.is_empty() => {
                        let is_repeated = seen.contains(&class);
                        seen.push(class);
                        is_repeated
                    }
                    Some(Resolved::Alias(alias)) => {
                        self.check_stack()?;
                        let target = self.store.alias_type(self.heap.alias(alias).ir);
                        self.is_ambiguous(target, target.ty.as_slice(), seen)?
                    }
                    _ => false,
                },
                _ => false,
            };
            if is_repeated {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Always fails, with an error whose hint says why each of the plausible alternatives in `reasons` did not match.
    fn union_reasons(
        &mut self,
        value: Value,
        code: &'ir Code,
        ty: TyIx,
        reasons: &[(TyIx, Failure)],
    ) -> Result<Value> {
        let source = &self.store.module(code.module).source;
        let text = code.type_spans[ty as usize].text(source);
        let class = self.class_of(value)?;
        let name = self.class_name(class);
        let shown = self.show_shallow(value)?;
        let message =
            format!("Expected value of type `{text}`, but got a different `{name}`.\nValue: {shown}");
        let told: Vec<String> = reasons
            .iter()
            .map(|(member, error)| {
                let text = code.type_spans[*member as usize].text(source);
                let reason = error.message.replace('\n', "\n  ");
                format!("* Value is not of type `{text}` because:\n  {reason}")
            })
            .collect();
        Err(wrong_type(message, text, name).with_hint(told.join("\n\n")))
    }

    /// The error for a value that matches neither a union nor a string literal type, without reasons.
    pub(super) fn union_mismatch(&mut self, value: Value, code: &'ir Code, ty: TyIx) -> Result<Failure> {
        if let Some(text) = literal_union_text(code, ty) {
            if !matches!(value, Value::String(_)) {
                return self.mismatch_text(&text, value);
            }
            let shown = self.show_shallow(value)?;
            let message = format!("Expected value of type `{text}`, but got `{shown}`.");
            return Ok(wrong_type(message, &text, "String".into()));
        }
        let module = self.store.module(code.module);
        let text = code.type_spans[ty as usize].text(&module.source).to_owned();
        let class = self.class_of(value)?;
        let name = self.class_name(class);
        let shown = self.show_shallow(value)?;
        let got = match &code.types[ty as usize] {
            Ty::Union { .. } if value.is_null() => "`null`".to_owned(),
            _ => format!("type `{name}`"),
        };
        let message = format!("Expected value of type `{text}`, but got {got}.\nValue: {shown}");
        Ok(wrong_type(message, &text, name))
    }

    /// Whether a failed check against `ty` needs no explanation, because the value's `class` or the literal differs.
    fn is_obvious_mismatch(&mut self, code: &'ir Code, ty: TyIx, class: ClassId) -> bool {
        match &code.types[ty as usize] {
            Ty::StringLiteral(_)
            | Ty::Union { literals: Some(_), .. }
            | Ty::Function { .. }
            | Ty::Module(_) => true,
            Ty::Named { .. } => match self.resolve_type(code, ty) {
                Ok(Some(Resolved::Class(wanted))) => !self.is_subclass(class, wanted),
                _ => false,
            },
            _ => false,
        }
    }
}

/// A union of string literals as messages show it.
fn literal_union_text(code: &Code, ty: TyIx) -> Option<String> {
    let Ty::Union { members, literals: Some(_), .. } = &code.types[ty as usize] else { return None };
    let literals = members.iter().map(|&member| match &code.types[member as usize] {
        Ty::StringLiteral(text) => pkl_data::literal::plain(text),
        other => unreachable!("a member of a union of literals is one, not {other:?}"),
    });
    Some(literals.collect::<Vec<_>>().join("|"))
}
