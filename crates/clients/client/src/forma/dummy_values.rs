//! Checks a forma in an editor, which lacks the values of secrets and of other variables.

use super::load::host_of;
use super::properties::assigned;
use super::{Checked, FormaInput, check};
use crate::confinement::DUMMY_VALUE;
use crate::context::Context;
use crate::error::{FileError, LoadError};
use formwork_core_model::{Diagnostic, DiagnosticDetail, SourceMap};
use formwork_forma::variables::holds_for_any_value;
use std::collections::BTreeMap;
use std::io::ErrorKind;

/// The result of a check with dummy values.
pub struct DummyValueCheck {
    /// The forma, or its errors.
    pub result: Result<Checked, LoadError>,
    /// Whether only secrets were lacking. Those may not decide which resources exist, or what their labels are.
    pub lacks_only_secrets: bool,
    /// The errors of the first check that a value for an empty collection or a `formae.Prop` may cure.
    pub curable: Vec<Diagnostic>,
}

/// Checks a forma again, with dummy values for the values whose lack has caused `failure`. `None` if it has another cause,
/// or if the context is not that of a preview.
///
/// A dummy value may cause errors of its own: show only those for which
/// [`holds_for_any_value`](formwork_forma::variables::holds_for_any_value) is true.
pub fn check_with_dummy_values(
    context: &Context,
    input: &FormaInput<'_>,
    failure: &LoadError,
) -> Option<DummyValueCheck> {
    let lacks_file = matches!(failure, LoadError::File(FileError::Read { source, .. }) if source.kind() == ErrorKind::NotFound);
    let mut lacking = Vec::new();
    let mut suspects = Vec::new();
    if let LoadError::Invalid { diagnostics, map } = failure {
        for error in diagnostics.errors() {
            match &error.detail {
                Some(detail) if is_lack(detail) => lacking.push(detail),
                Some(DiagnosticDetail::TimeLimit | DiagnosticDetail::MemoryLimit) => {}
                _ if error.is_refusal() || holds_for_any_value(error, map) => {}
                _ => suspects.push((error, map)),
            }
        }
    }
    let lacks_value = lacks_file || !lacking.is_empty();
    if (!lacks_value && suspects.is_empty()) || !context.is_preview() {
        return None;
    }
    let mut context = context.clone();
    context.confinement.as_mut()?.has_dummy_values = true;
    let host = host_of(&context, input)?;
    let empty = if suspects.is_empty() { BTreeMap::new() } else { host.examples_for_empty() };
    if !lacks_value && empty.is_empty() {
        return None;
    }
    let mut dummy_values = host.examples();
    dummy_values.extend(empty.clone());
    let lacks_only_variables =
        !lacks_file && lacking.iter().all(|detail| matches!(detail, DiagnosticDetail::Variable { .. }));
    // A property that only `read` asks for has no type. Finding the examples has asked for all the others.
    for detail in lacking {
        if let DiagnosticDetail::Variable { name, .. } = detail
            && !host.asked_for(name)
        {
            dummy_values.insert(name.to_string(), DUMMY_VALUE.to_owned());
        }
    }
    let variables = host.findings().mistakes;
    let is_secret =
        |name: &String| variables.iter().any(|variable| variable.flag == *name && variable.is_secret);
    let lacks_only_secrets = lacks_only_variables && dummy_values.keys().all(is_secret);
    let properties = [input.properties, &assigned(dummy_values)[..]].concat();
    let result = check(&context, &FormaInput { properties: &properties, ..*input });
    let curable = suspects
        .into_iter()
        .filter(|(error, map)| {
            !empty.is_empty() && (!recurs(error, &result) || may_need_members(error, map, &empty))
        })
        .map(|(error, _)| error.clone())
        .collect();
    Some(DummyValueCheck { result, lacks_only_secrets, curable })
}

/// Whether another check has found the same error.
fn recurs(error: &Diagnostic, result: &Result<Checked, LoadError>) -> bool {
    let Err(LoadError::Invalid { diagnostics, .. }) = result else { return false };
    diagnostics.errors().any(|other| other.place == error.place && other.message == error.message)
}

/// Whether the failing line may need members that these dummy values lack: it names one, or looks up a key while one is a map.
fn may_need_members(error: &Diagnostic, map: &SourceMap, dummy_values: &BTreeMap<String, String>) -> bool {
    if !matches!(error.detail, None | Some(DiagnosticDetail::UnexpectedNull)) {
        return false;
    }
    let Some(place) = &error.place else { return false };
    let Some(file) = map.file(place) else { return false };
    let line = file.line(place.line);
    let looks_up_key = line.contains('[') || line.contains("getOrNull(");
    dummy_values.iter().any(|(name, text)| {
        line.contains(&format!("properties.{name}")) || (looks_up_key && text.contains('{'))
    })
}

/// Whether an error is about a variable or an environment variable that has no value here.
fn is_lack(detail: &DiagnosticDetail) -> bool {
    matches!(
        detail,
        DiagnosticDetail::Variable { is_given: false, .. }
            | DiagnosticDetail::UnsetEnvironmentVariable
            | DiagnosticDetail::RefusedEnvironmentVariable
    )
}
