//! The ways in which drift ends that no plan would overwrite: a changed provider default that the source omits.

use crate::Paused;
use crate::field_hints::{forma, set, world, world_over};
use crate::world::World;
use formwork_control::{ApplyForma, DiffBasis, PlannedForma, PolicyTimers, RequestOptions};
use formwork_core_model::{Amend, ErrorCode, Json, Unabsorbed};
use formwork_plugin::Operation;
use formwork_scripted_plugin::How;
use formwork_store::{MemOptions, MemStore};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

/// A box that was created with the default `property`, which somebody has then changed.
async fn drifted(declared: Json, property: &str, default: Json, by_hand: Json) -> World {
    let clock = Arc::new(Paused(tokio::time::Instant::now()));
    let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
    let world = world_over(store, clock).await;
    world.provider.next(Operation::Create, "box", How::Answer(json!({ "name": "box", property: default })));
    world.apply(declared).await.unwrap();
    world.cloud().objects.values_mut().next().unwrap()[property] = by_hand;
    assert!(has_drift(&world).await);
    world
}

async fn moved_west() -> World {
    drifted(forma(json!({})), "zone", json!("east"), json!("west")).await
}

fn forcing(mut forma: Json) -> Json {
    forma["Selection"] = json!({ "Force": ["box"] });
    forma
}

fn live(world: &World, property: &str) -> Json {
    world.cloud().objects.values().next().unwrap()[property].clone()
}

async fn has_drift(world: &World) -> bool {
    world.control.drift_reports.stack(&world.admin, None, "site").await.unwrap().has_drifted()
}

