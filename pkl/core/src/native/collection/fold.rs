//! The members of `List` and `Set` that combine the items into one value.
//! A function listed in a table implements that Pkl member, given the receiver `this` and type-checked arguments.

use super::super::{Table, args};
use super::{empty_error, items, shared};
use crate::error::Result;
use crate::value::Value;
use crate::vm::Vm;

pub(in super::super) static METHODS: Table = shared! {
    "fold" => fold,
    "foldBack" => fold_back,
    "foldIndexed" => fold_indexed,
    "reduce" => reduce,
    "reduceOrNull" => reduce_or_null,
};

fn fold(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    fold_from(vm, this, args[0], 0, args[1])
}

/// Folds the items from index `start` on into `initial` with `operator`.
fn fold_from(vm: &mut Vm<'_>, this: Value, initial: Value, start: usize, operator: Value) -> Result<Value> {
    let rounds = start..items(vm, this).len();
    vm.fold(initial, rounds, |vm, result, position| {
        let item = items(vm, this)[position];
        vm.apply(operator, &[result, item])
    })
}

fn fold_back(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let rounds = (0..items(vm, this).len()).rev();
    vm.fold(args[0], rounds, |vm, result, position| {
        let item = items(vm, this)[position];
        vm.apply(args[1], &[item, result])
    })
}

fn fold_indexed(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let rounds = 0..items(vm, this).len();
    vm.fold(args[0], rounds, |vm, result, position| {
        let item = items(vm, this)[position];
        vm.apply(args[1], &[args::count(position), result, item])
    })
}

fn reduce(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    match items(vm, this).first().copied() {
        Some(first) => fold_from(vm, this, first, 1, args[0]),
        None => Err(empty_error(vm, this)),
    }
}

fn reduce_or_null(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    match items(vm, this).first().copied() {
        Some(first) => fold_from(vm, this, first, 1, args[0]),
        None => Ok(Value::NULL),
    }
}
