//! The parts of `formwork.lock` that choose among a plugin's installed versions, or pin its files. A session needs
//! them without the rest of a project.

use crate::project_file::nearest_project;
use formwork_plugin_host::{PluginIndex, PublishedArchives};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The name of the file, beside `PklProject`.
pub const FILE: &str = "formwork.lock";

/// The details that another machine needs to install the same provider.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockedProvider {
    /// Its full address.
    pub source: String,
    /// The kind of source that it was first installed from.
    pub origin: ProviderOrigin,
    /// The versions that an upgrade may choose.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub constraint: Option<String>,
    /// The variables that were added with `--env`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub environment: Vec<String>,
    /// The checksums of the acceptable packages, in Terraform's notation.
    pub hashes: BTreeSet<String>,
}

/// The kind of source that a provider was first installed from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ProviderOrigin {
    /// A program on this machine.
    Path,
    /// A directory or a server that mirrors a registry.
    Mirror,
    /// A registry.
    Registry,
}

/// The origin of an installed provider, which is stored in its plugin's index.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Provenance {
    /// Its entry for a lock file.
    pub provider: LockedProvider,
    /// The checksums of the installed package itself.
    pub package: Vec<String>,
    /// The fingerprint of the key that signed it.
    pub signed_by: Option<String>,
    /// Whether it was installed beside any other versions. Earlier releases replaced those, and ran only the highest.
    #[serde(default)]
    pub is_side_by_side: bool,
}

impl Provenance {
    /// The provenance of an indexed plugin, if it is a provider's.
    pub fn from_index(index: &PluginIndex) -> Option<Self> {
        Self::deserialize(&index.provenance).ok()
    }

    /// Whether the installed package has one of these checksums.
    pub fn is_in(&self, hashes: &BTreeSet<String>) -> bool {
        self.package.iter().any(|hash| hashes.contains(hash))
    }
}

/// The locked versions of providers in the nearest project from a path upwards, by the names of their plugins. `None` if
/// there is no project. A lock file that cannot be read names none.
pub(crate) fn versions_near(path: &Path) -> Option<BTreeMap<String, String>> {
    Some(pins_in(&nearest_project(path)?, "version", |entry| entry["provider"].is_object()))
}

/// The locked versions of the other plugins of the project in `root`, by their names.
pub(crate) fn plugin_versions_in(root: &Path) -> BTreeMap<String, String> {
    pins_in(root, "version", |entry| !entry["provider"].is_object())
}

/// The locked archives of the project in `root`, by the names of their plugins.
pub(crate) fn archives_in(root: &Path) -> BTreeMap<String, PublishedArchives> {
    pins_in(root, "archives", |_| true)
}

/// The locked digests of schemas of the project in `root`, by the names of their plugins.
pub(crate) fn schemas_in(root: &Path) -> BTreeMap<String, String> {
    pins_in(root, "schema", |_| true)
}

/// One member of each wanted plugin that has it. A lock file that cannot be read has none.
fn pins_in<T: DeserializeOwned>(
    root: &Path,
    member: &str,
    is_wanted: fn(&Value) -> bool,
) -> BTreeMap<String, T> {
    let text = formwork_diagnostics::text::read(root.join(FILE)).unwrap_or_default();
    let lock: Value = serde_json::from_str(&text).unwrap_or_default();
    let plugins = lock["plugins"].as_object().into_iter().flatten().filter(|(_, entry)| is_wanted(entry));
    plugins.filter_map(|(name, entry)| Some((name.clone(), T::deserialize(&entry[member]).ok()?))).collect()
}
