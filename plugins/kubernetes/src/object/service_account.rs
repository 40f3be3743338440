//! Removes the service account that a workload no longer declares.
//!
//! The server copies `serviceAccountName` to the deprecated `serviceAccount`, and back if it is empty. An apply that
//! only omits the field therefore keeps the account.

use super::{items, text};
use formwork_core_model::Json;
use formwork_core_model::reserved::REMOVED;

const FIELDS: [&str; 2] = ["serviceAccountName", "serviceAccount"];

/// Sets both fields to the empty string in `manifest`, if that names no service account, and `prior` names one or has an added
/// one to remove.
pub(crate) fn clear_removed_service_account(manifest: &mut Json, prior: &Json) {
    let Some(pointer) = pod_spec_pointer(manifest) else { return };
    let is_account = |added: &&Json| items(&added["path"]).last().is_some_and(|name| name == FIELDS[0]);
    let added = items(&prior[REMOVED]).iter().find(is_account);
    // Pods without an account get `default`, so clearing that would restart them for nothing.
    if added.is_none() && matches!(prior.pointer(pointer).and_then(account), None | Some("default")) {
        return;
    }
    if let Some(spec) = manifest.pointer_mut(pointer)
        && spec.is_object()
        && account(spec).is_none()
    {
        for field in FIELDS {
            spec[field] = "".into();
        }
    }
}

fn account(pod_spec: &Json) -> Option<&str> {
    FIELDS.iter().map(|field| text(&pod_spec[field])).find(|name| !name.is_empty())
}

/// The JSON pointer to the pod specification of a built-in kind.
fn pod_spec_pointer(manifest: &Json) -> Option<&'static str> {
    match (text(&manifest["apiVersion"]), text(&manifest["kind"])) {
        ("v1", "Pod") => Some("/spec"),
        ("v1", "PodTemplate") => Some("/template/spec"),
        ("v1", "ReplicationController") | ("apps/v1", _) | ("batch/v1", "Job") => Some("/spec/template/spec"),
        ("batch/v1", "CronJob") => Some("/spec/jobTemplate/spec/template/spec"),
        _ => None,
    }
}
