//! The operator's settings for the server's own machine. The parent module decides by them.

use formwork_plugin::HostPaths;
use std::path::PathBuf;

/// The parts of the server's machine that callers who are not admins may name in a target.
#[derive(Clone, Debug, Default)]
pub struct HostAccess {
    /// Formwork's own files, and the directories in which a setting's directory may be.
    pub paths: HostPaths,
    /// The files that a setting may name, and the words that stand for a file, such as `default`.
    pub files: Vec<PathBuf>,
    /// The directories in which a setting's socket may be.
    pub sockets: Vec<PathBuf>,
    /// The namespaces of the plugins that are allowed as a whole, or `*`.
    pub providers: Vec<String>,
    /// The sources of the lists of paths.
    pub variables: HostVariables,
}

/// The names of the environment variables that list the allowed paths. A refusal names the one that could allow it.
#[derive(Clone, Copy, Debug, Default)]
pub struct HostVariables {
    /// The variable for directories.
    pub directories: &'static str,
    /// The variable for files.
    pub files: &'static str,
    /// The variable for sockets.
    pub sockets: &'static str,
}
