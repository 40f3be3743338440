//! The migration encrypts the secrets that earlier releases stored in the clear, and leaves nothing to plan.

use crate::field_hints::{forma, world_over};
use formwork_control::Migration;
use formwork_core_model::{InstanceKey, Json, Path, Row, StackId, Stored, target_stack, with_value};
use formwork_store::backend::{Backend as _, RowPlacement, StoreResult, Tables, Write};
use formwork_store::{Conversion as _, ListQuery, MemOptions, MemStore, STACK_TYPE, StoredFacts};
use serde_json::json;
use std::sync::Arc;

const DSN: &str = "app:sunshine@db/shop";
const PASSWORD: &str = "first-password";

fn declared(tag: &str) -> Json {
    let mut declared = forma(json!({ "admin": { "user": "root", "password": PASSWORD }, "tags": [tag] }));
    declared["Targets"][0]["Config"] = json!({ "dsn": DSN });
    declared
}

/// Gives a row a secret in the clear, as an earlier release stored it.
fn reveal(tables: &mut dyn Tables, row: &mut Row, path: &Path, plaintext: &str) -> StoreResult<()> {
    let object = row.current.as_mut().unwrap();
    for values in [&mut object.sent, &mut object.echo] {
        if values.at(path).is_some() {
            *values = with_value(values, path, Some(Stored::Plain(plaintext.into())));
        }
    }
    for (slot, _) in tables.row_slots(&row.id)? {
        tables.put_row_slot(&row.id, &slot, None)?;
    }
    Ok(())
}

/// Reveals the secrets of the target and of the box, and migrates both rows.
fn reveal_and_migrate(tables: &mut dyn Tables, targets: &StackId) -> StoreResult<()> {
    let key = InstanceKey::from_bytes([3; 32]);
    let stack: StackId = tables.objects(&ListQuery::of_type(STACK_TYPE))?.items[0].id.as_str().into();
    let operation = tables.operations(&stack, 1, 0)?.items.remove(0);
    let first_types = tables.plan(&operation.id)?.unwrap().types.clone();
    let mut concealment = Migration.concealment(&key, StoredFacts { first_types, ..StoredFacts::default() });
    for (stack, keys, plaintext) in
        [(targets, ["config", "dsn"], DSN), (&stack, ["admin", "password"], PASSWORD)]
    {
        let mut row = tables.rows(stack)?.remove(0);
        let path = Path::of(keys);
        let present_form = row.current.as_ref().unwrap().sent.at(&path);
        reveal(tables, &mut row, &path, plaintext)?;
        assert!(concealment.conceal_row(tables, &mut row)?);
        tables.update_row(&row, RowPlacement::Kept)?;

        assert!(!json!(row).to_string().contains(plaintext));
        assert_eq!(row.current.as_ref().unwrap().sent.at(&path), present_form);
        let (slot, sealed) = tables.row_slots(&row.id)?.remove(0);
        let opened = key.open(format!("row:{}:{slot}", row.id).as_bytes(), &sealed).unwrap();
        assert_eq!(serde_json::from_slice::<Json>(opened.expose()).unwrap(), plaintext);
    }
    Ok(())
}

#[tokio::test]
async fn a_connection_string_and_a_nested_write_only_string_are_encrypted_and_the_next_plan_is_empty() {
    let store = Arc::new(MemStore::new(MemOptions::default()));
    let world = world_over(store.clone(), Arc::new(formwork_engine::SystemClock)).await;
    world.apply(declared("old")).await.unwrap();
    let targets = target_stack(&world.project);
    let migrate = move |tables: &mut dyn Tables| reveal_and_migrate(tables, &targets);
    store.write(Write { doing: "migrating", stacks: Vec::new(), is_dry_run: false }, migrate).await.unwrap();

    let applied = world.control.formae.apply(&world.admin, world.request(declared("old"))).await.unwrap();
    assert!(applied.operation.is_none());
    world.apply(declared("new")).await.unwrap();
    assert_eq!(world.cloud().objects.values().next().unwrap()["tags"], json!(["new"]));
}
