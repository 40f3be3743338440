//! Checks a forma without performing its lookups. Each result is replaced by a dummy value.
//!
//! The dummy value for a list or a map is empty, and any other is an instance of a class that fails wherever it is used.
//! An error that a dummy value may have caused does not fail the check. Two kinds of error do: those that no value can
//! cause or cure, and those that also occur when every value that needs a lookup fails.

use super::{Evaluated, FormaInput, load};
use crate::context::{Context, Notice, Observer};
use crate::error::{LoadError, Overrun};
use crate::lookups::Lookups;
use formwork_core_model::{Diagnostic, DiagnosticDetail, Diagnostics, ErrorCode, Path, Severity, SourceMap};
use formwork_forma::variables::{code_at, is_literal};
use std::cell::LazyCell;
use std::sync::Arc;

/// The name of the dummy values' class in `@formae`. A dummy value may be nested in any value that an error prints, so the
/// name is searched for in all of its text.
pub(super) const DUMMY_VALUE: &str = "NotLookedUp";

/// A forma in which no error was found.
#[derive(Debug)]
pub struct Checked {
    /// Its declarations, as far as they exist without lookups; `None` if some of them need a lookup's value.
    pub evaluated: Option<Evaluated>,
    /// The lookups that were not performed, as messages name them.
    pub unchecked: Vec<String>,
}

/// Loads a forma without any lookup, and warns of what that leaves unchecked.
///
/// # Errors
/// The forma has an error that does not depend on a lookup.
pub fn check(context: &Context, input: &FormaInput<'_>) -> Result<Checked, LoadError> {
    let (evaluated, unchecked) =
        check_with(context, input, &Lookups::standing_in(), |context| load(context, input), true)?;
    Ok(Checked { evaluated, unchecked })
}

/// [`check`] with the caller's way to load the forma, and its `lookups`, which stand in. Also returns the unchecked ones,
/// and names them in a warning if `warns`.
pub(super) fn check_with<T>(
    context: &Context,
    input: &FormaInput<'_>,
    lookups: &Lookups,
    load: impl FnOnce(&Context) -> Result<T, LoadError>,
    warns: bool,
) -> Result<(Option<T>, Vec<String>), LoadError> {
    let loaded = load(&context.clone().with_lookups(lookups));
    let unchecked = lookups.unanswered();
    if unchecked.is_empty() {
        return Ok((Some(loaded?), unchecked));
    }
    let mut found = Diagnostics::default();
    let (evaluated, map) = match loaded {
        Ok(evaluated) => (Some(evaluated), Box::<SourceMap>::default()),
        Err(LoadError::Invalid { diagnostics, map }) => {
            // This second evaluation runs only if the kind of some error does not decide the matter.
            let independent = LazyCell::new(|| errors_without_lookups(context, input));
            for diagnostic in diagnostics.iter().filter(|diagnostic| !names_dummy_value(diagnostic)) {
                let is_same = |other: &Diagnostic| {
                    other.message == diagnostic.message && other.place == diagnostic.place
                };
                let counts = is_certain(diagnostic, &map) || independent.iter().any(is_same);
                found.push(if counts { diagnostic.clone() } else { as_unchecked_warning(diagnostic) });
            }
            (None, map)
        }
        Err(LoadError::Eval(error)) if format!("{error:?}").contains(DUMMY_VALUE) => (None, Box::default()),
        Err(error) => return Err(error),
    };
    if found.has_errors() {
        return Err(LoadError::Invalid { diagnostics: found, map });
    }
    if warns {
        found.push(unchecked_warning(&unchecked, evaluated.is_some()));
    }
    if found.iter().next().is_some() {
        context.notify(Notice::Warnings { diagnostics: &found, map: &map });
    }
    Ok((evaluated, unchecked))
}

/// The warning that names the lookups which were not performed.
pub(super) fn unchecked_warning(unchecked: &[String], is_complete: bool) -> Diagnostic {
    let message = format!("Nothing that depends on these lookups was checked: {}", unchecked.join(", "));
    let mut warning = not_checked(Diagnostic::warning(ErrorCode::EvaluationFailed, Path::root(), message));
    if !is_complete {
        warning = warning
            .note("the forma is incomplete without them, so its plugins' rules were not checked either");
    }
    warning.hint("`formwork plan` performs the lookups, and checks everything")
}

