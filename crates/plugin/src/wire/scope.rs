//! Protobuf conversions for `Scope`, which returns the id of the place behind a target, such as a cluster or an
//! account.

use super::pb;
use super::value::{WireError, decode_secret, encode_secret};
use crate::{CallContext, Scope, ScopeRequest};

impl From<(&CallContext, ScopeRequest)> for pb::ScopeRequest {
    fn from((context, request): (&CallContext, ScopeRequest)) -> Self {
        Self { context: Some(context.into()), target_config: encode_secret(&request.target_config) }
    }
}

impl TryFrom<pb::ScopeRequest> for (CallContext, ScopeRequest) {
    type Error = WireError;

    fn try_from(message: pb::ScopeRequest) -> Result<Self, WireError> {
        let request = ScopeRequest::new(decode_secret("target_config", &message.target_config)?);
        Ok((message.context.try_into()?, request))
    }
}

impl From<Scope> for pb::ScopeResult {
    fn from(scope: Scope) -> Self {
        Self { scope: scope.to_string() }
    }
}

impl TryFrom<pb::ScopeResult> for Scope {
    type Error = WireError;

    fn try_from(message: pb::ScopeResult) -> Result<Self, WireError> {
        if message.scope.len() > Self::MAX_BYTES {
            return Err(WireError::Invalid { field: "scope", expected: "a string of at most 1,024 bytes" });
        }
        Ok(Self::new(message.scope))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::PluginError;
    use formwork_model::{Secret, Timestamp};
    use serde_json::json;

    #[test]
    fn a_request_arrives_whole_and_is_not_printed() {
        let context = CallContext::observing("proj".into(), "ada".into(), Timestamp(7));
        let config = json!({ "Password": "canary" });
        let message = pb::ScopeRequest::from((&context, ScopeRequest::new(Secret::new(config.clone()))));
        assert_eq!(format!("{message:?}"), "ScopeRequest(…)");
        let (received, request) = <(CallContext, ScopeRequest)>::try_from(message).expect("a request");
        assert_eq!((received, request.target_config.expose()), (context, &config));
    }

    #[test]
    fn a_scope_over_the_limit_is_rejected() {
        let sent = |bytes| pb::ScopeResponse::from(Ok(Scope::new("x".repeat(bytes)))).into_outcome("NS", 1);
        assert_eq!(sent(Scope::MAX_BYTES), Ok(Scope::new("x".repeat(Scope::MAX_BYTES))));
        assert!(matches!(sent(Scope::MAX_BYTES + 1), Err(PluginError::Nonsense { .. })));
    }
}
