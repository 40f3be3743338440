//! Loads all plugins of a host, and serves as the catalogue of their resource types.
//!
//! A plugin is installed as a program, built into Formwork, or indexed. Its announcement is the description of itself
//! that its process sends in the handshake.

mod indexed;
mod modules;

pub use indexed::IndexedVersion;

use crate::built_in::{BuiltInPlugin, Generated};
use crate::error::{Fault, InstallError, LaunchError};
use crate::hints::{self, ManifestSettings};
use crate::hosted::{Hosted, SelfReport};
use crate::indexed::{IndexedTypes, PluginIndex};
use crate::inspect::{self, Fingerprint, HandshakeTimeout, Inspected};
use crate::installed::{self, Installed};
use crate::launch::{Launch, is_in_namespace};
use crate::manifest::{Manifest, PluginKind};
use crate::native_id::Identifiers;
use crate::options::{ChosenVersions, HostOptions, PluginOptions};
use crate::packages::PackageSource;
use crate::redact::LogRedactor;
use crate::supervise::Supervisor;
use crate::types::PluginTypeRules;
use formwork_core_model::{Catalog, ConfigKey, ConfigShape, Kind, PluginHints, TypeName, TypeRules};
use formwork_forma::Lookup;
use formwork_forma::extract::{ConfigDescriptor, ConfigField};
use formwork_plugin::wire::{Announcement, variable};
use formwork_plugin::{LabelConfig, PluginType, RateLimitConfig, ResourcePlugin};
use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt as _};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The number of plugins that are loaded concurrently.
const MAX_CONCURRENT_LOADS: usize = 2;

/// The installed plugins, both working and broken. The default is none.
///
/// A broken plugin affects only itself: its types report the fault when they are used, and everything else
/// works as if it were not installed.
#[derive(Default)]
pub struct Plugins {
    installed: Vec<Plugin>,
    types: BTreeMap<TypeName, Arc<PluginTypeRules>>,
    packages: PackageSource,
    pub(crate) versions: ChosenVersions,
    /// The temporary directories of built-in plugins, which are removed on drop.
    _scratch: Vec<tempfile::TempDir>,
}

/// A plugin that is installed.
#[derive(Default)]
pub struct Plugin {
    /// Its name.
    pub name: String,
    /// The version in use; empty if there is none.
    pub version: String,
    /// That version's directory. A generated schema has none until [`Plugin::files`] writes it.
    pub directory: Option<PathBuf>,
    /// Whether it is part of the host's program.
    pub built_in: bool,
    /// Its manifest, if that can be read.
    pub manifest: Option<Manifest>,
    /// The first segment of its types.
    pub namespace: String,
    /// Its types, by name. Those of a generated schema lack their properties: see [`Plugin::described_types`].
    pub types: Vec<Arc<PluginTypeRules>>,
    /// The configurations that a target of its namespace may have.
    pub configs: Vec<ConfigDescriptor>,
    /// The rate limit of its namespace.
    pub rate_limit: RateLimitConfig,
    /// The names of the additional environment variables that its process receives.
    pub variables: Vec<String>,
    /// Whether the operator turned it off.
    pub disabled: bool,
    /// Its faults; empty if it is fully usable.
    pub faults: Vec<Fault>,
    supervisor: Option<Arc<Supervisor>>,
    hosted: Option<Arc<Hosted>>,
    /// The data sources that [serve sources](Lookup::serves_sources). No schema declares them, and no list shows them.
    types_for_sources: Vec<Arc<PluginTypeRules>>,
    /// Its types, if it has an index.
    pub(crate) indexed: Option<Arc<IndexedTypes>>,
    pub(crate) generated: Option<Arc<Generated>>,
    pub(crate) host_settings: ManifestSettings,
    /// Its other installed versions, if it has an index.
    other_versions: Vec<Self>,
}

impl Plugins {
    /// No plugins.
    pub fn none() -> Arc<Self> {
        Arc::default()
    }

