//! The effect of creates and updates on a live object, and the changes that count as drift.

use crate::support::{Fixture, assert_fails, message, on_each_version, type_of};
use formwork_core_model::{ClientToken, Json, OperationErrorCode as Code};
use serde_json::json;

on_each_version!(
    a_create_takes_over_only_its_own_earlier_attempt,
    an_update_without_a_change_writes_nothing,
    the_answer_has_what_was_declared_as_it_was_spelled,
    a_change_to_a_declared_field_is_reverted_and_an_addition_is_only_reported,
    an_update_removes_only_the_additions_that_it_is_given,
    an_update_removes_what_other_managers_own,
    a_port_keeps_each_of_its_names,
    an_autoscaler_decides_the_count_while_it_exists,
    the_strategy_can_become_recreate,
    a_removed_service_account_is_gone,
    dropping_the_default_service_account_restarts_no_pod,
    a_job_that_loses_its_service_account_is_not_updated_in_place,
    a_malformed_object_is_an_invalid_request,
    no_error_quotes_a_secret,
    an_object_that_is_being_deleted_is_neither_updated_nor_taken_for_new,
    a_custom_resource_moves_to_another_version_in_place,
);

fn container(deployment: &Json) -> &Json {
    &deployment["spec"]["template"]["spec"]["containers"][0]
}

async fn a_create_takes_over_only_its_own_earlier_attempt(fixture: &Fixture) {
    let first = fixture.config_map("a", &json!({"by": "1"}));
    let second = fixture.config_map("a", &json!({"by": "2"}));
    let type_name = type_of(&first);
    let calls = fixture.calls(&type_name);
    let made = calls.create(&first, Some(ClientToken([1; 32]))).await.unwrap().succeeded().unwrap();
    assert_eq!(calls.create(&first, Some(ClientToken([1; 32]))).await.unwrap().result, made);
    for token in [Some(ClientToken([2; 32])), None] {
        let result = calls.create(&second, token).await.unwrap().result;
        assert_fails(&result, Code::AlreadyExists, "already exists");
        assert_eq!(result.native_id, made.native_id);
    }
    assert_eq!(fixture.get("configmap/a")["data"], json!({"by": "1"}));
}

async fn an_update_without_a_change_writes_nothing(fixture: &Fixture) {
    let declared = fixture.config_map("a", &json!({"a": "1"}));
    let mut made = fixture.create(&declared).await;
    let before = fixture.get("configmap/a");
    fixture.update(&mut made, &declared).await;
    assert_eq!(fixture.get("configmap/a"), before);
}

async fn the_answer_has_what_was_declared_as_it_was_spelled(fixture: &Fixture) {
    let from_field = json!({"name": "B", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}});
    let mut declared = fixture.deployment(
        "a",
        json!({
            "resources": {"limits": {"cpu": "0.5", "memory": "1024Mi"}},
            "env": [{"name": "Z", "value": ""}, from_field],
            "ports": [{"containerPort": 53}, {"containerPort": 53, "protocol": "UDP"}],
            "args": [], "stdin": false,
        }),
    );
    declared["spec"]["template"]["spec"]["volumes"] = json!([{"name": "a", "emptyDir": {}}]);
    let made = fixture.create(&declared).await;
    assert_eq!((&made.answer["spec"], &made.answer["metadata"]), (&declared["spec"], &declared["metadata"]));
    assert_eq!(fixture.read(&made).await, made.answer);
    assert_eq!(
        container(&fixture.get("deployment/a"))["resources"]["limits"],
        json!({"cpu": "500m", "memory": "1Gi"})
    );
}

