//! Failed requests to the HTTP handler of a custom resource type: their messages, and whether they may have changed the
//! object.

use crate::protocol::RequestType;
use formwork_core_model::{ErrorCode, Json, OperationErrorCode, TypeName};
use formwork_plugin::{Operation, PluginError, ProgressResult};
use serde_json::json;

/// Whether a request that failed may have had an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// Certainly not.
    None,
    /// The handler itself rejected the request, so neither it nor an earlier attempt had an effect.
    Refused,
    /// It may have had one.
    Unknown,
}

/// Why a request failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reason {
    /// The cause, worded as the end of a sentence.
    pub(crate) detail: String,
    pub(crate) effect: Effect,
}

/// A request that failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct HandlerFailure {
    pub(crate) type_name: TypeName,
    pub(crate) request: RequestType,
    pub(crate) reason: Reason,
}

impl HandlerFailure {
    fn message(&self) -> String {
        let Self { type_name, request, reason } = self;
        format!("Formation handler for '{type_name}' failed on {}: {}", request.as_str(), reason.detail)
    }

    /// The machine-readable details of the error.
    fn meta(&self) -> Json {
        json!({ "resource_type": self.type_name.as_str(), "request_type": self.request.as_str() })
    }

    /// The failure as the result of a create, update or delete.
    pub(crate) fn into_result(self, operation: Operation) -> ProgressResult {
        // The engine uses the operation error code only to learn whether this attempt or an earlier one may have had an
        // effect. Users see `failure_code` instead.
        let code = match self.reason.effect {
            Effect::None => OperationErrorCode::AccessDenied,
            Effect::Refused => OperationErrorCode::InvalidRequest,
            Effect::Unknown => OperationErrorCode::InternalFailure,
        };
        ProgressResult {
            failure_code: Some(ErrorCode::FormationHandlerFailed.as_str().to_owned()),
            failure_meta: Some(self.meta()),
            ..ProgressResult::failure(operation, code, self.message())
        }
    }
}

/// Converts the failure of a read or a validation, whose result types have no field for an error message.
impl From<HandlerFailure> for PluginError {
    fn from(failure: HandlerFailure) -> Self {
        Self::Failed {
            code: ErrorCode::FormationHandlerFailed,
            message: failure.message(),
            meta: failure.meta(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::endpoint::Endpoint;
    use crate::transport::{LARGEST_ANSWER, no_reply};
    use formwork_http::Error;
    use std::time::Duration;

    fn failure(error: &Error) -> HandlerFailure {
        let endpoint = Endpoint::parse("https://handler.invalid/").expect("a URL");
        HandlerFailure {
            type_name: "channel".into(),
            request: RequestType::Create,
            reason: no_reply(error, &endpoint, Duration::from_millis(1500)),
        }
    }

    #[test]
    fn failures_read_as_the_behaviour_says() {
        let shown = [
            failure(&Error::Timeout { connected: true }),
            failure(&Error::TooLarge { limit: LARGEST_ANSWER }),
            failure(&Error::Connect { proxy: None, source: std::io::Error::other("connection refused") }),
        ]
        .map(|failure| format!("{:?}: {}", failure.reason.effect, failure.message()));
        insta::assert_snapshot!(shown.join("\n"), @r"
        Unknown: Formation handler for 'channel' failed on create: request timed out after 1500ms
        Unknown: Formation handler for 'channel' failed on create: response body was larger than 1048576 bytes
        None: Formation handler for 'channel' failed on create: request failed: cannot reach https://handler.invalid/: connection refused
        ");
    }

    #[test]
    fn only_an_unsent_or_refused_request_is_certain_to_have_done_nothing() {
        let code =
            |connected| failure(&Error::Timeout { connected }).into_result(Operation::Create).error_code;
        assert_eq!(code(false), Some(OperationErrorCode::AccessDenied));
        assert_eq!(code(true), Some(OperationErrorCode::InternalFailure));
    }

    #[test]
    fn a_result_carries_the_code_that_people_know_and_the_facts() {
        let result = failure(&Error::Timeout { connected: true }).into_result(Operation::Create);
        assert_eq!(result.failure_code.as_deref(), Some("FORMATION_HANDLER_FAILED"));
        assert_eq!(result.failure_meta, Some(json!({"resource_type": "channel", "request_type": "create"})));
    }
}
