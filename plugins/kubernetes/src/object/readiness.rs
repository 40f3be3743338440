//! Whether a live object is ready, and what holds up a deletion.

use super::{conditions, group_of, items, text};
use crate::kinds;
use formwork_core_model::Json;

/// Whether an object is ready, and if not, why. Each text is shown to the user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Readiness {
    Ready,
    Waiting(String),
    /// A controller reports an error that may pass, such as a service account that is yet to be created.
    Stalled(String),
    Failed(String),
}

use Readiness::{Failed, Ready, Stalled, Waiting};

/// Judges an object by its status. Built-in kinds that are not named here are ready once they exist.
pub(crate) fn readiness(live: &Json) -> Readiness {
    // The conditions that the user names replace the kind's own rule, but do not hide a failure.
    match (of_kind(live), conditions::declared(live)) {
        (failed @ (Failed(_) | Stalled(_)), _) => failed,
        (own, declared) => declared.unwrap_or(own),
    }
}

/// Judges an object by the rule for its kind.
fn of_kind(live: &Json) -> Readiness {
    let spec = &live["spec"];
    let status = &live["status"];
    let is_observed = count(&status["observedGeneration"]) >= count(&live["metadata"]["generation"]);
    match (group_of(text(&live["apiVersion"])), text(&live["kind"])) {
        // A paused Deployment rolls nothing out, so there is nothing to wait for.
        ("apps", "Deployment") if spec["paused"] == true => Ready,
        ("apps", "Deployment" | "StatefulSet" | "DaemonSet" | "ReplicaSet") if !is_observed => {
            Waiting("waiting for the controller to see the change".to_owned())
        }
        ("apps", "Deployment") => deployment(live),
        ("apps", "StatefulSet") => stateful_set(spec, status),
        ("apps", "DaemonSet") => {
            let wanted = count(&status["desiredNumberScheduled"]);
            // With the strategy `OnDelete`, no pod has to be updated.
            let updated = if is_on_delete(spec) { 0 } else { wanted };
            counts(
                status,
                &[("updatedNumberScheduled", updated, "updated"), ("numberAvailable", wanted, "available")],
            )
        }
        ("apps", "ReplicaSet") => match reason(status, "ReplicaFailure", "True") {
            Some(reason) => Stalled(reason),
            None => counts(status, &[("availableReplicas", count(&spec["replicas"]), "available")]),
        },
        ("batch", "Job") => job(spec, status),
        ("", "Pod") => pod(live),
        ("", "Service")
            if spec["type"] == "LoadBalancer" && status["loadBalancer"]["ingress"][0].is_null() =>
        {
            Waiting("waiting for the load balancer's address".to_owned())
        }
        ("apiextensions.k8s.io", "CustomResourceDefinition") => {
            match reason(status, "NamesAccepted", "False") {
                Some(reason) => Failed(reason),
                None if reason(status, "Established", "True").is_some() => Ready,
                None => Waiting("waiting for the kind to be served".to_owned()),
            }
        }
        // A custom resource is judged by its conditions.
        (_, kind) if kinds::by_manifest(text(&live["apiVersion"]), kind).is_none() => {
            conditions::conventional(live)
        }
        _ => Ready,
    }
}

/// Judges a Deployment: it is ready when all its pods are updated and available, and no old one is left.
fn deployment(live: &Json) -> Readiness {
    let spec = &live["spec"];
    let status = &live["status"];
    let wanted = count(&spec["replicas"]);
    let cannot_create = reason(status, "ReplicaFailure", "True");
    // The rollout has passed its progress deadline, unless the condition is left over from the previous rollout.
    if let Some(late) = reason(status, "Progressing", "False") {
        let reason = cannot_create.map_or(late.clone(), |reason| format!("{late} {reason}"));
        return if progress_predates_spec(live) { Stalled(reason) } else { Failed(reason) };
    }
    if let Some(reason) = cannot_create {
        return Stalled(reason);
    }
    let old = count(&status["replicas"]).saturating_sub(count(&status["updatedReplicas"]));
    match counts(
        status,
        &[("updatedReplicas", wanted, "updated"), ("availableReplicas", wanted, "available")],
    ) {
        Ready if old > 0 => Waiting(format!("waiting for old pods to be replaced: {old} left")),
        other => other,
    }
}

