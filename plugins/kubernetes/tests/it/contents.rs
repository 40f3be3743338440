//! The objects that go with a delete, and those that a replaced `StatefulSet` leaves.

use crate::support::{Fixture, Made, PATIENCE, POLL, context, message};
use formwork_core_model::{Json, Secret};
use formwork_plugin::{
    ChangeKind, Contents, ContentsRequest, DeleteReplacedRequest, DeleteRequest, Fate, ManagedObject,
    OperationStatus, ProgressResult, ResourcePlugin as _, ReviewRequest,
};
use formwork_plugin_kubernetes::KubernetesPlugin;
use formwork_test_server::{Response, Server};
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
        let prior = set("db", "1Gi");
        let desired = set(service, "2Gi");
        let made = fixture.create(&prior).await;
        let claim = format!("pvc/data-{name}-0");
        let pod = format!("pod/{name}-0");
        until(|| {
            fixture.get(&claim)["metadata"]["ownerReferences"].is_array() && !fixture.get(&pod).is_null()
        })
        .await;

        let mut deleted = object(&made, Fate::Deleted);
        let lost = contents(&fixture, vec![deleted.clone()]).await.unmanaged;
        assert_eq!(lost, [format!("PersistentVolumeClaim `{}/data-{name}-0`", fixture.namespace)]);
        deleted.prior_properties = prior.clone();
        deleted.desired_properties = desired.clone();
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

/// The first answer of a delete.
async fn delete(fixture: &Fixture, made: &Made) -> ProgressResult {
    let request = DeleteRequest {
        resource_type: made.type_name.clone(),
        native_id: made.id.clone(),
        target_config: fixture.config(),
    };
    fixture.plugin.delete(&context(), request).await.unwrap()
}

fn namespace_of(fixture: &Fixture) -> Made {
    Made {
        type_name: "K8S::Core::Namespace".into(),
        id: fixture.namespace.as_str().into(),
        answer: Json::Null,
    }
}

#[tokio::test]
async fn no_delete_takes_a_marked_object_along() {
    let Some(fixture) = Fixture::new(34).await else { return };
    let definition = fixture.create(&fixture.definition(&["v1"])).await;
    fixture.create(&fixture.widget("v1", json!({}))).await;
    let widget = format!("widgets.{}.example.com/w", fixture.namespace);
    fixture.kubectl(&format!("label {widget} kustomize.toolkit.fluxcd.io/prune=disabled"));
    for container in [&definition, &namespace_of(&fixture)] {
        let refusal = contents(&fixture, vec![object(container, Fate::Deleted)]).await.refusal.unwrap();
        assert!(refusal.contains("`kubectl label Widget."), "{refusal}");
        let refused = delete(&fixture, container).await;
        assert!(message(&refused).contains("was not deleted: that would also delete Widget"), "{refused:?}");
    }

    let owner = fixture.create(&fixture.config_map("owner", &json!({}))).await;
    let reference =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": owner.answer["uid"]});
    let metadata =
        json!({"ownerReferences": [reference], "annotations": {"helm.sh/resource-policy": "keep"}});
    fixture.create(&fixture.object("v1", "Secret", "owned", json!({"metadata": metadata}))).await;
    // As in a rollback, no plan has seen this delete.
    assert!(message(&delete(&fixture, &owner).await).contains("that would also delete Secret"));
    let refusal = contents(&fixture, vec![object(&owner, Fate::Deleted)]).await.refusal.unwrap();
    assert!(
        refusal.contains("/owned`, which has the annotation `helm.sh/resource-policy: keep`"),
        "{refusal}"
    );

    // The controller copies the annotations of a Deployment to its replica sets.
    let mut web = fixture.deployment("web", json!({}));
    web["metadata"]["annotations"] = json!({"helm.sh/resource-policy": "keep"});
    let web = fixture.create(&web).await;
    assert_eq!(contents(&fixture, vec![object(&web, Fate::Deleted)]).await.refusal, None);
    fixture.kubectl("annotate deployment web argocd.argoproj.io/sync-options=Delete=false");
    assert!(message(&delete(&fixture, &web).await).contains("Delete=false"));
    let warnings = fixture.dry_run(None, &fixture.deployment("web", json!({}))).await.warnings;
    assert!(warnings[0].contains("so it stays, and the create fails"), "{warnings:?}");
    assert!(
        message(&fixture.start(&fixture.deployment("web", json!({}))).await).contains("`retain = false`")
    );
    fixture.kubectl("annotate deployment web formwork/may-delete=true");
    assert_eq!(delete(&fixture, &web).await.error_code, None);
}

