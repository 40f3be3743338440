//! Server-side dry runs during a plan.

use crate::support::{Fixture, on_each_version};
use formwork_core_model::Json;
use formwork_plugin::Opinion;
use serde_json::json;

on_each_version!(
    a_valid_change_passes_and_is_not_made,
    a_rejection_names_the_property,
    a_replacement_is_validated_although_its_name_is_taken,
    a_rejection_says_which_other_changes_could_lift_it,
    surprises_are_warnings,
);

#[track_caller]
fn assert_rejects(opinion: &Opinion, pointer: &str, words: &str) {
    let [problem] = &opinion.problems[..] else { panic!("{opinion:?}") };
    assert!(problem.path.pointer() == pointer && problem.message.contains(words), "{opinion:?}");
}

async fn a_valid_change_passes_and_is_not_made(fixture: &Fixture) {
    let declared = fixture.config_map("a", &json!({"a": "1"}));
    assert_eq!(fixture.dry_run(None, &declared).await, Opinion::default());
    assert_eq!(fixture.get("configmap/a"), Json::Null);
    let made = fixture.create(&declared).await;
    assert_eq!(
        fixture.dry_run(Some(&made), &fixture.config_map("a", &json!({"a": "2"}))).await,
        Opinion::default()
    );
    assert_eq!(fixture.read(&made).await, made.answer);
}

async fn a_rejection_names_the_property(fixture: &Fixture) {
    let container = "/spec/template/spec/containers/0";
    let typo = fixture.dry_run(None, &fixture.deployment("a", json!({"imag": "a"}))).await;
    assert_rejects(&typo, &format!("{container}/imag"), "field not declared in schema");
    let port =
        fixture.dry_run(None, &fixture.deployment("a", json!({"ports": [{"containerPort": 70000}]}))).await;
    assert_rejects(&port, &format!("{container}/ports/0/containerPort"), "must be between 1 and 65535");

    let frozen =
        |value| fixture.object("v1", "ConfigMap", "a", json!({"immutable": true, "data": {"a": value}}));
    let made = fixture.create(&frozen("1")).await;
    assert_rejects(&fixture.dry_run(Some(&made), &frozen("2")).await, "/data", "field is immutable");
}

async fn a_replacement_is_validated_although_its_name_is_taken(fixture: &Fixture) {
    fixture.create(&fixture.config_map("a", &json!({}))).await;
    assert_eq!(fixture.dry_run(None, &fixture.config_map("a", &json!({"a": "1"}))).await, Opinion::default());
    let invalid = fixture.dry_run(None, &fixture.config_map("a", &json!({"a b": "1"}))).await;
    assert_rejects(&invalid, "/data/a b", "a valid config key");
}

async fn a_rejection_says_which_other_changes_could_lift_it(fixture: &Fixture) {
    let mut lost = fixture.config_map("a", &json!({}));
    lost["metadata"]["namespace"] = "nowhere".into();
    let opinion = fixture.dry_run(None, &lost).await;
    assert_rejects(&opinion, "/metadata/namespace", "namespaces \"nowhere\" not found");
    assert_eq!(opinion.unless_changed, ["K8S::Core::Namespace".into()]);

    fixture.create(&fixture.definition(&["v1"])).await;
    let opinion = fixture.dry_run(None, &fixture.widget("v1", json!({"extraFields": {"notes": "a"}}))).await;
    assert_rejects(&opinion, "/extraFields/notes", "field not declared in schema");
    assert_eq!(opinion.unless_changed, ["K8S::Apiextensions::CustomResourceDefinition".into()]);
}

async fn surprises_are_warnings(fixture: &Fixture) {
    let warnings = |opinion: Opinion| {
        assert_eq!(opinion.problems, []);
        opinion.warnings.join("\n")
    };
    let mut declared = fixture.deployment("a", json!({}));
    let made = fixture.create(&declared).await;
    declared["spec"].as_object_mut().unwrap().remove("replicas");
    assert_eq!(warnings(fixture.dry_run(Some(&made), &declared).await), "resets `spec.replicas` from 0 to 1");

    fixture.kubectl("create configmap theirs");
    let taken = warnings(fixture.dry_run(None, &fixture.config_map("theirs", &json!({}))).await);
    assert!(taken.contains("already exists"), "{taken}");

    fixture.kubectl(&format!(
        "label namespace {} pod-security.kubernetes.io/warn=restricted",
        fixture.namespace
    ));
    let insecure = warnings(fixture.dry_run(None, &fixture.deployment("b", json!({}))).await);
    assert!(insecure.starts_with("the server warns: would violate PodSecurity"), "{insecure}");
}

#[tokio::test]
async fn a_field_behind_a_closed_feature_gate_is_reported() {
    let Some(fixture) = Fixture::new(34).await else { return };
    let mut declared = fixture.deployment("a", json!({"lifecycle": {"stopSignal": "SIGINT"}}));
    declared["spec"]["template"]["spec"]["os"] = json!({"name": "linux"});
    // No answer has this annotation, although the server keeps it.
    declared["metadata"]["annotations"] = json!({"formwork/wait": "false"});
    let expected = "the server drops `spec.template.spec.containers[0].lifecycle";
    let opinion = fixture.dry_run(None, &declared).await;
    assert!(opinion.warnings.concat().starts_with(expected), "{opinion:?}");
    let started = fixture.start(&declared).await;
    assert!(crate::support::message(&started).starts_with(expected), "{started:?}");
}

#[tokio::test]
async fn an_update_does_not_overwrite_the_value_of_a_secret_that_was_only_adopted() {
    use formwork_plugin::{OperationErrorCode, ResourcePlugin as _, UpdateRequest};
    let Some(fixture) = Fixture::new(34).await else { return };
    fixture.kubectl("create secret generic login --from-literal=pin=live");
    let declared = fixture.object("v1", "Secret", "login", json!({"stringData": {"pin": "other"}}));
    let made = fixture.adopt(&declared).await;
    assert_rejects(&fixture.dry_run(Some(&made), &declared).await, "", "the key `pin`");
    let request = UpdateRequest {
        resource_type: made.type_name,
        native_id: made.id,
        prior_properties: made.answer,
        desired_properties: formwork_core_model::Secret::new(declared),
        patch_document: formwork_core_model::Secret::new(json!([])),
        target_config: fixture.config(),
        secret_paths: Vec::new(),
        kept_paths: Vec::new(),
    };
    let result = fixture.plugin.update(&crate::support::context(), request).await.unwrap();
    crate::support::assert_fails(&result, OperationErrorCode::InvalidRequest, "the key `pin`");
    assert_eq!(fixture.get("secret/login")["data"]["pin"], "bGl2ZQ==");
}
