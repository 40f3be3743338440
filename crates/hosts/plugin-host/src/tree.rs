//! Walks the files of a schema's directory.

use std::fs::{self, DirEntry, FileType};
use std::io;
use std::path::{Path, PathBuf};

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

/// Visits every entry below a directory, except directories, with its relative path. Links are not followed.
///
/// # Errors
/// [`WalkError`], or the first error that `visit` returns.
pub(crate) fn walk<E: From<WalkError>>(
    directory: &Path,
    visit: &mut dyn FnMut(&Path, &DirEntry, FileType) -> Result<(), E>,
) -> Result<(), E> {
    walk_below(directory, Path::new(""), 0, visit)
}

/// Walks the subdirectory `within`, which is `depth` levels below `root`.
fn walk_below<E: From<WalkError>>(
    root: &Path,
    within: &Path,
    depth: usize,
    visit: &mut dyn FnMut(&Path, &DirEntry, FileType) -> Result<(), E>,
) -> Result<(), E> {
    if depth > MAX_DEPTH {
        return Err(WalkError::TooDeep.into());
    }
    let directory = root.join(within);
    let failed = |path: PathBuf| move |source| E::from(WalkError::Read { path, source });
    for entry in fs::read_dir(&directory).map_err(failed(directory.clone()))? {
        let entry = entry.map_err(failed(directory.clone()))?;
        let inner = within.join(entry.file_name());
        let kind = entry.file_type().map_err(failed(entry.path()))?;
        if kind.is_dir() {
            walk_below(root, &inner, depth + 1, visit)?;
        } else {
            visit(&inner, &entry, kind)?;
        }
    }
    Ok(())
}
