//! Writes the files of a built-in plugin to disk, and repairs them.
//!
//! The directory is named after a digest of its contents, so another version of the program uses another directory, and
//! all processes that share one write the same bytes. Each file is renamed into place, and each process checks every
//! file before it uses any. No lock is needed.

use super::BuiltInPlugin;
use crate::inspect::read_file;
use formwork_files::{Draft, Flush, Mode};
use formwork_secret::hex;
use std::collections::BTreeSet;
use std::fs::{self, DirBuilder};
use std::io::{self, Write as _};
use std::ops::Bound;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

/// Returns a directory in `root` that holds exactly the plugin's files.
pub(super) fn into(root: &Path, plugin: &BuiltInPlugin) -> io::Result<PathBuf> {
    let generated = plugin.generated.map_or_default(|schema| (schema.files)());
    let mut files: Vec<(&str, &str)> = plugin.files.to_vec();
    files.extend(generated.iter().map(|(path, text)| (path.as_str(), text.as_str())));
    let directory = root.join(format!("{}-{}-{}", plugin.name, plugin.version, digest(&files)));
    let paths: Vec<PathBuf> = files.iter().map(|(path, _)| directory.join(path)).collect();
    remove_others(&directory, &paths.iter().map(PathBuf::as_path).collect())?;
    for (path, (_, text)) in paths.iter().zip(files) {
        // Write only the files that are missing or damaged.
        if !read_file(path, text.len() as u64).is_ok_and(|found| found == text.as_bytes()) {
            write(root, path, text)?;
        }
    }
    Ok(directory)
}

/// A short hexadecimal digest of the files' paths and contents.
fn digest(files: &[(&str, &str)]) -> String {
    let mut digest = blake3::Hasher::new();
    for part in files.iter().flat_map(|(path, text)| [path, text]) {
        digest.update(&(part.len() as u64).to_be_bytes());
        digest.update(part.as_bytes());
    }
    hex(&digest.finalize().as_bytes()[..8])
}

/// Removes everything at or below `path` except the wanted files and their directories. Links are not followed.
fn remove_others(path: &Path, wanted: &BTreeSet<&Path>) -> io::Result<()> {
    let removed = fs::symlink_metadata(path).and_then(|found| {
        if !found.is_dir() {
            let is_wanted = found.is_file() && wanted.contains(path);
            return if is_wanted { Ok(()) } else { fs::remove_file(path) };
        }
        // In sorted order, the paths below a directory directly follow it, so the next path shows whether any is
        // wanted.
        let next = wanted.range::<Path, _>((Bound::Excluded(path), Bound::Unbounded)).next();
        if !next.is_some_and(|file| file.starts_with(path)) {
            return fs::remove_dir_all(path);
        }
        fs::read_dir(path)?.try_for_each(|entry| remove_others(&entry?.path(), wanted))
    });
    match removed {
        // It was never written, or another process removed it first.
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Writes a file below `root` atomically, creating its directories.
fn write(root: &Path, path: &Path, text: &str) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(root)?;
    fs::create_dir_all(path.parent().unwrap_or(root))?;
    // The temporary file is in `root`, because in the plugin's directory another process would remove it as unwanted.
    let mut draft = Draft::in_directory(root, Mode::Exact(0o644))?;
    draft.write_all(text.as_bytes())?;
    draft.publish(path, Flush::Nothing).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tree::{self, WalkError};
    use std::os::unix::fs::{MetadataExt as _, symlink};

    const PLUGIN: BuiltInPlugin = BuiltInPlugin {
        name: "demo",
        version: "1.0.0",
        namespace: "DEMO",
        files: &[("manifest", "one"), ("schema/pkl/a.pkl", "two"), ("schema/pkl/b.pkl", "three")],
        generated: None,
    };

    #[track_caller]
    fn assert_holds(directory: &Path, plugin: &BuiltInPlugin) {
        let mut found = Vec::new();
        let walked = tree::walk::<WalkError>(directory, &mut |within, path, kind| {
            assert!(kind.is_file(), "{}", within.display());
            found.push((within.display().to_string(), fs::read_to_string(path).expect("readable")));
            Ok(())
        });
        walked.expect("readable");
        found.sort();
        let found: Vec<(&str, &str)> = found.iter().map(|(path, text)| (&**path, &**text)).collect();
        assert_eq!(found, plugin.files);
    }

    #[test]
    fn intact_files_are_not_written_again() {
        let root = tempfile::tempdir().expect("a directory");
        let inode = || {
            let directory = into(root.path(), &PLUGIN).expect("written");
            assert_holds(&directory, &PLUGIN);
            fs::metadata(directory.join("manifest")).expect("it exists").ino()
        };
        assert_eq!(inode(), inode());
    }

    #[test]
    fn every_kind_of_damage_is_repaired() {
        let root = tempfile::tempdir().expect("a directory");
        let outside = root.path().join("outside");
        fs::create_dir(&outside).expect("created");
        fs::write(outside.join("mine"), "mine").expect("written");
        let directory = into(root.path(), &PLUGIN).expect("written");
        let file = directory.join("schema/pkl/a.pkl");
        let schema = directory.join("schema");
        let damages: [&dyn Fn() -> io::Result<()>; 8] = [
            &|| fs::write(&file, ""),
            &|| fs::write(&file, "owt"),
            &|| fs::write(&file, "two and more"),
            &|| fs::remove_file(&file),
            &|| fs::write(schema.join("pkl/extra.pkl"), ""),
            &|| fs::remove_file(&file).and_then(|()| fs::create_dir_all(file.join("below"))),
            &|| fs::remove_dir_all(&schema).and_then(|()| symlink(&outside, &schema)),
            &|| fs::remove_dir_all(&directory).and_then(|()| fs::write(&directory, "")),
        ];
        for damage in damages {
            damage().expect("damaged");
            assert_holds(&into(root.path(), &PLUGIN).expect("repaired"), &PLUGIN);
        }
        assert_eq!(fs::read_dir(&outside).expect("it exists").count(), 1, "a link is not followed");
    }

    #[test]
    fn two_versions_write_concurrently_without_disturbing_each_other() {
        let root = tempfile::tempdir().expect("a directory");
        let other = BuiltInPlugin { files: &[("manifest", "other"), ("schema/pkl/a.pkl", "two")], ..PLUGIN };
        std::thread::scope(|scope| {
            for plugin in [&PLUGIN, &other].repeat(8) {
                let root = root.path();
                scope.spawn(move || assert_holds(&into(root, plugin).expect("written"), plugin));
            }
        });
        assert_eq!(fs::read_dir(root.path()).expect("it exists").count(), 2);
    }
}
