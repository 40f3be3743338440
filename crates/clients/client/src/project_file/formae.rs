//! The key `formae` of `formwork.json`: the files that `--all` works on, by name or pattern.

use super::parse::{stays_inside, unknown_key, unknown_keys};
use crate::files;
use formwork_rules::Wildcards;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Component, Path, PathBuf};

pub(super) const KEY: &str = "formae";
const ENTRY_KEYS: [&str; 2] = ["path", "after"];
/// The forma that a directory stands for.
const MAIN: &str = "main.pkl";
/// The part of a pattern that matches any number of directories.
const ANY_DEPTH: &str = "**";

/// An entry of `formae`.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pattern: String,
    after: Vec<String>,
}

/// A file that `formae` lists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ListedForma {
    /// Its path in the project.
    pub(crate) source: String,
    /// The positions of the formae that it is declared to come after.
    pub(crate) after: BTreeSet<usize>,
}

/// Parses the value of `formae`. The error is a clause.
pub(super) fn parse(value: &Value) -> Result<Vec<Entry>, String> {
    let entries =
        value.as_array().ok_or(r#"`formae` must be a list such as `["network.pkl", "apps/*.pkl"]`"#)?;
    entries.iter().map(parse_entry).collect()
}

fn parse_entry(value: &Value) -> Result<Entry, String> {
    if let Some(key) = value.as_object().and_then(|members| unknown_keys(members, &ENTRY_KEYS).next()) {
        return Err(unknown_key(key, " in `formae`", &ENTRY_KEYS));
    }
    let pattern = value.as_str().or(value["path"].as_str()).ok_or(
        r#"an entry of `formae` must be a path, or an object such as `{"path": "app.pkl", "after": ["db.pkl"]}`"#,
    )?;
    let after = value.get("after").cloned().map_or(Ok(Vec::new()), serde_json::from_value::<Vec<String>>);
    let after = after.map_err(|_| format!("`after` of `{pattern}` in `formae` must be a list of paths"))?;
    let mut paths = std::iter::once(pattern).chain(after.iter().map(String::as_str));
    if let Some(path) = paths.find(|path| !stays_inside(path)) {
        return Err(format!("`{path}` in `formae` must be a relative path with `/` and without `..`"));
    }
    Ok(Entry { pattern: pattern.to_owned(), after })
}

/// The files of the entries, each once and in the order of its first entry. `root` is the project's real directory.
/// The error is a clause.
pub(super) fn list(root: &Path, entries: &[Entry]) -> Result<Vec<ListedForma>, String> {
    let mut listed: Vec<ListedForma> = Vec::new();
    let mut files_of_entries = Vec::new();
    for entry in entries {
        let sources = matches(root, &entry.pattern)?;
        for source in &sources {
            if listed.iter().all(|known| known.source != *source) {
                listed.push(ListedForma { source: source.clone(), after: BTreeSet::new() });
            }
        }
        files_of_entries.push(sources);
    }
    for (entry, sources) in entries.iter().zip(files_of_entries) {
        for pattern in &entry.after {
            let named = matches(root, pattern)?;
            let earlier: Vec<usize> =
                (0..listed.len()).filter(|at| named.contains(&listed[*at].source)).collect();
            if earlier.is_empty() {
                return Err(format!(
                    "`{}` comes after `{pattern}`, which is not in `formae`; add it",
                    entry.pattern
                ));
            }
            for (at, forma) in listed.iter_mut().enumerate().filter(|(_, own)| sources.contains(&own.source))
            {
                forma.after.extend(earlier.iter().filter(|other| **other != at));
            }
        }
    }
    Ok(listed)
}

/// The formae that a name or a pattern stands for, at least one.
fn matches(root: &Path, pattern: &str) -> Result<BTreeSet<String>, String> {
    let mut paths = vec![PathBuf::new()];
    for part in Path::new(pattern).components().filter(|part| *part != Component::CurDir) {
        let part = part.as_os_str().to_string_lossy();
        let mut next = Vec::new();
        for path in paths {
            add_matches(root, path, &part, &mut next)?;
        }
        paths = next;
    }
    let is_json = files::extension(Path::new(pattern)).as_deref() == Some("json");
    let mut found = BTreeSet::new();
    for path in paths {
        let path = if root.join(&path).is_dir() { path.join(MAIN) } else { path };
        let file = root.join(&path);
        if !file.is_file() || !(is_json || files::extension(&path).as_deref() == Some("pkl")) {
            continue;
        }
        if !file.canonicalize().is_ok_and(|real| real.starts_with(root)) {
            return Err(format!("`{}` in `formae` is a link out of the project", path.display()));
        }
        found.insert(path.display().to_string());
    }
    if found.is_empty() {
        return Err(format!(
            "`{pattern}` in `formae` matches no `.pkl` file, and no directory with a `{MAIN}`; correct or remove it"
        ));
    }
    Ok(found)
}

/// Adds the paths in a directory that match one part of a pattern. A wildcard matches no hidden name.
fn add_matches(root: &Path, directory: PathBuf, part: &str, found: &mut Vec<PathBuf>) -> Result<(), String> {
    if !part.contains(['*', '?']) {
        found.push(directory.join(part));
        return Ok(());
    }
    if !root.join(&directory).is_dir() {
        return Ok(());
    }
    let unreadable = |error: std::io::Error| format!("`./{}` cannot be listed: {error}", directory.display());
    for entry in fs::read_dir(root.join(&directory)).map_err(unreadable)? {
        let entry = entry.map_err(unreadable)?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with('.') {
            continue;
        }
        if part == ANY_DEPTH {
            // A link is not followed, since it may lead in a circle.
            if entry.file_type().map_err(unreadable)?.is_dir() {
                add_matches(root, directory.join(name), part, found)?;
            }
        } else if Wildcards::StarAndQuestionMark.matches(part, &name) {
            found.push(directory.join(name));
        }
    }
    if part == ANY_DEPTH {
        found.push(directory);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn listed(formae: &Value) -> Result<Vec<(String, Vec<usize>)>, String> {
        let directory = tempfile::tempdir().expect("a directory");
        let root = directory.path().canonicalize().expect("it exists").join("project");
        for name in
            ["net.pkl", "apps/b.pkl", "apps/a.pkl", "apps/.c.pkl", "apps/notes.md", "apps/old/main.pkl"]
        {
            let path = root.join(name);
            fs::create_dir_all(path.parent().expect("a parent")).expect("made");
            fs::write(path, "").expect("written");
        }
        fs::write(root.join("../outside.pkl"), "").expect("written");
        fs::create_dir(root.join(".links")).expect("made");
        std::os::unix::fs::symlink("../../outside.pkl", root.join(".links/out.pkl")).expect("linked");
        let all = list(&root, &parse(formae)?)?;
        Ok(all.into_iter().map(|forma| (forma.source, forma.after.into_iter().collect())).collect())
    }

    #[test]
    fn each_file_is_listed_once_with_the_dependencies_of_all_its_entries() {
        let formae =
            json!(["./net.pkl", "apps/*", { "path": "apps/old", "after": ["net.pkl", "apps/**/*.pkl"] }]);
        let expected = [
            ("net.pkl", vec![]),
            ("apps/a.pkl", vec![]),
            ("apps/b.pkl", vec![]),
            ("apps/old/main.pkl", vec![0, 1, 2]),
        ];
        assert_eq!(listed(&formae), Ok(expected.map(|(source, after)| (source.to_owned(), after)).to_vec()));
    }

    #[test]
    fn a_mistake_is_named() {
        for (formae, expected) in [
            (json!("net.pkl"), "must be a list"),
            (json!([1]), "must be a path, or an object"),
            (json!([{ "path": "net.pkl", "afetr": [] }]), "did you mean `after`?"),
            (json!([{ "path": "net.pkl", "after": "apps/a.pkl" }]), "must be a list of paths"),
            (json!(["../outside.pkl"]), "without `..`"),
            (json!([".links/out.pkl"]), "is a link out of the project"),
            (json!(["app/*.pkl"]), "`app/*.pkl` in `formae` matches no"),
            (json!(["apps/notes.md"]), "matches no `.pkl` file"),
            (json!([{ "path": "net.pkl", "after": ["apps/a.pkl"] }]), "which is not in `formae`"),
        ] {
            let problem = listed(&formae).expect_err(expected);
            assert!(problem.contains(expected), "{problem}");
        }
    }
}
