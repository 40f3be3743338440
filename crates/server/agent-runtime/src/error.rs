//! The agent runtime's error type, and its conversions from the errors of other crates.

use crate::Code;
use formwork_control::ControlError;
use formwork_iam::Srn;
use formwork_model::{ErrorCode, Json};
use formwork_platform::PlatformError;
use formwork_secret::Redactor;
use formwork_server::{Refusal, status_of};
use formwork_store_core::{DomainError, DomainFailure, StoreError, UnreadableRecord};
use serde::{Deserialize, Serialize};
use serde_json::json;

/// The result of a call of the runtime.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// A refusal or a failure, as the API shows it. Its code is a [`Code`] or an [`ErrorCode`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, thiserror::Error)]
#[error("{code}: {message}")]
pub struct Error {
    /// The HTTP status.
    pub status: u16,
    /// The code (`AI_PROVIDER_ERROR`).
    pub code: String,
    /// Says what failed, then what to do.
    pub message: String,
    /// Machine-readable details: an object, or null.
    pub meta: Json,
    /// Whether the same call may succeed later: a 5xx or 429 answer, a timeout or a network fault.
    #[serde(default)]
    pub transient: bool,
}

impl Error {
    /// An error with one of the runtime's own codes.
    pub fn new(code: Code, message: impl Into<String>) -> Self {
        Self::from_status(code.status(), code.as_str(), message)
    }

    /// Whether the error has this code.
    pub fn is(&self, code: Code) -> bool {
        self.code == code.as_str()
    }

    fn from_status(status: u16, code: &str, message: impl Into<String>) -> Self {
        Self { status, code: code.to_owned(), message: message.into(), meta: Json::Null, transient: false }
    }

    /// An error with one of the server's codes.
    pub fn wire(code: ErrorCode, message: impl Into<String>) -> Self {
        Self::from_status(status_of(code).as_u16(), code.as_str(), message)
    }

    /// 400 `VALIDATION_FAILED`.
    pub fn invalid(message: impl Into<String>) -> Self {
        Self::wire(ErrorCode::ValidationFailed, message)
    }

    /// 404 `RESOURCE_NOT_FOUND`, for an object of this type.
    pub fn not_found(type_name: &str, id: &str) -> Self {
        let mut noun = type_name.replace('_', " ");
        if let Some(first) = noun.get_mut(..1) {
            first.make_ascii_uppercase();
        }
        Self::wire(ErrorCode::ResourceNotFound, format!("{noun} '{id}' not found."))
    }

    /// 403 `FORBIDDEN`, for a caller who lacks an action on a resource.
    pub fn forbidden(action: &str, resource: &Srn) -> Self {
        let message = format!("Forbidden: this request needs `{action}` on `{resource}`.");
        let denied = json!({ "denied_actions": [{ "action": action, "resource": resource.to_string() }] });
        Self { meta: denied, ..Self::wire(ErrorCode::Forbidden, message) }
    }

    /// 501 `NOT_SUPPORTED`: a setting that can be deployed and does not run.
    pub fn unsupported(message: impl Into<String>) -> Self {
        Self::new(Code::NotSupported, message)
    }

    /// A fault of ours. The server logs the message and does not show it.
    pub fn internal(message: impl Into<String>) -> Self {
        Self::wire(ErrorCode::InternalError, message)
    }

    /// Sets one member of `meta`.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl Into<Json>) -> Self {
        if !self.meta.is_object() {
            self.meta = json!({});
        }
        self.meta[name] = value.into();
        self
    }

    /// Sets whether the same call may succeed later.
    #[must_use]
    pub fn transient(mut self, transient: bool) -> Self {
        self.transient = transient;
        self
    }

    /// The same error without these secrets.
    #[must_use]
    pub fn redacted(mut self, secrets: &Redactor) -> Self {
        self.message = crate::egress::cleaned(secrets, &self.message);
        crate::egress::redact(secrets, &mut self.meta);
        self
    }

    /// The form that is stored in records and sent to a model: `{code, message, meta}`. Internal faults keep no detail.
    pub fn to_json(&self) -> Json {
        if self.code == ErrorCode::InternalError.as_str() {
            tracing::error!(message = self.message, "internal error");
            return json!({ "code": self.code, "message": "Internal error. The server's log has the details." });
        }
        let mut shown = json!({ "code": self.code, "message": self.message });
        if !self.meta.is_null() {
            shown["meta"] = self.meta.clone();
        }
        shown
    }
}

impl From<ControlError> for Error {
    fn from(error: ControlError) -> Self {
        if error.code == ErrorCode::InternalError {
            return Self::internal(formwork_http::with_causes(&error)).transient(true);
        }
        let mut meta = error.meta.unwrap_or_default();
        // A code can cover several errors, so the more specific code is passed on in `meta`.
        if let Some(precise) = error.precise_code
            && (meta.is_null() || meta.is_object())
        {
            meta["precise_code"] = precise.as_str().into();
        }
        Self { meta, ..Self::wire(error.code, error.message) }
    }
}

/// Implements `From` for error types by converting them to a `ControlError` first.
macro_rules! through_control {
    ($($source:ty),+) => {$(
        impl From<$source> for Error {
            fn from(error: $source) -> Self {
                ControlError::from(error).into()
            }
        }
    )+};
}

through_control!(
    UnreadableRecord,
    StoreError,
    DomainError,
    DomainFailure,
    PlatformError,
    formwork_identity::IdentityError
);

impl From<Error> for Refusal {
    fn from(Error { status, code, message, meta, .. }: Error) -> Self {
        Self { status, code, message, meta: Some(meta).filter(|meta| !meta.is_null()) }
    }
}
