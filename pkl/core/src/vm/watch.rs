//! Notes where properties are read, for a host that checks how a program uses them.

use pkl_parser::{Span, Symbol};
use rustc_hash::FxHashSet;

use super::amend::{Building, ObjectKind};
use super::{Frame, Vm};
use crate::heap::PropertyKey;
use crate::ir::{Code, ExprIx, IrId};
use crate::value::{ClassId, ObjectId, Value};

/// The names that a host watches, and the reads so far.
#[derive(Default)]
pub(crate) struct Watch {
    /// Empty unless a host watches.
    pub(crate) names: Vec<Symbol>,
    pub(crate) reads: FxHashSet<Read>,
    /// The bodies that can only add elements to a `Dynamic`, and have added none.
    empty_lists: FxHashSet<(IrId, Span)>,
}

/// A place where a property of an object was read. It holds no value, so regions may free those.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Read {
    pub(crate) module: IrId,
    pub(crate) span: Span,
    pub(crate) name: Symbol,
    pub(crate) receiver: ClassId,
    pub(crate) this: Option<ClassId>,
    pub(crate) is_in_class: bool,
    pub(crate) is_whole_value: bool,
    pub(crate) is_null: bool,
    /// The receiver's body, if the receiver is an empty list.
    pub(crate) empty_list: Option<(IrId, Span)>,
}

impl<'ir> Vm<'ir> {
    /// Reads a property of an object as an expression does, while a host watches.
    #[inline(never)]
    pub(super) fn read_watched(
        &mut self,
        receiver: Value,
        name: Symbol,
        code: &'ir Code,
        ix: ExprIx,
        frame: &Frame<'ir>,
    ) -> crate::error::Result<Value> {
        let value = self.read_property(receiver, name)?;
        self.note_read(receiver, name, value, code, ix, frame);
        Ok(value)
    }

    /// Notes a read, if its name is watched or its value is null.
    #[inline]
    pub(super) fn note_read(
        &mut self,
        receiver: Value,
        name: Symbol,
        value: Value,
        code: &'ir Code,
        ix: ExprIx,
        frame: &Frame<'ir>,
    ) {
        let Value::Object(object) = receiver else { return };
        if self.watch.names.is_empty() || !value.is_null() && !self.watch.names.contains(&name) {
            return;
        }
        let empty_list = self.empty_list(object);
        let span = code.spans[ix as usize];
        let member = frame.member.filter(|member| !matches!(member.key, Some(PropertyKey::Local(_))));
        let read = Read {
            module: code.module,
            span,
            name,
            receiver: self.heap.object(object).class,
            this: match frame.this {
                Value::Object(this) => Some(self.heap.object(this).class),
                _ => None,
            },
            is_in_class: self.heap.object(frame.owner).is_prototype(),
            is_whole_value: member.is_some() && ix == code.root,
            is_null: value.is_null(),
            empty_list,
        };
        self.watch.reads.insert(read);
    }

    /// Notes a `Dynamic` that is written as a list and has come out empty, and returns whether this is one.
    pub(super) fn note_empty_list(&mut self, building: &Building<'ir>) -> bool {
        let body = building.body;
        // The body can only add elements, has added none, and inherits no members.
        let is_empty_list = !self.watch.names.is_empty()
            && building.kind == ObjectKind::Dynamic
            && building.items.elements.is_empty()
            && building.items.entries.is_empty()
            && (building.spreads_empty_list || body.has_element())
            && !body.has_named_member()
            && self.members_of(building.parent).is_empty();
        if is_empty_list {
            self.watch.empty_lists.insert((body.module, body.span));
        }
        is_empty_list
    }

    /// The body of an object, if the object is a `Dynamic` that is written as a list and is empty.
    pub(crate) fn empty_list(&mut self, object: ObjectId) -> Option<(IrId, Span)> {
        let body = self.heap.object(object).body?;
        let place = (body.module, body.span);
        (self.watch.empty_lists.contains(&place) && self.members_of(object).is_empty()).then_some(place)
    }
}