    /// Loads the installed plugins. Only new or changed plugins are started, to ask which types they serve. A
    /// broken plugin does not fail the load; its types report the fault.
    pub fn load(options: HostOptions) -> BoxFuture<'static, Arc<Self>> {
        Box::pin(async move {
            let options = Arc::new(options);
            // Installed plugins come first, because one may hide a built-in plugin of the same name or namespace.
            let found = installed::find_chosen(&options);
            let mut plugins = load_all(found, &options).await;
            let mut scratch = Vec::new();
            let mut found = Vec::new();
            let mut built_in = Vec::new();
            for candidate in options
                .built_in
                .plugins
                .iter()
                .filter(|candidate| !plugins.iter().any(|plugin| plugin.hides(candidate)))
            {
                match Generated::new(candidate, &options) {
                    Some(generated) => {
                        // The plugin that runs Terraform modules is left out if there is nothing for it to run.
                        if let Some(own) = modules::options_of(candidate, &plugins, &options) {
                            built_in.push(load_generated(generated, own, &options).await);
                        }
                    }
                    None => found.push(options.built_in.find(candidate, &options.sockets, &mut scratch)),
                }
            }
            built_in.extend(load_all(found, &options).await);
            plugins.extend(built_in.into_iter().map(|plugin| Plugin { built_in: true, ..plugin }));
            plugins.sort_by(|left, right| left.name.cmp(&right.name));
            for plugin in &plugins {
                // The commands that need a locked plugin report a difference themselves.
                let is_logged = |fault: &&Fault| !matches!(fault, Fault::Install(InstallError::NotLocked));
                for fault in plugin.faults.iter().filter(is_logged) {
                    tracing::warn!(plugin = plugin.name, "{fault}");
                }
            }
            let types = by_name(&mut plugins);
            let loaded = Self {
                installed: plugins,
                types,
                packages: options.packages.clone(),
                versions: options.versions.clone(),
                _scratch: scratch,
            };
            // Stopping the supervisors also keeps later calls from starting a process.
            if options.is_inert {
                loaded.stop().await;
            }
            Arc::new(loaded)
        })
    }

    /// The source of the packages that their schemas depend on.
    pub(crate) fn packages(&self) -> &PackageSource {
        &self.packages
    }

    /// The plugins, sorted by name.
    pub fn all(&self) -> &[Plugin] {
        &self.installed
    }

    /// The hints that their schemas and manifests declare, with the defaults for plugins that declare none.
    pub fn hints(&self) -> PluginHints {
        hints::collect(&self.installed)
    }

    /// Each plugin with the types that it serves, for a registry. A type that two plugins claim is served by
    /// neither.
    pub fn registrations(&self) -> Vec<(Arc<dyn ResourcePlugin>, Vec<TypeName>)> {
        let registration = |plugin: &Plugin| {
            let hosted = plugin.hosted.clone()?;
            let names = plugin.types.iter().map(|rules| rules.schema().type_name.clone());
            let mut own: Vec<TypeName> = names.filter(|name| self.claimants(name).count() == 1).collect();
            own.extend(plugin.types_for_sources.iter().map(|rules| rules.schema().type_name.clone()));
            Some((hosted as Arc<dyn ResourcePlugin>, own))
        };
        self.installed.iter().filter_map(registration).collect()
    }

    /// The plugins that declare a type.
    fn claimants<'a>(&'a self, name: &'a TypeName) -> impl Iterator<Item = &'a Plugin> {
        self.installed.iter().filter(move |plugin| plugin.serves(name))
    }

    /// Sets the directory for receipts, in which each plugin gets a subdirectory, and the instance key for
    /// them. Without this call, receipts are discarded when `self` is dropped.
    pub fn keep_receipts_in(&self, directory: &Path, key: &formwork_core_model::InstanceKey) {
        for hosted in self.every_version().filter_map(|plugin| plugin.hosted.as_ref()) {
            hosted.keep_receipts_in(directory, key);
        }
    }

    /// Stops all processes gracefully, and prevents new ones from starting.
    pub async fn stop(&self) {
        let stopping = self.every_version().filter_map(|plugin| plugin.supervisor.as_deref());
        futures_util::future::join_all(stopping.map(Supervisor::stop)).await;
    }
}

