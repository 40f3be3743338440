//! Errors of the `plugin` commands.

use formwork_diagnostics::clean;
use formwork_http::{DownloadFailure, TlsFailure};
use formwork_plugin_host::{Fault, SchemaDiffError, SetupError, StageError, VerifyError};
use formwork_plugin_scaffold::NameError;
use formwork_plugin_test::{BenchError, ScenarioError};
use std::path::PathBuf;

/// Errors of the `plugin` commands.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PluginError {
    /// No such plugin.
    #[error("no plugin `{}` is installed", clean(name))]
    Unknown { name: String, near: Option<String> },
    /// The plugin is installed, but not in this version.
    #[error("version `{}` of the plugin `{name}` is not installed", clean(version))]
    UnknownVersion { name: String, version: String, installed: Vec<String> },
    /// The plugin is installed only for the whole system.
    #[error("the plugin `{name}` is installed for the whole system, in `{}`", directory.display())]
    SystemPlugin { name: String, directory: PathBuf },
    /// The plugin is part of the binary.
    #[error("cannot uninstall the plugin `{name}`: it is built into `formwork`")]
    BuiltIn { name: String },
    /// Copying or removing a plugin failed.
    #[error(transparent)]
    Setup(SetupError),
    /// A plugin failed the check before its installation.
    #[error("the plugin `{name}` was not installed: {}", list_faults(faults))]
    NotInstalled { name: String, faults: Vec<Fault> },
    /// An address is malformed or not HTTPS. It is not shown, since it may hold a secret.
    #[error("a plugin's URL must be a valid one that begins with `https://`")]
    NotHttps,
    /// A file cannot be downloaded. `url` has no login or query.
    #[error("cannot download `{url}`")]
    Download { url: String, source: DownloadFailure },
    /// A release has no archive for this machine.
    #[error("found no archive for {platform} at `{place}`{}", only_for(others))]
    NoArchive { place: String, platform: String, others: Vec<String> },
    /// The locked archive was installed from a path.
    #[error(
        "the plugin `{}` cannot be downloaded: it was locked from the file `{}`",
        clean(name),
        clean(file)
    )]
    LockedFromFile { name: String, file: String },
    /// The lock has no archive for this machine.
    #[error(
        "`formwork.lock` has no archive of the plugin `{}` for {platform}{}",
        clean(name),
        only_for(others)
    )]
    PlatformNotLocked { name: String, platform: String, others: Vec<String> },
    /// An archive does not have the checksum that is published beside it.
    #[error("`{url}` does not have the checksum in `{sums}`; nothing was installed")]
    NotAsPublished { url: String, sums: String },
    /// An archive does not have the locked checksum.
    #[error(
        "`{}` is not the locked archive; nothing was installed\n  locked  sha256 {}\n  found   sha256 {found}",
        clean(place),
        clean(locked)
    )]
    Changed { place: String, locked: String, found: String },
    /// An archive holds another plugin or version than its name or the lock says.
    #[error("`{url}` holds {found} instead of {}; nothing was installed", clean(expected))]
    OtherPlugin { url: String, expected: String, found: String },
    /// A plugin's files have errors, so it is not packed.
    #[error("the plugin was not packed: its manifest or its schema has errors")]
    NotPacked { path: PathBuf },
    /// The directory for the Go SDK holds other files.
    #[error("`{}` exists and does not hold this version of the Go SDK", .0.display())]
    SdkOccupied(PathBuf),
    /// A plugin whose schema no project can depend on.
    #[error("the schema of the plugin `{name}` is not a package: it has no `PklProject`")]
    NoPackage { name: String },
    /// The name of a new plugin is invalid.
    #[error(transparent)]
    Name(#[from] NameError),
    /// A new plugin's directory is not empty.
    #[error("`{}` already exists and is not empty", .0.display())]
    Occupied(PathBuf),
    /// `--checkout` does not name a checkout of Formwork.
    #[error("`{}` is not a checkout of Formwork", .0.display())]
    NoCheckout(PathBuf),
    /// The plugin's directory cannot be read for verification.
    #[error(transparent)]
    Verify(#[from] VerifyError),
    /// Two versions of a schema can't be compared.
    #[error(transparent)]
    SchemaDiff(#[from] SchemaDiffError),
    /// No plugin's schema has versions.
    #[error("no installed plugin has a schema with versions")]
    NoVersions,
    /// Several plugins' schemas have versions.
    #[error("several plugins have schemas with versions: {}", .0.join(", "))]
    SeveralVersioned(Vec<String>),
    /// A plugin cannot be staged for testing or installation.
    #[error(transparent)]
    Stage(#[from] StageError),
    /// The scenarios cannot be loaded.
    #[error(transparent)]
    Scenario(#[from] ScenarioError),
    /// A plugin comes without scenarios.
    #[error("cannot find the plugin's scenarios: `{}` does not exist", .0.display())]
    NoScenarios(PathBuf),
    /// A variable that a plugin should get is not set, or is one of Formwork's own.
    #[error("cannot pass the variable `{}` to the plugin: {why}", clean(name))]
    Variable { name: String, why: &'static str },
    /// The plugin under test cannot be used at all.
    #[error("the plugin `{name}` cannot be used: {}", list_faults(faults))]
    Faulty { name: String, faults: Vec<Fault> },
    /// The plugin under test has no resource types.
    #[error("the plugin `{name}` cannot be used: it has no resource types")]
    Idle { name: String },
    /// The plugin under test timed out before any test could run.
    #[error("the plugin did not report its resource types within {seconds} s")]
    Overdue { seconds: u64 },
    /// The test environment that deploys the scenarios cannot be set up.
    #[error(transparent)]
    Bench(#[from] BenchError),
}

impl From<SetupError> for PluginError {
    fn from(error: SetupError) -> Self {
        match error {
            SetupError::Source(error) => Self::Stage(error),
            error => Self::Setup(error),
        }
    }
}

impl PluginError {
    /// The next step for the user.
    pub(crate) fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::Unknown { near: Some(near), .. } => return Some(format!("did you mean `{near}`?")),
            Self::SchemaDiff(SchemaDiffError::Unknown { versions, .. }) => {
                return Some(format!("available versions: {}", versions.join(", ")));
            }
            Self::UnknownVersion { installed, .. } => {
                return Some(format!("installed: {}", installed.join(", ")));
            }
            Self::BuiltIn { name } => {
                return Some(format!(
                    "to turn it off, put `{{\"{name}\": {{\"enabled\": false}}}}` in `~/.config/formwork/plugins.json`"
                ));
            }
            Self::NotPacked { path } => {
                return Some(format!("to see them, run `formwork plugin verify-schema {}`", path.display()));
            }
            Self::Download { source, .. } => download_hint(source),
            Self::NotHttps => "to use another protocol, download the archive yourself, and pass its path",
            Self::NoArchive { .. } => {
                "pass the URL of this platform's archive. If there is none, build the plugin and pass its directory"
            }
            Self::LockedFromFile { .. } => "run `formwork plugin install PATH` with that file",
            Self::PlatformNotLocked { .. } => {
                "to add one to the lock, run `formwork plugin install URL` with this platform's archive"
            }
            Self::NotAsPublished { .. } | Self::OtherPlugin { .. } => {
                "ask the plugin's author to check the published files"
            }
            Self::Changed { .. } => {
                "ask the plugin's author why it has changed. If you trust it, run `formwork plugin install --relock` \
                 with its URL or path"
            }
            Self::Setup(SetupError::UnknownPlatform { .. }) => {
                "if it runs on one, name that with `--platform`"
            }
            Self::Setup(SetupError::SamePlatform { .. }) => "pass one program for each platform",
            Self::SystemPlugin { .. } => {
                "set `FORMWORK_PLUGIN_DIR` to that directory to remove it, or `\"enabled\": false` in `plugins.json`"
            }
            Self::NotInstalled { .. } => {
                "check its files with `formwork plugin verify-schema`, or pass `--no-verify` to install it anyway"
            }
            Self::SdkOccupied(_) => "name a new directory, or remove this one first",
            Self::NoVersions => "pass the directory of a plugin's source with `--path`",
            Self::SeveralVersioned(_) => "choose one with `--plugin`",
            Self::Unknown { name, near: None } if name.starts_with("tf") => {
                "a Terraform provider must be installed first, as with `formwork provider add hashicorp/aws`"
            }
            Self::Unknown { near: None, .. } => "to see the installed plugins, run `formwork plugin list`",
            Self::Occupied(_) => "choose another directory with `--output-dir`",
            Self::Stage(StageError::NoProgram { .. }) => {
                "build it with `cargo build` or `go build -o bin/NAME`, or name it with `--program`"
            }
            Self::Stage(StageError::NoManifest { above: true, .. }) => {
                "name the directory of the plugin, and its program with `--program`"
            }
            Self::NoScenarios(_) => {
                "a scenario is a formation template, `NAME.yaml`, with `NAME-update.yaml` and `NAME-replace.yaml` beside it. \
                 Installed plugins have none: pass the directory in the plugin's source with `--scenarios`"
            }
            Self::Faulty { .. } | Self::Idle { .. } => {
                "to check its files, run `formwork plugin verify-schema`"
            }
            _ => return None,
        };
        Some(hint.to_owned())
    }
}

fn download_hint(failure: &DownloadFailure) -> &'static str {
    match failure {
        DownloadFailure::Request(formwork_http::Error::Connect { source, .. })
            if matches!(TlsFailure::from_error(source), Some(TlsFailure::Untrusted(_))) =>
        {
            "set `SSL_CERT_FILE` to the PEM file of the authority that signed the server's certificate"
        }
        DownloadFailure::Status(status) if status.is_client_error() => {
            "check the URL. For a private release on GitHub, set `GH_TOKEN`. For another server that needs a login, put \
             that into `~/.netrc`"
        }
        _ => "try again, or download the archive yourself and run `formwork plugin install FILE`",
    }
}

/// The end of a message that names the platforms for which there are archives.
fn only_for(platforms: &[String]) -> String {
    if platforms.is_empty() { String::new() } else { format!(", only for {}", clean(&platforms.join(", "))) }
}

fn list_faults(faults: &[Fault]) -> String {
    faults.iter().map(|fault| clean(&fault.to_string())).collect::<Vec<_>>().join("; ")
}