/// Whether the `Progressing` condition is older than the last change of the `spec`. The controller can report a new
/// generation before it clears the previous rollout's condition. Kubernetes writes times in UTC, in one format, so they
/// compare as text.
fn progress_predates_spec(live: &Json) -> bool {
    let writes = items(&live["metadata"]["managedFields"]).iter();
    let written = writes
        .filter(|entry| entry["fieldsV1"]["f:spec"].is_object())
        .map(|entry| text(&entry["time"]))
        .max();
    let progress = items(&live["status"]["conditions"]).iter().find(|entry| entry["type"] == "Progressing");
    progress.zip(written).is_some_and(|(progress, written)| text(&progress["lastUpdateTime"]) < written)
}

/// Judges a `StatefulSet`: it is ready when all its pods are ready, and those that its strategy updates are updated.
fn stateful_set(spec: &Json, status: &Json) -> Readiness {
    let wanted = count(&spec["replicas"]);
    let held_back = if is_on_delete(spec) {
        wanted
    } else {
        count(&spec["updateStrategy"]["rollingUpdate"]["partition"])
    };
    let updated = wanted.saturating_sub(held_back);
    let surplus = count(&status["replicas"]).saturating_sub(wanted);
    match counts(status, &[("readyReplicas", wanted, "ready"), ("updatedReplicas", updated, "updated")]) {
        Ready if surplus > 0 => Waiting(format!("waiting for pods to stop: {surplus} left")),
        other => other,
    }
}

/// Whether an object is a `StatefulSet` whose rollout waits for a pod that is not ready, while some pods are outdated.
pub(crate) fn may_have_stuck_pod(live: &Json) -> bool {
    let status = &live["status"];
    live["kind"] == "StatefulSet"
        && live["spec"]["podManagementPolicy"] != "Parallel"
        && status["observedGeneration"] == live["metadata"]["generation"]
        && count(&status["readyReplicas"]).max(count(&status["updatedReplicas"])) < count(&status["replicas"])
}

/// Whether a pod of such a set is both outdated and not ready. The controller replaces pods only while all are ready.
pub(crate) fn is_stuck(set: &Json, pod: &Json) -> bool {
    let metadata = &pod["metadata"];
    items(&metadata["ownerReferences"]).iter().any(|owner| owner["uid"] == set["metadata"]["uid"])
        && metadata["labels"]["controller-revision-hash"] != set["status"]["updateRevision"]
        && !super::is_terminating(pod)
        && reason(&pod["status"], "Ready", "True").is_none()
}

/// Judges a Job: it is ready when it is complete or suspended.
fn job(spec: &Json, status: &Json) -> Readiness {
    if let Some(reason) = reason(status, "Failed", "True") {
        return Failed(reason);
    }
    if spec["suspend"] == true || reason(status, "Complete", "True").is_some() {
        return Ready;
    }
    let [active, succeeded, failed] = ["active", "succeeded", "failed"].map(|field| count(&status[field]));
    Waiting(format!("waiting for the job: {active} active, {succeeded} succeeded, {failed} failed"))
}

/// Judges a Pod by its phase.
fn pod(live: &Json) -> Readiness {
    let trouble = pod_trouble(live);
    match text(&live["status"]["phase"]) {
        "Running" | "Succeeded" => Ready,
        "Failed" => Failed(trouble.unwrap_or_else(|| "the pod failed".to_owned())),
        _ => Waiting(format!(
            "waiting for the pod to run{}",
            trouble.map_or_default(|trouble| format!(": {trouble}"))
        )),
    }
}

/// Why a pod does not run, if its status says.
pub(crate) fn pod_trouble(pod: &Json) -> Option<String> {
    let status = &pod["status"];
    let containers =
        items(&status["initContainerStatuses"]).iter().chain(items(&status["containerStatuses"]));
    let mut troubles = containers.filter_map(|container| {
        let name = text(&container["name"]);
        let state = &container["state"];
        if let Some(code) = state["terminated"]["exitCode"].as_i64().filter(|code| *code != 0) {
            return Some(format!(
                "container `{name}` exited with {code}: {}",
                explained(&state["terminated"])
            ));
        }
        let is_starting =
            matches!(text(&state["waiting"]["reason"]), "" | "ContainerCreating" | "PodInitializing");
        (!is_starting).then(|| format!("container `{name}`: {}", explained(&state["waiting"])))
    });
    let of_pod = || Some(explained(status)).filter(|message| !message.is_empty());
    troubles.next().or_else(|| reason(status, "PodScheduled", "False")).or_else(of_pod)
}

