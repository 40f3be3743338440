//! `pkl:ref`: values that stand for others, of which only the type is known.
//!
//! A reference is an object whose parts are properties with names that no program can write, so that it is compared,
//! hashed and freed like any other. The type that it refers to (its `Referent`) is stored as an index into a table.

use pkl_parser::Symbol;
use pkl_parser::ast::ModifierKind;
use rustc_hash::FxHashMap;

use super::referent::Referent;
use super::types::is_type_mismatch;
use super::{Frame, Known, Vm};
use crate::error::{ErrorCode, Failure, Raised, Result};
use crate::ir::{Code, TyIx};
use crate::native::{Table, args};
use crate::value::{ClassId, ObjectId, Value};

const MODULE: &str = "pkl:ref";
const PARTS: [&str; 4] = ["`domain", "`data", "`path", "`type"];
const DOMAIN: usize = 0;
const DATA: usize = 1;
const PATH: usize = 2;
const TYPE: usize = 3;

pub(crate) static METHODS: Table = &[
    ("pkl.ref#Reference", |vm, _, args| {
        let path = vm.heap.add_list(Vec::new());
        let referent = vm.bare_referent(args::class(args[1]));
        vm.make_reference([args[0], args[2], Value::List(path)], referent)
    }),
    ("pkl.ref#Reference.getDomain", |vm, this, _| vm.part(args::object(this), DOMAIN)),
    ("pkl.ref#Reference.getData", |vm, this, _| vm.part(args::object(this), DATA)),
    ("pkl.ref#Reference.getPath", |vm, this, _| vm.part(args::object(this), PATH)),
];

/// The class of references, and the interned types that they refer to.
#[derive(Default)]
pub(crate) struct References {
    /// Their class, once there is one.
    class: Option<ClassId>,
    types: Vec<Referent>,
    numbers: FxHashMap<Referent, usize>,
}

impl<'ir> Vm<'ir> {
    #[inline]
    pub(crate) fn is_reference(&self, object: ObjectId) -> bool {
        self.references.class.is_some_and(|class| class == self.heap.object(object).class)
    }

    pub(super) fn is_reference_class(&self, class: ClassId) -> bool {
        self.class(class).full_name.is("pkl.ref", "Reference")
    }

    /// Creates a reference to a value of type `referent`. `parts` are its domain, data and path.
    fn make_reference(&mut self, parts: [Value; 3], referent: Referent) -> Result<Value> {
        let class = self.library_class(MODULE, "Reference")?;
        let References { class: known, types, numbers } = &mut self.references;
        *known = Some(class);
        let number = *numbers.entry(referent).or_insert_with_key(|referent| {
            types.push(referent.clone());
            types.len() - 1
        });
        let names = PARTS.iter().map(|name| self.store.symbol(name));
        let properties: Vec<_> = names.zip(parts.into_iter().chain([args::count(number)])).collect();
        Ok(self.make_typed(class, &properties))
    }

    /// Reads one of a reference's internal properties: `DOMAIN`, `DATA`, `PATH` or `TYPE`.
    fn part(&mut self, reference: ObjectId, part: usize) -> Result<Value> {
        self.read_property(Value::Object(reference), self.store.symbol(PARTS[part]))
    }

    /// The type of the value that a reference stands for.
    fn referent_of(&mut self, reference: ObjectId) -> Result<Referent> {
        let number = args::positive_count(self.part(reference, TYPE)?)?;
        Ok(self.references.types[number].clone())
    }

    /// Extends a reference's path by `step`, a property or a key. `next` gives the step's type for one class. Returns
    /// `None` unless every member of the referent's union allows the step.
    fn follow(
        &mut self,
        reference: ObjectId,
        step: (&str, Value),
        mut next: impl FnMut(&mut Self, ClassId, &[Referent]) -> Result<Option<Referent>>,
    ) -> Result<Option<Value>> {
        let mut reached = Vec::new();
        for member in self.referent_of(reference)?.members() {
            let found = match member {
                Referent::Unknown => Some(Referent::Unknown),
                // Null passes through a step, so the result of a nullable type is nullable.
                _ if self.is_class(member, Known::Null) => Some(member.clone()),
                Referent::Class(class, args) => next(self, *class, args)?,
                _ => None,
            };
            let Some(found) = found else { return Ok(None) };
            reached.push(found);
        }
        let class = self.library_class(MODULE, "Access")?;
        // An `Access` has either a property or a key. The other field is null.
        let fields = ["property", "key"]
            .map(|name| (self.store.symbol(name), if name == step.0 { step.1 } else { Value::NULL }));
        let access = self.make_typed(class, &fields);
        let path = args::list(self.part(reference, PATH)?);
        let path = Value::List(self.heap.extend_list(path, &[access]));
        let parts = [self.part(reference, DOMAIN)?, self.part(reference, DATA)?, path];
        self.make_reference(parts, self.normal(&Referent::Union(reached))).map(Some)
    }

