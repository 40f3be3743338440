//! The plugins' schemas as Pkl packages, which a user's Pkl files import.
//!
//! Finds their files and API versions, and evaluates their types and the shapes of their classes, from which an
//! extract is generated. A `Narrowing` selects a part of a schema.

use crate::built_in::Generated;
use crate::indexed::{IndexedTypes, PluginIndex};
use crate::installed::{self, Installed};
use crate::layout::{schema_directory, versions};
use crate::{ChosenVersions, HostOptions, Manifest, PackageSource, PluginOrigin, Plugins, pkl};
use formwork_forma::Schemas;
use formwork_forma::extract::write::PackageShapes;
use formwork_forma::extract::{ClassShape, ResourceDescriptor};
use formwork_forma::versions::{Narrowing, SchemaDiff, SchemaManifest};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tempfile::TempDir;

/// The schema of an installed or built-in plugin, as files.
#[derive(Debug)]
pub struct InstalledSchema {
    /// The plugin's name.
    pub name: String,
    /// The plugin's version.
    pub version: String,
    /// The directory with the schema's `PklProject`.
    pub directory: PathBuf,
    /// Keeps that directory alive, if it is a temporary one.
    pub scratch: Vec<TempDir>,
    /// The plugin's index, if it has one.
    pub index: Option<PluginIndex>,
    /// Where the plugin's files come from.
    pub origin: PluginOrigin,
    /// Its [digest](crate::schema_digest), unless the plugin is built in or a provider's.
    pub digest: Option<String>,
}

impl InstalledSchema {
    /// The names of the installed and built-in plugins, sorted. Not each of them has a schema to depend on.
    pub fn plugin_names(options: &HostOptions) -> Vec<String> {
        let found = installed::find(&options.directories).into_iter().flatten();
        let mut names: Vec<String> = found.map(|plugin| plugin.name).collect();
        names.extend(options.built_in.plugins.iter().map(|plugin| plugin.name.to_owned()));
        names.sort();
        names.dedup();
        names
    }

    /// The schemas with these names that a project can depend on. No process is started and nothing is evaluated.
    pub fn named(options: &HostOptions, names: &[&str]) -> Vec<Self> {
        let of = |installed: Installed, scratch| Self {
            index: PluginIndex::read(&installed.directory).ok().flatten(),
            origin: PluginOrigin::from_directory(&installed.directory, &installed.name),
            digest: if installed.built_in.is_some() {
                None
            } else {
                crate::schema_digest(&installed.directory)
            },
            directory: installed.schema(),
            name: installed.name,
            version: installed.version,
            scratch,
        };
        let found = installed::find_chosen(options).into_iter().flatten();
        let found = found.filter(|installed| names.contains(&installed.name.as_str()));
        let mut schemas: Vec<Self> = found.map(|installed| of(installed, Vec::new())).collect();
        for plugin in options.built_in.plugins.iter().filter(|built_in| names.contains(&built_in.name)) {
            // An installed plugin hides the built-in one of the same name.
            if schemas.iter().all(|schema| schema.name != plugin.name) {
                let mut scratch = Vec::new();
                match options.built_in.find(plugin, &options.sockets, &mut scratch) {
                    Ok(found) => schemas.push(of(found, scratch)),
                    Err((name, error)) => tracing::warn!(plugin = name, "{error}"),
                }
            }
        }
        // A schema without a `PklProject` cannot be a dependency.
        schemas.retain(|schema| schema.directory.join(pkl_project::PROJECT_FILE).is_file());
        schemas
    }
}

/// The schema packages of plugins that are installed.
#[derive(Debug)]
pub struct SchemaPackages {
    /// Every version. The first of each plugin is used unless another is chosen.
    packages: Vec<Package>,
    versions: ChosenVersions,
}

#[derive(Debug)]
struct Package {
    name: String,
    version: String,
    namespace: String,
    files: Files,
    source: PackageSource,
    /// Its types, if it has an index. Only the modules of those that are needed are then evaluated.
    indexed: Option<Arc<IndexedTypes>>,
    /// The shapes of its classes, cached by the selected modules' globs. Evaluating a large schema takes
    /// seconds.
    shapes: Mutex<BTreeMap<Vec<String>, Vec<ClassShape>>>,
}

