//! Properties that a forma stops declaring, and that no update removes by itself.

use crate::field_hints::{forma, live, patch, set, world};
use crate::world::World;
use formwork_control::DiffBasis;
use formwork_core_model::{Amend, ErrorCode, Json, OperationErrorCode, Unabsorbed, mask};
use formwork_plugin::Operation;
use formwork_scripted_plugin::How;
use serde_json::json;

async fn applied(properties: Json) -> World {
    let world = world().await;
    world.apply(forma(properties)).await.unwrap();
    world
}

async fn has_drifted(world: &World) -> bool {
    world.control.drift_reports.stack(&world.admin, None, "site").await.unwrap().has_drifted()
}

#[tokio::test(start_paused = true)]
async fn a_dropped_property_returns_to_its_known_default_once() {
    let world = applied(json!({ "limit": 7 })).await;
    world.apply(forma(json!({}))).await.unwrap();
    assert_eq!(live(&world)["limit"], -1);
    assert!(!has_drifted(&world).await);

    // The default does not count as declared, so no apply defends it.
    set(&world, "limit", 3.into());
    world.apply(forma(json!({}))).await.unwrap();
    assert_eq!((&live(&world)["limit"], world.provider.calls(Operation::Update)), (&json!(3), 1));
}

#[tokio::test(start_paused = true)]
async fn a_value_that_no_source_has_declared_is_not_reset() {
    let world = world().await;
    world.cloud().objects.insert("box".into(), json!({ "name": "box", "limit": 7, "zone": "west" }));
    let mut importing = forma(json!({}));
    importing["Resources"][0]["ImportId"] = "box".into();
    world.apply(importing).await.unwrap();
    world.apply(forma(json!({}))).await.unwrap();
    assert_eq!(world.provider.calls(Operation::Update), 0);
    assert!(!has_drifted(&world).await);
}

#[tokio::test(start_paused = true)]
async fn a_failed_import_has_declared_nothing() {
    let world = world().await;
    world.cloud().objects.insert("box".into(), json!({ "name": "box", "limit": 7, "zone": "west" }));
    let mut importing = forma(json!({ "readers": ["ada"] }));
    importing["Resources"][0]["ImportId"] = "box".into();
    world.provider.next(
        Operation::Update,
        "box",
        How::Refuse(OperationErrorCode::InvalidRequest, "no".to_owned()),
    );
    let failed = world.control.formae.apply(&world.admin, world.request(importing)).await.unwrap();
    world.control.operations.wait(&failed.operation.unwrap()).await.unwrap();

    world.apply(forma(json!({}))).await.unwrap();
    assert_eq!(live(&world)["limit"], 7);
    assert!(!has_drifted(&world).await);
}

#[tokio::test(start_paused = true)]
async fn a_patch_drops_nothing() {
    let world = applied(json!({ "limit": 7 })).await;
    patch(&world, json!({ "readers": ["ada"] })).await.unwrap();
    assert_eq!(live(&world)["limit"], 7);
}

#[tokio::test(start_paused = true)]
async fn an_ignored_property_is_neither_reset_nor_drift() {
    let world = applied(json!({ "limit": 7, "zone": "west" })).await;
    let mut ignoring = forma(json!({}));
    ignoring["Resources"][0]["IgnoreChanges"] = json!(["limit", "zone"]);
    world.apply(ignoring).await.unwrap();
    assert_eq!(world.provider.calls(Operation::Update), 0);
    assert!(!has_drifted(&world).await);
}

#[tokio::test(start_paused = true)]
async fn a_dropped_value_without_a_known_default_is_drift_until_it_is_declared() {
    let world = applied(json!({ "zone": "west" })).await;
    for _ in 0..2 {
        world.apply(forma(json!({}))).await.unwrap();
        assert!(has_drifted(&world).await);
    }
    world.apply(forma(json!({ "zone": "west" }))).await.unwrap();
    assert!(!has_drifted(&world).await);
    assert_eq!(world.provider.calls(Operation::Update), 0);
}

#[tokio::test(start_paused = true)]
async fn a_dropped_value_stops_an_apply_only_if_somebody_has_changed_it() {
    let mut deleting = forma(json!({}));
    deleting["Resources"][0]["Label"] = "other".into();
    deleting["Resources"][0]["Type"] = "MEM::Store::Reader".into();
    deleting["Resources"][0]["Properties"]["name"] = "other".into();
    for losing in [forma(json!({ "zone": "north" })), deleting] {
        let world = applied(json!({ "zone": "west" })).await;
        world.apply(forma(json!({}))).await.unwrap();
        set(&world, "zone", "south".into());
        assert_eq!(world.apply(losing.clone()).await.unwrap_err().code, ErrorCode::Drifted);
        set(&world, "zone", "west".into());
        world.apply(losing).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn an_ignored_path_that_splits_a_key_is_refused() {
    let world = world().await;
    let mut declared = forma(json!({ "tags": { "example.com/build": "1" } }));
    declared["Resources"][0]["IgnoreChanges"] = json!(["tags.example.com/build"]);
    let refused = world.apply(declared).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::ValidationFailed);
    assert!(format!("{refused:?}").contains("a key with dots goes in brackets"), "{refused:?}");
}

#[tokio::test(start_paused = true)]
async fn the_last_sync_shows_drift_that_it_has_masked() {
    let secret = json!({ "$value": "a-long-secret", "$visibility": "Opaque", "$strategy": "Update" });
    let declared = forma(json!({ "token": secret, "zone": "west" }));
    let world = world().await;
    world.apply(declared.clone()).await.unwrap();
    set(&world, "zone", "near a-long-secret".into());
    assert_eq!(world.sync().await.changed, 1);

    let forma = world.request(declared).forma;
    let formae = &world.control.formae;
    let found = formae.resource_diffs(&world.admin, None, &forma, DiffBasis::LastSync).await.unwrap();
    let Some(Unabsorbed::Changed(properties)) = &found[0].drift else { panic!("{found:?}") };
    assert_eq!(properties[0].amendments[0].op, Amend::Replace(mask()));
    assert_eq!(world.control.overview.stacks(&world.admin, None).await.unwrap()[0].drifted, Some(1));
}
