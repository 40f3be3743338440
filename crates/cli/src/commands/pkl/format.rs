//! `pkl format`: formats files in Pkl's standard style.

use super::module::stdin_text;
use super::output::write_stdout;
use crate::args::PklFormat;
use crate::error::PklError;
use crate::exit::Exit;
use crate::ui;
use pkl_parser::Diagnostic;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use walkdir::WalkDir;

/// The name of standard input.
const STDIN: &str = "-";

/// The output that the flags select.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PrintMode {
    /// The formatted source.
    Texts,
    /// The names of files that differ.
    Names,
    Nothing,
}

pub(super) fn run(arguments: &PklFormat) -> Result<Exit, PklError> {
    if arguments.grammar_version != 2 {
        return Err(PklError::Unsupported {
            what: "`--grammar-version 1`".to_owned(),
            hint: Some("the current style is version 2"),
        });
    }
    if arguments.write && arguments.paths.iter().any(|path| path.as_os_str() == STDIN) {
        return Err(PklError::WriteStdin);
    }
    let print = match (arguments.silent, arguments.diff_name_only || arguments.write) {
        (true, _) => PrintMode::Nothing,
        (false, true) => PrintMode::Names,
        (false, false) => PrintMode::Texts,
    };
    let mut failed = false;
    let mut differs = false;
    let mut files = Vec::new();
    for path in &arguments.paths {
        if let Err(error) = collect(path, &mut files) {
            failed = true;
            report(&error, print);
        }
    }
    for path in files {
        match format_one(&path, arguments.write, print) {
            Ok(differed) => differs |= differed,
            Err(FormatError::Pkl(error)) => {
                failed = true;
                report(&error, print);
            }
            Err(FormatError::Syntax { source, diagnostics }) => {
                failed = true;
                if print != PrintMode::Nothing {
                    ui::error::print_syntax(&path.display().to_string(), &source, &diagnostics);
                }
            }
        }
    }
    Ok(match (failed, differs && !arguments.write) {
        (true, _) => Exit::Failed,
        (false, true) => Exit::Unformatted,
        (false, false) => Exit::Done,
    })
}

/// Why a file can't be formatted.
enum FormatError {
    Pkl(PklError),
    /// The file has syntax errors.
    Syntax {
        source: String,
        diagnostics: Vec<Diagnostic>,
    },
}

impl From<PklError> for FormatError {
    fn from(error: PklError) -> Self {
        Self::Pkl(error)
    }
}

/// Formats a file. Returns whether formatting changes it.
fn format_one(path: &Path, write: bool, print: PrintMode) -> Result<bool, FormatError> {
    let (source, is_plain) = if path.as_os_str() == STDIN { (stdin_text()?, true) } else { read(path)? };
    let formatted = match pkl_format::format(&source) {
        Ok(formatted) => formatted,
        Err(diagnostics) => return Err(FormatError::Syntax { source, diagnostics }),
    };
    let differs = formatted != source || !is_plain;
    if differs && write {
        formwork_files::rewrite(path, formatted.as_bytes())
            .map_err(|source| PklError::Write { path: path.to_owned(), source })?;
    }
    let printed = match print {
        PrintMode::Texts => write_stdout("", formatted.as_bytes()),
        PrintMode::Names if differs => write_stdout("", format!("{}\n", path.display()).as_bytes()),
        PrintMode::Names | PrintMode::Nothing => Ok(()),
    };
    printed.map_err(PklError::Stdout)?;
    Ok(differs)
}

/// A file's text, and whether the file is UTF-8 without a byte order mark, which is all that the official tools read.
fn read(path: &Path) -> Result<(String, bool), PklError> {
    let bytes = fs::read(path).map_err(|source| unreadable(path, source))?;
    let text = formwork_diagnostics::text::decode(&bytes).map_err(|error| unreadable(path, error.into()))?;
    let is_plain = text.as_bytes() == bytes;
    Ok((text, is_plain))
}

fn unreadable(path: &Path, source: io::Error) -> PklError {
    PklError::Read { name: path.display().to_string(), source }
}

/// Adds a file, or the Pkl files under a directory, sorted by name. Inside a directory, only symlinks to files are
/// followed, which prevents cycles.
fn collect(path: &Path, files: &mut Vec<PathBuf>) -> Result<(), PklError> {
    if path.as_os_str() == STDIN || !path.is_dir() {
        files.push(path.to_owned());
        return Ok(());
    }
    for entry in WalkDir::new(path).sort_by_file_name() {
        let found = entry
            .map_err(|error| {
                let at = error.path().unwrap_or(path).to_owned();
                unreadable(&at, error.into_io_error().expect("only a followed link can form a loop"))
            })?
            .into_path();
        if is_module(&found) && found.is_file() {
            files.push(found);
        }
    }
    Ok(())
}

pub(crate) fn is_module(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "pkl")
        || path.file_name().is_some_and(|name| name == "PklProject")
}

fn report(error: &PklError, print: PrintMode) {
    if print != PrintMode::Nothing {
        ui::error::print_pkl(error);
    }
}
