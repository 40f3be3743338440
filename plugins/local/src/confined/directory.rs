//! An open directory below a target's root, and the operations on a single name in it. None follows a symbolic link.

use super::path::{FilePath, is_temporary};
use super::private::{PrivateFiles, refusal};
use crate::fault::Fault;
use rustix::fd::OwnedFd;
use rustix::fs::{AtFlags, Dir, FileType, Gid, Mode, OFlags, RawMode, Stat, Uid};
use rustix::io::Errno;
use std::fs::File;
use std::sync::Arc;

/// The largest directory that is listed, in entries.
const MOST_ENTRIES: usize = 1_000_000;

/// A directory.
#[derive(Clone)]
pub(crate) struct Directory {
    pub(super) descriptor: Arc<OwnedFd>,
    pub(super) path: FilePath,
    pub(super) private: Arc<PrivateFiles>,
}

/// The type of a directory entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A file.
    File,
    /// A directory.
    Directory,
    /// A symbolic link.
    Symlink,
    /// A device, a pipe, a socket.
    Other,
}

/// The metadata of a directory entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Status {
    pub(crate) kind: Kind,
    pub(crate) mode: u32,
    pub(crate) owner: u32,
    pub(crate) group: u32,
    pub(crate) size: u64,
}

/// The mode and ownership to set on a file or a directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Attributes {
    /// Permissions; `None` leaves them.
    pub(crate) mode: Option<u32>,
    /// The user; `None` leaves it.
    pub(crate) owner: Option<u32>,
    /// The group; `None` leaves it.
    pub(crate) group: Option<u32>,
}

/// A file that is open to be read.
pub(crate) struct OpenFile {
    pub(crate) file: File,
    pub(crate) status: Status,
}

/// A name in a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) name: String,
    pub(crate) kind: Kind,
}

impl OpenFile {
    /// Gives the file attributes, and leaves its content alone.
    pub(crate) fn set_attributes(self, attributes: Attributes, path: &FilePath) -> Result<(), Fault> {
        let failed = |errno| Fault::system(errno, format_args!("set the mode and owner of `{path}`"));
        let descriptor = OwnedFd::from(self.file);
        // Another hard link to the same file may be outside the root.
        if rustix::fs::fstat(&descriptor).map_err(failed)?.st_nlink > 1 {
            return Err(Fault::invalid(format!(
                "`{path}` has other hard links, whose mode and owner would change too"
            )));
        }
        attributes.apply(&descriptor).map_err(failed)
    }
}

impl From<FileType> for Kind {
    fn from(file_type: FileType) -> Self {
        match file_type {
            FileType::RegularFile => Self::File,
            FileType::Directory => Self::Directory,
            FileType::Symlink => Self::Symlink,
            _ => Self::Other,
        }
    }
}

impl Status {
    #[allow(clippy::useless_conversion, reason = "a mode has 16 bits on macOS")]
    fn from_stat(stat: &Stat) -> Self {
        Self {
            kind: FileType::from_raw_mode(stat.st_mode).into(),
            mode: u32::from(stat.st_mode) & 0o7777,
            owner: stat.st_uid,
            group: stat.st_gid,
            size: u64::try_from(stat.st_size).unwrap_or(0),
        }
    }
}

impl Attributes {
    /// Gives a file these attributes. The owner comes first, since changing it clears bits of the mode.
    #[allow(
        clippy::unnecessary_cast,
        clippy::cast_possible_truncation,
        reason = "a mode has 16 bits on macOS"
    )]
    pub(super) fn apply(self, descriptor: &OwnedFd) -> Result<(), Errno> {
        if self.owner.is_some() || self.group.is_some() {
            rustix::fs::fchown(descriptor, self.owner.map(Uid::from_raw), self.group.map(Gid::from_raw))?;
        }
        self.mode.map_or(Ok(()), |mode| rustix::fs::fchmod(descriptor, Mode::from_raw_mode(mode as RawMode)))
    }
}

impl Directory {
    /// Another directory of the same root, from its open descriptor.
    fn with(&self, descriptor: OwnedFd, path: FilePath) -> Self {
        Self { descriptor: Arc::new(descriptor), path, private: Arc::clone(&self.private) }
    }

    /// The status of something in it, unless that is one of Formwork's own files.
    fn checked_status(&self, stat: &Stat, name: &str) -> Result<Status, Fault> {
        if self.private.has(stat) { Err(self.refusal(name)) } else { Ok(Status::from_stat(stat)) }
    }

    /// Whether a name stands for one of Formwork's own files.
    pub(super) fn is_private(&self, name: &str) -> bool {
        rustix::fs::statat(&self.descriptor, name, AtFlags::SYMLINK_NOFOLLOW)
            .is_ok_and(|stat| self.private.has(&stat))
    }

