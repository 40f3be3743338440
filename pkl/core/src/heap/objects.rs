//! The heap's records of objects, classes, functions and type aliases. Pkl members are lazy and late-bound: each object
//! has its own slot for each member, which caches the member's value with that object as the receiver (`this`).

use pkl_data::tree::ClassName;
use pkl_parser::Symbol;
use rustc_hash::{FxHashMap, FxHashSet};
use std::cell::OnceCell;
use std::rc::Rc;
use std::sync::Arc;

use super::properties::Properties;
use super::shapes::PropertyKey;
use crate::ir;
use crate::mutants::mutant;
use crate::value::{CheckId, ClassId, EnvId, FunctionId, ItemsId, ModuleId, ObjectId, ShapeId, Value};
use crate::vm::types::AppliedId;

/// The evaluation state of a member.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Cache {
    /// Not evaluated yet.
    Empty,
    /// Being evaluated: reading it again is an endless recursion.
    Busy,
    /// Evaluated.
    Ready(Value),
}

/// Whether a value is that of every object of the class with the same definition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sharing {
    /// It is that of one receiver.
    Own,
    /// It is that of all; this receiver's member wasn't read yet.
    Unread,
    /// It is that of all, and was read.
    Read,
}

/// One member of one object: who defined it, and its value once read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Slot<'ir> {
    /// The value for this object as receiver.
    pub(crate) cache: Cache,
    /// The definition.
    pub(crate) member: &'ir ir::Member,
    /// The object whose body holds the definition.
    pub(crate) definer: ObjectId,
    /// The variables that the definition sees.
    pub(crate) env: Option<EnvId>,
    pub(crate) sharing: Sharing,
}

impl Slot<'_> {
    /// The value, if the member was read.
    pub(crate) fn read_value(&self) -> Option<Value> {
        match self.cache {
            Cache::Ready(value) if self.sharing != Sharing::Unread => Some(value),
            _ => None,
        }
    }

    /// Resets a copied slot for another receiver of the same class. A shared value stays, marked as unread.
    pub(crate) fn forget(&mut self) {
        if self.sharing != Sharing::Own {
            self.sharing = Sharing::Unread;
        } else if !(mutant!(ValuesInherited) && matches!(self.cache, Cache::Ready(_))) {
            self.cache = Cache::Empty;
        }
    }

    /// Forgets the value, for a receiver of another class.
    pub(crate) fn forget_all(&mut self) {
        self.cache = Cache::Empty;
        self.sharing = Sharing::Own;
    }
}

/// The part that an object plays, apart from its class.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Role {
    /// An object that a body made.
    #[default]
    Plain,
    /// An object that a body made, which added nothing to what it amends.
    Same,
    /// It shows its parent's elements and entries, checked to a type.
    View,
    /// It is a class's prototype: its own members are the class's declarations.
    Prototype,
    /// It stands for a module.
    Module,
    /// A `pkl:reflect` mirror whose slots are not allocated yet. `reads` counts the reads of its properties.
    Unfilled { reads: u8 },
}

/// An object.
#[derive(Debug)]
pub(crate) struct Object<'ir> {
    pub(crate) class: ClassId,
    /// The object that it amends. For a prototype, the superclass's prototype.
    pub(crate) parent: Option<ObjectId>,
    /// `this` where the object's body is written.
    pub(crate) enclosing_this: Value,
    /// The definer of the member in which the object's body is written.
    pub(crate) enclosing_owner: Option<ObjectId>,
    pub(crate) shape: ShapeId,
    /// Where its property slots begin.
    pub(crate) slots: u32,
    pub(crate) items: Option<ItemsId>,
    /// The type to which elements or values are checked when they are read.
    pub(crate) check: Option<CheckId>,
    /// The variables its body captured.
    pub(crate) env: Option<EnvId>,
    /// The body, if the object was made by one.
    pub(crate) body: Option<&'ir ir::Body>,
    pub(crate) role: Role,
    /// Whether all of its members, and theirs, have been or are being evaluated.
    pub(crate) forced: bool,
}

impl Object<'_> {
    /// Whether it is a class's prototype.
    pub(crate) fn is_prototype(&self) -> bool {
        self.role == Role::Prototype
    }

    /// Whether it stands for a module.
    pub(crate) fn is_module(&self) -> bool {
        self.role == Role::Module
    }

    /// Whether it is a mirror that has no slots yet.
    pub(crate) fn is_unfilled(&self) -> bool {
        matches!(self.role, Role::Unfilled { .. })
    }

    /// Whether it shows another object's members.
    pub(crate) fn is_view(&self) -> bool {
        self.role == Role::View
    }
}

