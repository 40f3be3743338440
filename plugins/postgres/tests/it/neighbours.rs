//! Applications that use the server at the same time: behind a lock, and behind a connection pooler.

use crate::recovery::DIE_AT_COMMIT;
use crate::support::{DATABASE, Fixture, PASSWORD, SCHEMA, TABLE, context, failure, skip, succeeded, with};
use formwork_plugin::{OperationErrorCode, PluginError};
use serde_json::json;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tokio_postgres::{NoTls, SimpleQueryMessage};

#[tokio::test(flavor = "multi_thread")]
async fn a_blocked_change_lets_readers_pass_and_succeeds_later() {
    let Some(mut fixture) = Fixture::new().await else { return };
    fixture.target["LockTimeoutSeconds"] = json!(1);
    let before = json!({ "database": fixture.database, "schema": "app", "name": "t", "columns": [] });
    let after = with(before.clone(), json!({ "columns": [{ "name": "note", "type": "text" }] }));
    let (id, _) = fixture.made(TABLE, before.clone()).await;
    let report = fixture.server.client(&fixture.database).await;
    report.batch_execute("BEGIN; TABLE app.t").await.unwrap();
    let application = async {
        fixture.until_waiting("ALTER TABLE", 1).await;
        // This queues behind the change, and the report ends only after it.
        fixture.sql("TABLE app.t").await;
        report.batch_execute("COMMIT").await.unwrap();
    };
    let (updated, ()) = tokio::join!(fixture.update(TABLE, &id, &before, &after), application);
    assert_eq!(succeeded(updated)["columns"], after["columns"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_stays_blocked_says_so() {
    let Some(mut fixture) = Fixture::new().await else { return };
    fixture.target["LockTimeoutSeconds"] = json!(1);
    let holder = fixture.server.client(&fixture.database).await;
    holder.batch_execute("BEGIN; CREATE SCHEMA s").await.unwrap();
    let schema = json!({ "database": fixture.database, "name": "s" });
    // On a slow machine the deadline may pass before the lock timeout does.
    let mut millis = 5_000;
    loop {
        let made = fixture.try_create(SCHEMA, schema.clone(), &context(millis)).await;
        let Err(PluginError::Unavailable { reason, .. }) = &made else { panic!("{made:?}") };
        if reason.contains("holds a lock") {
            break;
        }
        assert!(millis < 60_000, "{made:?}");
        millis *= 2;
    }
}

/// `PgBouncer` in transaction mode, with one server connection per database, on a socket beside the server's.
struct Bouncer {
    keeper: Child,
    port: u16,
}

impl Bouncer {
    /// Starts it, and points the fixture's target at it.
    async fn start(fixture: &mut Fixture, port: u16) -> Option<Self> {
        let program = ["/usr/sbin/pgbouncer", "/usr/bin/pgbouncer", "/usr/local/bin/pgbouncer"];
        let Some(program) = program.into_iter().find(|path| std::path::Path::new(path).is_file()) else {
            skip("PgBouncer is not installed");
            return None;
        };
        let directory = fixture.server.directory.display();
        let server = fixture.server.port;
        let base = format!("{directory}/bouncer{port}");
        std::fs::write(format!("{base}.users"), format!("\"admin\" \"{PASSWORD}\"\n")).unwrap();
        let settings = format!(
            "[databases]\n* = host={directory} port={server}\n[pgbouncer]\nlisten_addr =\nlisten_port = {port}\n\
             unix_socket_dir = {directory}\nauth_type = trust\nauth_file = {base}.users\npool_mode = transaction\n\
             default_pool_size = 1\n"
        );
        std::fs::write(format!("{base}.ini"), settings).unwrap();
        let mut keeper = Command::new("sh");
        keeper.args(["-c", r#""$0" "$1.ini" 2>"$1.log" </dev/null & read _; kill -KILL $!"#, program, &base]);
        keeper.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).process_group(0);
        let bouncer = Self { keeper: fixture.server.as_its_user(&mut keeper).spawn().unwrap(), port };
        for _ in 0..6000 {
            if tokio::net::UnixStream::connect(format!("{directory}/.s.PGSQL.{port}")).await.is_ok() {
                fixture.target["Port"] = json!(port);
                return Some(bouncer);
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        panic!("PgBouncer did not start: {:?}", std::fs::read_to_string(format!("{base}.log")));
    }

    /// Everything that an application's session would inherit from the pooled server connection.
    async fn session_state(&self, fixture: &Fixture) -> String {
        let mut config = tokio_postgres::Config::new();
        config.host_path(&fixture.server.directory).port(self.port).user("admin").dbname(&fixture.database);
        let (client, connection) = config.application_name("shop").connect(NoTls).await.unwrap();
        tokio::spawn(connection);
        let state = "SELECT concat_ws(' ', pg_backend_pid(), (SELECT count(*) FROM pg_prepared_statements), \
            (SELECT string_agg(name || '=' || setting, ' ' ORDER BY name) FROM pg_settings))";
        let text = |message| match message {
            SimpleQueryMessage::Row(row) => row.get(0).map(str::to_owned),
            _ => None,
        };
        client.simple_query(state).await.unwrap().into_iter().find_map(text).unwrap()
    }
}

impl Drop for Bouncer {
    fn drop(&mut self) {
        drop(self.keeper.stdin.take());
        drop(self.keeper.wait());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_stays_on_a_pooled_connection() {
    let Some(mut fixture) = Fixture::new().await else { return };
    fixture.target["Database"] = json!(fixture.database);
    let Some(bouncer) = Bouncer::start(&mut fixture, 1).await else { return };
    fixture.sql("CREATE TYPE app.mood AS ENUM ('ok')").await;
    let before = bouncer.session_state(&fixture).await;
    let table = json!({
        "database": fixture.database, "schema": "app", "name": "t",
        "columns": [{ "name": "a", "type": "varchar(3)" }, { "name": "b", "type": "mood" }],
    });
    let database = json!({ "name": "bounced", "template": "template0", "comment": "x" });
    let made = tokio::join!(fixture.made(TABLE, table), fixture.made(DATABASE, database));
    for (kind, (id, made)) in [(TABLE, made.0), (DATABASE, made.1)] {
        assert_eq!(fixture.seen(kind, &id, Some(&made)).await, made);
        assert!(fixture.list(kind, &[("database", &fixture.database)]).await.contains(&id.to_string()));
        succeeded(fixture.delete(kind, &id).await);
    }
    assert_eq!(bouncer.session_state(&fixture).await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pooler_does_not_hide_a_missing_database_or_a_lost_commit() {
    let Some(mut fixture) = Fixture::new().await else { return };
    let Some(_bouncer) = Bouncer::start(&mut fixture, 2).await else { return };
    let missing = fixture.create(SCHEMA, json!({ "database": "not bounced", "name": "s" })).await;
    assert_eq!(failure(&missing).0, OperationErrorCode::NotFound, "{missing:?}");
    fixture.sql(DIE_AT_COMMIT).await;
    let made = fixture
        .try_create(SCHEMA, json!({ "database": fixture.database, "name": "s" }), &context(120_000))
        .await;
    assert!(matches!(made, Err(PluginError::Lost { .. })), "{made:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn listing_a_database_does_not_keep_it_from_being_dropped_through_a_pooler() {
    let Some(mut fixture) = Fixture::new().await else { return };
    let Some(_bouncer) = Bouncer::start(&mut fixture, 3).await else { return };
    let (id, _) = fixture.made(DATABASE, json!({ "name": "listed", "template": "template0" })).await;
    let (contents, _) = crate::contents::contents(&fixture, (DATABASE, "listed"), &[]).await;
    assert_eq!(contents, formwork_plugin::Contents::of(0));
    succeeded(fixture.delete(DATABASE, &id).await);
}
