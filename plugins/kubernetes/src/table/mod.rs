//! The table of the stable kinds of Kubernetes, with their classes and fields, and the minor versions that have each.
//!
//! `cargo xtask kubernetes-table` writes it from OpenAPI documents, and `formwork schema add k8s` writes one like it
//! for another version. Each line is one row of tab-separated columns:
//!
//! ```text
//! kind   API-VERSION  KIND  PLURAL  namespaced|cluster  MINORS  CLASS
//! class  NAME  DESCRIPTION
//! field  NAME  MINORS  TYPE  required|optional  DESCRIPTION
//! ```
//!
//! A field belongs to the class above it, and has one row for each shape that it has had.

mod parse;

use crate::kinds::Kind;
use indexmap::IndexMap;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;
use std::sync::LazyLock;

/// The table as it is committed.
const TEXT: &str = include_str!("../../table/api.tsv");

/// The parsed table.
pub(crate) static TABLE: LazyLock<Table> = LazyLock::new(|| parsed(TEXT));

/// The kinds alone. Every command needs them, and few need the classes that follow them.
pub(crate) fn kinds() -> Vec<Kind> {
    parsed(TEXT.split("\nclass\t").next().unwrap_or(TEXT)).kinds
}

fn parsed(text: &'static str) -> Table {
    parse::table(text).expect("the tests parse the committed table")
}

/// Parses and checks a table that is not compiled in. Each different text is kept until the process ends.
///
/// # Errors
/// A message that names the first mistake.
pub(crate) fn of_text(text: &str) -> Result<&'static Table, String> {
    type Parsed = Result<&'static Table, String>;
    static KNOWN: Mutex<BTreeMap<&'static str, Parsed>> = Mutex::new(BTreeMap::new());
    let mut known = KNOWN.lock();
    if let Some(table) = known.get(text) {
        return table.clone();
    }
    let text: &'static str = String::leak(text.to_owned());
    let table = parse::checked(text).map(|table| &*Box::leak(Box::new(table)));
    known.entry(text).or_insert(table).clone()
}

/// All kinds and classes.
#[derive(Debug, Default)]
pub(crate) struct Table {
    pub(crate) kinds: Vec<Kind>,
    pub(crate) classes: IndexMap<&'static str, Class>,
}

impl Table {
    /// The row of one of the plugin's kinds.
    pub(crate) fn row(&self, kind: &Kind) -> Option<&Kind> {
        self.kinds.iter().find(|row| row.class == kind.class && row.api_version == kind.api_version)
    }
}

/// An object with named fields.
#[derive(Debug)]
pub(crate) struct Class {
    pub(crate) description: &'static str,
    pub(crate) fields: Vec<Field>,
}

impl Class {
    /// The fields that a minor version has.
    pub(crate) fn fields_in(&self, minor: u32) -> impl Iterator<Item = &Field> {
        self.fields.iter().filter(move |field| field.minors.contains(&minor))
    }

    /// The newest shape of a field.
    pub(crate) fn field(&self, name: &str) -> Option<&Field> {
        self.fields.iter().rev().find(|field| field.name == name)
    }
}

/// A field of a class.
#[derive(Debug)]
pub(crate) struct Field {
    pub(crate) name: &'static str,
    pub(crate) minors: RangeInclusive<u32>,
    pub(crate) shape: Shape,
    pub(crate) required: bool,
    pub(crate) description: &'static str,
}

/// The type of a field.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Shape {
    String,
    /// A string in base64.
    Bytes,
    Integer,
    Number,
    Boolean,
    IntOrString,
    Quantity,
    Any,
    Object(&'static str),
    Map(Box<Shape>),
    List(ListType, Box<Shape>),
}

impl Shape {
    /// The shape inside all lists and maps.
    pub(crate) fn innermost(&self) -> &Self {
        match self {
            Self::Map(inner) | Self::List(_, inner) => inner.innermost(),
            _ => self,
        }
    }
}

/// The spelling in the table.
impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::String => f.write_str("string"),
            Self::Bytes => f.write_str("bytes"),
            Self::Integer => f.write_str("integer"),
            Self::Number => f.write_str("number"),
            Self::Boolean => f.write_str("boolean"),
            Self::IntOrString => f.write_str("int-or-string"),
            Self::Quantity => f.write_str("quantity"),
            Self::Any => f.write_str("any"),
            Self::Object(class) => f.write_str(class),
            Self::Map(value) => write!(f, "map {value}"),
            Self::List(ListType::Atomic, item) => write!(f, "atomic {item}"),
            Self::List(ListType::Set, item) => write!(f, "set {item}"),
            Self::List(ListType::Map(keys), item) => write!(f, "keyed:{} {item}", keys.join(",")),
        }
    }
}

/// How the API server merges a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ListType {
    /// The list is replaced as a whole.
    Atomic,
    /// The items are scalars, each with an owner of its own.
    Set,
    /// The items are objects, identified by the values of these fields.
    Map(Vec<&'static str>),
}
