//! Converters of renderers: functions that replace values before they are rendered.

use pkl_data::render::{jsonnet, xml};
use pkl_data::tree::ClassName;
use rustc_hash::FxHashMap;
use std::sync::Arc;

use crate::error::{ErrorCode, Raised, Result};
use crate::heap::{Cache, PropertyKey};
use crate::mutants::mutant;
use crate::value::{ClassId, ObjectId, Value};
use crate::vm::amend::ObjectKind;
use crate::vm::{Known, MemberKey, Vm};

mod properties;

pub(crate) use properties::Conversions;

/// One step of the way from the rendered value to a value in it.
pub(crate) type Step = MemberKey;

/// A part of a path that selects values.
#[derive(Clone, Debug, PartialEq, Eq)]
enum PathPart {
    Property(String),
    AnyProperty,
    Key(String),
    AnyKey,
}

/// A key of `converters` that selects values by path, such as `^servers[*].port`.
#[derive(Clone, Debug)]
struct PathPattern {
    /// Whether it begins at the rendered value.
    anchored: bool,
    parts: Vec<PathPart>,
}

/// The converters of one renderer.
#[derive(Clone, Debug)]
pub(crate) struct Converters {
    /// The class of the renderer.
    renderer: Arc<ClassName>,
    by_class: FxHashMap<ClassId, Value>,
    by_path: Vec<(PathPattern, Value)>,
}

impl Converters {
    /// The converters of a renderer's `converters`, if it has any.
    pub(crate) fn of_renderer(vm: &mut Vm<'_>, renderer: Value) -> Result<Option<Self>> {
        let name = vm.words.converters;
        let Some(Value::Object(mapping)) = vm.find_property(renderer, name)? else { return Ok(None) };
        let entries = vm.entries(mapping)?;
        if entries.is_empty() {
            return Ok(None);
        }
        let class = vm.class_of(renderer)?;
        let mut converters =
            Self { renderer: vm.class_name_of(class), by_class: FxHashMap::default(), by_path: Vec::new() };
        for (key, function) in entries {
            match key {
                Value::Class(class) => {
                    converters.by_class.insert(class, function);
                }
                Value::String(id) => {
                    let pattern = PathPattern::parse(vm.heap.text(id))?;
                    converters.by_path.push((pattern, function));
                }
                other => return Err(vm.not_of_class(Known::String, other)?),
            }
        }
        Ok(Some(converters))
    }

    /// Whether a member of an evaluated object tells this renderer what to write, instead of being data.
    pub(crate) fn is_of_directive(&self, vm: &Vm<'_>, object: ObjectId, member: MemberKey) -> bool {
        let class = &vm.heap.class(vm.heap.object(object).class).full_name;
        class.is_render_directive()
            || match (&*self.renderer.module, &*self.renderer.name) {
                ("pkl.base", "PcfRenderer") => class.is("pkl.base", "PcfRenderDirective"),
                ("pkl.jsonnet", _) => jsonnet::is_directive(class),
                ("pkl.xml", _) => xml::is_directive(class) || is_of_xml_element(vm, object, member),
                _ => false,
            }
    }

    /// Whether a value that is no object may be rendered as another one.
    pub(crate) fn may_convert(&self, vm: &Vm<'_>, value: Value) -> bool {
        !self.by_path.is_empty()
            || vm.made_class_of(value).is_some_and(|class| self.by_class.contains_key(&class))
    }

    /// The value that is rendered in the place of `value`.
    pub(crate) fn convert(&self, vm: &mut Vm<'_>, value: Value, path: &[Step]) -> Result<Value> {
        // Path converters take precedence over class converters. `mutant!` is false except in mutation tests.
        let class_first = mutant!(ConverterClassFirst) && self.by_class.contains_key(&vm.class_of(value)?);
        for (pattern, function) in &self.by_path {
            if !class_first && pattern.matches(vm, path)? {
                return vm.apply(*function, &[value]);
            }
        }
        self.convert_key(vm, value)
    }

