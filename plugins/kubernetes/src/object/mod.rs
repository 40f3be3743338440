//! Kubernetes objects as data: the manifest that is sent for a declaration, and the part of a live object that the
//! plugin returns. No I/O.

mod added;
mod answer;
pub(crate) mod claims;
mod conditions;
mod declared;
mod defaults;
mod field_path;
mod fields;
mod identity;
mod kept;
pub(crate) mod namespace_use;
mod overwrite;
mod projection;
pub(crate) mod quantity;
mod readiness;
mod release;
pub(crate) mod replicas;
mod secret_keys;
mod service_account;
mod system;
pub(crate) mod unknown_fields;

pub(crate) use added::{ADOPTED, note_additions};
pub(crate) use answer::{Secrets, adopted_from_helm, declarable, observed, properties, shows_helms_fields};
pub(crate) use declared::{
    DeclaredObject, MAX_EQUAL_PORTS, TOKEN_ANNOTATION, is_awaited, manifest_of, protocol_of, timeout,
};
pub(crate) use fields::{MANAGER, is_our_annotation, is_our_data, is_our_field, managers_of};
pub(crate) use identity::{Identity, Type, group_of, join_version};
pub(crate) use overwrite::{check_overwrite, guarded_fields, is_unwritten};
pub(crate) use projection::dropped_fields;
pub(crate) use readiness::{
    Readiness, deletion_status, is_stuck, may_have_stuck_pod, pod_trouble, readiness,
};
pub(crate) use release::managed_fields_for_removal;
pub(crate) use secret_keys::record_helms_keys;
pub(crate) use service_account::clear_removed_service_account;
pub(crate) use system::{RECORD_TYPE, is_aggregation_remnant, is_applied_by_us, is_system};

use formwork_core_model::Json;

/// The fields that hold a Secret's values.
pub(crate) const SECRET_FIELDS: [&str; 2] = ["data", "stringData"];

/// The items of an array; none of any other value.
pub(crate) fn items(value: &Json) -> &[Json] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// A string; empty for any other value.
pub(crate) fn text(value: &Json) -> &str {
    value.as_str().unwrap_or_default()
}

/// Whether a live object is being deleted.
pub(crate) fn is_terminating(live: &Json) -> bool {
    !live["metadata"]["deletionTimestamp"].is_null()
}

fn is_secret(object: &Json) -> bool {
    object["apiVersion"] == "v1" && object["kind"] == "Secret"
}
