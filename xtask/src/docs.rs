//! Writes and checks the files that must match the code. The program in `xtask/generate` makes their texts.

use crate::{TaskError, cargo, root, workspace};
use std::fs;

/// Cargo's arguments for running the generator.
const GENERATE: [&str; 6] = ["run", "--quiet", "--locked", "--package", "xtask-generate", "--"];

/// Writes all generated documents.
pub(crate) fn write() -> Result<(), TaskError> {
    for (path, text) in generated()? {
        let full = root().join(&path);
        // Some of these files are compiled, and writing them again would rebuild their crates.
        if fs::read_to_string(&full).is_ok_and(|stored| stored == text) {
            continue;
        }
        if let Some(directory) = full.parent() {
            fs::create_dir_all(directory).map_err(|source| TaskError::File { path: path.clone(), source })?;
        }
        fs::write(&full, text).map_err(|source| TaskError::File { path, source })?;
    }
    Ok(())
}

/// Fails if a generated document is out of date.
pub(crate) fn check() -> Result<(), TaskError> {
    let stale: Vec<_> = generated()?
        .into_iter()
        .filter(|(path, text)| fs::read_to_string(root().join(path)).ok().as_deref() != Some(text))
        .map(|(path, _)| path)
        .collect();
    if stale.is_empty() { Ok(()) } else { Err(TaskError::Stale(stale)) }
}

/// Adds a version to the K8S plugin's table of kinds and fields.
pub(crate) fn kubernetes_table(arguments: &[&str]) -> Result<(), TaskError> {
    match arguments {
        [version] => cargo::run(&[&GENERATE[..], &["kubernetes-table", version]].concat()),
        [version, swagger] => {
            // The generator runs in the workspace's root.
            let swagger = std::path::absolute(swagger).map_err(TaskError::file(swagger))?;
            cargo::run(&[&GENERATE[..], &["kubernetes-table", version, &swagger.to_string_lossy()]].concat())
        }
        _ => Err(TaskError::Usage),
    }
}

/// The path and the expected text of every generated file.
fn generated() -> Result<Vec<(String, String)>, TaskError> {
    let printed = crate::output("cargo", &[&GENERATE[..], &["files"]].concat())?;
    let mut files: Vec<(String, String)> = serde_json::from_str(&printed)
        .map_err(|error| TaskError::Failed { command: "xtask-generate".into(), stderr: error.to_string() })?;
    let hack = workspace::features::hack_manifest(&workspace::members()?);
    files.push((workspace::features::HACK_MANIFEST.to_owned(), hack));
    Ok(files)
}
