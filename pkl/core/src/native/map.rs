//! The members of `Map`.
//! A function listed in a table implements that Pkl member, given the receiver `this` and type-checked arguments.
//! `tick` enforces the time and memory limits in loops.

use super::{Table, args, typed};
use crate::error::Result;
use crate::heap::Heap;
use crate::value::Value;
use crate::vm::{Known, Vm};

pub(super) static METHODS: Table = &[
    ("pkl.base#Map.getOrNull", get_or_null),
    ("pkl.base#Map.containsKey", contains_key),
    ("pkl.base#Map.containsValue", contains_value),
    ("pkl.base#Map.put", put),
    ("pkl.base#Map.remove", remove),
    ("pkl.base#Map.filter", filter),
    ("pkl.base#Map.fold", fold),
    ("pkl.base#Map.map", map),
    ("pkl.base#Map.mapKeys", map_keys),
    ("pkl.base#Map.mapValues", map_values),
    ("pkl.base#Map.flatMap", flat_map),
    ("pkl.base#Map.every", every),
    ("pkl.base#Map.any", any),
    ("pkl.base#Map.toMap", to_map),
    ("pkl.base#Map.toDynamic", to_dynamic),
    ("pkl.base#Map.toTyped", to_typed),
    ("pkl.base#Map.toMapping", to_mapping),
];

pub(super) static PROPERTIES: Table = &[
    ("pkl.base#Map.length", length),
    ("pkl.base#Map.isEmpty", is_empty),
    ("pkl.base#Map.isNotEmpty", |vm, this, args| is_empty(vm, this, args).map(args::negated)),
    ("pkl.base#Map.keys", keys),
    ("pkl.base#Map.values", values),
    ("pkl.base#Map.entries", entries),
];

/// The entries of a map in order.
fn pairs(vm: &Vm<'_>, map: Value) -> Vec<(Value, Value)> {
    let id = args::map(map);
    vm.heap.map_keys(id).iter().copied().zip(vm.heap.map_values(id).iter().copied()).collect()
}

fn length(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    Ok(args::count(vm.heap.map_len(args::map(this))))
}

fn is_empty(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    Ok(Value::boolean(vm.heap.map_len(args::map(this)) == 0))
}

fn keys(_: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    Ok(Value::Set(Heap::key_set(args::map(this))))
}

fn values(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let values = vm.heap.map_values(args::map(this)).to_vec();
    Ok(Value::List(vm.heap.add_list(values)))
}

fn entries(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let pairs = pairs(vm, this);
    let entries = pairs.into_iter().map(|pair| Value::Pair(vm.heap.add_pair(pair))).collect();
    Ok(Value::List(vm.heap.add_list(entries)))
}

fn get_or_null(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    Ok(vm.map_get(args::map(this), args[0])?.unwrap_or(Value::NULL))
}

fn contains_key(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    Ok(Value::boolean(vm.map_get(args::map(this), args[0])?.is_some()))
}

fn contains_value(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    args::any(vm, vm.heap.map_values(args::map(this)).to_vec(), |vm, value| vm.same(value, args[0]))
}

fn put(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    vm.map_with(this, args[0], args[1])
}

fn remove(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let map = args::map(this);
    let hash = vm.hash(args[0])?;
    for (position, candidate) in vm.heap.map_candidates(map, hash) {
        if vm.same(candidate, args[0])? {
            return Ok(Value::Map(vm.heap.change_map(map, hash, position, candidate, None)));
        }
    }
    Ok(this)
}

fn filter(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let mut kept = Vec::new();
    for (key, value) in pairs(vm, this) {
        vm.tick()?;
        if vm.holds(args[0], &[key, value])? {
            kept.push((key, value));
        }
    }
    vm.make_map(&kept)
}

fn fold(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let rounds = pairs(vm, this);
    vm.fold(args[0], rounds, |vm, result, (key, value)| vm.apply(args[1], &[result, key, value]))
}

fn map(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let mut mapped = Vec::new();
    for (key, value) in pairs(vm, this) {
        vm.tick()?;
        let result = vm.apply(args[0], &[key, value])?;
        mapped.push(vm.expect_pair(result)?);
    }
    vm.make_map(&mapped)
}

fn map_keys(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let mut mapped = Vec::new();
    for (key, value) in pairs(vm, this) {
        vm.tick()?;
        mapped.push((vm.apply(args[0], &[key, value])?, value));
    }
    vm.make_map(&mapped)
}

fn map_values(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let mut mapped = vm.heap.copy_map(args::map(this));
    for (key, value) in mapped.keys.iter().zip(&mut mapped.values) {
        *value = vm.apply_in_loop(args[0], &[*key, *value])?;
    }
    Ok(Value::Map(vm.heap.add_map_buffer(mapped)))
}

fn flat_map(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let mut joined = Vec::new();
    for (key, value) in pairs(vm, this) {
        vm.tick()?;
        let result = vm.apply(args[0], &[key, value])?;
        if !matches!(result, Value::Map(_)) {
            return Err(vm.not_of_class(Known::Map, result)?);
        }
        joined.extend(pairs(vm, result));
        vm.check_count(joined.len())?;
    }
    vm.make_map(&joined)
}

fn every(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    args::every(vm, pairs(vm, this), |vm, (key, value)| vm.holds(args[0], &[key, value]))
}

fn any(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    args::any(vm, pairs(vm, this), |vm, (key, value)| vm.holds(args[0], &[key, value]))
}

fn to_map(_: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    Ok(this)
}

/// Makes a `Dynamic` in which string keys become properties, and other keys entries.
fn to_dynamic(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let mut properties = Vec::new();
    let mut entries = Vec::new();
    for (key, value) in pairs(vm, this) {
        match key {
            Value::String(id) => properties.push((vm.store.symbol(vm.heap.text(id)), value)),
            _ => entries.push((key, value)),
        }
    }
    vm.make_dynamic(&properties, &entries, &[])
}

/// The key that makes the defaults of `toTyped`'s result follow its other properties, as after `new`. Pkl has no way to
/// get such an instance of a class that is known only at run time. The official evaluator ignores the key.
const LATE_BOUND: &str = "$lateBound";

/// `toTyped(class)`: an instance whose visible declared properties are set from the string keys.
fn to_typed(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let class = args::class(args[0]);
    typed::check_typed(vm, class)?;
    let mut properties = Vec::new();
    let mut is_late_bound = false;
    for (key, value) in pairs(vm, this) {
        if let Value::String(id) = key {
            is_late_bound |= vm.heap.text(id) == LATE_BOUND;
            let name = vm.store.symbol(vm.heap.text(id));
            if typed::is_converted(vm, class, name) {
                properties.push((name, value));
            }
        }
    }
    let typed = vm.make_typed(class, &properties);
    if !is_late_bound {
        // The other properties keep the values that they have in a plain instance of the class.
        let given: Vec<_> = properties.iter().map(|(name, _)| *name).collect();
        vm.settle_defaults(args::object(typed), &given);
    }
    Ok(typed)
}

fn to_mapping(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let pairs = pairs(vm, this);
    vm.make_mapping(&pairs)
}