impl Catalog for Plugins {
    /// The rules of a type. If a plugin is broken and its types are unknown, every name in its namespace
    /// resolves to a placeholder type that reports the fault.
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        if let Some(rules) = self.types.get(name) {
            // A built-in plugin with a generated schema lists only outlines, whose properties are filled in here.
            let plugin = self
                .installed
                .iter()
                .find(|plugin| plugin.built_in && is_in_namespace(name.as_str(), &plugin.namespace));
            return Some(plugin.map_or_else(|| Arc::clone(rules), |plugin| plugin.completed(rules)));
        }
        if let Some(rules) = self.indexed_type(name) {
            return Some(rules);
        }
        // The data sources for sources are served, but are in no schema.
        let mut unlisted = self.installed.iter().flat_map(|plugin| plugin.types_for_sources.iter().cloned());
        if let Some(rules) = unlisted.find(|rules| rules.schema().type_name == *name) {
            return Some(rules);
        }
        let broken = |plugin: &&Plugin| {
            let mine = is_in_namespace(name.as_str(), &plugin.namespace);
            plugin.types.is_empty() && !plugin.disabled && !plugin.faults.is_empty() && mine
        };
        let plugin = self.chosen().find(broken)?;
        Some(Arc::new(PluginTypeRules::unknown(name.clone(), plugin.fault())))
    }

    fn names(&self) -> Vec<TypeName> {
        let indexed = self.chosen().filter_map(Plugin::indexed_names).flatten();
        let mut names: Vec<TypeName> = self.types.keys().cloned().chain(indexed).collect();
        names.sort();
        names.dedup();
        names
    }

    /// Whether a key of a target's configuration may be changed in place: at least one configuration class of the
    /// namespace has the key, and none marks it create-only.
    fn config_may_change(&self, namespace: &str, key: &str) -> bool {
        let of_namespace = self.chosen().filter(|plugin| plugin.namespace.eq_ignore_ascii_case(namespace));
        let mut hints = of_namespace
            .flat_map(Plugin::target_configs)
            .filter_map(|config| config.schema.hints.get(key))
            .peekable();
        hints.peek().is_some() && hints.all(|hint| !hint.create_only)
    }

    /// The keys and kinds of each configuration that a target of the namespace may have.
    fn configs(&self, namespace: &str) -> Vec<ConfigShape> {
        let of_namespace = self.chosen().filter(|plugin| plugin.namespace.eq_ignore_ascii_case(namespace));
        of_namespace.flat_map(Plugin::target_configs).map(shape).collect()
    }
}

/// Converts a configuration's descriptor to its keys and their kinds.
fn shape(config: &ConfigDescriptor) -> ConfigShape {
    let kind = |kind: &String| match kind.as_str() {
        "String" => Kind::String,
        "Boolean" => Kind::Boolean,
        "Int" => Kind::Integer,
        "Number" => Kind::Number,
        _ => Kind::Any,
    };
    let key = |(name, field): (&String, &ConfigField)| {
        let kinds = field.kinds.iter().map(kind).collect();
        (Arc::from(name.as_str()), ConfigKey { required: field.required, kinds })
    };
    ConfigShape(config.fields.iter().map(key).collect())
}

impl Plugin {
    /// Whether another program of this user could call its process while that starts, as with an SDK up to 0.4.0.
    /// That is assumed of a plugin that has never completed a handshake.
    pub fn is_unauthenticated(&self) -> bool {
        self.hosted.as_ref().is_some_and(|hosted| !hosted.checks_key())
    }

    /// Its types with all their properties.
    pub fn described_types(&self) -> Vec<Arc<PluginTypeRules>> {
        self.types.iter().map(|rules| self.completed(rules)).collect()
    }

    /// Whether its schema is generated, and large.
    pub fn is_generated(&self) -> bool {
        self.generated.is_some()
    }

    /// The newest API version of its schema, if that is generated.
    pub fn newest_generated_version(&self) -> Option<String> {
        Some(self.generated.as_ref()?.versions()?.default)
    }

