//! Deletes the blobs that no record refers to, without scanning the records under the write lock.
//!
//! A writer refers to an existing blob only after finding it by its hash. So a blob that seems unused is first retired:
//! its hash is replaced, and it can gain no reference. A second scan then finds those that gained one before that.
//! A retired blob that is still in use stays readable, and only is not shared with later records.
//!
//! A blob is a piece of text that several records share.

use super::{AdminError, Ledger};
use crate::sql::blobs::{PACKED, blobs_of};
use crate::sql::{SqlTables, params};
use formwork_store_core::backend::LeaseTables as _;
use std::collections::BTreeSet;

/// The number of blobs that one transaction retires or deletes.
const BATCH: usize = 500;

/// A retired blob's id, and its replacement hash. Ids are used again, so the hash shows that it is still the same blob.
type Retired = (u64, String);

impl Ledger {
    /// Deletes the unused blobs in short transactions.
    ///
    /// # Errors
    /// [`AdminError::BlobsKept`] if a record is too damaged to show which blobs it refers to; the store fails.
    pub(super) fn sweep_blobs(&mut self) -> Result<(), AdminError> {
        let unused = self.snapshot(|tables, _| tables.unused_blobs())?;
        let retired = self.retire(&Vec::from_iter(unused))?;
        self.delete_if_unused(retired)
    }

    /// Replaces the hashes of these blobs, so that no writer can find them.
    fn retire(&mut self, blobs: &[u64]) -> Result<Vec<Retired>, AdminError> {
        let mut retired = Vec::new();
        for batch in blobs.chunks(BATCH) {
            self.taking_turns(|tables| {
                let now = tables.now()?.0;
                for &id in batch {
                    let hash = format!("r{id}-{now}");
                    tables.execute("UPDATE blobs SET hash = $1 WHERE id = $2", params![&hash, id])?;
                    retired.push((id, hash));
                }
                Ok(())
            })?;
        }
        Ok(retired)
    }

    /// Scans the records again, and deletes the retired blobs to which still none refers.
    fn delete_if_unused(&mut self, mut retired: Vec<Retired>) -> Result<(), AdminError> {
        if retired.is_empty() {
            return Ok(());
        }
        let unused = self.snapshot(|tables, _| tables.unused_blobs())?;
        retired.retain(|(id, _)| unused.contains(id));
        for batch in retired.chunks(BATCH) {
            self.taking_turns(|tables| {
                batch.iter().try_for_each(|(id, hash)| {
                    tables.execute("DELETE FROM blobs WHERE id = $1 AND hash = $2", params![*id, hash])
                })
            })?;
        }
        Ok(())
    }
}

impl SqlTables<'_> {
    /// The ids of the blobs to which no record refers. Fails if a packed record is too damaged to tell.
    pub(super) fn unused_blobs(&mut self) -> Result<BTreeSet<u64>, AdminError> {
        let mut unused = BTreeSet::from_iter(self.all("SELECT id FROM blobs", &[], |row| row.number(0))?);
        for table in PACKED {
            if unused.is_empty() {
                break;
            }
            // Whatever is not plain JSON, so that a record whose first character is damaged is seen too.
            let sql = format!("SELECT body FROM {table} WHERE substr(body, 1, 1) NOT IN ('{{', '[')");
            let intact = self.all(&sql, &[], |row| {
                let Some(blobs) = blobs_of(row.text(0)?) else { return Ok(false) };
                for blob in blobs {
                    unused.remove(&blob);
                }
                Ok(true)
            })?;
            if intact.contains(&false) {
                return Err(AdminError::BlobsKept(table));
            }
        }
        Ok(unused)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::Access;
    use crate::sql::blobs::Sharing;
    use crate::{SqliteOptions, SqliteStore};

    /// A ledger with two unused blobs: 1 has the letter `a`, 2 has `b`.
    fn ledger(directory: &tempfile::TempDir) -> Ledger {
        let path = directory.path().join("store.db");
        drop(SqliteStore::open(&path, &SqliteOptions::default()).unwrap());
        let mut ledger = Ledger::sqlite(&path, Access::Write).unwrap();
        for letter in ["a", "b"] {
            packed(&mut ledger, letter);
        }
        ledger
    }

    fn packed(ledger: &mut Ledger, letter: &str) -> String {
        ledger
            .taking_turns(|tables| tables.pack("event", "1", &[letter.repeat(5_000)], Sharing::Values))
            .unwrap()
    }

    fn store(ledger: &mut Ledger, body: &str) {
        let sql = "INSERT INTO plans VALUES ($1, $1)";
        ledger.taking_turns(|tables| tables.execute(sql, params![body])).unwrap();
    }

    fn blobs(ledger: &mut Ledger) -> Vec<u64> {
        ledger
            .taking_turns(|tables| tables.all("SELECT id FROM blobs ORDER BY id", &[], |row| row.number(0)))
            .unwrap()
    }

    #[test]
    fn a_blob_that_gains_a_reference_after_the_first_scan_stays() {
        let directory = tempfile::tempdir().unwrap();
        let mut ledger = ledger(&directory);
        let before = packed(&mut ledger, "a");
        store(&mut ledger, &before);
        let retired = ledger.retire(&[1, 2]).unwrap();
        let after = packed(&mut ledger, "b");
        store(&mut ledger, &after);
        ledger.delete_if_unused(retired).unwrap();
        assert_eq!(blobs(&mut ledger), [1, 3]);
        for (body, letter) in [(before, "a"), (after, "b")] {
            let read: [String; 1] = ledger.taking_turns(|tables| tables.unpack("event", "1", &body)).unwrap();
            assert_eq!(read, [letter.repeat(5_000)]);
        }
    }

    #[test]
    fn a_new_blob_with_the_id_of_a_retired_one_stays() {
        let directory = tempfile::tempdir().unwrap();
        let mut ledger = ledger(&directory);
        let retired = ledger.retire(&[1, 2]).unwrap();
        ledger.sweep_blobs().unwrap();
        packed(&mut ledger, "c");
        ledger.delete_if_unused(retired).unwrap();
        assert_eq!(blobs(&mut ledger), [1]);
    }

    #[test]
    fn no_blob_is_deleted_while_the_header_of_a_record_is_damaged() {
        for (intact, damaged) in [("#", "!"), ("values", "valuez"), ("]}\n", "]\n")] {
            let directory = tempfile::tempdir().unwrap();
            let mut ledger = ledger(&directory);
            let body = packed(&mut ledger, "a").replacen(intact, damaged, 1);
            store(&mut ledger, &body);
            assert!(matches!(ledger.sweep_blobs(), Err(AdminError::BlobsKept("plans"))), "{body}");
            assert_eq!(blobs(&mut ledger), [1, 2]);
        }
    }

    #[test]
    fn the_scan_does_not_wait_for_a_writer() {
        let directory = tempfile::tempdir().unwrap();
        let mut ledger = ledger(&directory);
        let writer = rusqlite::Connection::open(directory.path().join("store.db")).unwrap();
        writer.execute_batch("BEGIN IMMEDIATE").unwrap();
        assert_eq!(ledger.snapshot(|tables, _| tables.unused_blobs()).unwrap(), BTreeSet::from([1, 2]));
    }
}
