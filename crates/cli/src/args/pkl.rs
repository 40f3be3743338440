//! Arguments of the `pkl` commands: the flags of the official command line.
//!
//! Unsupported flags are parsed too, so that the error can name them.

use clap::{Args, Subcommand, ValueEnum};
use formwork_client::settings::{Assignment, ExternalReader};
use std::path::PathBuf;
use std::time::Duration;

/// Commands of the Pkl language.
#[derive(Debug, Subcommand)]
pub(crate) enum Pkl {
    /// Evaluate modules and print their output
    Eval(Box<PklEval>),
    /// Run a module that extends `pkl:Command`
    Run(Box<PklRun>),
    /// Analyse modules without evaluating them
    #[command(subcommand)]
    Analyze(PklAnalyze),
    /// Format modules, or check their formatting
    Format(PklFormat),
    /// Run test modules
    Test(Box<PklTest>),
    /// Resolve and package Pkl projects
    #[command(subcommand)]
    Project(PklProjects),
    /// Download packages into the package cache
    DownloadPackage(Box<PklDownload>),
    /// Act as another evaluator's external reader for `libext:`, `tfvars:` and `formae:`
    Reader,
}

/// The subcommands of `pkl project`.
#[derive(Debug, Subcommand)]
pub(crate) enum PklProjects {
    /// Resolve the dependencies of projects and write `PklProject.deps.json`
    Resolve(Box<PklResolve>),
    /// Test projects and build their packages: an archive, metadata and checksums
    Package(Box<PklPackage>),
}

/// The subcommands of `pkl analyze`.
#[derive(Debug, Subcommand)]
pub(crate) enum PklAnalyze {
    /// Print the import graph of modules
    Imports(Box<PklImports>),
}

#[derive(Debug, Args)]
pub(crate) struct PklEval {
    #[command(flatten)]
    pub(crate) modules: PklModules,
    /// Write to this file; the path may contain `%{moduleDir}`, `%{moduleName}` and `%{outputFormat}`
    #[arg(short, long, value_name = "PATH")]
    pub(crate) output_path: Option<String>,
    /// Write the files of `output.files` into this directory; none may lie outside it
    #[arg(short, long, value_name = "DIRECTORY", conflicts_with_all = ["output_path", "expression"])]
    pub(crate) multiple_file_output_path: Option<PathBuf>,
    /// Evaluate this expression in the module and print its value instead
    #[arg(short = 'x', long, value_name = "EXPRESSION", allow_hyphen_values = true)]
    pub(crate) expression: Option<String>,
    /// The separator between the outputs of two modules
    #[arg(long, value_name = "TEXT", default_value = "---", allow_hyphen_values = true)]
    pub(crate) module_output_separator: String,
    #[command(flatten)]
    pub(crate) host: PklHost,
    #[command(flatten)]
    pub(crate) project: PklProject,
}

#[derive(Debug, Args)]
pub(crate) struct PklRun {
    /// The module, then its own flags and arguments; all other flags go before it
    #[arg(value_name = "MODULE", required = true, trailing_var_arg = true)]
    pub(crate) line: Vec<String>,
    /// The output's format, unless the module sets a renderer
    #[arg(short, long, value_name = "FORMAT")]
    pub(crate) format: Option<String>,
    #[command(flatten)]
    pub(crate) host: PklHost,
    #[command(flatten)]
    pub(crate) project: PklProject,
}

#[derive(Debug, Args)]
pub(crate) struct PklTest {
    /// The test modules [default: the project's `tests`]
    #[arg(value_name = "MODULE")]
    pub(crate) modules: Vec<String>,
    /// The output format that modules see
    #[arg(short, long, value_name = "FORMAT", hide = true)]
    pub(crate) format: Option<String>,
    #[command(flatten)]
    pub(crate) reports: PklReports,
    #[command(flatten)]
    pub(crate) host: PklHost,
    #[command(flatten)]
    pub(crate) project: PklProject,
}

