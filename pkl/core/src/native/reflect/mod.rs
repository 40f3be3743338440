//! `pkl:reflect`: mirrors of what programs declare.
//!
//! A mirror describes a declaration, and is an object of a class of that module. Its properties are `external`: they
//! are computed, by the natives here, when they are first read, so that a mirror costs little until somebody looks into
//! it. Everything has one mirror in an evaluation, which makes mirrors of the same thing equal at once.
//!
//! A schema has thousands of properties, and of most only name, doc comment and annotations are asked for, once. Their
//! mirrors begin unfilled, without slots, and get them when more than that is read, or when their members are listed.

mod class;
mod declaration;
mod member;
mod module;
mod types;

pub(super) use class::{METHODS as CLASS_METHODS, PROPERTIES as CLASS};
pub(super) use declaration::PROPERTIES as DECLARATION;
pub(crate) use declaration::simple_name;
pub(super) use member::PROPERTIES as MEMBER;
pub(super) use module::{METHODS as FUNCTIONS, PROPERTIES as MODULE};
pub(super) use types::{METHODS as TYPE_METHODS, PROPERTIES as TYPE};

use pkl_parser::Symbol;
use pkl_parser::ast::PropertyId;
use rustc_hash::FxHashMap;
use std::mem::{Discriminant, discriminant};

use crate::error::Result;
use crate::heap::{Object, PropertyKey, Role};
use crate::ir::{Member, MemberSource, ModuleIr};
use crate::value::{ClassId, ObjectId, ShapeId, TypeAliasId, Value};
use crate::vm::{Vm, amend};

/// How often an unfilled mirror makes a value that it does not keep.
const UNFILLED_READS: u8 = 4;

/// The declaration that a mirror describes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Mirror {
    Module(ObjectId),
    Class(ClassId),
    Alias(TypeAliasId),
    /// A property that a class declares, as `seen_from`, the class or one below it, has it.
    Property {
        class: ClassId,
        seen_from: ClassId,
        name: Symbol,
        node: PropertyId,
    },
    Method {
        class: ClassId,
        name: Symbol,
    },
    Parameter {
        class: ClassId,
        method: Symbol,
        position: u32,
    },
    TypeParameter {
        owner: Generic,
        position: u32,
    },
}

/// A declaration that can have type parameters.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Generic {
    Class(ClassId),
    Alias(TypeAliasId),
    Method { class: ClassId, name: Symbol },
}

/// A property that every mirror of a class has: its declaration and the prototype of the declaring class.
type Field<'ir> = (PropertyKey, &'ir Member, ObjectId);

/// The mirrors of an evaluation.
#[derive(Default)]
pub(crate) struct Mirrors {
    /// All but those of properties, which the mirrors of their classes hold.
    objects: FxHashMap<Mirror, ObjectId>,
    /// The declarations that the mirrors describe, in the order of their creation.
    shown: Vec<Mirror>,
    /// By the id of an object that is a mirror, its position in `shown`.
    positions: Vec<u32>,
    classes: FxHashMap<&'static str, ClassId>,
    /// For each kind of mirror, a template object that the mirrors of that kind are copied from.
    blanks: FxHashMap<Discriminant<Mirror>, ObjectId>,
}

impl Mirrors {
    /// Records the declaration that `object`, the newest object of the heap, describes.
    fn note(&mut self, object: ObjectId, shown: Mirror) {
        let position = u32::try_from(self.shown.len()).expect("objects have u32 numbers");
        self.positions.resize(object.index(), u32::MAX);
        self.positions.push(position);
        self.shown.push(shown);
    }
}

/// A class of the module of mirrors.
fn class_named(vm: &mut Vm<'_>, name: &'static str) -> Result<ClassId> {
    if let Some(&known) = vm.mirrors.classes.get(name) {
        return Ok(known);
    }
    let class = vm.library_class("pkl:reflect", name)?;
    vm.mirrors.classes.insert(name, class);
    Ok(class)
}

/// The mirror of a declaration, created on first use.
fn mirror(vm: &mut Vm<'_>, shown: Mirror) -> Result<Value> {
    if let Some(&known) = vm.mirrors.objects.get(&shown) {
        return Ok(Value::Object(known));
    }
    let blank = blank(vm, shown)?;
    let object = vm.unevaluated_sibling(blank);
    vm.mirrors.objects.insert(shown, object);
    vm.heap.pin();
    vm.mirrors.note(object, shown);
    Ok(Value::Object(object))
}

/// A new mirror without slots.
fn unfilled_mirror(vm: &mut Vm<'_>, shown: Mirror) -> Result<Value> {
    let blank = blank(vm, shown)?;
    let unfilled =
        Object { shape: Vm::EMPTY_SHAPE, role: Role::Unfilled { reads: 0 }, ..*vm.heap.object(blank) };
    let object = vm.heap.add_object(unfilled);
    vm.heap.pin();
    vm.mirrors.note(object, shown);
    Ok(Value::Object(object))
}

