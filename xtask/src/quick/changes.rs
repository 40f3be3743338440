//! Decides what `quick` must check, from the differences between now and its last pass.

use crate::sources::Hashes;
use crate::workspace::{Member, owner};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::SystemTime;

/// The files that decide how every crate is compiled or linted.
const BUILD_SETTINGS: [&str; 5] =
    ["Cargo.toml", "Cargo.lock", "clippy.toml", "rustfmt.toml", ".cargo/config.toml"];

/// The inputs of one run.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(super) struct Record {
    /// The output of `rustc --version`.
    pub(super) compiler: String,
    pub(super) files: Hashes,
    /// When those hashes had been taken.
    pub(super) hashed_at: Option<SystemTime>,
    /// When each test program was built, by its name.
    pub(super) built: BTreeMap<String, SystemTime>,
}

/// The differences between the sources of two runs.
#[derive(Debug)]
pub(super) struct Changes {
    /// The files that were added, edited or removed. Without a record, none is known.
    pub(super) files: BTreeSet<String>,
    /// The packages that count as changed.
    pub(super) packages: BTreeSet<String>,
    /// Whether a file changed that the tests of any crate might read while they run.
    has_shared_data: bool,
    built_before: BTreeMap<String, SystemTime>,
}

impl Changes {
    pub(super) fn since(passed: Option<Record>, now: &Record, root: &Path, members: &[Member]) -> Self {
        let all = || members.iter().map(|member| member.name().to_owned()).collect();
        let Some(passed) = passed else {
            let built_before = BTreeMap::new();
            return Self { files: BTreeSet::new(), packages: all(), has_shared_data: true, built_before };
        };
        let paths = passed.files.keys().chain(now.files.keys());
        let files: BTreeSet<String> =
            paths.filter(|path| passed.files.get(*path) != now.files.get(*path)).cloned().collect();
        let changes_all =
            passed.compiler != now.compiler || BUILD_SETTINGS.iter().any(|file| files.contains(*file));
        let packages = if changes_all {
            all()
        } else {
            let owners = files.iter().filter_map(|file| owner(&root.join(file), members));
            owners.map(|member| member.name().to_owned()).collect()
        };
        let has_shared_data = files.iter().any(|file| is_shared_data(Path::new(file)));
        Self { files, packages, has_shared_data, built_before: passed.built }
    }

    /// Whether a test program can have another result than in the last pass.
    ///
    /// Cargo rebuilds exactly the dependants of a change, also those that only include a file. So no graph is needed here.
    pub(super) fn affects(&self, package: &str, program: &str, built: SystemTime) -> bool {
        self.has_shared_data
            || self.packages.contains(package)
            || self.built_before.get(program) != Some(&built)
    }
}

/// Whether the tests of other crates than its own might read a file, as they read schemas and examples.
fn is_shared_data(file: &Path) -> bool {
    match file.extension().and_then(|extension| extension.to_str()) {
        Some("rs" | "snap") => false,
        // In-process tests compare reference pages with the code. The tests of the other pages are left to CI.
        Some("md") => file.starts_with("docs/reference"),
        _ => !file.ends_with("Cargo.toml"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::{Duration, UNIX_EPOCH};

    const PACKAGES: [&str; 3] = ["inner", "store", "store-core"];

    fn record() -> Record {
        Record {
            compiler: "1.95".to_owned(),
            files: [("store/src/lib.rs".to_owned(), "old".to_owned())].into(),
            hashed_at: None,
            built: PACKAGES.map(|name| (name.to_owned(), UNIX_EPOCH)).into(),
        }
    }

    fn between(passed: Option<Record>, now: &Record) -> Changes {
        let members: Vec<Member> = serde_json::from_value(serde_json::json!([
            { "name": "store", "manifest_path": "/r/store/Cargo.toml", "dependencies": [] },
            { "name": "inner", "manifest_path": "/r/store/inner/Cargo.toml", "dependencies": [] },
            { "name": "store-core", "manifest_path": "/r/store-core/Cargo.toml", "dependencies": [] },
        ]))
        .unwrap();
        Changes::since(passed, now, Path::new("/r"), &members)
    }

    fn after_writing(file: &str) -> Changes {
        let mut now = record();
        now.files.insert(file.to_owned(), "new".to_owned());
        between(Some(record()), &now)
    }

    /// The packages whose tests run although Cargo has rebuilt nothing.
    fn tested(changes: &Changes) -> Vec<&'static str> {
        PACKAGES.into_iter().filter(|name| changes.affects(name, name, UNIX_EPOCH)).collect()
    }

    #[test]
    fn a_file_changes_the_innermost_crate_that_holds_it() {
        assert_eq!(tested(&after_writing("store/src/lib.rs")), ["store"]);
        assert_eq!(tested(&after_writing("store/inner/tests/new.snap")), ["inner"]);
        assert_eq!(tested(&after_writing("store-core/Cargo.toml")), ["store-core"]);
    }

    #[test]
    fn a_removed_file_is_a_change() {
        assert_eq!(tested(&between(Some(record()), &Record { files: Hashes::new(), ..record() })), ["store"]);
    }

    #[test]
    fn a_dependant_is_tested_because_it_was_rebuilt() {
        let changes = after_writing("store-core/src/lib.rs");
        assert!(changes.affects("store", "store", UNIX_EPOCH + Duration::from_secs(1)));
        assert!(changes.affects("store", "a new program", UNIX_EPOCH));
        assert!(!changes.affects("store", "store", UNIX_EPOCH));
    }

    #[test]
    fn all_crates_change_without_a_record_or_with_other_build_settings() {
        let upgraded = Record { compiler: "1.96".to_owned(), ..record() };
        for changes in
            [between(None, &record()), between(Some(record()), &upgraded), after_writing("clippy.toml")]
        {
            assert_eq!(Vec::from_iter(&changes.packages), PACKAGES);
            assert_eq!(tested(&changes), PACKAGES);
        }
    }

    #[test]
    fn data_affects_the_tests_of_every_crate_and_prose_none() {
        for file in ["store/schema/types.pkl", "examples/a/formation.yaml", "docs/reference/limits.md"] {
            assert_eq!(tested(&after_writing(file)), PACKAGES, "{file}");
        }
        assert!(tested(&after_writing("CHANGELOG.md")).is_empty());
    }
}
