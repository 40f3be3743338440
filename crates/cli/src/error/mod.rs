//! The errors of commands, as data. `ui::error` prints them.

mod admin;
#[cfg(feature = "terraform")]
mod module;
mod pkl;
mod plugin;
#[cfg(feature = "terraform")]
mod provider;

pub(crate) use admin::OperatorError;
#[cfg(feature = "terraform")]
pub(crate) use module::ModuleError;
pub(crate) use pkl::PklError;
pub(crate) use plugin::PluginError;
#[cfg(feature = "terraform")]
pub(crate) use provider::ProviderError;

use crate::exit::Exit;
use crate::parameters::ParameterError;
use formwork_api::{ApiError, ClientError, TransportError};
use formwork_client::env_file::EnvFileError;
use formwork_client::error::{
    AllError, EvalError, FileError, LoadError, Overrun, ProjectError, SchemaError, SessionError,
};
use formwork_core_model::{Diagnostics, SourceMap};
use formwork_http::TlsFailure;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// The reason that a command failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CommandError {
    /// The server rejected the request. `source_text` is the template, if any, for source excerpts.
    #[error("{error}")]
    Api { error: Box<ApiError>, source_text: Option<SourceText> },
    /// The server rejected a forma. `map` has the files that the error's locations refer to.
    #[error("{error}")]
    Refused { error: Box<ApiError>, map: Arc<SourceMap> },
    /// A forma's declarations are invalid.
    #[error("the forma is invalid")]
    Forma { diagnostics: Diagnostics, map: Box<SourceMap> },
    /// The formae of a project cannot be loaded together.
    #[error(transparent)]
    AllFormae(Box<AllError>),
    /// One of them cannot be loaded. `file` is its path in the project.
    #[error("{error}")]
    ListedForma { file: String, error: Box<CommandError> },
    /// A file's content cannot be used.
    #[error(transparent)]
    File(FileError),
    /// The request got no usable response.
    #[error(transparent)]
    Transport(#[from] TransportError),
    /// The configuration can't be used.
    #[error(transparent)]
    Config(#[from] formwork_config::ConfigError),
    /// The session cannot be opened.
    #[error(transparent)]
    Session(#[from] SessionError),
    /// A signal came while the command was running another operation, before it began its own.
    #[error("interrupted; the command's own operation was not started")]
    Interrupted,
    /// A signal came while a server had the request to start an operation.
    #[error(
        "interrupted before the server answered; `formwork history` shows whether the operation had started"
    )]
    Unanswered,
    /// A file can't be read.
    #[error("cannot read `{}`", path.display())]
    Read { path: PathBuf, source: io::Error },
    /// A file can't be written.
    #[error("cannot write `{}`", path.display())]
    Write { path: PathBuf, source: io::Error },
    /// A path that must be read in full is not a regular file. `stdin_flag` is the flag that reads a pipe, if any.
    #[error("`{}` is not a regular file", path.display())]
    NoFile { path: PathBuf, stdin_flag: Option<&'static str> },
    /// A file would be overwritten. `flag` is the command's flag that allows it.
    #[error("`{}` already exists", path.display())]
    Exists { path: PathBuf, flag: &'static str },
    /// A template is not UTF-8, so it cannot be sent in a request.
    #[error("the template is not UTF-8")]
    Encoding { diagnostics: Diagnostics, map: Box<SourceMap> },
    /// A flag's value can't be used.
    #[error("{0}")]
    Argument(String),
    /// A parameter can't be used.
    #[error(transparent)]
    Parameter(#[from] ParameterError),
    /// The env file can't be used.
    #[error("`{}`, {reason}", path.display())]
    EnvFile { path: PathBuf, reason: EnvFileError },
    /// Something that the command needs is missing or unusable. Machine output reports it as not found.
    #[error("{0}")]
    Unavailable(String),
    /// A file that the command would generate already exists.
    #[error("`{}` already exists; nothing was written", path.display())]
    OutputExists { path: PathBuf },
    /// Kubernetes manifests have these errors.
    #[cfg(feature = "kubernetes")]
    #[error("cannot convert the manifests; nothing was written\n  {}", .0.join("\n  "))]
    Manifests(Vec<String>),
    /// These files would be overwritten, and are not as they were generated.
    #[cfg(feature = "kubernetes")]
    #[error("these files were edited, or are not from this command; nothing was written\n  {}", .0.join("\n  "))]
    Edited(Vec<String>),
    /// `explain` has no page for an error code.
    #[error("unknown error code `{code}`")]
    UnknownCode { code: String, near: Option<String> },
    /// A command on the ledger itself fails.
    #[error(transparent)]
    Operator(#[from] OperatorError),
    /// A `plugin` command fails.
    #[error(transparent)]
    Plugin(#[from] PluginError),
    /// A `provider` command fails.
    #[cfg(feature = "terraform")]
    #[error(transparent)]
    Provider(#[from] ProviderError),
    /// A module cannot be installed.
    #[cfg(feature = "terraform")]
    #[error(transparent)]
    Module(#[from] ModuleError),
    /// Stdout can't be written.
    #[error("cannot write the output")]
    Output(#[from] io::Error),
    /// The runtime can't be started.
    #[error("cannot start")]
    Runtime(#[source] io::Error),
    /// A `pkl` command fails.
    #[error(transparent)]
    Pkl(#[from] PklError),
    /// An evaluation had to be stopped at a limit.
    #[error(transparent)]
    Overrun(#[from] Overrun),
    /// The server cannot be started or stopped.
    #[error("{0}")]
    Server(String),
    /// An assistant asks for something that only the person may do. The message says how they can.
    #[error("{message}")]
    ForPerson {
        /// The code of the tool's error.
        code: formwork_core_model::ErrorCode,
        /// The message.
        message: String,
    },
}

/// A template's text under the name that messages give it.
#[derive(Clone, Debug)]
pub(crate) struct SourceText {
    pub(crate) name: String,
    pub(crate) text: String,
}

impl From<ClientError> for CommandError {
    fn from(error: ClientError) -> Self {
        match error {
            ClientError::Api(error) => Self::Api { error, source_text: None },
            ClientError::Transport(error) => Self::Transport(error),
        }
    }
}

impl From<FileError> for CommandError {
    fn from(error: FileError) -> Self {
        match error {
            FileError::Read { path, source } => Self::Read { path, source },
            error => Self::File(error),
        }
    }
}

impl From<AllError> for CommandError {
    fn from(error: AllError) -> Self {
        match error {
            AllError::Load { file, error } => Self::ListedForma { file, error: Box::new((*error).into()) },
            AllError::Whole(error) => (*error).into(),
            other => Self::AllFormae(Box::new(other)),
        }
    }
}

impl From<LoadError> for CommandError {
    fn from(error: LoadError) -> Self {
        match error {
            LoadError::Invalid { diagnostics, map } => Self::Forma { diagnostics, map },
            LoadError::Eval(error) => Self::Pkl(error.into()),
            LoadError::File(error) => error.into(),
            LoadError::Usage(error) => Self::Argument(error.to_string()),
            LoadError::Plugins(error) => Self::Session(error),
            LoadError::Lookup(error) => error.into(),
        }
    }
}

impl From<ProjectError> for CommandError {
    fn from(error: ProjectError) -> Self {
        Self::Session(error.into())
    }
}

impl From<SchemaError> for CommandError {
    fn from(error: SchemaError) -> Self {
        Self::Pkl(EvalError::Schemas(error).into())
    }
}

impl CommandError {
    /// Returns a function that turns an I/O error into the error for reading `path`.
    pub(crate) fn reading(path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Read { path: path.into(), source }
    }

    /// Returns a function that turns an I/O error into the error for writing `path`.
    pub(crate) fn writing(path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Write { path: path.into(), source }
    }

    /// Attaches the template that the locations in a server's error refer to.
    pub(crate) fn in_source(self, source: Option<SourceText>) -> Self {
        match self {
            Self::Api { error, .. } => Self::Api { error, source_text: source },
            other => other,
        }
    }

    /// The exit code for this error.
    pub(crate) fn exit(&self) -> Exit {
        match self {
            Self::Api { error, .. } | Self::Refused { error, .. } => Exit::for_code(&error.body.code),
            Self::Argument(_)
            | Self::Parameter(_)
            | Self::UnknownCode { .. }
            | Self::Session(
                SessionError::UnconfirmedRollback { .. } | SessionError::UnconfirmedRestore { .. },
            ) => Exit::Usage,
            Self::Session(SessionError::Project(error)) if error.is_usage() => Exit::Usage,
            Self::Session(SessionError::ForeignOperation { .. } | SessionError::HeldElsewhere { .. }) => {
                Exit::Conflict
            }
            Self::AllFormae(error) if error.is_usage() => Exit::Usage,
            Self::ListedForma { error, .. } => error.exit(),
            Self::Interrupted | Self::Unanswered => Exit::Interrupted,
            _ => Exit::Failed,
        }
    }

    /// The next step for the user.
    pub(crate) fn hint(&self) -> Option<String> {
        match self {
            // The message says why the review is closed, and the current plan has no bearing on that.
            Self::Api { error, .. } | Self::Refused { error, .. } if is_about_closed_review(error) => {
                let operation = error.body.known_meta().operation_id?;
                Some(format!("to see what it did, run `formwork history {operation}`"))
            }
            Self::Api { error, .. } => response_hint(error),
            Self::Refused { error, .. } => forma_hint(error).or_else(|| response_hint(error)),
            Self::AllFormae(error) => error.hint(),
            Self::ListedForma { error, .. } => error.hint(),
            Self::Config(error) => error.hint(),
            Self::Session(error) => error.hint(),
            Self::Pkl(PklError::Eval(EvalError::Schemas(SchemaError::Lookup(error)))) => error.hint(),
            Self::Pkl(error) => error.hint().map(str::to_owned),
            Self::Overrun(error) => Some(error.hint().to_owned()),
            Self::Operator(error) => error.hint(),
            Self::Plugin(error) => error.hint(),
            #[cfg(feature = "terraform")]
            Self::Provider(error) => error.hint(),
            #[cfg(feature = "terraform")]
            Self::Module(error) => error.hint(),
            Self::UnknownCode { near: Some(near), .. } => Some(format!("did you mean `{near}`?")),
            Self::UnknownCode { near: None, .. } => {
                Some("to list all codes, run `formwork explain`".to_owned())
            }
            Self::NoFile { stdin_flag: Some(flag), .. } => {
                Some(format!("to read from a pipe, pass `{flag} -`"))
            }
            #[cfg(feature = "kubernetes")]
            Self::Edited(_) => Some("move them away, or pass `--yes` to overwrite them".to_owned()),
            Self::Exists { flag, .. } => Some(format!("to overwrite it, pass `{flag}`")),
            Self::Transport(TransportError::Unsendable { .. }) => {
                Some("an id or name cannot be `.` or `..`, and a token must be one line".to_owned())
            }
            Self::Transport(TransportError::OlderServer(_)) => {
                Some("upgrade the server, and restart it".to_owned())
            }
            Self::Transport(TransportError::Connect { source, .. }) => {
                Some(connection_hint(source).to_owned())
            }
            _ => None,
        }
    }
}

/// The hint for a failed connection, which is specific if TLS was the cause.
fn connection_hint(reason: &io::Error) -> &'static str {
    match TlsFailure::from_error(reason) {
        Some(TlsFailure::NotTls) => {
            "use an `http://` URL, or start the server with `--tls-cert` and `--tls-key`"
        }
        Some(TlsFailure::Untrusted(_)) => {
            "set `FORMWORK_CA_CERT` to the PEM file of the authority that signed the server's certificate, or save \
             it with `formwork configure --ca-cert FILE`"
        }
        Some(TlsFailure::WrongName(_)) => {
            "use a name from the certificate's `subjectAltName` in the URL, or issue a certificate for this name"
        }
        Some(TlsFailure::OutOfDate(_)) => "check this machine's clock, or renew the server's certificate",
        None => {
            "check that the server is running and that the URL is right. Without a URL, Formwork needs no server"
        }
    }
}

/// Whether the error says that a review (a plan submitted for approval) is no longer open.
fn is_about_closed_review(error: &ApiError) -> bool {
    error.body.meta.as_ref().is_some_and(|meta| meta["review_status"].is_string())
}

const WAIT_FOR_LOCK: &str = "to wait for it, pass `--lock-timeout DURATION`";

/// The member of a refusal's `meta` in which the CLI itself offers `drift --absorb`.
pub(crate) const ABSORB_OFFER: &str = "absorb_offer";

/// The hint for an error response to a command on a forma, where it differs from [`response_hint`].
fn forma_hint(error: &ApiError) -> Option<String> {
    let program = crate::args::program();
    match (error.body.code.as_str(), error.body.known_meta().operation_id) {
        ("OPERATION_IN_PROGRESS", Some(operation)) => {
            Some(format!("{WAIT_FOR_LOCK}; to follow it, run `{program} history {operation} --watch`"))
        }
        ("OPERATION_IN_PROGRESS", None) => Some(WAIT_FOR_LOCK.to_owned()),
        ("DRIFTED" | "VALIDATION_FAILED", _) => {
            error.body.meta.as_ref()?[ABSORB_OFFER].as_str().map(str::to_owned)
        }
        ("FORBIDDEN", _)
            if error.body.meta.as_ref()?["denied_actions"][0]["action"] == "stacks:ApplyStack" =>
        {
            Some("to request a review instead, pass `--submit` if the command has it".to_owned())
        }
        // A saved plan has neither the file's path from here nor the variables.
        ("PLAN_OUTDATED", _) => {
            Some("to see the current plan, repeat the command that made this one".to_owned())
        }
        _ => None,
    }
}

/// The hint for an error response that has one obvious next command.
fn response_hint(error: &ApiError) -> Option<String> {
    let program = crate::args::program();
    let meta = error.body.known_meta();
    let lacks = |field: &str| meta.missing_fields.iter().any(|missing| missing == field);
    match (error.body.code.as_str(), &meta.operation_id) {
        ("OPERATION_IN_PROGRESS", Some(operation)) => {
            Some(format!("to follow it, run `{program} watch-operation {operation}`"))
        }
        // The message of an OAuth error already says what to do.
        ("UNAUTHORIZED", _) if error.body.meta.as_ref().is_none_or(|meta| meta["oauth_error"].is_null()) => {
            Some(format!(
                "your login may have expired. Run `{program} login`; if it prints a token, set `FORMWORK_TOKEN` or save \
                 it with `{program} configure`"
            ))
        }
        ("VALIDATION_FAILED", _) if lacks("project_id") => Some(format!(
            "pass `--project-id`, or set `tenant` in formwork.json; to list your tenants, run `{program} list-projects`"
        )),
        ("PLAN_OUTDATED", _) => Some(format!("to see the current plan, run `{program} plan-formation`")),
        _ => None,
    }
}
