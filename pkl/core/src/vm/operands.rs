//! Finds the values that made a condition false, by evaluating its parts again.

use super::{Frame, MemberRef, Vm};
use crate::error::Result;
use crate::ir::{BinaryOp, Code, Expr, ExprIx, MemberSource, UnaryOp};
use crate::value::{ObjectId, Value};

/// A part of an expression, with its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operand {
    /// Its code.
    pub source: String,
    /// Its value, on one line.
    pub value: String,
}

impl<'ir> Vm<'ir> {
    /// The operands of the comparisons and calls that decide the value of an element, except for literals.
    pub(crate) fn operands_of(&mut self, object: ObjectId, place: MemberRef) -> Result<Vec<Operand>> {
        if let Some((original, inner)) = self.viewed(object, place) {
            return self.operands_of(original, inner);
        }
        let slot = *self.slot_at(place);
        let (MemberRef::Element(_, position), MemberSource::Expr(_)) = (place, slot.member.source) else {
            return Ok(Vec::new());
        };
        let code = self.store.member_code(slot.member);
        let frame = Frame {
            this: Value::Object(object),
            owner: slot.definer,
            env: slot.env,
            base: self.push_frame(code.frame_size),
            key: Value::Int(i64::from(position)),
            member: Some(slot.member),
            alias: None,
        };
        let mut found = Vec::new();
        self.add_deciding(code, code.root, &frame, &mut found)?;
        Ok(found)
    }

    /// Adds the operands of the part of a condition that decides it.
    fn add_deciding(
        &mut self,
        code: &'ir Code,
        ix: ExprIx,
        frame: &Frame<'ir>,
        found: &mut Vec<Operand>,
    ) -> Result<()> {
        let operands = match &code.exprs[ix as usize] {
            Expr::Let { slot, value, body, .. } => {
                let value = self.eval(code, *value, frame)?;
                self.stack[frame.base + *slot as usize] = value;
                return self.add_deciding(code, *body, frame, found);
            }
            Expr::If { condition, then, otherwise } => {
                let branch = if self.eval_condition(code, *condition, frame)? { then } else { otherwise };
                return self.add_deciding(code, *branch, frame, found);
            }
            Expr::Unary { op: UnaryOp::Not, operand } => {
                return self.add_deciding(code, *operand, frame, found);
            }
            Expr::Binary { op: op @ (BinaryOp::And | BinaryOp::Or), left, right } => {
                let whole = self.eval_condition(code, ix, frame)?;
                // A false `&&` or a true `||` is decided by the first side that has its value, and any other by both.
                let first = self.eval_condition(code, *left, frame)?;
                if first == whole {
                    self.add_deciding(code, *left, frame, found)?;
                }
                if first == (*op == BinaryOp::And) {
                    self.add_deciding(code, *right, frame, found)?;
                }
                return Ok(());
            }
            Expr::Binary { left, right, .. } => vec![*left, *right],
            Expr::CallMethod { receiver, args, .. } => [&[*receiver], &args[..]].concat(),
            Expr::CallLexical { args, .. } | Expr::CallLocal { args, .. } => args.to_vec(),
            Expr::Property { receiver: operand, .. } | Expr::Is { operand, .. } => vec![*operand],
            _ => Vec::new(),
        };
        for operand in operands {
            let value = self.eval(code, operand, frame)?;
            if matches!(value, Value::Function(_)) {
                continue;
            }
            // The condition need not have read every member, so one may fail.
            let value = self.attempt(|vm| vm.show(value)).or_else(|_| self.show_shallow(value))?;
            let source = code.spans[operand as usize].text(&self.store.module(code.module).source);
            let operand = Operand { source: source.to_owned(), value };
            if operand.source != operand.value && !found.contains(&operand) {
                found.push(operand);
            }
        }
        Ok(())
    }
}
