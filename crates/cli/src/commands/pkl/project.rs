//! `pkl project resolve`, and helpers that load projects.

use super::evaluator;
use super::output::{write_file, write_stdout};
use crate::args::{PklHost, PklResolve};
use crate::error::PklError;
use formwork_client::files::normal;
use formwork_client::pkl::{Host, working_directory};
use formwork_client::project::definition::nearest_project;
use pkl_project::{LOCKFILE, PROJECT_FILE, Project};
use std::path::{Path, PathBuf};

const NONE_VISIBLE: &str = "No project visible to the working directory. Ensure there is a PklProject file in the workspace, or provide an explicit project directory as an argument.";

/// `pkl project resolve`: writes each project's lock file, and prints its path.
pub(super) fn resolve(arguments: &PklResolve) -> Result<(), PklError> {
    let host = evaluator::without_project(&arguments.host)?;
    for (root, project) in projects(&host, &arguments.host, &arguments.directories)? {
        let lockfile = host.resolve(project)?;
        let path = root.join(LOCKFILE);
        write_file(&path, lockfile.to_json().as_bytes())?;
        write_stdout("", format!("{}\n", path.display()).as_bytes())?;
    }
    Ok(())
}

/// Resolves the dependencies of the project in a directory, and writes its lock file.
///
/// # Errors
/// There is no project, or its dependencies cannot be resolved.
pub(crate) fn lock(directory: &Path) -> Result<(), PklError> {
    let host = evaluator::without_project(&PklHost::default())?;
    let root = normal(&working_directory(Some(directory))?);
    let lockfile = host.resolve(project(&host, &root)?)?;
    write_file(&root.join(LOCKFILE), lockfile.to_json().as_bytes())
}

/// The dependency names of the project in a directory.
///
/// # Errors
/// It can't be evaluated.
pub(crate) fn dependencies(directory: &Path) -> Result<Vec<String>, PklError> {
    let host = evaluator::without_project(&PklHost::default())?;
    let project = project(&host, &normal(&working_directory(Some(directory))?))?;
    Ok(project.dependencies.into_keys().collect())
}

/// Loads the projects in these directories or, if none is given, the working directory's project.
pub(super) fn projects(
    host: &Host,
    flags: &PklHost,
    directories: &[PathBuf],
) -> Result<Vec<(PathBuf, Project)>, PklError> {
    let working = working_directory(flags.working_dir.as_deref())?;
    let roots = if directories.is_empty() {
        let nearest = nearest_project(&working);
        vec![nearest.ok_or_else(|| PklError::NoProject(NONE_VISIBLE.to_owned()))?]
    } else {
        directories.iter().map(|directory| normal(&working.join(directory))).collect()
    };
    roots.into_iter().map(|root| project(host, &root).map(|project| (root, project))).collect()
}

fn project(host: &Host, root: &Path) -> Result<Project, PklError> {
    if !root.join(PROJECT_FILE).is_file() {
        let message = format!("Directory {} does not contain a PklProject file.", root.display());
        return Err(PklError::NoProject(message));
    }
    Ok(host.load_project(root)?)
}
