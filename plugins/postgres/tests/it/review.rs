//! The review of a planned change: its warnings and rejections.

use crate::support::{
    DATABASE, FUNCTION, Fixture, GRANT, ROLE, SCHEMA, TABLE, context, failure, succeeded, with,
};
use formwork_model::{Json, NativeId, Path, Secret};
use formwork_plugin::{ChangeKind, ResourcePlugin as _, Review, ReviewRequest};
use serde_json::json;

fn request(fixture: &Fixture, change: ChangeKind, kind: &str, id: &NativeId) -> ReviewRequest {
    ReviewRequest::new(change, kind.into(), id.clone(), Secret::new(fixture.target.clone()))
}

async fn review(fixture: &Fixture, request: ReviewRequest) -> Review {
    fixture.plugin.review_change(&context(120_000), request).await.unwrap()
}

fn columns() -> Json {
    json!([
        { "name": "id", "type": "int" }, { "name": "email", "type": "text" }, { "name": "total", "type": "bigint" },
        { "name": "shown", "type": "text" }, { "name": "twice", "type": "int", "generated": "id*2" },
    ])
}

/// A table with a row and a view, and its declaration.
async fn table(fixture: &Fixture) -> (NativeId, Json, Json) {
    let declared = json!({
        "database": fixture.database, "schema": "app", "name": "t", "columns": columns(), "primaryKey": { "columns": ["id"] },
    });
    let (id, made) = fixture.made(TABLE, declared.clone()).await;
    fixture.sql("INSERT INTO app.t VALUES (1, NULL, 1), (2, 'a', 1); CREATE VIEW app.v AS SELECT shown FROM app.t").await;
    (id, made, declared)
}

