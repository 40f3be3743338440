//! Classifies the failure of a job, which is one transaction over the platform's objects.

use crate::definition::TypeEntry;
use crate::findings::Refusal;
use formwork_core_model::ErrorCode;
use formwork_store_core::{DomainError, DomainFailure, StoreError};
use serde_json::json;

/// How a job over objects failed.
#[derive(Debug)]
pub(crate) enum JobFailure {
    /// It was refused; nothing was changed.
    Refused(Refusal),
    /// There is no such object; nothing was changed.
    NotFound(Refusal),
    /// The lease is gone; nothing was changed.
    Fenced,
    /// The store failed; with a token the call can be repeated.
    Store(StoreError),
}

impl JobFailure {
    /// Classifies a failure. `entry` is the type whose wording the messages use, if it is known.
    pub(crate) fn from_failure(failure: DomainFailure, entry: Option<&TypeEntry>) -> Self {
        match failure {
            DomainFailure::Job(error) => Self::of_job(error, entry),
            DomainFailure::Fenced { .. } => Self::Fenced,
            DomainFailure::Store(error) => Self::Store(error),
        }
    }

    /// Classifies an error that the job itself returned, and gives it a code and a message.
    fn of_job(error: DomainError, entry: Option<&TypeEntry>) -> Self {
        let noun = entry.map_or("Object", |entry| entry.definition().noun);
        match error {
            DomainError::NotFound { id } => Self::NotFound(match entry {
                Some(entry) => entry.not_found(&id),
                None => not_found(noun, &id),
            }),
            DomainError::VersionConflict { id, expected, found } => Self::Refused(
                Refusal::new(
                    ErrorCode::VersionConflict,
                    format!(
                        "{noun} '{id}' changed since it was read: it is at version {found}, not {expected}"
                    ),
                )
                .meta(json!({ "expected": expected, "found": found })),
            ),
            DomainError::KeyTaken { key, value, .. } => Self::Refused(
                Refusal::new(
                    ErrorCode::NameConflict,
                    format!("The {key} '{value}' is already taken in this project"),
                )
                .meta(json!({ "field": key })),
            ),
            DomainError::Refused { code, message, meta } => {
                // The store carries a refusal's code as text.
                let code = ErrorCode::parse_error(&code).unwrap_or(ErrorCode::Unknown);
                Self::Refused(Refusal { code, message, meta })
            }
            fault @ (DomainError::Unreadable(_) | DomainError::Fault(_)) => {
                Self::Store(StoreError::Object(fault))
            }
        }
    }
}

/// The refusal for a missing id whose type is not known.
pub(crate) fn not_found(noun: &str, id: &str) -> Refusal {
    Refusal::new(ErrorCode::ResourceNotFound, format!("{noun} not found: {id}"))
}
