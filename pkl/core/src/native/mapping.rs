//! The members of `Mapping`, whose values are evaluated when they are read.
//! A function listed in a table implements that Pkl member, given the receiver `this` and type-checked arguments.

use super::{Table, args};
use crate::error::Result;
use crate::value::Value;
use crate::vm::{MemberRef, Vm};

pub(super) static METHODS: Table = &[
    ("pkl.base#Mapping.containsKey", contains_key),
    ("pkl.base#Mapping.containsValue", contains_value),
    ("pkl.base#Mapping.getOrNull", get_or_null),
    ("pkl.base#Mapping.fold", fold),
    ("pkl.base#Mapping.every", every),
    ("pkl.base#Mapping.any", any),
    ("pkl.base#Mapping.toMap", to_map),
];

pub(super) static PROPERTIES: Table = &[
    ("pkl.base#Mapping.isEmpty", is_empty),
    ("pkl.base#Mapping.isNotEmpty", |vm, this, args| is_empty(vm, this, args).map(args::negated)),
    ("pkl.base#Mapping.length", length),
    ("pkl.base#Mapping.keys", keys),
];

/// The keys of a mapping and where their values are.
fn places(vm: &Vm<'_>, this: Value) -> Vec<(Value, MemberRef)> {
    let Some(items) = vm.heap.object(args::object(this)).items else { return Vec::new() };
    let keys = vm.heap.items(items).keys.iter().copied();
    keys.zip(0..).map(|(key, position)| (key, MemberRef::Entry(items, position))).collect()
}

fn len(vm: &Vm<'_>, this: Value) -> usize {
    vm.heap.object(args::object(this)).items.map_or(0, |items| vm.heap.items(items).keys.len())
}

fn length(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    Ok(args::count(len(vm, this)))
}

fn is_empty(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    Ok(Value::boolean(len(vm, this) == 0))
}

/// The keys as a `Set`, which is cached in the mapping.
fn keys(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    vm.cached_from_items(
        args::object(this),
        |items| &mut items.key_set,
        |vm| {
            let keys: Vec<Value> = places(vm, this).into_iter().map(|(key, _)| key).collect();
            vm.make_set(&keys)
        },
    )
}

fn contains_key(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    Ok(Value::boolean(vm.find_item(args::object(this), args[0])?.is_some()))
}

fn contains_value(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    args::any(vm, places(vm, this), |vm, (_, place)| {
        let value = vm.force(args::object(this), place)?;
        vm.same(value, args[0])
    })
}

fn get_or_null(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    Ok(vm.item(args::object(this), args[0])?.unwrap_or(Value::NULL))
}

fn fold(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let rounds = vm.entries(args::object(this))?;
    vm.fold(args[0], rounds, |vm, result, (key, value)| vm.apply(args[1], &[result, key, value]))
}

fn every(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    args::every(vm, places(vm, this), |vm, (key, place)| {
        let value = vm.force(args::object(this), place)?;
        vm.holds(args[0], &[key, value])
    })
}

fn any(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    args::any(vm, places(vm, this), |vm, (key, place)| {
        let value = vm.force(args::object(this), place)?;
        vm.holds(args[0], &[key, value])
    })
}

/// Evaluates all entries into a `Map`, which is cached in the mapping.
fn to_map(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    vm.cached_from_items(
        args::object(this),
        |items| &mut items.collection,
        |vm| {
            let entries = vm.entries(args::object(this))?;
            vm.make_map(&entries)
        },
    )
}
