//! The requests that a plugin receives. Properties may contain plaintext secrets, so they cannot be printed.

use formwork_model::{Json, Label, NativeId, Path, Secret, TypeName};
use std::collections::BTreeMap;

/// A request to create an object.
#[derive(Clone, Debug)]
pub struct CreateRequest {
    /// The type.
    pub resource_type: TypeName,
    /// The desired properties.
    pub properties: Secret<Json>,
    /// Credentials and endpoint.
    pub target_config: Secret<Json>,
    /// The paths of the secrets in the properties, so that a plugin that stores them can encrypt them.
    pub secret_paths: Vec<Path>,
}

/// A request to read an object.
#[derive(Clone, Debug)]
pub struct ReadRequest {
    /// The type.
    pub resource_type: TypeName,
    /// Which object.
    pub native_id: NativeId,
    /// Credentials and endpoint.
    pub target_config: Secret<Json>,
    /// Whether to leave sensitive properties out of the result.
    pub redact_sensitive: bool,
    /// The caller's last-known model; `None` if it has none.
    pub prior_properties: Option<Json>,
}

/// A request to change an object in place.
#[derive(Clone)]
pub struct UpdateRequest {
    /// The type.
    pub resource_type: TypeName,
    /// Which object.
    pub native_id: NativeId,
    /// Its previous properties. Write-only ones have the values that were last sent, so do not log them. Other secrets are
    /// left out, but a content with a mode has a placeholder if it was public until now.
    pub prior_properties: Json,
    /// Its desired properties.
    pub desired_properties: Secret<Json>,
    /// The change, as RFC 6902.
    pub patch_document: Secret<Json>,
    /// Credentials and endpoint.
    pub target_config: Secret<Json>,
    /// The paths of the secrets in the desired properties.
    pub secret_paths: Vec<Path>,
    /// The paths of secrets whose current values must stay. The patch does not mention them. A type that stores secrets is
    /// not sent their values. Any other type gets such paths only for ignored changes, with the last value that is known.
    pub kept_paths: Vec<Path>,
}

impl std::fmt::Debug for UpdateRequest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("UpdateRequest")
            .field("resource_type", &self.resource_type)
            .field("native_id", &self.native_id)
            .field("secret_paths", &self.secret_paths)
            .field("kept_paths", &self.kept_paths)
            .finish_non_exhaustive()
    }
}

/// A request to delete an object.
#[derive(Clone, Debug)]
pub struct DeleteRequest {
    /// The type.
    pub resource_type: TypeName,
    /// Which object.
    pub native_id: NativeId,
    /// Credentials and endpoint.
    pub target_config: Secret<Json>,
}

/// A request for the progress of an unfinished call.
#[derive(Clone, Debug)]
pub struct StatusRequest {
    /// The type.
    pub resource_type: TypeName,
    /// The request id that the unfinished call returned.
    pub request_id: String,
    /// The object that the call concerns, if it is known.
    pub native_id: Option<NativeId>,
    /// Credentials and endpoint.
    pub target_config: Secret<Json>,
}

/// A request for a page of a type's objects.
#[derive(Clone, Debug)]
pub struct ListRequest {
    /// The type.
    pub resource_type: TypeName,
    /// Credentials and endpoint.
    pub target_config: Secret<Json>,
    /// The `next_page_token` of the previous page; `None` for the first.
    pub page_token: Option<String>,
    /// The approximate number of objects to return; 0 is the plugin's usual size.
    pub page_size: u32,
    /// The parent's property values that select its children (the schema's `listParam`), by parameter name. Empty for a
    /// type without a parent.
    pub list_parameters: BTreeMap<String, Json>,
}

/// A request to validate the declared properties that are already known.
#[derive(Clone, Debug)]
pub struct ValidateRequest {
    /// The type.
    pub resource_type: TypeName,
    /// The author's name for the resource.
    pub label: Label,
    /// The properties, without those that are not known yet.
    pub properties: Secret<Json>,
    /// The paths of the secrets in the properties.
    pub secret_paths: Vec<Path>,
}

impl ValidateRequest {
    /// The string that stands for a value which is not known yet, for a plugin that runs a Terraform provider. Other
    /// plugins never get it.
    pub const UNKNOWN: &'static str = "\u{0}unknown";
}
