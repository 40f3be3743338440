//! The ledger grows with what changes, and gives back exactly what it was given.
#![expect(clippy::unwrap_used, reason = "tests")]

use formwork_core_model::{
    Entry, Event, EventAction, EventSubject, JournalEntry, Outcome, Plan, Row, StepId, Stored, Timestamp,
};
use formwork_store::contract::given;
use formwork_store::{
    Begin, HistoryEntry, HistoryKey, MemOptions, MemStore, SqliteOptions, SqliteStore, Store, Unit,
};
use serde_json::json;
use std::path::Path;
use std::sync::Arc;

/// An operation that leaves `count` resources unchanged but for one, which gets `content`.
pub(crate) async fn apply(store: &dyn Store, id: &str, count: u32, changed: u32, content: &str) {
    let row = |step: u32| format!("row_{:016x}", u64::from(step).wrapping_mul(0x9e37_79b9_7f4a_7c15));
    let step = |at: u32| {
        let mut step = json!({
            "id": at, "row": { "existing": row(at) }, "stack": "s", "label": format!("r{at}"), "type_name": "type",
            "action": { "do": "no-op" }, "target": { "name": "", "revision": 0 }, "position": at, "cause": [],
        });
        if at == changed {
            step["action"]["do"] = "update".into();
            step["inputs"] = json!({ "p": { "content": content } });
            step["after"] = step["inputs"].clone();
        }
        serde_json::from_value(step).unwrap()
    };
    let plan = Plan { steps: (0..count).map(step).collect(), ..(*given::plan(Vec::new())).clone() };
    let body = serde_json::json!({ "of": id, "large": id.repeat(2_000) });
    let history =
        vec![HistoryEntry { repeats: true, ..HistoryEntry::new(HistoryKey::new("test", "", ""), body) }];
    let guard =
        given::begun(store, Begin { plan: Arc::new(plan), history, ..given::begin(id, &["s"]) }).await;
    let at = Timestamp(given::NOON.0 + i64::from(changed));
    let mut written: Row = given::live(&row(changed), "s", &[]);
    let object = written.current.as_mut().unwrap();
    object.sent = Stored::Plain(json!({ "content": content }));
    object.echo = object.sent.clone();
    let present = Outcome::Present { object: Box::new(object.clone()), deposes: false };
    let entry = |step: u32| {
        let outcome = if step == changed { present.clone() } else { Outcome::NoOp };
        let entry = Entry::Settled { step: StepId(step), kind: None, row: row(step).into(), outcome };
        JournalEntry { entry, at, ..given::entry(id, u64::from(step) + 1) }
    };
    let event = |step: u32| {
        let label = format!("r{step}").into();
        let type_name = "type".into();
        let subject = Some(EventSubject { row: row(step).into(), label, type_name, step: StepId(step) });
        let action = if step == changed { EventAction::Update } else { EventAction::NoOp };
        Event { subject, action, at, note: None, ..given::event(id, "") }
    };
    let entries = (0..count).map(entry).collect();
    let events = (0..count).map(event).collect();
    let unit = Unit { entries, events, rows: vec![written], finish: given::succeeded(), ..Unit::default() };
    store.commit(&guard, unit).await.unwrap();
}

/// The bytes of a SQLite store's pages that are in use.
pub(crate) fn used_bytes(path: &Path) -> i64 {
    let sql = "SELECT (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size";
    rusqlite::Connection::open(path).unwrap().query_row(sql, [], |row| row.get(0)).unwrap()
}

fn file() -> (tempfile::TempDir, std::path::PathBuf, SqliteStore) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("store.db");
    let store = SqliteStore::open(&path, &SqliteOptions::default()).unwrap();
    (directory, path, store)
}

#[tokio::test]
async fn packed_records_are_read_as_the_memory_store_has_them() {
    let (_directory, _, store) = file();
    let memory = MemStore::new(MemOptions::default());
    let large = "\"@1 ~2 $ one\"\n".repeat(6_000);
    for store in [&store as &dyn Store, &memory] {
        apply(store, "one", 1_200, 3, &large).await;
        apply(store, "two", 1_201, 700, "small").await;
    }
    let ours = store.reader();
    let theirs = memory.reader();
    assert_eq!(ours.logical_digest().await.unwrap(), theirs.logical_digest().await.unwrap());
    assert_eq!(ours.rows(&"s".into()).await.unwrap(), theirs.rows(&"s".into()).await.unwrap());
    for id in ["one", "two"].map(given::id) {
        assert_eq!(ours.plan(&id).await.unwrap(), theirs.plan(&id).await.unwrap());
        assert_eq!(ours.journal(&id).await.unwrap(), theirs.journal(&id).await.unwrap());
        for (after, limit) in [(0, 5_000), (0, 1), (2, 30), (650, 256), (1_199, 3), (1_890, 20), (2_401, 9)] {
            let page = ours.events(&id, after, limit).await.unwrap();
            assert_eq!(page, theirs.events(&id, after, limit).await.unwrap(), "{after}, {limit}");
        }
    }
    let outline = ours.plan_outline(&given::id("one")).await.unwrap().unwrap();
    assert_eq!(outline.steps[3].after.as_ref().unwrap().masked(), json!({ "content": "" }));
    assert_eq!(*store.event_signal().borrow(), 2_401);
}

#[tokio::test]
async fn an_operation_takes_little_space_for_unchanged_resources() {
    let (_directory, path, store) = file();
    apply(&store, "first", 2_000, 0, "0").await;
    let before = used_bytes(&path);
    for run in 1..=5 {
        apply(&store, &format!("op{run}"), 2_000 + run, run * 397, "changed").await;
    }
    // Written out, each would take 1.5 MB.
    let each = (used_bytes(&path) - before) / 5;
    assert!(each < 40_000, "{each} bytes");
}

#[tokio::test]
async fn a_large_value_is_stored_once() {
    let (_directory, path, store) = file();
    let before = used_bytes(&path);
    let large = "x".repeat(1_000_000);
    apply(&store, "one", 1, 0, &large).await;
    apply(&store, "two", 2, 1, &large).await;
    let grown = used_bytes(&path) - before;
    assert!((990_000..1_100_000).contains(&grown), "{grown} bytes");
}
