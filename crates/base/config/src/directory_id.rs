//! The random id of a data directory. It distinguishes a directory whose admin token was replaced from a new directory.

use crate::{ConfigError, DataDir};
use formwork_files::{Flush, Mode};
use formwork_secret::{hex, random_bytes};
use std::io;
use std::path::PathBuf;

/// The number of hexadecimal digits in an id.
const DIGITS: usize = 32;

/// The id of a data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirectoryId {
    /// The id.
    pub text: String,
    /// Whether it was just generated, and is not yet [saved](DataDir::save_id).
    pub is_new: bool,
}

impl DataDir {
    fn id_file(&self) -> PathBuf {
        self.path().join("directory.id")
    }

    /// The directory's id, or a new one if it has none or its file is damaged.
    ///
    /// # Errors
    /// [`ConfigError::Io`].
    pub fn id(&self) -> Result<DirectoryId, ConfigError> {
        let path = self.id_file();
        let text = match formwork_diagnostics::text::read(&path) {
            Ok(text) => text,
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::InvalidData) => {
                String::new()
            }
            Err(source) => return Err(ConfigError::Io { action: "read", path, source }),
        };
        let text = text.trim();
        let is_new = text.len() != DIGITS || !text.bytes().all(|byte| byte.is_ascii_hexdigit());
        let text = if is_new { hex(&random_bytes::<{ DIGITS / 2 }>()) } else { text.to_owned() };
        Ok(DirectoryId { text, is_new })
    }

    /// Saves an id, if it is new.
    ///
    /// # Errors
    /// [`ConfigError::Io`].
    pub fn save_id(&self, id: &DirectoryId) -> Result<(), ConfigError> {
        if !id.is_new {
            return Ok(());
        }
        let path = self.id_file();
        formwork_files::write(&path, format!("{}\n", id.text).as_bytes(), Mode::Private, Flush::Contents)
            .and_then(|()| formwork_files::flush_name_if_possible(&path))
            .map_err(|source| ConfigError::Io { action: "create", path, source })
    }

    /// Gives the directory an id, so that its first admin token replaces none that the store already has.
    ///
    /// # Errors
    /// [`ConfigError::Io`].
    pub fn ensure_id(&self) -> Result<(), ConfigError> {
        self.save_id(&self.id()?)
    }
}
