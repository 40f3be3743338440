//! Finds the keys of a Secret that were changed outside Formwork, without keeping anything that derives from a value.
//!
//! The server takes a field from its manager when another one changes or removes it. So each write records its keys in
//! an annotation, and a key that is recorded but no longer ours has changed.

use super::fields::{is_ours, managers_of};
use super::{SECRET_FIELDS, Type, is_secret};
use crate::kinds::EXTRA_FIELDS;
use formwork_core_model::{CHANGED_SECRETS, Json};
use serde_json::json;

/// The declared keys of a Secret, such as `data.ca.crt,stringData.password`. A key cannot contain a comma.
pub(super) const KEYS_ANNOTATION: &str = "formwork/secret-keys";

/// The value of [`KEYS_ANNOTATION`] for a manifest that still has its `stringData`.
pub(super) fn annotation(manifest: &Json) -> String {
    let mut keys = Vec::new();
    for field in SECRET_FIELDS {
        keys.extend(
            manifest[field].as_object().into_iter().flatten().map(|(key, _)| format!("{field}.{key}")),
        );
    }
    keys.join(",")
}

/// Notes in a copy of a live Secret that the keys of Helm's stored manifests were its last write. The undeclared ones
/// are then guarded and removed like those of an earlier resource.
pub(crate) fn record_helms_keys(live: &mut Json, stored: &[Json]) {
    if !stored.is_empty() {
        let keys: Vec<String> = stored.iter().map(annotation).collect();
        live["metadata"]["annotations"][KEYS_ANNOTATION] = keys.join(",").into();
    }
}

/// The fields and keys of the last write.
pub(super) fn recorded(live: &Json) -> Option<impl Iterator<Item = (&str, &str)>> {
    let keys = live["metadata"]["annotations"][KEYS_ANNOTATION].as_str()?.split(',');
    Some(keys.filter_map(|entry| entry.split_once('.')).filter(|(field, _)| SECRET_FIELDS.contains(field)))
}

/// The output [`CHANGED_SECRETS`]: the keys of a Secret that were changed (`true`) or removed (`false`) outside
/// Formwork. `None` unless the object is a Secret that Formwork has written.
pub(super) fn changed(of: Type, live: &Json, prior: Option<&Json>) -> Option<Json> {
    if !is_secret(live) {
        return None;
    }
    let mut changed = json!({});
    if let Some(keys) = recorded(live) {
        let ours = managers_of(live).iter().find(|entry| is_ours(entry)).unwrap_or(&Json::Null);
        for (field, key) in keys {
            let exists = !live["data"][key].is_null();
            let is_still_ours = !ours["fieldsV1"]["f:data"][format!("f:{key}")].is_null();
            // Without any managers, as after some restores, only a removal shows.
            if !exists || !is_still_ours && !managers_of(live).is_empty() {
                changed[field][key] = exists.into();
            }
        }
    } else {
        // The annotation was there, so the whole object has been replaced.
        prior?.get(CHANGED_SECRETS)?;
        changed = SECRET_FIELDS.into_iter().map(|field| (field, true)).collect();
    }
    Some(match of {
        Type::Custom if changed != json!({}) => json!({ EXTRA_FIELDS: changed }),
        _ => changed,
    })
}
