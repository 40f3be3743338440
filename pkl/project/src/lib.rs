//! Projects and packages of the Pkl language: definitions, resolution, the shared cache, archives.
//!
//! Decisions are separate from I/O. [`resolve()`] is a function of the packages' metadata, and [`Lockfile`] and
//! [`Metadata`] are plain data. Packages are downloaded and stored by [`Packages`], [`Cache`] and the host's
//! [`Client`]. [`attach`] gives an evaluator a [`PackageReader`], a [`ProjectPackageReader`] and
//! [`ProjectDependencies`].

pub mod archive;
mod cache;
mod client;
mod contents;
mod dependencies;
mod error;
mod load;
mod lockfile;
mod metadata;
mod module_path;
mod packages;
mod project;
mod publish;
mod readers;
mod resolve;
mod settings;
mod uri;
mod version;

pub use cache::{Cache, Part};
pub use client::{Client, FetchError, Offline, Rewrite, Rewriting};
pub use contents::{Contents, MemoryContents};
pub use dependencies::{ProjectDependencies, WarningSink, normal};
pub use load::{LoadError, load};
pub use lockfile::{LOCKFILE, Lockfile, LockfileError, Resolved};
pub use metadata::{Checksums, Dependency, Metadata};
pub use module_path::{ModulePath, ModulePathError};
pub use packages::{Mirror, Mirrored, Note, NoteSink, Package, PackageError, Packages};
pub use project::{DeclaredDependency, PROJECT_FILE, Package as PackageInfo, Project};
pub use publish::{Artifacts, Publication, PublishError, publish};
pub use readers::{PackageReader, ProjectPackageReader, WebReader};
pub use resolve::{PackageSummary, ResolveError, Source, resolve};
pub use settings::{ExternalReader, HeaderValues, Http, Proxy, Settings, Time};
pub use uri::{AssetUri, CanonicalId, PackageId, PackageUri, Sha256, UriError};
pub use version::Version;

use pkl_core::EvaluatorBuilder;
use pkl_core::reader::FileReader;
use std::sync::Arc;

/// Registers the readers for packages, project dependencies and `http(s):` with an evaluator, and the resolution of
/// `@name` imports. The files of local dependencies are read through `files`.
#[must_use]
pub fn attach(
    builder: EvaluatorBuilder,
    dependencies: Arc<ProjectDependencies>,
    packages: &Arc<Packages>,
    files: FileReader,
) -> EvaluatorBuilder {
    let package = PackageReader::new(Arc::clone(packages));
    let project = ProjectPackageReader::new(Arc::clone(&dependencies), files);
    let https = WebReader::https(Arc::clone(packages));
    let http = WebReader::http(Arc::clone(packages));
    builder
        .module_reader(package.clone())
        .resource_reader(package)
        .module_reader(project.clone())
        .resource_reader(project)
        .module_reader(https.clone())
        .resource_reader(https)
        .module_reader(http.clone())
        .resource_reader(http)
        .dependencies(dependencies::Shared(dependencies))
}

/// Resolves a project's dependencies from the packages' metadata. Packages that a [`Mirror`] supplies are left out.
///
/// # Errors
/// A package's metadata cannot be loaded.
pub fn resolve_with(packages: &Packages, project: &Project) -> Result<Lockfile, ResolveError<PackageError>> {
    resolve(project, &mut FromPackages(packages))
}

/// Supplies the resolver with metadata from the cache or the network.
struct FromPackages<'a>(&'a Packages);

impl Source for FromPackages<'_> {
    type Error = PackageError;

    /// Loads a package's dependencies and checksum. Returns `None` for a mirrored package, which is never locked.
    fn dependencies(&mut self, package: &PackageUri) -> Result<Option<PackageSummary>, PackageError> {
        if self.0.is_mirrored(&package.id) {
            return Ok(None);
        }
        let (metadata, checksum) = self.0.metadata(&package.id, package.checksum.as_ref())?;
        Ok(Some(PackageSummary { dependencies: metadata.dependencies.clone(), checksum }))
    }
}
