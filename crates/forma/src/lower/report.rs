//! Converts evaluation errors to diagnostics, located where the author can fix them.

use super::hints::{HINT, by_message};
use super::{Stop, Walk};
use formwork_core_model::{Diagnostic, DiagnosticCode, Path, Place, Span};
use pkl_core::{Error, ErrorCode};

/// The maximum number of an error's further lines that are shown as notes.
const MAX_NOTES: usize = 6;

impl Walk<'_, '_, '_> {
    /// Returns an evaluation's result, or reports its error and returns `None`. An exceeded limit stops the
    /// walk.
    pub(super) fn evaluated<T>(&mut self, result: Result<T, Error>, at: Span) -> Result<Option<T>, Stop> {
        match result {
            Ok(value) => Ok(Some(value)),
            Err(error) => self.failed(&error, at).map(|()| None),
        }
    }

    /// Like [`Self::evaluated`], for a step that returns a [`Stop`].
    pub(super) fn recovered<T>(&mut self, result: Result<T, Stop>, at: Span) -> Result<Option<T>, Stop> {
        match result {
            Ok(value) => Ok(Some(value)),
            Err(Stop::Evaluate(error)) => self.failed(&error, at).map(|()| None),
            Err(stop) => Err(stop),
        }
    }

    fn failed(&mut self, error: &Error, at: Span) -> Result<(), Stop> {
        if error.code == ErrorCode::LimitExceeded {
            return Err(Stop::Evaluate(Box::new(error.clone())));
        }
        if self.report_endless_object(error, at) {
            return Ok(());
        }
        let error = &self.explained(error);
        let (happened, is_own) = match self.sources.place_of(self.session, error) {
            Some((place, is_own)) => (Some(place), is_own),
            None => (None, false),
        };
        // A wrongly typed or missing value is reported where it is set, or should be. An error thrown inside
        // `@formae` is reported at the forma's code too, since the package's own lines would not help.
        let words = match error.code {
            ErrorCode::TypeMismatch | ErrorCode::ConstraintViolated => Some("required here"),
            ErrorCode::UndefinedValue => Some("declared here"),
            _ => None,
        };
        let is_hinted = error.hint.as_deref().is_some_and(|hint| hint.starts_with(HINT));
        let (place, related, words) = match (happened, self.place(at), words) {
            // A hint is shown under the code that it says to change.
            (Some(happened), Some(reached), _) if is_hinted && is_own && is_within(&happened, &reached) => {
                (Some(happened), None, "")
            }
            (happened, Some(reached), Some(words)) => (Some(reached), happened.filter(|_| is_own), words),
            (happened @ Some(_), reached, None) if is_own => (happened, reached, "used here"),
            (happened, reached, _) => (reached.or(happened), None, ""),
        };
        let diagnostic = to_diagnostic(error);
        let related = related.filter(|related| Some(related) != place.as_ref());
        self.push(diagnostic.at(place).related(words, related));
        Ok(())
    }

    pub(super) fn report(&mut self, at: Span, code: DiagnosticCode, message: impl Into<String>) {
        let place = self.place(at);
        self.push(Diagnostic::error(code, Path::root(), message).at(place));
    }

    /// Adds a diagnostic unless it is a duplicate: one error may be reached by several paths.
    pub(super) fn push(&mut self, diagnostic: Diagnostic) {
        if self.reported.insert((diagnostic.place.clone(), diagnostic.message.clone())) {
            self.found.push(diagnostic);
        }
    }

    /// Converts a span to a source location; `None` for the default span.
    pub(super) fn place(&self, span: Span) -> Option<Place> {
        if span == Span::default() {
            return None;
        }
        let file = self.sources.file(span)?;
        let (line, column) = file.line_column(span.start);
        let (end_line, end_column) = file.line_column(span.end.max(span.start));
        Some(Place { file: file.name.clone(), line, column, end_line, end_column })
    }
}

/// Converts an evaluation error to a diagnostic without a source location.
pub(super) fn to_diagnostic(error: &Error) -> Diagnostic {
    let explained = by_message(error);
    let error = explained.as_ref().unwrap_or(error);
    let mut notes = error.hint.iter().flat_map(|hint| hint.lines()).peekable();
    let hint = notes.next_if(|line| line.starts_with(HINT)).and_then(|line| line.strip_prefix(HINT));
    let mut lines = error.message.trim_end().lines().chain(notes);
    let message = lines.next().unwrap_or_default();
    if let Some(name) = unread_property(message) {
        let message = format!("The property `{name}` is required, but has no value");
        return Diagnostic::error(DiagnosticCode::EvaluationFailed, Path::root(), message)
            .hint(format!("pass it with `-p {name}=VALUE`"));
    }
    let (code, lacking) = match error.code {
        ErrorCode::Syntax => (DiagnosticCode::SyntaxError, None),
        ErrorCode::UndefinedValue => (DiagnosticCode::EvaluationFailed, undefined_message(message)),
        _ => (DiagnosticCode::EvaluationFailed, None),
    };
    let mut diagnostic = Diagnostic::error(code, Path::root(), lacking.unwrap_or_else(|| message.to_owned()));
    diagnostic.hint = hint.map(str::to_owned);
    for line in lines.map(str::trim).filter(|line| !line.is_empty()).take(MAX_NOTES) {
        diagnostic = diagnostic.note(line);
    }
    diagnostic
}

/// The name of the missing external property, if the message is about one.
fn unread_property(message: &str) -> Option<&str> {
    message.strip_prefix("Cannot find resource `prop:")?.strip_suffix("`.")
}

/// Rewords Pkl's message about an undefined property for the author who has to set it.
fn undefined_message(message: &str) -> Option<String> {
    let rest = message.strip_prefix("Tried to read property `")?;
    let (name, rest) = rest.split_once('`')?;
    (rest == " but its value is undefined.").then(|| format!("`{name}` is required, but has no value"))
}

/// Whether a place is part of another.
fn is_within(inner: &Place, outer: &Place) -> bool {
    inner.file == outer.file
        && (outer.line, outer.column) <= (inner.line, inner.column)
        && (inner.end_line, inner.end_column) <= (outer.end_line, outer.end_column)
}