async fn a_change_to_a_declared_field_is_reverted_and_an_addition_is_only_reported(fixture: &Fixture) {
    let declared =
        fixture.deployment("a", json!({"env": [{"name": "A", "value": ""}, {"name": "B", "value": "1"}]}));
    let mut made = fixture.create(&declared).await;
    fixture.kubectl("label deployment/a team=other");
    fixture.kubectl("rollout restart deployment/a");
    assert_eq!(fixture.read(&made).await, made.answer);

    fixture.kubectl("set env deployment/a OTHER=2");
    let seen = fixture.read(&made).await;
    assert_eq!(seen["spec"], made.answer["spec"]);
    let [added] = seen["$added"].as_array().unwrap().as_slice() else { panic!("{seen}") };
    assert_eq!(added["path"], json!(["spec", "template", "spec", "containers", 0, "env", 2]));
    assert_eq!(added["value"], json!({"name": "OTHER", "value": "2"}));

    fixture.kubectl("set env deployment/a A=set B-");
    fixture.kubectl("scale deployment/a --replicas=1");
    let seen = fixture.read(&made).await;
    assert_eq!(container(&seen)["env"], json!([{"name": "A", "value": "set"}]));
    assert_eq!(seen["spec"]["replicas"], 1);

    fixture.update(&mut made, &declared).await;
    assert_eq!(made.answer["spec"], declared["spec"]);
    let live = fixture.get("deployment/a");
    let env = container(&live)["env"].as_array().unwrap();
    assert!(env.len() == 3 && env.contains(&json!({"name": "A"})), "{env:?}");
}

async fn an_update_removes_only_the_additions_that_it_is_given(fixture: &Fixture) {
    let declared = fixture.deployment("a", json!({}));
    let mut made = fixture.create(&declared).await;
    fixture.kubectl("set env deployment/a DEBUG=1");
    fixture.kubectl("set serviceaccount deployment/a admin");
    fixture.kubectl("set resources deployment/a --limits=cpu=1,memory=64Mi");
    let mut prior = fixture.read(&made).await;
    let (kept, removed): (Vec<Json>, Vec<Json>) =
        prior["$added"].as_array().unwrap().iter().cloned().partition(|added| added["value"] == "64Mi");
    prior["$removed"] = removed.into();
    fixture.update_from(prior, &mut made, &declared).await;
    let live = fixture.get("deployment/a");
    assert_eq!(container(&live)["env"], Json::Null);
    assert_eq!(container(&live)["resources"], json!({"limits": {"memory": "64Mi"}}));
    assert_eq!(fixture.read(&made).await["$added"], json!(kept));
}

async fn an_update_removes_what_other_managers_own(fixture: &Fixture) {
    for (name, command) in [("a", "apply"), ("b", "apply --server-side --field-manager=formae")] {
        let env = json!([{"name": "A", "value": "1"}, {"name": "B", "value": "2"}]);
        let mut theirs =
            fixture.deployment(name, json!({"env": env, "livenessProbe": {"httpGet": {"port": 80}}}));
        theirs["metadata"]["labels"] = json!({"old": "1"});
        fixture.cluster.kubectl_on(command, &theirs.to_string()).unwrap();
        let mut made = fixture.adopt(&theirs).await;
        fixture.kubectl(&format!("label deployment/{name} later=1"));

        // A probe with both handlers is invalid, so the removal must be part of the apply.
        let ours =
            fixture.deployment(name, json!({"env": [env[1]], "livenessProbe": {"exec": {"command": ["a"]}}}));
        assert_eq!(fixture.dry_run(Some(&made), &ours).await.problems, []);
        fixture.update(&mut made, &ours).await;
        let live = fixture.get(&format!("deployment/{name}"));
        assert_eq!(container(&live)["env"], json!([env[1]]));
        assert_eq!(container(&live)["livenessProbe"]["httpGet"], Json::Null);
        assert_eq!(live["metadata"]["labels"], json!({"later": "1"}));
        assert_eq!(made.answer["spec"], ours["spec"]);
    }
}

async fn a_port_keeps_each_of_its_names(fixture: &Fixture) {
    let ports = json!([
        {"name": "a", "containerPort": 80},
        {"name": "b", "containerPort": 80, "protocol": "TCP"},
        {"name": "c", "containerPort": 80},
    ]);
    let declared = fixture.deployment("a", json!({"ports": ports}));
    let mut made = fixture.create(&declared).await;
    assert_eq!(made.answer["spec"], declared["spec"]);
    assert_eq!(fixture.read(&made).await, made.answer);
    fixture.update(&mut made, &fixture.deployment("a", json!({"ports": [ports[1]]}))).await;
    assert_eq!(container(&fixture.get("deployment/a"))["ports"], json!([ports[1]]));
}

