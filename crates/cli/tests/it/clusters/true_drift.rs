//! Drift that a comparison of the declared fields cannot find, or would find wrongly.

use super::drift::is_stored;
use super::{Project, assert_shows, deployment};
use crate::common::{finish, wait_for};
use serde_json::{Value, json};

#[test]
fn a_changed_secret_is_drift_in_any_class_and_no_value_is_shown() {
    let Some(project) = Project::new(34) else { return };
    project.declare(
        r#"new Secret.Secret { label = "a"; metadata { name = "a"; namespace = "<NS>" }
  stringData { ["user"] = "canary-user"; ["password"] = "canary-password" }
}
new CustomResource.CustomResource {
  label = "b"; apiVersion = "v1"; kind = "Secret"; metadata { name = "b"; namespace = "<NS>" }
  extraFields { stringData { ["user"] = "canary-user"; ["password"] = "canary-password" } }
}"#,
    );
    let mut shown = project.apply().ok().shown();
    let data = || ["secret/a", "secret/b"].map(|name| project.get(name)["data"].clone());
    let declared = data();
    for name in ["a", "b"] {
        project.kubectl(&format!(
            r#"patch secret {name} -p {{"data":{{"user":null,"password":"Y2FuYXJ5LW90aGVy"}}}}"#
        ));
    }
    let drift = project.run("drift --detailed-exitcode").exits(10);
    assert_shows(&drift, &["2 changed", " stringData/user", "extraFields/stringData/password", "(not set)"]);
    shown += &drift.shown();
    let absorbed = project.run("drift --absorb --yes --file main.pkl").exits(3);
    assert_shows(&absorbed, &["secrets are never written"]);
    shown += &absorbed.shown();
    let refused = project.apply().exits(3);
    assert_shows(&refused, &["`a.stringData.user` was changed", "(secret) → (secret)"]);
    shown += &refused.shown();
    shown += &project.run("eval main.pkl").ok().shown();
    shown += &project.run("apply --yes --force").ok().shown();
    assert_eq!(data(), declared);
    project.kubectl(r#"patch secret a -p {"data":{"theirs":"YQ=="}}"#);
    project.run("drift --detailed-exitcode").ok();

    project.kubectl("delete secret a");
    project.kubectl("create secret generic a --from-literal=user=canary-other");
    shown += &project.run("drift --detailed-exitcode").exits(10).shown();
    for text in ["canary-", "Y2FuYXJ5"] {
        assert!(!shown.contains(text) && !is_stored(&project.home.data(), text), "{shown}");
    }
}

#[test]
fn a_job_that_its_ttl_removed_runs_again_only_when_it_changes() {
    let Some(project) = Project::new(34) else { return };
    let import = |release: u8| {
        let job = "{apiVersion: batch/v1, kind: Job, metadata: {name: a, labels: {release: rRELEASE}},
          spec: {ttlSecondsAfterFinished: 0, backoffLimit: 0,
            template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}}";
        project.import(&job.replace("RELEASE", &release.to_string()), "");
    };
    // Plays the kubelet and the TTL controller.
    let run = |phase: &str, condition: &str| {
        let applying = project.start("apply");
        let pods = || project.kubectl("get pods --field-selector=status.phase=Pending --output=name");
        wait_for("a pod", || !pods().is_empty());
        let status = json!({"status": {"phase": phase}});
        project.kubectl(&format!("patch {} --subresource=status -p {status}", pods().trim()));
        project.kubectl(&format!("wait job/a --for=condition={condition} --timeout=120s"));
        project.kubectl("delete job a");
        finish(applying)
    };
    import(1);
    run("Succeeded", "Complete").ok();
    project.assert_plans_nothing();
    project.run("drift --detailed-exitcode").ok();
    assert_eq!(project.get("job/a"), Value::Null);
    import(2);
    assert_shows(&run("Failed", "Failed").exits(1), &["1 to replace", "BackoffLimitExceeded"]);
}

#[test]
fn an_addition_to_a_container_stops_no_apply_and_can_be_absorbed_or_ignored() {
    let Some(project) = Project::new(34) else { return };
    let declare = |options: &str, variables: &str| {
        let container =
            format!(r#"image = "web:1"; env {{ new {{ name = "A"; value = "1" }}; {variables} }}"#);
        project.declare(&deployment(options, "replicas = 0", &container));
        project.apply().ok();
    };
    declare("", "");
    project.kubectl("set env deployment/web DEBUG=1 TRACE=1");
    project.kubectl("set resources deployment/web --limits=cpu=1,memory=64Mi");
    project.assert_plans_nothing();
    declare("", r#"new { name = "B"; value = "2" }"#);
    assert_shows(&project.run("drift --detailed-exitcode").exits(10), &["DEBUG", "TRACE", "64Mi"]);
    assert_shows(&project.run("drift --absorb --yes").ok(), &[r#""DEBUG""#, r#""TRACE""#, r#""64Mi""#]);
    project.apply().ok();
    project.run("drift --detailed-exitcode").ok();

    declare(r#"ignoreChanges { "spec.minReadySeconds" }"#, "");
    project.kubectl(r#"patch deployment web -p {"spec":{"minReadySeconds":5}}"#);
    project.run("drift --detailed-exitcode").ok();
}

#[test]
fn what_others_add_is_drift_that_only_a_named_force_or_the_annotation_removes() {
    let Some(project) = Project::new(34) else { return };
    let import = |metadata: &str| {
        let policy = "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy,
          metadata: {name: deny, METADATA}, spec: {podSelector: {}, policyTypes: [Ingress]}}";
        project.import(&policy.replace("METADATA", metadata), "");
    };
    let open = || {
        project.kubectl(r#"patch networkpolicy deny --type=merge -p {"spec":{"ingress":[{}]},"metadata":{"finalizers":["a.test/b"]}}"#);
    };
    import("labels: {release: a}");
    project.apply().ok();
    open();
    assert_shows(&project.run("drift --detailed-exitcode").exits(10), &["spec/ingress"]);
    import("labels: {release: b}");
    project.run("apply --yes --force").ok();
    project.run("drift --detailed-exitcode").exits(10);
    let reset = format!("apply --yes --force={}/deny", project.namespace);
    assert_shows(&project.run(&reset).ok(), &["- ingress"]);
    assert_eq!(project.get("networkpolicy/deny")["spec"]["ingress"], Value::Null);
    project.run("drift --detailed-exitcode").ok();

    open();
    import("annotations: {formwork/drift: all}");
    project.apply().ok();
    assert_shows(&project.apply().exits(3), &["ingress"]);
    project.run("apply --yes --force").ok();
    let live = project.get("networkpolicy/deny");
    assert_eq!(
        (&live["spec"]["ingress"], &live["metadata"]["finalizers"]),
        (&Value::Null, &json!(["a.test/b"]))
    );
    project.assert_plans_nothing();
}
