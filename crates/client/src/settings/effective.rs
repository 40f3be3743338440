//! What programs may read and how long they may take: what the flags say, else the settings of the project,
//! else those of the person.

use super::environment;
use super::headers::Headers;
use super::options::{Assignment, EvalOptions, ExternalReader};
use super::user_settings::Person;
use crate::files::normal;
use indexmap::IndexMap;
use pkl_external::Command;
use pkl_project::{Http, Settings};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// What a bare `--property NAME` says.
const SET: &str = "true";

/// How modules are evaluated. Paths are absolute.
#[derive(Clone, Debug)]
pub(crate) struct Effective {
    pub(crate) allowed_modules: Option<Vec<String>>,
    pub(crate) allowed_resources: Option<Vec<String>>,
    pub(crate) root: Option<PathBuf>,
    pub(crate) module_path: Vec<PathBuf>,
    pub(crate) properties: BTreeMap<String, String>,
    /// `None` for those of the process.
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
    /// Whether the program's own `formae` package stands for all others.
    pub(crate) mirrors: bool,
    /// Whether a project without an up-to-date `PklProject.deps.json` is resolved in memory.
    pub(crate) resolves: bool,
}

impl Effective {
    /// What the flags say, else the settings of the project, which is in a directory, else those of the person.
    pub(crate) fn new(
        options: &EvalOptions,
        directory: &Path,
        project: Option<(&Settings, &Path)>,
        person: &Person,
    ) -> Self {
        let said = Said::by_flags(options, directory);
        let said = project.map_or(said.clone(), |(settings, root)| said.or(Said::by_project(settings, root)));
        let said = said.or(Said::by_person(person));
        let cache =
            said.cache.unwrap_or_else(|| environment::shared("cache").map_or(Keep::Nowhere, Keep::In));
        Self {
            allowed_modules: said.allowed_modules,
            allowed_resources: said.allowed_resources,
            root: said.root,
            module_path: said.module_path.unwrap_or_default(),
            properties: said.properties.unwrap_or_default(),
            environment: said.environment,
            timeout: said.timeout,
            cache: match cache {
                Keep::In(directory) => Some(directory),
                Keep::Nowhere => None,
            },
            proxy: said.proxy,
            no_proxy: said.no_proxy.unwrap_or_default(),
            rewrites: said.rewrites.unwrap_or_default(),
            headers: said.headers.unwrap_or_default(),
            authorities: authorities(&options.ca_certificates, directory),
            module_readers: said.module_readers.unwrap_or_default(),
            resource_readers: said.resource_readers.unwrap_or_default(),
            trace_mode: said.trace_mode.unwrap_or_default(),
            mirrors: !options.no_mirror,
            resolves: false,
        }
    }
}

/// Where packages are kept.
#[derive(Clone, Debug)]
enum Keep {
    In(PathBuf),
    Nowhere,
}

/// What one side says. What it doesn't is `None`.
#[derive(Clone, Debug, Default)]
struct Said {
    allowed_modules: Option<Vec<String>>,
    allowed_resources: Option<Vec<String>>,
    root: Option<PathBuf>,
    module_path: Option<Vec<PathBuf>>,
    properties: Option<BTreeMap<String, String>>,
    environment: Option<BTreeMap<String, String>>,
    timeout: Option<Duration>,
    cache: Option<Keep>,
    proxy: Option<String>,
    no_proxy: Option<Vec<String>>,
    rewrites: Option<Vec<(String, String)>>,
    headers: Option<Headers>,
    module_readers: Option<BTreeMap<String, Command>>,
    resource_readers: Option<BTreeMap<String, Command>>,
    trace_mode: Option<pkl_core::host::TraceMode>,
}

impl Said {
    fn by_flags(options: &EvalOptions, directory: &Path) -> Self {
        let absolute = |path: &PathBuf| normal(&directory.join(path));
        let in_cache = options.cache_dir.as_ref().map(|path| Keep::In(absolute(path)));
        Self {
            allowed_modules: options.allowed_modules.clone(),
            allowed_resources: options.allowed_resources.clone(),
            root: options.root_dir.as_ref().map(absolute),
            module_path: unless_empty(&options.module_path, |paths| paths.iter().map(absolute).collect()),
            properties: unless_empty(&options.property, |given| assignments(given, SET)),
            environment: unless_empty(&options.env_var, |given| assignments(given, "")),
            timeout: options.timeout,
            cache: if options.no_cache { Some(Keep::Nowhere) } else { in_cache },
            proxy: options.http_proxy.clone(),
            no_proxy: options.http_no_proxy.clone(),
            rewrites: unless_empty(&options.http_rewrite, <[_]>::to_vec),
            headers: unless_empty(&options.http_header, Headers::of_flags),
            module_readers: unless_empty(&options.external_module_reader, readers),
            resource_readers: unless_empty(&options.external_resource_reader, readers),
            trace_mode: options.trace_mode,
        }
    }

