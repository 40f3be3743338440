//! A cache of syntax trees across commands, with one file for each directory that commands work in.
//!
//! The cache may be deleted at any time. A tree is used only for exactly the source that it was parsed from, and a file
//! that cannot be read or written is silently ignored.
//!
//! Only schemas and packages are cached. Any literal in the user's own modules may be a secret.

use crate::project::schemas;
use crate::settings::environment;
use formwork_files::{Flush, Mode};
use pkl_core::Evaluator;
use pkl_core::host::ModuleReader as _;
use pkl_core::reader::{FileReader, file_path};
use pkl_project::{ProjectDependencies, ProjectPackageReader, Sha256};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

/// The maximum size of a cache file that is read.
const MAX_BYTES: u64 = 128 << 20;
/// The time after its last write at which a cache file is removed.
const MAX_AGE: Duration = Duration::from_hours(30 * 24);
/// The extension of a cache file. Earlier releases wrote files without it, which also have the user's own modules.
const EXTENSION: &str = "shared";

/// The cache file of one directory.
#[derive(Clone, Debug)]
pub(super) struct TreeCache {
    path: PathBuf,
}

impl TreeCache {
    /// The cache for commands in a directory; `None` if the user has no cache directory.
    pub(super) fn from_directory(directory: &Path) -> Option<Self> {
        let name = Sha256::digest(directory.as_os_str().as_encoded_bytes());
        Some(Self {
            path: environment::cache()?.join("pkl-trees").join(name.as_str()).with_extension(EXTENSION),
        })
    }

    /// The content of the cache file; empty if it is missing or unusable.
    pub(super) fn text(&self) -> Vec<u8> {
        let is_usable = |found: &fs::Metadata| found.is_file() && found.len() <= MAX_BYTES;
        match fs::metadata(&self.path) {
            Ok(found) if is_usable(&found) => fs::read(&self.path).unwrap_or_default(),
            _ => Vec::new(),
        }
    }

    /// Stores the syntax trees of an evaluator's schemas and packages, if that is worthwhile. `installed` has the
    /// directories of schemas outside the project. Another command's file is replaced atomically.
    pub(super) fn keep(
        &self,
        evaluator: &Evaluator,
        dependencies: &Arc<ProjectDependencies>,
        installed: &[&Path],
    ) {
        let Some(directory) = self.path.parent() else { return };
        let reader = ProjectPackageReader::new(Arc::clone(dependencies), FileReader::new());
        // The URI of a module in a local dependency looks like that of a package.
        let is_wanted = |uri: &str| {
            let other = uri.starts_with("projectpackage:").then(|| reader.other_uri(uri)).flatten();
            is_shared(other.as_deref().unwrap_or(uri), installed)
        };
        if let Some(text) = evaluator.kept_of(&is_wanted) {
            // The next command tries again.
            let _ = fs::create_dir_all(directory)
                .and_then(|()| formwork_files::write(&self.path, &text, Mode::Private, Flush::Nothing));
        }
        remove_obsolete(directory);
    }
}

/// Whether a module belongs to a schema or a downloaded package.
fn is_shared(uri: &str, installed: &[&Path]) -> bool {
    let Some(path) = file_path(uri) else {
        return ["formae:", "package:", "projectpackage:"].iter().any(|scheme| uri.starts_with(scheme));
    };
    path.iter().any(|name| name == schemas::DIRECTORY)
        || installed.iter().any(|directory| path.starts_with(directory))
}

/// Removes the cache files of directories that are not in use, and temporary files left by killed processes.
fn remove_obsolete(directory: &Path) {
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        let written = entry.metadata().and_then(|found| found.modified());
        let age = written.ok().and_then(|at| SystemTime::now().duration_since(at).ok());
        if age.is_some_and(|age| age > MAX_AGE) {
            // Another process may have removed it already.
            let _ = fs::remove_file(entry.path());
        }
    }
}
