//! Converts the basic requests, each with its [`CallContext`], to and from protobuf messages.

use super::value::{
    WireError, decode_json, decode_optional, decode_secret, encode_json, encode_secret, non_empty,
    optional_non_empty,
};
use super::{path, pb};
use crate::{
    CallContext, CreateRequest, DeleteRequest, ListRequest, ReadRequest, StatusRequest, UpdateRequest,
    ValidateRequest,
};
use formwork_model::{NativeId, TypeName};

impl From<(&CallContext, CreateRequest)> for pb::CreateRequest {
    fn from((context, request): (&CallContext, CreateRequest)) -> Self {
        Self {
            context: Some(context.into()),
            resource_type: request.resource_type.to_string(),
            properties: encode_secret(&request.properties),
            target_config: encode_secret(&request.target_config),
            secret_paths: path::to_wire(&request.secret_paths),
        }
    }
}

impl TryFrom<pb::CreateRequest> for (CallContext, CreateRequest) {
    type Error = WireError;

    fn try_from(message: pb::CreateRequest) -> Result<Self, WireError> {
        let request = CreateRequest {
            resource_type: non_empty("resource_type", message.resource_type)?,
            properties: decode_secret("properties", &message.properties)?,
            target_config: decode_secret("target_config", &message.target_config)?,
            secret_paths: path::from_wire(message.secret_paths)?,
        };
        Ok((message.context.try_into()?, request))
    }
}

impl From<(&CallContext, ReadRequest)> for pb::ReadRequest {
    fn from((context, request): (&CallContext, ReadRequest)) -> Self {
        Self {
            context: Some(context.into()),
            resource_type: request.resource_type.to_string(),
            native_id: request.native_id.to_string(),
            target_config: encode_secret(&request.target_config),
            redact_sensitive: request.redact_sensitive,
            prior_properties: request.prior_properties.as_ref().map(encode_json),
        }
    }
}

impl TryFrom<pb::ReadRequest> for (CallContext, ReadRequest) {
    type Error = WireError;

    fn try_from(message: pb::ReadRequest) -> Result<Self, WireError> {
        let request = ReadRequest {
            resource_type: non_empty("resource_type", message.resource_type)?,
            native_id: non_empty("native_id", message.native_id)?,
            target_config: decode_secret("target_config", &message.target_config)?,
            redact_sensitive: message.redact_sensitive,
            prior_properties: decode_optional("prior_properties", message.prior_properties.as_deref())?,
        };
        Ok((message.context.try_into()?, request))
    }
}

impl From<(&CallContext, UpdateRequest)> for pb::UpdateRequest {
    fn from((context, request): (&CallContext, UpdateRequest)) -> Self {
        Self {
            context: Some(context.into()),
            resource_type: request.resource_type.to_string(),
            native_id: request.native_id.to_string(),
            prior_properties: encode_json(&request.prior_properties),
            desired_properties: encode_secret(&request.desired_properties),
            patch_document: encode_secret(&request.patch_document),
            target_config: encode_secret(&request.target_config),
            secret_paths: path::to_wire(&request.secret_paths),
            kept_paths: path::to_wire(&request.kept_paths),
        }
    }
}

impl TryFrom<pb::UpdateRequest> for (CallContext, UpdateRequest) {
    type Error = WireError;

    fn try_from(message: pb::UpdateRequest) -> Result<Self, WireError> {
        let request = UpdateRequest {
            resource_type: non_empty("resource_type", message.resource_type)?,
            native_id: non_empty("native_id", message.native_id)?,
            prior_properties: decode_json("prior_properties", &message.prior_properties)?,
            desired_properties: decode_secret("desired_properties", &message.desired_properties)?,
            patch_document: decode_secret("patch_document", &message.patch_document)?,
            target_config: decode_secret("target_config", &message.target_config)?,
            secret_paths: path::from_wire(message.secret_paths)?,
            kept_paths: path::from_wire(message.kept_paths)?,
        };
        Ok((message.context.try_into()?, request))
    }
}

impl From<(&CallContext, DeleteRequest)> for pb::DeleteRequest {
    fn from((context, request): (&CallContext, DeleteRequest)) -> Self {
        Self {
            context: Some(context.into()),
            resource_type: request.resource_type.to_string(),
            native_id: request.native_id.to_string(),
            target_config: encode_secret(&request.target_config),
        }
    }
}

impl TryFrom<pb::DeleteRequest> for (CallContext, DeleteRequest) {
    type Error = WireError;

