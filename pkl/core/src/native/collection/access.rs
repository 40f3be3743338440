//! The members of `List` and `Set` that read single items, split, and convert to other collections.
//! A function listed in a table implements that Pkl member, given the receiver `this` and type-checked arguments.

use smallvec::SmallVec;

use super::super::{Table, args};
use super::{empty_error, failure, items, of_same_kind, part, position, position_or_none, shared};
use crate::error::{ErrorCode, Result};
use crate::value::Value;
use crate::vm::Vm;

pub(in super::super) static PROPERTIES: Table = shared! {
    "length" => length,
    "isEmpty" => is_empty,
    "isNotEmpty" => is_not_empty,
    "first" => first,
    "firstOrNull" => first_or_null,
    "rest" => rest,
    "restOrNull" => rest_or_null,
    "last" => last,
    "lastOrNull" => last_or_null,
    "single" => single,
    "singleOrNull" => single_or_null,
};

pub(in super::super) static METHODS: Table = shared! {
    "contains" => contains,
    "startsWith" => starts_with,
    "endsWith" => ends_with,
    "split" => split,
    "splitOrNull" => split_or_null,
    "toList" => to_list,
    "toSet" => to_set,
    "toListing" => to_listing,
    "toDynamic" => to_dynamic,
    "join" => join,
};

fn len(vm: &Vm<'_>, this: Value) -> usize {
    match this {
        Value::Set(id) => vm.heap.set_len(id),
        _ => items(vm, this).len(),
    }
}

fn length(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    Ok(args::count(len(vm, this)))
}

fn is_empty(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    Ok(Value::boolean(len(vm, this) == 0))
}

fn is_not_empty(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    Ok(Value::boolean(len(vm, this) != 0))
}

fn first(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    items(vm, this).first().copied().ok_or_else(|| empty_error(vm, this))
}

fn first_or_null(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    Ok(items(vm, this).first().copied().unwrap_or(Value::NULL))
}

fn rest(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    match items(vm, this).len() {
        0 => Err(empty_error(vm, this)),
        len => part(vm, this, 1, len - 1),
    }
}

fn rest_or_null(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    match items(vm, this).len() {
        0 => Ok(Value::NULL),
        len => part(vm, this, 1, len - 1),
    }
}

fn last(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    items(vm, this).last().copied().ok_or_else(|| empty_error(vm, this))
}

fn last_or_null(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    Ok(items(vm, this).last().copied().unwrap_or(Value::NULL))
}

fn single(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    match *items(vm, this) {
        [only] => Ok(only),
        _ => Err(failure(vm, ErrorCode::InvalidArgument, "Expected a single-element collection.", this)),
    }
}

fn single_or_null(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    match *items(vm, this) {
        [only] => Ok(only),
        _ => Ok(Value::NULL),
    }
}

fn contains(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    if let Value::Set(id) = this {
        return vm.set_contains(id, args[0]).map(Value::boolean);
    }
    args::any(vm, items(vm, this).to_vec(), |vm, item| vm.same(item, args[0]))
}

fn starts_with(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let own = items(vm, this).to_vec();
    let other = items(vm, args[0]).to_vec();
    match own.get(..other.len()) {
        Some(start) => all_same(vm, start, &other),
        None => Ok(Value::False),
    }
}

fn ends_with(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let own = items(vm, this).to_vec();
    let other = items(vm, args[0]).to_vec();
    match own.len().checked_sub(other.len()) {
        Some(start) => all_same(vm, &own[start..], &other),
        None => Ok(Value::False),
    }
}

/// Whether the items at the same positions are equal.
fn all_same(vm: &mut Vm<'_>, left: &[Value], right: &[Value]) -> Result<Value> {
    args::every(vm, left.iter().zip(right), |vm, (&left, &right)| vm.same(left, right))
}

fn split(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let len = items(vm, this).len();
    let at = position(vm, this, args::int(args[0]), 0, len)?;
    split_at(vm, this, at)
}

fn split_or_null(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let len = items(vm, this).len();
    match position_or_none(args::int(args[0]), 0, len) {
        Some(at) => split_at(vm, this, at),
        None => Ok(Value::NULL),
    }
}

/// A `Pair` of the items before `at` and the rest, each a collection of the receiver's kind.
fn split_at(vm: &mut Vm<'_>, this: Value, at: usize) -> Result<Value> {
    let len = items(vm, this).len();
    let pair = (part(vm, this, 0, at)?, part(vm, this, at, len - at)?);
    Ok(Value::Pair(vm.heap.add_pair(pair)))
}

fn to_list(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let items = match this {
        Value::List(_) => return Ok(this),
        _ => items(vm, this).to_vec(),
    };
    Ok(Value::List(vm.heap.add_list(items)))
}

fn to_set(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    match this {
        Value::Set(_) => Ok(this),
        _ => {
            let items = items(vm, this).to_vec();
            vm.make_set(&items)
        }
    }
}

fn to_listing(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let items = items(vm, this).to_vec();
    vm.make_listing(&items)
}

fn to_dynamic(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let items = items(vm, this).to_vec();
    vm.make_dynamic(&[], &[], &items)
}

fn join(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let items = SmallVec::<Value, 4>::from(items(vm, this));
    args::join(vm, &items, args[0])
}

/// The items without those that equal an earlier one.
pub(in super::super) fn distinct(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let items = items(vm, this).to_vec();
    let distinct = vm.make_set(&items)?;
    let distinct = super::items(vm, distinct).to_vec();
    of_same_kind(vm, this, distinct)
}
