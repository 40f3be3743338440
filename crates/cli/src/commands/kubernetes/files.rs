//! Finds and reads the manifests that a command line names.

use crate::args::ManifestFiles;
use crate::error::CommandError;
use formwork_diagnostics::{clean, text};
use formwork_plugin_kubernetes::kinds::MINORS;
use formwork_plugin_kubernetes::manifests::{self, Manifest, Problem};
use formwork_plugin_kubernetes::schema;
use std::fs;
use std::path::{Path, PathBuf};

/// The extensions of the files that are read from a directory.
const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];
/// The maximum number of problems that an error lists.
const MAX_PROBLEMS: usize = 50;

/// The minor version that the arguments select.
pub(super) fn minor(input: &ManifestFiles) -> Result<u32, CommandError> {
    let Some(version) = &input.kubernetes_version else { return Ok(*MINORS.end()) };
    schema::minor(version).ok_or_else(|| {
        let (first, last) = (MINORS.start(), MINORS.end());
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
            add_directory(&mut paths, path, input.recursive)?;
        } else {
            paths.push(path.clone());
        }
    }
    let mut objects = Vec::new();
    let mut mistakes = Vec::new();
    for path in paths {
        let (name, read) = if path == Path::new("-") {
            ("standard input".to_owned(), text::read_from(std::io::stdin(), text::MAX_BYTES))
        } else {
            (path.display().to_string(), text::read(&path))
        };
        match manifests::read(&name, &read.map_err(|source| CommandError::Read { path, source })?) {
            Ok(found) => objects.extend(found),
            Err(mistake) => mistakes.push(mistake),
        }
    }
    if !mistakes.is_empty() {
        return Err(rejected(&mistakes));
    }
    if objects.is_empty() {
        let has_directory = !input.recursive && input.files.iter().any(|path| path.is_dir());
        let hint = if has_directory { "; to read subdirectories, pass `--recursive`" } else { "" };
        return Err(CommandError::Nothing(format!("found no Kubernetes objects{hint}")));
    }
    Ok(objects)
}

/// Adds the manifests in a directory, sorted by name. Hidden entries and links to directories are skipped.
fn add_directory(paths: &mut Vec<PathBuf>, directory: &Path, recursive: bool) -> Result<(), CommandError> {
    let entries = fs::read_dir(directory).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let mut entries = entries.map_err(|source| CommandError::Read { path: directory.to_owned(), source })?;
    entries.sort_by_key(fs::DirEntry::file_name);
    for entry in entries.iter().filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b".")) {
        let path = entry.path();
        let has_ending = |ending: &&str| path.extension().is_some_and(|own| own.eq_ignore_ascii_case(ending));
        if recursive && entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            add_directory(paths, &path, recursive)?;
        } else if EXTENSIONS.iter().any(has_ending) && !path.is_dir() {
            paths.push(path);
        }
    }
    Ok(())
}

/// The error that lists problems in manifests.
pub(super) fn rejected(mistakes: &[Problem]) -> CommandError {
    let mut lines: Vec<String> = mistakes.iter().take(MAX_PROBLEMS).map(ToString::to_string).collect();
    if mistakes.len() > MAX_PROBLEMS {
        lines.push(format!("and {} more", mistakes.len() - MAX_PROBLEMS));
    }
    CommandError::Manifests(lines)
}