async fn an_autoscaler_decides_the_count_while_it_exists(fixture: &Fixture) {
    let with_count = |count: Option<u64>, paused: bool| {
        let mut declared = fixture.deployment("a", json!({}));
        declared["waitForReady"] = false.into();
        declared["spec"]["paused"] = paused.into();
        declared["spec"]["replicas"] = count.into();
        declared["spec"].as_object_mut().unwrap().retain(|_, value| !value.is_null());
        declared
    };
    let count = || fixture.get("deployment/a")["spec"]["replicas"].clone();
    let mut made = fixture.create(&with_count(Some(3), true)).await;
    let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"});
    let spec = json!({"spec": {"maxReplicas": 9, "scaleTargetRef": target}});
    let scaler =
        fixture.create(&fixture.object("autoscaling/v2", "HorizontalPodAutoscaler", "a", spec)).await;

    fixture.update(&mut made, &with_count(None, true)).await;
    assert_eq!((count(), &made.answer["spec"]["replicas"]), (json!(3), &Json::Null));

    fixture.update(&mut made, &with_count(Some(2), true)).await;
    assert_eq!(count(), 2);
    fixture.kubectl("scale deployment/a --replicas=4");
    assert_eq!(fixture.read(&made).await, made.answer);
    fixture.kubectl("scale deployment/a --replicas=0");
    assert_eq!(fixture.read(&made).await["spec"]["replicas"], 0, "the autoscaler is off at that count");
    fixture.calls(&scaler.type_name).delete(&scaler.id).await.unwrap().succeeded().unwrap();
    assert_eq!(count(), 2);

    let mut marked = with_count(Some(2), false);
    marked["metadata"]["annotations"] = json!({"formwork/autoscaled": "true"});
    fixture.update(&mut made, &marked).await;
    fixture.kubectl("scale deployment/a --replicas=4");
    marked["spec"]["paused"] = true.into();
    fixture.update(&mut made, &marked).await;
    assert_eq!((count(), &made.answer["spec"]["replicas"]), (json!(4), &json!(2)));
    fixture.update(&mut made, &with_count(Some(2), true)).await;
    assert_eq!(count(), 2);
}

async fn the_strategy_can_become_recreate(fixture: &Fixture) {
    let ours = fixture.deployment("a", json!({}));
    let theirs = fixture.deployment("b", json!({}));
    fixture.cluster.kubectl_on("create", &theirs.to_string()).unwrap();
    for (name, mut made) in [("a", fixture.create(&ours).await), ("b", fixture.adopt(&theirs).await)] {
        let mut declared = fixture.deployment(name, json!({}));
        declared["spec"]["strategy"] = json!({"type": "Recreate"});
        assert_eq!(fixture.dry_run(Some(&made), &declared).await.problems, []);
        fixture.update(&mut made, &declared).await;
        assert_eq!(
            fixture.get(&format!("deployment/{name}"))["spec"]["strategy"],
            json!({"type": "Recreate"})
        );
    }
}

async fn a_removed_service_account_is_gone(fixture: &Fixture) {
    let with_account = |name| {
        let mut declared = fixture.deployment(name, json!({}));
        declared["spec"]["template"]["spec"]["serviceAccountName"] = "admin".into();
        declared
    };
    let ours = fixture.create(&with_account("a")).await;
    fixture.cluster.kubectl_on("create", &with_account("b").to_string()).unwrap();
    let theirs = fixture.adopt(&with_account("b")).await;
    for (name, mut made) in [("a", ours), ("b", theirs)] {
        let declared = fixture.deployment(name, json!({}));
        assert_eq!(fixture.dry_run(Some(&made), &declared).await.problems, []);
        // The second update must not bring the account back.
        for _ in 0..2 {
            fixture.update(&mut made, &declared).await;
            let live = fixture.get(&format!("deployment/{name}"));
            assert!(!live["spec"].to_string().contains("serviceAccount"), "{live}");
            assert!(!made.answer.to_string().contains("serviceAccount"), "{}", made.answer);
        }
    }
}

async fn dropping_the_default_service_account_restarts_no_pod(fixture: &Fixture) {
    let declared = fixture.deployment("a", json!({}));
    let mut explicit = declared.clone();
    explicit["spec"]["template"]["spec"]["serviceAccountName"] = "default".into();
    let mut made = fixture.create(&explicit).await;
    let before = fixture.get("deployment/a");
    fixture.update(&mut made, &declared).await;
    assert_eq!(fixture.get("deployment/a")["spec"], before["spec"]);
}

