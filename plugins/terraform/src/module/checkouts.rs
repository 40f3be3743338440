//! Names a root's directory by its project, and finds that directory on this machine.
//!
//! **Architecture invariant:** a root's target has `project:ID/./SOURCE` as its working directory, which is the same in every
//! checkout. A directory counts as a checkout only while its `formwork.json` has that id. A project without an id has an empty
//! one there, and its checkouts are the directories in which that version of the root was seen.

use super::call::Call;
use crate::directory::{Directory, END_OF_CHECKOUT, project_id};
use formwork_files::{Flush, Mode};
use formwork_model::sha256_hex;
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Precedes a project's id in a working directory.
const PROJECT: &str = "project:";
/// The variable with the project of the command that has started this plugin. A server has none.
const OF_COMMAND: &str = "FORMWORK_PLUGIN_CHECKOUT";
/// The file, in an installed root's directory, with the project in which that version was last seen.
const RECORD_FILE: &str = "checkout";

/// The working directory of a root's target.
pub fn working_directory(project: &Path, source: &str) -> String {
    let id = project_id(project).unwrap_or_default();
    format!("{PROJECT}{id}{END_OF_CHECKOUT}{}", source.trim_start_matches("./"))
}

/// Notes that a project has an installed version of a root. A server with the same data directory runs it there.
///
/// # Errors
/// The note cannot be written.
pub fn record(modules: &Path, checksum: &str, project: &Path) -> io::Result<()> {
    let project = std::path::absolute(project)?;
    if project_id(&project).is_none() && !was_seen_in(modules, checksum, &project) {
        fs::write(mark_of(modules, checksum, &project), "")?;
    }
    let path = project.as_os_str().as_encoded_bytes();
    let of_id = project_id(&project).map(|id| record_file_of(&id));
    for name in of_id.into_iter().chain([RECORD_FILE.to_owned()]) {
        let file = modules.join(checksum).join(name);
        if !fs::read(&file).is_ok_and(|known| known == path) {
            formwork_files::write(&file, path, Mode::Masked(0o666), Flush::Nothing)?;
        }
    }
    Ok(())
}

/// The like of [`RECORD_FILE`] for one project. Two projects of one request may have roots with the same code.
fn record_file_of(id: &str) -> String {
    format!("{RECORD_FILE}-of-{}", sha256_hex(id.as_bytes()))
}

/// The project that was last [recorded](record) for a version of a root.
pub fn recorded(modules: &Path, checksum: &str) -> Option<PathBuf> {
    path_in(&modules.join(checksum).join(RECORD_FILE))
}

fn path_in(file: &Path) -> Option<PathBuf> {
    Some(OsString::from_vec(fs::read(file).ok()?).into())
}

/// Whether a version of a root was ever [recorded](record) in a project without an id.
pub fn was_seen_in(modules: &Path, checksum: &str, project: &Path) -> bool {
    mark_of(modules, checksum, project).exists()
}

/// The empty file that says so.
fn mark_of(modules: &Path, checksum: &str, project: &Path) -> PathBuf {
    let real = project.canonicalize().unwrap_or_else(|_| project.to_owned());
    modules.join(checksum).join(format!("{RECORD_FILE}-{}", sha256_hex(real.as_os_str().as_encoded_bytes())))
}

/// Whether two directories are checkouts of one project. Without an id, a root stays in a checkout that has planned it.
pub fn are_of_one_project(one: &Path, other: &Path) -> bool {
    project_id(one).is_some_and(|id| project_id(other) == Some(id))
}

/// The facts from which a target's working directory is found.
pub(super) struct CheckoutSearch<'a> {
    /// The directory of installed modules.
    pub(super) modules: &'a Path,
    /// The directory in which Formwork was started.
    pub(super) started: &'a Path,
    /// The declaration that is planned or applied.
    pub(super) declared: Option<&'a Call>,
    /// The declaration and the directory of the last run.
    pub(super) applied: Option<&'a Call>,
    pub(super) last: Option<&'a Directory>,
}

