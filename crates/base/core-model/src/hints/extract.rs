//! The facts with which an extract writes discovered objects as a person would.
//!
//! Their paths are dotted. `*` stands for each element of a list, and for the same one in all paths of a fact.

use crate::{Json, TypeName};

/// A fact about some or all objects of a type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExtractHint {
    /// A top-level property, and the value that it must have for the fact to hold.
    pub when: Option<(String, Json)>,
    /// The fact.
    pub fact: ExtractFact,
}

/// A fact about an object that its schema cannot state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExtractFact {
    /// No read returns a part of the object. The text is the comment that says so.
    Unread(String),
    /// A property repeats the objects of another type.
    Inline(InlineParts),
    /// Some properties name another object.
    Link(StatedLink),
    /// The object uses or provides names in SQL. Its `database`, `schema` and `name` say where it is.
    Sql(SqlFact),
}

/// A property that repeats other objects, as a security group's `ingress` does its rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InlineParts {
    /// The top-level property.
    pub member: String,
    /// The type of the parts.
    pub part: TypeName,
    /// The property in which a part has the `id` of the whole.
    pub by: String,
    /// The share of the property that a part holds.
    pub form: PartForm,
}

/// The relation of a part to the property that repeats it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartForm {
    /// It is one element.
    Element,
    /// It is all of the property.
    Single,
    /// It is one element, and the whole cannot be created without the property.
    Needed,
}

/// The way in which an object names one of another type. Each pair is a path of the first and a path of the second.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatedLink {
    /// The type of the named object.
    pub to: TypeName,
    /// The values that become references.
    pub names: Vec<(String, String)>,
    /// Further values that must be equal.
    pub scope: Vec<(String, String)>,
}

/// The part that an object has in the names of a database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SqlFact {
    /// SQL can name the object.
    Named,
    /// It brings objects of unknown names into its schema.
    Extension,
    /// This path has its columns, whose sequences are created with it.
    Columns(String),
    /// These paths have the schema and the name of an object that it needs.
    Needs(String, String),
    /// This path has SQL that the server has printed, with the schema of each name that is not built in.
    Printed(String),
    /// This path has SQL as its author wrote it.
    Written(String),
    /// It gives its `role` privileges on its `object`.
    Grant,
    /// It gives its `role` privileges on the objects of this type that are created after it.
    Defaults(TypeName),
    /// It does so for the sequences of columns.
    SequenceDefaults,
}
