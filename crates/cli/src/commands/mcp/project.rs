//! The one project that an MCP server works in, and the paths that an assistant may name.

use crate::error::CommandError;
use crate::session::supervision::forbidden;
use formwork_client::files::extension;
use formwork_client::project::definition::nearest_project;
use formwork_client::project::rules;
use std::path::{Path, PathBuf};

fn canonical(path: &Path) -> Result<PathBuf, CommandError> {
    path.canonicalize().map_err(CommandError::reading(path))
}

/// The project's directory, without symbolic links. A client may start a server anywhere, even in the home directory, so
/// a directory outside a project counts only if it is named.
pub(super) fn root(named: Option<&Path>) -> Result<PathBuf, CommandError> {
    let directory = canonical(named.unwrap_or(Path::new(".")))?;
    if !directory.is_dir() {
        return Err(CommandError::Argument(format!("`{}` is not a directory", directory.display())));
    }
    nearest_project(&directory).or_else(|| named.map(|_| directory.clone())).ok_or_else(|| {
        CommandError::Argument(format!(
            "`{}` is not in a project. Run `formwork mcp DIRECTORY`, or create a project with `formwork init`",
            directory.display()
        ))
    })
}

/// The path of a source file, relative to the project. The error for a path outside is the same whether it exists or not.
pub(super) fn source(root: &Path, given: &str) -> Result<PathBuf, CommandError> {
    let path = root.join(given);
    // Judge a path that does not exist by its nearest ancestor that does.
    let nearest = path.ancestors().find_map(|ancestor| ancestor.canonicalize().ok());
    let is_dangling = path.is_symlink() && !path.exists();
    if is_dangling || !nearest.is_some_and(|existing| existing.starts_with(root)) {
        return Err(forbidden("the file is outside the project"));
    }
    let path = canonical(Path::new(given))?;
    let relative = path.strip_prefix(root).map_err(|_| forbidden("the file is outside the project"))?;
    if !path.is_file() || !matches!(extension(&path).as_deref(), Some("pkl" | "json" | "yaml" | "yml")) {
        return Err(CommandError::Argument("`file` must name a forma or a template".to_owned()));
    }
    // A nested project has its own rules, and its `formwork.json` could name another state.
    if path.ancestors().skip(1).take_while(|ancestor| *ancestor != root).any(is_project) {
        return Err(forbidden("the file is in another project, which needs a server of its own"));
    }
    // The path goes on a command line, where it must not look like a flag.
    Ok(if relative.as_os_str().as_encoded_bytes().starts_with(b"-") {
        Path::new(".").join(relative)
    } else {
        relative.to_owned()
    })
}

fn is_project(directory: &Path) -> bool {
    [pkl_project::PROJECT_FILE, "formwork.json"]
        .iter()
        .any(|name| directory.join(name).symlink_metadata().is_ok())
}

/// Fails if a rule is a link to a file that is not Pkl, since the rule's errors would quote it.
pub(super) fn check_rules_are_pkl(root: &Path) -> Result<(), CommandError> {
    let is_pkl = |path: &Path| extension(path).as_deref() == Some("pkl");
    let mut paths = rules::files_in(&root.join(rules::FOLDER))?.into_iter();
    if paths.any(|path| is_pkl(&path) && path.canonicalize().is_ok_and(|canonical| !is_pkl(&canonical))) {
        return Err(forbidden("a rule of the project is a link to a file that is not Pkl"));
    }
    Ok(())
}
