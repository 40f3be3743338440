//! Arguments of the `plugin` commands.

use super::FormaOutput;
use clap::{Args, Subcommand, ValueEnum};
use std::path::PathBuf;
use std::time::Duration;

/// The subcommands of `plugin`.
#[derive(Debug, Subcommand)]
pub(crate) enum Plugin {
    /// List installed plugins
    List(PluginList),
    /// Show a plugin's resource types, location and problems
    Info(PluginInfo),
    /// Install a plugin from a URL, an archive or a directory, or all that `formwork.lock` names
    Install(PluginInstall),
    /// Remove an installed plugin, or one version of it
    Uninstall(PluginUninstall),
    /// Create the source of a new plugin that builds and passes its tests
    Init(PluginInit),
    /// Write the source of the Go SDK, to build an existing Go plugin against it
    GoSdk(PluginGoSdk),
    /// Check a plugin's manifest and schema
    VerifySchema(PluginVerify),
    /// Run the conformance tests and the plugin's scenarios
    Test(PluginTest),
    /// Write the archives and checksums that publish a plugin
    Pack(PluginPack),
}

/// The subcommands of `schema`.
#[derive(Debug, Subcommand)]
pub(crate) enum Schema {
    /// Add a cluster's Kubernetes version to the project, with typed classes for its custom resources
    Add(super::SchemaAdd),
    /// Compare two API versions of a plugin's schema
    Diff(SchemaDiff),
    /// Write typed classes for the custom resources that Kubernetes CRDs define
    FromCrd(super::SchemaFromCrd),
}

#[derive(Debug, Args)]
pub(crate) struct SchemaDiff {
    /// The earlier version
    #[arg(value_name = "FROM")]
    pub(crate) from: String,
    /// The later version
    #[arg(value_name = "TO")]
    pub(crate) to: String,
    /// The plugin [default: the only installed one whose schema has versions, or else k8s]
    #[arg(long, value_name = "NAME")]
    pub(crate) plugin: Option<String>,
    /// Read the schema from this directory: a plugin's source or an installed version
    #[arg(long, value_name = "DIR", conflicts_with = "plugin")]
    pub(crate) path: Option<PathBuf>,
    /// Compare only these types; `*` matches any characters
    #[arg(long, value_name = "TYPES", value_delimiter = ',')]
    pub(crate) types: Vec<String>,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct PluginList {
    /// List the plugins of the configured server instead of this machine's
    #[arg(long)]
    pub(crate) server: bool,
    #[command(flatten)]
    pub(crate) output: FormaOutput,
}

#[derive(Debug, Args)]
pub(crate) struct PluginInstall {
    /// An HTTPS URL of a published plugin, the directory with `formae-plugin.pkl`, or a `.tar.gz`, `.tar` or `.zip` of
    /// it [default: the plugins, providers and modules in `formwork.lock`]
    #[arg(value_name = "URL|PATH")]
    pub(crate) path: Option<PathBuf>,
    /// The built program [default: NAME or bin/NAME beside the manifest, or Cargo's latest build]
    #[arg(long, value_name = "FILE", requires = "path")]
    pub(crate) program: Option<PathBuf>,
    /// Replace the source and the checksums that `formwork.lock` has for the plugin
    #[arg(long, requires = "path")]
    pub(crate) relock: bool,
    /// Install without evaluating the schema and starting the program first
    #[arg(long)]
    pub(crate) no_verify: bool,
    /// Print JSON
    #[arg(long, requires = "path")]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct PluginPack {
    /// The directory with `formae-plugin.pkl` and `schema/pkl`
    #[arg(value_name = "PATH", default_value = ".")]
    pub(crate) path: PathBuf,
    /// The built programs, one for each platform [default: NAME or bin/NAME beside the manifest, or Cargo's latest build]
    #[arg(long = "program", value_name = "FILE", num_args = 1..)]
    pub(crate) programs: Vec<PathBuf>,
    /// The program's platform [default: from its header; for a script, this machine's]
    #[arg(long, value_name = "OS_ARCH", value_parser = formwork_plugin_host::PLATFORMS)]
    pub(crate) platform: Option<String>,
    /// The directory to write to
    #[arg(long, value_name = "DIR", default_value = "dist")]
    pub(crate) output_dir: PathBuf,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct PluginUninstall {
    /// The plugin; without a version, all its versions are removed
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
    /// Show only the types whose names contain this text, such as `S3::Bucket` or `aws_s3_bucket`
    #[arg(long = "type", value_name = "TEXT")]
    pub(crate) type_pattern: Option<String>,
    /// Show the plugin of the configured server instead of this machine's
    #[arg(long)]
    pub(crate) server: bool,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct PluginInit {
    /// The plugin's name: lowercase letters, digits and dashes
    #[arg(value_name = "NAME")]
    pub(crate) name: String,
    /// The language to write it in
    #[arg(long, value_enum, default_value_t)]
    pub(crate) language: PluginLanguage,
    /// The first part of its type names [default: the name in capitals]
    #[arg(long, value_name = "NAMESPACE")]
    pub(crate) namespace: Option<String>,
    /// The directory to create [default: the name]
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
    /// The directory of the plugin's source or of an installed version, or the program in it
    #[arg(value_name = "PATH")]
    pub(crate) path: PathBuf,
    /// The built program [default: NAME or bin/NAME beside the manifest, or Cargo's latest build]
    #[arg(long, value_name = "FILE")]
    pub(crate) program: Option<PathBuf>,
    /// The directory of the scenarios [default: `scenarios` in the plugin's directory]
    #[arg(long, value_name = "DIR")]
    pub(crate) scenarios: Option<PathBuf>,
    /// Set a parameter of the scenarios (repeatable)
    #[arg(long = "value", value_name = "NAME=VALUE", value_parser = assignment)]
    pub(crate) values: Vec<(String, String)>,
    /// Pass this environment variable to the plugin (repeatable)
    #[arg(id = "env", long = "env", value_name = "VARIABLE")]
    pub(crate) environment: Vec<String>,
    /// The time limit for all tests
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = time_limit)]
    pub(crate) timeout: Duration,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

fn assignment(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err("expected `NAME=VALUE`".to_owned()),
    }
}

fn time_limit(text: &str) -> Result<Duration, &'static str> {
    let limit = super::pkl::time_limit(text).ok().filter(|limit| limit.as_secs() <= 86_400);
    limit.ok_or("expected a duration from `1s` to `1d`, or a number of seconds")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_limit_is_a_duration_or_seconds_up_to_a_day() {
        for (text, seconds) in [("5", 5), ("86400", 86_400), ("10m", 600), ("1h30m", 5_400), ("1d", 86_400)] {
            assert_eq!(time_limit(text), Ok(Duration::from_secs(seconds)), "{text}");
        }
        for text in ["", "0", "1.5", "500ms", "86401", "25h", "soon"] {
            assert!(time_limit(text).is_err(), "{text}");
        }
    }
}
