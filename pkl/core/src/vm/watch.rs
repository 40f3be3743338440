//! Notes where properties are read, for a host that checks how a program uses them.

use pkl_parser::{Span, Symbol};
use rustc_hash::FxHashSet;

use super::{Frame, Vm};
use crate::heap::PropertyKey;
use crate::ir::{Code, ExprIx, IrId};
use crate::value::{ClassId, Value};

/// The names that a host watches, and the reads so far.
#[derive(Default)]
pub(crate) struct Watch {
    /// Empty unless a host watches.
    pub(crate) names: Vec<Symbol>,
    pub(crate) reads: FxHashSet<Read>,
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
}

impl<'ir> Vm<'ir> {
    /// Reads a property of an object as an expression does, while a host watches.
    #[inline(never)]
    pub(super) fn read_watched(
        &mut self,
        receiver: Value,
        name: Symbol,
        place: (&'ir Code, ExprIx),
        frame: &Frame<'ir>,
    ) -> crate::error::Result<Value> {
        let value = self.read_property(receiver, name)?;
        self.note_read(receiver, name, value, place, frame);
        Ok(value)
    }

    /// Notes a read, if its name is watched or its value is null.
    #[inline]
    pub(super) fn note_read(
        &mut self,
        receiver: Value,
        name: Symbol,
        value: Value,
        (code, ix): (&'ir Code, ExprIx),
        frame: &Frame<'ir>,
    ) {
        let Value::Object(object) = receiver else { return };
        if self.watch.names.is_empty() || !value.is_null() && !self.watch.names.contains(&name) {
            return;
        }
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
        };
        self.watch.reads.insert(read);
    }
}