    /// The directory with its manifest and its schema. For a generated schema, the first call writes them.
    pub fn files(&self) -> Option<PathBuf> {
        let Some(generated) = &self.generated else { return self.directory.clone() };
        generated.directory().inspect_err(|reason| tracing::warn!(plugin = self.name, "{reason}")).ok()
    }

    /// The rules of a type with all its properties. They differ from `rules` only for a generated schema.
    fn completed(&self, rules: &Arc<PluginTypeRules>) -> Arc<PluginTypeRules> {
        self.generated.as_ref().map_or_else(|| Arc::clone(rules), |generated| generated.complete(rules))
    }

    /// Whether this plugin is used instead of a built-in one. A broken plugin is too, so that its fault is reported.
    fn hides(&self, built_in: &BuiltInPlugin) -> bool {
        self.name == built_in.name || self.namespace.eq_ignore_ascii_case(built_in.namespace)
    }

    fn serves(&self, name: &TypeName) -> bool {
        self.types.iter().any(|rules| rules.schema().type_name == *name)
    }

    /// The message with which its types report that they are unavailable.
    fn fault(&self) -> String {
        let faults: Vec<String> = self.faults.iter().map(ToString::to_string).collect();
        format!("the plugin `{}` cannot be used: {}", self.name, faults.join("; "))
    }

    /// A plugin of which only the name and a fault are known.
    fn broken(name: String, fault: impl Into<Fault>) -> Self {
        Self { faults: vec![fault.into()], ..Self::unknown(name) }
    }

    /// A broken plugin that was found, and so still reports its version and directory.
    fn broken_at(installed: &Installed, fault: impl Into<Fault>) -> Self {
        let Installed { name, version, directory, .. } = installed.clone();
        Self { version, directory: Some(directory), ..Self::broken(name, fault) }
    }

    /// A plugin of which only the name is known.
    fn unknown(name: String) -> Self {
        // Without a manifest, the name is the best guess at the namespace.
        Self { namespace: name.to_ascii_uppercase(), name, ..Self::default() }
    }
}

/// Loads plugins a few at a time, since evaluating a schema may take up to 2 GiB.
async fn load_all(found: Vec<installed::Located>, options: &Arc<HostOptions>) -> Vec<Plugin> {
    let options = Arc::clone(options);
    let mut loading = stream::iter(found)
        .map(move |found| tokio::spawn(load(found, Arc::clone(&options))))
        .buffered(MAX_CONCURRENT_LOADS);
    let mut plugins = Vec::new();
    while let Some(loaded) = loading.next().await {
        match loaded {
            Ok(plugin) => plugins.extend(plugin),
            Err(error) => tracing::error!(%error, "cannot load a plugin"),
        }
    }
    plugins
}

/// The directory that caches a plugin's evaluated schema.
fn cache<'a>(installed: &'a Installed, options: &'a HostOptions) -> Option<&'a Path> {
    installed.built_in.as_ref().map(|built_in| built_in.cache.as_path()).or(options.cache.as_deref())
}

