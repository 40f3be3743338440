//! The texts for the user that come with the answer to a call.

use crate::secrets::redact::OperationRedactor;
use formwork_core_model::Json;
use formwork_core_model::group::LogLine;
use formwork_core_model::reserved::LOG;
use formwork_plugin::ProgressResult;

/// The most lines that are taken from one answer.
const MAX_LINES: usize = 50_000;

/// The redacted remarks of one answer.
#[derive(Default)]
pub(crate) struct Remarks {
    /// The provider's status message for a call in progress.
    pub(crate) note: Option<String>,
    /// The new lines in the log of a module's run, as the notes of events.
    pub(crate) log: Vec<String>,
}

/// Removes the log from a module's result, and returns it redacted.
pub(super) fn take_log(result: &mut ProgressResult, redactor: &OperationRedactor) -> Vec<String> {
    let Some(members) = result.resource_properties.as_mut().and_then(Json::as_object_mut) else {
        return Vec::new();
    };
    let Some(log) = members.shift_remove(LOG) else { return Vec::new() };
    if members.is_empty() {
        result.resource_properties = None;
    }
    let lines: Vec<LogLine> = serde_json::from_value(log).unwrap_or_default();
    // The kind decides who may see a line, so a secret that spells it must not change it.
    let note = |line: &LogLine| LogLine::new(line.kind, redactor.text(&line.text)).to_note();
    lines[lines.len().saturating_sub(MAX_LINES)..].iter().map(note).collect()
}