/// Gives an unfilled mirror its slots.
pub(crate) fn fill(vm: &mut Vm<'_>, mirror: ObjectId) {
    let blank = vm.mirrors.blanks[&discriminant(&reflected(vm, Value::Object(mirror)))];
    let Object { shape, slots, role, .. } = *vm.heap.object(blank);
    let slots = vm.heap.inherit_slots(slots, vm.heap.shapes.get(shape).len());
    let record = vm.heap.object_mut(mirror);
    record.shape = shape;
    record.slots = slots;
    record.role = role;
}

/// A property of an unfilled mirror, or `None` if it has none of this name.
pub(crate) fn property_of_unfilled(vm: &mut Vm<'_>, mirror: ObjectId, name: Symbol) -> Result<Option<Value>> {
    let this = Value::Object(mirror);
    let is_cheap = name == vm.words.annotations || name == vm.words.doc_comment || name == vm.words.name;
    // The first few reads of name, doc comment or annotations are answered from the syntax. Any other adds the slots.
    match &mut vm.heap.object_mut(mirror).role {
        Role::Unfilled { reads } if is_cheap && *reads < UNFILLED_READS => *reads += 1,
        _ => {
            fill(vm, mirror);
            return vm.find_property(this, name);
        }
    }
    let Mirror::Property { class, name: own_name, node, .. } = reflected(vm, this) else {
        panic!("only mirrors of properties are hollow")
    };
    let module = vm.class(class).module;
    let ir = vm.module(module).ir;
    if name == vm.words.annotations {
        vm.check_stack()?;
        declaration::annotation_list(vm, module, ir.ast[node].annotations).map(Some)
    } else if name == vm.words.doc_comment {
        Ok(Some(declaration::doc_text(vm, ir, ir.ast[node].doc)))
    } else {
        Ok(Some(Value::String(vm.name_string(own_name))))
    }
}

/// The template object for this kind of mirror.
#[inline]
fn blank(vm: &mut Vm<'_>, shown: Mirror) -> Result<ObjectId> {
    match vm.mirrors.blanks.get(&discriminant(&shown)) {
        Some(&known) => Ok(known),
        None => make_blank(vm, shown),
    }
}

/// Creates a template: an instance of the mirror class with a slot for each external property, so that it is cached.
#[cold]
fn make_blank(vm: &mut Vm<'_>, shown: Mirror) -> Result<ObjectId> {
    let name = match shown {
        Mirror::Module(_) => "Module",
        Mirror::Class(_) => "Class",
        Mirror::Alias(_) => "TypeAlias",
        Mirror::Property { .. } => "Property",
        Mirror::Method { .. } => "Method",
        Mirror::Parameter { .. } => "MethodParameter",
        Mirror::TypeParameter { .. } => "TypeParameter",
    };
    let class = class_named(vm, name)?;
    let object = vm.new_instance(class);
    let (shape, fields) = layout(vm, object, class);
    vm.regrow(object, shape);
    for (key, member, definer) in fields {
        vm.put_property(object, key, amend::slot(member, definer, None));
    }
    vm.heap.pin();
    vm.mirrors.blanks.insert(discriminant(&shown), object);
    Ok(object)
}

/// The properties that a mirror of a class stores, those of the topmost class first.
fn layout<'ir>(vm: &mut Vm<'ir>, object: ObjectId, class: ClassId) -> (ShapeId, Vec<Field<'ir>>) {
    let mut fields: Vec<Field<'ir>> = Vec::new();
    for &class in &vm.class(class).display {
        let record = vm.class(class);
        let definer = record.prototype;
        for member in &record.members.properties {
            if let (Some(key), MemberSource::External) = (member.key, member.source) {
                fields.retain(|(known, ..)| *known != key);
                fields.push((key, member, definer));
            }
        }
    }
    let base = vm.heap.object(object).shape;
    let shape = vm.heap.shapes.grow_once(base, fields.iter().map(|(key, ..)| *key));
    (shape, fields)
}

/// The declaration that a mirror object describes.
fn reflected(vm: &Vm<'_>, mirror: Value) -> Mirror {
    let Value::Object(object) = mirror else { panic!("a mirror is an object, not {mirror:?}") };
    vm.mirrors.shown[vm.mirrors.positions[object.index()] as usize]
}

/// The module that declares a class.
fn module_ir<'ir>(vm: &Vm<'ir>, class: ClassId) -> &'ir ModuleIr {
    vm.module(vm.class(class).module).ir
}

/// A list.
fn list(vm: &mut Vm<'_>, items: Vec<Value>) -> Value {
    Value::List(vm.heap.add_list(items))
}

/// A map of mirrors by name.
fn by_name(vm: &mut Vm<'_>, mirrors: impl IntoIterator<Item = (Symbol, Mirror)>) -> Result<Value> {
    let mirrors = mirrors.into_iter();
    let mut pairs = Vec::with_capacity(mirrors.size_hint().0);
    for (name, shown) in mirrors {
        pairs.push((Value::String(vm.name_string(name)), mirror(vm, shown)?));
    }
    vm.make_map(&pairs)
}
