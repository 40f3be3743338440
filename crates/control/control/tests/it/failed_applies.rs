//! A failed apply publishes no output that has not taken effect, and loses no stack that is still declared.

use crate::world::{Cloud, World, forma};
use formwork_control::{ControlError, DestroySelector, InventoryQuery, LookUp};
use formwork_core_model::{Json, OperationErrorCode, OperationStatus, Secret};
use formwork_forma_model::LookupKind;
use formwork_plugin::Operation;
use formwork_scripted_plugin::How;
use serde_json::json;
use std::time::Duration;

fn value_of(label: &str) -> Json {
    json!({ "$res": true, "$label": label, "$type": "MEM::Test::Thing", "$stack": "db", "$property": "value" })
}

/// The stack `db` with a TTL, a resource for each label and value, and some outputs.
fn database(resources: &[(&str, &str)], outputs: Json) -> Json {
    let mut declared = forma("db", 1);
    let first = declared["Resources"][0].take();
    let resource = |(label, value): &(&str, &str)| {
        let mut resource = first.clone();
        resource["Label"] = json!(label);
        resource["Properties"] = json!({ "name": label, "value": value, "uses": label });
        resource
    };
    declared["Resources"] = resources.iter().map(resource).collect();
    declared["Stacks"][0]["Policies"] =
        json!([{ "Type": "ttl", "TTLSeconds": 3600, "OnDependents": "abort" }]);
    declared["Stacks"][0]["Outputs"] = outputs;
    declared
}

/// Applies a forma while the provider refuses one call.
async fn fail(world: &World, call: Operation, label: &str, declared: Json) {
    world.provider.next(call, label, How::Refuse(OperationErrorCode::InvalidRequest, "no".into()));
    let applied = world.control.formae.apply(&world.admin, world.request(declared)).await.unwrap();
    let operation = applied.operation.unwrap();
    world.control.operations.wait(&operation).await.unwrap();
    let record = world.control.operations.record(&world.admin, &operation).await.unwrap();
    assert_eq!(record.status, OperationStatus::Failed);
}

/// The outputs of `db`, with null for one that has no value.
async fn outputs(world: &World) -> Json {
    let stack = world.control.state.outputs(&world.admin, None).await.unwrap().remove(0);
    stack.outputs.into_iter().chain(stack.unavailable.into_iter().map(|name| (name, Json::Null))).collect()
}

async fn look_up(world: &World, name: &str) -> Result<Json, ControlError> {
    let request = LookUp {
        project_id: None,
        kind: LookupKind::Stack,
        name: "db".to_owned(),
        target: Secret::new(Json::Null),
        arguments: Secret::new(json!([name])),
        take_over: false,
    };
    Ok(world.control.lookups.read(&world.admin, &request).await?.values[name].clone())
}

async fn stack_count(world: &World) -> usize {
    world.control.inventory.stacks(&world.admin, &InventoryQuery::default()).await.unwrap().len()
}

/// A stack whose only resource was deleted first, and whose successor could not be created.
async fn without_resources() -> World {
    let published = json!({ "team": "web", "old": value_of("old") });
    let world = World::with(Cloud::default(), database(&[("old", "1")], published)).await;
    let mut next = database(&[("new", "2")], json!({ "team": "web", "old": value_of("new") }));
    next["Selection"] = json!({ "DeleteFirst": ["old"] });
    fail(&world, Operation::Create, "new", next).await;
    assert!(world.cloud().objects.is_empty());
    world
}

#[tokio::test(start_paused = true)]
async fn a_literal_output_changes_only_if_its_whole_stack_succeeds() {
    let earlier = json!({ "version": "v1", "dropped": "yes" });
    let world = World::with(Cloud::default(), database(&[("a", "1"), ("b", "1")], earlier)).await;
    let next = database(&[("a", "2")], json!({ "version": "v2", "added": "yes" }));
    for (call, label) in [(Operation::Update, "a"), (Operation::Delete, "b")] {
        fail(&world, call, label, next.clone()).await;
        assert_eq!(outputs(&world).await, json!({ "version": "v1", "dropped": "yes", "added": null }));
        assert_eq!(look_up(&world, "version").await.unwrap(), "v1");
        assert!(look_up(&world, "added").await.is_err());
    }
    world.apply(next).await.unwrap();
    assert_eq!(outputs(&world).await, json!({ "version": "v2", "added": "yes" }));
}

