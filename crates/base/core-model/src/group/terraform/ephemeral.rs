//! The values of the ephemeral variables of root modules.
//!
//! **Architecture invariant:** they are in no declaration, so that no row, plan or review can have them. They travel beside
//! a request, and last as long as it and its operation.

use crate::Json;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// Values for the root modules that have this target, source and workspace. An omitted one of those matches any.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct EphemeralValues {
    /// The label of the target.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// The root's `source`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// The root's `workspace`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub workspace: Option<String>,
    /// The texts of `TF_VAR_*`, by the names of the variables.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub environment: BTreeMap<String, String>,
    /// The values that override those.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub values: BTreeMap<String, Json>,
}

impl EphemeralValues {
    /// Whether they may be for a root module on this target.
    pub fn is_for_target(&self, target: &str) -> bool {
        self.target.as_deref().is_none_or(|own| own == target)
    }

    /// Whether they are for the root module with this source and workspace, on a target that they are for.
    pub fn is_for_root(&self, source: Option<&str>, workspace: Option<&str>) -> bool {
        let agrees =
            |own: Option<&str>, other: Option<&str>| own.zip(other).is_none_or(|(own, other)| own == other);
        agrees(self.source.as_deref(), source) && agrees(self.workspace.as_deref(), workspace)
    }

    /// The names of the variables. One may occur twice.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.environment.keys().chain(self.values.keys()).map(String::as_str)
    }

    /// Whether they have no value.
    pub fn is_empty(&self) -> bool {
        self.environment.is_empty() && self.values.is_empty()
    }

    /// Adds values that take precedence.
    pub fn extend(&mut self, later: Self) {
        self.values.retain(|name, _| !later.environment.contains_key(name));
        self.environment.extend(later.environment);
        self.values.extend(later.values);
    }
}

/// The values are secret, so none is shown.
impl fmt::Debug for EphemeralValues {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_list().entries(self.names()).finish()
    }
}
