//! A command's output on stdout, as YAML.

use super::{json, text};
use serde_json::Value;
use std::io;

/// Prints a document as YAML.
///
/// # Errors
/// Stdout can't be written.
pub(crate) fn print(value: &Value) -> io::Result<()> {
    let rendered = formwork_forma::wire::yaml(value).map_err(io::Error::other)?;
    json::print_text(&text::lines(&rendered))
}
