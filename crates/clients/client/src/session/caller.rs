//! Tells the plugin that runs Terraform modules about the command that it serves: its checkout, and its caller's variables.

use super::plugins::MODULE_RUNNER;
use super::stores;
use crate::context::Context;
use formwork_config::{PluginSettings, Settings, is_private_variable};
use formwork_secret::Secret;

/// The plugin's variable with the directory of the command's project.
const CHECKOUT: &str = "FORMWORK_PLUGIN_CHECKOUT";
/// The start of the name under which it gets each of the caller's variables.
const PREFIX: &str = "FORMWORK_PLUGIN_CALLER_";

/// Adds both to the plugin's settings. A command that `is_confined`, an editor and an assistant pass no variables.
pub(super) fn describe(
    context: &Context,
    settings: &Settings,
    is_confined: bool,
    plugins: &mut PluginSettings,
) {
    let environment = &mut plugins.plugins.entry(MODULE_RUNNER.to_owned()).or_default().environment;
    if let Some(project) = context.pkl_project().and_then(|path| path.into_os_string().into_string().ok()) {
        environment.insert(CHECKOUT.to_owned(), Secret::new(project));
    }
    if is_confined || context.confinement.is_some() || !context.shares_variables {
        return;
    }
    let database = stores::postgres_settings(settings);
    for (name, value) in std::env::vars_os() {
        let (Ok(name), Ok(value)) = (name.into_string(), value.into_string()) else { continue };
        let value = Secret::new(value);
        if !is_own(&name, &value, database.as_ref()) {
            environment.insert(format!("{PREFIX}{name}"), value);
        }
    }
}

/// Whether a variable is one of Formwork's, or has its credential for the state's database or for its collector.
fn is_own(name: &str, value: &Secret<String>, database: Option<&formwork_libpq::Settings>) -> bool {
    match name {
        "PGPASSWORD" => database.is_some_and(|database| database.has_password(value)),
        "PGSSLPASSWORD" => database.is_some(),
        _ => {
            is_private_variable(name) || name.starts_with("OTEL_EXPORTER_OTLP_") && name.ends_with("_HEADERS")
        }
    }
}
