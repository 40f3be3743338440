//! Errors and warnings with their source location and a suggested fix.

use crate::{DiagnosticCode, ErrorCode, Path, Related, Severity, SourceRange};
use serde::{Deserialize, Serialize};

/// One error or warning, with its source location.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Diagnostic {
    /// Error or warning.
    pub severity: Severity,
    /// The kind of problem.
    pub code: DiagnosticCode,
    /// One sentence, with names in backticks or quotes.
    pub message: String,
    /// Where in the value (`resources.Bot.properties.nmae`).
    pub path: Path,
    /// Where in the source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<SourceRange>,
    /// The likely fix ("did you mean `name`?"), shown under the source line.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
    /// Further facts (`allowed: a, b, c`), one line each. One of them may hold the [precise code](Self::refined).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// Other places that belong to it: the edges of a cycle, a first definition.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub related: Vec<Related>,
}

impl Diagnostic {
    /// The beginning of the note that holds a precise code. A field for it would break callers that construct this
    /// struct.
    pub const PRECISE_CODE_NOTE: &'static str = "precise code: ";

    /// An error.
    pub fn error(code: DiagnosticCode, path: Path, message: impl Into<String>) -> Self {
        Self::new(Severity::Error, code, path, message.into())
    }

    /// A warning.
    pub fn warning(code: DiagnosticCode, path: Path, message: impl Into<String>) -> Self {
        Self::new(Severity::Warning, code, path, message.into())
    }

    fn new(severity: Severity, code: DiagnosticCode, path: Path, message: String) -> Self {
        Self {
            severity,
            code,
            message: truncate_message(message),
            path,
            place: None,
            hint: None,
            notes: Vec::new(),
            related: Vec::new(),
        }
    }

    /// Sets the source location.
    #[must_use]
    pub fn at(mut self, place: Option<SourceRange>) -> Self {
        self.place = place;
        self
    }

    /// Sets the suggested fix.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// Adds a note.
    #[must_use]
    pub fn note(mut self, note: impl Into<String>) -> Self {
        self.notes.push(note.into());
        self
    }

    /// Adds a precise code, which must refine the diagnostic's `code`.
    #[must_use]
    pub fn refined(self, code: ErrorCode) -> Self {
        debug_assert_eq!(code.sent_as(), self.code.as_str(), "`{code}` refines another code");
        self.note(format!("{}{code}", Self::PRECISE_CODE_NOTE))
    }

    /// Returns the precise code, if it has one that this version knows.
    pub fn precise_code(&self) -> Option<ErrorCode> {
        self.notes.iter().find_map(|note| ErrorCode::parse(note.strip_prefix(Self::PRECISE_CODE_NOTE)?))
    }

    /// Returns the code to show to people: the precise one, or else `code`.
    pub fn shown_code(&self) -> &'static str {
        self.precise_code().map_or(self.code.as_str(), ErrorCode::as_str)
    }

    /// Returns the notes to show to people: all but the one that holds the precise code.
    pub fn shown_notes(&self) -> impl Iterator<Item = &str> {
        self.notes.iter().map(String::as_str).filter(|note| !note.starts_with(Self::PRECISE_CODE_NOTE))
    }

    /// Adds a related location. Does nothing if `place` is `None`.
    #[must_use]
    pub fn related(mut self, message: impl Into<String>, place: Option<SourceRange>) -> Self {
        self.related.extend(place.map(|place| Related { message: message.into(), place }));
        self
    }
}

/// The maximum length of a message in characters, so that quoting a huge input does not repeat all of it.
const MAX_MESSAGE_CHARS: usize = 1000;

fn truncate_message(mut message: String) -> String {
    if let Some((end, _)) = message.char_indices().nth(MAX_MESSAGE_CHARS) {
        message.truncate(end);
        message.push('…');
    }
    message
}

/// A bounded collection of diagnostics: the first hundred errors and the first hundred warnings, and how
/// many more there were.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Diagnostics {
    list: Vec<Diagnostic>,
    errors: usize,
    warnings: usize,
    left_out: usize,
}

