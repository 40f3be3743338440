//! Tests of schema versions. Import aliases are tested in `extract::write::aliases`, and cases that need a plugin in
//! the CLI's `versioned.rs`.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use super::*;
use formwork_core_model::{Expr, TargetName};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

fn manifests() -> BTreeMap<String, SchemaManifest> {
    let versions: Vec<String> = (21..37).map(|minor| format!("v1.{minor}")).collect();
    let manifest = SchemaManifest::from_directories(versions.iter().map(String::as_str)).unwrap();
    BTreeMap::from([("K8S".to_owned(), manifest)])
}

fn resolved(targets: &[(&str, &str, Json)]) -> Result<Versions, VersionError> {
    let owned: Vec<(TargetName, &str, Expr)> = targets
        .iter()
        .map(|(target, namespace, config)| {
            (TargetName::from(*target), *namespace, Expr::from(config.clone()))
        })
        .collect();
    let versioned_targets: Vec<VersionedTarget<'_>> = owned
        .iter()
        .map(|(target, namespace, config)| VersionedTarget { target, namespace, config })
        .collect();
    resolve(&versioned_targets, &manifests())
}

fn k8s(version: &str) -> Versions {
    Versions::from([("K8S".to_owned(), version.to_owned())])
}

#[test]
fn manifest_lists_versions_in_order_and_the_highest_is_the_default() {
    let manifest = SchemaManifest::from_directories(["v1.36", "v1.21", "v1.22"]).unwrap();
    assert_eq!(manifest.versions, ["v1.21", "v1.22", "v1.36"]);
    assert_eq!(manifest.default, "v1.36");
}

#[test]
fn versions_are_ordered_by_number() {
    let mut names =
        ["v1.10", "v1.9", "v2", "v1.10-rc.1", "v1.10-rc.10", "v1.10-rc.2", "v1", "v1.9.1", "v1.10-alpha"];
    names.sort_by(|left, right| version_order(left, right));
    let ordered =
        ["v1", "v1.9", "v1.9.1", "v1.10-alpha", "v1.10-rc.1", "v1.10-rc.2", "v1.10-rc.10", "v1.10", "v2"];
    assert_eq!(names, ordered);
    assert!(version_order("v1.99999999999999999999999", "v1.100000000000000000000000").is_lt());
}

#[test]
fn a_plugin_without_version_directories_has_no_manifest() {
    assert_eq!(SchemaManifest::from_directories(["s3", "vpc", "v", "version", "va.1", "v1."]), None);
    assert_eq!(SchemaManifest::from_directories([]), None);
}

#[test]
fn priority_1_the_api_version_of_a_target_in_both_spellings() {
    for key in ["ApiVersion", "apiVersion"] {
        assert_eq!(resolved(&[("prod", "K8S", json!({ key: "v1.34" }))]), Ok(k8s("v1.34")));
    }
    assert_eq!(resolved(&[("prod", "k8s", json!({ "ApiVersion": "1.34" }))]), Ok(k8s("v1.34")));
}

#[test]
fn priority_2_the_default_of_the_manifest() {
    for config in [json!({}), json!(null), json!({ "ApiVersion": "" }), json!({ "ApiVersion": null })] {
        assert_eq!(resolved(&[("prod", "K8S", config)]), Ok(k8s("v1.36")));
    }
}

#[test]
fn priority_3_an_unversioned_namespace_is_not_resolved() {
    assert_eq!(resolved(&[("north", "AWS", json!({ "ApiVersion": "v1" }))]), Ok(Versions::new()));
}

#[test]
fn what_a_target_says_wins_over_the_default_of_another() {
    let said = || ("said", "K8S", json!({ "ApiVersion": "v1.31" }));
    let silent = || ("silent", "K8S", json!({}));
    assert_eq!(resolved(&[silent(), said()]), Ok(k8s("v1.31")));
    assert_eq!(resolved(&[said(), silent()]), Ok(k8s("v1.31")));
    assert_eq!(resolved(&[said(), ("same", "k8s", json!({ "apiVersion": "1.31" }))]), Ok(k8s("v1.31")));
}

#[test]
fn two_versions_in_one_namespace_are_a_conflict_that_names_both_targets() {
    let conflict = resolved(&[
        ("old", "K8S", json!({ "ApiVersion": "v1.31" })),
        ("silent", "K8S", json!({})),
        ("new", "K8S", json!({ "apiVersion": "v1.34" })),
    ])
    .unwrap_err();
    let told = conflict.to_string();
    assert!(told.contains("`old` v1.31") && told.contains("`new` v1.34") && told.contains("K8S"), "{told}");
    assert_eq!(conflict.hint(), "extract the two targets one at a time, or align their versions");
}

