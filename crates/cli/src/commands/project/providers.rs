//! Removes the plugins of providers from a project.

use super::update;
use crate::error::CommandError;
use formwork_client::error::SchemaError;
use formwork_client::project::definition;
use pkl_project::PROJECT_FILE;
use std::path::Path;

/// Removes a plugin from the project in `root`, and returns the message for the user.
///
/// # Errors
/// The same as [`pin`](super::pin).
pub(crate) fn unpin(root: &Path, name: &str) -> Result<String, CommandError> {
    let path = root.join(PROJECT_FILE);
    let before = formwork_diagnostics::text::read(&path).map_err(SchemaError::reading(&path))?;
    if !definition::imported_copies(&before).contains(name) {
        return Ok(String::new());
    }
    if !remove_dependency(root, name)? {
        return Ok(format!(
            "Remove `{name}` from the dependencies in {PROJECT_FILE}, and run `formwork init`.\n"
        ));
    }
    refresh(root)?;
    Ok(format!(
        "Removed `{name}` from {PROJECT_FILE}. Remove its imports and its targets from your formae.\n"
    ))
}

/// Removes the line that imports a copied schema. Returns false, and changes nothing, if the import is written otherwise.
///
/// # Errors
/// The `PklProject` cannot be read or written.
pub(crate) fn remove_dependency(root: &Path, name: &str) -> Result<bool, CommandError> {
    let path = root.join(PROJECT_FILE);
    let before = formwork_diagnostics::text::read(&path).map_err(SchemaError::reading(&path))?;
    let entry = definition::dependency(name);
    let text: String = before.split_inclusive('\n').filter(|line| line.trim() != entry).collect();
    if definition::imported_copies(&text).contains(name) {
        return Ok(false);
    }
    formwork_files::rewrite(&path, text.as_bytes()).map_err(SchemaError::writing(&path))?;
    Ok(true)
}

/// Restores the schemas of the project in `root`, and updates its lock files.
///
/// # Errors
/// The same as [`pin`](super::pin).
pub(crate) fn refresh(root: &Path) -> Result<(), CommandError> {
    update(root, &[], false, &[]).map(drop)
}
