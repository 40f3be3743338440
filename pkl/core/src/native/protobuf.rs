//! The renderer of `pkl:protobuf`. The text format depends on the declared types of properties, which an exported tree
//! lacks, so most of this file looks those up.

use pkl_data::RenderError;
use pkl_data::render::textproto::{self, FieldType};
use pkl_data::tree::{ClassName, Member, Tree, Typed};
use rustc_hash::FxHashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

use super::Table;
use super::render::{converted, rendered, text};
use crate::error::Result;
use crate::heap::PropertyKey;
use crate::ir::{Code, Ty, TyIx};
use crate::value::{ClassId, TypeAliasId, Value};
use crate::vm::amend::ObjectKind;
use crate::vm::{Known, Resolved, Vm};

/// The aliases of `Int` that protocol buffers have types for.
const SIZED_INTEGERS: [&str; 7] = ["Int8", "Int16", "Int32", "UInt8", "UInt16", "UInt32", "UInt"];

pub(super) static METHODS: Table = &[
    ("pkl.protobuf#Renderer.renderDocument", |vm, this, args| render(vm, this, args[0], textproto::document)),
    ("pkl.protobuf#Renderer.renderValue", |vm, this, args| render(vm, this, args[0], textproto::value)),
    ("pkl.protobuf#Renderer.renderType", render_type),
];

/// `renderType`: returns the simple name of the argument's own class, as the official evaluator does.
fn render_type(vm: &mut Vm<'_>, _: Value, args: &[Value]) -> Result<Value> {
    let class = vm.class_of(args[0])?;
    let name = vm.class_name(class);
    let simple = name.rsplit('#').next().unwrap_or_default().to_owned();
    Ok(vm.heap.string(simple))
}