    /// The error for a name that stands for one of Formwork's own files.
    pub(super) fn refusal(&self, name: &str) -> Fault {
        refusal(format_args!("`{}`", self.path.within(name)))
    }

    /// Refuses to make, change or remove a symbolic link on the way to one of Formwork's own files.
    pub(crate) fn check_link(&self, name: &str) -> Result<(), Fault> {
        if !self.private.leads_through(&self.descriptor, name) {
            return Ok(());
        }
        Err(Fault::denied(format!(
            "`{}` is on the way to Formwork's own data directory, keys or configuration, so no target can manage a \
             symbolic link there",
            self.path.within(name)
        )))
    }

    /// Its path from the root.
    pub(crate) fn path(&self) -> &FilePath {
        &self.path
    }

    /// A directory in this one.
    ///
    /// # Errors
    /// `NOT_FOUND` if there is none of the name, `ACCESS_DENIED` if it is a link or Formwork's own.
    pub(crate) fn enter(&self, name: &str) -> Result<Self, Fault> {
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let path = self.path.within(name);
        match rustix::fs::openat(&self.descriptor, name, flags, Mode::empty()) {
            Ok(descriptor) => {
                let stat =
                    rustix::fs::fstat(&descriptor).map_err(|errno| self.fault(errno, "inspect", name))?;
                self.checked_status(&stat, name)?;
                Ok(self.with(descriptor, path))
            }
            Err(Errno::NOENT) => Err(Fault::missing(format!("there is no directory `{path}`"))),
            // Systems differ in which of the two errors a link gives. The status is read only to word the message.
            Err(errno @ (Errno::NOTDIR | Errno::LOOP)) => match self.status(name) {
                Ok(Some(Status { kind: Kind::Symlink, .. })) => {
                    Err(Fault::denied(format!("`{path}` is a symbolic link, and links are not followed")))
                }
                _ if errno == Errno::NOTDIR => Err(Fault::missing(format!("`{path}` is not a directory"))),
                _ => Err(Fault::system(errno, format_args!("open `{path}`"))),
            },
            Err(errno) => Err(Fault::system(errno, format_args!("open `{path}`"))),
        }
    }

    /// The status of an entry; `None` if it does not exist.
    ///
    /// # Errors
    /// `ACCESS_DENIED` if it is one of Formwork's own files.
    pub(crate) fn status(&self, name: &str) -> Result<Option<Status>, Fault> {
        match rustix::fs::statat(&self.descriptor, name, AtFlags::SYMLINK_NOFOLLOW) {
            Ok(stat) => self.checked_status(&stat, name).map(Some),
            Err(Errno::NOENT) => Ok(None),
            Err(errno) => Err(self.fault(errno, "inspect", name)),
        }
    }

    /// The status of this directory itself.
    pub(crate) fn own_status(&self) -> Result<Status, Fault> {
        match rustix::fs::fstat(&self.descriptor) {
            Ok(stat) => Ok(Status::from_stat(&stat)),
            Err(errno) => Err(Fault::system(errno, format_args!("inspect `{}`", self.path))),
        }
    }

    /// Gives this directory attributes.
    pub(crate) fn set_attributes(&self, attributes: Attributes) -> Result<(), Fault> {
        attributes.apply(&self.descriptor).map_err(|errno| {
            Fault::system(errno, format_args!("set the mode and owner of `{}`", self.path))
        })?;
        self.flush()
    }

    /// Opens a regular file for reading; `None` if the name is missing or is not one. Anything else is never opened,
    /// since opening a device may have effects, and a pipe would block.
    pub(crate) fn open_file(&self, name: &str) -> Result<Option<OpenFile>, Fault> {
        match self.status(name)? {
            Some(Status { kind: Kind::File, .. }) => {}
            _ => return Ok(None),
        }
        // The entry may have been replaced since that check, so the open descriptor is checked again below.
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
        let descriptor = match rustix::fs::openat(&self.descriptor, name, flags, Mode::empty()) {
            Ok(descriptor) => descriptor,
            Err(Errno::NOENT | Errno::LOOP | Errno::NXIO) => return Ok(None),
            Err(errno) => return Err(self.fault(errno, "open", name)),
        };
        let stat = rustix::fs::fstat(&descriptor).map_err(|errno| self.fault(errno, "inspect", name))?;
        let status = self.checked_status(&stat, name)?;
        Ok((status.kind == Kind::File).then(|| OpenFile { file: File::from(descriptor), status }))
    }

