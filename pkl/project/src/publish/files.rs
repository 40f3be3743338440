//! Collects the files of a project that go into its package.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use pkl_core::reader::PathPattern;
use walkdir::WalkDir;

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
    let real_root = root.canonicalize().map_err(|source| unreadable(root, source))?;
    let mut files = BTreeMap::new();
    let mut bytes = 0_u64;
    for entry in WalkDir::new(root).min_depth(1) {
        let entry = entry.map_err(|error| {
            let at = error.path().unwrap_or(root).to_owned();
            unreadable(&at, error.into_io_error().expect("only a followed link can form a loop"))
        })?;
        let path = entry.path();
        if entry.file_type().is_dir() && entry.depth() > MAX_DEPTH {
            return Err(PublishError::TooMany);
        }
        let inner = path.strip_prefix(root).unwrap_or(path).to_str();
        let inner = inner.ok_or_else(|| unreadable(path, std::io::Error::other("its name is not UTF-8")))?;
        let name = entry.file_name().to_string_lossy();
        // `is_file` follows links, so a link to a file is collected.
        if !path.is_file() || exclude.iter().any(|pattern| pattern.matches(inner) || pattern.matches(&name)) {
            continue;
        }
        let real = path.canonicalize().map_err(|source| unreadable(path, source))?;
        if !real.starts_with(&real_root) {
            return Err(PublishError::Link(path.to_owned()));
        }
        bytes = bytes.saturating_add(real.metadata().map_err(|source| unreadable(path, source))?.len());
        if bytes > LARGEST_CONTENTS {
            return Err(ArchiveError::TooLarge { limit: LARGEST_CONTENTS }.into());
        }
        if files.len() == MOST_ENTRIES {
            return Err(PublishError::TooMany);
        }
        files.insert(inner.to_owned(), fs::read(&real).map_err(|source| unreadable(path, source))?);
    }
    Ok(files)
}

fn unreadable(path: &Path, source: std::io::Error) -> PublishError {
    PublishError::Read { path: path.to_owned(), source }
}