impl CheckoutSearch<'_> {
    /// The directory that a setting names; `None` if this machine does not have it.
    pub(super) fn find(&self, setting: &str) -> Option<PathBuf> {
        self.find_from(setting, std::env::var_os(OF_COMMAND).map(PathBuf::from))
    }

    /// Moves a provider's working directory into the command's checkout, if `paths.inCheckout` gave it in another.
    pub(super) fn follow(&self, directory: &mut PathBuf) {
        let setting =
            directory.to_str().filter(|text| text.starts_with('/') && text.contains(END_OF_CHECKOUT));
        if let Some(found) = setting.and_then(|setting| self.find(setting)) {
            *directory = found;
        }
    }

    fn find_from(&self, setting: &str, of_command: Option<PathBuf>) -> Option<PathBuf> {
        let as_written = || Some(self.started.join(setting)).filter(|path| path.is_dir());
        let Some((start, relative)) = setting.split_once(END_OF_CHECKOUT) else { return as_written() };
        let within = |project: PathBuf, id: &str| {
            let directory = project.join(".").join(relative);
            (project_id(&project).unwrap_or_default() == id && directory.is_dir()).then_some(directory)
        };
        if let Some(id) = start.strip_prefix(PROJECT) {
            // The checkout of the last run need not have the files of a new declaration.
            let last = self.last.filter(|_| self.declared.is_none()).and_then(Directory::root);
            let call = self.declared.or(self.applied);
            let checksum = call.and_then(|call| call.checksum().ok());
            let seen = checksum.and_then(|checksum| recorded(self.modules, checksum));
            let candidates = if id.is_empty() {
                let has_seen =
                    |own: &PathBuf| checksum.is_some_and(|checksum| was_seen_in(self.modules, checksum, own));
                [last, of_command.filter(has_seen), seen]
            } else {
                let own = checksum
                    .and_then(|checksum| path_in(&self.modules.join(checksum).join(record_file_of(id))));
                [of_command, last, own.or(seen)]
            };
            return candidates.into_iter().flatten().find_map(|project| within(project, id));
        }
        // `paths.inCheckout` gives the path of some checkout, which may be gone.
        let start = Path::new(start);
        let id = if start.is_dir() {
            project_id(start)
        } else {
            // Without a record of the project, a declaration is taken to come from the command's.
            let of_declaration = || project_id(of_command.as_deref().filter(|_| self.declared.is_some())?);
            self.last.and_then(Directory::project).map(str::to_owned).or_else(of_declaration)
        };
        let here = of_command.zip(id).and_then(|(project, id)| within(project, &id));
        here.or_else(as_written)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// Two clones of a project and another project, each with a root in `infra`, and an installed version of that root.
    fn machine() -> (tempfile::TempDir, Call) {
        let top = tempfile::tempdir().expect("a directory");
        for (name, id) in [("first", "a"), ("clone", "a"), ("other", "b")] {
            fs::create_dir_all(top.path().join(name).join("infra")).expect("created");
            let file = top.path().join(name).join("formwork.json");
            fs::write(file, json!({ "id": id }).to_string()).expect("written");
        }
        let checksum = "0".repeat(64);
        fs::create_dir(top.path().join(&checksum)).expect("created");
        let properties = json!({ "source": "./infra", "checksum": checksum, "workspace": "default" });
        (top, Call::new(&properties, &[], &[]))
    }

    #[test]
    fn a_root_runs_in_the_commands_checkout_or_else_where_its_version_was_seen() {
        let (top, call) = machine();
        let top = top.path();
        let setting = working_directory(&top.join("first"), "./infra");
        assert_eq!(setting, "project:a/./infra");
        let search =
            CheckoutSearch { modules: top, started: top, declared: Some(&call), applied: None, last: None };
        let from = |name: &str| search.find_from(&setting, Some(top.join(name)));
        assert_eq!(from("other"), None);

        record(top, call.checksum().expect("valid"), &top.join("first")).expect("recorded");
        assert_eq!(from("other"), Some(top.join("first/infra")));
        assert_eq!(from("clone"), Some(top.join("clone/infra")));
    }

    #[test]
    fn a_project_without_an_id_names_no_path_and_runs_only_where_its_version_was_seen() {
        let (top, call) = machine();
        let top = top.path();
        for name in ["first", "clone", "other"] {
            fs::remove_file(top.join(name).join("formwork.json")).expect("removed");
        }
        let setting = working_directory(&top.join("first"), "./infra");
        assert_eq!(setting, "project:/./infra");
        for name in ["first", "clone"] {
            record(top, call.checksum().expect("valid"), &top.join(name)).expect("recorded");
        }
        let search =
            CheckoutSearch { modules: top, started: top, declared: Some(&call), applied: None, last: None };
        for (started, expected) in
            [("first", "first/infra"), ("clone", "clone/infra"), ("other", "clone/infra")]
        {
            assert_eq!(search.find_from(&setting, Some(top.join(started))), Some(top.join(expected)));
        }
    }

    #[test]
    fn a_released_target_follows_the_command_only_into_a_clone() {
        let (top, call) = machine();
        let top = top.path();
        let setting = format!("{}/first/./infra", top.display());
        let last = Directory::from_path(Path::new(&setting));
        let search = CheckoutSearch {
            modules: top,
            started: top,
            declared: None,
            applied: Some(&call),
            last: Some(&last),
        };
        let from = |name: &str| search.find_from(&setting, Some(top.join(name)));
        assert_eq!(from("other"), Some(top.join("first/infra")));

        fs::remove_dir_all(top.join("first")).expect("removed");
        assert_eq!(from("clone"), Some(top.join("clone/infra")));
        assert_eq!(from("other"), None);
    }
}
