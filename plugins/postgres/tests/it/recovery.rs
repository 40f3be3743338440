//! Calls that are cut off, and finding out afterwards what they did.

use crate::support::{DATABASE, Fixture, ROLE, SCHEMA, TABLE, context, failure, succeeded};
use formwork_model::Json;
use formwork_plugin::{OperationErrorCode, PluginError};
use formwork_plugin_postgres::PostgresPlugin;
use serde_json::json;

/// Starts a create in a plugin of its own, and kills that plugin once a statement of it waits for a lock: its
/// connections close without a cancel request.
async fn kill_during(fixture: &Fixture, kind: &'static str, declared: Json, statement: &str) {
    let target = fixture.target.clone();
    let database = fixture.database.clone();
    let doomed = Fixture { server: fixture.server, plugin: PostgresPlugin::new(), target, database };
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    runtime.spawn(async move { doomed.create(kind, declared).await });
    fixture.until_waiting(statement, 1).await;
    tokio::task::spawn_blocking(move || drop(runtime)).await.unwrap();
}

/// A fixture whose target's database is its own, so that its statements can be told from those of other tests.
async fn apart() -> Option<Fixture> {
    let mut fixture = Fixture::new().await?;
    fixture.target["Database"] = json!(fixture.database);
    fixture.target["LockTimeoutSeconds"] = json!(600);
    Some(fixture)
}

/// Creates a template, and returns a session that keeps copies of it waiting.
async fn held_template(fixture: &Fixture, name: &str) -> tokio_postgres::Client {
    fixture.sql(&format!("CREATE DATABASE {name} TEMPLATE template0")).await;
    let holder = fixture.server.client(&fixture.database).await;
    holder.batch_execute(&format!("BEGIN; COMMENT ON DATABASE {name} IS 'held'")).await.unwrap();
    holder
}

