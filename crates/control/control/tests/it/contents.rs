//! A delete includes the objects that go with it.

use crate::generators::rollback_to;
use crate::world::{Cloud, World, forma};
use formwork_control::{ControlError, DestroyForma, DestroySelector, RequestOptions, RollBack};
use formwork_core_model::{ErrorCode, Json, Subject};
use formwork_plugin::{Contents, ContentsRequest, Fate, ManagedObject, PluginError};
use serde_json::json;

/// `box` contains `item` and 25 unmanaged objects. The contents of `sealed` can be read only with a new token.
fn contents(request: &ContentsRequest) -> Result<Vec<Contents>, PluginError> {
    let is_named = |object: &ManagedObject, name: &str| match &object.native_id {
        Some(id) if object.desired_properties.is_null() => id.as_str() == name,
        _ => object.desired_properties["name"] == name && object.desired_properties["value"] != "outside",
    };
    let mut all = Vec::new();
    let is_revoked = request.target_config.expose()["Token"] != "rotated";
    for (index, deleted) in request.with_fate(Fate::Deleted) {
        if is_named(deleted, "sealed") && is_revoked {
            let message = "forbidden".to_owned();
            return Err(PluginError::Failed { code: ErrorCode::RequestRejected, message, meta: Json::Null });
        }
        if is_named(deleted, "box") {
            let mut contents = Contents::of(index);
            let items = request.with_fate(Fate::Remains).filter(|(_, object)| is_named(object, "item"));
            contents.managed = items.map(|(index, _)| index).collect();
            for number in 0..25 {
                contents.add_unmanaged(number.to_string());
            }
            all.push(contents);
        }
    }
    Ok(all)
}

/// A forma whose resources do not refer to each other.
fn stack(label: &str, names: &[&str]) -> Json {
    let mut declared = forma(label, names.len());
    for (at, name) in names.iter().enumerate() {
        declared["Resources"][at]["Label"] = json!(name);
        declared["Resources"][at]["Properties"] = json!({ "name": name, "value": "declared" });
    }
    declared
}

async fn world(forma: Json) -> World {
    World::with(Cloud { contents: Some(contents), ..Cloud::default() }, forma).await
}

async fn destroy(world: &World, query: &str) -> Result<Vec<String>, ControlError> {
    let request = DestroyForma {
        project_id: None,
        what: DestroySelector::Found(query.to_owned()),
        simulate: false,
        options: RequestOptions::default(),
    };
    let destroyed = world.control.formae.destroy(&world.admin, &request).await?;
    world.succeeds(&destroyed.operation.unwrap()).await;
    Ok(destroyed.planned.warnings.into_iter().map(|warning| warning.message).collect())
}

fn only_error(error: &ControlError) -> (&str, &str) {
    let [only] = &error.diagnostics[..] else { panic!("one diagnostic: {error:?}") };
    (only.shown_code(), &only.message)
}

#[tokio::test(start_paused = true)]
async fn neither_an_apply_nor_a_partial_destroy_loses_a_declared_resource() {
    let world = world(stack("app", &["box", "item"])).await;
    let expected = (
        "declared-contents",
        "Cannot delete `box`: it contains `item` (MEM::Test::Thing `item`), which is still declared",
    );
    assert_eq!(only_error(&world.apply(stack("app", &["item"])).await.unwrap_err()), expected);
    assert_eq!(only_error(&destroy(&world, "label:box").await.unwrap_err()), expected);
    assert_eq!(world.provider.names(), ["box", "item"]);

    let warnings = destroy(&world, "stack:app").await.unwrap();
    let first: Vec<String> = (0..20).map(|number| number.to_string()).collect();
    let listed =
        format!("Deleting `box` also deletes 25 unmanaged objects: {}, and 5 more", first.join(", "));
    assert_eq!(warnings, [listed]);
}

