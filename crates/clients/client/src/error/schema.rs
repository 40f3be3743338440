//! Why a project's schemas cannot be restored.

use super::session::SessionError;
use pkl_project::Version;
use std::io;
use std::path::{Path, PathBuf};

/// The hint for an installed plugin that is not from a locked archive.
pub(super) const OTHER_ARCHIVE_HINT: &str = "run `formwork plugin install` in the project to install the locked archive, or \
    `formwork init --upgrade` to accept the installed plugin";

/// Why a project's schemas cannot be restored.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants and their fields")]
pub enum SchemaError {
    /// The installed version or schema of a plugin is not the locked one.
    #[error("`{}` requires version {locked} of the plugin `{name}`, but {}", lock.display(), if installed == locked {
        "the installed one has another schema".to_owned()
    } else {
        format!("{installed} is installed")
    })]
    VersionMismatch { lock: PathBuf, name: String, locked: String, installed: String },
    /// The installed plugin is not from an archive that the lock names.
    #[error("`{}` requires version {locked} of the plugin `{name}`, {}", lock.display(), match installed {
        None => "which is not installed".to_owned(),
        Some(installed) if installed == locked => "but the installed files are not those of its archive".to_owned(),
        Some(installed) => format!("but {installed} is installed"),
    })]
    ArchiveMismatch { lock: PathBuf, name: String, locked: String, installed: Option<String> },
    /// The server runs another version or build of a plugin than the locked one.
    #[error("`{}` requires version {locked} of the plugin `{name}`, but the server runs {}", lock.display(), if running == locked {
        "another build of it"
    } else {
        running.as_str()
    })]
    ServerMismatch { lock: PathBuf, name: String, locked: String, running: String },
    /// The locked package of a provider is not the installed one.
    #[error("`{}` requires {provider} {locked}, {}", lock.display(), match installed {
        None => "which is not installed".to_owned(),
        Some(installed) if installed == locked => "but the installed package has another checksum".to_owned(),
        Some(installed) => format!("but {installed} is installed"),
    })]
    ProviderMismatch { lock: PathBuf, provider: String, locked: String, installed: Option<String> },
    /// The project uses a plugin that this machine does not have.
    #[error(
        "the project uses {}the plugin `{name}`, which is not installed",
        locked.as_ref().map_or_default(|version| format!("version {version} of "))
    )]
    NotInstalled { name: String, locked: Option<String> },
    /// The project uses a module that this machine does not have.
    #[error("the project uses the module `{name}` (`{address}`), which is not installed")]
    ModuleNotInstalled { name: String, address: String },
    /// The project imports the package of modules, and its lock has none.
    #[error("`PklProject` has the dependency `modules`, but `formwork.lock` has no module or plugin for it")]
    ModulesNotLocked,
    /// The files of a local module are not the locked ones.
    #[error("the files of the module `{name}` (`{address}`) have changed since it was locked")]
    ModuleEdited { name: String, address: String },
    /// A local module was locked with its private files, which are no longer packed.
    #[error("the module `{name}` (`{address}`) was locked with files that are private or ignored by git")]
    ModuleWithPrivateFiles { name: String, address: String },
    /// The edited files of a local module cannot be installed.
    #[error("cannot use the edited module `{name}`")]
    ModuleUnusable { name: String, source: Box<dyn std::error::Error + Send + Sync> },
    /// `formwork.lock` cannot be parsed.
    #[error("`{}` is not a valid lock file", path.display())]
    InvalidLock { path: PathBuf, mistake: Option<&'static str>, source: serde_json::Error },
    /// `.formwork-schemas` is a file or a link. Following a link could delete files that are not copies.
    #[error("cannot restore the schemas: `{}` is a link or a file, not a directory", path.display())]
    NotADirectory { path: PathBuf },
    /// The file of a version that the project adds to a schema is not valid.
    #[error("cannot use `{}`: {reason}", path.display())]
    AddedVersion { path: PathBuf, reason: String },
    /// The plugins of this machine cannot be listed.
    #[error(transparent)]
    Lookup(Box<SessionError>),
    /// The plugin is not on this machine, and the request for its schema failed.
    #[error("the plugin `{name}` is not installed here, and its schema cannot be downloaded from the server")]
    Server { name: String, source: Box<formwork_api::ClientError> },
    /// The server's schema has a path that leaves its directory, or an index that cannot be read.
    #[error("the server's schema of the plugin `{name}` is malformed")]
    Malformed { name: String },
    /// A file cannot be read.
    #[error("cannot read `{}`", path.display())]
    Read { path: PathBuf, source: io::Error },
    /// A file cannot be written or removed.
    #[error("cannot write `{}`", path.display())]
    Write { path: PathBuf, source: io::Error },
}

