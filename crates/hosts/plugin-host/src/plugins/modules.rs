//! The built-in plugin that runs Terraform modules. It runs the installed providers too, so it is told where they are,
//! their checksums, and which variables each may have.

use super::Plugin;
use crate::built_in::BuiltInPlugin;
use crate::options::{HostOptions, PluginOptions};
use crate::sent_code::CodeSupply;
use formwork_core_model::Json;
use formwork_model::module_call::NAMESPACE;
use formwork_secret::Secret;
use serde_json::json;
use std::sync::Arc;

/// The variable with that information, as JSON.
const SURROUNDINGS: &str = "FORMWORK_PLUGIN_MODULES";

/// Returns the options of a built-in plugin. The one that runs modules also gets [`SURROUNDINGS`], and is not loaded
/// (`None`) if there is neither a module nor a provider.
pub(super) fn options_of(
    plugin: &BuiltInPlugin,
    installed: &[Plugin],
    options: &HostOptions,
) -> Option<PluginOptions> {
    let mut own = options.plugins.get(plugin.name).cloned().unwrap_or_default();
    if plugin.namespace != NAMESPACE {
        return Some(own);
    }
    let providers: Vec<Json> = installed.iter().flat_map(Plugin::versions).filter_map(provider).collect();
    let modules = std::path::absolute(&options.built_in.modules).ok()?;
    if providers.is_empty() && !modules.is_dir() {
        return None;
    }
    let surroundings = json!({
        "modules": modules.to_string_lossy(),
        "directory": options.working_directory.as_ref().map(|path| path.to_string_lossy()),
        "providers": providers,
    });
    own.environment.insert(SURROUNDINGS.to_owned(), Secret::new(surroundings.to_string()));
    Some(own)
}

/// Describes an installed provider: its directory, environment and program. `None` for any other plugin.
fn provider(plugin: &Plugin) -> Option<Json> {
    let program = &plugin.indexed.as_ref()?.index.program;
    let launch = plugin.supervisor.as_ref()?.launch();
    let passed = launch.environment.iter().filter(|(name, _)| !name.starts_with("FORMWORK_"));
    let environment: Json = passed.map(|(name, value)| (name.as_str(), value.expose().as_str())).collect();
    let directory = std::path::absolute(&launch.directory).ok()?;
    Some(json!({ "directory": directory.to_string_lossy(), "environment": environment, "program": program }))
}

impl super::Plugins {
    /// Gives the plugin that runs modules the code that callers have sent, and those of providers its sandboxes.
    pub fn supply_code(&self, supply: impl CodeSupply + 'static) {
        let supply: Arc<dyn CodeSupply> = Arc::new(supply);
        for plugin in self.every_version() {
            let is_terraform = plugin.indexed.is_some() || plugin.built_in && plugin.namespace == NAMESPACE;
            if is_terraform && let Some(hosted) = &plugin.hosted {
                hosted.code.get_or_init(|| Arc::clone(&supply));
            }
        }
    }
}
