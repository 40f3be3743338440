//! Receipts: local records of calls, with which a plugin supports client tokens (idempotency keys) for a provider that
//! has none.

use formwork_model::{InstanceKey, Json, Secret, TypeName};
use std::path::PathBuf;

/// Where a plugin keeps the outcomes of its calls, by client token, until Formwork has stored them.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Receipts {
    /// A directory of this plugin alone, with mode 0700. It outlives the process, and several processes of the plugin may
    /// use it at once. Names that begin with a dot are Formwork's.
    pub directory: PathBuf,
    /// The key to encrypt receipts with. It is the same in every run, and opens nothing in Formwork's state.
    pub key: InstanceKey,
    /// The directory's random id. Formwork records it with each call, and repeats a token only under the same one.
    pub token_scope: String,
}

impl Receipts {
    /// Receipts in this directory.
    pub fn new(directory: PathBuf, key: InstanceKey, token_scope: String) -> Self {
        Self { directory, key, token_scope }
    }
}

/// Asks a plugin to stop a call that answered `IN_PROGRESS`.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct CancelRequest {
    /// The type.
    pub resource_type: TypeName,
    /// The request id that the unfinished call returned.
    pub request_id: String,
    /// Credentials and endpoint.
    pub target_config: Secret<Json>,
}

impl CancelRequest {
    /// A request to stop this call.
    pub fn new(resource_type: TypeName, request_id: String, target_config: Secret<Json>) -> Self {
        Self { resource_type, request_id, target_config }
    }
}
