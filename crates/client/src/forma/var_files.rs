//! `--var-file`: values for a forma's properties or a template's parameters, from a file in any of five formats.
//!
//! The values may be secrets, so errors and warnings name only variables and lines.

use super::CommandError;
use super::error::SourceText;
use super::forma::{self, Evaluated};
use super::pkl::forma::FormaHost;
use super::request::parameter_bag;
use crate::args::{Assignment, ParameterArgs, VarFiles};
use crate::env_file::EnvFile;
use crate::ui::say;
use formwork_diagnostics::clean;
use formwork_formation::Limits;
use formwork_model::{Diagnostic, Diagnostics, Segment, Suggest};
use indexmap::IndexMap;
use serde_json::{Map, Value};
use std::io;
use std::path::Path;

/// Evaluates a forma with the values of its files and of `-p`.
///
/// # Errors
/// A file cannot be read, or the forma cannot be evaluated.
pub(super) fn evaluate_forma(
    file: &Path,
    (files, property): (&VarFiles, &[Assignment]),
    command: &str,
    mode: &str,
) -> Result<(FormaHost, Evaluated), CommandError> {
    let declared = if files.paths.is_empty() { Vec::new() } else { forma::parameters(file) };
    let variables = Variables::read(files, declared.into_iter().map(|it| it.flag).collect())?;
    let from_files = variables.values().filter(|(name, _)| property.iter().all(|it| it.name != *name));
    let assignment =
        |(name, value): (&str, &str)| Assignment { name: name.to_owned(), value: Some(value.to_owned()) };
    let all: Vec<Assignment> = from_files.map(assignment).chain(property.iter().cloned()).collect();
    let host = FormaHost::new(file, &all, command, mode)?;
    forma::demand_values(file, property)?;
    let evaluated = forma::evaluated_by(&host, property);
    // A misspelt name may be why the evaluation failed.
    variables.warn_of_unused("the forma has no such property", |name| host.asked_for(name));
    let evaluated = evaluated.map_err(|error| with_source_of_value(error, file, &variables, property))?;
    Ok((host, evaluated))
}

/// Adds to an error about a property the file that its value is from, or how to pass one.
fn with_source_of_value(
    mut error: CommandError,
    file: &Path,
    variables: &Variables<'_>,
    property: &[Assignment],
) -> CommandError {
    let CommandError::Forma { diagnostics, .. } = &mut error else { return error };
    let is_unhelpful = |it: &Diagnostic| {
        it.hint.is_none() && (it.place.is_none() || it.message.ends_with("is required, but has no value"))
    };
    if !diagnostics.errors().any(is_unhelpful) || diagnostics.left_out() > 0 {
        return error;
    }
    let declared = forma::parameters(file);
    let hint = |diagnostic: &Diagnostic| {
        let name = diagnostic.message.split('`').nth(1).filter(|_| is_unhelpful(diagnostic))?;
        let known = declared.iter().find(|it| it.flag == name)?;
        if property.iter().any(|it| it.name == name) {
            return None;
        }
        match variables.found.get(name) {
            Some((path, _)) => Some(format!("the value is set in `{}`", path.display())),
            None => {
                known.default.is_none().then(|| format!("pass it with `-p {name}=VALUE` or `--var-file`"))
            }
        }
    };
    let mut hinted = Diagnostics::default();
    hinted.extend(diagnostics.iter().map(|it| hint(it).into_iter().fold(it.clone(), Diagnostic::hint)));
    *diagnostics = hinted;
    error
}

/// The parameters of a template from its files, `-p` and `--parameter`, in rising priority. `None` if none of them
/// is given.
///
/// # Errors
/// A file cannot be read, or a parameter is malformed.
pub(super) fn template_parameters(
    template: &SourceText,
    (files, property): (&VarFiles, &[Assignment]),
    flags: &ParameterArgs,
) -> Result<Option<Map<String, Value>>, CommandError> {
    let from_flags = parameter_bag(flags, Some(template))?;
    if files.paths.is_empty() && property.is_empty() {
        return Ok(from_flags);
    }
    let document = template_value(template);
    let declared = document["parameters"].as_object().into_iter().flat_map(Map::keys).cloned().collect();
    let variables = Variables::read(files, declared)?;
    if !document.is_null() {
        variables.warn_of_unused("the template has no such parameter", |_| false);
    }
    let known = variables.values().filter(|(name, _)| variables.is_declared(name));
    let mut all: Map<String, Value> = known.map(|(name, value)| (name.to_owned(), value.into())).collect();
    for Assignment { name, value } in property {
        let missing =
            || CommandError::Argument(format!("the parameter `{name}` needs a value: `-p {name}=VALUE`"));
        all.insert(name.clone(), value.as_deref().ok_or_else(missing)?.into());
    }
    all.extend(from_flags.unwrap_or_default());
    Ok(Some(all))
}

