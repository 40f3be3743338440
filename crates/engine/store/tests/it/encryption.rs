//! A target's settings are never in the database in the clear, and readers get them as they were written.
#![expect(clippy::unwrap_used, reason = "tests")]

use crate::migration::Unchanged;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use flate2::read::{DeflateDecoder, GzDecoder};
use formwork_core_model::{
    Entry, InstanceKey, JournalEntry, Json, Outcome, Plan, PlanHash, Row, StepId, Stored,
};
use formwork_rig::TestPostgres;
use formwork_store::admin::{Access, Ledger};
use formwork_store::contract::given;
use formwork_store::{
    Begin, DomainTx, HistoryEntry, HistoryKey, InstanceRecord, NewObject, PostgresStore, Record as _,
    SavedPlan, SqliteOptions, SqliteStore, Store, StoreError, Unit,
};
use serde_json::json;
use std::io::Read as _;
use std::sync::Arc;
use tokio::runtime::Runtime;

const SETTING: &str = "sunshine-canary";
const OBJECTS: [&str; 6] = [
    "approval_requirements",
    "formation",
    "formation_revision",
    "host_check",
    "review_plan",
    "review_request",
];
/// Each operation with the action of its steps. The plan of the first is stored in chunks, and the last stays unfinished.
const OPERATIONS: [(&str, &str); 2] = [("finished", "no-op"), ("unfinished", "update")];

/// An empty database. The tests run outside the runtime, as an operator's commands do.
struct Database {
    runtime: Runtime,
    directory: tempfile::TempDir,
    url: Option<String>,
}

impl Database {
    fn new(url: Option<String>) -> Self {
        Self { runtime: Runtime::new().unwrap(), directory: tempfile::tempdir().unwrap(), url }
    }

    fn of_each_kind() -> Vec<Self> {
        let postgres = TestPostgres::shared().map(|server| Self::new(Some(server.fresh_database())));
        [Self::new(None)].into_iter().chain(postgres).collect()
    }

    fn open(&self, key: Option<&InstanceKey>) -> Box<dyn Store> {
        let store: Box<dyn Store> = match &self.url {
            Some(url) => Box::new(self.runtime.block_on(PostgresStore::open(url)).unwrap()),
            None => Box::new(
                SqliteStore::open(self.directory.path().join("db"), &SqliteOptions::default()).unwrap(),
            ),
        };
        if let Some(key) = key {
            store.bind_to_key(key);
        }
        store
    }

    fn ledger(&self) -> Ledger {
        match &self.url {
            Some(url) => Ledger::postgres(url, Access::Write).unwrap(),
            None => Ledger::sqlite(&self.directory.path().join("db"), Access::Write).unwrap(),
        }
    }

    fn execute(&self, sql: &str) {
        match &self.url {
            Some(url) => {
                let mut client = postgres::Client::connect(url, postgres::NoTls).unwrap();
                client.batch_execute(&format!("SET search_path TO formwork; {sql}")).unwrap();
            }
            None => rusqlite::Connection::open(self.directory.path().join("db"))
                .unwrap()
                .execute_batch(sql)
                .unwrap(),
        }
    }

    fn fill(&self, key: Option<&InstanceKey>) {
        let store = self.open(key);
        self.runtime.block_on(fill(&*store));
    }

    fn assert_whole(&self, key: &InstanceKey) {
        let store = self.open(Some(key));
        self.runtime.block_on(assert_whole(&*store));
    }

    fn backup(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.ledger().backup(&mut bytes).unwrap();
        bytes
    }

    /// The text of all tables, with their chunks inflated.
    fn text(&self) -> String {
        let mut text = String::new();
        GzDecoder::new(self.backup().as_slice()).read_to_string(&mut text).unwrap();
        let chunks: Vec<_> = text.split('"').filter_map(|value| BASE64_STANDARD.decode(value).ok()).collect();
        for chunk in chunks {
            DeflateDecoder::new(chunk.as_slice()).read_to_string(&mut text).ok();
        }
        text
    }
}

fn key(byte: u8) -> InstanceKey {
    InstanceKey::from_bytes([byte; 32])
}

fn properties() -> Stored {
    let config =
        json!({ "motto": SETTING, "nested": [{ "type_name": "other", "large": SETTING.repeat(5_000) }] });
    Stored::Plain(json!({ "namespace": "A", "config": config }))
}

fn target() -> Row {
    let mut row = Row { type_name: "target".into(), ..given::live("here", "s", &[]) };
    let object = row.current.as_mut().unwrap();
    object.type_name = "target".into();
    object.sent = properties();
    row
}

fn plan(action: &str) -> Arc<Plan> {
    let step = |id: u32, type_name: &str, properties: Stored| {
        let step = json!({
            "id": id, "row": { "new": id }, "stack": "s", "label": "here", "type_name": type_name, "action": { "do": action },
            "before": properties, "after": properties, "target": { "name": "", "revision": 0 }, "cause": [],
        });
        serde_json::from_value(step).unwrap()
    };
    let ordinary = Stored::Plain(json!({ "config": format!("ordinary {action}!") }));
    Arc::new(Plan {
        steps: vec![step(0, "target", properties()), step(1, "type", ordinary)],
        ..(*given::plan(Vec::new())).clone()
    })
}

fn entry(operation: &str) -> JournalEntry {
    let outcome = Outcome::Present { object: Box::new(target().current.unwrap()), deposes: false };
    let entry = Entry::Settled { step: StepId(0), kind: None, row: "here".into(), outcome };
    JournalEntry { entry, ..given::entry(operation, 1) }
}

