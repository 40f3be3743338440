//! Waits for rollouts, jobs and deletions. No pod runs, so the tests report the status of pods, as a kubelet would.

use crate::support::{Fixture, assert_fails, context, message, on_each_version, type_of};
use formwork_core_model::{Json, OperationErrorCode as Code};
use formwork_plugin::{DeleteRequest, OperationStatus, ResourcePlugin as _};
use formwork_plugin_kubernetes::KubernetesPlugin;
use serde_json::json;

on_each_version!(
    a_rollout_is_awaited_also_by_a_restarted_plugin,
    a_failed_rollout_has_the_reasons_of_the_controller_and_the_pod,
    a_failed_job_fails_and_its_deletion_takes_its_pods,
    a_load_balancer_is_awaited_until_it_has_an_address,
    a_resource_can_opt_out,
);

/// Sets the status of the namespace's only pod, which must exist.
fn report(fixture: &Fixture, status: &Json) {
    let pod = fixture.kubectl("get pods --output=name");
    fixture.kubectl(&format!(
        "patch {} --subresource=status --type=merge -p {}",
        pod.trim(),
        json!({"status": status})
    ));
}

fn one_pod(fixture: &Fixture) -> Json {
    let mut declared = fixture.deployment("a", json!({}));
    declared["spec"]["replicas"] = 1.into();
    declared
}

fn has_pod(fixture: &Fixture) -> bool {
    !fixture.kubectl("get pods --output=name").is_empty()
}

async fn a_rollout_is_awaited_also_by_a_restarted_plugin(fixture: &Fixture) {
    let declared = one_pod(fixture);
    let type_name = type_of(&declared);
    let is_scheduled = |note: &str| note == "waiting for the rollout: 0 of 1 pods available";
    let waiting = fixture.follow(&type_name, fixture.start(&declared).await, is_scheduled).await;
    assert_eq!(waiting.operation_status, OperationStatus::InProgress, "{waiting:?}");
    report(fixture, &json!({"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}));
    let target = fixture.target.clone();
    let namespace = fixture.namespace.clone();
    let restarted = Fixture { cluster: fixture.cluster, plugin: KubernetesPlugin::new(), target, namespace };
    let done = restarted.follow(&type_name, waiting, |_| false).await;
    assert_eq!(done.resource_properties.unwrap()["spec"], declared["spec"]);
}

async fn a_failed_rollout_has_the_reasons_of_the_controller_and_the_pod(fixture: &Fixture) {
    let mut declared = one_pod(fixture);
    declared["spec"]["progressDeadlineSeconds"] = 2.into();
    let started = fixture.start(&declared).await;
    while !has_pod(fixture) {}
    let state = json!({"waiting": {"reason": "ImagePullBackOff"}});
    let container = json!({"name": "app", "image": "app:1", "imageID": "", "ready": false, "restartCount": 0, "state": state});
    report(fixture, &json!({"containerStatuses": [container]}));
    let failed = fixture.follow(&type_of(&declared), started, |_| false).await;
    assert_fails(&failed, Code::InvalidRequest, "failed: ProgressDeadlineExceeded: ReplicaSet");
    assert!(message(&failed).ends_with("container `app`: ImagePullBackOff)"), "{failed:?}");
    assert_eq!(failed.native_id, Some(format!("{}/a", fixture.namespace).into()));
}

async fn a_failed_job_fails_and_its_deletion_takes_its_pods(fixture: &Fixture) {
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "a", "image": "a"}]});
    let declared = fixture.object(
        "batch/v1",
        "Job",
        "a",
        json!({"spec": {"backoffLimit": 0, "template": {"spec": pod}}}),
    );
    let type_name = type_of(&declared);
    let waiting =
        fixture.follow(&type_name, fixture.start(&declared).await, |note| note.contains("1 active")).await;
    report(fixture, &json!({"phase": "Failed"}));
    let failed = fixture.follow(&type_name, waiting, |_| false).await;
    assert_fails(&failed, Code::InvalidRequest, "BackoffLimitExceeded");
    assert_eq!(failed.failure_meta, Some(json!({"wait_again": false})), "the next apply replaces it");
    fixture.calls(&type_name).delete(&failed.native_id.unwrap()).await.unwrap().succeeded().unwrap();
    assert!(!has_pod(fixture));
}

async fn a_load_balancer_is_awaited_until_it_has_an_address(fixture: &Fixture) {
    let mut declared = fixture.object(
        "v1",
        "Service",
        "a",
        json!({"spec": {"type": "LoadBalancer", "ports": [{"port": 8080}]}}),
    );
    let type_name = type_of(&declared);
    let waiting = fixture.start(&declared).await;
    let status = json!({"status": {"loadBalancer": {"ingress": [{"hostname": "a.example.com"}]}}});
    fixture.kubectl(&format!("patch service/a --subresource=status --type=merge -p {status}"));
    let done = fixture.follow(&type_name, waiting, |_| false).await;
    assert_eq!(done.resource_properties.unwrap()["lbIngressUrl"], "http://a.example.com:8080");

    declared["metadata"]["name"] = "b".into();
    declared["metadata"]["annotations"] = json!({"formwork/timeout": "0s"});
    let late = fixture.follow(&type_name, fixture.start(&declared).await, |_| false).await;
    assert_fails(
        &late,
        Code::InvalidRequest,
        "was not ready after 0 s: waiting for the load balancer's address",
    );
}

async fn a_resource_can_opt_out(fixture: &Fixture) {
    let mut declared = one_pod(fixture);
    declared["waitForReady"] = false.into();
    declared["metadata"]["finalizers"] = json!(["example.com/hold"]);
    let created = fixture.start(&declared).await;
    assert_eq!(created.resource_properties.unwrap()["metadata"], declared["metadata"]);
    let resource_type = type_of(&declared);
    let native_id = created.native_id.unwrap();
    let request = DeleteRequest { resource_type, native_id, target_config: fixture.config() };
    let deleted = fixture.plugin.delete(&context(), request).await.unwrap();
    assert_eq!(deleted.operation_status, OperationStatus::Success);
    assert!(fixture.get("deployment/a")["metadata"]["deletionTimestamp"].is_string());
}
