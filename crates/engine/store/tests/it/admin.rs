//! Backup, restore, key rotation and pruning, and the detection of incomplete copies.
#![expect(clippy::unwrap_used, reason = "tests")]

use crate::migration;
use crate::packing::{apply, used_bytes};
use formwork_core_model::{InstanceKey, Json, PlanHash};
use formwork_platform::PlatformDeletionRules;
use formwork_platform::pruning::{DELIVERY, FIRING, USAGE_EVENT};
use formwork_rig::TestPostgres;
use formwork_store::admin::{Access, AdminError, LaterAccess, Ledger, Prune, Pruned, verify};
use formwork_store::contract::given;
use formwork_store::{
    Begin, DomainTx, HistoryEntry, HistoryKey, Incomplete, InstanceRecord, NewObject, PostgresStore,
    Record as _, RestoreRecord, RestoreStage, RowSlot, SavedPlan, SqliteOptions, SqliteStore, Store,
    TakenOver, Unit, is_restored,
};
use rusqlite::types::Value;
use serde_json::json;
use std::collections::BTreeMap;
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::runtime::Runtime;

/// A directory for stores. The tests run outside the runtime, as an operator's commands do.
struct Place {
    runtime: Runtime,
    directory: tempfile::TempDir,
}

impl Place {
    fn new() -> Self {
        Self { runtime: Runtime::new().unwrap(), directory: tempfile::tempdir().unwrap() }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(format!("{name}.db"))
    }

    fn open(&self, name: &str) -> SqliteStore {
        SqliteStore::open(self.path(name), &SqliteOptions::default()).unwrap()
    }

    fn ledger(&self, name: &str) -> Ledger {
        Ledger::sqlite(&self.path(name), Access::Write).unwrap()
    }

    /// A store with a record in every table, and a running operation.
    fn filled(&self, name: &str) -> SqliteStore {
        let store = self.open(name);
        self.runtime.block_on(fill(&store));
        store
    }

    /// The records of a filled store, with its saved plan decrypted.
    fn readable(&self, name: &str) -> BTreeMap<String, Vec<Vec<Value>>> {
        let store = self.open(name);
        store.bind_to_key(&key(1));
        let saved = self.runtime.block_on(store.reader().saved_plan(&PlanHash([1; 32]))).unwrap().unwrap();
        let mut records = contents(&self.path(name));
        records.insert("saved_plans".to_owned(), vec![vec![Value::Text(format!("{saved:?}"))]]);
        records
    }

    fn backup(&self, name: &str) -> Vec<u8> {
        backup(Ledger::sqlite(&self.path(name), Access::Read).unwrap())
    }
}

fn backup(mut ledger: Ledger) -> Vec<u8> {
    let mut bytes = Vec::new();
    let written = ledger.backup(&mut bytes).unwrap();
    assert_eq!(verify(bytes.as_slice()).unwrap(), written);
    bytes
}

fn key(byte: u8) -> InstanceKey {
    InstanceKey::from_bytes([byte; 32])
}

async fn fill(store: &dyn Store) {
    apply(store, "old", 1_100, 3, &"old".repeat(4_000)).await;
    apply(store, "new", 1_100, 3, &"new".repeat(4_000)).await;
    let job = |tx: &mut dyn DomainTx| {
        let id = InstanceRecord::ID;
        let doc = json!({ "key_id": key(1).id() });
        tx.insert(NewObject { type_name: id.to_owned(), doc, ..given::object(id, None, None) })?;
        let doc = json!({ "$sealed": given::sealed("object") });
        let links = vec![given::link("of", id)];
        tx.insert(NewObject { doc, links, ..given::object("o", Some("proj"), Some("näme")) })?;
        Ok(Json::Null)
    };
    store.domain(None, Some(given::token(1)), Box::new(job)).await.unwrap();
    store.audit(given::audit("1", None)).await.unwrap();
    let slots = vec![("slot".into(), given::sealed("slot"))];
    let saved = SavedPlan {
        hash: PlanHash([1; 32]),
        project: "proj".into(),
        plan: given::plan(Vec::new()),
        slots: slots.clone(),
        request: json!({ "template": given::sealed("template") }),
        created_at: given::NOON,
    };
    store.save_plan(saved).await.unwrap();
    let guard = given::begun(store, Begin { slots, ..given::begin("running", &["t"]) }).await;
    let rows = vec![given::live("a", "t", &[]), given::live("b", "t", &["a"])];
    let row_slots =
        vec![RowSlot { row: "a".into(), slot: "slot".into(), sealed: Some(given::sealed("row")) }];
    store.commit(&guard, Unit { rows, row_slots, ..Unit::default() }).await.unwrap();
}

