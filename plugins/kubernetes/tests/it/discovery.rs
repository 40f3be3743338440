//! Lists: what discovery finds, and reading many objects at once.

use crate::support::{Fixture, context, on_each_version, type_of};
use formwork_core_model::{Json, NativeId, TypeName};
use formwork_plugin::{ListRequest, ResourcePlugin as _};
use formwork_plugin_kubernetes::kinds;
use serde_json::json;
use std::collections::BTreeMap;

on_each_version!(
    only_the_objects_of_users_are_found,
    an_object_is_found_as_it_was_written,
    a_list_of_named_objects_answers_as_reads_do,
);

async fn list(fixture: &Fixture, type_name: &TypeName, wanted: Option<Json>) -> BTreeMap<NativeId, Json> {
    let mut request = ListRequest {
        resource_type: type_name.clone(),
        target_config: fixture.config(),
        page_token: None,
        page_size: if wanted.is_some() { 2 } else { 100 },
        list_parameters: wanted.map(|ids| ("$nativeIds".to_owned(), ids)).into_iter().collect(),
    };
    let mut found = BTreeMap::new();
    loop {
        let page = fixture.plugin.list(&context(), request.clone()).await.unwrap();
        assert_eq!((page.error_code, page.status_message), (None, None), "{type_name}");
        found.extend(page.resource_properties);
        request.page_token = page.next_page_token;
        if request.page_token.is_none() {
            return found;
        }
    }
}

async fn only_the_objects_of_users_are_found(fixture: &Fixture) {
    fixture.kubectl("create deployment web --image=web");
    while fixture.kubectl("get pods --output=name").is_empty() {}
    let mut own = Vec::new();
    for kind in kinds::all() {
        for id in list(fixture, &kind.type_name.as_str().into(), None).await.into_keys() {
            // Every object of the tests has such a name or namespace.
            assert!(id.as_str().contains("test-") || id.as_str().ends_with("case"), "{} {id}", kind.kind);
            own.extend(
                id.as_str()
                    .strip_prefix(&format!("{}/", fixture.namespace))
                    .map(|name| format!("{} {name}", kind.kind)),
            );
        }
    }
    assert_eq!(own, ["Deployment web"]);
}

async fn an_object_is_found_as_it_was_written(fixture: &Fixture) {
    let container = json!({"name": "a", "image": "a", "ports": [{"containerPort": 1}], "livenessProbe": {"httpGet": {"port": 1}}});
    let pod = json!({"containers": [container], "volumes": [{"name": "a", "emptyDir": {}}], "restartPolicy": "Never"});
    let claim = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    let mut set = fixture.deployment("a", container);
    set["kind"] = "StatefulSet".into();
    set["spec"]["serviceName"] = "a".into();
    set["spec"]["volumeClaimTemplates"] = json!([{"metadata": {"name": "a"}, "spec": claim}]);
    let created = [
        set,
        fixture.object("batch/v1", "Job", "a", json!({"spec": {"template": {"spec": pod}}})),
        fixture.object("v1", "Service", "a", json!({"spec": {"type": "NodePort", "ports": [{"port": 80}]}})),
    ];
    // `kubectl apply` records the manifest, so declared defaults and spellings are known too.
    let spelled = json!({"imagePullPolicy": "IfNotPresent", "resources": {"limits": {"cpu": "0.5"}}});
    let applied = fixture.deployment("b", spelled);
    for (command, written) in created.iter().map(|object| ("create", object)).chain([("apply", &applied)]) {
        fixture.cluster.kubectl_on(command, &written.to_string()).unwrap();
        let made = fixture.adopt(written).await;
        assert_eq!(
            (&made.answer["spec"], &made.answer["metadata"]),
            (&written["spec"], &written["metadata"])
        );
        assert_eq!(fixture.read(&made).await, made.answer);
        assert_eq!(list(fixture, &made.type_name, None).await[&made.id], made.answer);
    }

    let secret = fixture.object("v1", "Secret", "a", json!({"stringData": {"a": "canary"}}));
    fixture.cluster.kubectl_on("apply", &secret.to_string()).unwrap();
    let found = json!(list(fixture, &type_of(&secret), None).await).to_string();
    assert!(
        found.contains(&fixture.namespace) && !found.contains("canary") && !found.contains("Y2FuYXJ5"),
        "{found}"
    );
}

async fn a_list_of_named_objects_answers_as_reads_do(fixture: &Fixture) {
    let mut expected = BTreeMap::new();
    for (number, namespace) in
        [&*fixture.namespace, &fixture.namespace, &fixture.namespace, "kube-system"].iter().enumerate()
    {
        let mut declared = fixture.config_map(&format!("c{number}"), &json!({"a": "1"}));
        declared["metadata"]["namespace"] = (*namespace).into();
        let made = fixture.create(&declared).await;
        expected.insert(made.id, made.answer);
    }
    fixture.create(&fixture.config_map("not-named", &json!({}))).await;
    let ids = json!(expected.keys().collect::<Vec<_>>());
    assert_eq!(list(fixture, &"K8S::Core::ConfigMap".into(), Some(ids)).await, expected);
}