/// The location of a package's files.
#[derive(Debug)]
enum Files {
    In(PathBuf),
    Generated(Arc<Generated>),
}

impl Package {
    fn new(name: &str, version: &str, namespace: &str, files: Files, source: &PackageSource) -> Self {
        let [name, version, namespace] = [name, version, namespace].map(str::to_owned);
        Self {
            name,
            version,
            namespace,
            files,
            source: source.clone(),
            indexed: None,
            shapes: Mutex::default(),
        }
    }

    /// The directory of its files. For a generated schema, the first call writes them.
    fn directory(&self) -> Result<PathBuf, String> {
        match &self.files {
            Files::In(directory) => Ok(directory.clone()),
            Files::Generated(generated) => generated.schema_directory(),
        }
    }

    /// Its API versions, if it has any.
    fn versions(&self) -> Option<SchemaManifest> {
        match &self.files {
            Files::In(directory) => versions(directory),
            Files::Generated(generated) => generated.versions(),
        }
    }

    /// Describes the types that `narrowing` selects.
    fn types(&self, narrowing: &Narrowing) -> Result<Vec<ResourceDescriptor>, String> {
        match (&self.indexed, &self.files) {
            (Some(indexed), _) => indexed.descriptors(narrowing),
            (None, Files::In(directory)) => {
                Ok(pkl::describe_within(directory, &self.source, narrowing)?.resources)
            }
            (None, Files::Generated(generated)) => Ok(generated.types(narrowing)),
        }
    }

    /// Evaluates the shapes of the selected classes, or takes them from the cache.
    fn shapes(&self, narrowing: &Narrowing) -> Result<Vec<ClassShape>, String> {
        let narrowed = self.indexed.as_ref().map(|indexed| indexed.narrow(narrowing)).transpose()?;
        let narrowing = narrowed.as_ref().unwrap_or(narrowing);
        let mut known = self.shapes.lock();
        Ok(match known.entry(narrowing.globs()) {
            Entry::Occupied(found) => found.get().clone(),
            Entry::Vacant(place) => {
                place.insert(pkl::shapes(&self.directory()?, &self.source, narrowing)?).clone()
            }
        })
    }

    /// The error message for a failure to read this schema.
    fn unreadable(&self, reason: &str) -> String {
        format!("the schema of the plugin `{}` cannot be read: {reason}", self.name)
    }
}

impl Plugins {
    /// Their schema packages.
    pub fn schemas(&self) -> SchemaPackages {
        let packages = self.every_version().filter_map(|plugin| {
            let files = match &plugin.generated {
                Some(generated) => Files::Generated(Arc::clone(generated)),
                None => Files::In(
                    Some(schema_directory(plugin.directory.as_ref()?)).filter(|path| path.is_dir())?,
                ),
            };
            let package =
                Package::new(&plugin.name, &plugin.version, &plugin.namespace, files, self.packages());
            Some(Package { indexed: plugin.indexed.clone(), ..package })
        });
        SchemaPackages { packages: packages.collect(), versions: self.versions.clone() }
    }
}

impl SchemaPackages {
    /// Finds the packages that have API versions. No process is started and no schema is evaluated.
    pub fn versioned(options: &HostOptions) -> Self {
        let found: Vec<Installed> = installed::find_chosen(options).into_iter().flatten().collect();
        let is_enabled = |name: &str| options.plugins.get(name).is_none_or(|said| !said.disabled);
        let enabled = found.iter().filter(|installed| is_enabled(&installed.name));
        // Indexed plugins, which are generated for Terraform providers, have no API versions.
        let enabled = enabled.filter(|installed| matches!(PluginIndex::read(&installed.directory), Ok(None)));
        let packages =
            enabled.filter(|installed| versions(&installed.schema()).is_some()).filter_map(|installed| {
                let namespace = Manifest::read(installed).ok()?.namespace?;
                let files = Files::In(installed.schema());
                Some(Package::new(&installed.name, &installed.version, &namespace, files, &options.packages))
            });
        let mut packages: Vec<Package> = packages.collect();
        for plugin in options.built_in.plugins.iter().filter(|built_in| is_enabled(built_in.name)) {
            // An installed plugin with the same name or namespace hides a built-in one.
            let is_hidden = found.iter().any(|installed| installed.name == plugin.name)
                || packages.iter().any(|package| package.namespace.eq_ignore_ascii_case(plugin.namespace));
            if let Some(generated) = Generated::new(plugin, options)
                && !is_hidden
            {
                let files = Files::Generated(generated);
                packages.push(Package::new(
                    plugin.name,
                    plugin.version,
                    plugin.namespace,
                    files,
                    &options.packages,
                ));
            }
        }
        Self { packages, versions: ChosenVersions::default() }
    }

