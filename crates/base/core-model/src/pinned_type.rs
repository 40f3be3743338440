//! Pinned types: the copy of each resource type's schema and capabilities that a plan carries.
//!
//! Abilities are the optional calls that a type answers. A tier is an object's place in the order of its target.
//!
//! The abilities and tiers of a type are stored as the last property of its schema, under a name that no property has.

use crate::group::pinned_abilities;
use crate::reserved::{PROVIDER, TIERS};
use crate::{Kind, PropertySchema, Schema, TypeAbilities, TypeCapabilities, TypeName, TypeRules};
use indexmap::IndexMap;
use serde::{Deserialize, Serialize, Serializer};
use std::sync::Arc;

/// A type as it was when the plan was made.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(from = "ReadType")]
pub struct PinnedType {
    /// Its schema.
    pub schema: Arc<Schema>,
    /// Its capabilities.
    pub capabilities: TypeCapabilities,
    /// The properties that identify an object's parent in a list call ([`Parent::list_parameters`](crate::Parent)).
    pub list_parameters: Vec<Arc<str>>,
    /// Its abilities, if it plans, is a data source or has receipts; otherwise none.
    pub abilities: TypeAbilities,
    /// The [version of its provider](TypeRules::provider_version). It is pinned only together with abilities.
    pub provider_version: Option<Arc<str>>,
    /// Whether every object of the type has a [`Tier`](crate::Tier). It is pinned only for a type without abilities.
    pub has_tiers: bool,
}

impl PinnedType {
    /// A type without list parameters, abilities or tiers.
    pub fn new(schema: Arc<Schema>, capabilities: TypeCapabilities) -> Self {
        Self {
            schema,
            capabilities,
            list_parameters: Vec::new(),
            abilities: TypeAbilities::default(),
            provider_version: None,
            has_tiers: false,
        }
    }

    /// Pins the type that these rules describe, including its abilities or tiers if they affect plans,
    /// idempotency tokens or the order of steps.
    pub fn from_rules(rules: &dyn TypeRules) -> Self {
        let mut pinned = Self::new(Arc::clone(rules.schema()), rules.capabilities().clone());
        // A step that restores a plugin's default has its value, and the hashes of released plans cover none.
        let has_defaults = pinned.schema.properties.values().any(|property| property.default.is_some());
        if has_defaults && rules.target_namespace().is_some() {
            for property in Arc::make_mut(&mut pinned.schema).properties.values_mut() {
                property.default = None;
            }
        }
        if let Some(parent) = rules.parent() {
            let parameters = parent.list_parameters.iter();
            pinned.list_parameters = parameters.map(|parameter| Arc::clone(&parameter.parameter)).collect();
        }
        let abilities = rules.abilities();
        if abilities.plans || abilities.data_source || abilities.receipts {
            pinned.abilities = pinned_abilities(&pinned.schema.type_name, abilities);
            pinned.provider_version =
                rules.provider_version().filter(|version| !version.is_empty()).map(Arc::from);
        } else if rules.tier(&|_| None).is_some() {
            pinned.has_tiers = true;
        } else {
            return pinned;
        }
        // The hashes of released plans cover the properties' docs of all other types, but not of these.
        for property in Arc::make_mut(&mut pinned.schema).properties.values_mut() {
            property.doc = "".into();
        }
        pinned
    }

    /// Whether its hints alone say how its properties are compared. A provider that plans has its own rules, and so has a
    /// plugin with tiers, whose objects have several writers.
    pub fn follows_hints(&self) -> bool {
        !(self.abilities.plans || self.abilities.data_source || self.has_tiers)
    }

    /// The property in which the abilities or the tiers are stored.
    fn stored_property(&self) -> Option<(&'static str, PropertySchema)> {
        if self.abilities != TypeAbilities::default() {
            let mut property =
                PropertySchema::new(Kind::Any, self.provider_version.clone().unwrap_or_default());
            property.default = Some(serde_json::json!(self.abilities));
            Some((PROVIDER, property))
        } else if self.has_tiers {
            Some((TIERS, PropertySchema::new(Kind::Any, "")))
        } else {
            None
        }
    }
}

/// The stored form of a [`PinnedType`], as it is read.
#[derive(Deserialize)]
struct ReadType {
    schema: Schema,
    capabilities: TypeCapabilities,
    #[serde(default)]
    list_parameters: Vec<Arc<str>>,
}

impl From<ReadType> for PinnedType {
    fn from(ReadType { mut schema, capabilities, list_parameters }: ReadType) -> Self {
        let provider = schema.properties.shift_remove(PROVIDER);
        let has_tiers = schema.properties.shift_remove(TIERS).is_some();
        let mut pinned = Self { list_parameters, has_tiers, ..Self::new(Arc::new(schema), capabilities) };
        if let Some(PropertySchema { default: abilities, doc: version, .. }) = provider {
            pinned.abilities =
                abilities.and_then(|abilities| serde_json::from_value(abilities).ok()).unwrap_or_default();
            pinned.provider_version = Some(version).filter(|version| !version.is_empty());
        }
        pinned
    }
}

/// The stored form of a [`PinnedType`], as it is written. It borrows, because a schema can be large and every hash of a plan writes it.
#[derive(Serialize)]
struct StoredType<'a> {
    schema: StoredSchema<'a>,
    capabilities: &'a TypeCapabilities,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    list_parameters: &'a [Arc<str>],
}

#[derive(Serialize)]
struct StoredSchema<'a> {
    type_name: &'a TypeName,
    doc: &'a str,
    properties: IndexMap<&'a str, &'a PropertySchema>,
}

impl Serialize for PinnedType {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Schema { type_name, doc, properties } = &*self.schema;
        let added = self.stored_property();
        let own = properties.iter().map(|(name, property)| (&**name, property));
        let properties = own.chain(added.as_ref().map(|(name, property)| (*name, property))).collect();
        let stored = StoredType {
            schema: StoredSchema { type_name, doc, properties },
            capabilities: &self.capabilities,
            list_parameters: &self.list_parameters,
        };
        stored.serialize(serializer)
    }
}
