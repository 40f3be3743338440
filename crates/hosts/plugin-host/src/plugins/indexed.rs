//! Loads an indexed plugin, and looks up its types. Such a plugin is run by a *server* in Formwork's own program, and
//! may be installed in several versions.

use super::{Plugin, Plugins, launch};
use crate::error::{Fault, InstallError};
use crate::hosted::Hosted;
use crate::indexed::{IndexedTypes, PluginIndex};
use crate::installed::{self, Installed};
use crate::launch::{Launch, is_in_namespace};
use crate::native_id::Identifiers;
use crate::options::{HostOptions, PluginOptions};
use crate::supervise::Supervisor;
use crate::types::PluginTypeRules;
use formwork_core_model::TypeName;
use formwork_forma::extract::ConfigDescriptor;
use formwork_plugin::ResourcePlugin;
use formwork_secret::Secret;
use std::sync::Arc;

/// The variable that tells a server the names of the offered variables which it does not get, for its log.
const WITHHELD: &str = "FORMWORK_PLUGIN_WITHHELD";
/// The limits that keep those names within the size of one variable.
const MOST_WITHHELD: usize = 1000;
const LONGEST_NAME: usize = 100;

/// One usable version of an indexed plugin.
pub struct IndexedVersion<'a> {
    /// Its index.
    pub index: &'a PluginIndex,
    /// The plugin that serves every type of its namespace.
    pub plugin: Arc<dyn ResourcePlugin>,
    /// See [`IndexedServer::written_by`](crate::IndexedServer::written_by).
    pub written_by: fn(&[u8], &str) -> Option<String>,
    /// See [`IndexedServer::add_hints`](crate::IndexedServer::add_hints).
    pub add_hints: fn(&mut formwork_core_model::PluginHints, &str, &str),
}

/// Loads a plugin with its other versions. A broken version affects only itself.
pub(super) fn load_versions(
    installed: &Installed,
    index: Result<PluginIndex, InstallError>,
    plugin_options: &PluginOptions,
    options: &HostOptions,
) -> Plugin {
    let load_one = |installed: &Installed, index: Result<PluginIndex, InstallError>| {
        let loaded = index.and_then(|index| load(installed, index, plugin_options, options));
        loaded.unwrap_or_else(|error| Plugin::broken_at(installed, error))
    };
    let mut plugin = load_one(installed, index);
    for other in installed::other_versions(&options.directories, installed) {
        if let Some(index) = PluginIndex::read(&other.directory).transpose() {
            plugin.other_versions.push(load_one(&other, index));
        }
    }
    plugin
}

/// Loads one version from its index alone.
fn load(
    installed: &Installed,
    index: PluginIndex,
    plugin_options: &PluginOptions,
    options: &HostOptions,
) -> Result<Plugin, InstallError> {
    index.manifest.check_directory(installed)?;
    let server = options.built_in.servers.iter().find(|server| server.name == index.server);
    let server =
        *server.ok_or_else(|| InstallError::NoServer { server: crate::escape::shown(&index.server, 80) })?;
    let mut launch = Launch {
        program: options.built_in.program.clone(),
        subcommand: Some(options.built_in.subcommand),
        server: Some(server.name),
        // No types are declared in the handshake, because they have not been read.
        ..launch(installed, &index.manifest, &[], plugin_options, options)
    };
    // Of the offered environment variables, the process gets only those that the index asks for.
    let is_passed =
        |name: &str| index.environment.iter().any(|pattern| crate::options::selects(pattern, name));
    let passed = options.offered.iter().filter(|(name, _)| is_passed(name));
    let named = options.offered_by_name.iter().filter(|(name, _)| index.environment.contains(name));
    launch.environment.extend(passed.chain(named).map(|(name, value)| (name.clone(), value.clone())));
    // It learns the names of the others, but not their values.
    let is_withheld = |name: &&String| name.len() <= LONGEST_NAME && !launch.environment.contains_key(*name);
    let withheld: Vec<&str> =
        options.offered.keys().filter(is_withheld).take(MOST_WITHHELD).map(String::as_str).collect();
    launch.environment.insert(WITHHELD.to_owned(), Secret::new(withheld.join(" ")));
    launch.environment.extend(options.working_directory_variable());
    let supervisor = Arc::new(Supervisor::new(launch));
    let manifest = index.manifest.clone();
    let variables = [index.environment.clone(), plugin_options.variables()].concat();
    let namespace = manifest.namespace.clone().unwrap_or_default();
    let types = IndexedTypes::new(installed.directory.clone(), index, server, plugin_options.clone());
    let hosted = Hosted::new(
        namespace.clone(),
        Arc::clone(&supervisor),
        types.report(),
        plugin_options.rate_limit,
        Identifiers(Vec::new()),
    );
    let mut plugin = Plugin {
        version: installed.version.clone(),
        directory: Some(installed.directory.clone()),
        manifest: Some(manifest),
        namespace,
        variables,
        supervisor: Some(supervisor),
        hosted: Some(Arc::new(hosted)),
        indexed: Some(Arc::new(types)),
        ..Plugin::unknown(installed.name.clone())
    };
    plugin.rate_limit.max_requests_per_second_for_namespace = plugin_options.rate_limit.unwrap_or_default();
    Ok(plugin)
}