/// The outputs of a test run besides its report.
#[derive(Debug, Args)]
pub(crate) struct PklReports {
    /// Write JUnit reports into this directory
    #[arg(long, value_name = "DIRECTORY")]
    pub(crate) junit_reports: Option<PathBuf>,
    /// Write one report for all modules
    #[arg(long)]
    pub(crate) junit_aggregate_reports: bool,
    /// The name of that report
    #[arg(long, value_name = "NAME")]
    pub(crate) junit_aggregate_suite_name: Option<String>,
    /// Overwrite the files of expected examples
    #[arg(long)]
    pub(crate) overwrite: bool,
    /// Which tests are listed
    #[arg(long, value_enum, value_name = "NAME", default_value_t)]
    pub(crate) test_reporter: TestReporter,
}

/// Which tests a report lists.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum TestReporter {
    /// All tests
    #[default]
    Spec,
    /// Only those that failed or were written
    Minimal,
}

#[derive(Debug, Args)]
pub(crate) struct PklPackage {
    /// The projects' directories, including local dependencies [default: the current project]
    #[arg(value_name = "DIRECTORY")]
    pub(crate) directories: Vec<PathBuf>,
    /// Write into this directory; the path may contain `%{name}` and `%{version}`
    #[arg(long, value_name = "PATH", default_value = ".out/%{name}@%{version}")]
    pub(crate) output_path: String,
    /// Build a package even if this version was published with different contents
    #[arg(long)]
    pub(crate) skip_publish_check: bool,
    #[command(flatten)]
    pub(crate) tests: PklReports,
    #[command(flatten)]
    pub(crate) host: PklHost,
}

#[derive(Debug, Args)]
pub(crate) struct PklResolve {
    /// The projects' directories [default: the current project]
    #[arg(value_name = "DIRECTORY")]
    pub(crate) directories: Vec<PathBuf>,
    #[command(flatten)]
    pub(crate) host: PklHost,
}

#[derive(Debug, Args)]
pub(crate) struct PklDownload {
    /// URIs of packages
    #[arg(value_name = "PACKAGE", required = true)]
    pub(crate) packages: Vec<String>,
    /// Do not download the packages' dependencies
    #[arg(long)]
    pub(crate) no_transitive: bool,
    #[command(flatten)]
    pub(crate) host: PklHost,
    #[command(flatten)]
    pub(crate) project: PklProject,
}

#[derive(Debug, Args)]
pub(crate) struct PklImports {
    #[command(flatten)]
    pub(crate) modules: PklModules,
    /// Write to this file
    #[arg(short, long, value_name = "PATH")]
    pub(crate) output_path: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) host: PklHost,
    #[command(flatten)]
    pub(crate) project: PklProject,
}

/// Which modules, and how to print.
#[derive(Debug, Args)]
pub(crate) struct PklModules {
    /// Modules: paths, URIs, or `-` for standard input
    #[arg(value_name = "MODULE", required = true)]
    pub(crate) modules: Vec<String>,
    /// The output's format: json, jsonnet, pcf, properties, plist, textproto, xml or yaml
    #[arg(short, long, value_name = "FORMAT")]
    pub(crate) format: Option<String>,
    /// Print each module's evaluation time to standard error
    #[arg(long)]
    pub(crate) timings: bool,
}

