//! Errors of the `provider` commands.

use formwork_core_model::Suggest;
use formwork_provider_install::{DEFAULT_HOST, HASHICORP_HOST, InstallError};

/// The maximum number of versions that a hint lists.
const MAX_VERSIONS: usize = 8;

/// Errors of the `provider` commands.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProviderError {
    /// It cannot be found, fetched or verified.
    #[error(transparent)]
    Install(#[from] InstallError),
    /// Its program does not report a schema.
    #[error("`{place}` was not installed: {reason}")]
    NotAProvider { place: String, reason: String },
    /// It is not on this machine, and its registry is contacted only on request.
    #[error("cannot find {provider} {version} on this machine, and it was not installed from a registry")]
    NoRegistry { provider: String, version: String, from_path: bool },
    /// The CLI configuration leaves no source that Formwork can use.
    #[error("cannot install {provider}: the CLI configuration `{file}` excludes it from every source")]
    NoMethod { provider: String, file: String },
    /// `--as` cannot be a plugin's name.
    #[error(
        "`{name}` cannot be the name of a plugin: use lower-case letters and digits, beginning with a letter"
    )]
    Name { name: String },
    /// Another plugin has the name or the namespace.
    #[error("the name `{name}` is taken by {by}")]
    Taken { name: String, by: String },
    /// `--env` cannot be used.
    #[error("cannot pass the variable `{name}` to a provider: {why}")]
    Variable { name: String, why: &'static str },
    /// A flag names neither a directory nor a URL.
    #[error("`{flag} {value}` is not {expected}")]
    Source { flag: &'static str, value: String, expected: &'static str },
    /// No provider has this name.
    #[error("there is no provider `{name}`")]
    Unknown { name: String, plugins: Vec<String> },
    /// Several plugins have the provider that is named.
    #[error("several plugins have this provider: {}", plugins.join(", "))]
    Ambiguous { plugins: Vec<String> },
    /// The command needs a lock file.
    #[error("this directory is not in a project, so there is no `formwork.lock`")]
    NoProject,
    /// A module of the project does not accept this version.
    #[error(
        "the module `{module}` requires {provider} {constraint}, so the project cannot use version {version}"
    )]
    Required { module: String, provider: String, constraint: String, version: String },
    /// A module of the project needs the provider.
    #[error("cannot remove the provider `{plugin}`: the module `{module}` needs it")]
    Needed { plugin: String, module: String },
    /// Resources use the provider.
    #[error("cannot remove the provider `{plugin}`: the state has resources of its types ({})", types.join(", "))]
    InUse { plugin: String, types: Vec<String> },
    /// The version to remove is not installed.
    #[error("version {version} of the provider `{plugin}` is not installed")]
    NoSuchVersion { plugin: String, version: String },
    /// The project's lock file names the version to remove.
    #[error("cannot remove version {version} of the provider `{plugin}`: this project uses it")]
    VersionLocked { plugin: String, version: String },
    /// Stacks were last applied with the version to remove.
    #[error("cannot remove version {version} of the provider `{plugin}`: {stacks} {} it", if *stacks == 1 { "stack uses" } else { "stacks use" })]
    VersionInUse { plugin: String, version: String, stacks: u64 },
}

