//! The configuration of the plugin host: where plugins are, their environment and timeouts, and the operator's settings
//! for each.

use crate::{BuiltInPlugins, PackageSource, PublishedArchives};
use formwork_plugin::wire::Announcement;
use formwork_plugin::{LabelConfig, MatchFilter};
use formwork_rules::Wildcards;
use formwork_secret::Secret;
use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// Where plugins are, and how they are run.
#[derive(Clone, Debug, Default)]
pub struct HostOptions {
    /// The directories that hold plugins. If several have a plugin of the same name, the first wins.
    pub directories: Vec<PathBuf>,
    /// The plugins in the host's own program.
    pub built_in: BuiltInPlugins,
    /// The cache directory for evaluated schemas; `None` disables caching.
    pub cache: Option<PathBuf>,
    /// The parent of the private directories that hold the sockets.
    pub sockets: PathBuf,
    /// The environment variables of every plugin process.
    pub environment: BTreeMap<String, Secret<String>>,
    /// The variables from which an indexed plugin gets those that its index names.
    pub offered: BTreeMap<String, Secret<String>>,
    /// More such variables, which no pattern with `*` selects.
    pub offered_by_name: BTreeMap<String, Secret<String>>,
    /// The directory against which an indexed plugin resolves relative paths.
    pub working_directory: Option<PathBuf>,
    /// The operator's settings for individual plugins, by plugin name.
    pub plugins: BTreeMap<String, PluginOptions>,
    /// The timeouts and restart delays of their processes.
    pub limits: HostLimits,
    /// An observer of their processes' raw output, for testing plugins.
    pub output_observer: Option<OutputObserver>,
    /// The source of the packages that their schemas depend on.
    pub packages: PackageSource,
    /// Whether no process may start. A plugin that has never run is then taken to serve the types of its schema.
    pub is_inert: bool,
    /// The choice among the installed versions of indexed plugins.
    pub versions: ChosenVersions,
    /// The archives that a project has locked, by plugin name. A plugin that is from none of its own is never started.
    pub locked: BTreeMap<String, PublishedArchives>,
    /// The versions that a project has locked of plugins without an index. If one is not installed, the highest is used.
    pub locked_versions: BTreeMap<String, String>,
}

/// Says which version of an indexed plugin is to be used. It is asked at each use, so the answer may differ between
/// requests. Without an answer, or if that version is not installed, the highest is used.
#[derive(Clone, Default)]
pub struct ChosenVersions(Option<Arc<Chooser>>);

type Chooser = dyn Fn(&str) -> Option<String> + Send + Sync;

impl ChosenVersions {
    /// The versions that a function gives for the names of plugins.
    pub fn new(choose: impl Fn(&str) -> Option<String> + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(choose)))
    }

    /// The version that is chosen for a plugin at this moment, if any.
    pub(crate) fn version(&self, plugin: &str) -> Option<String> {
        self.0.as_ref().and_then(|choose| choose(plugin))
    }
}

impl fmt::Debug for ChosenVersions {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("ChosenVersions(…)")
    }
}

impl HostOptions {
    /// Options with no plugins and the default limits.
    pub fn new(sockets: impl Into<PathBuf>) -> Self {
        Self { sockets: sockets.into(), ..Self::default() }
    }

    /// The variable that tells a plugin the host's working directory, which is not its own.
    pub(crate) fn working_directory_variable(&self) -> Option<(String, Secret<String>)> {
        Some(("PWD".to_owned(), Secret::new(self.working_directory.as_ref()?.to_str()?.to_owned())))
    }

    /// The whole environment of a plugin's process, except for the handshake variables.
    pub(crate) fn environment_of(
        &self,
        plugin: &PluginOptions,
        is_built_in: bool,
    ) -> BTreeMap<String, Secret<String>> {
        let mut environment = self.environment.clone();
        // An installed plugin could take the name of a built-in one, so the option alone is not enough.
        if is_built_in && plugin.runs_user_programs {
            let passed = self.offered.iter().filter(|(name, _)| selects("*", name));
            environment.extend(passed.map(|(name, value)| (name.clone(), value.clone())));
            environment.extend(self.working_directory_variable());
        }
        environment.extend(plugin.environment.clone());
        environment
    }
}

/// The credentials with which Formwork reaches its registries, its database and its collector, and Terraform's inputs.
/// Other programs read the same variables, so a plugin may ask for them, but not with a bare `*`.
const ONLY_ON_REQUEST: [&str; 4] = ["TF_*", "PGPASSWORD", "PGSSLPASSWORD", "OTEL_EXPORTER_OTLP_*"];

/// Whether a name, or a prefix followed by `*`, selects an offered variable.
pub(crate) fn selects(pattern: &str, name: &str) -> bool {
    let matches = |pattern: &str| Wildcards::TrailingStar.matches(pattern, name);
    matches(pattern) && (pattern != "*" || !ONLY_ON_REQUEST.into_iter().any(matches))
}

/// A callback that receives each chunk that one process writes to one stream.
pub type Hearing = Box<dyn FnMut(&[u8]) + Send>;

/// An observer of the processes' output. It sees the output before secrets are redacted.
#[derive(Clone)]
pub struct OutputObserver(Arc<dyn Fn() -> Hearing + Send + Sync>);

