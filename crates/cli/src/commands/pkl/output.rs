//! Writes the output of modules to stdout, or to files named after the modules.

use super::module::Module;
use crate::error::PklError;
use formwork_client::files::normal;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// A writer for the outputs of several modules.
pub(super) struct Output<'a> {
    sink: Sink<'a>,
    separator: &'a str,
}

enum Sink<'a> {
    /// Standard output. `begun` is set once anything has been written.
    Stdout { begun: bool },
    Files {
        /// The path, with its placeholders.
        template: &'a str,
        format: Option<&'a str>,
        directory: &'a Path,
        /// The files opened so far, and whether each has content.
        begun: BTreeMap<PathBuf, bool>,
        /// The modules written so far, so that each is written once.
        modules: BTreeSet<String>,
    },
}

impl<'a> Output<'a> {
    /// Writes to the path `template` under `directory`, or to stdout if there is no template.
    pub(super) fn new(
        template: Option<&'a str>,
        format: Option<&'a str>,
        separator: &'a str,
        directory: &'a Path,
    ) -> Self {
        let sink = match template {
            None => Sink::Stdout { begun: false },
            Some(template) => {
                Sink::Files { template, format, directory, begun: BTreeMap::new(), modules: BTreeSet::new() }
            }
        };
        Self { sink, separator }
    }

    /// Appends a module's output to the earlier outputs.
    ///
    /// # Errors
    /// It can't be written.
    pub(super) fn write(&mut self, module: &Module, bytes: &[u8]) -> Result<(), PklError> {
        match &mut self.sink {
            Sink::Stdout { begun } => {
                if bytes.is_empty() {
                    return Ok(());
                }
                let separator = if *begun { self.separator } else { "" };
                *begun = true;
                Ok(write_stdout(separator, bytes)?)
            }
            Sink::Files { template, format, directory, begun, modules } => {
                if !modules.insert(module.uri().to_owned()) {
                    return Ok(());
                }
                let path =
                    normal(&directory.join(expand_placeholders(template, module, *format, directory)?));
                append(&path, bytes, self.separator, begun)
            }
        }
    }
}

/// Fills in a module's placeholders in a path. `%{outputFormat}` is left as is if no format was given.
fn expand_placeholders(
    template: &str,
    module: &Module,
    format: Option<&str>,
    directory: &Path,
) -> Result<String, PklError> {
    const DIRECTORY: &str = "%{moduleDir}";
    let directory = module.directory_from(directory);
    if directory.is_none() && template.contains(DIRECTORY) {
        return Err(PklError::NoDirectory { module: module.uri().to_owned() });
    }
    let values = [
        (DIRECTORY, directory.map(|path| path.to_string_lossy().into_owned())),
        ("%{moduleName}", Some(module.name())),
        ("%{outputFormat}", format.map(str::to_owned)),
    ];
    let mut filled = String::with_capacity(template.len());
    let mut rest = template;
    // Substitute in one pass, so that a name that looks like a placeholder is not expanded.
    while let Some(start) = rest.find("%{") {
        filled.push_str(&rest[..start]);
        rest = &rest[start..];
        let known = values.iter().find(|(placeholder, _)| rest.starts_with(placeholder));
        let (text, length) = match known {
            Some((placeholder, Some(value))) => (value.as_str(), placeholder.len()),
            _ => ("%{", 2),
        };
        filled.push_str(text);
        rest = &rest[length..];
    }
    filled.push_str(rest);
    Ok(filled)
}

/// Writes one module's output to a file. The first write to a path truncates it; later ones append, after the
/// separator. `begun` records the paths so far, and whether each has content.
fn append(
    path: &Path,
    bytes: &[u8],
    separator: &str,
    begun: &mut BTreeMap<PathBuf, bool>,
) -> Result<(), PklError> {
    if path.is_dir() {
        return Err(PklError::IsDirectory { path: path.to_owned() });
    }
    let failed = |source| PklError::Write { path: path.to_owned(), source };
    let before = begun.get(path).copied();
    let mut file = if before.is_some() {
        File::options().append(true).open(path).map_err(failed)?
    } else {
        path.parent().map_or(Ok(()), fs::create_dir_all).map_err(failed)?;
        File::create(path).map_err(failed)?
    };
    let has_text = before == Some(true);
    if has_text && !bytes.is_empty() {
        file.write_all(format!("{separator}\n").as_bytes()).map_err(failed)?;
    }
    file.write_all(bytes).map_err(failed)?;
    begun.insert(path.to_owned(), has_text || !bytes.is_empty());
    Ok(())
}

/// Writes to stdout. A broken pipe is not an error: the reader wants no more.
///
/// # Errors
/// Stdout can't be written.
pub(super) fn write_stdout(separator: &str, bytes: &[u8]) -> io::Result<()> {
    let mut stdout = io::stdout().lock();
    let mut write = || {
        if !separator.is_empty() {
            writeln!(stdout, "{separator}")?;
        }
        stdout.write_all(bytes)?;
        stdout.flush()
    };
    match write() {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        written => written,
    }
}

/// Writes a file, atomically where possible, and creates its parent directories.
///
/// # Errors
/// It is a directory, or can't be written.
pub(super) fn write_file(path: &Path, bytes: &[u8]) -> Result<(), PklError> {
    let is_special = path.metadata().is_ok_and(|found| !found.is_file());
    // A device or a pipe must be written to, not replaced by a rename.
    if is_special {
        return append(path, bytes, "", &mut BTreeMap::new());
    }
    let made = path.parent().map_or(Ok(()), fs::create_dir_all);
    let written = made.and_then(|()| match formwork_files::rewrite(path, bytes) {
        // The file may be writable even though its directory is not.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => fs::write(path, bytes),
        written => written,
    });
    written.map_err(|source| PklError::Write { path: path.to_owned(), source })
}
