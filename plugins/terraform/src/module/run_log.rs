//! Turns the events of an apply or a destroy into the log that its user sees. Nothing here does I/O.
//!
//! The program suppresses the output of a script whose configuration has a sensitive value. It loses the mark of a secret that
//! an object has copied, though, and a script may read one elsewhere. So the known secrets are masked too.

use super::inner_address;
use crate::secrets::Secrets;
use formwork_core_model::group::{LogKind, LogLine};
use formwork_model::Json;
use formwork_secret::Redactor;
use std::collections::BTreeSet;

/// The most lines, and bytes, of scripts' output that a run shows.
const MAX_OUTPUT_LINES: usize = 10_000;
const MAX_OUTPUT_BYTES: usize = 1 << 20;
/// How many of a failed script's last lines are repeated with its failure.
const LAST_LINES: usize = 20;

/// The log of one run.
pub(super) struct RunLog {
    redactor: Redactor,
    /// The objects that get secrets which are known only once the state has them.
    with_new_secrets: BTreeSet<String>,
    /// Set once one of those has begun: the output since then, by address, which may have such a secret.
    held: Option<Vec<(String, String)>>,
    output_lines: usize,
    output_bytes: usize,
    /// The lines that have not been taken yet.
    lines: Vec<LogLine>,
}

impl RunLog {
    pub(super) fn new(secrets: &Secrets, with_new_secrets: BTreeSet<String>) -> Self {
        let redactor = redactor_of_lines(secrets);
        Self { redactor, with_new_secrets, held: None, output_lines: 0, output_bytes: 0, lines: Vec::new() }
    }

    /// Takes in an event of the program.
    pub(super) fn note(&mut self, event: &Json) {
        let hook = &event["hook"];
        let address = inner_address(hook["resource"]["addr"].as_str().unwrap_or_default());
        let kind = match event["type"].as_str() {
            Some("apply_start") => LogKind::Began,
            Some("apply_complete") => LogKind::Done,
            Some("apply_errored") => LogKind::Failed,
            Some("provision_progress") => {
                return self.note_output(address, hook["output"].as_str().unwrap_or_default());
            }
            _ => return,
        };
        let action = hook["action"].as_str().unwrap_or_default();
        if action != "delete" && self.with_new_secrets.contains(address) {
            self.held.get_or_insert_default();
        }
        if action != "noop" {
            self.lines.push(LogLine::new(kind, format!("{action} {address}")));
        }
    }

    fn note_output(&mut self, address: &str, line: &str) {
        let is_full = |log: &Self| log.output_lines > MAX_OUTPUT_LINES || log.output_bytes > MAX_OUTPUT_BYTES;
        if is_full(self) {
            return;
        }
        self.output_lines += 1;
        self.output_bytes += line.len();
        let line =
            if is_full(self) { "(the further output of this run's scripts is left out)" } else { line };
        let Some(held) = &mut self.held else { return self.push_output(LogKind::Output, address, line) };
        held.push((address.to_owned(), line.to_owned()));
        if held.len() == 1 {
            self.push_output(
                LogKind::Output,
                address,
                "(output follows when the run ends, so that its new secrets can be masked)",
            );
        }
    }

    fn push_output(&mut self, kind: LogKind, address: &str, line: &str) {
        let text = format!("{address}: {}", self.redactor.redact(&without_colours(line)));
        self.lines.push(LogLine::new(kind, text));
    }

    /// Adds the output that was held back, given all secrets of the run. Without them it is dropped.
    pub(super) fn release(&mut self, secrets: Option<&Secrets>) {
        let held = self.held.take().unwrap_or_default();
        let Some(secrets) = secrets else { return };
        self.redactor = redactor_of_lines(secrets);
        for (address, line) in held {
            self.push_output(LogKind::Output, &address, &line);
        }
    }

    /// Adds the end of a failed script's output.
    pub(super) fn add_failed_script(&mut self, address: &str, output: &str) {
        let lines: Vec<&str> = output.lines().filter(|line| !line.trim().is_empty()).collect();
        for line in &lines[lines.len().saturating_sub(LAST_LINES)..] {
            self.push_output(LogKind::LastOutput, address, line);
        }
    }

    /// Adds a warning that is redacted already.
    pub(super) fn add_warning(&mut self, warning: String) {
        self.lines.push(LogLine::new(LogKind::Warning, warning));
    }

    /// The lines since the last call.
    pub(super) fn take(&mut self) -> Vec<LogLine> {
        std::mem::take(&mut self.lines)
    }
}

/// A redactor for single lines, which have only a part of a secret such as a private key.
fn redactor_of_lines(secrets: &Secrets) -> Redactor {
    let mut all = secrets.clone();
    all.add_all(secrets.texts().filter(|secret| secret.contains('\n')).flat_map(str::lines));
    all.redactor()
}

/// A line without the sequences that colour it or move the cursor.
fn without_colours(line: &str) -> String {
    let mut parts = line.split("\u{1b}[");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let rest =
            part.trim_start_matches(|letter: char| letter.is_ascii_digit() || matches!(letter, ';' | '?'));
        plain.push_str(rest.strip_prefix(|letter: char| letter.is_ascii_alphabetic()).unwrap_or(rest));
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn event(kind: &str, address: &str, output: &str) -> Json {
        let resource = json!({ "addr": format!("module.this.{address}") });
        json!({ "type": kind, "hook": { "resource": resource, "action": "create", "output": output } })
    }

    fn secrets(text: &str) -> Secrets {
        let mut secrets = Secrets::default();
        secrets.add(text);
        secrets
    }

    fn notes(log: &mut RunLog) -> Vec<String> {
        log.take().iter().map(LogLine::to_note).collect()
    }

    #[test]
    fn a_line_of_a_secret_is_masked_even_in_colour() {
        let mut log = RunLog::new(&secrets("BEGIN\nkey material\nEND"), BTreeSet::new());
        log.note(&event("apply_start", "a_b.c", ""));
        log.note(&event("provision_progress", "a_b.c", "got key \u{1b}[1;31mmaterial\u{1b}[0m"));
        log.note(&event("apply_errored", "a_b.c", ""));
        assert_eq!(
            notes(&mut log),
            ["began: create a_b.c", "output: a_b.c: got (secret)", "failed: create a_b.c"]
        );
    }

    #[test]
    fn output_waits_for_the_secrets_that_the_run_generates() {
        let mut log = RunLog::new(&Secrets::default(), ["random_password.db".to_owned()].into());
        log.note(&event("apply_start", "random_password.db", ""));
        log.note(&event("provision_progress", "a_b.c", "set just-drawn"));
        assert!(!notes(&mut log).concat().contains("just-drawn"));
        log.release(Some(&secrets("just-drawn")));
        assert_eq!(notes(&mut log), ["output: a_b.c: set (secret)"]);
    }

    #[test]
    fn a_failed_script_keeps_its_end_beyond_the_limit() {
        let mut log = RunLog::new(&Secrets::default(), BTreeSet::new());
        for _ in 0..2 * MAX_OUTPUT_LINES {
            log.note(&event("provision_progress", "a_b.c", "noise"));
        }
        assert_eq!(log.take().len(), MAX_OUTPUT_LINES + 1);
        log.add_failed_script("a_b.c", &format!("{}the cause\n", "noise\n".repeat(100)));
        assert_eq!(notes(&mut log)[LAST_LINES - 1..], ["last output: a_b.c: the cause"]);
    }
}
