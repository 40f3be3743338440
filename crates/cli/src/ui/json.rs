//! A command's output on stdout: JSON indented by two spaces, with a final newline.

use super::text;
use serde_json::Value;
use std::io::{self, Write as _};

/// Prints a command's document. A closed pipe is not an error, so it does not change the exit code.
///
/// # Errors
/// Stdout can't be written.
pub(crate) fn print(value: &Value) -> io::Result<()> {
    print_text(&format!("{}\n", pretty(value)))
}

/// Prints text on stdout. A closed pipe is not an error.
///
/// # Errors
/// Stdout can't be written.
pub(crate) fn print_text(text: &str) -> io::Result<()> {
    // Both streams may lead to one terminal.
    drop(super::activity::clear_stderr());
    let mut stdout = io::stdout().lock();
    match stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        written => written,
    }
}

/// Formats a value as indented JSON that is safe for a terminal.
pub(crate) fn pretty(value: &Value) -> String {
    text::json(format!("{value:#}"))
}

/// Prints a command's result: the document with `--json`, and otherwise the page.
pub(crate) fn print_either(as_json: bool, document: &Value, page: &str) -> io::Result<()> {
    if as_json { print(document) } else { print_text(&text::lines(page)) }
}
