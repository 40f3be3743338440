//! The evaluator's effective settings: flags override the project's settings, which override the user's.

use super::environment;
use super::options::{Assignment, EvalOptions, ExternalReader};
use super::user_settings::UserSettings;
use crate::error::EvalError;
use crate::files::normal;
use formwork_pkl_http::Header;
use indexmap::IndexMap;
use pkl_external::Command;
use pkl_project::{HeaderValues, Http, Settings};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The value of `--property NAME` without `=VALUE`.
const BARE_PROPERTY_VALUE: &str = "true";

/// How modules are evaluated. Paths are absolute.
#[derive(Clone, Debug)]
pub(crate) struct Effective {
    pub(crate) allowed_modules: Option<Vec<String>>,
    pub(crate) allowed_resources: Option<Vec<String>>,
    pub(crate) root: Option<PathBuf>,
    pub(crate) module_path: Vec<PathBuf>,
    pub(crate) properties: BTreeMap<String, String>,
    /// `None` to use the process's environment.
    pub(crate) environment: Option<BTreeMap<String, String>>,
    pub(crate) timeout: Option<Duration>,
    /// `None` to keep packages in memory only.
    pub(crate) cache: Option<PathBuf>,
    pub(crate) proxy: Option<String>,
    pub(crate) no_proxy: Vec<String>,
    pub(crate) rewrites: Vec<(String, String)>,
    pub(crate) headers: Headers,
    pub(crate) authorities: Vec<PathBuf>,
    /// Processes that read the modules of a scheme.
    pub(crate) module_readers: BTreeMap<String, Command>,
    /// Processes that read the resources of a scheme.
    pub(crate) resource_readers: BTreeMap<String, Command>,
    pub(crate) trace_mode: pkl_core::host::TraceMode,
    /// Whether the built-in `formae` package replaces all others.
    pub(crate) mirrors: bool,
    /// Whether a project without an up-to-date `PklProject.deps.json` is resolved in memory.
    pub(crate) resolves: bool,
}

impl Effective {
    /// Merges the flags, the project's settings (given with its root) and the user's, in that order of precedence.
    pub(crate) fn new(
        options: &EvalOptions,
        directory: &Path,
        project: Option<(&Settings, &Path)>,
        user: &UserSettings,
    ) -> Self {
        let merged = Layer::of_flags(options, directory);
        let merged =
            project.map_or(merged.clone(), |(settings, root)| merged.or(Layer::of_project(settings, root)));
        let merged = merged.or(Layer::of_user(user));
        let cache = merged.cache.unwrap_or_else(|| {
            environment::shared("cache").map_or(CacheLocation::Disabled, CacheLocation::In)
        });
        Self {
            allowed_modules: merged.allowed_modules,
            allowed_resources: merged.allowed_resources,
            root: merged.root,
            module_path: merged.module_path.unwrap_or_default(),
            properties: merged.properties.unwrap_or_default(),
            environment: merged.environment,
            timeout: merged.timeout,
            cache: match cache {
                CacheLocation::In(directory) => Some(directory),
                CacheLocation::Disabled => None,
            },
            proxy: merged.proxy,
            no_proxy: merged.no_proxy.unwrap_or_default(),
            rewrites: merged.rewrites.unwrap_or_default(),
            headers: merged.headers.unwrap_or_default(),
            authorities: authorities(&options.ca_certificates, directory),
            module_readers: merged.module_readers.unwrap_or_default(),
            resource_readers: merged.resource_readers.unwrap_or_default(),
            trace_mode: merged.trace_mode.unwrap_or_default(),
            mirrors: !options.no_mirror,
            resolves: false,
        }
    }
}

/// The directory of the package cache, or none.
#[derive(Clone, Debug)]
enum CacheLocation {
    In(PathBuf),
    Disabled,
}

/// The settings from one source. Those that it does not set are `None`.
#[derive(Clone, Debug, Default)]
struct Layer {
    allowed_modules: Option<Vec<String>>,
    allowed_resources: Option<Vec<String>>,
    root: Option<PathBuf>,
    module_path: Option<Vec<PathBuf>>,
    properties: Option<BTreeMap<String, String>>,
    environment: Option<BTreeMap<String, String>>,
    timeout: Option<Duration>,
    cache: Option<CacheLocation>,
    proxy: Option<String>,
    no_proxy: Option<Vec<String>>,
    rewrites: Option<Vec<(String, String)>>,
    headers: Option<Headers>,
    module_readers: Option<BTreeMap<String, Command>>,
    resource_readers: Option<BTreeMap<String, Command>>,
    trace_mode: Option<pkl_core::host::TraceMode>,
}

