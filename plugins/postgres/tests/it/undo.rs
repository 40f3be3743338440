//! An undo puts back the privileges that a write has replaced.

use crate::support::{DEFAULTS, Fixture, GRANT, GRANT_ON_ALL, SCHEMA, succeeded, with};
use formwork_model::{Json, NativeId};
use formwork_plugin::{REPLACED, UNDO};
use serde_json::json;

/// Deletes an object as an undo does. `response` is its last one.
async fn undo(fixture: &mut Fixture, kind: &str, (id, response): (NativeId, Json)) {
    fixture.target[UNDO] = response;
    succeeded(fixture.delete(kind, &id).await);
}

/// A role's privileges on the tables of `app`.
async fn held(fixture: &Fixture, role: &str) -> String {
    let sql = format!(
        "SELECT coalesce(string_agg(table_name || ':' || privilege_type, ' ' ORDER BY table_name, privilege_type), '') \
         FROM information_schema.table_privileges WHERE grantee = '{role}'"
    );
    fixture.ask(&sql).await
}

fn grant(fixture: &Fixture, role: &str, privileges: &[&str]) -> Json {
    with(grant_on_all(fixture, role, privileges), json!({ "objectType": "TABLE", "object": "t" }))
}

fn grant_on_all(fixture: &Fixture, role: &str, privileges: &[&str]) -> Json {
    json!({
        "database": fixture.database, "objectType": "TABLES", "schema": "app", "role": role, "privileges": privileges,
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn an_undone_grant_leaves_the_default_privileges_even_after_an_update() {
    let Some(mut fixture) = Fixture::new().await else { return };
    fixture
        .sql(
            "CREATE ROLE undo_one; ALTER DEFAULT PRIVILEGES GRANT SELECT, DELETE ON TABLES TO undo_one; \
             CREATE TABLE app.t ()",
        )
        .await;
    let (id, made) = fixture.made(GRANT, grant(&fixture, "undo_one", &["SELECT", "INSERT"])).await;
    let seen = fixture.seen(GRANT, &id, Some(&made)).await;
    let updated =
        succeeded(fixture.update(GRANT, &id, &seen, &grant(&fixture, "undo_one", &["UPDATE"])).await);
    undo(&mut fixture, GRANT, (id, updated)).await;
    assert_eq!(held(&fixture, "undo_one").await, "t:DELETE t:SELECT");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_undone_grant_on_all_leaves_each_table_its_own_privileges() {
    let Some(mut fixture) = Fixture::new().await else { return };
    fixture
        .sql(
            "CREATE ROLE undo_all; CREATE TABLE app.t (); CREATE TABLE app.u (); GRANT INSERT ON app.t TO undo_all; \
             ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO undo_all",
        )
        .await;
    let made = fixture.made(GRANT_ON_ALL, grant_on_all(&fixture, "undo_all", &["SELECT", "INSERT"])).await;
    fixture.sql("CREATE TABLE app.later ()").await;
    undo(&mut fixture, GRANT_ON_ALL, made).await;
    assert_eq!(held(&fixture, "undo_all").await, "later:SELECT t:INSERT");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_privileges_of_an_overlapping_grant_that_was_undone_first_do_not_return() {
    let Some(mut fixture) = Fixture::new().await else { return };
    fixture.sql("CREATE ROLE undo_both; CREATE TABLE app.t ()").await;
    let (single, _) = fixture.made(GRANT, grant(&fixture, "undo_both", &["SELECT"])).await;
    let all = fixture.made(GRANT_ON_ALL, grant_on_all(&fixture, "undo_both", &["SELECT", "INSERT"])).await;
    succeeded(fixture.delete(GRANT, &single).await);
    undo(&mut fixture, GRANT_ON_ALL, all).await;
    assert_eq!(held(&fixture, "undo_both").await, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn undone_default_privileges_are_those_of_postgres_again() {
    let Some(mut fixture) = Fixture::new().await else { return };
    let declared = json!({
        "database": fixture.database, "objectType": "FUNCTIONS", "owner": "admin", "role": "public", "privileges": [],
    });
    let made = fixture.made(DEFAULTS, declared).await;
    undo(&mut fixture, DEFAULTS, made).await;
    assert_eq!(fixture.ask("SELECT count(*)::text FROM pg_default_acl").await, "0");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_undone_change_of_owner_gives_the_role_its_grant_back() {
    let Some(mut fixture) = Fixture::new().await else { return };
    fixture.sql("CREATE ROLE undo_a; CREATE ROLE undo_b").await;
    let [first, second] = ["undo_a", "undo_b"]
        .map(|owner| json!({ "database": fixture.database, "name": "sales", "owner": owner }));
    let (id, made) = fixture.made(SCHEMA, first.clone()).await;
    fixture.sql("GRANT USAGE ON SCHEMA sales TO undo_b").await;
    let changed = succeeded(fixture.update(SCHEMA, &id, &made, &second).await);
    fixture.target[UNDO] = changed.clone();
    succeeded(fixture.update(SCHEMA, &id, &changed, &first).await);
    let privileges = "SELECT has_schema_privilege('undo_b', 'sales', 'USAGE') || ' ' \
        || has_schema_privilege('undo_b', 'sales', 'CREATE')";
    assert_eq!(fixture.ask(privileges).await, "true false");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_undo_gives_each_owner_since_then_its_grant_back() {
    let Some(mut fixture) = Fixture::new().await else { return };
    fixture.sql("CREATE ROLE chain_a; CREATE ROLE chain_b; CREATE ROLE chain_c; CREATE ROLE chain_d").await;
    let [first, second, third, fourth] = ["chain_a", "chain_b", "chain_c", "chain_d"]
        .map(|owner| json!({ "database": fixture.database, "name": "sales", "owner": owner }));
    let (id, mut last) = fixture.made(SCHEMA, first.clone()).await;
    fixture.sql("GRANT USAGE ON SCHEMA sales TO chain_b, chain_c, chain_d").await;
    for declared in [&second, &third, &fourth] {
        last = succeeded(fixture.update(SCHEMA, &id, &last, declared).await);
    }
    let users = "SELECT string_agg(who, ' ' ORDER BY who) FROM unnest(ARRAY['chain_b', 'chain_c', 'chain_d']) AS who \
        WHERE has_schema_privilege(who, 'sales', 'USAGE')";
    for (declared, expected) in [(&third, "chain_c chain_d"), (&first, "chain_b chain_c chain_d")] {
        fixture.target[UNDO] = last.clone();
        last = succeeded(fixture.update(SCHEMA, &id, &last, declared).await);
        assert_eq!(fixture.ask(users).await, expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_goes_back_to_its_own_turn_of_an_owner_that_had_two() {
    let Some(mut fixture) = Fixture::new().await else { return };
    fixture.sql("CREATE ROLE turn_a; CREATE ROLE turn_b; CREATE ROLE turn_c").await;
    for (name, turn, expected) in [("first", 0, "true"), ("second", 2, "false")] {
        let declared = ["turn_a", "turn_b", "turn_a", "turn_c"]
            .map(|owner| json!({ "database": fixture.database, "name": name, "owner": owner }));
        let (id, made) = fixture.made(SCHEMA, declared[0].clone()).await;
        fixture.sql(&format!("GRANT USAGE ON SCHEMA {name} TO turn_b")).await;
        let mut responses = vec![made];
        for (at, properties) in declared[1..].iter().enumerate() {
            let response = succeeded(fixture.update(SCHEMA, &id, &responses[at], properties).await);
            responses.push(response);
        }
        fixture.target[UNDO] = responses[3].clone();
        fixture.target[UNDO][UNDO] = responses[turn][REPLACED].clone();
        let undone = succeeded(fixture.update(SCHEMA, &id, &responses[3], &declared[0]).await);
        fixture.target.as_object_mut().unwrap().remove(UNDO);
        assert_eq!(undone[REPLACED], responses[turn][REPLACED]);
        let may_use = format!("SELECT has_schema_privilege('turn_b', '{name}', 'USAGE')::text");
        assert_eq!(fixture.ask(&may_use).await, expected);
    }
}