#[tokio::test(start_paused = true)]
async fn a_destroy_deletes_nothing_if_unmanaged_objects_block_one_delete() {
    fn blocking(request: &ContentsRequest) -> Result<Vec<Contents>, PluginError> {
        let mut all = contents(request)?;
        for found in &mut all {
            found.blocks = true;
        }
        Ok(all)
    }
    let cloud = Cloud { contents: Some(blocking), ..Cloud::default() };
    let world = World::with(cloud, stack("app", &["box", "item"])).await;
    assert_eq!(only_error(&destroy(&world, "stack:app").await.unwrap_err()).0, "unmanaged-contents");
    assert_eq!(world.provider.names(), ["box", "item"]);
}

#[tokio::test(start_paused = true)]
async fn a_ttl_does_not_take_a_resource_of_another_stack() {
    let mut expiring = stack("platform", &["box"]);
    expiring["Stacks"][0]["Policies"] =
        json!([{ "Type": "ttl", "TTLSeconds": 60, "OnDependents": "cascade" }]);
    let world = world(expiring).await;
    world.apply(stack("app", &["item"])).await.unwrap();
    tokio::time::advance(2 * crate::MINUTE).await;
    let expired = world.control.stack_policies.check_ttl(&world.admin, None).await.unwrap().remove(0);
    let error = expired.outcome.unwrap_err();
    assert!(only_error(&error).1.ends_with("of the stack `app`, which is still declared"), "{error:?}");
    assert_eq!(world.provider.names(), ["box", "item"]);
}

#[tokio::test(start_paused = true)]
async fn targets_without_scopes_are_one_place_if_they_are_configured_alike() {
    let at = |target: &str, host: &str, name: &str| {
        let mut declared = stack(name, &[name]);
        declared["Targets"] = json!([{ "Label": target, "Namespace": "MEM", "Config": { "Host": host } }]);
        declared["Resources"][0]["Target"] = json!(target);
        declared
    };
    let alike = world(at("first", "one", "box")).await;
    alike.apply(at("second", "https://One:443/", "item")).await.unwrap();
    assert_eq!(only_error(&destroy(&alike, "stack:box").await.unwrap_err()).0, "declared-contents");

    let unlike = world(at("first", "one", "box")).await;
    unlike.apply(at("second", "two", "item")).await.unwrap();
    let warnings = destroy(&unlike, "stack:box").await.unwrap();
    assert!(warnings.iter().any(|warning| warning.contains("lead to the same place")), "{warnings:?}");
}

