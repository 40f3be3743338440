//! The directory at which the relative paths of providers start, in a form that is equal in every checkout of a
//! project.

use formwork_core_model::Json;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::path::Path;

const PROJECT_FILE: &str = "formwork.json";
/// The files that mark the root of a checkout. The first that is found counts.
const ROOT_MARKERS: [&str; 3] = [PROJECT_FILE, "PklProject", ".git"];

/// The working directory of the process that runs the plugins.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkingDirectory {
    /// The id of its project.
    project: Option<String>,
    /// Relative to the root of its checkout, and absolute outside one.
    path: String,
}

impl WorkingDirectory {
    /// That of this process; `None` if it was deleted.
    pub(crate) fn current() -> Option<Self> {
        Some(Self::from_path(&std::env::current_dir().ok()?))
    }

    /// Describes a directory relative to the root of its checkout, if it is in one.
    fn from_path(directory: &Path) -> Self {
        let marked = |marker: &str| directory.ancestors().find(|ancestor| ancestor.join(marker).exists());
        let root = ROOT_MARKERS.into_iter().find_map(marked);
        let path = root.and_then(|root| directory.strip_prefix(root).ok()).unwrap_or(directory);
        Self { project: root.and_then(project_id), path: path.to_string_lossy().into_owned() }
    }
}

/// The id in a checkout's `formwork.json`, if it has one.
fn project_id(root: &Path) -> Option<String> {
    let file: Json = serde_json::from_slice(&std::fs::read(root.join(PROJECT_FILE)).ok()?).ok()?;
    file["id"].as_str().map(str::to_owned)
}

impl fmt::Display for WorkingDirectory {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.path.is_empty() {
            write!(formatter, "the root")?;
        } else {
            write!(formatter, "the directory `{}`", self.path)?;
        }
        match &self.project {
            Some(project) => write!(formatter, " of the project `{project}`"),
            None if self.path.starts_with('/') => Ok(()),
            None => write!(formatter, " of its checkout"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_is_equal_only_to_its_counterpart_in_a_checkout_of_its_project() {
        let top = tempfile::tempdir().expect("a directory");
        for (name, id) in [("first", "a"), ("clone", "a"), ("other", "b")] {
            std::fs::create_dir_all(top.path().join(name).join("sub")).expect("created");
            let file = serde_json::json!({ "id": id }).to_string();
            std::fs::write(top.path().join(name).join(PROJECT_FILE), file).expect("written");
        }
        let at = |name: &str| WorkingDirectory::from_path(&top.path().join(name));
        assert_eq!(at("first"), at("clone"));
        assert_eq!(at("first/sub"), at("clone/sub"));
        for name in ["first/sub", "other", ""] {
            assert_ne!(at("first"), at(name));
        }
        assert_eq!(at("first").to_string(), "the root of the project `a`");
    }
}
