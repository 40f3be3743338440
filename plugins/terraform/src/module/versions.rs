//! The versions of the providers that a call's state was written with.

use super::providers::{ConfiguredProvider, Providers, short};
use super::stored::CallState;
use crate::failure::Failure;
use crate::versions::check_not_newer;
use formwork_plugin::Private;

/// The version of a provider that wrote a call's state; `None` if the state has no object of it, and empty if it does not say.
pub(crate) fn written_by(private: &Private, address: &str) -> Option<String> {
    let stored = CallState::parse(private).ok()?;
    let address = short(address);
    let is_used = stored.provider_configs().iter().any(|config| short(&config.source) == address);
    is_used.then(|| stored.providers.get(&address).cloned().unwrap_or_default())
}

/// Records the versions that the next run uses, unless one is older than the version that wrote the state.
pub(super) fn record_versions(
    stored: &mut CallState,
    providers: &Providers,
    targets: &[ConfiguredProvider],
) -> Result<(), Failure> {
    let mut chosen = providers.chosen_by_address();
    // Two plugins may have the same provider, and the target says which is meant.
    for target in targets {
        chosen.insert(target.provider.short(), target.provider.installed.settings.clone());
    }
    for config in stored.provider_configs() {
        let address = short(&config.source);
        if let Some((writer, settings)) = stored.providers.get(&address).zip(chosen.get(&address)) {
            check_not_newer(writer, settings)?;
        }
    }
    stored.providers.extend(chosen.into_iter().map(|(address, settings)| (address, settings.version)));
    Ok(())
}
