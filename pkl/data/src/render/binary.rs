//! `pkl:pklbinary`: values in MessagePack, as the bindings for other languages read them.
//!
//! Numbers, strings, booleans and null are those of MessagePack. Everything else is an array whose first item
//! says what it is.

use rmp::encode::{self, ByteBuf};

use super::walk::{Step, Walk};
use crate::error::RenderError;
use crate::tree::{ClassName, Member, Tree};
use crate::units::Unit;

/// The type code that is the first item of each array.
#[derive(Clone, Copy)]
#[repr(u8)]
enum Code {
    Object = 0x01,
    Map = 0x02,
    Mapping = 0x03,
    List = 0x04,
    Listing = 0x05,
    Set = 0x06,
    Duration = 0x07,
    DataSize = 0x08,
    Pair = 0x09,
    IntSeq = 0x0A,
    Regex = 0x0B,
    Class = 0x0C,
    TypeAlias = 0x0D,
    Function = 0x0E,
    Bytes = 0x0F,
    Property = 0x10,
    Entry = 0x11,
    Element = 0x12,
}

/// `renderValue` and `renderDocument`, which are the same.
///
/// # Errors
/// If the output is longer than `max_bytes`, or the value is nested too deeply.
pub fn value(value: &Tree, max_bytes: usize) -> Result<Vec<u8>, RenderError> {
    let mut writer = Writer { out: ByteBuf::new(), walk: Walk::new("pkl-binary", max_bytes) };
    writer.value(value)?;
    if writer.out.as_slice().len() > max_bytes {
        return Err(writer.walk.too_long());
    }
    Ok(writer.out.into_vec())
}

struct Writer<'a> {
    out: ByteBuf,
    walk: Walk<'a>,
}

impl<'a> Writer<'a> {
    fn value(&mut self, value: &'a Tree) -> Result<(), RenderError> {
        match value {
            Tree::Null => written(encode::write_nil(&mut self.out)),
            Tree::Bool(value) => written(encode::write_bool(&mut self.out, *value)),
            Tree::Int(value) => self.int(*value),
            Tree::Float(value) => self.float(*value),
            Tree::String(text) => self.string(text),
            Tree::Bytes(bytes) => {
                self.begin(Code::Bytes, 2);
                written(encode::write_bin(&mut self.out, bytes));
            }
            Tree::Duration(duration) => {
                self.begin(Code::Duration, 3);
                self.float(duration.value);
                self.string(duration.unit.as_str());
            }
            Tree::DataSize(size) => {
                self.begin(Code::DataSize, 3);
                self.float(size.value);
                self.string(size.unit.as_str());
            }
            Tree::Regex(pattern) => {
                self.begin(Code::Regex, 2);
                self.string(pattern);
            }
            Tree::IntSeq(sequence) => {
                self.begin(Code::IntSeq, 4);
                self.int(sequence.start);
                self.int(sequence.end);
                self.int(sequence.step);
            }
            Tree::Pair(pair) => {
                self.begin(Code::Pair, 3);
                self.item(0, &pair.0)?;
                self.item(1, &pair.1)?;
            }
            Tree::List(items) => self.items(Code::List, items)?,
            Tree::Listing(items) => self.items(Code::Listing, items)?,
            Tree::Set(items) => self.items(Code::Set, items)?,
            Tree::Map(entries) => self.entries(Code::Map, entries)?,
            Tree::Mapping(entries) => self.entries(Code::Mapping, entries)?,
            Tree::Typed(typed) => {
                if let Some(bytes) = value.render_directive_bytes() {
                    self.out.as_mut_vec().extend_from_slice(bytes);
                    return Ok(());
                }
                self.object(&typed.class, typed.properties.len());
                for (name, value) in &typed.properties {
                    self.property(name, value)?;
                }
            }
            Tree::Dynamic(members) => {
                self.object(&ClassName::new("pkl.base", "Dynamic").at("pkl:base"), members.len());
                self.members(members)?;
            }
            Tree::Class(name) => self.name(Code::Class, name),
            Tree::TypeAlias(name) => self.name(Code::TypeAlias, name),
            Tree::Function { .. } => self.begin(Code::Function, 1),
        }
        Ok(())
    }

