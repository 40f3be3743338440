//! Real servers refuse a change at every path in the table of immutable fields.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use formwork_core_model::Json;
use formwork_plugin_kubernetes::schema::IMMUTABLE;
use formwork_plugin_kubernetes::{kinds, manifests};
use formwork_rig::{Cluster, Part, or_skip};
use serde_json::json;

const NAMESPACE: &str = "immutable";

fn merge(object: &mut Json, patch: &Json) {
    match patch.as_object() {
        Some(members) if object.is_object() => {
            members.iter().for_each(|(key, value)| merge(&mut object[key], value));
        }
        _ => *object = patch.clone(),
    }
}

/// Runs `kubectl` on a list of objects.
fn with_objects(cluster: &Cluster, arguments: &[&str], objects: &[Json]) {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, json!({ "apiVersion": "v1", "kind": "List", "items": objects }).to_string())
        .unwrap();
    cluster.kubectl(&[arguments, &["-n", NAMESPACE, "-f", file.path().to_str().unwrap()]].concat()).unwrap();
}

fn prove(cluster: &Cluster, minor: u8) {
    let cases = manifests::read("immutable.yaml", include_str!("immutable.yaml")).unwrap();
    assert_eq!(cases.len(), IMMUTABLE.len());
    let mut objects =
        vec![json!({ "apiVersion": "v1", "kind": "ServiceAccount", "metadata": { "name": "case" } })];
    let mut changed = Vec::new();
    let mut patches = Vec::new();
    for (mut case, (name, paths)) in cases.into_iter().zip(IMMUTABLE) {
        let changes = case.object.as_object_mut().unwrap().remove("changes").unwrap();
        let changes = changes.as_object().unwrap();
        assert_eq!(
            (&*case.kind, changes.keys().map(String::as_str).collect::<Vec<_>>()),
            (*name, paths.to_vec())
        );
        let kind = kinds::by_manifest(&case.api_version, name).unwrap();
        if !kind.minors.contains(&minor.into()) {
            continue;
        }
        case.object["metadata"]["name"] = "case".into();
        for (path, patch) in changes {
            assert!(kind.has_field(&path.split('.').collect::<Vec<_>>()), "{name} {path}");
            let mut other = case.object.clone();
            merge(&mut other, patch);
            other["metadata"]["name"] = format!("changed-{}", changed.len()).into();
            changed.push(other);
            patches.push((*name, patch.to_string()));
        }
        objects.push(case.object);
    }
    cluster.kubectl(&["create", "namespace", NAMESPACE]).unwrap();
    with_objects(cluster, &["create"], &objects);
    // Each changed object is valid as a new one, so only the change can be the reason for a refusal.
    with_objects(cluster, &["create", "--dry-run=server"], &changed);
    for (kind, patch) in patches {
        let arguments =
            ["patch", kind, "case", "-n", NAMESPACE, "--dry-run=server", "--type=merge", "-p", &patch];
        let refusal =
            cluster.kubectl(&arguments).expect_err(&format!("1.{minor} {kind} {patch}")).to_string();
        assert!(refusal.contains("is invalid"), "1.{minor} {kind} {patch}: {refusal}");
    }
    with_objects(cluster, &["delete", "--wait=false"], &objects);
}

#[test]
fn each_immutable_path_is_refused_by_1_30() {
    let Some(cluster) = Cluster::shared(30) else { return };
    prove(cluster, 30);
}

#[test]
fn each_immutable_path_is_refused_by_1_34() {
    let Some(cluster) = Cluster::shared(34) else { return };
    prove(cluster, 34);
}

#[test]
#[ignore = "it starts four more clusters"]
fn each_immutable_path_is_refused_by_the_other_versions() {
    for minor in [29, 31, 32, 33] {
        if or_skip(Part::Kubernetes(minor).locate()).is_some() {
            prove(&Cluster::start(minor).unwrap(), minor);
        }
    }
}
