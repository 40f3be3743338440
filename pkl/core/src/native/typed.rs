//! The members of `Typed`, and those that it shares with `Dynamic`.
//! A function listed in a table implements that Pkl member, given the receiver `this` and type-checked arguments.

use pkl_parser::Symbol;
use pkl_parser::ast::ModifierKind;

use super::{Table, args};
use crate::error::{ErrorCode, Raised, Result};
use crate::heap::PropertyKey;
use crate::ir::MemberSource;
use crate::value::{ClassId, ObjectId, Value};
use crate::vm::{Known, MemberKey, Vm};

pub(super) static METHODS: Table = &[
    ("pkl.base#Typed.hasProperty", has_property),
    ("pkl.base#Typed.getProperty", get_property),
    ("pkl.base#Typed.getPropertyOrNull", get_property_or_null),
    ("pkl.base#Typed.toDynamic", to_dynamic),
    ("pkl.base#Typed.toMap", to_map),
];

pub(super) fn has_property(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let name = vm.store.symbol(vm.str(args[0]));
    let object = args::object(this);
    // Classes, aliases and imports have slots but are not properties. External properties have no slot.
    let declares = match vm.heap.find_property(object, PropertyKey::Named(name)) {
        Some(index) => !matches!(
            vm.heap.slot(index).member.source,
            MemberSource::Class(_) | MemberSource::Alias(_) | MemberSource::Import(_)
        ),
        None => vm.heap.properties_of(vm.heap.object(object).class).contains_key(&name),
    };
    Ok(Value::boolean(declares))
}

pub(super) fn get_property(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let name = vm.store.symbol(vm.str(args[0]));
    vm.read_property(this, name)
}

pub(super) fn get_property_or_null(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let name = vm.store.symbol(vm.str(args[0]));
    Ok(vm.find_property(this, name)?.unwrap_or(Value::NULL))
}

/// The names of the visible properties of an object.
pub(super) fn property_names(vm: &mut Vm<'_>, object: ObjectId) -> Vec<Symbol> {
    let names = vm.members_of(object).into_iter().filter_map(|(key, _)| match key {
        MemberKey::Property(name) => Some(name),
        _ => None,
    });
    names.collect()
}

/// Makes a `Dynamic` whose properties are read lazily from the receiver's visible ones.
fn to_dynamic(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let source = args::object(this);
    let dynamic = vm.make_dynamic(&[], &[], &[])?;
    let names = property_names(vm, source);
    vm.forward_properties(args::object(dynamic), source, names);
    Ok(dynamic)
}

pub(super) fn to_map(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let pairs = vm.forced_members(args::object(this), |vm, key, value| match key {
        MemberKey::Property(name) => Some((vm.heap.string(vm.text_of(name)), value)),
        MemberKey::Entry(key) => Some((key, value)),
        // The elements aren't in the map, but they are read.
        MemberKey::Element(_) => None,
    })?;
    vm.make_map(&pairs)
}

/// Fails unless `toTyped` can instantiate `class`.
pub(super) fn check_typed(vm: &mut Vm<'_>, class: ClassId) -> Result<()> {
    if !vm.is_kind(class, Known::Typed)? {
        let name = vm.class_name(class);
        let message = format!("Class `{name}` is not a subtype of `Typed`.");
        return Err(Raised::new(ErrorCode::InvalidArgument, message));
    }
    vm.check_instantiable(class)
}

/// Whether `toTyped` sets a property: one that the class declares and doesn't hide.
pub(super) fn is_converted(vm: &Vm<'_>, class: ClassId, name: Symbol) -> bool {
    vm.heap
        .properties_of(class)
        .get(&name)
        .is_some_and(|property| !property.modifiers.contains(ModifierKind::Hidden))
}