#[tokio::test(start_paused = true)]
async fn a_container_moves_to_a_new_target_with_its_contents() {
    let mut moved = stack("app", &["box", "item"]);
    moved["Targets"][0]["Place"] = json!("near");
    let world = world(moved.clone()).await;
    let far = json!({ "Label": "far", "Namespace": "MEM", "Place": "far", "Config": { "Host": "far" } });
    moved["Targets"].as_array_mut().unwrap().push(far);
    for resource in moved["Resources"].as_array_mut().unwrap() {
        resource["Target"] = json!("far");
    }
    let planned = world.control.formae.plan(&world.admin, &world.request(moved)).await.unwrap();
    assert_eq!(planned.plan.steps.iter().filter(|step| step.deletes_object()).count(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_resource_is_not_created_in_a_container_that_the_same_plan_deletes() {
    let world = world(stack("app", &["box"])).await;
    let error = world.apply(stack("app", &["item"])).await.unwrap_err();
    assert_eq!(only_error(&error).0, "declared-contents");
    assert_eq!(world.provider.names(), ["box"]);
}

#[tokio::test(start_paused = true)]
async fn an_update_saves_a_resource_only_by_moving_it_out() {
    let world = world(stack("app", &["box", "item"])).await;
    let mut edited = stack("app", &["item"]);
    edited["Resources"][0]["Properties"]["value"] = json!("changed");
    assert_eq!(only_error(&world.apply(edited.clone()).await.unwrap_err()).0, "declared-contents");
    edited["Resources"][0]["Properties"]["value"] = json!("outside");
    world.apply(edited).await.unwrap();
    assert_eq!(world.provider.names(), ["item"]);
}

#[tokio::test(start_paused = true)]
async fn unknown_contents_stop_a_plan_only_while_a_resource_could_be_among_them() {
    let world = world(stack("app", &["sealed", "item"])).await;
    let error = world.apply(stack("app", &["item"])).await.unwrap_err();
    let (code, message) = only_error(&error);
    assert!(code == "contents-unknown" && message.contains("forbidden"), "{error:?}");
    let warnings = destroy(&world, "stack:app").await.unwrap();
    assert!(warnings[0].starts_with("Cannot find out what deleting"), "{warnings:?}");
    assert_eq!(world.provider.names(), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_rollback_deletes_an_object_with_unknown_contents_only_if_it_is_forced() {
    let world = world(stack("other", &["unrelated"])).await;
    let good = world.control.formae.apply(&world.admin, world.request(stack("app", &["item"]))).await;
    let good = good.unwrap().operation.unwrap();
    world.succeeds(&good).await;
    // No other resource is at its target, so an apply would only warn.
    let mut release = stack("app", &["item", "sealed"]);
    let target = json!({ "Label": "there", "Namespace": "MEM", "Config": { "Host": "two" } });
    release["Targets"].as_array_mut().unwrap().push(target);
    release["Resources"][1]["Target"] = json!("there");
    world.apply(release).await.unwrap();

    let mut request = RollBack { stack: "app".to_owned(), ..rollback_to(good) };
    let refused = world.control.formae.roll_back(&world.admin, &request).await.map(drop).unwrap_err();
    assert_eq!(only_error(&refused).0, "contents-unknown");
    request.force.push("sealed".to_owned());
    let applied = world.control.formae.roll_back(&world.admin, &request).await.unwrap();
    world.succeeds(&applied.operation.unwrap()).await;
    assert!(world.provider.names().iter().all(|name| name != "sealed"));
}

#[tokio::test(start_paused = true)]
async fn contents_are_read_with_the_credentials_that_the_plan_declares() {
    let world = world(stack("app", &["sealed", "item"])).await;
    let mut rotated = stack("app", &["item"]);
    rotated["Targets"][0]["Config"]["Token"] = json!("rotated");
    rotated["Targets"][0]["ConfigSchema"] = json!({ "Hints": { "Token": { "CreateOnly": false } } });
    world.apply(rotated).await.unwrap();
    assert_eq!(world.provider.names(), ["item"]);
}

#[tokio::test(start_paused = true)]
async fn a_refused_preview_lists_its_other_obstacles() {
    let world = world(stack("app", &["box", "item", "other"])).await;
    world.control.rules.store(&world.admin, None, "private", "public".to_owned()).await.unwrap();
    world.put("other", "by hand");
    let edited = stack("app", &["item", "other", "public"]);

    let refused = world.control.formae.plan(&world.admin, &world.request(edited.clone())).await.unwrap_err();
    assert_eq!(only_error(&refused).0, "declared-contents");
    let [drift, rule] = &refused.other_refusals[..] else { panic!("two more: {refused:?}") };
    assert_eq!(drift.code, ErrorCode::Drifted.as_str());
    assert_eq!(rule.message, "The rule `private` rejects `public`: forbidden");

    let of_run = world.apply(edited).await.unwrap_err();
    assert_eq!(only_error(&of_run), only_error(&refused));
    assert!(of_run.other_refusals.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_finding_has_the_id_of_its_resource() {
    let declared = stack("app", &["box", "item"]);
    let world = world(declared.clone()).await;
    let plan = world.control.formae.plan(&world.admin, &world.request(declared)).await.unwrap().plan;
    let row = plan.steps.iter().find(|step| step.label.as_str() == "box").unwrap().row.existing().unwrap();
    let refused = world.apply(stack("app", &["item"])).await.unwrap_err();
    assert_eq!(refused.diagnostics[0].subject.as_deref(), Some(&Subject::Row(row.clone())));
}
