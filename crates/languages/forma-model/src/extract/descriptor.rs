//! Type descriptors, as the `@formae` package's extractor writes them. See `docs/reference/formae-modules.md` for the
//! keys.

use formwork_core_model::ContentHint;
use indexmap::IndexMap;
use serde::{Deserialize, Deserializer, Serialize};

/// A resource type.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub struct ResourceDescriptor {
    /// Its name: namespace, service and resource.
    #[serde(rename = "Type")]
    pub type_name: String,
    /// The module that declares its class, relative to the package.
    pub module: String,
    /// The class.
    pub class: String,
    /// The version of the provider's API, if the package has a tree for each.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The description of the type.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// Its properties.
    pub schema: Schema,
    /// Hints of objects within mappings, with `*` for each key.
    pub member_hints: IndexMap<String, FieldHint>,
    /// The write-only keys that are not secret, with dotted paths for nested objects.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_secret: Vec<String>,
    /// The values that have several spellings, or attributes that reveal them.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "empty_if_null")]
    pub contents: Vec<ContentHint>,
    /// Whether its objects hold only a secret, so that a rotation may replace them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub holds_only_secret: Option<bool>,
    /// The name in Pkl of each key that isn't nested.
    pub names: IndexMap<String, String>,
    /// The keys, not nested, that must have a value and have one if none is declared.
    pub defaults: Vec<String>,
    /// The keys that references can name and that only the provider sets.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outputs: Vec<String>,
    /// The description of each key.
    pub descriptions: IndexMap<String, String>,
}

/// The schema of a resource type.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub struct Schema {
    /// The property that identifies a resource.
    pub identifier: String,
    /// The keys that can be set, with dotted paths for nested objects.
    pub fields: Vec<String>,
    /// The hint of each key.
    pub hints: IndexMap<String, FieldHint>,
    /// Whether resources are discovered.
    pub discoverable: bool,
    /// Whether resources are extracted.
    pub extractable: bool,
    /// Whether a resource may be recreated on another target.
    pub portable: bool,
    /// The type of the parent; empty if there is none.
    pub parent: String,
    /// The properties of the child that hold properties of the parent.
    pub parent_mappings: Vec<ParentMapping>,
}

/// A property of a parent, and the property of its child that carries it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ParentMapping {
    /// The parent's property.
    pub parent_property: String,
    /// The child's property.
    pub child_property: String,
}

/// The hint of one property.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
#[expect(clippy::struct_excessive_bools, reason = "the flags mirror the hints of `@formae`")]
pub struct FieldHint {
    /// Changing the value replaces the resource.
    pub create_only: bool,
    /// Never read back.
    pub write_only: bool,
    /// Must have a value.
    pub required: bool,
    /// Must have a value when the resource is created.
    pub required_on_create: bool,
    /// Is sent with every update.
    pub required_on_update: bool,
    /// The provider chooses a value if none is set.
    pub has_provider_default: bool,
    /// A secret.
    pub opaque: bool,
    /// The older form of the edge kind.
    pub attaches_to: bool,
    /// The effect of references in this property on the order of steps.
    pub edge_kind: String,
    /// The property that identifies an element of an entity set.
    pub index_field: String,
    /// How a collection is compared.
    pub update_method: String,
    /// The format of a string.
    pub format: String,
    /// Set for a collection that others write to as well.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub co_owned: Option<CoOwnership>,
}

/// The hint of a collection that others write to as well.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct CoOwnership {
    /// Patterns for the members that the provider adds itself.
    #[serde(default)]
    pub system_patterns: Vec<String>,
}

/// The configuration of a target.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub struct ConfigDescriptor {
    /// The module that declares its class, relative to the package.
    pub module: String,
    /// The class.
    pub class: String,
    /// The description of the configuration.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// Its properties.
    pub schema: ConfigSchema,
    /// Each key that it has.
    pub fields: IndexMap<String, ConfigField>,
}

/// A key of a configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub struct ConfigField {
    /// The Pkl property that it comes from, if there is a settable one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Whether it must be set.
    pub required: bool,
    /// The allowed types (`String`, `Boolean`, `Int`, `Number`). Empty allows any type.
    pub kinds: Vec<String>,
}

/// The schema of a target's configuration.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub struct ConfigSchema {
    /// The hint of each key that has one.
    pub hints: IndexMap<String, ConfigHint>,
}

/// The hint of one configuration key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct ConfigHint {
    /// Changing the value replaces the target.
    pub create_only: bool,
}

/// The extractor writes null for a list that it leaves out of its JSON.
fn empty_if_null<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    deserializer: D,
) -> Result<Vec<T>, D::Error> {
    Ok(Option::deserialize(deserializer)?.unwrap_or_default())
}
