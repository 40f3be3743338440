//! Applies unary and binary operators to evaluated operands, and looks up and adds the keys of sets and maps.

use pkl_data::number::Number;
use pkl_data::units::{Amount, Unit};
use std::cmp::Ordering;
use std::sync::Arc;

use super::Vm;
use crate::detail::Detail;
use crate::error::{ErrorCode, Failure, Raised, Result};
use crate::heap::Heap;
use crate::ir::{BinaryOp, UnaryOp};
use crate::mutants::mutant;
use crate::value::Value;

#[cold]
fn overflow() -> Failure {
    Raised::new(ErrorCode::Arithmetic, "Integer overflow.")
}

fn number(value: Value) -> Option<Number> {
    match value {
        Value::Int(value) => Some(Number::Int(value)),
        Value::Float(value) => Some(Number::Float(value)),
        _ => None,
    }
}

/// `a ~/ b` of floats.
fn whole_quotient(a: f64, b: f64) -> Result<Value> {
    match pkl_data::number::checked_i64((a / b).trunc()) {
        Some(whole) => Ok(Value::Int(whole)),
        None => {
            let shown = pkl_data::number::float_to_string(a);
            let message = format!("Cannot convert Float `{shown}` to Int because it is too large.");
            Err(Raised::new(ErrorCode::Arithmetic, message))
        }
    }
}

/// `left ** right` of integers: exact if it fits, a float for a negative exponent.
#[inline(never)]
fn int_power(base: i64, exponent: i64) -> Result<Value> {
    if exponent < 0 {
        #[expect(clippy::cast_precision_loss, reason = "the result is a float by definition")]
        return Ok(Value::Float(libm::pow(base as f64, exponent as f64)));
    }
    let exact = match u32::try_from(exponent) {
        Ok(exponent) => base.checked_pow(exponent),
        // With an exponent this large, only the powers of 0, 1 and -1 fit.
        Err(_) => match base {
            0 | 1 => Some(base),
            -1 => Some(if exponent % 2 == 0 { 1 } else { -1 }),
            _ => None,
        },
    };
    exact.map(Value::Int).ok_or_else(overflow)
}

/// Rounds towards zero, and fails if the result is not an `Int`.
fn truncate_to_int(value: f64) -> Result<Value> {
    match pkl_data::number::checked_i64(value.trunc()) {
        Some(whole) => Ok(Value::Int(whole)),
        None => {
            let shown = pkl_data::number::float_to_string(value);
            let reason = if value.is_finite() { "it is too large" } else { "it is not finite" };
            let message = format!("Cannot convert Float `{shown}` to Int because {reason}.");
            Err(Raised::new(ErrorCode::Arithmetic, message))
        }
    }
}

