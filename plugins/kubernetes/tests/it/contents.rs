//! The objects that go with a delete, and those that a replaced `StatefulSet` leaves.

use crate::support::{Fixture, Made, PATIENCE, POLL, context};
use formwork_core_model::Json;
use formwork_plugin::{
    Contents, ContentsRequest, DeleteReplacedRequest, DeleteRequest, Fate, ManagedObject, OperationStatus,
    ResourcePlugin as _,
};
use serde_json::json;
use std::time::Instant;

fn object(made: &Made, fate: Fate) -> ManagedObject {
    ManagedObject::new(made.type_name.clone(), Some(made.id.clone()), fate)
}

async fn contents(fixture: &Fixture, objects: Vec<ManagedObject>) -> Contents {
    let request = ContentsRequest::new(fixture.config(), objects);
    fixture.plugin.list_contents(&context(), request).await.unwrap().remove(0)
}

#[tokio::test]
async fn owners_are_followed_through_unmanaged_objects_and_definitions() {
    let Some(fixture) = Fixture::new(34).await else { return };
    let owned = |name: &str, owners: &[&str]| {
        let reference = |owner: &&str| {
            let live = fixture.get(owner);
            let metadata = &live["metadata"];
            json!({"apiVersion": live["apiVersion"], "kind": live["kind"], "name": metadata["name"], "uid": metadata["uid"]})
        };
        let references: Json = owners.iter().map(reference).collect();
        fixture.object("v1", "ConfigMap", name, json!({"metadata": {"ownerReferences": references}}))
    };
    let definition = fixture.create(&fixture.definition(&["v1"])).await;
    let stored = fixture.create(&fixture.widget("v1", json!({"spec": {"size": 1}}))).await;
    let mut same = object(&stored, Fate::Remains);
    same.native_id = Some(stored.id.as_str().replace("/v1/", "/v2/").into());
    assert_eq!(contents(&fixture, vec![object(&stored, Fate::Deleted), same]).await.managed, [1]);
    let widget = format!("widgets.{}.example.com/w", fixture.namespace);
    let root = fixture.create(&owned("root", &[])).await;
    fixture.create(&owned("between", &["configmap/root"])).await;
    let leaf = fixture.create(&owned("leaf", &["configmap/between"])).await;
    let shared = fixture.create(&owned("shared", &["configmap/root", &widget])).await;
    let of_widget = fixture.create(&owned("of-widget", &[&widget])).await;
    let deleting = |deleted: &Made| {
        let remaining = [&leaf, &shared, &of_widget].map(|made| object(made, Fate::Remains));
        [object(deleted, Fate::Deleted)].into_iter().chain(remaining).collect::<Vec<_>>()
    };

    let found = contents(&fixture, deleting(&root)).await;
    assert_eq!((found.managed, found.relation.as_str()), (vec![1], "owns"));
    let found = contents(&fixture, deleting(&definition)).await;
    assert_eq!(
        (found.managed, found.unmanaged),
        (vec![3], vec![format!("Widget `{}/w`", fixture.namespace)])
    );

    // An update that removes the reference frees the object.
    let mut objects = deleting(&root);
    objects[1].prior_properties = owned("leaf", &["configmap/between"]);
    objects[1].desired_properties = owned("leaf", &[]);
    assert!(contents(&fixture, objects).await.managed.is_empty());
}

#[tokio::test]
async fn a_replaced_stateful_set_leaves_its_claims_and_the_pods_that_fit() {
    let Some(fixture) = Fixture::new(34).await else { return };
    for (name, service, keeps_pods) in [("resized", "db", true), ("moved", "other", false)] {
        let set = |service: &str, size: &str| {
            let claim =
                json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}});
            let spec = json!({
                "serviceName": service, "persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Delete"},
                "selector": {"matchLabels": {"app": name}},
                "template": {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "db", "image": "db"}]}},
                "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}],
            });
            let mut set = fixture.object("apps/v1", "StatefulSet", name, json!({"spec": spec}));
            set["waitForReady"] = false.into();
            set
        };
        let (prior, desired) = (set("db", "1Gi"), set(service, "2Gi"));
        let made = fixture.create(&prior).await;
        let (claim, pod) = (format!("pvc/data-{name}-0"), format!("pod/{name}-0"));
        until(|| {
            fixture.get(&claim)["metadata"]["ownerReferences"].is_array() && !fixture.get(&pod).is_null()
        })
        .await;

        let mut deleted = object(&made, Fate::Deleted);
        let lost = contents(&fixture, vec![deleted.clone()]).await.unmanaged;
        assert_eq!(lost, [format!("PersistentVolumeClaim `{}/data-{name}-0`", fixture.namespace)]);
        (deleted.prior_properties, deleted.desired_properties) = (prior.clone(), desired.clone());
        let found = contents(&fixture, vec![deleted]).await;
        let promise = format!("its claims: `data-{name}-0`");
        assert!(found.unmanaged.is_empty() && found.warnings[0].contains(&promise), "{found:?}");

        let delete = DeleteRequest {
            resource_type: made.type_name,
            native_id: made.id,
            target_config: fixture.config(),
        };
        let request = DeleteReplacedRequest::new(delete, prior, desired);
        let result = fixture.plugin.delete_replaced(&context(), request).await.unwrap();
        assert_eq!(result.operation_status, OperationStatus::Success, "{result:?}");
        until(|| fixture.get(&format!("statefulset/{name}")).is_null()).await;
        let metadata = &fixture.get(&claim)["metadata"];
        assert!(metadata["uid"].is_string() && metadata["deletionTimestamp"].is_null(), "{metadata}");
        assert!(metadata["ownerReferences"].is_null(), "{metadata}");
        assert_eq!(!fixture.get(&pod).is_null(), keeps_pods);
    }
}

async fn until(is_done: impl Fn() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !is_done() {
        assert!(Instant::now() < deadline, "the controllers did not get there");
        tokio::time::sleep(POLL).await;
    }
}

#[tokio::test]
async fn only_a_keep_annotation_that_was_not_declared_refuses_the_delete() {
    let Some(fixture) = Fixture::new(34).await else { return };
    let kept = json!({"metadata": {"annotations": {"helm.sh/resource-policy": "keep"}}});
    let declared = fixture.create(&fixture.object("v1", "ConfigMap", "declared", kept)).await;
    assert_eq!(contents(&fixture, vec![object(&declared, Fate::Deleted)]).await.refusal, None);
    let marked = fixture.create(&fixture.deployment("marked", json!({}))).await;
    fixture.kubectl("annotate deployment marked helm.sh/resource-policy=keep");
    let refusal = contents(&fixture, vec![object(&marked, Fate::Deleted)]).await.refusal.unwrap();
    assert!(refusal.contains("`kubectl annotate Deployment.apps marked -n "), "{refusal}");
}
