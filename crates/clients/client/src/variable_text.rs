//! Reads the text of variable files, for every reader of them.
//!
//! A command needs its variables several times, and a pipe can be read only once. Its text is therefore kept in memory.

use crate::context::Context;
use crate::error::FileError;
use crate::{files, sops};
use formwork_diagnostics::text::{self, MAX_BYTES};
use formwork_secret::Secret;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

/// The text of a pipe, or the reason why it could not be read. A second attempt would get only the rest.
type PipeText = Result<Secret<String>, String>;

/// The pipes that a context and its clones have read.
#[derive(Clone, Default)]
pub(crate) struct Pipes(Arc<Mutex<BTreeMap<PathBuf, PipeText>>>);

impl Pipes {
    /// The text of a path, if it is a pipe or was one.
    fn text(&self, path: &Path) -> Option<Result<String, FileError>> {
        let mut read = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if !read.contains_key(path) && files::is_pipe(path) {
            let text = if path == Path::new("-") {
                text::read_from(std::io::stdin(), MAX_BYTES)
            } else {
                text::read(path)
            };
            read.insert(path.to_owned(), text.map(Secret::new).map_err(|error| error.to_string()));
        }
        Some(match read.get(path)? {
            // An empty file is harmless, but an empty pipe is what a command leaves that has failed.
            Ok(text) if text.expose().trim().is_empty() => Err(no_variables(path)),
            Ok(text) => Ok(text.expose().clone()),
            Err(problem) => Err(FileError::invalid(path, problem.clone())),
        })
    }
}

/// The error for the output of a command that sets no variables.
pub(crate) fn no_variables(path: &Path) -> FileError {
    let problem =
        "it has no variables, so the command that writes it may have failed. If none are meant, write `{}`";
    FileError::invalid(path, problem.to_owned())
}

/// Whether variables have been read from standard input, so that no answer can be.
pub fn has_used_stdin(context: &Context) -> bool {
    let read = context.pipes.0.lock().unwrap_or_else(PoisonError::into_inner);
    ["-", "/dev/stdin"].iter().any(|path| read.contains_key(Path::new(path)))
}

/// The text of a variable file or a pipe; `-` is standard input.
///
/// # Errors
/// It cannot be read, is an empty pipe, or is encrypted with SOPS.
pub fn read(context: &Context, path: &Path) -> Result<String, FileError> {
    // A confined evaluation serves an editor or an assistant, whose protocol messages come from standard input.
    if context.confinement.is_some() && files::is_pipe(path) {
        return Err(FileError::invalid(path, "it is not a regular file".to_owned()));
    }
    let text = context.pipes.text(path).unwrap_or_else(|| files::text(path))?;
    let Some(command) = sops::decrypt_command(path, &text) else { return Ok(text) };
    let advice = if context.var_files(&[]).iter().any(|named| named == path) {
        "Remove it from the environment's `varFiles`, and pass"
    } else if is_automatic(&path.file_name().unwrap_or_default().to_string_lossy()) {
        "Give it a name that Terraform does not load by itself, and pass"
    } else {
        "In its place, pass"
    };
    Err(FileError::invalid(path, format!("it is encrypted with SOPS. {advice} `--var-file <({command})`")))
}

/// Whether Terraform reads a file of this name without a flag.
pub fn is_automatic(name: &str) -> bool {
    let name = name.strip_suffix(".json").unwrap_or(name);
    name == "terraform.tfvars" || name.ends_with(".auto.tfvars")
}
