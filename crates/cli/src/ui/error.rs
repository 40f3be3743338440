//! Errors as text: the message, the source location and a hint.

use crate::error::{CommandError, PklError, SourceText};
use crate::ui::style::Styles;
use crate::ui::{json, say, text};
use formwork_api::{ApiError, Detail, ErrorDetail, RelatedPlace, SourceLine, SourcePlace};
use formwork_client::error::EvalError;
use formwork_core_model::{
    Diagnostic, Diagnostics, ErrorCode, Path, Segment, Severity, SourceFile, SourceMap, SourceRange,
};
use formwork_diagnostics::{Color, render_human};
use formwork_forma::without_encoding;
use formwork_formation::redacted_source;
use formwork_platform::Platform;
use owo_colors::OwoColorize as _;
use serde_json::Value;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::error::Error;

/// Prints an error and its causes on stderr. For a script, an error response from the server is printed as JSON, after
/// its source locations in the template.
pub(crate) fn print(error: &CommandError) {
    match error {
        CommandError::Api { error, source_text } => print_response(error, source_text.as_ref()),
        CommandError::Refused { error, map } => print_refusal(error, map),
        CommandError::Forma { diagnostics, map } | CommandError::Encoding { diagnostics, map } => {
            print_diagnostics(diagnostics, map);
        }
        CommandError::Pkl(PklError::Eval(EvalError::Evaluation(error))) => print_evaluation(error),
        // The error may lie in a module that several formae import.
        CommandError::ListedForma { file, error } => {
            print(error);
            return say(format_args!("note: the listed forma is `{}`", text::lines(file)));
        }
        error => print_causes(error),
    }
    print_hint(error.hint().as_deref());
}

fn print_hint(hint: Option<&str>) {
    if let Some(hint) = hint {
        say(format_args!(
            "{}: {}",
            "hint".style(Styles::new().active),
            text::lines(&crate::ui::hint::with_profile(hint))
        ));
    }
}

/// Prints the error for one of several inputs of a `pkl` command.
pub(crate) fn print_pkl(error: &PklError) {
    match error {
        PklError::Eval(EvalError::Evaluation(error)) => print_evaluation(error),
        error => print_causes(error),
    }
    print_hint(error.hint());
}

/// Prints why a module can't be evaluated, in the form that Pkl's users know.
fn print_evaluation(error: &pkl_core::DetailedError) {
    let heading = "–– Pkl Error ––".style(Styles::new().error);
    let message = without_opaque_text(error.to_string().trim_end());
    say(format_args!("{heading}\n{}", text::lines(&message)));
}

/// An evaluation error without the encoded values in its strings, and with each line ended before the text of a
/// `formae.Value`. Any of those may be opaque, since a long one is printed without its visibility.
pub(crate) fn without_opaque_text(error: &str) -> String {
    // As an object, also after `toDynamic()`, and after `toMap()`.
    const LEADS: [&str; 2] = ["{ $value = ", "(\"$value\", "];
    let cut = |line: &str| match LEADS.iter().filter_map(|lead| Some(line.find(lead)? + lead.len())).min() {
        Some(end) => format!("{}…", &line[..end]),
        None => line.to_owned(),
    };
    without_encoding(error).split('\n').map(cut).collect::<Vec<_>>().join("\n")
}

/// Prints all syntax errors of a Pkl file, each with its line.
pub(crate) fn print_syntax(name: &str, source: &str, diagnostics: &[pkl_parser::Diagnostic]) {
    for diagnostic in diagnostics {
        let before = source.get(..diagnostic.span.start as usize).unwrap_or(source);
        let line = before.matches('\n').count() + 1;
        let lead = before.rsplit('\n').next().unwrap_or_default();
        let shown = source.lines().nth(line - 1).unwrap_or_default();
        let marked = diagnostic.span.text(source).lines().next().unwrap_or_default();
        // `repeat` rather than a format width, which is limited to 65,535. A line can be longer.
        let margin = " ".repeat(text::columns(lead) + line.to_string().len() + 3);
        let caret = "^".repeat(text::columns(marked).max(1));
        let heading = "error".style(Styles::new().error);
        let column = lead.chars().count() + 1;
        say(format_args!(
            "{heading}: {}\n  --> {}:{line}:{column}\n{line} | {}\n{margin}{caret}",
            text::lines(&diagnostic.message),
            text::lines(name),
            text::lines(shown),
        ));
        print_hint(diagnostic.hint.as_deref());
    }
}

