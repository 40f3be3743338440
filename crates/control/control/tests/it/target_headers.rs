//! The values of a target's headers are encrypted and hidden, and its address stays readable.

use crate::world::{Cloud, World, forma};
use formwork_control::Migration;
use formwork_core_model::{InstanceKey, Json, Path, Plan, Row, Stored, mask, target_stack, with_value};
use formwork_engine::{ScopeRecord, SystemClock};
use formwork_plugin::Scope;
use formwork_store::backend::{Backend as _, RowPlacement, StoreResult, Tables, Write};
use formwork_store::{Conversion as _, DomainTx, MemOptions, MemStore, Store as _, StoredFacts};
use serde_json::json;
use std::sync::Arc;

const BEARER: &str = "Bearer sunshine";

fn config(value: &Json) -> Json {
    let headers =
        json!([{ "name": "Authorization", "value": value }, { "name": "Accept", "value": "text/plain" }]);
    json!({ "address": "consul.example", "region": "eu", "profile": "prod", "role": "deploy", "header": headers })
}

fn declared() -> Json {
    let mut declared = forma("a", 1);
    declared["Targets"][0]["Config"] = config(&json!(BEARER));
    declared
}

async fn empty_world() -> (World, Arc<MemStore>) {
    let store = Arc::new(MemStore::new(MemOptions::default()));
    (World::over(store.clone(), Arc::new(SystemClock), Cloud::default()).await, store)
}

async fn target(world: &World, store: &MemStore) -> Row {
    store.reader().rows(&target_stack(&world.project)).await.unwrap().remove(0)
}

/// Stores the header in the clear, as earlier releases did.
async fn reveal(world: &World, store: &MemStore) {
    let mut row = target(world, store).await;
    let sent = &mut row.current.as_mut().unwrap().sent;
    *sent = with_value(sent, &Path::of(["config"]), Some(Stored::Plain(config(&json!(BEARER)))));
    let write = move |tables: &mut dyn Tables| -> StoreResult<()> {
        for (slot, _) in tables.row_slots(&row.id)? {
            tables.put_row_slot(&row.id, &slot, None)?;
        }
        tables.update_row(&row, RowPlacement::Kept)
    };
    store.write(Write { doing: "revealing", stacks: Vec::new(), is_dry_run: false }, write).await.unwrap();
}

async fn migrate(world: &World, store: &MemStore) {
    let mut row = target(world, store).await;
    let write = move |tables: &mut dyn Tables| -> StoreResult<()> {
        let mut concealment =
            Migration.concealment(&InstanceKey::from_bytes([3; 32]), StoredFacts::default());
        assert!(concealment.conceal_row(tables, &mut row)?);
        tables.update_row(&row, RowPlacement::Kept)
    };
    store.write(Write { doing: "migrating", stacks: Vec::new(), is_dry_run: false }, write).await.unwrap();
}

#[tokio::test]
async fn a_plan_and_the_state_have_the_address_and_the_names_of_headers_but_not_their_values() {
    let (world, store) = empty_world().await;
    let applied = world.control.formae.apply(&world.admin, world.request(declared())).await.unwrap();
    world.succeeds(&applied.operation.unwrap()).await;

    let step = applied.planned.plan.steps.iter().find(|step| step.is_target()).unwrap();
    assert_eq!(step.as_target().config().unwrap().masked(), config(&mask()));
    let row = target(&world, &store).await;
    assert_eq!(row.as_target().config().unwrap().masked(), config(&mask()));
    assert!(!json!([*applied.planned.plan, row]).to_string().contains(BEARER));
}

#[tokio::test]
async fn a_plan_file_has_no_setting_in_the_clear_and_still_shows_them() {
    let (world, _) = empty_world().await;
    let formae = &world.control.formae;
    let (_, text) = formae.seal_plan(&world.admin, &world.request(declared())).await.unwrap();
    let text = text.unwrap();
    assert!(!text.contains("consul.example"), "{text}");
    // A client decodes the readable plan, to check the code of its roots.
    serde_json::from_value::<Plan>(serde_json::from_str::<Json>(&text).unwrap()["plan"].take()).unwrap();

    let shown = formae.show_plan_file(&world.admin, &text).await.unwrap();
    let step = shown.plan.steps.iter().find(|step| step.is_target()).unwrap();
    assert_eq!(step.as_target().config().unwrap().masked(), config(&mask()));
}

#[tokio::test]
async fn the_migration_encrypts_a_header_and_leaves_nothing_to_plan() {
    let (world, store) = empty_world().await;
    world.apply(declared()).await.unwrap();
    reveal(&world, &store).await;
    migrate(&world, &store).await;

    assert!(!json!(target(&world, &store).await).to_string().contains(BEARER));
    let applied = world.control.formae.apply(&world.admin, world.request(declared())).await.unwrap();
    assert!(applied.operation.is_none());
}

#[tokio::test]
async fn hiding_a_header_of_an_existing_target_replaces_nothing() {
    let (world, store) = empty_world().await;
    world.apply(declared()).await.unwrap();
    reveal(&world, &store).await;
    let id = target(&world, &store).await.current.unwrap().native_id;
    let created = world.provider.calls(formwork_plugin::Operation::Create);
    world.apply(declared()).await.unwrap();

    let row = target(&world, &store).await;
    assert!(!json!(row).to_string().contains(BEARER));
    assert_eq!(row.current.unwrap().native_id, id);
    assert_eq!(world.provider.calls(formwork_plugin::Operation::Create), created);
}

#[tokio::test]
async fn a_scope_that_waits_for_another_configuration_still_waits_after_the_migration() {
    let (world, store) = empty_world().await;
    world.apply(declared()).await.unwrap();
    reveal(&world, &store).await;
    let row = target(&world, &store).await;
    let project = world.project.clone();
    let record = ScopeRecord::new(Some(Scope::new("old"))).until_reconfigured(&row, Some(Scope::new("new")));
    let job = move |tx: &mut dyn DomainTx| record.store(tx, &project, &row.id).map(|()| Json::Null);
    store.domain(None, None, Box::new(job)).await.unwrap();
    migrate(&world, &store).await;

    let record = ScopeRecord::read_effective(&*store.reader(), &target(&world, &store).await).await.unwrap();
    assert_eq!(record.scope, Some(Scope::new("old")));
}
