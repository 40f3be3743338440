//! A provider's schema: its configuration, resource types and data sources, the same for protocols 5 and 6.

mod types;

pub use types::{InvalidType, Type};

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Everything that a provider says about its types.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderSchema {
    /// The provider's configuration block.
    pub provider: Block,
    /// The resource types, by the provider's name for them.
    pub resources: BTreeMap<String, TypeSchema>,
    /// The data sources, by the provider's name for them.
    pub data_sources: BTreeMap<String, TypeSchema>,
    /// Optional parts of the protocol that the provider supports.
    pub capabilities: Capabilities,
}

/// Optional parts of the protocol that a provider supports.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, prost::Message)]
#[serde(default)]
pub struct Capabilities {
    /// The provider expects a plan call before each delete.
    #[prost(bool, tag = "1")]
    pub plan_destroy: bool,
    /// The provider works without being asked for its schema after each start.
    #[prost(bool, tag = "2")]
    pub get_provider_schema_optional: bool,
}

/// The schema of one resource type or data source.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TypeSchema {
    /// The version of the state's layout.
    pub version: i64,
    /// The attributes and nested blocks.
    pub block: Block,
    /// The attributes that identify an object, if the type has them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub identity: Option<IdentitySchema>,
    /// The arguments of a list call, if the type can be listed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub list: Option<Block>,
}

impl TypeSchema {
    /// Whether the type can be listed without further facts: it has an identity, and a list call that requires no argument.
    pub fn is_discoverable(&self) -> bool {
        self.identity.is_some()
            && self.list.as_ref().is_some_and(|list| {
                list.attributes.values().all(|attribute| !attribute.required)
                    && list.blocks.values().all(|nested| nested.min_items == 0)
            })
    }
}

/// A group of attributes and nested blocks.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Block {
    /// The attributes, by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub attributes: BTreeMap<String, Attribute>,
    /// The nested blocks, by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub blocks: BTreeMap<String, NestedBlock>,
    /// The provider's documentation; often empty.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// Whether the block should no longer be used.
    #[serde(skip_serializing_if = "is_default")]
    pub deprecated: bool,
}

impl Block {
    /// The names of its attributes and nested blocks.
    pub(crate) fn names(&self) -> impl Iterator<Item = &String> {
        self.attributes.keys().chain(self.blocks.keys())
    }

    pub(crate) fn has_member(&self, name: &str) -> bool {
        self.attributes.contains_key(name) || self.blocks.contains_key(name)
    }

    /// The object type of the block's values.
    pub fn value_type(&self) -> Type {
        let attributes =
            self.attributes.iter().map(|(name, attribute)| (name.clone(), attribute.value_type()));
        let blocks = self.blocks.iter().map(|(name, nested)| (name.clone(), nested.value_type()));
        Type::Object(attributes.chain(blocks).collect())
    }
}

/// A named value in a block.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "the protocol's flags are independent")]
pub struct Attribute {
    /// The shape of the value.
    pub kind: AttributeKind,
    /// The provider's documentation; often empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// The user must set it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub required: bool,
    /// The user may set it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub optional: bool,
    /// The provider sets it if the user does not.
    #[serde(default, skip_serializing_if = "is_default")]
    pub computed: bool,
    /// The value is a secret.
    #[serde(default, skip_serializing_if = "is_default")]
    pub sensitive: bool,
    /// The value is sent to the provider and never stored in its state.
    #[serde(default, skip_serializing_if = "is_default")]
    pub write_only: bool,
    /// The attribute should no longer be used.
    #[serde(default, skip_serializing_if = "is_default")]
    pub deprecated: bool,
    /// The advice on a replacement; often empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub deprecation_message: String,
}

impl Attribute {
    /// An attribute with no flag set.
    pub fn new(kind: AttributeKind) -> Self {
        Self {
            kind,
            description: String::new(),
            required: false,
            optional: false,
            computed: false,
            sensitive: false,
            write_only: false,
            deprecated: false,
            deprecation_message: String::new(),
        }
    }

    /// Whether the user may set it.
    pub fn is_settable(&self) -> bool {
        self.required || self.optional
    }

    /// Whether its value is left out of an object's properties.
    pub fn is_secret(&self) -> bool {
        self.sensitive || self.write_only
    }

    /// The type of the attribute's values.
    pub fn value_type(&self) -> Type {
        match &self.kind {
            AttributeKind::Plain(value_type) => value_type.clone(),
            AttributeKind::Nested(nested) => nested.nesting.wrap(nested.block.value_type()),
        }
    }
}

/// The shape of an attribute's value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AttributeKind {
    /// A value of this type.
    Plain(Type),
    /// Objects whose members are attributes with flags of their own (protocol 6). The block has no nested blocks.
    Nested(NestedBlock),
}

/// A block inside another, or the objects of a nested attribute.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NestedBlock {
    /// How many there are, and how they are addressed.
    pub nesting: Nesting,
    /// The members of each.
    pub block: Block,
    /// The fewest elements allowed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub min_items: u64,
    /// The most elements allowed; 0 is no limit.
    #[serde(default, skip_serializing_if = "is_default")]
    pub max_items: u64,
}

impl NestedBlock {
    /// Whether declarations and properties have one object here, rather than a list or map of them.
    pub fn is_one_object(&self) -> bool {
        match self.nesting {
            Nesting::Single | Nesting::Group => true,
            Nesting::List | Nesting::Set => self.max_items == 1,
            Nesting::Map => false,
        }
    }

    /// The type of the value as a nested block. Elements that contain dynamic values can differ in type, so a list or
    /// map of them is itself dynamic.
    pub fn value_type(&self) -> Type {
        let element = self.block.value_type();
        if matches!(self.nesting, Nesting::List | Nesting::Map) && element.has_dynamic() {
            return Type::Dynamic;
        }
        self.nesting.wrap(element)
    }
}

/// How the elements of a nested block are arranged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Nesting {
    /// One object, or null.
    Single,
    /// Ordered objects.
    List,
    /// Unordered objects.
    Set,
    /// Objects under string keys.
    Map,
    /// One object, never null.
    Group,
}

impl Nesting {
    /// The type of a collection of `element` with this nesting.
    fn wrap(self, element: Type) -> Type {
        match self {
            Self::Single | Self::Group => element,
            Self::List => Type::List(Box::new(element)),
            Self::Set => Type::Set(Box::new(element)),
            Self::Map => Type::Map(Box::new(element)),
        }
    }
}

/// The attributes that identify an object of a type.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdentitySchema {
    /// The version of the identity's layout.
    pub version: i64,
    /// The attributes, by name.
    pub attributes: BTreeMap<String, IdentityAttribute>,
}

impl IdentitySchema {
    /// The object type of an identity.
    pub fn value_type(&self) -> Type {
        Type::Object(
            self.attributes.iter().map(|(name, part)| (name.clone(), part.value_type.clone())).collect(),
        )
    }
}

/// One attribute of an identity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdentityAttribute {
    /// Its type.
    pub value_type: Type,
    /// Whether an import must give it. The provider fills in the others from its configuration.
    pub required_for_import: bool,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
