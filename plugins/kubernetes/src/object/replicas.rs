//! The count of a workload, which an autoscaler may have taken over.

use super::fields::{MANAGER, is_ours, managers_of};
use super::{group_of, text};
use formwork_core_model::Json;
use serde_json::json;

/// Set by a source, or by users: `true` says that an autoscaler decides the count.
pub(crate) const AUTOSCALED_ANNOTATION: &str = "formwork/autoscaled";
/// The count that a write has taken back from an autoscaler, which may change it again until it is deleted.
pub(crate) const COUNT_ANNOTATION: &str = "formwork/replicas";

/// The `spec.replicas` of an object or a manifest.
pub(crate) fn replicas(object: &Json) -> Option<u64> {
    object["spec"]["replicas"].as_u64()
}

/// Whether an object has [`AUTOSCALED_ANNOTATION`].
pub(crate) fn is_marked_autoscaled(object: &Json) -> bool {
    object["metadata"]["annotations"][AUTOSCALED_ANNOTATION] == "true"
}

/// Whether a kind is that of Kubernetes' autoscaler, or of KEDA's.
pub(crate) fn is_autoscaler(api_version: &str, kind: &str) -> bool {
    matches!(
        (group_of(api_version), kind),
        ("autoscaling", "HorizontalPodAutoscaler") | ("keda.sh", "ScaledObject")
    )
}

/// The workload of an autoscaler, in the same namespace.
pub(crate) struct ScaleTarget<'a> {
    pub(crate) api_version: &'a str,
    pub(crate) kind: &'a str,
    pub(crate) name: &'a str,
}

impl<'a> ScaleTarget<'a> {
    /// Reads an autoscaler's `scaleTargetRef`. The defaults are those of KEDA.
    pub(crate) fn from_autoscaler(autoscaler: &'a Json) -> Self {
        let target = &autoscaler["spec"]["scaleTargetRef"];
        Self {
            api_version: target["apiVersion"].as_str().unwrap_or("apps/v1"),
            kind: target["kind"].as_str().unwrap_or("Deployment"),
            name: text(&target["name"]),
        }
    }

    /// Whether this is the given workload, in any version of its group. Namespaces are not compared.
    pub(crate) fn is(&self, workload: &Json) -> bool {
        workload["kind"] == self.kind
            && workload["metadata"]["name"] == self.name
            && group_of(text(&workload["apiVersion"])) == group_of(self.api_version)
    }
}

/// Whether an entry of `managedFields` has `spec.replicas`.
fn owns_count(entry: &Json) -> bool {
    !entry["fieldsV1"]["f:spec"]["f:replicas"].is_null()
}

/// Whether Formwork has applied an object, but has not set the count that it has.
pub(super) fn has_foreign_count(live: &Json) -> bool {
    replicas(live).is_some() && managers_of(live).iter().any(|entry| is_ours(entry) && !owns_count(entry))
}

/// Whether an object's count was last set by a manager whose name begins so.
pub(crate) fn was_scaled_by(live: &Json, manager: &str) -> bool {
    managers_of(live).iter().any(|entry| owns_count(entry) && text(&entry["manager"]).starts_with(manager))
}

/// Adds a manager that holds an object's count, so that an apply without one does not reset it. Returns `false` if the
/// object has such a manager already.
pub(crate) fn hold_count(live: &mut Json) -> bool {
    if managers_of(live).iter().any(|entry| entry["subresource"] == "scale" && owns_count(entry)) {
        return false;
    }
    let mut all = managers_of(live).to_vec();
    all.push(json!({
        "manager": MANAGER,
        "operation": "Update",
        "subresource": "scale",
        "apiVersion": live["apiVersion"],
        "fieldsType": "FieldsV1",
        "fieldsV1": {"f:spec": {"f:replicas": {}}},
    }));
    live["metadata"]["managedFields"] = all.into();
    true
}
