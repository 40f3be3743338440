//! Resolves dependency notation (`@name/path`) in the modules of a project and of packages.
//!
//! A local dependency is another project on this machine. A mirror supplies a package in place of a download.

use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use pkl_core::ErrorCode;
use pkl_core::host::{Dependencies, ReadError};
use pkl_core::reader::file_uri;

use crate::error::{error_with_message, lockfile_error, read_error};
use crate::lockfile::{LOCKFILE, Lockfile, Resolved};
use crate::packages::{Package, Packages};
use crate::project::{DeclaredDependency, Project};
use crate::uri::{CanonicalId, PACKAGE, PROJECT_PACKAGE, PackageId, PackageUri};

/// Receives the name of each local dependency that a mirror replaces, in order to warn the user.
pub type WarningSink = Arc<dyn Fn(&str) + Send + Sync>;

/// Maps dependency names to packages, for the modules of a project and for those of packages.
pub struct ProjectDependencies {
    packages: Arc<Packages>,
    project: Option<Project>,
    /// The local dependencies, direct and indirect, by their package ids.
    locals: HashMap<CanonicalId, Project>,
    lockfile: OnceLock<Result<Lockfile, ReadError>>,
    /// Whether a missing or outdated lockfile is replaced by a resolution in memory.
    resolves: bool,
    warnings: Option<WarningSink>,
    /// The dependencies that were warned of: once each.
    warned: Mutex<HashSet<String>>,
}

/// Where the files of a dependency are.
pub(crate) enum DependencyLocation {
    Package(Arc<Package>),
    Project(Directory),
}

/// The directory of a local dependency.
pub(crate) struct Directory(PathBuf);

impl Directory {
    /// The URI of a file in it; `None` if the path leads out.
    pub(crate) fn file_uri(&self, path: &str) -> Option<String> {
        if path.split('/').any(|part| part == "..") {
            return None;
        }
        file_uri(format!("{}{path}", self.0.display()).as_ref()).ok()
    }
}

impl ProjectDependencies {
    /// Resolves names against `project`, if there is one, and `packages`.
    pub fn new(packages: Arc<Packages>, project: Option<Project>) -> Self {
        let mut locals = HashMap::new();
        if let Some(project) = &project {
            collect_locals(project, &mut locals);
        }
        Self {
            packages,
            project,
            locals,
            lockfile: OnceLock::new(),
            resolves: false,
            warnings: None,
            warned: Mutex::default(),
        }
    }

    /// Sets the callback that is told of each local dependency that a mirror replaces.
    #[must_use]
    pub fn warnings(mut self, sink: WarningSink) -> Self {
        self.warnings = Some(sink);
        self
    }

    /// Resolves the dependencies in memory if `PklProject.deps.json` is missing or lacks one of them. No file is
    /// written, and the checksums that the file has still apply.
    #[must_use]
    pub fn resolving(mut self) -> Self {
        self.resolves = true;
        self
    }

    pub(crate) fn packages(&self) -> &Packages {
        &self.packages
    }

    fn project(&self) -> Result<&Project, ReadError> {
        self.project.as_ref().ok_or_else(ReadError::no_project)
    }

    /// The project's `PklProject.deps.json`, checked against what it declares.
    fn lockfile(&self) -> Result<&Lockfile, ReadError> {
        let project = self.project()?;
        self.lockfile.get_or_init(|| self.read_lockfile(project)).as_ref().map_err(Clone::clone)
    }

    /// Reads the lockfile, and checks that it covers each declared dependency. If `self.resolves`, a missing or
    /// outdated file is replaced by a resolution in memory.
    fn read_lockfile(&self, project: &Project) -> Result<Lockfile, ReadError> {
        let path = project.directory().ok_or_else(ReadError::no_project)?.join(LOCKFILE);
        let is_needed = |declared: &DeclaredDependency| match declared {
            DeclaredDependency::Remote(uri) => !self.packages.is_mirrored(&uri.id),
            DeclaredDependency::Local(_) => true,
        };
        let text = match std::fs::read_to_string(&path) {
            // No lockfile is needed if mirrors supply every dependency.
            Err(_) if !project.dependencies.values().any(is_needed) => return Ok(Lockfile::default()),
            Err(error) if self.resolves && error.kind() == std::io::ErrorKind::NotFound => {
                return self.resolve(project, &Lockfile::default());
            }
            read => read,
        };
        let uri = format!("file://{}", path.display());
        let lockfile = lockfile_error::read(
            &path,
            &uri,
            text.map(|text| Lockfile::parse(text.trim_start_matches('\u{feff}'))),
        )?;
        let mut declared = project.dependencies.iter();
        match declared.try_for_each(|(name, declared)| self.check(project, name, declared, &lockfile)) {
            Err(_) if self.resolves => self.resolve(project, &lockfile),
            checked => checked.map(|()| lockfile),
        }
    }