/// Loads one plugin; `None` if it is not a resource plugin.
async fn load(found: installed::Located, options: Arc<HostOptions>) -> Option<Plugin> {
    let (name, result) = match found {
        Ok(installed) => (installed.name.clone(), Ok(installed)),
        Err((name, error)) => (name, Err(error)),
    };
    let plugin_options = options.plugins.get(&name).cloned().unwrap_or_default();
    // Targets of a disabled or broken plugin can still be stored, so the settings that give access to the server's
    // machine are read even then.
    if plugin_options.disabled {
        let host_settings = match &result {
            // A provider's plugin has an index, and declares no host settings.
            Ok(installed) if !matches!(PluginIndex::read(&installed.directory), Ok(Some(_))) => {
                ManifestSettings::of_unusable(installed).await
            }
            _ => ManifestSettings::default(),
        };
        return Some(Plugin { disabled: true, host_settings, ..Plugin::unknown(name) });
    }
    let installed = match result {
        Ok(installed) => installed,
        Err(error) => return Some(Plugin::broken(name, error)),
    };
    // An indexed plugin is loaded from its index, without evaluating Pkl.
    let is_refused = installed.differs_from_lock(&options);
    let ignores_index = installed.built_in.is_some() || is_refused;
    let index = if ignores_index { Ok(None) } else { PluginIndex::read(&installed.directory) };
    if let Some(index) = index.transpose() {
        return Some(indexed::load_versions(&installed, index, &plugin_options, &options));
    }
    let inspection = if is_refused {
        Err(InstallError::NotLocked.into())
    } else {
        let installed = installed.clone();
        let options = Arc::clone(&options);
        match tokio::task::spawn_blocking(move || inspect_cached(&installed, &options)).await {
            Ok(inspection) => inspection.map_err(Fault::from),
            // The task panicked or was cancelled.
            Err(error) => Err(Fault::Unseen { reason: error.to_string() }),
        }
    };
    match inspection {
        Ok((_, inspected)) if inspected.manifest.kind != PluginKind::Resource => None,
        Ok((files, inspected)) => {
            Some(load_inspected(installed, Some(&files), inspected, &plugin_options, &options).await)
        }
        Err(fault) => {
            let plugin = Plugin::broken_at(&installed, fault);
            let namespace = namespace(&installed).await.unwrap_or_else(|| plugin.namespace.clone());
            Some(Plugin {
                namespace,
                host_settings: ManifestSettings::of_unusable(&installed).await,
                ..plugin
            })
        }
    }
}

/// Loads a built-in plugin whose schema is generated.
async fn load_generated(
    generated: Arc<Generated>,
    plugin_options: PluginOptions,
    options: &HostOptions,
) -> Plugin {
    let name = generated.name().to_owned();
    if plugin_options.disabled {
        return Plugin { disabled: true, ..Plugin::unknown(name) };
    }
    match generated.inspect() {
        Ok((installed, inspected)) => {
            // There are no files to fingerprint, so nothing is cached.
            let plugin = load_inspected(installed, None, inspected, &plugin_options, options).await;
            Plugin { directory: None, generated: Some(generated), ..plugin }
        }
        Err(error) => Plugin::broken(name, error),
    }
}

/// The namespace of a broken plugin, if its manifest can be read.
async fn namespace(installed: &Installed) -> Option<String> {
    let installed = installed.clone();
    let read = tokio::task::spawn_blocking(move || Manifest::read(&installed)).await;
    read.ok()?.ok()?.namespace
}

/// Inspects a plugin's files, using the cached result if it is current.
fn inspect_cached(
    installed: &Installed,
    options: &HostOptions,
) -> Result<(Fingerprint, Inspected), InstallError> {
    let settings = options.plugins.get(&installed.name).and_then(|plugin| plugin.settings.as_ref());
    let files = Fingerprint::read(installed)?.with_settings(settings);
    let kept = cache(installed, options).and_then(|cache| files.read_cache(cache, installed));
    let inspected = kept.map_or_else(|| inspect::evaluate(installed, &options.packages), Ok)?;
    Ok((files, inspected))
}

