//! Errors of the `admin` commands that work directly on the ledger.

use formwork_client::error::SessionError;
use formwork_config::name;
use formwork_store::admin::AdminError;
use std::io;
use std::path::PathBuf;

/// Errors of the commands that work directly on the ledger.
#[derive(Debug, thiserror::Error)]
pub(crate) enum OperatorError {
    #[error("this command works on the ledger itself, but a remote server is configured")]
    Remote,
    #[error("the data directory is in use{}", pid.map_or_default(|pid| format!(" by process {pid}")))]
    InUse { pid: Option<u32> },
    /// `doing` continues "cannot".
    #[error("cannot {doing}")]
    Ledger { doing: String, source: AdminError },
    #[error("cannot {doing} `{}`", path.display())]
    File { doing: &'static str, path: PathBuf, source: io::Error },
    #[error("`{}` exists and is not a backup, so it is not overwritten", path.display())]
    Occupied { path: PathBuf },
    /// `problem` continues "the backup".
    #[error("the backup `{}` {problem}, so it is not overwritten", path.display())]
    Irreplaceable { path: PathBuf, problem: &'static str },
    #[error("`{}` is a directory, and a backup is one file", path.display())]
    Directory { path: PathBuf },
    #[error("a backup is binary, and is not written to a terminal")]
    Terminal,
    #[error("the backup needs the instance key {id}, {problem}; nothing was restored")]
    BackupKey { id: String, problem: String },
    #[error("the instance key is in `{}`, so the new key needs a file", name::INSTANCE_KEY)]
    NoKeyFile,
    #[error(transparent)]
    Session(#[from] SessionError),
}

impl OperatorError {
    /// Returns a function that wraps a database error as "cannot `doing`".
    pub(crate) fn ledger(doing: String) -> impl Fn(AdminError) -> Self {
        move |source| Self::Ledger { doing: doing.clone(), source }
    }

    /// Returns a function that wraps an I/O error as "cannot `doing` `path`".
    pub(crate) fn file(doing: &'static str, path: &std::path::Path) -> impl Fn(io::Error) -> Self {
        move |source| Self::File { doing, path: path.to_owned(), source }
    }

    /// The next step for the user.
    pub(crate) fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::Session(error) => return error.hint(),
            Self::Remote => {
                "run it on a server's machine, with the server's environment, without `FORMWORK_URL` or a profile, \
                 and outside a project that names a server"
            }
            Self::InUse { .. } => {
                "stop the server with `formwork server stop`, or wait for the running command"
            }
            Self::Occupied { .. } => "choose another name, or delete the file",
            Self::Irreplaceable { .. } => {
                "if the ledger was lost, restore that backup; otherwise choose another name, or pass `--force`"
            }
            Self::Directory { path } => {
                return Some(format!(
                    "name a file in it, such as `{}`",
                    path.join("formwork.backup").display()
                ));
            }
            Self::Terminal => "name a file, or redirect the output",
            Self::BackupKey { .. } => {
                "restore into a new data directory, and pass the key with `--key-file FILE` or in `FORMWORK_INSTANCE_KEY`"
            }
            Self::NoKeyFile => {
                "pass `--new-key-file FILE`; a new key is written there if the file does not exist"
            }
            Self::Ledger { source, .. } => match source {
                AdminError::NoLedger => {
                    "set `FORMWORK_DATA_DIR` and `FORMWORK_DATABASE_URL` as the server has them"
                }
                AdminError::NotEmpty(_) => {
                    "restore into a new `FORMWORK_DATA_DIR`, or set `FORMWORK_DATABASE_URL` to an empty database or prefix"
                }
                AdminError::NotLater => "back up the ledger that you are replacing, and name that file",
                AdminError::Damaged(_) => "copy the file again, or use an earlier backup",
                AdminError::Newer(_) => "use that version of `formwork`, or a later one",
                AdminError::Outdated(_) => "start the server of this version once, which migrates the ledger",
                AdminError::Running(_) => {
                    "stop every server; the lease of one that has died expires by itself"
                }
                AdminError::UsedKey => "name a file that does not exist yet, and a new key is written to it",
                AdminError::BlobsKept(_) => {
                    "restore a backup from before the damage with `formwork admin restore`"
                }
                _ => return None,
            },
            Self::File { .. } => return None,
        };
        Some(hint.to_owned())
    }
}
