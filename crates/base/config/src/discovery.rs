//! The operator's discovery settings for a plugin, as written in `plugins.json`.
//!
//! *Discovery* lists a target's objects to find the unmanaged ones. Filters skip some of them, and label queries choose
//! the names that the others get.

use formwork_plugin::{FilterCondition, LabelConfig, MatchFilter};
use serde::Deserialize;
use serde_json::Value;
use serde_json_path::JsonPath;
use std::collections::BTreeMap;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Filter {
    resource_types: Vec<String>,
    #[serde(default)]
    conditions: Vec<Condition>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Condition {
    property_path: Query,
    #[serde(default)]
    property_value: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Labels {
    default_query: Option<Query>,
    #[serde(default)]
    resource_overrides: BTreeMap<String, Query>,
}

/// The text of a valid JSONPath (RFC 9535).
#[derive(Deserialize)]
#[serde(try_from = "String")]
struct Query(String);

impl TryFrom<String> for Query {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        match JsonPath::parse(&text) {
            Ok(_) => Ok(Self(text)),
            Err(error) => Err(format!("`{text}` is not a valid JSONPath: {}", error.message())),
        }
    }
}

/// Reads `discoveryFilters`.
pub(crate) fn filters(value: Value) -> Result<Vec<MatchFilter>, serde_json::Error> {
    let condition = |Condition { property_path, property_value }| FilterCondition {
        property_path: property_path.0,
        property_value,
    };
    let filter = |Filter { resource_types, conditions }| MatchFilter {
        resource_types,
        conditions: conditions.into_iter().map(condition).collect(),
    };
    Ok(serde_json::from_value::<Vec<Filter>>(value)?.into_iter().map(filter).collect())
}

/// Reads `labelConfig`.
pub(crate) fn labels(value: Value) -> Result<LabelConfig, serde_json::Error> {
    let Labels { default_query, resource_overrides } = serde_json::from_value(value)?;
    Ok(LabelConfig {
        default_query: default_query.map_or_default(|query| query.0),
        resource_overrides: resource_overrides.into_iter().map(|(name, query)| (name, query.0)).collect(),
    })
}
