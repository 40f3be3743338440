//! The errors and warnings about a template or a Pkl source, with their source locations, as they are sent to clients.

use formwork_core_model::{Diagnostic, SourceRange};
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
pub struct Detail {
    /// Where in the value (`resources.Bot.properties.nmae`).
    pub path: String,
    /// One sentence.
    pub message: String,
    /// The error code (`unknown-property`); `formwork explain` describes each.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    /// A code that is more precise than `code`; `formwork explain` describes each.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub precise_code: Option<String>,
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
    /// Excerpts of the template with secrets masked by the server, for resource types whose secrets a client cannot identify.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(inline)]
    pub source_lines: Vec<SourceLine>,
}

/// A part of a line of the template that was sent, with its secrets masked by the server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SourceLine {
    /// The line, from 1.
    pub line: u32,
    /// The column at which the part begins, from 1, in characters.
    pub column: u32,
    /// The part.
    pub text: String,
}

impl Detail {
    /// Returns the precise code, which may be one that only a newer server knows.
    pub fn precise_code(&self) -> Option<&str> {
        self.precise_code.as_deref()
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
            precise_code: diagnostic.precise_code.map(|code| code.as_str().to_owned()),
            file: place.and_then(named_file),
            line: place.map(|place| place.line),
            column: place.map(|place| place.column),
            end_line: place.map(|place| place.end_line),
            end_column: place.map(|place| place.end_column),
            hint: diagnostic.hint.clone(),
            notes: diagnostic.notes.clone(),
            related: related.collect(),
            source_lines: Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_model::{ErrorCode, Path};
    use serde_json::json;

    #[test]
    fn a_precise_code_is_a_member_beside_the_broader_code() {
        let diagnostic = Diagnostic::error(ErrorCode::AmbiguousName, Path::of(["a"]), "elsewhere");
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
