//! Builds request bodies from flags.

use crate::args::{ParameterArgs, TemplateArgs};
use crate::error::{CommandError, SourceText};
use crate::parameters::{Variables, parameters};
use formwork_api::json;
use formwork_client::env_file::EnvFile;
use formwork_client::error::FileError;
use formwork_client::files::{json_problem, read, read_text};
use formwork_core_model::{SourceFile, SourceMap};
use formwork_diagnostics::text::decode;
use formwork_formation::{Document, Limits, lost_digits, redacted_source};
use formwork_platform::Platform;
use serde_json::{Map, Value};
use std::fs::File;
use std::io;
use std::path::Path;

/// The size limit of a template, in bytes. The server has the same limit.
const MAX_TEMPLATE: u64 = 16 << 20;
/// The size limit of an env file, in bytes.
const MAX_ENV_FILE: u64 = 1 << 20;

/// Reads the template that the flags name, if any, and warns about numbers that lose digits.
///
/// # Errors
/// The file can't be read, or is empty.
pub(crate) fn template(arguments: &TemplateArgs) -> Result<Option<SourceText>, CommandError> {
    let source = read_template(arguments)?;
    if let Some(SourceText { name, text }) = &source {
        let catalog = Platform::catalog();
        let warnings = lost_digits(name, text, &*catalog);
        if warnings.iter().next().is_some() {
            let files = vec![SourceFile::new(name.as_str(), redacted_source(text, &*catalog))];
            crate::ui::error::print_diagnostics(&warnings, &SourceMap { files, ..SourceMap::default() });
        }
    }
    Ok(source)
}

/// Reads the template from `--template`, a file or standard input; `None` if the flags name none.
fn read_template(arguments: &TemplateArgs) -> Result<Option<SourceText>, CommandError> {
    if let Some(text) = &arguments.template {
        return Ok(Some(SourceText { name: "--template".to_owned(), text: text.clone() }));
    }
    let Some(path) = arguments.file() else { return Ok(None) };
    let (name, bytes) = if path.as_os_str() == "-" {
        ("<stdin>".to_owned(), read(io::stdin().lock(), path, MAX_TEMPLATE)?)
    } else {
        let file = File::open(path).map_err(CommandError::reading(&path))?;
        (path.display().to_string(), read(file, path, MAX_TEMPLATE)?)
    };
    let text = decode(&bytes).map_err(|_| unreadable(&name, &bytes))?;
    if text.contains('\0') {
        return Err(unreadable(&name, text.as_bytes()));
    }
    if text.trim().is_empty() {
        return Err(FileError::Empty { path: path.clone() }.into());
    }
    Ok(Some(SourceText { name, text }))
}

/// Like [`template`], but the template is required.
///
/// # Errors
/// The same as [`template`], or no template was given.
pub(crate) fn required_template(arguments: &TemplateArgs) -> Result<SourceText, CommandError> {
    template(arguments)?.ok_or_else(|| {
        CommandError::Argument("no template was given: pass `--template-file` or `--template`".to_owned())
    })
}

/// The error for a file that cannot be parsed as a template, including one that a request cannot carry (not UTF-8, or
/// with U+0000). It has the diagnostic and location that the server would report for these bytes.
pub(super) fn unreadable(name: &str, bytes: &[u8]) -> CommandError {
    let parsed = formwork_formation::parse(name, bytes, &Limits::default());
    // The quoted line may contain a credential, so mask it.
    let text = String::from_utf8_lossy(bytes);
    let masked = redacted_source(text.trim_start_matches('\u{feff}'), &*Platform::catalog()).into_owned();
    let map = Box::new(SourceMap { files: vec![SourceFile::new(name, masked)], ..SourceMap::default() });
    CommandError::Encoding { diagnostics: parsed.err().unwrap_or_default(), map }
}

/// Resolves the parameter flags; `None` if none were given.
///
/// # Errors
/// A parameter or the env file can't be used.
pub(crate) fn parameters_from_flags(
    arguments: &ParameterArgs,
    template: Option<&SourceText>,
) -> Result<Option<Map<String, Value>>, CommandError> {
    let file = match &arguments.env_file {
        None => EnvFile::default(),
        Some(path) => {
            let text = read_text(path, MAX_ENV_FILE)?;
            if let Some(command) = formwork_client::sops::decrypt_command(path, &text) {
                let problem =
                    format!("it is encrypted with SOPS. In its place, pass `--env-file <({command})`");
                return Err(FileError::invalid(path, problem).into());
            }
            EnvFile::parse(&text).map_err(|reason| CommandError::EnvFile { path: path.clone(), reason })?
        }
    };
    let process = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect();
    let variables = Variables { file: &file, process: &process };
    let given: Vec<&str> = arguments.parameter.iter().map(|given| given.expose().as_str()).collect();
    let all = arguments.parameters.as_ref().map(|given| given.expose().as_str());
    let resolved = parameters(&given, all, &variables)?;
    super::parameter_warnings::print(arguments, &file, resolved.as_ref(), template);
    Ok(resolved)
}

/// Parses a flag's value as JSON.
///
/// # Errors
/// The value is not JSON. The message gives the position, but does not quote the value.
pub(crate) fn json_flag(flag: &str, text: &str) -> Result<Value, CommandError> {
    json::parse(text.as_bytes(), json::REQUEST_DEPTH)
        .map_err(|error| CommandError::Argument(format!("`{flag}` is not JSON: {}", json_problem(&error))))
}

/// Parses a flag that takes a JSON array.
pub(crate) fn list_flag(flag: &str, text: &str) -> Result<Value, CommandError> {
    crate::args::list_of(text).map_or_else(|| json_flag(flag, text), Ok)
}

/// A builder for the JSON body of a request. Members whose value is `None` are left out.
#[derive(Default)]
pub(crate) struct Body(Map<String, Value>);

impl Body {
    pub(crate) fn with(mut self, name: &str, value: Option<impl Into<Value>>) -> Self {
        if let Some(value) = value {
            self.0.insert(name.to_owned(), value.into());
        }
        self
    }

    pub(crate) fn build(self) -> Value {
        Value::Object(self.0)
    }
}

/// Reads the template in a file, or on standard input for `-`.
pub(super) fn template_in(file: &Path) -> Result<SourceText, CommandError> {
    required_template(&TemplateArgs { template_file: Some(file.into()), ..TemplateArgs::default() })
}

/// Parses a template. The error shows its text with the secrets masked.
pub(super) fn parse_template(SourceText { name, text }: &SourceText) -> Result<Document, CommandError> {
    formwork_formation::parse(name, text.as_bytes(), &Limits::default())
        .map_err(|_| unreadable(name, text.as_bytes()))
}
