//! Protobuf conversions for `Import`, which fetches everything that is needed to manage an existing object.

use super::pb::import_request::Source;
use super::value::{
    WireError, decode_json, decode_optional, decode_secret, encode_json, encode_secret, non_empty,
    optional_non_empty, present,
};
use super::{path, pb, private};
use crate::{CallContext, ImportRequest, ImportSource, Imported, Private};
use formwork_model::Secret;

impl From<(&CallContext, ImportRequest)> for pb::ImportRequest {
    fn from((context, request): (&CallContext, ImportRequest)) -> Self {
        let (source, private) = match request.source {
            ImportSource::Id(id) => (Source::Id(id), None),
            ImportSource::Identity(identity) => (Source::Identity(encode_json(&identity)), None),
            ImportSource::TerraformState(state) => (Source::TerraformState(encode_secret(&state)), None),
            ImportSource::Known { native_id, private } => (Source::NativeId(native_id.to_string()), private),
        };
        Self {
            context: Some(context.into()),
            resource_type: request.resource_type.to_string(),
            target_config: encode_secret(&request.target_config),
            source: Some(source),
            private: private::bytes(private.as_ref()),
            wants_declaration: request.wants_declaration,
        }
    }
}

impl TryFrom<pb::ImportRequest> for (CallContext, ImportRequest) {
    type Error = WireError;

    fn try_from(message: pb::ImportRequest) -> Result<Self, WireError> {
        let source = match present("source", message.source)? {
            Source::Id(id) => ImportSource::Id(id),
            Source::Identity(identity) => ImportSource::Identity(decode_json("identity", &identity)?),
            Source::TerraformState(state) => {
                ImportSource::TerraformState(decode_secret("terraform_state", &state)?)
            }
            Source::NativeId(id) => ImportSource::Known {
                native_id: non_empty("native_id", id)?,
                private: message.private.map(Private::new),
            },
        };
        let request = ImportRequest {
            resource_type: non_empty("resource_type", message.resource_type)?,
            target_config: decode_secret("target_config", &message.target_config)?,
            source,
            wants_declaration: message.wants_declaration,
        };
        Ok((message.context.try_into()?, request))
    }
}

impl From<Option<Imported>> for pb::ImportResult {
    fn from(imported: Option<Imported>) -> Self {
        imported.map_or_else(Self::default, |imported| Self {
            native_id: Some(imported.native_id.to_string()),
            properties: encode_json(&imported.properties),
            private: private::bytes(imported.private.as_ref()),
            declaration: imported.declaration.as_ref().map(encode_secret),
            secret_paths: path::to_wire(&imported.secret_paths),
            warnings: imported.warnings,
        })
    }
}

impl TryFrom<pb::ImportResult> for Option<Imported> {
    type Error = WireError;

    fn try_from(message: pb::ImportResult) -> Result<Self, WireError> {
        // A result without a native id means that the object does not exist.
        let Some(native_id) = optional_non_empty(message.native_id) else { return Ok(None) };
        Ok(Some(Imported {
            native_id,
            properties: decode_json("properties", &message.properties)?,
            private: message.private.map(Private::new),
            declaration: decode_optional("declaration", message.declaration.as_deref())?.map(Secret::new),
            secret_paths: path::from_wire(message.secret_paths)?,
            warnings: message.warnings,
        }))
    }
}
