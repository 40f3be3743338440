//! Creates and replaces files, links and directories. Each change is atomic, and is durable when its call returns.

use super::directory::{Attributes, Directory};
use super::leftovers::temporary_name;
use crate::fault::Fault;
use rustix::fd::OwnedFd;
use rustix::fs::{AtFlags, FlockOperation, Mode, OFlags, RenameFlags};
use rustix::io::Errno;
use std::fs::File;
use std::io::Write as _;

/// A file or a link under a temporary name. It is removed when it is dropped, unless it has been renamed.
struct TemporaryEntry<'a> {
    directory: &'a Directory,
    name: String,
    is_renamed: bool,
    /// The open file, whose lock tells other processes that it is still in use.
    locked: Option<OwnedFd>,
}

impl Drop for TemporaryEntry<'_> {
    fn drop(&mut self) {
        if !self.is_renamed {
            // If this fails, the next process removes it.
            let _ = rustix::fs::unlinkat(&self.directory.descriptor, &self.name, AtFlags::empty());
        }
    }
}

impl<'a> TemporaryEntry<'a> {
    /// Chooses a temporary name. Nothing is created yet.
    fn new(directory: &'a Directory) -> Self {
        Self { directory, name: temporary_name(), is_renamed: false, locked: None }
    }

    /// Writes a temporary file with this content, and flushes it. `shown` is its final name, for messages.
    fn file(
        directory: &'a Directory,
        content: &[u8],
        attributes: Attributes,
        shown: &str,
    ) -> Result<Self, Fault> {
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let mut entry = Self::new(directory);
        let failed = |errno| directory.fault(errno, "write", shown);
        // Nobody else reads it before its mode is set.
        let private = Mode::from_raw_mode(0o600);
        let descriptor = rustix::fs::openat(&directory.descriptor, &entry.name, flags, private);
        let mut file = File::from(descriptor.map_err(failed)?);
        // The lock keeps other processes from removing the file as a leftover. Without locks, they go by its age.
        let _ = rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive);
        let failed_io = |error| Fault::io(&error, format_args!("write `{}`", directory.path.within(shown)));
        file.write_all(content).map_err(failed_io)?;
        let descriptor = OwnedFd::from(file);
        attributes.apply(&descriptor).map_err(failed)?;
        super::flushes::to_medium(&descriptor).map_err(failed)?;
        entry.locked = Some(descriptor);
        Ok(entry)
    }

    /// Makes a temporary symbolic link to `target`. `shown` is its final name, for messages.
    fn symlink(directory: &'a Directory, target: &str, shown: &str) -> Result<Self, Fault> {
        let entry = Self::new(directory);
        rustix::fs::symlinkat(target, &directory.descriptor, &entry.name)
            .map_err(|errno| directory.fault(errno, "make", shown))?;
        Ok(entry)
    }

    /// Gives it its final name, which must be free.
    fn publish(mut self, name: &str) -> Result<(), Fault> {
        let descriptor = &self.directory.descriptor;
        if rustix::fs::renameat_with(descriptor, &self.name, descriptor, name, RenameFlags::NOREPLACE).is_ok()
        {
            self.is_renamed = true;
            return self.directory.flush();
        }
        // Not every file system can rename without replacing, so fall back to a hard link, which never replaces either.
        // If the rename failed for another reason, the link fails too, and reports it.
        match rustix::fs::linkat(descriptor, &self.name, descriptor, name, AtFlags::empty()) {
            Ok(()) => {
                let directory = self.directory;
                // This removes the temporary name.
                drop(self);
                directory.flush()
            }
            Err(errno) => Err(self.directory.creation_fault(errno, name)),
        }
    }

    /// Gives it its final name, replacing the entry of that name.
    fn replace(mut self, name: &str) -> Result<(), Fault> {
        let descriptor = &self.directory.descriptor;
        rustix::fs::renameat(descriptor, &self.name, descriptor, name)
            .map_err(|errno| self.directory.fault(errno, "replace", name))?;
        self.is_renamed = true;
        self.directory.flush()
    }
}

