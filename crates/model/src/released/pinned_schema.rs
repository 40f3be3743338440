//! The entries with which a plan pins a type's abilities in its schema.

use crate::{Json, Kind, PinnedType, PropertySchema, Schema, TypeAbilities, TypeRules};
use serde::Deserialize as _;
use std::sync::Arc;

/// The entry of a pinned schema that holds the type's abilities and its provider's version. No property has this name.
const PROVIDER: &str = "$provider";
/// The entry of a pinned schema that says that the type's objects have tiers.
const TIERS: &str = "$tiers";

/// A type's schema as a plan pins it. Where the provider has a say in plans, tokens or the order, that is pinned too.
pub(crate) fn pinned_schema(rules: &dyn TypeRules) -> Arc<Schema> {
    let abilities = rules.abilities();
    let entry = if abilities.plans || abilities.data_source || abilities.receipts {
        let version = PropertySchema::new(Kind::Any, rules.provider_version().unwrap_or_default());
        (PROVIDER, PropertySchema { default: serde_json::to_value(abilities).ok(), ..version })
    } else if rules.tier(&|_| None).is_some() {
        (TIERS, PropertySchema::new(Kind::Any, ""))
    } else {
        return Arc::clone(rules.schema());
    };
    let mut schema = Schema::clone(rules.schema());
    for property in schema.properties.values_mut() {
        property.doc = "".into();
    }
    schema.properties.insert(entry.0.into(), entry.1);
    Arc::new(schema)
}

impl PinnedType {
    /// The type's abilities, if it plans, is a data source or has receipts; otherwise none.
    pub fn abilities(&self) -> TypeAbilities {
        let pinned: Option<&Json> = self.schema.property(PROVIDER).and_then(|entry| entry.default.as_ref());
        pinned.and_then(|pinned| TypeAbilities::deserialize(pinned).ok()).unwrap_or_default()
    }

    /// Whether every object of the type has a [`Tier`](crate::Tier).
    pub fn has_tiers(&self) -> bool {
        self.schema.property(TIERS).is_some()
    }

    /// See [`TypeRules::provider_version`].
    pub fn provider_version(&self) -> Option<&str> {
        self.schema.property(PROVIDER).map(|entry| &*entry.doc).filter(|version| !version.is_empty())
    }
}
