//! The ledger's rows in SQL.
//!
//! The trait [`RowTables`] documents each query.

use super::blobs::{Sharing, is_packed};
use super::{SqlRow, SqlTables, decode, encode, params, slot};
use crate::{OwnedObject, Referrer, TypeAtTarget};
use formwork_core_model::{OperationId, Row, RowId, Sealed, SlotId, StackId};
use formwork_store_core::backend::{RowHead, RowPlacement, RowTables, StoreResult, is_going};
use std::thread;

/// A row's id and stored text.
fn stored(found: &dyn SqlRow) -> StoreResult<(String, String)> {
    Ok((found.text(0)?.to_owned(), found.text(1)?.to_owned()))
}

/// From how many rows on it pays to have a second thread read half of them.
const WORTH_A_THREAD: usize = 1_000;

/// Rows from their ids and texts, in their order. That is the longest part of planning a large stack.
fn decode_rows(texts: &[(String, String)]) -> StoreResult<Vec<Row>> {
    let decode_into = |mut rows: Vec<Row>, texts: &[(String, String)]| -> StoreResult<Vec<Row>> {
        for (id, text) in texts {
            rows.push(decode("row", id, text)?);
        }
        Ok(rows)
    };
    let rows = Vec::with_capacity(texts.len());
    if texts.len() < WORTH_A_THREAD {
        return decode_into(rows, texts);
    }
    let (first, second) = texts.split_at(texts.len() / 2);
    thread::scope(|scope| {
        let helper = thread::Builder::new().name("store-decoder".to_owned());
        let helper = helper.spawn_scoped(scope, || decode_into(Vec::with_capacity(second.len()), second));
        let mut rows = decode_into(rows, first)?;
        let Ok(helper) = helper else { return decode_into(rows, second) };
        rows.extend(helper.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?);
        Ok(rows)
    })
}

/// Reads the columns of a row that need no decoding of its body.
fn head(found: &dyn SqlRow) -> StoreResult<RowHead> {
    Ok(RowHead {
        id: found.text(0)?.into(),
        stack: found.text(1)?.into(),
        label: found.text(2)?.into(),
        position: u32::try_from(found.number(3)?).unwrap_or(u32::MAX),
        revision: found.number(4)?,
        going: found.flag(5)?,
        refers: found.flag(6)?,
        targets: serde_json::from_str(found.text(7)?).unwrap_or_default(),
    })
}

impl SqlTables<'_> {
    /// Rows from their ids and stored texts, in their order.
    pub(super) fn unpack_rows(&mut self, texts: &[(String, String)]) -> StoreResult<Vec<Row>> {
        if !texts.iter().any(|(_, body)| is_packed(body)) {
            return decode_rows(texts);
        }
        self.expect_blobs(texts.iter().map(|(_, body)| body.as_str()), usize::MAX);
        let mut rows = Vec::with_capacity(texts.len());
        for run in texts.chunk_by(|(_, first), (_, second)| !is_packed(first) && !is_packed(second)) {
            match run {
                [(id, body)] => rows.push(self.unpack("row", id, body)?),
                plain => rows.extend(decode_rows(plain)?),
            }
        }
        Ok(rows)
    }

    /// Runs an `INSERT` or `UPDATE` that takes a row's columns, with the id last. The stack and the position come first,
    /// unless they are kept.
    fn put_row(&mut self, sql: &str, row: &Row, placement: RowPlacement) -> StoreResult<()> {
        let id = row.id.as_str();
        let body = self.pack("row", id, row, Sharing::Known)?;
        let targets = encode("row", id, &TypeAtTarget::of_row(row))?;
        let columns = params![
            row.stack.as_str(),
            u64::from(row.position),
            row.label.as_str(),
            row.revision,
            row.is_live(),
            is_going(row),
            !row.references.is_empty(),
            &body,
            &targets,
            id,
        ];
        self.execute(sql, if placement == RowPlacement::Kept { &columns[2..] } else { columns })
    }
}

