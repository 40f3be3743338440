//! How the server is reached, and what happens when it goes.

use crate::support::{Fixture, PASSWORD, SCHEMA, Server, TABLE, context, failure, with};
use formwork_model::{Json, Secret};
use formwork_plugin::{OperationErrorCode, OperationStatus, PluginError, ResourcePlugin as _, ScopeRequest};
use formwork_plugin_postgres::PostgresPlugin;
use serde_json::json;
use std::io::Read as _;
use std::time::{Duration, Instant};

/// The fixture with a target over TCP.
async fn over_tcp(more: Json) -> Option<Fixture> {
    let mut fixture = Fixture::new().await?;
    fixture.target = json!({
        "Type": "POSTGRES", "Host": "localhost", "Port": fixture.server.port, "User": "admin",
        "Password": PASSWORD, "Database": "postgres",
    });
    fixture.target.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    Some(fixture)
}

async fn try_schema(fixture: &Fixture) -> formwork_plugin::ProgressResult {
    attempt(fixture).await.expect("an answer")
}

async fn attempt(fixture: &Fixture) -> Result<formwork_plugin::ProgressResult, PluginError> {
    let declared = json!({ "database": fixture.database, "name": "s" });
    let made = fixture.try_create(SCHEMA, declared, &context(120_000)).await;
    assert!(!format!("{made:?}").contains("horse"), "the password is in a message: {made:?}");
    made
}

