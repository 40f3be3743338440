//! The evaluated schemas of the built-in plugins. Evaluating them doubles the time of a command, so the tests do that
//! once, and copy the result. Formwork looks for them in the user's cache until the data directory exists, and then there.

use super::Home;
use std::fs;
use std::io::Write as _;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

const CACHE: &str = ".cache/formwork";
const DIRECTORY: &str = "built-in-plugins";

struct Prepared {
    /// The binary's time of change, on which the cache depends. A test that links the binary moves it.
    changed: (i64, i64),
    files: Vec<(PathBuf, Vec<u8>)>,
}

pub(super) fn copy_into_cache(home: &Home) {
    copy_into(home, &home.path().join(CACHE));
}

/// Creates the data directory with the schemas. Returns `false` if it has them already, or cannot be created.
pub(super) fn copy_into_data(home: &Home) -> bool {
    !home.data().join(DIRECTORY).exists() && copy_into(home, &home.data())
}

/// Removes a data directory that has nothing but the schemas, as after a command that failed early or used a server.
pub(super) fn remove_unused_data(home: &Home) {
    let data = home.data();
    if fs::read_dir(&data).is_ok_and(|entries| entries.count() == 1) {
        fs::remove_dir_all(&data).expect("removed");
        for parent in data.ancestors().skip(1).take_while(|parent| *parent != home.path()) {
            // It may hold other files.
            let _ = fs::remove_dir(parent);
        }
    }
}

fn copy_into(home: &Home, parent: &Path) -> bool {
    static PREPARED: Mutex<Option<Prepared>> = Mutex::new(None);
    let mut prepared = PREPARED.lock().unwrap_or_else(PoisonError::into_inner);
    let binary = fs::metadata(&home.binary).expect("it is built");
    let changed = (binary.ctime(), binary.ctime_nsec());
    prepared.take_if(|prepared| prepared.changed != changed);
    let directory = parent.join(DIRECTORY);
    if fs::DirBuilder::new().recursive(true).mode(0o700).create(&directory).is_err() {
        return false;
    }
    for (name, contents) in &prepared.get_or_insert_with(|| Prepared { changed, files: evaluate() }).files {
        let file = fs::File::options()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(directory.join(name));
        file.expect("created").write_all(contents).expect("written");
    }
    true
}

/// The names and contents of the files that a first command caches.
fn evaluate() -> Vec<(PathBuf, Vec<u8>)> {
    let home = Home::empty();
    home.run(&["list-formations"]).ok();
    let entries = fs::read_dir(home.path().join(CACHE).join(DIRECTORY)).into_iter().flatten().flatten();
    let files = entries.filter(|entry| entry.path().is_file());
    files.map(|file| (file.file_name().into(), fs::read(file.path()).expect("readable"))).collect()
}
