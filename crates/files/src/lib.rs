//! Atomic file writes: a reader sees the old file or the whole new one, never a part.
//!
//! The contents go into a [`Draft`], which then gets the file's name. The caller chooses the [`Mode`] and the [`Flush`].

use std::fs::{self, File, OpenOptions, Permissions};
use std::hash::{BuildHasher as _, RandomState};
use std::io::{self, Write};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

/// The most threads that flush the files of one tree.
const FLUSHING_THREADS: usize = 32;

/// The prefix of a draft's name, for code that lists a directory while another process writes to it.
pub const DRAFT_PREFIX: &str = ".tmp";

/// The permissions of a new file. They are set before anything is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Only the owner has access.
    Private,
    /// These bits, less those of the umask.
    Masked(u32),
    /// These bits, whatever the umask.
    Exact(u32),
}

/// The data that is on disk when a write returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flush {
    /// Nothing. After a power failure the file may be empty.
    Nothing,
    /// The contents. After a power failure the path has the old file or the new one.
    Contents,
    /// The contents and the directory entry. The new file survives a power failure.
    ContentsAndName,
}

/// Writes a file in place of whatever is at the path. A symbolic link is replaced, not followed.
pub fn write(path: &Path, contents: &[u8], mode: Mode, flush: Flush) -> io::Result<()> {
    let mut draft = Draft::beside(path, mode)?;
    draft.write_all(contents)?;
    draft.publish(path, flush).map(drop)
}

/// Writes a file that a user owns, so that it survives a power failure. An existing file keeps its permissions, and a link
/// to it stays a link.
pub fn rewrite(path: &Path, contents: &[u8]) -> io::Result<()> {
    let target = match path.canonicalize() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => path.to_owned(),
        target => target?,
    };
    let mode = target.metadata().map_or(Mode::Masked(0o666), |found| Mode::Exact(found.permissions().mode()));
    write(&target, contents, mode, Flush::Contents)?;
    flush_name_if_possible(&target)
}

/// Writes a generated file where the user asks, and flushes it. Unlike [`rewrite`] it is not atomic, and so also works for a
/// pipe, a mounted file, and a file whose directory is read-only.
pub fn overwrite(path: &Path, contents: &[u8]) -> io::Result<()> {
    let mut file = File::create(path)?;
    file.write_all(contents)?;
    // Only a regular file can be flushed.
    if !file.metadata()?.is_file() {
        return Ok(());
    }
    flush_file(&file)?;
    flush_name_if_possible(path)
}

/// Flushes the directory that contains the path, so that its name survives a power failure.
pub fn flush_name(path: &Path) -> io::Result<()> {
    flush_file(&File::open(directory_of(path))?)
}

/// Like [`flush_name`], for a path that a user has chosen. Its directory may be unreadable, or on a file system that
/// cannot flush directories; neither is a reason to fail a write that has taken effect.
pub fn flush_name_if_possible(path: &Path) -> io::Result<()> {
    unless_impossible(flush_name(path))
}

/// Flushes a directory with all files and directories below it. Call it before the directory is renamed into place,
/// or a power failure may leave empty files there. Links are not followed.
pub fn flush_tree(directory: &Path) -> io::Result<()> {
    let mut files = Vec::new();
    let mut directories = Vec::new();
    list_tree(directory, &mut files, &mut directories)?;
    let flush_all = |files: &[PathBuf]| files.iter().try_for_each(|path| flush_file(&File::open(path)?));
    if files.len() <= FLUSHING_THREADS {
        flush_all(&files)?;
    } else {
        // A provider's package has thousands of files, and a file system commits concurrent flushes together.
        std::thread::scope(|scope| {
            let shares = files.chunks(files.len().div_ceil(FLUSHING_THREADS));
            let threads: Vec<_> = shares.map(|share| scope.spawn(move || flush_all(share))).collect();
            threads
                .into_iter()
                .try_for_each(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
        })?;
    }
    directories.iter().try_for_each(|path| unless_impossible(flush_file(&File::open(path)?)))
}

/// Collects the files and directories of a tree. Each directory comes after those that it contains.
fn list_tree(directory: &Path, files: &mut Vec<PathBuf>, directories: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let kind = entry.file_type()?;
        if kind.is_dir() {
            list_tree(&entry.path(), files, directories)?;
        } else if kind.is_file() {
            files.push(entry.path());
        }
    }
    directories.push(directory.to_owned());
    Ok(())
}

