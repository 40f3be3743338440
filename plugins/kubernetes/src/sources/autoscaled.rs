//! Marks the workloads of a source's autoscalers, where the cluster could not tell in time that one comes or goes.

use crate::manifests::DEFAULT_NAMESPACE;
use crate::object::replicas::{AUTOSCALED_ANNOTATION, ScaleTarget, is_autoscaler};
use crate::object::text;
use formwork_core_model::Json;

/// Annotates each workload that needs it.
pub(super) fn mark(mut manifests: Vec<&mut Json>) {
    let autoscalers: Vec<Json> = manifests
        .iter()
        .filter(|manifest| is_autoscaler(text(&manifest["apiVersion"]), text(&manifest["kind"])))
        .map(|manifest| Json::clone(manifest))
        .collect();
    for autoscaler in &autoscalers {
        for workload in &mut manifests {
            // If the workload declares a count, removing the annotation causes the update that sets the count again.
            // KEDA's autoscaler needs the annotation too: it is created only after the update that would reset the
            // count.
            let is_needed = !workload["spec"]["replicas"].is_null() || autoscaler["kind"] == "ScaledObject";
            let annotations = &workload["metadata"]["annotations"];
            if is_needed
                && ScaleTarget::of(autoscaler).is(workload)
                && namespace_of(workload) == namespace_of(autoscaler)
                && (annotations.is_null() || annotations.is_object())
                && annotations[AUTOSCALED_ANNOTATION].is_null()
            {
                workload["metadata"]["annotations"][AUTOSCALED_ANNOTATION] = "true".into();
            }
        }
    }
}

/// An object's namespace. An object of an unknown kind names none if it is in the default one.
fn namespace_of(manifest: &Json) -> &str {
    manifest["metadata"]["namespace"].as_str().unwrap_or(DEFAULT_NAMESPACE)
}
