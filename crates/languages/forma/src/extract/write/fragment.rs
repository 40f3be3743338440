//! Writes single values for insertion into existing source, naming classes through that source's own imports.

use super::index::{ANYTHING, Class, Index};
use super::print::{Printer, escape};
use super::references::Referents;
use super::symbols::{SymbolKind, Symbols};
use super::tree::{ClassName, Code, Member, MemberKind};
use super::values::{Unwritable, ValueContext, ValueWriter, WriteFindings};
use super::{Observed, PackageShapes, SecretsAs};
use crate::extract::{ClassShape, MemberShape, TypeShape};
use formwork_core_model::{Json, Segment};
use std::collections::{BTreeSet, HashMap};

/// The classes that a module can name.
pub(crate) struct Imported {
    package: [PackageShapes; 1],
    /// The prefix with which it imports `formae.pkl`.
    formae: String,
    /// The local names of its imports, by their URIs as written.
    aliases: HashMap<String, String>,
}

impl Imported {
    pub(crate) fn new(mut classes: Vec<ClassShape>, formae: &str, aliases: HashMap<String, String>) -> Self {
        // A class that is not imported has no name here, so it is left to be inferred.
        let unnamed = classes.iter_mut().filter(|class| class.module.is_none());
        unnamed.flat_map(|class| &mut class.members).for_each(|member| member.amendable = true);
        let package = [PackageShapes { name: String::new(), prefix: String::new(), classes }];
        Self { package, formae: formae.to_owned(), aliases }
    }
}

