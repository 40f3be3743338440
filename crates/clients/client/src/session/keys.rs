//! Finds the instance key, and checks that it is the store's key.

use crate::error::SessionError;
use formwork_config::{Settings, name};
use formwork_core_model::InstanceKey;
use formwork_files::{Draft, Flush, Mode};
use formwork_secret::{KeyError, KeyId};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

/// The variable or the file that the key comes from, for a message.
pub fn place(settings: &Settings) -> String {
    match &settings.instance_key {
        Some(_) => format!("the variable `{}`", name::INSTANCE_KEY),
        None => format!("`{}`", settings.data_dir.instance_key().display()),
    }
}

/// The file in which a rotation keeps the new key until the store uses it.
pub fn pending(settings: &Settings) -> PathBuf {
    settings.data_dir.instance_key().with_extension("key.new")
}

/// The key of the environment, or else of the data directory, if there is one.
pub fn configured(settings: &Settings) -> Result<Option<InstanceKey>, SessionError> {
    Ok(match &settings.instance_key {
        Some(hex) => Some(InstanceKey::from_hex(hex.expose())?),
        None => InstanceKey::load(&settings.data_dir.instance_key())?,
    })
}

/// Returns the key with the id that the store records. A store that records none gets the configured key, or else a new
/// one. The caller holds the data directory's lock alone, or has the turn to start.
///
/// # Errors
/// The key cannot be read or created, or it is not the store's.
pub fn of_store(settings: &Settings, named: Option<KeyId>) -> Result<InstanceKey, SessionError> {
    let path = settings.data_dir.instance_key();
    let (key, id) = match (configured(settings)?, named) {
        (None, None) => return Ok(InstanceKey::load_or_create(&path)?),
        (Some(key), None) => return Ok(key),
        (Some(key), Some(id)) if key.id() == id => return Ok(key),
        (key, Some(id)) => (key, id),
    };
    // The database was used through `FORMWORK_DATABASE_URL` before its project named it.
    if key.is_none()
        && let Some(parent) = settings.data_dir.parent()
        && let Ok(Some(earlier)) = InstanceKey::load(&parent.instance_key())
        && earlier.id() == id
    {
        write(&path, &earlier).map_err(|source| KeyError::Create { path, source })?;
        return Ok(earlier);
    }
    // An interrupted rotation has changed the store's key, but has not renamed the key file yet.
    if settings.instance_key.is_none()
        && let Some(new) = InstanceKey::load(&pending(settings))?.filter(|new| new.id() == id)
    {
        let renamed =
            std::fs::rename(pending(settings), &path).and_then(|()| formwork_files::flush_name(&path));
        renamed.map_err(|source| KeyError::Create { path, source })?;
        return Ok(new);
    }
    Err(match key {
        Some(key) => SessionError::WrongKey { place: place(settings), id, found: key.id() },
        None => SessionError::KeyLost { path, id },
    })
}

/// Writes a key file durably, in place of any other.
pub fn write(path: &Path, key: &InstanceKey) -> io::Result<()> {
    let mut draft = Draft::beside(path, Mode::Private)?;
    draft.write_all(key.to_hex().expose().as_bytes())?;
    draft.write_all(b"\n")?;
    draft.publish(path, Flush::ContentsAndName).map(drop)
}