/// Explains why a deleted object still exists.
pub(crate) fn deletion_status(live: &Json) -> String {
    let conditions = items(&live["status"]["conditions"]).iter();
    let holding =
        conditions.filter(|entry| text(&entry["type"]).starts_with("Namespace") && entry["status"] == "True");
    let mut reasons: Vec<String> = holding.map(|entry| text(&entry["message"]).to_owned()).collect();
    reasons.extend(items(&live["metadata"]["finalizers"]).iter().map(|finalizer| match text(finalizer) {
        "foregroundDeletion" => "its dependents are being deleted".to_owned(),
        "orphan" => "its dependents are being released".to_owned(),
        name => format!("it is held by the finalizer `{name}`"),
    }));
    if reasons.is_empty() { "waiting for the deletion".to_owned() } else { reasons.join("; ") }
}

/// Waits for the first count of the status that is below its goal. Each goal is a field of the status, the wanted
/// number, and the word for such pods in the message.
fn counts(status: &Json, goals: &[(&str, u64, &str)]) -> Readiness {
    let mut short = goals.iter().filter(|(field, goal, _)| count(&status[field]) < *goal);
    short.next().map_or(Ready, |(field, goal, state)| {
        Waiting(format!("waiting for the rollout: {} of {goal} pods {state}", count(&status[field])))
    })
}

/// The explanation of a condition, if it has this value.
fn reason(status: &Json, condition: &str, value: &str) -> Option<String> {
    let mut conditions = items(&status["conditions"]).iter();
    conditions.find(|entry| entry["type"] == condition && entry["status"] == value).map(explained)
}

/// Joins the `reason` and the `message` of a condition or a container's state.
pub(super) fn explained(state: &Json) -> String {
    let parts = [text(&state["reason"]), text(&state["message"])];
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(": ")
}

/// Whether a workload updates a pod only when that pod is deleted.
fn is_on_delete(spec: &Json) -> bool {
    spec["updateStrategy"]["type"] == "OnDelete"
}

fn count(value: &Json) -> u64 {
    value.as_u64().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn judge(kind: &str, spec: &Json, mut status: Json) -> Readiness {
        status["observedGeneration"] = 2.into();
        let metadata = json!({"generation": 2});
        readiness(
            &json!({"apiVersion": "apps/v1", "kind": kind, "metadata": metadata, "spec": spec, "status": status}),
        )
    }

    #[test]
    fn the_status_of_an_earlier_generation_does_not_count() {
        let status = json!({"observedGeneration": 1, "updatedReplicas": 1, "availableReplicas": 1});
        let live = json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"generation": 2},
            "spec": {"replicas": 1}, "status": status,
        });
        assert!(matches!(readiness(&live), Waiting(_)));
    }

    #[test]
    fn an_old_pod_that_is_available_does_not_finish_a_rollout() {
        let status = json!({"replicas": 2, "updatedReplicas": 1, "availableReplicas": 1});
        let expected = Waiting("waiting for old pods to be replaced: 1 left".to_owned());
        assert_eq!(judge("Deployment", &json!({"replicas": 1}), status), expected);
    }

    #[test]
    fn the_missed_deadline_of_an_earlier_rollout_may_pass() {
        let written_at = |time: &str| {
            let writes = json!([
                {"time": time, "fieldsV1": {"f:spec": {}}},
                {"time": "2026-01-01T00:00:09Z", "fieldsV1": {"f:status": {}}},
            ]);
            let late = json!({
                "type": "Progressing", "status": "False", "reason": "Late", "lastUpdateTime": "2026-01-01T00:00:05Z",
            });
            readiness(&json!({
                "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"managedFields": writes},
                "spec": {"replicas": 1}, "status": {"conditions": [late]},
            }))
        };
        assert_eq!(written_at("2026-01-01T00:00:01Z"), Failed("Late".to_owned()));
        assert_eq!(written_at("2026-01-01T00:00:07Z"), Stalled("Late".to_owned()));
    }

    #[test]
    fn pods_that_a_strategy_holds_back_are_not_awaited() {
        let status = json!({"replicas": 3, "readyReplicas": 3, "updatedReplicas": 1});
        let with = |strategy| {
            judge("StatefulSet", &json!({"replicas": 3, "updateStrategy": strategy}), status.clone())
        };
        assert_eq!(with(json!({"rollingUpdate": {"partition": 2}})), Ready);
        assert_eq!(with(json!({"type": "OnDelete"})), Ready);
        let expected = Waiting("waiting for the rollout: 1 of 2 pods updated".to_owned());
        assert_eq!(with(json!({"rollingUpdate": {"partition": 1}})), expected);
    }
}
