//! Finds the resource types in packages of Pkl schemas, by parsing their modules, and searches them.

use crate::example::Import;
use crate::module::Module;
use crate::rank::{self, SearchName, key};
use serde::Serialize;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use walkdir::{DirEntry, WalkDir};

/// The most bytes of a module that is read.
const MAX_MODULE: u64 = 16 << 20;
/// The most files and directories of one package.
const MAX_ENTRIES: usize = 100_000;
/// The class of a target's configuration.
const CONFIG: &str = "Config";
/// The beginnings of the doc comments of a provider's modules. Terraform's name follows.
const PROVIDER_DOCS: [(&str, TypeKind); 2] =
    [("The resource type `", TypeKind::Resource), ("The data source `", TypeKind::DataSource)];

/// The types of some packages.
#[derive(Debug, Default)]
pub struct Catalog {
    packages: BTreeMap<String, Package>,
    /// By name. A type that has a module for each version of its API is there once, with the highest.
    types: BTreeMap<String, Entry>,
}

/// A package of a catalog.
#[derive(Debug)]
pub struct Package {
    /// Its modules.
    pub files: PackageFiles,
    /// The URI of the module with the class `Config` of its targets.
    pub config: Option<String>,
}

/// Where the modules of a package are.
#[derive(Debug)]
pub enum PackageFiles {
    /// Below a directory.
    Directory(PathBuf),
    /// In the program, each with its path.
    Embedded(Vec<(&'static str, &'static str)>),
    /// Not on this machine, so they cannot be searched.
    Elsewhere,
}

/// The kinds of types.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum TypeKind {
    /// A resource type.
    Resource,
    /// A provider's data source.
    DataSource,
    /// The configuration of a plugin's targets.
    TargetConfig,
}

/// A type.
#[derive(Debug, Serialize)]
pub struct Entry {
    /// Its name, such as `LOCAL::FS::File`. That of a target's configuration is `PACKAGE.Config`.
    #[serde(rename = "type")]
    pub name: String,
    /// Its kind.
    pub kind: TypeKind,
    /// Its name in Terraform, if it is a provider's.
    pub terraform: Option<String>,
    /// The name of its package.
    pub package: String,
    /// The URI of its module, such as `@local/fs.pkl`.
    pub module: String,
    /// The clause that imports the module.
    pub import: String,
    /// Its class, as a forma with that import names it.
    pub class: String,
    /// Its documentation, on one line.
    pub doc: String,
    /// The URIs of the modules of the other versions.
    #[serde(skip)]
    pub(crate) older_modules: Vec<String>,
    /// The name of its class within the module.
    #[serde(skip)]
    pub(crate) declared_class: String,
    #[serde(skip)]
    search_name: SearchName,
}

impl Entry {
    /// The name that most people know it by, and that finds only it: Terraform's, if it has one.
    pub fn familiar_name(&self) -> String {
        match (&self.terraform, self.kind) {
            (Some(name), TypeKind::DataSource) => format!("data.{name}"),
            (Some(name), _) => name.clone(),
            (None, _) => self.name.clone(),
        }
    }
}

/// The result of a search.
#[derive(Debug)]
pub struct Matches<'c> {
    /// The types, the best first.
    pub entries: Vec<&'c Entry>,
    /// Whether they have every word of the query. If not, they are only the nearest.
    pub has_all_words: bool,
}

impl Catalog {
    /// Adds a package, unless there is one of that name. Preferred types go before others that match equally well.
    pub fn add_package(&mut self, name: &str, files: PackageFiles, is_preferred: bool) {
        if self.packages.contains_key(name) {
            return;
        }
        let files = match files {
            PackageFiles::Directory(path) => {
                path.canonicalize().map_or(PackageFiles::Elsewhere, PackageFiles::Directory)
            }
            other => other,
        };
        let mut config = None;
        let mut add = |relative: &str, text: &str| {
            // The first top-level module with a class `Config` defines the configuration of the package's targets.
            let may_configure = config.is_none() && !relative.contains('/') && text.contains("class Config");
            if !may_configure && !text.contains("ResourceHint") {
                return;
            }
            let uri = format!("@{name}/{relative}");
            let module = Module::parse(provider_heading(text).unwrap_or(text));
            for mut entry in entries(name, &uri, &module, may_configure) {
                if entry.kind == TypeKind::TargetConfig {
                    config = Some(uri.clone());
                }
                // Modules come in ascending order of versions, so the highest version replaces the others.
                if let Some(older) = self.types.remove(&entry.name) {
                    entry.older_modules = older.older_modules;
                    entry.older_modules.push(older.module);
                }
                entry.search_name.is_preferred = is_preferred;
                self.types.insert(entry.name.clone(), entry);
            }
        };
        match &files {
            PackageFiles::Directory(directory) => {
                for (relative, path) in modules_in(directory) {
                    add(&relative, &read(&path).unwrap_or_default());
                }
            }
            PackageFiles::Embedded(modules) => {
                for (relative, text) in modules.iter().copied() {
                    add(relative, text);
                }
            }
            PackageFiles::Elsewhere => {}
        }
        self.packages.insert(name.to_owned(), Package { files, config });
    }

