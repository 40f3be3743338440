//! `fmt`: formats Pkl files and templates in place.

mod yaml;

use super::pkl;
use super::request::unreadable;
use crate::args::{Fmt, Pkl, PklFormat};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::ui::{error, json, say};
use formwork_client::files;
use formwork_diagnostics::clean;
use formwork_formation::Limits;
use serde_json::Value;
use std::path::{Path, PathBuf};
use walkdir::{DirEntry, WalkDir};

/// Directories of third-party or generated files. They are skipped, like hidden directories.
const SKIPPED_DIRECTORIES: [&str; 2] = ["node_modules", "target"];

pub(super) fn run(arguments: &Fmt) -> Result<Exit, CommandError> {
    let mut files = Vec::new();
    for path in &arguments.paths {
        if path.is_dir() {
            collect(path, &mut files)?;
        } else if pkl::is_module(path) || is_yaml_or_json(path) {
            files.push(path.clone());
        } else {
            return Err(CommandError::Argument(format!(
                "cannot format `{}`: it is not a directory or a .pkl, .yaml, .yml or .json file",
                path.display()
            )));
        }
    }
    let (paths, templates): (Vec<_>, Vec<_>) = files.into_iter().partition(|path| pkl::is_module(path));
    let check = arguments.check;
    let modules =
        PklFormat { paths, write: !check, diff_name_only: check, silent: false, grammar_version: 2 };
    // Pkl files go through `pkl format`. A template that fails does not stop the others.
    let mut exit = pkl::run(&Pkl::Format(modules))?;
    for path in templates {
        match format_template(&path, check) {
            Ok(true) if check && exit == Exit::Done => exit = Exit::Unformatted,
            Ok(_) => {}
            Err(failure) => {
                error::print(&failure);
                exit = Exit::Failed;
            }
        }
    }
    Ok(exit)
}

/// Adds the Pkl files and the templates below a directory, sorted by name. Links are not followed.
fn collect(directory: &Path, files: &mut Vec<PathBuf>) -> Result<(), CommandError> {
    let is_searched = |entry: &DirEntry| {
        let name = entry.file_name();
        !name.as_encoded_bytes().starts_with(b".")
            && !SKIPPED_DIRECTORIES.iter().any(|skipped| name == *skipped)
    };
    for entry in
        WalkDir::new(directory).min_depth(1).sort_by_file_name().into_iter().filter_entry(is_searched)
    {
        let entry = entry.map_err(|error| CommandError::Read {
            path: error.path().unwrap_or(directory).to_owned(),
            source: error.into_io_error().expect("only a followed link can form a loop"),
        })?;
        let path = entry.path().strip_prefix(".").unwrap_or(entry.path());
        if entry.file_type().is_file() && (pkl::is_module(path) || is_yaml_or_json(path) && is_template(path))
        {
            files.push(path.to_owned());
        }
    }
    Ok(())
}

fn is_yaml_or_json(path: &Path) -> bool {
    matches!(files::extension(path).as_deref(), Some("yaml" | "yml" | "json"))
}

/// Whether a file declares typed resources. Other YAML and JSON belongs to other tools.
fn is_template(path: &Path) -> bool {
    let value = files::text(path).ok().and_then(|text| parse(&text)).unwrap_or_default();
    value["resources"]
        .as_object()
        .is_some_and(|all| !all.is_empty() && all.values().all(|resource| resource["type"].is_string()))
}

/// Parses YAML or JSON as a template is parsed; `None` if it is invalid.
fn parse(text: &str) -> Option<Value> {
    formwork_formation::parse("", text.as_bytes(), &Limits::default()).ok().map(|document| document.value)
}

/// The canonical text of a JSON template. It must not change between releases, or `fmt --check` would fail on files that
/// passed; so it escapes a fixed list of characters, and not every invisible one.
fn format_json(value: &Value) -> String {
    crate::ui::text::escape_in_json(
        format!("{value:#}\n"),
        |letter| matches!(letter, '\u{7f}'..='\u{9f}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}'),
    )
}

/// Formats a YAML or JSON file, and prints its name if it differed. Returns whether it did.
fn format_template(path: &Path, check: bool) -> Result<bool, CommandError> {
    let name = path.display().to_string();
    let text = files::text(path)?;
    let value = parse(&text).ok_or_else(|| unreadable(&name, text.as_bytes()))?;
    let is_json = serde_json::from_str::<serde::de::IgnoredAny>(&text).is_ok();
    let formatted = if is_json { format_json(&value) } else { yaml::format(&text) };
    if formatted == text {
        return Ok(false);
    }
    // The YAML formatter works on lines, so check that it preserved the value.
    if parse(&formatted) != Some(value) {
        say(format_args!("warning: `{}` is left as it is: formatting would change a value", clean(&name)));
        return Ok(false);
    }
    if !check {
        formwork_files::rewrite(path, formatted.as_bytes()).map_err(CommandError::writing(path))?;
    }
    json::print_text(&format!("{}\n", clean(&name)))?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_keeps_a_soft_hyphen_and_escapes_a_mark_of_direction() {
        assert_eq!(format_json(&"a\u{ad}\u{200b}\u{202e}".into()), "\"a\u{ad}\u{200b}\\u202e\"\n");
    }
}