#[tokio::test]
async fn a_stateful_set_is_neither_deleted_nor_scaled_down_with_a_marked_claim() {
    let Some(fixture) = Fixture::new(34).await else { return };
    let claim = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    let metadata = json!({"name": "data", "annotations": {"helm.sh/resource-policy": "keep"}});
    let spec = json!({
        "serviceName": "db", "replicas": 1, "selector": {"matchLabels": {"app": "db"}},
        "persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Delete", "whenScaled": "Delete"},
        "template": {"metadata": {"labels": {"app": "db"}}, "spec": {"containers": [{"name": "db", "image": "db"}]}},
        "volumeClaimTemplates": [{"metadata": metadata, "spec": claim}],
    });
    let mut set =
        fixture.object("apps/v1", "StatefulSet", "db", json!({"spec": spec, "waitForReady": false}));
    let made = fixture.create(&set).await;
    until(|| fixture.get("pvc/data-db-0")["metadata"]["ownerReferences"].is_array()).await;
    let refusal = contents(&fixture, vec![object(&made, Fate::Deleted)]).await.refusal.unwrap();
    assert!(refusal.contains("/data-db-0`"), "{refusal}");
    assert!(message(&delete(&fixture, &made).await).contains("/data-db-0`"));

    for (replicas, rejections) in [(2, 0), (0, 1)] {
        set["spec"]["replicas"] = replicas.into();
        let request =
            ReviewRequest::new(ChangeKind::Update, made.type_name.clone(), made.id.clone(), fixture.config())
                .with_prior(made.answer.clone())
                .with_desired(Secret::new(set.clone()));
        let review = fixture.plugin.review_change(&context(), request).await.unwrap();
        assert_eq!(review.rejections.len(), rejections, "{review:?}");
    }
}

#[tokio::test]
async fn a_shared_namespace_goes_only_with_its_creator_and_its_last_user() {
    let Some(fixture) = Fixture::new(34).await else { return };
    let declared = |name: &str| {
        let metadata = json!({"name": name, "annotations": {"formwork/create": "if-missing"}});
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
    };
    let is_there = |name: &str| {
        let metadata = &fixture.get(&format!("namespace/{name}"))["metadata"];
        metadata["uid"].is_string() && metadata["deletionTimestamp"].is_null()
    };
    let existing = format!("{}-existing", fixture.namespace);
    fixture.kubectl(&format!("create namespace {existing}"));
    let before = fixture.get(&format!("namespace/{existing}"));
    let user = fixture.create(&declared(&existing)).await;
    assert_eq!(fixture.read(&user).await, user.answer);
    let found = contents(&fixture, vec![object(&user, Fate::Deleted)]).await;
    assert_eq!(found.warnings, ["leaves the namespace in the cluster, since it existed already"]);
    assert_eq!(delete(&fixture, &user).await.operation_status, OperationStatus::Success);
    assert_eq!(fixture.get(&format!("namespace/{existing}")), before);

    for (suffix, order) in [("first", [0, 1, 2]), ("last", [2, 1, 0])] {
        let name = format!("{}-{suffix}", fixture.namespace);
        let mut resources = Vec::new();
        for _ in order {
            resources.push(fixture.create(&declared(&name)).await);
        }
        assert_eq!(fixture.read(&resources[0]).await, resources[0].answer);
        for position in order {
            assert!(is_there(&name));
            assert_eq!(delete(&fixture, &resources[position]).await.error_code, None);
        }
        assert!(!is_there(&name));
    }

    let name = format!("{}-used", fixture.namespace);
    let creator = fixture.create(&declared(&name)).await;
    // These calls have no token, so an object without data would have no manager.
    let metadata = json!({"name": "theirs", "namespace": name});
    fixture
        .create(&json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"a": "b"}}))
        .await;
    let found = contents(&fixture, vec![object(&creator, Fate::Deleted)]).await;
    assert!(found.warnings[0].contains("/theirs`"), "{found:?}");
    assert_eq!(delete(&fixture, &creator).await.operation_status, OperationStatus::Success);
    assert!(is_there(&name));
}

