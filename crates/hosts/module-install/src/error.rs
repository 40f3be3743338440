//! Why a module cannot be installed.

use formwork_hcl::HclError;
use formwork_provider_install::InstallError;
use std::io;
use std::path::{Path, PathBuf};

/// Why a module cannot be installed. Strings may come from a server or a module, so a terminal must escape them.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants and their fields")]
pub enum ModuleError {
    #[error("`{text}` is not a module source: {reason}")]
    Source { text: String, reason: &'static str },
    #[error(
        "a module source must not contain a password, a web login or an unknown parameter, since it is written to the \
         lock file"
    )]
    Credentials,
    #[error("`{module}` cannot have the version `{version}`: {reason}")]
    Version { module: String, version: String, reason: &'static str },
    #[error("cannot find the module {wanted} in the registry `{registry}`")]
    NotFound { wanted: String, registry: String, available: Vec<String> },
    #[error("the checksum of `{address}` is {found}, but `formwork.lock` has {locked}")]
    Changed { address: String, found: String, locked: String },
    #[error(transparent)]
    Install(#[from] InstallError),
    /// The server of an archive wants other credentials. A registry's token would not help.
    #[error(transparent)]
    Denied(InstallError),
    #[error("it calls `{address}`, which is not locked or not installed. Run `formwork module update`")]
    NotAtHand { address: String },
    #[error(
        "{0}, which is not among the project's files. Remove the link, or run `formwork module update` to make that \
         content a part of the module"
    )]
    OutsideLink(crate::Link),
    #[error(
        "the module may read files that are private or ignored by git: `{}`. To include one, write that path on a line of \
         `{directory}/{}`; a plan may then send it to a server. If the module does not read it, write `!` before the path",
        names.join("`, `"),
        formwork_hcl::INCLUDE_FILE
    )]
    PrivateFiles { directory: String, names: Vec<String> },
    #[error("cannot run `git`")]
    NoGit(#[source] io::Error),
    #[error("cannot fetch `{url}` with git: {output}")]
    Git { url: String, output: String },
    #[error("cannot read the module `{module}`: {error}")]
    Invalid { module: String, error: HclError },
    #[error("`{module}` has no `.tf` files")]
    Empty { module: String, nested: Vec<String> },
    #[error("cannot use the module `{module}`: {reason}")]
    Unusable { module: String, reason: String },
    #[error("the module `{module}` configures the provider `{provider}` itself")]
    OwnProvider { module: String, provider: String },
    #[error("cannot {action} `{}`", path.display())]
    Io { action: &'static str, path: PathBuf, source: io::Error },
}

impl ModuleError {
    /// Whether a package could not be fetched, rather than not be used.
    pub(crate) fn is_download_failure(&self) -> bool {
        matches!(
            self,
            Self::NotFound { .. }
                | Self::Changed { .. }
                | Self::Install(_)
                | Self::Denied(_)
                | Self::NoGit(_)
                | Self::Git { .. }
        )
    }

    /// A function for `map_err` that reports a failed file operation.
    pub(crate) fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self + use<> {
        let path = path.to_owned();
        move |source| Self::Io { action, path, source }
    }

    /// A function for `map_err` that reports a module whose configuration cannot be read.
    pub(crate) fn invalid(module: &str) -> impl Fn(HclError) -> Self {
        move |error| Self::Invalid { module: module.to_owned(), error }
    }

    pub(crate) fn unusable(module: &str, reason: impl Into<String>) -> Self {
        Self::Unusable { module: module.to_owned(), reason: reason.into() }
    }
}
