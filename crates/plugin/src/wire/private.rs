//! The responses that carry private bytes.

use super::pb;
use crate::{PluginError, Private, ProgressResult, ReadResult, WithPrivate};

/// Private bytes as a field of a message.
pub(super) fn bytes(private: Option<&Private>) -> Option<Vec<u8>> {
    private.map(|private| private.expose().to_vec())
}

/// A response with private bytes, in both directions.
macro_rules! private_response {
    ($response:ident, $result:ty) => {
        impl From<Result<WithPrivate<$result>, PluginError>> for pb::$response {
            fn from(outcome: Result<WithPrivate<$result>, PluginError>) -> Self {
                let private = outcome.as_ref().ok().and_then(|answer| bytes(answer.private.as_ref()));
                Self { response: Some(outcome.map(|answer| answer.result).into()), private }
            }
        }

        impl pb::$response {
            /// The outcome of a call that had `millis` to a plugin of this namespace.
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