impl Directory {
    /// Makes a file. Nothing is ever overwritten.
    ///
    /// # Errors
    /// `ALREADY_EXISTS` if something has the name.
    pub(crate) fn make_file(&self, name: &str, content: &[u8], attributes: Attributes) -> Result<(), Fault> {
        self.ensure_free(name)?;
        TemporaryEntry::file(self, content, attributes, name)?.publish(name)
    }

    /// Puts another file in the place of one.
    pub(crate) fn replace_file(
        &self,
        name: &str,
        content: &[u8],
        attributes: Attributes,
    ) -> Result<(), Fault> {
        TemporaryEntry::file(self, content, attributes, name)?.replace(name)
    }

    /// Makes a symbolic link.
    ///
    /// # Errors
    /// `ALREADY_EXISTS` if something has the name.
    pub(crate) fn make_symlink(&self, name: &str, target: &str) -> Result<(), Fault> {
        self.check_link(name)?;
        self.ensure_free(name)?;
        match rustix::fs::symlinkat(target, &self.descriptor, name) {
            Ok(()) => self.flush(),
            Err(errno) => Err(self.creation_fault(errno, name)),
        }
    }

    /// Puts another symbolic link in the place of one.
    pub(crate) fn replace_symlink(&self, name: &str, target: &str) -> Result<(), Fault> {
        self.check_link(name)?;
        TemporaryEntry::symlink(self, target, name)?.replace(name)
    }

    /// Makes a directory. It gets its name only once it has its attributes, so that a killed process leaves none that
    /// is half made.
    ///
    /// # Errors
    /// `ALREADY_EXISTS` if something has the name.
    pub(crate) fn make_directory(&self, name: &str, attributes: Attributes) -> Result<(), Fault> {
        self.ensure_free(name)?;
        let temporary = temporary_name();
        let descriptor = &self.descriptor;
        let rename =
            || rustix::fs::renameat_with(descriptor, &temporary, descriptor, name, RenameFlags::NOREPLACE);
        if self.make_directory_in_place(&temporary, attributes).is_ok() && rename().is_ok() {
            return self.flush();
        }
        // Not every file system can rename without replacing, so fall back to making the directory in place. Any other
        // failure happens again there, and is reported under the real name.
        let _ = self.remove_directory(&temporary);
        self.make_directory_in_place(name, attributes)?;
        self.flush()
    }

    /// Makes a directory that is only its owner's until it has its mode.
    fn make_directory_in_place(&self, name: &str, attributes: Attributes) -> Result<(), Fault> {
        rustix::fs::mkdirat(&self.descriptor, name, Mode::from_raw_mode(0o700))
            .map_err(|errno| self.creation_fault(errno, name))?;
        let made = self.enter(name).and_then(|made| made.set_attributes(attributes));
        if let Err(fault) = made {
            // It is empty, and ours.
            self.remove_directory(name).map_err(Fault::after_effect)?;
            return Err(fault);
        }
        Ok(())
    }

    /// Fails early if a name is taken. The atomic check comes later, when the entry is created.
    fn ensure_free(&self, name: &str) -> Result<(), Fault> {
        match self.status(name)? {
            None if self.private.is_reserved(&self.descriptor, name) => Err(self.refusal(name)),
            None => Ok(()),
            Some(_) => Err(self.creation_fault(Errno::EXIST, name)),
        }
    }

    /// The error for a failed creation, with a message of its own for a name that is taken.
    fn creation_fault(&self, errno: Errno, name: &str) -> Fault {
        match errno {
            Errno::EXIST => {
                Fault::exists(format!("something already exists at `{}`", self.path.within(name)))
            }
            _ => self.fault(errno, "make", name),
        }
    }
}