impl ProviderError {
    /// The next step for the user.
    pub(crate) fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::Install(error) => return install_hint(error),
            Self::NoMethod { .. } => {
                "run `tofu providers mirror DIR` and pass `--mirror DIR`, or name a registry with `--registry`"
            }
            Self::NoRegistry { provider, version, from_path: true } => {
                return Some(format!(
                    "run `formwork provider add {provider}@{version} --path BINARY`, or pass `--mirror`"
                ));
            }
            Self::NoRegistry { provider, version, .. } => {
                let other = provider.replace(HASHICORP_HOST, DEFAULT_HOST);
                return Some(format!(
                    "pass `--mirror DIR`, or name a registry: `formwork provider add {other}@{version}` downloads \
                     OpenTofu's build, and `formwork provider add {provider}` downloads HashiCorp's, if its terms allow"
                ));
            }
            Self::Unknown { name, plugins } => {
                let near = Suggest::default().nearest(name, plugins.iter().map(String::as_str));
                let list = || "to see the installed providers, run `formwork provider list`".to_owned();
                return Some(near.map_or_else(list, |near| format!("did you mean `{near}`?")));
            }
            Self::NotAProvider { .. } => {
                "it must be a provider for this platform that speaks version 5 or 6 of Terraform's plugin protocol"
            }
            Self::Required { provider, constraint, .. } => {
                return Some(format!(
                    "run `formwork provider upgrade '{provider}@{constraint}'`, or use another version of the module; \
                     `formwork module upgrade` changes both"
                ));
            }
            Self::Needed { .. } => {
                "run `formwork module remove` first; `--force` removes the provider anyway"
            }
            Self::Taken { .. } => "choose another with `--as NAME`",
            Self::Ambiguous { .. } => "name one of the plugins",
            Self::NoProject => {
                "to install a provider without a project, run `formwork provider add NAMESPACE/NAME`"
            }
            Self::InUse { .. } => {
                "delete them with `formwork destroy`, or release them with `formwork state rm`; `--force` removes \
                 the provider anyway"
            }
            Self::NoSuchVersion { .. } => "to see the installed versions, run `formwork provider list`",
            Self::VersionLocked { .. } => {
                "run `formwork provider upgrade` first, or leave out the version to remove the provider from the project"
            }
            Self::VersionInUse { .. } => {
                "run `formwork provider upgrade` and `formwork apply` in each project that has it; `--force` removes \
                 the version anyway"
            }
            Self::Name { .. } | Self::Variable { .. } | Self::Source { .. } => return None,
        };
        Some(hint.to_owned())
    }
}

fn install_hint(error: &InstallError) -> Option<String> {
    let hint = match error {
        InstallError::NotFound { available, .. } if !available.is_empty() => {
            let newest = &available[available.len().saturating_sub(MAX_VERSIONS)..];
            return Some(format!("the newest available versions are {}", newest.join(", ")));
        }
        InstallError::NotFound { .. } => {
            "check the address. A mirror has `HOST/NAMESPACE/NAME/VERSION/OS_ARCH/`, or archives in `HOST/NAMESPACE/NAME/`"
        }
        InstallError::Address { .. } => {
            "write `NAMESPACE/NAME`, such as `hashicorp/aws`, or `HOST/NAMESPACE/NAME`"
        }
        InstallError::Constraint { .. } => {
            "write a version such as `6.46.0`, or a constraint such as `~> 6.0`"
        }
        _ if error.status().is_some_and(|status| matches!(status.as_u16(), 401 | 403)) => {
            "for a private registry or mirror, run `tofu login HOST`, or put its token in a variable such as \
             `TF_TOKEN_registry_example_com`. Without access to the server, pass `--mirror DIR`"
        }
        InstallError::Download(_) => "without access to the server, pass `--mirror DIR` or `--path BINARY`",
        InstallError::Unsigned { .. } => {
            "to install it with only its checksum verified, pass `--allow-unsigned`. The default registry, OpenTofu's, \
             lacks the keys of many providers that are signed in `registry.terraform.io`"
        }
        InstallError::Curve { .. } => {
            "to install it with only its checksum verified, pass `--allow-unsigned`"
        }
        InstallError::Signature { .. } | InstallError::Checksum { .. } => {
            "nothing was installed. Try again; if it fails again, do not trust this source"
        }
        InstallError::OciLogin { .. } => {
            "check the repository's name, and put a `username` and a `password` into an `oci_credentials` block of the CLI \
             configuration. The login of `docker login` works too, unless a credential helper has it"
        }
        InstallError::CliConfig { .. } => {
            "correct the file, or name the source with `--mirror` or `--registry`"
        }
        InstallError::NotLocked { .. } => {
            "nothing was installed. If the lock file was written on another platform and you trust this source, pass \
             `--add-checksum`"
        }
        _ => return None,
    };
    Some(hint.to_owned())
}