/// The kind of a member of a `Dynamic`, in the order in which members are shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Order {
    Property(PropertyKey),
    Entry(u32),
    Element(u32),
    /// An element that took the place of an inherited entry whose key is its index, and is still shown with that key.
    Indexed(u32),
}

/// Elements and entries of an object.
#[derive(Debug, Default, Clone)]
pub(crate) struct Items<'ir> {
    pub(crate) elements: Vec<Slot<'ir>>,
    pub(crate) keys: Vec<Value>,
    pub(crate) hashes: Vec<u64>,
    pub(crate) entries: Vec<Slot<'ir>>,
    pub(crate) index: hashbrown::HashTable<u32>,
    /// The types that inherited members are checked to: those of the collections that defined them.
    /// Shorter than the members if the rest has none.
    pub(crate) element_checks: Vec<Option<CheckId>>,
    /// As `element_checks`, for entries.
    pub(crate) entry_checks: Vec<Option<CheckId>>,
    /// For a `Dynamic`: all members in the order in which they are shown.
    pub(crate) order: Vec<Order>,
    /// The keys as a set, once they were asked for.
    pub(crate) key_set: Option<Value>,
    /// The members as a list or map, once they were asked for.
    pub(crate) collection: Option<Value>,
}

impl<'ir> Items<'ir> {
    /// The positions of entries whose key has this hash.
    pub(crate) fn candidates(&self, hash: u64) -> impl Iterator<Item = (usize, Value)> {
        self.index
            .iter_hash(hash)
            .map(|&position| position as usize)
            .filter(move |&position| self.hashes[position] == hash)
            .map(|position| (position, self.keys[position]))
    }

    pub(crate) fn push_entry(&mut self, hash: u64, key: Value, slot: Slot<'ir>) {
        let position = u32::try_from(self.keys.len()).expect("the memory limit is reached first");
        self.keys.push(key);
        self.hashes.push(hash);
        self.entries.push(slot);
        let hashes = &self.hashes;
        self.index.insert_unique(hash, position, |&position| hashes[position as usize]);
    }

    /// Lets the elements that a body added (`added`) replace the entries whose integer key equals their index.
    ///
    /// An element that replaces an entry of the same body is shown as an element. One that replaces an inherited entry
    /// is still shown as an entry.
    pub(crate) fn replace_entries(&mut self, added: std::ops::Range<usize>, inherited_entries: usize) {
        let by_element = |key: &Value| match *key {
            Value::Int(key) => usize::try_from(key).ok().filter(|index| added.contains(index)),
            _ => None,
        };
        if added.is_empty() || !self.keys.iter().any(|key| by_element(key).is_some()) {
            return;
        }
        // Work out what each entry becomes: an element, or an entry at a new position.
        let mut kept = Vec::with_capacity(self.keys.len());
        let mut replacing = FxHashSet::default();
        let places: Vec<Order> = (0..)
            .zip(&self.keys)
            .map(|(position, key)| match by_element(key) {
                Some(index) => {
                    let index = u32::try_from(index).expect("the memory limit is reached first");
                    replacing.insert(index);
                    let inherited = (position as usize) < inherited_entries;
                    if inherited { Order::Indexed(index) } else { Order::Element(index) }
                }
                None => {
                    kept.push(position);
                    Order::Entry(u32::try_from(kept.len() - 1).expect("positions are u32 numbers"))
                }
            })
            .collect();
        // A replacing element is shown in its entry's place, so drop its own place.
        let order = std::mem::take(&mut self.order).into_iter().filter_map(|place| match place {
            Order::Entry(position) => Some(places[position as usize]),
            Order::Element(index) if replacing.contains(&index) => None,
            other => Some(other),
        });
        self.order = order.collect();
        self.keep_entries(&kept);
    }

    /// Keeps the entries at these positions, which are in order.
    fn keep_entries(&mut self, kept: &[u32]) {
        let old = std::mem::take(self);
        let Self { elements, element_checks, order, .. } = old;
        *self = Self { elements, element_checks, order, ..Self::default() };
        for &position in kept {
            let position = position as usize;
            self.push_entry(old.hashes[position], old.keys[position], old.entries[position]);
            self.entry_checks.extend(old.entry_checks.get(position));
        }
    }