#[tokio::test]
async fn a_shared_namespace_stays_for_data_that_came_after_the_plan() {
    let Some(fixture) = Fixture::new(34).await else { return };
    let name = format!("{}-data", fixture.namespace);
    let metadata = json!({"name": name, "annotations": {"formwork/create": "if-missing"}});
    let creator =
        fixture.create(&json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})).await;
    fixture.kubectl(&format!("create serviceaccount builder --namespace {name}"));
    assert!(!contents(&fixture, vec![object(&creator, Fate::Deleted)]).await.stays);
    fixture.kubectl(&format!("create secret generic theirs --namespace {name}"));
    assert_eq!(delete(&fixture, &creator).await.operation_status, OperationStatus::Success);
    assert_eq!(fixture.get(&format!("namespace/{name}"))["status"]["phase"], "Active");
}

#[tokio::test]
async fn a_cluster_role_that_its_controller_brought_back_is_not_in_the_way() {
    let Some(fixture) = Fixture::new(34).await else { return };
    let name = &fixture.namespace;
    let create = format!("create clusterrole {name} --verb=get --resource=pods");
    fixture.kubectl(&format!("{create} --field-manager=clusterrole-aggregation-controller"));
    let role = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": name}});
    assert!(fixture.dry_run(None, &role).await.warnings.is_empty());
    fixture.create(&role).await;
    assert!(fixture.get(&format!("clusterrole/{name}"))["rules"].is_null());

    // An apply without rules leaves no manager.
    let mut aggregated = role.clone();
    aggregated["metadata"]["name"] = format!("{name}-empty").into();
    fixture.create(&aggregated).await;
    aggregated["aggregationRule"] = json!({"clusterRoleSelectors": [{"matchLabels": {"part-of": name}}]});
    fixture.create(&aggregated).await;

    fixture.kubectl(&format!("create clusterrole {name}-theirs --verb=get --resource=pods"));
    let mut theirs = role;
    theirs["metadata"]["name"] = format!("{name}-theirs").into();
    assert!(message(&fixture.start(&theirs).await).contains("already exists"));
}

/// A cluster with the ConfigMap `a/b`, Secrets and pods. It fails each request whose path ends like this.
fn failing_at(end: &'static str) -> Server {
    Server::answering(move |request| {
        let path = request.target().split('?').next().unwrap();
        let resource = |kind: &str| {
            let plural = format!("{}s", kind.to_lowercase());
            json!({"resource": plural, "responseKind": {"kind": kind}, "scope": "Namespaced", "verbs": ["list", "delete"]})
        };
        let body = match path {
            _ if path.ends_with(end) => return Response::new(503, "down"),
            "/api" => {
                json!({"items": [{"versions": [{"version": "v1", "resources": [resource("Secret"), resource("Pod")]}]}]})
            }
            "/api/v1/namespaces/a/configmaps/b" => {
                json!({"metadata": {"name": "b", "namespace": "a", "uid": "1"}})
            }
            _ => json!({"items": []}),
        };
        Response::json(body.to_string())
    })
}

#[tokio::test]
async fn a_failed_request_stops_a_delete_but_no_plan() {
    for (end, warnings, is_deleted) in [("/b", 0, false), ("/secrets", 1, false), ("nothing", 0, true)] {
        let server = failing_at(end);
        let plugin = KubernetesPlugin::new();
        let target = || Secret::new(json!({"Auth": {"Type": "Endpoint", "Endpoint": server.url()}}));
        let deleted = ManagedObject::new("K8S::Core::ConfigMap".into(), Some("a/b".into()), Fate::Deleted);
        let found =
            plugin.list_contents(&context(), ContentsRequest::new(target(), vec![deleted])).await.unwrap();
        assert_eq!(found[0].warnings.len(), warnings, "{found:?}");
        let request = DeleteRequest {
            resource_type: "K8S::Core::ConfigMap".into(),
            native_id: "a/b".into(),
            target_config: target(),
        };
        let result = plugin.delete(&context(), request).await;
        let requests = server.requests();
        assert_eq!(
            requests.iter().any(|request| request.line().starts_with("DELETE")),
            is_deleted,
            "{result:?}"
        );
        if is_deleted {
            // The plan lists only what could count, and the delete repeats no search.
            let count =
                |part: &str| requests.iter().filter(|request| request.target().contains(part)).count();
            assert_eq!(["/secrets", "/pods", "/persistentvolumes"].map(count), [1, 0, 0]);
        }
    }
}
