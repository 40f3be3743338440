//! Reads a template into a value, with the location of each part.

use crate::report::Report;
use crate::{Limits, json, yaml};
use formwork_core_model::{
    Children, Diagnostic, Diagnostics, ErrorCode, Json, Path, SourceFile, SourceMap, SourceNode, SourceRange,
    Span,
};
use std::borrow::Cow;
use std::sync::Arc;

/// A JSON value and where each part of it stands.
#[derive(Clone, Debug)]
pub struct Document {
    /// The value.
    pub value: Json,
    /// Its spans.
    pub source: Arc<SourceMap>,
}

/// Reads JSON or YAML 1.2. `name` is the file's name in source locations.
///
/// A text that begins with `[`, or with `{` and then a double quote or a closing brace, is JSON;
/// any other is YAML.
///
/// # Errors
/// All errors that can be found at once, each with its location. To show them beside the text, render them with
/// [`text_only`].
pub fn parse(name: &str, bytes: &[u8], limits: &Limits) -> Result<Document, Diagnostics> {
    let most = limits.max_bytes.min(u32::MAX as usize - 1);
    if bytes.len() > most {
        let message = format!("The template has {} bytes; the limit is {most}", bytes.len());
        return Err(at_start(name, ErrorCode::InputTooLarge, message));
    }
    let text = decode(name, bytes)?;
    let mut source = SourceMap { files: vec![SourceFile::new(name, text)], root: SourceNode::default() };
    let mut report = Report::new(&source);
    let read = if looks_like_json(text) { json::read } else { yaml::read };
    let built = read(text, limits, &mut report);
    let built = if report.has_errors() { None } else { built };
    let Some(built) = built else { return Err(report.finish()) };
    if let Some(excess) = excess_resource(&built.value, &built.node, limits.max_resources) {
        let message = format!("The template has more than {} resources", limits.max_resources);
        let path = Path::of(["resources"]);
        report.push(excess, Diagnostic::error(ErrorCode::InputTooLarge, path, message));
        return Err(report.finish());
    }
    source.root = built.node;
    Ok(Document { value: built.value, source: Arc::new(source) })
}

/// Gives a value that came without a text of its own, inside a request, an indented JSON text, so
/// that everything in it has a place.
pub fn document_from_json(name: &str, value: &Json) -> Document {
    let (text, root) = json::write(value);
    let source = SourceMap { files: vec![SourceFile::new(name, text)], root };
    Document { value: value.clone(), source: Arc::new(source) }
}

/// A source map that has the text but no spans: enough to render what [`parse`] refused.
pub fn text_only(name: &str, bytes: &[u8]) -> SourceMap {
    let text: Cow<'_, str> = String::from_utf8_lossy(without_mark(bytes));
    SourceMap { files: vec![SourceFile::new(name, text)], root: SourceNode::default() }
}

/// Strips a UTF-8 byte order mark.
fn without_mark(bytes: &[u8]) -> &[u8] {
    bytes.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(bytes)
}

/// Decodes UTF-8 without its byte order mark. Other encodings and NUL bytes are errors.
fn decode<'b>(name: &str, bytes: &'b [u8]) -> Result<&'b str, Diagnostics> {
    let encoding = ErrorCode::InvalidEncoding;
    if let Some(other) = other_encoding(bytes) {
        return Err(at_start(name, encoding, format!("The template is {other}; save it as UTF-8")));
    }
    let bytes = without_mark(bytes);
    let text = std::str::from_utf8(bytes).map_err(|error| {
        let at = error.valid_up_to();
        let message = format!(
            "The byte 0x{:02X} is not UTF-8 (it may be Latin-1 or Windows-1252); save the file as UTF-8",
            bytes.get(at).copied().unwrap_or_default()
        );
        at_byte(name, bytes, at, message)
    })?;
    match text.find('\0') {
        None => Ok(text),
        Some(at) => Err(at_byte(name, bytes, at, "The template contains a NUL byte".to_owned())),
    }
}

/// The encoding that a byte order mark tells, if it is not UTF-8. UTF-16's little mark begins UTF-32's.
fn other_encoding(bytes: &[u8]) -> Option<&'static str> {
    if bytes.starts_with(b"\xFF\xFE\0\0") || bytes.starts_with(b"\0\0\xFE\xFF") {
        return Some("UTF-32");
    }
    (bytes.starts_with(b"\xFF\xFE") || bytes.starts_with(b"\xFE\xFF")).then_some("UTF-16")
}

/// An error at the start of the file.
fn at_start(name: &str, code: ErrorCode, message: String) -> Diagnostics {
    let place = SourceRange { file: name.into(), line: 1, column: 1, end_line: 1, end_column: 1 };
    one(Diagnostic::error(code, Path::root(), message).at(Some(place)))
}

/// An encoding error at a byte offset.
fn at_byte(name: &str, bytes: &[u8], at: usize, message: String) -> Diagnostics {
    let source = text_only(name, bytes);
    let place = source.resolve(crate::builder::to_span(at, at));
    one(Diagnostic::error(ErrorCode::InvalidEncoding, Path::root(), message).at(place))
}

fn one(diagnostic: Diagnostic) -> Diagnostics {
    let mut found = Diagnostics::default();
    found.push(diagnostic);
    found
}

/// Whether a text is meant as JSON, even if it is malformed. `{ key: …` with an unquoted key is YAML.
pub(crate) fn looks_like_json(text: &str) -> bool {
    let text = after_comments(text);
    if text.starts_with('[') {
        return true;
    }
    let Some(inside) = text.strip_prefix('{') else { return false };
    let inside = inside.trim_start();
    inside.is_empty() || inside.starts_with(['"', '}', ',', '/', '{', '['])
}

/// The text after leading white space and comments in the style of JavaScript.
fn after_comments(mut text: &str) -> &str {
    loop {
        text = text.trim_start();
        let line = text.strip_prefix("//").and_then(|rest| rest.split_once('\n'));
        let comment = line.or_else(|| text.strip_prefix("/*")?.split_once("*/"));
        let Some((_, rest)) = comment else { return text };
        text = rest;
    }
}

/// The first resource beyond the limit.
fn excess_resource(value: &Json, node: &SourceNode, most: usize) -> Option<Span> {
    let resources = value.get("resources")?.as_object()?;
    if resources.len() <= most {
        return None;
    }
    let Children::Object(top) = &node.children else { return Some(node.span) };
    let node = top.get("resources")?;
    let Children::Object(nodes) = &node.children else { return Some(node.span) };
    nodes.get_index(most).map(|(_, node)| node.key.unwrap_or(node.span))
}
