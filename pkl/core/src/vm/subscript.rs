//! Evaluates the subscript operator, `receiver[key]`.

use super::Vm;
use super::amend::ObjectKind;
use crate::error::{ErrorCode, Failure, Raised, Result};
use crate::native::args::grouped;
use crate::value::{ObjectId, Value};

impl Vm<'_> {
    /// Indexes a list, string or bytes, or looks up a key in a map or object. A missing item is an error.
    pub(crate) fn subscript(&mut self, receiver: Value, key: Value) -> Result<Value> {
        match (receiver, key) {
            (Value::List(id), Value::Int(index)) => {
                let items = self.heap.list(id);
                match usize::try_from(index).ok().and_then(|index| items.get(index)) {
                    Some(&item) => Ok(item),
                    None => Err(self.not_in(
                        receiver,
                        "Collection",
                        out_of_range("Element", index, items.len()),
                    )?),
                }
            }
            (Value::Map(id), key) => match self.map_get(id, key)? {
                Some(value) => Ok(value),
                None => {
                    let keys = self.heap.map_keys(id).to_vec();
                    Err(self.unknown_key_of(&keys, key)?)
                }
            },
            (Value::String(id), Value::Int(index)) => {
                let text = self.heap.text(id);
                let found = usize::try_from(index).ok().and_then(|index| nth_char(text, index));
                match found {
                    Some(character) => {
                        let result = self.heap.string(character);
                        // The host may forbid taking this string apart.
                        self.check_subscript(receiver, result).map(|()| result)
                    }
                    None => {
                        let error = out_of_range("Character", index, text.chars().count());
                        Err(self.not_in(receiver, "String", error)?)
                    }
                }
            }
            (Value::Bytes(id), Value::Int(index)) => {
                let bytes = self.heap.bytes_of(id);
                match usize::try_from(index).ok().and_then(|index| bytes.get(index)) {
                    // A single byte is signed, as in the official evaluator.
                    Some(&byte) => Ok(Value::Int(i64::from(byte.cast_signed()))),
                    None => {
                        Err(self.not_in(receiver, "Value", out_of_range("Element", index, bytes.len()))?)
                    }
                }
            }
            (Value::Object(object), key) => self.subscript_object(object, key),
            _ => Err(self.invalid_operands("[]", receiver, key)?),
        }
    }

    /// Adds a line to the error for an index, which shows the receiver after `label`.
    fn not_in(&mut self, receiver: Value, label: &str, mut error: Failure) -> Result<Failure> {
        let shown = self.show_shallow(receiver)?;
        error.message.extend(["\n", label, ": ", &shown]);
        Ok(error)
    }

    /// Reads an element or entry of an object. Of typed objects, only a `pkl:ref` reference supports this.
    fn subscript_object(&mut self, object: ObjectId, key: Value) -> Result<Value> {
        let class = self.heap.object(object).class;
        match (self.object_kind(class)?, key) {
            (ObjectKind::Listing, Value::Int(index)) => match self.item(object, key)? {
                Some(value) => Ok(value),
                None => Err(out_of_range("Element", index, self.element_count(object))),
            },
            (ObjectKind::Typed | ObjectKind::Listing, _) => {
                if self.is_reference(object)
                    && let Some(item) = self.reference_item(object, key)?
                {
                    return Ok(item);
                }
                Err(self.invalid_operands("[]", Value::Object(object), key)?)
            }
            _ => match self.item(object, key)? {
                Some(value) => Ok(value),
                None => {
                    let items = self.heap.object(object).items;
                    let keys = items.map_or_default(|items| self.heap.items(items).keys.clone());
                    Err(self.unknown_key_of(&keys, key)?)
                }
            },
        }
    }

    /// How many elements an object has.
    pub(crate) fn element_count(&self, object: ObjectId) -> usize {
        self.heap.object(object).items.map_or(0, |items| self.heap.items(items).elements.len())
    }

    /// The error for a missing key, with a hint that lists the similar ones among `keys`.
    fn unknown_key_of(&mut self, keys: &[Value], key: Value) -> Result<Failure> {
        let shown = self.show(key)?;
        let mut error = Raised::new(ErrorCode::UnknownKey, format!("Cannot find key `{shown}`."));
        error.hint = self.similar_keys(key, keys);
        Ok(error)
    }
}

fn nth_char(text: &str, index: usize) -> Option<String> {
    if text.is_ascii() {
        return text.get(index..=index).map(str::to_owned);
    }
    text.chars().nth(index).map(String::from)
}

/// The error for an index outside `0..len`. `what` is the noun that starts the message.
pub(crate) fn out_of_range(what: &str, index: i64, len: usize) -> Failure {
    let last = i64::try_from(len).unwrap_or(i64::MAX) - 1;
    let index = grouped(index);
    let last = grouped(last);
    let message = format!("{what} index `{index}` is out of range `0`..`{last}`.");
    Raised::new(ErrorCode::OutOfRange, message)
}
