//! Records the directory at which an object's relative paths start, and rejects a run from another directory.
//!
//! From another one the files would seem to be gone, and a destroy would forget them, or delete others.

use crate::failure::Failure;
use formwork_core_model::setting_names::WRITTEN_PATHS;
use formwork_model::Json;
use rustix::fs::{Mode, OFlags};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs;
use std::io::{BufReader, ErrorKind, Read as _};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

const PROJECT_FILE: &str = "formwork.json";
const MAX_PROJECT_BYTES: u64 = 1 << 20;
/// Follows the project's directory in a path from `paths.inCheckout`.
pub(crate) const END_OF_CHECKOUT: &str = "/./";

/// A directory, and its place in a project or repository, which is the same in every clone.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Directory {
    path: String,
    /// The root that it is in, or that it is named from.
    root: Option<String>,
    /// The id of that project.
    project: Option<String>,
    /// Tells that root from an earlier one at its path, as on a CI runner.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    checkout: Option<String>,
}

/// A directory's inode and time of creation, which no copy or clone shares.
fn identity(directory: &Path) -> Option<String> {
    let metadata = directory.metadata().ok()?;
    let age = metadata.created().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    Some(format!("{}:{}", metadata.ino(), age.unwrap_or_default().as_nanos()))
}

/// Reads a project's file. A module may have left a pipe or a link to a device under that name.
fn project_settings(root: &Path) -> Option<Json> {
    let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
    let file = fs::File::from(rustix::fs::open(root.join(PROJECT_FILE), flags, Mode::empty()).ok()?);
    if !file.metadata().ok()?.is_file() {
        return None;
    }
    serde_json::from_reader(BufReader::new(file.take(MAX_PROJECT_BYTES))).ok()
}

/// The id of the project in a directory, under either of its keys.
pub(crate) fn project_id(root: &Path) -> Option<String> {
    let settings = project_settings(root)?;
    settings["id"].as_str().or(settings["project"].as_str()).map(str::to_owned)
}

impl Directory {
    /// Describes a directory. Its root is the checkout that the path names, or else the nearest enclosing project or
    /// repository.
    pub(crate) fn from_path(path: &Path) -> Self {
        let real = |path: &Path| fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        let project = path.to_str().and_then(|text| text.split_once(END_OF_CHECKOUT));
        let project = project.map(|(project, _)| real(Path::new(project)));
        let path = real(path);
        let with = |name: &str| path.ancestors().find(|directory| directory.join(name).exists());
        let root = project
            .as_deref()
            .or_else(|| with(PROJECT_FILE).or_else(|| with("PklProject")).or_else(|| with(".git")));
        let file = root.and_then(project_settings);
        let text = |directory: &Path| directory.to_string_lossy().into_owned();
        Self {
            path: text(&path),
            root: root.map(text),
            checkout: root.and_then(identity),
            project: file.and_then(|settings| settings["id"].as_str().map(str::to_owned)),
        }
    }

    /// The root that it is in, or that it is named from.
    pub(crate) fn root(&self) -> Option<PathBuf> {
        self.root.as_ref().map(PathBuf::from)
    }

    /// The id of its project.
    pub(crate) fn project(&self) -> Option<&str> {
        self.project.as_deref()
    }

    /// Whether a server made it for a target's sent code. No setting or grant can choose such a directory.
    pub(crate) fn is_of_sent_code(&self) -> bool {
        Path::new(&self.path).parent().is_some_and(|parent| parent.ends_with("sent-code"))
    }

    /// Whether a file is missing only because it was written in another checkout, that of the `before` directory.
    pub(crate) fn never_had(&self, file: &str, before: &Self) -> bool {
        let found = Path::new(&self.path).join(file).symlink_metadata();
        self.has_own_copy(file, before) && found.is_err_and(|error| error.kind() == ErrorKind::NotFound)
    }

    /// Whether this is another checkout than that of the `before` directory, and each has its own copy of a file.
    pub(crate) fn has_own_copy(&self, file: &str, before: &Self) -> bool {
        let (Some(_), Some(old_root)) = (&self.root, &before.root) else { return false };
        // Earlier releases recorded only the path.
        let is_other = if before.checkout.is_some() {
            self.checkout != before.checkout
        } else {
            self.root != before.root
        };
        // A directory beside the root belongs to the checkout if it moves with it.
        let is_of_checkout = Path::new(&before.path).join(file).starts_with(old_root)
            || Path::new(file).is_relative() && self.path != before.path;
        is_other && is_of_checkout
    }