#[tokio::test(start_paused = true)]
async fn an_output_follows_only_a_resource_that_was_applied() {
    let tagged = |tag: &str, label: &str| json!({ "tag": tag, "value": value_of(label) });
    let declared = |good: &str, bad: &str, tag: &str| json!({ "good": value_of(good), "bad": value_of(bad), "same": tagged("v1", good), "mixed": tagged(tag, good) });
    let world = World::with(Cloud::default(), database(&[("a", "1")], declared("a", "a", "v1"))).await;
    let next = database(&[("a", "1"), ("b", "2"), ("c", "3")], declared("b", "c", "v2"));
    fail(&world, Operation::Create, "c", next).await;
    let expected = json!({
        "good": "2",
        "bad": "1",
        "same": { "tag": "v1", "value": "2" },
        "mixed": { "tag": "v1", "value": "1" },
    });
    assert_eq!(outputs(&world).await, expected);
}

#[tokio::test(start_paused = true)]
async fn a_running_apply_publishes_nothing() {
    let release = |version: &str| database(&[("a", version)], json!({ "version": version }));
    let world = World::with(Cloud::default(), release("v1")).await;
    world.provider.next(Operation::Update, "a", How::Slow(Duration::from_secs(10)));
    let applied = world.control.formae.apply(&world.admin, world.request(release("v2"))).await.unwrap();
    assert_eq!(outputs(&world).await, json!({ "version": "v1" }));
    world.succeeds(&applied.operation.unwrap()).await;
    assert_eq!(outputs(&world).await, json!({ "version": "v2" }));
}

#[tokio::test(start_paused = true)]
async fn a_failed_apply_keeps_a_secret_output() {
    let release = |version: &str| {
        let secret =
            json!({ "$value": format!("key-{version}"), "$visibility": "Opaque", "$strategy": "Update" });
        database(&[("a", version)], json!({ "key": secret }))
    };
    let world = World::with(Cloud::default(), release("v1")).await;
    fail(&world, Operation::Update, "a", release("v2")).await;
    let key = world.control.state.secret_output(&world.admin, None, "db", "key").await.unwrap();
    assert_eq!(key.expose(), "key-v1");
}

#[tokio::test(start_paused = true)]
async fn a_stack_without_resources_keeps_its_outputs_but_none_of_a_deleted_object() {
    let world = without_resources().await;
    assert_eq!(outputs(&world).await, json!({ "team": "web", "old": null }));
    assert_eq!(look_up(&world, "team").await.unwrap(), "web");
    assert!(look_up(&world, "old").await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_stack_without_resources_does_not_pass_a_drift_check() {
    let world = without_resources().await;
    assert!(world.control.drift_reports.stack(&world.admin, None, "db").await.unwrap().has_drifted());
}

#[tokio::test(start_paused = true)]
async fn a_stack_without_resources_still_expires() {
    let world = without_resources().await;
    tokio::time::sleep(Duration::from_secs(3601)).await;
    let expired = world.control.stack_policies.check_ttl(&world.admin, None).await.unwrap().remove(0);
    world.succeeds(&expired.outcome.unwrap()).await;
    assert_eq!(stack_count(&world).await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_stack_without_resources_outlives_a_change_of_its_settings() {
    let world = without_resources().await;
    world.apply(database(&[], json!({ "team": "data" }))).await.unwrap();
    assert_eq!(outputs(&world).await, json!({ "team": "data" }));
}

#[tokio::test(start_paused = true)]
async fn a_destroy_removes_a_stack_without_resources() {
    let world = without_resources().await;
    world.destroy(DestroySelector::Found("stack:db".to_owned())).await;
    assert_eq!(stack_count(&world).await, 0);

    let declared = database(&[("a", "1")], json!({ "team": "web" }));
    fail(&world, Operation::Create, "a", declared.clone()).await;
    assert_eq!(outputs(&world).await, json!({ "team": null }));
    world.destroy(DestroySelector::Declared(world.request(declared).forma)).await;
    assert_eq!(stack_count(&world).await, 0);
}