/// Prints an error response: its details with their source lines, then the rest as text, or as JSON for a script.
fn print_response(error: &ApiError, source: Option<&SourceText>) {
    let details = error.body.known_meta().details;
    print_details(&details, Severity::Error, source);
    if !super::machine::is_stderr_json() {
        print_summary(error);
        print_facts(error);
        for body in other_refusals(&error.body) {
            print_response(&ApiError { status: error.status, body }, source);
        }
        return;
    }
    let mut body = serde_json::json!({ "status": error.status, "error": error.body });
    if !details.is_empty()
        && let Some(meta) = body["error"]["meta"].as_object_mut()
    {
        // The details have been printed above, with their source lines.
        meta.shift_remove("details");
        meta.shift_remove("refusal");
    }
    say(format_args!("{}", json::pretty(&body)));
}

/// Prints the server's rejection of a forma, with its source locations and without JSON.
fn print_refusal(error: &ApiError, map: &SourceMap) {
    print_details_in(&error.body.known_meta().details, Severity::Error, map);
    print_summary(error);
    for body in other_refusals(&error.body) {
        print_refusal(&ApiError { status: error.status, body }, map);
    }
}

/// The further obstacles that the rejection of a plan lists.
pub(crate) fn other_refusals(error: &ErrorDetail) -> impl Iterator<Item = ErrorDetail> {
    let listed = error.meta.as_ref().and_then(|meta| meta["other_refusals"].as_array());
    listed.into_iter().flatten().filter_map(|body| serde_json::from_value(body.clone()).ok())
}

/// Prints the members of a rejection's `meta` that no other line shows, and each item of a list on a line of its own.
fn print_facts(error: &ApiError) {
    let meta = error.body.meta.as_ref().and_then(Value::as_object).into_iter().flatten();
    let meta = meta.filter(|(name, _)| *name != "failures" || undeleted(error).is_empty());
    for (name, value) in meta.filter(|(name, _)| {
        !["details", "dependents", "other_refusals", "precise_code", "refusal"].contains(&name.as_str())
    }) {
        for item in value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice) {
            say(format_args!("  {}: {}", text::lines(&name.replace('_', " ")), text::lines(&in_words(item))));
        }
    }
}

/// A JSON value as comma-separated text, without quotes or brackets.
fn in_words(value: &Value) -> String {
    let parts: Vec<String> = match value {
        Value::String(text) => return text.clone(),
        Value::Array(items) => items.iter().map(in_words).collect(),
        Value::Object(members) => {
            members.iter().map(|(name, member)| format!("{name} {}", in_words(member))).collect()
        }
        other => return other.to_string(),
    };
    parts.join(", ")
}

/// The resources that a destroy cannot delete, each with its cause.
fn undeleted(error: &ApiError) -> &[Value] {
    if error.body.code != "FORMATION_DELETE_FAILED" {
        return &[];
    }
    error.body.meta.as_ref().and_then(|meta| meta["failures"].as_array()).map_or(&[], Vec::as_slice)
}

/// Prints a rejection's code and message, unless its details have said it all, and the resources that it lists.
fn print_summary(error: &ApiError) {
    let meta = error.body.known_meta();
    if meta.details.is_empty() {
        let heading = "error".style(Styles::new().error);
        say(format_args!(
            "{heading}: {}: {}",
            text::lines(&error.body.code),
            text::lines(&crate::ui::hint::with_profile(&error.body.message))
        ));
        // Scripts search the line above for the code, so a precise one gets a line of its own.
        if error.body.shown_code() != error.body.code {
            say(format_args!("  explain: formwork explain {}", text::lines(error.body.shown_code())));
        }
    }
    for failure in undeleted(error) {
        let member = |name: &str| failure[name].as_str().unwrap_or_default();
        say(format_args!("  {}: {}", text::lines(member("logical_id")), text::lines(member("error"))));
    }
    if undeleted(error).iter().any(|failure| failure["resource_type"] == "agent") {
        print_hint(Some(
            "delete an agent and its history with `formwork delete-agent ID --force`, or keep it: apply it with \
             `deletion_policy: retain` first",
        ));
    }
    for dependent in &meta.dependents {
        say(format_args!(
            "  dependent: {} {} in the stack {}",
            text::lines(&dependent.type_name),
            text::lines(&dependent.label),
            text::lines(&dependent.stack)
        ));
    }
}