    /// Writes an object's class name and module URI, and the header of its array of members.
    fn object(&mut self, class: &ClassName, members: usize) {
        self.begin(Code::Object, 4);
        self.string(&class.to_string());
        self.string(&class.uri);
        self.array(members);
    }

    fn members(&mut self, members: &'a [Member]) -> Result<(), RenderError> {
        let mut index = 0;
        for member in members {
            match member {
                Member::Property(name, value) => self.property(name, value)?,
                Member::Entry(key, value) => {
                    self.begin(Code::Entry, 3);
                    self.entry(key, value)?;
                }
                Member::Element(value) => {
                    self.begin(Code::Element, 3);
                    self.int(i64::try_from(index).unwrap_or(i64::MAX));
                    self.item(index, value)?;
                    index += 1;
                }
            }
        }
        Ok(())
    }

    fn property(&mut self, name: &'a str, value: &'a Tree) -> Result<(), RenderError> {
        self.begin(Code::Property, 3);
        self.string(name);
        self.write_member(Step::Property(name), value)
    }

    /// Writes a class or type alias as its name and its module's URI.
    fn name(&mut self, code: Code, name: &ClassName) {
        self.begin(code, 3);
        self.string(&name.to_string());
        self.string(&name.uri);
    }

    fn items(&mut self, code: Code, items: &'a [Tree]) -> Result<(), RenderError> {
        self.begin(code, 2);
        self.array(items.len());
        items.iter().enumerate().try_for_each(|(index, item)| self.item(index, item))
    }

    fn item(&mut self, index: usize, item: &'a Tree) -> Result<(), RenderError> {
        self.write_member(Step::Element(index), item)
    }

    fn entries(&mut self, code: Code, entries: &'a [(Tree, Tree)]) -> Result<(), RenderError> {
        self.begin(code, 2);
        written(encode::write_map_len(&mut self.out, length(entries.len())));
        entries.iter().try_for_each(|(key, value)| self.entry(key, value))
    }

    fn entry(&mut self, key: &'a Tree, value: &'a Tree) -> Result<(), RenderError> {
        self.write_member(Step::Entry(key), key)?;
        self.write_member(Step::Entry(key), value)
    }

    /// Writes a nested value, with `step` on the path and after checking the limits of depth and length.
    fn write_member(&mut self, step: Step<'a>, value: &'a Tree) -> Result<(), RenderError> {
        self.walk.enter(step, self.out.as_slice().len())?;
        self.value(value)?;
        self.walk.leave();
        Ok(())
    }

    /// Begins an array of so many items, the first of which says what it is.
    fn begin(&mut self, code: Code, items: usize) {
        self.array(items);
        self.int(code as i64);
    }

    /// Writes the header of a MessagePack array.
    fn array(&mut self, items: usize) {
        written(encode::write_array_len(&mut self.out, length(items)));
    }

    fn string(&mut self, text: &str) {
        written(encode::write_str(&mut self.out, text));
    }

    /// A number in as few bytes as it takes; one that isn't negative is written without a sign.
    fn int(&mut self, value: i64) {
        written(encode::write_sint(&mut self.out, value));
    }

    fn float(&mut self, value: f64) {
        written(encode::write_f64(&mut self.out, value));
    }
}

/// Ends a write to memory, which cannot fail.
fn written<T, E: std::fmt::Debug>(result: Result<T, E>) {
    result.expect("memory takes everything");
}

/// A number of items as MessagePack counts them. The limit on memory keeps it in range.
fn length(items: usize) -> u32 {
    u32::try_from(items).unwrap_or(u32::MAX)
}
