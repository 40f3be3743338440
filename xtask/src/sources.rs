//! The files of the repository, and the records with which a task remembers which versions of them it has checked.

use crate::{TaskError, cargo, output, root};
use serde::Serialize;
use serde::de::DeserializeOwned;
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

/// The hash of each file, by its path from the root.
pub(crate) type Hashes = BTreeMap<String, String>;

/// The paths, from the root, of the existing files that git tracks or would track.
pub(crate) fn files() -> Result<Vec<String>, TaskError> {
    // A source archive has no repository: there, every file outside the build directories counts.
    let listed =
        output("git", &["ls-files", "-z", "--cached", "--others", "--exclude-standard"]).or_else(|_| {
            let outside_builds = ["(", "-name", "target", "-o", "-name", ".git", ")", "-prune", "-o"];
            output("find", &[&["."], &outside_builds[..], &["-type", "f", "-print0"]].concat())
        })?;
    let root = root();
    let paths = listed.split('\0').map(|file| file.trim_start_matches("./"));
    Ok(paths.filter(|file| root.join(file).is_file()).map(str::to_owned).collect())
}

/// Hashes those files as they are now, committed or not.
pub(crate) fn hashes() -> Result<Hashes, TaskError> {
    let root = root();
    let mut hashes = Hashes::new();
    for file in files()? {
        let bytes = fs::read(root.join(&file)).map_err(TaskError::file(&file))?;
        hashes.insert(file, sha256(&bytes));
    }
    Ok(hashes)
}

/// Leaves out the Markdown pages, on which no sweep or slow test depends.
pub(crate) fn without_prose(mut files: Hashes) -> Hashes {
    files.retain(|file, _| Path::new(file).extension().is_none_or(|extension| extension != "md"));
    files
}

/// A file that was edited, added or removed.
pub(crate) fn first_difference<'h>(before: &'h Hashes, after: &'h Hashes) -> Option<&'h str> {
    let mut files = before.keys().chain(after.keys());
    files.find(|file| before.get(*file) != after.get(*file)).map(String::as_str)
}

/// A SHA-256 hash in hexadecimal.
pub(crate) fn sha256(bytes: &[u8]) -> String {
    let mut hex = String::new();
    for byte in Sha256::digest(bytes) {
        let _ = write!(hex, "{byte:02x}");
    }
    hex
}

/// A task's record in the build directory. A damaged one counts as none, so that the task repeats its work.
pub(crate) fn read_record<R: DeserializeOwned>(task: &str) -> Option<R> {
    serde_json::from_slice(&fs::read(record_path(task)).ok()?).ok()
}

/// Replaces a task's record.
pub(crate) fn write_record(task: &str, record: &impl Serialize) -> Result<(), TaskError> {
    let path = record_path(task);
    let write = || {
        fs::create_dir_all(cargo::build_directory())?;
        let partial = path.with_extension(format!("partial-{}", std::process::id()));
        fs::write(&partial, serde_json::to_vec(record)?)?;
        fs::rename(partial, &path)
    };
    write().map_err(TaskError::file(&path))
}

fn record_path(task: &str) -> PathBuf {
    cargo::build_directory().join(format!("xtask-{task}.json"))
}