/// Every record of every table that the database has, whatever the backup thinks it has.
fn contents(path: &Path) -> BTreeMap<String, Vec<Vec<Value>>> {
    let database = rusqlite::Connection::open(path).unwrap();
    let all = |sql: &str| -> Vec<Vec<Value>> {
        let mut statement = database.prepare(sql).unwrap();
        let width = statement.column_count();
        let rows = statement.query_map([], |row| (0..width).map(|at| row.get(at)).collect());
        rows.unwrap().map(Result::unwrap).collect()
    };
    let names = all("SELECT name FROM sqlite_master WHERE type = 'table'").into_iter().flatten();
    let table = |name| {
        let Value::Text(name) = name else { panic!("{name:?}") };
        let records = all(&format!("SELECT * FROM {name} ORDER BY 1, 2"));
        (name, records)
    };
    names.map(table).collect()
}

#[test]
fn every_table_survives_a_trip_through_postgresql_and_a_bucket() {
    let place = Place::new();
    let _running = place.filled("first");
    let mut bytes = place.backup("first");
    if let Some(server) = TestPostgres::shared() {
        let url = server.fresh_database();
        let open = |access| Ledger::postgres(&url, access).unwrap();
        assert!(matches!(open(Access::Read).backup(Vec::new()), Err(AdminError::NoLedger)));
        open(Access::Write).restore(bytes.as_slice(), None).unwrap();
        assert!(matches!(open(Access::Write).restore(bytes.as_slice(), None), Err(AdminError::NotEmpty(_))));
        bytes = backup(open(Access::Read));
    }
    if let Some(machine) = crate::bucket::Machine::first() {
        machine.ledger(Access::Write).restore(bytes.as_slice(), None).unwrap();
        bytes = backup(machine.ledger(Access::Read));
    }
    assert_eq!(
        place.ledger("second").restore(bytes.as_slice(), None).unwrap().unfinished,
        [given::id("running")]
    );
    let mut after = contents(&place.path("second"));
    for (table, before) in contents(&place.path("first")) {
        assert!(!before.is_empty(), "`fill` leaves the table `{table}` empty");
        let after = after.remove(&table).unwrap();
        // A restore adds an audit record and its own, and marks the running operation and its lease.
        let changed = usize::from(matches!(table.as_str(), "operations" | "leases"));
        assert_eq!(before.iter().filter(|record| !after.contains(record)).count(), changed, "{table}");
        assert!(after.len() == before.len() + usize::from(table == "objects") || table == "audit", "{table}");
    }
    let store = place.open("second");
    place.runtime.block_on(async {
        let id = given::id("running");
        assert!(is_restored(&store.reader().operation(&id).await.unwrap().unwrap()));
        let record = store.reader().object(RestoreRecord::ID).await.unwrap().unwrap();
        assert_eq!(RestoreRecord::decode(record).unwrap().doc.stage, RestoreStage::Unpaused);
        let taken = store.take_over(&id, &"next".into(), None, given::LONG).await.unwrap();
        assert!(matches!(taken, TakenOver::Taken(_)), "{taken:?}");
    });
}

/// Lets an operation run each time that the backup writes.
struct Meanwhile<'a> {
    place: &'a Place,
    store: &'a dyn Store,
    bytes: Vec<u8>,
    operations: usize,
}

