//! A cluster's own version: its OpenAPI, and the check of declarations against it.

use crate::support::{Fixture, assert_fails, context, on_each_version, type_of};
use formwork_core_model::{OperationErrorCode, Path, Secret};
use formwork_plugin::{Opinion, PlanChangeRequest, ResourcePlugin as _};
use formwork_plugin_kubernetes::{openapi, schema};
use serde_json::json;

on_each_version!(the_tree_from_a_cluster_is_the_built_in_one);

async fn the_tree_from_a_cluster_is_the_built_in_one(fixture: &Fixture) {
    let kubeconfig = fixture.cluster.kubeconfig();
    let fetched = openapi::fetch(Some(&kubeconfig), None, &|_| false).await.unwrap();
    let version = schema::version(fetched.minor);
    let table = schema::added_table(fetched.minor, &fetched.api).unwrap();
    // The built-in descriptions are those of the newest version.
    let code = |text: &str| {
        let lines = text.lines().filter(|line| !line.trim_start().starts_with("///"));
        lines.collect::<Vec<_>>().join("\n")
    };
    let added = schema::added_tree(&version, &table).unwrap();
    let built_in: Vec<_> =
        schema::files().into_iter().filter(|(path, _)| path.starts_with(&version)).collect();
    assert_eq!(added.len(), built_in.len());
    for ((path, added), (_, built_in)) in added.iter().zip(&built_in) {
        assert_eq!(code(added), code(built_in), "{path}");
    }
}

#[tokio::test]
async fn only_what_is_newer_than_the_cluster_is_rejected() {
    let Some(mut fixture) = Fixture::new(30).await else { return };
    let plain = fixture.config_map("a", &json!({}));
    for version in ["v1.29", "v1.30"] {
        fixture.target["ApiVersion"] = version.into();
        assert_eq!(fixture.dry_run(None, &plain).await, Opinion::default(), "{version}");
    }
    fixture.target["ApiVersion"] = "v1.34".into();
    let Opinion { problems, warnings, .. } = fixture.dry_run(None, &plain).await;
    assert!(
        problems.is_empty() && warnings[0].contains("is 1.34, but the cluster runs 1.30"),
        "{warnings:?}"
    );
    fixture.create(&plain).await;

    let mut newer = fixture.deployment("a", json!({}));
    newer["spec"]["template"]["spec"]["hostnameOverride"] = "a".into();
    let words = "`hostnameOverride` needs Kubernetes 1.34 or later, but the cluster runs 1.30";
    // A value that is not known yet prevents a dry run, but not this check.
    let mut request = PlanChangeRequest::new(type_of(&newer), fixture.config(), Secret::new(newer.clone()));
    request.unknown_paths.push(Path::of(["spec", "replicas"]));
    let opinion = fixture.plugin.plan_change(&context(), request).await.unwrap();
    let [problem] = &opinion.problems[..] else { panic!("{opinion:?}") };
    assert_eq!(problem.path.pointer(), "/spec/template/spec/hostnameOverride");
    assert!(problem.message.contains(words), "{opinion:?}");
    assert_fails(&fixture.start(&newer).await, OperationErrorCode::InvalidRequest, words);
}