/// The number of unfinished copies of a database.
async fn staged(fixture: &Fixture, name: &str) -> String {
    let prefix = format!("'formwork_new_' || left(encode(sha256('{name}'), 'hex'), 16)");
    fixture
        .ask(&format!("SELECT count(*)::text FROM pg_database WHERE starts_with(datname::text, {prefix})"))
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_server_aborts_the_statement_of_a_killed_plugin() {
    let Some(fixture) = apart().await else { return };
    let holder = fixture.server.client(&fixture.database).await;
    holder.batch_execute("BEGIN; CREATE SCHEMA taken").await.unwrap();
    kill_during(&fixture, SCHEMA, json!({ "database": fixture.database, "name": "taken" }), "CREATE SCHEMA")
        .await;
    fixture.until_waiting("CREATE SCHEMA", 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_waits_for_the_create_database_of_a_killed_plugin() {
    let Some(fixture) = apart().await else { return };
    let holder = held_template(&fixture, "slow_source").await;
    kill_during(&fixture, DATABASE, json!({ "name": "slow", "template": "slow_source" }), "CREATE DATABASE")
        .await;
    let id = "slow".into();
    let early = fixture.try_read(DATABASE, &id, None, &context(2_000)).await;
    assert!(
        !matches!(&early, Ok(read) if read.error_code == Some(OperationErrorCode::NotFound)),
        "{early:?}"
    );
    let (found, _) = tokio::join!(fixture.seen(DATABASE, &id, None), holder.batch_execute("ROLLBACK"));
    assert_eq!(found["name"], "slow");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_killed_create_leaves_no_unfinished_database_under_its_name() {
    let Some(fixture) = apart().await else { return };
    for (name, is_repeated) in [("repeated", true), ("abandoned", false)] {
        let source = format!("{name}_source");
        let holder = held_template(&fixture, &source).await;
        let declared =
            json!({ "name": name, "template": source, "comment": "x", "settings": { "work_mem": "5MB" } });
        kill_during(&fixture, DATABASE, declared.clone(), "CREATE DATABASE").await;
        holder.batch_execute("ROLLBACK").await.unwrap();
        let id = name.into();
        assert_eq!(
            fixture.read(DATABASE, &id, Some(&declared)).await.error_code,
            Some(OperationErrorCode::NotFound)
        );
        assert_eq!(staged(&fixture, name).await, "1");
        if is_repeated {
            let (_, made) = fixture.made(DATABASE, declared.clone()).await;
            assert_eq!((&made["comment"], &made["settings"]), (&declared["comment"], &declared["settings"]));
            assert_eq!(made["allowConnections"], true);
            assert_eq!(
                failure(&fixture.create(DATABASE, declared).await).0,
                OperationErrorCode::AlreadyExists
            );
        } else {
            succeeded(fixture.delete(DATABASE, &id).await);
        }
        assert_eq!(staged(&fixture, name).await, "0");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_with_a_wrong_setting_is_not_created() {
    let Some(fixture) = Fixture::new().await else { return };
    let half = json!({ "name": "half", "template": "template0", "settings": { "no_such_setting": "1" } });
    let result = fixture.create(DATABASE, half).await;
    assert_eq!((failure(&result).0, result.native_id), (OperationErrorCode::InvalidRequest, None));
    assert_eq!(
        fixture.read(DATABASE, &"half".into(), None).await.error_code,
        Some(OperationErrorCode::NotFound)
    );
    assert_eq!(staged(&fixture, "half").await, "0");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_create_database_that_times_out_has_an_unknown_outcome() {
    let Some(fixture) = apart().await else { return };
    let _holder = held_template(&fixture, "late_source").await;
    let late = fixture
        .try_create(DATABASE, json!({ "name": "late", "template": "late_source" }), &context(30_000))
        .await;
    assert!(matches!(late, Err(PluginError::Deadline { .. })), "{late:?}");
    fixture.until_waiting("CREATE DATABASE", 0).await;
}

/// Makes every transaction that creates a schema end its own connection while it commits.
pub(crate) const DIE_AT_COMMIT: &str = "CREATE TABLE app.log (); \
    CREATE FUNCTION app.die() RETURNS trigger LANGUAGE plpgsql AS \
      'BEGIN PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(10); RETURN NULL; END'; \
    CREATE CONSTRAINT TRIGGER die AFTER INSERT ON app.log INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION app.die(); \
    CREATE FUNCTION app.note() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO app.log DEFAULT VALUES; END'; \
    CREATE EVENT TRIGGER note ON ddl_command_end WHEN TAG IN ('CREATE SCHEMA') EXECUTE FUNCTION app.note()";

#[tokio::test(flavor = "multi_thread")]
async fn a_connection_that_is_lost_at_commit_has_an_unknown_outcome() {
    let Some(fixture) = Fixture::new().await else { return };
    fixture.sql(DIE_AT_COMMIT).await;
    let made = fixture
        .try_create(SCHEMA, json!({ "database": fixture.database, "name": "s" }), &context(120_000))
        .await;
    assert!(matches!(made, Err(PluginError::Lost { .. })), "{made:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_answers_in_the_spelling_of_what_was_sent() {
    let Some(fixture) = Fixture::new().await else { return };
    fixture.sql("CREATE DOMAIN app.positive AS int CHECK (VALUE > 0)").await;
    let table = json!({
        "database": fixture.database, "schema": "app", "name": "t", "comment": "",
        "columns": [
            { "name": "i", "type": "int", "comment": "" }, { "name": "state", "type": "text", "default": "'new'" },
            { "name": "n", "type": "positive" },
        ],
        "uniqueKeys": [{ "name": "u", "columns": ["i"], "deferrable": false, "initiallyDeferred": true }],
    });
    let role = json!({ "name": "spelled", "validUntil": "infinity", "settings": { "timezone": "UTC" }, "memberOf": [] });
    for (kind, sent) in [(TABLE, table), (ROLE, role)] {
        let (id, _) = fixture.made(kind, sent.clone()).await;
        let found = fixture.seen(kind, &id, Some(&sent)).await;
        for (name, value) in sent.as_object().unwrap() {
            assert_eq!(&found[name], value, "{name}");
        }
    }
    let stored = "SELECT atttypid::regtype::text FROM pg_attribute WHERE attrelid = 'app.t'::regclass AND attname = 'n'";
    assert_eq!(fixture.ask(stored).await, "app.positive");
}