/// The position that a value fills, which determines its type.
#[derive(Clone, Copy)]
pub(crate) enum Slot<'a> {
    /// The properties of a resource of a type.
    Resource(&'a str),
    /// A property of a class.
    Property(&'a MemberShape),
    /// An entry, an element, or a member of an unknown class.
    Item(&'a TypeShape),
}

/// A value as code. Its lines are not indented.
pub(crate) struct Fragment {
    /// As a member of a body.
    pub(crate) member: String,
    /// As an expression.
    pub(crate) value: String,
}

/// Writes values for one module.
pub(crate) struct Fragments<'a> {
    imported: &'a Imported,
    index: Index<'a>,
}

impl<'a> Fragments<'a> {
    pub(crate) fn new(imported: &'a Imported) -> Self {
        Self { imported, index: Index::new(&imported.package) }
    }

    /// The name by which the module knows the class of a resource type.
    pub(crate) fn class_of(&self, type_name: &str) -> Option<String> {
        self.index.of_type(type_name).iter().find_map(|class| {
            let alias = self.imported.aliases.get(class.shape.module.as_deref()?)?;
            Some(format!("{}.{}", super::print::quoted(alias), class.shape.name))
        })
    }

    /// The slot of a member or an element of `value`, which is in `slot`.
    pub(crate) fn within(&self, slot: Slot<'a>, value: &Json, segment: &Segment) -> Slot<'a> {
        let (mut classes, shape): (Vec<Class<'a>>, _) = match slot {
            Slot::Resource(type_name) => (self.index.of_type(type_name).to_vec(), &ANYTHING),
            Slot::Property(member) => (Vec::new(), &member.takes),
            Slot::Item(shape) => (Vec::new(), shape),
        };
        let named = shape.alternatives.iter().filter_map(|alternative| alternative.class.as_deref());
        classes.extend(named.flat_map(|id| self.index.concrete(id)));
        // Prefer the class that has most of the value's keys.
        let known = |class: &Class<'_>| {
            class.shape.members.iter().filter(|member| value.get(&member.key).is_some()).count()
        };
        // Classes of one type, such as those of two custom kinds, may differ only a level further down.
        let known_below = |class: &Class<'_>| -> usize {
            let below = |member: &MemberShape| {
                let named =
                    member.takes.alternatives.iter().filter_map(|alternative| alternative.class.as_deref());
                let has = |inner: &&MemberShape| value[&member.key].get(&inner.key).is_some();
                let classes = named.flat_map(|id| self.index.concrete(id));
                classes.map(|class| class.shape.members.iter().filter(has).count()).max().unwrap_or(0)
            };
            class.shape.members.iter().map(below).sum()
        };
        classes.sort_by_cached_key(|class| std::cmp::Reverse((known(class), known_below(class))));
        let mut members = classes.iter().flat_map(|class| &class.shape.members);
        let element = shape.alternatives.iter().find_map(|alternative| alternative.element.as_ref());
        let member = members.find(|member| matches!(segment, Segment::Key(key) if **key == *member.key));
        member.map_or(Slot::Item(element.unwrap_or(&ANYTHING)), Slot::Property)
    }

    /// Writes a value for a slot. `infers` is whether to prefer leaving an item's class to type inference.
    ///
    /// # Errors
    /// The reason why the value cannot be written in full.
    pub(crate) fn write(
        &self,
        slot: Slot<'_>,
        segment: &Segment,
        value: &Json,
        infers: bool,
    ) -> Result<Fragment, String> {
        self.attempt(slot, segment, value, infers).or_else(|_| self.attempt(slot, segment, value, !infers))
    }

    /// Writes a value with one setting of `infers`. Any loss, such as an omitted property, is an error.
    fn attempt(
        &self,
        slot: Slot<'_>,
        segment: &Segment,
        value: &Json,
        infers: bool,
    ) -> Result<Fragment, String> {
        let mut symbols = Symbols::new(&self.imported.formae);
        let mut values = ValueWriter {
            index: &self.index,
            symbols: &mut symbols,
            known: &Referents::default(),
            secrets: SecretsAs::default(),
            flags: &mut BTreeSet::new(),
            label: "",
            stack: None,
            managed: false,
            public_texts: &[],
            mismatched_paths: &[],
            path: Vec::new(),
            found: WriteFindings::default(),
            tries: super::declare::MAX_TRIES,
        };
        let what = member(&mut values, slot, segment, value, infers).map_err(|error| error.message)?;
        match values.found.losses.pop() {
            Some((.., why)) => Err(why),
            None => Ok(self.printed(what, &symbols)),
        }
    }

    /// Prints a member twice: whole, and its value alone.
    fn printed(&self, what: MemberKind, symbols: &Symbols) -> Fragment {
        let name = |symbol| match symbols.meaning(symbol) {
            SymbolKind::Import(import) => {
                let alias = self.imported.aliases.get(&import.written).map(String::as_str);
                super::print::quoted(alias.unwrap_or(pkl_parser::import_name(&import.written))).into_owned()
            }
            SymbolKind::Declared { label, .. } => label.clone(),
        };
        let mut printer = Printer { out: String::new(), name: &name, multiline: false };
        match &what {
            MemberKind::Property(_, code)
            | MemberKind::Entry(_, code)
            | MemberKind::Element(code)
            | MemberKind::Spread(code) => {
                printer.code(code);
            }
            MemberKind::Amended(_, body) | MemberKind::AmendedEntry(_, body) => {
                printer.code(&Code::New(ClassName::Inferred, body.clone()));
            }
            MemberKind::Nothing => {}
        }
        let value = std::mem::take(&mut printer.out);
        printer.member(&Member::from(what));
        Fragment { member: printer.out.trim_end().to_owned(), value }
    }
}

/// Builds the property, entry or element that puts `value` into a slot.
fn member(
    values: &mut ValueWriter<'_, '_>,
    slot: Slot<'_>,
    segment: &Segment,
    value: &Json,
    infers: bool,
) -> Result<MemberKind, Unwritable> {
    let value = Observed::Plain(value.clone());
    let shape = match slot {
        Slot::Property(member) => return Ok(values.member(member, &value, ValueContext::default())?.what),
        Slot::Item(shape) => shape,
        Slot::Resource(_) => &ANYTHING,
    };
    let infers = infers && shape.alternatives.len() == 1;
    let code = values.write(&value, shape, ValueContext { infers, ..ValueContext::default() })?.code;
    Ok(match segment {
        Segment::Key(key) => MemberKind::Entry(key.clone(), code),
        Segment::Index(_) => MemberKind::Element(code),
    })
}

/// Escapes a line for use between triple quotes.
pub(crate) fn multiline(line: &str) -> String {
    let escaped = |piece| {
        let mut out = String::new();
        escape(piece, &mut out);
        out
    };
    line.split('"').map(escaped).collect::<Vec<_>>().join("\"").replace("\"\"\"", "\\\"\\\"\\\"")
}
