//! A server's own files.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, fchown};
use std::path::{Path, PathBuf};

/// The files that every sandbox of a server protects. All paths are absolute, and need not exist.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Policy {
    /// The files and directories that can be neither read nor changed.
    pub private: Vec<PathBuf>,
    /// A file with [more of them](add_to_list), which can grow while the server runs.
    pub list: PathBuf,
    /// Those that cannot be changed.
    pub read_only: Vec<PathBuf>,
    /// The directories of providers. They can be read even inside a private directory, and cannot be changed.
    pub providers: Vec<PathBuf>,
    /// The directory with the copies of input files. It can be read, except in a strict sandbox.
    pub input_copies: Option<PathBuf>,
    /// The server's home and working directories. They are not the system's, even if they are below `/usr`.
    pub homes: Vec<PathBuf>,
    /// The private directory in which each program gets one for its sockets and temporary files.
    pub runs: PathBuf,
    /// The caches that programs share, even inside a protected directory. A strict sandbox has none of them.
    pub caches: Vec<PathBuf>,
    /// The one of those that takes the place of `~/.cache`, if programs cannot write there.
    pub cache_home: Option<PathBuf>,
    /// The latest version of Landlock to use, in a test.
    pub version_limit: Option<u8>,
}

impl Policy {
    /// The variable in which a plugin gets the policy, as JSON. Without it, the plugin confines nothing.
    pub const VARIABLE: &'static str = "FORMWORK_PLUGIN_SANDBOX";

    /// All private paths at this moment.
    ///
    /// # Errors
    /// The list cannot be read.
    pub fn all_private(&self) -> io::Result<Vec<PathBuf>> {
        let mut all = read_list(&self.list)?;
        // A backup that was moved away must not keep its directory closed. One beside its draft may appear at any moment.
        let existing = all.iter().filter(|path| !matches!(path.try_exists(), Ok(false)));
        let closed: BTreeSet<PathBuf> =
            existing.filter_map(|path| path.parent()?.canonicalize().ok()).collect();
        all.retain(|path| {
            let directory = path.parent().and_then(|directory| directory.canonicalize().ok());
            directory.is_some_and(|directory| closed.contains(&directory))
        });
        all.extend(self.private.iter().chain([&self.runs]).cloned());
        Ok(all)
    }

    /// A private path that contains a directory. No confined program can read a file there.
    pub fn private_around(&self, directory: &Path) -> Option<PathBuf> {
        let directory = directory.canonicalize().ok()?;
        crate::paths::with_links(&self.private).into_iter().find(|path| directory.starts_with(path))
    }

    /// A protected path that is in a directory, or contains it. No confined program can create a file directly there.
    pub fn obstacle_in(&self, directory: &Path) -> Option<PathBuf> {
        let directory = directory.canonicalize().ok()?;
        let protected = [self.all_private().ok()?, self.read_only.clone(), self.providers.clone()].concat();
        let protected = crate::paths::with_links(&protected).into_iter();
        let obstacles = protected.filter(|path| path.starts_with(&directory) || directory.starts_with(path));
        // A backup's draft stays in the list when it is gone.
        obstacles.min_by_key(|path| !path.exists())
    }
}

/// Adds a file to a policy's [list](Policy::list). It is private whenever it exists.
///
/// # Errors
/// The list cannot be written.
pub fn add_to_list(list: &Path, file: &Path) -> io::Result<()> {
    let file = file.canonicalize().or_else(|_| std::path::absolute(file))?;
    let entry = [file.as_os_str().as_bytes(), b"\0"].concat();
    // Even a known path is added, because running programs are replaced when the list changes.
    open_list(list)?.write_all(&entry)
}

/// Opens a list for appending. A new one goes to its directory's owner, so that the server can read one that root made.
fn open_list(list: &Path) -> io::Result<File> {
    let created = match File::options().append(true).create_new(true).mode(0o600).open(list) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            return File::options().append(true).open(list);
        }
        created => created?,
    };
    if created.metadata()?.uid() == 0 {
        fchown(&created, Some(list.with_file_name(".").metadata()?.uid()), None)?;
    }
    Ok(created)
}

fn read_list(list: &Path) -> io::Result<Vec<PathBuf>> {
    let bytes = match fs::read(list) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => {
            let message =
                format!("cannot read `{}`: {error}. Make the server's user its owner", list.display());
            return Err(io::Error::new(error.kind(), message));
        }
        Ok(bytes) => bytes,
    };
    let entries = bytes.split(|byte| *byte == 0).filter(|entry| !entry.is_empty());
    let mut paths: Vec<PathBuf> = entries.map(|entry| OsStr::from_bytes(entry).into()).collect();
    paths.sort();
    paths.dedup();
    Ok(paths)
}
