//! Where a change comes from, for the history: the machine, the account and the git commit.

use formwork_config::name;
use std::path::Path;
use std::process::{Command, Stdio};

/// The values of the header [`SOURCE_HEADER`](formwork_api::SOURCE_HEADER). `file` is the forma or the template; without
/// one, the commit is that of the working directory.
pub fn collect(file: Option<&Path>, message: Option<&str>) -> Vec<(&'static str, String)> {
    let mut values = vec![("host", rustix::system::uname().nodename().to_string_lossy().into_owned())];
    let account = ["USER", "LOGNAME"].into_iter().find_map(|name| std::env::var(name).ok());
    let account = account.or_else(|| git(directory_of(file), &["config", "user.name"]));
    values
        .push(("account", account.unwrap_or_else(|| format!("uid {}", rustix::process::getuid().as_raw()))));
    let status = git(directory_of(file), &["status", "--porcelain=v2", "--branch", "--no-ahead-behind"]);
    if let Some((commit, is_dirty)) = status.as_deref().and_then(commit_of) {
        values.extend([("commit", commit.to_owned()), ("dirty", is_dirty.to_string())]);
    }
    values.extend(file.map(|file| ("file", file.display().to_string())));
    values.extend(message.map(|message| ("message", message.to_owned())));
    values
}

/// The page of the commit in a report. It takes another run of git, so only a submission for review asks for it.
pub(crate) fn commit_url(report: &[(&str, &str)]) -> Option<String> {
    let value = |wanted: &str| report.iter().find(|(name, _)| *name == wanted).map(|(_, value)| *value);
    let directory = directory_of(value("file").map(Path::new));
    crate::commit_url::find(value("commit"), || git(directory, &["ls-remote", "--get-url"]))
}

/// The pull request that a CI job names for a submission.
pub(crate) fn pull_request() -> Vec<(&'static str, String)> {
    let variables = [
        ("pull_request", name::PULL_REQUEST),
        ("pull_request_author", name::PULL_REQUEST_AUTHOR),
        ("pull_request_commit", name::PULL_REQUEST_COMMIT),
    ];
    let values =
        variables.into_iter().filter_map(|(key, variable)| Some((key, std::env::var(variable).ok()?)));
    values.filter(|(_, value)| !value.is_empty()).collect()
}

fn directory_of(file: Option<&Path>) -> &Path {
    file.and_then(Path::parent).filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// The output of a git command in a directory. `None` if there is none, outside a repository, and without git.
fn git(directory: &Path, arguments: &[&str]) -> Option<String> {
    directory.canonicalize().ok()?.ancestors().find(|ancestor| ancestor.join(".git").exists())?;
    let mut git = Command::new("git");
    // `core.fsmonitor` is turned off, because a repository's configuration could name any program there.
    git.args(["--no-optional-locks", "-c", "core.fsmonitor=false"]).args(arguments);
    let output = git.current_dir(directory).stdin(Stdio::null()).output().ok()?;
    let text = String::from_utf8_lossy(&output.stdout).trim_end().to_owned();
    (output.status.success() && !text.is_empty()).then_some(text)
}

/// The commit, and whether any file differs from it. An untracked file counts, since it may be part of the source.
fn commit_of(status: &str) -> Option<(&str, bool)> {
    let commit = status.lines().find_map(|line| line.strip_prefix("# branch.oid "))?;
    (commit != "(initial)").then(|| (commit, status.lines().any(|line| !line.starts_with('#'))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_or_untracked_file_makes_the_tree_dirty() {
        let clean = "# branch.oid 1a2b\n# branch.head main\n";
        assert_eq!(commit_of(clean), Some(("1a2b", false)));
        assert_eq!(commit_of(&format!("{clean}? new.pkl\n")), Some(("1a2b", true)));
        assert_eq!(commit_of("# branch.oid (initial)\n? main.pkl\n"), None);
    }
}
