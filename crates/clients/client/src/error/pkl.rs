//! Errors in setting up and running Pkl's evaluator.

use super::schema::SchemaError;
use formwork_core_model::DiagnosticDetail;
use pkl_core::DetailedError;
use pkl_project::{FetchError, PackageError, ResolveError};
use std::io;
use std::time::Duration;

pub(crate) const TIME_HINT: &str =
    "look for a loop or a read that never ends, or raise `--eval-timeout` or `FORMWORK_EVAL_TIMEOUT`";
pub(crate) const MEMORY_HINT: &str =
    "look for a value that keeps growing, or raise `--eval-memory` or `FORMWORK_EVAL_MEMORY` (at most 4GiB)";

/// The reason that a module cannot be evaluated.
#[derive(Debug, thiserror::Error)]
pub enum EvalError {
    /// The evaluator reports an error.
    #[error("{0}")]
    Evaluation(#[from] Box<DetailedError>),
    /// An environment variable that sets a limit is invalid.
    #[error(transparent)]
    Config(Box<formwork_config::ConfigError>),
    /// A `PklProject` is invalid.
    #[error("{0}")]
    Project(pkl_project::LoadError),
    /// The schemas of a project cannot be restored.
    #[error(transparent)]
    Schemas(#[from] SchemaError),
    /// A project's dependencies cannot be resolved.
    #[error("{0}")]
    Resolve(Box<ResolveError<PackageError>>),
    /// The project has no dependency of this name.
    #[error("{0}")]
    Dependency(pkl_core::host::ReadError),
    /// An archive cannot be searched for modules.
    #[error("{0}")]
    ModulePath(pkl_project::ModulePathError),
    /// A header of the options or settings cannot be sent.
    #[error("invalid HTTP header: {0}")]
    Header(String),
    /// The proxy's address is invalid.
    #[error(transparent)]
    Proxy(#[from] formwork_http::ProxyError),
    /// A pattern of allowed modules or resources is invalid.
    #[error("`{flag}` has an invalid pattern")]
    Pattern {
        /// The option, spelt as Pkl's flag.
        flag: &'static str,
        /// The cause.
        source: pkl_core::reader::PatternError,
    },
    /// A file or a directory cannot be read.
    #[error("cannot read `{name}`")]
    Read {
        /// Its path, or a description.
        name: String,
        /// The cause.
        source: io::Error,
    },
    /// A confinement keeps the evaluation from a file that is not read through the evaluator.
    #[error("cannot read `{name}`")]
    Refused {
        /// Its path.
        name: String,
        /// The reason.
        source: io::Error,
    },
}

impl EvalError {
    /// The next step for the user.
    pub fn hint(&self) -> Option<&'static str> {
        if let Self::Schemas(error) = self { error.hint() } else { None }
    }

    /// The facts that the error keeps if it is shown as a diagnostic.
    pub fn detail(&self) -> Option<DiagnosticDetail> {
        match self {
            Self::Evaluation(error) => formwork_forma::detail_of(error),
            Self::Refused { .. } => Some(DiagnosticDetail::Refused),
            Self::Resolve(error) => {
                let is_refused =
                    matches!(**error, ResolveError::Source(PackageError::Fetch(FetchError::Refused { .. })));
                is_refused.then_some(DiagnosticDetail::Refused)
            }
            _ => None,
        }
    }
}

impl From<pkl_core::Error> for EvalError {
    fn from(error: pkl_core::Error) -> Self {
        Self::Evaluation(Box::new(error.into()))
    }
}

/// The limit that an evaluation has exceeded without stopping.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants and their fields")]
pub enum Overrun {
    #[error("the evaluation timed out after {} second(s)", limit.as_secs_f64())]
    TimedOut { limit: Duration },
    #[error("the evaluation needs more than {mebibytes} MiB of memory")]
    OutOfMemory { mebibytes: usize },
}

impl Overrun {
    /// The next step for the user.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::TimedOut { .. } => TIME_HINT,
            Self::OutOfMemory { .. } => MEMORY_HINT,
        }
    }
}
