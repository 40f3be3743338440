//! The directory in which a plugin keeps its receipts: records of calls, from which it recovers outcomes after a crash.
//!
//! The directory has an encryption key, and a random id called the token scope. A client token is repeated only under
//! the same scope.

use formwork_core_model::InstanceKey;
use formwork_files::{Draft, Flush, Mode};
use formwork_plugin::Receipts;
use formwork_secret::{hex, random_bytes};
use parking_lot::Mutex;
use std::fs::{self, DirBuilder};
use std::io::{self, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// The file that holds the directory's random id.
const SCOPE_FILE: &str = ".scope";

/// Where one plugin's receipts are. Nothing is created until they are first needed.
#[derive(Default)]
pub(crate) struct ReceiptsDirectory(Mutex<State>);

#[derive(Default)]
struct State {
    chosen: Option<(PathBuf, InstanceKey)>,
    opened: Option<Receipts>,
    /// The temporary directory that is used if none was chosen.
    scratch: Option<TempDir>,
}

impl ReceiptsDirectory {
    /// Chooses the plugin's directory below `parent`, and derives its key from the instance key.
    pub(crate) fn set(&self, parent: &Path, plugin: &str, key: &InstanceKey) {
        let key = InstanceKey::from_bytes(key.token(&[b"receipts", plugin.as_bytes()]));
        // The plugin's process has another working directory.
        let directory = parent.join(plugin);
        let directory = std::path::absolute(&directory).unwrap_or(directory);
        self.0.lock().chosen = Some((directory, key));
    }

    /// Creates the directory if necessary, and returns its path, key and token scope.
    pub(crate) fn open(&self) -> io::Result<Receipts> {
        let mut state = self.0.lock();
        if let Some(opened) = &state.opened {
            return Ok(opened.clone());
        }
        let (directory, key) = match state.chosen.clone() {
            Some(chosen) => chosen,
            None => {
                (state.scratch.insert(tempfile::tempdir()?).path().join("receipts"), InstanceKey::generate())
            }
        };
        DirBuilder::new().recursive(true).mode(0o700).create(&directory)?;
        let scope = scope_of(&directory)?;
        Ok(state.opened.insert(Receipts::new(directory, key, scope)).clone())
    }
}

/// Reads the directory's id, creating it if necessary. It is made durable before any call is recorded under it.
fn scope_of(directory: &Path) -> io::Result<String> {
    let path = directory.join(SCOPE_FILE);
    if !path.exists() {
        let mut draft = Draft::beside(&path, Mode::Private)?;
        draft.write_all(hex(&random_bytes::<16>()).as_bytes())?;
        // If another process wins the race, its id is the one that is read below.
        draft.publish_if_absent(&path, Flush::ContentsAndName)?;
    }
    fs::read_to_string(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_scope_lasts_as_long_as_the_directory_and_the_key_as_long_as_the_instance() {
        let home = tempfile::tempdir().expect("a directory");
        let key = InstanceKey::generate();
        let open = |plugin| {
            let place = ReceiptsDirectory::default();
            place.set(home.path(), plugin, &key);
            place.open().expect("it opens")
        };
        let first = open("a");
        let again = open("a");
        let other = open("b");
        assert_eq!((&first.token_scope, first.key.id()), (&again.token_scope, again.key.id()));
        assert!(other.token_scope != first.token_scope && other.key.id() != first.key.id());
        assert_ne!(first.key.id(), key.id());

        fs::remove_dir_all(&first.directory).expect("it is removed");
        assert_ne!(open("a").token_scope, first.token_scope);
    }
}