#[test]
fn a_version_that_the_package_lacks_is_refused_with_those_that_it_has() {
    let unknown = resolved(&[("prod", "K8S", json!({ "ApiVersion": "v1.99" }))]).unwrap_err();
    assert!(matches!(&unknown, VersionError::Unknown { known, .. } if known.len() == 16));
    assert!(unknown.hint().contains("v1.36"));
}

#[test]
fn glob_code_block_without_versions_takes_everything() {
    assert_eq!(Narrowing::none().globs(), ["*.pkl", "**/*.pkl"]);
}

#[test]
fn glob_code_block_with_a_version_takes_the_root_and_its_tree() {
    let narrowed = Narrowing::to("v1.34");
    assert_eq!(narrowed.globs(), ["*.pkl", "v1.34/*.pkl", "v1.34/**/*.pkl"]);
}

/// The dispatch for targets that say these versions and are called by them.
fn dispatch(location: SchemaLocation, versions: &[&str]) -> Result<Dispatch, VersionError> {
    let config = |version: &&str| {
        (TargetName::from(*version), ("K8S".to_owned(), json!({ "ApiVersion": version }).into()))
    };
    Dispatch::from_configs(&versions.iter().map(config).collect(), &manifests(), location)
}

#[test]
fn local_schemas_are_narrowed_where_they_have_versions() {
    let local = dispatch(SchemaLocation::Local, &["1.34"]).unwrap();
    assert_eq!((local.narrowing("k8s"), local.narrowing("AWS")), (Narrowing::to("v1.34"), Narrowing::none()));
    assert!(matches!(dispatch(SchemaLocation::Local, &["1.31", "1.34"]), Err(VersionError::Conflict { .. })));
}

#[test]
fn pitfall_remote_schemas_are_never_narrowed() {
    for versions in [&["1.31"][..], &["1.31", "1.34"]] {
        let remote = dispatch(SchemaLocation::Remote, versions).unwrap();
        assert_eq!(
            (remote.narrowing("K8S"), remote.version(&"1.31".into())),
            (Narrowing::none(), Some("v1.31"))
        );
    }
}

#[test]
fn a_target_that_says_no_version_keeps_the_modules_of_the_default() {
    let mixed = dispatch(SchemaLocation::Local, &["", "1.31"]).unwrap();
    assert_eq!((mixed.narrowing("K8S"), mixed.version(&"".into())), (Narrowing::none(), Some("v1.36")));
}

#[test]
fn pitfall_a_version_has_a_file_named_like_one_of_the_root() {
    let found = pitfalls(["k8s.pkl", "v1.34/k8s.pkl", "v1.35/k8s.pkl"]);
    let expected =
        Pitfall::RootCollision { root: "k8s.pkl".to_owned(), versioned: "v1.34/k8s.pkl".to_owned() };
    assert_eq!(found, [expected]);
    assert_eq!(pitfalls(["target.pkl", "v1.34/k8s.pkl", "v1.35/k8s.pkl"]), []);
}

#[test]
fn pitfall_version_directories_with_other_names() {
    for (directory, should_be) in [("1.34", "v1.34"), ("1_34", "v1.34"), ("v1_34", "v1.34")] {
        let found = pitfalls([format!("{directory}/k8s.pkl").as_str()]);
        let expected =
            Pitfall::VersionName { directory: directory.to_owned(), should_be: should_be.to_owned() };
        assert_eq!(found, [expected]);
    }
    assert_eq!(pitfalls(["v1.34/k8s.pkl", "s3/x.pkl", "ec2/x.pkl"]), []);
}

#[test]
fn only_directories_named_like_versions_are_versions() {
    let manifest = SchemaManifest::from_directories(["v1.9", "vpc", "v1.10"]).unwrap();
    assert_eq!(manifest.versions, ["v1.9", "v1.10"]);
    assert_eq!(manifest.default, "v1.10");
    assert_eq!(SchemaManifest::from_directories(["s3", "vpc"]), None);
}

#[test]
fn a_version_that_only_a_project_has_is_extracted_with_the_nearest_one() {
    for (own, nearest) in [("v1.9", "v1.21"), ("v1.34", "v1.34"), ("1.40", "v1.36")] {
        let configs: Configs = [("t".into(), ("K8S".to_owned(), json!({ "ApiVersion": own }).into()))].into();
        let with = |is_extensible: bool| {
            let configs = Dispatch::with_nearest_versions(&configs, &manifests(), &|_| is_extensible);
            Dispatch::from_configs(&configs, &manifests(), SchemaLocation::Local)
                .map(|dispatch| dispatch.narrowing("K8S"))
        };
        assert_eq!(with(true), Ok(Narrowing::to(nearest)));
        assert_eq!(with(false).is_ok(), own == nearest);
    }
}
