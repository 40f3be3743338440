//! A store that the first release wrote opens whole. Used by the tests of SQLite and of PostgreSQL.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use formwork_core_model::{InstanceKey, Json, OperationStatus, Row, StackId};
use formwork_store::admin::{Access, Ledger};
use formwork_store::backend::{StoreResult, Tables};
use formwork_store::contract::given;
use formwork_store::{
    Concealment, Conversion, HistoryKey, OwnedObject, PastRecord, Store, StoredFacts, StoredObject, UseFilter,
};
use std::path::Path;

const PROJECT: &str = "proj_TOI3AGmOlmoZPVga";
const FORMATION: &str = "form_paj7LsIUGWhRSCOH";
const FORMA: &str = "stk_789e86eabeb0987c27521b17";

/// Takes a SQLite store back to format 10, apart from the links that index stacks.
pub(crate) const BACK_TO_10: &str = "DROP TABLE stack_targets; ALTER TABLE rows DROP COLUMN targets; \
     UPDATE meta SET value = '10' WHERE key = 'format'";

/// A conversion that sees the records of stacks, all rows and the past, and changes none.
pub(crate) struct Unchanged;

impl Conversion for Unchanged {
    fn object_types(&self) -> Vec<&'static str> {
        vec![formwork_store::STACK_TYPE]
    }

    fn convert_object(&self, _: &mut dyn Tables, _: &InstanceKey, _: StoredObject) -> StoreResult<()> {
        Ok(())
    }

    fn concealment(&self, _: &InstanceKey, _: StoredFacts) -> Box<dyn Concealment> {
        Box::new(Self)
    }
}

impl Concealment for Unchanged {
    fn conceal_row(&mut self, _: &mut dyn Tables, _: &mut Row) -> StoreResult<bool> {
        Ok(false)
    }

    fn conceal_record(&mut self, _: PastRecord, _: &mut Json) -> bool {
        false
    }
}

pub(crate) fn key() -> InstanceKey {
    InstanceKey::from_bytes([1; 32])
}

/// Migrates the tables of a SQLite store.
pub(crate) fn migrate(path: &Path) {
    Ledger::sqlite(path, Access::Write).unwrap().migrate(&key(), &Unchanged).unwrap();
}

/// The statements that make the store, in a database's own spelling.
pub(crate) fn format_3(text: &str, clustered: &str, serial: &str) -> String {
    // The store's own key is not kept, so it has none.
    let statements = format!("{}DELETE FROM objects WHERE id = 'instance';", include_str!("format-3.sql"));
    statements.replace("{text}", text).replace("{clustered}", clustered).replace("{serial}", serial)
}

pub(crate) async fn assert_whole(store: &dyn Store) {
    store.bind_to_key(&key());
    let reader = store.reader();
    let dump = format_3("", "", "");
    let targets = format!("targets:{PROJECT}");
    for (stack, count) in [(FORMATION, 7), (FORMA, 4), (targets.as_str(), 1)] {
        let rows = reader.rows(&StackId::from(stack)).await.unwrap();
        assert_eq!(rows.len(), count, "{stack}");
        for row in rows {
            let written = serde_json::to_string(&row).unwrap().replace('\'', "''");
            let written = written.replace("\"annotations\":", "\"metadata\":");
            assert!(dump.contains(&written), "`{}` would be written back otherwise: {written}", row.label);
            let object = row.current.unwrap();
            let owned = OwnedObject { native_id: object.native_id, type_name: object.type_name };
            assert_eq!(reader.owners(&owned).await.unwrap(), [row.id]);
        }
    }
    assert_eq!(reader.inbound(&targets.as_str().into()).await.unwrap().len(), 4);
    assert_eq!(reader.row_slots(&"form_res_9nmxlE8u26GVzZAZ".into()).await.unwrap().len(), 1);
    assert_eq!(reader.object(FORMA).await.unwrap().unwrap().doc["label"], "site");
    let uses = reader.target_uses(&PROJECT.into(), UseFilter::Targets(vec!["here".into()])).await.unwrap();
    assert_eq!(uses.iter().filter(|used| used.label.as_deref() == Some("site")).count(), 3);

    for name in ["fixture", "site"] {
        let listed = reader.history(&HistoryKey::of_stack(&PROJECT.into(), name), None, 9).await.unwrap();
        assert_eq!(listed.len(), 1, "{name}");
    }
    let operations = reader.latest_operations(&PROJECT.into(), None, 9).await.unwrap();
    assert_eq!(operations.len(), 2);
    for (_, record) in operations {
        let record = record.unwrap();
        assert_eq!(record.status, OperationStatus::Succeeded);
        assert_eq!(reader.plan(&record.id).await.unwrap().unwrap().hash(), record.plan_hash);
        assert!(!reader.journal(&record.id).await.unwrap().is_empty());
        assert!(!reader.events(&record.id, 0, 100).await.unwrap().is_empty());
    }

    given::settle(store, "after", FORMA, vec![given::live("new", FORMA, &[])]).await;
    assert_eq!(reader.rows(&FORMA.into()).await.unwrap().len(), 5);
}