/// Loads a plugin whose files are valid. Its process is started only if there is neither a known announcement
/// nor a recent handshake timeout.
async fn load_inspected(
    installed: Installed,
    files: Option<&Fingerprint>,
    mut inspected: Inspected,
    plugin_options: &PluginOptions,
    options: &HostOptions,
) -> Plugin {
    let launch = launch(&installed, &inspected.manifest, &inspected.resources, plugin_options, options);
    // A process that starts later must serve the types of the known announcement.
    if let Some(kept) = &inspected.announcement {
        // This cannot fail: the cell is new and not shared yet.
        let _ = launch.served.set(kept.types.clone());
    }
    let supervisor = Arc::new(Supervisor::new(launch));
    let mut fault = inspected.silence.as_ref().and_then(HandshakeTimeout::fault);
    if inspected.announcement.is_none() && fault.is_none() && !options.is_inert {
        let failed = match supervisor.running().await {
            Ok(running) => {
                inspected.description = running.description.clone();
                inspected.announcement = Some(running.announcement.clone());
                None
            }
            Err(error) => Some(error),
        };
        let is_silent = matches!(failed, Some(LaunchError::Silent { .. }));
        fault = failed.map(Fault::from);
        inspected.silence =
            fault.as_ref().filter(|_| is_silent).map(|fault| HandshakeTimeout::now(fault.to_string()));
        // Of the failures, only a timeout is cached. The others are quick to reproduce.
        if (is_silent || fault.is_none())
            && let Some(cache) = cache(&installed, options)
            && let Some(files) = files
        {
            files.write_cache(cache, &installed, &inspected);
        }
    }
    // The operator's overrides are applied after caching, so the cache holds the plugin's own announcement.
    let Inspected { manifest, resources, configs, announcement, description, .. } = inspected;
    let announcement = announcement.map(|own| plugin_options.amend(own));
    let namespace = manifest.namespace.clone().unwrap_or_default();
    let own = SelfReport { announcement: announcement.clone(), description, failure: None };
    let hosted = Hosted::new(
        namespace.clone(),
        Arc::clone(&supervisor),
        SelfReport::once(|| own),
        plugin_options.rate_limit,
        Identifiers(resources.clone()),
    );
    let mut plugin = Plugin {
        version: installed.version,
        directory: Some(installed.directory),
        namespace,
        rate_limit: hosted.rate_limit(),
        variables: plugin_options.variables(),
        host_settings: ManifestSettings::from_manifest(&manifest),
        manifest: Some(manifest),
        configs,
        hosted: Some(Arc::new(hosted)),
        supervisor: Some(supervisor),
        ..Plugin::unknown(installed.name)
    };
    plugin.add_types(&resources, announcement.as_ref(), fault);
    plugin
}

impl Plugin {
    /// Adds the types that its schema declares. Those that its process does not serve are marked unavailable.
    fn add_types(
        &mut self,
        resources: &[Arc<formwork_forma::extract::ResourceDescriptor>],
        announcement: Option<&Announcement>,
        fault: Option<Fault>,
    ) {
        let served: BTreeMap<&str, &PluginType> = announcement
            .iter()
            .flat_map(|announced| &announced.types)
            .map(|served| (served.name.as_str(), served))
            .collect();
        let is_broken = fault.is_some();
        self.faults.extend(fault);
        for resource in resources {
            let known = served.get(resource.type_name.as_str());
            // Without an announcement, as when no process may start, every declared type is assumed to be served.
            let unavailable = match (is_broken, known) {
                (true, _) => Some(self.fault()),
                (false, _) if known.is_some() || announcement.is_none() => None,
                (false, _) => {
                    Some(self.cannot_serve(Fault::Unserved { type_name: resource.type_name.clone() }))
                }
            };
            let capabilities = known
                .map_or_else(formwork_core_model::TypeCapabilities::of_plugin, |served_type| {
                    served_type.capabilities.clone()
                });
            let label =
                announcement.and_then(|announced| label_query(&announced.label_config, &resource.type_name));
            let rules = PluginTypeRules::new(Arc::clone(resource), capabilities, label, unavailable)
                .unwrap_or_else(|fault| {
                    let why = self.cannot_serve(fault);
                    PluginTypeRules::unknown(resource.type_name.as_str().into(), why)
                });
            self.types.push(Arc::new(match &self.hosted {
                Some(hosted) => rules.served_by(&**hosted),
                None => rules,
            }));
        }
        // A served type that the schema lacks is a fault, except for the data sources for sources.
        let declared: BTreeSet<&str> = resources.iter().map(|resource| resource.type_name.as_str()).collect();
        for name in served.keys().filter(|name| !declared.contains(**name)) {
            match &self.hosted {
                Some(hosted) if Lookup::serves_sources(name) && is_in_namespace(name, &self.namespace) => {
                    let rules = PluginTypeRules::for_sources((*name).into());
                    self.types_for_sources.push(Arc::new(rules.served_by(&**hosted)));
                }
                _ => self.faults.push(Fault::Undeclared { type_name: (*name).to_owned() }),
            }
        }
    }