fn is_higher(version: &str, other: &str) -> bool {
    let both = Version::parse(version).zip(Version::parse(other));
    both.is_some_and(|(version, other)| version.precedence(&other).is_gt())
}

impl SchemaError {
    /// Returns a function that wraps an error in reading this path.
    pub fn reading(path: &Path) -> impl Fn(io::Error) -> Self {
        move |source| Self::Read { path: path.to_owned(), source }
    }

    /// Returns a function that wraps an error in writing this path.
    pub fn writing(path: &Path) -> impl Fn(io::Error) -> Self {
        move |source| Self::Write { path: path.to_owned(), source }
    }

    /// The next step for the user.
    pub fn hint(&self) -> Option<&'static str> {
        match self {
            Self::VersionMismatch { .. } => Some(
                "run `formwork init --upgrade` in the project to accept the installed version, or install the \
                 required one with `formwork plugin install URL` or `PATH`",
            ),
            Self::ArchiveMismatch { installed: None, .. } => {
                Some("run `formwork plugin install` in the project")
            }
            Self::ArchiveMismatch { .. } => Some(OTHER_ARCHIVE_HINT),
            Self::ServerMismatch { locked, running, .. } if is_higher(running, locked) => Some(
                "lock the server's version with `formwork plugin install URL`, or with `formwork init --upgrade` if this \
                 machine lacks the plugin. Or have its operator install the locked one, run `formwork plugin uninstall \
                 NAME@VERSION` for each higher one, and restart the server",
            ),
            Self::ServerMismatch { .. } => Some(
                "have the server's operator run `formwork plugin install` there, in a checkout of the project or with \
                 the plugin's URL or path, and restart the server",
            ),
            Self::ProviderMismatch { installed: None, .. } => Some(
                "run `formwork plugin install` in the project, and on each of its servers; without a \
                 registry, run `formwork provider install --mirror DIR`",
            ),
            Self::ProviderMismatch { .. } => Some(
                "run `formwork provider install` in the project to install the locked package, or `formwork init \
                 --upgrade` to accept the installed one",
            ),
            Self::NotInstalled { .. } => Some(
                "install it with `formwork plugin install URL` or `PATH`, or remove its line from `PklProject`",
            ),
            Self::ModuleNotInstalled { .. } => Some("run `formwork module install` in the project"),
            Self::ModulesNotLocked => Some(
                "restore `formwork.lock` from version control, or remove that dependency and run `formwork module add` \
                 for each module",
            ),
            Self::ModuleWithPrivateFiles { .. } => {
                Some("to leave them out, run `formwork module add` again, or `formwork module update`")
            }
            Self::ModuleEdited { .. } => Some("to use the changed files, run `formwork module update`"),
            Self::InvalidLock { mistake, .. } => {
                mistake.or(Some("correct it, or run `formwork init --upgrade` to write a new one"))
            }
            Self::AddedVersion { .. } => {
                Some("restore it, or delete it and run `formwork schema add k8s` again")
            }
            Self::NotADirectory { .. } => Some("remove it, and run `formwork init`"),
            Self::Server { .. } => Some("check the connection with `formwork plugin list --server`"),
            Self::Malformed { .. } => Some("use the same version of Formwork as the server"),
            Self::ModuleUnusable { .. } | Self::Lookup(_) | Self::Read { .. } | Self::Write { .. } => None,
        }
    }
}
