//! Words the program's errors and warnings. Nothing here does I/O.

use crate::estate::DECLARE_ORDER;
use crate::root::Root;
use crate::workspace::Report;
use crate::{Failure, failure};
use formwork_core_model::ErrorCode;
use formwork_secret::Redactor;
use serde_json::Value;

/// The most errors, and the most warnings, that are shown for one root.
const MAX_MESSAGES: usize = 10;
/// The starts of the warnings that only concern the way in which Formwork runs the program.
const OWN_WARNINGS: [&str; 5] = [
    "Provider development overrides",
    "Value for undeclared variable",
    "Values for undeclared variables",
    "Resource targeting",
    "Applied changes may be incomplete",
];

impl Report {
    /// Fails unless the command has succeeded. For a command that prints no secrets but the root's own.
    pub(crate) fn check(&self, verb: &str, root: &Root) -> Result<(), Failure> {
        if self.code == Some(0) { Ok(()) } else { Err(self.failure(verb, root, &root.credentials())) }
    }

    pub(crate) fn errors(&self) -> impl Iterator<Item = &Value> {
        self.diagnostics.iter().filter(|own| own["severity"] == "error")
    }

    /// Whether an error contains a text.
    pub(crate) fn says(&self, text: &str) -> bool {
        self.errors().any(|error| {
            ["summary", "detail"]
                .iter()
                .any(|part| error[part].as_str().is_some_and(|own| own.contains(text)))
        })
    }

    /// The error of a command that has failed. `verb` says what it was to do.
    pub(crate) fn failure(&self, verb: &str, root: &Root, secrets: &Redactor) -> Failure {
        let mut lines = described(self.errors(), root, secrets);
        if lines.is_empty() {
            lines.push(self.code.map_or("the program was stopped".to_owned(), |code| {
                format!("the program ended with {code}")
            }));
        }
        if self.says("No value for required variable") {
            lines.push("Here, pass `--var-file FILE` or `-p NAME=VALUE`".to_owned());
        } else if self.says("Unable to find remote state") {
            lines.push(format!("Apply the root that writes that state first. If Formwork cannot tell which that is: {DECLARE_ORDER}"));
        } else if verb == "initialise" && root.state().is_none() {
            lines.push(
                "To complete its backend, pass `--backend-config FILE` or `--backend-config NAME=VALUE`"
                    .to_owned(),
            );
        }
        let code = if self.says("Error acquiring the state lock") {
            ErrorCode::OperationInProgress
        } else {
            ErrorCode::RequestRejected
        };
        failure(code, format!("cannot {verb} `{}`: {}", root.name, lines.join("\n")))
    }

    pub(crate) fn warnings(&self, root: &Root, secrets: &Redactor) -> Vec<String> {
        let is_news = |own: &&Value| {
            let summary = own["summary"].as_str().unwrap_or_default();
            own["severity"] == "warning" && !OWN_WARNINGS.iter().any(|start| summary.starts_with(start))
        };
        described(self.diagnostics.iter().filter(is_news), root, secrets)
    }
}

/// A line for each distinct message, with the place that it is about.
fn described<'d>(
    diagnostics: impl Iterator<Item = &'d Value>,
    root: &Root,
    secrets: &Redactor,
) -> Vec<String> {
    let mut lines = Vec::new();
    for diagnostic in diagnostics {
        let range = &diagnostic["range"];
        let place = range["filename"]
            .as_str()
            .map(|file| format!("{}:{}", root.shown(file).display(), range["start"]["line"]));
        let texts = ["address", "summary", "detail"]
            .map(|part| diagnostic[part].as_str().map(|text| secrets.redact(text).into_owned()));
        let parts: Vec<String> =
            place.into_iter().chain(texts.into_iter().flatten()).filter(|part| !part.is_empty()).collect();
        let line = parts.join(": ").split_whitespace().collect::<Vec<_>>().join(" ");
        if !lines.contains(&line) {
            lines.push(line);
        }
    }
    if lines.len() > MAX_MESSAGES {
        let more = lines.split_off(MAX_MESSAGES).len();
        lines.push(format!("{more} more messages are not shown"));
    }
    lines
}