    /// Resolves the dependencies afresh. Where the same version is chosen again, its checksum from `pinned` is kept.
    fn resolve(&self, project: &Project, pinned: &Lockfile) -> Result<Lockfile, ReadError> {
        let mut lockfile = crate::resolve_with(&self.packages, project).map_err(|error| {
            let message = format!("Cannot resolve the dependencies of `{}`.\n{error}", project.file_uri);
            error_with_message(ErrorCode::Unreadable, message, None)
        })?;
        for (key, resolved) in &mut lockfile.resolved {
            if let (
                Resolved::Remote { id, checksum },
                Some(Resolved::Remote { id: old, checksum: Some(pin) }),
            ) = (resolved, pinned.resolved.get(key))
                && id == old
            {
                *checksum = Some(pin.clone());
            }
        }
        Ok(lockfile)
    }

    /// Checks that the lockfile has a dependency, in a version that is high enough.
    fn check(
        &self,
        project: &Project,
        name: &str,
        declared: &DeclaredDependency,
        lockfile: &Lockfile,
    ) -> Result<(), ReadError> {
        // A local project without a `package` has no entry. That is reported when a module imports from it.
        let Some(id) = declared_id(declared) else { return Ok(()) };
        if self.packages.is_mirrored(&id) || self.packages.replaces_local(name, &id) {
            return Ok(());
        }
        match lockfile.get(&id.canonical()) {
            None => Err(lockfile_error::unresolved(&id.to_string())),
            Some(resolved) if resolved.id().version().precedence(id.version()).is_lt() => {
                Err(lockfile_error::outdated(&project.file_uri, &id, resolved.id()))
            }
            Some(_) => Ok(()),
        }
    }

    /// Finds the files of a project's dependency: in a mirror, or else in the version or directory that the
    /// lockfile gives.
    pub(crate) fn place(&self, id: &PackageId) -> Result<DependencyLocation, ReadError> {
        let package = |id: &PackageId, checksum| {
            self.packages
                .package(id, checksum)
                .map(DependencyLocation::Package)
                .map_err(|error| read_error(&error))
        };
        if self.packages.is_mirrored(id) {
            return package(id, None);
        }
        match self.lockfile()?.get(&id.canonical()) {
            Some(Resolved::Remote { id, checksum }) => package(id, checksum.as_ref()),
            Some(Resolved::Local { path, .. }) => {
                let root = self.project()?.directory().ok_or_else(ReadError::no_project)?;
                Ok(DependencyLocation::Project(Directory(normal(&root.join(path)))))
            }
            None => Err(lockfile_error::unresolved(&id.project_uri())),
        }
    }

    /// The base URI of a dependency that a project declares.
    fn in_project(&self, project: &Project, name: &str) -> Result<String, ReadError> {
        let Some(declared) = project.dependencies.get(name) else {
            let message = format!(
                "Cannot find a dependency named `{name}`, because it is not declared in the current project.\n\nTo fix this, add it to the `dependencies` section of your `PklProject` file, and resolve your dependencies."
            );
            let detail = Box::new(pkl_core::Detail::UnknownDependency { name: name.into() });
            return Err(ReadError::Detailed { code: ErrorCode::NotFound, message, detail });
        };
        let Some(id) = declared_id(declared) else {
            let message = format!("Dependency `{name}` is a project that does not declare a `package`.");
            return Err(error_with_message(ErrorCode::NotFound, message, None));
        };
        if matches!(declared, DeclaredDependency::Local(_)) && self.packages.replaces_local(name, &id) {
            self.warn(name);
            return Ok(format!("{id}#"));
        }
        self.resolved_base_uri(&id)
    }

    /// Tells the warning sink that a mirror replaces a local dependency, once for each name.
    fn warn(&self, name: &str) {
        let mut warned = self.warned.lock();
        if let (Some(warn), true) = (&self.warnings, warned.insert(name.to_owned())) {
            warn(name);
        }
    }

