//! Plans in files: only their owner may read them, and there is never half of one.

use crate::error::CommandError;
use formwork_client::files::read_text;
use formwork_files::{Flush, Mode};
use std::fs;
use std::path::Path;

/// The largest file; the server takes no larger request.
const LIMIT: u64 = 64 << 20;

/// Room for the other members of the request that carries a plan, in bytes.
const ENVELOPE: usize = 4 << 10;

/// Writes a plan in place of what was there, unless it is too large to be applied.
pub(super) fn write(path: &Path, text: &str) -> Result<(), CommandError> {
    let sent = serde_json::json!(text).to_string().len() + ENVELOPE;
    if sent as u64 > LIMIT {
        return Err(CommandError::Argument(format!(
            "cannot save the plan: applying it would send {sent} bytes, and the limit is {LIMIT}. \
             Apply the forma without `--plan-out`, or save a part of it with `--only`"
        )));
    }
    formwork_files::write(path, text.as_bytes(), Mode::Exact(0o600), Flush::Contents)
        .map_err(|source| CommandError::Write { path: path.to_owned(), source })
}

/// Reads a plan. What it is worth is the server's to say.
pub(super) fn read(path: &Path) -> Result<String, CommandError> {
    let unread = |source| CommandError::Read { path: path.to_owned(), source };
    // A pipe may never end, and even to open one may wait for ever.
    if !fs::metadata(path).map_err(unread)?.is_file() {
        return Err(CommandError::NoFile { path: path.to_owned() });
    }
    Ok(read_text(path, LIMIT)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_that_could_not_be_applied_is_not_saved() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("plan");
        // Half the limit as a file, and over it once it is escaped.
        let error = write(&path, &"\"".repeat(32 << 20)).expect_err("too large");
        assert!(error.to_string().contains("without `--plan-out`") && !path.exists(), "{error}");
    }
}
