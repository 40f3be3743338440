//! Reads a variable file (`--var-file`) in any of its five formats: Pkl, JSON, YAML, `.tfvars` and `.env`.
//!
//! The values may be secrets, so errors name only variables and lines. A number whose spelling JSON would lose is
//! `{"$number": 1.1, "$text": "1.10"}`, so that a string property gets it as it was written.

use super::host::FormaHost;
use super::var_readings::{self, Recipient};
use super::var_syntax::{Format, is_transient};
use crate::context::{Context, Notice};
use crate::env_file::EnvFile;
use crate::error::{EvalError, FileError, LoadError, UsageError};
use crate::{files, pipes, sops, variable_text};
use formwork_api::json::REQUEST_DEPTH;
use formwork_core_model::json::any_member;
use formwork_core_model::{
    Diagnostic, DiagnosticDetail, ErrorCode, Path as ValuePath, Segment, SourceFile, SourceMap, SourceNode,
    SourceRange,
};
use formwork_diagnostics::pasted_text_hint;
use formwork_formation::Limits;
use serde_json::{Map, Value, json};
use std::path::Path;
use std::sync::Arc;

pub(super) const NUMBER: &str = "$number";
pub(super) const SPELLING: &str = "$text";

/// The contents of a variable file.
#[derive(Default)]
pub(super) struct VarFile {
    pub(super) members: Map<String, Value>,
    /// Whether every value is text, which a property's type gives its meaning.
    pub(super) is_text: bool,
    pub(super) lines: Lines,
}

/// The positions of a file's values.
#[derive(Clone, Default)]
pub(super) enum Lines {
    #[default]
    Unknown,
    /// Those of every part of every value.
    Parsed(Arc<SourceMap>),
    /// The text of a file in which each variable begins a line.
    Text(Arc<str>),
}

impl Lines {
    /// The position of a part of the value of `key`, or else of the nearest part around it.
    pub(super) fn place(&self, file: &Path, key: &str, within: &ValuePath) -> Option<SourceRange> {
        let (line, column) = match self {
            Self::Unknown => return None,
            Self::Parsed(source) => source
                .key_place(&ValuePath::of([key]).join(within))
                .map(|place| (place.line, place.column))?,
            Self::Text(text) => {
                let sets = |line: &str| {
                    let rest = line.trim_start().trim_start_matches("export ").trim_start().strip_prefix(key);
                    rest.is_some_and(|rest| rest.trim_start().starts_with(['=', '{', ':']))
                };
                ((1..).zip(text.lines()).filter(|(_, line)| sets(line)).last()?.0, 1)
            }
        };
        Some(SourceRange {
            file: file.display().to_string().into(),
            line,
            column,
            end_line: line,
            end_column: column,
        })
    }
}

/// Reads a file, or its draft, in the format that its name gives. That of a pipe without such a name is told by its text.
pub(super) fn read(context: &Context, path: &Path, draft: Option<&SourceFile>) -> Result<VarFile, LoadError> {
    read_for(Recipient::Forma, context, path, draft)
}

fn read_for(
    recipient: Recipient,
    context: &Context,
    path: &Path,
    draft: Option<&SourceFile>,
) -> Result<VarFile, LoadError> {
    let named = Format::of_name(path);
    let is_transient = is_transient(path);
    let unknown_format = || UsageError::VarFileFormat { path: path.to_owned() }.into();
    let is_unknown = named.is_none() && !is_transient;
    if is_unknown && !path.is_file() {
        return Err(unknown_format());
    }
    // This comes first for a file such as `secrets.enc`, whose error should say how to decrypt it.
    let text =
        draft.map_or_else(|| variable_text::read(context, path), |draft| Ok(draft.text.to_string()))?;
    if is_unknown {
        return Err(unknown_format());
    }
    let parse = |format: Format, text: &str| -> Result<Result<VarFile, String>, LoadError> {
        let parsed = match format {
            Format::Pkl => from_pkl(context, path, text, draft)?,
            Format::Json => from_json(text),
            Format::Yaml => from_yaml(text),
            Format::Tfvars => from_tfvars(text),
            Format::Env => from_env(text),
        };
        Ok(parsed.map_err(|problem| with_hint(problem, text, format)))
    };
    let parsed = match named.map(|format| (format, text.as_str())).or_else(|| Format::declared(&text)) {
        Some((format, text)) => parse(format, text)?,
        None => var_readings::only_reading(&text, recipient, &parse)?,
    };
    let file = parsed.map_err(|problem| FileError::invalid(path, problem))?;
    if file.is_text {
        for warning in EnvFile::parse(&text).unwrap_or_default().warnings(|_| true) {
            context.notify(Notice::SuspectVariable(&warning));
        }
    }
    if let Some((name, _)) = file.members.iter().find(|(_, value)| sops::has_stray_ciphertext(value)) {
        let problem = format!(
            "`{name}` is encrypted with SOPS, but the file lacks the metadata that decrypts it. Pass the file that \
             it is from, with `--var-file <(sops -d FILE)`"
        );
        return Err(FileError::invalid(path, problem).into());
    }
    // `{}` says that no variables are meant.
    if file.members.is_empty() && !text.lines().any(|line| line.trim_start().starts_with('{')) {
        if is_transient {
            return Err(pipes::no_variables(path).into());
        }
        context.notify(Notice::EmptyVariables(path));
    }
    Ok(file)
}

