//! The one rule for the files that may hold secrets. Packages of roots and of local modules leave them out, and exports hide them.

use crate::Configuration;
use formwork_secret::has_private_key;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The endings of variable files and saved plans.
const VALUES: [&str; 3] = [".tfvars", ".tfvars.json", "tfplan"];
/// The names of the files and directories in which tools keep credentials.
const OF_TOOLS: [&str; 9] = [
    ".aws",
    ".kube",
    ".netrc",
    ".ssh",
    ".terraformrc",
    "backend.hcl",
    "id_ed25519",
    "id_rsa",
    "terragrunt.hcl",
];
/// The names of other files with credentials.
const CREDENTIALS: [&str; 3] = [".npmrc", "credentials", "kubeconfig"];
/// Their extensions, which another may follow, as in `server.key.old`.
const EXTENSIONS: [&str; 8] = ["env", "jks", "key", "p12", "pem", "pfx", "tfstate", "tfvars"];
/// The last extensions of the files that only resemble those.
const PUBLIC_EXTENSIONS: [&str; 6] = ["example", "pub", "sample", "tftpl", "tmpl", "tpl"];
/// The most bytes of a file that are searched for a key.
const MAX_SEARCHED_BYTES: u64 = 1 << 20;

/// A kind of file that may hold secrets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PrivateFile {
    /// Terraform's variables, or one of its plans or states.
    Values,
    /// A file or directory that a tool keeps beside the code, such as `.env`.
    OfTool,
    /// A key or another credential, which the code may well use.
    Credential,
}

impl PrivateFile {
    /// The kind that a file's name suggests.
    pub fn named(name: &str) -> Option<Self> {
        let name = name.to_ascii_lowercase();
        let last = name.rsplit_once('.').map_or("", |(_, last)| last);
        if Configuration::is_file(&name) || PUBLIC_EXTENSIONS.contains(&last) {
            None
        } else if VALUES.iter().any(|ending| name.ends_with(ending)) {
            Some(Self::Values)
        } else if OF_TOOLS.contains(&name.as_str())
            || name.starts_with(".env")
            || name.starts_with("gha-creds-")
            || matches!(last, "plan" | "tfbackend")
        {
            Some(Self::OfTool)
        } else {
            let has_extension = name.split('.').skip(1).any(|extension| EXTENSIONS.contains(&extension));
            (has_extension || CREDENTIALS.contains(&name.as_str())).then_some(Self::Credential)
        }
    }

    /// The kind of a file or directory, by its name, that of a link's target, and its content. A certificate is public.
    pub fn at(path: &Path) -> Option<Self> {
        let name = path.file_name()?.to_str()?;
        let target = path.canonicalize().ok()?;
        let named = Self::named(name).or_else(|| Self::named(target.file_name()?.to_str()?));
        let kind = match named {
            Some(Self::Values | Self::OfTool) => named,
            _ if !target.is_file() || Configuration::is_file(name) => None,
            _ => {
                let start = start_of(&target, 256);
                if is_state_or_plan(&start) {
                    Some(Self::Values)
                } else if start.starts_with(b"-----BEGIN ") {
                    let content = start_of(&target, MAX_SEARCHED_BYTES);
                    let is_public = start.starts_with(b"-----BEGIN CERTIFICATE")
                        || start.starts_with(b"-----BEGIN PUBLIC");
                    let has_key = has_private_key(&String::from_utf8_lossy(&content));
                    if has_key { Some(Self::Credential) } else { named.filter(|_| !is_public) }
                } else {
                    named
                }
            }
        }?;
        tracing::debug!(target: "formwork::inference", ?path, ?kind, by_name = named.is_some(), "a file is private");
        Some(kind)
    }
}

/// The first bytes of a file; none if it cannot be read, which fails when it is copied.
fn start_of(path: &Path, limit: u64) -> Vec<u8> {
    let mut start = Vec::new();
    let _ = File::open(path).and_then(|file| file.take(limit).read_to_end(&mut start));
    start
}

/// Whether a file of any name is a state, or a plan in either of Terraform's formats.
pub fn is_state_or_plan(content: &[u8]) -> bool {
    let start = String::from_utf8_lossy(&content[..content.len().min(256)]);
    let is_json = start.contains("\"terraform_version\"")
        && (start.contains("\"serial\"") || start.contains("\"format_version\""));
    is_json || start.starts_with("PK") && start.contains("tfplan")
}

/// The files and the topmost directories that git ignores below a directory. Empty if git cannot read that.
pub fn ignored_by_git(directory: &Path) -> BTreeSet<PathBuf> {
    if !directory.ancestors().any(|above| above.join(".git").exists()) {
        return BTreeSet::new();
    }
    let mut git = Command::new("git");
    // A repository's configuration could name any program in `core.fsmonitor`.
    git.args(["-c", "core.fsmonitor=false", "ls-files", "-z"]);
    git.args(["--others", "--ignored", "--exclude-standard", "--directory"]);
    let Ok(output) = git.current_dir(directory).output() else { return BTreeSet::new() };
    String::from_utf8_lossy(&output.stdout).split_terminator('\0').map(|name| directory.join(name)).collect()
}
