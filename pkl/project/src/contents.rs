//! Access to a package's files by path, whether they are in memory or in an archive.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use pkl_core::host::{Listed, ReadError};

/// The largest file of a package that is read.
pub(crate) const LARGEST_FILE: u64 = 64 << 20;

/// The files of a package. Paths begin with a slash.
pub trait Contents: Send + Sync {
    /// A file's bytes, or the names in a directory, a line each.
    ///
    /// # Errors
    /// The path does not exist, or cannot be read.
    fn read(&self, path: &str) -> Result<Vec<u8>, ReadError>;

    /// Lists a directory, whose path ends with a slash.
    ///
    /// # Errors
    /// The path does not exist, or cannot be read.
    fn list(&self, path: &str) -> Result<Vec<Listed>, ReadError>;
}

/// Formats a directory's entries as a Pkl program reads them: sorted names, one on each line.
pub(crate) fn names(mut listed: Vec<Listed>) -> Vec<u8> {
    listed.sort_by(|one, other| one.name.cmp(&other.name));
    listed.into_iter().flat_map(|listed| [listed.name, "\n".to_owned()]).collect::<String>().into_bytes()
}

/// Lists the directory `path` in a map whose keys are file paths without a leading slash.
pub(crate) fn list_paths<T>(files: &BTreeMap<String, T>, path: &str) -> Result<Vec<Listed>, ReadError> {
    let inside = path.trim_start_matches('/');
    let mut listed = BTreeMap::new();
    // The map is sorted, so the paths below the directory are consecutive from here on.
    let from = (Bound::Included(inside), Bound::Unbounded);
    let paths = files.range::<str, _>(from).map(|(file, _)| file.as_str());
    for file in paths.map_while(|file| file.strip_prefix(inside)) {
        match file.split_once('/') {
            Some((directory, _)) => listed.insert(directory, true),
            None => listed.insert(file, false),
        };
    }
    // A directory exists only through the files in it. The root always exists.
    if listed.is_empty() && !inside.is_empty() {
        return Err(ReadError::NotFound);
    }
    let entry = |(name, is_directory): (&str, bool)| Listed { name: name.to_owned(), is_directory };
    Ok(listed.into_iter().map(entry).collect())
}

/// Files in memory.
#[derive(Clone, Debug, Default)]
pub struct MemoryContents {
    files: BTreeMap<String, Arc<[u8]>>,
}

impl MemoryContents {
    /// These files, by their paths without a slash at the start.
    pub fn new<P: Into<String>, B: Into<Arc<[u8]>>>(files: impl IntoIterator<Item = (P, B)>) -> Self {
        Self { files: files.into_iter().map(|(path, bytes)| (path.into(), bytes.into())).collect() }
    }
}

impl Contents for MemoryContents {
    fn read(&self, path: &str) -> Result<Vec<u8>, ReadError> {
        match self.files.get(path.trim_start_matches('/')) {
            Some(bytes) => Ok(bytes.to_vec()),
            None => self.list(&format!("{}/", path.trim_end_matches('/'))).map(names),
        }
    }

    fn list(&self, path: &str) -> Result<Vec<Listed>, ReadError> {
        list_paths(&self.files, path)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use super::*;

    #[test]
    fn files_in_memory_have_directories() {
        let files = MemoryContents::new([("a.pkl", &b"1"[..]), ("d/b.pkl", b"2"), ("d/e/c.pkl", b"3")]);
        assert_eq!(files.read("/d/b.pkl").unwrap(), b"2");
        assert_eq!(files.read("/d").unwrap(), b"b.pkl\ne\n");
        assert_eq!(files.read("/").unwrap(), b"a.pkl\nd\n");
        assert_eq!(files.read("/x"), Err(ReadError::NotFound));
        assert_eq!(files.list("/x/"), Err(ReadError::NotFound));
    }
}
