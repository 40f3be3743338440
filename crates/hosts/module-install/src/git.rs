//! Checks out a repository with the user's `git`, which has the user's keys and credential helpers.

use crate::ModuleError;
use crate::source::without_logins;
use formwork_http::parse_url;
use std::path::Path;
use std::process::Stdio;
use tokio::process::Command;

/// The variables with which a hook's `git` would work on the user's own repository.
const REPOSITORY_VARIABLES: [&str; 5] =
    ["GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_OBJECT_DIRECTORY", "GIT_COMMON_DIR"];
/// The beginnings of the names that a clone has for the branches of its origin.
const ORIGIN_PREFIXES: [&str; 3] = ["origin/", "remotes/origin/", "refs/remotes/origin/"];
/// The settings that make the files the same on every machine, and keep programs from running.
const SETTINGS: [&str; 8] = [
    "core.attributesFile=/dev/null",
    "core.autocrlf=false",
    "core.eol=lf",
    "core.fsmonitor=false",
    "core.hooksPath=/dev/null",
    "core.symlinks=true",
    "maintenance.auto=false",
    "advice.detachedHead=false",
];

/// A directory in which `git` runs, and the repository that it fetches from.
struct Checkout<'a> {
    url: &'a str,
    directory: &'a Path,
}

/// Puts a commit's files into an empty directory, and returns the commit. Without a reference it is the default branch's.
pub(crate) async fn check_out(
    url: &str,
    reference: Option<&str>,
    directory: &Path,
) -> Result<String, ModuleError> {
    let git = Checkout { url, directory };
    let reference = reference.unwrap_or("HEAD");
    // Git forbids these in a name, and some would make it a pattern or a mapping.
    let is_plain = |letter: char| !letter.is_control() && !" ~^:?*[\\".contains(letter);
    let unknown = || ModuleError::Version {
        module: without_logins(url),
        version: reference.to_owned(),
        reason: "it is not a tag, a branch or a commit",
    };
    if reference.is_empty() || reference.starts_with(['-', '+']) || !reference.chars().all(is_plain) {
        return Err(unknown());
    }
    git.run(&["init", "--quiet", "--template="]).await?;
    git.run(&["remote", "add", "--", "origin", url]).await?;
    let commit = match git.fetch(reference).await {
        Ok(()) => "FETCH_HEAD",
        // No server gives out an abbreviated commit, and some give out no commit by its id.
        Err(_) if reference.bytes().all(|digit| digit.is_ascii_hexdigit()) => {
            git.run(&["fetch", "--quiet", "--tags", "origin"]).await?;
            reference
        }
        Err(error) => return Err(error),
    };
    let commit =
        git.run(&["rev-parse", "--verify", &format!("{commit}^{{commit}}")]).await.map_err(|_| unknown())?;
    git.run(&["checkout", "--quiet", "--detach", &commit]).await?;
    if directory.join(".gitmodules").exists() {
        git.run(&["submodule", "--quiet", "update", "--init", "--recursive"]).await?;
    }
    // Remove `.git`: a symbolic link could lead into it, and its configuration has the URL with any login.
    let repository = directory.join(".git");
    std::fs::remove_dir_all(&repository).map_err(ModuleError::io("remove", &repository))?;
    Ok(commit)
}

impl Checkout<'_> {
    /// Fetches one commit. Terraform resolves a reference in a clone, where `origin/main` is the server's `main`.
    async fn fetch(&self, reference: &str) -> Result<(), ModuleError> {
        if let Some(branch) = ORIGIN_PREFIXES.iter().find_map(|prefix| reference.strip_prefix(*prefix)) {
            let name = if branch == "HEAD" { branch.to_owned() } else { format!("refs/heads/{branch}") };
            if self.run(&["fetch", "--quiet", "--depth=1", "origin", &name]).await.is_ok() {
                return Ok(());
            }
        }
        self.run(&["fetch", "--quiet", "--depth=1", "origin", reference]).await.map(drop)
    }

    /// The value of `GIT_ALLOW_PROTOCOL`. Plain HTTP and files are allowed only for a repository on this machine.
    fn protocols(&self) -> &'static str {
        let is_loopback = |host: &str| matches!(host, "localhost" | "127.0.0.1" | "[::1]");
        if self.url.starts_with("file:") || self.url.starts_with('/') {
            "https:ssh:file"
        } else if parse_url(self.url).is_some_and(|url| url.host_str().is_some_and(is_loopback)) {
            "https:ssh:http"
        } else {
            "https:ssh"
        }
    }

    /// Runs `git` in the checkout, and returns its output. An error has the start of its messages, without logins.
    async fn run(&self, arguments: &[&str]) -> Result<String, ModuleError> {
        let mut command = Command::new("git");
        for name in REPOSITORY_VARIABLES {
            command.env_remove(name);
        }
        command.args(SETTINGS.iter().flat_map(|setting| ["-c", *setting])).args(arguments);
        command.env("GIT_ALLOW_PROTOCOL", self.protocols()).current_dir(self.directory);
        let ran =
            command.stdin(Stdio::null()).kill_on_drop(true).output().await.map_err(ModuleError::NoGit)?;
        if ran.status.success() {
            return Ok(String::from_utf8_lossy(&ran.stdout).trim().to_owned());
        }
        let error_text = without_logins(&String::from_utf8_lossy(&ran.stderr));
        let output = error_text.split_whitespace().take(100).collect::<Vec<_>>().join(" ");
        Err(ModuleError::Git { url: without_logins(self.url), output })
    }
}
