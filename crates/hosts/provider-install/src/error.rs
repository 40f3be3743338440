//! Why a provider cannot be installed.

use formwork_http::{DownloadError, DownloadFailure, StatusCode};
use std::io;
use std::path::{Path, PathBuf};

/// Why a provider cannot be installed. Strings may come from a server or an archive, so a terminal must escape them.
#[derive(Debug, thiserror::Error)]
pub enum InstallError {
    /// An address is malformed.
    #[error("`{text}` is not a provider address")]
    Address {
        /// The address.
        text: String,
    },
    /// A version constraint is malformed.
    #[error("`{text}` is not a version or a version constraint")]
    Constraint {
        /// The constraint.
        text: String,
    },
    /// No source has an acceptable version.
    #[error("cannot find {wanted} for {} in {}", crate::platform(), searched.join(", "))]
    NotFound {
        /// The provider and the constraint.
        wanted: String,
        /// The sources.
        searched: Vec<String>,
        /// The versions that they do have, lowest first.
        available: Vec<String>,
    },
    /// A URL is neither HTTPS nor on this machine.
    #[error("`{url}` is not an HTTPS URL")]
    Insecure {
        /// The URL.
        url: String,
    },
    /// A request failed.
    #[error(transparent)]
    Download(#[from] DownloadError),
    /// A server's response does not follow the protocol.
    #[error("the response from `{url}` is invalid: {reason}")]
    Response {
        /// The request's URL.
        url: String,
        /// The description of the problem.
        reason: String,
    },
    /// The registry has no key for the provider.
    #[error("the registry has no signing key for {provider}")]
    Unsigned {
        /// The provider and its version.
        provider: String,
    },
    /// The signature of the checksums is wrong.
    #[error("cannot verify the signature of {provider}: {reason}")]
    Signature {
        /// The provider and its version.
        provider: String,
        /// The description of the problem.
        reason: String,
    },
    /// The signature may be right, but cannot be checked.
    #[error(
        "cannot verify the signature of {provider}: its key is on the curve {curve}, which is not supported"
    )]
    Curve {
        /// The provider and its version.
        provider: String,
        /// The curve's name.
        curve: String,
    },
    /// An archive is not the one that its source describes.
    #[error("the checksum of {provider} is {found}, but {publisher} has {expected}")]
    Checksum {
        /// The provider and its version.
        provider: String,
        /// Where the expected checksum is from.
        publisher: &'static str,
        /// The published checksum.
        expected: String,
        /// The checksum of the download.
        found: String,
    },
    /// A package matches no checksum of a lock file.
    #[error("the checksum of {provider} for {} is {found}, which is not in `{}`", crate::platform(), lock.display())]
    NotLocked {
        /// The provider and its version.
        provider: String,
        /// The package's checksum.
        found: String,
        /// The lock file.
        lock: PathBuf,
    },
    /// A package is damaged, too large or has a path outside itself.
    #[error("cannot unpack `{package}`: {reason}")]
    Package {
        /// The package's path or URL.
        package: String,
        /// The description of the problem.
        reason: String,
    },
    /// Terraform's lock file cannot be parsed.
    #[error("`{}` is not a valid lock file: {reason}", path.display())]
    TerraformLock {
        /// The file.
        path: PathBuf,
        /// The description of the problem.
        reason: String,
    },
    /// An OCI registry refuses a repository.
    #[error("the OCI registry denies access to `{repository}`")]
    OciLogin {
        /// The repository, with its host.
        repository: String,
    },
    /// Terraform's CLI configuration cannot be understood.
    #[error("cannot use the CLI configuration `{}`: {reason}", path.display())]
    CliConfig {
        /// The file.
        path: PathBuf,
        /// The description of the problem.
        reason: String,
    },
    /// A file operation failed.
    #[error("cannot {action} `{}`", path.display())]
    Io {
        /// The operation.
        action: &'static str,
        /// The file.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
}

impl InstallError {
    /// The status with which a server refused a request, if that is the failure.
    pub fn status(&self) -> Option<StatusCode> {
        match self {
            Self::Download(DownloadError { failure: DownloadFailure::Status(status), .. }) => Some(*status),
            _ => None,
        }
    }

    /// A function for `map_err` that reports a failed file operation.
    pub(crate) fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self + use<> {
        let path = path.to_owned();
        move |source| Self::Io { action, path, source }
    }
}