/// The values of a file as plain JSON; `None` for a `.tfvars` file, which Terraform reads itself.
///
/// # Errors
/// The file cannot be read, or is malformed.
pub fn values_for_root(context: &Context, path: &Path) -> Result<Option<Map<String, Value>>, LoadError> {
    fn drop_spellings(value: &mut Value) {
        match value {
            Value::Object(members) if members.contains_key(NUMBER) => *value = members[NUMBER].clone(),
            Value::Object(members) => members.values_mut().for_each(drop_spellings),
            Value::Array(items) => items.iter_mut().for_each(drop_spellings),
            _ => {}
        }
    }
    if Format::of_name(path) == Some(Format::Tfvars) {
        return Ok(None);
    }
    // A Pkl file that reads a root would read itself again.
    let context = Context { describe_root: None, ..context.clone() };
    let mut members = read_for(Recipient::Root, &context, path, None)?.members;
    members.values_mut().for_each(drop_spellings);
    Ok(Some(members))
}

/// Appends a hint about pasted text, such as a code fence, to a parse error that does not already name that mistake.
fn with_hint(problem: String, text: &str, format: Format) -> String {
    let is_named = format == Format::Json && files::json_error_names_pasted_text(text, REQUEST_DEPTH);
    match pasted_text_hint(text) {
        // The other readers may have added the same hint.
        Some(hint) if !is_named && !problem.contains(&hint) => format!("{problem}; {hint}"),
        _ => problem,
    }
}

/// Reads a list or an object that is given as text: in JSON, in Terraform's syntax or as a YAML flow collection.
pub(super) fn collection(text: &str) -> Option<Value> {
    if !text.trim_start().starts_with(['[', '{']) {
        return None;
    }
    let read = |text: &str| parsed(text).ok().map(|(value, _)| value);
    if files::json_text(text, REQUEST_DEPTH).is_ok() {
        return read(text);
    }
    // YAML comes first because it keeps unquoted text as it is: in Terraform's syntax `2024-01-01` is a subtraction.
    // The marker keeps the reader from taking a leading bracket for JSON.
    let as_yaml = read(&format!("---\n{text}")).filter(|value| !has_assignment(value));
    as_yaml.or_else(|| formwork_forma::tfvars::value(text))
}

/// Whether YAML took one of Terraform's assignments, such as `{a = b}`, for a key without a value.
fn has_assignment(value: &Value) -> bool {
    any_member(value, &|key, member| key.contains('=') || key.contains(':') && member.is_null())
}

/// Reads a `.json` file, which may be empty. The reader of YAML keeps the lines and the spellings of numbers.
fn from_json(text: &str) -> Result<VarFile, String> {
    if !text.trim().is_empty() {
        files::json_text(text, REQUEST_DEPTH).map_err(|problem| format!("it is not JSON: {problem}"))?;
    }
    from_yaml(text)
}

fn from_yaml(text: &str) -> Result<VarFile, String> {
    if text.lines().map(str::trim).all(|line| line.is_empty() || line == "---" || line.starts_with('#')) {
        return Ok(VarFile::default());
    }
    let (Value::Object(mut members), source) = parsed(text)? else {
        return Err("it must be a mapping from names to values".to_owned());
    };
    members.retain(|name, _| name != "$schema");
    Ok(VarFile { members, is_text: false, lines: Lines::Parsed(source) })
}

/// Parses YAML or JSON with the template reader, and returns the value with its source positions.
fn parsed(text: &str) -> Result<(Value, Arc<SourceMap>), String> {
    let limits = Limits { max_resources: usize::MAX, ..Limits::default() };
    let mut document = formwork_formation::parse("", text.as_bytes(), &limits)
        .map_err(|found| found.errors().next().map_or_default(yaml_problem))?;
    keep_spellings(&mut document.value, &document.source.root, text);
    Ok((document.value, document.source))
}

