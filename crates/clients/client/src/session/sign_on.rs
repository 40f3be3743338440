//! Applies the settings for single sign-on to the server that this process hosts.

use crate::error::SessionError;
use crate::settings::proxies;
use formwork_config::{ConfigError, Environment, Settings, name};
use formwork_control::{Control, PublicUrl, RelyingParty};
use formwork_server::Exposure;
use std::sync::Arc;

/// The client of identity providers, if the settings have a public URL.
pub(super) fn relying_party(settings: &Settings) -> Result<Option<Arc<RelyingParty>>, SessionError> {
    let Some(text) = &settings.public_url else { return Ok(None) };
    let url = PublicUrl::parse(text).ok_or_else(|| {
        SessionError::Config(ConfigError::InvalidVariable {
            name: name::PUBLIC_URL,
            value: text.clone(),
            expected: "a URL such as `https://formwork.example.com`",
        })
    })?;
    Ok(Some(Arc::new(RelyingParty::new(url, proxies(&Environment::from_process())))))
}

/// Decides whether the server may listen beyond loopback: only if it has a user or an identity provider, so that
/// somebody could sign in from there.
pub(super) async fn exposure(control: &Control, settings: &Settings) -> Result<Exposure, SessionError> {
    let has_sign_on = settings.public_url.is_some() && control.identity_providers().has_any().await?;
    Ok(if has_sign_on || control.users().has_users().await? { Exposure::Network } else { Exposure::Loopback })
}
