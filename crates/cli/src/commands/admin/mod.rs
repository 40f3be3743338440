//! Operator commands. All but `purge-secret-outputs` work without a server, directly on the ledger or a backup.

mod backup;
mod prune;
mod restore;
mod rotate;

use super::basics::show;
use crate::args::{Admin, Global};
use crate::context::context;
use crate::error::{CommandError, OperatorError};
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::say;
use formwork_api::HttpMethod;
use formwork_client::error::{ProjectError, SessionError};
use formwork_client::session::destination::Destination;
use formwork_client::session::stores::blocking;
use formwork_client::session::{DataLock, Holder, Need};
use formwork_config::{Database, Environment, Settings, name};
use formwork_engine::{Clock as _, SystemClock};

pub(crate) async fn run(global: &Global, command: Admin) -> Result<Exit, CommandError> {
    match command {
        Admin::Backup { file, as_is, force } => {
            blocking(&local_settings()?, move |settings| backup::backup(settings, &file, as_is, force))
                .await?;
        }
        Admin::Verify { file } => backup::verify(&file)?,
        Admin::Restore { file, key_file, revocations_from } => {
            let files: Vec<_> = key_file.iter().chain([&file]).cloned().collect();
            restore::run(global, file, key_file, revocations_from).await?;
            let settings = local_settings()?;
            for file in files {
                keep_private(&settings, &file);
            }
        }
        Admin::RotateKey { new_key_file } => {
            blocking(&local_settings()?, move |settings| rotate::rotate(settings, new_key_file.as_deref()))
                .await?;
        }
        Admin::Prune(arguments) => {
            blocking(&local_settings()?, move |settings| prune::prune(settings, &arguments)).await?;
        }
        Admin::PurgeSecretOutputs { dry_run } => {
            let session = Session::connect(global, Need::Write).await?;
            let outcome = purge_secret_outputs(&session, dry_run).await;
            session.leave().await;
            return outcome;
        }
    }
    Ok(Exit::Done)
}

/// Keeps a backup or a key from a server's providers and modules. The command's own work is done either way.
fn keep_private(settings: &Settings, file: &std::path::Path) {
    if let Err(error) = formwork_client::session::sandbox::keep_private(&settings.data_dir, file) {
        say(format_args!(
            "warning: cannot keep `{}` from providers: {error}. Add its directory to `{}`",
            file.display(),
            name::PRIVATE_PATHS
        ));
    }
}

async fn purge_secret_outputs(session: &Session, dry_run: bool) -> Result<Exit, CommandError> {
    // An invalid value is an error, so that a mistyped dry run does not purge.
    let is_dry_run_set = Environment::from_process().flag(name::PURGE_DRY_RUN)?;
    let query = [("dry_run", if dry_run || is_dry_run_set { "true" } else { "false" })];
    show(session, HttpMethod::Post, "/formations/purge-secret-outputs", &query, None).await
}

/// The settings of this machine's ledger. Fails if a remote server is configured, since the user probably means that
/// server's ledger.
fn local_settings() -> Result<Settings, CommandError> {
    match Destination::from_context(&context()) {
        Ok(Destination::Server { .. })
        | Err(SessionError::Project(ProjectError::UnconfirmedServer { .. })) => {
            Err(OperatorError::Remote.into())
        }
        destination => Ok(destination?.settings()?),
    }
}

/// The ledger's location for messages, without any password.
fn place(settings: &Settings) -> String {
    match &settings.database {
        Database::Sqlite(path) => format!("`{}`", path.display()),
        Database::Postgres(_) => "the PostgreSQL database".to_owned(),
        Database::Bucket(url) => format!("`{url}`"),
    }
}

/// Locks the data directory. If it is locked already, the inner error has the holder's process id, where known.
fn try_lock(settings: &Settings) -> Result<Result<DataLock, Option<u32>>, SessionError> {
    settings.data_dir.prepare()?;
    let path = settings.data_dir.agent_lock();
    DataLock::take(&path, Holder::command(SystemClock.now().0))
        .map_err(|source| SessionError::Lock { path, source })
}

/// Locks the data directory. Fails if another process holds it.
fn lock(settings: &Settings) -> Result<DataLock, OperatorError> {
    try_lock(settings)?.map_err(|pid| OperatorError::InUse { pid })
}

/// Prints a message on stderr.
fn print(text: &str) {
    say(format_args!("{}", crate::ui::text::lines(text)));
}
