//! An agent's streamed answer in the terminal. A model's text and a tool's result may hold escape sequences, so
//! nothing of them is printed as it is.

use super::style::Styles;
use super::{json, say};
use formwork_core_model::shortened;
use formwork_diagnostics::clean;
use owo_colors::OwoColorize as _;
use serde_json::Value;
use std::io;

/// How many characters of a call's arguments or result are shown.
const MAX_SHOWN: usize = 200;
/// The limit for a failed call's message, which is higher because the advice comes last.
const MAX_SHOWN_ERROR: usize = 1_000;

/// One answer, as far as it has arrived.
#[derive(Default)]
pub(crate) struct Transcript {
    text: String,
    /// Whether the printed text ends without a line break.
    is_in_line: bool,
}

impl Transcript {
    /// Shows one frame of the stream.
    pub(crate) fn show(&mut self, frame: &Value) -> io::Result<()> {
        if let Some(piece) =
            frame["choices"][0]["delta"]["content"].as_str().filter(|piece| !piece.is_empty())
        {
            self.text.push_str(piece);
            self.is_in_line = !piece.ends_with('\n');
            return json::print_text(&printable(piece));
        }
        if let Some(note) = note(frame) {
            self.end_line()?;
            say(format_args!("{}", note.style(Styles::new().quiet)));
        }
        Ok(())
    }

    /// Ends the line that the answer has begun.
    pub(crate) fn end_line(&mut self) -> io::Result<()> {
        if !std::mem::take(&mut self.is_in_line) {
            return Ok(());
        }
        self.text.push('\n');
        json::print_text("\n")
    }

    /// Ends the answer and returns its text.
    pub(crate) fn finish(mut self) -> io::Result<String> {
        self.end_line()?;
        Ok(self.text.trim().to_owned())
    }
}

/// Makes control characters visible, except line breaks.
fn printable(text: &str) -> String {
    text.split('\n').map(|line| clean(line.trim_end_matches('\r'))).collect::<Vec<_>>().join("\n")
}

/// The line about a tool call, its result, or an answer that ended early.
fn note(frame: &Value) -> Option<String> {
    let about = |arrow: &str, call: &Value, field: &str| {
        let error = &call["output"]["error"];
        let (text, longest) = match (error["code"].as_str(), error["message"].as_str()) {
            (Some(code), Some(message)) => (format!("{code}: {message}"), MAX_SHOWN_ERROR),
            _ => (call[field].to_string(), MAX_SHOWN),
        };
        let shown = shortened(&text, longest);
        clean(&format!("{arrow} {} {shown}", call["tool_name"].as_str().unwrap_or_default()))
    };
    let called = frame.get("tool_call").map(|call| about("→", call, "args"));
    let returned = frame.get("tool_result").map(|result| about("←", result, "output"));
    let stopped = match frame["generation"]["stop_reason"].as_str() {
        Some("max_steps") => Some("The agent stopped at its limit of steps (`max_steps`)."),
        Some("pending_approval") => Some("A tool call waits for approval: run `formwork list-approvals`."),
        _ => None,
    };
    called.or(returned).or(stopped.map(super::hint::with_profile))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn nothing_that_a_model_or_tool_sends_steers_the_terminal() {
        assert_eq!(printable("a\u{1b}[2J\r\nb\rc\u{202e}\n"), "a␛[2J\nb␍c\u{fffd}\n");
        let call = json!({ "tool_call": { "tool_name": "x\u{1b}", "args": { "a": "\u{9b}" } } });
        assert_eq!(note(&call).as_deref(), Some("→ x␛ {\"a\":\"\u{fffd}\"}"));
        let long = json!({ "tool_result": { "tool_name": "x", "output": "é".repeat(300) } });
        assert_eq!(note(&long), Some(format!("← x \"{}…", "é".repeat(MAX_SHOWN - 1))));
    }

    #[test]
    fn a_failed_call_shows_its_advice() {
        let message = format!("{} Do this.", "a".repeat(MAX_SHOWN));
        let output = json!({ "error": { "code": "DOWN", "message": message } });
        let failed = json!({ "tool_result": { "tool_name": "x", "output": output } });
        assert_eq!(note(&failed), Some(format!("← x DOWN: {message}")));
    }
}
