//! Errors in opening a session or serving a data directory.

use super::ProjectError;
use formwork_api::EndpointError;
use formwork_config::ConfigError;
use formwork_control::{ControlError, RegistrationError};
use formwork_secret::{KeyError, KeyId};
use formwork_server::{ListenError, TlsError};
use formwork_store::{Incomplete, StoreError};
use std::io;
use std::path::PathBuf;

/// The reason that a session cannot be opened.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants and their fields")]
pub enum SessionError {
    #[error(transparent)]
    Endpoint(#[from] EndpointError),
    #[error("cannot use the lock `{}`", path.display())]
    Lock { path: PathBuf, source: io::Error },
    #[error(transparent)]
    ResourceTypes(#[from] RegistrationError),
    #[error("another process holds `{}` but does not respond", path.display())]
    Busy { path: PathBuf },
    #[error(
        "the local server would use its own `{variable}`, which is `{server}`, and not this shell's `{shell}`"
    )]
    OtherProfile { variable: String, server: String, shell: String },
    #[error(transparent)]
    OlderServer(formwork_api::OlderServer),
    #[error("`{}` requires other files of the plugin `{name}` than those of the installed {installed}", lock.display())]
    UnlockedPlugin { lock: PathBuf, name: String, installed: String },
    #[error("`FORMWORK_CONFINEMENT` is `required`, but {reason}")]
    CannotConfine { reason: &'static str },
    #[error("operation {operation} is left unfinished: the store cannot be written")]
    GivenUp { operation: String },
    #[error(
        "operation {operation} was interrupted, and is not resumed here: it belongs to {}the project `{project}`",
        environment.as_ref().map_or_default(|name| format!("the environment `{name}` of "))
    )]
    ForeignOperation { operation: String, project: String, environment: Option<String> },
    #[error("operation {operation} stays interrupted: cannot ask for confirmation of its rollback")]
    UnconfirmedRollback { operation: String },
    #[error("operation {apply} is not restored yet: cannot ask for confirmation of its restore")]
    UnconfirmedRestore { apply: String },
    #[error("operation {operation} is interrupted: its process is gone")]
    Interrupted { operation: String },
    #[error("operation {operation} is applying this plan on another machine, or was killed there just now")]
    HeldElsewhere { operation: String },
    #[error("operation {apply} is not restored yet: {reason}")]
    PostponedRestore { apply: String, reason: String },
    #[error("cannot use the instance key")]
    Key(#[from] KeyError),
    #[error("the instance key `{}` is missing, and the store is encrypted with it (key {id})", path.display())]
    KeyLost { path: PathBuf, id: KeyId },
    #[error(
        "{place} holds a different instance key ({found}) from the one that the store is encrypted with ({id})"
    )]
    WrongKey { place: String, id: KeyId, found: KeyId },
    #[error(transparent)]
    Incomplete(#[from] Incomplete),
    #[error("cannot open the store")]
    Store(#[from] StoreError),
    #[error(
        "a server cannot keep its state in a bucket: a bucket takes only a few writes a second, and a server would learn \
         of a revoked credential too late"
    )]
    ServerOnBucket,
    #[error("cannot migrate the store to the format of this version")]
    Migration(#[source] Box<formwork_store::admin::AdminError>),
    #[error("cannot start")]
    Control(#[from] ControlError),
    #[error(transparent)]
    Listen(#[from] ListenError),
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error(transparent)]
    Authorities(#[from] formwork_http::RootsError),
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Project(#[from] ProjectError),
    #[error("cannot read the project's database")]
    ProjectDatabase(#[source] Box<formwork_store::admin::AdminError>),
}

impl SessionError {
    /// Whether the error only says that this command leaves an interrupted operation or restore unfinished.
    pub fn is_operation_left(&self) -> bool {
        matches!(
            self,
            Self::ForeignOperation { .. }
                | Self::Interrupted { .. }
                | Self::HeldElsewhere { .. }
                | Self::UnconfirmedRollback { .. }
                | Self::UnconfirmedRestore { .. }
                | Self::PostponedRestore { .. }
        )
    }

    /// The next step for the user.
    pub fn hint(&self) -> Option<String> {
        match self {
            Self::Endpoint(error) => Some(error.hint().to_owned()),
            Self::Key(error) => error.hint(),
            Self::UnlockedPlugin { .. } => Some(super::schema::OTHER_ARCHIVE_HINT.to_owned()),
            Self::KeyLost { .. } => Some(
                "restore the file from your backup or get it from a colleague, with mode 600, or set \
                 `FORMWORK_INSTANCE_KEY` to its contents; to start again without the stored data, use another `FORMWORK_DATA_DIR` and an empty database"
                    .to_owned(),
            ),
            Self::WrongKey { .. } => Some(
                "all processes that share a store need the same key: copy the key file from the process that created \
                 the store or last rotated its key, or set `FORMWORK_INSTANCE_KEY` to its contents"
                    .to_owned(),
            ),
            Self::Incomplete(Incomplete::Missing { .. }) => Some(
                "restore a backup with `formwork admin restore FILE`; to start again with an empty ledger, delete the marker"
                    .to_owned(),
            ),
            Self::Incomplete(_) => Some(
                "put back the files that belong together, or restore a backup into a new data directory; to use this copy \
                 without its latest changes, run `formwork admin backup --as-is FILE` and restore that"
                    .to_owned(),
            ),
            Self::GivenUp { .. } => Some(
                "once the store is writable again, repeat the command"
                    .to_owned(),
            ),
            Self::ForeignOperation { operation, environment, .. } => Some(format!(
                "in that project and with its credentials, repeat the command or run `{}cancel {operation}`; to end it \
                 from here and leave its objects as they are, run `formwork cancel {operation} --force --yes`",
                // The CLI adds its own environment to a command whose name follows `formwork`.
                environment.as_ref().map_or_default(|name| format!("formwork --environment {name} "))
            )),
            Self::Interrupted { operation } => Some(format!(
                "to go on, start its server or repeat its command; to end it, run `formwork cancel {operation}`"
            )),
            Self::HeldElsewhere { .. } => {
                Some("a killed command's lock expires within 15 seconds, or 30 in a bucket; to wait and go on, add `--lock-timeout 1m`".to_owned())
            }
            Self::UnconfirmedRollback { operation } => Some(format!(
                "to delete the objects, run `formwork cancel {operation} --yes`; to keep them, run `formwork cancel \
                 {operation} --force --yes`"
            )),
            Self::PostponedRestore { apply, .. } => Some(format!(
                "fix the cause, and run the command again; to leave its objects as they are, run `formwork cancel {apply} \
                 --force --yes`"
            )),
            Self::UnconfirmedRestore { apply } => Some(format!(
                "to restore it, run `formwork cancel {apply} --yes`; to leave its objects as they are, run `formwork \
                 cancel {apply} --force --yes`"
            )),
            Self::CannotConfine { .. } => Some("use a Linux kernel with Landlock, or set it to `auto`".to_owned()),
            Self::OtherProfile { variable, server, .. } => Some(format!(
                "to use this shell's, run `formwork server stop`; to use the server's, repeat the command with `{variable}={}`",
                formwork_rules::shell_word(server)
            )),
            Self::OlderServer(_) => Some("run `formwork server stop`, and start it again if you need it".to_owned()),
            Self::Busy { .. } => {
                Some("find the process with `formwork server status`, then stop it or wait for it".to_owned())
            }
            Self::ServerOnBucket => Some(
                "run commands without a server, or move the state to PostgreSQL with `formwork admin backup` and \
                 `formwork admin restore`"
                    .to_owned(),
            ),
            Self::Store(StoreError::Newer { .. }) => {
                Some("use the newer `formwork` that wrote it, or another `FORMWORK_DATA_DIR`".to_owned())
            }
            Self::Listen(error) => error.hint().map(str::to_owned),
            Self::Tls(error) => error.hint().map(str::to_owned),
            Self::Authorities(_) => {
                Some("`FORMWORK_CA_CERT` and a profile's `caCert` must name a PEM file of certificates".to_owned())
            }
            Self::Config(error) => error.hint(),
            Self::Project(error) => error.hint(),
            Self::ProjectDatabase(_) => Some(
                "check `database` in `formwork.json`, or `FORMWORK_DATABASE_URL` if it is set; the password comes from `PGPASSWORD` or `~/.pgpass`".to_owned(),
            ),
            _ => None,
        }
    }
}
