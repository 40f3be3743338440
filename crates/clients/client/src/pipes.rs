//! Keeps the text of pipes in memory. A command needs its variables several times, and a pipe can be read only once.

use crate::error::FileError;
use crate::files;
use formwork_diagnostics::text::{self, MAX_BYTES};
use formwork_secret::Secret;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The text of a pipe, or the reason why it could not be read. A second attempt would get only the rest.
type PipeText = Result<Secret<String>, String>;

/// The pipes that a context and its clones have read.
#[derive(Clone, Default)]
pub(crate) struct Pipes(Arc<Mutex<BTreeMap<PathBuf, PipeText>>>);

impl Pipes {
    /// The text of a path, if it is a pipe or was one.
    pub(crate) fn text(&self, path: &Path) -> Option<Result<String, FileError>> {
        let mut read = self.0.lock();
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

    /// Whether standard input is one of them.
    pub(crate) fn has_stdin(&self) -> bool {
        let read = self.0.lock();
        ["-", "/dev/stdin"].iter().any(|path| read.contains_key(Path::new(path)))
    }
}

/// The error for the output of a command that sets no variables.
pub(crate) fn no_variables(path: &Path) -> FileError {
    let problem =
        "it has no variables, so the command that writes it may have failed. If none are meant, write `{}`";
    FileError::invalid(path, problem.to_owned())
}