    fn try_from(message: pb::DeleteRequest) -> Result<Self, WireError> {
        let request = DeleteRequest {
            resource_type: non_empty("resource_type", message.resource_type)?,
            native_id: non_empty("native_id", message.native_id)?,
            target_config: decode_secret("target_config", &message.target_config)?,
        };
        Ok((message.context.try_into()?, request))
    }
}

impl From<(&CallContext, StatusRequest)> for pb::StatusRequest {
    fn from((context, request): (&CallContext, StatusRequest)) -> Self {
        Self {
            context: Some(context.into()),
            resource_type: request.resource_type.to_string(),
            request_id: request.request_id,
            native_id: request.native_id.map(|id| id.to_string()),
            target_config: encode_secret(&request.target_config),
        }
    }
}

impl TryFrom<pb::StatusRequest> for (CallContext, StatusRequest) {
    type Error = WireError;

    fn try_from(message: pb::StatusRequest) -> Result<Self, WireError> {
        let request = StatusRequest {
            resource_type: non_empty("resource_type", message.resource_type)?,
            request_id: non_empty("request_id", message.request_id)?,
            native_id: optional_non_empty(message.native_id),
            target_config: decode_secret("target_config", &message.target_config)?,
        };
        Ok((message.context.try_into()?, request))
    }
}

impl From<(&CallContext, ListRequest)> for pb::ListRequest {
    fn from((context, request): (&CallContext, ListRequest)) -> Self {
        let parameters = request.list_parameters.iter();
        Self {
            context: Some(context.into()),
            resource_type: request.resource_type.to_string(),
            target_config: encode_secret(&request.target_config),
            page_token: request.page_token,
            page_size: request.page_size,
            list_parameters: parameters.map(|(name, value)| (name.clone(), encode_json(value))).collect(),
        }
    }
}

impl TryFrom<pb::ListRequest> for (CallContext, ListRequest) {
    type Error = WireError;

    fn try_from(message: pb::ListRequest) -> Result<Self, WireError> {
        let parameter = |(name, text): (String, Vec<u8>)| Ok((name, decode_json("list_parameters", &text)?));
        let parameters: Result<_, WireError> = message.list_parameters.into_iter().map(parameter).collect();
        let request = ListRequest {
            resource_type: non_empty("resource_type", message.resource_type)?,
            target_config: decode_secret("target_config", &message.target_config)?,
            page_token: optional_non_empty(message.page_token),
            page_size: message.page_size,
            list_parameters: parameters?,
        };
        Ok((message.context.try_into()?, request))
    }
}

impl From<(&CallContext, &[(TypeName, NativeId)])> for pb::DeleteBlockersRequest {
    fn from((context, objects): (&CallContext, &[(TypeName, NativeId)])) -> Self {
        Self { context: Some(context.into()), objects: objects.iter().map(object).collect() }
    }
}

impl TryFrom<pb::DeleteBlockersRequest> for (CallContext, Vec<(TypeName, NativeId)>) {
    type Error = WireError;

    fn try_from(message: pb::DeleteBlockersRequest) -> Result<Self, WireError> {
        let objects: Result<_, WireError> = message.objects.into_iter().map(named).collect();
        Ok((message.context.try_into()?, objects?))
    }
}

/// Encodes a reference to an object.
fn object((resource_type, native_id): &(TypeName, NativeId)) -> pb::ObjectRef {
    pb::ObjectRef { resource_type: resource_type.to_string(), native_id: native_id.to_string() }
}

/// Decodes a reference to an object.
pub(super) fn named(object: pb::ObjectRef) -> Result<(TypeName, NativeId), WireError> {
    Ok((non_empty("resource_type", object.resource_type)?, non_empty("native_id", object.native_id)?))
}

impl From<ValidateRequest> for pb::ValidateRequest {
    fn from(request: ValidateRequest) -> Self {
        Self {
            resource_type: request.resource_type.to_string(),
            label: request.label.to_string(),
            properties: encode_secret(&request.properties),
            secret_paths: path::to_wire(&request.secret_paths),
        }
    }
}

impl TryFrom<pb::ValidateRequest> for ValidateRequest {
    type Error = WireError;

    fn try_from(message: pb::ValidateRequest) -> Result<Self, WireError> {
        Ok(Self {
            resource_type: non_empty("resource_type", message.resource_type)?,
            label: message.label.into(),
            properties: decode_secret("properties", &message.properties)?,
            secret_paths: path::from_wire(message.secret_paths)?,
        })
    }
}
