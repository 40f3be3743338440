//! Recognises and reports a record that has changed since a plan was made.

use formwork_core_model::ErrorCode;
use formwork_services::error::ControlError;
use formwork_store_core::ObjectWrite;

/// The error for a record that changed between planning and starting. `subject` begins the sentence.
pub fn outdated(subject: &str) -> ControlError {
    let message = format!("{subject} changed while the deploy was being prepared. Try again.");
    ControlError::new(ErrorCode::PlanOutdated, message)
}

/// The id of the record that a write depends on, with its expected version: `None` if it must not exist.
pub fn expected_version(write: &ObjectWrite) -> Option<(&str, Option<u64>)> {
    match write {
        ObjectWrite::Insert(object) => Some((&object.id, None)),
        ObjectWrite::Update(change) if change.expected_version.is_some() => {
            Some((&change.id, change.expected_version))
        }
        ObjectWrite::Update(_) | ObjectWrite::Delete { .. } => None,
    }
}
