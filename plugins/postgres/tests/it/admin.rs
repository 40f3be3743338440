//! An admin with `CREATEROLE` and `CREATEDB` that is not a superuser, as managed services give.

use crate::support::{
    DATABASE, DEFAULTS, FUNCTION, Fixture, GRANT, GRANT_ON_ALL, ROLE, SCHEMA, Server, TABLE, failure,
    succeeded, with,
};
use formwork_model::Json;
use formwork_plugin::{OperationErrorCode, ResourcePlugin as _};
use serde_json::json;

async fn admin(name: &str) -> Option<Fixture> {
    let mut fixture = Fixture::new().await?;
    fixture.sql(&format!("CREATE ROLE {name} LOGIN CREATEROLE CREATEDB")).await;
    fixture.target["User"] = json!(name);
    Some(fixture)
}

/// Every row of `pg_auth_members` that makes a role a member of another.
async fn memberships(fixture: &Fixture, role: &str) -> String {
    let rows = "SELECT coalesce(string_agg(m::text, ' ' ORDER BY m::text), '') FROM pg_auth_members AS m";
    fixture.ask(&format!("{rows} WHERE member = '{role}'::regrole")).await
}

/// The objects in the database `shop`, each with a change.
fn contents() -> Vec<(&'static str, Json, Json)> {
    let table = |name: &str| {
        json!({
            "schema": "app", "name": name, "owner": "shop_owner", "primaryKey": { "columns": ["id"] },
            "columns": [{ "name": "id", "type": "int", "default": "one()" }],
        })
    };
    let key = json!({
        "name": "f", "columns": ["id"], "referencedSchema": "app", "referencedTable": "t", "referencedColumns": ["id"],
    });
    let privileges = |list: &[&str]| json!({ "privileges": list });
    vec![
        (
            GRANT,
            json!({ "objectType": "DATABASE", "object": "shop", "role": "public", "privileges": [] }),
            privileges(&[]),
        ),
        (SCHEMA, json!({ "name": "app", "owner": "shop_owner" }), json!({ "comment": "x" })),
        (
            FUNCTION,
            json!({
                "schema": "app", "name": "one", "owner": "shop_owner", "returns": "int", "language": "sql",
                "body": "SELECT 1",
            }),
            json!({ "body": "SELECT 2" }),
        ),
        (TABLE, table("t"), json!({ "indexes": [{ "name": "i", "keys": [{ "name": "id" }] }] })),
        (TABLE, table("child"), json!({ "foreignKeys": [key] })),
        (
            GRANT,
            json!({ "objectType": "FUNCTION", "schema": "app", "object": "one", "role": "shop_app", "privileges": ["EXECUTE"] }),
            json!({ "grantable": ["EXECUTE"] }),
        ),
        (
            GRANT,
            json!({ "objectType": "SCHEMA", "object": "public", "role": "shop_app", "privileges": ["USAGE"] }),
            privileges(&["ALL"]),
        ),
        (
            GRANT_ON_ALL,
            json!({ "objectType": "TABLES", "schema": "app", "role": "shop_app", "privileges": ["SELECT"] }),
            privileges(&["ALL"]),
        ),
        (
            DEFAULTS,
            json!({ "objectType": "TABLES", "owner": "shop_owner", "schema": "app", "role": "shop_app", "privileges": ["SELECT"] }),
            privileges(&["INSERT"]),
        ),
        ("POSTGRES::Database::Extension", json!({ "name": "citext", "schema": "app" }), json!({})),
        (
            "POSTGRES::Database::Publication",
            json!({ "name": "p", "owner": "shop_owner", "tables": [{ "schema": "app", "name": "t", "where": "id>1" }] }),
            json!({ "comment": "x" }),
        ),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn it_manages_the_objects_of_other_roles_and_keeps_no_membership() {
    let Some(fixture) = admin("shop_admin").await else { return };
    let mut made = Vec::new();
    for role in ["shop_owner", "shop_app"] {
        made.push((ROLE, fixture.made(ROLE, json!({ "name": role })).await.0));
    }
    let before = memberships(&fixture, "shop_admin").await;
    let database =
        json!({ "name": "shop", "owner": "shop_owner", "template": "template0", "tablespace": "pg_default" });
    let inside = contents()
        .into_iter()
        .map(|(kind, declared, change)| (kind, with(declared, json!({ "database": "shop" })), change));
    for (kind, declared, change) in
        [(DATABASE, database, json!({ "comment": "x" }))].into_iter().chain(inside)
    {
        let (id, shown) = fixture.made(kind, declared.clone()).await;
        assert_eq!(fixture.seen(kind, &id, Some(&shown)).await, shown, "{id}");
        let changed = with(declared.clone(), change);
        let shown = succeeded(fixture.update(kind, &id, &declared, &changed).await);
        for (name, value) in changed.as_object().unwrap().iter().filter(|(name, _)| *name != "template") {
            assert_eq!(&shown[name], value, "{name} of {id}");
        }
        assert_eq!(fixture.seen(kind, &id, Some(&shown)).await, shown, "{id}");
        assert_eq!(memberships(&fixture, "shop_admin").await, before, "{id}");
        made.push((kind, id));
    }
    for (kind, id) in made.into_iter().rev() {
        succeeded(fixture.delete(kind, &id).await);
        if kind != ROLE {
            assert_eq!(memberships(&fixture, "shop_admin").await, before, "{id}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_drop_gives_the_owner_back_and_two_drops_do_not_collide() {
    let Some(fixture) = admin("drop_admin").await else { return };
    fixture.made(ROLE, json!({ "name": "drop_owner" })).await;
    let before = memberships(&fixture, "drop_admin").await;
    let declared = |name: &str| json!({ "name": name, "owner": "drop_owner", "template": "template0" });
    let ((one, _), (two, _)) = tokio::join!(
        fixture.made(DATABASE, declared("drop one")),
        fixture.made(DATABASE, declared("drop two"))
    );
    fixture.sql("ALTER DATABASE \"drop one\" IS_TEMPLATE true").await;
    assert_eq!(failure(&fixture.delete(DATABASE, &one).await).0, OperationErrorCode::InvalidRequest);
    assert_eq!(memberships(&fixture, "drop_admin").await, before);
    fixture.sql("ALTER DATABASE \"drop one\" IS_TEMPLATE false").await;
    let dropped = tokio::join!(fixture.delete(DATABASE, &one), fixture.delete(DATABASE, &two));
    succeeded(dropped.0);
    succeeded(dropped.1);
    assert_eq!(memberships(&fixture, "drop_admin").await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_membership_that_it_had_stays_as_it_was() {
    let Some(fixture) = admin("had_admin").await else { return };
    fixture.made(ROLE, json!({ "name": "had_owner" })).await;
    let options = if fixture.has_membership_options().await { "WITH INHERIT FALSE" } else { "" };
    fixture.sql(&format!("SET ROLE had_admin; GRANT had_owner TO had_admin {options}")).await;
    let before = memberships(&fixture, "had_admin").await;
    fixture
        .made(
            DATABASE,
            json!({ "name": "had", "owner": "had_owner", "template": "template0", "comment": "x" }),
        )
        .await;
    assert_eq!(memberships(&fixture, "had_admin").await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_membership_that_it_cannot_revoke_fails_the_update() {
    let Some(fixture) = admin("weak_admin").await else { return };
    fixture.made(ROLE, json!({ "name": "weak_group" })).await;
    let declared = json!({ "name": "weak_member", "memberOf": [] });
    let (id, made) = fixture.made(ROLE, declared.clone()).await;
    fixture.sql("GRANT weak_group TO weak_member").await;
    let updated = fixture.update(ROLE, &id, &made, &declared).await;
    if fixture.has_membership_options().await {
        assert_eq!(failure(&updated).0, OperationErrorCode::AccessDenied);
    } else {
        assert_eq!(succeeded(updated), made);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn system_objects_are_marked_for_discovery_only() {
    let Some(fixture) = admin("marked_admin").await else { return };
    fixture.sql("CREATE ROLE rds_superuser; CREATE ROLE marked_user").await;
    let own = fixture.database.replace(' ', "%20");
    for (kind, id, is_system) in [
        (ROLE, "marked_admin", true),
        (ROLE, "admin", true),
        (ROLE, "rds_superuser", true),
        (ROLE, "marked_user", false),
        (DATABASE, "postgres", true),
        (DATABASE, "template0", true),
        (DATABASE, &fixture.database, false),
        (SCHEMA, &format!("{own}/public"), true),
        (SCHEMA, &format!("{own}/app"), false),
        (GRANT, "template1/DATABASE//template1//public", true),
    ] {
        let mut found = fixture.seen(kind, &id.into(), None).await;
        assert_eq!(found["system"] == true, is_system, "{id}");
        assert!(fixture.plugin.discovery_filters()[0].resource_types.iter().any(|name| name == kind));
        assert_eq!(fixture.seen(kind, &id.into(), Some(&found)).await, found);
        // An object that was imported before it counted as a system object has not drifted.
        found.as_object_mut().unwrap().remove("system");
        assert_eq!(fixture.seen(kind, &id.into(), Some(&found)).await, found);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoke_on_the_default_template_can_be_declared_and_is_discovered() {
    let Some(mut fixture) = Fixture::new().await else { return };
    let server = tokio::task::spawn_blocking(|| Server::start().unwrap()).await.unwrap();
    fixture.target = server.socket();
    for (object_type, object) in [("DATABASE", "template1"), ("SCHEMA", "public")] {
        let revoke = json!({
            "database": "template1", "objectType": object_type, "object": object, "role": "public", "privileges": [],
        });
        let (id, _) = fixture.made(GRANT, revoke).await;
        assert!(fixture.list(GRANT, &[("database", "template1")]).await.contains(&id.to_string()));
        let found = fixture.seen(GRANT, &id, None).await;
        assert_eq!((&found["privileges"], found.get("system")), (&json!([]), None), "{id}");
    }
}
