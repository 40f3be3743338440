//! The test's own listing of a directory.

use crate::Error;
use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::{fs, io};

/// Everything below a directory, by path: its mode, inode and time of change, and its content. Links are not followed.
pub(crate) fn listing(directory: &Path) -> io::Result<BTreeMap<String, String>> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let about = fs::symlink_metadata(&path)?;
        let description = if about.is_dir() {
            found.extend(listing(&path)?);
            format!("a directory with the mode {:o}", about.mode())
        } else if about.is_symlink() {
            format!("a link to {}", fs::read_link(&path)?.display())
        } else {
            let mode = about.mode();
            let inode = about.ino();
            let changed = (about.ctime(), about.ctime_nsec());
            format!("{mode:o} {inode} {changed:?} {}", String::from_utf8_lossy(&fs::read(&path)?))
        };
        found.insert(path.display().to_string(), description);
    }
    Ok(found)
}

/// One line for each key whose value is not the same.
pub(crate) fn differences(
    before: &BTreeMap<String, String>,
    after: &BTreeMap<String, String>,
) -> Vec<String> {
    let keys = before.keys().chain(after.keys().filter(|key| !before.contains_key(*key)));
    let changed = keys.filter(|key| before.get(*key) != after.get(*key));
    let shown = |value: Option<&String>| value.map_or("(nothing)", String::as_str).to_owned();
    changed
        .map(|key| format!("{key}\n  was {}\n  is  {}", shown(before.get(key)), shown(after.get(key))))
        .collect()
}

/// Fails with the [`differences`], if there are any. `name` is a plural.
pub(crate) fn check_equal(
    name: &str,
    before: &BTreeMap<String, String>,
    after: &BTreeMap<String, String>,
) -> Result<(), Error> {
    let found = differences(before, after);
    if found.is_empty() { Ok(()) } else { Err(format!("{name} have changed:\n{}", found.join("\n")).into()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_changed_and_missing_files_differ() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        fs::create_dir(path("below")).unwrap();
        for name in ["same", "below/changed", "missing"] {
            fs::write(path(name), "a").unwrap();
        }
        let before = listing(directory.path()).unwrap();
        assert!(differences(&before, &listing(directory.path()).unwrap()).is_empty());

        fs::write(path("below/changed"), "b").unwrap();
        fs::rename(path("missing"), path("new")).unwrap();
        let found = differences(&before, &listing(directory.path()).unwrap());
        let names = found.iter().filter_map(|difference| difference.lines().next()?.rsplit('/').next());
        assert_eq!(names.collect::<Vec<_>>(), ["changed", "missing", "new"]);
    }
}
