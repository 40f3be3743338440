//! Looks at an evaluation for a host that explains mistakes: the members that nothing read, the properties of a class,
//! and the places where a property was read.

use std::ptr::from_ref;
use std::sync::Arc;

use pkl_parser::Span;
use rustc_hash::FxHashSet;

use crate::detail::DetailedError;
use crate::heap::{Cache, PropertyKey};
use crate::ir::{IrId, MemberSource};
use crate::session::{Handle, Session};
use crate::value::{ModuleId, ObjectId, Value};
use crate::view::{ClassHandle, CodeSpan, Member, SourceId};
use crate::vm::MemberRef;

/// An object of one evaluation. Two are equal only if they are the very same object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Identity(ObjectId);

/// A property that code defines, which may be local or hidden.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Definition {
    /// Its name.
    pub name: Arc<str>,
    /// Its code.
    pub code: CodeSpan,
    /// Its value, if the program has read it.
    pub value: Option<Handle>,
    object: ObjectId,
    slot: u32,
}

/// A place where a program has read a property of an object.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct PropertyRead {
    /// The property.
    pub name: Arc<str>,
    /// The expression that read it.
    pub code: CodeSpan,
    /// The class of the object that has the property.
    pub receiver: ClassHandle,
    /// The class of `this` at that place, if it is an object.
    pub this: Option<ClassHandle>,
    /// Whether the expression is in the declaration of a class or module, and not in an object's body.
    pub is_in_class: bool,
    /// Whether the expression is the whole value of a member that is not local.
    pub is_whole_value: bool,
    /// Whether the value was null.
    pub is_null: bool,
    /// The body of the object that has the property, if that is an [empty list](Session::empty_list).
    pub empty_list: Option<CodeSpan>,
}

/// The public form of an object body's location.
fn body_code((module, span): (IrId, Span)) -> CodeSpan {
    CodeSpan::new(module, span)
}

impl<E: From<DetailedError>> Session<'_, '_, E> {
    /// The identity of an object; `None` for any other value.
    pub fn identity(&self, value: Handle) -> Option<Identity> {
        let Value::Object(object) = value.0 else { return None };
        Some(Identity(object))
    }

    /// Whether a value is a module as it was imported, and not an amendment of one.
    pub fn is_module(&mut self, value: Handle) -> bool {
        matches!(value.0, Value::Object(object) if self.vm().module_with_object(object).is_some())
    }

    /// The modules, and the newest object of each class that each body has made. Objects that were freed are missing.
    pub fn distinct_objects(&mut self) -> Vec<Handle> {
        let heap = &self.vm().heap;
        let mut seen = FxHashSet::default();
        let is_distinct = |id: &ObjectId| {
            let object = heap.object(*id);
            // A body that has failed, or has added nothing, leaves an object without slots behind.
            let has_own_slots =
                object.slots != 0 && !(object.is_prototype() || object.is_view() || object.is_unfilled());
            object.is_module() || has_own_slots && seen.insert((object.class, object.body.map(from_ref)))
        };
        heap.object_ids().filter(is_distinct).map(|id| Handle(Value::Object(id))).collect()
    }

    /// The body that has made an object.
    pub fn body_of(&mut self, value: Handle) -> Option<CodeSpan> {
        let Value::Object(object) = value.0 else { return None };
        let body = self.vm().heap.object(object).body?;
        Some(body_code((body.module, body.span)))
    }

    /// The body of a `Dynamic` that has no member, although that body can only add elements. Such an object cannot be
    /// told from one without properties in any other way. It is known only while the host [watches](Self::watch).
    pub fn empty_list(&mut self, value: Handle) -> Option<CodeSpan> {
        let Value::Object(object) = value.0 else { return None };
        self.vm().empty_list(object).map(body_code)
    }

    /// The properties of an object that have a value in code, without evaluating any.
    pub fn definitions(&mut self, value: Handle) -> Vec<Definition> {
        let Value::Object(mut object) = value.0 else { return Vec::new() };
        let vm = self.vm();
        // A view reads through its parent, so only the parent's locals are ever evaluated.
        while let Some(parent) = vm.heap.object(object).parent
            && vm.heap.object(object).is_view()
        {
            object = parent;
        }
        let record = vm.heap.object(object);
        let slots = (record.slots..).take(vm.heap.shapes.get(record.shape).len());
        let definition = |index: u32| {
            let slot = vm.heap.slot(index);
            let member = slot.member;
            if !matches!(member.source, MemberSource::Expr(_) | MemberSource::Bodies(_)) {
                return None;
            }
            let name = Some((member.name_span.start, member.name_span.end));
            let code = CodeSpan { name, ..CodeSpan::new(member.module, member.span) };
            let value = match slot.cache {
                Cache::Ready(value) => Some(Handle(value)),
                Cache::Empty | Cache::Busy => None,
            };
            Some(Definition { name: vm.text_of(member.name?), code, value, object, slot: index })
        };
        slots.filter_map(definition).collect()
    }

