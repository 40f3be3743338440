//! Keeps the compiled third-party crates of the tests, which `.ci/run` restores in a clean checkout.
//!
//! Cargo names the files of each unit of a build after a hash of its version, features, profile and compiler. Those hashes
//! are the only keys: a change misses only the units that it affects, and a unit that the build no longer has is dropped.

use crate::cargo;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The cache, relative to the home directory. `.ci/run` names it too, and takes the same lock.
const CACHE: &str = ".cache/formwork-ci";
/// The folders of `target/debug` that have entries for each unit.
const FOLDERS: [&str; 3] = [".fingerprint", "build", "deps"];
/// The file in the cache that lists the hashes of its units.
const INDEX: &str = "units";

/// A line of Cargo's `--message-format=json` about a compiled unit, or about a run of a build script.
#[derive(Deserialize)]
struct Unit {
    package_id: String,
    #[serde(default)]
    filenames: Vec<PathBuf>,
    out_dir: Option<PathBuf>,
}

/// Saves the third-party units that Cargo's messages name. The cache only saves time, so a failure is a warning.
pub(crate) fn keep(messages: &str) {
    let Some(home) = std::env::home_dir() else { return };
    let cache = home.join(CACHE);
    if let Err(error) = save(&third_party_units(messages), &cargo::build_directory().join("debug"), &cache) {
        eprintln!("warning: cannot keep the compiled dependencies in `{}`: {error}", cache.display());
    }
}

/// The hashes of the units of packages outside the workspace.
fn third_party_units(messages: &str) -> BTreeSet<String> {
    let mut hashes = BTreeSet::new();
    let units = messages.lines().filter_map(|line| serde_json::from_str::<Unit>(line).ok());
    for unit in units.filter(|unit| !unit.package_id.starts_with("path+")) {
        for path in unit.filenames.iter().chain(&unit.out_dir) {
            // A build script has the hash in the name of its directory.
            hashes.extend(path.ancestors().take(2).find_map(unit_hash).map(str::to_owned));
        }
    }
    hashes
}

/// The hash in a name such as `libserde-0123456789abcdef.rlib`.
fn unit_hash(path: &Path) -> Option<&str> {
    let (_, hash) = path.file_stem()?.to_str()?.rsplit_once('-')?;
    (hash.len() == 16 && hash.bytes().all(|byte| byte.is_ascii_hexdigit())).then_some(hash)
}

/// Replaces the cache by these units of the directory `built`, unless it has exactly those.
fn save(units: &BTreeSet<String>, built: &Path, cache: &Path) -> io::Result<()> {
    fs::create_dir_all(cache)?;
    let lock = File::create(cache.with_extension("lock"))?;
    lock.lock()?;
    let index = serde_json::to_string(units)?;
    if fs::read_to_string(cache.join("debug").join(INDEX)).is_ok_and(|kept| kept == index) {
        return Ok(());
    }
    // The copy is renamed when it is whole, so that an interrupted one is never restored.
    let partial = cache.with_extension("partial");
    if partial.exists() {
        fs::remove_dir_all(&partial)?;
    }
    fs::rename(cache, &partial)?;
    fs::remove_dir_all(&partial)?;
    for folder in FOLDERS {
        let mut entries = Vec::new();
        for entry in fs::read_dir(built.join(folder))? {
            let name = entry?.file_name();
            if unit_hash(Path::new(&name)).is_some_and(|hash| units.contains(hash)) {
                entries.push(name);
            }
        }
        let destination = partial.join("debug").join(folder);
        fs::create_dir_all(&destination)?;
        // Cargo compares modification times, which `-p` preserves.
        let mut copy = Command::new("cp");
        copy.arg("-pR").args(entries).arg(destination).current_dir(built.join(folder));
        formwork_rig::output_of(&mut copy).map_err(io::Error::other)?;
    }
    fs::write(partial.join("debug").join(INDEX), index)?;
    fs::rename(partial, cache)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn libraries_and_build_scripts_of_other_packages_are_kept() {
        let messages = [
            json!({ "package_id": "registry+r#a@1", "filenames": ["/t/deps/liba-000000000000000a.rlib"] }),
            json!({ "package_id": "registry+r#a@1", "filenames": ["/t/build/a-000000000000000b/build-script-build"] }),
            json!({ "package_id": "registry+r#a@1", "out_dir": "/t/build/a-000000000000000c/out" }),
            json!({ "package_id": "path+file:///r/own#1", "filenames": ["/t/deps/libown-000000000000000d.rlib"] }),
            json!({ "reason": "build-finished" }),
        ];
        let units = third_party_units(&messages.map(|message| message.to_string()).join("\n"));
        assert_eq!(Vec::from_iter(units), ["000000000000000a", "000000000000000b", "000000000000000c"]);
    }

    #[test]
    fn the_cache_has_the_units_of_the_last_build_with_their_times() {
        let scratch = tempfile::tempdir().unwrap();
        let built = scratch.path().join("debug");
        let cache = scratch.path().join("cache");
        let hashes = ["000000000000000a", "000000000000000b"];
        for folder in FOLDERS {
            fs::create_dir_all(built.join(folder)).unwrap();
            for hash in hashes {
                let file = File::create(built.join(format!("{folder}/a-{hash}"))).unwrap();
                file.set_modified(std::time::UNIX_EPOCH).unwrap();
            }
        }
        for hash in hashes {
            save(&[hash.to_owned()].into(), &built, &cache).unwrap();
            assert_eq!(fs::read_dir(cache.join("debug/deps")).unwrap().count(), 1);
            let kept = cache.join(format!("debug/deps/a-{hash}")).metadata().unwrap();
            assert_eq!(kept.modified().unwrap(), std::time::UNIX_EPOCH);
        }
    }
}
