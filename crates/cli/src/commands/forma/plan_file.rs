//! Saved plan files. They are written atomically, and only their owner can read them.

use crate::error::CommandError;
use crate::ui::{hint, say, text};
use formwork_client::files::read_text;
use formwork_files::{Flush, Mode};
use std::fs;
use std::path::Path;

/// The size limit of a plan file, in bytes. It equals the server's request limit.
const LIMIT: u64 = 320 << 20;

/// Room for the other members of the request that carries a plan, in bytes.
const ENVELOPE: usize = 4 << 10;

/// Writes a plan, replacing any existing file. Fails if the plan is too large to apply.
pub(super) fn write(path: &Path, text: &str) -> Result<(), CommandError> {
    write_within(path, text, LIMIT)
}

/// Writes a plan, and says how to apply it.
pub(in crate::commands) fn save(verb: &str, path: &Path, plan: &str) -> Result<(), CommandError> {
    write(path, plan)?;
    let file = text::lines(&text::shell_word(&path.display().to_string()));
    say(format_args!(
        "{verb}: saved the plan to {file}; to apply it, run `{} apply --plan {file}`",
        hint::program()
    ));
    Ok(())
}

fn write_within(path: &Path, text: &str, limit: u64) -> Result<(), CommandError> {
    let sent = serde_json::json!(text).to_string().len() + ENVELOPE;
    if sent as u64 > limit {
        return Err(CommandError::Argument(format!(
            "cannot save the plan: applying it would send {sent} bytes, and the limit is {limit}. \
             Apply the forma without `--plan-out`, or save a part of it with `--only`"
        )));
    }
    formwork_files::write(path, text.as_bytes(), Mode::Exact(0o600), Flush::Contents)
        .and_then(|()| formwork_files::flush_name_if_possible(path))
        .map_err(CommandError::writing(path))
}

/// Reads a plan file without validating it; the server does that.
pub(in crate::commands) fn read(path: &Path) -> Result<String, CommandError> {
    // A pipe may never end, and even opening it may block forever.
    if !fs::metadata(path).map_err(CommandError::reading(path))?.is_file() {
        return Err(CommandError::NoFile { path: path.to_owned(), stdin_flag: None });
    }
    Ok(read_text(path, LIMIT)?)
}

/// The hash in a forma's plan file; `None` if it has none.
pub(super) fn hash(text: &str) -> Option<String> {
    #[derive(serde::Deserialize)]
    struct Saved {
        plan_hash: String,
    }
    serde_json::from_str::<Saved>(text).ok().map(|saved| saved.plan_hash)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_that_is_no_file_gets_no_hint_for_another_command() {
        let directory = tempfile::tempdir().expect("a directory");
        let error = read(directory.path()).expect_err("not a file");
        assert!(matches!(error, CommandError::NoFile { .. }), "{error}");
        assert_eq!(error.hint(), None);
    }

    #[test]
    fn a_plan_that_could_not_be_applied_is_not_saved() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("plan");
        // Half the limit as a file, and over it once it is escaped.
        let error = write_within(&path, &"\"".repeat(32 << 10), 64 << 10).expect_err("too large");
        assert!(error.to_string().contains("without `--plan-out`") && !path.exists(), "{error}");
    }
}
