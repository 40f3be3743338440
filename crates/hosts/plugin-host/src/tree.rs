//! Walks the files of a schema's directory.

use std::io;
use std::path::{Path, PathBuf};
use walkdir::{FileType, WalkDir};

/// The maximum number of files in a schema.
pub(crate) const MAX_FILES: usize = 20_000;
/// The maximum nesting depth of its directories.
const MAX_DEPTH: usize = 16;
/// The depth limit, as error messages state it.
pub(crate) const TOO_DEEP: &str = "16 levels of directories";

/// Why a directory cannot be walked.
#[derive(Debug)]
pub(crate) enum WalkError {
    /// An entry cannot be read.
    Read { path: PathBuf, source: io::Error },
    /// Its depth exceeds [`MAX_DEPTH`].
    TooDeep,
}

/// Visits every entry below a directory, except directories, with its relative path, its full path and its type.
/// Links are not followed.
///
/// # Errors
/// [`WalkError`], or the first error that `visit` returns.
pub(crate) fn walk<E: From<WalkError>>(
    directory: &Path,
    visit: &mut dyn FnMut(&Path, &Path, FileType) -> Result<(), E>,
) -> Result<(), E> {
    for entry in WalkDir::new(directory).min_depth(1) {
        let entry = entry.map_err(|error| WalkError::Read {
            path: error.path().unwrap_or(directory).to_owned(),
            source: error.into_io_error().expect("only a followed link can form a loop"),
        })?;
        let path = entry.path();
        if !entry.file_type().is_dir() {
            visit(path.strip_prefix(directory).unwrap_or(path), path, entry.file_type())?;
        } else if entry.depth() > MAX_DEPTH {
            return Err(WalkError::TooDeep.into());
        }
    }
    Ok(())
}

/// The relative paths of all that [`walk`] visits.
pub(crate) fn files(directory: &Path) -> Result<Vec<PathBuf>, WalkError> {
    let mut files = Vec::new();
    walk::<WalkError>(directory, &mut |within, _, _| {
        files.push(within.to_owned());
        Ok(())
    })?;
    Ok(files)
}
