//! Reads the text of variable files and pipes, for every reader of them.

use crate::context::Context;
use crate::error::FileError;
use crate::{files, sops};
use std::path::{Path, PathBuf};

/// Whether variables have been read from standard input, so that no answer can be.
pub fn has_used_stdin(context: &Context) -> bool {
    context.pipes.has_stdin()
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

/// The variable files that Terraform reads by itself, in its order.
pub fn automatic_files(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let mut names: Vec<String> =
        entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort_by_key(|name| (name.contains(".auto."), name.clone()));
    names.iter().filter(|name| is_automatic(name)).map(|name| directory.join(name)).collect()
}

/// Whether Terraform reads a file of this name without a flag.
pub fn is_automatic(name: &str) -> bool {
    let name = name.strip_suffix(".json").unwrap_or(name);
    name == "terraform.tfvars" || name.ends_with(".auto.tfvars")
}
