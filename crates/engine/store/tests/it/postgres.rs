//! The store in PostgreSQL keeps the contract.
#![expect(clippy::unwrap_used, reason = "tests")]

use crate::migration;

use async_trait::async_trait;
use formwork_rig::{NetworkPostgres, TestPostgres};
use formwork_store::admin::{Access, Ledger};
use formwork_store::contract::World;
use formwork_store::{PostgresStore, Store, StoreError};
use std::sync::Arc;
use std::time::Duration;

struct Database {
    address: String,
    store: Arc<dyn Store>,
}

pub(crate) async fn open(address: &str) -> Result<PostgresStore, StoreError> {
    PostgresStore::open(address).await
}

/// The server is started where its waiting stops nobody.
async fn fresh_database() -> Option<String> {
    tokio::task::spawn_blocking(|| TestPostgres::shared().map(TestPostgres::fresh_database)).await.unwrap()
}

async fn world() -> Option<Box<dyn World>> {
    Some(world_at(fresh_database().await?).await)
}

pub(crate) async fn world_at(address: String) -> Box<dyn World> {
    let store = Arc::new(open(&address).await.unwrap());
    Box::new(Database { address, store })
}

#[async_trait]
impl World for Database {
    fn store(&self) -> Arc<dyn Store> {
        self.store.clone()
    }

    async fn reopen(&self) -> Arc<dyn Store> {
        Arc::new(open(&self.address).await.unwrap())
    }

    async fn pass(&self, millis: u64) {
        tokio::time::sleep(Duration::from_millis(millis)).await;
    }

    async fn damage_operation(&self, id: &str) -> bool {
        let damage = format!("UPDATE formwork.operations SET body = '{{half' WHERE id = '{id}'");
        tamper(&self.address, damage).await;
        true
    }
}

formwork_store::contract_suite!(world);

/// Runs statements beside the store.
pub(crate) async fn tamper(address: &str, statements: impl Into<String>) {
    let address = address.to_owned();
    let statements = statements.into();
    let run = move || {
        let mut client = postgres::Client::connect(&address, postgres::NoTls).unwrap();
        client.batch_execute(&statements).unwrap();
    };
    tokio::task::spawn_blocking(run).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn two_processes_can_make_the_schema_at_once() {
    let Some(address) = fresh_database().await else { return };
    let (first, second, third) = tokio::join!(open(&address), open(&address), open(&address));
    assert!(first.is_ok() && second.is_ok() && third.is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_of_format_3_opens_whole_and_gets_the_newest_format() {
    let Some(address) = fresh_database().await else { return };
    let dump = migration::format_3("TEXT COLLATE \"C\"", "", "BIGINT PRIMARY KEY");
    tamper(&address, format!("CREATE SCHEMA formwork; SET search_path TO formwork; {dump}")).await;
    assert!(matches!(open(&address).await, Err(StoreError::Unmigrated)));
    let url = address.clone();
    let migrate =
        move || Ledger::postgres(&url, Access::Write)?.migrate(&migration::key(), &migration::Unchanged);
    std::thread::spawn(migrate).join().unwrap().unwrap();
    migration::assert_whole(&open(&address).await.unwrap()).await;
    tamper(
        &address,
        "DO $$ BEGIN ASSERT (SELECT value FROM formwork.meta WHERE key = 'format') = '16'; END $$",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newer_format_is_refused() {
    let Some(address) = fresh_database().await else { return };
    drop(open(&address).await.unwrap());
    tamper(&address, "UPDATE formwork.meta SET value = '99' WHERE key = 'format'").await;
    assert!(matches!(open(&address).await, Err(StoreError::Newer { found: 99, .. })));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_is_unavailability_and_costs_no_request_afterwards() {
    let Some(mut server) = NetworkPostgres::create_copy() else { return };
    server.configure("host all all 127.0.0.1/32 trust", None, None).unwrap();
    server.start().unwrap();
    let store = open(&format!("postgres://postgres@127.0.0.1:{}/postgres", server.port())).await.unwrap();
    let requests = async || {
        let written = store.compact(formwork_core_model::Timestamp(0), 1).await.map(drop);
        [written, store.reader().object("x").await.map(drop), store.reader().object("x").await.map(drop)]
    };
    server.start().unwrap();
    requests().await.into_iter().for_each(Result::unwrap);
    server.stop();
    for result in requests().await {
        assert!(result.as_ref().is_err_and(StoreError::is_unavailable), "{result:?}");
    }
    server.start().unwrap();
    // Longer than a failure to connect is remembered.
    tokio::time::sleep(Duration::from_millis(250)).await;
    requests().await.into_iter().for_each(Result::unwrap);
    server.execute("postgres", "DROP TABLE formwork.objects").unwrap();
    assert!(!store.reader().object("x").await.unwrap_err().is_unavailable());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_role_needs_nothing_but_its_schema() {
    let Some(address) = fresh_database().await else { return };
    tamper(&address, "CREATE USER narrow").await;
    let narrow = format!("{address} user=narrow");
    let rejection =
        async || std::error::Error::source(&open(&narrow).await.unwrap_err()).unwrap().to_string();
    assert!(rejection().await.contains("CREATE SCHEMA formwork AUTHORIZATION"));
    tamper(&address, "CREATE SCHEMA formwork").await;
    assert!(rejection().await.contains("may not use the schema"));
    tamper(&address, "ALTER SCHEMA formwork OWNER TO narrow").await;
    open(&narrow).await.unwrap().compact(formwork_core_model::Timestamp(0), 1).await.unwrap();
}
