//! The errors and warnings about a template or a Pkl source, with their source locations, as they are sent to clients.

use formwork_model::{Diagnostic, SourceRange};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The file name that the server gives to a template which was sent in a request.
const TEMPLATE: &str = "template";

/// The result of a validation. The status is 200 even for an invalid template.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Validation {
    /// Whether the template may be deployed.
    pub valid: bool,
    /// The first hundred errors.
    pub errors: Vec<Detail>,
    /// The first hundred warnings.
    pub warnings: Vec<Detail>,
    /// The number of further errors and warnings that are not listed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left_out: Option<u64>,
}

/// One thing that is wrong. `path` and `message` are always there; the rest lets a client draw the
/// source, and each is there only where it is known.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(from = "SentDetail", into = "SentDetail")]
pub struct Detail {
    /// Where in the value (`resources.Bot.properties.nmae`).
    pub path: String,
    /// One sentence.
    pub message: String,
    /// The error code (`unknown-property`); `formwork explain` describes each.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    /// The file, where there are several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    /// The line in the template's text, from 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<u32>,
    /// The column, from 1, in characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub column: Option<u32>,
    /// The line of the end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end_line: Option<u32>,
    /// The column after the end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end_column: Option<u32>,
    /// How to fix it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
    /// Further facts, one line each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// Other places that belong to it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub related: Vec<RelatedPlace>,
}

/// The beginning of a note that holds a [`SourceLine`]. A field would break callers that construct a [`Detail`].
const SOURCE_LINE_NOTE: &str = "source line: ";

/// A part of a line of the template that was sent, with its secrets masked by the server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SourceLine {
    /// The line, from 1.
    pub line: u32,
    /// The column at which the part begins, from 1, in characters.
    pub column: u32,
    /// The part.
    pub text: String,
}

impl SourceLine {
    /// Reads the line that one of a [`Detail`]'s notes holds; `None` for a note that is meant for people.
    pub fn of_note(note: &str) -> Option<Self> {
        serde_json::from_str(note.strip_prefix(SOURCE_LINE_NOTE)?).ok()
    }
}

impl Detail {
    /// Returns the member `precise_code`, which may name a code of a newer server. In this struct it is one of the
    /// `notes`, as in a [`Diagnostic`].
    pub fn precise_code(&self) -> Option<&str> {
        self.notes.iter().find_map(|note| note.strip_prefix(Diagnostic::PRECISE_CODE_NOTE))
    }
}

/// A [`Detail`] as it is sent, with the precise code and the source lines in members of their own.
#[derive(Serialize, Deserialize)]
struct SentDetail {
    path: String,
    message: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    code: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    precise_code: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    file: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    line: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    column: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    end_line: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    end_column: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    hint: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    related: Vec<RelatedPlace>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    source_lines: Vec<SourceLine>,
}

impl From<Detail> for SentDetail {
    fn from(mut detail: Detail) -> Self {
        let precise_code = detail.precise_code().map(str::to_owned);
        detail.notes.retain(|note| !note.starts_with(Diagnostic::PRECISE_CODE_NOTE));
        let source_lines = detail.notes.iter().filter_map(|note| SourceLine::of_note(note)).collect();
        detail.notes.retain(|note| !note.starts_with(SOURCE_LINE_NOTE));
        let Detail { path, message, code, file, line, column, end_line, end_column, hint, notes, related } =
            detail;
        Self {
            path,
            message,
            code,
            precise_code,
            file,
            line,
            column,
            end_line,
            end_column,
            hint,
            notes,
            related,
            source_lines,
        }
    }
}

impl From<SentDetail> for Detail {
    fn from(mut sent: SentDetail) -> Self {
        sent.notes
            .extend(sent.precise_code.take().map(|code| format!("{}{code}", Diagnostic::PRECISE_CODE_NOTE)));
        let lines = sent.source_lines.iter();
        sent.notes.extend(lines.map(|line| format!("{SOURCE_LINE_NOTE}{}", serde_json::json!(line))));
        let SentDetail {
            path,
            message,
            code,
            file,
            line,
            column,
            end_line,
            end_column,
            hint,
            notes,
            related,
            ..
        } = sent;
        Self { path, message, code, file, line, column, end_line, end_column, hint, notes, related }
    }
}

/// Another place that a [`Detail`] speaks of.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RelatedPlace {
    /// A message about that place.
    pub message: String,
    /// Its location in the source.
    #[serde(flatten)]
    pub place: SourcePlace,
}

/// A place in a template's text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SourcePlace {
    /// The file, where there are several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    /// The line, from 1.
    pub line: u32,
    /// The column, from 1, in characters.
    pub column: u32,
    /// The line of the end.
    pub end_line: u32,
    /// The column after the end.
    pub end_column: u32,
}

impl From<&SourceRange> for SourcePlace {
    fn from(place: &SourceRange) -> Self {
        Self {
            file: named_file(place),
            line: place.line,
            column: place.column,
            end_line: place.end_line,
            end_column: place.end_column,
        }
    }
}

/// The file of a source location. `None` for a template that was sent in the request, whose name is only a placeholder.
fn named_file(place: &SourceRange) -> Option<String> {
    (&*place.file != TEMPLATE).then(|| place.file.to_string())
}

impl From<&Diagnostic> for Detail {
    fn from(diagnostic: &Diagnostic) -> Self {
        let place = diagnostic.place.as_ref();
        let related = diagnostic
            .related
            .iter()
            .map(|related| RelatedPlace { message: related.message.clone(), place: (&related.place).into() });
        Self {
            path: diagnostic.path.to_string(),
            message: diagnostic.message.clone(),
            code: Some(diagnostic.code.as_str().to_owned()),
            file: place.and_then(named_file),
            line: place.map(|place| place.line),
            column: place.map(|place| place.column),
            end_line: place.map(|place| place.end_line),
            end_column: place.map(|place| place.end_column),
            hint: diagnostic.hint.clone(),
            notes: diagnostic.notes.clone(),
            related: related.collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_model::{DiagnosticCode, ErrorCode, Path};
    use serde_json::json;

    #[test]
    fn a_precise_code_is_a_member_beside_the_released_code() {
        let diagnostic = Diagnostic::error(DiagnosticCode::AmbiguousName, Path::of(["a"]), "elsewhere");
        let mut expected = json!({ "path": "a", "message": "elsewhere", "code": "ambiguous-name" });
        assert_eq!(json!(Detail::from(&diagnostic)), expected);
        expected["precise_code"] = json!("wrong-cluster");
        assert_eq!(json!(Detail::from(&diagnostic.refined(ErrorCode::WrongCluster))), expected);
    }

    #[test]
    fn the_codes_of_a_newer_server_are_kept() {
        let sent =
            json!({ "path": "", "message": "m", "code": "new", "precise_code": "newer", "notes": ["n"] });
        let detail: Detail = serde_json::from_value(sent.clone()).expect("it parses");
        assert_eq!(detail.precise_code(), Some("newer"));
        assert_eq!(json!(detail), sent);
    }
}