/// A template as data; null if it is not well formed, which the server reports.
pub(super) fn template_value(template: &SourceText) -> Value {
    let parsed = formwork_formation::parse(&template.name, template.text.as_bytes(), &Limits::default());
    parsed.map(|document| document.value).unwrap_or_default()
}

/// The variables of all files.
struct Variables<'a> {
    /// The names that the source declares.
    declared: Vec<String>,
    /// Each variable's file and its value as text. A list or an object has no text.
    found: IndexMap<String, (&'a Path, Option<String>)>,
}

impl<'a> Variables<'a> {
    fn read(files: &'a VarFiles, declared: Vec<String>) -> Result<Self, CommandError> {
        let mut found = IndexMap::new();
        for path in &files.paths {
            let mut keys = IndexMap::new();
            for (key, value) in read_file(path)? {
                let name = declared_name(&key, &declared).unwrap_or(&key).to_owned();
                if let Some(other) = keys.insert(name.clone(), key.clone()) {
                    return Err(invalid(
                        path,
                        format!("`{other}` and `{key}` both set `{name}`; remove one"),
                    ));
                }
                let text = match value {
                    Value::Null => {
                        found.shift_remove(&name);
                        continue;
                    }
                    Value::String(text) => Some(text),
                    Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
                    _ if declared.contains(&name) => {
                        return Err(invalid(
                            path,
                            format!("`{key}` must be a string, a number or a Boolean"),
                        ));
                    }
                    _ => None,
                };
                found.insert(name, (path.as_path(), text));
            }
        }
        Ok(Self { declared, found })
    }

    fn values(&self) -> impl Iterator<Item = (&str, &str)> {
        self.found.iter().filter_map(|(name, (_, text))| Some((name.as_str(), text.as_deref()?)))
    }

    fn is_declared(&self, name: &str) -> bool {
        self.declared.iter().any(|declared| declared == name)
    }

    /// It is no error to set too much, because several sources may share a file.
    fn warn_of_unused(&self, reason: &str, was_read: impl Fn(&str) -> bool) {
        for (name, (path, text)) in &self.found {
            if self.is_declared(name) || text.is_some() && was_read(name) {
                continue;
            }
            let reason = if was_read(name) { "it is not a string, a number or a Boolean" } else { reason };
            let near = Suggest::default().nearest(name, self.declared.iter().map(String::as_str));
            let hint = near.map(|near| format!("; did you mean `{near}`?")).unwrap_or_default();
            let warning = format!("`{name}` in `{}` is ignored: {reason}{hint}", path.display());
            say(format_args!("warning: {}", clean(&warning)));
        }
    }
}

/// The declared name that a key means: itself, or the only one that differs in nothing but case, `_` and `-`.
fn declared_name<'d>(key: &str, declared: &'d [String]) -> Option<&'d str> {
    let plain = |name: &str| name.replace(['_', '-'], "").to_lowercase();
    let similar: Vec<&String> = declared.iter().filter(|name| plain(name) == plain(key)).collect();
    match similar[..] {
        [only] => Some(only.as_str()),
        _ => similar.into_iter().map(String::as_str).find(|name| *name == key),
    }
}

fn read_file(path: &Path) -> Result<Map<String, Value>, CommandError> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let parse = match super::language::extension(path).as_deref() {
        Some("pkl") => return Ok(FormaHost::new(path, &[], "eval", "none")?.values(path)?),
        Some("json" | "yaml" | "yml") => from_yaml,
        Some("tfvars") => from_tfvars,
        Some("env") => from_env,
        _ if name == ".env" || name.starts_with(".env.") => from_env,
        _ => {
            return Err(CommandError::Argument(format!(
                "cannot tell the format of `{}`. The name of a `--var-file` must end with .pkl, .json, .yaml, .yml, \
                 .tfvars or .env",
                path.display()
            )));
        }
    };
    parse(&text(path)?).map_err(|problem| invalid(path, problem))
}

