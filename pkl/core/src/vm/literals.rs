//! Evaluates string literals, interpolations, and the constructors `List`, `Set`, `Map` and `Bytes`.

use std::sync::Arc;

use super::{Frame, Known, Memo, Vm};
use crate::error::{ErrorCode, Raised, Result};
use crate::heap::MapBuffer;
use crate::ir::{Code, Collect, ExprIx, Part, Site};
use crate::mutants::mutant;
use crate::value::{StringId, Value};

/// How many buffers for strings are kept.
const SCRATCH_BUFFERS: usize = 8;
/// The most bytes of one of them.
const MAX_SCRATCH: usize = 1 << 16;

impl<'ir> Vm<'ir> {
    /// The string of a literal, allocated once for each `site`.
    #[inline]
    pub(super) fn literal(&mut self, text: &Arc<str>, site: Site) -> StringId {
        match self.memo(site) {
            Memo::Value(Value::String(known)) => known,
            _ => self.first_literal(text, site),
        }
    }

    /// Allocates the string of a literal, and caches it for `site`.
    #[inline(never)]
    fn first_literal(&mut self, text: &Arc<str>, site: Site) -> StringId {
        let id = self.heap.add_shared_string(Arc::clone(text));
        self.remember(site, Memo::Value(Value::String(id)));
        id
    }

    /// Evaluates a string with `\(…)` interpolations.
    #[inline(never)]
    pub(super) fn interpolate(
        &mut self,
        code: &'ir Code,
        parts: &'ir [Part],
        frame: &Frame<'ir>,
    ) -> Result<Value> {
        self.build_string(|vm, text| vm.interpolate_into(text, code, parts, frame))
    }

    /// Makes a string from the text that `write` appends to a reusable buffer.
    #[inline]
    pub(crate) fn build_string(
        &mut self,
        write: impl FnOnce(&mut Self, &mut String) -> Result<()>,
    ) -> Result<Value> {
        let mut text = self.scratch.pop().unwrap_or_default();
        let value = write(self, &mut text).map(|()| self.heap.string(text.as_str()));
        if text.capacity() <= MAX_SCRATCH && self.scratch.len() < SCRATCH_BUFFERS {
            text.clear();
            self.scratch.push(text);
        }
        value
    }

    /// Evaluates the parts of an interpolated string, and appends their texts.
    fn interpolate_into(
        &mut self,
        text: &mut String,
        code: &'ir Code,
        parts: &'ir [Part],
        frame: &Frame<'ir>,
    ) -> Result<()> {
        for part in parts {
            self.check_room(text.len())?;
            match part {
                Part::Text(part) => text.push_str(part),
                Part::Expr(expr) => match self.eval(code, *expr, frame)? {
                    Value::String(id) => text.push_str(self.heap.text(id)),
                    Value::Int(number) => text.push_str(itoa::Buffer::new().format(number)),
                    other => {
                        let shown = self
                            .display_text(other)
                            .map_err(|error| error.locate(code.module, code.spans[*expr as usize]))?;
                        text.push_str(&shown);
                    }
                },
            }
        }
        Ok(())
    }

    /// Evaluates a call of `List`, `Set`, `Map` or `Bytes`.
    #[inline(never)]
    pub(super) fn collect(
        &mut self,
        code: &'ir Code,
        kind: Collect,
        args: &[ExprIx],
        frame: &Frame<'ir>,
    ) -> Result<Value> {
        let base = self.push_args(code, args, frame)?;
        let values = self.stack[base..].to_vec();
        self.stack.truncate(base);
        match kind {
            Collect::List => Ok(Value::List(self.heap.add_list(values))),
            Collect::Set => self.make_set(&values),
            Collect::Map => {
                if !values.len().is_multiple_of(2) {
                    let message = "Number of `Map()` arguments must be a multiple of two: `Map(key1, value1, key2, value2, ..., keyN, valueN)`";
                    return Err(Raised::new(ErrorCode::WrongArgumentCount, message));
                }
                let pairs: Vec<(Value, Value)> =
                    values.as_chunks::<2>().0.iter().map(|[key, value]| (*key, *value)).collect();
                self.make_map(&pairs)
            }
            Collect::Bytes => {
                let mut bytes = Vec::with_capacity(values.len());
                for (value, arg) in values.into_iter().zip(args) {
                    match value {
                        Value::Int(number) if u8::try_from(number).is_ok() => {
                            bytes.push(u8::try_from(number).unwrap_or_default());
                        }
                        Value::Int(_) => {
                            let shown = self.show(value)?;
                            return Err(
                                super::not_a_byte(&shown).locate(code.module, code.spans[*arg as usize])
                            );
                        }
                        other => return Err(self.not_of_class(Known::Int, other)?),
                    }
                }
                Ok(Value::Bytes(self.heap.add_bytes(bytes.into())))
            }
        }
    }

    /// A set of these items in order, each once.
    pub(crate) fn make_set(&mut self, values: &[Value]) -> Result<Value> {
        let mut buffer = MapBuffer::default();
        for &value in values {
            let hash = self.hash(value)?;
            if self.find_in(&buffer, hash, value)?.is_none() || mutant!(SetKeepsRepeated) {
                buffer.push(hash, value, None);
            }
        }
        Ok(Value::Set(self.heap.add_set_buffer(buffer)))
    }

    /// A map of these entries in order; a later value of a key replaces an earlier one.
    pub(crate) fn make_map(&mut self, pairs: &[(Value, Value)]) -> Result<Value> {
        let mut buffer = MapBuffer::with_room(pairs.len());
        for &(key, value) in pairs {
            let hash = self.hash(key)?;
            match self.find_in(&buffer, hash, key)? {
                Some(_) if mutant!(MapKeepsFirst) => {}
                Some(position) => buffer.values[position] = value,
                None => buffer.push(hash, key, Some(value)),
            }
        }
        Ok(Value::Map(self.heap.add_map_buffer(buffer)))
    }

    /// The position of `key` in a buffer, if it is there.
    fn find_in(&mut self, buffer: &MapBuffer, hash: u64, key: Value) -> Result<Option<usize>> {
        for (position, candidate) in buffer.candidates(hash) {
            if self.same(candidate, key)? {
                return Ok(Some(position));
            }
        }
        Ok(None)
    }
}