impl OutputObserver {
    /// Creates an observer that calls `hearing` once for each stream, to get that stream's callback.
    pub fn new(hearing: impl Fn() -> Hearing + Send + Sync + 'static) -> Self {
        Self(Arc::new(hearing))
    }

    /// Creates the callback for one more stream.
    pub(crate) fn stream(&self) -> Hearing {
        (self.0)()
    }
}

impl fmt::Debug for OutputObserver {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("OutputObserver(…)")
    }
}

/// The operator's settings for one plugin.
#[derive(Clone, Debug, Default)]
pub struct PluginOptions {
    /// Whether the plugin is turned off.
    pub disabled: bool,
    /// Additional environment variables for its process.
    pub environment: BTreeMap<String, Secret<String>>,
    /// The limit on calls per second to its namespace; 0 means no limit, and `None` uses the plugin's own.
    pub rate_limit: Option<u32>,
    /// Objects that discovery skips, in addition to those that the plugin's own filters match.
    pub discovery_filters: Vec<MatchFilter>,
    /// The only types to discover. If empty, all are discovered.
    pub types_to_discover: Vec<String>,
    /// Label queries that override the plugin's.
    pub label_config: LabelConfig,
    /// The plugin's own settings, as the text of a JSON object.
    pub settings: Option<Secret<String>>,
    /// How long its process may take to stop before it is killed.
    pub stop_timeout: Option<Duration>,
    /// How long one call may take, instead of the time that each type announces.
    pub call_timeout: Option<Duration>,
    /// How long an unfinished call is polled, instead of the plugin's own limit.
    pub poll_timeout: Option<Duration>,
    /// How many times a call is attempted, instead of the plugin's own limit.
    pub max_attempts: Option<u32>,
    /// Whether the built-in plugin of this name runs the user's programs. It then gets nearly all
    /// [offered](HostOptions::offered) variables, and the working directory in `PWD`. An installed plugin of the same
    /// name gets neither.
    pub runs_user_programs: bool,
}

impl PluginOptions {
    /// Merges the operator's discovery settings and call timeout into a plugin's announcement.
    pub(crate) fn amend(&self, mut said: Announcement) -> Announcement {
        // Warn about type names in the settings that the plugin does not serve, which are probably typos.
        let filtered = self.discovery_filters.iter().flat_map(|filter| &filter.resource_types);
        let served = || said.types.iter().map(|served| served.name.as_str());
        for name in filtered.chain(&self.types_to_discover).chain(self.label_config.resource_overrides.keys())
        {
            if served().all(|served| served != name) {
                let hint = formwork_core_model::Suggest::default().hint(name, served());
                tracing::warn!(
                    name,
                    hint,
                    "a plugin's discovery settings name a type that it does not serve"
                );
            }
        }
        said.discovery_filters.extend(self.discovery_filters.iter().cloned());
        if !self.types_to_discover.is_empty() {
            // A filter without conditions excludes every object of its types.
            let names = said.types.iter().map(|served| served.name.to_string());
            let resource_types = names.filter(|name| !self.types_to_discover.contains(name)).collect();
            said.discovery_filters.push(MatchFilter { resource_types, conditions: Vec::new() });
        }
        // The operator's label queries override the plugin's.
        let LabelConfig { default_query, resource_overrides } = self.label_config.clone();
        said.label_config.resource_overrides.extend(resource_overrides);
        if !default_query.is_empty() {
            said.label_config.default_query = default_query;
        }
        if let Some(timeout) = self.call_timeout {
            for served in &mut said.types {
                served.capabilities.timeout_millis = timeout.as_secs().saturating_mul(1_000);
            }
        }
        said
    }

    /// The names of the additional environment variables for its process.
    pub(crate) fn variables(&self) -> Vec<String> {
        self.environment.keys().cloned().collect()
    }
}

/// The timeouts and restart delays of plugin processes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostLimits {
    /// The time that a process has to complete the handshake.
    pub start: Duration,
    /// The time that a process has to exit when asked to stop. It gets SIGTERM halfway through.
    pub stop: Duration,
    /// The delay before a restart after one failure. It doubles with each further failure.
    pub first_pause: Duration,
    /// The maximum delay before a restart.
    pub longest_pause: Duration,
    /// The uptime after which a process's earlier failures are forgotten.
    pub healthy: Duration,
    /// The longest restart delay that a call waits out. If more than this remains, the call fails
    /// immediately.
    pub patience: Duration,
    /// The timeout of calls that have no deadline of their own.
    pub validate: Duration,
    /// How long an unfinished call is polled; `None` leaves that to the plugin.
    pub poll: Option<Duration>,
    /// How many times a call is attempted; `None` leaves that to the plugin.
    pub attempts: Option<u32>,
}

impl Default for HostLimits {
    fn default() -> Self {
        Self {
            start: Duration::from_secs(10),
            stop: Duration::from_secs(4),
            first_pause: Duration::from_millis(100),
            longest_pause: Duration::from_secs(30),
            healthy: Duration::from_secs(60),
            patience: Duration::from_secs(2),
            validate: Duration::from_secs(30),
            poll: None,
            attempts: None,
        }
    }
}
