//! Creates objects. In Pkl every object is made by a body `{ … }` that amends a parent: the new object copies the
//! parent's slots (one for each member) without their cached values, and the body overrides or adds members.
//! A shape lists an object's properties in the order of their slots; items are its elements and entries.

use pkl_parser::ast::ModifierKind;
use rustc_hash::FxHashSet;
use std::ptr::from_ref;

use super::{Frame, Known, Vm};
use crate::detail::{Detail, MemberKind};
use crate::error::{ErrorCode, Failure, Raised, Result};
use crate::heap::{Cache, Function, FunctionKind, Items, Object, Order, PropertyKey, Role, Sharing, Slot};
use crate::ir::{Body, LazyBody, Member};
use crate::value::{ClassId, EnvId, ObjectId, ShapeId, Value};

const EXTERNAL: &str = "To create an instance of an external class, use its literal syntax or constructor method.\nExamples:\n* `123` uses literal syntax to create an instance of class `Int`.\n* `Pair(1, 2)` uses the `Pair()` constructor method to create an instance of class `Pair`.";
const NO_PROPERTY: &str = "Objects of type `Listing` and `Mapping` can only have a `default` property (and `local` properties). If you did not mean to set a property, you probably got the syntax wrong. For example, `obj { name = \"Pigeon\" }` sets a property, whereas `obj { [\"name\"] = \"Pigeon\" }` adds an entry.";

/// An unevaluated slot for `member`, which the body of `definer` defines with the captured variables `env`.
pub(crate) fn slot(member: &Member, definer: ObjectId, env: Option<EnvId>) -> Slot<'_> {
    Slot { cache: Cache::Empty, member, definer, env, sharing: Sharing::Own }
}

/// The error for a member that one body defines twice.
pub(crate) fn duplicate(name: &str) -> Failure {
    Raised::new(ErrorCode::DuplicateMember, format!("Duplicate definition of member `{name}`."))
        .with_detail(Detail::DuplicateMember { name: name.into() })
}

/// Which members an object can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObjectKind {
    /// Properties, entries and elements.
    Dynamic,
    /// Elements.
    Listing,
    /// Entries.
    Mapping,
    /// Properties: an instance of any other class.
    Typed,
}

/// An object that a body is building.
pub(super) struct Building<'ir> {
    pub(super) body: &'ir Body,
    pub(super) object: ObjectId,
    pub(super) parent: ObjectId,
    pub(super) class: ClassId,
    pub(super) kind: ObjectKind,
    /// Where the keys and conditions of the body run.
    pub(super) frame: Frame<'ir>,
    pub(super) properties: Vec<(PropertyKey, Slot<'ir>)>,
    pub(super) property_keys: FxHashSet<PropertyKey>,
    /// The new members in the order of their definition.
    pub(super) order: Vec<Order>,
    /// Whether members were generated: then that order counts.
    pub(super) generated: bool,
    /// Whether a list without elements was spread into it.
    pub(super) spreads_empty_list: bool,
    pub(super) items: Items<'ir>,
    pub(super) inherited_elements: usize,
    pub(super) inherited_entries: usize,
    /// The inherited elements that the body has overridden.
    pub(super) touched_elements: FxHashSet<usize>,
    /// The inherited entries that the body has overridden.
    pub(super) touched_entries: FxHashSet<usize>,
}

impl Building<'_> {
    /// Whether the body gave the object no member at all.
    fn has_nothing(&self) -> bool {
        self.properties.is_empty()
            && self.items.elements.len() == self.inherited_elements
            && self.items.entries.len() == self.inherited_entries
            && self.touched_elements.is_empty()
            && self.touched_entries.is_empty()
    }
}

impl<'ir> Vm<'ir> {
    /// `parent { … }`
    pub(crate) fn amend(&mut self, parent: Value, lazy: &'ir LazyBody, frame: &Frame<'ir>) -> Result<Value> {
        match parent {
            Value::Object(id) => {
                let object = self.heap.object(id);
                // An abstract module can be read, but amending it would instantiate its class.
                if object.role == Role::Module
                    && self.heap.class(object.class).modifiers.contains(ModifierKind::Abstract)
                {
                    self.check_instantiable(object.class)?;
                }
                self.amend_object(id, lazy, frame, &[]).map(Value::Object)
            }
            Value::Null(Some(id)) => {
                // Amending `Null(default)` amends that default.
                let default = *self.heap.null_default(id);
                self.amend(default, lazy, frame)
            }
            Value::Null(None) => {
                let dynamic = self.empty_dynamic()?;
                self.amend_object(dynamic, lazy, frame, &[]).map(Value::Object)
            }
            Value::Function(base) => {
                // The body is applied to the function's result on each call, so capture the frame's variables.
                let locals = if lazy.visible == 0 {
                    None
                } else {
                    let values = &self.stack[frame.base..frame.base + lazy.visible as usize];
                    Some(self.heap.add_env(None, values))
                };
                let arity = self.heap.function(base).arity;
                let kind = FunctionKind::Amended {
                    base,
                    body: lazy,
                    this: frame.this,
                    owner: frame.owner,
                    env: frame.env,
                    locals,
                    arguments: None,
                };
                Ok(Value::Function(self.heap.add_function(Function { arity, kind })))
            }
            Value::Class(class) => {
                self.check_instantiable(class)?;
                let instance = self.default_instance(class);
                self.amend_object(instance, lazy, frame, &[]).map(Value::Object)
            }
            other => {
                let class = self.class_of(other)?;
                Err(self.not_instantiable(class))
            }
        }
    }

