//! The operator's settings for the server's own machine. `access/host.rs` decides by them.

use formwork_plugin::HostPaths;
use std::path::PathBuf;

/// The parts of the server's machine that callers who are not admins may name in a target.
#[derive(Clone, Debug, Default)]
pub struct HostAccess {
    /// Formwork's own files, and the directories in which a LOCAL root may be.
    pub paths: HostPaths,
    /// The kubeconfig files, `default` and `in-cluster`.
    pub kubeconfigs: Vec<PathBuf>,
    /// The directories in which PostgreSQL's sockets may be.
    pub postgres_sockets: Vec<PathBuf>,
    /// The namespaces of other plugins, or `*`.
    pub providers: Vec<String>,
}
