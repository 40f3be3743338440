//! Finds and reads the manifests that a command line names.

use crate::args::ManifestFiles;
use crate::error::CommandError;
use formwork_core_model::wording::first_few;
use formwork_diagnostics::{clean, text};
use formwork_plugin_kubernetes::kinds::MINORS;
use formwork_plugin_kubernetes::manifests::{self, Manifest, Problem};
use formwork_plugin_kubernetes::{schema, sources};
use std::path::Path;

/// The maximum number of problems that an error lists.
const MAX_PROBLEMS: usize = 50;

/// The minor version of Kubernetes that the arguments select, by default the newest built-in one.
pub(super) fn minor(input: &ManifestFiles) -> Result<u32, CommandError> {
    let Some(version) = &input.kubernetes_version else { return Ok(*MINORS.end()) };
    schema::minor(version).ok_or_else(|| {
        let first = MINORS.start();
        let last = MINORS.end();
        let message =
            format!("there is no schema for Kubernetes `{}`: use 1.{first} to 1.{last}", clean(version));
        CommandError::Argument(message)
    })
}

/// Reads the objects of all files, in order. Fails if there are none.
pub(super) fn read(input: &ManifestFiles) -> Result<Vec<Manifest>, CommandError> {
    let mut paths = Vec::new();
    for path in &input.files {
        if path.is_dir() {
            let listed = sources::files::list(path, input.recursive);
            paths.extend(listed.map_err(|(path, source)| CommandError::Read { path, source })?);
        } else {
            paths.push(path.clone());
        }
    }
    let mut objects = Vec::new();
    let mut problems = Vec::new();
    for path in paths {
        let (name, read) = if path == Path::new("-") {
            ("standard input".to_owned(), text::read_from(std::io::stdin(), text::MAX_BYTES))
        } else {
            (path.display().to_string(), text::read(&path))
        };
        match manifests::read(&name, &read.map_err(CommandError::reading(path))?) {
            Ok(found) => objects.extend(found),
            Err(mistake) => problems.push(mistake),
        }
    }
    if !problems.is_empty() {
        return Err(rejected(&problems));
    }
    if objects.is_empty() {
        let has_directory = !input.recursive && input.files.iter().any(|path| path.is_dir());
        let hint = if has_directory { "; to read subdirectories, pass `--recursive`" } else { "" };
        return Err(CommandError::Unavailable(format!("found no Kubernetes objects{hint}")));
    }
    Ok(objects)
}

/// The error that lists problems in manifests.
pub(super) fn rejected(problems: &[Problem]) -> CommandError {
    CommandError::Manifests(first_few(problems, MAX_PROBLEMS))
}
