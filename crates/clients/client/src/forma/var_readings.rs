//! Chooses among the readings of a variable text that does not name its format, and never between different values.

use super::var_formats::{NUMBER, SPELLING, VarFile, collection};
use super::var_syntax::Format;
use crate::error::LoadError;
use serde_json::Value;

/// Reads a text in a format. The outer error is about the project, and the inner one about the text.
type Parser<'a> = &'a dyn Fn(Format, &str) -> Result<Result<VarFile, String>, LoadError>;

/// The escapes that Pkl reads differently from `.tfvars` or `.env`.
const PKL_DIFFERS: [&str; 4] = ["$${", "%%{", "\\(", "\\u{"];

/// The code that takes the variables.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Recipient {
    /// Its properties' types give a text its meaning.
    Forma,
    /// Terraform does not turn a text into a list, so it needs typed values.
    Root,
}

/// The variables of a text, if all the formats in which it is valid agree on them.
pub(super) fn only_reading(
    text: &str,
    recipient: Recipient,
    parse: Parser<'_>,
) -> Result<Result<VarFile, String>, LoadError> {
    let likeliest = Format::of_text(text);
    let formats = match likeliest {
        Format::Env => vec![Format::Env, Format::Tfvars, Format::Pkl],
        Format::Tfvars => vec![Format::Tfvars, Format::Pkl],
        other => vec![other],
    };
    let mut readings: Vec<(Format, VarFile)> = Vec::new();
    let mut problems = Vec::new();
    for format in formats {
        // Pkl would take plain values such as `2024-01-01` for arithmetic.
        let has_escape = || PKL_DIFFERS.iter().any(|escape| text.contains(escape));
        if format == Format::Pkl && !readings.is_empty() && !has_escape() {
            continue;
        }
        match parse(format, text)? {
            Ok(file) => readings.push((format, file)),
            Err(problem) => problems.push(problem),
        }
    }
    let Some(((format, file), others)) = readings.split_first() else {
        let problem = problems.first().map_or("", |problem| problem.trim_end_matches('.'));
        return Ok(Err(format!(
            "{problem}. It was read as {}; a first line such as `# format: tfvars` names the format",
            likeliest.name()
        )));
    };
    for (other_format, other) in others {
        if let Some(name) = first_difference(file, other) {
            let (one, another) = (format.name(), other_format.name());
            return Ok(Err(format!(
                "`{name}` has one value as {one} and another as {another}. Begin the text with `# format: {one}` or \
                 `# format: {another}`, as in `--var-file <(echo '# format: {one}'; COMMAND)`"
            )));
        }
    }
    let typed = readings.iter().position(|(_, file)| !file.is_text).filter(|_| recipient == Recipient::Root);
    Ok(Ok(readings.swap_remove(typed.unwrap_or(0)).1))
}

/// The first variable on which two readings disagree. Only `first` may be all text.
///
/// The name is one of `typed` if possible, since `.env` may take a part of a value for a name.
fn first_difference<'a>(first: &'a VarFile, typed: &'a VarFile) -> Option<&'a String> {
    let agrees = |name: &str| match (first.members.get(name), typed.members.get(name)) {
        (Some(Value::String(text)), Some(value)) if first.is_text => spells(text, value),
        (one, other) => one == other,
    };
    typed.members.keys().chain(first.members.keys()).find(|name| !agrees(name))
}

/// Whether a text is a way to write a value.
fn spells(text: &str, value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::String(own) => own == text,
        Value::Bool(own) => text.parse() == Ok(*own),
        Value::Number(own) => text == own.to_string().as_str(),
        Value::Object(members) if members.contains_key(NUMBER) => value[SPELLING] == text,
        _ => collection(text).is_some_and(|own| own == *value),
    }
}