    /// Evaluates a property that the program may never have asked for. Such a probe is limited to a few milliseconds,
    /// traces nothing, and reads no resource that the program has not read.
    ///
    /// # Errors
    /// It fails, or it exceeds those bounds.
    pub fn probe(&mut self, definition: &Definition) -> Result<Handle, E> {
        let object = definition.object;
        let slot = MemberRef::Property(definition.slot);
        self.attempt(|vm| vm.probe(|vm| vm.force(object, slot))).map(Handle)
    }

    /// Like [`probe`](Self::probe), for a visible member.
    ///
    /// # Errors
    /// It fails, or it exceeds the bounds.
    pub fn probe_member(&mut self, member: &Member) -> Result<Handle, E> {
        self.attempt(|vm| vm.probe(|vm| vm.force(member.object, member.slot))).map(Handle)
    }

    /// Like [`probe`](Self::probe), for a property by its name.
    ///
    /// # Errors
    /// There is none, it fails, or it exceeds the bounds.
    pub fn probe_property(&mut self, value: Handle, name: &str) -> Result<Handle, E> {
        let name = self.vm().store.symbol(name);
        self.attempt(|vm| vm.probe(|vm| vm.read_property(value.0, name))).map(Handle)
    }

    /// The class that error messages call by this name, if it is loaded.
    pub fn class_named(&mut self, name: &str) -> Option<ClassHandle> {
        let heap = &self.vm().heap;
        heap.class_ids().find(|class| &*heap.class(*class).display_name == name).map(ClassHandle)
    }

    /// The properties of a class, hidden and inherited ones too, in the order of their names.
    pub fn property_names(&mut self, class: ClassHandle) -> Vec<Arc<str>> {
        let vm = self.vm();
        let mut names: Vec<_> = vm.heap.properties_of(class.0).keys().map(|name| vm.text_of(*name)).collect();
        names.sort();
        names
    }

    /// The declared type of the property with this name, for each loaded class that has one. Aliases are expanded, and
    /// constraints are left out: `Listing<String> | Null`.
    pub fn declared_types(&mut self, property: &str) -> Vec<String> {
        let vm = self.vm();
        let name = vm.store.symbol(property);
        let classes: Vec<_> =
            vm.heap.class_ids().filter(|class| vm.heap.properties_of(*class).contains_key(&name)).collect();
        let mut types = Vec::new();
        for class in classes {
            if let Ok(declared) = vm.attempt(|vm| vm.property_referent(class, name)) {
                types.push(vm.referent_text(&declared));
            }
        }
        types
    }

    /// The source of the module that a loaded module imports under a name.
    ///
    /// # Errors
    /// The imported module cannot be loaded.
    pub fn imported_source(&mut self, importer: &str, name: &str) -> Result<Option<SourceId>, E> {
        self.attempt(|vm| {
            let Some(position) = vm.modules.iter().position(|module| *module.ir.uri == *importer) else {
                return Ok(None);
            };
            let name = vm.store.symbol(name);
            let imported = vm.find_import(ModuleId::at(position), name)?;
            Ok(imported.map(|module| SourceId(vm.module(module).ir.id)))
        })
    }

    /// Whether an object has a property that is not local, without evaluating it.
    pub fn has_property(&mut self, value: Handle, name: &str) -> bool {
        let Value::Object(object) = value.0 else { return false };
        let vm = self.vm();
        vm.heap.find_property(object, PropertyKey::Named(vm.store.symbol(name))).is_some()
    }

    /// An object of a class that has only the class's defaults.
    pub fn blank(&mut self, class: ClassHandle) -> Handle {
        Handle(Value::Object(self.vm().new_instance(class.0)))
    }

    /// From now on, notes where these properties are read, and where any property is read as null.
    pub fn watch(&mut self, names: &[&str]) {
        let vm = self.vm();
        vm.watch.names = names.iter().map(|name| vm.store.symbol(name)).collect();
    }

    /// Ends [watching](Self::watch), and returns the reads in the order of their modules and places.
    pub fn watched_reads(&mut self) -> Vec<PropertyRead> {
        let vm = self.vm();
        let mut reads: Vec<_> = std::mem::take(&mut vm.watch).reads.into_iter().collect();
        reads.sort_by_key(|read| (&vm.store.module(read.module).uri, read.span, read.receiver, read.this));
        let public = reads.into_iter().map(|read| PropertyRead {
            name: vm.text_of(read.name),
            code: CodeSpan::new(read.module, read.span),
            receiver: ClassHandle(read.receiver),
            this: read.this.map(ClassHandle),
            is_in_class: read.is_in_class,
            is_whole_value: read.is_whole_value,
            is_null: read.is_null,
            empty_list: read.empty_list.map(body_code),
        });
        public.collect()
    }
}
