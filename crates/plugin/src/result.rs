//! The results that a plugin returns.

use formwork_model::{Digest, Json, NativeId, OperationErrorCode, Path, TypeName};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The outcome or the progress of a create, update or delete.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct ProgressResult {
    /// Which operation.
    pub operation: Operation,
    /// Whether it has succeeded, failed or is still running.
    pub operation_status: OperationStatus,
    /// The id with which to poll its status, when it is in progress.
    #[serde(rename = "RequestID", default, skip_serializing_if = "Option::is_none")]
    pub request_id: Option<String>,
    /// The object. On a failed create: the object that was left behind.
    #[serde(rename = "NativeID", default, skip_serializing_if = "Option::is_none")]
    pub native_id: Option<NativeId>,
    /// The object's properties after the call; secrets left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resource_properties: Option<Json>,
    /// The code of a failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error_code: Option<OperationErrorCode>,
    /// The message of a failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status_message: Option<String>,
    /// An API error code to show instead of the protocol's, such as `AGENT_NOT_FOUND`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure_code: Option<String>,
    /// Details to show with the failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure_meta: Option<Json>,
    /// Digests of the secrets that were omitted from the properties, so that they can be compared. Only in-process
    /// types can set this, because it needs the instance key.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub secret_digests: Vec<(Path, Digest)>,
}

impl ProgressResult {
    /// A successful result, with the object's id and its properties after the call.
    pub fn success(operation: Operation, native_id: NativeId, properties: Json) -> Self {
        Self {
            native_id: Some(native_id),
            resource_properties: Some(properties),
            ..Self::of(operation, OperationStatus::Success)
        }
    }

    /// The result of a successful delete.
    pub fn deleted(native_id: NativeId) -> Self {
        Self { native_id: Some(native_id), ..Self::of(Operation::Delete, OperationStatus::Success) }
    }

    /// A failed result, with the provider's reason.
    pub fn failure(operation: Operation, code: OperationErrorCode, message: impl Into<String>) -> Self {
        Self {
            error_code: Some(code),
            status_message: Some(message.into()),
            ..Self::of(operation, OperationStatus::Failure)
        }
    }

    /// The result of a call that is still running. Formwork polls its status with `request_id`.
    pub fn in_progress(
        operation: Operation,
        request_id: impl Into<String>,
        native_id: Option<NativeId>,
    ) -> Self {
        Self {
            request_id: Some(request_id.into()),
            native_id,
            ..Self::of(operation, OperationStatus::InProgress)
        }
    }

    /// A result with no optional field set.
    fn of(operation: Operation, operation_status: OperationStatus) -> Self {
        Self {
            operation,
            operation_status,
            request_id: None,
            native_id: None,
            resource_properties: None,
            error_code: None,
            status_message: None,
            failure_code: None,
            failure_meta: None,
            secret_digests: Vec::new(),
        }
    }
}

/// An operation of the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Operation {
    /// Create.
    Create,
    /// Read.
    Read,
    /// Update.
    Update,
    /// Delete.
    Delete,
    /// Status.
    CheckStatus,
}

/// The state of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum OperationStatus {
    /// Done.
    Success,
    /// Failed.
    Failure,
    /// Still running.
    InProgress,
    /// Accepted, not begun.
    Pending,
}

/// The result of a read.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct ReadResult {
    /// The type.
    pub resource_type: TypeName,
    /// The object.
    #[serde(rename = "NativeID")]
    pub native_id: NativeId,
    /// Its properties; secrets left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resource_properties: Option<Json>,
    /// `NOT_FOUND` if it is gone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error_code: Option<OperationErrorCode>,
    /// The error message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status_message: Option<String>,
    /// Digests of the secrets that were omitted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub secret_digests: Vec<(Path, Digest)>,
}

impl ReadResult {
    /// The result for an object that exists, with these properties.
    pub fn present(resource_type: TypeName, native_id: NativeId, properties: Json) -> Self {
        let error_code = None;
        Self { resource_properties: Some(properties), error_code, ..Self::absent(resource_type, native_id) }
    }

    /// The result for an object that does not exist.
    pub fn absent(resource_type: TypeName, native_id: NativeId) -> Self {
        Self {
            resource_type,
            native_id,
            resource_properties: None,
            error_code: Some(OperationErrorCode::NotFound),
            status_message: None,
            secret_digests: Vec::new(),
        }
    }

    /// The result for an object that cannot be read.
    pub fn failure(
        resource_type: TypeName,
        native_id: NativeId,
        code: OperationErrorCode,
        message: impl Into<String>,
    ) -> Self {
        Self {
            error_code: Some(code),
            status_message: Some(message.into()),
            ..Self::absent(resource_type, native_id)
        }
    }
}

/// One page of a type's native ids.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct ListResult {
    /// The native ids.
    #[serde(rename = "NativeIDs")]
    pub native_ids: Vec<NativeId>,
    /// Where the next page begins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_page_token: Option<String>,
    /// Set if the type cannot be listed now. The page is then ignored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error_code: Option<OperationErrorCode>,
    /// The error message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status_message: Option<String>,
    /// The properties that a read with `redact_sensitive` would return, for each object of this page that the provider
    /// lists in full. Discovery and sync then need not read those objects.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub resource_properties: BTreeMap<NativeId, Json>,
}

impl ListResult {
    /// A page; without a token for the next one it is the last.
    pub fn page(native_ids: Vec<NativeId>, next_page_token: Option<String>) -> Self {
        Self { native_ids, next_page_token, ..Self::default() }
    }

    /// A page of objects with their [properties](Self::resource_properties).
    pub fn detailed_page(objects: Vec<(NativeId, Json)>, next_page_token: Option<String>) -> Self {
        let native_ids = objects.iter().map(|(id, _)| id.clone()).collect();
        Self { resource_properties: objects.into_iter().collect(), ..Self::page(native_ids, next_page_token) }
    }

    /// The result for a type that cannot be listed.
    pub fn failure(code: OperationErrorCode, message: impl Into<String>) -> Self {
        Self { error_code: Some(code), status_message: Some(message.into()), ..Self::default() }
    }
}

/// A reason why a delete would be rejected.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeleteBlocker {
    /// The type.
    pub resource_type: TypeName,
    /// The object.
    pub native_id: NativeId,
    /// Why, in words for a person.
    pub reason: String,
}

/// A problem in declared properties.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PropertyProblem {
    /// The location, relative to the properties.
    pub path: Path,
    /// The message for the user.
    pub message: String,
}