impl Plugins {
    /// The indexed plugins, for a registry. Each serves every type of its namespace.
    pub fn namespace_registrations(&self) -> Vec<Arc<dyn ResourcePlugin>> {
        let indexed = self.installed.iter().filter(|plugin| plugin.indexed.is_some());
        indexed.filter_map(|plugin| Some(plugin.hosted.clone()? as Arc<dyn ResourcePlugin>)).collect()
    }

    /// Each plugin in the version that is chosen at this moment.
    pub fn chosen(&self) -> impl Iterator<Item = &Plugin> {
        self.installed.iter().map(|plugin| {
            if plugin.other_versions.is_empty() {
                return plugin;
            }
            self.versions
                .version(&plugin.name)
                .and_then(|version| plugin.in_version(&version))
                .unwrap_or(plugin)
        })
    }

    /// Every installed version of every plugin.
    pub(crate) fn every_version(&self) -> impl Iterator<Item = &Plugin> {
        self.installed.iter().flat_map(Plugin::versions)
    }

    /// The rules of a type of an indexed plugin. If the chosen version lacks the type, another version describes it,
    /// since the stored resources of a stack that uses that version may be read too.
    pub fn indexed_type(&self, name: &TypeName) -> Option<Arc<PluginTypeRules>> {
        let versions = self.chosen().chain(self.every_version());
        let mut of_namespace = versions.filter(|plugin| is_in_namespace(name.as_str(), &plugin.namespace));
        of_namespace.find_map(|plugin| plugin.indexed.as_ref()?.get(name, plugin.hosted.as_deref()?))
    }
}

impl Plugin {
    /// This version and the other installed ones.
    pub(crate) fn versions(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(&self.other_versions)
    }

    /// This or another installed version.
    pub fn in_version(&self, version: &str) -> Option<&Self> {
        self.versions().find(|plugin| plugin.version == version)
    }

    /// Its usable versions, this one first, if it has an index.
    pub fn indexed_versions(&self) -> Vec<IndexedVersion<'_>> {
        let mut usable = Vec::new();
        for version in self.versions() {
            if let (Some(indexed), Some(hosted)) = (&version.indexed, &version.hosted) {
                let plugin = Arc::clone(hosted) as Arc<dyn ResourcePlugin>;
                usable.push(IndexedVersion {
                    index: &indexed.index,
                    plugin,
                    written_by: indexed.server.written_by,
                    add_hints: indexed.server.add_hints,
                });
            }
        }
        usable
    }

    /// The number of its types.
    pub fn type_count(&self) -> usize {
        self.indexed.as_ref().map_or(self.types.len(), |indexed| indexed.index.types)
    }

    /// The names of its types, if it has an index. [`Plugin::types`] is then empty.
    pub fn indexed_names(&self) -> Option<Vec<TypeName>> {
        self.indexed.as_ref().map(|indexed| indexed.names())
    }

    /// The configurations that a target of its namespace may have, whether or not it has an index.
    pub fn target_configs(&self) -> &[ConfigDescriptor] {
        self.indexed.as_ref().map_or(&self.configs, |indexed| indexed.configs())
    }

    /// Its [faults](Plugin::faults), with those that an indexed plugin shows only when it is used.
    pub fn all_faults(&self) -> Vec<&Fault> {
        self.faults.iter().chain(self.indexed.as_ref().and_then(|indexed| indexed.fault())).collect()
    }
}
