//! The members of `pkl:reflect`'s mirrors of properties, methods and parameters.

use pkl_parser::Symbol;
use pkl_parser::ast::{PropertyId, Variance};

use super::super::Table;
use super::class::default_value;
use super::declaration::{DeclarationSyntax, all_modifiers, modifier_names};
use super::{Generic, Mirror, by_name, list, module_ir, reflected, types};
use crate::error::Result;
use crate::ir::{Member, Method};
use crate::value::{ClassId, Value};
use crate::vm::Vm;

pub(in super::super) static PROPERTIES: Table = &[
    ("pkl.reflect#Property.type", property_type),
    ("pkl.reflect#Property.defaultValue", property_default),
    ("pkl.reflect#Property.allModifiers", property_all_modifiers),
    ("pkl.reflect#Property.allAnnotations", property_all_annotations),
    ("pkl.reflect#Method.typeParameters", method_type_parameters),
    ("pkl.reflect#Method.parameters", method_parameters),
    ("pkl.reflect#Method.returnType", method_return_type),
    ("pkl.reflect#MethodParameter.name", parameter_name),
    ("pkl.reflect#MethodParameter.type", parameter_type),
    ("pkl.reflect#TypeParameter.name", type_parameter_name),
    ("pkl.reflect#TypeParameter.variance", type_parameter_variance),
];

/// Where a property of a class is in its module's tree.
pub(super) fn node_of(property: &Member) -> PropertyId {
    property.ast.expect("a property of a class is declared by a node")
}

/// The names of the properties that a class itself declares.
pub(super) fn property_names(vm: &Vm<'_>, class: ClassId) -> Vec<Symbol> {
    vm.class(class).members.named_properties().map(|(name, _)| name).collect()
}

/// A property that a class itself declares.
pub(super) fn property<'ir>(vm: &Vm<'ir>, class: ClassId, name: Symbol) -> &'ir Member {
    vm.heap.properties_of(class).get(&name).expect("a mirror of a property shows a declared one").member
}

/// The declarations of a property in a class and those above it, the lowest first.
pub(super) fn declarations<'ir>(vm: &Vm<'ir>, class: ClassId, name: Symbol) -> Vec<&'ir Member> {
    let classes = vm.class(class).display.iter().rev();
    let declared = |&class| vm.class(class).members.named_properties().find(|(own, _)| *own == name);
    classes.filter_map(declared).map(|(_, member)| member).collect()
}

/// A method that a class itself declares.
pub(super) fn method<'ir>(vm: &Vm<'ir>, class: ClassId, name: Symbol) -> &'ir Method {
    let declared = &vm.class(class).members.methods;
    declared.iter().find(|method| method.name == name).expect("a mirror of a method shows a declared one")
}

fn property_type(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let Mirror::Property { class, name, .. } = reflected(vm, this) else { unreachable_mirror("property") };
    match vm.store.member_type(property(vm, class, name)) {
        Some(code) => types::of_code(vm, code, Generic::Class(class)),
        None => types::singleton(vm, "UnknownType"),
    }
}

fn property_default(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let Mirror::Property { class, name, .. } = reflected(vm, this) else { unreachable_mirror("property") };
    default_value(vm, class, name)
}

fn property_all_modifiers(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let Mirror::Property { seen_from, name, .. } = reflected(vm, this) else {
        unreachable_mirror("property")
    };
    let modifiers = all_modifiers(vm, seen_from, name);
    modifier_names(vm, modifiers, false)
}

/// The annotations of every declaration of the property, from the subclass up.
fn property_all_annotations(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let Mirror::Property { seen_from, name, .. } = reflected(vm, this) else {
        unreachable_mirror("property")
    };
    let mut all = Vec::new();
    for member in declarations(vm, seen_from, name) {
        all.extend(
            DeclarationSyntax::of_property(vm, vm.module_of(member.module), node_of(member))
                .annotation_objects(vm)?,
        );
    }
    Ok(list(vm, all))
}

