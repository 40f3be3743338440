//! The classes of `pkl:base` and the member names that the evaluator refers to directly. Each class is created on first
//! use.

use pkl_parser::{Interner, Symbol};

use super::Vm;
use crate::error::Result;
use crate::value::{ClassId, Value};

macro_rules! known {
    ($($variant:ident),* $(,)?) => {
        /// A class of the base module.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Known { $($variant),* }

        impl Known {
            pub(crate) const ALL: [Self; Self::COUNT] = [$(Self::$variant),*];
            pub(crate) const COUNT: usize = [$(Self::$variant),*].len();

            pub(crate) const fn name(self) -> &'static str {
                match self { $(Self::$variant => stringify!($variant)),* }
            }
        }
    };
}

known! {
    Any, Null, Boolean, Number, Int, Float, String, Bytes, Duration, DataSize, Pair, IntSeq, Regex, Collection,
    List, Set, Map, Object, Dynamic, Typed, Listing, Mapping, Function, Function0, Function1, Function2,
    Function3, Function4, Function5, Class, TypeAlias, Module, ModuleOutput, Resource, RegexMatch, Annotation,
    ValueRenderer, ConvertProperty, Deprecated, FileOutput, RenderDirective, BytesRenderer,
}

impl Known {
    /// The class of functions with so many parameters.
    pub(super) fn function(arity: usize) -> Self {
        [Self::Function0, Self::Function1, Self::Function2, Self::Function3, Self::Function4, Self::Function5]
            [arity.min(5)]
    }

    /// The class for a value's variant. It is a function of its own so that it compiles to a lookup table.
    fn of_kind(value: Value) -> Self {
        match value {
            Value::Null(_) => Self::Null,
            Value::False | Value::True => Self::Boolean,
            Value::Int(_) => Self::Int,
            Value::Float(_) => Self::Float,
            Value::String(_) => Self::String,
            Value::Bytes(_) => Self::Bytes,
            Value::Duration(_) => Self::Duration,
            Value::DataSize(_) => Self::DataSize,
            Value::Pair(_) => Self::Pair,
            Value::IntSeq(_) => Self::IntSeq,
            Value::Regex(_) => Self::Regex,
            Value::List(_) => Self::List,
            Value::Set(_) => Self::Set,
            Value::Map(_) => Self::Map,
            Value::Function(_) => Self::Function,
            Value::Object(_) => Self::Object,
            Value::Class(_) => Self::Class,
            Value::TypeAlias(_) => Self::TypeAlias,
        }
    }
}

macro_rules! words {
    ($($field:ident = $text:literal),* $(,)?) => {
        /// Names the machine looks for.
        pub(crate) struct Words { $(pub(crate) $field: Symbol),* }

        impl Words {
            pub(crate) fn new(interner: &Interner) -> Self {
                Self { $($field: interner.intern($text)),* }
            }
        }
    };
}

words! {
    default = "default", to_string = "toString", output = "output", value = "value", text = "text", bytes = "bytes",
    files = "files", converters = "converters", uri = "uri",
    mixin = "Mixin", apply = "apply", start = "start", end = "end", groups = "groups", xml_marker = "_isXmlElement",
    annotations = "annotations", doc_comment = "docComment", name = "name", properties = "properties",
    attributes = "attributes",
}

impl Vm<'_> {
    /// A class of the base module.
    #[inline]
    pub(crate) fn known(&mut self, class: Known) -> Result<ClassId> {
        match self.known[class as usize] {
            Some(id) => Ok(id),
            None => self.make_known(class),
        }
    }

    /// Creates a class of `pkl:base` on its first use.
    #[cold]
    fn make_known(&mut self, class: Known) -> Result<ClassId> {
        let base = self.base_module()?;
        let name = self.store.symbol(class.name());
        let id = self.declared_class(base, name)?;
        let id = id.unwrap_or_else(|| panic!("the base module declares {}", class.name()));
        Ok(id)
    }

    /// Notes a class of the base module that was made.
    pub(super) fn note_known(&mut self, name: &str, id: ClassId) {
        if let Some(&class) = Known::ALL.iter().find(|class| class.name() == name) {
            self.known[class as usize] = Some(id);
        }
    }

    /// Whether a class is a known one.
    pub(crate) fn is_known(&self, id: ClassId, class: Known) -> bool {
        match self.known[class as usize] {
            Some(known) => known == id,
            // Nobody has asked for the known class yet, so that it can only be told by its name.
            None => {
                let record = self.heap.class(id);
                let module = self.module(record.module).ir;
                &*module.uri == "pkl:base" && &*self.text_of(record.name) == class.name()
            }
        }
    }

    /// The class of a value.
    #[inline(always)]
    pub(crate) fn class_of(&mut self, value: Value) -> Result<ClassId> {
        match self.made_class_of(value) {
            Some(class) => Ok(class),
            None => self.make_known(self.base_class_of(value)),
        }
    }

    /// The class of a value; `None` if that class of `pkl:base` has not been created yet.
    #[inline(always)]
    pub(crate) fn made_class_of(&self, value: Value) -> Option<ClassId> {
        match value {
            Value::Object(id) => Some(self.heap.object(id).class),
            _ => self.known[self.base_class_of(value) as usize],
        }
    }

    /// The class of a value as far as its kind tells.
    #[inline]
    fn base_class_of(&self, value: Value) -> Known {
        match value {
            Value::Function(id) => Known::function(self.heap.function(id).arity),
            _ => Known::of_kind(value),
        }
    }

    /// Whether `class` is `of` or one of its subclasses.
    pub(crate) fn is_subclass(&self, class: ClassId, of: ClassId) -> bool {
        let depth = self.heap.class(of).display.len() - 1;
        self.heap.class(class).is_subclass_of(of, depth)
    }

    /// Whether a class is a known one or one of its subclasses.
    pub(crate) fn is_kind(&mut self, class: ClassId, of: Known) -> Result<bool> {
        let of = self.known(of)?;
        Ok(self.is_subclass(class, of))
    }
}
