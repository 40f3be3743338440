//! The evaluator's readers for `package:`, `projectpackage:`, `https:` and `http:` URIs.

use std::sync::Arc;

use pkl_core::host::{Listed, ModuleReader, ReadError, Resource, ResourceReader};
use pkl_core::reader::FileReader;

use crate::contents::Contents;
use crate::dependencies::{DependencyLocation, ProjectDependencies};
use crate::error::web_error;
use crate::packages::Packages;
use crate::uri::{AssetUri, PACKAGE, PROJECT_PACKAGE};

/// The longest module or resource of the web that is read.
const LONGEST_DOCUMENT: u64 = 64 << 20;

/// `package:`: files of packages.
#[derive(Clone)]
pub struct PackageReader {
    packages: Arc<Packages>,
}

impl PackageReader {
    /// Reads from these packages.
    pub fn new(packages: Arc<Packages>) -> Self {
        Self { packages }
    }

    /// Loads the package of a URI, and returns its files with the path that the URI names in it.
    fn open(&self, uri: &str) -> Result<(Arc<dyn Contents>, String), ReadError> {
        let asset = AssetUri::parse(uri).map_err(|error| ReadError::InvalidUri(error.to_string()))?;
        let package = self.packages.package(&asset.package.id, asset.package.checksum.as_ref());
        let package = package.map_err(|error| crate::error::read_error(&error))?;
        Ok((Arc::clone(&package.contents), asset.path))
    }
}

/// `projectpackage:`: files of a project's dependencies.
#[derive(Clone)]
pub struct ProjectPackageReader {
    dependencies: Arc<ProjectDependencies>,
    files: FileReader,
}

impl ProjectPackageReader {
    /// Reads from these dependencies, local ones through `files`.
    pub fn new(dependencies: Arc<ProjectDependencies>, files: FileReader) -> Self {
        Self { dependencies, files }
    }

    /// Locates the dependency of a URI, and returns it with the path that the URI names in it.
    fn open(&self, uri: &str) -> Result<(DependencyLocation, String), ReadError> {
        let asset = AssetUri::parse(uri).map_err(|error| ReadError::InvalidUri(error.to_string()))?;
        let place = self.dependencies.place(&asset.package.id)?;
        Ok((place, asset.path))
    }
}

/// Decodes a module's bytes as UTF-8.
pub(crate) fn text(bytes: Vec<u8>) -> Result<String, ReadError> {
    String::from_utf8(bytes).map_err(|error| ReadError::Failed(error.to_string()))
}

/// Reads a module's text, and fails if the path is a directory.
fn read_module(contents: &dyn Contents, path: &str) -> Result<String, ReadError> {
    // `Contents::read` would return a directory's listing as if it were a file.
    match contents.list(&format!("{}/", path.trim_end_matches('/'))) {
        Ok(_) => Err(ReadError::Failed("IOException: Is a directory".to_owned())),
        Err(_) => text(contents.read(path)?),
    }
}

impl ModuleReader for PackageReader {
    fn scheme(&self) -> &'static str {
        PACKAGE
    }

    /// The canonical URI of a module whose package a mirror (the host's own copy) supplies.
    fn other_uri(&self, uri: &str) -> Option<String> {
        self.packages.canonical_uri(&AssetUri::parse(uri).ok()?)
    }

    fn read(&self, uri: &str) -> Result<String, ReadError> {
        let (contents, path) = self.open(uri)?;
        read_module(&*contents, &path)
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        let (contents, path) = self.open(uri)?;
        contents.list(&path)
    }
}

impl ResourceReader for PackageReader {
    fn scheme(&self) -> &'static str {
        PACKAGE
    }

    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        let (contents, path) = self.open(uri)?;
        optional_resource(contents.read(&path))
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        ModuleReader::list(self, uri)
    }
}

/// Wraps bytes as a resource, and turns "not found" into `None`.
fn optional_resource(read: Result<Vec<u8>, ReadError>) -> Result<Option<Resource>, ReadError> {
    match read {
        Ok(bytes) => Ok(Some(Resource::Bytes(bytes.into()))),
        Err(ReadError::NotFound) => Ok(None),
        Err(error) => Err(error),
    }
}

impl ModuleReader for ProjectPackageReader {
    fn scheme(&self) -> &'static str {
        PROJECT_PACKAGE
    }

    /// A second URI of the same module: its `file:` URI in a local dependency, or its canonical URI in a mirror.
    fn other_uri(&self, uri: &str) -> Option<String> {
        match self.open(uri).ok()? {
            (DependencyLocation::Project(directory), path) => directory.file_uri(&path),
            (DependencyLocation::Package(_), _) => {
                self.dependencies.packages().canonical_uri(&AssetUri::parse(uri).ok()?)
            }
        }
    }

    fn read(&self, uri: &str) -> Result<String, ReadError> {
        match self.open(uri)? {
            (DependencyLocation::Package(package), path) => read_module(&*package.contents, &path),
            (DependencyLocation::Project(directory), path) => {
                ModuleReader::read(&self.files, &directory.file_uri(&path).ok_or(ReadError::NotFound)?)
            }
        }
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        match self.open(uri)? {
            (DependencyLocation::Package(package), path) => package.contents.list(&path),
            (DependencyLocation::Project(directory), path) => {
                ModuleReader::list(&self.files, &directory.file_uri(&path).ok_or(ReadError::NotFound)?)
            }
        }
    }
}

impl ResourceReader for ProjectPackageReader {
    fn scheme(&self) -> &'static str {
        PROJECT_PACKAGE
    }

    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        match self.open(uri)? {
            (DependencyLocation::Package(package), path) => optional_resource(package.contents.read(&path)),
            (DependencyLocation::Project(directory), path) => {
                let Some(file) = directory.file_uri(&path) else { return Ok(None) };
                let resource = ResourceReader::read(&self.files, &file)?;
                // The Pkl program sees the `file:` URI of the resource, not the `projectpackage:` one.
                Ok(resource.map(|resource| match resource {
                    Resource::Bytes(bytes) => {
                        Resource::Found { uri: file.replacen("file://", "file:", 1).into(), bytes }
                    }
                    other => other,
                }))
            }
        }
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        ModuleReader::list(self, uri)
    }
}

/// `https:` or `http:`: modules and resources of the web.
#[derive(Clone)]
pub struct WebReader {
    scheme: &'static str,
    packages: Arc<Packages>,
}

impl WebReader {
    /// A reader of `https:` URIs, which uses the HTTP client of `packages`.
    pub fn https(packages: Arc<Packages>) -> Self {
        Self { scheme: "https", packages }
    }

    /// A reader of `http:` URIs, which uses the HTTP client of `packages`.
    pub fn http(packages: Arc<Packages>) -> Self {
        Self { scheme: "http", packages }
    }
}

impl ModuleReader for WebReader {
    fn scheme(&self) -> &str {
        self.scheme
    }

    fn read(&self, uri: &str) -> Result<String, ReadError> {
        let fetched = self.packages.fetch(uri, LONGEST_DOCUMENT);
        text(fetched.map_err(|error| web_error("loading module", uri, &error))?)
    }
}

impl ResourceReader for WebReader {
    fn scheme(&self) -> &str {
        self.scheme
    }

    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        match self.packages.fetch(uri, LONGEST_DOCUMENT) {
            Ok(bytes) => Ok(Some(Resource::Bytes(bytes.into()))),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(web_error("reading resource", uri, &error)),
        }
    }
}
