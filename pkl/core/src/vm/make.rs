//! Builds objects from Rust, out of values that are already evaluated. A "given" member is one that has such a value in
//! place of code.

use pkl_parser::ast::ModifierKind;

use super::amend::narrow;
use super::{Known, Vm};
use crate::error::{ErrorCode, Raised, Result};
use crate::heap::{Items, Object, Order, PropertyKey, Role, Slot};
use crate::ir::Member;
use crate::value::{ClassId, ItemsId, ObjectId, Value};

impl<'ir> Vm<'ir> {
    /// A slot for `object` whose member evaluates to `value` for any receiver.
    pub(crate) fn given(&mut self, object: ObjectId, value: Value) -> Slot<'ir> {
        self.given_by(self.store.given(), object, value)
    }

    /// Like `given`, with `member` as the definition, such as a spread with its place in the source.
    pub(super) fn given_by(&mut self, member: &'ir Member, object: ObjectId, value: Value) -> Slot<'ir> {
        let env = self.heap.add_env(None, &[value]);
        super::amend::slot(member, object, Some(env))
    }

    /// An object with these elements.
    pub(crate) fn make_listing(&mut self, values: &[Value]) -> Result<Value> {
        let class = self.known(Known::Listing)?;
        let object = self.new_instance(class);
        let elements = values.iter().map(|&value| self.given(object, value)).collect();
        self.set_items(object, Items { elements, ..Items::default() });
        Ok(Value::Object(object))
    }

    /// A `Mapping` with these entries.
    pub(crate) fn make_mapping(&mut self, entries: &[(Value, Value)]) -> Result<Value> {
        let class = self.known(Known::Mapping)?;
        let object = self.new_instance(class);
        self.give_entries(object, entries, Vec::new())?;
        Ok(Value::Object(object))
    }

    /// Sets an object's items to these entries, whose keys must be distinct. `order` is empty except for a `Dynamic`.
    fn give_entries(
        &mut self,
        object: ObjectId,
        entries: &[(Value, Value)],
        order: Vec<Order>,
    ) -> Result<ItemsId> {
        let mut items = Items { order, ..Items::default() };
        for &(key, value) in entries {
            let hash = self.hash(key)?;
            let slot = self.given(object, value);
            items.push_entry(hash, key, slot);
        }
        self.set_items(object, items);
        Ok(self.heap.object(object).items.expect("it was just set"))
    }

    /// A `Dynamic` with these members.
    pub(crate) fn make_dynamic(
        &mut self,
        properties: &[(pkl_parser::Symbol, Value)],
        entries: &[(Value, Value)],
        elements: &[Value],
    ) -> Result<Value> {
        let class = self.known(Known::Dynamic)?;
        let object = self.new_instance(class);
        self.give_properties(object, properties);
        if !entries.is_empty() || !elements.is_empty() {
            let shape = self.heap.object(object).shape;
            let mut order: Vec<Order> =
                self.heap.shapes.get(shape).keys().iter().copied().map(Order::Property).collect();
            order.extend((0..entries.len()).map(|position| Order::Entry(narrow(position))));
            order.extend((0..elements.len()).map(|position| Order::Element(narrow(position))));
            let items = self.give_entries(object, entries, order)?;
            for &value in elements {
                let slot = self.given(object, value);
                self.heap.items_mut(items).elements.push(slot);
            }
        }
        Ok(Value::Object(object))
    }

    /// Gives an object properties whose values are those of another one, evaluated when they are read.
    pub(crate) fn forward_properties(
        &mut self,
        object: ObjectId,
        source: ObjectId,
        names: impl IntoIterator<Item = pkl_parser::Symbol>,
    ) {
        let names: Vec<_> = names.into_iter().collect();
        let shape = self.heap.object(object).shape;
        let keys = names.iter().map(|name| PropertyKey::Named(*name));
        let grown = self.heap.shapes.grow_once(shape, keys);
        self.regrow(object, grown);
        for name in names {
            let text = self.text_of(name);
            let values = [Value::Object(source), self.heap.string(text)];
            let env = self.heap.add_env(None, &values);
            let member = self.store.forward();
            let slot = super::amend::slot(member, object, Some(env));
            self.put_property(object, PropertyKey::Named(name), slot);
        }
    }

    /// Fixes the computed defaults of a new instance: each visible property that is not in `given` takes its value from
    /// a plain instance of the class, and so does not depend on this object's other properties.
    pub(crate) fn settle_defaults(&mut self, object: ObjectId, given: &[pkl_parser::Symbol]) {
        let class = self.heap.object(object).class;
        let properties = self.heap.properties_of(class).iter();
        let computed = properties.filter(|(_, property)| {
            property.member.source_is_code() && !property.modifiers.contains(ModifierKind::Hidden)
        });
        let names: Vec<_> = computed.map(|(name, _)| *name).filter(|name| !given.contains(name)).collect();
        // A default that is the same for every receiver needs no forwarding.
        let follows = |name: &pkl_parser::Symbol| {
            let found = self.heap.find_property(object, PropertyKey::Named(*name));
            found.is_some_and(|index| !self.is_same_for_all(object, index))
        };
        let names: Vec<_> = names.into_iter().filter(follows).collect();
        if !names.is_empty() {
            let defaults = self.new_instance(class);
            self.forward_properties(object, defaults, names);
        }
    }

    /// Copies an object without its cached values. The copy has the original as its parent.
    pub(crate) fn unevaluated_copy(&mut self, object: ObjectId) -> ObjectId {
        let copy = self.with_fresh_slots(object);
        let items = copy.items.map(|items| {
            let items = self.heap.items(items).inherit(None);
            self.heap.charge(items.size());
            self.heap.add_items(items)
        });
        self.heap.add_object(Object { parent: Some(object), items, ..copy })
    }

    /// The record of an object, with new slots that have its definitions and none of its own cached values.
    #[inline]
    pub(super) fn with_fresh_slots(&mut self, object: ObjectId) -> Object<'ir> {
        let original = self.heap.object(object);
        let len = self.heap.shapes.get(original.shape).len();
        let slots = self.heap.inherit_slots(original.slots, len);
        Object { slots, forced: false, ..*self.heap.object(object) }
    }

    /// An instance of a class with these properties; the others have their defaults.
    pub(crate) fn make_typed(&mut self, class: ClassId, properties: &[(pkl_parser::Symbol, Value)]) -> Value {
        let object = self.new_instance(class);
        self.give_properties(object, properties);
        Value::Object(object)
    }

    /// Like [`make_typed`](Self::make_typed), with the names as text.
    pub(crate) fn make_with_fields(&mut self, class: ClassId, fields: &[(&str, Value)]) -> Value {
        let properties: Vec<_> =
            fields.iter().map(|(name, value)| (self.store.symbol(name), *value)).collect();
        self.make_typed(class, &properties)
    }

    /// A class that a module of the library declares.
    pub(crate) fn library_class(&mut self, module: &str, name: &str) -> Result<ClassId> {
        let id = self.load_module(module)?;
        let class = self.declared_class(id, self.store.symbol(name))?;
        Ok(class.unwrap_or_else(|| panic!("`{module}` declares {name}")))
    }

    /// Creates an instance of a class that a module of the library declares, with these properties.
    pub(crate) fn make_library_object(
        &mut self,
        module: &str,
        class: &str,
        fields: &[(&str, Value)],
    ) -> Result<Value> {
        let class = self.library_class(module, class)?;
        Ok(self.make_with_fields(class, fields))
    }

    /// Sets properties of an object to these values, and adds those that it lacks.
    pub(crate) fn give_properties(&mut self, object: ObjectId, properties: &[(pkl_parser::Symbol, Value)]) {
        let shape = self.heap.object(object).shape;
        let keys = properties.iter().map(|(name, _)| PropertyKey::Named(*name));
        let grown = self.heap.shapes.grow_once(shape, keys);
        self.regrow(object, grown);
        for &(name, value) in properties {
            let slot = self.given(object, value);
            self.put_property(object, PropertyKey::Named(name), slot);
        }
    }

    /// Copies an object that has only properties, without its cached values. The copy has the original's parent.
    pub(crate) fn unevaluated_sibling(&mut self, object: ObjectId) -> ObjectId {
        let copy = self.with_fresh_slots(object);
        debug_assert!(copy.items.is_none(), "elements would have to be copied");
        self.heap.add_object(Object { check: None, ..copy })
    }

    /// An instance of a class that defines nothing itself.
    pub(crate) fn new_instance(&mut self, class: ClassId) -> ObjectId {
        let prototype = self.heap.class(class).prototype;
        let copy = self.with_fresh_slots(prototype);
        self.heap.add_object(Object { parent: Some(prototype), role: Role::Plain, ..copy })
    }

    /// Returns a value computed from an object's items, such as its key set. `place` selects the field that caches it.
    pub(crate) fn cached_from_items(
        &mut self,
        object: ObjectId,
        place: impl for<'i> Fn(&'i mut Items<'ir>) -> &'i mut Option<Value>,
        make: impl FnOnce(&mut Self) -> Result<Value>,
    ) -> Result<Value> {
        let Some(items) = self.heap.object(object).items else { return make(self) };
        if let Some(known) = *place(self.heap.items_mut(items)) {
            return Ok(known);
        }
        let value = make(self)?;
        self.heap.note_write(object);
        *place(self.heap.items_mut(items)) = Some(value);
        Ok(value)
    }

    /// Fails if a class is abstract or external.
    pub(crate) fn check_instantiable(&self, class: ClassId) -> Result<()> {
        let modifiers = self.heap.class(class).modifiers;
        if modifiers.contains(ModifierKind::Abstract) {
            let message = format!("Cannot instantiate abstract class `{}`.", self.class_name(class));
            let hint = "Abstract classes cannot be instantiated.\nInstead, instantiate a concrete subclass.";
            return Err(Raised::new(ErrorCode::InvalidClass, message).with_hint(hint));
        }
        if modifiers.contains(ModifierKind::External) {
            return Err(self.not_instantiable(class));
        }
        Ok(())
    }
}
