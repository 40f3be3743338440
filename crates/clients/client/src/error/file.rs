//! Errors in reading a user's file.

use std::io;
use std::path::{Path, PathBuf};

/// The reason that a file cannot be used.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants and their fields")]
pub enum FileError {
    #[error("cannot read `{}`", path.display())]
    Read { path: PathBuf, source: io::Error },
    #[error("`{}` is empty", path.display())]
    Empty { path: PathBuf },
    #[error("`{}` is larger than the limit of {limit} bytes", path.display())]
    TooLarge { path: PathBuf, limit: u64 },
    #[error("`{}` is not a valid forma: {problem}", path.display())]
    JsonForma { path: PathBuf, problem: String },
    #[error("cannot read the project's id from `{}`: {problem}", path.display())]
    ProjectId { path: PathBuf, problem: String },
}

impl FileError {
    /// Creates the error for a file whose content is malformed.
    pub fn invalid(path: &Path, problem: String) -> Self {
        Self::Read { path: path.to_owned(), source: io::Error::new(io::ErrorKind::InvalidData, problem) }
    }
}
