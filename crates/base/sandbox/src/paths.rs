//! Turns "everything but these paths" into a list of paths, since Landlock can only allow.

use std::collections::BTreeSet;
use std::fs::{self, Metadata};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::{Component, Path, PathBuf};

/// The most links that Linux follows in one path.
const MAX_LINKS: usize = 40;

/// The real places of paths, and those of the symbolic links on the way. Replacing such a link would replace the file.
pub(crate) fn with_links(paths: &[PathBuf]) -> BTreeSet<PathBuf> {
    let mut all = BTreeSet::new();
    for path in paths {
        let mut links = Vec::new();
        all.insert(follow(path, &mut links));
        all.extend(links);
    }
    all
}

/// Resolves an absolute path that need not exist, and collects its links.
fn follow(path: &Path, links: &mut Vec<PathBuf>) -> PathBuf {
    let mut real = PathBuf::new();
    for part in path.components() {
        if part == Component::ParentDir {
            real.pop();
            continue;
        }
        let next = real.join(part);
        real = match fs::read_link(&next) {
            Ok(target) if links.len() < MAX_LINKS => {
                links.push(next);
                follow(&real.join(target), links)
            }
            _ => next,
        };
    }
    real
}

/// The largest existing trees within `roots` that have nothing of `excluded`.
pub(crate) fn all_but(roots: &[PathBuf], excluded: &[PathBuf]) -> Vec<PathBuf> {
    let excluded = with_links(excluded);
    let is_excluded = |path: &Path| path.ancestors().any(|above| excluded.contains(above));
    let ancestors: BTreeSet<&Path> = excluded.iter().flat_map(|path| path.ancestors().skip(1)).collect();

    let mut candidates = Vec::new();
    for root in roots.iter().filter_map(|root| root.canonicalize().ok()) {
        for directory in ancestors.iter().filter(|above| above.starts_with(&root) && !is_excluded(above)) {
            let entries = fs::read_dir(directory).into_iter().flatten().flatten();
            candidates.extend(entries.map(|entry| entry.path()));
        }
        candidates.push(root);
    }

    // A rule belongs to an inode, so one for a hard link or a bind mount would open the original too.
    let closed = excluded.iter().map(PathBuf::as_path).chain(ancestors.iter().copied());
    let closed: BTreeSet<_> =
        closed.filter_map(|path| Some(identity(&path.symlink_metadata().ok()?))).collect();
    // A link is judged by its target, and a disk has every file.
    let is_open = |found: Metadata| {
        !found.is_symlink() && !found.file_type().is_block_device() && !closed.contains(&identity(&found))
    };
    candidates.retain(|path| !is_excluded(path) && path.symlink_metadata().is_ok_and(is_open));
    candidates
}

fn identity(found: &Metadata) -> (u64, u64) {
    (found.dev(), found.ino())
}
