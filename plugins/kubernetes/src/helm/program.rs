//! Runs the user's `helm`, version 3 or 4. None of these commands contacts a cluster.

use super::inspections::Inspection;
use super::metadata;
use crate::manifests::{self, FileLine, Manifest};
use crate::sources::program::{self, Failure};
use std::collections::HashMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Helm prints this before each object, followed by the path of its template.
const SOURCE: &str = "---\n# Source: ";
/// The longest message of Helm that is shown, in lines.
const MAX_ERROR_LINES: usize = 20;
/// Go's setting of how much a heap may grow between collections, and the percentage for Helm, unless the user has set
/// one.
const HEAP_GROWTH: (&str, &str) = ("GOGC", "400");

/// Why a chart cannot be used, and what to do about it.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub struct HelmError {
    /// The description of the failure.
    pub message: String,
    /// How to fix it, if that is known.
    pub hint: Option<String>,
    /// Whether Helm was stopped, or could not run. Another run may then succeed.
    pub is_interruption: bool,
}

impl HelmError {
    pub(super) fn hint(self, hint: impl Into<String>) -> Self {
        Self { hint: Some(hint.into()), ..self }
    }
}

impl From<String> for HelmError {
    fn from(message: String) -> Self {
        Self { message, hint: None, is_interruption: false }
    }
}

/// The program.
#[derive(Clone, Debug)]
pub struct Helm(pub PathBuf);

impl Default for Helm {
    /// The one on the `PATH`.
    fn default() -> Self {
        Self("helm".into())
    }
}

impl Helm {
    /// Runs Helm with `input` on its standard input, and returns its standard output.
    pub(super) fn run(&self, arguments: &[OsString], input: Option<&str>) -> Result<String, HelmError> {
        let mut command = Command::new(&self.0);
        command.env_remove(formwork_plugin::wire::variable::KEY);
        // With `HELM_DEBUG` an error quotes the rendered objects. The time zone would make `date` depend on the
        // machine.
        command.args(arguments).env_remove("HELM_DEBUG").env("TZ", "UTC").env("KUBECONFIG", "/dev/null");
        let (variable, percentage) = HEAP_GROWTH;
        if std::env::var_os(variable).is_none() {
            command.env(variable, percentage);
        }
        let name = format!("`helm {}`", arguments[0].to_string_lossy());
        program::run(command, input.map(str::as_bytes)).map_err(|failure| {
            match failure {
                Failure::Missing => HelmError::from("`helm` is not on the PATH".to_owned())
                    .hint("install Helm 3 or 4: https://helm.sh/docs/intro/install/"),
                Failure::Failed { stderr } => {
                    // Helm reports its own errors with this prefix. Without it, the process was interrupted.
                    HelmError { is_interruption: !stderr.contains("Error: "), ..explained(&name, &stderr) }
                }
                other => HelmError { is_interruption: true, ..format!("{name} {other}").into() },
            }
        })
    }

    /// The name and the version of the chart in a directory or an archive.
    pub(super) fn show(&self, chart: &Path) -> Result<(String, String), HelmError> {
        let text = self.run(&["show".into(), "chart".into(), chart.into()], None)?;
        let unknown = || "`helm show chart` printed no name and version".to_owned().into();
        metadata::parse(&text).ok_or_else(unknown)
    }
}

/// The error for a failed run of Helm, with a hint for the common causes.
fn explained(name: &str, stderr: &str) -> HelmError {
    let reason = stderr.find("Error: ").map_or(stderr, |start| &stderr[start + "Error: ".len()..]);
    if super::lookups::unanswered(reason).is_some() {
        return reason.to_owned().into();
    }
    // Helm 4 prints the whole chain of templates first, so a question for the cluster may be far down.
    let is_question = |line: &&str| Inspection::reported(line).is_some();
    let reason = reason.lines().find(is_question).unwrap_or(reason);
    let lines = reason.lines().filter(|line| !line.trim().is_empty() && !line.starts_with("Use --debug"));
    let message = format!("{name} failed: {}", lines.take(MAX_ERROR_LINES).collect::<Vec<_>>().join("\n"));
    let hints = [
        ("missing in charts/ directory", "run `helm dependency build` on the chart"),
        ("HTTP response to HTTPS client", "for a registry without TLS, set `plainHttp = true`"),
        (
            "nauthorized",
            "log in with `helm registry login`, or with `helm repo add` and `chart = \"REPO/NAME\"`",
        ),
        (
            "requires kubeVersion",
            "to render it for another version than the cluster's, or without a cluster, set `kubeVersion`",
        ),
    ];
    let hint = hints.into_iter().find(|(words, _)| reason.contains(words));
    HelmError { hint: hint.map(|(_, hint)| hint.to_owned()), ..message.into() }
}

/// The reader of a chart's renderings. Most of their documents are the same, and each is parsed once. It has no
/// `Debug`, since they hold secrets.
#[derive(Default)]
pub(super) struct OutputReader {
    /// The objects of each document, by its text, which begins with its template's path.
    parsed: HashMap<String, Vec<Manifest>>,
}

impl OutputReader {
    /// The objects that `helm template` printed. Their lines are those of each template's output.
    pub(super) fn objects(&mut self, output: &str) -> Result<Vec<Manifest>, HelmError> {
        let mut all = Vec::new();
        // Each part loses the line feed before the next one, and the last part must lose its own.
        let output = output.strip_suffix('\n').unwrap_or(output);
        for part in format!("\n{output}").split(&format!("\n{SOURCE}")).skip(1) {
            if let Some(known) = self.parsed.get(part) {
                all.extend_from_slice(known);
                continue;
            }
            let (template, text) = part.split_once('\n').unwrap_or((part, ""));
            let mut read = manifests::read_rendered(template, &format!("{text}\n")).map_err(|problem| {
                let FileLine { file, line } = &problem.place;
                format!("line {line} of the output of {file}: {}", problem.message)
            })?;
            // Hooks are sent without the check that does this for other objects.
            for hook in
                read.iter_mut().filter(|manifest| super::annotations::events(&manifest.object).is_some())
            {
                manifests::respell_whole_numbers(&mut hook.object);
            }
            all.extend_from_slice(&read);
            self.parsed.insert(part.to_owned(), read);
        }
        Ok(all)
    }
}
