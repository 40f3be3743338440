//! Converts failures of packages, requests and lockfiles into the [`ReadError`]s that the evaluator reports.

use pkl_core::host::ReadError;
use pkl_core::{Detail, ErrorCode};

use crate::client::FetchError;
use crate::lockfile::LockfileError;
use crate::packages::PackageError;
use crate::uri::PackageId;

/// An error with this message.
pub(crate) fn error_with_message(
    code: ErrorCode,
    message: impl Into<String>,
    hint: Option<&str>,
) -> ReadError {
    ReadError::Told { code, message: message.into(), hint: hint.map(str::to_owned) }
}

/// Converts a failure to load a package.
pub(crate) fn read_error(error: &PackageError) -> ReadError {
    match error {
        PackageError::Uri(error) => ReadError::InvalidUri(error.to_string()),
        PackageError::Fetch(FetchError::Refused { url, .. }) => ReadError::Detailed {
            code: ErrorCode::Unreadable,
            message: error.to_string(),
            detail: Box::new(Detail::Refused { uri: url.as_str().into() }),
        },
        error => error_with_message(ErrorCode::Unreadable, error.to_string(), None),
    }
}

/// Converts a failed HTTP request for a module or a resource. `action` is a phrase such as "loading module".
pub(crate) fn web_error(action: &str, uri: &str, error: &FetchError) -> ReadError {
    let reason = format!("IOException: {error}");
    match error {
        FetchError::Refused { .. } => ReadError::Detailed {
            code: ErrorCode::Unreadable,
            message: format!("I/O error {action} `{uri}`.\n{reason}"),
            detail: Box::new(Detail::Refused { uri: uri.into() }),
        },
        _ => ReadError::Failed(reason),
    }
}

/// Errors about `PklProject.deps.json`.
pub(crate) mod lockfile_error {
    use super::{ErrorCode, LockfileError, PackageId, ReadError, error_with_message};
    use std::io;
    use std::path::Path;

    const RESOLVE: &str = "Run `pkl project resolve` to update resolved dependencies.";
    const CREATE: &str =
        "Try running `pkl project resolve` within the project directory to create a new set of dependencies.";
    const RECREATE: &str = "Run `pkl project resolve` to re-generate this file.";

    /// Returns the parsed lockfile, or converts the failure to read it (the outer error) or to parse it
    /// (the inner one).
    pub(crate) fn read<T>(
        path: &Path,
        uri: &str,
        read: io::Result<Result<T, LockfileError>>,
    ) -> Result<T, ReadError> {
        match read {
            Ok(Ok(lockfile)) => Ok(lockfile),
            Ok(Err(LockfileError::Malformed(reason))) => {
                let message = format!(
                    "Cannot resolve dependency because file `{uri}` is malformed.\nRun `pkl project resolve` to re-create this file."
                );
                Err(error_with_message(ErrorCode::Unreadable, message, Some(&format!("Details: {reason}"))))
            }
            Ok(Err(error)) => {
                Err(error_with_message(ErrorCode::Unreadable, format!("{error}\n\n{RECREATE}"), None))
            }
            Err(error) => {
                let reason = match error.kind() {
                    io::ErrorKind::NotFound => format!("NoSuchFileException: {}", path.display()),
                    _ => error.to_string(),
                };
                let message = format!(
                    "Encountered an error when attempting to load `PklProject.deps.json` at `{uri}`.\n{reason}"
                );
                Err(error_with_message(ErrorCode::NotFound, message, Some(CREATE)))
            }
        }
    }

    /// The error for a package that the lockfile lacks.
    pub(crate) fn unresolved(uri: &str) -> ReadError {
        let message = format!("Did not find a resolved dependency for package `{uri}`.\n\n{RESOLVE}");
        error_with_message(ErrorCode::NotFound, message, None)
    }

    /// The error for a project that declares a newer version than the lockfile has.
    pub(crate) fn outdated(project: &str, declared: &PackageId, resolved: &PackageId) -> ReadError {
        let message = format!(
            "Project `{project}` declares a dependency on a package that is newer than what is declared in `PklProject.deps.json`.\n\nDeclared: `{declared}`\nResolved: `{resolved}`\n\n{RESOLVE}"
        );
        error_with_message(ErrorCode::NotFound, message, None)
    }
}