/// Rewords an error of the template reader, which may quote a value.
fn yaml_problem(error: &Diagnostic) -> String {
    let message = error.message.as_str();
    let problem = match error.code {
        ErrorCode::DuplicateKey => message.to_owned(),
        ErrorCode::WrongType => "this value cannot be read as it is written; put it in quotes".to_owned(),
        ErrorCode::UnsupportedYaml if error.detail == Some(DiagnosticDetail::YamlTag) => {
            "YAML tags are not supported; put a value that begins with `!` in quotes".to_owned()
        }
        _ => {
            // Cut off the quoted input. If a quotation of more than two bytes remains, drop the whole message.
            let unquoted = message.split(", found `").next().unwrap_or_default();
            let unquoted = if unquoted.contains('`') { unquoted.split(": `").next() } else { Some(unquoted) };
            let unquoted =
                unquoted.filter(|text| text.split('`').skip(1).step_by(2).all(|quoted| quoted.len() <= 2));
            unquoted
                .unwrap_or("syntax error")
                .replace("This is not", "it is not")
                .replace("template", "variable file")
        }
    };
    match &error.place {
        Some(place) => format!("line {}, column {}: {problem}", place.line, place.column),
        None => problem,
    }
}

/// Replaces each number that is not a plainly written integer with an object that also has its spelling in `text`.
fn keep_spellings(value: &mut Value, node: &SourceNode, text: &str) {
    let within = |segment: Segment, part: &mut Value| {
        if let Some(node) = node.child(&segment) {
            keep_spellings(part, node, text);
        }
    };
    match value {
        Value::Array(items) => {
            for (at, item) in items.iter_mut().enumerate() {
                within(Segment::Index(at), item);
            }
        }
        Value::Object(members) => {
            for (key, member) in members {
                within(Segment::Key(key.as_str().into()), member);
            }
        }
        Value::Number(number) => {
            let written = text.get(node.span.start as usize..node.span.end as usize);
            // An alias has the position of its own name.
            let written = written.filter(|text| {
                text.starts_with(|first: char| first.is_ascii_digit() || "+-.".contains(first))
            });
            let canonical = number.to_string();
            if !number.is_i64() || written.is_some_and(|written| written != canonical) {
                *value = json!({ NUMBER: number, SPELLING: written.unwrap_or(&canonical) });
            }
        }
        _ => {}
    }
}

fn from_tfvars(text: &str) -> Result<VarFile, String> {
    let (members, source) = formwork_forma::tfvars::located(text)?;
    Ok(VarFile { members, is_text: false, lines: Lines::Parsed(Arc::new(source)) })
}

fn from_env(text: &str) -> Result<VarFile, String> {
    let file = EnvFile::parse(text).map_err(|error| error.to_string())?;
    let members = file.variables().map(|(name, value)| (name.to_owned(), value.into())).collect();
    Ok(VarFile { members, is_text: true, lines: Lines::Text(text.into()) })
}

/// Evaluates a Pkl variable file. The outer error is about the file's project, and the inner one about the file.
fn from_pkl(
    context: &Context,
    path: &Path,
    text: &str,
    draft: Option<&SourceFile>,
) -> Result<Result<VarFile, String>, LoadError> {
    // The text of a pipe has no directory, so its imports are relative to the working directory.
    let is_transient = is_transient(path);
    let path = if is_transient { Path::new("-") } else { path };
    let host = if is_transient {
        FormaHost::of_text(context, path, text)?
    } else {
        FormaHost::new(context, path, &[], "eval", "none")?
    };
    host.set_drafts(draft);
    match host.values(path) {
        Ok(members) => Ok(Ok(VarFile { members, is_text: false, lines: Lines::Text(text.into()) })),
        Err(EvalError::Evaluation(error)) => Ok(Err(pkl_problem(path, &error))),
        Err(other) => Err(other.into()),
    }
}

