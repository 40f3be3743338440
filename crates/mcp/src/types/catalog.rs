//! Finds the resource types in a project's packages.

use super::module::Module;
use crate::{Failure, Schemas};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The most bytes of a module that is read.
const MAX_MODULE: u64 = 16 << 20;
/// The most files and directories of one package.
const MAX_ENTRIES: usize = 100_000;
/// The files that change with the project's packages.
const DEFINITION: [&str; 2] = ["PklProject", "formwork.lock"];
/// How long a catalog is used. A project's own package can change while its definition does not.
const LIFETIME: Duration = Duration::from_secs(60);

/// The resource types of a project.
#[derive(Default)]
pub(crate) struct Catalog {
    pub(super) packages: BTreeMap<String, Package>,
    /// By name. A type that has a module for each version of its API is there once, with the highest.
    pub(super) types: BTreeMap<String, Entry>,
}

#[derive(Default)]
pub(super) struct Package {
    /// Without symbolic links; `None` if it cannot be searched.
    pub(super) directory: Option<PathBuf>,
    /// The URI of the module with the class `Config` of its targets.
    pub(super) config: Option<String>,
}

pub(super) struct Entry {
    pub(super) name: String,
    /// Its name in Terraform, if it is a provider's.
    pub(super) terraform: Option<String>,
    pub(super) is_data_source: bool,
    /// The URI of its module, such as `@local/fs.pkl`.
    pub(super) module: String,
    /// Those of the other versions.
    pub(super) older_modules: Vec<String>,
    pub(super) class: String,
    pub(super) doc: String,
}

impl Catalog {
    pub(crate) fn scan(schemas: Schemas) -> Self {
        let mut catalog = Self::default();
        for (name, directory) in schemas.packages {
            let mut package =
                Package { directory: directory.and_then(|it| it.canonicalize().ok()), config: None };
            for (relative, path) in package.directory.as_deref().map(modules_in).unwrap_or_default() {
                let Some(text) = read(&path) else { continue };
                let may_configure =
                    package.config.is_none() && !relative.contains('/') && text.contains("class Config");
                if !may_configure && !text.contains("ResourceHint") {
                    continue;
                }
                let (uri, module) = (format!("@{name}/{relative}"), Module::parse(&text));
                if may_configure && module.classes.iter().any(|it| it.name == "Config") {
                    package.config = Some(uri.clone());
                }
                catalog.add(&uri, module);
            }
            catalog.packages.insert(name, package);
        }
        catalog
    }

    fn add(&mut self, uri: &str, module: Module) {
        let named = |start: &str| Some(module.doc.strip_prefix(start)?.split('`').next()?.to_owned());
        let (resource, data_source) = (named("The resource type `"), named("The data source `"));
        for class in module.classes {
            let Some(name) = class.resource_type else { continue };
            let older = self.types.remove(&name).map(|it| [it.older_modules, vec![it.module]].concat());
            let entry = Entry {
                name: name.clone(),
                terraform: resource.clone().or_else(|| data_source.clone()),
                is_data_source: data_source.is_some(),
                module: uri.to_owned(),
                older_modules: older.unwrap_or_default(),
                class: class.name,
                doc: class.doc,
            };
            self.types.insert(name, entry);
        }
    }

    /// Parses the module with a URI such as `@local/fs.pkl`. No link or `..` leads out of its package.
    pub(super) fn module(&self, uri: &str) -> Option<Module> {
        let (package, relative) = uri.strip_prefix('@')?.split_once('/')?;
        let directory = self.packages.get(package)?.directory.as_ref()?;
        let path = directory.join(relative).canonicalize().ok()?;
        let is_module = path.starts_with(directory) && path.extension().is_some_and(|it| it == "pkl");
        is_module.then(|| read(&path)).flatten().map(|text| Module::parse(&text))
    }
}

fn read(path: &Path) -> Option<String> {
    // Opening a pipe would block.
    path.metadata().ok().filter(|it| it.is_file() && it.len() <= MAX_MODULE)?;
    fs::read_to_string(path).ok()
}

/// The modules below a directory, with their relative paths. Versions are in ascending order. Links are not followed.
fn modules_in(directory: &Path) -> Vec<(String, PathBuf)> {
    let (mut found, mut waiting, mut seen) = (Vec::new(), vec![(String::new(), directory.to_owned())], 0);
    while let Some((prefix, directory)) = waiting.pop() {
        for entry in
            fs::read_dir(directory).into_iter().flatten().flatten().take(MAX_ENTRIES.saturating_sub(seen))
        {
            seen += 1;
            let (name, path) = (entry.file_name().to_string_lossy().into_owned(), entry.path());
            match entry.file_type() {
                _ if name.starts_with('.') => {}
                Ok(kind) if kind.is_dir() => waiting.push((format!("{prefix}{name}/"), path)),
                Ok(kind) if kind.is_file() && path.extension().is_some_and(|it| it == "pkl") => {
                    found.push((format!("{prefix}{name}"), path));
                }
                _ => {}
            }
        }
    }
    found.sort_by_cached_key(|(relative, _)| {
        let numbers = relative.split(|it: char| !it.is_ascii_digit()).filter_map(|it| it.parse::<u64>().ok());
        (numbers.collect::<Vec<_>>(), relative.clone())
    });
    found
}

/// The last catalog, for as long as it can be used.
#[derive(Default)]
pub(crate) struct Catalogs(tokio::sync::Mutex<Option<Scanned>>);

struct Scanned {
    definition: [Option<String>; 2],
    at: Instant,
    catalog: Arc<Catalog>,
}

impl Catalogs {
    /// The catalog of the project in `root`. `scan` is run only if there is no current one.
    pub(crate) async fn current(
        &self,
        root: &Path,
        scan: impl Future<Output = Result<Catalog, Failure>>,
    ) -> Result<Arc<Catalog>, Failure> {
        let mut last = self.0.lock().await;
        let definition = DEFINITION.map(|name| read(&root.join(name)));
        if let Some(last) =
            last.as_ref().filter(|it| it.definition == definition && it.at.elapsed() < LIFETIME)
        {
            return Ok(Arc::clone(&last.catalog));
        }
        let catalog = Arc::new(scan.await?);
        *last = Some(Scanned { definition, at: Instant::now(), catalog: Arc::clone(&catalog) });
        Ok(catalog)
    }
}
