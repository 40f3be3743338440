//! File access that is confined to one directory, the target's root.
//!
//! **Architecture invariant:** the system is never given a path of more than one name. A path is walked
//! from the root's descriptor name by name, each opened without following a symbolic link, so that
//! neither `..` nor a link, nor one that is put in place during a call, leads out of the root. All
//! else in this crate reaches files through a [`Directory`], which also refuses Formwork's own files.

mod directory;
mod flushes;
mod leftovers;
mod path;
mod private;
mod walk;
mod write;

pub(crate) use directory::{Attributes, Directory, Kind, OpenFile, Status};
pub(crate) use path::{FILE_NOTES, FilePath, STATE};
pub(crate) use walk::{Query, Scope, list};

use crate::fault::Fault;
use formwork_plugin::HostPaths;
use private::PrivateFiles;
use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;
use std::sync::Arc;

/// A target's root.
pub(crate) struct Root {
    directory: Directory,
    _call: flushes::Call,
}

impl Root {
    /// Opens a root. Links on the way to it are followed: the target's configuration names it explicitly.
    ///
    /// # Errors
    /// `INVALID_REQUEST` if it is not a directory: never `NOT_FOUND`, which would mean that all its objects are gone.
    /// `ACCESS_DENIED` if it is one of the host's private paths, or leads out of a shared one.
    pub(crate) fn open(path: &str, host: &Arc<HostPaths>) -> Result<Self, Fault> {
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
        match rustix::fs::open(path, flags, Mode::empty()) {
            Ok(descriptor) => {
                let private = Arc::new(PrivateFiles::new(host));
                private.check_root(&descriptor, path)?;
                let directory =
                    Directory { descriptor: Arc::new(descriptor), path: FilePath::root(), private };
                Ok(Self { directory, _call: flushes::Call::begin() })
            }
            Err(Errno::NOENT | Errno::NOTDIR) => {
                Err(Fault::invalid(format!("the target's root `{path}` is not a directory: create it first")))
            }
            Err(errno) => Err(Fault::system(errno, format_args!("open the target's root `{path}`"))),
        }
    }

    /// Opens a directory below the root.
    ///
    /// # Errors
    /// `NOT_FOUND` if it is not there, `ACCESS_DENIED` if a link is on the way.
    pub(crate) fn directory(&self, path: &FilePath) -> Result<Directory, Fault> {
        path.names().try_fold(self.directory.clone(), |directory, name| directory.enter(name))
    }

    /// The root, for reaching the plugin's own records. They have fixed names below [`STATE`], which may also be the
    /// data directory.
    pub(crate) fn for_records(&self) -> Directory {
        Directory { private: Arc::default(), ..self.directory.clone() }
    }

    /// Opens the parent directory of a path.
    ///
    /// # Errors
    /// As [`directory`](Self::directory).
    pub(crate) fn parent_of(&self, path: &FilePath) -> Result<Directory, Fault> {
        self.directory(&path.parent())
    }
}