/// Describes a Pkl error without its excerpts, and without the parts of its message that may be values.
fn pkl_problem(path: &Path, error: &pkl_core::DetailedError) -> String {
    let first = error.message.lines().next().unwrap_or_default().trim_end_matches('.');
    let problem = match error.code {
        pkl_core::ErrorCode::NotFound
        | pkl_core::ErrorCode::ConstraintViolated
        | pkl_core::ErrorCode::UndefinedValue
        | pkl_core::ErrorCode::LimitExceeded => first,
        pkl_core::ErrorCode::TypeMismatch => first.split(", but got").next().unwrap_or_default(),
        pkl_core::ErrorCode::Syntax => "it is not valid Pkl",
        pkl_core::ErrorCode::UnknownProperty => "a name is not defined; a string needs quotes",
        _ => "it cannot be evaluated",
    };
    let is_own = |place: &&pkl_core::SourcePlace| {
        pkl_core::reader::file_path(&place.uri).is_some_and(|file| file.file_name() == path.file_name())
    };
    let place = error.trace.iter().map(|frame| &frame.place).find(is_own);
    let place = place.map_or_default(|place| format!("line {}, column {}: ", place.line, place.column));
    format!("{place}{problem} (`formwork pkl eval {}` shows the whole error)", path.display())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members(file: Result<VarFile, String>) -> Result<Value, String> {
        file.map(|file| Value::Object(file.members))
    }

    #[test]
    fn numbers_keep_their_spelling_at_any_depth() {
        let read = members(from_yaml("version: 1.10\nfiles: [{ mode: 0644 }]\ncount: 3\ncountry: no\n"));
        let expected = json!({
            "version": { "$number": 1.1, "$text": "1.10" },
            "files": [{ "mode": { "$number": 644, "$text": "0644" } }],
            "count": 3,
            "country": "no",
        });
        assert_eq!(read, Ok(expected));
        assert_eq!(members(from_yaml("# nothing yet\n")), Ok(json!({})));
    }

    fn piped(text: &str, recipient: Recipient) -> Result<Value, String> {
        let parse = |format: Format, text: &str| -> Result<Result<VarFile, String>, LoadError> {
            Ok(match format {
                Format::Env => from_env(text),
                Format::Tfvars => from_tfvars(text),
                _ => Err("it is malformed".to_owned()),
            })
        };
        members(var_readings::only_reading(text, recipient, &parse).expect("no project is read"))
    }

    #[test]
    fn a_text_of_several_formats_is_used_only_if_they_agree() {
        for (text, in_forma, in_root) in [
            ("a=x", json!("x"), json!("x")),
            ("a=2", json!("2"), json!(2)),
            (r#"a=["x","y"]"#, json!(r#"["x","y"]"#), json!(["x", "y"])),
            ("a=[\n\"x\",\n\"y\"]", json!(["x", "y"]), json!(["x", "y"])),
        ] {
            assert_eq!(piped(text, Recipient::Forma), Ok(json!({ "a": in_forma })), "{text}");
            assert_eq!(piped(text, Recipient::Root), Ok(json!({ "a": in_root })), "{text}");
        }
        for (text, expected) in [
            (r#"a="canary-$${x}""#, "`a` has one value as env and another as tfvars"),
            ("a=null", "`a` has one value as env and another as tfvars"),
            ("a=15.10", "Begin the text with `# format: env` or `# format: tfvars`"),
            ("a=1\ncanary", "line 2: expected `KEY=value`. It was read as env"),
        ] {
            let problem = piped(text, Recipient::Forma).expect_err("it has no single reading");
            assert!(problem.contains(expected) && !problem.contains("canary"), "{problem}");
        }
    }

    #[test]
    fn a_collection_is_json_terraform_or_yaml() {
        for text in [r#"{"a": ["b", 1]}"#, r#"{ a = ["b", 1,] }"#, "{a: [b, 1]}", r#"{a:["b",1]}"#] {
            assert_eq!(collection(text), Some(json!({ "a": ["b", 1] })), "{text}");
        }
        assert_eq!(collection("[a, eu-west-1a]"), Some(json!(["a", "eu-west-1a"])));
        assert_eq!(
            collection("[2024-01-01, 80-90, 10/5, k=v]"),
            Some(json!(["2024-01-01", "80-90", "10/5", "k=v"]))
        );
        assert_eq!(collection("[1.10]"), Some(json!([{ "$number": 1.1, "$text": "1.10" }])));
        for text in ["a,b", "{a=b}", "[\"a\"", "[1]\nw = 2"] {
            assert_eq!(collection(text), None, "{text}");
        }
    }

    #[test]
    fn a_syntax_error_names_its_line_but_no_value() {
        for problem in [
            from_yaml("a: 1\nb: \"canary\" x\n"),
            from_yaml("a: 1\nb: !canary\n"),
            from_yaml("a: 1\nb: *canary\n"),
            from_yaml("a: 1\nb: !!int canary\n"),
            from_yaml("{\"a\": 1,\n\"b\": canary}"),
            from_json("{\"a\": 1,\n\"b\": \"canary\" \"c\"}"),
            from_tfvars("a = 1\nb = \"canary\" x\n"),
            from_tfvars("a = 1\nb = canary!\n"),
            from_env("A=1\ncanary\n"),
        ] {
            let problem = members(problem).expect_err("it is malformed");
            assert!(problem.contains("line 2") && !problem.contains("canary"), "{problem}");
        }
    }
}
