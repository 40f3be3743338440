//! The one rule for the files that may hold secrets. A local module's package leaves them out, and an export hides them.
//! A root's package takes only the kind [`PrivateFile::Credential`] unasked.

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
/// Those of source code, as in `cache.key.ts`.
const SOURCE_EXTENSIONS: [&str; 7] = ["go", "js", "map", "md", "py", "rb", "ts"];
/// The extensions of the documents that are searched for a key. Source code may only quote its first line.
const SEARCHED_EXTENSIONS: [&str; 4] = ["json", "pem", "yaml", "yml"];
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
            let has_extension = !SOURCE_EXTENSIONS.contains(&last)
                && name.split('.').skip(1).any(|extension| EXTENSIONS.contains(&extension));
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
                let is_document =
                    name.rsplit_once('.').is_some_and(|(_, last)| SEARCHED_EXTENSIONS.contains(&last));
                if is_state_or_plan(&start) {
                    Some(Self::Values)
                } else if is_document || start.starts_with(b"-----BEGIN ") {
                    let content = start_of(&target, MAX_SEARCHED_BYTES);
                    let text = String::from_utf8_lossy(&content);
                    let is_public = Path::new(name)
                        .extension()
                        .is_some_and(|last| last == "pem" || last == "key")
                        && (text.contains("-----BEGIN CERTIFICATE") || text.contains("-----BEGIN PUBLIC"));
                    if has_private_key(&text) { Some(Self::Credential) } else { named.filter(|_| !is_public) }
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
    let is_formworks = start.starts_with('{') && start.contains("\"formwork_plan");
    is_json || is_formworks || start.starts_with("PK") && start.contains("tfplan")
}

/// The files that git tracks below a directory. Empty if git cannot read that.
pub fn tracked_by_git(directory: &Path) -> BTreeSet<PathBuf> {
    let mut git = Command::new("git");
    git.args(["-c", "core.fsmonitor=false", "ls-files", "-z", "--recurse-submodules"]);
    let listed = git.current_dir(directory).output().map_or_default(|output| output.stdout);
    String::from_utf8_lossy(&listed).split_terminator('\0').map(|name| directory.join(name)).collect()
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
    let Some(output) = git.current_dir(directory).output().ok().filter(|output| output.status.success())
    else {
        // The listing also fails inside an ignored directory, whose files all count.
        let opened = Command::new("git").arg("rev-parse").current_dir(directory).output();
        if !opened.is_ok_and(|output| output.status.success()) {
            tracing::warn!(?directory, "git cannot read the repository, so ignored files are not left out");
        }
        return BTreeSet::new();
    };
    String::from_utf8_lossy(&output.stdout).split_terminator('\0').map(|name| directory.join(name)).collect()
}