/// The limits on a program's reads and on its running time.
#[derive(Debug, Default, Args)]
pub(crate) struct PklHost {
    /// Allow only modules whose URIs match these regular expressions, separated by commas
    #[arg(long, value_name = "PATTERNS", value_delimiter = ',')]
    pub(crate) allowed_modules: Option<Vec<String>>,
    /// Allow only resources whose URIs match these regular expressions, separated by commas
    #[arg(long, value_name = "PATTERNS", value_delimiter = ',')]
    pub(crate) allowed_resources: Option<Vec<String>>,
    /// Read only files below this directory
    #[arg(long, value_name = "DIRECTORY")]
    pub(crate) root_dir: Option<PathBuf>,
    /// The directory that relative paths start from
    #[arg(short, long, value_name = "DIRECTORY")]
    pub(crate) working_dir: Option<PathBuf>,
    /// Directories and archives to search for `modulepath:` URIs
    #[arg(long, value_name = "PATHS", value_delimiter = ':')]
    pub(crate) module_path: Vec<PathBuf>,
    /// Set an external property, read as `prop:NAME` (repeatable)
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = assignment, allow_hyphen_values = true)]
    pub(crate) property: Vec<Assignment>,
    /// Set a variable, read as `env:NAME`; the real environment is then hidden (repeatable)
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = assignment, allow_hyphen_values = true)]
    pub(crate) env_var: Vec<Assignment>,
    /// The time limit for each module, in seconds or such as `1h30m`
    #[arg(short, long, value_name = "DURATION", value_parser = time_limit)]
    pub(crate) timeout: Option<Duration>,
    /// The cache directory for packages [default: `~/.pkl/cache`]
    #[arg(long, value_name = "DIRECTORY")]
    pub(crate) cache_dir: Option<PathBuf>,
    /// Do not cache packages
    #[arg(long)]
    pub(crate) no_cache: bool,
    /// Show the values of a failed fact even if the tests read a resource, which may be secret
    #[arg(long, hide = true, action = clap::ArgAction::Count)]
    pub(crate) power_assertions: u8,
    /// Show a failed fact without its values
    #[arg(long, hide = true, action = clap::ArgAction::Count)]
    pub(crate) no_power_assertions: u8,
    /// Trust only the certificate authorities in this file or directory (repeatable)
    #[arg(long, value_name = "PATH")]
    pub(crate) ca_certificates: Vec<PathBuf>,
    /// The HTTP proxy that requests go through
    #[arg(long, value_name = "URL")]
    pub(crate) http_proxy: Option<String>,
    /// Hosts that are reached without the proxy, separated by commas
    #[arg(long, value_name = "HOSTS", value_delimiter = ',')]
    pub(crate) http_no_proxy: Option<Vec<String>>,
    /// Replace the prefix FROM with TO in requested URLs (repeatable)
    #[arg(long, value_name = "FROM=TO", value_parser = rewrite)]
    pub(crate) http_rewrite: Vec<(String, String)>,
    /// Send a header to the URLs that a glob pattern matches (repeatable)
    #[arg(long, value_name = "PATTERN=NAME:VALUE")]
    pub(crate) http_header: Vec<String>,
    /// Print where each package comes from
    #[arg(short, long)]
    pub(crate) verbose: bool,
    /// How `trace` prints values
    #[arg(long, value_enum, value_name = "STYLE")]
    pub(crate) trace_mode: Option<TraceMode>,
    /// A process that reads the modules of a scheme (repeatable)
    #[arg(long, value_name = "SCHEME=COMMAND", value_parser = external_reader)]
    pub(crate) external_module_reader: Vec<ExternalReader>,
    /// A process that reads the resources of a scheme (repeatable)
    #[arg(long, value_name = "SCHEME=COMMAND", value_parser = external_reader)]
    pub(crate) external_resource_reader: Vec<ExternalReader>,
    /// Download `formae` packages from their URIs instead of using the built-in copy
    #[arg(long)]
    pub(crate) no_mirror: bool,
    /// The settings module [default: `~/.pkl/settings.pkl`, if it exists]
    #[arg(long, value_name = "MODULE")]
    pub(crate) settings: Option<String>,
}

/// How `trace` prints.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum TraceMode {
    /// One line per value
    Compact,
    /// Several lines per value
    Pretty,
}

/// Which project modules are evaluated in.
#[derive(Debug, Default, Args)]
pub(crate) struct PklProject {
    /// The directory of the project [default: the nearest one above the working directory]
    #[arg(long, value_name = "DIRECTORY")]
    pub(crate) project_dir: Option<PathBuf>,
    /// Ignore the evaluator settings in `PklProject`
    #[arg(long)]
    pub(crate) omit_project_settings: bool,
    /// Evaluate without a project
    #[arg(long)]
    pub(crate) no_project: bool,
}

