//! Errors and warnings with their source location and a suggested fix.

use crate::{
    DiagnosticDetail, ErrorCode, Label, Path, Related, RowId, RowRef, Segment, Severity, SourceRange,
    StackId, Step, TypeName,
};
use serde::{Deserialize, Serialize};

/// One error or warning.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "StoredDiagnostic")]
pub struct Diagnostic {
    /// Error or warning.
    pub severity: Severity,
    /// The code that scripts match on.
    pub code: ErrorCode,
    /// The code that [refines](Self::refined) `code`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub precise_code: Option<ErrorCode>,
    /// One sentence, with names in backticks or quotes.
    pub message: String,
    /// Where in the value (`resources.Bot.properties.nmae`).
    pub path: Path,
    /// Where in the source.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub place: Option<SourceRange>,
    /// The likely fix ("did you mean `name`?"), shown under the place.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
    /// Further facts (`allowed: a, b, c`), one line each.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// Other places that belong to it: the edges of a cycle, a first definition.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub related: Vec<Related>,
    /// The facts that other code acts on. They are not stored.
    #[serde(skip)]
    pub detail: Option<DiagnosticDetail>,
    /// The resource that it is about.
    #[serde(skip)]
    pub subject: Option<Box<Subject>>,
}

impl Diagnostic {
    /// An error.
    pub fn error(code: ErrorCode, path: Path, message: impl Into<String>) -> Self {
        Self::new(Severity::Error, code, path, message.into())
    }

    /// A warning.
    pub fn warning(code: ErrorCode, path: Path, message: impl Into<String>) -> Self {
        Self::new(Severity::Warning, code, path, message.into())
    }

    /// An error about the resource of a step.
    pub fn step_error(step: &Step, code: ErrorCode, message: impl Into<String>) -> Self {
        Self::error(code, Path::of(["resources", step.label.as_str()]), message).at_step(step)
    }

    /// A warning about the resource of a step.
    pub fn step_warning(step: &Step, code: ErrorCode, message: impl Into<String>) -> Self {
        Self { severity: Severity::Warning, ..Self::step_error(step, code, message) }
    }

    fn new(severity: Severity, code: ErrorCode, path: Path, message: String) -> Self {
        let (code, precise_code) = code.sent_members();
        Self {
            severity,
            code,
            precise_code,
            message: truncate_message(message),
            subject: Subject::at(&path).map(Box::new),
            path,
            place: None,
            hint: None,
            notes: Vec::new(),
            related: Vec::new(),
            detail: None,
        }
    }

    /// Sets the source location.
    #[must_use]
    pub fn at(mut self, place: Option<SourceRange>) -> Self {
        self.place = place;
        self
    }

    /// Sets the resource that it is about.
    #[must_use]
    pub fn about(mut self, subject: Subject) -> Self {
        self.subject = Some(Box::new(subject));
        self
    }

    /// Sets the resource and the source location to those of a step.
    #[must_use]
    pub fn at_step(self, step: &Step) -> Self {
        self.about(Subject::from_step(step)).at(step.place.clone())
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

    /// Sets the facts that other code acts on.
    #[must_use]
    pub fn detail(mut self, detail: DiagnosticDetail) -> Self {
        self.detail = Some(detail);
        self
    }

    /// Whether the cause is a restriction on the evaluation (a confinement), and not a mistake in the source.
    pub fn is_refusal(&self) -> bool {
        matches!(self.detail, Some(DiagnosticDetail::Refused | DiagnosticDetail::RefusedEnvironmentVariable))
    }

    /// Adds a precise code, which must refine the diagnostic's `code`.
    #[must_use]
    pub fn refined(mut self, code: ErrorCode) -> Self {
        debug_assert_eq!(code.broader(), Some(self.code), "`{code}` refines another code");
        self.precise_code = Some(code);
        self
    }

    /// Returns the code to show to people: the precise one, or else `code`.
    pub fn shown_code(&self) -> &'static str {
        self.precise_code.map_or(self.code.as_str(), ErrorCode::as_str)
    }

    /// Adds a related location. Does nothing if `place` is `None`.
    #[must_use]
    pub fn related(mut self, message: impl Into<String>, place: Option<SourceRange>) -> Self {
        self.related.extend(place.map(|place| Related { message: message.into(), place }));
        self
    }
}

