//! The members of `List` and `Set` that look for items that satisfy a predicate.
//! A function listed in a table implements that Pkl member, given the receiver `this` and type-checked arguments.
//! `tick` enforces the time and memory limits in loops.

use super::super::{Table, args};
use super::{items, no_match, of_same_kind, shared};
use crate::error::Result;
use crate::value::Value;
use crate::vm::Vm;

pub(in super::super) static METHODS: Table = shared! {
    "find" => find,
    "findOrNull" => find_or_null,
    "findLast" => find_last,
    "findLastOrNull" => find_last_or_null,
    "count" => count,
    "every" => every,
    "any" => any,
    "partition" => partition,
};

/// The first item that satisfies a predicate, and its index.
pub(in super::super) fn search(
    vm: &mut Vm<'_>,
    this: Value,
    predicate: Value,
) -> Result<Option<(usize, Value)>> {
    let indexed = items(vm, this).to_vec().into_iter().enumerate();
    args::find(vm, indexed, |vm, (_, item)| vm.holds(predicate, &[item]))
}

/// The last item that satisfies a predicate, and its index.
pub(in super::super) fn search_back(
    vm: &mut Vm<'_>,
    this: Value,
    predicate: Value,
) -> Result<Option<(usize, Value)>> {
    let indexed = items(vm, this).to_vec().into_iter().enumerate().rev();
    args::find(vm, indexed, |vm, (_, item)| vm.holds(predicate, &[item]))
}

fn find(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    search(vm, this, args[0])?.map(|(_, item)| item).ok_or_else(|| no_match(vm, this))
}

fn find_or_null(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    Ok(search(vm, this, args[0])?.map_or(Value::NULL, |(_, item)| item))
}

fn find_last(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    search_back(vm, this, args[0])?.map(|(_, item)| item).ok_or_else(|| no_match(vm, this))
}

fn find_last_or_null(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    Ok(search_back(vm, this, args[0])?.map_or(Value::NULL, |(_, item)| item))
}

fn count(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let mut count = 0;
    for item in items(vm, this).to_vec() {
        vm.tick()?;
        if vm.holds(args[0], &[item])? {
            count += 1;
        }
    }
    Ok(args::count(count))
}

fn every(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    args::every(vm, items(vm, this).to_vec(), |vm, item| vm.holds(args[0], &[item]))
}

fn any(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    Ok(Value::boolean(search(vm, this, args[0])?.is_some()))
}

fn partition(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let mut held = Vec::new();
    let mut others = Vec::new();
    for item in items(vm, this).to_vec() {
        vm.tick()?;
        if vm.holds(args[0], &[item])? { held.push(item) } else { others.push(item) }
    }
    let pair = (of_same_kind(vm, this, held)?, of_same_kind(vm, this, others)?);
    Ok(Value::Pair(vm.heap.add_pair(pair)))
}
