//! Checks a forma in an editor, which lacks the values of secrets and of other variables.

use super::load::{host_for, with_given};
use super::{Checked, FormaInput, check};
use crate::confinement::STAND_IN;
use crate::context::Context;
use crate::error::{FileError, LoadError};
use crate::settings::Assignment;
use formwork_core_model::DiagnosticDetail;
use std::io::ErrorKind;

/// The result of a check with stand-ins.
pub struct StandInCheck {
    /// The forma, or its errors.
    pub result: Result<Checked, LoadError>,
    /// Whether only secrets were lacking. Those may not decide which resources exist, or what their labels are.
    pub lacks_only_secrets: bool,
}

/// Checks a forma again, with stand-ins for the values whose lack has caused `failure`. `None` if it has another cause,
/// or if the context is not that of a preview.
///
/// A stand-in may cause errors of its own: show only those for which
/// [`holds_for_any_value`](formwork_forma::variables::holds_for_any_value) is true.
pub fn check_with_stand_ins(
    context: &Context,
    input: &FormaInput<'_>,
    failure: &LoadError,
) -> Option<StandInCheck> {
    let lacks_file = matches!(failure, LoadError::File(FileError::Read { source, .. }) if source.kind() == ErrorKind::NotFound);
    let mut lacking = Vec::new();
    if let LoadError::Invalid { diagnostics, .. } = failure {
        lacking.extend(
            diagnostics.errors().filter_map(|error| error.detail.as_ref()).filter(|detail| is_lack(detail)),
        );
    }
    if (lacking.is_empty() && !lacks_file) || !context.is_preview() {
        return None;
    }
    let mut context = with_given(context, input);
    context.confinement.as_mut()?.has_stand_ins = true;
    let var_files = context.var_files(input.var_files);
    let (host, _) = host_for(&context, input, &var_files).ok()?;
    let mut stand_ins = host.examples();
    let lacks_only_variables =
        !lacks_file && lacking.iter().all(|detail| matches!(detail, DiagnosticDetail::Variable { .. }));
    // A property that only `read` asks for has no type. Finding the examples has asked for all the others.
    for detail in lacking {
        if let DiagnosticDetail::Variable { name, .. } = detail
            && !host.asked_for(name)
        {
            stand_ins.insert(name.to_string(), STAND_IN.to_owned());
        }
    }
    let variables = host.findings().mistakes;
    let is_secret =
        |name: &String| variables.iter().any(|variable| variable.flag == *name && variable.is_secret);
    let lacks_only_secrets = lacks_only_variables && stand_ins.keys().all(is_secret);
    let mut properties = input.properties.to_vec();
    properties.extend(stand_ins.into_iter().map(|(name, text)| Assignment { name, value: Some(text) }));
    let result = check(&context, &FormaInput { properties: &properties, ..*input });
    Some(StandInCheck { result, lacks_only_secrets })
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
