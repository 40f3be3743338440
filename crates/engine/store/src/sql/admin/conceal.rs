//! The part of a migration that rewrites the records of the past, so that they keep no copy of a secret, and no
//! setting of a target in the clear.
//!
//! Only a recovery checks the hash of an operation's plan. So the plan and the journal of an unfinished operation keep
//! their contents, and so do saved plans.

use super::AdminError;
use super::layout::{Record, Table, tables_of};
use super::migrate::unless_damaged;
use crate::sql::blobs::{OF_TARGET, Sharing, is_packed};
use crate::sql::schema::KNOWN_FORMAT;
use crate::sql::{SqlTables, encode, params};
use crate::{Concealment, PastRecord, StoredFacts};
use formwork_core_model::{Json, RowId};
use formwork_store_core::backend::StoreResult;

/// The tables with records of the past. The last column of each has the record.
const TABLES: [(&str, PastRecord); 6] = [
    ("plans", PastRecord::Plan),
    ("journal", PastRecord::Journal),
    ("history", PastRecord::History),
    ("events", PastRecord::Report),
    ("operations", PastRecord::Report),
    ("object_effects", PastRecord::Outcome),
];

/// The history entries with variables and with earlier values. Nothing in an old one says whether it is about a target.
const PRIVATE_HISTORY: [&str; 2] = ["about/", "property/"];

pub(super) fn read_facts(tables: &mut SqlTables<'_>) -> StoreResult<StoredFacts> {
    let mut facts = StoredFacts::default();
    let sql = "SELECT DISTINCT to_row FROM row_refs";
    facts.referred.extend(tables.all(sql, &[], |row| Ok(RowId::from(row.text(0)?)))?);
    // Only the operations of release 0.1.0 began without history entries.
    let sql = "SELECT o.id FROM history h JOIN operations o ON o.number = h.number \
               WHERE h.key LIKE 'unindexed/%' ORDER BY o.number";
    for id in tables.all(sql, &[], |row| Ok(row.text(0)?.to_owned()))? {
        let plan = tables.read_plan(&id, 0);
        unless_damaged(
            plan.map(|plan| facts.first_types.extend(plan.into_iter().flat_map(|plan| plan.types))),
        )?;
    }
    Ok(facts)
}

/// Rewrites the records of the past, and deletes the blobs that have their old texts.
pub(super) fn conceal_past(
    tables: &mut SqlTables<'_>,
    concealment: &mut dyn Concealment,
) -> Result<(), AdminError> {
    let sql = "SELECT id FROM operations WHERE finished_at IS NULL";
    let unfinished = tables.all(sql, &[], |row| Ok(Json::from(row.text(0)?)))?;
    let layout = tables_of(KNOWN_FORMAT)?;
    for (name, kind) in TABLES {
        let Some(table) = layout.iter().find(|table| table.name == name) else { continue };
        table.scan(tables, |tables, record| {
            let may_run =
                matches!(kind, PastRecord::Plan | PastRecord::Journal) && unfinished.contains(&record[0]);
            let conceal = |body: &mut Json| !may_run && concealment.conceal_record(kind, body);
            Ok(unless_damaged(rewrite(tables, table, record, conceal))?)
        })?;
    }
    let unused = match tables.unused_blobs() {
        // A damaged record may need any of them, and must not keep the store from opening.
        Err(AdminError::BlobsKept(_)) => return Ok(()),
        unused => unused?,
    };
    for blob in unused {
        tables.execute("DELETE FROM blobs WHERE id = $1", params![blob])?;
    }
    tables.new_blobs.clear();
    Ok(())
}

/// Stores a record again if `change` says that it has changed its JSON, or if it has something to encrypt.
fn rewrite(
    tables: &mut SqlTables<'_>,
    table: &Table,
    record: &Record,
    change: impl FnOnce(&mut Json) -> bool,
) -> StoreResult<()> {
    let (Some(column), Some(Json::String(stored))) = (table.columns.last(), record.last()) else {
        return Ok(());
    };
    let name = &table.name;
    let id = record[0].as_str().unwrap_or_default();
    let mut body: Json = tables.unpack(name, id, stored)?;
    let is_private = name == "history" && PRIVATE_HISTORY.iter().any(|kind| id.starts_with(kind));
    let has_target =
        matches!(name.as_str(), "plans" | "journal" | "history") && body.to_string().contains(OF_TARGET);
    if !change(&mut body) && !is_private && !has_target {
        return Ok(());
    }
    let text = if is_private {
        tables.pack(name, id, &body, Sharing::Private)?
    } else if is_packed(stored) {
        tables.pack(name, id, &body, Sharing::Whole(id))?
    } else if has_target {
        tables.pack(name, id, &body, Sharing::Values)?
    } else {
        encode(name, id, &body)?
    };
    table.set_text(tables, record, &column.name, &text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::{Access, Ledger};
    use crate::{SqliteOptions, SqliteStore};
    use formwork_core_model::Row;
    use formwork_store_core::backend::Tables;
    use serde_json::json;

    /// Removes the member `secret` from each record.
    struct WithoutSecret;

    impl Concealment for WithoutSecret {
        fn conceal_row(&mut self, _: &mut dyn Tables, _: &mut Row) -> StoreResult<bool> {
            Ok(false)
        }

        fn conceal_record(&mut self, _: PastRecord, record: &mut Json) -> bool {
            record.as_object_mut().is_some_and(|members| members.shift_remove("secret").is_some())
        }
    }

    #[test]
    fn a_packed_record_loses_only_its_secret_and_the_blob_of_that() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("store.db");
        drop(SqliteStore::open(&path, &SqliteOptions::default()).unwrap());
        let mut ledger = Ledger::sqlite(&path, Access::Write).unwrap();
        let public = json!({ "operation": "op_1", "id": 7, "text": "a".repeat(5_000) });
        let mut record = public.clone();
        record["secret"] = json!("canary".repeat(1_000));

        let checked = ledger.transaction(|tables, _| {
            for (id, sharing) in [("op_1", Sharing::Whole("op_1")), ("op_2", Sharing::Values)] {
                let body = tables.pack("plan", id, &record, sharing)?;
                tables.execute("INSERT INTO plans VALUES ($1, $2)", params![id, &body])?;
            }
            conceal_past(tables, &mut WithoutSecret)?;

            let bodies = tables.all("SELECT body FROM plans", &[], |row| Ok(row.text(0)?.to_owned()))?;
            assert_eq!(bodies.len(), 2);
            for body in bodies {
                assert_eq!(tables.unpack::<Json>("plan", "op", &body)?, public);
            }
            let copies = "SELECT id FROM blobs WHERE body LIKE '%canary%'";
            assert!(tables.all(copies, &[], |row| row.number(0))?.is_empty());
            assert!(tables.unused_blobs()?.is_empty());
            Ok(())
        });
        checked.unwrap();
    }
}
