//! Decides whether a new backup of a ledger has everything that an earlier backup has, and so may replace it.

use super::file::Reader;
use super::layout::{Record, Table};
use super::{AdminError, Ledger};
use crate::sql::SqlTables;
use crate::{InstanceRecord, Record as _, RestoreRecord};
use formwork_core_model::Timestamp;
use formwork_store_core::backend::{ObjectTables as _, StoreResult};
use std::io::Read;

/// The reason why replacing a backup may lose data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// It is the backup of another ledger.
    OtherLedger,
    /// It has changes that the ledger lacks, because one of the two comes from an earlier backup or copy.
    LaterChanges,
}

/// The identity of a ledger, and how far it has got.
#[derive(Debug, Default)]
pub(super) struct Lineage {
    /// When it got its first key. The key's id would not do: a rotation changes it, and two ledgers can share it.
    founded: Option<Timestamp>,
    restore: Option<RestoreRecord>,
    /// The number of its newest operation, which pruning keeps.
    operations: u64,
}

impl Lineage {
    pub(super) fn of_ledger(tables: &mut SqlTables<'_>) -> StoreResult<Self> {
        let newest = "SELECT COALESCE(MAX(number), 0) FROM operations";
        // Replacing the ledger with a backup is the remedy for a damaged record, so one must not prevent that.
        let restore = RestoreRecord::decode_found(tables.object(RestoreRecord::ID)?).unwrap_or_default();
        Ok(Self {
            founded: tables.object(InstanceRecord::ID)?.map(|object| object.created_at),
            restore: restore.map(|record| record.doc),
            operations: tables.number(newest, &[])?,
        })
    }

    /// Updates the lineage with one record of a backup.
    pub(super) fn note(&mut self, table: &Table, record: &Record) {
        let column = |name: &str| table.value(record, name);
        match (table.name.as_str(), column("id").as_str()) {
            ("operations", _) => {
                self.operations = self.operations.max(column("number").as_u64().unwrap_or(0));
            }
            ("objects", Some(InstanceRecord::ID)) => {
                self.founded = column("created_at").as_i64().map(Timestamp);
            }
            ("objects", Some(RestoreRecord::ID)) => {
                self.restore = column("doc").as_str().and_then(|doc| serde_json::from_str(doc).ok());
            }
            _ => {}
        }
    }

    /// Why this ledger may lack data that a backup, taken at `taken_at`, has; `None` if the ledger continues the
    /// backup.
    pub(super) fn loss(&self, backup: &Self, taken_at: Timestamp) -> Option<Loss> {
        if backup.founded.is_some() && backup.founded != self.founded {
            return Some(Loss::OtherLedger);
        }
        let restored_at = |lineage: &Self| lineage.restore.map(|restore| restore.restored_at);
        // The backup is an earlier state of this ledger if no restore lies between them, or if the ledger was restored
        // from this backup or a later one.
        let is_ancestor = restored_at(self) == restored_at(backup)
            || self.restore.is_some_and(|restore| taken_at <= restore.taken_at);
        (!is_ancestor || backup.operations > self.operations).then_some(Loss::LaterChanges)
    }
}

impl Ledger {
    /// Reads a backup, and returns why one of this ledger must not replace it, if there is a reason.
    ///
    /// # Errors
    /// There is no ledger, or the backup is damaged or cannot be read.
    pub fn loss_by_replacing(&mut self, backup: impl Read) -> Result<Option<Loss>, AdminError> {
        let mut earlier = Lineage::default();
        let summary = Reader::new(backup)?.records(|table, record| {
            if let Some((record, _)) = record {
                earlier.note(table, &record);
            }
            Ok(())
        })?;
        let own = self.snapshot(|tables, format| match format {
            0 => Err(AdminError::NoLedger),
            _ => Ok(Lineage::of_ledger(tables)?),
        })?;
        Ok(own.loss(&earlier, summary.header.created_at))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RestoreStage;

    fn lineage(founded: i64, restore: Option<(i64, i64)>, operations: u64) -> Lineage {
        let restore = restore.map(|(taken_at, restored_at)| RestoreRecord {
            taken_at: Timestamp(taken_at),
            restored_at: Timestamp(restored_at),
            stage: RestoreStage::Paused,
        });
        Lineage { founded: Some(Timestamp(founded)), restore, operations }
    }

    #[test]
    fn only_an_earlier_state_of_the_same_ledger_is_replaced() {
        let original = lineage(1, None, 5);
        let restored = lineage(1, Some((10, 20)), 5);
        for (ledger, backup, taken_at, loss) in [
            (&original, &lineage(1, None, 5), 10, None),
            (&original, &lineage(2, None, 0), 10, Some(Loss::OtherLedger)),
            (&original, &lineage(1, None, 6), 10, Some(Loss::LaterChanges)),
            (&original, &restored, 30, Some(Loss::LaterChanges)),
            (&restored, &original, 10, None),
            (&restored, &original, 11, Some(Loss::LaterChanges)),
            (&restored, &restored, 30, None),
        ] {
            assert_eq!(ledger.loss(backup, Timestamp(taken_at)), loss, "{ledger:?} {backup:?} {taken_at}");
        }
    }
}