    /// Where a symbolic link points; `None` if there is none of the name.
    ///
    /// # Errors
    /// `INVALID_REQUEST` also if the destination is not UTF-8.
    pub(crate) fn read_link(&self, name: &str) -> Result<Option<String>, Fault> {
        match rustix::fs::readlinkat(&self.descriptor, name, Vec::new()) {
            Ok(target) => match target.into_string() {
                Ok(target) => Ok(Some(target)),
                Err(_) => Err(self.fault(Errno::ILSEQ, "read the destination of", name)),
            },
            // `INVAL`: it is something else.
            Err(Errno::NOENT | Errno::INVAL) => Ok(None),
            Err(errno) => Err(self.fault(errno, "read", name)),
        }
    }

    /// Removes a file or a link; nothing if there is none of the name any more.
    pub(crate) fn unlink(&self, name: &str) -> Result<(), Fault> {
        self.removed(rustix::fs::unlinkat(&self.descriptor, name, AtFlags::empty()), name)
    }

    /// Removes an empty directory; nothing if there is none of the name any more.
    pub(crate) fn remove_directory(&self, name: &str) -> Result<(), Fault> {
        self.removed(rustix::fs::unlinkat(&self.descriptor, name, AtFlags::REMOVEDIR), name)
    }

    /// Completes a removal: flushes the directory after a success, and accepts a name that was already gone.
    fn removed(&self, removed: Result<(), Errno>, name: &str) -> Result<(), Fault> {
        match removed {
            Ok(()) => self.flush(),
            Err(Errno::NOENT) => Ok(()),
            Err(errno) => Err(self.fault(errno, "remove", name)),
        }
    }

    /// Its entries in order, without temporary files. Names that are not UTF-8 are skipped, since JSON cannot hold
    /// them.
    pub(crate) fn entries(&self) -> Result<Vec<Entry>, Fault> {
        let mut entries = Vec::new();
        self.for_each_name(&mut |name, kind| {
            if !is_temporary(&name) {
                entries.push(Entry { name, kind });
            }
        })?;
        entries.sort_unstable_by(|a, b| a.name.cmp(&b.name));
        Ok(entries)
    }

    /// Removes the temporary files in it.
    pub(crate) fn remove_temporaries(&self) -> Result<(), Fault> {
        let mut left = Vec::new();
        self.for_each_name(&mut |name, kind| {
            if is_temporary(&name) {
                left.push((name, kind));
            }
        })?;
        left.iter().try_for_each(|(name, kind)| self.remove_temporary(name, *kind))
    }

    /// Removes one temporary file, link or empty directory.
    pub(super) fn remove_temporary(&self, name: &str, kind: Kind) -> Result<(), Fault> {
        if kind == Kind::Directory { self.remove_directory(name) } else { self.unlink(name) }
    }

    /// Calls `visit` with the name and the type of each entry, except `.`, `..` and names that are not UTF-8.
    pub(super) fn for_each_name(&self, visit: &mut dyn FnMut(String, Kind)) -> Result<(), Fault> {
        let failed = |errno| Fault::system(errno, format_args!("list `{}`", self.path));
        let listing = Dir::read_from(&self.descriptor).map_err(failed)?;
        for (count, entry) in listing.enumerate() {
            if count >= MOST_ENTRIES {
                let message = format!("`{}` has more than {MOST_ENTRIES} entries", self.path);
                return Err(Fault::invalid(message));
            }
            let entry = entry.map_err(failed)?;
            let Ok(name) = entry.file_name().to_str() else { continue };
            if matches!(name, "." | "..") {
                continue;
            }
            let kind = match entry.file_type() {
                // Some file systems do not report the type in a listing.
                FileType::Unknown => {
                    match rustix::fs::statat(&self.descriptor, name, AtFlags::SYMLINK_NOFOLLOW) {
                        Ok(stat) => Status::from_stat(&stat).kind,
                        Err(Errno::NOENT) => continue,
                        Err(errno) => return Err(self.fault(errno, "inspect", name)),
                    }
                }
                known => known.into(),
            };
            visit(name.to_owned(), kind);
        }
        Ok(())
    }

    /// Makes changes to its entries durable.
    pub(super) fn flush(&self) -> Result<(), Fault> {
        let shared = |stat: Stat| {
            super::flushes::shared((stat.st_dev.into(), stat.st_ino.into()), || {
                super::flushes::to_medium(&self.descriptor)
            })
        };
        match rustix::fs::fstat(&self.descriptor).and_then(shared) {
            // `INVAL`: the file system cannot flush a directory.
            Ok(()) | Err(Errno::INVAL) => Ok(()),
            Err(errno) => Err(Fault::system(errno, format_args!("flush `{}`", self.path)).after_effect()),
        }
    }

    /// The error for a failed system call on an entry. `attempt` is the verb in "cannot … `PATH`".
    pub(super) fn fault(&self, errno: Errno, attempt: &str, name: &str) -> Fault {
        Fault::system(errno, format_args!("{attempt} `{}`", self.path.within(name)))
    }
}
