//! The evaluated schemas of the built-in plugins. Evaluating them triples the time of a home's first command, so the
//! tests do that once, and copy the result.

use super::Home;
use std::fs;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

const DIRECTORY: &str = ".cache/formwork/built-in-plugins";

struct Prepared {
    /// The binary's time of change, on which the cache depends. A test that links the binary moves it.
    changed: (i64, i64),
    files: Vec<(PathBuf, Vec<u8>)>,
}

pub(super) fn copy_into(home: &Home) {
    static PREPARED: Mutex<Option<Prepared>> = Mutex::new(None);
    let mut prepared = PREPARED.lock().unwrap_or_else(PoisonError::into_inner);
    let binary = fs::metadata(&home.binary).expect("it is built");
    let changed = (binary.ctime(), binary.ctime_nsec());
    prepared.take_if(|prepared| prepared.changed != changed);
    let directory = home.path().join(DIRECTORY);
    fs::DirBuilder::new().recursive(true).mode(0o700).create(&directory).expect("created");
    for (name, contents) in &prepared.get_or_insert_with(|| Prepared { changed, files: evaluate() }).files {
        fs::write(directory.join(name), contents).expect("written");
    }
}

/// The names and contents of the files that a first command caches.
fn evaluate() -> Vec<(PathBuf, Vec<u8>)> {
    let home = Home::empty();
    home.run(&["list-formations"]).ok();
    let entries = fs::read_dir(home.path().join(DIRECTORY)).into_iter().flatten().flatten();
    let files = entries.filter(|entry| entry.path().is_file());
    files.map(|file| (file.file_name().into(), fs::read(file.path()).expect("readable"))).collect()
}
