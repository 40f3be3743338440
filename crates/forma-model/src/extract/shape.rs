//! What the classes of a schema package are made of, as the package's `writer.pkl` puts it out.

use serde::Deserialize;
use serde_json::Value as Json;

/// A class.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub struct ClassShape {
    /// The class among all others.
    pub id: String,
    /// Its name.
    pub name: String,
    /// The package's module that declares it; `None` if it is another package's.
    pub module: Option<String>,
    /// Whether there are no objects of this very class.
    #[serde(rename = "Abstract")]
    pub is_abstract: bool,
    /// The class that it extends.
    pub superclass: Option<String>,
    /// Its resource type, if it is one's class.
    #[serde(rename = "Type")]
    pub type_name: Option<String>,
    /// Whether resources of that type are extracted.
    pub extractable: bool,
    /// Whether its objects have `keepStored`: whether they are resources or sub-resources.
    #[serde(default)]
    pub keeps: bool,
    /// The properties whose values are sent.
    pub members: Vec<MemberShape>,
    /// What a reference to a resource of this class can be asked for.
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
    /// What values it takes.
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
    /// How what is sent is made from the value.
    pub sent: String,
    /// Whether it has a value if nothing is said.
    pub valued: bool,
    /// Whether a body adds to nothing that the property has by itself.
    pub amendable: bool,
    /// Whether [`default`](Self::default) is what it has if nothing is said, whatever else is.
    pub has_default: bool,
    /// What is sent if nothing is said.
    pub default: Json,
}

/// What values a property takes.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub struct TypeShape {
    /// The kinds of values.
    pub alternatives: Vec<Alternative>,
}

/// One of the kinds of values that a property takes.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub struct Alternative {
    /// Which.
    pub kind: Kind,
    /// The class of an object.
    pub class: Option<String>,
    /// The text that a literal is.
    pub literal: Option<String>,
    /// What the members of a collection are.
    pub element: Option<TypeShape>,
}

/// A kind of values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// Any text.
    Text,
    /// One text.
    Literal,
    /// Whole numbers.
    Int,
    /// Numbers with a fraction.
    Float,
    /// Both.
    Number,
    /// Truth values.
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
    /// An object without one.
    Dynamic,
    /// Anything.
    Any,
    /// A reference.
    Reference,
    /// A value that may be secret.
    Secret,
    /// A text with references.
    Embedded,
    /// What can't be sent.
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
    /// What can be asked for in it.
    pub kind: ReferenceKind,
}

/// What a reference can be asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ReferenceKind {
    /// Nothing within it.
    Value,
    /// What it has for a key.
    Mapping,
    /// Its elements.
    Listing,
    /// A value in the JSON text that it is.
    Secret,
    /// The secret that it has for a key, and nothing else.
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
    /// What is put before the only property's value; `None` if the key isn't made so.
    pub prefix: Option<String>,
    /// What is put behind it.
    pub suffix: Option<String>,
    /// What values the only property takes.
    #[serde(rename = "Type")]
    pub takes: Option<TypeShape>,
    /// Whether that property is a secret.
    pub opaque: bool,
    /// What it has if nothing is said.
    pub bare: Json,
}
