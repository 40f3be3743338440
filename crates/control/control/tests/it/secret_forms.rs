//! A secret stays secret, and causes no drift, when a back end quotes a part of it, respells it or has it elsewhere (INV-39).

use crate::world::{Cloud, World, forma};
use formwork_core_model::{ErrorCode, Json, NativeId, OperationErrorCode, mask};
use formwork_plugin::Operation;
use formwork_scripted_plugin::How;
use serde_json::json;

const TOKEN: &str = "live-token-4711";

fn secret(value: &str) -> Json {
    json!({ "$value": value, "$visibility": "Opaque", "$strategy": "Update" })
}

fn with_value(value: Json) -> Json {
    let mut declared = forma("a", 1);
    declared["Resources"][0]["Properties"]["value"] = value;
    declared
}

fn object(value: &Json) -> Json {
    json!({ "name": "a0", "value": value, "uses": "nothing" })
}

fn set_value(world: &World, value: &Json) {
    world.cloud().objects.insert(NativeId::from("a0"), object(value));
}

async fn failure_of(world: &World, declared: Json) -> String {
    let applied = world.control.formae.apply(&world.admin, world.request(declared)).await.unwrap();
    let operation = applied.operation.unwrap();
    world.control.operations.wait(&operation).await.unwrap();
    let record = world.control.operations.record(&world.admin, &operation).await.unwrap();
    record.failure.unwrap().message
}

#[tokio::test(start_paused = true)]
async fn a_failure_does_not_quote_a_part_of_a_secret() {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    let refusal =
        How::Refuse(OperationErrorCode::InvalidRequest, format!("bad password \"{TOKEN}\" for nothing"));
    world.provider.next(Operation::Create, "a0", refusal);
    let declared = with_value(secret(&format!("db://host/nothing?password={TOKEN}")));
    let message = failure_of(&world, declared).await;
    assert!(message.contains("bad password \"(secret)\" for nothing"), "{message}");
}

#[tokio::test(start_paused = true)]
async fn a_declared_name_stays_readable_although_a_secret_of_the_target_has_it() {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    let refusal = How::Refuse(OperationErrorCode::InvalidRequest, format!("{TOKEN} may not use orders_eu"));
    world.provider.next(Operation::Create, "a0", refusal);
    let mut declared = with_value("orders_eu".into());
    declared["Targets"][0]["Config"]["Token"] = secret(&format!("db://app:{TOKEN}@host/orders_eu"));
    let message = failure_of(&world, declared).await;
    assert!(message.contains("(secret) may not use orders_eu"), "{message}");
}

#[tokio::test(start_paused = true)]
async fn a_secret_that_reads_return_in_a_normal_form_is_no_drift_until_it_is_changed() {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    let declared = with_value(secret("'hunter2'"));
    let normal = json!("'hunter2'::text");
    world.provider.next(Operation::Read, "a0", How::Answer(object(&normal)));
    world.apply(declared.clone()).await.unwrap();
    set_value(&world, &normal);
    assert_eq!(world.sync().await.changed, 0);
    world.apply(declared.clone()).await.unwrap();

    set_value(&world, &json!("'by hand'::text"));
    assert_eq!(world.apply(declared).await.unwrap_err().code, ErrorCode::Drifted);
}

#[tokio::test(start_paused = true)]
async fn a_secret_that_has_moved_in_its_list_stays_concealed_and_can_be_restored() {
    let declared = with_value(json!([{ "note": "public" }, { "note": secret(TOKEN) }]));
    let world = World::with(Cloud::default(), declared.clone()).await;
    set_value(&world, &json!([{ "note": TOKEN }]));
    let error = world.apply(declared.clone()).await.unwrap_err();
    assert_eq!(error.code, ErrorCode::Drifted);
    assert!(!format!("{error:?}").contains(TOKEN), "{error:?}");

    let mut request = world.request(declared);
    request.options.force = true;
    let applied = world.control.formae.apply(&world.admin, request).await.unwrap();
    world.succeeds(&applied.operation.unwrap()).await;
}

#[tokio::test(start_paused = true)]
async fn discovery_recognises_the_secret_of_an_object_that_was_renamed_outside() {
    let world = World::with(Cloud::default(), with_value(secret(TOKEN))).await;
    world.cloud().objects.clear();
    world.put("renamed", TOKEN);
    for declared in [None, Some(forma("a", 0))] {
        if let Some(declared) = declared {
            world.apply(declared).await.unwrap();
        }
        let found = world.control.discovery.discover(&world.admin, None, None).await.unwrap().found;
        assert_eq!(found[0].properties["value"], mask());
        assert!(!format!("{found:?}").contains(TOKEN), "{found:?}");
    }
}