impl Layer {
    fn of_flags(options: &EvalOptions, directory: &Path) -> Self {
        let absolute = |path: &PathBuf| normal(&directory.join(path));
        let in_cache = options.cache_dir.as_ref().map(|path| CacheLocation::In(absolute(path)));
        Self {
            allowed_modules: options.allowed_modules.clone(),
            allowed_resources: options.allowed_resources.clone(),
            root: options.root_dir.as_ref().map(absolute),
            module_path: unless_empty(&options.module_path, |paths| paths.iter().map(absolute).collect()),
            properties: unless_empty(&options.property, |given| assignments(given, BARE_PROPERTY_VALUE)),
            environment: unless_empty(&options.env_var, |given| assignments(given, "")),
            timeout: options.timeout,
            cache: if options.no_cache { Some(CacheLocation::Disabled) } else { in_cache },
            proxy: options.http_proxy.clone(),
            no_proxy: options.http_no_proxy.clone(),
            rewrites: unless_empty(&options.http_rewrite, <[_]>::to_vec),
            headers: unless_empty(&options.http_header, Headers::of_flags),
            module_readers: unless_empty(&options.external_module_reader, readers),
            resource_readers: unless_empty(&options.external_resource_reader, readers),
            trace_mode: options.trace_mode,
        }
    }

    fn of_project(settings: &Settings, root: &Path) -> Self {
        let absolute = |path: &String| normal(&root.join(path));
        let pairs = |map: &IndexMap<String, String>| map.clone().into_iter().collect();
        let in_cache = settings.module_cache_dir.as_ref().map(|path| CacheLocation::In(absolute(path)));
        let http = settings.http.clone().unwrap_or_default();
        Self {
            allowed_modules: settings.allowed_modules.clone(),
            allowed_resources: settings.allowed_resources.clone(),
            root: settings.root_dir.as_ref().map(absolute),
            module_path: settings.module_path.as_ref().map(|paths| paths.iter().map(absolute).collect()),
            properties: settings.external_properties.as_ref().map(pairs),
            environment: settings.env.as_ref().map(pairs),
            timeout: settings.timeout.as_ref().and_then(pkl_project::Time::duration),
            cache: if settings.no_cache == Some(true) { Some(CacheLocation::Disabled) } else { in_cache },
            module_readers: settings.external_module_readers.as_ref().map(|given| readers_of(given, root)),
            resource_readers: settings
                .external_resource_readers
                .as_ref()
                .map(|given| readers_of(given, root)),
            trace_mode: settings.trace_mode.as_deref().map(|mode| match mode {
                "pretty" => pkl_core::host::TraceMode::Pretty,
                _ => pkl_core::host::TraceMode::Compact,
            }),
            ..Self::of_http(http)
        }
    }

    fn of_user(user: &UserSettings) -> Self {
        Self::of_http(user.http.clone())
    }

    fn of_http(http: Http) -> Self {
        let (proxy, no_proxy) = match http.proxy {
            Some(proxy) => (proxy.address, Some(proxy.no_proxy)),
            None => (None, None),
        };
        let rewrites = http.rewrites.map(|rewrites| rewrites.into_iter().collect());
        Self { proxy, no_proxy, rewrites, headers: http.headers.map(Headers::of_settings), ..Self::default() }
    }

    /// Fills the unset values from another layer.
    fn or(self, other: Self) -> Self {
        Self {
            allowed_modules: self.allowed_modules.or(other.allowed_modules),
            allowed_resources: self.allowed_resources.or(other.allowed_resources),
            root: self.root.or(other.root),
            module_path: self.module_path.or(other.module_path),
            properties: self.properties.or(other.properties),
            environment: self.environment.or(other.environment),
            timeout: self.timeout.or(other.timeout),
            cache: self.cache.or(other.cache),
            proxy: self.proxy.or(other.proxy),
            no_proxy: self.no_proxy.or(other.no_proxy),
            rewrites: self.rewrites.or(other.rewrites),
            headers: self.headers.or(other.headers),
            module_readers: self.module_readers.or(other.module_readers),
            resource_readers: self.resource_readers.or(other.resource_readers),
            trace_mode: self.trace_mode.or(other.trace_mode),
        }
    }
}

/// Converts the values of a repeatable flag. `None` if it was not given, so that a lower layer applies.
fn unless_empty<T, U>(given: &[T], made: impl FnOnce(&[T]) -> U) -> Option<U> {
    (!given.is_empty()).then(|| made(given))
}

/// Readers by their schemes; the last one wins.
fn readers(given: &[ExternalReader]) -> BTreeMap<String, Command> {
    let command = |reader: &ExternalReader| {
        let executable = reader.executable.clone();
        let arguments = reader.arguments.clone();
        (reader.scheme.clone(), Command { executable, arguments, directory: None })
    };
    given.iter().map(command).collect()
}

