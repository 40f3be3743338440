//! Checks a forma whose required variables have no values, with a dummy value of the right type for each.
//!
//! Whoever passes values, or selects an environment that has some, wants those checked. Then only secret variables may be
//! left out.

use super::load::host_of;
use super::properties::assigned;
use super::unchecked::without_notices;
use super::{Checked, FormaInput, check};
use crate::context::{Context, Notice};
use crate::error::LoadError;
use formwork_core_model::{Diagnostic, DiagnosticDetail, Diagnostics, Path, Severity, SourceMap};
use formwork_forma::variables::holds_for_any_value;
use std::collections::BTreeMap;

/// The start of the warning in place of an error that a dummy value may have caused.
pub const NOT_CHECKED: &str = "Not checked, because a variable's value may change it";

/// [`check`], which also returns the variables that got a dummy value.
///
/// # Errors
/// The forma has an error that depends neither on a lookup nor on a dummy value.
pub fn check_without_values(
    context: &Context,
    input: &FormaInput<'_>,
) -> Result<(Checked, Vec<String>), LoadError> {
    let (checked, unset) = with_dummy_values(context, input, |input| check(context, input))?;
    Ok((checked.unwrap_or(Checked { evaluated: None, unchecked: Vec::new() }), unset))
}

/// Whether real values in place of the dummy values may cure an error.
pub fn may_depend_on_values(error: &Diagnostic, map: &SourceMap) -> bool {
    let is_about_input = matches!(
        error.detail,
        Some(
            DiagnosticDetail::Variable { .. }
                | DiagnosticDetail::UnsetEnvironmentVariable
                | DiagnosticDetail::TimeLimit
                | DiagnosticDetail::MemoryLimit
        )
    );
    !is_about_input && !error.is_refusal() && !holds_for_any_value(error, map)
}

/// Runs a check, and again with dummy values if it lacks variables, whose names are returned too. There is no result if a
/// dummy value may have stopped the check.
pub(super) fn with_dummy_values<T>(
    context: &Context,
    input: &FormaInput<'_>,
    mut check: impl FnMut(&FormaInput<'_>) -> Result<T, LoadError>,
) -> Result<(Option<T>, Vec<String>), LoadError> {
    let failure = match check(input) {
        Ok(checked) => return Ok((Some(checked), Vec::new())),
        Err(failure) => failure,
    };
    let Some(dummy_values) = dummy_values(context, input, &failure) else { return Err(failure) };
    let unset = dummy_values.keys().cloned().collect();
    let properties = [input.properties, &assigned(dummy_values)[..]].concat();
    let (diagnostics, map) = match check(&FormaInput { properties: &properties, ..*input }) {
        Ok(checked) => return Ok((Some(checked), unset)),
        Err(LoadError::Invalid { diagnostics, map }) => (diagnostics, map),
        Err(error) => return Err(error),
    };
    let mut found = Diagnostics::default();
    for diagnostic in &diagnostics {
        let is_doubtful = diagnostic.severity == Severity::Error && may_depend_on_values(diagnostic, &map);
        found.push(if is_doubtful { as_warning(diagnostic) } else { diagnostic.clone() });
    }
    if found.has_errors() {
        return Err(LoadError::Invalid { diagnostics: found, map });
    }
    context.notify(Notice::Warnings { diagnostics: &found, map: &map });
    Ok((None, unset))
}

/// The text of a dummy value for each variable without a value. `None` unless these cure all of `failure`, and may be used.
fn dummy_values(
    context: &Context,
    input: &FormaInput<'_>,
    failure: &LoadError,
) -> Option<BTreeMap<String, String>> {
    let LoadError::Invalid { diagnostics, .. } = failure else { return None };
    let mut lacking = Vec::new();
    for error in diagnostics.errors() {
        let Some(DiagnosticDetail::Variable { name, is_given: false, .. }) = &error.detail else {
            return None;
        };
        lacking.push(&**name);
    }
    let host = host_of(&without_notices(context), input)?;
    let examples = host.examples();
    let variables = host.findings().mistakes;
    let passes_values = !input.properties.is_empty() || !context.var_files(input.var_files).is_empty();
    let is_secret = |name: &str| variables.iter().any(|variable| variable.flag == name && variable.is_secret);
    let may_dummy_value = |name: &str| examples.contains_key(name) && (!passes_values || is_secret(name));
    lacking.into_iter().all(may_dummy_value).then_some(examples)
}

/// The warning in place of an error that a dummy value may have caused.
fn as_warning(error: &Diagnostic) -> Diagnostic {
    let message = format!("{NOT_CHECKED}: {}", error.message);
    Diagnostic::warning(error.code, Path::root(), message)
        .at(error.place.clone())
        .hint("pass the variables with `--var-file` or `-p` to check everything")
}
