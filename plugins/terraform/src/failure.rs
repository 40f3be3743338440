//! The error of a call to the bridge. Every text in a [`Failure`] is redacted already.

use crate::installed::InstalledError;
use formwork_core_model::wording::first_few;
use formwork_model::{ErrorCode, Json, OperationErrorCode};
use formwork_plugin::{PluginError, PropertyProblem};

/// The most problems that one message lists.
const MAX_SHOWN: usize = 10;

#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// The provider, or a check on its behalf, rejects the request.
    #[error("{}", listed(.0))]
    Rejected(Vec<PropertyProblem>),
    /// The provider cannot be started or configured, or the bridge's own files cannot be used. Nothing was sent.
    #[error("{0}")]
    Unavailable(String),
    /// The provider crashed, hung or broke the protocol during a call.
    #[error("{0}")]
    Broken(String),
}

impl Failure {
    /// A rejection of the request as a whole.
    pub(crate) fn rejected(message: impl Into<String>) -> Self {
        Self::Rejected(vec![PropertyProblem { path: formwork_model::Path::root(), message: message.into() }])
    }

    /// The code for a call that has no effect, such as a read. Providers' errors have no codes of their own.
    pub(crate) fn code(&self) -> OperationErrorCode {
        match self {
            Self::Rejected(_) => OperationErrorCode::InvalidRequest,
            Self::Unavailable(_) => OperationErrorCode::ServiceUnavailable,
            Self::Broken(_) => OperationErrorCode::InternalFailure,
        }
    }
}

impl From<InstalledError> for Failure {
    fn from(error: InstalledError) -> Self {
        Self::Unavailable(error.to_string())
    }
}

impl From<Failure> for PluginError {
    fn from(failure: Failure) -> Self {
        let code = match failure {
            Failure::Rejected(_) => ErrorCode::ValidationFailed,
            Failure::Unavailable(_) | Failure::Broken(_) => ErrorCode::PluginUnavailable,
        };
        Self::Failed { code, message: failure.to_string(), meta: Json::Null }
    }
}

/// Joins problems into one message, each with its path. Beyond [`MAX_SHOWN`] they are only counted.
fn listed(problems: &[PropertyProblem]) -> String {
    let describe = |PropertyProblem { path, message }: &PropertyProblem| {
        if path.is_root() { message.clone() } else { format!("`{path}`: {message}") }
    };
    first_few(problems.iter().map(describe), MAX_SHOWN).join("; ")
}