impl Diagnostics {
    /// The most errors, and the most warnings, that are kept: nobody reads more at once.
    pub const MOST: usize = 100;

    /// Adds one; past the bound it is only counted. Warnings never keep an error out.
    pub fn push(&mut self, diagnostic: Diagnostic) {
        let count = match diagnostic.severity {
            Severity::Error => &mut self.errors,
            Severity::Warning => &mut self.warnings,
        };
        *count += 1;
        if *count <= Self::MOST {
            self.list.push(diagnostic);
        } else {
            self.left_out += 1;
        }
    }

    /// Whether there is an error among them.
    pub fn has_errors(&self) -> bool {
        self.errors > 0
    }

    /// How many errors, those left out included.
    pub fn error_count(&self) -> usize {
        self.errors
    }

    /// How many were left out.
    pub fn left_out(&self) -> usize {
        self.left_out
    }

    /// All that were kept, in the order they were found.
    pub fn iter(&self) -> std::slice::Iter<'_, Diagnostic> {
        self.list.iter()
    }

    /// The errors.
    pub fn errors(&self) -> impl Iterator<Item = &Diagnostic> {
        self.list.iter().filter(|diagnostic| diagnostic.severity == Severity::Error)
    }

    /// The warnings.
    pub fn warnings(&self) -> impl Iterator<Item = &Diagnostic> {
        self.list.iter().filter(|diagnostic| diagnostic.severity == Severity::Warning)
    }

    /// Gives each diagnostic that has no source location the one that `locate` returns.
    pub fn locate(&mut self, mut locate: impl FnMut(&Diagnostic) -> Option<SourceRange>) {
        for diagnostic in &mut self.list {
            if diagnostic.place.is_none() {
                diagnostic.place = locate(diagnostic);
            }
        }
    }
}

impl<'a> IntoIterator for &'a Diagnostics {
    type Item = &'a Diagnostic;
    type IntoIter = std::slice::Iter<'a, Diagnostic>;

    fn into_iter(self) -> Self::IntoIter {
        self.list.iter()
    }
}

impl Extend<Diagnostic> for Diagnostics {
    fn extend<I: IntoIterator<Item = Diagnostic>>(&mut self, diagnostics: I) {
        diagnostics.into_iter().for_each(|diagnostic| self.push(diagnostic));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_of_each_kind_are_kept_and_the_others_counted() {
        let mut found = Diagnostics::default();
        let one = |make: fn(DiagnosticCode, Path, String) -> Diagnostic, number: usize| {
            make(DiagnosticCode::InvalidValue, Path::root(), number.to_string())
        };
        found.extend((0..150).map(|number| one(Diagnostic::warning, number)));
        found.extend((0..120).map(|number| one(Diagnostic::error, number)));
        assert_eq!((found.warnings().count(), found.errors().count(), found.left_out()), (100, 100, 70));
        assert_eq!(found.error_count(), 120);
        assert_eq!(found.errors().last().map(|last| last.message.as_str()), Some("99"));
    }

    #[test]
    fn a_precise_code_is_shown_and_the_released_one_stays() {
        let plain =
            Diagnostic::error(DiagnosticCode::AmbiguousName, Path::root(), "elsewhere").note("a fact");
        let refined = plain.clone().refined(ErrorCode::WrongCluster);
        assert_eq!((refined.code, refined.shown_code()), (DiagnosticCode::AmbiguousName, "wrong-cluster"));
        assert_eq!(refined.shown_notes().collect::<Vec<_>>(), ["a fact"]);
        let newer = plain.note("precise code: from-a-newer-server");
        assert_eq!((newer.shown_code(), newer.shown_notes().count()), ("ambiguous-name", 1));
    }

    #[test]
    fn a_message_that_repeats_a_long_value_is_cut() {
        let message = format!("unknown node '{}'", "é".repeat(5000));
        let found = Diagnostic::error(DiagnosticCode::UnknownReference, Path::root(), message);
        assert_eq!(found.message.chars().count(), MAX_MESSAGE_CHARS + 1);
        assert!(found.message.ends_with("é…"));
    }
}
