//! `admin rotate-key`: replaces the instance key, which encrypts the secrets in the ledger.
//!
//! The new key is written to disk before the ledger uses it, and replaces the old key only afterwards. If the command
//! is killed at any point, one of the two files holds the ledger's key, and the next start detects which.

use super::{lock, place, print};
use crate::context::context;
use crate::error::OperatorError;
use crate::ui::say;
use crate::ui::text::counted;
use formwork_client::error::SessionError;
use formwork_client::session::{keys, stores};
use formwork_config::{Database, Settings, name};
use formwork_core_model::InstanceKey;
use formwork_store::admin::{Access, AdminError};
use std::path::Path;

/// Encrypts the ledger's secrets with a new key, which is generated or read from `new_key_file`.
pub(super) fn rotate(settings: &Settings, new_key_file: Option<&Path>) -> Result<(), OperatorError> {
    // Whether the key is a file in the data directory. Otherwise it comes from an environment variable.
    let in_file = settings.instance_key.is_none();
    if !in_file && new_key_file.is_none() {
        return Err(OperatorError::NoKeyFile);
    }
    let failed = OperatorError::ledger(format!("rotate the key of {}", place(settings)));
    let _lock = lock(settings)?;
    stores::check_files(&context(), settings)?;
    let record =
        stores::ledger(settings, Access::Read)?.and_then(|mut ledger| ledger.instance()).map_err(&failed)?;
    let id =
        record.and_then(|record| record.key_id.parse().ok()).ok_or_else(|| failed(AdminError::NoLedger))?;
    let old = keys::of_store(settings, Some(id))?;

    // Save a copy of the old key and the pending new one, before the ledger changes.
    let current = settings.data_dir.instance_key();
    let pending = keys::pending(settings);
    let retired = current.with_extension(format!("key.{id}"));
    let new = match new_key_file {
        Some(path) => InstanceKey::load_or_create(path).map_err(SessionError::Key)?,
        None => InstanceKey::generate(),
    };
    if let Some(path) = new_key_file {
        super::keep_private(settings, path);
    }
    if in_file {
        keys::write(&retired, &old).map_err(OperatorError::file("write", &retired))?;
        keys::write(&pending, &new).map_err(OperatorError::file("write", &pending))?;
    }
    let mut ledger = stores::ledger(settings, Access::Write)?.map_err(&failed)?;
    let rotated = ledger.rotate_key(&old, &new);
    if in_file && matches!(rotated, Err(AdminError::Running(_) | AdminError::UsedKey)) {
        // After any other error the commit may have taken place, and the files must stay.
        drop((std::fs::remove_file(&pending), std::fs::remove_file(&retired)));
    }
    let count = rotated.map_err(failed)?;
    let next = if !in_file && let Some(path) = new_key_file {
        let variable = name::INSTANCE_KEY;
        let path = path.display();
        format!("Set `{variable}` to the contents of `{path}`. Earlier backups need the old key.")
    } else {
        // Loading the key by its new id moves the pending file into place.
        keys::of_store(settings, Some(new.id()))?;
        let current = current.display();
        let retired = retired.display();
        format!(
            "The new key is in `{current}`.\nEarlier backups need the old key, now in `{retired}`; move it off this machine."
        )
    };
    // A file's free pages and a bucket's earlier objects still hold values encrypted with the old key.
    if !matches!(settings.database, Database::Postgres(_))
        && let Err(error) = ledger.erase_remains()
    {
        let error = formwork_http::with_causes(&error);
        say(format_args!("warning: the store may still hold values encrypted with the old key: {error}"));
    }
    print(&format!(
        "Replaced the instance key {id} with {}, and encrypted {} for it.\n{next}\n\
         Give the new key to every server, colleague and CI job that opens this state, and take a new backup. Users must log in again.",
        new.id(),
        counted(count, "value"),
    ));
    Ok(())
}