    /// Records why a type cannot be used, and returns the message that the type reports.
    fn cannot_serve(&mut self, fault: Fault) -> String {
        let why = format!("the plugin `{}` cannot be used for this type: {fault}", self.name);
        self.faults.push(fault);
        why
    }
}

/// The query that selects the label of a discovered object of a type.
pub(crate) fn label_query<'c>(config: &'c LabelConfig, type_name: &str) -> Option<&'c str> {
    let own = config.resource_overrides.get(type_name);
    own.or(Some(&config.default_query)).map(String::as_str).filter(|query| !query.is_empty())
}

/// Assembles the command, environment and limits of a plugin's process, with the operator's overrides.
fn launch(
    installed: &Installed,
    manifest: &Manifest,
    resources: &[Arc<formwork_forma::extract::ResourceDescriptor>],
    plugin_options: &PluginOptions,
    options: &HostOptions,
) -> Launch {
    let mut environment = options.environment_of(plugin_options, installed.built_in.is_some());
    environment
        .extend(plugin_options.settings.clone().map(|settings| (variable::SETTINGS.to_owned(), settings)));
    let mut limits = options.limits.clone();
    limits.stop = plugin_options.stop_timeout.unwrap_or(limits.stop);
    limits.poll = plugin_options.poll_timeout.or(limits.poll);
    limits.attempts = plugin_options.max_attempts.or(limits.attempts);
    Launch {
        name: installed.name.as_str().into(),
        program: installed.program(),
        subcommand: installed.built_in.as_ref().map(|built_in| built_in.subcommand),
        server: None,
        // A built-in plugin reads none of its files, and must start even if they have been deleted.
        directory: if installed.built_in.is_some() { "/".into() } else { installed.directory.clone() },
        version: manifest.version.as_str().into(),
        namespace: manifest.namespace.as_deref().unwrap_or_default().into(),
        declared: resources.iter().map(|resource| resource.type_name.clone()).collect(),
        served: Arc::default(),
        environment,
        sockets: options.sockets.clone(),
        limits,
        log_redactor: LogRedactor::default(),
        output_observer: options.output_observer.clone(),
    }
}

/// Removes from broken plugins the types that a working plugin also serves, so that they cause no conflict.
fn drop_claims_of_broken(plugins: &mut [Plugin]) {
    let (sound, broken): (Vec<_>, Vec<_>) = plugins.iter_mut().partition(|plugin| plugin.faults.is_empty());
    let served: BTreeSet<&TypeName> =
        sound.iter().flat_map(|plugin| &plugin.types).map(|rules| &rules.schema().type_name).collect();
    for plugin in broken {
        plugin.types.retain(|rules| !served.contains(&rules.schema().type_name));
    }
}

/// Indexes the types by name. A type that several plugins claim is marked unavailable, with a fault that
/// names them.
fn by_name(plugins: &mut [Plugin]) -> BTreeMap<TypeName, Arc<PluginTypeRules>> {
    drop_claims_of_broken(plugins);
    let mut types: BTreeMap<TypeName, Arc<PluginTypeRules>> = BTreeMap::new();
    let mut claims: BTreeMap<TypeName, Vec<String>> = BTreeMap::new();
    for plugin in plugins.iter() {
        for rules in &plugin.types {
            let name = rules.schema().type_name.clone();
            let claim = format!("`{}` {}", plugin.name, plugin.version);
            claims.entry(name.clone()).or_default().push(claim);
            types.entry(name).or_insert_with(|| Arc::clone(rules));
        }
    }
    // Only the conflicts remain. Each disables the type, and is a fault of every plugin that claims it.
    claims.retain(|_, claimants| claimants.len() > 1);
    for (name, claimants) in claims {
        let fault = Fault::Claimed { type_name: name.to_string(), claimants };
        tracing::warn!("{fault}");
        if let Some(rules) = types.get_mut(&name) {
            *rules = Arc::new(rules.made_unavailable(fault.to_string()));
        }
        for plugin in plugins.iter_mut().filter(|plugin| plugin.serves(&name)) {
            plugin.faults.push(fault.clone());
        }
    }
    types
}