impl std::io::Write for Meanwhile<'_> {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.operations += 1;
        let id = format!("during{}", self.operations);
        self.place.runtime.block_on(given::settle(self.store, &id, "u", vec![given::live(&id, "u", &[])]));
        self.bytes.write(bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

#[test]
fn a_backup_is_one_snapshot_while_others_write() {
    let place = Place::new();
    let mut pairs: Vec<(Arc<dyn Store>, Ledger)> =
        vec![(Arc::new(place.open("live")), Ledger::sqlite(&place.path("live"), Access::Read).unwrap())];
    if let Some(server) = TestPostgres::shared() {
        let url = server.fresh_database();
        let store = place.runtime.block_on(PostgresStore::open(&url)).unwrap();
        pairs.push((Arc::new(store), Ledger::postgres(&url, Access::Read).unwrap()));
    }
    for (store, mut ledger) in pairs {
        // More than the backup buffers, in the table that it writes second.
        place.runtime.block_on(apply(&*store, "before", 1, 0, &"x".repeat(200_000)));
        let mut out = Meanwhile { place: &place, store: &*store, bytes: Vec::new(), operations: 0 };
        let tables = ledger.backup(&mut out).unwrap().tables;
        assert!(out.operations > 1);
        assert_eq!((tables["operations"], tables["plans"], tables["rows"]), (1, 1, 1));
    }
}

#[test]
fn a_damaged_backup_is_rejected_and_leaves_no_table() {
    let place = Place::new();
    drop(place.filled("first"));
    let bytes = place.backup("first");
    let mut text = String::new();
    flate2::read::GzDecoder::new(bytes.as_slice()).read_to_string(&mut text).unwrap();
    let compressed = |text: String| {
        let mut out = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        out.write_all(text.as_bytes()).unwrap();
        out.finish().unwrap()
    };
    let mut flipped = bytes.clone();
    flipped[bytes.len() / 2] ^= 1;
    let cut = [1, 20, bytes.len() / 2, bytes.len() - 9, bytes.len() - 1].map(|end| bytes[..end].to_vec());
    let edited = [text.replace("näme", "name"), text.replace("\"row_slots\"", "\"other\"")].map(compressed);
    for damaged in cut.into_iter().chain(edited).chain([flipped, [&bytes[..], b"x"].concat()]) {
        assert!(matches!(verify(damaged.as_slice()), Err(AdminError::Damaged(_))), "{} bytes", damaged.len());
        assert!(place.ledger("second").restore(damaged.as_slice(), None).is_err());
        assert_eq!(contents(&place.path("second")), BTreeMap::new());
    }
    for other in [Vec::new(), b"SQLite format 3\0".to_vec(), compressed("{}\n".to_owned())] {
        assert!(matches!(verify(other.as_slice()), Err(AdminError::NotABackup)));
    }
    let newer = compressed(text.replacen("\"format\":", "\"format\":9", 1));
    assert!(matches!(verify(newer.as_slice()), Err(AdminError::Newer(_))));
}

#[test]
fn a_ledger_of_format_3_is_backed_up_as_it_is_and_restored_whole() {
    let place = Place::new();
    let statements = migration::format_3("TEXT", " WITHOUT ROWID", "INTEGER PRIMARY KEY");
    rusqlite::Connection::open(place.path("old")).unwrap().execute_batch(&statements).unwrap();
    let before = contents(&place.path("old"));
    let bytes = place.backup("old");
    assert_eq!(contents(&place.path("old")), before);
    // Tables without records count as empty.
    drop(place.open("new"));
    assert_eq!(place.ledger("new").restore(bytes.as_slice(), None).unwrap().summary.header.format, 3);
    migration::migrate(&place.path("new"));
    place.runtime.block_on(migration::assert_whole(&place.open("new")));
}

#[test]
fn a_migration_with_another_key_changes_nothing() {
    let place = Place::new();
    drop(place.filled("store"));
    let migrated = place.readable("store");
    rusqlite::Connection::open(place.path("store")).unwrap().execute_batch(migration::BACK_TO_10).unwrap();
    let before = contents(&place.path("store"));
    let refused = place.ledger("store").migrate(&key(2), &migration::Unchanged);
    assert!(matches!(refused, Err(AdminError::OtherKey)), "{refused:?}");
    assert_eq!(contents(&place.path("store")), before);
    migration::migrate(&place.path("store"));
    assert_eq!(place.readable("store"), migrated);
}

#[test]
fn a_ledger_of_format_5_keeps_every_record_and_gets_the_newest_format() {
    let place = Place::new();
    drop(place.filled("store"));
    let mut before = place.readable("store");
    assert!(before["meta"].contains(&vec![Value::Text("format".into()), Value::Text("16".into())]));
    let older = &format!(
        "{}; DROP TABLE history; UPDATE meta SET value = '5' WHERE key = 'format'",
        migration::BACK_TO_10
    );
    rusqlite::Connection::open(place.path("store")).unwrap().execute_batch(older).unwrap();
    migration::migrate(&place.path("store"));
    let mut after = place.readable("store");
    // The history of each operation is marked as still to be built.
    let marks = after.remove("history").unwrap();
    assert!(
        !marks.is_empty() && marks.iter().all(|mark| format!("{mark:?}").contains("unindexed/")),
        "{marks:?}"
    );
    before.remove("history");
    // Only the history, which this test has dropped, used the blobs that are gone.
    let blobs = before.get_mut("blobs").unwrap();
    assert_eq!(blobs.len() - after["blobs"].len(), 4);
    blobs.retain(|blob| after["blobs"].contains(blob));
    assert_eq!(after, before);
}

#[test]
fn rotation_leaves_no_value_under_the_old_key() {
    let place = Place::new();
    drop(place.filled("first"));
    assert!(matches!(place.ledger("first").rotate_key(&key(1), &key(2)), Err(AdminError::Running(_))));
    let bytes = place.backup("first");
    let mut ledgers = vec![place.ledger("second")];
    ledgers.extend(
        TestPostgres::shared()
            .map(|server| Ledger::postgres(&server.fresh_database(), Access::Write).unwrap()),
    );
    for mut ledger in ledgers {
        ledger.restore(bytes.as_slice(), None).unwrap();
        assert!(matches!(ledger.rotate_key(&key(3), &key(2)), Err(AdminError::OtherKey)));
        assert_eq!(ledger.rotate_key(&key(1), &key(2)).unwrap(), 5);
        assert!(matches!(ledger.rotate_key(&key(2), &key(1)), Err(AdminError::UsedKey)));
        assert_eq!(ledger.rotate_key(&key(2), &key(3)).unwrap(), 5);
    }
    let all = format!("{:?}", contents(&place.path("second")));
    assert!([1, 2].iter().all(|old| !all.contains(&format!("v1.{}.", key(*old).id()))));
    let record = place.ledger("second").instance().unwrap().unwrap();
    let newest = key(3).inherit(&record.inheritance.unwrap()).unwrap();
    let slots = place.runtime.block_on(place.open("second").reader().row_slots(&"a".into())).unwrap();
    assert_eq!(newest.open(b"record", &slots[0].1).unwrap().expose(), b"row");
}

#[test]
fn rotation_covers_the_texts_in_the_history_and_none_of_its_values() {
    let place = Place::new();
    let keys = ["texts", "property"].map(|kind| HistoryKey::new(kind, "a", ""));
    let body = json!({ "value": given::sealed("history") });
    let history = keys.iter().map(|key| HistoryEntry::new(key.clone(), body.clone())).collect();
    let begin = Begin { history, ..given::begin("late", &["u"]) };
    place.runtime.block_on(given::begun(&place.filled("first"), begin));
    place.ledger("second").restore(place.backup("first").as_slice(), None).unwrap();
    place.ledger("second").rotate_key(&key(1), &key(2)).unwrap();

    let store = place.open("second");
    let is_unchanged = keys.map(|key| {
        place.runtime.block_on(store.reader().history_of(&given::id("late"), &key)).unwrap().unwrap() == body
    });
    assert_eq!(is_unchanged, [false, true]);
}

#[test]
fn a_restore_outdates_open_reviews_and_pruning_keeps_the_outcome_of_applied_ones() {
    let place = Place::new();
    let store = place.filled("first");
    let job = |tx: &mut dyn DomainTx| {
        for status in ["pending", "approved", "rejected", "applied"] {
            let doc =
                json!({ "status": status, "operation": (status == "applied").then(|| given::id("old")) });
            tx.insert(NewObject {
                type_name: "review".to_owned(),
                doc,
                ..given::object(status, Some("proj"), None)
            })?;
        }
        tx.insert(given::object("approved_request", Some("proj"), None))?;
        Ok(Json::Null)
    };
    place.runtime.block_on(store.domain(None, None, Box::new(job))).unwrap();
    let bytes = place.backup("first");
    let check = |mut ledger: Ledger, open: &dyn Fn() -> Arc<dyn Store>| {
        assert_eq!(ledger.restore(bytes.as_slice(), None).unwrap().outdated_reviews, 2);
        assert_eq!(ledger.prune(Prune::default(), &PlatformDeletionRules).unwrap().operations, 1);
        let store = open();
        let doc =
            |id: &str| place.runtime.block_on(store.reader().object(id)).unwrap().map(|object| object.doc);
        let statuses =
            ["pending", "approved", "rejected", "applied"].map(|id| doc(id).unwrap()["status"].take());
        assert_eq!(statuses, ["outdated", "outdated", "rejected", "applied"]);
        assert_eq!(doc("approved_request"), None);
        assert_eq!(doc("applied").unwrap()["pruned_operation"]["status"], "succeeded");
    };
    check(place.ledger("second"), &|| Arc::new(place.open("second")));
    if let Some(server) = TestPostgres::shared() {
        let url = server.fresh_database();
        let open =
            || -> Arc<dyn Store> { Arc::new(place.runtime.block_on(PostgresStore::open(&url)).unwrap()) };
        check(Ledger::postgres(&url, Access::Write).unwrap(), &open);
    }
}

#[test]
fn a_process_that_outlives_a_rotation_stores_nothing() {
    let place = Place::new();
    drop(place.filled("first"));
    let bytes = place.backup("first");
    place.ledger("second").restore(bytes.as_slice(), None).unwrap();
    let mut pairs: Vec<(Arc<dyn Store>, Ledger)> =
        vec![(Arc::new(place.open("second")), place.ledger("second"))];
    if let Some(server) = TestPostgres::shared() {
        let url = server.fresh_database();
        let mut ledger = Ledger::postgres(&url, Access::Write).unwrap();
        ledger.restore(bytes.as_slice(), None).unwrap();
        let store = place.runtime.block_on(PostgresStore::open(&url)).unwrap();
        pairs.push((Arc::new(store), ledger));
    }
    for (store, mut ledger) in pairs {
        store.bind_to_key(&key(1));
        place.runtime.block_on(store.audit(given::audit("before", None))).unwrap();
        ledger.rotate_key(&key(1), &key(2)).unwrap();
        place.runtime.block_on(async {
            let refusals = [
                format!("{:?}", store.audit(given::audit("after", None)).await),
                format!("{:?}", store.domain(None, None, Box::new(|_| Ok(Json::Null))).await),
                format!("{:?}", store.begin(given::begin("late", &["u"])).await),
                format!(
                    "{:?}",
                    store.take_over(&given::id("running"), &"late".into(), None, given::LONG).await
                ),
            ];
            assert!(refusals.iter().all(|refusal| refusal.contains("KeyRotated")), "{refusals:?}");
        });
    }
}

#[test]
fn pruning_deletes_history_with_its_blobs_and_no_state() {
    let place = Place::new();
    let store = place.filled("store");
    let path = place.path("store");
    let reader = store.reader();
    let before = contents(&path);
    let size = used_bytes(&path);
    let state = || {
        let stack = "s".into();
        let id = given::id("new");
        let all =
            async { (reader.rows(&stack).await, reader.plan(&id).await, reader.events(&id, 0, 9_999).await) };
        let (rows, plan, events) = place.runtime.block_on(all);
        (rows.unwrap(), plan.unwrap().unwrap(), events.unwrap())
    };
    let kept = state();
    let prune = |older_than_millis, dry_run| Prune { older_than_millis, dry_run, ..Prune::default() };
    let expected = Pruned { operations: 1, saved_plans: 1, ..Pruned::default() };
    assert_eq!(
        place.ledger("store").prune(prune(u64::MAX, false), &PlatformDeletionRules).unwrap(),
        Pruned::default()
    );
    assert_eq!(place.ledger("store").prune(prune(0, true), &PlatformDeletionRules).unwrap(), expected);
    assert_eq!(contents(&path), before);
    let bytes = place.backup("store");
    assert_eq!(place.ledger("store").prune(prune(0, false), &PlatformDeletionRules).unwrap(), expected);

    let after = contents(&path);
    assert!(!format!("{after:?}").contains("oldold") && !format!("{after:?}").contains("\"old\""));
    for table in ["rows", "row_slots", "row_refs", "row_objects", "objects", "leases", "slots"] {
        assert_eq!(after[table], before[table], "{table}");
    }
    assert!(state() == kept && used_bytes(&path) < size);
    let key = HistoryKey::new("test", "", "");
    let entries = place.runtime.block_on(reader.history(&key, None, 9)).unwrap();
    assert_eq!((entries.len(), after["history"].len(), &entries[0].body["of"]), (1, 1, &json!("new")));
    assert_eq!(place.runtime.block_on(reader.operations(&"s".into(), 9, 0)).unwrap().total, 1);
    if let Some(server) = TestPostgres::shared() {
        let mut ledger = Ledger::postgres(&server.fresh_database(), Access::Write).unwrap();
        ledger.restore(bytes.as_slice(), None).unwrap();
        let pruned =
            ledger.prune(Prune { audit: true, ..prune(3_600_000, false) }, &PlatformDeletionRules).unwrap();
        assert_eq!(pruned, Pruned { audit_records: 1, ..expected });
    }
}

#[test]
fn pruning_keeps_the_files_of_three_versions_and_a_backup_has_them() {
    use formwork_store::{FileVersions, StoredFile};
    let place = Place::new();
    let store = place.open("store");
    let project = "proj".into();
    let release = async |row: &str, present: &[&str], sent: &str| {
        let row = row.into();
        let versions =
            FileVersions::write_next(&*store.reader(), &project, &row, present, &[sent]).await.unwrap();
        let writes = StoredFile::writes(&key(1), &project, sent, sent.as_bytes());
        let job = move |tx: &mut dyn DomainTx| {
            writes.into_iter().chain([versions]).try_for_each(|write| write.apply(tx)).map(|()| Json::Null)
        };
        store.domain(None, None, Box::new(job)).await.unwrap();
    };
    place.runtime.block_on(async {
        apply(&store, "old", 1, 0, "value").await;
        let live = store.reader().rows(&"s".into()).await.unwrap().remove(0).id;
        release(live.as_str(), &[], "v1").await;
        for [present, sent] in [["v1", "v2"], ["v2", "v3"], ["v3", "failed"], ["v3", "v4"]] {
            release(live.as_str(), &[present], sent).await;
        }
        release("deleted", &[], "gone").await;
    });
    std::thread::sleep(std::time::Duration::from_millis(5));
    let pruned = |mut ledger: Ledger, older_than_millis, dry_run| {
        let prune = Prune { older_than_millis, dry_run, ..Prune::default() };
        ledger.prune(prune, &PlatformDeletionRules).unwrap().input_files
    };
    if let Some(server) = TestPostgres::shared() {
        let mut ledger = Ledger::postgres(&server.fresh_database(), Access::Write).unwrap();
        ledger.restore(place.backup("store").as_slice(), None).unwrap();
        assert_eq!(pruned(ledger, 0, false), 3);
    }
    assert_eq!(pruned(place.ledger("store"), 0, true), 3);
    assert_eq!(pruned(place.ledger("store"), u64::MAX, false), 2, "the history of `deleted` stays");
    assert_eq!(pruned(place.ledger("store"), 0, false), 1);

    place.ledger("restored").restore(place.backup("store").as_slice(), None).unwrap();
    let restored = place.open("restored");
    let reader = restored.reader();
    for (digest, is_kept) in [("v1", false), ("failed", false), ("v2", true), ("v3", true), ("v4", true)] {
        let content = place.runtime.block_on(StoredFile::open(&*reader, &key(1), &project, digest)).unwrap();
        assert_eq!(content.is_some_and(|content| content.expose() == digest.as_bytes()), is_kept, "{digest}");
    }
}

#[test]
fn pruning_usage_and_deliveries_keeps_what_is_pending_or_still_read() {
    let place = Place::new();
    let store = place.filled("store");
    let records = [
        ("gone_usage", "usage_event", "p", json!({})),
        (
            "guardrail",
            "guardrail",
            "guarded",
            json!({ "properties": { "guard": { "var": "runtime.usage.tokens_24h" } } }),
        ),
        ("summed_usage", "usage_event", "guarded", json!({})),
        ("run", "orchestration_run", "p", json!({ "properties": {}, "system": { "status": "sleeping" } })),
        ("usage_of_run", "usage_event", "p", json!({ "orchestration_run_id": "run" })),
        ("total", "usage_total", "p", json!({})),
        (
            "gone_delivery",
            "webhook_delivery",
            "p",
            json!({ "properties": {}, "system": { "status": "failed" } }),
        ),
        (
            "queued_delivery",
            "webhook_delivery",
            "p",
            json!({ "properties": {}, "system": { "status": "pending" } }),
        ),
        ("entry", "queue_entry", "", json!({ "kind": "delivery", "record": "queued_delivery", "due": 0 })),
        ("gone_firing", "trigger_firing", "p", json!({ "properties": { "status": "succeeded" } })),
        ("pending_firing", "trigger_firing", "p", json!({ "properties": { "status": "pending" } })),
        (
            "damaged_firing",
            "trigger_firing",
            "p",
            json!({ "properties": { "status": "pending" }, "sealed": 1 }),
        ),
        (
            "replayable",
            "trigger_firing",
            "p",
            json!({ "properties": { "status": "failed", "source": "webhook" } }),
        ),
    ];
    let stored = records.clone();
    let write = store.domain(
        None,
        None,
        Box::new(move |tx| {
            for (id, type_name, project, doc) in stored {
                let key = formwork_store::UniqueKey {
                    key: "record".to_owned(),
                    value: "queued_delivery".to_owned(),
                };
                let (keys, project) =
                    if project.is_empty() { (vec![key], None) } else { (Vec::new(), Some(project.into())) };
                let id = id.to_owned();
                let type_name = type_name.to_owned();
                tx.insert(NewObject { id, type_name, project, doc, keys, links: Vec::new() })?;
            }
            Ok(json!(null))
        }),
    );
    place.runtime.block_on(write).unwrap();
    std::thread::sleep(std::time::Duration::from_millis(5));
    let check = |mut ledger: Ledger| {
        let all = Prune { object_types: &[USAGE_EVENT, DELIVERY, FIRING], ..Prune::default() };
        let steps = [
            (Prune { older_than_millis: 3_600_000, ..all }, 0),
            (Prune::default(), 0),
            (Prune { dry_run: true, ..all }, 1),
            (all, 1),
            (all, 0),
        ];
        for (prune, count) in steps {
            let pruned = ledger.prune(prune, &PlatformDeletionRules).unwrap();
            assert_eq!(
                [USAGE_EVENT, DELIVERY, FIRING].map(|type_name| pruned.objects_of(type_name)),
                [count; 3],
                "{prune:?}"
            );
        }
    };
    if let Some(server) = TestPostgres::shared() {
        let mut ledger = Ledger::postgres(&server.fresh_database(), Access::Write).unwrap();
        ledger.restore(place.backup("store").as_slice(), None).unwrap();
        check(ledger);
    }
    check(place.ledger("store"));
    for (id, ..) in records {
        assert_eq!(
            place.runtime.block_on(store.reader().object(id)).unwrap().is_none(),
            id.starts_with("gone"),
            "{id}"
        );
    }
}

#[test]
fn a_copy_without_its_log_and_an_older_copy_are_reported() {
    let place = Place::new();
    let path = place.path("store");
    let copy = place.path("copy");
    let copy_file = |from: &Path, to: &Path| {
        // Closing the file in this process would drop the store's locks.
        assert!(std::process::Command::new("cp").args([from, to]).status().unwrap().success());
    };
    assert!(SqliteStore::check_files(&path, true).is_ok(), "nothing was stored yet");
    let store = place.open("store");
    // Enough for several checkpoints.
    for run in 0..6 {
        place.runtime.block_on(apply(&store, &format!("op{run}"), 1, 0, &run.to_string().repeat(2 << 20)));
        copy_file(&path, &copy);
        assert!(matches!(SqliteStore::check_files(&copy, false), Err(Incomplete::NoLog { .. })), "{run}");
    }
    assert!(std::fs::metadata(path.with_extension("db-wal")).unwrap().len() < 8 << 20);
    let whole = place.path("whole");
    rusqlite::Connection::open(&path).unwrap().execute("VACUUM INTO $1", [whole.to_str()]).unwrap();
    assert!(SqliteStore::check_files(&whole, true).is_ok(), "SQLite's own copy includes the log");
    drop(store);
    copy_file(&path, &copy);
    assert!(SqliteStore::check_files(&path, true).is_ok() && SqliteStore::check_files(&copy, true).is_ok());
    copy_file(&whole, &path);
    assert!(matches!(SqliteStore::check_files(&path, true), Err(Incomplete::Older { .. })));
    std::fs::write(&path, "").unwrap();
    assert!(matches!(SqliteStore::check_files(&path, true), Err(Incomplete::Missing { .. })));
}

#[test]
fn a_kill_during_a_checkpoint_does_not_make_the_file_seem_incomplete() {
    let place = Place::new();
    drop(place.filled("store"));
    rusqlite::Connection::open(place.path("store")).unwrap().pragma_update(None, "user_version", 99).unwrap();
    drop(place.open("store"));
    assert!(SqliteStore::check_files(&place.path("store"), true).is_ok());
}

#[test]
fn a_later_backup_only_takes_access_away() {
    let place = Place::new();
    let store = place.open("original");
    let set = |id: &'static str, type_name: &'static str, doc: Option<Json>| {
        let job = Box::new(move |tx: &mut dyn DomainTx| {
            tx.delete(id)?;
            if let Some(doc) = doc {
                let id = id.to_owned();
                let type_name = type_name.to_owned();
                tx.insert(NewObject {
                    id,
                    type_name,
                    project: None,
                    doc,
                    keys: Vec::new(),
                    links: Vec::new(),
                })?;
            }
            Ok(Json::Null)
        });
        place.runtime.block_on(store.domain(None, None, job)).unwrap();
    };
    let user = |role: &str, password: &str, policy: &str| json!({ "username": "ada", "role": role, "password": password, "policy_ids": [policy] });
    set("demoted", "user", Some(user("admin", "old", "a")));
    set("promoted", "user", Some(user("user", "old", "a")));
    set("left", "user", Some(user("user", "old", "a")));
    set("replaced", "token", Some(json!({ "digest": "old" })));
    set("rule", "sign_on_rule", Some(json!({})));
    let early = place.backup("original");
    set("demoted", "user", Some(user("user", "new", "b")));
    set("promoted", "user", Some(user("admin", "old", "a")));
    set("left", "user", None);
    set("replaced", "token", Some(json!({ "digest": "new" })));
    set("mark", "revoked_token", Some(json!({})));
    set("rule", "sign_on_rule", None);
    let later = LaterAccess::read(place.backup("original").as_slice()).unwrap();

    let done = place.ledger("copy").restore(early.as_slice(), Some(&later)).unwrap().revocations.unwrap();
    assert_eq!([done.revoked, done.changed], [["left", "replaced"], ["demoted (ada)", "rule"]]);
    let copy = place.open("copy");
    let doc = |id| place.runtime.block_on(copy.reader().object(id)).unwrap().map(|object| object.doc);
    assert_eq!(
        ["demoted", "promoted", "left", "replaced", "mark"].map(doc),
        [Some(user("user", "new", "a")), Some(user("user", "old", "a")), None, None, Some(json!({}))]
    );
}