/// Panics because a native was called on the wrong kind of mirror.
fn unreachable_mirror(of: &str) -> ! {
    panic!("a mirror of a {of} shows a {of}")
}

/// The class and the name of the method that a mirror describes.
fn method_of(vm: &Vm<'_>, this: Value) -> (ClassId, Symbol) {
    match reflected(vm, this) {
        Mirror::Method { class, name } => (class, name),
        _ => unreachable_mirror("method"),
    }
}

fn method_type_parameters(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let (class, name) = method_of(vm, this);
    let count = type_parameter_nodes(vm, Generic::Method { class, name }).len();
    types::parameters(vm, Generic::Method { class, name }, count)
}

/// The names of a method's parameters.
fn parameter_names(vm: &Vm<'_>, class: ClassId, name: Symbol) -> Vec<Option<Symbol>> {
    let method = method(vm, class, name);
    let ast = &vm.store.module(method.module).ast;
    ast[ast[method.ast].params].iter().map(|parameter| parameter.name.map(|name| name.symbol)).collect()
}

fn method_parameters(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let (class, method) = method_of(vm, this);
    let underscore = vm.store.symbol("_");
    let names = parameter_names(vm, class, method);
    let mirrors: Vec<_> = names
        .into_iter()
        .zip(0..)
        .map(|(name, position)| (name.unwrap_or(underscore), Mirror::Parameter { class, method, position }))
        .collect();
    by_name(vm, mirrors)
}

fn method_return_type(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let (class, name) = method_of(vm, this);
    let lowered = vm.store.method_code(method(vm, class, name));
    types::of_part(vm, &lowered.code, lowered.result, Generic::Method { class, name })
}

fn parameter_name(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let Mirror::Parameter { class, method, position } = reflected(vm, this) else {
        unreachable_mirror("parameter")
    };
    let name = parameter_names(vm, class, method)[position as usize];
    let name = name.map_or_else(|| "_".into(), |name| vm.text_of(name));
    Ok(vm.heap.string(name))
}

fn parameter_type(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let Mirror::Parameter { class, method: name, position } = reflected(vm, this) else {
        unreachable_mirror("parameter")
    };
    let lowered = vm.store.method_code(method(vm, class, name));
    let ty = lowered.params[position as usize].ty;
    types::of_part(vm, &lowered.code, ty, Generic::Method { class, name })
}

/// The type parameters of something as they are declared.
pub(super) fn type_parameter_nodes<'ir>(
    vm: &Vm<'ir>,
    owner: Generic,
) -> &'ir [pkl_parser::ast::TypeParameter] {
    match owner {
        Generic::Class(class) => match vm.class(class).ir.ast {
            Some(node) => {
                let ast = &module_ir(vm, class).ast;
                &ast[ast[node].type_params]
            }
            None => &[],
        },
        Generic::Alias(alias) => {
            let record = vm.heap.alias(alias);
            let ast = &vm.module(record.module).ir.ast;
            &ast[ast[record.ir.ast].type_params]
        }
        Generic::Method { class, name } => {
            let method = method(vm, class, name);
            let ast = &vm.store.module(method.module).ast;
            &ast[ast[method.ast].type_params]
        }
    }
}

fn type_parameter_name(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let Mirror::TypeParameter { owner, position } = reflected(vm, this) else {
        unreachable_mirror("type parameter")
    };
    let name = type_parameter_nodes(vm, owner)[position as usize].name.symbol;
    let name = vm.text_of(name);
    Ok(vm.heap.string(name))
}

fn type_parameter_variance(vm: &mut Vm<'_>, this: Value, _: &[Value]) -> Result<Value> {
    let Mirror::TypeParameter { owner, position } = reflected(vm, this) else {
        unreachable_mirror("type parameter")
    };
    Ok(match type_parameter_nodes(vm, owner)[position as usize].variance {
        Some(Variance::In) => vm.heap.string("in"),
        Some(Variance::Out) => vm.heap.string("out"),
        None => Value::NULL,
    })
}
