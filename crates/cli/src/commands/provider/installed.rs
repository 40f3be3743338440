//! The providers that are installed on this machine.

use crate::error::CommandError;
use formwork_client::project::lock::{LockedPlugin, Provenance};
use formwork_client::session::plugins;
use formwork_config::{DataDir, Environment};
use formwork_plugin_host::{PluginIndex, indexed_plugins};
use formwork_plugin_terraform::installed::Installed;
use formwork_provider_install::{Address, Version};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// A provider's plugin.
#[derive(Clone, Debug)]
pub(crate) struct InstalledProvider {
    /// The plugin's directory, which [`Installed::open`] reads.
    pub(crate) directory: PathBuf,
    pub(crate) address: Address,
    pub(crate) version: Version,
    pub(crate) index: PluginIndex,
    pub(crate) provenance: Provenance,
}

impl InstalledProvider {
    /// Describes the plugin in `directory`; `None` if its index does not record a valid provider and version.
    pub(super) fn from_index(directory: PathBuf, index: PluginIndex) -> Option<Self> {
        let provenance = Provenance::from_index(&index)?;
        let address = provenance.provider.source.parse().ok()?;
        let version = index.manifest.version.parse().ok()?;
        Some(Self { directory, address, version, index, provenance })
    }

    /// The plugin's name.
    pub(crate) fn plugin(&self) -> &str {
        &self.index.manifest.name
    }

    /// The namespace of its types.
    pub(crate) fn namespace(&self) -> &str {
        self.index.manifest.namespace.as_deref().unwrap_or_default()
    }

    /// Its entry for a lock file.
    pub(crate) fn entry(&self) -> LockedPlugin {
        let provider = Some(self.provenance.provider.clone());
        LockedPlugin { provider, ..LockedPlugin::of_version(self.version.to_string()) }
    }

    /// The reason why it cannot be used, if any.
    pub(super) fn fault(&self) -> Option<String> {
        let of_index = self.index.check(&self.directory).err().map(|error| error.to_string());
        of_index.or_else(|| Installed::open(&self.directory).err().map(|error| error.to_string()))
    }
}

/// The installed providers in their newest versions, by their plugins' names.
///
/// # Errors
/// The same as [`all_installed`].
pub(crate) fn installed() -> Result<Vec<InstalledProvider>, CommandError> {
    let mut all = all_installed()?;
    all.dedup_by(|later, first| later.plugin() == first.plugin());
    Ok(all)
}

/// The lock file's entries for those of these versions of providers that are installed.
///
/// # Errors
/// The same as [`all_installed`].
pub(crate) fn entries(
    versions: &BTreeMap<String, String>,
) -> Result<Vec<(String, LockedPlugin)>, CommandError> {
    let mut installed = all_installed()?;
    installed.retain(|provider| versions.get(provider.plugin()) == Some(&provider.index.manifest.version));
    Ok(installed.iter().map(|provider| (provider.plugin().to_owned(), provider.entry())).collect())
}

/// Every version of the installed providers, by their plugins' names, the newest of each first.
///
/// # Errors
/// The data directory cannot be located, or its `plugins.json` is invalid.
pub(crate) fn all_installed() -> Result<Vec<InstalledProvider>, CommandError> {
    let directories = plugins::directories(&DataDir::locate(&Environment::from_process())?)?;
    let found = indexed_plugins(&directories).into_iter();
    Ok(found.filter_map(|(directory, index)| InstalledProvider::from_index(directory, index)).collect())
}
