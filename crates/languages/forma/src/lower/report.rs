//! Converts evaluation errors to diagnostics, located where the author can fix them.

use super::hints::by_detail;
use super::sources::is_foreign;
use super::thrown::Thrown;
use super::{Stop, Walk};
use formwork_core_model::{Diagnostic, DiagnosticDetail, ErrorCode, Path, SourceRange, Span};
use formwork_forma_model::conceal::{blank, mentions_secret};
use pkl_core::{Detail, DetailedError};
use std::sync::Arc;

/// The class of `null`.
const NULL: &str = "Null";

/// The maximum number of an error's further lines that are shown as notes.
const MAX_NOTES: usize = 6;

impl Walk<'_, '_, '_> {
    /// Returns an evaluation's result, or reports its error and returns `None`. An exceeded limit stops the
    /// walk.
    pub(super) fn recovered<T>(
        &mut self,
        result: Result<T, impl Into<Stop>>,
        at: Span,
    ) -> Result<Option<T>, Stop> {
        match result.map_err(Into::into) {
            Ok(value) => Ok(Some(value)),
            Err(Stop::Evaluate(error)) => self.failed(&error, at).map(|()| None),
            Err(stop) => Err(stop),
        }
    }

    /// Reports an evaluation error that was reached through the value at `at`. An exceeded limit stops the walk.
    fn failed(&mut self, error: &DetailedError, at: Span) -> Result<(), Stop> {
        if error.code == pkl_core::ErrorCode::LimitExceeded {
            return Err(Stop::Evaluate(Box::new(error.clone())));
        }
        if self.report_endless_object(error, at) {
            return Ok(());
        }
        let error = &self.explained(error);
        let (happened, is_own) = self.sources.place_of(self.session, error).unzip();
        let is_own = is_own == Some(true);
        // A wrongly typed or missing value is reported where it is set, or should be. An error thrown inside
        // `@formae` is reported at the forma's code too, since the package's own lines would not help.
        let words = match error.code {
            pkl_core::ErrorCode::TypeMismatch | pkl_core::ErrorCode::ConstraintViolated => {
                Some("required here")
            }
            pkl_core::ErrorCode::UndefinedValue => Some("declared here"),
            _ => None,
        };
        let is_hinted = error.advice.is_some();
        let reached = self.place(at);
        let caller = self.caller(error).and_then(|code| self.sources.own(self.session, code));
        let caller = caller.and_then(|span| self.place(span)).filter(|caller| {
            reached.as_ref().is_none_or(|reached| !is_within(caller, reached) && !is_within(reached, caller))
        });
        let (place, related, words) = match (happened, caller.or(reached), words) {
            // A hint is shown under the code that it says to change.
            (Some(happened), Some(reached), _) if is_hinted && is_own && is_within(&happened, &reached) => {
                (Some(happened), None, "")
            }
            (happened, Some(reached), Some(words)) => {
                (Some(reached), if is_own { happened } else { None }, words)
            }
            (happened @ Some(_), reached, None) if is_own => (happened, reached, "used here"),
            (happened, reached, _) => (reached.or(happened), None, ""),
        };
        let diagnostic = to_diagnostic(error);
        let related = related.filter(|related| Some(related) != place.as_ref());
        self.push(diagnostic.at(place).related(words, related));
        Ok(())
    }

    pub(super) fn report(&mut self, at: Span, code: ErrorCode, message: impl Into<String>) {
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
    pub(super) fn place(&self, span: Span) -> Option<SourceRange> {
        if span == Span::default() {
            return None;
        }
        Some(self.sources.file(span)?.range(span.start, span.end))
    }
}

