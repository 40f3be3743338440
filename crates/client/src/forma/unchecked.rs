//! Checks a forma without performing its lookups.
//!
//! Lists and maps are then empty, and other values are instances of a class that fails wherever it is used. An error
//! that these stand-ins may have caused is not held against the forma.

use super::{Evaluated, FormaInput, load};
use crate::context::{Context, Notice};
use crate::error::LoadError;
use crate::lookups::Lookups;
use formwork_core_model::{
    Diagnostic, DiagnosticCode, DiagnosticDetail, Diagnostics, ErrorCode, Path, Severity, SourceMap,
};

/// The name of the stand-ins' class in `@formae`. A stand-in may be nested in any value that an error prints, so the
/// name is searched for in all of its text.
const STAND_IN: &str = "NotLookedUp";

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
    let lookups = Lookups::standing_in();
    let loaded = load(&context.clone().with_lookups(&lookups), input);
    let unchecked = lookups.unanswered();
    if unchecked.is_empty() {
        return Ok(Checked { evaluated: Some(loaded?), unchecked });
    }
    let mut found = Diagnostics::default();
    let (evaluated, map) = match loaded {
        Ok(evaluated) => (Some(evaluated), Box::<SourceMap>::default()),
        Err(LoadError::Invalid { diagnostics, map }) => {
            found.extend(diagnostics.iter().filter_map(judged));
            (None, map)
        }
        Err(LoadError::Eval(error)) if format!("{error:?}").contains(STAND_IN) => (None, Box::default()),
        Err(error) => return Err(error),
    };
    if found.has_errors() {
        return Err(LoadError::Invalid { diagnostics: found, map });
    }
    let message = format!("Nothing that depends on these lookups was checked: {}", unchecked.join(", "));
    let mut warning =
        not_checked(Diagnostic::warning(DiagnosticCode::EvaluationFailed, Path::root(), message));
    if evaluated.is_none() {
        warning = warning
            .note("the forma is incomplete without them, so its plugins' rules were not checked either");
    }
    found.push(warning.hint("`formwork plan` performs the lookups, and checks everything"));
    context.notify(Notice::Warnings { diagnostics: &found, map: &map });
    Ok(Checked { evaluated, unchecked })
}

/// A diagnostic as it counts: not at all if a stand-in caused it, and as a warning if one may have.
fn judged(diagnostic: &Diagnostic) -> Option<Diagnostic> {
    let mut texts = std::iter::once(&diagnostic.message).chain(&diagnostic.notes).chain(&diagnostic.hint);
    if texts.any(|text| text.contains(STAND_IN)) {
        return None;
    }
    let is_certain = match diagnostic.code {
        DiagnosticCode::EvaluationFailed => diagnostic.detail.as_ref().is_some_and(is_independent_of_lookups),
        // The resource, stack or target may be declared in a loop that stayed empty.
        DiagnosticCode::UnknownReference | DiagnosticCode::MissingProperty => false,
        _ => true,
    };
    if is_certain || diagnostic.severity != Severity::Error {
        return Some(diagnostic.clone());
    }
    let message = format!("Not checked, because a lookup may change it: {}", diagnostic.message);
    let mut warning = Diagnostic::warning(DiagnosticCode::EvaluationFailed, Path::root(), message);
    if diagnostic.is_refusal() {
        warning.detail.clone_from(&diagnostic.detail);
    }
    Some(not_checked(warning).at(diagnostic.place.clone()))
}

/// Whether no value of a lookup can cause or cure an error of the evaluator. An empty list can cause a null.
fn is_independent_of_lookups(detail: &DiagnosticDetail) -> bool {
    matches!(
        detail,
        DiagnosticDetail::UnknownName
            | DiagnosticDetail::UnknownModule { .. }
            | DiagnosticDetail::MisspeltName { .. }
            | DiagnosticDetail::WrongType
            | DiagnosticDetail::DuplicateMember
            | DiagnosticDetail::WithheldSecret
            | DiagnosticDetail::UndefinedProperty { .. }
            | DiagnosticDetail::Variable { is_missing: true, .. }
    )
}

fn not_checked(warning: Diagnostic) -> Diagnostic {
    warning.refined(ErrorCode::LookupNotChecked)
}