/// The declaration with another column at a place, and with `allowDataLoss` if asked.
fn edited(declared: &Json, at: usize, column: Json, may_lose: bool) -> Json {
    let mut columns = columns();
    columns.as_array_mut().unwrap().splice(at..(at + 1).min(5), [column]);
    with(declared.clone(), json!({ "columns": columns, "allowDataLoss": may_lose }))
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_that_would_fail_is_rejected() {
    let Some(fixture) = Fixture::new().await else { return };
    let (id, made, declared) = table(&fixture).await;
    let edit = |at, column, may_lose| edited(&declared, at, column, may_lose);
    for (desired, words) in [
        (edit(1, json!({ "name": "emial", "type": "text" }), false), "`email` would be dropped"),
        (edit(2, json!({ "name": "total", "type": "int" }), false), "from `bigint` to `integer`"),
        (edit(1, json!({ "name": "email", "type": "int" }), true), "cannot convert"),
        (edit(3, json!({ "name": "other", "type": "text" }), true), "the view `app.v`"),
        (
            edit(4, json!({ "name": "twice", "type": "int", "generated": "id*3" }), true),
            "generation expression",
        ),
        (edit(1, json!({ "name": "email", "type": "text", "nullable": false }), false), "contains nulls"),
        (edit(5, json!({ "name": "new", "type": "text", "nullable": false }), false), "Give it a `default`"),
        (edit(5, json!({ "name": "new", "type": "text", "default": "1; 2" }), false), "semicolon"),
        (with(declared.clone(), json!({ "primaryKey": { "columns": ["total"] } })), "`primaryKey`"),
    ] {
        let asked = request(&fixture, ChangeKind::Update, TABLE, &id).with_prior(made.clone());
        let found = review(&fixture, asked.with_desired(Secret::new(desired.clone()))).await;
        assert!(matches!(&found.rejections[..], [one] if one.message.contains(words)), "{words}: {found:?}");
        failure(&fixture.update(TABLE, &id, &made, &desired).await);
    }
    assert_eq!(fixture.seen(TABLE, &id, Some(&made)).await, made);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_that_loses_data_warns_and_a_safe_one_does_not() {
    let Some(fixture) = Fixture::new().await else { return };
    let (id, made, declared) = table(&fixture).await;
    let edit = |at, column, may_lose| edited(&declared, at, column, may_lose);
    let dropped = edit(1, json!({ "name": "emial", "type": "text" }), true);
    for (desired, warnings) in [
        (
            dropped.clone(),
            vec![
                "drops the column `email` and its data",
                "adds the column `emial` last, since PostgreSQL cannot insert one",
            ],
        ),
        (
            edit(2, json!({ "name": "total", "type": "int" }), true),
            vec!["converts the column `total` from `bigint` to `integer`, which may lose data"],
        ),
        (edit(2, json!({ "name": "total", "type": "int8", "nullable": false }), false), vec![]),
        (edit(2, json!({ "name": "total", "type": "numeric" }), false), vec![]),
        (edit(5, json!({ "name": "new", "type": "not_installed_yet" }), false), vec![]),
    ] {
        let asked = request(&fixture, ChangeKind::Update, TABLE, &id).with_prior(made.clone());
        let found = review(&fixture, asked.with_desired(Secret::new(desired))).await;
        assert!(found.warnings == warnings && found.rejections.is_empty(), "{found:?}");
    }
    let partly_known = Secret::new(with(dropped.clone(), json!({ "schema": null, "owner": null })));
    let mut asked = request(&fixture, ChangeKind::Update, TABLE, &id).with_desired(partly_known);
    asked.unknown_paths = vec![Path::of(["schema"]), Path::of(["owner"])];
    assert_eq!(review(&fixture, asked).await.warnings[0], "drops the column `email` and its data");
    succeeded(fixture.update(TABLE, &id, &made, &dropped).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_delete_of_data_warns() {
    let Some(fixture) = Fixture::new().await else { return };
    let (table, ..) = table(&fixture).await;
    for (kind, id, warning, is_rejected) in [
        (TABLE, table, Some("drops the table `app.t` and all its rows"), true),
        (TABLE, "gone/app/t".into(), Some("drops the table `app.t` and all its rows"), false),
        (SCHEMA, "postgres/app".into(), Some("drops the schema `app`"), false),
        (DATABASE, "postgres".into(), Some("drops the database `postgres` and all data in it"), false),
        (DATABASE, "template1".into(), Some("drops the database `template1` and all data in it"), true),
        (ROLE, "admin".into(), None, false),
    ] {
        for change in [ChangeKind::Delete, ChangeKind::Replace] {
            let found = review(&fixture, request(&fixture, change, kind, &id)).await;
            assert_eq!(found.warnings, warning.as_slice(), "{id}");
            assert_eq!(!found.rejections.is_empty(), is_rejected, "{id}: {found:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_replacement_is_rejected_before_the_old_object_is_deleted() {
    let Some(fixture) = Fixture::new().await else { return };
    let grant = json!({ "database": "d", "objectType": "SCHEMA", "object": "s", "role": "r", "privileges": ["SELECT"] });
    let function = json!({
        "database": "d", "schema": "s", "name": "f", "language": "sql", "body": "", "arguments": [{ "type": "int)" }],
    });
    for (kind, id, desired, words) in [
        (GRANT, "d/SCHEMA//s//q", grant, "`SELECT` does not apply"),
        (FUNCTION, "d/s/f/", function, "did not open"),
        (ROLE, "r", json!({ "name": "ü".repeat(40) }), "63 bytes"),
    ] {
        let asked =
            request(&fixture, ChangeKind::Replace, kind, &id.into()).with_desired(Secret::new(desired));
        let found = review(&fixture, asked).await;
        assert!(matches!(&found.rejections[..], [one] if one.message.contains(words)), "{words}: {found:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_is_renamed_with_its_rows_unless_the_name_is_taken() {
    let Some(fixture) = Fixture::new().await else { return };
    let (id, made, declared) = table(&fixture).await;
    let named = |name: &str| with(declared.clone(), json!({ "name": name }));
    let asked = |name| {
        request(&fixture, ChangeKind::Update, TABLE, &id)
            .with_prior(made.clone())
            .with_desired(Secret::new(named(name)))
    };
    let found = review(&fixture, asked("v")).await;
    assert!(
        matches!(&found.rejections[..], [one] if one.message.contains("`app.v` already exists")),
        "{found:?}"
    );
    failure(&fixture.update(TABLE, &id, &made, &named("v")).await);

    let name = "a \"b\"; c";
    assert_eq!(review(&fixture, asked(name)).await, Review::default());
    let result = fixture.update(TABLE, &id, &made, &named(name)).await;
    let renamed = result.native_id.clone().unwrap();
    assert_eq!(renamed.as_str(), id.as_str().replace("/app/t", "/app/a%20%22b%22%3B%20c"));
    let shown = succeeded(result);
    assert_eq!(fixture.seen(TABLE, &renamed, Some(&shown)).await, shown);
    assert_eq!(fixture.ask("SELECT count(*)::text FROM app.\"a \"\"b\"\"; c\"").await, "2");
}
