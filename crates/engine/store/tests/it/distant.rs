//! The round trips to a distant PostgreSQL, and what its one lock may hold up.
#![expect(clippy::unwrap_used, reason = "tests")]

use crate::postgres::{open, tamper};
use formwork_core_model::{Json, Row};
use formwork_rig::DistantPostgres;
use formwork_store::contract::given::{
    begin, begun, deleted, deleting, entry, event, live, object, row, seen, succeeded,
};
use formwork_store::{
    Begin, DomainJob, DomainTx, Obstacle, PostgresStore, SqliteOptions, SqliteStore, Store, StoreError, Unit,
};
use futures_util::future::{join_all, try_join_all};
use std::sync::mpsc;
use std::time::Duration;

/// Long enough that a busy machine still sends all of one round trip before its first answer arrives.
const LATENCY: Duration = Duration::from_millis(200);

async fn distant(latency: Duration) -> Option<(DistantPostgres, PostgresStore)> {
    let postgres =
        tokio::task::spawn_blocking(move || DistantPostgres::start(latency).unwrap()).await.unwrap()?;
    let store = open(&postgres.url("postgres")).await.unwrap();
    Some((postgres, store))
}

/// A live row with a text that is large enough to become a blob.
fn with_large_text(id: &str, stack: &str) -> Row {
    let mut row = live(id, stack, &[&format!("{stack}0")]);
    row.current.as_mut().unwrap().sent = Json::from(id.repeat(3_000)).into();
    row
}

