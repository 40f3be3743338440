//! `formwork.lock`: the plugins of a project, and their versions.

use super::SchemaError;
use crate::commands::pkl;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use std::path::Path;

/// The name of the file, beside `PklProject`.
pub(super) const FILE: &str = "formwork.lock";

/// The content of `formwork.lock`.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Lock {
    plugins: BTreeMap<String, LockedPlugin>,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct LockedPlugin {
    version: String,
}

impl Lock {
    /// A lock of these names and versions.
    pub(super) fn of<'a>(plugins: impl Iterator<Item = (&'a str, &'a str)>) -> Self {
        let locked =
            plugins.map(|(name, version)| (name.to_owned(), LockedPlugin { version: version.to_owned() }));
        Self { plugins: locked.collect() }
    }

    /// Reads the lock of the project in `root`, if it has one.
    ///
    /// # Errors
    /// The file cannot be read or parsed.
    pub(super) fn read(root: &Path) -> Result<Option<Self>, SchemaError> {
        let path = root.join(FILE);
        let text = match formwork_diagnostics::text::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read.map_err(SchemaError::reading(&path))?,
        };
        serde_json::from_str(&text).map(Some).map_err(|source| SchemaError::InvalidLock { path, source })
    }

    /// Writes the lock of the project in `root`.
    ///
    /// # Errors
    /// The file cannot be written.
    pub(super) fn write(&self, root: &Path) -> Result<(), SchemaError> {
        let path = root.join(FILE);
        let text = format!("{:#}\n", serde_json::json!(self));
        pkl::replace(&path, text.as_bytes()).map_err(SchemaError::writing(&path))
    }

    /// The locked version of a plugin.
    pub(super) fn version(&self, name: &str) -> Option<&str> {
        self.plugins.get(name).map(|plugin| plugin.version.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn a_lock_is_read_back_as_editors_save_it() {
        let root = tempfile::tempdir().expect("a directory");
        assert_eq!(Lock::read(root.path()).expect("read"), None);
        let lock = Lock::of([("postgres", "0.2.0"), ("local", "0.1.0")].into_iter());
        lock.write(root.path()).expect("written");
        let text = fs::read_to_string(root.path().join(FILE)).expect("read");
        assert!(text.find("local") < text.find("postgres"), "{text}");
        fs::write(root.path().join(FILE), format!("\u{feff}{}", text.replace('\n', "\r\n")))
            .expect("written");
        assert_eq!(Lock::read(root.path()).expect("read"), Some(lock));
        fs::write(root.path().join(FILE), "<<<<<<< HEAD\n").expect("written");
        assert!(matches!(Lock::read(root.path()), Err(SchemaError::InvalidLock { .. })));
    }
}
