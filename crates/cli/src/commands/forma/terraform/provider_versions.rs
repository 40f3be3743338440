//! Chooses the version of each provider for an import, and installs it if it is missing.

use super::note;
use crate::args::{self, ProviderSources};
use crate::commands::provider::{self, InstalledProvider, ProviderRequest};
use crate::error::{CommandError, ProviderError};
use formwork_client::project::lock::{Lock, LockedPlugin};
use formwork_plugin_terraform::installed::Installed;
use formwork_provider_install::{Address, TERRAFORM_LOCK, TerraformLock, Version};
use std::path::Path;

/// The directory in which Terraform keeps its copies of providers.
const COPIES: &str = ".terraform/providers";

/// Chooses the version that the project has locked, else the one that Terraform uses, else the newest installed one.
pub(super) struct VersionChooser {
    /// The lock of the project that is imported into; empty for a new one.
    pub(super) lock: Lock,
    /// The lock entries to add, for the providers that `lock` lacks.
    pub(super) pins: Vec<(String, LockedPlugin)>,
}

impl VersionChooser {
    pub(super) fn new(project: &Path) -> Result<Self, CommandError> {
        Ok(Self { lock: Lock::read(project)?.unwrap_or_default(), pins: Vec::new() })
    }

    /// Chooses a provider's version, installs it if necessary, and opens it as a plugin. `directory` is that of the
    /// root module.
    pub(super) async fn plugin(
        &mut self,
        source: &str,
        directory: &Path,
        sources: &ProviderSources,
    ) -> Result<Installed, CommandError> {
        let address = source.parse::<Address>().map_err(ProviderError::from)?;
        let mut installed = provider::all_installed()?;
        installed.retain(|provider| provider.address.is_same_provider(&address));
        // `theirs` is the version that Terraform uses.
        let theirs = match TerraformLock::read(&directory.join(TERRAFORM_LOCK)) {
            Ok(lock) => lock.find(&address.short()).map(|pin| pin.version.clone()),
            // An installed version serves without that file.
            Err(error) if !installed.is_empty() => {
                note(&format!("warning: {error}"));
                None
            }
            Err(error) => return Err(ProviderError::from(error).into()),
        };
        let wanted = RequiredProvider { source, address, theirs, directory, sources };
        // The version in this project's lock file takes precedence over Terraform's.
        let is_locked = |provider: &&InstalledProvider| {
            self.lock.version(provider.plugin()) == Some(provider.index.manifest.version.as_str())
        };
        let chosen = match installed.iter().find(is_locked) {
            Some(locked) => locked.clone(),
            None => wanted.choose_version(&installed).await?,
        };
        // A provider that is older than Terraform's must not read its state. A newer one only gets a warning.
        let plugin = chosen.plugin();
        if let Some(theirs) = wanted.theirs.as_ref().filter(|theirs| **theirs != chosen.version) {
            let short = wanted.address.short();
            let verb = if self.lock.entry(plugin).is_some() { "upgrade" } else { "add" };
            let command = format!("`{} provider {verb} {short}@{theirs}`", args::program());
            let ours = &chosen.version;
            if ours < theirs {
                return Err(CommandError::Unavailable(format!(
                    "`{TERRAFORM_LOCK}` has {short} {theirs}, and the older {ours} must not read its state. Run {command} first"
                )));
            }
            note(&format!(
                "warning: `{TERRAFORM_LOCK}` has {short} {theirs}, but the import uses {ours}, so its plan may differ from \
                 Terraform's. To use the same version, run {command} first"
            ));
        }
        if self.lock.entry(plugin).is_none() {
            self.pins.push((plugin.to_owned(), chosen.entry()));
        }
        Installed::open(&chosen.directory).map_err(|error| CommandError::Unavailable(error.to_string()))
    }
}

/// A provider of the root module.
struct RequiredProvider<'a> {
    /// Its address as the state has it.
    source: &'a str,
    address: Address,
    /// The version in the root module's lock file.
    theirs: Option<Version>,
    directory: &'a Path,
    sources: &'a ProviderSources,
}

impl RequiredProvider<'_> {
    /// Chooses Terraform's version if it is installed or can be, and otherwise the closest newer or the newest one. A
    /// missing version comes from the sources that the user names, or else from Terraform's own copy.
    async fn choose_version(
        &self,
        installed: &[InstalledProvider],
    ) -> Result<InstalledProvider, CommandError> {
        let has_source = !self.sources.mirror.is_empty() || self.sources.registry.is_some();
        let copies = self.directory.join(COPIES);
        let copy = copies.join(self.source);
        let Some(newest) = installed.first() else {
            if !has_source && !copy.is_dir() {
                let version = self.theirs.as_ref().map_or_default(|version| format!("@{version}"));
                return Err(CommandError::Unavailable(format!(
                    "the provider `{0}` is not installed, and `{1}` has no copy of it. Run `{2} provider add {0}{version}`, \
                     or pass `--mirror DIR`",
                    self.address.short(),
                    copies.display(),
                    args::program()
                )));
            }
            return self.install(None).await;
        };
        let Some(theirs) = &self.theirs else { return Ok(newest.clone()) };
        if let Some(same) = installed.iter().find(|provider| provider.version == *theirs) {
            return Ok(same.clone());
        }
        if has_source || copy.join(theirs.to_string()).is_dir() {
            match self.install(Some(newest.plugin())).await {
                Ok(same) => return Ok(same),
                Err(error) => note(&format!("warning: {error}")),
            }
        }
        // The closest newer version has the fewest changes, and can read the state.
        let newer = installed.iter().filter(|provider| provider.version > *theirs);
        Ok(newer.min_by_key(|provider| &provider.version).unwrap_or(newest).clone())
    }

    /// Installs the version of the root module's lock file, or else the newest.
    async fn install(&self, plugin: Option<&str>) -> Result<InstalledProvider, CommandError> {
        let request = ProviderRequest {
            directory: self.directory.to_owned(),
            plugin: plugin.map(str::to_owned),
            ..ProviderRequest::new(self.address.short(), self.sources.clone())
        };
        let provider = provider::ensure(request).await?.provider;
        note(&format!(
            "Installed {} {} as the plugin `{}`.",
            self.address.short(),
            provider.version,
            provider.plugin()
        ));
        Ok(provider)
    }
}
