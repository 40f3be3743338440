//! The members of `List` and `Set` that build a collection item by item.
//! A function listed in a table implements that Pkl member, given the receiver `this` and type-checked arguments.
//! `tick` enforces the time and memory limits in loops.

use super::super::{Table, args};
use super::{expect_collection, few_of_same_kind, items, of_same_kind, shared};
use crate::error::{ErrorCode, Raised, Result};
use crate::heap::Few;
use crate::value::Value;
use crate::vm::{Known, Vm};

pub(in super::super) static METHODS: Table = shared! {
    "filter" => filter,
    "filterNonNull" => filter_non_null,
    "filterIndexed" => filter_indexed,
    "filterIsInstance" => filter_is_instance,
    "map" => map,
    "mapIndexed" => map_indexed,
    "mapNonNull" => map_non_null,
    "mapNonNullIndexed" => map_non_null_indexed,
    "flatMap" => |vm, this, args| flat_mapped(vm, this, args[0], false),
    "flatMapIndexed" => |vm, this, args| flat_mapped(vm, this, args[0], true),
    "flatten" => flatten,
    "add" => add,
    "repeat" => repeat,
    "reverse" => reverse,
    "zip" => zip,
    "toMap" => to_map,
    "groupBy" => group_by,
};

/// Applies `function` to each item, with the index as first argument if `indexed` is set.
#[inline(always)]
fn applied(vm: &mut Vm<'_>, this: Value, function: Value, indexed: bool) -> Result<Few> {
    let mut all = Few::from(items(vm, this));
    for (position, item) in all.iter_mut().enumerate() {
        *item = if indexed {
            vm.apply(function, &[args::count(position), *item])?
        } else {
            vm.apply_in_loop(function, &[*item])?
        };
    }
    Ok(all)
}

fn map(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let results = applied(vm, this, args[0], false)?;
    few_of_same_kind(vm, this, results)
}

fn map_indexed(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let results = applied(vm, this, args[0], true)?;
    few_of_same_kind(vm, this, results)
}

fn map_non_null(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let mut results = applied(vm, this, args[0], false)?;
    results.retain(|result| !result.is_null());
    few_of_same_kind(vm, this, results)
}

fn map_non_null_indexed(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let mut results = applied(vm, this, args[0], true)?;
    results.retain(|result| !result.is_null());
    few_of_same_kind(vm, this, results)
}

/// Applies `function` to each item, with its index if `indexed` is set, and concatenates the resulting collections.
fn flat_mapped(vm: &mut Vm<'_>, this: Value, function: Value, indexed: bool) -> Result<Value> {
    let mut joined = Vec::new();
    for (position, item) in items(vm, this).to_vec().into_iter().enumerate() {
        vm.tick()?;
        let result = if indexed {
            vm.apply(function, &[args::count(position), item])?
        } else {
            vm.apply(function, &[item])?
        };
        joined.extend(expect_collection(vm, result)?);
        vm.check_count(joined.len())?;
    }
    of_same_kind(vm, this, joined)
}

fn flatten(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let mut joined = Vec::new();
    for item in items(vm, this).to_vec() {
        vm.tick()?;
        let inner = match item {
            Value::Object(object) if vm.is_known(vm.heap.object(object).class, Known::Listing) => {
                Some(vm.elements(object)?)
            }
            _ => vm.collection_items(item),
        };
        let Some(inner) = inner else {
            let shown = vm.show_shallow(item)?;
            let message =
                format!("Cannot flatten a collection containing a non-collection element.\nElement: {shown}");
            return Err(Raised::new(ErrorCode::InvalidArgument, message));
        };
        joined.extend(inner);
        vm.check_count(joined.len())?;
    }
    of_same_kind(vm, this, joined)
}

fn filter(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let count = items(vm, this).len();
    let mut kept = Few::new();
    for position in 0..count {
        let item = items(vm, this)[position];
        if vm.holds(args[0], &[item])? {
            kept.push(item);
        }
    }
    if kept.len() == count { Ok(this) } else { few_of_same_kind(vm, this, kept) }
}

fn filter_non_null(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let kept = items(vm, this).iter().copied().filter(|item| !item.is_null()).collect();
    of_same_kind(vm, this, kept)
}

fn filter_indexed(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let mut kept = Vec::new();
    for (position, item) in items(vm, this).to_vec().into_iter().enumerate() {
        vm.tick()?;
        if vm.holds(args[0], &[args::count(position), item])? {
            kept.push(item);
        }
    }
    of_same_kind(vm, this, kept)
}

fn filter_is_instance(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let wanted = args::class(args[0]);
    let mut kept = Vec::new();
    for item in items(vm, this).to_vec() {
        let class = vm.class_of(item)?;
        if vm.is_subclass(class, wanted) {
            kept.push(item);
        }
    }
    of_same_kind(vm, this, kept)
}

fn add(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    match this {
        Value::List(id) => Ok(Value::List(vm.heap.extend_list(id, args))),
        _ => vm.set_with(this, args[0]),
    }
}

fn repeat(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let count = args::positive_count(args[0])?;
    let all = items(vm, this).to_vec();
    vm.check_count(all.len().saturating_mul(count))?;
    Ok(Value::List(vm.heap.add_list(all.repeat(count))))
}

fn reverse(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let reversed = items(vm, this).iter().rev().copied().collect();
    Ok(Value::List(vm.heap.add_list(reversed)))
}

fn zip(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let left = items(vm, this).to_vec();
    let right = expect_collection(vm, args[0])?;
    let pairs = left.into_iter().zip(right).map(|pair| Value::Pair(vm.heap.add_pair(pair))).collect();
    of_same_kind(vm, this, pairs)
}

fn to_map(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let mut pairs = Vec::new();
    for item in items(vm, this).to_vec() {
        vm.tick()?;
        pairs.push((vm.apply(args[0], &[item])?, vm.apply(args[1], &[item])?));
    }
    vm.make_map(&pairs)
}

fn group_by(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    // The map holds the positions of the groups until these are complete.
    let mut positions = vm.make_map(&[])?;
    let mut groups: Vec<(Value, Vec<Value>)> = Vec::new();
    for item in items(vm, this).to_vec() {
        vm.tick()?;
        let key = vm.apply(args[0], &[item])?;
        match vm.map_get(args::map(positions), key)? {
            Some(Value::Int(position)) => {
                let position = usize::try_from(position).expect("a position in `groups`");
                groups[position].1.push(item);
            }
            _ => {
                positions = vm.map_with(positions, key, args::count(groups.len()))?;
                groups.push((key, vec![item]));
            }
        }
    }
    let mut pairs = Vec::with_capacity(groups.len());
    for (key, group) in groups {
        pairs.push((key, of_same_kind(vm, this, group)?));
    }
    vm.make_map(&pairs)
}