async fn plan(world: &World, forma: Json) -> PlannedForma {
    world.control.formae.plan(&world.admin, &world.request(forma)).await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn an_update_of_another_property_neither_stops_nor_ends_it() {
    let world = moved_west().await;
    let updated = json!({ "name": "box", "tags": ["new"], "zone": "west" });
    world.provider.next(Operation::Update, "box", How::Answer(updated.clone()));
    world.apply(forma(json!({ "tags": ["new"] }))).await.unwrap();
    let received = world.provider.received();
    let update = received.iter().rfind(|call| call.operation == Operation::Update).unwrap();
    assert_eq!(update.patch, json!([{ "op": "add", "path": "/tags", "value": ["new"] }]));
    // The provider in memory has stored only what it was sent.
    *world.cloud().objects.values_mut().next().unwrap() = updated;
    assert!(has_drift(&world).await);

    assert_eq!(world.sync().await.changed, 1);
    let forma = world.request(forma(json!({ "tags": ["new"] }))).forma;
    let formae = &world.control.formae;
    let found = formae.resource_diffs(&world.admin, None, &forma, DiffBasis::LastSync).await.unwrap();
    assert!(found.iter().any(|diff| diff.drift.is_some()), "the editor shows it: {found:?}");
}

#[tokio::test(start_paused = true)]
async fn a_secret_in_it_reaches_no_report_and_no_edit() {
    let by_hand = json!({ "user": "eve", "password": "set-by-hand" });
    let world = drifted(forma(json!({})), "admin", json!({ "user": "ada" }), by_hand).await;
    let report = world.control.drift_reports.stack(&world.admin, None, "site").await.unwrap();
    let planned = plan(&world, forma(json!({}))).await;
    let edits: Vec<_> = planned.changes.iter().filter_map(|change| change.drift.as_ref()).collect();
    let shown = format!("{report:?} {edits:?}");
    assert!(!edits.is_empty() && !shown.contains("set-by-hand"), "{shown}");
}

#[tokio::test(start_paused = true)]
async fn a_plan_that_would_lose_it_stops() {
    let world = moved_west().await;
    let mut replacing = forma(json!({}));
    replacing["Selection"] = json!({ "Replace": ["box"] });
    let mut deleting = forma(json!({}));
    deleting["Resources"][0]["Label"] = "other".into();
    deleting["Resources"][0]["Type"] = "MEM::Store::Reader".into();
    deleting["Resources"][0]["Properties"]["name"] = "other".into();
    for losing in [forma(json!({ "zone": "north" })), replacing, deleting] {
        assert_eq!(world.apply(losing).await.unwrap_err().code, ErrorCode::Drifted);
    }
}

#[tokio::test(start_paused = true)]
async fn an_update_stops_for_a_value_that_has_replaced_a_secret() {
    let declared = |tag: &str| {
        let secret = json!({ "$value": "a-long-secret", "$visibility": "Opaque", "$strategy": "Update" });
        forma(json!({ "token": secret, "tags": [tag] }))
    };
    let world = world().await;
    world.apply(declared("old")).await.unwrap();
    set(&world, "$added", json!([{ "path": ["token"], "value": "set-by-hand" }]));
    let refused = world.apply(declared("new")).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::Drifted);
    assert!(!format!("{refused:?}").contains("set-by-hand"), "{refused:?}");

    // A second manager of the same value has changed nothing.
    set(&world, "$added", json!([{ "path": ["token"], "value": "a-long-secret" }]));
    world.apply(declared("new")).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_marks_of_a_plugin_are_no_attributes() {
    let world = world().await;
    world.provider.next(Operation::Create, "box", How::Answer(json!({ "name": "box", "$adopted": ["a1"] })));
    world.apply(forma(json!({}))).await.unwrap();
    let mut entries = world.control.state.entries(&world.admin, None, None, Some("box")).await.unwrap();
    assert_eq!(entries.remove(0).attributes, Some(json!({ "name": "box" })));
}

#[tokio::test(start_paused = true)]
async fn a_bare_force_and_a_policy_leave_it() {
    let mut declared = forma(json!({}));
    declared["Stacks"][0]["Policies"] = json!([{ "Type": "auto-reconcile", "IntervalSeconds": 1 }]);
    let world = drifted(declared.clone(), "zone", json!("east"), json!("west")).await;
    let options = RequestOptions { force: true, ..RequestOptions::default() };
    world
        .control
        .formae
        .apply(&world.admin, ApplyForma { options, ..world.request(declared) })
        .await
        .unwrap();
    tokio::time::sleep(Duration::from_secs(60)).await;
    world.control.stack_policies.act_on_policies(&mut PolicyTimers::default()).await.unwrap();
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(live(&world, "zone"), "west");
    assert!(has_drift(&world).await);
}

#[tokio::test(start_paused = true)]
async fn a_named_force_resets_it_without_declaring_it() {
    let world = moved_west().await;
    world.apply(forcing(forma(json!({})))).await.unwrap();
    assert_eq!(live(&world, "zone"), "east");
    assert!(!has_drift(&world).await);
    let next = plan(&world, forma(json!({}))).await;
    assert!(next.plan.is_no_op() && next.warnings.is_empty(), "{:?}", next.warnings);
}

#[tokio::test(start_paused = true)]
async fn a_named_force_accepts_a_value_that_only_a_replacement_could_reset() {
    let world = drifted(forma(json!({})), "admin", json!({ "user": "ada" }), json!({ "user": "eve" })).await;
    let planned = plan(&world, forcing(forma(json!({})))).await;
    assert!(planned.warnings[0].message.ends_with("cannot be reset, so `--force` accepts its live value"));
    world.apply(forcing(forma(json!({})))).await.unwrap();
    assert_eq!(live(&world, "admin"), json!({ "user": "eve" }));
    assert!(!has_drift(&world).await);
}

#[tokio::test(start_paused = true)]
async fn a_plan_has_the_edit_that_declares_it_and_so_ends_it() {
    let world = moved_west().await;
    let planned = plan(&world, forma(json!({}))).await;
    assert!(planned.plan.is_no_op() && planned.drift.is_empty());
    let found = planned.changes.iter().find_map(|change| change.drift.as_ref());
    let Some(Unabsorbed::Changed(properties)) = found else { panic!("no edit: {found:?}") };
    assert_eq!(properties[0].amendments[0].op, Amend::Add(json!("west")));

    let declared = forma(json!({ "zone": "west" }));
    assert!(plan(&world, declared.clone()).await.changes.iter().all(|change| change.drift.is_none()));
    world.apply(declared).await.unwrap();
    assert_eq!(world.provider.calls(Operation::Update), 0);
    assert!(!has_drift(&world).await);
}
