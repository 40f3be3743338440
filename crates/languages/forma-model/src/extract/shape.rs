//! The structure of a schema package's classes, as `writer.pkl` reports it. `extract` uses it to write existing
//! resources as typed Pkl.

use serde::Deserialize;
use serde_json::Value as Json;

/// A class.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub struct ClassShape {
    /// Its unique id.
    pub id: String,
    /// Its name.
    pub name: String,
    /// The package's module that declares it; `None` if it is another package's.
    pub module: Option<String>,
    /// Whether the class is abstract.
    #[serde(rename = "Abstract")]
    pub is_abstract: bool,
    /// The class that it extends.
    pub superclass: Option<String>,
    /// Its resource type, if it is a resource class.
    #[serde(rename = "Type")]
    pub type_name: Option<String>,
    /// Whether resources of that type are extracted.
    pub extractable: bool,
    /// Whether its objects have `keepStored`: whether they are resources or sub-resources.
    #[serde(default)]
    pub keeps: bool,
    /// The properties whose values are sent.
    pub members: Vec<MemberShape>,
    /// The properties that a reference to such a resource can select.
    pub references: Vec<ReferenceShape>,
    /// Where the computed keys come from, if this is a plain class such as a configuration or a tag.
    pub sources: Vec<SourceShape>,
}

/// A property.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "each says another thing of the property")]
pub struct MemberShape {
    /// Its name.
    pub name: String,
    /// Its key on the wire.
    pub key: String,
    /// The values that it accepts.
    #[serde(rename = "Type")]
    pub takes: TypeShape,
    /// Whether it is a secret.
    pub opaque: bool,
    /// Whether the provider never returns it.
    #[serde(default)]
    pub write_only: bool,
    /// Whether it must have a value.
    pub required: bool,
    /// Whether it can be set.
    pub settable: bool,
    /// The transformation from the declared value to the sent one.
    pub sent: String,
    /// Whether it has a value when it is not set.
    pub valued: bool,
    /// Whether the property has no contents of its own that an amending body would add to.
    pub amendable: bool,
    /// Whether its type is a union of references and one other kind, which an object body amends.
    #[serde(default)]
    pub amends_union: bool,
    /// Whether it always has the value [`default`](Self::default) when it is not set, regardless of other properties.
    pub has_default: bool,
    /// The value that is sent when it is not set.
    pub default: Json,
}

/// The values that a property accepts.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub struct TypeShape {
    /// The kinds of values.
    pub alternatives: Vec<Alternative>,
}

/// One member of a property's union type.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub struct Alternative {
    /// The kind of value.
    pub kind: Kind,
    /// The class of an object.
    pub class: Option<String>,
    /// The string of a literal type.
    pub literal: Option<String>,
    /// The element type of a collection.
    pub element: Option<TypeShape>,
}

/// A kind of value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// Any string.
    Text,
    /// One particular string.
    Literal,
    /// Whole numbers.
    Int,
    /// Numbers with a fraction.
    Float,
    /// Integers and floats.
    Number,
    /// Booleans.
    Boolean,
    /// A `Listing`.
    Listing,
    /// A `List`.
    List,
    /// A `Set`.
    Set,
    /// A `Mapping`.
    Mapping,
    /// A `Map`.
    Map,
    /// An object of a class.
    Object,
    /// An object without a class.
    Dynamic,
    /// Anything.
    Any,
    /// A reference.
    Reference,
    /// A value that may be secret.
    Secret,
    /// A string with embedded references.
    Embedded,
    /// A value that cannot be sent.
    Other,
}

/// A property of a resource, as a reference names it.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub struct ReferenceShape {
    /// The name among those of the resource's `res`.
    pub name: String,
    /// The path of the property.
    pub property: String,
    /// The selectors that the reference supports.
    pub kind: ReferenceKind,
}

/// The selectors that a reference supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ReferenceKind {
    /// None.
    Value,
    /// A key.
    Mapping,
    /// Its elements.
    Listing,
    /// A path into the JSON string that it holds.
    Secret,
    /// A key, which is required and selects a secret.
    Secrets,
}

/// A key of a plain class that is computed from its other properties.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub struct SourceShape {
    /// The key.
    pub key: String,
    /// The properties that it depends on.
    pub members: Vec<String>,
    /// The string before the value of its single source property. `None` if the key is not computed that way.
    pub prefix: Option<String>,
    /// The string after that value.
    pub suffix: Option<String>,
    /// The values that the single source property accepts.
    #[serde(rename = "Type")]
    pub takes: Option<TypeShape>,
    /// Whether that property is a secret.
    pub opaque: bool,
    /// Its value when nothing is set.
    pub bare: Json,
}
