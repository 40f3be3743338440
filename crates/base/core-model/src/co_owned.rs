//! Collections that others write to as well, such as labels that a platform adds to.
//!
//! They are listed under a keyword of their property's shape. A plan pins them with the schema.

use crate::{Json, PropertySchema, Schema};
use serde::{Deserialize, Serialize};

const KEYWORD: &str = "x-co-owned";

/// A collection of which a declaration owns only the members that it has declared.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CoOwned {
    /// The keys that lead to it, beginning with its property. There are no indices, and `*` is any key of a mapping.
    pub keys: Vec<String>,
    /// Patterns for the members that the provider adds itself.
    pub system_patterns: Vec<String>,
}

impl CoOwned {
    /// The co-owned collections of a type.
    pub fn all_in(schema: &Schema) -> Vec<Self> {
        let lists = schema.properties.values().filter_map(|property| property.shape.as_ref()?.get(KEYWORD));
        lists.filter_map(|list| Vec::<Self>::deserialize(list).ok()).flatten().collect()
    }

    /// Appends this collection to the `x-co-owned` list in the shape of its property.
    pub fn add_to(&self, property: &mut PropertySchema) {
        let shape = property.shape.get_or_insert_with(|| serde_json::json!({}));
        let mut list = shape[KEYWORD].as_array().cloned().unwrap_or_default();
        list.push(serde_json::json!(self));
        shape[KEYWORD] = Json::Array(list);
    }
}
