//! Reads a project's rules, which check the changes of its plans: the Pkl files in the folder `rules` at its root.

use super::Project;
use super::definition::is_project;
use crate::error::FileError;
use crate::files;
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The name of the folder.
pub const FOLDER: &str = "rules";

/// The texts of the rules, by name, for a command on a file or in the working directory. `project` is its `formwork.json`.
///
/// # Errors
/// The folder or one of its Pkl files cannot be read.
pub fn of_command(
    project: Option<&Project>,
    file: Option<&Path>,
) -> Result<BTreeMap<String, String>, FileError> {
    let nearest =
        |directory: PathBuf| directory.ancestors().find(|ancestor| is_project(ancestor)).map(Path::to_owned);
    let of_file = || nearest(file?.canonicalize().ok()?.parent()?.to_owned());
    let root = project.and_then(|project| project.path().parent()).map(Path::to_owned);
    let root = root.or_else(of_file).or_else(|| nearest(std::env::current_dir().ok()?));
    root.map_or_else(|| Ok(BTreeMap::new()), |root| in_folder(&root.join(FOLDER)))
}

/// Reads the rules in a folder, by name. A folder called `rules` may have other modules, such as firewall rules, so it
/// counts only if one of its files names `@formae/rule.pkl`. All must then be rules, so that none is skipped because of
/// a typing error.
fn in_folder(folder: &Path) -> Result<BTreeMap<String, String>, FileError> {
    let unread = |source| FileError::Read { path: folder.to_owned(), source };
    let entries = match folder.read_dir() {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            return Ok(BTreeMap::new());
        }
        entries => entries.map_err(unread)?,
    };
    let mut rules = BTreeMap::new();
    for entry in entries {
        let path = entry.map_err(unread)?.path();
        // Editors keep locks and backups in hidden files.
        let is_hidden = path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
        if files::extension(&path).as_deref() == Some("pkl") && !is_hidden && !path.is_dir() {
            let (name, text) = read(&path)?;
            if rules.insert(name, text).is_some() {
                return Err(FileError::invalid(&path, "another rule has the same name".to_owned()));
            }
        }
    }
    if !rules.values().any(|text| text.contains("@formae/rule")) {
        rules.clear();
    }
    Ok(rules)
}

/// The name and the text of the rule in a file.
///
/// # Errors
/// The file cannot be read.
pub fn read(path: &Path) -> Result<(String, String), FileError> {
    // Opening a pipe would block.
    if path.metadata().is_ok_and(|found| !found.is_file()) {
        return Err(FileError::invalid(path, "it is not a regular file".to_owned()));
    }
    Ok((path.file_stem().unwrap_or_default().to_string_lossy().into_owned(), files::text(path)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_counts_whole_once_it_has_a_rule() {
        let root = tempfile::tempdir().expect("a directory");
        let names = || in_folder(root.path()).expect("read").into_keys().collect::<Vec<_>>();
        let write = |name: &str, text: &str| std::fs::write(root.path().join(name), text).expect("written");
        write("firewall.pkl", "import \"./rule.pkl\"");
        assert!(names().is_empty() && in_folder(&root.path().join("none")).expect("absent").is_empty());
        for name in ["tags.pkl", ".#tags.pkl", "README.md"] {
            write(name, "amends \"@formae/rule.pkl\"");
        }
        assert_eq!(names(), ["firewall", "tags"]);
    }
}