/// The beginning of the note that holds a precise code in a saved plan of release 0.5.0 or earlier.
const PRECISE_CODE_NOTE: &str = "precise code: ";

/// The stored members of a [`Diagnostic`], as they are read.
#[derive(Deserialize)]
struct StoredDiagnostic {
    severity: Severity,
    code: ErrorCode,
    precise_code: Option<String>,
    message: String,
    path: Path,
    place: Option<SourceRange>,
    hint: Option<String>,
    #[serde(default)]
    notes: Vec<String>,
    #[serde(default)]
    related: Vec<Related>,
}

impl From<StoredDiagnostic> for Diagnostic {
    fn from(stored: StoredDiagnostic) -> Self {
        let StoredDiagnostic { severity, code, precise_code, message, path, place, hint, mut notes, related } =
            stored;
        let noted = notes.iter().find_map(|note| note.strip_prefix(PRECISE_CODE_NOTE));
        let precise_code = precise_code.as_deref().or(noted).and_then(ErrorCode::parse);
        notes.retain(|note| !note.starts_with(PRECISE_CODE_NOTE));
        let plain = Self::new(severity, code, path, String::new());
        Self {
            precise_code: plain.precise_code.or(precise_code),
            message,
            place,
            hint,
            notes,
            related,
            ..plain
        }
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

/// The first key in the path of a declaration that was rebuilt from a row.
const ROWS: &str = "rows";

/// The resource that a finding is about. It stays in the process that found it: it is neither stored nor sent.
///
/// A label is not enough, since other stacks and types may have it too.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// A resource that has a row.
    Row(RowId),
    /// A resource that the plan gives a new row.
    New(StackId, TypeName, Label),
}

impl Subject {
    /// The resource of a step.
    pub fn from_step(step: &Step) -> Self {
        match &step.row {
            RowRef::Existing(row) => Self::Row(row.clone()),
            RowRef::New(_) => Self::New(step.stack.clone(), step.type_name.clone(), step.label.clone()),
        }
    }

    /// The path of a declaration that is rebuilt from a row, and so has no place in a source.
    pub fn rebuilt_path(row: &RowId) -> Path {
        Path::of([ROWS, row.as_str()])
    }

    /// The resource whose [rebuilt declaration](Self::rebuilt_path) contains a path, if one does.
    pub fn at(path: &Path) -> Option<Self> {
        match path.segments() {
            [Segment::Key(first), Segment::Key(row), ..] if &**first == ROWS => {
                Some(Self::Row(RowId::from(&**row)))
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_of_each_kind_are_kept_and_the_others_counted() {
        let mut found = Diagnostics::default();
        let one = |make: fn(ErrorCode, Path, String) -> Diagnostic, number: usize| {
            make(ErrorCode::InvalidValue, Path::root(), number.to_string())
        };
        found.extend((0..150).map(|number| one(Diagnostic::warning, number)));
        found.extend((0..120).map(|number| one(Diagnostic::error, number)));
        assert_eq!((found.warnings().count(), found.errors().count(), found.left_out()), (100, 100, 70));
        assert_eq!(found.error_count(), 120);
        assert_eq!(found.errors().last().map(|last| last.message.as_str()), Some("99"));
    }

    #[test]
    fn a_precise_code_is_shown_and_the_broader_one_stays() {
        let plain = Diagnostic::error(ErrorCode::AmbiguousName, Path::root(), "elsewhere").note("a fact");
        let refined = plain.refined(ErrorCode::WrongCluster);
        assert_eq!((refined.code, refined.shown_code()), (ErrorCode::AmbiguousName, "wrong-cluster"));
        assert_eq!(
            refined,
            Diagnostic::error(ErrorCode::WrongCluster, Path::root(), "elsewhere").note("a fact")
        );
    }

    #[test]
    fn a_message_that_repeats_a_long_value_is_cut() {
        let message = format!("unknown node '{}'", "é".repeat(5000));
        let found = Diagnostic::error(ErrorCode::UnknownReference, Path::root(), message);
        assert_eq!(found.message.chars().count(), MAX_MESSAGE_CHARS + 1);
        assert!(found.message.ends_with("é…"));
    }
}
