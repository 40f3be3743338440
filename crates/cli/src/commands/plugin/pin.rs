//! Compares a plugin's archives with the lock of the current project, and records them in it.

use crate::commands::project;
use crate::context::context;
use crate::error::{CommandError, PluginError};
use formwork_client::project::definition::{imported_copies, nearest_project};
use formwork_client::project::lock::{FILE, Lock, LockedPlugin};
use formwork_client::project::schemas;
use formwork_plugin_host::{PublishedArchive, PublishedArchives, this_platform};
use pkl_project::PROJECT_FILE;
use std::path::{Path, PathBuf};

/// The project that the working directory is in, if there is one, and its lock.
///
/// # Errors
/// The lock cannot be read.
pub(crate) fn current_project() -> Result<Option<(PathBuf, Lock)>, CommandError> {
    let here = std::env::current_dir().map_err(CommandError::reading("."))?;
    let Some(root) = nearest_project(&here) else { return Ok(None) };
    let lock = Lock::read(&root)?.unwrap_or_default();
    Ok(Some((root, lock)))
}

/// The archives of a plugin that is installed from a path: this platform's, if the file is one with this checksum.
pub(super) fn archives_at(path: &Path, sha256: Option<String>) -> PublishedArchives {
    let url = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    sha256.map(|sha256| (this_platform(), PublishedArchive { url, sha256 })).into_iter().collect()
}

/// The locked archives, and the published ones for other platforms. Fails if the two differ for a platform.
pub(super) fn merged(
    mut locked: PublishedArchives,
    published: PublishedArchives,
) -> Result<PublishedArchives, PluginError> {
    for (platform, archive) in published {
        let kept = locked.entry(platform).or_insert_with(|| archive.clone());
        if kept.sha256 != archive.sha256 {
            let locked = kept.sha256.clone();
            return Err(PluginError::Changed { place: archive.url, locked, found: archive.sha256 });
        }
    }
    Ok(locked)
}

/// Adds an installed plugin to the project in `root` with this entry in its lock, and returns the message for the user.
pub(super) async fn record(root: &Path, name: &str, entry: LockedPlugin) -> Result<String, CommandError> {
    let platforms: Vec<&str> = entry.archives.keys().map(String::as_str).collect();
    let extent = if platforms.is_empty() {
        "by its schema".to_owned()
    } else {
        format!("for {}", platforms.join(", "))
    };
    let old = Lock::read(root)?.unwrap_or_default();
    let definition = formwork_diagnostics::text::read(root.join(PROJECT_FILE)).unwrap_or_default();
    let is_used =
        imported_copies(&definition).contains(name) && old.version(name) == Some(entry.version.as_str());
    let entries = [(name.to_owned(), entry)];
    let advice = if is_used {
        // Only the checksums can change, so the project's other plugins need not be installed yet.
        let new = old.clone().with(&entries);
        if new != old {
            new.write(root)?;
        }
        // The next evaluation restores the schemas too, and reports a missing plugin.
        let _ = schemas::restore(&context(), root);
        String::new()
    } else {
        project::pin(root, &entries).await?
    };
    Ok(format!("locked it in {FILE} {extent}\n{advice}"))
}