fn history() -> Vec<HistoryEntry> {
    let entry = |kind, body| HistoryEntry::new(HistoryKey::new(kind, "s", ""), body);
    vec![
        HistoryEntry { is_private: true, ..entry("about", json!({ "variables": { "motto": SETTING } })) },
        HistoryEntry { is_private: true, ..entry("property", json!({ "before": properties() })) },
        entry("earlier", json!({ "rows": [target()] })),
    ]
}

fn document() -> Json {
    json!({ "name": "shop", "stacks": {}, "anything": [SETTING] })
}

async fn fill(store: &dyn Store) {
    let job = |tx: &mut dyn DomainTx| {
        InstanceRecord { key_id: key(1).id().to_string(), inheritance: None }.insert(
            tx,
            InstanceRecord::ID,
            None,
        )?;
        for name in OBJECTS {
            tx.insert(NewObject {
                type_name: name.to_owned(),
                doc: document(),
                ..given::object(name, None, None)
            })?;
        }
        Ok(Json::Null)
    };
    store.domain(None, None, Box::new(job)).await.unwrap();
    let saved = SavedPlan {
        hash: PlanHash([1; 32]),
        project: "proj".into(),
        plan: plan("update"),
        slots: Vec::new(),
        request: document(),
        created_at: given::NOON,
    };
    store.save_plan(saved).await.unwrap();
    for (id, action) in OPERATIONS {
        let guard =
            given::begun(store, Begin { plan: plan(action), history: history(), ..given::begin(id, &["s"]) })
                .await;
        let (rows, finish) =
            if id == "finished" { (vec![target()], given::succeeded()) } else { (Vec::new(), None) };
        store
            .commit(&guard, Unit { entries: vec![entry(id)], rows, finish, ..Unit::default() })
            .await
            .unwrap();
    }
}

async fn assert_whole(store: &dyn Store) {
    let reader = store.reader();
    assert_eq!(reader.rows(&"s".into()).await.unwrap()[0].current, target().current);
    for (name, action) in OPERATIONS {
        let id = given::id(name);
        assert_eq!(reader.plan(&id).await.unwrap().unwrap().hash(), plan(action).hash());
        assert_eq!(reader.plan_outline(&id).await.unwrap().unwrap().steps.len(), 2);
        assert_eq!(reader.journal(&id).await.unwrap().last(), Some(&entry(name)));
        for entry in history() {
            assert_eq!(reader.history_of(&id, &entry.key).await.unwrap(), Some(entry.body));
        }
    }
    let saved = reader.saved_plan(&PlanHash([1; 32])).await.unwrap().unwrap();
    assert_eq!((saved.plan.hash(), saved.request), (plan("update").hash(), document()));
    for name in OBJECTS {
        assert_eq!(reader.object(name).await.unwrap().unwrap().doc, document());
    }
}

#[test]
fn settings_are_stored_encrypted_and_other_properties_are_not() {
    for database in Database::of_each_kind() {
        database.fill(Some(&key(1)));
        let text = database.text();
        assert!(!text.contains(SETTING));
        assert!(text.contains("ordinary no-op") && text.contains("ordinary update"));
        database.assert_whole(&key(1));
    }
}

#[test]
fn an_unchanged_target_adds_no_blob_to_a_later_plan() {
    let database = Database::new(None);
    let store = database.open(Some(&key(1)));
    let blobs = ["first", "second"].map(|id| {
        database
            .runtime
            .block_on(given::begun(&*store, Begin { plan: plan("no-op"), ..given::begin(id, &[id]) }));
        database.ledger().backup(Vec::new()).unwrap().tables["blobs"]
    });
    assert_eq!(blobs, [2, 2]);
}

#[test]
fn the_migration_encrypts_the_settings_of_saved_plans_and_unfinished_operations_too() {
    for database in Database::of_each_kind() {
        database.fill(None);
        database.execute("UPDATE meta SET value = '11' WHERE key = 'format'");
        assert!(database.text().contains(SETTING));
        database.ledger().migrate(&key(1), &Unchanged).unwrap();
        assert!(!database.text().contains(SETTING));
        database.assert_whole(&key(1));
    }
}

#[test]
fn after_a_restore_and_two_rotations_only_the_newest_key_opens_the_settings() {
    let original = Database::new(None);
    original.fill(Some(&key(1)));
    for database in Database::of_each_kind() {
        database.ledger().restore(original.backup().as_slice(), None).unwrap();
        for byte in [1, 2] {
            database.ledger().rotate_key(&key(byte), &key(byte + 1)).unwrap();
            assert!(!database.text().contains(&format!("v1.{}.", key(byte).id())));
        }
        let inheritance = database.ledger().instance().unwrap().unwrap().inheritance.unwrap();
        database.assert_whole(&key(3).inherit(&inheritance).unwrap());
        let stale = database.open(Some(&key(1)));
        let row = database.runtime.block_on(stale.reader().row(&"here".into()));
        assert!(matches!(row, Err(StoreError::Unreadable { .. })), "{row:?}");
    }
}

#[test]
fn without_the_key_an_encrypted_record_is_an_error_and_not_an_empty_one() {
    let database = Database::new(None);
    database.fill(Some(&key(1)));
    let store = database.open(None);
    let object = database.runtime.block_on(store.reader().object("approval_requirements")).unwrap().unwrap();
    assert_eq!(object.doc["stacks"], json!({}));
    assert!(object.decode::<Json>().is_err());
}