    /// The packages, by name.
    pub fn packages(&self) -> &BTreeMap<String, Package> {
        &self.packages
    }

    /// The number of a package's resource types and data sources.
    pub fn type_count(&self, package: &str) -> usize {
        self.types
            .values()
            .filter(|entry| entry.package == package && entry.kind != TypeKind::TargetConfig)
            .count()
    }

    /// The configuration of a package's targets.
    pub(crate) fn target_config(&self, package: &str) -> Option<&Entry> {
        self.types.get(&format!("{package}.{CONFIG}"))
    }

    /// Searches the types by any of their names, or by words such as `load balancer`.
    pub fn search(&self, query: &str) -> Matches<'_> {
        let all: Vec<&Entry> = self.types.values().collect();
        let names: Vec<&SearchName> = all.iter().map(|entry| &entry.search_name).collect();
        let ranking = rank::search(&names, query);
        // An exact name goes first. Others then follow only if they have every word of the query.
        let named = self.named(query);
        let others = ranking.positions.into_iter().map(|position| all[position]);
        let others = others
            .filter(|entry| named.is_none_or(|named| ranking.has_all_words && entry.name != named.name));
        Matches {
            entries: named.into_iter().chain(others).collect(),
            has_all_words: ranking.has_all_words || named.is_some(),
        }
    }

    /// The type with exactly this name: its own, Terraform's, its class with the module's name, or `MODULE#Class`. Case
    /// and punctuation do not count, and the class may be left out of a module with one type.
    pub fn named(&self, name: &str) -> Option<&Entry> {
        if name.starts_with('@') {
            let (uri, class) = name.split_once('#').map_or((name, None), |(uri, class)| (uri, Some(class)));
            let mut found = self.types.values().filter(|entry| {
                let is_in_module =
                    entry.module == uri || entry.older_modules.iter().any(|older| older == uri);
                is_in_module && class.is_none_or(|class| class == entry.declared_class)
            });
            let first = found.next();
            return if found.next().is_some() { None } else { first };
        }
        // A resource and a data source may share their name in Terraform.
        let first = |has_name: &dyn Fn(&Entry) -> bool| {
            self.types.values().filter(|entry| has_name(entry)).min_by_key(|entry| entry.kind)
        };
        let wanted = key(name);
        self.types
            .get(name)
            .or_else(|| {
                first(&|entry: &Entry| entry.terraform.as_deref() == Some(name) || entry.class == name)
            })
            .or_else(|| {
                first(&|entry: &Entry| key(&entry.name) == wanted || key(&entry.familiar_name()) == wanted)
            })
    }

    /// The data source that shares a resource type's name in Terraform.
    pub(crate) fn data_source_like(&self, resource: &Entry) -> Option<&Entry> {
        let name = resource.terraform.as_ref().filter(|_| resource.kind == TypeKind::Resource)?;
        self.types.values().find(|entry| {
            entry.kind == TypeKind::DataSource
                && entry.package == resource.package
                && entry.terraform.as_ref() == Some(name)
        })
    }

    /// Parses the module with a URI such as `@local/fs.pkl`. No link or `..` leads out of its package.
    pub(crate) fn module(&self, uri: &str) -> Option<Module> {
        let (package, relative) = uri.strip_prefix('@')?.split_once('/')?;
        match &self.packages.get(package)?.files {
            PackageFiles::Directory(directory) => {
                let path = directory.join(relative).canonicalize().ok()?;
                let is_module =
                    path.starts_with(directory) && path.extension().is_some_and(|end| end == "pkl");
                is_module.then(|| read(&path)).flatten().map(|text| Module::parse(&text))
            }
            PackageFiles::Embedded(modules) => {
                modules.iter().find(|(path, _)| *path == relative).map(|(_, text)| Module::parse(text))
            }
            PackageFiles::Elsewhere => None,
        }
    }
}