#[derive(Debug, Args)]
pub(crate) struct PklFormat {
    /// Files and directories; `-` is standard input
    #[arg(value_name = "PATH")]
    pub(crate) paths: Vec<PathBuf>,
    /// Format the files in place, and print the names of those that changed
    #[arg(short, long)]
    pub(crate) write: bool,
    /// Print only the names of the files that are not formatted
    #[arg(long, visible_alias = "names")]
    pub(crate) diff_name_only: bool,
    /// Print nothing
    #[arg(short, long)]
    pub(crate) silent: bool,
    /// The version of the grammar
    #[arg(long, value_name = "VERSION", default_value_t = 2, value_parser = clap::value_parser!(u8).range(1..=2), hide = true)]
    pub(crate) grammar_version: u8,
}

/// Parses `SCHEME=COMMAND`. The command is split into words as in a shell.
fn external_reader(text: &str) -> Result<ExternalReader, String> {
    let (scheme, command) = text.split_once('=').ok_or("a reader is written `SCHEME=COMMAND`")?;
    if pkl_core::reader::scheme(&format!("{scheme}:")).is_none() {
        return Err(format!("`{scheme}` is not a URI scheme"));
    }
    let words = shlex::split(command).ok_or("the command has a quote that does not end")?;
    let mut words = words.into_iter();
    let executable = words.next().ok_or("a reader needs a command")?;
    Ok(ExternalReader { scheme: scheme.to_owned(), executable, arguments: words.collect() })
}

/// Parses `FROM=TO`.
fn rewrite(text: &str) -> Result<(String, String), String> {
    let (from, to) = text.split_once('=').ok_or("expected `FROM=TO`")?;
    for side in [from, to] {
        let host = side.strip_prefix("https://").or_else(|| side.strip_prefix("http://"));
        if !host.is_some_and(|host| host.ends_with('/') && !host.starts_with('/')) {
            return Err(format!(
                "`{side}` must begin with `http://` or `https://`, have a host and end with `/`"
            ));
        }
    }
    Ok((from.to_owned(), to.to_owned()))
}

/// Parses `NAME=VALUE`, or a bare `NAME`.
#[expect(clippy::unnecessary_wraps, reason = "the form of a parser of arguments")]
pub(super) fn assignment(text: &str) -> Result<Assignment, std::convert::Infallible> {
    Ok(match text.split_once('=') {
        Some((name, value)) => Assignment { name: name.to_owned(), value: Some(value.to_owned()) },
        None => Assignment { name: text.to_owned(), value: None },
    })
}

/// Stands for a value that the user must fill in.
pub(crate) const OMITTED: char = '…';

/// Like [`assignment`], but rejects the mark that a suggested command has in place of a value.
pub(super) fn filled_assignment(text: &str) -> Result<Assignment, &'static str> {
    let value = text.split_once('=').map_or(text, |(_, value)| value);
    if value.chars().eq([OMITTED]) {
        return Err("a suggested command leaves out values. Replace `…` with the one that you passed before");
    }
    assignment(text).map_err(|never| match never {})
}

/// Parses a duration of at least a second, or a number of seconds.
pub(super) fn time_limit(text: &str) -> Result<Duration, &'static str> {
    let seconds = text.parse().ok().map(Duration::from_secs);
    let limit = seconds.or_else(|| formwork_core_model::parse_duration(text));
    limit
        .filter(|limit| limit.as_secs() >= 1)
        .ok_or("expected a duration of at least `1s`, or a number of seconds")
}

#[cfg(test)]
mod tests {
    use super::filled_assignment;

    #[test]
    fn the_omitted_value_of_a_suggested_command_is_rejected() {
        for (text, is_valid) in [("size=…", false), ("…", false), ("title=Wait…", true), ("size=", true)]
        {
            assert_eq!(filled_assignment(text).is_ok(), is_valid, "{text}");
        }
    }
}