/// Prints the details of a response, with the lines of the files that they name.
pub(crate) fn print_details_in(details: &[Detail], severity: Severity, map: &SourceMap) {
    let map = overlaid(map, details);
    for detail in details {
        print_diagnostic(&diagnostic(detail, severity, None), &map);
    }
}

fn print_causes(error: &(dyn Error + 'static)) {
    let error = formwork_store::Obstacle::behind(error).map_or(error, |obstacle| obstacle);
    say(format_args!("{}: {}", "error".style(Styles::new().error), text::lines(&error.to_string())));
    let mut cause = error.source();
    while let Some(error) = cause {
        say(format_args!("  caused by: {}", text::lines(&error.to_string())));
        cause = error.source();
    }
}

/// Prints the details of a response, with the lines of the template that was sent.
pub(crate) fn print_details(details: &[Detail], severity: Severity, source: Option<&SourceText>) {
    if details.is_empty() {
        return;
    }
    let masked = |source: &SourceText| redacted_source(&source.text, &*Platform::catalog()).into_owned();
    let files = source.map(|source| SourceFile::new(source.name.as_str(), masked(source)));
    let map = SourceMap { files: files.into_iter().collect(), ..SourceMap::default() };
    let map = overlaid(&map, details);
    for detail in details {
        print_diagnostic(&diagnostic(detail, severity, source), &map);
    }
}

/// Prints diagnostics with their source locations.
pub(crate) fn print_diagnostics(found: &Diagnostics, map: &SourceMap) {
    found.iter().for_each(|diagnostic| print_diagnostic(diagnostic, map));
}

fn print_diagnostic(diagnostic: &Diagnostic, source: &SourceMap) {
    let color = if crate::ui::style::stderr_is_coloured() { Color::Always } else { Color::Never };
    let message = without_encoding(&diagnostic.message).into_owned();
    let diagnostic = Diagnostic { message, ..diagnostic.clone() };
    let diagnostic = for_people(diagnostic, source, text::terminal_width(std::io::stderr()));
    say(format_args!("{}\n", render_human(&diagnostic, source, color).trim_end_matches('\n')));
}

/// Drops a path that names a flag and no place in the code, and moves a hint that does not fit beside its underline to a
/// line of its own.
fn for_people(mut diagnostic: Diagnostic, source: &SourceMap, width: Option<usize>) -> Diagnostic {
    if diagnostic.code == ErrorCode::DriftedDiagnostic && diagnostic.path.to_string() == "Force" {
        diagnostic.path = Path::root();
    }
    // The renderer shortens notes only while there is a hint.
    let Some(width) = width.filter(|_| diagnostic.notes.is_empty()) else { return diagnostic };
    let plain = render_human(&diagnostic, source, Color::Never);
    let is_underline = |line: &str| line.trim_start_matches([' ', '|']).starts_with('^');
    if plain.lines().any(|line| is_underline(line) && text::columns(line) > width)
        && let Some(hint) = diagnostic.hint.take()
    {
        diagnostic.notes.push(format!("hint: {hint}"));
    }
    diagnostic
}

/// Converts a detail of a server's response to a diagnostic that can be rendered with its source line.
pub(crate) fn diagnostic(detail: &Detail, severity: Severity, source: Option<&SourceText>) -> Diagnostic {
    let code =
        detail.code.as_deref().and_then(ErrorCode::parse_diagnostic).unwrap_or(ErrorCode::InvalidTemplate);
    let key = (!detail.path.is_empty()).then(|| Segment::Key(detail.path.clone().into()));
    let path: Path = key.into_iter().collect();
    let message = crate::ui::hint::with_profile(&detail.message);
    let mut diagnostic = match severity {
        Severity::Error => Diagnostic::error(code, path, message),
        Severity::Warning => Diagnostic::warning(code, path, message),
    };
    diagnostic.place = location(detail).and_then(|location| place(&location, source));
    diagnostic.hint = detail.hint.as_deref().map(crate::ui::hint::with_profile);
    diagnostic.notes.clone_from(&detail.notes);
    diagnostic.precise_code = detail.precise_code().and_then(ErrorCode::parse);
    for RelatedPlace { message, place: location } in &detail.related {
        diagnostic = diagnostic.related(message.as_str(), place(location, source));
    }
    diagnostic
}

/// The location of a detail. Without an end, it is one character long.
fn location(detail: &Detail) -> Option<SourcePlace> {
    let line = detail.line?;
    let column = detail.column?;
    let end_line = detail.end_line.unwrap_or(line);
    let end_column = detail.end_column.unwrap_or(column.saturating_add(1));
    Some(SourcePlace { file: detail.file.clone(), line, column, end_line, end_column })
}

/// A location in the file that it names, or else in the template that was sent.
fn place(location: &SourcePlace, source: Option<&SourceText>) -> Option<SourceRange> {
    let SourcePlace { ref file, line, column, end_line, end_column } = *location;
    let file = file.as_deref().or(source.map(|source| source.name.as_str()))?;
    Some(SourceRange { file: file.into(), line, column, end_line, end_column })
}

/// The template with the source lines of these details.
///
/// The client masks every property of the types that it does not know. The server knows those types, so it sends the
/// lines of an error with its own, narrower masking, and they are laid over the client's masks.
fn overlaid<'m>(map: &'m SourceMap, details: &[Detail]) -> Cow<'m, SourceMap> {
    let mut parts: BTreeMap<u32, Vec<&SourceLine>> = BTreeMap::new();
    for part in details.iter().flat_map(|detail| &detail.source_lines) {
        parts.entry(part.line).or_default().push(part);
    }
    let [file] = map.files.as_slice() else { return Cow::Borrowed(map) };
    if parts.is_empty() {
        return Cow::Borrowed(map);
    }
    let mut text = String::with_capacity(file.text.len());
    for (line, number) in file.text.split_inclusive('\n').zip(1..) {
        let Some(parts) = parts.get(&number) else {
            text.push_str(line);
            continue;
        };
        let mut letters: Vec<char> = line.chars().collect();
        for part in parts {
            let places = letters.iter_mut().skip(part.column.saturating_sub(1) as usize);
            // Only masks are replaced, so the server cannot change the user's text.
            for (place, letter) in places.zip(part.text.chars()) {
                if *place == '*' && letter != '\n' {
                    *place = letter;
                }
            }
        }
        text.extend(letters);
    }
    Cow::Owned(SourceMap { files: vec![SourceFile::new(file.name.clone(), text)], ..SourceMap::default() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_path_of_a_flag_is_dropped_and_a_long_hint_gets_its_own_line() {
        let source = SourceMap { files: vec![SourceFile::new("a.pkl", "a = 1")], ..SourceMap::default() };
        let shown = |diagnostic: &Diagnostic, width| {
            render_human(&for_people(diagnostic.clone(), &source, width), &source, Color::Never)
        };
        let mut warning =
            Diagnostic::warning(ErrorCode::DriftedDiagnostic, Path::of(["Force"]), "drift".to_owned());
        assert!(!shown(&warning, None).contains("Force"));

        warning.hint = Some("an edit keeps it".to_owned());
        warning.place =
            Some(SourceRange { file: "a.pkl".into(), line: 1, column: 5, end_line: 1, end_column: 6 });
        assert!(shown(&warning, Some(80)).contains("^ an edit keeps it"));
        assert!(shown(&warning, Some(20)).contains("^\n  = hint: an edit keeps it"));
    }
}
