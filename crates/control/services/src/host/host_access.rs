//! The operator's settings for the server's own machine. The parent module decides by them.

use formwork_plugin::HostPaths;
use formwork_sandbox::Policy;
use std::path::PathBuf;
use std::sync::Arc;

/// The parts of the server's machine that callers who are not admins may name in a target.
#[derive(Clone, Debug, Default)]
pub struct HostAccess {
    /// Formwork's own files, and the directories in which a setting's directory may be.
    pub paths: HostPaths,
    /// The files that a server's sandbox keeps from providers.
    pub policy: Option<Arc<Policy>>,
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

impl HostAccess {
    /// The places that the server must not read on behalf of a plugin.
    pub fn unreadable(&self) -> HostPaths {
        let hidden = self.policy.iter().flat_map(|policy| &policy.private);
        HostPaths::new(self.paths.private.iter().chain(hidden).cloned().collect(), self.paths.shared.clone())
    }
}

/// Checks that a package has a checksum. Returns the bytes to store, or else the reason why not, as a clause.
pub type CheckPackage = fn(&[u8], &str) -> Result<Vec<u8>, String>;

/// The terms on which a server takes code from callers.
#[derive(Clone, Debug)]
pub struct SentCodeAccess {
    /// The reason why this machine cannot confine such code, as a clause. No setting overrides it.
    pub obstacle: Option<String>,
    /// The risks that this machine's kernel leaves open, and those of other kernels that the operator has accepted.
    pub risks: Vec<KernelRisk>,
    /// Whether the operator accepts that it runs before a required approval.
    pub accepts_unreviewed_code: bool,
    /// Only this function and the plugin know the form of a package.
    pub check: CheckPackage,
}

/// Something that sent code can do on an older kernel.
#[derive(Clone, Debug)]
pub struct KernelRisk {
    /// Its name in `FORMWORK_ACCEPTED_RISKS`.
    pub name: &'static str,
    /// The words after "such code could".
    pub effect: String,
    /// Whether the operator accepts it.
    pub is_accepted: bool,
}

impl SentCodeAccess {
    /// Why such code is refused, as the words after "because"; `None` if it is not. A setting that it suggests is
    /// complete: it keeps the risks that are accepted already.
    pub fn refusal(&self, requires_approval: bool) -> Option<String> {
        let mut names = Vec::new();
        let mut effects = Vec::new();
        if requires_approval || self.accepts_unreviewed_code {
            names.push("unreviewed-code");
        }
        if requires_approval && !self.accepts_unreviewed_code {
            effects.push(
                "use credentials and the network before anybody has approved it, although a stack requires approval \
                 (`unreviewed-code`)"
                    .to_owned(),
            );
        }
        for KernelRisk { name, effect, is_accepted } in &self.risks {
            names.push(*name);
            if !is_accepted {
                effects.push(format!("{effect} (`{name}`)"));
            }
        }
        if effects.is_empty() {
            return self.obstacle.clone();
        }
        let before = self.obstacle.as_ref().map_or_default(|obstacle| format!("{obstacle}. Also, "));
        Some(format!(
            "{before}such code could {}. To accept that, restart the server with `FORMWORK_ACCEPTED_RISKS={}`",
            effects.join("; it could "),
            names.join(",")
        ))
    }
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