/// The text of a file.
pub(super) fn text(path: &Path) -> Result<String, CommandError> {
    super::request::read_text(path, formwork_diagnostics::text::MAX_BYTES)
}

pub(super) fn invalid(path: &Path, problem: String) -> CommandError {
    CommandError::Read { path: path.to_owned(), source: io::Error::new(io::ErrorKind::InvalidData, problem) }
}

/// Reads YAML or JSON. A decimal number keeps its spelling, so `1.10` and `0644` reach a string property unchanged.
fn from_yaml(text: &str) -> Result<Map<String, Value>, String> {
    if text.lines().map(str::trim).all(|line| line.is_empty() || line == "---" || line.starts_with('#')) {
        return Ok(Map::new());
    }
    let document = formwork_formation::parse("", text.as_bytes(), &Limits::default()).map_err(|found| {
        let first = found.errors().next().map(|error| match &error.place {
            Some(place) => format!("line {}, column {}: {}", place.line, place.column, error.message),
            None => error.message.clone(),
        });
        first.unwrap_or_default()
    })?;
    let Value::Object(mut members) = document.value else {
        return Err("it must be a mapping from names to values".to_owned());
    };
    members.retain(|name, _| name != "$schema");
    for (name, value) in members.iter_mut().filter(|(_, value)| value.is_number()) {
        let span = document.source.root.child(&Segment::Key(name.as_str().into())).map(|node| node.span);
        let written = span.and_then(|span| text.get(span.start as usize..span.end as usize));
        if let Some(written) = written.filter(|written| written.parse::<f64>().is_ok()) {
            *value = written.into();
        }
    }
    Ok(members)
}

fn from_tfvars(text: &str) -> Result<Map<String, Value>, String> {
    formwork_forma::tfvars::variables(text).map_err(|problem| {
        let is_excerpt = |line: &str| {
            line.trim_start_matches(|it: char| it.is_ascii_digit() || it == ' ').starts_with('|')
        };
        let lines = problem.lines().filter(|line| !is_excerpt(line));
        let lines =
            lines.map(|line| line.trim_start_matches([' ', '-', '>', '='])).filter(|line| !line.is_empty());
        lines.collect::<Vec<_>>().join(": ")
    })
}

fn from_env(text: &str) -> Result<Map<String, Value>, String> {
    let file = EnvFile::parse(text).map_err(|error| error.to_string())?;
    for warning in file.warnings(|_| true) {
        say(format_args!("warning: `--var-file`, {}", clean(&warning)));
    }
    Ok(file.variables().map(|(name, value)| (name.to_owned(), value.into())).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_key_may_be_spelt_in_the_style_of_its_file() {
        let declared = ["appName", "db-host", "dbHost"].map(str::to_owned);
        for key in ["appName", "app_name", "APP_NAME", "app-name"] {
            assert_eq!(declared_name(key, &declared), Some("appName"), "{key}");
        }
        assert_eq!(declared_name("dbHost", &declared), Some("dbHost"));
        assert_eq!(declared_name("DB_HOST", &declared), None, "it could mean either");
    }

    #[test]
    fn numbers_keep_their_spelling() {
        let read = from_yaml("version: 1.10\nmode: 0644\ncount: 3\nenabled: true\n").map(Value::Object);
        assert_eq!(read, Ok(json!({ "version": "1.10", "mode": "0644", "count": "3", "enabled": true })));
        assert_eq!(from_yaml("# nothing yet\n"), Ok(Map::new()));
    }

    #[test]
    fn a_syntax_error_names_its_line_but_no_value() {
        for problem in [
            from_yaml("a: 1\nb: \"canary\" x\n"),
            from_yaml("{\"a\": 1,\n\"b\": \"canary\" \"c\"}"),
            from_tfvars("a = 1\nb = \"canary\" x\n"),
            from_env("A=1\ncanary\n"),
        ] {
            let problem = problem.expect_err("it is malformed");
            assert!(problem.contains("line 2") && !problem.contains("canary"), "{problem}");
        }
    }
}