impl RowTables for SqlTables<'_> {
    fn row(&mut self, id: &RowId) -> StoreResult<Option<Row>> {
        let found = self.one("SELECT id, body FROM rows WHERE id = $1", params![id.as_str()], stored)?;
        found.map(|(id, body)| self.unpack("row", &id, &body)).transpose()
    }

    fn rows(&mut self, stack: &StackId) -> StoreResult<Vec<Row>> {
        let texts = self.all(
            "SELECT id, body FROM rows WHERE stack = $1 ORDER BY position, id",
            params![stack.as_str()],
            stored,
        )?;
        self.unpack_rows(&texts)
    }

    fn row_head(&mut self, id: &RowId) -> StoreResult<Option<RowHead>> {
        self.one(
            "SELECT id, stack, label, position, revision, going, refers, targets FROM rows WHERE id = $1",
            params![id.as_str()],
            head,
        )
    }

    fn row_heads(&mut self, stack: &StackId) -> StoreResult<Vec<RowHead>> {
        self.all(
            "SELECT id, stack, label, position, revision, going, refers, targets FROM rows WHERE stack = $1",
            params![stack.as_str()],
            head,
        )
    }

    fn insert_row(&mut self, row: &Row) -> StoreResult<()> {
        self.put_row(
            "INSERT INTO rows (stack, position, label, revision, live, going, refers, body, targets, id) \
             VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10)",
            row,
            RowPlacement::Moved,
        )
    }

    fn update_row(&mut self, row: &Row, placement: RowPlacement) -> StoreResult<()> {
        let sql = match placement {
            // SQLite writes an index again whose columns are named here, whatever their values are.
            RowPlacement::Kept => {
                "UPDATE rows SET label = $1, revision = $2, live = $3, going = $4, refers = $5, \
                 body = $6, targets = $7 WHERE id = $8"
            }
            RowPlacement::Moved => {
                "UPDATE rows SET stack = $1, position = $2, label = $3, revision = $4, live = $5, \
                 going = $6, refers = $7, body = $8, targets = $9 WHERE id = $10"
            }
        };
        self.put_row(sql, row, placement)
    }

    fn set_references(&mut self, from: &RowId, to: &[RowId]) -> StoreResult<()> {
        self.execute("DELETE FROM row_refs WHERE from_row = $1", params![from.as_str()])?;
        for to in to {
            self.execute(
                "INSERT INTO row_refs (from_row, to_row) VALUES ($1, $2)",
                params![from.as_str(), to.as_str()],
            )?;
        }
        Ok(())
    }

    fn references(&mut self, from: &RowId) -> StoreResult<Vec<RowId>> {
        self.texts("SELECT to_row FROM row_refs WHERE from_row = $1 ORDER BY to_row", params![from.as_str()])
    }

    /// `(referrer, referred)` for each live row of another stack that refers to a row of this one.
    fn inbound(&mut self, stack: &StackId) -> StoreResult<Vec<(RowId, RowId)>> {
        self.all(
            "SELECT f.from_row, f.to_row FROM rows t JOIN row_refs f ON f.to_row = t.id \
             JOIN rows s ON s.id = f.from_row WHERE t.stack = $1 AND s.stack <> $1 AND s.live = 1 \
             ORDER BY f.from_row, f.to_row",
            params![stack.as_str()],
            |found| Ok((found.text(0)?.into(), found.text(1)?.into())),
        )
    }

    /// Up to `most` live rows that refer to `row`, apart from those in its own stack and in stacks that `operation`
    /// holds.
    fn foreign_referrers(
        &mut self,
        row: &Row,
        operation: &OperationId,
        most: usize,
    ) -> StoreResult<Vec<Referrer>> {
        self.all(
            "SELECT s.stack, s.label, s.id FROM row_refs f JOIN rows s ON s.id = f.from_row \
             WHERE f.to_row = $1 AND s.stack <> $2 AND s.live = 1 \
             AND NOT EXISTS (SELECT 1 FROM leases l WHERE l.stack = s.stack AND l.operation = $3) \
             ORDER BY s.stack, s.label, s.id LIMIT $4",
            params![row.id.as_str(), row.stack.as_str(), operation.as_str(), most],
            |found| {
                let stack = found.text(0)?.into();
                let label = found.text(1)?.into();
                Ok(Referrer { stack, label, row: found.text(2)?.into() })
            },
        )
    }

    /// The provider objects under which a row is indexed.
    fn objects_of(&mut self, row: &RowId) -> StoreResult<Vec<OwnedObject>> {
        self.all(
            "SELECT native_id, type FROM row_objects WHERE row_id = $1 ORDER BY native_id, type",
            params![row.as_str()],
            |found| Ok(OwnedObject { native_id: found.text(0)?.into(), type_name: found.text(1)?.into() }),
        )
    }

    fn set_objects(&mut self, row: &RowId, objects: &[OwnedObject]) -> StoreResult<()> {
        self.execute("DELETE FROM row_objects WHERE row_id = $1", params![row.as_str()])?;
        for object in objects {
            self.execute(
                "INSERT INTO row_objects (row_id, native_id, type) VALUES ($1, $2, $3)",
                params![row.as_str(), object.native_id.as_str(), object.type_name.as_str()],
            )?;
        }
        Ok(())
    }

    /// The rows that are indexed under a provider object.
    fn owners(&mut self, object: &OwnedObject) -> StoreResult<Vec<RowId>> {
        let sql = "SELECT row_id FROM row_objects WHERE native_id = $1 AND type = $2 ORDER BY row_id";
        self.texts(sql, params![object.native_id.as_str(), object.type_name.as_str()])
    }

    fn row_slots(&mut self, row: &RowId) -> StoreResult<Vec<(SlotId, Sealed)>> {
        self.all(
            "SELECT slot, sealed FROM row_slots WHERE row_id = $1 ORDER BY slot",
            params![row.as_str()],
            slot,
        )
    }

    fn put_row_slot(&mut self, row: &RowId, id: &SlotId, sealed: Option<&Sealed>) -> StoreResult<()> {
        match sealed {
            Some(sealed) => self.execute(
                "INSERT INTO row_slots (row_id, slot, sealed) VALUES ($1, $2, $3) \
                 ON CONFLICT (row_id, slot) DO UPDATE SET sealed = excluded.sealed",
                params![row.as_str(), id.as_str(), sealed.as_str()],
            ),
            None => self.execute(
                "DELETE FROM row_slots WHERE row_id = $1 AND slot = $2",
                params![row.as_str(), id.as_str()],
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::StoreError;

    #[test]
    fn many_rows_keep_their_order_and_the_first_damaged_one_is_named() {
        let row = |at| Row::new(format!("r{at}").into(), "s".into(), "l".into(), "t".into(), 0);
        let rows: Vec<Row> = (0..=WORTH_A_THREAD).map(row).collect();
        let mut texts: Vec<_> =
            rows.iter().map(|row| (row.id.to_string(), encode("row", "", row).unwrap())).collect();
        assert_eq!(decode_rows(&texts).unwrap(), rows);
        for at in [WORTH_A_THREAD, 3] {
            texts[at].1.pop();
            let Err(StoreError::Unreadable { record, .. }) = decode_rows(&texts) else {
                panic!("{at} is damaged")
            };
            assert_eq!(record, format!("row r{at}"));
        }
    }
}
