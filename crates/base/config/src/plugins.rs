//! The directories of plugins, and the operator's settings for each in `plugins.json`.
//!
//! The file is `{"<name>": {"enabled": …, "environment": ["VARIABLE", …], "rateLimit": …, …}}`. A plugin's process has
//! the variables that are named for it, and a few that every program needs; of Formwork's own, only those of the providers' log.

use crate::confinement::TargetGrant;
use crate::json_file::invalid;
use crate::{ConfigError, DataDir, Environment, LogLevel, VARIABLES, discovery, json_file, name};
use formwork_core_model::parse_duration;
use formwork_model::Suggest;
use formwork_plugin::{LabelConfig, MatchFilter};
use formwork_rules::Wildcards;
use formwork_secret::Secret;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The variables that every plugin inherits from this process, if they are set.
const INHERITED_VARIABLES: [&str; 4] = ["PATH", "HOME", "TMPDIR", "LANG"];

/// The settings of a plugin, as the file spells them.
pub(crate) const KEYS: [&str; 12] = [
    "enabled",
    "environment",
    "rateLimit",
    "discoveryFilters",
    "resourceTypesToDiscover",
    "labelConfig",
    "settings",
    "stopTimeout",
    "callTimeout",
    "pollTimeout",
    "maxAttempts",
    "grants",
];

/// The largest `settings` object, in bytes of JSON: it must fit into one environment variable.
const MAX_SETTINGS_BYTES: usize = 64 * 1024;

/// The locations of plugins, and the operator's settings for them.
#[derive(Clone, Debug)]
pub struct PluginSettings {
    /// The directories of installed plugins. If several have a plugin of the same name, the first wins.
    pub directories: Vec<PathBuf>,
    /// The cache of their evaluated schemas.
    pub cache: PathBuf,
    /// The directory in which the directories of their sockets are created.
    pub sockets: PathBuf,
    /// The environment variables that every plugin gets.
    pub environment: BTreeMap<String, Secret<String>>,
    /// The variables from which a provider's plugin selects its own: all but Formwork's.
    pub offered: BTreeMap<String, Secret<String>>,
    /// Those of Formwork's variables that a provider's plugin gets if it lists them by name: a CI job's bearer token.
    pub offered_by_name: BTreeMap<String, Secret<String>>,
    /// The settings of individual plugins, by name.
    pub plugins: BTreeMap<String, PluginEntry>,
}

/// The operator's settings for one plugin.
#[derive(Clone, Debug, Default)]
pub struct PluginEntry {
    /// Whether it is turned off.
    pub disabled: bool,
    /// The additional variables that its process inherits from this one.
    pub environment: BTreeMap<String, Secret<String>>,
    /// The most calls per second to its namespace; 0 is no limit.
    pub rate_limit: Option<u32>,
    /// Filters for the objects that discovery skips, in addition to the plugin's own.
    pub discovery_filters: Vec<MatchFilter>,
    /// The only types that are discovered; all, if there are none.
    pub types_to_discover: Vec<String>,
    /// Queries for labels, which override the plugin's.
    pub label_config: LabelConfig,
    /// The plugin's own settings, as the text of a JSON object.
    pub settings: Option<Secret<String>>,
    /// How long its process may take to stop before it is killed.
    pub stop_timeout: Option<Duration>,
    /// How long one call may take.
    pub call_timeout: Option<Duration>,
    /// How long an unfinished call is polled.
    pub poll_timeout: Option<Duration>,
    /// How many times a call is attempted.
    pub max_attempts: Option<u32>,
    /// The grants to code that was sent, by target. Only the plugin that runs modules uses them.
    pub grants: BTreeMap<String, TargetGrant>,
}