    /// Each plugin's package in the version that is chosen at this moment.
    fn chosen(&self) -> impl Iterator<Item = &Package> {
        self.packages.chunk_by(|left, right| left.name == right.name).filter_map(|versions| {
            let first = versions.first()?;
            let chosen = self.versions.version(&first.name);
            Some(versions.iter().find(|package| Some(&package.version) == chosen.as_ref()).unwrap_or(first))
        })
    }

    /// Returns an evaluator in which an extract can import `@formae` and the packages with these names.
    pub fn evaluator(&self, names: &[String]) -> pkl_core::EvaluatorBuilder {
        let named = self.chosen().filter(|package| names.contains(&package.name));
        let source = self.packages.first().map_or_default(|package| package.source.clone());
        let named: Vec<_> =
            named.filter_map(|package| Some((package.name.as_str(), package.directory().ok()?))).collect();
        source.joined(named.iter().map(|(name, directory)| (*name, directory.as_path())))
    }

    /// The chosen packages of a namespace.
    fn in_namespace(&self, namespace: &str) -> impl Iterator<Item = &Package> {
        self.chosen().filter(move |package| package.namespace.eq_ignore_ascii_case(namespace))
    }
}

impl Schemas for SchemaPackages {
    /// The API versions of each namespace that has any.
    fn versions(&self) -> BTreeMap<String, SchemaManifest> {
        self.packages
            .iter()
            .filter(|package| package.indexed.is_none())
            .filter_map(|package| Some((package.namespace.clone(), package.versions()?)))
            .collect()
    }

    /// The class shapes of each package of a namespace, with the prefix by which the package is imported.
    fn shapes(&self, namespace: &str, narrowing: &Narrowing) -> Result<Vec<PackageShapes>, String> {
        let shapes = self.in_namespace(namespace).map(|package| {
            let classes = package.shapes(narrowing).map_err(|reason| package.unreadable(&reason))?;
            Ok(PackageShapes { name: package.name.clone(), prefix: format!("@{}/", package.name), classes })
        });
        shapes.collect()
    }

    /// Describes the selected types of a namespace. An indexed plugin's are read from its index, without evaluation.
    fn types(&self, namespace: &str, narrowing: &Narrowing) -> Result<Vec<ResourceDescriptor>, String> {
        let mut types = Vec::new();
        for package in self.in_namespace(namespace) {
            types.extend(package.types(narrowing).map_err(|reason| package.unreadable(&reason))?);
        }
        Ok(types)
    }

    /// The command that adds an API version to the namespace's schema, if that is possible.
    fn adding_command(&self, namespace: &str) -> Option<String> {
        let is_extensible = |package: &&Package| matches!(&package.files, Files::Generated(generated) if generated.is_extensible());
        self.in_namespace(namespace)
            .find(is_extensible)
            .map(|package| format!("formwork schema add {}", package.name))
    }

    /// The package URI by which a project depends on a plugin's schema.
    fn published(&self, name: &str) -> Result<String, String> {
        let package = self.chosen().find(|package| package.name == name);
        let package = package.ok_or_else(|| format!("the plugin `{name}` is not installed"))?;
        let uri = package.directory().and_then(|directory| pkl::published(&directory));
        let uri = uri.map_err(|reason| package.unreadable(&reason))?;
        let uri = uri.ok_or_else(|| {
            format!("the schema of the plugin `{name}` is not published: its project has no `package`")
        })?;
        Ok(resolvable_address(&uri, name, &package.version))
    }
}