    /// The base URI of a dependency: its own `package:` URI if it is mirrored, and otherwise the `projectpackage:` URI
    /// of the version in the lockfile.
    fn resolved_base_uri(&self, id: &PackageId) -> Result<String, ReadError> {
        if self.packages.is_mirrored(id) {
            return Ok(format!("{id}#"));
        }
        match self.lockfile()?.get(&id.canonical()) {
            Some(resolved) => Ok(format!("{}#", resolved.id().project_uri())),
            None => Err(lockfile_error::unresolved(&id.to_string())),
        }
    }
}

impl Dependencies for ProjectDependencies {
    /// Returns the base URI that `@name` stands for in the module at `base`.
    fn locate(&self, base: &str, name: &str) -> Result<String, ReadError> {
        let (scheme, _) = base.split_once(':').unwrap_or_default();
        let of_package = || {
            let package = base.split_once('#').map_or(base, |(package, _)| package);
            PackageUri::parse(package).map_err(|error| ReadError::InvalidUri(error.to_string()))
        };
        match scheme {
            // A package that was imported by its URI gets exactly the versions that its metadata names.
            PACKAGE => {
                let uri = of_package()?;
                let package = self.packages.package(&uri.id, uri.checksum.as_ref());
                let package = package.map_err(|error| read_error(&error))?;
                let found = in_package(&uri.id, &package, name)?;
                // The checksum is verified here and left out of the URI, so that a package has one URI for
                // all importers.
                if let Some(hash) = &found.checksum {
                    self.packages.package(&found.id, Some(hash)).map_err(|error| read_error(&error))?;
                }
                Ok(format!("{}#", found.id))
            }
            // A dependency of the project gets the versions in the project's lockfile.
            PROJECT_PACKAGE => {
                let id = of_package()?.id;
                // A local project declares its dependencies in its `PklProject`, and a package in its metadata.
                if let Some(project) = self.locals.get(&id.canonical())
                    && matches!(self.place(&id)?, DependencyLocation::Project(_))
                {
                    return match project.dependencies.get(name) {
                        Some(_) => self.in_project(project, name),
                        None => Err(undeclared(&id, name)),
                    };
                }
                match self.place(&id)? {
                    DependencyLocation::Package(package) => {
                        self.resolved_base_uri(&in_package(&id, &package, name)?.id)
                    }
                    DependencyLocation::Project(_) => Err(lockfile_error::unresolved(&id.to_string())),
                }
            }
            // Any other module belongs to the project itself.
            _ => {
                let project = self.project()?;
                self.in_project(project, name)
            }
        }
    }
}

/// Lets an evaluator use [`ProjectDependencies`] that the readers share.
pub(crate) struct Shared(pub(crate) Arc<ProjectDependencies>);

impl Dependencies for Shared {
    fn locate(&self, base: &str, name: &str) -> Result<String, ReadError> {
        self.0.locate(base, name)
    }
}

/// The URI of a dependency that a package declares.
fn in_package(id: &PackageId, package: &Package, name: &str) -> Result<PackageUri, ReadError> {
    let dependency = package.dependencies.get(name).ok_or_else(|| undeclared(id, name))?;
    dependency.package().map_err(|error| ReadError::InvalidUri(error.to_string()))
}

fn undeclared(id: &PackageId, name: &str) -> ReadError {
    let message =
        format!("Cannot find dependency named `{name}`, because it was not declared in package `{id}`.");
    error_with_message(ErrorCode::NotFound, message, None)
}

/// Adds a project's local dependencies to `locals`, recursively.
fn collect_locals(project: &Project, locals: &mut HashMap<CanonicalId, Project>) {
    for declared in project.dependencies.values() {
        if let (DeclaredDependency::Local(dependency), Some(id)) = (declared, declared_id(declared)) {
            locals.insert(id.canonical(), (**dependency).clone());
            collect_locals(dependency, locals);
        }
    }
}

/// The package that a dependency is, or would be published as.
fn declared_id(declared: &DeclaredDependency) -> Option<PackageId> {
    match declared {
        DeclaredDependency::Remote(uri) => Some(uri.id.clone()),
        DeclaredDependency::Local(project) => project.package.as_ref().and_then(|package| package.id().ok()),
    }
}

/// Removes `.` and `..` from an absolute path lexically, without following links.
pub fn normal(path: &std::path::Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for part in path.components() {
        match part {
            std::path::Component::CurDir => {}
            std::path::Component::ParentDir => {
                normal.pop();
            }
            part => normal.push(part),
        }
    }
    normal
}
