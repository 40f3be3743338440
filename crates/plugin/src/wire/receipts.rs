//! Protobuf conversions for `AttachReceipts`, `ReleaseReceipts` and `Cancel`. A receipt is a plugin's local record of a
//! call, from which it recovers the outcome after a crash.

use super::pb;
use super::value::{WireError, decode_secret, encode_secret, non_empty};
use crate::{CallContext, CancelRequest, Receipts};
use formwork_model::{ClientToken, InstanceKey};
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;

/// The format of a key and of a token, for error messages.
const HEX: &str = "64 hexadecimal digits";

impl From<Receipts> for pb::AttachReceiptsRequest {
    fn from(receipts: Receipts) -> Self {
        Self {
            directory: receipts.directory.into_os_string().into_vec(),
            key: receipts.key.to_hex().into_exposed(),
            token_scope: receipts.token_scope,
        }
    }
}

impl TryFrom<pb::AttachReceiptsRequest> for Receipts {
    type Error = WireError;

    fn try_from(message: pb::AttachReceiptsRequest) -> Result<Self, WireError> {
        let key = InstanceKey::from_hex(&message.key)
            .map_err(|_| WireError::Invalid { field: "key", expected: HEX })?;
        Ok(Self::new(
            OsString::from_vec(message.directory).into(),
            key,
            non_empty("token_scope", message.token_scope)?,
        ))
    }
}

impl From<&[ClientToken]> for pb::ReleaseReceiptsRequest {
    fn from(tokens: &[ClientToken]) -> Self {
        Self { tokens: tokens.iter().map(ToString::to_string).collect() }
    }
}

impl TryFrom<pb::ReleaseReceiptsRequest> for Vec<ClientToken> {
    type Error = WireError;

    fn try_from(message: pb::ReleaseReceiptsRequest) -> Result<Self, WireError> {
        let token =
            |token: &String| token.parse().map_err(|_| WireError::Invalid { field: "tokens", expected: HEX });
        message.tokens.iter().map(token).collect()
    }
}

impl From<(&CallContext, CancelRequest)> for pb::CancelRequest {
    fn from((context, request): (&CallContext, CancelRequest)) -> Self {
        Self {
            context: Some(context.into()),
            resource_type: request.resource_type.to_string(),
            request_id: request.request_id,
            target_config: encode_secret(&request.target_config),
        }
    }
}

impl TryFrom<pb::CancelRequest> for (CallContext, CancelRequest) {
    type Error = WireError;

    fn try_from(message: pb::CancelRequest) -> Result<Self, WireError> {
        let request = CancelRequest::new(
            non_empty("resource_type", message.resource_type)?,
            non_empty("request_id", message.request_id)?,
            decode_secret("target_config", &message.target_config)?,
        );
        Ok((message.context.try_into()?, request))
    }
}
