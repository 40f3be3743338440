//! Recognises the objects that belong to the cluster or to a controller. Discovery (the search for unmanaged objects)
//! skips them.

use super::fields::{is_ours, is_users, managers_of};
use super::{is_secret, is_terminating, items, text};
use formwork_core_model::Json;

const SYSTEM_NAMESPACES: [&str; 3] = ["kube-system", "kube-public", "kube-node-lease"];
/// The `type` of the Secrets in which the plugin keeps the progress of a release.
pub(crate) const RECORD_TYPE: &str = "formwork/helm-record";
const GENERATED_SECRETS: [&str; 3] =
    ["kubernetes.io/service-account-token", "helm.sh/release.v1", RECORD_TYPE];

/// Whether an object belongs to the cluster, to a controller or to Helm, or is being deleted.
pub(crate) fn is_system(live: &Json) -> bool {
    let metadata = &live["metadata"];
    let entries = managers_of(live);
    let is_only_of_control_plane =
        entries.iter().any(|entry| entry["subresource"] != "status") && !entries.iter().any(is_users);
    SYSTEM_NAMESPACES.contains(&text(&metadata["namespace"]))
        || is_terminating(live)
        || !items(&metadata["ownerReferences"]).is_empty()
        || is_only_of_control_plane
        || !metadata["annotations"]["meta.helm.sh/release-name"].is_null()
        || metadata["labels"]["kubernetes.io/bootstrapping"] == "rbac-defaults"
        || is_secret(live) && GENERATED_SECRETS.contains(&text(&live["type"]))
        || match (text(&live["kind"]), text(&metadata["name"])) {
            ("Namespace", name) => name == "default" || SYSTEM_NAMESPACES.contains(&name),
            ("ServiceAccount", name) => name == "default",
            ("ClusterRole" | "ClusterRoleBinding", name) => name.starts_with("system:"),
            _ => false,
        }
}

/// Whether an object is an aggregated cluster role that was deleted, and that its controller then created again by
/// applying the aggregated rules. It has nothing but those, and nothing maintains them.
pub(crate) fn is_aggregation_remnant(live: &Json, declared: &Json) -> bool {
    if live["kind"] != "ClusterRole" || !live["aggregationRule"].is_null() {
        return false;
    }
    let entries = managers_of(live);
    if !entries.is_empty() {
        return entries.iter().all(|entry| entry["manager"] == "clusterrole-aggregation-controller");
    }
    // If the aggregated roles went first, the controller has applied no field, and so is not a manager.
    let metadata = &live["metadata"];
    let is_bare = ["labels", "annotations", "finalizers", "ownerReferences"]
        .iter()
        .all(|field| metadata[field].is_null());
    is_bare && items(&live["rules"]).is_empty() && declared["aggregationRule"].is_object()
}

/// Whether Formwork has created or updated an object.
pub(crate) fn is_applied_by_us(live: &Json) -> bool {
    managers_of(live).iter().any(is_ours)
}
