//! Keeps a root out of Formwork's own files. They are recognised by device and inode, on descriptors that are already
//! open, so no spelling, link or race leads to them.

use crate::fault::Fault;
use formwork_plugin::HostPaths;
use rustix::fd::OwnedFd;
use rustix::fs::{AtFlags, Stat};
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The most directories above a root.
const MAX_DEPTH: usize = 1_000;
/// The most symbolic links that are followed, one through another, on the way to a private path.
const MAX_LINKS: u8 = 8;

/// The private paths, as they are during one call.
#[derive(Default)]
pub(super) struct PrivateFiles {
    paths: Arc<HostPaths>,
    existing: Vec<Stat>,
}

impl PrivateFiles {
    pub(super) fn new(paths: &Arc<HostPaths>) -> Self {
        Self { existing: paths.private.iter().filter_map(|path| stat(path)).collect(), paths: paths.clone() }
    }

    /// Refuses a root that is within a private directory, or that leads out of a shared one.
    pub(super) fn check_root(&self, root: &OwnedFd, path: &str) -> Result<(), Fault> {
        // The shared directories that the root's path claims to be in. Each must really be an ancestor.
        let shared = || self.paths.shared.iter().filter(|shared| Path::new(path).starts_with(shared));
        if self.existing.is_empty() && shared().next().is_none() {
            return Ok(());
        }
        let ancestors = up_from(root).map_err(|errno| {
            Fault::denied(format!("cannot inspect the directories above the target's root `{path}`: {errno}"))
        })?;
        if ancestors.iter().any(|directory| self.has(directory)) {
            return Err(refusal(format_args!("the target's root `{path}`")));
        }
        let is_ancestor =
            |shared: &Path| stat(shared).is_some_and(|shared| ancestors.iter().any(|on| same(on, &shared)));
        match shared().find(|shared| !is_ancestor(shared)) {
            Some(shared) => Err(Fault::denied(format!(
                "the target's root `{path}` leads out of `{}` through a symbolic link, which \
                 `FORMWORK_ALLOWED_LOCAL_ROOTS` does not allow: use the directory's real path",
                shared.display()
            ))),
            None => Ok(()),
        }
    }

    /// Whether a file or directory is a private one.
    pub(super) fn has(&self, found: &Stat) -> bool {
        self.existing.iter().any(|private| same(private, found))
    }

    /// Whether a name in a directory is a private path, which need not exist.
    pub(super) fn is_reserved(&self, directory: &OwnedFd, name: &str) -> bool {
        self.paths.private.iter().any(|path| is_at(path, directory, name))
    }

    /// Whether a private path leads through a name in a directory, so that a symbolic link there would redirect it.
    pub(super) fn leads_through(&self, directory: &OwnedFd, name: &str) -> bool {
        self.paths.private.iter().any(|path| passes(path, directory, name, MAX_LINKS))
    }
}

/// The error for a path that belongs to Formwork itself.
pub(super) fn refusal(subject: impl Display) -> Fault {
    Fault::denied(format!(
        "{subject} belongs to Formwork's own data directory, keys or configuration, which no target can reach"
    ))
}

/// Whether a path goes through a name in a directory, following at most `links` symbolic links.
fn passes(path: &Path, directory: &OwnedFd, name: &str, links: u8) -> bool {
    path.ancestors().any(|step| {
        let linked = || Some(step.parent()?.join(step.read_link().ok()?));
        is_at(step, directory, name)
            || links > 0 && linked().is_some_and(|linked| passes(&linked, directory, name, links - 1))
    })
}

/// Whether a path's last name is this one in this directory. Some file systems ignore case.
fn is_at(path: &Path, directory: &OwnedFd, name: &str) -> bool {
    path.file_name().is_some_and(|last| last.eq_ignore_ascii_case(name))
        && (path.parent().and_then(stat).zip(rustix::fs::fstat(directory).ok()))
            .is_some_and(|(parent, directory)| same(&parent, &directory))
}

/// A directory and all those above it.
fn up_from(directory: &OwnedFd) -> rustix::io::Result<Vec<Stat>> {
    let mut ancestors = vec![rustix::fs::fstat(directory)?];
    let mut up = PathBuf::new();
    while ancestors.len() <= MAX_DEPTH {
        up.push("..");
        let above = rustix::fs::statat(directory, &up, AtFlags::empty())?;
        // The top of the file system is its own parent.
        if ancestors.last().is_some_and(|below| same(below, &above)) {
            return Ok(ancestors);
        }
        ancestors.push(above);
    }
    Err(rustix::io::Errno::NAMETOOLONG)
}

fn stat(path: &Path) -> Option<Stat> {
    rustix::fs::stat(path).ok()
}

/// Whether two statuses are of the same file: the same device and inode.
fn same(left: &Stat, right: &Stat) -> bool {
    (left.st_dev, left.st_ino) == (right.st_dev, right.st_ino)
}
