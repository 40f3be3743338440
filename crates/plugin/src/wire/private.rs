//! Protobuf conversions for the responses that carry private bytes, the opaque data that a plugin stores with an
//! object.

use super::pb;
use crate::{PluginError, Private, ProgressResult, ReadResult, WithPrivate};

/// Private bytes as a field of a message.
pub(super) fn bytes(private: Option<&Private>) -> Option<Vec<u8>> {
    private.map(|private| private.expose().to_vec())
}

/// Converts a result with private bytes to and from its response message.
macro_rules! private_response {
    ($response:ident, $result:ty) => {
        impl From<Result<WithPrivate<$result>, PluginError>> for pb::$response {
            fn from(outcome: Result<WithPrivate<$result>, PluginError>) -> Self {
                let private = outcome.as_ref().ok().and_then(|answer| bytes(answer.private.as_ref()));
                Self { response: Some(outcome.map(|answer| answer.result).into()), private }
            }
        }

        impl pb::$response {
            /// Decodes the response. The plugin's `namespace` and the call's timeout, `millis`, are only for errors.
            ///
            /// # Errors
            /// The plugin's own error, or [`PluginError::Nonsense`] if its response is invalid.
            pub fn into_outcome(
                self,
                namespace: &str,
                millis: u64,
            ) -> Result<WithPrivate<$result>, PluginError> {
                let result = self.response.unwrap_or_default().into_outcome(namespace, millis)?;
                Ok(WithPrivate::new(result, self.private.map(Private::new)))
            }
        }
    };
}

private_response!(PrivateProgressResponse, ProgressResult);
private_response!(PrivateReadResponse, ReadResult);
