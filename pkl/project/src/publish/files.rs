//! Collects the files of a project that go into its package.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use pkl_core::reader::PathPattern;

use super::PublishError;
use crate::archive::{ArchiveError, LARGEST_CONTENTS, MOST_ENTRIES};

/// How deep directories may nest.
const MAX_DEPTH: usize = 200;

/// Reads the files below a directory, keyed by relative path. A file is left out if a pattern of `exclude` matches its
/// path or its name. Links to directories are not followed.
///
/// # Errors
/// A file can't be read or is a link out of the directory, there are too many files, or a pattern is invalid.
pub(super) fn collect_files(
    root: &Path,
    exclude: &[String],
) -> Result<BTreeMap<String, Vec<u8>>, PublishError> {
    let pattern = |pattern: &String| {
        let invalid = |reason| PublishError::Pattern { pattern: pattern.clone(), reason };
        PathPattern::new(pattern).map_err(invalid)
    };
    let exclude = exclude.iter().map(pattern).collect::<Result<Vec<_>, _>>()?;
    let real = root.canonicalize().map_err(|source| unreadable(root, source))?;
    let mut collector = FileCollector { real: &real, exclude, files: BTreeMap::new(), bytes: 0 };
    collector.directory(root, "", 0)?;
    Ok(collector.files)
}

fn unreadable(path: &Path, source: std::io::Error) -> PublishError {
    PublishError::Read { path: path.to_owned(), source }
}

struct FileCollector<'a> {
    /// The project's directory, with symbolic links resolved.
    real: &'a Path,
    exclude: Vec<PathPattern>,
    files: BTreeMap<String, Vec<u8>>,
    /// The total size of the files so far.
    bytes: u64,
}

impl FileCollector<'_> {
    /// Collects a directory's files recursively. `prefix` is its path in the package.
    fn directory(&mut self, directory: &Path, prefix: &str, depth: usize) -> Result<(), PublishError> {
        if depth > MAX_DEPTH {
            return Err(PublishError::TooMany);
        }
        for entry in fs::read_dir(directory).map_err(|source| unreadable(directory, source))? {
            let entry = entry.map_err(|source| unreadable(directory, source))?;
            let path = entry.path();
            let kind = entry.file_type().map_err(|source| unreadable(&path, source))?;
            let name = entry
                .file_name()
                .into_string()
                .map_err(|_| unreadable(&path, std::io::Error::other("its name is not UTF-8")))?;
            let inner = format!("{prefix}{name}");
            // `kind` does not follow links, but `is_file` does: a link to a file is collected, and one to a
            // directory is not.
            if kind.is_dir() {
                self.directory(&path, &format!("{inner}/"), depth + 1)?;
            } else if !self.is_excluded(&inner, &name) && path.is_file() {
                self.file(&path, inner)?;
            }
        }
        Ok(())
    }

    fn is_excluded(&self, path: &str, name: &str) -> bool {
        self.exclude.iter().any(|pattern| pattern.matches(path) || pattern.matches(name))
    }

    /// Reads a file under the path `inner` of the package, unless it leads out of the project or exceeds a limit.
    fn file(&mut self, path: &Path, inner: String) -> Result<(), PublishError> {
        let real = path.canonicalize().map_err(|source| unreadable(path, source))?;
        if !real.starts_with(self.real) {
            return Err(PublishError::Link(path.to_owned()));
        }
        let length = real.metadata().map_err(|source| unreadable(path, source))?.len();
        self.bytes = self.bytes.saturating_add(length);
        if self.bytes > LARGEST_CONTENTS {
            return Err(ArchiveError::TooLarge { limit: LARGEST_CONTENTS }.into());
        }
        if self.files.len() == MOST_ENTRIES {
            return Err(PublishError::TooMany);
        }
        let bytes = fs::read(&real).map_err(|source| unreadable(path, source))?;
        self.files.insert(inner, bytes);
        Ok(())
    }
}