/// The readers of a project by their schemes. Paths are relative to its root, which is also their default working
/// directory.
fn readers_of(
    given: &IndexMap<String, pkl_project::ExternalReader>,
    root: &Path,
) -> BTreeMap<String, Command> {
    let command = |(scheme, reader): (&String, &pkl_project::ExternalReader)| {
        let arguments = reader.arguments.clone().unwrap_or_default();
        let mut executable = reader.executable.clone();
        if executable.contains('/') {
            executable = normal(&root.join(executable)).display().to_string();
        }
        let directory = Some(normal(&root.join(reader.working_dir.as_deref().unwrap_or("."))));
        (scheme.clone(), Command { executable, arguments, directory })
    };
    given.iter().map(command).collect()
}

/// The given certificate authorities, or else those in `~/.pkl/cacerts`.
fn authorities(given: &[PathBuf], directory: &Path) -> Vec<PathBuf> {
    if !given.is_empty() {
        return given.iter().map(|path| directory.join(path)).collect();
    }
    let kept = environment::shared("cacerts");
    let is_used = |path: &PathBuf| std::fs::read_dir(path).is_ok_and(|mut entries| entries.next().is_some());
    kept.filter(is_used).into_iter().collect()
}

/// Assignments by name; the last one wins. A name without a value gets `bare`.
fn assignments(given: &[Assignment], bare: &str) -> BTreeMap<String, String> {
    let pair =
        |given: &Assignment| (given.name.clone(), given.value.clone().unwrap_or_else(|| bare.to_owned()));
    given.iter().map(pair).collect()
}

/// A list of headers, in which each invalid one is an error message.
#[derive(Clone, Debug, Default)]
pub(crate) struct Headers(Vec<Result<Header, String>>);

impl Headers {
    /// Parses the values of `--http-header`. The argument parser does not, because its errors quote the value, which
    /// may be a secret.
    pub(crate) fn of_flags(given: &[String]) -> Self {
        let header = |text: &String| {
            let parts =
                text.split_once('=').and_then(|(pattern, rest)| Some((pattern, rest.split_once(':')?)));
            let (pattern, (name, value)) = parts.ok_or("write `--http-header PATTERN=NAME:VALUE`")?;
            Header::new(pattern, name.trim(), value.trim())
        };
        Self(given.iter().map(header).collect())
    }

    /// Converts the setting `http.headers`.
    pub(crate) fn of_settings(given: IndexMap<String, IndexMap<String, HeaderValues>>) -> Self {
        let mut all = Vec::new();
        for (pattern, headers) in given {
            for (name, values) in headers {
                let values = match values {
                    HeaderValues::One(value) => vec![value],
                    HeaderValues::Many(values) => values,
                };
                all.extend(values.iter().map(|value| Header::new(&pattern, &name, value)));
            }
        }
        Self(all)
    }

    /// Returns all the headers.
    ///
    /// # Errors
    /// One is invalid.
    pub(crate) fn checked(&self) -> Result<Vec<Header>, EvalError> {
        self.0.iter().cloned().collect::<Result<_, _>>().map_err(EvalError::Header)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_count_before_the_project_and_the_project_before_the_person() {
        let settings = Settings {
            no_cache: Some(true),
            root_dir: Some("inner".to_owned()),
            http: Some(Http {
                rewrites: Some(IndexMap::from([("a".to_owned(), "b".to_owned())])),
                ..Http::default()
            }),
            ..Settings::default()
        };
        let proxy = pkl_project::Proxy { address: Some("http://p".to_owned()), no_proxy: Vec::new() };
        let rewrites = IndexMap::from([("a".to_owned(), "c".to_owned())]);
        let user = Layer::of_http(Http { proxy: Some(proxy), rewrites: Some(rewrites), headers: None });
        let flags = Layer { timeout: Some(Duration::from_secs(1)), ..Layer::default() };
        let merged = flags.clone().or(Layer::of_project(&settings, Path::new("/p"))).or(user.clone());
        assert_eq!(merged.root.as_deref(), Some(Path::new("/p/inner")));
        assert_eq!(merged.timeout, Some(Duration::from_secs(1)));
        assert_eq!(merged.rewrites, Some(vec![("a".to_owned(), "b".to_owned())]));
        assert_eq!(merged.proxy.as_deref(), Some("http://p"));
        assert!(matches!(merged.cache, Some(CacheLocation::Disabled)));
        let kept = Layer { cache: Some(CacheLocation::In("/c".into())), ..flags };
        assert!(matches!(
            kept.or(Layer::of_project(&settings, Path::new("/p"))).cache,
            Some(CacheLocation::In(_))
        ));
    }
}
