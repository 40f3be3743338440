//! `cargo xtask release check`: installs Formwork as a user would, and tries each installation with an empty home.
//!
//! It is the last step before a release, so it refuses sources whose slow tests have not passed. `release dist` does not,
//! since users run that to package Formwork for their own machines.

use super::{absolute, failed, slow_tests};
use crate::{TaskError, output, root};
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

/// Installs and tries each source: an archive, a Debian package, or `git` for this checkout's last commit.
pub(crate) fn run(sources: &[&str]) -> Result<(), TaskError> {
    if sources.is_empty() {
        return Err(TaskError::Usage);
    }
    slow_tests::require_passed()?;
    for source in sources {
        let scratch = tempfile::tempdir().map_err(failed(Path::new(source)))?;
        let prefix = scratch.path().to_string_lossy();
        let binary = install(source, &prefix)?;
        try_out(&scratch.path().join(binary), &scratch.path().join("home"))?;
        println!("{source}: ran `init` and `apply`, and served the console");
    }
    Ok(())
}

/// Installs below a directory, and returns the binary's path in it.
fn install(source: &str, prefix: &str) -> Result<&'static str, TaskError> {
    if source == "git" {
        let url = format!("file://{}", root().display());
        let commit = output("git", &["rev-parse", "HEAD"])?;
        let from = ["install", "--quiet", "--locked", "--git", &url, "--rev", commit.trim()];
        output("cargo", &[&from[..], &["--profile", "quick", "--root", prefix, "formwork"]].concat())?;
        return Ok("bin/formwork");
    }
    let package = absolute(source)?;
    if package.extension().is_some_and(|extension| extension == "deb") {
        let root = format!("--root={prefix}");
        let log = format!("--log={prefix}/dpkg.log");
        output(
            "dpkg",
            &[&root, &log, "--force-not-root", "--force-bad-path", "--install", &package.to_string_lossy()],
        )?;
        return Ok("usr/bin/formwork");
    }
    output("tar", &["-xzf", &package.to_string_lossy(), "--strip-components=1", "-C", prefix])?;
    Ok("bin/formwork")
}

/// Runs `init`, `apply`, an empty plan and the console in a new home.
pub(crate) fn try_out(binary: &Path, home: &Path) -> Result<(), TaskError> {
    std::fs::create_dir(home).map_err(failed(home))?;
    let formwork = |line: &str| {
        let mut command = Command::new(binary);
        command.args(line.split(' ')).current_dir(home).env_clear().env("HOME", home).stdin(Stdio::null());
        command
    };
    let failure =
        |line: &str, stderr: String| TaskError::Failed { command: format!("formwork {line}"), stderr };
    for line in ["init site", "apply site --yes", "plan site --detailed-exitcode"] {
        let ended = formwork(line).output().map_err(failed(binary))?;
        if !ended.status.success() {
            return Err(failure(line, String::from_utf8_lossy(&ended.stderr).into_owned()));
        }
    }
    // The console prints its link once it listens. Fetch that page, and stop the console whatever the result.
    let line = "console --no-open --listen 127.0.0.1:0";
    let mut console = formwork(line).stdout(Stdio::piped()).spawn().map_err(failed(binary))?;
    let lines = console
        .stdout
        .take()
        .into_iter()
        .flat_map(|stdout| BufReader::new(stdout).lines().map_while(Result::ok));
    let link = lines.into_iter().find(|line| line.starts_with("http://127.0.0.1:"));
    let options = ["--fail", "--silent", "--show-error", "--location", "--max-time", "60", "--noproxy", "*"];
    let page = link.map(|link| output("curl", &[&options[..], &[link.trim()]].concat()));
    let _ = console.kill();
    let _ = console.wait();
    match page.transpose()? {
        Some(page) if page.contains("<script") => Ok(()),
        _ => Err(failure(line, "it served no page".to_owned())),
    }
}
