//! The evaluator's effective settings: flags override the project's settings, which override the user's.

use super::environment;
use super::options::{Assignment, EvalOptions, ExternalReader};
use super::user_settings::UserSettings;
use crate::error::EvalError;
use crate::files::normal;
use formwork_pkl_http::Header;
use indexmap::IndexMap;
use pkl_core::host::TraceMode;
use pkl_external::Command;
use pkl_project::{HeaderValues, Settings};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The value of `--property NAME` without `=VALUE`.
const BARE_PROPERTY_VALUE: &str = "true";

/// How modules are evaluated. Paths are absolute.
#[derive(Clone, Debug)]
pub(crate) struct Effective {
    /// The directory that relative paths start from.
    pub(crate) directory: PathBuf,
    /// The value of the property `pkl.outputFormat`, if the command chooses one.
    pub(crate) output_format: Option<String>,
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
    pub(crate) trace_mode: TraceMode,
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
        let unset = Settings::default();
        let (project, root) = project.unwrap_or((&unset, directory));
        let of_flag = |path: &PathBuf| normal(&directory.join(path));
        let of_project = |path: &String| normal(&root.join(path));
        let pairs = |map: &IndexMap<String, String>| map.clone().into_iter().collect();
        let cache = match (&options.cache_dir, &project.module_cache_dir) {
            _ if options.no_cache => None,
            (Some(path), _) => Some(of_flag(path)),
            _ if project.no_cache == Some(true) => None,
            (None, Some(path)) => Some(of_project(path)),
            (None, None) => environment::shared("cache"),
        };
        // The user has only the settings of HTTP.
        let http = || project.http.iter().chain([&user.http]);
        let mut proxies = http().filter_map(|http| http.proxy.as_ref());
        let address = proxies.clone().find_map(|proxy| proxy.address.clone());
        let no_proxy = proxies.next().map_or_default(|proxy| proxy.no_proxy.clone());
        let rewrites = http().find_map(|http| http.rewrites.clone()).unwrap_or_default();
        let headers = http().find_map(|http| http.headers.clone()).unwrap_or_default();
        let is_pretty = project.trace_mode.as_deref() == Some("pretty");
        Self {
            directory: directory.to_owned(),
            output_format: None,
            allowed_modules: options.allowed_modules.clone().or(project.allowed_modules.clone()),
            allowed_resources: options.allowed_resources.clone().or(project.allowed_resources.clone()),
            root: options.root_dir.as_ref().map(of_flag).or(project.root_dir.as_ref().map(of_project)),
            module_path: unless_empty(&options.module_path, |paths| paths.iter().map(of_flag).collect())
                .unwrap_or_else(|| project.module_path.iter().flatten().map(of_project).collect()),
            properties: unless_empty(&options.property, |given| assignments(given, BARE_PROPERTY_VALUE))
                .unwrap_or_else(|| project.external_properties.as_ref().map_or_default(pairs)),
            environment: unless_empty(&options.env_var, |given| assignments(given, ""))
                .or_else(|| project.env.as_ref().map(pairs)),
            timeout: options.timeout.or_else(|| project.timeout.as_ref()?.duration()),
            cache,
            proxy: options.http_proxy.clone().or(address),
            no_proxy: options.http_no_proxy.clone().unwrap_or(no_proxy),
            rewrites: unless_empty(&options.http_rewrite, <[_]>::to_vec)
                .unwrap_or_else(|| rewrites.into_iter().collect()),
            headers: unless_empty(&options.http_header, Headers::of_flags)
                .unwrap_or_else(|| Headers::of_settings(headers)),
            authorities: authorities(&options.ca_certificates, directory),
            module_readers: unless_empty(&options.external_module_reader, readers)
                .unwrap_or_else(|| readers_of(project.external_module_readers.as_ref(), root)),
            resource_readers: unless_empty(&options.external_resource_reader, readers)
                .unwrap_or_else(|| readers_of(project.external_resource_readers.as_ref(), root)),
            trace_mode: options.trace_mode.unwrap_or(if is_pretty {
                TraceMode::Pretty
            } else {
                TraceMode::Compact
            }),
            mirrors: !options.no_mirror,
            resolves: false,
        }
    }
}

/// Converts the values of a repeatable flag. `None` if it was not given, so that the project's value applies.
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
    given: Option<&IndexMap<String, pkl_project::ExternalReader>>,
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
    given.into_iter().flatten().map(command).collect()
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
    use pkl_project::Http;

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
        let mut user = UserSettings::default();
        user.http = Http { proxy: Some(proxy), rewrites: Some(rewrites), headers: None };
        let flags = EvalOptions { timeout: Some(Duration::from_secs(1)), ..EvalOptions::default() };
        let merge = |flags: &EvalOptions| {
            Effective::new(flags, Path::new("/"), Some((&settings, Path::new("/p"))), &user)
        };
        let merged = merge(&flags);
        assert_eq!(merged.root.as_deref(), Some(Path::new("/p/inner")));
        assert_eq!(merged.timeout, Some(Duration::from_secs(1)));
        assert_eq!(merged.rewrites, [("a".to_owned(), "b".to_owned())]);
        assert_eq!(merged.proxy.as_deref(), Some("http://p"));
        assert_eq!(merged.cache, None);
        assert_eq!(merge(&EvalOptions { cache_dir: Some("/c".into()), ..flags }).cache, Some("/c".into()));
    }
}