impl PluginSettings {
    /// Reads them from an environment, and the file that it names. `executable` is this program: one that is installed
    /// as `<root>/bin/…` has its system's plugins in `<root>/lib/formwork/plugins`.
    ///
    /// # Errors
    /// The file can't be read, or has an invalid setting.
    pub fn read(
        environment: &Environment,
        data_dir: &DataDir,
        executable: Option<&Path>,
    ) -> Result<Self, ConfigError> {
        let user = environment.path(name::PLUGIN_DIR).unwrap_or_else(|| data_dir.plugins());
        let binaries = executable.and_then(Path::parent).filter(|parent| parent.ends_with("bin"));
        let system = binaries.and_then(Path::parent).map(|root| root.join("lib/formwork/plugins"));
        let usual = INHERITED_VARIABLES
            .into_iter()
            .filter_map(|name| Some((name.to_owned(), environment.secret(name)?)));
        let job_token =
            environment.secret(name::ACTIONS_TOKEN).map(|token| (name::ACTIONS_TOKEN.to_owned(), token));
        let sockets = environment.path("TMPDIR").unwrap_or_else(|| PathBuf::from("/tmp"));
        let mut settings = Self {
            directories: std::iter::once(user).chain(system).collect(),
            cache: data_dir.plugin_cache(),
            sockets,
            environment: usual.chain(provider_log(environment)?).collect(),
            offered: matching("*", environment).into_iter().collect(),
            offered_by_name: job_token.into_iter().collect(),
            plugins: BTreeMap::new(),
        };
        let named = environment.path(name::PLUGIN_CONFIG);
        let is_named = named.is_some();
        let Some(path) = named.or_else(|| default_file(environment)) else { return Ok(settings) };
        match formwork_diagnostics::text::read(&path) {
            Ok(text) => settings.plugins = parse(&path, &text, environment)?,
            // The default file is optional. One that the user has named must exist.
            Err(error) if error.kind() == io::ErrorKind::NotFound && !is_named => {}
            Err(source) => return Err(ConfigError::Io { action: "read", path, source }),
        }
        Ok(settings)
    }
}

/// The variables that turn on the providers' own log; none if it is off.
fn provider_log(environment: &Environment) -> Result<Vec<(String, Secret<String>)>, ConfigError> {
    let Some(file) = environment.text(name::PROVIDER_LOG)? else { return Ok(Vec::new()) };
    let level = environment.parsed(name::PROVIDER_LOG_LEVEL, LogLevel::parse)?.unwrap_or(LogLevel::Debug);
    if matches!(level, LogLevel::Off) {
        return Ok(Vec::new());
    }
    // A plugin has another working directory.
    let path = std::path::absolute(file).unwrap_or_else(|_| file.into());
    Ok(vec![
        (name::PROVIDER_LOG.to_owned(), Secret::new(path.to_string_lossy().into_owned())),
        (name::PROVIDER_LOG_LEVEL.to_owned(), Secret::new(level.to_string())),
    ])
}

/// The default path of `plugins.json`, in the user's configuration directory.
pub(crate) fn default_file(environment: &Environment) -> Option<PathBuf> {
    Some(environment.config_directory()?.join("plugins.json"))
}

/// Parses the text of `plugins.json` into the settings of each plugin, by name.
fn parse(
    path: &Path,
    text: &str,
    environment: &Environment,
) -> Result<BTreeMap<String, PluginEntry>, ConfigError> {
    let document = json_file::parse(path, text)?;
    let Value::Object(entries) = document else {
        return Err(invalid(path, "the file".to_owned(), "an object of plugins by name"));
    };
    entries
        .into_iter()
        .map(|(plugin, entry)| Ok((plugin.clone(), parse_entry(path, &plugin, entry, environment)?)))
        .collect()
}