    /// The error for instantiating or amending an external class.
    pub(crate) fn not_instantiable(&self, class: ClassId) -> Failure {
        let name = self.class_name(class);
        let message = format!("Cannot instantiate, or amend an instance of, external class `{name}`.");
        Raised::new(ErrorCode::InvalidClass, message).with_hint(EXTERNAL)
    }

    /// The prototype of `Dynamic`, which stands for the empty object.
    pub(crate) fn empty_dynamic(&mut self) -> Result<ObjectId> {
        let class = self.known(Known::Dynamic)?;
        Ok(self.heap.class(class).prototype)
    }

    pub(crate) fn object_kind(&mut self, class: ClassId) -> Result<ObjectKind> {
        let kinds = [
            (Known::Dynamic, ObjectKind::Dynamic),
            (Known::Listing, ObjectKind::Listing),
            (Known::Mapping, ObjectKind::Mapping),
        ];
        for (known, kind) in kinds {
            if self.known(known)? == class {
                return Ok(kind);
            }
        }
        Ok(ObjectKind::Typed)
    }

    /// Makes an object that amends `parent`. `args` are the values of the body's parameters.
    pub(crate) fn amend_object(
        &mut self,
        parent: ObjectId,
        lazy: &'ir LazyBody,
        frame: &Frame<'ir>,
        args: &[Value],
    ) -> Result<ObjectId> {
        let mut body = self.store.body(lazy);
        // Without arguments the parameters are not bound, so the body is lowered without them.
        if args.is_empty() && !body.params.is_empty() {
            body = self.store.unapplied_body(lazy);
        }
        if body.params.len() != args.len() {
            return Err(
                super::calls::wrong_count(body.params.len(), args.len()).locate(body.module, body.span)
            );
        }
        if body.ops.is_empty() && body.members.is_empty() && self.stays_itself(parent)? {
            return Ok(parent);
        }
        let base = self.stack.len();
        // The body's keys and generators get a frame with the enclosing variables, followed by the arguments.
        if body.code.frame_size > 0 {
            self.stack.extend_from_within(frame.base..frame.base + lazy.visible as usize);
            self.stack.extend_from_slice(args);
            self.stack.resize(base + body.code.frame_size as usize, Value::NULL);
        }
        let inner = Frame { base, ..*frame };
        for (param, position) in body.params.iter().zip(lazy.visible as usize..) {
            if let Some(ty) = param.ty {
                let value = self.stack[base + position];
                self.stack[base + position] = self.check(value, &body.code, ty, &inner)?;
            }
        }
        // Members are evaluated after this frame has ended, so they capture its variables.
        let env = if body.captures {
            let values = &self.stack[base..base + body.first_slot as usize];
            Some(self.heap.add_env(frame.env, values))
        } else {
            frame.env
        };
        let parent_object = self.heap.object(parent);
        let class = parent_object.class;
        let check = None;
        if self.heap.class(class).modifiers.contains(ModifierKind::External) {
            return Err(self.not_instantiable(class));
        }
        let object = self.heap.add_object(Object {
            class,
            parent: Some(parent),
            enclosing_this: frame.this,
            enclosing_owner: Some(frame.owner),
            shape: parent_object.shape,
            slots: 0,
            items: None,
            check,
            env,
            body: Some(body),
            role: if body.ops.is_empty() && body.members.is_empty() { Role::Same } else { Role::Plain },
            forced: false,
        });
        let made = if body.only_properties {
            self.amend_properties(object, parent, class, body, env)?;
            object
        } else {
            self.build(Frame { base, ..*frame }, object, parent, class, body, env)?
        };
        self.stack.truncate(base);
        Ok(made)
    }