/// Converts an evaluation error to a diagnostic without a source location.
pub(super) fn to_diagnostic(error: &DetailedError) -> Diagnostic {
    let explained = by_detail(error);
    let error = explained.as_ref().unwrap_or(error);
    let detail = detail_of(error);
    if let Some(DiagnosticDetail::Variable { name, is_missing: true, .. }) = &detail {
        let message = format!("The property `{name}` is required, but has no value");
        let diagnostic = Diagnostic::error(ErrorCode::EvaluationFailed, Path::root(), message)
            .hint(format!("pass it with `-p {name}=VALUE`, or a secret with `--var-file`"));
        return Diagnostic { detail, ..diagnostic };
    }
    let (message, pkl_hint) = without_secrets(error);
    // The first line of Formwork's advice is shown under the source. All of Pkl's hint becomes notes.
    let mut notes = error.advice.as_ref().or(pkl_hint.as_ref()).into_iter().flat_map(|hint| hint.lines());
    let hint = if error.advice.is_some() { notes.next().map(str::to_owned) } else { None };
    let mut lines = message.trim_end().lines().chain(notes);
    let first_line = lines.next().unwrap_or_default();
    let message = match &detail {
        // Pkl words this for the code that reads the property, not for the author who has to set it.
        Some(DiagnosticDetail::UndefinedProperty { name }) => {
            format!("`{name}` is required, but has no value")
        }
        _ => first_line.to_owned(),
    };
    let code = if error.code == pkl_core::ErrorCode::Syntax {
        ErrorCode::SyntaxError
    } else {
        ErrorCode::EvaluationFailed
    };
    let mut notes: Vec<String> =
        lines.map(str::trim).filter(|line| !line.is_empty()).take(MAX_NOTES).map(str::to_owned).collect();
    if error.advice.is_none() && is_unknown_in_formae(error) {
        notes.push(crate::package::version_note());
    }
    Diagnostic { hint, notes, detail, ..Diagnostic::error(code, Path::root(), message) }
}

/// An error's message and Pkl's hint. If it arose on a line that mentions a secret, the message loses its further lines,
/// which show values, and the code that the hint quotes is masked as that line is. A thrown message is its author's text.
fn without_secrets(error: &DetailedError) -> (&str, Option<String>) {
    let mut hint = error.hint.clone();
    let mut places = error.trace.iter().map(|frame| &frame.place);
    let is_near_secret = places.any(|place| !is_foreign(&place.uri) && mentions_secret(&place.text));
    if !is_near_secret || error.code == pkl_core::ErrorCode::Thrown {
        return (&error.message, hint);
    }
    if let Some(hint) = &mut hint {
        let whole = 0..hint.len();
        blank(hint, whole);
    }
    (error.message.lines().next().unwrap_or_default(), hint)
}

/// Whether an error is about a name that `@formae` lacks. Schemas extend its hint classes, under names of the same form.
fn is_unknown_in_formae(error: &DetailedError) -> bool {
    match error.detail() {
        Some(Detail::UnknownMember { owner: Some(owner), similar, .. }) => {
            let is_of_class = owner.name.starts_with("formae#") && similar.is_empty();
            is_of_class || &*owner.name == "formae" || owner.name.ends_with("Hint")
        }
        Some(Detail::UnknownType { name }) => {
            error.place().is_some_and(|place| place.text.contains(&format!("formae.{name}")))
        }
        _ => false,
    }
}

