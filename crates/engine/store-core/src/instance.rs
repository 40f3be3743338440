//! The record of the instance key that a store belongs to.

use crate::Record;
use formwork_core_model::Sealed;
use serde::{Deserialize, Serialize};

/// The document of the one object that names a store's instance key.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct InstanceRecord {
    /// The key's public id.
    pub key_id: String,
    /// The key's [inheritance](formwork_core_model::InstanceKey::inherit), if it has replaced another key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inheritance: Option<Sealed>,
}

impl InstanceRecord {
    /// The id of the object, which is also its type.
    pub const ID: &str = "instance";
}

impl Record for InstanceRecord {
    const TYPE: &'static str = Self::ID;
}
