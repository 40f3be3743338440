//! `--var-file`: values for a forma's properties or a template's parameters, from a file in any of five formats.
//!
//! The values may be secrets, so errors and warnings name only variables and lines.

use super::host::FormaHost;
use crate::context::{Context, Notice};
use crate::env_file::EnvFile;
use crate::error::{FileError, LoadError, UsageError};
use crate::files;
use formwork_formation::Limits;
use formwork_model::{Segment, Suggest};
use indexmap::IndexMap;
use serde_json::{Map, Value};
use std::path::{Path, PathBuf};

/// The variables of several files.
pub struct Variables<'a> {
    /// The names that the source declares.
    declared: Vec<String>,
    /// Each variable's file and its value as text. A list or an object has no text.
    found: IndexMap<String, (&'a Path, Option<String>)>,
}

impl<'a> Variables<'a> {
    /// Reads the files; later ones override earlier ones. A key may be spelt in another style than its declared name.
    ///
    /// # Errors
    /// A file cannot be read, sets a name twice, or sets a declared name to a list or an object.
    pub fn read(context: &Context, paths: &'a [PathBuf], declared: Vec<String>) -> Result<Self, LoadError> {
        let mut found = IndexMap::new();
        for path in paths {
            let mut keys = IndexMap::new();
            for (key, value) in read_file(context, path)? {
                let name = declared_name(&key, &declared).unwrap_or(&key).to_owned();
                if let Some(other) = keys.insert(name.clone(), key.clone()) {
                    return Err(invalid(
                        path,
                        format!("`{other}` and `{key}` both set `{name}`; remove one"),
                    ));
                }
                let text = match value {
                    Value::Null => {
                        // `null` unsets a value from an earlier file.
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

    /// The file that sets a variable.
    pub(super) fn file_of(&self, name: &str) -> Option<&Path> {
        self.found.get(name).map(|(path, _)| *path)
    }

    /// The names and values of the variables that are strings, numbers or Booleans.
    pub fn values(&self) -> impl Iterator<Item = (&str, &str)> {
        self.found.iter().filter_map(|(name, (_, text))| Some((name.as_str(), text.as_deref()?)))
    }

    /// Whether the source declares this name.
    pub fn is_declared(&self, name: &str) -> bool {
        self.declared.iter().any(|declared| declared == name)
    }

    /// Reports the variables that are neither declared nor read. They are not errors, since sources may share a file.
    pub fn warn_of_unused(&self, context: &Context, reason: &str, was_read: impl Fn(&str) -> bool) {
        for (name, (path, text)) in &self.found {
            if self.is_declared(name) || text.is_some() && was_read(name) {
                continue;
            }
            let reason = if was_read(name) { "it is not a string, a number or a Boolean" } else { reason };
            let near = Suggest::default().nearest(name, self.declared.iter().map(String::as_str));
            context.notify(Notice::IgnoredVariable { name, file: path, reason, near });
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

fn read_file(context: &Context, path: &Path) -> Result<Map<String, Value>, LoadError> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let parsed = match files::extension(path).as_deref() {
        Some("pkl") => return Ok(FormaHost::new(context, path, &[], "eval", "none")?.values(path)?),
        Some("json" | "yaml" | "yml") => from_yaml(&files::text(path)?),
        Some("tfvars") => from_tfvars(&files::text(path)?),
        Some("env") => from_env(context, &files::text(path)?),
        _ if name == ".env" || name.starts_with(".env.") => from_env(context, &files::text(path)?),
        _ => return Err(UsageError::VarFileFormat { path: path.to_owned() }.into()),
    };
    parsed.map_err(|problem| invalid(path, problem))
}

fn invalid(path: &Path, problem: String) -> LoadError {
    FileError::invalid(path, problem).into()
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
        // The parser quotes the source line, which may hold a secret.
        let is_excerpt = |line: &str| {
            line.trim_start_matches(|it: char| it.is_ascii_digit() || it == ' ').starts_with('|')
        };
        let lines = problem.lines().filter(|line| !is_excerpt(line));
        let lines =
            lines.map(|line| line.trim_start_matches([' ', '-', '>', '='])).filter(|line| !line.is_empty());
        lines.collect::<Vec<_>>().join(": ")
    })
}

fn from_env(context: &Context, text: &str) -> Result<Map<String, Value>, String> {
    let file = EnvFile::parse(text).map_err(|error| error.to_string())?;
    for warning in file.warnings(|_| true) {
        context.notify(Notice::SuspectVariable(&warning));
    }
    Ok(file.variables().map(|(name, value)| (name.to_owned(), value.into())).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Observer;
    use serde_json::json;
    use std::sync::Arc;

    struct Silent;

    impl Observer for Silent {
        fn notice(&self, _: Notice<'_>) {}
    }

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
            from_env(&Context::new(Arc::new(Silent)), "A=1\ncanary\n"),
        ] {
            let problem = problem.expect_err("it is malformed");
            assert!(problem.contains("line 2") && !problem.contains("canary"), "{problem}");
        }
    }
}
