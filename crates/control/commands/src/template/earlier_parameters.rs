//! The parameter values of earlier deploys. A return to a revision reuses them, and any other deploy warns if a default
//! replaces one.

use super::history::{RecordedParameter, kept, parameters_of_revision};
use crate::records::formations::FormationRecord;
use crate::records::formations::notes::NO_ECHO;
use formwork_core_model::{Diagnostic, ErrorCode, Json, Path};
use formwork_formation::{Supplied, Template};
use formwork_services::error::ControlError;
use formwork_services::services::Services;

/// Adds the values that a revision was deployed with, apart from those that the request passes.
///
/// # Errors
/// `FORMATION_MISSING_PARAMETERS` if a default would take the place of a secret, which may have been passed.
pub(super) async fn add_revision_parameters(
    services: &Services,
    record: &FormationRecord,
    number: u64,
    template: &Template,
    supplied: &mut Supplied,
) -> Result<(), ControlError> {
    let mut open: Vec<_> = template.parameters().iter().collect();
    open.retain(|(name, _)| !supplied.values.contains_key(&***name));
    let mut missing = Vec::new();
    for revision in (*kept(&record.doc).start()..=number).rev() {
        if open.is_empty() {
            break;
        }
        let mut recorded = parameters_of_revision(services, record, revision).await?;
        for (name, parameter) in std::mem::take(&mut open) {
            let keeps_present = parameter.use_previous_value && parameter.default.is_none();
            match recorded.remove(&**name) {
                Some(RecordedParameter::Value(value)) => {
                    supplied.values.insert(name.to_string(), value);
                }
                // Without a default, planning reports it as missing, or `use_previous_value` keeps the present secret.
                Some(RecordedParameter::Secret) if parameter.used && parameter.default.is_some() => {
                    missing.push(&**name);
                }
                // That deploy kept the value of the one before.
                None if keeps_present && !parameter.no_echo => open.push((name, parameter)),
                _ => {}
            }
        }
    }
    if missing.is_empty() {
        return Ok(());
    }
    let message = format!(
        "Missing required parameters: {}. A revision does not keep the values of secrets. Pass them again.",
        missing.join(", ")
    );
    Err(ControlError::new(ErrorCode::FormationMissingParameters, message))
}

/// A warning for each parameter whose default takes the place of a value that was passed before. None quotes a value.
pub(super) fn replaced_by_defaults(
    services: &Services,
    record: &FormationRecord,
    template: &Template,
    supplied: &Supplied,
) -> Vec<Diagnostic> {
    let mut warnings = Vec::new();
    let mut defaulted: Vec<_> = template.parameters().iter().collect();
    defaulted.retain(|(name, parameter)| {
        parameter.used && parameter.default.is_some() && !supplied.values.contains_key(&***name)
    });
    if defaulted.is_empty() {
        return warnings;
    }
    let stored = record.template(&services.key).unwrap_or_default();
    let resolved = record.doc.resolved_parameters.as_ref().unwrap_or(&Json::Null);
    for (name, parameter) in defaulted {
        let earlier = &stored["parameters"][&**name];
        let earlier_default = earlier["default"].as_str();
        let replaced = match resolved[&**name].as_str() {
            // A secret's record does not show whether it was the default.
            Some(NO_ECHO) if earlier_default.is_some() => "any value",
            None if earlier["use_previous_value"] == true && earlier_default.is_none() => "the value",
            None => continue,
            value if value == earlier_default || value == parameter.default.as_deref() => continue,
            Some(_) => "the value",
        };
        let message =
            format!("Parameter '{name}' gets its default, in place of {replaced} that was passed before");
        let path = Path::of(["parameters", name]);
        let place = template.source().key_place(&path);
        let warning = Diagnostic::warning(ErrorCode::MissingParameter, path, message).at(place);
        warnings.push(warning.hint("to keep a value, pass it in every deploy"));
    }
    warnings
}
