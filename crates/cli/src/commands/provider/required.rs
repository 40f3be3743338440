//! The providers that a project's Terraform modules need, and the limits that those put on their versions.

use super::{CurrentProject, ProviderRequest, ensure};
use crate::args::ProviderSources;
use crate::error::{CommandError, ProviderError};
use formwork_client::project::lock::LockedPlugin;
use formwork_client::project::modules::LockedModule;
use formwork_plugin_terraform::installed::Installed;
use formwork_provider_install::{Address, Constraint, Version};
use std::collections::BTreeSet;
use std::fmt::Write as _;

/// The advice for a provider without settings.
const NO_TARGET: &str =
    "It needs no target: a call can be on any provider's, or on one with `new terraform.Providers {}`.\n";

/// The name of a module, and the versions of a provider that it accepts.
pub(crate) type VersionLimit = (String, Constraint);

impl CurrentProject {
    /// The limits of the modules that need a provider.
    pub(super) fn limits(&self, address: &Address) -> Result<Vec<VersionLimit>, ProviderError> {
        let mut limits = Vec::new();
        for (name, module) in self.lock.modules() {
            if let Some(versions) = module.providers.get(&address.short().to_string()) {
                let constraint =
                    if versions.is_empty() { Constraint::default() } else { versions.parse()? };
                limits.push((name.clone(), constraint));
            }
        }
        Ok(limits)
    }

    /// Adds the modules' limits to a request, unless another plugin of the project has the same provider.
    pub(super) fn with_module_limits(
        &self,
        mut request: ProviderRequest,
    ) -> Result<ProviderRequest, ProviderError> {
        let is_other = |(name, address, _): &(&str, Address, &LockedPlugin)| {
            address.is_same_provider(&request.address) && request.plugin.as_deref() != Some(*name)
        };
        if !self.providers()?.iter().any(is_other) {
            request.limits = self.limits(&request.address)?;
        }
        Ok(request)
    }
}

impl ProviderRequest {
    /// Narrows `wanted` to the versions that every module accepts. Fails if it is an exact version that one rejects.
    pub(super) fn within_limits(&self, wanted: &Constraint) -> Result<Constraint, ProviderError> {
        let mut all = wanted.clone();
        for (module, limit) in &self.limits {
            all = all.and(limit);
            if let Some(version) = wanted.exact().filter(|version| !all.accepts(version)) {
                return Err(ProviderError::Required {
                    module: module.clone(),
                    provider: self.address.short().to_string(),
                    constraint: limit.to_string(),
                    version: version.to_string(),
                });
            }
        }
        Ok(all)
    }
}

/// Installs and locks the providers that these modules need and the project lacks, and returns the message for the user.
///
/// # Errors
/// One cannot be installed, or a module does not accept its locked version and `may_upgrade` is not set.
pub(crate) async fn require(
    modules: &[(String, LockedModule)],
    sources: &ProviderSources,
    may_upgrade: bool,
) -> Result<String, CommandError> {
    let mut project = CurrentProject::find()?;
    project.lock.modules_mut().extend(modules.iter().cloned());
    let addresses: BTreeSet<&String> =
        modules.iter().flat_map(|(_, module)| module.providers.keys()).collect();
    let mut requests = Vec::new();
    for address in addresses {
        let address: Address = address.parse().map_err(ProviderError::from)?;
        let limits = project.limits(&address)?;
        let mut locked = project.providers()?;
        locked.retain(|(_, source, _)| source.is_same_provider(&address));
        let mut request = ProviderRequest { limits, ..project.request(address, sources) };
        let check = |entry: &LockedPlugin| match entry.version.parse::<Version>() {
            Ok(version) => request.within_limits(&Constraint::exactly(&version)).map(drop),
            Err(_) => Ok(()),
        };
        // Nothing is to be done if every module accepts a locked version.
        if locked.iter().any(|(.., entry)| check(entry).is_ok()) {
            continue;
        }
        // The locked version is not accepted. Upgrade it if that is allowed, and otherwise fail.
        if let Some((plugin, source, entry)) = locked.into_iter().next() {
            if !may_upgrade {
                check(entry)?;
            }
            request = ProviderRequest {
                address: source,
                plugin: Some(plugin.to_owned()),
                locked: Some(entry.clone()),
                is_upgrade: true,
                is_host_chosen: false,
                ..request
            };
        }
        requests.push(request);
    }
    let mut message = String::new();
    for request in requests {
        let was = request.locked.as_ref().map_or_default(|entry| format!(" (was {})", entry.version));
        let outcome = ensure(request).await?;
        let provider = &outcome.provider;
        let _ = writeln!(
            message,
            "\nIt uses the provider {} {}{was}, as the plugin `{}`.",
            provider.address,
            provider.version,
            provider.plugin()
        );
        if project.root.is_some() {
            let advice = project.record(std::slice::from_ref(&outcome)).await?;
            let block = Installed::open(&provider.directory).and_then(|installed| installed.provider_block());
            message += if block.is_ok_and(|block| block.attributes.is_empty()) { NO_TARGET } else { &advice };
        }
    }
    Ok(message)
}