    /// Whether an object that is amended by nothing is still that object. A collection is a new one, whose members
    /// may be checked to another type.
    fn stays_itself(&mut self, object: ObjectId) -> Result<bool> {
        let record = self.heap.object(object);
        let class = record.class;
        let role = record.role;
        if self.heap.class(class).modifiers.contains(ModifierKind::External) {
            return Ok(false);
        }
        Ok(match role {
            Role::Module => true,
            Role::Plain | Role::Same => {
                matches!(self.object_kind(class)?, ObjectKind::Typed | ObjectKind::Dynamic)
            }
            Role::View | Role::Prototype | Role::Unfilled { .. } => false,
        })
    }

    /// The fast path for a body that only sets properties: fills the new object's slots without running operations.
    fn amend_properties(
        &mut self,
        object: ObjectId,
        parent: ObjectId,
        class: ClassId,
        body: &'ir Body,
        env: Option<EnvId>,
    ) -> Result<()> {
        let kind = self.object_kind(class)?;
        if kind != ObjectKind::Dynamic {
            self.check_body(kind, class, body)?;
        }
        let parent_shape = self.heap.object(parent).shape;
        let parent_slots = self.heap.object(parent).slots;
        let shape = self.heap.shapes.grow(parent_shape, from_ref(body).addr(), &body.keys);
        let old_len = self.heap.shapes.get(parent_shape).len();
        let slots = self.heap.inherit_slots(parent_slots, old_len);
        let added = self.heap.shapes.get(shape).len() - old_len;
        if added > 0 {
            // Reserve the new slots. The loop below overwrites each of them.
            let filler = slot(&body.members[0], object, env);
            self.heap.add_slots(std::iter::repeat_n(filler, added));
        }
        for member in &body.members {
            let Some(key) = member.key else { continue };
            let position =
                self.heap.shapes.get(shape).position(key).expect("the shape was grown by this key");
            *self.heap.slot_mut(slots + position) = slot(member, object, env);
        }
        let old_items = self.heap.object(parent).items;
        let target = self.heap.object_mut(object);
        target.shape = shape;
        target.slots = slots;
        // Elements and entries are inherited unchanged. A `Dynamic` also records the order of its new properties.
        if let Some(items) = old_items {
            let check = self.heap.object(parent).check;
            let mut inherited = self.heap.items(items).inherit(check);
            if kind == ObjectKind::Dynamic {
                let new_keys = self.heap.shapes.get(shape).keys()[old_len..].iter().copied();
                inherited.order.extend(new_keys.map(Order::Property));
            }
            self.set_items(object, inherited);
        }
        Ok(())
    }

    /// Attaches elements and entries to an object, and counts them towards the memory limit.
    pub(super) fn set_items(&mut self, object: ObjectId, items: Items<'ir>) {
        self.heap.charge(items.size());
        let id = self.heap.add_items(items);
        self.heap.object_mut(object).items = Some(id);
    }

    /// Fails unless objects of `class` can have the body's properties. A success is cached for each class and body.
    fn check_body(&mut self, kind: ObjectKind, class: ClassId, body: &'ir Body) -> Result<()> {
        let key = (class, from_ref(body).addr());
        if self.checks.bodies.contains(&key) {
            return Ok(());
        }
        for member in &body.members {
            self.check_property(kind, class, member)?;
        }
        self.checks.bodies.insert(key);
        Ok(())
    }

    /// Fails unless a body may set this property on an object of `class`. Locals are always allowed.
    pub(super) fn check_property(
        &mut self,
        kind: ObjectKind,
        class: ClassId,
        member: &'ir Member,
    ) -> Result<()> {
        let Some(PropertyKey::Named(name)) = member.key else { return Ok(()) };
        let result = match kind {
            ObjectKind::Dynamic => Ok(()),
            ObjectKind::Typed => {
                let amends = matches!(member.source, crate::ir::MemberSource::Bodies(_));
                self.check_assignable(class, name, amends)
            }
            ObjectKind::Listing | ObjectKind::Mapping if name == self.words.default => Ok(()),
            ObjectKind::Listing | ObjectKind::Mapping => {
                let class = self.class_name(class);
                let message =
                    format!("Object of type `{class}` cannot have a property (other than `default`).");
                let detail = Detail::MisplacedMember { class, kind: MemberKind::Property };
                Err(Raised::new(ErrorCode::InvalidMember, message).with_hint(NO_PROPERTY).with_detail(detail))
            }
        };
        result.map_err(|error| error.locate(member.module, member.name_span))
    }