    /// Copies the items without their cached values, for an object that amends their owner. `check` is the owner's
    /// element or value type, to which the inherited members stay subject.
    pub(crate) fn inherit(&self, check: Option<CheckId>) -> Self {
        let mut copy = Self { key_set: None, collection: None, ..self.clone() };
        if check.is_some() {
            copy.element_checks = vec![check; copy.elements.len()];
            copy.entry_checks = vec![check; copy.entries.len()];
        }
        for slot in copy.elements.iter_mut().chain(&mut copy.entries) {
            if !(mutant!(ItemValuesInherited) && matches!(slot.cache, Cache::Ready(_))) {
                slot.forget_all();
            }
        }
        copy
    }

    /// The approximate number of bytes allocated.
    pub(crate) fn size(&self) -> usize {
        (self.elements.capacity() + self.entries.capacity()) * size_of::<Slot<'_>>()
            + self.keys.capacity() * (size_of::<Value>() + 16)
            + self.order.capacity() * size_of::<Order>()
    }
}

/// A function value.
#[derive(Debug)]
pub(crate) struct Function<'ir> {
    pub(crate) arity: usize,
    pub(crate) kind: FunctionKind<'ir>,
}

/// The implementation of a function value.
#[derive(Debug, Clone, Copy)]
pub(crate) enum FunctionKind<'ir> {
    /// `(params) -> body`; `alias` has the type arguments of the alias in whose constraint it is written.
    Lambda {
        lambda: &'ir ir::Lambda,
        this: Value,
        owner: ObjectId,
        env: Option<EnvId>,
        alias: Option<AppliedId>,
    },
    /// `(function) { body }`: applies the function and amends what it returns.
    Amended {
        base: FunctionId,
        body: &'ir ir::LazyBody,
        this: Value,
        owner: ObjectId,
        env: Option<EnvId>,
        /// The variables of the frame in which the body is written.
        locals: Option<EnvId>,
        /// The values of the body's parameters, if this is a function that the amended one returned.
        arguments: Option<EnvId>,
    },
    /// Returns its argument, checked to the type if there is one: what a mixin amends.
    Identity(Option<CheckId>),
    /// The default of a type, for `default` of listings and mappings.
    TypeDefault(CheckId),
}

/// The origin of a class.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClassKind {
    /// Of a `class` declaration.
    Declared,
    /// Of a module.
    Module,
}

/// A method as a class sees it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClassMethod<'ir> {
    pub(crate) method: &'ir ir::Method,
    pub(crate) class: ClassId,
}

/// A class.
pub(crate) struct Class<'ir> {
    pub(crate) kind: ClassKind,
    pub(crate) name: Symbol,
    pub(crate) module: ModuleId,
    pub(crate) ir: &'ir ir::ClassIr,
    /// The members that the class itself declares.
    pub(crate) members: &'ir ir::ClassMembers,
    pub(crate) superclass: Option<ClassId>,
    /// Itself and its superclasses, the root first.
    pub(crate) display: Box<[ClassId]>,
    pub(crate) modifiers: ir::Modifiers,
    pub(crate) prototype: ObjectId,
    /// Made when it is first asked for, by [`Heap::properties_of`](super::Heap::properties_of).
    pub(crate) properties: OnceCell<Properties<'ir>>,
    /// Shared with the superclass, unless it declares any.
    pub(crate) methods: Rc<FxHashMap<Symbol, ClassMethod<'ir>>>,
    /// The name as messages show it.
    pub(crate) display_name: Arc<str>,
    /// The name outside of the evaluation.
    pub(crate) full_name: Arc<ClassName>,
}

impl Class<'_> {
    /// Whether it is `other` or one of its subclasses. `other_depth` is the number of `other`'s superclasses.
    pub(crate) fn is_subclass_of(&self, other: ClassId, other_depth: usize) -> bool {
        self.display.get(other_depth) == Some(&other)
    }
}

/// A type alias.
pub(crate) struct TypeAlias<'ir> {
    pub(crate) name: Symbol,
    pub(crate) module: ModuleId,
    pub(crate) ir: &'ir ir::AliasIr,
    pub(crate) display_name: Arc<str>,
}
