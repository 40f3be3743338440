//! The exported value: what an evaluation leaves behind, owned and free of the evaluator.

use std::fmt;
use std::sync::Arc;

use crate::units::{DataSize, Duration};

/// How deep a [`Tree`] may be nested. Code that builds one must respect it; renderers refuse anything deeper.
///
/// Far above anything a real program has (the official evaluator gives up at about 200), and low
/// enough that walking and dropping a tree is safe on a thread of ordinary size.
pub const MAX_DEPTH: usize = 1_000;

/// A value as it leaves the evaluator: forced, converted, without hidden and local members.
#[derive(Clone, Debug, PartialEq)]
pub enum Tree {
    /// `null`.
    Null,
    /// A `Boolean`.
    Bool(bool),
    /// An `Int`.
    Int(i64),
    /// A `Float`.
    Float(f64),
    /// A `String`.
    String(Arc<str>),
    /// `Bytes`.
    Bytes(Arc<[u8]>),
    /// A `Duration`.
    Duration(Duration),
    /// A `DataSize`.
    DataSize(DataSize),
    /// A `Pair`.
    Pair(Box<(Tree, Tree)>),
    /// An `IntSeq`.
    IntSeq(IntSeq),
    /// A `Regex`, by its pattern.
    Regex(Arc<str>),
    /// A `List`.
    List(Vec<Tree>),
    /// A `Set`, in insertion order.
    Set(Vec<Tree>),
    /// A `Map`, in insertion order.
    Map(Vec<(Tree, Tree)>),
    /// A `Listing`.
    Listing(Vec<Tree>),
    /// A `Mapping`, in the order of definition.
    Mapping(Vec<(Tree, Tree)>),
    /// A `Dynamic`: its members in export order.
    Dynamic(Vec<Member>),
    /// An instance of a subclass of `Typed`, a module included.
    Typed(Box<Typed>),
    /// A `Class`.
    Class(Arc<ClassName>),
    /// A `TypeAlias`.
    TypeAlias(Arc<ClassName>),
    /// A function of so many parameters: nothing of it can be exported.
    Function {
        /// How many parameters it takes.
        parameters: usize,
    },
}

/// `IntSeq(start, end).step(step)`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IntSeq {
    /// The first number.
    pub start: i64,
    /// The bound, inclusive.
    pub end: i64,
    /// The distance between two numbers; never zero.
    pub step: i64,
}

impl IntSeq {
    /// How many numbers there are.
    pub fn len(self) -> usize {
        let start = i128::from(self.start);
        let end = i128::from(self.end);
        let step = i128::from(self.step);
        let count =
            if step > 0 { (end - start).div_euclid(step) + 1 } else { (start - end).div_euclid(-step) + 1 };
        usize::try_from(count.max(0)).unwrap_or(usize::MAX)
    }

    /// Whether there are none.
    pub fn is_empty(self) -> bool {
        self.len() == 0
    }

    /// The key by which sequences are compared: first number, step and count. Those without numbers are
    /// all equal; those of a single number still differ by their steps.
    pub fn identity(self) -> Option<(i64, i64, usize)> {
        let count = self.len();
        (count > 0).then_some((self.start, self.step, count))
    }

    /// The numbers in order.
    pub fn iter(self) -> impl Iterator<Item = i64> {
        let mut next = Some(self.start);
        std::iter::from_fn(move || {
            let current = next?;
            let inside = if self.step > 0 { current <= self.end } else { current >= self.end };
            next = if inside { current.checked_add(self.step) } else { None };
            inside.then_some(current)
        })
    }
}

impl fmt::Display for IntSeq {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "IntSeq({}, {})", self.start, self.end)?;
        if self.step == 1 { Ok(()) } else { write!(f, ".step({})", self.step) }
    }
}

/// One member of a `Dynamic`.
///
/// The members of one object body come as properties, entries, elements; members that an amending
/// body adds follow those of its parent.
#[derive(Clone, Debug, PartialEq)]
pub enum Member {
    /// `name = value`.
    Property(Arc<str>, Tree),
    /// `[key] = value`.
    Entry(Tree, Tree),
    /// `value`.
    Element(Tree),
}

impl Member {
    /// The member's value.
    pub fn value(&self) -> &Tree {
        match self {
            Self::Property(_, value) | Self::Entry(_, value) | Self::Element(value) => value,
        }
    }
}

/// An instance of a class.
#[derive(Clone, Debug, PartialEq)]
pub struct Typed {
    /// Its class.
    pub class: Arc<ClassName>,
    /// The properties in the order of declaration, the superclass's first; neither hidden nor local ones.
    pub properties: Vec<(Arc<str>, Tree)>,
}

impl Typed {
    /// The text of a property, if it has one of this name that is a string.
    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        let Tree::String(text) = self.property(name)? else { return None };
        Some(text)
    }

    /// The value of a property, if it has one of this name.
    pub fn property(&self, name: &str) -> Option<&Tree> {
        self.properties.iter().find(|(key, _)| &**key == name).map(|(_, value)| value)
    }
}

