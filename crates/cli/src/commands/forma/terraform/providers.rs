//! Finds the plugin of each provider in a Terraform state, and installs those that are missing.

use super::provider_versions::VersionChooser;
use super::source::Input;
use crate::args::{self, ImportTerraform, ProviderSources};
use crate::error::{CommandError, ProviderError};
use formwork_client::project::lock::LockedPlugin;
use formwork_plugin_terraform::installed::Installed;
use formwork_plugin_terraform::naming::TypeKind;
use formwork_plugin_terraform::state_file::{self, ProviderConfig, StateFile};
use formwork_provider_install::Address;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

/// The plugins of a state.
pub(super) struct Providers {
    /// The plugins, keyed by the provider's address in the state.
    plugins: BTreeMap<String, Installed>,
    /// Formwork's type of each instance.
    pub(super) types: Vec<String>,
    versions: VersionChooser,
}

impl Providers {
    /// Finds or installs the provider of each instance in the state, and looks up Formwork's name for its type.
    pub(super) async fn from_input(input: &Input, arguments: &ImportTerraform) -> Result<Self, CommandError> {
        let sources = &arguments.sources;
        let mut versions = VersionChooser::new(&arguments.out)?;
        let mut plugins = BTreeMap::new();
        let mut types = Vec::new();
        for instance in &input.state.instances {
            let plugin = match plugins.entry(instance.provider.source.clone()) {
                Entry::Occupied(found) => found.into_mut(),
                Entry::Vacant(place) => {
                    place.insert(versions.plugin(&instance.provider.source, &input.directory, sources).await?)
                }
            };
            let Some(entry) = plugin.provider_entry(TypeKind::Resource, &instance.provider_type) else {
                return Err(CommandError::Unavailable(format!(
                    "cannot import `{}`: {} {} has no such type. Install the version that Terraform uses with `{} provider add`",
                    instance.address,
                    plugin.settings.address,
                    plugin.settings.version,
                    args::program()
                )));
            };
            types.push(entry.names.type_name.clone());
        }
        Ok(Self { plugins, types, versions })
    }

    /// The version of each plugin, by its name. A locked one counts even if only the server has it.
    pub(super) fn versions(&self) -> BTreeMap<String, String> {
        let settings = self.plugins.values().map(|plugin| &plugin.settings);
        let versions = settings.map(|settings| (settings.plugin.clone(), settings.version.clone()));
        versions.chain(self.versions.lock.provider_versions()).collect()
    }

    /// The entries that the project's lock file lacks.
    pub(super) fn pins(&self) -> &[(String, LockedPlugin)] {
        &self.versions.pins
    }

    /// For each instance, the names of its attributes and blocks that other instances manage as resources of their own.
    pub(super) fn delegated(&self, state: &StateFile) -> Result<Vec<Vec<String>>, CommandError> {
        let mut schemas = BTreeMap::new();
        for (instance, type_name) in state.instances.iter().zip(&self.types) {
            let plugin = self.plugin(&instance.provider);
            if let (Entry::Vacant(place), Some(entry)) = (schemas.entry(type_name), plugin.entry(type_name)) {
                place.insert(plugin.type_schema(entry).map_err(unreadable)?);
            }
        }
        let blocks: Vec<_> = self.types.iter().map(|type_name| &schemas[type_name].block).collect();
        Ok(state_file::delegated(&state.instances, &blocks))
    }

    /// Finds or installs a provider that the state may not have, such as `hashicorp/aws`, and returns its full address.
    pub(super) async fn add(
        &mut self,
        source: &str,
        input: &Input,
        sources: &ProviderSources,
    ) -> Result<String, CommandError> {
        let address = source.parse::<Address>().map_err(ProviderError::from)?;
        let is_same =
            |known: &&String| known.parse::<Address>().is_ok_and(|parsed| parsed.is_same_provider(&address));
        if let Some(known) = self.plugins.keys().find(is_same) {
            return Ok(known.clone());
        }
        // Use the full address under which `terraform init` has downloaded the provider, if it has.
        let copies =
            ["registry.opentofu.org", "registry.terraform.io"].map(|host| format!("{host}/{source}"));
        let copy =
            copies.into_iter().find(|path| input.directory.join(".terraform/providers").join(path).is_dir());
        let source = copy.unwrap_or_else(|| source.to_owned());
        let plugin = self.versions.plugin(&source, &input.directory, sources).await?;
        self.plugins.insert(source.clone(), plugin);
        Ok(source)
    }

    /// The plugin of a provider configuration in the state.
    pub(super) fn plugin(&self, config: &ProviderConfig) -> &Installed {
        &self.plugins[&config.source]
    }
}

/// The error for an installed provider whose files cannot be read.
pub(super) fn unreadable(error: impl std::fmt::Display) -> CommandError {
    CommandError::Unavailable(error.to_string())
}