    fn by_project(settings: &Settings, root: &Path) -> Self {
        let absolute = |path: &String| normal(&root.join(path));
        let pairs = |map: &IndexMap<String, String>| map.clone().into_iter().collect();
        let in_cache = settings.module_cache_dir.as_ref().map(|path| Keep::In(absolute(path)));
        let http = settings.http.clone().unwrap_or_default();
        Self {
            allowed_modules: settings.allowed_modules.clone(),
            allowed_resources: settings.allowed_resources.clone(),
            root: settings.root_dir.as_ref().map(absolute),
            module_path: settings.module_path.as_ref().map(|paths| paths.iter().map(absolute).collect()),
            properties: settings.external_properties.as_ref().map(pairs),
            environment: settings.env.as_ref().map(pairs),
            timeout: settings.timeout.as_ref().and_then(pkl_project::Time::duration),
            cache: if settings.no_cache == Some(true) { Some(Keep::Nowhere) } else { in_cache },
            module_readers: settings.external_module_readers.as_ref().map(|given| readers_of(given, root)),
            resource_readers: settings
                .external_resource_readers
                .as_ref()
                .map(|given| readers_of(given, root)),
            trace_mode: settings.trace_mode.as_deref().map(|mode| match mode {
                "pretty" => pkl_core::host::TraceMode::Pretty,
                _ => pkl_core::host::TraceMode::Compact,
            }),
            ..Self::by_http(http)
        }
    }

    fn by_person(person: &Person) -> Self {
        Self::by_http(person.http.clone())
    }

    fn by_http(http: Http) -> Self {
        let (proxy, no_proxy) = match http.proxy {
            Some(proxy) => (proxy.address, Some(proxy.no_proxy)),
            None => (None, None),
        };
        let rewrites = http.rewrites.map(|rewrites| rewrites.into_iter().collect());
        Self { proxy, no_proxy, rewrites, headers: http.headers.map(Headers::of_settings), ..Self::default() }
    }

    /// What this side says, and where it doesn't the other one.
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

fn unless_empty<T, U>(given: &[T], made: impl FnOnce(&[T]) -> U) -> Option<U> {
    (!given.is_empty()).then(|| made(given))
}

/// Readers by their schemes; the last one counts.
fn readers(given: &[ExternalReader]) -> BTreeMap<String, Command> {
    let command = |reader: &ExternalReader| {
        let (executable, arguments) = (reader.executable.clone(), reader.arguments.clone());
        (reader.scheme.clone(), Command { executable, arguments, directory: None })
    };
    given.iter().map(command).collect()
}

/// The readers of a project by their schemes. Paths begin at its root, where they also run unless they say otherwise.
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

/// The certificate authorities that are named, or those that a person keeps for all evaluators of Pkl.
fn authorities(given: &[PathBuf], directory: &Path) -> Vec<PathBuf> {
    if !given.is_empty() {
        return given.iter().map(|path| directory.join(path)).collect();
    }
    let kept = environment::shared("cacerts");
    let is_used = |path: &PathBuf| std::fs::read_dir(path).is_ok_and(|mut entries| entries.next().is_some());
    kept.filter(is_used).into_iter().collect()
}

/// Assignments by name; the last one counts. A bare name is given `bare`.
fn assignments(given: &[Assignment], bare: &str) -> BTreeMap<String, String> {
    let pair =
        |given: &Assignment| (given.name.clone(), given.value.clone().unwrap_or_else(|| bare.to_owned()));
    given.iter().map(pair).collect()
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
        let person = Said::by_http(Http { proxy: Some(proxy), rewrites: Some(rewrites), headers: None });
        let flags = Said { timeout: Some(Duration::from_secs(1)), ..Said::default() };
        let said = flags.clone().or(Said::by_project(&settings, Path::new("/p"))).or(person.clone());
        assert_eq!(said.root.as_deref(), Some(Path::new("/p/inner")));
        assert_eq!(said.timeout, Some(Duration::from_secs(1)));
        assert_eq!(said.rewrites, Some(vec![("a".to_owned(), "b".to_owned())]));
        assert_eq!(said.proxy.as_deref(), Some("http://p"));
        assert!(matches!(said.cache, Some(Keep::Nowhere)));
        let kept = Said { cache: Some(Keep::In("/c".into())), ..flags };
        assert!(matches!(kept.or(Said::by_project(&settings, Path::new("/p"))).cache, Some(Keep::In(_))));
    }
}
