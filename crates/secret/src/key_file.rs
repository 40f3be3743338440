//! Loads and creates the instance key's file. Unix only, because the file's mode is all that protects it.

use std::{
    fs::File,
    io::{self, Read, Write},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

use formwork_files::{Draft, Flush, Mode};
use zeroize::Zeroizing;

use crate::{HexError, InstanceKey, hex};

/// The most a key file is read for: the key, its newline and enough to see that it is too long.
const READ_LIMIT: u64 = 128;

/// Why there is no instance key. No variant quotes anything of a key.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    /// A text is not a key.
    #[error("an instance key is 64 hexadecimal characters")]
    Malformed {
        /// The problem with the text.
        source: HexError,
    },
    /// A file's content is not a key.
    #[error("`{path}` does not hold an instance key: 64 hexadecimal characters and a newline")]
    MalformedFile {
        /// The key file.
        path: PathBuf,
        /// The problem with its content.
        source: HexError,
    },
    /// The key file is open to other users of the machine, who may have read it.
    #[error("`{path}` is accessible to group or others (mode {mode:04o})")]
    Exposed {
        /// The key file.
        path: PathBuf,
        /// Its permission bits.
        mode: u32,
    },
    /// The key file is there but cannot be read.
    #[error("cannot read the instance key from `{path}`")]
    Read {
        /// The key file.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// There is no key file and none can be made.
    #[error("cannot create the instance key file `{path}`")]
    Create {
        /// The key file.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
}

impl KeyError {
    /// The suggested fix, to print after `hint:`.
    pub fn hint(&self) -> Option<String> {
        match self {
            Self::Exposed { path, .. } => Some(format!(
                "run `chmod 600 {}`; if others may have read it, generate a new key",
                path.display()
            )),
            Self::Create { path, source } if source.kind() == io::ErrorKind::NotFound => {
                Some(format!("create the directory of `{}` first", path.display()))
            }
            Self::Malformed { .. } | Self::MalformedFile { .. } => Some(String::from(
                "`openssl rand -hex 32` prints a new key; it cannot decrypt values that were encrypted \
                 with the old one",
            )),
            Self::Read { .. } | Self::Create { .. } => None,
        }
    }
}

impl InstanceKey {
    /// The key in a file, which is made with a new random key and mode 0600 when there is none.
    ///
    /// Processes that start together agree on one key: a file appears under its name only when it
    /// is complete and on disk, and never replaces another. The directory must exist.
    ///
    /// # Errors
    /// [`KeyError::Exposed`] when group or others have any access to the file,
    /// [`KeyError::MalformedFile`] when it holds no key, [`KeyError::Read`] and
    /// [`KeyError::Create`] when the operating system refuses.
    pub fn load_or_create(path: &Path) -> Result<Self, KeyError> {
        if let Some(key) = Self::load(path)? {
            return Ok(key);
        }
        let create_error = |source| KeyError::Create { path: path.to_owned(), source };
        create(path, &Self::generate()).map_err(create_error)?;
        // Read back in any case: another process may have been first, and its key then counts.
        Self::load(path)?.ok_or_else(|| create_error(io::ErrorKind::NotFound.into()))
    }

    /// The key in a file, or `None` when there is no file. A file that other users can access is rejected.
    ///
    /// # Errors
    /// As [`load_or_create`](Self::load_or_create), but for [`KeyError::Create`].
    pub fn load(path: &Path) -> Result<Option<Self>, KeyError> {
        let read_error = |source| KeyError::Read { path: path.to_owned(), source };
        let file = match File::open(path) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(read_error(error)),
        };
        // Asked of the open file and not of the path, so that nobody can swap it in between.
        let mode = file.metadata().map_err(read_error)?.permissions().mode() & 0o7777;
        if mode & 0o077 != 0 {
            return Err(KeyError::Exposed { path: path.to_owned(), mode });
        }
        let mut content = Zeroizing::new(Vec::with_capacity(256));
        file.take(READ_LIMIT).read_to_end(&mut content).map_err(read_error)?;
        let text = content.strip_suffix(b"\n").unwrap_or(&content);
        let bytes = hex::decode(text)
            .map(Zeroizing::new)
            .map_err(|source| KeyError::MalformedFile { path: path.to_owned(), source })?;
        Ok(Some(Self::from_bytes(*bytes)))
    }
}

/// Writes the key under the path's name unless a file of that name exists, which then stays.
fn create(path: &Path, key: &InstanceKey) -> io::Result<()> {
    let mut draft = Draft::beside(path, Mode::Private)?;
    draft.write_all(key.to_hex().expose().as_bytes())?;
    draft.write_all(b"\n")?;
    draft.publish_if_absent(path, Flush::ContentsAndName)
}