/// Exports `value` with the renderer's converters, gathers its declared types, and formats it with `render`.
fn render(
    vm: &mut Vm<'_>,
    this: Value,
    value: Value,
    render: fn(&Tree, &textproto::Options<'_>) -> std::result::Result<String, RenderError>,
) -> Result<Value> {
    let indent = text(vm, this, "indent")?;
    let tree = converted(vm, this, value)?;
    let mut types = Types::default();
    types.collect_from(vm, &tree)?;
    let options = textproto::Options {
        indent,
        field_type: &|class, name| types.field_type(class, name),
        max_bytes: vm.limits().output,
    };
    rendered(vm, value, render(&tree, &options))
}

/// The field types of the classes in a tree, by class name and property name.
#[derive(Default)]
struct Types {
    classes: FxHashMap<String, FxHashMap<String, FieldType>>,
}

impl Types {
    fn field_type(&self, class: &ClassName, name: &str) -> FieldType {
        let fields = self.classes.get(&class.to_string());
        fields.and_then(|fields| fields.get(name)).cloned().unwrap_or_default()
    }

    /// Records the field types of each class that has an instance in the tree.
    fn collect_from(&mut self, vm: &mut Vm<'_>, tree: &Tree) -> Result<()> {
        vm.check_stack()?;
        match tree {
            Tree::Typed(typed) => {
                if let Entry::Vacant(class) = self.classes.entry(typed.class.to_string()) {
                    let fields = fields(vm, typed)?;
                    class.insert(fields);
                }
                typed.properties.iter().try_for_each(|(_, value)| self.collect_from(vm, value))
            }
            Tree::List(items) | Tree::Set(items) | Tree::Listing(items) => {
                items.iter().try_for_each(|item| self.collect_from(vm, item))
            }
            Tree::Map(entries) | Tree::Mapping(entries) => {
                entries.iter().try_for_each(|(_, value)| self.collect_from(vm, value))
            }
            Tree::Dynamic(members) => {
                members.iter().map(Member::value).try_for_each(|value| self.collect_from(vm, value))
            }
            _ => Ok(()),
        }
    }
}

/// The types of the properties of an object.
fn fields(vm: &mut Vm<'_>, typed: &Typed) -> Result<FxHashMap<String, FieldType>> {
    let mut fields = FxHashMap::default();
    if let Some(class) = vm.class_displayed(&typed.class.to_string()) {
        for (name, _) in &typed.properties {
            fields.insert(name.to_string(), vm.field_type(class, name)?);
        }
    }
    Ok(fields)
}

impl<'ir> Vm<'ir> {
    /// The class of this displayed name.
    fn class_displayed(&self, name: &str) -> Option<ClassId> {
        self.heap.class_ids().find(|&id| *self.class_name(id) == *name)
    }

    /// Describes the nearest declared type of a property, searching from `class` up through its superclasses.
    fn field_type(&mut self, class: ClassId, name: &str) -> Result<FieldType> {
        let symbol = self.store.symbol(name);
        let ancestors: Vec<ClassId> = self.class(class).display.iter().rev().copied().collect();
        for class in ancestors {
            let module = self.module(self.class(class).module).ir;
            let members = self.store.class_members(module, self.class(class).ir);
            let declared =
                members.properties.iter().find(|member| member.key == Some(PropertyKey::Named(symbol)));
            if let Some(code) = declared.and_then(|member| self.store.member_type(member)) {
                return self.field_type_of(code);
            }
        }
        Ok(FieldType::default())
    }

    /// Describes a declared type for the text format: its unions, its key types, and the class that it requires.
    fn field_type_of(&mut self, code: &'ir Code) -> Result<FieldType> {
        let Some(ty) = code.ty else { return Ok(FieldType::default()) };
        let ty = bare(code, ty);
        // Only the first argument of a collection is the type of elements; maps are never wrapped.
        let of_value = self.alternatives(code, ty)?;
        let mut of_elements = Vec::new();
        if let Ty::Named { args, .. } = &code.types[ty as usize]
            && let [element] = args[..]
        {
            of_elements = self.alternatives(code, element)?;
        }
        let is_union = of_value.len() > 1;
        let has_union_elements = of_elements.len() > 1;
        Ok(FieldType {
            is_union,
            has_union_elements,
            wrappers: self.wrappers(if is_union {
                &of_value
            } else if has_union_elements {
                &of_elements
            } else {
                &[]
            }),
            has_refused_keys: self.has_refused_keys(code, code.ty.unwrap_or(ty))?,
            exact_class: self.exact_class(code, code.ty.unwrap_or(ty))?,
        })
    }

    /// Whether a type is or contains a mapping whose type of keys protocol buffers don't have.
    fn has_refused_keys(&mut self, code: &'ir Code, ty: TyIx) -> Result<bool> {
        self.check_stack()?;
        match &code.types[ty as usize] {
            Ty::Nullable(inner) => self.has_refused_keys(code, *inner),
            Ty::Union { members, .. } => self.have_refused_keys(code, members),
            Ty::Named { args, .. } => match self.resolve_type(code, ty)? {
                Some(Resolved::Class(class)) => match self.object_kind(class)? {
                    ObjectKind::Listing => self.have_refused_keys(code, args),
                    ObjectKind::Mapping => match args[..] {
                        [key, value] => {
                            Ok(self.key_kind(code, key)?.is_none() || self.has_refused_keys(code, value)?)
                        }
                        _ => Ok(false),
                    },
                    ObjectKind::Dynamic | ObjectKind::Typed => Ok(false),
                },
                Some(Resolved::Alias(alias)) => match self.alias_target(alias) {
                    Some((code, ty)) => self.has_refused_keys(code, ty),
                    None => Ok(false),
                },
                None => Ok(false),
            },
            _ => Ok(false),
        }
    }

    /// Whether `has_refused_keys` holds for any of the types.
    fn have_refused_keys(&mut self, code: &'ir Code, types: &[TyIx]) -> Result<bool> {
        for &ty in types {
            if self.has_refused_keys(code, ty)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether a key type is a `String`, `Int` or `Boolean` in protocol buffers; `None` if it cannot be a key there.
    fn key_kind(&mut self, code: &'ir Code, ty: TyIx) -> Result<Option<Known>> {
        self.check_stack()?;
        match &code.types[ty as usize] {
            Ty::Nullable(inner) => self.key_kind(code, *inner),
            Ty::StringLiteral(_) | Ty::Union { literals: Some(_), .. } => Ok(Some(Known::String)),
            Ty::Union { members, .. } => {
                for &member in members {
                    if self.key_kind(code, member)? != Some(Known::String) {
                        return Ok(None);
                    }
                }
                Ok(Some(Known::String))
            }
            Ty::Named { .. } => match self.resolve_type(code, ty)? {
                Some(Resolved::Class(class)) => {
                    let kinds = [Known::String, Known::Int, Known::Boolean];
                    Ok(kinds.into_iter().find(|&kind| self.is_known(class, kind)))
                }
                Some(Resolved::Alias(alias)) if self.is_sized_integer(alias) => Ok(Some(Known::Int)),
                Some(Resolved::Alias(alias)) => match self.alias_target(alias) {
                    Some((code, ty)) => self.key_kind(code, ty),
                    None => Ok(None),
                },
                None => Ok(None),
            },
            _ => Ok(None),
        }
    }

    /// Whether an alias of the base module stands for the integers of some width.
    fn is_sized_integer(&self, alias: TypeAliasId) -> bool {
        let alias = self.heap.alias(alias);
        let name = self.text_of(alias.name);
        &*self.module(alias.module).ir.uri == "pkl:base" && SIZED_INTEGERS.contains(&&*name)
    }

    /// The type that an alias stands for.
    fn alias_target(&mut self, alias: TypeAliasId) -> Option<(&'ir Code, TyIx)> {
        let code = self.store.alias_type(self.heap.alias(alias).ir);
        code.ty.map(|ty| (code, ty))
    }

    /// The name of the class that a type requires, if the type is a plain or nullable class other than `Any` and
    /// `Typed`. Aliases are followed.
    fn exact_class(&mut self, mut code: &'ir Code, mut ty: TyIx) -> Result<Option<Arc<str>>> {
        loop {
            match &code.types[ty as usize] {
                Ty::Nullable(inner) => ty = *inner,
                Ty::Named { args, .. } if args.is_empty() => match self.resolve_type(code, ty)? {
                    Some(Resolved::Class(class)) => {
                        let is_general =
                            self.is_known(class, Known::Any) || self.is_known(class, Known::Typed);
                        return Ok((!is_general).then(|| self.class_name(class)));
                    }
                    Some(Resolved::Alias(alias)) => match self.alias_target(alias) {
                        Some(target) => (code, ty) = target,
                        None => return Ok(None),
                    },
                    None => return Ok(None),
                },
                _ => return Ok(None),
            }
        }
    }

    /// The classes that a type is a union of, aliases followed and strings counted once; `None` for what is no class.
    fn alternatives(&mut self, code: &'ir Code, ty: TyIx) -> Result<Vec<Option<ClassId>>> {
        self.check_stack()?;
        let ty = bare(code, ty);
        Ok(match &code.types[ty as usize] {
            Ty::StringLiteral(_) => vec![Some(self.known(Known::String)?)],
            Ty::Union { members, .. } => {
                let mut all = Vec::new();
                for &member in members {
                    for class in self.alternatives(code, member)? {
                        if !all.contains(&class)
                            || !class.is_some_and(|class| self.is_known(class, Known::String))
                        {
                            all.push(class);
                        }
                    }
                }
                all
            }
            _ => match self.resolve_type(code, ty)? {
                Some(Resolved::Alias(alias)) => match self.alias_target(alias) {
                    Some((code, ty)) => self.alternatives(code, ty)?,
                    None => vec![None],
                },
                Some(Resolved::Class(class)) => vec![Some(class)],
                None => vec![None],
            },
        })
    }

    /// Maps each loaded subclass of one of a union's classes to the simple name of its nearest ancestor in the union.
    fn wrappers(&self, union: &[Option<ClassId>]) -> Vec<(Arc<str>, Arc<str>)> {
        if union.is_empty() {
            return Vec::new();
        }
        let wrapper = |class: ClassId| {
            let nearest =
                *self.class(class).display.iter().rev().find(|above| union.contains(&Some(**above)))?;
            (nearest != class).then(|| (self.class_name(class), self.text_of(self.class(nearest).name)))
        };
        self.heap.class_ids().filter_map(wrapper).collect()
    }
}

/// A type without its question mark and constraints.
fn bare(code: &Code, mut ty: TyIx) -> TyIx {
    while let Ty::Nullable(inner) | Ty::Constrained { base: inner, .. } = &code.types[ty as usize] {
        ty = *inner;
    }
    ty
}
