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
    /// Set on a server.
    pub modules: Option<InstalledModules>,
    /// Set if the operator lets callers send the code of modules.
    pub sent_code: Option<SentCodeAccess>,
}

/// Checks that a package has a checksum. Returns the bytes to store, or else the reason why not, as a clause.
pub type CheckPackage = fn(&[u8], &str) -> Result<Vec<u8>, String>;

/// The terms on which a server takes code from callers.
#[derive(Clone, Debug)]
pub struct SentCodeAccess {
    /// The reason why this machine cannot confine such code, as a clause.
    pub obstacle: Option<String>,
    /// Whether the operator accepts that it runs before a required approval.
    pub accepts_unreviewed_code: bool,
    /// Only this function and the plugin know the form of a package.
    pub check: CheckPackage,
}

/// The mark of an unaccepted module. The installer writes it into the module's directory.
const UNACCEPTED_FILE: &str = "unaccepted";

/// The directory of a server's modules, by checksum.
#[derive(Clone, Debug)]
pub struct InstalledModules(pub PathBuf);

impl InstalledModules {
    /// Whether the operator has installed or applied the module with a checksum.
    pub fn is_accepted(&self, checksum: &str) -> bool {
        self.0.join(checksum).is_dir() && !self.is_unaccepted(checksum)
    }

    /// Whether the module is here only because a command has evaluated an edited checkout.
    pub fn is_unaccepted(&self, checksum: &str) -> bool {
        self.0.join(checksum).join(UNACCEPTED_FILE).exists()
    }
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
