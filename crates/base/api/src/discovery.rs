//! The wire types that say how much of each target a discovery has covered.

#![allow(unused_qualifications, reason = "the schema derive names types by their full paths")]

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// The extent of the scan of one target. Types that the request does not select are in no list.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ScannedTarget {
    /// The target's label.
    pub target: String,
    /// The types that were scanned completely.
    pub scanned: Vec<String>,
    /// The types that cannot be listed.
    pub unlistable: Vec<String>,
    /// The types that the discovery filters exclude.
    pub excluded: Vec<String>,
    /// The types that are scanned only if a request names them.
    pub on_request: Vec<String>,
    /// The types that a setting of the target hides, each with its name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub hidden: BTreeMap<String, String>,
    /// The objects that the plugin saw and cannot manage.
    pub unsupported: Vec<UnsupportedObjects>,
    /// How many of the found objects the cloud has created by itself.
    pub defaults: u64,
}

/// The objects of one kind that a plugin cannot manage.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UnsupportedObjects {
    /// A noun, such as `view`.
    pub kind: String,
    /// How many there are.
    pub count: u64,
    /// The names of the first 100.
    pub names: Vec<String>,
}