impl Vm<'_> {
    /// `left op right`, both evaluated.
    pub(crate) fn operate(&mut self, op: BinaryOp, left: Value, right: Value) -> Result<Value> {
        if let (Value::Int(a), Value::Int(b)) = (left, right) {
            return self.operate_ints(op, a, b);
        }
        match op {
            BinaryOp::Equal => return self.equal(left, right).map(Value::boolean),
            BinaryOp::NotEqual => return self.equal(left, right).map(|equal| Value::boolean(!equal)),
            _ => {}
        }
        if let (Some(a), Some(b)) = (number(left), number(right)) {
            return Self::operate_floats(op, a.to_f64(), b.to_f64());
        }
        match self.operate_others(op, left, right)? {
            Some(value) => Ok(value),
            None => Err(self.invalid_operands(op.as_str(), left, right)?),
        }
    }

    #[inline(always)]
    pub(super) fn operate_ints(&mut self, op: BinaryOp, a: i64, b: i64) -> Result<Value> {
        #[expect(clippy::cast_precision_loss, reason = "`/` is a division of floats by definition")]
        match op {
            BinaryOp::Add => a.checked_add(b).map(Value::Int).ok_or_else(overflow),
            BinaryOp::Subtract => a.checked_sub(b).map(Value::Int).ok_or_else(overflow),
            BinaryOp::Multiply => a.checked_mul(b).map(Value::Int).ok_or_else(overflow),
            BinaryOp::Divide => Ok(Value::Float(a as f64 / b as f64)),
            BinaryOp::IntDivide | BinaryOp::Remainder if b == 0 => {
                Err(Raised::new(ErrorCode::Arithmetic, "Division by zero."))
            }
            BinaryOp::IntDivide if mutant!(WholeDivisionFloors) => {
                a.checked_div_euclid(b).map(Value::Int).ok_or_else(overflow)
            }
            BinaryOp::IntDivide => a.checked_div(b).map(Value::Int).ok_or_else(overflow),
            BinaryOp::Remainder => Ok(Value::Int(a.wrapping_rem(b))),
            BinaryOp::Power => int_power(a, b),
            BinaryOp::Less => Ok(Value::boolean(a < b)),
            BinaryOp::Greater => Ok(Value::boolean(a > b)),
            BinaryOp::LessOrEqual => Ok(Value::boolean(a <= b)),
            BinaryOp::GreaterOrEqual => Ok(Value::boolean(a >= b)),
            BinaryOp::Equal => Ok(Value::boolean(a == b)),
            BinaryOp::NotEqual => Ok(Value::boolean(a != b)),
            BinaryOp::And | BinaryOp::Or | BinaryOp::Pipe | BinaryOp::Coalesce => {
                Err(self.invalid_operands(op.as_str(), Value::Int(a), Value::Int(b))?)
            }
        }
    }

    fn operate_floats(op: BinaryOp, a: f64, b: f64) -> Result<Value> {
        Ok(match op {
            BinaryOp::Add => Value::Float(a + b),
            BinaryOp::Subtract => Value::Float(a - b),
            BinaryOp::Multiply => Value::Float(a * b),
            BinaryOp::Divide => Value::Float(a / b),
            BinaryOp::IntDivide => return whole_quotient(a, b),
            BinaryOp::Remainder => Value::Float(a % b),
            BinaryOp::Power => Value::Float(libm::pow(a, b)),
            BinaryOp::Less => Value::boolean(a < b),
            BinaryOp::Greater => Value::boolean(a > b),
            BinaryOp::LessOrEqual => Value::boolean(a <= b),
            BinaryOp::GreaterOrEqual => Value::boolean(a >= b),
            _ => unreachable!("equality and logic are decided before"),
        })
    }

    /// Applies an operator to strings, durations, data sizes or collections; `None` if it is not defined for them.
    fn operate_others(&mut self, op: BinaryOp, left: Value, right: Value) -> Result<Option<Value>> {
        Ok(match (left, right) {
            (Value::String(a), Value::String(b)) => match op {
                BinaryOp::Add => {
                    self.check_room(self.heap.text(a).len() + self.heap.text(b).len())?;
                    Some(Value::String(self.heap.concat(a, b)))
                }
                _ => comparison(op, pkl_data::text::compare(self.heap.text(a), self.heap.text(b))),
            },
            (Value::Duration(a), Value::Duration(b)) => {
                let add = |heap: &mut Heap<'_>, result| Value::Duration(heap.add_duration(result));
                self.operate_amounts(op, *self.heap.duration(a), *self.heap.duration(b), add)?
            }
            (Value::DataSize(a), Value::DataSize(b)) => {
                let add = |heap: &mut Heap<'_>, result| Value::DataSize(heap.add_data_size(result));
                self.operate_amounts(op, *self.heap.data_size(a), *self.heap.data_size(b), add)?
            }
            (Value::Duration(a), _) => scaled(op, *self.heap.duration(a), right)
                .map(|result| Value::Duration(self.heap.add_duration(result))),
            (Value::DataSize(a), _) => scaled(op, *self.heap.data_size(a), right)
                .map(|result| Value::DataSize(self.heap.add_data_size(result))),
            (_, Value::Duration(_) | Value::DataSize(_)) if op == BinaryOp::Multiply => {
                self.operate_others(op, right, left)?
            }
            _ if op == BinaryOp::Add => self.add_collections(left, right)?,
            _ => None,
        })
    }

    /// Applies an operator to two durations or two data sizes. `add` puts a resulting amount on the heap.
    fn operate_amounts<U: Unit>(
        &mut self,
        op: BinaryOp,
        a: Amount<U>,
        b: Amount<U>,
        add: impl FnOnce(&mut Heap<'_>, Amount<U>) -> Value,
    ) -> Result<Option<Value>> {
        Ok(match op {
            BinaryOp::Add => Some(add(&mut self.heap, a.plus(b))),
            BinaryOp::Subtract => Some(add(&mut self.heap, a.minus(b))),
            BinaryOp::Divide => Some(Value::Float(a.ratio(b))),
            BinaryOp::IntDivide => Some(truncate_to_int(a.ratio(b))?),
            _ => comparison(op, a.compare(b)),
        })
    }

    /// `left + right` of lists, sets, maps or bytes. The result has the kind of `left`; `None` if the kinds do not fit.
    fn add_collections(&mut self, left: Value, right: Value) -> Result<Option<Value>> {
        Ok(match (left, right) {
            (Value::List(a), Value::List(_) | Value::Set(_)) => {
                let items = self.collection_items(right).unwrap_or_default();
                self.check_count(self.heap.list(a).len() + items.len())?;
                Some(Value::List(self.heap.extend_list(a, &items)))
            }
            (Value::Set(_), Value::List(_) | Value::Set(_)) => {
                let mut set = left;
                for item in self.collection_items(right).unwrap_or_default() {
                    set = self.set_with(set, item)?;
                }
                Some(set)
            }
            (Value::Map(_), Value::Map(b)) => {
                let keys = self.heap.map_keys(b).to_vec();
                let values = self.heap.map_values(b).to_vec();
                let mut map = left;
                for (key, value) in keys.into_iter().zip(values) {
                    map = self.map_with(map, key, value)?;
                }
                Some(map)
            }
            (Value::Bytes(a), Value::Bytes(b)) => {
                self.check_room(self.heap.bytes_of(a).len() + self.heap.bytes_of(b).len())?;
                let joined = [&**self.heap.bytes_of(a), &**self.heap.bytes_of(b)].concat();
                Some(Value::Bytes(self.heap.add_bytes(joined.into())))
            }
            _ => None,
        })
    }

    /// The items of a `List` or `Set`.
    pub(crate) fn collection_items(&self, value: Value) -> Option<Vec<Value>> {
        match value {
            Value::List(id) => Some(self.heap.list(id).to_vec()),
            Value::Set(id) => Some(self.heap.set(id).to_vec()),
            _ => None,
        }
    }

    /// A set with an item, which it may have already.
    pub(crate) fn set_with(&mut self, set: Value, item: Value) -> Result<Value> {
        let Value::Set(id) = set else { return Ok(set) };
        let hash = self.hash(item)?;
        for (_, candidate) in self.heap.set_candidates(id, hash) {
            if self.same(candidate, item)? {
                return Ok(set);
            }
        }
        Ok(Value::Set(self.heap.grow_set(id, hash, item)))
    }

    /// A map with an entry, whose key it may have already.
    pub(crate) fn map_with(&mut self, map: Value, key: Value, value: Value) -> Result<Value> {
        let Value::Map(id) = map else { return Ok(map) };
        let hash = self.hash(key)?;
        for (position, candidate) in self.heap.map_candidates(id, hash) {
            if self.same(candidate, key)? {
                return Ok(Value::Map(self.heap.change_map(id, hash, position, candidate, Some(value))));
            }
        }
        Ok(Value::Map(self.heap.grow_map(id, hash, key, value)))
    }

    /// The value of a key in a map.
    pub(crate) fn map_get(&mut self, map: crate::value::MapId, key: Value) -> Result<Option<Value>> {
        let hash = self.hash(key)?;
        for (position, candidate) in self.heap.map_candidates(map, hash) {
            if self.same(candidate, key)? {
                return Ok(Some(self.heap.map_value(map, hash, position)));
            }
        }
        Ok(None)
    }

    /// Whether a set has an item.
    pub(crate) fn set_contains(&mut self, set: crate::value::SetId, item: Value) -> Result<bool> {
        let hash = self.hash(item)?;
        for (_, candidate) in self.heap.set_candidates(set, hash) {
            if self.same(candidate, item)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// `-value`, `!value`
    pub(crate) fn unary(&mut self, op: UnaryOp, value: Value) -> Result<Value> {
        match (op, value) {
            (UnaryOp::Not, Value::False) => Ok(Value::True),
            (UnaryOp::Not, Value::True) => Ok(Value::False),
            (UnaryOp::Negate, Value::Int(value)) => value.checked_neg().map(Value::Int).ok_or_else(overflow),
            (UnaryOp::Negate, Value::Float(value)) => Ok(Value::Float(-value)),
            (UnaryOp::Negate, Value::Duration(id)) => {
                let negated = self.heap.duration(id).negated();
                Ok(Value::Duration(self.heap.add_duration(negated)))
            }
            (UnaryOp::Negate, Value::DataSize(id)) => {
                let negated = self.heap.data_size(id).negated();
                Ok(Value::DataSize(self.heap.add_data_size(negated)))
            }
            _ => Err(self.invalid_operand(op.as_str(), value)?),
        }
    }

    /// The error for a unary operator that is not defined for its operand.
    pub(crate) fn invalid_operand(&mut self, op: &str, value: Value) -> Result<Failure> {
        let class = self.class_of(value)?;
        let name = self.class_name(class);
        let shown = self.show_shallow(value)?;
        let message = format!("Operator `{op}` is not defined for operand type `{name}`.\nOperand: {shown}");
        Ok(wrong_operands(message, op, vec![name]))
    }

    /// The error for an operator that rejects its left operand before the right one is evaluated.
    pub(crate) fn invalid_left_operand(&mut self, op: &str, value: Value) -> Result<Failure> {
        let class = self.class_of(value)?;
        let name = self.class_name(class);
        let shown = self.show_shallow(value)?;
        let message =
            format!("Operator `{op}` is not defined for left operand type `{name}`.\nLeft operand: {shown}");
        Ok(wrong_operands(message, op, vec![name]))
    }

    /// The error for a binary operator that is not defined for its operands.
    pub(crate) fn invalid_operands(&mut self, op: &str, left: Value, right: Value) -> Result<Failure> {
        let left_name = self.type_name(left)?;
        let right_name = self.type_name(right)?;
        let left = self.show_shallow(left)?;
        let right = self.show_shallow(right)?;
        let message = format!(
            "Operator `{op}` is not defined for operand types `{left_name}` and `{right_name}`.\nLeft operand : {left}\nRight operand: {right}"
        );
        Ok(wrong_operands(message, op, vec![left_name.into(), right_name.into()]))
    }
}

fn wrong_operands(message: String, operator: &str, operands: Vec<Arc<str>>) -> Failure {
    Raised::new(ErrorCode::InvalidOperands, message)
        .with_detail(Detail::WrongOperands { operator: operator.into(), operands })
}

/// Applies an operator to a duration or data size and a number; `None` if it is not defined for them.
fn scaled<U: Unit>(op: BinaryOp, amount: Amount<U>, by: Value) -> Option<Amount<U>> {
    let by = number(by)?;
    Some(match op {
        BinaryOp::Multiply => amount.times(by),
        BinaryOp::Divide => amount.divided_by(by),
        BinaryOp::IntDivide => Amount { value: amount.divided_by(by).value.trunc(), ..amount },
        BinaryOp::Remainder => amount.remainder(by),
        BinaryOp::Power => amount.power(by),
        _ => return None,
    })
}

/// The result of `<`, `>`, `<=` or `>=` for an ordering; `None` for any other operator.
fn comparison(op: BinaryOp, ordering: Ordering) -> Option<Value> {
    let holds = |wanted: fn(Ordering) -> bool| Some(Value::boolean(wanted(ordering)));
    match op {
        BinaryOp::Less => holds(Ordering::is_lt),
        BinaryOp::Greater => holds(Ordering::is_gt),
        BinaryOp::LessOrEqual => holds(Ordering::is_le),
        BinaryOp::GreaterOrEqual => holds(Ordering::is_ge),
        _ => None,
    }
}
