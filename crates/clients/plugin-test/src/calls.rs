//! Direct calls to a plugin, which bypass Formwork's engine and state, and are polled until they end.

use formwork_core_model::{Json, NativeId, OperationErrorCode};
use formwork_plugin_conformance::Calls;

/// The outcome of a create.
pub(crate) struct CreateOutcome {
    /// The object that exists afterwards, even if the create failed.
    pub(crate) left: Option<NativeId>,
    /// The new object's id, or the reason for the failure.
    pub(crate) failed: Result<NativeId, String>,
    /// The properties in the response.
    pub(crate) shown: Json,
}

/// Creates an object, without a client token.
pub(crate) async fn create(calls: Calls<'_>, properties: &Json) -> CreateOutcome {
    let ended = match calls.create(properties, None).await {
        Ok(ended) => ended,
        Err(why) => return CreateOutcome { left: None, failed: Err(why), shown: Json::Null },
    };
    let left = ended.result.native_id.clone();
    let shown = ended.result.resource_properties.clone().unwrap_or_default();
    let named =
        |native_id: Option<NativeId>| native_id.ok_or("its success response lacks the native id".to_owned());
    CreateOutcome { left, failed: ended.succeeded().and_then(|result| named(result.native_id)), shown }
}

/// Deletes an object, or finds that it is gone.
pub(crate) async fn delete(calls: Calls<'_>, native_id: &NativeId) -> Result<(), String> {
    let ended = calls.delete(native_id).await?;
    match ended.result.error_code {
        Some(OperationErrorCode::NotFound) => Ok(()),
        _ => ended.succeeded().map(drop),
    }
}