/// Ignores the errors which mean that a directory cannot be flushed at all.
fn unless_impossible(flushed_directory: io::Result<()>) -> io::Result<()> {
    use io::ErrorKind::{InvalidInput, PermissionDenied, Unsupported};
    match flushed_directory {
        Err(error) if matches!(error.kind(), InvalidInput | PermissionDenied | Unsupported) => Ok(()),
        flushed => flushed,
    }
}

fn flush_file(file: &File) -> io::Result<()> {
    #[cfg(test)]
    tests::record_flush(file);
    file.sync_all()
}

/// The directory that contains a path; `.` for a bare file name.
fn directory_of(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// A file that is being written under a temporary name. It is removed if it is dropped before it is published.
#[derive(Debug)]
pub struct Draft {
    file: File,
    name: TemporaryName,
}

impl Draft {
    /// Creates a draft in the directory that contains the path.
    pub fn beside(path: &Path, mode: Mode) -> io::Result<Self> {
        Self::in_directory(directory_of(path), mode)
    }

    /// Creates a draft in a directory, which must be on the same file system as the final path.
    pub fn in_directory(directory: &Path, mode: Mode) -> io::Result<Self> {
        // Each `RandomState` has its own random keys.
        let random = RandomState::new().hash_one(std::process::id());
        let path = directory.join(format!("{DRAFT_PREFIX}{random:016x}"));
        let initial = match mode {
            Mode::Masked(bits) => bits,
            Mode::Private | Mode::Exact(_) => 0o600,
        };
        let file = OpenOptions::new().write(true).create_new(true).mode(initial).open(&path)?;
        let draft = Self { file, name: TemporaryName { path, exists: true } };
        if let Mode::Exact(bits) = mode {
            draft.file.set_permissions(Permissions::from_mode(bits))?;
        }
        Ok(draft)
    }

    /// Returns the open file.
    pub fn as_file(&self) -> &File {
        &self.file
    }

    /// Gives the draft its name, in place of whatever is at the path, and returns the open file.
    pub fn publish(mut self, path: &Path, flush: Flush) -> io::Result<File> {
        self.name_with(path, flush, |draft| fs::rename(draft, path))?;
        Ok(self.file)
    }

    /// Gives the draft its name unless the name is taken. In that case the other file stays, and the draft is discarded.
    pub fn publish_if_absent(mut self, path: &Path, flush: Flush) -> io::Result<()> {
        // A hard link, unlike a rename, fails if the name is taken.
        self.name_with(path, flush, |draft| match fs::hard_link(draft, path) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
            _ => fs::remove_file(draft),
        })
    }

    /// Runs `give_name`, which removes the temporary name, between the two flushes.
    fn name_with(
        &mut self,
        path: &Path,
        flush: Flush,
        give_name: impl FnOnce(&Path) -> io::Result<()>,
    ) -> io::Result<()> {
        if flush != Flush::Nothing {
            flush_file(&self.file)?;
        }
        give_name(&self.name.path)?;
        self.name.exists = false;
        if flush == Flush::ContentsAndName {
            flush_name(path)?;
        }
        Ok(())
    }
}

impl Write for Draft {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// The name of a draft, which is removed when this is dropped.
#[derive(Debug)]
struct TemporaryName {
    path: PathBuf,
    exists: bool,
}

impl Drop for TemporaryName {
    fn drop(&mut self) {
        if self.exists {
            // The error that ended the write says more than this one.
            let _ = fs::remove_file(&self.path);
        }
    }
}

#[cfg(test)]
mod tests;
