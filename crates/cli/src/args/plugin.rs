//! Arguments of the `plugin` commands.

use super::FormaOutput;
use clap::{Args, Subcommand, ValueEnum};
use std::path::PathBuf;
use std::time::Duration;

/// What can be done with plugins.
#[derive(Debug, Subcommand)]
pub(crate) enum Plugin {
    /// List the plugins that are installed on this machine
    List(PluginList),
    /// Show a plugin: what it serves, where it is, and what is wrong with it
    Info(PluginInfo),
    /// Install a plugin from a source directory or an archive
    Install(PluginInstall),
    /// Remove an installed plugin, or one version of it
    Uninstall(PluginUninstall),
    /// Write the source of a new plugin, which compiles and passes its tests
    Init(PluginInit),
    /// Write the source of the Go SDK, to build an existing Go plugin against it
    GoSdk(PluginGoSdk),
    /// Find all that is wrong with a plugin's manifest and schema
    VerifySchema(PluginVerify),
    /// Try a plugin out: what plugins must keep, and the scenarios that come with it
    Test(PluginTest),
}

/// What can be done with the schemas that formae are written with.
#[derive(Debug, Subcommand)]
pub(crate) enum Schema {
    /// Show what is otherwise in another version of a provider's API
    Diff(SchemaDiff),
}

#[derive(Debug, Args)]
pub(crate) struct SchemaDiff {
    /// The earlier version
    #[arg(value_name = "FROM")]
    pub(crate) from: String,
    /// The later version
    #[arg(value_name = "TO")]
    pub(crate) to: String,
    /// The plugin whose schema it is; the one that has versions, if nothing is said
    #[arg(long, value_name = "NAME")]
    pub(crate) plugin: Option<String>,
    /// The directory of a plugin's source, or of an installed version, instead
    #[arg(long, value_name = "DIR", conflicts_with = "plugin")]
    pub(crate) path: Option<PathBuf>,
    /// Only these types; a `*` stands for any letters
    #[arg(long, value_name = "TYPES", value_delimiter = ',')]
    pub(crate) types: Vec<String>,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct PluginList {
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
    #[command(flatten)]
    pub(crate) output: FormaOutput,
}

#[derive(Debug, Args)]
pub(crate) struct PluginInstall {
    /// The directory with `formae-plugin.pkl` and `schema/pkl`, or a `.tar.gz`, `.tar` or `.zip` archive of it
    #[arg(value_name = "PATH")]
    pub(crate) path: PathBuf,
    /// The built program [default: NAME or bin/NAME beside the manifest, or Cargo's latest build]
    #[arg(long, value_name = "FILE")]
    pub(crate) program: Option<PathBuf>,
    /// Install without evaluating the schema and starting the program first
    #[arg(long)]
    pub(crate) no_verify: bool,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct PluginUninstall {
    /// The plugin; without a version, all its versions
    #[arg(value_name = "NAME[@VERSION]")]
    pub(crate) plugin: String,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct PluginGoSdk {
    /// The directory to create
    #[arg(value_name = "DIR")]
    pub(crate) directory: PathBuf,
}

/// The language of a new plugin.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum PluginLanguage {
    #[default]
    Rust,
    Go,
}

#[derive(Debug, Args)]
pub(crate) struct PluginInfo {
    /// The plugin's name
    #[arg(value_name = "NAME")]
    pub(crate) name: String,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct PluginInit {
    /// The plugin's name: small letters, digits and dashes
    #[arg(value_name = "NAME")]
    pub(crate) name: String,
    /// The language to write it in
    #[arg(long, value_enum, default_value_t)]
    pub(crate) language: PluginLanguage,
    /// The first segment of its types; the name in capitals, if nothing is said
    #[arg(long, value_name = "NAMESPACE")]
    pub(crate) namespace: Option<String>,
    /// The directory to make; the name, if nothing is said
    #[arg(long, value_name = "DIR")]
    pub(crate) output_dir: Option<PathBuf>,
    /// A checkout of Formwork to take the SDK from [default: a bundled copy]
    #[arg(long, value_name = "DIR")]
    pub(crate) checkout: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct PluginVerify {
    /// The directory of the plugin's source, or of an installed version
    #[arg(value_name = "PATH")]
    pub(crate) path: PathBuf,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct PluginTest {
    /// The directory of the plugin's source or of an installed version, or its program there
    #[arg(value_name = "PATH")]
    pub(crate) path: PathBuf,
    /// The built program [default: NAME or bin/NAME beside the manifest, or Cargo's latest build]
    #[arg(long, value_name = "FILE")]
    pub(crate) program: Option<PathBuf>,
    /// The directory of the scenarios; `scenarios` in the plugin's, if nothing is said
    #[arg(long, value_name = "DIR")]
    pub(crate) scenarios: Option<PathBuf>,
    /// The value of a parameter of the scenarios
    #[arg(long = "value", value_name = "NAME=VALUE", value_parser = assignment)]
    pub(crate) values: Vec<(String, String)>,
    /// A variable of the environment that the plugin's process gets, too
    #[arg(long = "env", value_name = "VARIABLE")]
    pub(crate) environment: Vec<String>,
    /// How long all of it may take, in seconds
    #[arg(long, value_name = "SECONDS", default_value = "600", value_parser = seconds)]
    pub(crate) timeout: Duration,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

fn assignment(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err("it must be `NAME=VALUE`".to_owned()),
    }
}

fn seconds(text: &str) -> Result<Duration, String> {
    match text.parse::<u32>() {
        Ok(seconds @ 1..=86_400) => Ok(Duration::from_secs(seconds.into())),
        _ => Err("it must be a number from 1 to 86400".to_owned()),
    }
}
