//! The wire types that summarise a server: a project's resources and their counts, and the installed plugins with their
//! schemas and versions. A target is reaped when it has been unreachable for so long that its resources are no longer
//! managed.

use crate::{FormaResource, ResourceDrift, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// A resource, and the result of its last sync for a caller who may plan its stack.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct ListedResource {
    /// The resource, as last applied or discovered.
    #[serde(flatten)]
    pub resource: FormaResource,
    /// Present if the last sync found the object changed or gone. A summary leaves out the changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drift: Option<ResourceDrift>,
    /// The time of its last recorded read. For a deleted object, that is when a sync first missed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_at: Option<Time>,
}

/// The numbers of objects in a project.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct Stats {
    /// Stacks of formae that have resources.
    pub stacks: u64,
    /// Their resources, by type.
    pub managed_resources: BTreeMap<String, u64>,
    /// The discovered resources, by type.
    pub unmanaged_resources: BTreeMap<String, u64>,
    /// Resources at reaped targets, which count nowhere else.
    pub reaped_resources: u64,
    /// Targets, by their health.
    pub targets: BTreeMap<String, u64>,
}

/// The header with the versions of providers in the caller's lock file, as a query: `tfaws=6.46.0&tftls=4.3.0`. The
/// stacks that a request declares are planned and applied with them.
pub const PROVIDERS_HEADER: &str = "formwork-providers";

/// The header with the values of the ephemeral variables of Terraform root modules, which only this request and its operation
/// get. It is a JSON array. Each entry has texts in `environment` and values in `values`, by the names of the variables, and
/// may be limited to one `target`, `source` and `workspace`.
pub const EPHEMERAL_HEADER: &str = "formwork-ephemeral";

/// The header that limits a request to the stacks and formations of one environment, as a query:
/// `project=shop&environment=dev`. Its optional `named` is a stack that the user has named, or an address in one.
pub const ENVIRONMENT_HEADER: &str = "formwork-environment";

/// A version of a provider that stacks or formations use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct ProviderUse {
    /// The name of the provider's plugin.
    pub plugin: String,
    /// The version.
    pub version: String,
    /// The number of stacks and formations.
    pub stacks: u64,
}

/// A plugin that is installed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct InstalledPlugin {
    /// Its name.
    pub name: String,
    /// The version that is used.
    pub version: String,
    /// The first segment of its types.
    pub namespace: String,
    /// Those of its types that can be used: none, if it is broken or turned off.
    pub resource_types: Vec<String>,
    /// The SHA-256 of the archive that its files are from, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive_checksum: Option<String>,
    /// The digest of its schema, unless it is built in or a provider's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schema_digest: Option<String>,
}

/// The Pkl schema of an installed plugin, for a client that does not have the plugin.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct PluginSchema {
    /// The plugin's version.
    pub version: String,
    /// The first segment of its types.
    pub namespace: String,
    /// The configurations that its targets may have.
    #[schema(value_type = Vec<Object>)]
    pub target_configs: Vec<serde_json::Value>,
    /// For a provider's plugin, its index: the digest of the files, and where the provider came from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub index: Option<serde_json::Value>,
    /// The digest by which a project locks it, unless the plugin is built in or a provider's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schema_digest: Option<String>,
    /// The contents of the files, by relative path. Empty if the request named their digest.
    pub files: BTreeMap<String, String>,
}

/// The targets that are reaped now.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TargetsReaped {
    /// Their labels.
    pub targets: Vec<String>,
    /// The command that does it; absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command_id: Option<String>,
}
