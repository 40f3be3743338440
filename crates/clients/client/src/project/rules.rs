//! Reads a project's rules, which check the changes of its plans: the Pkl files in the folder `rules` at its root, and in
//! its subfolders.

use super::Project;
use super::definition::is_project;
use crate::error::FileError;
use crate::files;
use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The name of the folder.
pub const FOLDER: &str = "rules";

/// The text by which a rule is recognised.
const RULE_MODULE: &str = "@formae/rule";

/// The contents of the folder.
#[derive(Debug, Default)]
pub struct ProjectRules {
    /// The texts of the rules, by name.
    pub rules: BTreeMap<String, String>,
    /// The files that may be meant as rules, and do not run. They are relative to the folder.
    pub skipped: Vec<PathBuf>,
}

/// The rules for a command on a file or in the working directory. `project` is its `formwork.json`.
///
/// # Errors
/// The folder or one of its Pkl files cannot be read.
pub fn of_command(project: Option<&Project>, file: Option<&Path>) -> Result<ProjectRules, FileError> {
    let nearest =
        |directory: PathBuf| directory.ancestors().find(|ancestor| is_project(ancestor)).map(Path::to_owned);
    let of_file = || nearest(file?.canonicalize().ok()?.parent()?.to_owned());
    let root = project.and_then(|project| project.path().parent()).map(Path::to_owned);
    let root = root.or_else(of_file).or_else(|| nearest(std::env::current_dir().ok()?));
    root.map_or_else(|| Ok(ProjectRules::default()), |root| in_folder(&root.join(FOLDER)))
}

/// Reads the rules in a folder, by name. A folder called `rules` may have other modules, such as firewall rules, so it
/// counts only if one of its files names `@formae/rule.pkl`. All must then be rules, so that none is skipped because of
/// a typing error.
fn in_folder(folder: &Path) -> Result<ProjectRules, FileError> {
    let relative = |path: &PathBuf| path.strip_prefix(folder).unwrap_or(path).to_owned();
    let (modules, mut others): (Vec<_>, Vec<_>) =
        files_in(folder)?.into_iter().partition(|path| files::extension(path).as_deref() == Some("pkl"));
    let texts: Vec<_> = modules.iter().map(|path| read(path)).collect::<Result<_, _>>()?;
    others.retain(|path| files::extension(path).as_deref() != Some("md"));
    if !texts.iter().any(|(_, text)| text.contains(RULE_MODULE)) {
        others.retain(|path| read(path).is_ok_and(|(_, text)| text.contains(RULE_MODULE)));
        let skipped = modules.iter().chain(&others).map(relative).collect();
        return Ok(ProjectRules { rules: BTreeMap::new(), skipped });
    }
    let mut rules = BTreeMap::new();
    for (path, (mut name, text)) in modules.iter().zip(texts) {
        if modules.iter().any(|other| other != path && other.file_stem() == path.file_stem()) {
            name =
                relative(path).with_extension("").to_string_lossy().replace(std::path::MAIN_SEPARATOR, ".");
        }
        if rules.insert(name, text).is_some() {
            return Err(FileError::invalid(path, "another rule has the same name".to_owned()));
        }
    }
    Ok(ProjectRules { rules, skipped: others.iter().map(relative).collect() })
}

/// The files in a folder and its subfolders, sorted. Hidden ones are left out, since editors keep locks and backups there.
///
/// # Errors
/// A folder cannot be read.
pub fn files_in(folder: &Path) -> Result<Vec<PathBuf>, FileError> {
    let mut found = Vec::new();
    let mut visited = BTreeSet::new();
    let mut pending = vec![folder.to_owned()];
    while let Some(directory) = pending.pop() {
        let unread = |source| FileError::Read { path: directory.clone(), source };
        let entries = match directory.read_dir() {
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => continue,
            entries => entries.map_err(unread)?,
        };
        // Links can form a cycle.
        if !visited.insert(directory.canonicalize().map_err(unread)?) {
            continue;
        }
        for entry in entries {
            let path = entry.map_err(unread)?.path();
            if path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b".")) {
                continue;
            }
            if path.is_dir() {
                pending.push(path);
            } else {
                found.push(path);
            }
        }
    }
    found.sort();
    Ok(found)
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
        let names = || in_folder(root.path()).expect("read").rules.into_keys().collect::<Vec<_>>();
        let write = |name: &str, text: &str| std::fs::write(root.path().join(name), text).expect("written");
        write("firewall.pkl", "import \"./rule.pkl\"");
        assert!(names().is_empty() && in_folder(&root.path().join("none")).expect("absent").rules.is_empty());
        for name in ["tags.pkl", ".#tags.pkl", "README.md"] {
            write(name, "amends \"@formae/rule.pkl\"");
        }
        assert_eq!(names(), ["firewall", "tags"]);
    }

    #[test]
    fn rules_in_subfolders_count_and_other_files_are_reported() {
        let root = tempfile::tempdir().expect("a directory");
        std::fs::create_dir_all(root.path().join("a/b")).expect("created");
        std::os::unix::fs::symlink(root.path(), root.path().join("a/cycle")).expect("linked");
        for name in ["tags.pkl", "a/tags.pkl", "a/b/deep.pkl", "a/typo.plk", "a/README.md"] {
            std::fs::write(root.path().join(name), RULE_MODULE).expect("written");
        }
        let found = in_folder(root.path()).expect("read");
        assert_eq!(found.rules.into_keys().collect::<Vec<_>>(), ["a.tags", "deep", "tags"]);
        assert_eq!(found.skipped, [Path::new("a/typo.plk")]);
    }
}
