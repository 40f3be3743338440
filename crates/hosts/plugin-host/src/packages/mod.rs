//! The evaluators of a plugin's files, and the packages that they can import.
//!
//! `@formae` is always the built-in package, whatever version the schema's project pins. Other dependencies are those
//! of `schema/pkl/PklProject`, resolved in memory if needed. No file outside the evaluated directory is read.

mod joined;

use crate::installed::MANIFEST;
use crate::pkl;
use formwork_forma::mirror::FormaeMirror;
use formwork_forma::package::{PackageReader as BuiltIn, SCHEME};
use pkl_core::host::{Dependencies, ReadError, Resource, ResourceReader};
use pkl_core::reader::FileReader;
use pkl_core::{ErrorCode, Evaluator, EvaluatorBuilder, Limits, ModuleSource};
use pkl_project::{
    Offline, PROJECT_FILE, PackageReader, Packages, Project, ProjectDependencies, ProjectPackageReader,
};
use serde::Deserialize;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// The time limit of one evaluation.
const TIME: Duration = Duration::from_secs(120);
/// The memory limit of one evaluation, in bytes.
const MEMORY: usize = 2 << 30;
/// The file beside a schema's `PklProject` from which many plugins read their version. Their build writes it.
const VERSION_FILE: &str = "VERSION";

/// The source of the Pkl packages that schemas depend on. The default has `@formae` and nothing else.
#[derive(Clone)]
pub struct PackageSource(Arc<Packages>);

impl PackageSource {
    /// Takes packages from the cache and the client of `packages`.
    pub fn new(packages: Packages) -> Self {
        Self(Arc::new(packages.mirror(Arc::new(FormaeMirror::new()))))
    }

    /// An evaluator for the schema in a directory.
    pub(crate) fn evaluator(&self, directory: &Path) -> Evaluator {
        // A schema that imports only `@formae` works without a project, so an error waits until it matters.
        let project = if directory.join(PROJECT_FILE).is_file() {
            project(directory).map_err(|reason| format!("its `{PROJECT_FILE}` cannot be evaluated: {reason}"))
        } else {
            Err(format!("it has no `{PROJECT_FILE}` that declares dependencies"))
        };
        self.builder(directory, project).files(FileReader::below(directory)).build()
    }

    /// Configures an evaluator with packages, dependencies and limits, but no reader of files. An error in `project`
    /// is reported when a dependency is imported.
    fn builder(&self, directory: &Path, project: Result<Project, String>) -> EvaluatorBuilder {
        let no_project = project.as_ref().err().cloned();
        let declared = Arc::new(ProjectDependencies::new(Arc::clone(&self.0), project.ok()).resolving());
        let packages = PackageReader::new(Arc::clone(&self.0));
        let of_project = ProjectPackageReader::new(Arc::clone(&declared), FileReader::below(directory));
        let builder = Evaluator::builder()
            .module_reader(BuiltIn)
            .module_reader(packages.clone())
            .resource_reader(packages)
            .module_reader(of_project.clone())
            .resource_reader(of_project)
            .dependencies(SchemaDependencies { declared, no_project })
            .limits(Limits { time: Some(TIME), memory: MEMORY, ..Limits::default() });
        formwork_forma::library::add_to(builder)
    }
}

impl Default for PackageSource {
    fn default() -> Self {
        Self::new(Packages::new(Arc::new(Offline), None))
    }
}

impl fmt::Debug for PackageSource {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("PackageSource(…)")
    }
}

/// An evaluator for a file that depends on nothing but `@formae` and its own directory, such as a manifest.
pub(crate) fn standalone(directory: &Path) -> Evaluator {
    standalone_builder(directory).files(FileReader::below(directory)).build()
}

fn standalone_builder(directory: &Path) -> EvaluatorBuilder {
    PackageSource::default().builder(directory, Err("only `@formae` is available here".to_owned()))
}

/// The project of the schema in a directory.
///
/// # Errors
/// The reason why it cannot be evaluated.
pub(crate) fn project(directory: &Path) -> Result<Project, String> {
    let module = ModuleSource::file(directory.join(PROJECT_FILE)).map_err(|error| error.to_string())?;
    let files = FileReader::below(directory);
    let resources = WithVersion { files: files.clone(), schema: directory.to_owned() };
    let evaluator = standalone_builder(directory).module_reader(files).resource_reader(resources).build();
    pkl_project::load(&evaluator, &module).map_err(|error| crate::escape::shown(&error.to_string(), 1000))
}

/// The files of a schema, where a missing `VERSION` holds the version of the plugin's manifest.
struct WithVersion {
    files: FileReader,
    schema: PathBuf,
}

impl WithVersion {
    /// The version in the plugin's manifest, which is two directories above the schema.
    fn version(&self) -> Option<String> {
        #[derive(Deserialize)]
        struct Versioned {
            version: String,
        }
        let manifest = self.schema.parent()?.parent()?.join(MANIFEST);
        pkl::manifest::<Versioned>(&manifest).ok().map(|manifest| manifest.version)
    }
}

impl ResourceReader for WithVersion {
    fn scheme(&self) -> &str {
        ResourceReader::scheme(&self.files)
    }

    /// Reads a file, substituting the manifest's version for a missing `VERSION`.
    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        let is_version = pkl_core::reader::file_path(uri) == Some(self.schema.join(VERSION_FILE));
        match ResourceReader::read(&self.files, uri) {
            Ok(None) | Err(ReadError::NotFound) if is_version => {
                Ok(self.version().map(|version| Resource::Bytes(version.into_bytes().into())))
            }
            read => read,
        }
    }
}

/// The built-in `@formae`, and the other dependencies that the schema's project declares.
struct SchemaDependencies {
    declared: Arc<ProjectDependencies>,
    /// Why there is no project, if there is none.
    no_project: Option<String>,
}

impl Dependencies for SchemaDependencies {
    /// Resolves the dependency `@name`, as imported by the module at `base`, to a URI.
    fn locate(&self, base: &str, name: &str) -> Result<String, ReadError> {
        match &self.no_project {
            _ if name == SCHEME => Ok(format!("{SCHEME}:")),
            // Only the schema's own files need its project to find a dependency.
            Some(reason) if base.starts_with("file:") => {
                let message =
                    format!("Cannot find the dependency `{}`: {reason}.", crate::escape::shown(name, 80));
                Err(ReadError::Told { code: ErrorCode::NotFound, message, hint: None })
            }
            _ => self.declared.locate(base, name),
        }
    }
}