/// Creates and deletes some rows in a stack of their own.
async fn create_and_delete(store: &dyn Store, stack: &str, count: u64) {
    let ids: Vec<String> = (0..count).map(|number| format!("{stack}{number}")).collect();
    let new_rows = ids.iter().map(|id| row(id, stack)).collect();
    let guard = begun(store, Begin { new_rows, ..begin(stack, &[stack]) }).await;
    let created: Vec<Row> = ids.iter().map(|id| with_large_text(id, stack)).collect();
    let going: Vec<Row> = created.iter().map(|row| deleting(row.clone(), stack)).collect();
    let gone = created.iter().cloned().map(deleted).collect();
    for (turn, rows) in (0..).zip([created, going, gone]) {
        let entries = (1..=count).map(|number| entry(stack, turn * count + number)).collect();
        let events = ids.iter().map(|id| event(stack, id)).collect();
        let finish = succeeded().filter(|_| turn == 2);
        store.commit(&guard, Unit { entries, rows, events, finish, ..Unit::default() }).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_round_trips_of_a_transaction_do_not_depend_on_its_rows() {
    let Some((postgres, store)) = distant(LATENCY).await else { return };
    store.bind_to_key(&crate::migration::key());
    for (stack, count) in [("one", 1), ("many", 50)] {
        let before = postgres.round_trips();
        create_and_delete(&store, stack, count).await;
        let round_trips = postgres.round_trips() - before;
        // Each of the four transactions reads once, and writes once.
        assert!((8..=10).contains(&round_trips), "{count} rows: {round_trips}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_round_trips_of_observations_do_not_depend_on_their_rows() {
    let Some((postgres, store)) = distant(LATENCY).await else { return };
    let ids: Vec<String> = (0..50).map(|number| format!("r{number}")).collect();
    let rows = ids.iter().map(|id| with_large_text(id, "r")).collect::<Vec<_>>();
    let observations =
        rows.iter().map(|row| seen(row.id.as_str(), row.generation.0, &format!("native-{}", row.id)));
    let observations = observations.collect();
    formwork_store::contract::given::settle(&store, "op", "r", rows).await;
    let before = postgres.round_trips();
    assert_eq!(store.observe(observations).await.unwrap(), ids.len());
    // The rows, their large texts, the search for those among the blobs, and the commit.
    assert!(postgres.round_trips() - before <= 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_costs_one_round_trip_which_simultaneous_reads_share() {
    let Some((postgres, store)) = distant(LATENCY).await else { return };
    let reader = store.reader();
    let ids: Vec<String> = (0..50).map(|number| format!("o{number}")).collect();
    let before = postgres.round_trips();
    for id in &ids[..5] {
        reader.object(id).await.unwrap();
    }
    assert!(postgres.round_trips() - before <= 6);
    let before = postgres.round_trips();
    try_join_all(ids.iter().map(|id| reader.object(id))).await.unwrap();
    assert!(postgres.round_trips() - before <= 3);
}

fn inserting(id: &'static str) -> DomainJob {
    Box::new(move |tx: &mut dyn DomainTx| tx.insert(object(id, None, None)).map(|_| Json::Null))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_that_fails_harms_no_other_job_of_its_round_trip() {
    let Some((postgres, store)) = distant(Duration::from_millis(20)).await else { return };
    tamper(&postgres.url("postgres"), "ALTER TABLE formwork.objects ADD CHECK (id NOT LIKE 'bad%')").await;
    let ids = ["bad1", "a", "bad2", "b", "bad3"];
    let written = join_all(ids.map(|id| store.domain(None, None, inserting(id)))).await;
    assert_eq!(written.iter().map(Result::is_ok).collect::<Vec<_>>(), [false, true, false, true, false]);
    assert!(store.domain(None, None, inserting("bad4")).await.is_err());

    let reader = store.reader();
    let read = join_all(["a", "b", "bad1", "\0", "a", "b"].map(|id| reader.object(id))).await;
    let found: Vec<_> = read.into_iter().map(|read| read.ok().map(|object| object.is_some())).collect();
    assert_eq!(found, [Some(true), Some(true), Some(false), None, Some(true), Some(true)]);
}

/// Calls `open_and_read` while a write of `store` holds the lock.
async fn while_locked(store: &dyn Store, open_and_read: impl Future<Output = Result<(), StoreError>>) {
    let (locked, is_locked) = tokio::sync::oneshot::channel();
    let (release, released) = mpsc::channel::<()>();
    let holding = Box::new(move |tx: &mut dyn DomainTx| {
        tx.now()?;
        locked.send(()).unwrap();
        released.recv().unwrap();
        Ok(Json::Null)
    });
    let (held, read) = tokio::join!(store.domain(None, None, holding), async {
        is_locked.await.unwrap();
        let read = open_and_read.await;
        release.send(()).unwrap();
        read
    });
    read.unwrap();
    held.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_opens_and_is_read_while_another_process_holds_the_lock() {
    let Some((postgres, store)) = distant(Duration::ZERO).await else { return };
    while_locked(&store, async {
        open(&postgres.url("postgres")).await?.reader().object("x").await.map(drop)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_locked_file_is_read_and_its_second_writer_names_the_lock() {
    let directory = tempfile::tempdir().unwrap();
    let options = SqliteOptions { busy_timeout: Duration::from_millis(10), ..SqliteOptions::default() };
    let open = || SqliteStore::open(directory.path().join("store"), &options);
    while_locked(&open().unwrap(), async {
        let second = open()?;
        let refused = second.domain(None, None, inserting("x")).await.unwrap_err();
        let message = Obstacle::behind(&refused).map(ToString::to_string);
        assert!(message.is_some_and(|message| message.contains("holds the lock")), "{refused:?}");
        second.reader().object("x").await.map(drop)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_time_of_a_slow_transaction_counts_against_no_lease() {
    let Some((postgres, store)) = distant(Duration::ZERO).await else { return };
    let earlier = begun(&store, begin("earlier", &["a"])).await;
    let slow = "CREATE FUNCTION formwork.slow() RETURNS trigger LANGUAGE plpgsql \
        AS 'BEGIN PERFORM pg_sleep(2.5); RETURN NEW; END'; \
        CREATE TRIGGER slow BEFORE INSERT ON formwork.plans FOR EACH ROW EXECUTE FUNCTION formwork.slow()";
    tamper(&postgres.url("postgres"), slow).await;
    let own = begun(&store, begin("own", &["b"])).await;
    for (stack, guard) in [("a", earlier), ("b", own)] {
        let holder = store.reader().lease(&stack.into()).await.unwrap().unwrap();
        assert!(holder.expires_at.since(guard.expires_at) >= 2_500, "{stack}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_counts_a_slow_transaction_against_no_lease_before_it_ends() {
    let Some((_postgres, store)) = distant(Duration::ZERO).await else { return };
    let guard = begun(&store, begin("earlier", &["a"])).await;
    while_locked(&store, async {
        tokio::time::sleep(Duration::from_millis(2_500)).await;
        let holder = store.reader().open_operations().await?.remove(0).holder.unwrap();
        assert!(holder.expires_at.since(guard.expires_at) >= 2_500);
        Ok(())
    })
    .await;
}