/// Drops the notices of a repeated evaluation, which the first one has sent.
struct WithoutNotices(Arc<dyn Observer>);

impl Observer for WithoutNotices {
    fn notice(&self, _notice: Notice<'_>) {}

    fn overrun(&self, overrun: Overrun) {
        self.0.overrun(overrun);
    }
}

/// The context for a repeated evaluation.
pub(super) fn without_notices(context: &Context) -> Context {
    context.clone().with_observer(Arc::new(WithoutNotices(Arc::clone(&context.observer))))
}

/// The errors that an evaluation reaches without the result of any lookup.
fn errors_without_lookups(context: &Context, input: &FormaInput<'_>) -> Vec<Diagnostic> {
    let context = without_notices(context).with_lookups(&Lookups::failing());
    match load(&context, input) {
        // A confinement's refusal is no error of the forma.
        Err(LoadError::Invalid { diagnostics, .. }) => {
            diagnostics.errors().filter(|error| !error.is_refusal()).cloned().collect()
        }
        _ => Vec::new(),
    }
}

/// Whether a dummy value has caused a diagnostic.
fn names_dummy_value(diagnostic: &Diagnostic) -> bool {
    let mut texts = std::iter::once(&diagnostic.message).chain(&diagnostic.notes).chain(&diagnostic.hint);
    texts.any(|text| text.contains(DUMMY_VALUE))
}

/// Whether a diagnostic can be reported as it is, because its kind or the code at its position rules out a dummy value as
/// the cause. Warnings always can.
fn is_certain(diagnostic: &Diagnostic, map: &SourceMap) -> bool {
    if diagnostic.severity != Severity::Error {
        return true;
    }
    match (diagnostic.code, &diagnostic.detail) {
        // A constraint in the author's own files, which is then a related place, may use a lookup.
        (_, Some(DiagnosticDetail::ViolatedConstraint | DiagnosticDetail::UnexpectedNull)) => {
            diagnostic.related.is_empty() && code_at(diagnostic, map).is_some_and(|code| is_literal(&code))
        }
        (ErrorCode::EvaluationFailed, None) => {
            code_at(diagnostic, map).is_some_and(|code| is_literal_read(&code))
        }
        (ErrorCode::EvaluationFailed, Some(detail)) => is_independent_of_lookups(detail),
        // The resource, stack, target or element may be declared in a loop that stayed empty.
        (ErrorCode::UnknownReference | ErrorCode::MissingProperty, _)
        | (_, Some(DiagnosticDetail::UntypedEmptyList)) => false,
        _ => true,
    }
}

/// Whether code reads a resource whose address is spelt out.
fn is_literal_read(code: &str) -> bool {
    code.strip_prefix("read(").and_then(|rest| rest.strip_suffix(')')).is_some_and(is_literal)
}

/// The warning in place of an error that a dummy value may have caused.
fn as_unchecked_warning(diagnostic: &Diagnostic) -> Diagnostic {
    let message = format!("Not checked, because a lookup may change it: {}", diagnostic.message);
    let mut warning = Diagnostic::warning(ErrorCode::EvaluationFailed, Path::root(), message);
    if diagnostic.is_refusal() {
        warning.detail.clone_from(&diagnostic.detail);
    }
    not_checked(warning).at(diagnostic.place.clone())
}

/// Whether no value of a lookup can cause or cure an error of the evaluator. An empty list can cause a null.
fn is_independent_of_lookups(detail: &DiagnosticDetail) -> bool {
    matches!(
        detail,
        DiagnosticDetail::UnknownName
            | DiagnosticDetail::UnknownModule { .. }
            | DiagnosticDetail::MisspeltName { .. }
            | DiagnosticDetail::WrongType
            | DiagnosticDetail::InvalidCode
            | DiagnosticDetail::UnsetEnvironmentVariable
            | DiagnosticDetail::DuplicateMember
            | DiagnosticDetail::WithheldSecret
            | DiagnosticDetail::UndefinedProperty { .. }
            | DiagnosticDetail::Variable { is_missing: true, .. }
    )
}

/// Gives a warning the error code for parts that were not checked for lack of a lookup.
fn not_checked(warning: Diagnostic) -> Diagnostic {
    warning.refined(ErrorCode::LookupNotChecked)
}