    /// The path that corresponds to the `before` directory in this clone. If this is not a clone of the same project,
    /// that is the path of `before` itself.
    fn counterpart(&self, before: &Self) -> PathBuf {
        let path = Path::new(&before.path);
        let roots =
            if self.project == before.project { self.root.as_ref().zip(before.root.as_ref()) } else { None };
        // A directory beside the root is as many levels above it in each clone.
        let here = roots.and_then(|(own, old)| {
            let mut levels = Path::new(own).ancestors().zip(Path::new(old).ancestors());
            levels.find_map(|(own, old)| Some(own.join(path.strip_prefix(old).ok()?)))
        });
        here.as_deref().unwrap_or(path).components().collect()
    }

    /// Fails if a relative path of these objects leads to an existing file from the `before` directory, and somewhere
    /// else from this one.
    pub(crate) fn check_since(&self, before: &Self, objects: &BTreeMap<String, Json>) -> Result<(), Failure> {
        let old = self.counterpart(before);
        let new = Path::new(&self.path);
        for (address, attributes) in objects {
            for path in WRITTEN_PATHS
                .iter()
                .filter_map(|name| attributes[name].as_str())
                .filter(|path| !path.is_empty())
            {
                let old_file = fs::canonicalize(old.join(path)).ok();
                let new_file = fs::canonicalize(new.join(path)).ok();
                if old_file.is_some() && old_file != new_file {
                    if before.is_of_sent_code() {
                        return Err(Failure::rejected(format!(
                            "the relative path of `{address}` now starts in another directory. On the server, move `{}` to `{}`",
                            old.join(path).display(),
                            new.join(path).display()
                        )));
                    }
                    return Err(Failure::rejected(format!(
                        "the relative path of `{address}` starts in `{}`, but would now start in `{}`. Run `formwork` in the \
                         first directory, or set the target's `workingDirectory` to it. To change directories, move the \
                         files first",
                        old.display(),
                        new.display()
                    )));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_pipe_is_no_project_file() {
        let top = tempfile::tempdir().expect("a directory");
        let made = std::process::Command::new("mkfifo").arg(top.path().join(PROJECT_FILE)).status();
        assert!(made.expect("it runs").success());
        assert_eq!(Directory::from_path(top.path()).project, None);
    }

    #[test]
    fn another_directory_is_refused_unless_it_is_the_same_one_in_a_clone() {
        let top = tempfile::tempdir().expect("a directory");
        for (name, id) in [("first", "a"), ("clone", "a"), ("other", "b")] {
            fs::create_dir_all(top.path().join(name).join("sub")).expect("created");
            fs::write(top.path().join(name).join(PROJECT_FILE), json!({ "id": id }).to_string())
                .expect("written");
        }
        let file = top.path().join("first/f");
        let at = |name: &str| Directory::from_path(&top.path().join(name));
        fs::write(&file, "").expect("written");
        let is_refused = |name: &str, path: &str| {
            let objects = [("local_file.f".to_owned(), json!({ "filename": path }))].into();
            at(name).check_since(&at("first"), &objects).is_err()
        };
        assert_eq!(
            ["first/sub", "other", "", "first", "clone"].map(|directory| is_refused(directory, "f")),
            [true, true, true, false, false]
        );
        assert!(!is_refused("first/sub", &file.to_string_lossy()));
        fs::rename(&file, top.path().join("first/sub/f")).expect("moved");
        assert!(!is_refused("first/sub", "f"));
    }

    #[test]
    fn a_directory_beside_the_project_is_the_same_one_in_a_clone() {
        let top = tempfile::tempdir().expect("a directory");
        for (name, id) in [("first", "a"), ("clone", "a"), ("other", "b")] {
            let checkout = top.path().join(name);
            for directory in ["project", "files"] {
                fs::create_dir_all(checkout.join(directory)).expect("created");
            }
            fs::write(checkout.join("project").join(PROJECT_FILE), json!({ "id": id }).to_string())
                .expect("written");
        }
        fs::write(top.path().join("first/files/f"), "").expect("written");
        let at = |name: &str| Directory::from_path(&top.path().join(name).join("project/./../files"));
        let objects = [("local_file.f".to_owned(), json!({ "filename": "f" }))].into();
        assert_eq!(
            ["clone", "other"].map(|name| at(name).check_since(&at("first"), &objects).is_ok()),
            [true, false]
        );
    }
}
