//! Reads the user's files.

use crate::error::FileError;
use formwork_api::json::{self, JsonError, JsonProblem};
use formwork_diagnostics::text::decode;
use formwork_diagnostics::{is_pasted_json_mistake, json_mistake};
use serde_json::Value;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

pub use pkl_project::normal;

/// Reads a text file of at most `limit` bytes.
///
/// # Errors
/// The file cannot be read, is too large, or is neither UTF-8 nor UTF-16.
pub fn read_text(path: &Path, limit: u64) -> Result<String, FileError> {
    let failed = |source: io::Error| FileError::Read { path: path.to_owned(), source };
    let bytes = read(File::open(path).map_err(failed)?, path, limit)?;
    decode(&bytes).map_err(|error| failed(error.into()))
}

/// Reads a text file with the default limit on its size.
///
/// # Errors
/// The same as [`read_text`].
pub fn text(path: &Path) -> Result<String, FileError> {
    read_text(path, formwork_diagnostics::text::MAX_BYTES)
}

/// Reads a source to its end.
///
/// # Errors
/// It cannot be read, or is larger than `limit` bytes.
pub fn read(source: impl io::Read, path: &Path, limit: u64) -> Result<Vec<u8>, FileError> {
    // Reading one byte past the limit detects a source that is too large, without reading all of it.
    let mut bytes = Vec::new();
    source
        .take(limit + 1)
        .read_to_end(&mut bytes)
        .map_err(|source| FileError::Read { path: path.to_owned(), source })?;
    if bytes.len() as u64 > limit {
        return Err(FileError::TooLarge { path: path.to_owned(), limit });
    }
    Ok(bytes)
}

/// Parses the text of a JSON file.
///
/// # Errors
/// A description with the position and the cause, and without any of the text.
pub fn json_text(text: &str, depth: usize) -> Result<Value, String> {
    json::parse(text.as_bytes(), depth).map_err(|error| match json_mistake(text, error.line, error.column) {
        Some(mistake) if matches!(error.problem, JsonProblem::Syntax(_)) => {
            format!("{}: {mistake}", json_problem(&error))
        }
        _ => json_problem(&error),
    })
}

/// Whether the error of [`json_text`] names a mistake of pasted text.
pub(crate) fn json_error_names_pasted_text(text: &str, depth: usize) -> bool {
    json::parse(text.as_bytes(), depth).is_err_and(|error| {
        matches!(error.problem, JsonProblem::Syntax(_))
            && is_pasted_json_mistake(text, error.line, error.column)
    })
}

/// Describes a JSON error. The input may hold secrets, so a syntax error is reported only by its position.
pub fn json_problem(error: &JsonError) -> String {
    match error.problem {
        // A flag's value is usually one line, where a line number would add nothing.
        JsonProblem::Syntax(_) if error.line == 1 => format!("syntax error at column {}", error.column),
        JsonProblem::Syntax(_) => format!("syntax error at line {}, column {}", error.line, error.column),
        _ => error.to_string(),
    }
}

/// Whether a path can be read only once: `-` for standard input, a pipe or a device.
pub fn is_pipe(path: &Path) -> bool {
    // A shell may put a temporary file behind a descriptor.
    let is_descriptor =
        path == Path::new("-") || path == Path::new("/dev/stdin") || path.starts_with("/dev/fd");
    is_descriptor || path.metadata().is_ok_and(|found| !found.is_file() && !found.is_dir())
}

/// A file's extension, in lower case.
pub fn extension(file: &Path) -> Option<String> {
    Some(file.extension()?.to_str()?.to_ascii_lowercase())
}
