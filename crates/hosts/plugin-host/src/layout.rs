//! Finds a plugin's schema package, and the directories of its API versions.
//!
//! The versions are either in the package's root (`v1.9/`), or in one folder of it (`demo/v1.9/`).

use crate::installed::SCHEMA;
use formwork_forma::versions::{Narrowing, SchemaManifest, is_version};
use pkl_project::PROJECT_FILE;
use std::fs;
use std::path::{Path, PathBuf};

/// The root of the schema package in a plugin's directory: `schema/pkl`, or its only folder if that has the
/// `PklProject` and all modules.
pub fn schema_directory(plugin: &Path) -> PathBuf {
    let outer = plugin.join(SCHEMA);
    if outer.join(PROJECT_FILE).is_file() {
        return outer;
    }
    let has_modules =
        entries(&outer).any(|entry| entry.path().extension().is_some_and(|ending| ending == "pkl"));
    match folders(&outer).as_slice() {
        [only] if !has_modules && outer.join(only).join(PROJECT_FILE).is_file() => outer.join(only),
        _ => outer,
    }
}

/// The API versions of the package in a directory.
pub(crate) fn versions(package: &Path) -> Option<SchemaManifest> {
    let parent = version_folder(package).map_or_else(|| package.to_owned(), |folder| package.join(folder));
    SchemaManifest::from_directories(folders(&parent).iter().map(String::as_str))
}

/// Adapts the selection of one version to a package that has its versions in a folder.
pub(crate) fn fit(package: &Path, narrowing: &Narrowing) -> Narrowing {
    let Some(version) = narrowing.version() else { return narrowing.clone() };
    let Some(folder) = version_folder(package) else { return narrowing.clone() };
    let mut patterns = vec![format!("{folder}/*.pkl")];
    for inside in folders(&package.join(&folder)) {
        if inside == version || !is_version(&inside) {
            patterns.push(format!("{folder}/{inside}/**.pkl"));
        }
    }
    for beside in folders(package) {
        if beside != folder {
            patterns.push(format!("{beside}/**.pkl"));
        }
    }
    Narrowing::to_modules(patterns)
}

/// The only folder that has versions, if the root has none. They must have a minor number, since `apps/v1` and
/// `apps/v2` are usually parts of one API.
fn version_folder(package: &Path) -> Option<String> {
    let mut found = folders(package);
    if found.iter().any(|name| is_version(name)) {
        return None;
    }
    found.retain(|folder| {
        folders(&package.join(folder)).iter().any(|name| is_version(name) && name.contains('.'))
    });
    if found.len() == 1 { found.pop() } else { None }
}

/// The sorted names of a directory's folders, without hidden ones and those that a pattern cannot name.
fn folders(directory: &Path) -> Vec<String> {
    let mut names: Vec<String> = entries(directory)
        .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
        .filter_map(|entry| entry.file_name().into_string().ok())
        .filter(|name| !name.starts_with('.'))
        .filter(|name| name.chars().all(|letter| letter.is_alphanumeric() || "._-+".contains(letter)))
        .collect();
    names.sort();
    names
}

fn entries(directory: &Path) -> impl Iterator<Item = fs::DirEntry> {
    fs::read_dir(directory).into_iter().flatten().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn package(folders: &[&str]) -> tempfile::TempDir {
        let package = tempfile::tempdir().expect("a directory");
        for folder in folders {
            fs::create_dir_all(package.path().join(folder)).expect("created");
        }
        package
    }

    #[test]
    fn a_version_in_a_folder_is_selected_with_the_shared_modules() {
        let package = package(&["demo/v1.9", "demo/v1.10", "demo/shared", "extras"]);
        assert_eq!(versions(package.path()).expect("versions").versions, ["v1.9", "v1.10"]);
        assert_eq!(
            fit(package.path(), &Narrowing::to("v1.9")).globs(),
            ["*.pkl", "demo/*.pkl", "demo/shared/**.pkl", "demo/v1.9/**.pkl", "extras/**.pkl"]
        );
    }

    #[test]
    fn the_versions_of_single_services_are_not_those_of_the_package() {
        for folders in [["apps/v1", "apps/v2"], ["apps/v1.0", "batch/v2.0"]] {
            assert_eq!(versions(package(&folders).path()), None, "{folders:?}");
        }
    }
}
