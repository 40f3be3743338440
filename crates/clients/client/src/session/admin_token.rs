//! The token with which a process calls its own server as the administrator.

use crate::context::{Context, Notice};
use crate::error::SessionError;
use formwork_config::{Database, Settings};
use formwork_control::{Control, Home, Registration};
use formwork_core_model::Secret;

/// A new token.
pub(super) fn random() -> Secret<String> {
    Secret::new(formwork_secret::hex(&formwork_secret::random_bytes::<32>()))
}

/// The directory's admin token if the store has it, and otherwise one for this process alone. Registering is a write, which
/// would wait for the writers of other machines, and for which a job that only reads may have no permission.
pub(super) async fn for_reading(
    control: &Control,
    settings: &Settings,
) -> Result<Secret<String>, SessionError> {
    if let Some(token) = settings.data_dir.existing_admin_token()?
        && control.authentication.authenticate(&token).await.is_ok()
    {
        return Ok(token);
    }
    let token = random();
    control.tokens.accept_unregistered(&token);
    Ok(token)
}

/// Registers the directory's admin token in the store, and returns it. A revoked token is replaced, so whoever has the
/// directory is never locked out. The caller must hold the `StartTurn`, the lock for setting up the directory.
pub(super) async fn register(
    context: &Context,
    control: &Control,
    settings: &Settings,
) -> Result<Secret<String>, SessionError> {
    let directory = &settings.data_dir;
    let id = directory.id()?;
    let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let path = std::fs::canonicalize(directory.path()).unwrap_or_else(|_| directory.path().to_owned());
    let path = path.display().to_string();
    // Any other store can be shared by several data directories, which the host and the path tell apart.
    let place = match settings.database {
        Database::Sqlite(_) => "alone".to_owned(),
        Database::Postgres(_) | Database::Bucket(_) => format!("{host} {path}"),
    };
    let home = Home { id: id.text.clone(), is_new: id.is_new, place, host: Some(host), path: Some(path) };
    let mut token = directory.admin_token()?;
    // `None` if the token is already registered.
    let mut registration = control.tokens.register(&token, &home).await?;
    if registration == Some(Registration::Revoked) {
        token = directory.renew_admin_token()?;
        // A new directory takes over the record of an earlier one in the same place, whose token then stops working.
        // `is_new: false` prevents that: this directory's own record is gone, so any such record is another one's.
        registration = control.tokens.register(&token, &Home { is_new: false, ..home }).await?;
        context.notify(Notice::AdminTokenRenewed(&directory.admin_token_file()));
    }
    if let Some(Registration::Accepted { replaced, .. }) = &registration {
        for earlier in replaced {
            context.notify(Notice::AdminTokenRevoked(earlier));
        }
    }
    // Last, so that a crash before the registration leaves the directory as new as it was.
    directory.save_id(&id)?;
    Ok(token)
}