    /// Runs a body with elements, entries or generators. Returns `object`, or the parent if nothing was added.
    fn build(
        &mut self,
        frame: Frame<'ir>,
        object: ObjectId,
        parent: ObjectId,
        class: ClassId,
        body: &'ir Body,
        env: Option<EnvId>,
    ) -> Result<ObjectId> {
        let kind = self.object_kind(class)?;
        let mut items = match self.heap.object(parent).items {
            Some(items) => self.heap.items(items).inherit(self.heap.object(parent).check),
            None => Items::default(),
        };
        // A `Dynamic` that has had only properties has no recorded order yet.
        if kind == ObjectKind::Dynamic && items.order.is_empty() {
            let shape = self.heap.object(parent).shape;
            items.order = self.heap.shapes.get(shape).keys().iter().copied().map(Order::Property).collect();
        }
        let mut building = Building {
            body,
            object,
            parent,
            class,
            kind,
            frame,
            properties: Vec::new(),
            property_keys: FxHashSet::default(),
            order: Vec::new(),
            generated: body.generates,
            spreads_empty_list: false,
            inherited_elements: items.elements.len(),
            inherited_entries: items.entries.len(),
            items,
            touched_elements: FxHashSet::default(),
            touched_entries: FxHashSet::default(),
        };
        self.run_ops(&mut building, &body.ops, env)?;
        // An empty list is recognised by its body, so its parent cannot stand for it.
        let is_empty_list = self.note_empty_list(&building);
        if building.has_nothing() {
            if !is_empty_list && self.stays_itself(parent)? {
                return Ok(parent);
            }
            self.heap.object_mut(object).role = Role::Same;
        }
        self.finish(building);
        Ok(object)
    }

    /// Stores the built properties and items in the object.
    fn finish(&mut self, building: Building<'ir>) {
        let Building {
            object,
            parent,
            kind,
            properties,
            mut items,
            inherited_elements,
            inherited_entries,
            order,
            generated,
            ..
        } = building;
        let parent_shape = self.heap.object(parent).shape;
        let parent_slots = self.heap.object(parent).slots;
        let shape = self.heap.shapes.grow_once(parent_shape, properties.iter().map(|(key, _)| *key));
        let old_len = self.heap.shapes.get(parent_shape).len();
        let slots = self.heap.inherit_slots(parent_slots, old_len);
        let target = self.heap.object_mut(object);
        target.shape = parent_shape;
        target.slots = slots;
        self.regrow(object, shape);
        for (key, slot) in properties {
            self.put_property(object, key, slot);
        }
        // With generators, a `Dynamic` shows its new members as they were added. Without, it shows properties, then
        // entries, then elements.
        if kind == ObjectKind::Dynamic && generated {
            items.order.extend(order);
        } else if kind == ObjectKind::Dynamic {
            let new_keys = self.heap.shapes.get(shape).keys()[old_len..].iter().copied();
            items.order.extend(new_keys.map(Order::Property));
            let entries = inherited_entries..items.entries.len();
            items.order.extend(entries.map(|position| Order::Entry(narrow(position))));
            let elements = inherited_elements..items.elements.len();
            items.order.extend(elements.map(|position| Order::Element(narrow(position))));
        }
        if kind == ObjectKind::Dynamic {
            items.replace_entries(inherited_elements..items.elements.len(), inherited_entries);
        }
        if !items.elements.is_empty() || !items.entries.is_empty() {
            self.set_items(object, items);
        }
    }

    /// Gives an object a shape with more properties. Its slots are copied to the end of the arena without their own
    /// cached values, and the new ones are placeholders for the caller to set.
    pub(crate) fn regrow(&mut self, object: ObjectId, shape: ShapeId) {
        let current = self.heap.object(object);
        if current.shape == shape {
            return;
        }
        let old_len = self.heap.shapes.get(current.shape).len();
        let old_slots = current.slots;
        let added = self.heap.shapes.get(shape).len() - old_len;
        let slots = self.heap.inherit_slots(old_slots, old_len);
        let filler = slot(self.store.given(), object, None);
        self.heap.add_slots(std::iter::repeat_n(filler, added));
        let target = self.heap.object_mut(object);
        target.shape = shape;
        target.slots = slots;
    }

    /// Sets the definition of a property, which may be new to the object.
    pub(crate) fn put_property(&mut self, object: ObjectId, key: PropertyKey, slot: Slot<'ir>) {
        let position = self.heap.find_property(object, key).unwrap_or_else(|| {
            let shape = self.heap.object(object).shape;
            let grown = self.heap.shapes.grow_once(shape, std::iter::once(key));
            self.regrow(object, grown);
            self.heap.find_property(object, key).expect("the object was grown by this key")
        });
        self.heap.note_write(object);
        *self.heap.slot_mut(position) = slot;
    }
}

pub(super) fn narrow(number: usize) -> u32 {
    u32::try_from(number).expect("the memory limit is reached before u32 numbers run out")
}
