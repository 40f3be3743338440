//! Installing, adopting and removing an operator. No pod runs, so the tests play the operator.

use super::{Project, assert_shows};
use crate::common::{finish, wait_for};
use serde_json::{Value, json};
use std::io::{BufRead as _, BufReader, Read as _};

const DEFINITION: &str = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition,
  metadata: {name: boxes.<NS>.test}, spec: {group: <NS>.test, scope: Namespaced, names: {kind: Box, plural: boxes},
  versions: [{name: v1, served: true, storage: true, subresources: {status: {}},
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}";
const PODS: &str = "replicas: 0, selector: {matchLabels: {app: a}},
  template: {metadata: {labels: {app: a}}, spec: {containers: [{name: a, image: a}]}}";

#[test]
fn a_custom_resource_is_awaited_and_is_deleted_while_its_operator_runs() {
    let Some(project) = Project::new(34) else { return };
    let manifests = [
        "{apiVersion: <NS>.test/v1, kind: Box,
          metadata: {name: one, finalizers: [a.test/cleanup], annotations: {formwork/ready-when: Packed}}}",
        &format!("{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: operator}}, spec: {{{PODS}}}}}"),
        "{apiVersion: v1, kind: ServiceAccount, metadata: {name: operator}}",
        DEFINITION,
    ];
    project.import(&manifests.join("\n---\n"), "");
    let name = format!("boxes.{}.test/one", project.namespace);
    let applying = project.start("apply");
    wait_for("the box", || {
        project.cluster.get(&project.namespace, &name).is_ok_and(|object| object.is_object())
    });
    let status = json!({"status": {"conditions": [{"type": "Packed", "status": "True"}]}});
    project.kubectl(&format!("patch {name} --subresource=status --type=merge -p {status}"));
    assert_shows(&finish(applying).ok(), &["waiting for the condition `Packed=True`"]);

    let destroying = project.start("destroy");
    wait_for("the deletion", || project.get(&name)["metadata"]["deletionTimestamp"].is_string());
    for needed in ["deployment/operator", "serviceaccount/operator"] {
        let live = project.get(needed);
        assert!(live.is_object() && live["metadata"]["deletionTimestamp"].is_null(), "{needed}");
    }
    project.kubectl(&format!(r#"patch {name} --type=merge -p {{"metadata":{{"finalizers":null}}}}"#));
    finish(destroying).ok();
    assert_eq!(project.get("deployment/operator"), Value::Null);
}

#[test]
fn a_write_waits_for_a_webhook_that_is_not_up() {
    let Some(project) = Project::new(34) else { return };
    let namespace = &project.namespace;
    let configuration = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": namespace},
        "webhooks": [{
            "name": "a.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None",
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}},
            "clientConfig": {"service": {"namespace": namespace, "name": "missing"}},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"]}],
        }],
    });
    project.cluster.kubectl_on("create", &configuration.to_string()).unwrap();
    let probe = ["--namespace", namespace, "create", "configmap", "probe", "--dry-run=server"];
    wait_for("the webhook to be in use", || project.cluster.kubectl(&probe).is_err());
    project.import("{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}", "");
    assert_shows(&project.run("plan").ok(), &["the apply will wait"]);

    let mut applying = project.start("apply");
    let mut progress = BufReader::new(applying.stderr.take().unwrap());
    assert!(
        progress
            .by_ref()
            .lines()
            .map(Result::unwrap)
            .any(|line| line.contains("waiting for the next attempt"))
    );
    project.kubectl(&format!("delete validatingwebhookconfiguration {namespace}"));
    let mut rest = String::new();
    progress.read_to_string(&mut rest).unwrap();
    assert!(applying.wait().unwrap().success() && project.get("configmap/a").is_object(), "{rest}");
}

#[test]
fn adoption_takes_what_exists_and_only_the_server_forces_a_replacement() {
    let Some(project) = Project::new(34) else { return };
    let set = |policy: &str, size: &str| {
        format!(
            "{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: db, namespace: {}}},
              spec: {{{policy} serviceName: db, {PODS}, volumeClaimTemplates: [{{metadata: {{name: data}},
                spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: {size}}}}}}}}}]}}}}",
            project.namespace
        )
    };
    project.home.write("old.yaml", set("", "1024Mi"));
    project.kubectl(&format!("create -f {}", project.home.path().join("old.yaml").display()));
    let uid = project.get("statefulset/db")["metadata"]["uid"].clone();
    let with_new =
        |set: String| format!("{set}\n---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: new}}}}");
    project.import(&with_new(set("", "1024Mi")), "--adopt");
    assert_shows(&project.apply().ok(), &["1 to adopt", "has no object to adopt"]);
    assert!(project.get("configmap/new").is_object());

    project.import(&with_new(set("podManagementPolicy: OrderedReady,", "1Gi")), "");
    project.apply().ok();
    project.assert_plans_nothing();
    assert_eq!(project.get("statefulset/db")["metadata"]["uid"], uid);
    project.import(&with_new(set("podManagementPolicy: Parallel,", "1Gi")), "");
    assert_shows(&project.run("plan").ok(), &["1 to replace"]);
}
