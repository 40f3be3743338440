//! The objects that discovery skips.

use super::fields::{entries, is_ours, is_users};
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
    let entries = entries(live);
    SYSTEM_NAMESPACES.contains(&text(&metadata["namespace"]))
        || is_terminating(live)
        || !items(&metadata["ownerReferences"]).is_empty()
        || entries.iter().any(|entry| entry["subresource"] != "status") && !entries.iter().any(is_users)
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

/// Whether Formwork has created or updated an object.
pub(crate) fn is_applied_by_us(live: &Json) -> bool {
    entries(live).iter().any(is_ours)
}