    /// `reference.name`
    pub(super) fn reference_property(&mut self, reference: ObjectId, name: Symbol) -> Result<Option<Value>> {
        let step = ("property", Value::String(self.name_string(name)));
        self.follow(reference, step, |vm, class, _| {
            if vm.is_known(class, Known::Dynamic) {
                return Ok((name != vm.words.default).then_some(Referent::Unknown));
            }
            // A module's `output`, the properties of listings and mappings, and external ones cannot be referred to.
            let is_output = name == vm.words.output && vm.is_kind(class, Known::Module)?;
            let is_collection = vm.is_known(class, Known::Listing) || vm.is_known(class, Known::Mapping);
            let property = vm.heap.properties_of(class).get(&name);
            if is_output
                || is_collection
                || property.is_none_or(|property| property.modifiers.contains(ModifierKind::External))
            {
                return Ok(None);
            }
            vm.property_referent(class, name).map(Some)
        })
    }

    /// `reference[key]`
    pub(super) fn reference_item(&mut self, reference: ObjectId, key: Value) -> Result<Option<Value>> {
        let class = self.class_of(key)?;
        let of_key = match key {
            Value::String(id) => Referent::Literal(self.heap.shared_text(id)),
            _ => self.bare_referent(class),
        };
        self.follow(reference, ("key", key), |vm, class, args| {
            let is = |kinds: [Known; 2]| kinds.iter().any(|kind| vm.is_known(class, *kind));
            Ok(match args {
                [] if vm.is_known(class, Known::Dynamic) => Some(Referent::Unknown),
                [element] if is([Known::Listing, Known::List]) && matches!(key, Value::Int(_)) => {
                    Some(element.clone())
                }
                [keys, value] if is([Known::Mapping, Known::Map]) && vm.is_subtype(&of_key, keys) => {
                    Some(value.clone())
                }
                _ => None,
            })
        })
    }

    /// Checks a reference against `Reference<Domain, Type>`: its domain by value, and its referent as a subtype.
    pub(super) fn check_reference(
        &mut self,
        reference: ObjectId,
        code: &'ir Code,
        args: &[TyIx],
        frame: &Frame<'ir>,
    ) -> Result<()> {
        let wanted = self.reference_arguments(code, args, frame)?;
        let domain = self.part(reference, DOMAIN)?;
        let referent = self.referent_of(reference)?;
        let is_of_domain = match self.attempt(|vm| vm.check(domain, code, args[0], frame)) {
            Err(error) if !is_type_mismatch(&error) => return Err(error),
            checked => checked.is_ok(),
        };
        if is_of_domain && wanted.get(1).is_none_or(|wanted| self.is_subtype(&referent, &self.normal(wanted)))
        {
            return Ok(());
        }
        let expected = self.referent_text(&Referent::Class(self.heap.object(reference).class, wanted));
        Err(self.mismatch_text(&expected, Value::Object(reference))?)
    }

    /// Fails if a declared type has a reference to a type with constraints.
    pub(super) fn verify_referents(&mut self, code: &'ir Code, ty: TyIx) -> Result<()> {
        // Converting the type reports such constraints. It is skipped unless `pkl:ref` is loaded.
        if self.module_of_uri.contains_key(MODULE) {
            self.declared_referent(code, ty, None)?;
        }
        Ok(())
    }

    /// The type of a value as messages name it: its class, and for a reference the arguments too.
    pub(crate) fn type_name(&mut self, value: Value) -> Result<String> {
        let class = self.class_of(value)?;
        let mut args = Vec::new();
        if let Value::Object(object) = value
            && self.is_reference(object)
        {
            let domain = self.part(object, DOMAIN)?;
            args = vec![Referent::Class(self.class_of(domain)?, Vec::new()), self.referent_of(object)?];
        }
        Ok(self.referent_text(&Referent::Class(class, args)))
    }

    /// A reference as it would be written, with `show` for the values in it.
    pub(super) fn reference_text(
        &mut self,
        reference: ObjectId,
        mut show: impl FnMut(&mut Self, Value) -> Result<String>,
    ) -> Result<String> {
        let domain = self.part(reference, DOMAIN)?;
        let data = self.part(reference, DATA)?;
        let referent = self.referent_of(reference)?;
        let referent = self.referent_text(&referent);
        let mut text = format!("Reference({}, {referent}, {})", show(self, domain)?, show(self, data)?);
        let path = args::list(self.part(reference, PATH)?);
        for access in self.heap.list(path).to_vec() {
            if let Value::String(name) = self.read_property(access, self.store.symbol("property"))? {
                text.extend([".", self.heap.text(name)]);
            } else {
                let key = self.read_property(access, self.store.symbol("key"))?;
                text.extend(["[", &show(self, key)?, "]"]);
            }
        }
        Ok(text)
    }

    /// The error for rendering a reference, which no format can represent.
    pub(crate) fn unrendered_reference(
        &mut self,
        reference: ObjectId,
        format: Option<&str>,
    ) -> Result<Failure> {
        let shown = self.show_shallow(Value::Object(reference))?;
        let format = format.unwrap_or("this format");
        let message = format!("Cannot render value of type `pkl.ref#Reference` as {format}.\nValue: {shown}");
        Ok(Raised::new(ErrorCode::Render, message)
            .with_hint("Add the converter `[ref.Reference] = (it) -> it.toString()`."))
    }
}
