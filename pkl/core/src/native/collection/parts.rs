//! The members of `List` and `Set` that take or drop items at either end.
//! A function listed in a table implements that Pkl member, given the receiver `this` and type-checked arguments.

use super::super::{Table, args};
use super::{items, part, shared};
use crate::error::Result;
use crate::value::Value;
use crate::vm::Vm;

pub(in super::super) static METHODS: Table = shared! {
    "take" => take,
    "takeLast" => take_last,
    "takeWhile" => take_while,
    "takeLastWhile" => take_last_while,
    "drop" => drop_first,
    "dropLast" => drop_last,
    "dropWhile" => drop_while,
    "dropLastWhile" => drop_last_while,
};

/// How many items there are and how many of them an argument asks for.
fn lengths(vm: &Vm<'_>, this: Value, args: &[Value]) -> Result<(usize, usize)> {
    let len = items(vm, this).len();
    Ok((len, args::positive_count(args[0])?.min(len)))
}

fn take(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let (_, count) = lengths(vm, this, args)?;
    part(vm, this, 0, count)
}

fn take_last(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let (len, count) = lengths(vm, this, args)?;
    part(vm, this, len - count, count)
}

fn drop_first(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let (len, count) = lengths(vm, this, args)?;
    part(vm, this, count, len - count)
}

fn drop_last(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let (len, count) = lengths(vm, this, args)?;
    part(vm, this, 0, len - count)
}

/// How many items from the start satisfy a predicate.
fn prefix(vm: &mut Vm<'_>, this: Value, predicate: Value) -> Result<usize> {
    let all = items(vm, this).to_vec();
    let failing = args::find(vm, 0..all.len(), |vm, position| Ok(!vm.holds(predicate, &[all[position]])?))?;
    Ok(failing.unwrap_or(all.len()))
}

/// The number of items, and the start of the longest suffix whose items all satisfy `predicate`.
fn before_suffix(vm: &mut Vm<'_>, this: Value, predicate: Value) -> Result<(usize, usize)> {
    let all = items(vm, this).to_vec();
    let positions = (0..all.len()).rev();
    let failing = args::find(vm, positions, |vm, position| Ok(!vm.holds(predicate, &[all[position]])?))?;
    Ok((all.len(), failing.map_or(0, |position| position + 1)))
}

fn take_while(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let count = prefix(vm, this, args[0])?;
    part(vm, this, 0, count)
}

fn drop_while(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let count = prefix(vm, this, args[0])?;
    let len = items(vm, this).len();
    part(vm, this, count, len - count)
}

fn take_last_while(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let (len, start) = before_suffix(vm, this, args[0])?;
    part(vm, this, start, len - start)
}

fn drop_last_while(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let (_, start) = before_suffix(vm, this, args[0])?;
    part(vm, this, 0, start)
}
