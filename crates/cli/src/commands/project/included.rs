//! The plugins that `init --include` selects, with what a new project needs to know of their Pkl schemas.

use crate::context::context;
use crate::error::{CommandError, PluginError};
use formwork_api::PluginSchema;
use formwork_client::project::served;
use formwork_core_model::Suggest;
use formwork_forma::extract::ConfigDescriptor;
use formwork_plugin_host::{Plugin, schema_directory};
use pkl_project::PROJECT_FILE;
use serde::Deserialize as _;
use std::fs;

/// A plugin that a project is to use.
pub(super) struct IncludedPlugin {
    pub(super) name: String,
    pub(super) namespace: String,
    /// The names of its modules, without `.pkl`.
    pub(super) modules: Vec<String>,
    /// Whether it wraps a provider. Such a plugin has one root module, with the plugin's name.
    pub(super) is_provider: bool,
    /// The configuration of its targets.
    pub(super) config: Option<ConfigDescriptor>,
}

/// Every plugin whose schema a project can depend on, except the generated ones: those are large, and must be named.
pub(super) fn all(installed: &[Plugin]) -> Vec<IncludedPlugin> {
    installed
        .iter()
        .filter(|plugin| !plugin.is_generated())
        .filter_map(|plugin| schema_of(plugin).ok())
        .collect()
}

/// Finds plugins by name or namespace, without duplicates. Those not installed here are fetched from the server.
///
/// # Errors
/// One is not installed, or its schema has no `PklProject`.
pub(super) fn named(installed: &[Plugin], names: &[String]) -> Result<Vec<IncludedPlugin>, CommandError> {
    let mut included: Vec<IncludedPlugin> = Vec::new();
    for name in names {
        // Namespaces are accepted because formae uses them for this flag.
        let by_namespace = || installed.iter().find(|plugin| plugin.namespace.eq_ignore_ascii_case(name));
        let plugin = installed.iter().find(|plugin| plugin.name == *name).or_else(by_namespace);
        let found = if let Some(plugin) = plugin {
            schema_of(plugin)?
        } else if let Some(schema) = served::download(&context(), &name.to_ascii_lowercase(), None, None)? {
            of_server(name.to_ascii_lowercase(), &schema)
        } else {
            let known = installed.iter().map(|plugin| plugin.name.as_str());
            let near = Suggest::default().nearest(name, known).map(str::to_owned);
            return Err(PluginError::Unknown { name: name.clone(), near }.into());
        };
        if !included.iter().any(|known| known.name == found.name) {
            included.push(found);
        }
    }
    Ok(included)
}

/// Describes an installed plugin from its schema directory. Fails if that is not a Pkl package.
fn schema_of(plugin: &Plugin) -> Result<IncludedPlugin, CommandError> {
    let none = || PluginError::NoPackage { name: plugin.name.clone() };
    let directory = schema_directory(&plugin.files().ok_or_else(none)?);
    if !directory.join(PROJECT_FILE).is_file() {
        return Err(none().into());
    }
    let unread = |source| CommandError::Read { path: directory.clone(), source };
    let mut modules = Vec::new();
    for entry in fs::read_dir(&directory).map_err(unread)? {
        let name = entry.map_err(unread)?.file_name();
        modules.extend(name.to_str().and_then(module_of));
    }
    modules.sort();
    let name = plugin.name.clone();
    let namespace = plugin.namespace.clone();
    let mut config = config_in(plugin.target_configs(), &modules);
    // In a generated schema, each version's main module has the configuration too, and is all that a forma needs.
    if let Some((newest, config)) = plugin.newest_generated_version().zip(config.as_mut()) {
        config.module = format!("{newest}/{name}");
        modules = vec![config.module.clone()];
        // The default version rises with each release, so a new project is asked to choose one.
        if let Some(version) = config.fields.get_mut("ApiVersion") {
            version.required = true;
        }
    }
    Ok(IncludedPlugin { name, namespace, modules, is_provider: plugin.indexed_names().is_some(), config })
}

/// Describes a plugin from the schema that the server has sent.
fn of_server(name: String, schema: &PluginSchema) -> IncludedPlugin {
    let modules: Vec<String> = schema.files.keys().filter_map(|path| module_of(path)).collect();
    let configs: Vec<_> = schema
        .target_configs
        .iter()
        .filter_map(|config| ConfigDescriptor::deserialize(config).ok())
        .collect();
    let config = config_in(&configs, &modules);
    IncludedPlugin {
        name,
        namespace: schema.namespace.clone(),
        modules,
        is_provider: schema.index.is_some(),
        config,
    }
}

/// The name of the module in a file at the root of a schema.
fn module_of(file: &str) -> Option<String> {
    file.strip_suffix(".pkl").filter(|name| is_word(name)).map(str::to_owned)
}

/// The first configuration that one of these modules declares.
fn config_in(configs: &[ConfigDescriptor], modules: &[String]) -> Option<ConfigDescriptor> {
    configs
        .iter()
        .find(|config| module_of(&config.module).is_some_and(|module| modules.contains(&module)))
        .cloned()
}

fn is_word(name: &str) -> bool {
    let mut letters = name.chars();
    letters.next().is_some_and(|first| first.is_ascii_alphabetic())
        && letters.all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
}
