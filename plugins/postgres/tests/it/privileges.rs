//! Grants, default privileges and memberships beside what others have granted.

use crate::support::{DEFAULTS, Fixture, GRANT, GRANT_ON_ALL, ROLE, failure, succeeded, with};
use formwork_model::Json;
use formwork_plugin::OperationErrorCode::{AlreadyExists, InvalidRequest, NotFound};
use formwork_plugin::REPLACED;
use serde_json::json;

fn on_table(fixture: &Fixture, role: &str, privileges: &[&str]) -> Json {
    json!({
        "database": fixture.database, "objectType": "TABLE", "schema": "app", "object": "t", "role": role,
        "privileges": privileges,
    })
}

async fn may(fixture: &Fixture, role: &str, table: &str, privilege: &str) -> bool {
    fixture.ask(&format!("SELECT has_table_privilege('{role}', 'app.{table}', '{privilege}')::text")).await
        == "true"
}

#[tokio::test(flavor = "multi_thread")]
async fn a_grant_never_takes_privileges_from_the_owner() {
    let Some(fixture) = Fixture::new().await else { return };
    fixture.sql("CREATE ROLE keeps; CREATE TABLE app.t (); ALTER TABLE app.t OWNER TO keeps").await;
    let defaults = json!({
        "database": fixture.database, "owner": "keeps", "objectType": "TABLES", "role": "keeps", "privileges": ["SELECT"],
    });
    let untouched = "SELECT (relacl IS NULL AND NOT EXISTS (SELECT FROM pg_default_acl))::text FROM pg_class \
        WHERE oid = 'app.t'::regclass";
    for (kind, declared) in [(GRANT, on_table(&fixture, "keeps", &["SELECT"])), (DEFAULTS, defaults)] {
        let (id, made) = fixture.made(kind, declared.clone()).await;
        assert_eq!(made["privileges"], json!(["SELECT"]));
        assert_eq!(fixture.seen(kind, &id, Some(&made)).await, made);
        let other = with(declared.clone(), json!({ "privileges": ["INSERT"], "grantable": ["INSERT"] }));
        assert_eq!(
            succeeded(fixture.update(kind, &id, &declared, &other).await)["grantable"],
            json!(["INSERT"])
        );
        let nothing = with(declared.clone(), json!({ "privileges": [] }));
        assert_eq!(failure(&fixture.update(kind, &id, &other, &nothing).await).0, InvalidRequest);
        succeeded(fixture.delete(kind, &id).await);
        assert_eq!(fixture.ask(untouched).await, "true", "{kind}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_grant_takes_over_what_default_privileges_gave_and_nothing_else() {
    let Some(fixture) = Fixture::new().await else { return };
    fixture
        .sql(
            "CREATE ROLE by_default; CREATE ROLE by_hand; \
             ALTER DEFAULT PRIVILEGES IN SCHEMA app GRANT SELECT ON TABLES TO by_default, by_hand; \
             ALTER DEFAULT PRIVILEGES GRANT TRIGGER ON TABLES TO by_default; \
             CREATE TABLE app.t (); GRANT DELETE ON app.t TO by_hand",
        )
        .await;
    let (_, made) = fixture.made(GRANT, on_table(&fixture, "by_default", &["SELECT", "INSERT"])).await;
    assert_eq!(made["privileges"], json!(["SELECT", "INSERT"]));
    assert_eq!(
        failure(&fixture.create(GRANT, on_table(&fixture, "by_hand", &["SELECT"])).await).0,
        AlreadyExists
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_grant_revokes_from_public_and_is_discovered() {
    let Some(fixture) = Fixture::new().await else { return };
    let base = json!({ "database": fixture.database, "role": "public", "privileges": [] });
    let database = format!("DATABASE \"{}\"", fixture.database);
    for (kind, more, grant) in [
        (
            GRANT,
            json!({ "objectType": "DATABASE", "object": fixture.database }),
            format!("GRANT CONNECT ON {database}"),
        ),
        (
            GRANT,
            json!({ "objectType": "SCHEMA", "object": "public" }),
            "GRANT USAGE ON SCHEMA public".to_owned(),
        ),
        (
            DEFAULTS,
            json!({ "objectType": "FUNCTIONS", "owner": "admin" }),
            "ALTER DEFAULT PRIVILEGES GRANT EXECUTE ON FUNCTIONS".to_owned(),
        ),
    ] {
        let listed = async || fixture.list(kind, &[("database", &fixture.database)]).await;
        let before = listed().await;
        let declared = with(base.clone(), more);
        let (id, made) = fixture.made(kind, declared.clone()).await;
        assert!(!before.contains(&id.to_string()) && listed().await.contains(&id.to_string()), "{id}");
        assert_eq!(made["privileges"], json!([]));
        let discovered = fixture.seen(kind, &id, None).await;
        assert_eq!(with(discovered, json!({ REPLACED: made[REPLACED] })), made);
        fixture.sql(&format!("{grant} TO PUBLIC")).await;
        let drifted = fixture.seen(kind, &id, Some(&made)).await;
        assert_eq!(drifted["privileges"].as_array().unwrap().len(), 1);
        assert_eq!(succeeded(fixture.update(kind, &id, &drifted, &declared).await), made);
        assert_eq!(
            succeeded(
                fixture.update(kind, &id, &made, &with(declared, json!({ "privileges": ["ALL"] }))).await
            )["privileges"],
            json!(["ALL"])
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn all_means_every_privilege_of_this_server() {
    let Some(fixture) = Fixture::new().await else { return };
    fixture.sql("CREATE ROLE all_ours; CREATE ROLE all_theirs; CREATE TABLE app.t ()").await;
    fixture.sql("GRANT ALL ON app.t TO all_theirs WITH GRANT OPTION").await;
    let declared = with(on_table(&fixture, "all_ours", &["ALL"]), json!({ "grantable": ["ALL"] }));
    let (id, made) = fixture.made(GRANT, declared).await;
    assert_eq!((&made["privileges"], &made["grantable"]), (&json!(["ALL"]), &json!(["ALL"])));
    let theirs = fixture.seen(GRANT, &id.as_str().replace("all_ours", "all_theirs").into(), None).await;
    assert_eq!(fixture.seen(GRANT, &id, None).await["grantable"], theirs["grantable"]);
    fixture.sql("REVOKE DELETE ON app.t FROM all_ours").await;
    assert_eq!(fixture.seen(GRANT, &id, Some(&made)).await["privileges"][0], "INSERT");
    let (code, message) = failure(&fixture.create(GRANT, on_table(&fixture, "public", &["CONNECT"])).await);
    assert!(code == InvalidRequest && message.contains("`CONNECT` does not apply"), "{message}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_grant_on_all_tables_covers_each_table_that_the_role_does_not_own() {
    let Some(fixture) = Fixture::new().await else { return };
    fixture.sql("CREATE ROLE on_all").await;
    let declared = json!({
        "database": fixture.database, "schema": "app", "objectType": "TABLES", "role": "on_all", "privileges": ["SELECT"],
    });
    let (id, made) = fixture.made(GRANT_ON_ALL, declared.clone()).await;
    assert_eq!(fixture.seen(GRANT_ON_ALL, &id, Some(&made)).await, made, "it holds in an empty schema");
    fixture
        .sql(
            "CREATE TABLE app.t (); CREATE VIEW app.\"a \"\"view\"\"\" AS SELECT 1; CREATE TABLE app.own (); \
             ALTER TABLE app.own OWNER TO on_all; GRANT DELETE ON app.t TO on_all",
        )
        .await;
    let (code, message) = failure(&fixture.create(GRANT_ON_ALL, declared.clone()).await);
    assert!(code == AlreadyExists && message.contains("app.t"), "{message}");
    let updated = succeeded(fixture.update(GRANT_ON_ALL, &id, &made, &declared).await);
    let made = with(made, json!({ "$newest": updated["$newest"] }));
    assert_eq!(updated, made);
    assert!(
        may(&fixture, "on_all", "\"a \"\"view\"\"\"", "SELECT").await
            && !may(&fixture, "on_all", "t", "DELETE").await
    );
    let repeated = fixture.made(GRANT_ON_ALL, declared.clone()).await.1;
    assert_eq!(repeated, with(made.clone(), json!({ REPLACED: repeated[REPLACED] })));
    fixture.sql("CREATE TABLE app.later ()").await;
    let seen = fixture.seen(GRANT_ON_ALL, &id, Some(&made)).await;
    assert_eq!(seen["privileges"], json!([]));
    assert_eq!(seen["$unwritten"], true);
    succeeded(fixture.delete(GRANT_ON_ALL, &id).await);
    assert!(!may(&fixture, "on_all", "t", "SELECT").await && may(&fixture, "on_all", "own", "DELETE").await);
    assert_eq!(fixture.read(GRANT_ON_ALL, &id, Some(&made)).await.error_code, Some(NotFound));
}

#[tokio::test(flavor = "multi_thread")]
async fn all_functions_and_sequences_of_a_schema() {
    let Some(fixture) = Fixture::new().await else { return };
    fixture
        .sql("CREATE SEQUENCE app.s; CREATE FUNCTION app.f(int) RETURNS int LANGUAGE sql AS 'SELECT 1'")
        .await;
    let base = json!({ "database": fixture.database, "schema": "app", "role": "public" });
    fixture
        .made(GRANT_ON_ALL, with(base.clone(), json!({ "objectType": "FUNCTIONS", "privileges": [] })))
        .await;
    fixture.made(GRANT_ON_ALL, with(base, json!({ "objectType": "SEQUENCES", "privileges": ["ALL"] }))).await;
    let held = "SELECT has_function_privilege('public', 'app.f(int)', 'EXECUTE') || ' ' \
        || has_sequence_privilege('public', 'app.s', 'UPDATE')";
    assert_eq!(fixture.ask(held).await, "false true");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_membership_is_revoked_whoever_granted_it() {
    let Some(fixture) = Fixture::new().await else { return };
    fixture
        .sql("CREATE ROLE admins; CREATE ROLE dba CREATEROLE; GRANT admins TO dba WITH ADMIN OPTION")
        .await;
    let declared = json!({ "name": "promoted", "memberOf": ["pg_monitor"] });
    let (id, made) = fixture.made(ROLE, declared.clone()).await;
    fixture.sql("GRANT admins TO promoted; SET ROLE dba; GRANT admins TO promoted").await;
    assert_eq!(succeeded(fixture.update(ROLE, &id, &made, &declared).await), made);
    assert_eq!(fixture.ask("SELECT pg_has_role('promoted', 'admins', 'MEMBER')::text").await, "false");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_role_is_not_a_member_of_the_roles_that_it_creates() {
    let Some(fixture) = Fixture::new().await else { return };
    let (id, made) =
        fixture.made(ROLE, json!({ "name": "creator", "createRole": true, "memberOf": [] })).await;
    fixture.sql("SET ROLE creator; CREATE ROLE creation").await;
    assert_eq!(fixture.seen(ROLE, &id, Some(&made)).await, made);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_grant_whose_id_has_another_spelling_keeps_its_declared_arguments() {
    let Some(fixture) = Fixture::new().await else { return };
    fixture.sql("CREATE FUNCTION app.f(integer) RETURNS integer LANGUAGE sql AS 'SELECT 1'").await;
    let declared = json!({
        "database": fixture.database, "objectType": "FUNCTION", "schema": "app", "object": "f", "arguments": "int",
        "role": "public", "privileges": ["EXECUTE"],
    });
    let (id, _) = fixture.made(GRANT, declared.clone()).await;
    let imported = id.as_str().replace("/integer/", "/int/").into();
    assert_eq!(fixture.seen(GRANT, &imported, Some(&declared)).await["arguments"], "int");
}
