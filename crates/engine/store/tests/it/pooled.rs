//! The store keeps the contract behind PgBouncer in transaction mode.
#![expect(clippy::unwrap_used, reason = "tests")]

use crate::postgres::{open, world_at};
use formwork_rig::{Bouncer, NetworkPostgres};
use formwork_store::contract::World;
use std::error::Error as _;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};

/// A server, and a pooler that has fewer server connections than one store has sessions.
fn shared() -> Option<&'static (NetworkPostgres, Bouncer)> {
    static SHARED: OnceLock<Option<(NetworkPostgres, Bouncer)>> = OnceLock::new();
    let start = || {
        let mut server = NetworkPostgres::create_copy()?;
        server.start().unwrap();
        server.bouncer("transaction").map(|bouncer| (server, bouncer))
    };
    let started = SHARED.get_or_init(start).as_ref();
    if started.is_none() {
        // Only the first test runs `start`, and each one needs a notice to be counted as skipped.
        eprintln!("skipped: there is no PostgreSQL behind PgBouncer");
    }
    started
}

fn address(bouncer: &Bouncer, database: &str) -> String {
    format!("host=127.0.0.1 port={} user=postgres dbname={database}", bouncer.port)
}

fn fresh_database() -> Option<String> {
    static DATABASES: AtomicU32 = AtomicU32::new(0);
    let (server, bouncer) = shared()?;
    let name = format!("case_{}", DATABASES.fetch_add(1, Ordering::SeqCst));
    server.execute("postgres", &format!("CREATE DATABASE {name}")).unwrap();
    Some(address(bouncer, &name))
}

async fn world() -> Option<Box<dyn World>> {
    Some(world_at(tokio::task::spawn_blocking(fresh_database).await.unwrap()?).await)
}

formwork_store::contract_suite!(world);

#[tokio::test(flavor = "multi_thread")]
async fn nothing_stays_in_the_poolers_sessions() {
    let Some(address) = fresh_database() else { return };
    drop(open(&address).await.unwrap());
    let clean = "DO $$ BEGIN ASSERT current_setting('search_path') <> 'formwork' \
        AND NOT EXISTS (SELECT FROM pg_prepared_statements); END $$";
    for _ in 0..2 {
        crate::postgres::tamper(&address, clean).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn statement_mode_is_rejected_at_the_start_with_the_reason() {
    let Some(bouncer) = shared().and_then(|(server, _)| server.bouncer("statement")) else { return };
    let error = open(&address(&bouncer, "postgres")).await.unwrap_err();
    let causes = std::iter::successors(error.source(), |&cause| cause.source());
    let said: Vec<_> = causes.map(ToString::to_string).collect();
    assert!(said.join(": ").contains("statement pooling mode"), "{said:?}");
}
