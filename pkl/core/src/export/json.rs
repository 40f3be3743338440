//! Streams a value as JSON while walking it. Building a `Tree` first would take as long as writing the text, and
//! several times its memory.
//!
//! Only sequences and members with string keys are streamed. Anything else goes through a tree, so that the JSON
//! renderer alone decides which values are errors and how those are worded.

use pkl_data::error::RenderError;
use pkl_data::render::json::{Container, Open, Writer};

use super::Exporter;
use crate::convert::Step;
use crate::error::Result;
use crate::heap::Heap;
use crate::value::{MapId, ObjectId, Value};
use crate::vm::amend::ObjectKind;
use crate::vm::{MemberKey, MemberRef, Vm};

impl Exporter<'_> {
    /// Writes a value, and all values in it.
    pub(crate) fn write_json(&mut self, vm: &mut Vm<'_>, value: Value, out: &mut Writer<'_>) -> Result<()> {
        let converted = self.converted(vm, value)?;
        self.write_converted(vm, converted, out)
    }

    /// Writes a value to which its converter was already applied.
    fn write_converted(&mut self, vm: &mut Vm<'_>, value: Value, out: &mut Writer<'_>) -> Result<()> {
        self.descend(vm, value)?;
        match value {
            Value::String(id) => out.string(vm.heap.text(id)),
            Value::Int(number) => out.int(number),
            Value::List(id) => self.write_items(vm, |heap| heap.list(id), out)?,
            Value::Set(id) => self.write_items(vm, |heap| heap.set(id), out)?,
            Value::Map(id) if vm.heap.map_keys(id).iter().all(|&key| self.is_plain_key(vm, key)) => {
                self.write_map(vm, id, out)?;
            }
            Value::Object(object) => self.write_object(vm, object, out)?,
            _ => self.write_tree(vm, value, out)?,
        }
        self.depth -= 1;
        Ok(())
    }

    /// The slow path: builds the value's tree, and lets the JSON renderer write or refuse it.
    #[inline(never)]
    fn write_tree(&mut self, vm: &mut Vm<'_>, value: Value, out: &mut Writer<'_>) -> Result<()> {
        let tree = self.tree(vm, value)?;
        self.check_written(vm, out.tree(&tree))
    }

    /// Writes a list or set as an array. `items` borrows the elements anew each time, since writing changes the heap.
    fn write_items(
        &mut self,
        vm: &mut Vm<'_>,
        items: impl for<'h> Fn(&'h Heap<'_>) -> &'h [Value],
        out: &mut Writer<'_>,
    ) -> Result<()> {
        let mut open = out.open(Container::Array);
        for index in (0..).take(items(&vm.heap).len()) {
            let item = items(&vm.heap)[index as usize];
            self.write_member(vm, None, Step::Element(index), item, out, &mut open)?;
        }
        out.close(open);
        Ok(())
    }

    fn write_map(&mut self, vm: &mut Vm<'_>, map: MapId, out: &mut Writer<'_>) -> Result<()> {
        let count = vm.heap.map_keys(map).len();
        let mut open = out.open(if count == 0 { Container::Object } else { Container::FilledMap });
        for position in 0..count {
            let key = vm.heap.map_keys(map)[position];
            let value = vm.heap.map_values(map)[position];
            self.write_member(vm, None, Step::Entry(key), value, out, &mut open)?;
        }
        out.close(open);
        Ok(())
    }

    fn write_object(&mut self, vm: &mut Vm<'_>, object: ObjectId, out: &mut Writer<'_>) -> Result<()> {
        let listed = vm.members_of(object);
        let Some(container) = self.container_for(vm, object, &listed)? else {
            return self.write_tree(vm, Value::Object(object), out);
        };
        self.force_members(vm, object, &listed)?;
        let mut open = out.open(container);
        for (key, place) in listed {
            let value = vm.force(object, place)?;
            self.write_member(vm, Some(object), key, value, out, &mut open)?;
        }
        out.close(open);
        Ok(())
    }

    /// Chooses a JSON object or array for an object with these members; `None` if it must go through a tree.
    fn container_for(
        &self,
        vm: &mut Vm<'_>,
        object: ObjectId,
        listed: &[(MemberKey, MemberRef)],
    ) -> Result<Option<Container>> {
        let class = vm.heap.object(object).class;
        let kind = vm.object_kind(class)?;
        if kind == ObjectKind::Typed && (vm.is_reference(object) || vm.conversions_of(class)?.is_some()) {
            return Ok(None);
        }
        let is_element = |(key, _): &(MemberKey, _)| matches!(key, MemberKey::Element(_));
        let is_named = |(key, _): &(MemberKey, _)| match *key {
            MemberKey::Property(_) => true,
            MemberKey::Entry(key) => self.is_plain_key(vm, key),
            MemberKey::Element(_) => false,
        };
        Ok(match kind {
            ObjectKind::Typed if vm.heap.class(class).full_name.is_render_directive() => None,

            ObjectKind::Typed => Some(Container::Object),
            ObjectKind::Listing => Some(Container::Array),
            _ if listed.iter().all(is_named) => Some(Container::Object),
            _ => listed.iter().all(is_element).then_some(Container::Array),
        })
    }

    /// Whether a key is a string, and remains that string.
    fn is_plain_key(&self, vm: &Vm<'_>, key: Value) -> bool {
        matches!(key, Value::String(_)) && self.stays(vm, key)
    }

    /// Writes a member of an object, or of a collection.
    fn write_member(
        &mut self,
        vm: &mut Vm<'_>,
        owner: Option<ObjectId>,
        step: Step,
        value: Value,
        out: &mut Writer<'_>,
        open: &mut Open,
    ) -> Result<()> {
        self.path.push(step);
        let written = self.converted(vm, value).and_then(|value| {
            match step {
                Step::Element(_) => out.element(open),
                // An omitted null is still exported, so that the depth limit applies to it.
                _ if value.is_null() && out.omits_nulls() => {
                    return self.export_converted(vm, value).map(drop);
                }
                Step::Entry(key) => out.key(open, vm.str(key)),
                Step::Property(name) => {
                    let name = vm.name_string(name);
                    out.key(open, vm.heap.text(name));
                }
            }
            self.check_written(vm, out.check_length())?;
            self.write_converted(vm, value, out)
        });
        let written = written.map_err(|error| self.with_path_hint(vm, owner, error));
        self.path.pop();
        written
    }

    /// Turns an error of the JSON writer into a failure at the current path.
    #[inline]
    fn check_written(
        &mut self,
        vm: &mut Vm<'_>,
        written: std::result::Result<(), RenderError>,
    ) -> Result<()> {
        written.or_else(|error| Err(self.refuse(vm, error)?))
    }
}
