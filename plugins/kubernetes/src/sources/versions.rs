//! Keeps an object's resource the same when its manifest moves to another version of its API.
//!
//! A custom resource's label has no version. A built-in kind has a type only in its stable version, and only
//! `HorizontalPodAutoscaler` has two of those.

use formwork_core_model::Json;
use serde_json::json;

/// Rewrites an autoscaler of `autoscaling/v1` as the server stores it. One that keeps fields of the newer version in
/// annotations is left alone.
pub(super) fn modernize(object: &mut Json) {
    let mut annotations = object["metadata"]["annotations"].as_object().into_iter().flatten();
    if object["apiVersion"] != "autoscaling/v1"
        || object["kind"] != "HorizontalPodAutoscaler"
        || annotations.any(|(key, _)| key.starts_with("autoscaling.alpha.kubernetes.io/"))
    {
        return;
    }
    object["apiVersion"] = "autoscaling/v2".into();
    if let Some(spec) = object.get_mut("spec").and_then(Json::as_object_mut)
        && let Some(percentage) =
            spec.shift_remove("targetCPUUtilizationPercentage").filter(|value| !value.is_null())
    {
        let target = json!({ "type": "Utilization", "averageUtilization": percentage });
        let metric = json!({ "type": "Resource", "resource": { "name": "cpu", "target": target } });
        spec.insert("metrics".to_owned(), json!([metric]));
    }
}
