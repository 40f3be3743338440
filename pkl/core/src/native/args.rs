//! Helpers for natives. The accessors unwrap arguments, and panic on any other kind of value, because the call has
//! already checked the declared types.

use crate::error::{ErrorCode, Raised, Result};
use crate::value::{ClassId, ListId, MapId, ObjectId, RegexId, SetId, TypeAliasId, Value};
use crate::vm::Vm;
pub(crate) use pkl_data::display::grouped;
use pkl_data::number::Number;
use pkl_data::tree::IntSeq;

macro_rules! take {
    ($($(#[$doc:meta])* $name:ident: $variant:ident => $ty:ty),* $(,)?) => {$(
        $(#[$doc])*
        pub(crate) fn $name(value: Value) -> $ty {
            match value {
                Value::$variant(inner) => inner,
                other => panic!(concat!("the declaration says ", stringify!($variant), ", not {:?}"), other),
            }
        }
    )*};
}

take! {
    /// An `Int`.
    int: Int => i64,
    /// A `List`.
    list: List => ListId,
    /// A `Set`.
    set: Set => SetId,
    /// A `Map`.
    map: Map => MapId,
    /// An object.
    object: Object => ObjectId,
    /// A class.
    class: Class => ClassId,
    /// A type alias.
    alias: TypeAlias => TypeAliasId,
    /// A `Regex`.
    regex: Regex => RegexId,
}

/// An `Int` or `Float`.
pub(crate) fn number(value: Value) -> Number {
    match value {
        Value::Int(value) => Number::Int(value),
        Value::Float(value) => Number::Float(value),
        other => panic!("the declaration says Number, not {other:?}"),
    }
}

/// An `Int` or `Float`, as a float.
pub(crate) fn float(value: Value) -> f64 {
    number(value).to_f64()
}

/// The parts of a `Pair`.
pub(crate) fn pair(vm: &Vm<'_>, value: Value) -> (Value, Value) {
    match value {
        Value::Pair(id) => *vm.heap.pair(id),
        other => panic!("the declaration says Pair, not {other:?}"),
    }
}

/// A number as a value.
pub(crate) fn from_number(number: Number) -> Value {
    match number {
        Number::Int(value) => Value::Int(value),
        Number::Float(value) => Value::Float(value),
    }
}

/// The opposite of a `Boolean`.
pub(crate) fn negated(value: Value) -> Value {
    Value::boolean(!value.is_true())
}

/// A count as an `Int`.
pub(crate) fn count(count: usize) -> Value {
    Value::Int(i64::try_from(count).unwrap_or(i64::MAX))
}

/// The index of the last of so many, -1 if there is none.
pub(crate) fn last_index(count: usize) -> Value {
    Value::Int(i64::try_from(count).unwrap_or(i64::MAX) - 1)
}

/// A count as messages show it.
pub(crate) fn grouped_count(count: usize) -> String {
    grouped(i64::try_from(count).unwrap_or(i64::MAX))
}

/// A count that a program gives, zero or above.
pub(crate) fn positive_count(value: Value) -> Result<usize> {
    let number = int(value);
    if number < 0 {
        return Err(not_positive(number));
    }
    Ok(usize::try_from(number).unwrap_or(usize::MAX))
}

/// The error that a number is below zero.
pub(crate) fn not_positive(number: i64) -> crate::error::Failure {
    let message = format!("Expected a positive number, but got `{}`.", grouped(number));
    Raised::new(ErrorCode::InvalidArgument, message)
}

/// The texts of values with a separator between them.
pub(crate) fn join(vm: &mut Vm<'_>, items: &[Value], separator: Value) -> Result<Value> {
    vm.build_string(|vm, joined| {
        for (position, &item) in items.iter().enumerate() {
            vm.tick()?;
            if position > 0 {
                joined.push_str(vm.str(separator));
            }
            match item {
                Value::String(id) => joined.push_str(vm.heap.text(id)),
                Value::False => joined.push_str("false"),
                Value::True => joined.push_str("true"),
                other => joined.push_str(&vm.library_text(other)?),
            }
            vm.check_count(joined.len() / size_of::<Value>())?;
        }
        Ok(())
    })
}

/// Applies `function` to each item, and returns the results.
pub(crate) fn applied(vm: &mut Vm<'_>, items: &[Value], function: Value) -> Result<Vec<Value>> {
    let mut results = Vec::with_capacity(items.len());
    for &item in items {
        vm.tick()?;
        results.push(vm.apply(function, &[item])?);
    }
    Ok(results)
}

/// The first item that passes `test`. The limits of time and memory are checked before each.
pub(crate) fn find<'ir, T: Copy>(
    vm: &mut Vm<'ir>,
    items: impl IntoIterator<Item = T>,
    mut test: impl FnMut(&mut Vm<'ir>, T) -> Result<bool>,
) -> Result<Option<T>> {
    for item in items {
        vm.tick()?;
        if test(vm, item)? {
            return Ok(Some(item));
        }
    }
    Ok(None)
}

/// Whether some item passes `test`, as a `Boolean`.
pub(crate) fn any<'ir, T: Copy>(
    vm: &mut Vm<'ir>,
    items: impl IntoIterator<Item = T>,
    test: impl FnMut(&mut Vm<'ir>, T) -> Result<bool>,
) -> Result<Value> {
    Ok(Value::boolean(find(vm, items, test)?.is_some()))
}

/// Whether all items pass `test`, as a `Boolean`.
pub(crate) fn every<'ir, T: Copy>(
    vm: &mut Vm<'ir>,
    items: impl IntoIterator<Item = T>,
    mut test: impl FnMut(&mut Vm<'ir>, T) -> Result<bool>,
) -> Result<Value> {
    any(vm, items, |vm, item| Ok(!test(vm, item)?)).map(negated)
}

/// Whether no two values are the same.
pub(crate) fn is_distinct(vm: &mut Vm<'_>, items: &[Value]) -> Result<bool> {
    let distinct = vm.make_set(items)?;
    Ok(vm.heap.set(set(distinct)).len() == items.len())
}

/// Keeps the first item for each distinct result of `selector`.
pub(crate) fn distinct_by(vm: &mut Vm<'_>, items: &[Value], selector: Value) -> Result<Vec<Value>> {
    let mut seen = vm.make_set(&[])?;
    let mut distinct = Vec::new();
    for &item in items {
        vm.tick()?;
        let key = vm.apply(selector, &[item])?;
        if !vm.set_contains(set(seen), key)? {
            seen = vm.set_with(seen, key)?;
            distinct.push(item);
        }
    }
    Ok(distinct)
}

impl Vm<'_> {
    /// The text of a `String`.
    pub(crate) fn str(&self, value: Value) -> &str {
        match value {
            Value::String(id) => self.heap.text(id),
            other => panic!("the declaration says String, not {other:?}"),
        }
    }

    /// The numbers of an `IntSeq`.
    pub(crate) fn int_seq(&self, value: Value) -> IntSeq {
        match value {
            Value::IntSeq(id) => *self.heap.int_seq(id),
            other => panic!("the declaration says IntSeq, not {other:?}"),
        }
    }

    /// Applies a predicate, and fails unless it returns a `Boolean`.
    pub(crate) fn holds<const N: usize>(&mut self, function: Value, args: &[Value; N]) -> Result<bool> {
        match self.apply_in_loop(function, args)? {
            Value::False => Ok(false),
            Value::True => Ok(true),
            other => Err(self.not_of_class(crate::vm::Known::Boolean, other)?),
        }
    }
}
