//! Keeps the compiled third-party crates of the tests, which `.ci/run` restores in a clean checkout.
//!
//! Cargo names the directory of each unit of a build after a hash of its version, features, profile and compiler. Those hashes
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
/// The file in the cache that lists its units.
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
    let built = cargo::build_directory().join("debug");
    if let Err(error) = save(&third_party_units(messages, &built), &built, &cache) {
        eprintln!("warning: cannot keep the compiled dependencies in `{}`: {error}", cache.display());
    }
}

/// The directories of the units of packages outside the workspace, relative to `built`: `build/PACKAGE/HASH`.
fn third_party_units(messages: &str, built: &Path) -> BTreeSet<PathBuf> {
    let mut directories = BTreeSet::new();
    let units = messages.lines().filter_map(|line| serde_json::from_str::<Unit>(line).ok());
    for unit in units.filter(|unit| !unit.package_id.starts_with("path+")) {
        for path in unit.filenames.iter().chain(&unit.out_dir) {
            directories
                .extend(path.strip_prefix(built).ok().map(|path| path.iter().take(3).collect::<PathBuf>()));
        }
    }
    directories
}

/// Replaces the cache by these units of the directory `built`, unless it has exactly those.
fn save(units: &BTreeSet<PathBuf>, built: &Path, cache: &Path) -> io::Result<()> {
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
    for unit in units {
        let destination = partial.join("debug").join(unit);
        fs::create_dir_all(destination.parent().unwrap_or(&destination))?;
        // Cargo compares modification times, which `-p` preserves.
        let mut copy = Command::new("cp");
        copy.arg("-pR").arg(built.join(unit)).arg(destination);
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
            json!({ "package_id": "registry+r#a@1", "filenames": ["/t/build/a/0a/out/liba-0a.rlib"] }),
            json!({ "package_id": "registry+r#a@1", "filenames": ["/t/build/a/0b/out/build_script_build"] }),
            json!({ "package_id": "registry+r#a@1", "out_dir": "/t/build/a/0c/out" }),
            json!({ "package_id": "path+file:///r/own#1", "filenames": ["/t/build/own/0d/out/libown-0d.rlib"] }),
            json!({ "reason": "build-finished" }),
        ];
        let units =
            third_party_units(&messages.map(|message| message.to_string()).join("\n"), Path::new("/t"));
        assert_eq!(Vec::from_iter(units), ["build/a/0a", "build/a/0b", "build/a/0c"].map(PathBuf::from));
    }

    #[test]
    fn the_cache_has_the_units_of_the_last_build_with_their_times() {
        let scratch = tempfile::tempdir().unwrap();
        let built = scratch.path().join("debug");
        let cache = scratch.path().join("cache");
        let units = ["build/a/0a", "build/a/0b"];
        for unit in units {
            fs::create_dir_all(built.join(unit)).unwrap();
            File::create(built.join(unit).join("file")).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
        }
        for unit in units {
            save(&[unit.into()].into(), &built, &cache).unwrap();
            assert_eq!(fs::read_dir(cache.join("debug/build/a")).unwrap().count(), 1);
            let kept = cache.join("debug").join(unit).join("file").metadata().unwrap();
            assert_eq!(kept.modified().unwrap(), std::time::UNIX_EPOCH);
        }
    }
}