async fn a_job_that_loses_its_service_account_is_not_updated_in_place(fixture: &Fixture) {
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "app", "image": "app:1"}]});
    let declared =
        fixture.object("batch/v1", "Job", "a", json!({"spec": {"suspend": true, "template": {"spec": pod}}}));
    let mut before = declared.clone();
    before["spec"]["template"]["spec"]["serviceAccountName"] = "admin".into();
    let made = fixture.create(&before).await;
    // The template is immutable, so the plan replaces the Job unless the opinion has a change in place.
    let opinion = fixture.dry_run(Some(&made), &declared).await;
    assert_eq!(opinion.changes, []);
    let paths: Vec<String> = opinion.problems.iter().map(|problem| problem.path.to_string()).collect();
    assert_eq!(paths, ["spec.template"]);
}

async fn a_malformed_object_is_an_invalid_request(fixture: &Fixture) {
    let twice = json!([{"name": "A", "value": "1"}, {"name": "A", "value": "2"}]);
    for (declared, words) in [
        (fixture.deployment("a", json!({"imag": "a"})), "field not declared in schema"),
        (fixture.deployment("a", json!({"args": "a"})), "expected list"),
        (fixture.deployment("a", json!({"env": twice})), "duplicate entries"),
        (fixture.deployment("a", json!({"resources": {"limits": {"cpu": "much"}}})), "quantities must match"),
        (fixture.object("v1", "ConfigMap", "a", json!({"binaryData": {"a": "!"}})), "base64"),
        (fixture.config_map("a", &json!({"a": "a".repeat(2 << 20)})), "Too long"),
        (fixture.config_map("a", &json!({"a": "a".repeat(4 << 20)})), "too large"),
        (fixture.config_map("Upper", &json!({})), "lowercase"),
        (fixture.config_map("a/status", &json!({})), "not a valid `metadata.name`"),
    ] {
        assert_fails(&fixture.start(&declared).await, Code::InvalidRequest, words);
    }
}

async fn no_error_quotes_a_secret(fixture: &Fixture) {
    for rest in [
        json!({"data": {"a": "canary!"}}),
        json!({"stringData": {"a": ["canary!"]}}),
        json!({"stringData": "canary!"}),
        json!({"stringData": {"a": "canary!"}, "immutable": "canary!"}),
        json!({"stringData": {".dockerconfigjson": "canary!"}, "type": "kubernetes.io/dockerconfigjson"}),
    ] {
        let result = fixture.start(&fixture.object("v1", "Secret", "a", rest)).await;
        assert_eq!(result.error_code, Some(Code::InvalidRequest), "{result:?}");
        assert!(!message(&result).contains("canary") && !message(&result).contains("Y2FuYXJ5"), "{result:?}");
    }
}

async fn an_object_that_is_being_deleted_is_neither_updated_nor_taken_for_new(fixture: &Fixture) {
    let declared =
        fixture.object("v1", "ConfigMap", "a", json!({"metadata": {"finalizers": ["example.com/hold"]}}));
    let made = fixture.create(&declared).await;
    fixture.kubectl("delete configmap/a --wait=false");
    let updated = fixture.calls(&made.type_name).update(&made.id, &made.answer, &declared).await.unwrap();
    assert_fails(&updated.result, Code::InvalidRequest, "is being deleted");
    assert_fails(&fixture.start(&declared).await, Code::NotStabilized, "is still being deleted");
}

async fn a_custom_resource_moves_to_another_version_in_place(fixture: &Fixture) {
    let mut definition = fixture.definition(&["v2", "v1"]);
    let mut defined = fixture.create(&definition).await;
    let mut made = fixture.create(&fixture.widget("v1", json!({"spec": {"size": 1}}))).await;
    let uid = made.answer["uid"].clone();
    fixture.update(&mut made, &fixture.widget("v2", json!({"spec": {"size": 2}}))).await;
    definition["spec"]["versions"][1]["served"] = false.into();
    fixture.update(&mut defined, &definition).await;
    let seen = fixture.read(&made).await;
    assert_eq!((&seen, &seen["uid"], &seen["spec"]["size"]), (&made.answer, &uid, &json!(2)));
    // The id still names the version that is gone.
    fixture.calls(&made.type_name).delete(&made.id).await.unwrap().succeeded().unwrap();
    assert_eq!(fixture.read(&made).await, Json::Null);
}
