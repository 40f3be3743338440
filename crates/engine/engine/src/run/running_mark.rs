//! Shows the plugins that an operation is running, so that they keep its providers.
//!
//! The mark is a lock on a file. Unlike a last call to each plugin, it also ends when this process is killed.

use formwork_core_model::OperationId;
use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

/// A locked file that is named after an operation. It is removed when dropped; after a kill, by the recovery's mark.
pub(crate) struct RunningMark {
    path: PathBuf,
    _lock: File,
}

impl RunningMark {
    pub(crate) fn create(directory: &Path, operation: &OperationId) -> io::Result<Self> {
        DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
        let path = directory.join(operation.as_str());
        let file = File::options().read(true).append(true).create(true).open(&path)?;
        // The lock is shared, because a stalled process may still have the operation's earlier mark.
        file.lock_shared()?;
        Ok(Self { path, _lock: file })
    }
}

impl Drop for RunningMark {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}