/// Parses one plugin's entry. The variables that it names get their values from `environment`.
fn parse_entry(
    path: &Path,
    plugin: &str,
    entry: Value,
    environment: &Environment,
) -> Result<PluginEntry, ConfigError> {
    let Value::Object(entry) = entry else {
        return Err(invalid(path, format!("the plugin `{plugin}`"), "an object"));
    };
    let mut parsed = PluginEntry::default();
    for (key, value) in entry {
        let place = || format!("`{key}` of the plugin `{plugin}`");
        let wrong =
            |reason| ConfigError::InvalidPluginSetting { path: path.to_owned(), place: place(), reason };
        let timeout = |most: u64, expected| {
            let limit = value.as_u64().map(Duration::from_secs).or_else(|| parse_duration(value.as_str()?));
            let limit = limit.filter(|limit| (1..=most).contains(&limit.as_secs()));
            limit.ok_or_else(|| invalid(path, place(), expected))
        };
        match key.as_str() {
            "discoveryFilters" => parsed.discovery_filters = discovery::filters(value).map_err(wrong)?,
            "grants" => parsed.grants = TargetGrant::parse_all(value, environment).map_err(wrong)?,
            "labelConfig" => parsed.label_config = discovery::labels(value).map_err(wrong)?,
            "resourceTypesToDiscover" => {
                parsed.types_to_discover = serde_json::from_value(value).map_err(wrong)?;
            }
            "settings" => {
                let text = value.is_object().then(|| value.to_string());
                let text = text.filter(|text| text.len() <= MAX_SETTINGS_BYTES);
                let text = text.ok_or_else(|| invalid(path, place(), "an object of at most 64 KiB"))?;
                parsed.settings = Some(Secret::new(text));
            }
            "stopTimeout" => parsed.stop_timeout = Some(timeout(600, "a duration from 1 to 600 seconds")?),
            "callTimeout" => parsed.call_timeout = Some(timeout(3_600, "a duration from 1 to 3600 seconds")?),
            "pollTimeout" => {
                parsed.poll_timeout = Some(timeout(604_800, "a duration from 1 second to 7 days")?);
            }
            "maxAttempts" => {
                let count = value.as_u64().and_then(|count| u32::try_from(count).ok());
                let count = count.filter(|count| (1..=100).contains(count));
                parsed.max_attempts =
                    Some(count.ok_or_else(|| invalid(path, place(), "a number from 1 to 100"))?);
            }
            "enabled" => {
                let enabled = value.as_bool().ok_or_else(|| invalid(path, place(), "true or false"))?;
                parsed.disabled = !enabled;
            }
            "rateLimit" => {
                let limit = value.as_u64().and_then(|limit| u32::try_from(limit).ok());
                let limit = limit.ok_or_else(|| invalid(path, place(), "calls per second, or 0"))?;
                parsed.rate_limit = Some(limit);
            }
            "environment" => {
                let names = value.as_array().map(|names| names.iter().map(Value::as_str));
                let names: Option<Vec<&str>> = names.and_then(Iterator::collect);
                let names = names.ok_or_else(|| invalid(path, place(), "a list of variable names"))?;
                for variable in names {
                    if is_private_variable(variable) {
                        let plugin = plugin.to_owned();
                        let variable = variable.to_owned();
                        return Err(ConfigError::PrivateVariable { path: path.to_owned(), plugin, variable });
                    }
                    if variable.strip_suffix('*').unwrap_or(variable).contains('*') {
                        return Err(invalid(
                            path,
                            place(),
                            "a list of names, or of prefixes followed by `*`",
                        ));
                    }
                    parsed.environment.extend(matching(variable, environment));
                }
            }
            _ => {
                let nearest = Suggest::default().nearest(&key, KEYS);
                let nearest = nearest.and_then(|near| KEYS.into_iter().find(|known| *known == near));
                let path = path.to_owned();
                let plugin = plugin.to_owned();
                return Err(ConfigError::UnknownPluginKey { path, plugin, key, nearest });
            }
        }
    }
    Ok(parsed)
}

/// The variables that a name, or a prefix followed by `*`, stands for. None is Formwork's own.
pub(crate) fn matching(pattern: &str, environment: &Environment) -> Vec<(String, Secret<String>)> {
    let names = environment.names().filter(|name| Wildcards::TrailingStar.matches(pattern, name));
    let passed = names.filter(|name| !is_private_variable(name));
    passed.filter_map(|name| Some((name.to_owned(), environment.secret(name)?))).collect()
}