/// The module of a provider's type, without the properties and the further classes. A provider has thousands of modules,
/// and a search needs only their headings.
fn provider_heading(text: &str) -> Option<&str> {
    let doc = text.strip_prefix("/// ")?;
    PROVIDER_DOCS.iter().find(|(start, _)| doc.starts_with(*start))?;
    let (heading, _) = text.split_once(" extends formae.Resource {\n")?;
    Some(heading)
}

/// The types that a module declares. Its class `Config` counts as a target's configuration only with `may_configure`.
fn entries(package: &str, uri: &str, module: &Module, may_configure: bool) -> Vec<Entry> {
    let of_provider = PROVIDER_DOCS.iter().find_map(|(start, kind)| {
        let name = module.doc.strip_prefix(*start)?.split('`').next()?;
        Some((name, *kind))
    });
    let import = Import::from_uri(uri);
    let mut entries = Vec::new();
    for class in &module.classes {
        let mut search_name = SearchName::of_module(uri);
        search_name.doc = class.doc.to_lowercase();
        let (name, kind) = match (&class.resource_type, of_provider) {
            (Some(name), Some((terraform, kind))) => {
                search_name.context.extend(rank::words(terraform).into_iter().take(1));
                (name.clone(), kind)
            }
            (Some(name), None) => {
                let (namespace, rest) = name.split_once("::").unwrap_or(("", name));
                search_name.context.push(key(namespace));
                search_name.words = rank::words(&spaced(rest));
                (name.clone(), TypeKind::Resource)
            }
            (None, _) if may_configure && class.name == CONFIG => {
                search_name.words = rank::words("target config");
                (format!("{package}.{CONFIG}"), TypeKind::TargetConfig)
            }
            (None, _) => continue,
        };
        entries.push(Entry {
            name,
            kind,
            terraform: of_provider.map(|(name, _)| name.to_owned()),
            package: package.to_owned(),
            module: uri.to_owned(),
            import: import.line(),
            class: import.class(&class.name),
            doc: class.doc.clone(),
            older_modules: Vec::new(),
            declared_class: class.name.clone(),
            search_name,
        });
    }
    entries
}

/// A name in camel case, with a space between its words.
fn spaced(name: &str) -> String {
    let mut spaced = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && spaced.ends_with(char::is_lowercase) {
            spaced.push(' ');
        }
        spaced.push(letter);
    }
    spaced
}

/// The addresses of the modules of a package in a directory, such as `@local/fs.pkl`. The highest version comes first.
pub fn module_addresses(package: &str, directory: &Path) -> Vec<String> {
    modules_in(directory).into_iter().rev().map(|(relative, _)| format!("@{package}/{relative}")).collect()
}

fn read(path: &Path) -> Option<String> {
    // Opening a pipe would block.
    path.metadata().ok().filter(|metadata| metadata.is_file() && metadata.len() <= MAX_MODULE)?;
    fs::read_to_string(path).ok()
}

/// The modules below a directory, with their relative paths. Versions are in ascending order. Links are not followed.
fn modules_in(directory: &Path) -> Vec<(String, PathBuf)> {
    let mut found = Vec::new();
    let is_visible = |entry: &DirEntry| !entry.file_name().as_encoded_bytes().starts_with(b".");
    let entries = WalkDir::new(directory).min_depth(1).into_iter().filter_entry(is_visible);
    for entry in entries.flatten().take(MAX_ENTRIES) {
        let path = entry.path();
        if entry.file_type().is_file() && path.extension().is_some_and(|extension| extension == "pkl") {
            found.push((path.strip_prefix(directory).unwrap_or(path).display().to_string(), path.to_owned()));
        }
    }
    found.sort_by_cached_key(|(relative, _)| {
        let numbers = relative
            .split(|letter: char| !letter.is_ascii_digit())
            .filter_map(|digits| digits.parse::<u64>().ok());
        (numbers.collect::<Vec<_>>(), relative.clone())
    });
    found
}
