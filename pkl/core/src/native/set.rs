//! The members of `Set` that `List` lacks.
//! A function listed in a table implements that Pkl member, given the receiver `this` and type-checked arguments.
//! `tick` enforces the time and memory limits in loops.

use super::{Table, args};
use crate::error::Result;
use crate::value::Value;
use crate::vm::Vm;

pub(super) static METHODS: Table =
    &[("pkl.base#Set.intersect", intersect), ("pkl.base#Set.difference", difference)];

/// The items that both sets have, in the order of the shorter one.
fn intersect(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let length = |set| vm.heap.set(args::set(set)).len();
    let (shorter, longer) = if length(args[0]) < length(this) { (args[0], this) } else { (this, args[0]) };
    filter_by_membership(vm, shorter, longer, true)
}

fn difference(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    filter_by_membership(vm, this, args[0], false)
}

/// The items that another set has, or those that it lacks.
fn filter_by_membership(vm: &mut Vm<'_>, this: Value, other: Value, contained: bool) -> Result<Value> {
    let mut items = Vec::new();
    for item in vm.heap.set(args::set(this)).to_vec() {
        vm.tick()?;
        if vm.set_contains(args::set(other), item)? == contained {
            items.push(item);
        }
    }
    vm.make_set(&items)
}
