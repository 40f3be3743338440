//! The members of `Dynamic`.
//! A function listed in a table implements that Pkl member, given the receiver `this` and type-checked arguments.

use super::{Table, args, listing, typed};
use crate::error::Result;
use crate::value::Value;
use crate::vm::Vm;

pub(super) static METHODS: Table = &[
    ("pkl.base#Dynamic.length", listing::length),
    ("pkl.base#Dynamic.hasProperty", typed::has_property),
    ("pkl.base#Dynamic.getProperty", typed::get_property),
    ("pkl.base#Dynamic.getPropertyOrNull", typed::get_property_or_null),
    ("pkl.base#Dynamic.toMap", typed::to_map),
    ("pkl.base#Dynamic.toList", to_list),
    ("pkl.base#Dynamic.toTyped", to_typed),
];

fn to_list(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let elements = vm.elements(args::object(this))?;
    Ok(Value::List(vm.heap.add_list(elements)))
}

/// `toTyped(class)`: an instance whose visible declared properties are read lazily from the receiver.
fn to_typed(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let class = args::class(args[0]);
    typed::check_typed(vm, class)?;
    let source = args::object(this);
    let names = typed::property_names(vm, source);
    let converted: Vec<_> = names.into_iter().filter(|name| typed::is_converted(vm, class, *name)).collect();
    let typed = vm.new_instance(class);
    // The other properties keep the values that they have in a plain instance of the class.
    vm.settle_defaults(typed, &converted);
    vm.forward_properties(typed, source, converted);
    Ok(Value::Object(typed))
}
