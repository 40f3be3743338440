//! The `@formae` package, the built-in Pkl library with which users declare resources: its files, and a module reader
//! for them.

use pkl_core::host::{Listed, ModuleReader, ReadError};

/// The package's version.
pub const VERSION: &str = "0.89.0";

/// The version of formae whose schema module the package follows.
pub const FOLLOWS: &str = "0.90.0";

/// The note for a name that the package lacks.
pub fn version_note() -> String {
    format!(
        "Formwork's `@formae` follows formae {FOLLOWS}, whichever version is pinned, and lacks what later ones add."
    )
}

/// The scheme under which the files can be read without a project: `formae:/formae.pkl`.
pub const SCHEME: &str = "formae";

macro_rules! files {
    ($($path:literal)*) => { &[$(($path, include_str!(concat!("../pkl/", $path)))),*] };
}

/// The files by their paths in the package, sorted.
static FILES: &[(&str, &str)] = files! {
    "PklProject"
    "debug/debug.pkl"
    "ext/URI.pkl"
    "ext/bcrypt.pkl"
    "ext/crypto.pkl"
    "ext/hcl.pkl"
    "ext/network.pkl"
    "ext/paths.pkl"
    "ext/random.pkl"
    "ext/terraform.pkl"
    "ext/testing.pkl"
    "extractor.pkl"
    "forma.pkl"
    "formae.pkl"
    "internal/addresses.pkl"
    "internal/catalog.pkl"
    "internal/config.pkl"
    "internal/conversion.pkl"
    "internal/documents.pkl"
    "internal/examples.pkl"
    "internal/frames.pkl"
    "internal/hcl/calls.pkl"
    "internal/hcl/formats.pkl"
    "internal/hcl/patterns.pkl"
    "internal/hcl/templates.pkl"
    "internal/hcl/values.pkl"
    "internal/hcl/yaml.pkl"
    "internal/instants.pkl"
    "internal/library.pkl"
    "internal/lookups.pkl"
    "internal/options.pkl"
    "internal/placeholders.pkl"
    "internal/properties.pkl"
    "internal/render.pkl"
    "internal/shapes.pkl"
    "internal/stand-ins.pkl"
    "internal/types.pkl"
    "lookup.pkl"
    "platform.pkl"
    "plugin-manifest.pkl"
    "rule.pkl"
    "terraform.pkl"
    "writer.pkl"
};

/// The package's files by their paths, sorted.
pub fn files() -> impl Iterator<Item = (&'static str, &'static str)> {
    FILES.iter().copied()
}

/// A file of the package by its path.
pub fn file(path: &str) -> Option<&'static str> {
    let position = FILES.binary_search_by_key(&path, |(path, _)| path).ok()?;
    Some(FILES[position].1)
}

/// Whether this package replaces the package at a URI, which it does if the URI's last part is `formae@…`.
///
/// ```
/// use formwork_forma::package::answers;
///
/// assert!(answers("package://example.org/pkl/formae/formae@0.85.0"));
/// assert!(answers("package://example.org/formae@0.85.0::sha256:abc#/forma.pkl"));
/// assert!(!answers("package://example.org/formae@1/aws@0.1.0"));
/// ```
pub fn answers(uri: &str) -> bool {
    let Some(rest) = uri.strip_prefix("package://") else { return false };
    let path = rest.split('#').next().unwrap_or(rest);
    path.rsplit('/').next().is_some_and(|last| last.starts_with("formae@")) && path.contains('/')
}

/// Reads the package's files under [`SCHEME`].
#[derive(Clone, Copy, Debug, Default)]
pub struct PackageReader;

impl PackageReader {
    /// The path within the package that a `formae:` URI names.
    fn path(uri: &str) -> Result<&str, ReadError> {
        uri.strip_prefix("formae:/")
            .map(|path| path.trim_start_matches('/'))
            .ok_or_else(|| ReadError::InvalidUri(format!("`{uri}` must begin with `formae:/`.")))
    }
}

impl ModuleReader for PackageReader {
    fn scheme(&self) -> &str {
        SCHEME
    }

    fn read(&self, uri: &str) -> Result<String, ReadError> {
        file(Self::path(uri)?).map(str::to_owned).ok_or(ReadError::NotFound)
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        let directory = Self::path(uri)?;
        let mut listed: Vec<Listed> = Vec::new();
        for rest in files().filter_map(|(path, _)| path.strip_prefix(directory)) {
            let name = rest.split('/').next().unwrap_or(rest);
            // The paths are sorted, so the files of one subdirectory are adjacent.
            if listed.last().is_none_or(|last| last.name != name) {
                listed.push(Listed { name: name.to_owned(), is_directory: name != rest });
            }
        }
        Ok(listed)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

    use super::*;
    use std::path::Path;

    fn found(directory: &Path, prefix: &str, paths: &mut Vec<String>) {
        for entry in std::fs::read_dir(directory).unwrap() {
            let entry = entry.unwrap();
            let name = format!("{prefix}{}", entry.file_name().to_str().unwrap());
            if entry.path().is_dir() {
                found(&entry.path(), &format!("{name}/"), paths);
            } else {
                paths.push(name);
            }
        }
    }

    #[test]
    fn every_file_of_the_directory_is_in_the_program() {
        let mut paths = Vec::new();
        found(&Path::new(env!("CARGO_MANIFEST_DIR")).join("pkl"), "", &mut paths);
        paths.sort();
        assert_eq!(files().map(|(path, _)| path).collect::<Vec<_>>(), paths);
    }

    #[test]
    fn the_version_is_that_of_the_project_file() {
        assert!(file("PklProject").unwrap().contains(&format!("version = \"{VERSION}\"")));
    }

    #[test]
    fn directories_are_listed_once() {
        let listed = PackageReader.list("formae:/").unwrap();
        let names: Vec<(&str, bool)> =
            listed.iter().map(|listed| (listed.name.as_str(), listed.is_directory)).collect();
        assert!(names.contains(&("ext", true)) && names.contains(&("formae.pkl", false)));
        assert_eq!(names.iter().filter(|(name, _)| *name == "internal").count(), 1);
    }

    #[test]
    fn what_is_not_there_is_not_found() {
        assert_eq!(PackageReader.read("formae:/nothing.pkl"), Err(ReadError::NotFound));
        assert!(matches!(PackageReader.read("formae:nothing.pkl"), Err(ReadError::InvalidUri(_))));
    }
}