/// Why two versions of a plugin's schema can't be compared.
#[derive(Debug, thiserror::Error)]
pub enum SchemaDiffError {
    /// There are no versions.
    #[error(
        "the schema in `{0}` has no versions: none of its directories is named after a version, such as \
         `v1.2`"
    )]
    Unversioned(String),
    /// One of the versions does not exist.
    #[error("the schema has no version `{}`", crate::escape::shown(version, 80))]
    Unknown {
        /// The requested version.
        version: String,
        /// The available versions, lowest first.
        versions: Vec<String>,
    },
    /// A version can't be evaluated.
    #[error("the schema of the version `{version}` cannot be read: {reason}")]
    Unreadable {
        /// The version.
        version: String,
        /// The cause.
        reason: String,
    },
}

/// Compares two API versions of the schema of the plugin in `directory`.
///
/// # Errors
/// [`SchemaDiffError`].
pub fn schema_diff(
    directory: &Path,
    packages: &PackageSource,
    from: &str,
    to: &str,
) -> Result<SchemaDiff, SchemaDiffError> {
    // A module's URI needs an absolute path.
    let schema = schema_directory(&std::path::absolute(directory).unwrap_or_else(|_| directory.to_owned()));
    let manifest = versions(&schema);
    let manifest = manifest.ok_or_else(|| SchemaDiffError::Unversioned(schema.display().to_string()))?;
    let described = |version: &str| {
        let unknown =
            || SchemaDiffError::Unknown { version: version.to_owned(), versions: manifest.versions.clone() };
        let version = manifest.find(version).ok_or_else(unknown)?;
        let described = pkl::describe_within(&schema, packages, &Narrowing::to(version));
        described.map_err(|reason| SchemaDiffError::Unreadable { version: version.to_owned(), reason })
    };
    Ok(SchemaDiff::between(&described(from)?.resources, &described(to)?.resources))
}

/// The host of addresses that stand for the installed plugin of their name.
const INSTALLED_HOST: &str = "formwork.invalid";
/// The host of the catalogue of formae, the tool whose plugins' schemas Formwork reads. It publishes each schema under
/// the version of its plugin.
const HUB_HOST: &str = "hub.platform.engineering";
/// The domains that RFC 2606 reserves. Nothing can be published below them.
const RESERVED: [&str; 7] =
    ["localhost", "invalid", "test", "example", "example.com", "example.net", "example.org"];

/// Turns the package address that a schema's `PklProject` declares into one that can be resolved. An address in the
/// catalogue gets the plugin's version, and a placeholder on a reserved domain is redirected to the installed plugin.
fn resolvable_address(declared: &str, plugin: &str, version: &str) -> String {
    let host = declared.trim_start_matches("package://").split('/').next().unwrap_or_default();
    let is_below =
        |domain: &&str| host.strip_suffix(*domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'));
    match declared.rsplit_once('@') {
        // A checkout lacks the file from which a release takes its schema's version.
        Some((base, _)) if host == HUB_HOST => format!("{base}@{version}"),
        Some((_, own)) if host != INSTALLED_HOST && RESERVED.iter().any(is_below) => {
            format!("package://{INSTALLED_HOST}/pkl/{plugin}@{own}")
        }
        _ => declared.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_placeholder_is_replaced() {
        let installed = "package://formwork.invalid/pkl/files@0.1.0";
        for (declared, address) in [
            ("package://localhost/sftp@0.1.0", installed),
            ("package://pkl.example.com/a/b@0.1.0", installed),
            ("package://hub.platform.engineering/a@0.999.0", "package://hub.platform.engineering/a@2.0.0"),
        ] {
            assert_eq!(resolvable_address(declared, "files", "2.0.0"), address);
        }
        for declared in ["package://localhost:8443/a@0.1.0", "package://anexample.com/a@0.1.0", installed] {
            assert_eq!(resolvable_address(declared, "files", "2.0.0"), declared);
        }
    }
}