/// Whether a variable is Formwork's own, and so is never passed to a plugin.
pub fn is_private_variable(variable: &str) -> bool {
    let secret = VARIABLES.iter().any(|known| known.secret && known.name == variable);
    secret || variable.starts_with("FORMWORK_") || variable.is_empty() || variable.contains('=')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(text: &str) -> Result<PluginSettings, ConfigError> {
        let home = tempfile::tempdir().expect("a directory");
        let file = home.path().join("plugins.json");
        std::fs::write(&file, text).expect("written");
        let environment = Environment::from_iter([
            ("HOME", home.path().as_os_str()),
            ("PATH", "/bin".as_ref()),
            ("CLOUD_TOKEN", "canary".as_ref()),
            ("JWT_SECRET", "canary".as_ref()),
            ("FORMWORK_PLUGIN_CONFIG", file.as_os_str()),
        ]);
        PluginSettings::read(&environment, &DataDir::at("/data"), None)
    }

    #[test]
    fn an_entry_says_what_a_plugin_may_have() {
        let text = r#"{"cloud": {"environment": ["CLOUD_TOKEN", "UNSET"], "rateLimit": 5}, "off": {"enabled": false}}"#;
        let settings = settings(text).expect("valid");
        let cloud = &settings.plugins["cloud"];
        assert_eq!(cloud.environment.keys().collect::<Vec<_>>(), ["CLOUD_TOKEN"]);
        assert_eq!((cloud.rate_limit, cloud.disabled), (Some(5), false));
        assert!(settings.plugins["off"].disabled);
        assert_eq!(settings.environment.keys().collect::<Vec<_>>(), ["HOME", "PATH"]);
        assert!(!format!("{settings:?}").contains("canary"));
    }

    #[test]
    fn each_grant_has_its_own_values_and_no_error_quotes_one() {
        let with = |values: &str| {
            let grants =
                format!(r#"{{"dev": {{"values": {{"KEY": "other"}}}}, "prod": {{"values": {values}}}}}"#);
            settings(&format!(r#"{{"terraform-modules": {{"grants": {grants}}}}}"#))
        };
        let read = with(r#"{"KEY": "canary"}"#).expect("valid");
        let value =
            |target: &str| read.plugins["terraform-modules"].grants[target].values["KEY"].expose().clone();
        assert_eq!([value("dev"), value("prod")], ["other", "canary"]);
        assert!(!format!("{read:?}").contains("canary"));
        for wrong in
            [r#""canary""#, r#"{"KEY": ["canary"]}"#, r#"{"KEY=canary": ""}"#, r#"{"JWT_SECRET": "canary"}"#]
        {
            let error = with(wrong).expect_err("invalid");
            assert!(!format!("{error:?}").contains("canary"), "{error:?}");
        }
    }

    #[test]
    fn a_prefix_stands_for_every_variable_but_formworks_own() {
        let passed = |pattern: &str| {
            let read = settings(&format!(r#"{{"cloud": {{"environment": ["{pattern}"]}}}}"#));
            read.map(|settings| {
                settings.plugins["cloud"].environment.keys().cloned().collect::<Vec<_>>().join(" ")
            })
        };
        assert_eq!(passed("CLOUD_*").expect("valid"), "CLOUD_TOKEN");
        assert_eq!(passed("*").expect("valid"), "CLOUD_TOKEN HOME PATH");
        assert_eq!(passed("JWT_*").expect("valid"), "");
        assert!(passed("FORMWORK_*").is_err() && passed("*_TOKEN").is_err());
    }

    #[test]
    fn the_hint_for_an_unknown_key_lists_every_key() {
        let error = settings(r#"{"cloud": {"zzzzzz": 1}}"#).expect_err("not valid");
        let hint = error.hint().expect("a hint");
        for key in KEYS {
            assert!(hint.contains(&format!("`{key}`")), "{key}: {hint}");
        }
    }

    #[test]
    fn a_plugins_calls_have_limits() {
        let text = r#"{"cloud": {"callTimeout": 300, "pollTimeout": "1h30m", "maxAttempts": 2}}"#;
        let cloud = &settings(text).expect("valid").plugins["cloud"];
        let seconds = [cloud.call_timeout, cloud.poll_timeout]
            .map(|timeout| timeout.map(|duration| duration.as_secs()));
        assert_eq!((seconds, cloud.max_attempts), ([Some(300), Some(5_400)], Some(2)));
        for entry in [r#""callTimeout": 0"#, r#""pollTimeout": "8d""#, r#""maxAttempts": 101"#] {
            assert!(settings(&format!(r#"{{"cloud": {{{entry}}}}}"#)).is_err(), "{entry}");
        }
    }

    #[test]
    fn a_plugin_has_settings_of_its_own_within_limits() {
        let read =
            settings(r#"{"cloud": {"settings": {"zone": "canary"}, "stopTimeout": 12}}"#).expect("valid");
        let cloud = &read.plugins["cloud"];
        assert_eq!(cloud.settings.as_ref().map(|text| text.expose().as_str()), Some(r#"{"zone":"canary"}"#));
        assert_eq!(cloud.stop_timeout, Some(Duration::from_secs(12)));
        assert!(!format!("{read:?}").contains("canary"));
        let large = format!(r#""settings": {{"text": "{}"}}"#, "x".repeat(MAX_SETTINGS_BYTES));
        for (entry, expected) in [
            (r#""settings": []"#, "`settings` of the plugin `cloud` must be an object of at most 64 KiB"),
            (large.as_str(), "at most 64 KiB"),
            (r#""stopTimeout": 0"#, "`stopTimeout` of the plugin `cloud` must be a duration from 1 to 600"),
        ] {
            let error = settings(&format!(r#"{{"cloud": {{{entry}}}}}"#)).expect_err("not valid").to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn what_an_entry_may_not_say_is_an_error_that_names_its_place() {
        let errors = [
            r"[]",
            r#"{"cloud": 1}"#,
            r#"{"cloud": {"environment": "CLOUD_TOKEN"}}"#,
            r#"{"cloud": {"environment": ["FORMWORK_INSTANCE_KEY"]}}"#,
            r#"{"cloud": {"environment": ["JWT_SECRET"]}}"#,
            r#"{"cloud": {"rateLimit": -1}}"#,
            r#"{"cloud": {"ratelimit": 1}}"#,
            r#"{"cloud": {"discoveryFilters": [{"resourceType": []}]}}"#,
            r#"{"cloud": {"labelConfig": {"defaultQuery": "Name"}}}"#,
            r#"{"cloud": "#,
        ]
        .map(|text| settings(text).expect_err("not valid"));
        let shown = errors.iter().map(|error| {
            let error = format!("{error}; {}", error.hint().unwrap_or_default());
            let at = error.find("plugins.json").expect("the file is named");
            error[at..].to_owned()
        });
        insta::assert_snapshot!(shown.collect::<Vec<_>>().join("\n"));
    }

    #[test]
    fn the_system_has_plugins_beside_an_installed_program() {
        let environment = Environment::from_iter([("FORMWORK_PLUGIN_DIR", "/mine")]);
        let directories = |executable: &str| {
            let executable = Path::new(executable);
            PluginSettings::read(&environment, &DataDir::at("/data"), Some(executable))
                .expect("valid")
                .directories
        };
        let system = Path::new("/usr/local/lib/formwork/plugins");
        assert_eq!(directories("/usr/local/bin/formwork"), [Path::new("/mine"), system]);
        assert_eq!(directories("/src/target/debug/formwork"), [Path::new("/mine")]);
    }

    #[test]
    fn the_log_of_providers_needs_a_file_and_a_valid_level() {
        let passed = |file: &str, level: &str| {
            let environment =
                Environment::from_iter([(name::PROVIDER_LOG, file), (name::PROVIDER_LOG_LEVEL, level)]);
            let variables = provider_log(&environment).ok()?;
            let values: Vec<&str> = variables.iter().map(|(_, value)| value.expose().as_str()).collect();
            Some(values.join(" "))
        };
        assert_eq!(passed("/log", "").as_deref(), Some("/log debug"));
        assert_eq!(passed("/log", "TRACE").as_deref(), Some("/log trace"));
        assert_eq!(passed("/log", "off").as_deref(), Some(""));
        assert_eq!(passed("", "trace").as_deref(), Some(""));
        assert_eq!(passed("/log", "loud"), None);
    }
}
