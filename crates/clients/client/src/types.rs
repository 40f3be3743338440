//! Lists the resource types that Pkl code can use on this machine: those of its project's packages, and of all
//! installed plugins.

use crate::addresses::FORMAE;
use crate::context::Context;
use crate::error::{EvalError, SessionError};
use crate::pkl::Host;
use crate::project::definition::nearest_project;
use crate::session::plugins;
use crate::settings::{EvalOptions, ProjectOptions};
use formwork_plugin_host::InstalledSchema;
use formwork_type_catalog::{Catalog, PackageFiles};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The directory of each of a project's packages, by name; `None` for one that is not a directory of this machine.
pub type ProjectPackages = BTreeMap<String, Option<PathBuf>>;

/// The types of a project and of the installed plugins.
pub struct AvailableTypes {
    /// The types.
    pub catalog: Catalog,
    /// The packages of the project, if there is one, or why it cannot be loaded.
    pub project: Option<Result<ProjectPackages, EvalError>>,
    /// The catalog reads these, which may be in temporary directories.
    _installed: Vec<InstalledSchema>,
}

/// Finds the types that can be used in a directory, which need not be in a project. No plugin is started.
///
/// # Errors
/// The installed plugins cannot be listed.
pub fn available(context: &Context, directory: &Path) -> Result<AvailableTypes, SessionError> {
    let project = nearest_project(directory).map(|root| project_packages(context, &root));
    let none = ProjectPackages::new();
    let used = project.as_ref().and_then(|loaded| loaded.as_ref().ok()).unwrap_or(&none);
    let mut catalog = with_formae();
    // The first package of a name wins: the project's local ones, then installed plugins, then the project's remote
    // ones.
    for (name, directory) in used {
        if let Some(directory) = directory {
            catalog.add_package(name, PackageFiles::Directory(directory.clone()), true);
        }
    }
    let installed = plugins::schemas_where(context, &|name: &str| !catalog.packages().contains_key(name))?;
    for schema in &installed {
        let files = PackageFiles::Directory(schema.directory.clone());
        catalog.add_package(&schema.name, files, used.contains_key(&schema.name));
    }
    for name in used.keys() {
        catalog.add_package(name, PackageFiles::Elsewhere, true);
    }
    Ok(AvailableTypes { catalog, project, _installed: installed })
}

/// A catalog with only `@formae`, whose classes every schema refers to.
pub fn with_formae() -> Catalog {
    let mut catalog = Catalog::default();
    catalog.add_package(FORMAE, PackageFiles::Embedded(formwork_forma::package::files().collect()), false);
    catalog
}

/// The packages of the project in `root`, after its copies of schemas are restored.
///
/// # Errors
/// The project cannot be loaded.
pub fn project_packages(context: &Context, root: &Path) -> Result<ProjectPackages, EvalError> {
    let options = ProjectOptions { project_dir: Some(root.to_owned()), ..ProjectOptions::default() };
    Ok(packages_of(&Host::resolving(context, &EvalOptions::default(), &options)?))
}

/// The packages of a host's project.
pub(crate) fn packages_of(host: &Host) -> ProjectPackages {
    let directory = |declared: &pkl_project::DeclaredDependency| match declared {
        // A project can claim any directory as its own, so only one that has a `PklProject` counts.
        pkl_project::DeclaredDependency::Local(local) => {
            local.directory().filter(|directory| directory.join(pkl_project::PROJECT_FILE).is_file())
        }
        pkl_project::DeclaredDependency::Remote(_) => None,
    };
    let dependencies = host.project.iter().flat_map(|project| &project.dependencies);
    dependencies.map(|(name, declared)| (name.clone(), directory(declared))).collect()
}
