//! A private directory tree that looks like the real one, but has some files of its own.

use crate::root::Root;
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The place of an absolute path in the mirror at `top`.
pub(crate) fn inside(top: &Path, path: &Path) -> PathBuf {
    top.join(path.strip_prefix("/").unwrap_or(path))
}

/// Builds a mirror at `top`, with `own` files at their absolute paths. The other entries are links to the real ones, unless
/// they are hidden. The directories of a root's modules are no links, since the program would resolve `path.module`.
pub(crate) fn build(
    top: &Path,
    root: &Root,
    own: &BTreeMap<PathBuf, String>,
    is_hidden: impl Fn(&Path) -> bool,
) -> io::Result<()> {
    let modules: Vec<PathBuf> = root.modules.values().map(|module| root.directory_of(module)).collect();
    let parents = own.keys().filter_map(|file| file.parent()).chain(modules.iter().map(PathBuf::as_path));
    let directories: BTreeSet<&Path> = parents.flat_map(Path::ancestors).collect();
    for real in &directories {
        fs::create_dir_all(inside(top, real))?;
        // A parent may allow access without a listing.
        for entry in fs::read_dir(real).into_iter().flatten().flatten() {
            let path = entry.path();
            if !directories.contains(path.as_path()) && !own.contains_key(&path) && !is_hidden(&path) {
                // A relative link stays in the mirror.
                symlink(path.read_link().as_ref().unwrap_or(&path), inside(top, &path))?;
            }
        }
    }
    own.iter().try_for_each(|(path, text)| fs::write(inside(top, path), text))
}
