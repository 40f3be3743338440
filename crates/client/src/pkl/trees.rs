//! A cache of syntax trees across commands, with one file for each directory that commands work in.
//!
//! The cache may be deleted at any time. A tree is used only for exactly the source that it was parsed from, and a file
//! that cannot be read or written is silently ignored.

use crate::settings::environment;
use formwork_files::{Flush, Mode};
use pkl_core::Evaluator;
use pkl_project::Sha256;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

/// The maximum size of a cache file that is read.
const MAX_BYTES: u64 = 128 << 20;
/// The time after its last write at which a cache file is removed.
const MAX_AGE: Duration = Duration::from_secs(30 * 24 * 3600);

/// The cache file of one directory.
#[derive(Clone, Debug)]
pub(super) struct TreeCache {
    path: PathBuf,
}

impl TreeCache {
    /// The cache for commands in a directory; `None` if the user has no cache directory.
    pub(super) fn of(directory: &Path) -> Option<Self> {
        let name = Sha256::of(directory.as_os_str().as_encoded_bytes());
        Some(Self { path: environment::cache()?.join("pkl-trees").join(name.as_str()) })
    }

    /// The content of the cache file; empty if it is missing or unusable.
    pub(super) fn text(&self) -> Vec<u8> {
        let is_usable = |found: &fs::Metadata| found.is_file() && found.len() <= MAX_BYTES;
        match fs::metadata(&self.path) {
            Ok(found) if is_usable(&found) => fs::read(&self.path).unwrap_or_default(),
            _ => Vec::new(),
        }
    }

    /// Stores an evaluator's syntax trees, if that is worthwhile. Another command's file is replaced atomically.
    pub(super) fn keep(&self, evaluator: &Evaluator) {
        if let (Some(text), Some(directory)) = (evaluator.kept(), self.path.parent()) {
            let written = || {
                fs::create_dir_all(directory)?;
                formwork_files::write(&self.path, &text, Mode::Private, Flush::Nothing)
            };
            if written().is_ok() {
                remove_expired(directory);
            }
        }
    }
}

/// Removes the cache files of directories that are not in use, and temporary files left by killed processes.
fn remove_expired(directory: &Path) {
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        let written = entry.metadata().and_then(|found| found.modified());
        let age = written.ok().and_then(|at| SystemTime::now().duration_since(at).ok());
        if age.is_some_and(|age| age > MAX_AGE) {
            // Another process may have removed it already.
            let _ = fs::remove_file(entry.path());
        }
    }
}
