//! The settings that the operator gives a plugin in `plugins.json`.

use crate::wire::variable;
use serde::de::DeserializeOwned;

/// The settings in `plugins.json` do not fit the type that the plugin reads them as.
#[derive(Debug, thiserror::Error)]
#[error("the plugin's `settings` in `plugins.json` are invalid: {0}")]
pub struct SettingsError(serde_json::Error);

/// Reads the plugin's `settings` object from `plugins.json`; `None` if there is none. Call it in `main`, and exit with
/// the error on standard error: Formwork shows it as the reason why the plugin cannot be used.
///
/// # Errors
/// The settings are not a `T`.
pub fn settings<T: DeserializeOwned>() -> Result<Option<T>, SettingsError> {
    let text = std::env::var_os(variable::SETTINGS);
    text.map(|text| serde_json::from_slice(text.as_encoded_bytes())).transpose().map_err(SettingsError)
}
