//! Kinds of each shape pass the conformance suite.

use crate::support::{Fixture, PATIENCE, POLL, on_each_version, type_of};
use formwork_core_model::Json;
use formwork_plugin_conformance::conformance::{Case, run};
use serde_json::json;

on_each_version!(config_maps, secrets, deployments, services, cluster_roles, namespaces, custom_resources);

/// A case that creates one manifest, updates it to another, and lists it beside two copies.
fn case(create: Json, update: Json) -> Case {
    let sibling = |suffix| {
        let mut sibling = create.clone();
        sibling["metadata"]["name"] =
            format!("{}-{suffix}", create["metadata"]["name"].as_str().unwrap()).into();
        sibling
    };
    let siblings = vec![sibling("a"), sibling("b")];
    Case::new(type_of(&create), create).update(update).siblings(siblings).tokens().patience(PATIENCE, POLL)
}

async fn passes(fixture: &Fixture, case: Case) {
    let report = run(&fixture.plugin, &[case.at(fixture.target.clone())]).await;
    assert!(report.is_conformant(), "{report}");
}

async fn config_maps(fixture: &Fixture) {
    let create = fixture.config_map("a", &json!({"a": "1", "b": "Grüße, 世界 \"two\" \\ $1\n"}));
    passes(fixture, case(create, fixture.config_map("a", &json!({"a": "2"})))).await;
}

async fn secrets(fixture: &Fixture) {
    let secret = |rest| fixture.object("v1", "Secret", "a", rest);
    let create = secret(json!({"stringData": {"a": "correct horse"}, "data": {"b": "YmF0dGVyeSBzdGFwbGU="}}));
    let update = secret(json!({"stringData": {"a": "another"}, "metadata": {"labels": {"b": "c"}}}));
    passes(fixture, case(create, update).opaque(&["data", "stringData"])).await;
}

async fn deployments(fixture: &Fixture) {
    let ports = json!([{"containerPort": 53}, {"containerPort": 53, "protocol": "UDP"}]);
    let create = fixture.deployment("a", json!({"ports": ports, "args": ["b", "a"]}));
    let update =
        fixture.deployment("a", json!({"env": [{"name": "B", "value": "1"}, {"name": "A", "value": "2"}]}));
    passes(fixture, case(create, update)).await;
}

async fn services(fixture: &Fixture) {
    let service = |port| {
        fixture.object(
            "v1",
            "Service",
            "a",
            json!({"spec": {"selector": {"a": "b"}, "ports": [{"port": port}]}}),
        )
    };
    passes(fixture, case(service(80), service(81))).await;
}

async fn cluster_roles(fixture: &Fixture) {
    let role = |verb| {
        json!({
            "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
            "metadata": {"name": format!("{}:who? #1 ☃", fixture.namespace)},
            "rules": [{"apiGroups": [""], "resources": ["pods"], "verbs": [verb]}],
        })
    };
    passes(fixture, case(role("get"), role("list"))).await;
}

async fn namespaces(fixture: &Fixture) {
    let namespace = |team| {
        let metadata = json!({"name": format!("{}-other", fixture.namespace), "labels": {"team": team}});
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
    };
    // Each deletion takes five seconds.
    passes(fixture, case(namespace("a"), namespace("b")).siblings(Vec::new())).await;
}

async fn custom_resources(fixture: &Fixture) {
    fixture.create(&fixture.definition(&["v1"])).await;
    let create = fixture.widget("v1", json!({"spec": {"size": 1}, "extraFields": {"note": "a"}}));
    passes(fixture, case(create, fixture.widget("v1", json!({"spec": {"size": 2}}))).siblings(Vec::new()))
        .await;
}