#[tokio::test(flavor = "multi_thread")]
async fn tls_is_as_strict_as_it_is_asked_to_be() {
    let authority = Server::shared().map(Server::authority);
    let Some(authority) = authority else { return };
    let denied = Some(OperationErrorCode::AccessDenied);
    for (target, code) in [
        (json!({ "SslMode": "verify-full", "CaCertificate": authority }), None),
        (json!({ "CaCertificate": authority }), None),
        // The certificate is for `localhost`.
        (json!({ "SslMode": "verify-full", "CaCertificate": authority, "Host": "127.0.0.1" }), denied),
        (json!({ "SslMode": "verify-ca", "CaCertificate": authority, "Host": "127.0.0.1" }), None),
        (json!({ "SslMode": "require", "Host": "127.0.0.1" }), None),
        (json!({ "SslMode": "disable" }), None),
    ] {
        let fixture = over_tcp(target.clone()).await.unwrap();
        let made = try_schema(&fixture).await;
        assert_eq!(made.error_code, code, "{target}: {:?}", made.status_message);
        if code.is_none() {
            let tls = "SELECT bool_or(ssl)::text FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) \
                WHERE application_name = 'formwork' AND datname = current_database()";
            let plain = target["SslMode"] == "disable";
            assert_eq!(fixture.ask(tls).await, if plain { "false" } else { "true" }, "{target}");
        }
    }
    // Another authority, and none at all.
    let other = Server::start().unwrap();
    for mode in ["verify-ca", "verify-full"] {
        let fixture = over_tcp(json!({ "SslMode": mode, "CaCertificate": other.authority() })).await.unwrap();
        assert_eq!(failure(&try_schema(&fixture).await).0, OperationErrorCode::AccessDenied);
        let fixture = over_tcp(json!({ "SslMode": mode, "CaCertificate": "none" })).await.unwrap();
        assert_eq!(failure(&try_schema(&fixture).await).0, OperationErrorCode::InvalidRequest);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_credentials_are_denied_and_nobody_there_is_unavailable() {
    // A port that is ours and does not listen, and a name that is too long to be sent to a resolver.
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let port = closed.local_addr().unwrap().port();
    let no_host = format!("{}.invalid", "x".repeat(64));
    for (target, code) in [
        (json!({ "SslMode": "disable", "Password": "wrong horse" }), OperationErrorCode::AccessDenied),
        (json!({ "SslMode": "disable", "User": "nobody" }), OperationErrorCode::AccessDenied),
        (json!({ "SslMode": "disable", "Password": null }), OperationErrorCode::AccessDenied),
        (
            json!({ "SslMode": "disable", "Host": "127.0.0.1", "Port": port }),
            OperationErrorCode::ServiceUnavailable,
        ),
        (json!({ "Host": "/nowhere", "Password": null }), OperationErrorCode::ServiceUnavailable),
        (json!({ "Host": no_host, "SslMode": "disable" }), OperationErrorCode::ServiceUnavailable),
        (json!({ "Hots": "x" }), OperationErrorCode::InvalidRequest),
    ] {
        let Some(fixture) = over_tcp(target.clone()).await else { return };
        match attempt(&fixture).await {
            // Nothing was said, so that it may be said again.
            Err(error) => {
                assert!(matches!(error, PluginError::Unavailable { .. }), "{target}: {error}");
                assert_eq!(code, OperationErrorCode::ServiceUnavailable);
            }
            Ok(made) => {
                let (found, message) = failure(&made);
                assert_eq!(found, code, "{target}: {message}");
                assert_ne!(code, OperationErrorCode::ServiceUnavailable, "whether it was made is certain");
            }
        }
        let read = fixture.read(SCHEMA, &"a/b".into(), None).await;
        assert_eq!(read.error_code, Some(code));
    }
}

/// Starts a server that answers whoever connects with these bytes, and then no more.
fn odd_server(answer: &'static [u8]) -> formwork_test_server::Server {
    formwork_test_server::Server::raw(None, move |connection| {
        let _ = connection.read(&mut [0; 1024])?;
        connection.send(answer)
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_speaks_otherwise_is_told_by_what_it_means() {
    for (what, answer, denied) in [
        ("it wants Kerberos", b"R\0\0\0\x08\0\0\0\x02".as_slice(), true),
        ("it wants a password that there is none of", b"R\0\0\0\x08\0\0\0\x03", true),
        ("it hangs up", b"", false),
    ] {
        let server = odd_server(answer);
        let port = server.address().port();
        let target = json!({ "Host": "127.0.0.1", "Port": port, "SslMode": "disable", "Password": null });
        let Some(fixture) = over_tcp(target).await else { return };
        match attempt(&fixture).await {
            Ok(made) => {
                assert!(denied, "{what}: {made:?}");
                assert_eq!(failure(&made).0, OperationErrorCode::AccessDenied, "{what}");
            }
            Err(PluginError::Unavailable { reason, .. }) => assert!(!denied, "{what}: {reason}"),
            Err(other) => panic!("{what}: {other}"),
        }
    }
    // The server wants TLS and the other end has none.
    let server = odd_server(b"S");
    let port = server.address().port();
    let target = json!({ "Host": "127.0.0.1", "Port": port, "SslMode": "require" });
    let Some(fixture) = over_tcp(target).await else { return };
    let ended = attempt(&fixture).await;
    assert!(matches!(ended, Err(PluginError::Unavailable { .. })), "{ended:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_without_tls_is_refused_with_the_setting_that_accepts_it() {
    let server = odd_server(b"N");
    let target = json!({ "Host": "127.0.0.1", "Port": server.address().port() });
    let Some(fixture) = over_tcp(target).await else { return };
    let made = attempt(&fixture).await.unwrap();
    let (code, message) = failure(&made);
    assert_eq!(code, OperationErrorCode::AccessDenied, "{message}");
    assert!(message.contains(r#"set `sslMode = "disable"`"#), "{message}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_that_can_not_end_does_nothing_in_time() {
    let Some(mut fixture) = Fixture::new().await else { return };
    fixture.target["LockTimeoutSeconds"] = json!(600);
    fixture.sql("CREATE TABLE app.t (a integer)").await;
    let holder = fixture.server.client(&fixture.database).await;
    holder.batch_execute("BEGIN; LOCK TABLE app.t").await.unwrap();
    let grant = json!({
        "database": fixture.database, "schema": "app", "name": "child", "columns": [{ "name": "a", "type": "integer" }],
        "foreignKeys": [{
            "name": "f", "columns": ["a"], "referencedSchema": "app", "referencedTable": "t",
            "referencedColumns": ["a"],
        }],
    });
    let started = Instant::now();
    let made = fixture.try_create(TABLE, grant, &context(1500)).await;
    assert!(matches!(made, Err(PluginError::Unavailable { .. })), "{made:?}");
    assert!(started.elapsed() < Duration::from_secs(60), "the deadline ends it, not the lock timeout");
    holder.batch_execute("ROLLBACK").await.unwrap();
    assert_eq!(fixture.ask("SELECT coalesce(to_regclass('app.child')::text, '')").await, "");
    let late =
        fixture.try_create(SCHEMA, json!({ "database": fixture.database, "name": "s" }), &context(0)).await;
    assert!(matches!(late, Err(PluginError::Unavailable { .. })), "{late:?}");
}

/// Ends the plugin's connections to a database that run such a statement, once there is one: those that are
/// only being opened have done nothing yet, and nobody is in doubt of them.
async fn kill(fixture: &Fixture, database: &str, statement: &str) {
    let client = fixture.server.client(&fixture.database).await;
    let busy = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity \
        WHERE application_name = 'formwork' AND datname = $1 AND state = 'active' AND starts_with(query, $2)";
    for _ in 0..6000 {
        if !client.query(busy, &[&database, &statement]).await.unwrap().is_empty() {
            return;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    panic!("no call began");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_connection_that_is_killed_did_nothing_or_says_that_it_does_not_know() {
    let Some(mut fixture) = Fixture::new().await else { return };
    fixture.sql("CREATE TABLE app.t (a integer)").await;
    let declared = |columns: Json| json!({ "database": fixture.database, "schema": "app", "name": "t", "columns": columns });
    let before = declared(json!([{ "name": "a", "type": "integer" }]));
    let after = declared(json!([{ "name": "a", "type": "integer" }, { "name": "b", "type": "text" }]));
    let id = format!("{}/app/t", fixture.database.replace(' ', "%20")).as_str().into();
    let holder = fixture.server.client(&fixture.database).await;
    holder.batch_execute("BEGIN; LOCK TABLE app.t IN ACCESS SHARE MODE").await.unwrap();
    let (updated, ()) = tokio::join!(
        fixture.update(TABLE, &id, &before, &after),
        kill(&fixture, &fixture.database, "ALTER TABLE")
    );
    assert_eq!(failure(&updated).0, OperationErrorCode::ServiceUnavailable);
    holder.batch_execute("ROLLBACK").await.unwrap();
    assert_eq!(fixture.update(TABLE, &id, &before, &after).await.operation_status, OperationStatus::Success);
    // Outside of a transaction, nobody can tell: somebody in the template keeps the copy waiting.
    fixture.sql("CREATE DATABASE \"kept template\"").await;
    fixture.sql("CREATE DATABASE maintenance").await;
    fixture.target["Database"] = json!("maintenance");
    let reader = fixture.server.client("kept template").await;
    let copy = json!({ "name": "copied", "template": "kept template" });
    let context = context(120_000);
    let made = fixture.try_create("POSTGRES::Server::Database", copy, &context);
    let (made, ()) = tokio::join!(made, kill(&fixture, "maintenance", "CREATE DATABASE"));
    assert!(matches!(made, Err(PluginError::Lost { .. })), "{made:?}");
    drop(reader);
}

/// CREATE DATABASE is for good at once: whatever fails after it, the answer never says that nothing was made
/// (INV-3).
#[tokio::test(flavor = "multi_thread")]
async fn a_database_that_was_made_has_an_unknown_outcome_if_reading_it_fails() {
    let Some(shared) = Fixture::new().await else { return };
    // One of its own: what is locked and killed here is the whole server's.
    let server = tokio::task::spawn_blocking(|| Server::start().unwrap()).await.unwrap();
    let plugin = PostgresPlugin::new();
    let target = server.socket();
    let mut fixture = Fixture { plugin, target, database: "postgres".to_owned(), ..shared };
    let database = "POSTGRES::Server::Database";
    // Reading a database waits for whoever holds what comments are kept in.
    let holder = server.client("postgres").await;
    let lock = "BEGIN; LOCK TABLE pg_catalog.pg_shdescription IN ACCESS EXCLUSIVE MODE";
    holder.batch_execute(lock).await.unwrap();
    let late = fixture.try_create(database, json!({ "name": "late" }), &context(35_000)).await;
    assert!(matches!(late, Err(PluginError::Lost { .. } | PluginError::Deadline { .. })), "{late:?}");
    fixture.target["LockTimeoutSeconds"] = json!(600);
    let killed = context(120_000);
    let made = fixture.try_create(database, json!({ "name": "killed" }), &killed);
    let (made, ()) = tokio::join!(made, kill_once_there(&server, "killed"));
    assert!(matches!(made, Err(PluginError::Lost { .. })), "{made:?}");
    holder.batch_execute("ROLLBACK").await.unwrap();
    for name in ["late", "killed"] {
        fixture.seen(database, &name.into(), None).await;
    }
}

/// Ends the connection that made a database, once that waits for a lock.
async fn kill_once_there(server: &Server, database: &str) {
    let client = server.client("postgres").await;
    let waiting = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'formwork' \
        AND wait_event_type = 'Lock' AND EXISTS (SELECT FROM pg_database WHERE datname = $1)";
    for _ in 0..6000 {
        if !client.query(waiting, &[&database]).await.unwrap().is_empty() {
            return;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    panic!("`{database}` was not made");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_starts_again_is_found_again() {
    let Some(shared) = Fixture::new().await else { return };
    let mut server = tokio::task::spawn_blocking(|| Server::start().unwrap()).await.unwrap();
    let plugin = PostgresPlugin::new();
    let fixture = Fixture { plugin, target: server.socket(), database: "postgres".to_owned(), ..shared };
    let declared = |name: &str| json!({ "database": "postgres", "name": name });
    fixture.made(SCHEMA, declared("one")).await;
    let mut server = tokio::task::spawn_blocking(move || {
        server.stop();
        server
    })
    .await
    .unwrap();
    let refused = fixture.try_create(SCHEMA, declared("two"), &context(120_000)).await;
    assert!(matches!(refused, Err(PluginError::Unavailable { .. })), "{refused:?}");
    let _server = tokio::task::spawn_blocking(move || {
        server.start_again();
        server
    })
    .await
    .unwrap();
    fixture.made(SCHEMA, declared("two")).await;
    fixture.seen(SCHEMA, &"postgres/one".into(), None).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_types_say_how_they_are_found_again() {
    let types = PostgresPlugin::new().types();
    assert_eq!(types.len(), 10);
    assert!(types.iter().all(|described| described.capabilities.lookup != formwork_model::LookupRule::None));
}

#[test]
fn the_process_says_that_it_is_a_plugin() {
    let started = std::process::Command::new(env!("CARGO_BIN_EXE_postgres")).env_clear().output().unwrap();
    assert!(!started.status.success());
    let said = String::from_utf8(started.stderr).unwrap();
    assert!(said.contains("this is a plugin"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_has_one_scope_under_every_address_and_user() {
    let Some(fixture) = over_tcp(json!({ "SslMode": "require" })).await else { return };
    fixture.sql("CREATE ROLE scope_user LOGIN").await;
    let scope = async |target: Json| {
        fixture
            .plugin
            .scope(&context(120_000), ScopeRequest::new(Secret::new(target)))
            .await
            .map(|scope| scope.to_string())
    };
    let socket = fixture.server.socket();
    let own = scope(socket.clone()).await.unwrap();
    assert_eq!(own, fixture.ask("SELECT 'postgres:' || system_identifier FROM pg_control_system()").await);
    assert_eq!(scope(fixture.target.clone()).await.unwrap(), own);
    let plain = with(socket.clone(), json!({ "User": "scope_user", "Database": fixture.database }));
    assert_eq!(scope(plain.clone()).await.unwrap(), own);
    assert_eq!(
        scope(with(socket.clone(), json!({ "CloneName": "staging" }))).await.unwrap(),
        format!("{own}/staging")
    );
    assert_eq!(scope(with(socket.clone(), json!({ "Database": "dropped" }))).await.unwrap(), own);
    assert!(scope(with(socket, json!({ "User": "nobody" }))).await.is_err());
    fixture.sql("REVOKE EXECUTE ON FUNCTION pg_control_system FROM PUBLIC").await;
    assert_eq!(scope(plain).await.unwrap(), "");
}
