//! One Pkl evaluator for the schemas of several plugins. It checks an extract.

use super::{MEMORY, PackageSource, SchemaDependencies, TIME, project};
use crate::pkl::directory_uri;
use formwork_forma::extract::write::SCHEME as EXTRACT;
use formwork_forma::package::{PackageReader as BuiltIn, SCHEME};
use pkl_core::host::{Dependencies, Listed, ModuleReader, ReadError, Resource, ResourceReader};
use pkl_core::reader::FileReader;
use pkl_core::{Evaluator, EvaluatorBuilder, Limits};
use pkl_project::{PackageReader, ProjectDependencies, ProjectPackageReader};
use std::path::Path;
use std::sync::Arc;

impl PackageSource {
    /// An evaluator in which an extract imports the schemas in these directories by these names.
    pub(crate) fn joined<'a>(&self, schemas: impl Iterator<Item = (&'a str, &'a Path)>) -> EvaluatorBuilder {
        let mut files = Vec::new();
        let mut of_projects = Vec::new();
        let mut all = Vec::new();
        // Each schema has its own dependencies, and readers that are confined to its directory.
        for (name, directory) in schemas {
            let project = project(directory);
            let no_project = project.as_ref().err().cloned();
            let declared = Arc::new(ProjectDependencies::new(Arc::clone(&self.0), project.ok()).resolving());
            files.push(FileReader::below(directory));
            of_projects.push(ProjectPackageReader::new(Arc::clone(&declared), FileReader::below(directory)));
            let dependencies = SchemaDependencies { declared, no_project };
            all.push(Schema { name: name.to_owned(), uri: directory_uri(directory), dependencies });
        }
        let packages = PackageReader::new(Arc::clone(&self.0));
        // Combine the schemas' readers into one for each URI scheme.
        let files = AnyOf("file", files);
        let of_projects = AnyOf("projectpackage", of_projects);
        let builder = Evaluator::builder()
            .module_reader(BuiltIn)
            .module_reader(packages.clone())
            .resource_reader(packages)
            .module_reader(files.clone())
            .resource_reader(files)
            .module_reader(of_projects.clone())
            .resource_reader(of_projects)
            .dependencies(Schemas(all))
            .limits(Limits { time: Some(TIME), memory: MEMORY, ..Limits::default() });
        formwork_forma::library::add_to(builder)
    }
}

struct Schema {
    name: String,
    /// The URI of its directory, with a slash at its end.
    uri: String,
    dependencies: SchemaDependencies,
}

struct Schemas(Vec<Schema>);

impl Dependencies for Schemas {
    /// Resolves the dependency `@name`, as imported by the module at `base`, to a URI.
    fn locate(&self, base: &str, name: &str) -> Result<String, ReadError> {
        if name == SCHEME {
            return Ok(format!("{SCHEME}:"));
        }
        // The extract itself imports each schema by its plugin's name.
        if base.starts_with(EXTRACT) {
            let schema = self.0.iter().find(|schema| schema.name == name).ok_or(ReadError::NotFound)?;
            return Ok(schema.uri.trim_end_matches('/').to_owned());
        }
        // A schema's own file sees only that schema's dependencies. A module in a package may belong to any
        // schema.
        let asking =
            self.0.iter().filter(|schema| !base.starts_with("file:") || base.starts_with(&schema.uri));
        first(asking.map(|schema| schema.dependencies.locate(base, name)))
    }
}

/// Several readers of one scheme. The first to succeed provides the result.
#[derive(Clone)]
struct AnyOf<R>(&'static str, Vec<R>);

/// The first success, or else the last error.
fn first<T>(answers: impl Iterator<Item = Result<T, ReadError>>) -> Result<T, ReadError> {
    let mut error = ReadError::NotFound;
    for answer in answers {
        match answer {
            Ok(value) => return Ok(value),
            Err(failed) => error = failed,
        }
    }
    Err(error)
}

impl<R: ModuleReader> ModuleReader for AnyOf<R> {
    fn scheme(&self) -> &str {
        self.0
    }

    fn read(&self, uri: &str) -> Result<String, ReadError> {
        first(self.1.iter().map(|reader| reader.read(uri)))
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        first(self.1.iter().map(|reader| reader.list(uri)))
    }
}

impl<R: ResourceReader> ResourceReader for AnyOf<R> {
    fn scheme(&self) -> &str {
        self.0
    }

    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        first(self.1.iter().map(|reader| reader.read(uri)))
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        first(self.1.iter().map(|reader| reader.list(uri)))
    }
}