/// The name of a class or type alias. Equality ignores the module's URI.
#[derive(Clone, Debug)]
pub struct ClassName {
    /// The name of the module that declares it, as `pkl.base` or `com.example.Birds`.
    pub module: Arc<str>,
    /// The class's own name; for a module's class the last part of the module's name.
    pub name: Arc<str>,
    /// Whether this is the class of the module itself.
    pub is_module_class: bool,
    /// The module's URI; empty if it isn't known.
    pub uri: Arc<str>,
}

impl PartialEq for ClassName {
    fn eq(&self, other: &Self) -> bool {
        let this = (&self.module, &self.name, self.is_module_class);
        this == (&other.module, &other.name, other.is_module_class)
    }
}

impl Eq for ClassName {}

impl ClassName {
    /// A class or alias declared in a module.
    pub fn new(module: impl Into<Arc<str>>, name: impl Into<Arc<str>>) -> Self {
        Self { module: module.into(), name: name.into(), is_module_class: false, uri: Arc::default() }
    }

    /// The class of a module.
    pub fn module(module: impl Into<Arc<str>>) -> Self {
        let module = module.into();
        let name = module.rsplit('.').next().unwrap_or_default().into();
        Self { module, name, is_module_class: true, uri: Arc::default() }
    }

    /// The name with the URI of its module.
    #[must_use]
    pub fn at(self, uri: impl Into<Arc<str>>) -> Self {
        Self { uri: uri.into(), ..self }
    }

    /// The name without its module. Every module's class is called `ModuleClass`.
    #[must_use]
    pub fn simple_name(&self) -> &str {
        if self.is_module_class { "ModuleClass" } else { &self.name }
    }

    /// Whether it is this class of this module.
    pub fn is(&self, module: &str, name: &str) -> bool {
        !self.is_module_class && &*self.module == module && &*self.name == name
    }

    /// Whether it is `RenderDirective`, whose text renderers write as it is.
    pub fn is_render_directive(&self) -> bool {
        self.is("pkl.base", "RenderDirective")
    }
}

/// As messages show it: `String`, `birds#Parrot`, or for the class of a module the module's name.
impl fmt::Display for ClassName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if &*self.module == "pkl.base" {
            f.write_str(self.simple_name())
        } else if self.is_module_class {
            f.write_str(&self.module)
        } else {
            write!(f, "{}#{}", self.module, self.name)
        }
    }
}

impl Tree {
    /// A string value.
    pub fn string(text: impl Into<Arc<str>>) -> Self {
        Self::String(text.into())
    }

    /// The name of the value's class, as messages show it.
    pub fn class_name(&self) -> String {
        match self {
            Self::Null => "Null".to_owned(),
            Self::Bool(_) => "Boolean".to_owned(),
            Self::Int(_) => "Int".to_owned(),
            Self::Float(_) => "Float".to_owned(),
            Self::String(_) => "String".to_owned(),
            Self::Bytes(_) => "Bytes".to_owned(),
            Self::Duration(_) => "Duration".to_owned(),
            Self::DataSize(_) => "DataSize".to_owned(),
            Self::Pair(_) => "Pair".to_owned(),
            Self::IntSeq(_) => "IntSeq".to_owned(),
            Self::Regex(_) => "Regex".to_owned(),
            Self::List(_) => "List".to_owned(),
            Self::Set(_) => "Set".to_owned(),
            Self::Map(_) => "Map".to_owned(),
            Self::Listing(_) => "Listing".to_owned(),
            Self::Mapping(_) => "Mapping".to_owned(),
            Self::Dynamic(_) => "Dynamic".to_owned(),
            Self::Typed(typed) => typed.class.to_string(),
            Self::Class(_) => "Class".to_owned(),
            Self::TypeAlias(_) => "TypeAlias".to_owned(),
            Self::Function { parameters } => format!("Function{parameters}"),
        }
    }

    /// The text of a `RenderDirective`: what every renderer writes as it is.
    pub fn render_directive(&self) -> Option<&str> {
        match self {
            Self::Typed(typed) if typed.class.is_render_directive() => typed.text("text"),
            _ => None,
        }
    }

    /// The bytes that stand in for a `RenderDirective` where a format is one of bytes.
    pub fn render_directive_bytes(&self) -> Option<&[u8]> {
        let Self::Typed(typed) = self else { return None };
        if !typed.class.is_render_directive() {
            return None;
        }
        match typed.property("bytes") {
            Some(Self::Bytes(bytes)) => Some(bytes),
            _ => None,
        }
    }

    /// For a `PcfRenderDirective`: the text before its value, the value, and the text after it.
    pub fn pcf_directive(&self) -> Option<(&str, &Self, &str)> {
        let Self::Typed(typed) = self else { return None };
        if !typed.class.is("pkl.base", "PcfRenderDirective") {
            return None;
        }
        let text = |name| typed.text(name).unwrap_or_default();
        Some((text("before"), typed.property("value")?, text("after")))
    }
}

impl From<bool> for Tree {
    fn from(value: bool) -> Self {
        Self::Bool(value)
    }
}

impl From<i64> for Tree {
    fn from(value: i64) -> Self {
        Self::Int(value)
    }
}

impl From<f64> for Tree {
    fn from(value: f64) -> Self {
        Self::Float(value)
    }
}

impl From<&str> for Tree {
    fn from(value: &str) -> Self {
        Self::String(value.into())
    }
}
