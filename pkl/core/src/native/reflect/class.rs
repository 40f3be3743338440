//! The members of `pkl:reflect`'s mirrors of classes and type aliases. An unfilled mirror gets its slots only when they
//! are needed.

use pkl_parser::Symbol;
use pkl_parser::ast::ModifierKind;
use rustc_hash::FxHashSet;

use super::super::{Table, args};
use super::{Generic, Mirror, by_name, member, mirror, module_ir, reflected, types, unfilled_mirror};
use crate::error::Result;
use crate::value::{ClassId, Value};
use crate::vm::Vm;

pub(in super::super) static METHODS: Table = &[("pkl.reflect#Class.isSubclassOf", is_subclass_of)];

pub(in super::super) static PROPERTIES: Table = &[
    ("pkl.reflect#TypeDeclaration.enclosingDeclaration", enclosing_declaration),
    ("pkl.reflect#Class.reflectee", reflectee),
    ("pkl.reflect#Class.typeParameters", type_parameters),
    ("pkl.reflect#Class.superclass", superclass),
    ("pkl.reflect#Class.supertype", supertype),
    ("pkl.reflect#Class.properties", properties),
    ("pkl.reflect#Class.allProperties", all_properties),
    ("pkl.reflect#Class.methods", methods),
    ("pkl.reflect#Class.allMethods", all_methods),
    ("pkl.reflect#TypeAlias.reflectee", reflectee),
    ("pkl.reflect#TypeAlias.typeParameters", type_parameters),
    ("pkl.reflect#TypeAlias.referent", referent),
];

/// The class that a mirror describes.
fn class_of(vm: &Vm<'_>, this: Value) -> ClassId {
    match reflected(vm, this) {
        Mirror::Class(class) => class,
        other => panic!("a mirror of a class shows a class, not {other:?}"),
    }
}

fn is_subclass_of(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    Ok(Value::boolean(vm.is_subclass(class_of(vm, this), class_of(vm, args[0]))))
}

fn enclosing_declaration(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let module = match reflected(vm, this) {
        Mirror::Class(class) => vm.class(class).module,
        Mirror::Alias(alias) => vm.heap.alias(alias).module,
        other => panic!("a type declaration is a class or alias, not {other:?}"),
    };
    let object = vm.module_object(module)?;
    mirror(vm, Mirror::Module(object))
}

fn reflectee(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    Ok(match reflected(vm, this) {
        Mirror::Class(class) => Value::Class(class),
        Mirror::Alias(alias) => Value::TypeAlias(alias),
        other => panic!("a type declaration is a class or alias, not {other:?}"),
    })
}

fn type_parameters(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let (owner, count) = match reflected(vm, this) {
        Mirror::Class(class) => (Generic::Class(class), vm.class(class).ir.type_parameters.len()),
        Mirror::Alias(alias) => (Generic::Alias(alias), vm.heap.alias(alias).ir.type_parameters.len()),
        other => panic!("a type declaration is a class or alias, not {other:?}"),
    };
    types::parameters(vm, owner, count)
}

fn superclass(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    match vm.class(class_of(vm, this)).superclass {
        Some(superclass) => mirror(vm, Mirror::Class(superclass)),
        None => Ok(Value::NULL),
    }
}

/// The superclass as a type, with the type arguments of the `extends` clause if there is one.
fn supertype(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let class = class_of(vm, this);
    let record = vm.class(class);
    let Some(superclass) = record.superclass else { return Ok(Value::NULL) };
    match record.ir.superclass {
        Some(ty) => {
            let code = vm.store.supertype_code(module_ir(vm, class), ty, &record.members.scope);
            types::of_code(vm, code, Generic::Class(class))
        }
        None => types::of_class(vm, superclass),
    }
}

/// The mirrors of the properties that the class itself declares, by name.
fn properties(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let class = class_of(vm, this);
    let members = vm.class(class).members;
    let mut pairs = Vec::with_capacity(members.properties.len());
    for (name, property) in members.named_properties() {
        let shown = Mirror::Property { class, seen_from: class, name, node: member::node_of(property) };
        pairs.push((Value::String(vm.name_string(name)), unfilled_mirror(vm, shown)?));
    }
    vm.make_map(&pairs)
}

/// The mirrors of the class's own and inherited properties. Each describes the nearest declaration that has a type.
fn all_properties(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let seen_from = class_of(vm, this);
    let own = args::map(vm.read_property(this, vm.words.properties)?);
    let mut pairs = Vec::new();
    for name in names_from_the_top(vm, seen_from, member::property_names) {
        let property = vm.heap.properties_of(seen_from)[&name];
        let (declared, class) = property.typed.unwrap_or((property.member, property.class));
        let key = Value::String(vm.name_string(name));
        // Reuse the mirror from `properties`, so that the two are the same object.
        let mirror = match vm.map_get(own, key)? {
            Some(own) if class == seen_from => own,
            _ => unfilled_mirror(
                vm,
                Mirror::Property { class, seen_from, name, node: member::node_of(declared) },
            )?,
        };
        pairs.push((key, mirror));
    }
    vm.make_map(&pairs)
}

/// The names of the non-local methods that a class itself declares.
fn method_names(vm: &Vm<'_>, class: ClassId) -> Vec<Symbol> {
    let declared = &vm.class(class).members.methods;
    let visible = declared.iter().filter(|method| !method.modifiers.contains(ModifierKind::Local));
    visible.map(|method| method.name).collect()
}

fn methods(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let class = class_of(vm, this);
    let names = method_names(vm, class);
    by_name(vm, names.into_iter().map(|name| (name, Mirror::Method { class, name })))
}

fn all_methods(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let class = class_of(vm, this);
    let names = names_from_the_top(vm, class, method_names);
    let mirrors: Vec<_> = names
        .into_iter()
        .map(|name| (name, Mirror::Method { class: vm.class(class).methods[&name].class, name }))
        .collect();
    by_name(vm, mirrors)
}

/// The names of members of a class and those above it, in the order in which they appear from the top.
fn names_from_the_top(
    vm: &Vm<'_>,
    class: ClassId,
    own: impl Fn(&Vm<'_>, ClassId) -> Vec<Symbol>,
) -> Vec<Symbol> {
    let mut seen = FxHashSet::default();
    let all = vm.class(class).display.iter().flat_map(|&class| own(vm, class));
    all.filter(|name| seen.insert(*name)).collect()
}

/// The mirror of the type that an alias stands for.
fn referent(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let Mirror::Alias(alias) = reflected(vm, this) else { panic!("a mirror of an alias shows an alias") };
    let code = vm.store.alias_type(vm.heap.alias(alias).ir);
    types::of_code(vm, code, Generic::Alias(alias))
}

/// The default value of a property in the class that declares it, null if there is none.
pub(super) fn default_value(vm: &mut Vm<'_>, class: ClassId, name: Symbol) -> Result<Value> {
    let property = member::property(vm, class, name);
    vm.default_of_property(class, property)
}