/// The facts that an evaluation error keeps when it becomes a diagnostic.
pub fn detail_of(error: &DetailedError) -> Option<DiagnosticDetail> {
    let Some(detail) = error.detail() else {
        if is_invalid_code(error) {
            return Some(DiagnosticDetail::InvalidCode);
        }
        return Some(match Thrown::from_error(error)? {
            Thrown::InvalidVariable(name) | Thrown::UnprotectableVariable(name) => {
                DiagnosticDetail::Variable { name: name.into(), is_given: true, is_missing: false }
            }
            Thrown::WithheldSecret => DiagnosticDetail::WithheldSecret,
        });
    };
    Some(match detail {
        Detail::TimeLimit => DiagnosticDetail::TimeLimit,
        Detail::MemoryLimit => DiagnosticDetail::MemoryLimit,
        Detail::UnknownMember { owner: Some(owner), .. } if &*owner.name == NULL => {
            DiagnosticDetail::UnexpectedNull
        }
        Detail::WrongType { expected, actual } if &**expected == NULL || &**actual == NULL => {
            DiagnosticDetail::UnexpectedNull
        }
        Detail::WrongType { .. } => DiagnosticDetail::WrongType,
        Detail::UnknownMember { name, similar, .. } => misspelling(error.code, name, similar),
        Detail::UnknownType { .. } | Detail::UnknownImport { .. } => DiagnosticDetail::UnknownName,
        Detail::UnknownModule { .. } => unknown_module(error).unwrap_or(DiagnosticDetail::UnknownName),
        // Pkl reports this where the import is used, so only the beginning of the address is known.
        Detail::UnknownDependency { name } => DiagnosticDetail::UnknownModule {
            address: format!("@{name}/").into(),
            is_named_by_address: false,
        },
        Detail::DuplicateMember { .. } => DiagnosticDetail::DuplicateMember,
        // The first line of the message has all of the constraint only if that is on one line.
        Detail::ViolatedConstraint { source } if !source.contains('\n') => {
            DiagnosticDetail::ViolatedConstraint
        }
        Detail::UndefinedProperty { name } => DiagnosticDetail::UndefinedProperty { name: Arc::clone(name) },
        Detail::UnknownResource { uri } if uri.starts_with("env:") => {
            DiagnosticDetail::UnsetEnvironmentVariable
        }
        Detail::UnknownResource { uri } => DiagnosticDetail::Variable {
            name: uri.strip_prefix("prop:")?.into(),
            is_given: false,
            is_missing: true,
        },
        Detail::Refused { uri } if uri.starts_with("env:") => DiagnosticDetail::RefusedEnvironmentVariable,
        Detail::Refused { .. } => DiagnosticDetail::Refused,
        Detail::NotIterable { actual } if &**actual == NULL => DiagnosticDetail::UnexpectedNull,
        Detail::WrongOperands { operands, .. } if operands.iter().any(|class| &**class == NULL) => {
            DiagnosticDetail::UnexpectedNull
        }
        Detail::NotIterable { .. }
        | Detail::WrongOperands { .. }
        | Detail::WrongKeyType { .. }
        | Detail::MisplacedMember { .. }
        | Detail::MisplacedSpread { .. } => DiagnosticDetail::InvalidCode,
        _ => return None,
    })
}

/// Whether an error is about the code itself, whichever values it runs with. A recursion may end for other values, so
/// it counts only if a hint has found a property that refers to itself.
fn is_invalid_code(error: &DetailedError) -> bool {
    match error.code {
        pkl_core::ErrorCode::WrongArgumentCount
        | pkl_core::ErrorCode::InvalidMember
        | pkl_core::ErrorCode::FixedProperty
        | pkl_core::ErrorCode::NotConst
        | pkl_core::ErrorCode::InvalidClass
        | pkl_core::ErrorCode::UnknownParent
        | pkl_core::ErrorCode::InvalidDeclaration => true,
        pkl_core::ErrorCode::StackOverflow => error.advice.is_some(),
        _ => false,
    }
}

/// The detail of an address in the author's files that leads to no module. The error itself has only the resolved URI.
fn unknown_module(error: &DetailedError) -> Option<DiagnosticDetail> {
    let place = error.place().filter(|place| !is_foreign(&place.uri))?;
    let code: String = place.text.chars().skip((place.column as usize).saturating_sub(1)).collect();
    if !["import", "amends", "extends", "\""].iter().any(|start| code.starts_with(*start)) {
        return None;
    }
    let (address, rest) = code.split_once('"')?.1.split_once('"')?;
    let is_clause = place.text.trim_start().starts_with("import ");
    let is_named_by_address = is_clause && !rest.trim_start().starts_with("as ");
    Some(DiagnosticDetail::UnknownModule { address: address.into(), is_named_by_address })
}

/// The detail for an unknown name. A method cannot take the place of a property, nor a property that of a method.
fn misspelling(code: pkl_core::ErrorCode, name: &Arc<str>, similar: &[Arc<str>]) -> DiagnosticDetail {
    let alike =
        similar.iter().filter(|other| other.ends_with(')') == (code == pkl_core::ErrorCode::UnknownMethod));
    let meant: Vec<Arc<str>> =
        alike.filter_map(|other| other.split('(').next()).take(MAX_NOTES - 1).map(Arc::from).collect();
    if meant.is_empty() {
        return DiagnosticDetail::UnknownName;
    }
    DiagnosticDetail::MisspeltName { name: Arc::clone(name), meant }
}

/// Whether a place is part of another.
fn is_within(inner: &SourceRange, outer: &SourceRange) -> bool {
    inner.file == outer.file
        && (outer.line, outer.column) <= (inner.line, inner.column)
        && (inner.end_line, inner.end_column) <= (outer.end_line, outer.end_column)
}