    /// Applies the converter for a value's class, ignoring path converters. Keys are converted this way.
    pub(crate) fn convert_key(&self, vm: &mut Vm<'_>, value: Value) -> Result<Value> {
        if self.by_class.is_empty() {
            return Ok(value);
        }
        let class = vm.class_of(value)?;
        // Subclasses count for instances of classes only.
        let typed = matches!(value, Value::Object(_)) && vm.object_kind(class)? == ObjectKind::Typed;
        let most_specific = if typed {
            let mut found = vm.heap.class(class).display.iter().filter_map(|class| self.by_class.get(class));
            if mutant!(ConverterLeastSpecific) { found.next() } else { found.next_back() }
        } else {
            self.by_class.get(&class)
        };
        match most_specific {
            Some(&function) => vm.apply(function, &[value]),
            None => Ok(value),
        }
    }
}

/// Whether `object` is an `xml.Element` (a marked `Dynamic`) and `member` is part of its structure or content.
fn is_of_xml_element(vm: &Vm<'_>, object: ObjectId, member: MemberKey) -> bool {
    let marker = vm.heap.find_property(object, PropertyKey::Named(vm.words.xml_marker));
    marker.is_some_and(|index| matches!(vm.heap.slot(index).cache, Cache::Ready(Value::True)))
        && vm.is_known(vm.heap.object(object).class, Known::Dynamic)
        && match member {
            MemberKey::Property(name) => xml::ELEMENT_PROPERTIES.contains(&&*vm.text_of(name)),
            MemberKey::Element(_) => true,
            MemberKey::Entry(_) => false,
        }
}

impl PathPattern {
    /// Parses a path of `.name` and `[key]` parts, in which `*` matches any name or key and `^` anchors at the root.
    fn parse(text: &str) -> Result<Self> {
        let invalid = || {
            let message = format!("Converter path `{text}` has invalid syntax.");
            Raised::new(ErrorCode::InvalidArgument, message)
        };
        let (anchored, mut rest) = match text.strip_prefix('^') {
            Some(rest) => (true, rest),
            None => (false, text),
        };
        let mut parts = Vec::new();
        while !rest.is_empty() {
            if let Some(after) = rest.strip_prefix('[') {
                let end = after.find(']').ok_or_else(invalid)?;
                let key = &after[..end];
                parts.push(if key == "*" { PathPart::AnyKey } else { PathPart::Key(key.to_owned()) });
                rest = &after[end + 1..];
                continue;
            }
            let after = rest.strip_prefix('.').unwrap_or(rest);
            let end = after.find(['.', '[']).unwrap_or(after.len());
            let name = &after[..end];
            if name.is_empty() || name.contains(']') {
                return Err(invalid());
            }
            parts.push(if name == "*" { PathPart::AnyProperty } else { PathPart::Property(name.to_owned()) });
            rest = &after[end..];
        }
        if parts.is_empty() && !anchored && !text.is_empty() {
            return Err(invalid());
        }
        // The empty path selects the root value.
        Ok(Self { anchored: anchored || text.is_empty(), parts })
    }

    /// Whether the pattern matches the end of `path`, or all of it if the pattern is anchored.
    fn matches(&self, vm: &mut Vm<'_>, path: &[Step]) -> Result<bool> {
        if self.parts.len() > path.len() || (self.anchored && self.parts.len() != path.len()) {
            return Ok(false);
        }
        let tail = &path[path.len() - self.parts.len()..];
        for (part, step) in self.parts.iter().zip(tail) {
            let matches = match (part, step) {
                (PathPart::AnyProperty, Step::Property(_))
                | (PathPart::AnyKey, Step::Entry(_) | Step::Element(_)) => true,
                (PathPart::Property(name), Step::Property(symbol)) => **name == *vm.text_of(*symbol),
                (PathPart::Key(text), Step::Entry(key)) => *text == vm.library_text(*key)?,
                _ => false,
            };
            if !matches {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
