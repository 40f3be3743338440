//! The messages of `Import`.

use super::pb::import_request::Source;
use super::value::{
    WireError, non_empty, optional, optional_non_empty, present, secret, secret_text, text, value,
};
use super::{path, pb, private};
use crate::{CallContext, ImportRequest, ImportSource, Imported, Private};
use formwork_model::Secret;

impl From<(&CallContext, ImportRequest)> for pb::ImportRequest {
    fn from((context, request): (&CallContext, ImportRequest)) -> Self {
        let (source, private) = match request.source {
            ImportSource::Id(id) => (Source::Id(id), None),
            ImportSource::Identity(identity) => (Source::Identity(text(&identity)), None),
            ImportSource::TerraformState(state) => (Source::TerraformState(secret_text(&state)), None),
            ImportSource::Known { native_id, private } => (Source::NativeId(native_id.to_string()), private),
        };
        Self {
            context: Some(context.into()),
            resource_type: request.resource_type.to_string(),
            target_config: secret_text(&request.target_config),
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
            Source::Identity(identity) => ImportSource::Identity(value("identity", &identity)?),
            Source::TerraformState(state) => ImportSource::TerraformState(secret("terraform_state", &state)?),
            Source::NativeId(id) => ImportSource::Known {
                native_id: non_empty("native_id", id)?,
                private: message.private.map(Private::new),
            },
        };
        let request = ImportRequest {
            resource_type: non_empty("resource_type", message.resource_type)?,
            target_config: secret("target_config", &message.target_config)?,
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
            properties: text(&imported.properties),
            private: private::bytes(imported.private.as_ref()),
            declaration: imported.declaration.as_ref().map(secret_text),
            secret_paths: path::to_wire(&imported.secret_paths),
            warnings: imported.warnings,
        })
    }
}

impl TryFrom<pb::ImportResult> for Option<Imported> {
    type Error = WireError;

    fn try_from(message: pb::ImportResult) -> Result<Self, WireError> {
        let Some(native_id) = optional_non_empty(message.native_id) else { return Ok(None) };
        Ok(Some(Imported {
            native_id,
            properties: value("properties", &message.properties)?,
            private: message.private.map(Private::new),
            declaration: optional("declaration", message.declaration.as_deref())?.map(Secret::new),
            secret_paths: path::from_wire(message.secret_paths)?,
            warnings: message.warnings,
        }))
    }
}
