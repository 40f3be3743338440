//! Discovery, adoption and imports go by the place that a target leads to, as well as by the id.

use super::provider::{NAMED, RESOURCE};
use super::{Site, assert_says, declare, forma, resource, shown_as, target};
use crate::effects::with;
use crate::world::Sealed as _;
use formwork_control::{ApplyPlanFile, ForgetResources, InventoryQuery, RequestOptions, ShownAction};
use formwork_core_model::{NativeId, OperationStatus};
use serde_json::json;

#[tokio::test(start_paused = true)]
async fn a_discovered_object_is_adopted_by_declaring_it_at_its_target() {
    let site = Site::new().await;
    let put = |cloud: &str, name: &str| {
        site.cloud(cloud).insert(RESOURCE, json!({ "name": name, "value": "theirs" })).unwrap()
    };
    let here = put("a", "theirs");
    put("b", "another");
    let elsewhere = put("b", "theirs");
    let targets = [target("here", "a"), target("there", "b")];
    site.apply(forma("net", &targets, &[resource("one")])).await.unwrap();

    let found = site.discover(None).await;
    let label_of = |target: &str, id: &NativeId| {
        found.iter().find(|object| object.target == target && object.native_id == *id).unwrap().label.as_str()
    };
    let ours = declare(RESOURCE, label_of("here", &here), json!({ "name": "theirs", "value": "ours" }));
    let adopting = with(
        forma("net", &targets, &[resource("one"), ours]),
        "/Selection",
        json!({ "UpdateAdopted": true }),
    );
    let planned = site.plan(site.patch_request(adopting.clone())).await;
    assert_eq!(shown_as(&planned, ShownAction::Overwrite), [label_of("here", &here)]);
    site.run(site.patch_request(adopting)).await.unwrap();
    assert_eq!(site.cloud("a").effects, ["create theirs", "create one", "update theirs"]);
    assert_eq!(site.cloud("a").value("theirs", "value"), "ours");
    assert_eq!(site.cloud("b").value("theirs", "value"), "theirs");
    assert!(site.discover(None).await.iter().all(|object| object.target != "here"));

    // Under its id, in another stack. An object whose create-only property differs is not replaced.
    assert_eq!(label_of("there", &elsewhere), elsewhere.as_str());
    let app = |name: &str| {
        let declared = declare(RESOURCE, elsewhere.as_str(), json!({ "name": name, "value": "theirs" }));
        forma("app", &[], &[with(declared, "/Target", "there".into())])
    };
    let refused = site.apply(app("mine")).await.unwrap_err();
    assert_says(&refused, "cannot adopt");
    assert_says(&refused, "`name`");
    site.apply(app("theirs")).await.unwrap();
    assert_eq!(site.cloud("b").effects.len(), 2, "it is as declared, so nothing is written");
    site.destroy_declared(app("theirs")).await.unwrap();
    assert_eq!(site.cloud("b").names(), ["another"]);
}

#[tokio::test(start_paused = true)]
async fn a_new_target_imports_the_same_id_from_another_place_but_not_from_the_same_one() {
    let site = Site::new().await;
    for cloud in ["a", "b"] {
        site.cloud(cloud).insert(NAMED, json!({ "name": "note", "value": "by hand" })).unwrap();
    }
    let importing = |name: &str, directory: &str| {
        let note = with(declare(NAMED, "note", json!({ "value": name })), "/ImportId", "note".into());
        forma(name, &[target(name, directory)], &[note])
    };
    site.apply(importing("first", "a")).await.unwrap();
    site.apply(importing("second", "b")).await.unwrap();
    let refused = site.apply(importing("third", "link")).await.unwrap_err();
    assert_says(&refused, "it is owned by stack `first`, as `note`");
    assert_eq!(["a", "b"].map(|cloud| site.cloud(cloud).value("note", "value")), ["first", "second"]);
}

#[tokio::test(start_paused = true)]
async fn the_same_id_is_another_object_in_another_place_only() {
    let site = Site::new().await;
    let data = [declare(NAMED, "data", json!({ "value": "x" }))];
    let targets = [target("staging", "a"), target("twin", "link"), target("prod", "b")];
    site.converge(forma("staging", &targets, &data)).await;
    site.cloud("b").insert(NAMED, json!({ "name": "data", "value": "x" })).unwrap();
    assert!(site.discover(Some("twin")).await.is_empty());
    assert_eq!(site.discover(Some("prod")).await[0].type_name.as_str(), NAMED);
    let query = InventoryQuery { project_id: None, query: Some("managed:false".to_owned()) };
    let unmanaged = site.control.inventory.resources(&site.admin, &query).await.unwrap();
    assert_eq!(unmanaged[0].resource.type_name, NAMED);

    let prod = forma("prod", &[target("prod", "b")], &data);
    assert_eq!(shown_as(&site.converge(prod.clone()).await, ShownAction::Adopt), ["data"]);
    site.destroy_declared(prod).await.unwrap();
    assert!(site.cloud("b").names().is_empty());
    assert_eq!(site.cloud("a").value("data", "value"), "x");
}

/// An import on a target that its own apply creates is judged by the place that this target leads to.
#[tokio::test(start_paused = true)]
async fn a_saved_plan_imports_through_a_new_target_with_a_secret() {
    let site = Site::new().await;
    let secret_target = |label: &str, directory: &str| {
        let token = json!({ "$value": "token-1", "$visibility": "Opaque", "$strategy": "Update" });
        with(target(label, directory), "/Config/Token", token)
    };
    for cloud in ["a", "b"] {
        site.apply(forma(cloud, &[secret_target(cloud, cloud)], &[resource("one")])).await.unwrap();
    }
    let id = site.cloud("b").id("one");
    assert_eq!(id, site.cloud("a").id("one"), "both clouds count from the same number");
    let forget = ForgetResources {
        project_id: None,
        resources: vec!["b/one".to_owned()],
        simulate: false,
        options: RequestOptions::default(),
    };
    let forgotten = site.control.state.forget_resources(&site.admin, &forget).await.unwrap();
    site.assert_ends(&forgotten.operation.unwrap(), OperationStatus::Succeeded).await;

    let importing = with(resource("one"), "/ImportId", id.as_str().into());
    let request = site.request(forma("new", &[secret_target("new", "b")], &[importing]));
    let (_, text) = site.control.formae.seal_plan(&site.admin, &request).await.sealed();
    let file = ApplyPlanFile { project_id: None, text, simulate: false, options: RequestOptions::default() };
    let applied = site.control.formae.apply_plan_file(&site.admin, file).await.unwrap();

    site.assert_ends(&applied.operation.unwrap(), OperationStatus::Succeeded).await;
    assert_eq!(site.cloud("b").effects, ["create one"]);
}
