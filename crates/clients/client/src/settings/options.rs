//! The options that a caller passes to Pkl's evaluator. They correspond to the flags of Pkl's command line.

use formwork_config::EvalLimits;
use pkl_core::host::TraceMode;
use std::path::PathBuf;
use std::time::Duration;

/// The limits and inputs of an evaluation. An empty or absent option leaves the choice to the settings.
#[derive(Clone, Debug, Default)]
pub struct EvalOptions {
    /// Regular expressions for the URIs of the modules that may be loaded.
    pub allowed_modules: Option<Vec<String>>,
    /// Regular expressions for the URIs of the resources that may be read.
    pub allowed_resources: Option<Vec<String>>,
    /// The directory outside which no file may be read.
    pub root_dir: Option<PathBuf>,
    /// The directory that relative paths start from, in place of the process's.
    pub working_dir: Option<PathBuf>,
    /// The directories and archives to search for `modulepath:` URIs.
    pub module_path: Vec<PathBuf>,
    /// The values of `prop:` URIs. A name without a value is `true`.
    pub property: Vec<Assignment>,
    /// The values of `env:` URIs. If there are any, the process's environment is hidden.
    pub env_var: Vec<Assignment>,
    /// The time limit for each module.
    pub timeout: Option<Duration>,
    /// The user's limits, if the module is evaluated as a forma. A forma always has limits on time and memory.
    pub forma_limits: Option<EvalLimits>,
    /// The directory of the package cache.
    pub cache_dir: Option<PathBuf>,
    /// Whether to store neither packages nor syntax trees.
    pub no_cache: bool,
    /// The files and directories of the only certificate authorities to trust.
    pub ca_certificates: Vec<PathBuf>,
    /// The URL of the HTTP proxy.
    pub http_proxy: Option<String>,
    /// The hosts that are reached without the proxy.
    pub http_no_proxy: Option<Vec<String>>,
    /// Prefixes of URLs, each with its replacement.
    pub http_rewrite: Vec<(String, String)>,
    /// Headers to send, each as `PATTERN=NAME:VALUE`.
    pub http_header: Vec<String>,
    /// Whether to report each use of the built-in package.
    pub verbose: bool,
    /// The layout of `trace` output.
    pub trace_mode: Option<TraceMode>,
    /// The processes that read modules.
    pub external_module_reader: Vec<ExternalReader>,
    /// The processes that read resources.
    pub external_resource_reader: Vec<ExternalReader>,
    /// Whether to download `formae` packages instead of using the built-in one.
    pub no_mirror: bool,
    /// The path or URI of the user's settings, in place of `~/.pkl/settings.pkl`.
    pub settings: Option<String>,
}

/// The project that modules are evaluated in. The default is the nearest one above the working directory.
#[derive(Clone, Debug, Default)]
pub struct ProjectOptions {
    /// The project's directory.
    pub project_dir: Option<PathBuf>,
    /// Whether to ignore the evaluator settings in `PklProject`.
    pub omit_project_settings: bool,
    /// Whether to evaluate without a project.
    pub no_project: bool,
}

/// A property or a variable that the caller sets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Assignment {
    /// Its name.
    pub name: String,
    /// Its value, unless only the name was given.
    pub value: Option<String>,
}

/// A process that reads the modules or resources of one URI scheme.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExternalReader {
    /// The scheme, without its colon.
    pub scheme: String,
    /// The program.
    pub executable: String,
    /// Its arguments.
    pub arguments: Vec<String>,
}
