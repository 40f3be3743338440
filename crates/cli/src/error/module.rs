//! Errors of the `module` commands.

use formwork_core_model::Suggest;
use formwork_module_install::ModuleError as Cause;
use formwork_provider_install::InstallError;

/// The maximum number of versions or directories that a hint lists.
const MAX_LISTED: usize = 8;

/// Errors of the `module` commands.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ModuleError {
    /// It cannot be fetched, read or installed.
    #[error(transparent)]
    Install(#[from] Cause),
    /// `--as` cannot be a module's name.
    #[error(
        "`{0}` cannot be the name of a module: use lower-case letters, digits and `_`, beginning with a letter"
    )]
    Name(String),
    /// The project has another module of this name.
    #[error("the project already has a module `{name}`, from `{by}`")]
    Taken { name: String, by: String },
    /// The project has a dependency with the name of the modules' package.
    #[error(
        "`PklProject` already has a dependency `modules`, which is the name of the package of Terraform modules"
    )]
    PackageTaken,
    /// No module has this name.
    #[error("there is no module `{name}`")]
    Unknown { name: String, known: Vec<String> },
    /// The server refuses a package for its size.
    #[error(
        "the module `{module}` is too large to send: a server takes about 48 MiB. Its largest file is `{largest}`"
    )]
    TooLarge { module: String, largest: String },
    /// The command needs a lock file.
    #[error("this directory is not in a project, so there is no `formwork.lock`")]
    NoProject,
}

impl ModuleError {
    /// The next step for the user.
    pub(crate) fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::Install(cause) => return install_hint(cause),
            Self::Unknown { name, known } => {
                let near = Suggest::default().nearest(name, known.iter().map(String::as_str));
                let list = || "to see the modules, run `formwork module list`".to_owned();
                return Some(near.map_or_else(list, |near| format!("did you mean `{near}`?")));
            }
            Self::Taken { .. } => {
                "choose another name with `--as NAME`, or run `formwork module remove` first"
            }
            Self::TooLarge { .. } => {
                "move large files out of it, or run `formwork module install` on the server"
            }
            Self::PackageTaken => "give that dependency another name",
            Self::NoProject => "to install a module without a project, run `formwork module add SOURCE`",
            Self::Name(_) => return None,
        };
        Some(hint.to_owned())
    }
}

fn install_hint(cause: &Cause) -> Option<String> {
    let hint = match cause {
        Cause::NotFound { available, .. } if !available.is_empty() => {
            let newest = &available[available.len().saturating_sub(MAX_LISTED)..];
            return Some(format!("the newest available versions are {}", newest.join(", ")));
        }
        Cause::Empty { nested, .. } if !nested.is_empty() => {
            let listed: Vec<String> =
                nested.iter().take(MAX_LISTED).map(|directory| format!("`//{directory}`")).collect();
            return Some(format!("add the directory of a module to the source: {}", listed.join(", ")));
        }
        Cause::NotFound { .. } => "check the address. A local path must begin with `./` or `../`",
        Cause::Source { .. } => "write `NAMESPACE/NAME/SYSTEM`, `git::https://HOST/REPO.git` or `./DIR`",
        Cause::Changed { .. } => {
            "nothing was installed. The files of this version have changed at their source. If you trust the change, \
             run `formwork module upgrade NAME`"
        }
        Cause::Credentials => {
            "for git, use a credential helper or an SSH agent; for an archive, put the login in `~/.netrc`"
        }
        Cause::Denied(_) => {
            "put a login for that server in `~/.netrc`: `machine HOST login USER password PASSWORD`, with \
             `HOST:PORT` if the address has a port. A registry's token is sent only if the registry asks for it"
        }
        Cause::NoGit(_) => "install git; most modules of the public registries are git repositories too",
        Cause::OwnProvider { .. } => {
            "remove its `provider` block: the forma's targets configure the providers"
        }
        Cause::Install(InstallError::Constraint { .. }) => {
            "write a version such as `6.6.0`, or a constraint such as `~> 6.0`"
        }
        Cause::Install(error)
            if error.status().is_some_and(|status| matches!(status.as_u16(), 401 | 403)) =>
        {
            "for a private registry, run `tofu login HOST`, or put its token in a variable such as \
             `TF_TOKEN_registry_example_com`"
        }
        _ => return None,
    };
    Some(hint.to_owned())
}
