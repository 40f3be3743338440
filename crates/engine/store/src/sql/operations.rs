//! Leases and operations in SQL.
//!
//! A lease is an operation's lock on a stack or a target, and its fence rises with each new holder. The traits
//! [`LeaseTables`] and [`OperationTables`] document each query.

use super::blobs::Sharing;
use super::{Param, SqlRow, SqlTables, decode, encode, params, slot};
use crate::{FoundEntry, HistoryEntry, HistoryKey, LeaseHolder, Page, SavedPlan};
use formwork_core_model::{
    Fence, JournalEntry, Json, OperationId, OperationRecord, Plan, PlanHash, ProjectId, Sealed, SlotId,
    StackId, Timestamp,
};
use formwork_store_core::backend::{Lease, LeaseTables, OperationTables, Rehearsal, StoreResult};
use std::sync::Arc;

/// The most bytes of a string that the outline of a plan keeps.
const LONGEST_IN_OUTLINE: usize = 64 << 10;

fn lease(row: &dyn SqlRow) -> StoreResult<Lease> {
    let holder = match row.maybe_text(2)? {
        None => None,
        Some(operation) => Some(LeaseHolder {
            stack: row.text(0)?.into(),
            operation: operation.into(),
            owner: row.text(3)?.into(),
            since: row.time(4)?,
            expires_at: row.time(5)?,
        }),
    };
    Ok(Lease { stack: row.text(0)?.into(), fence: Fence(row.number(1)?), holder })
}

impl LeaseTables for SqlTables<'_> {
    /// The database's time, which is read once for each job.
    fn now(&mut self) -> StoreResult<Timestamp> {
        if let Some(now) = self.now {
            return Ok(now);
        }
        let now = self.tx.now()?;
        self.now = Some(now);
        Ok(now)
    }

    fn rehearse(&mut self, steps: Rehearsal<'_>) {
        self.rehearse_sql(|tables| steps(tables));
    }

    fn lease(&mut self, stack: &StackId) -> StoreResult<Option<Lease>> {
        Ok(self.leases("stack = $1", params![stack.as_str()])?.pop())
    }

    fn leases_of(&mut self, operation: &OperationId) -> StoreResult<Vec<Lease>> {
        self.leases("operation = $1 ORDER BY stack", params![operation.as_str()])
    }

    fn held_leases(&mut self) -> StoreResult<Vec<Lease>> {
        self.leases("operation IS NOT NULL ORDER BY operation, stack", &[])
    }

    fn delete_lease(&mut self, stack: &StackId) -> StoreResult<()> {
        self.execute("DELETE FROM leases WHERE stack = $1", params![stack.as_str()])
    }

    fn put_lease(&mut self, lease: &Lease) -> StoreResult<()> {
        let holder = lease.holder.as_ref();
        self.execute(
            "INSERT INTO leases (stack, fence, operation, owner, since, expires_at) \
             VALUES ($1, $2, $3, $4, $5, $6) ON CONFLICT (stack) DO UPDATE SET fence = excluded.fence, \
             operation = excluded.operation, owner = excluded.owner, since = excluded.since, \
             expires_at = excluded.expires_at",
            params![
                lease.stack.as_str(),
                lease.fence.0,
                holder.map(|holder| holder.operation.as_str()),
                holder.map(|holder| holder.owner.as_str()),
                holder.map(|holder| holder.since),
                holder.map(|holder| holder.expires_at),
            ],
        )
    }
}

pub(super) fn record(row: &dyn SqlRow) -> StoreResult<OperationRecord> {
    decode("operation", row.text(0)?, row.text(1)?)
}

impl SqlTables<'_> {
    fn leases(&mut self, condition: &str, params: &[Param<'_>]) -> StoreResult<Vec<Lease>> {
        let expiry = self.tx.lease_expiry();
        let sql =
            format!("SELECT stack, fence, operation, owner, since, {expiry} FROM leases WHERE {condition}");
        self.all(&sql, params, lease)
    }
}

impl OperationTables for SqlTables<'_> {
    fn operation(&mut self, id: &OperationId) -> StoreResult<Option<OperationRecord>> {
        self.one("SELECT id, body FROM operations WHERE id = $1", params![id.as_str()], record)
    }

    fn insert_operation(&mut self, record: &OperationRecord, plan: &Arc<Plan>) -> StoreResult<()> {
        let id = record.id.as_str();
        self.execute(
            "INSERT INTO operations (id, number, finished_at, compacted, body) \
             VALUES ($1, (SELECT COALESCE(MAX(number), 0) + 1 FROM operations), NULL, 0, $2)",
            params![id, &encode("operation", id, record)?],
        )?;
        for stack in &record.stacks {
            self.execute(
                "INSERT INTO operation_stacks (stack, number, operation) \
                 VALUES ($1, (SELECT number FROM operations WHERE id = $2), $2) ON CONFLICT DO NOTHING",
                params![stack.as_str(), id],
            )?;
        }
        self.execute(
            "INSERT INTO project_operations (project, number, operation) \
             VALUES ($1, (SELECT number FROM operations WHERE id = $2), $2)",
            params![record.project.as_str(), id],
        )?;
        self.insert_plan(id, plan)
    }

    fn close_operation(&mut self, record: &OperationRecord) -> StoreResult<()> {
        let id = record.id.as_str();
        self.execute(
            "UPDATE operations SET finished_at = $1, body = $2 WHERE id = $3",
            params![record.finished_at, &encode("operation", id, record)?, id],
        )
    }

    fn operations(
        &mut self,
        stack: &StackId,
        limit: usize,
        offset: usize,
    ) -> StoreResult<Page<OperationRecord>> {
        let total =
            self.count("SELECT COUNT(*) FROM operation_stacks WHERE stack = $1", params![stack.as_str()])?;
        let items = self.all(
            "SELECT o.id, o.body FROM operation_stacks s JOIN operations o ON o.id = s.operation \
             WHERE s.stack = $1 ORDER BY s.number LIMIT $2 OFFSET $3",
            params![stack.as_str(), limit, offset],
            record,
        )?;
        Ok(Page { items, total })
    }

    fn latest_operations(
        &mut self,
        project: &ProjectId,
        before: Option<u64>,
        limit: usize,
    ) -> StoreResult<Vec<(u64, StoreResult<OperationRecord>)>> {
        self.all(
            "SELECT o.id, o.body, p.number FROM project_operations p JOIN operations o ON o.id = p.operation \
             WHERE p.project = $1 AND p.number < $2 ORDER BY p.number DESC LIMIT $3",
            params![project.as_str(), before.unwrap_or(u64::MAX), limit],
            |row| Ok((row.number(2)?, record(row))),
        )
    }

    fn open_operations(&mut self) -> StoreResult<Vec<(OperationId, StoreResult<OperationRecord>)>> {
        self.all("SELECT id, body FROM operations WHERE finished_at IS NULL ORDER BY number", &[], |row| {
            Ok((row.text(0)?.into(), record(row)))
        })
    }

    /// The operations that ended before `before` and still have a journal, earliest end first.
    fn compactable(&mut self, before: Timestamp, most: usize) -> StoreResult<Vec<OperationId>> {
        self.texts(
            "SELECT id FROM operations WHERE compacted = 0 AND finished_at < $1 \
             ORDER BY finished_at, id LIMIT $2",
            params![before, most],
        )
    }

    /// Deletes a finished operation's journal and slots, and marks it as compacted. Its history entries stay.
    fn drop_history(&mut self, operation: &OperationId) -> StoreResult<()> {
        let id = operation.as_str();
        self.execute("DELETE FROM journal WHERE operation = $1", params![id])?;
        self.wipe_slots(operation)?;
        self.execute("UPDATE operations SET compacted = 1 WHERE id = $1", params![id])
    }

    fn insert_history(&mut self, operation: &OperationId, entries: &[HistoryEntry]) -> StoreResult<()> {
        let id = operation.as_str();
        for entry in entries {
            let shared = if entry.repeats { Sharing::Whole(id) } else { Sharing::Values };
            let sharing = if entry.is_private { Sharing::Private } else { shared };
            let body = self.pack("history of", id, &entry.body, sharing)?;
            self.execute(
                "INSERT INTO history (key, number, body) SELECT $1, number, $2 FROM operations WHERE id = $3",
                params![entry.key.as_str(), &body, id],
            )?;
        }
        Ok(())
    }

    fn history(
        &mut self,
        key: &HistoryKey,
        before: Option<u64>,
        limit: usize,
    ) -> StoreResult<Vec<FoundEntry>> {
        let found = self.all(
            "SELECT o.id, o.body, h.number, h.body FROM history h JOIN operations o ON o.number = h.number \
             WHERE h.key = $1 AND h.number < $2 ORDER BY h.number DESC LIMIT $3",
            params![key.as_str(), before.unwrap_or(u64::MAX), limit],
            |row| Ok((row.text(0)?.to_owned(), record(row), row.number(2)?, row.text(3)?.to_owned())),
        )?;
        self.expect_blobs(found.iter().map(|(.., body)| body.as_str()), usize::MAX);
        let unpacked = found.into_iter().map(|(id, operation, number, body)| {
            Ok(FoundEntry { number, operation, body: self.unpack("history of", &id, &body)? })
        });
        unpacked.collect()
    }

    fn history_of(&mut self, operation: &OperationId, key: &HistoryKey) -> StoreResult<Option<Json>> {
        let id = operation.as_str();
        let body = self.one(
            "SELECT body FROM history WHERE key = $1 AND number = (SELECT number FROM operations WHERE id = $2)",
            params![key.as_str(), id],
            |row| Ok(row.text(0)?.to_owned()),
        )?;
        body.map(|body| self.unpack("history of", id, &body)).transpose()
    }

    fn plan(&mut self, operation: &OperationId) -> StoreResult<Option<Arc<Plan>>> {
        Ok(self.read_plan(operation.as_str(), usize::MAX)?.map(Arc::new))
    }

    /// An operation's plan, in which very large strings may be empty.
    fn plan_outline(&mut self, operation: &OperationId) -> StoreResult<Option<Arc<Plan>>> {
        Ok(self.read_plan(operation.as_str(), LONGEST_IN_OUTLINE)?.map(Arc::new))
    }

    fn saved_plan(&mut self, hash: &PlanHash) -> StoreResult<Option<SavedPlan>> {
        let id = hash.to_string();
        let cipher = self.cipher.clone();
        self.one(
            "SELECT project, created_at, plan, slots, request FROM saved_plans WHERE hash = $1",
            params![&id],
            |row| {
                Ok(SavedPlan {
                    hash: *hash,
                    project: row.text(0)?.into(),
                    created_at: row.time(1)?,
                    plan: Arc::new(cipher.decode("saved plan", &id, row.text(2)?)?),
                    slots: decode("saved plan", &id, row.text(3)?)?,
                    request: cipher.decode("saved plan", &id, row.text(4)?)?,
                })
            },
        )
    }

    fn save_plan(&mut self, plan: &SavedPlan) -> StoreResult<()> {
        let id = plan.hash.to_string();
        self.execute(
            "INSERT INTO saved_plans (hash, project, created_at, plan, slots, request) \
             VALUES ($1, $2, $3, $4, $5, $6) ON CONFLICT (hash) DO UPDATE SET project = excluded.project, \
             created_at = excluded.created_at, plan = excluded.plan, slots = excluded.slots, \
             request = excluded.request",
            params![
                &id,
                plan.project.as_str(),
                plan.created_at,
                &self.cipher.encode("saved plan", &id, &plan.plan)?,
                &encode("saved plan", &id, &plan.slots)?,
                &self.cipher.encode("saved plan", &id, &plan.request)?,
            ],
        )
    }

    /// Deletes up to `most` saved plans that were made before `before`, and up to `most` that are not among the newest
    /// `keep`.
    fn forget_plans(&mut self, before: Timestamp, keep: usize, most: usize) -> StoreResult<()> {
        self.execute(
            "DELETE FROM saved_plans WHERE hash IN (SELECT hash FROM saved_plans WHERE created_at < $1 \
             ORDER BY created_at, hash LIMIT $2)",
            params![before, most],
        )?;
        self.execute(
            "DELETE FROM saved_plans WHERE hash IN (SELECT hash FROM saved_plans \
             ORDER BY created_at DESC, hash DESC LIMIT $1 OFFSET $2)",
            params![most, keep],
        )
    }

    fn next_sequence(&mut self, operation: &OperationId) -> StoreResult<u64> {
        let sql = "SELECT COALESCE(MAX(sequence) + 1, 0) FROM journal WHERE operation = $1";
        self.number(sql, params![operation.as_str()])
    }

    fn append_entries(&mut self, entries: &[JournalEntry]) -> StoreResult<()> {
        self.insert_entries(entries)
    }

    fn journal(&mut self, operation: &OperationId) -> StoreResult<Vec<JournalEntry>> {
        self.read_journal(operation.as_str())
    }

    fn slots(&mut self, operation: &OperationId) -> StoreResult<Vec<(SlotId, Sealed)>> {
        self.all(
            "SELECT slot, sealed FROM slots WHERE operation = $1 ORDER BY slot",
            params![operation.as_str()],
            slot,
        )
    }

    fn insert_slot(&mut self, operation: &OperationId, id: &SlotId, sealed: &Sealed) -> StoreResult<()> {
        self.execute(
            "INSERT INTO slots (operation, slot, sealed) VALUES ($1, $2, $3)",
            params![operation.as_str(), id.as_str(), sealed.as_str()],
        )
    }

    fn wipe_slots(&mut self, operation: &OperationId) -> StoreResult<()> {
        self.execute("DELETE FROM slots WHERE operation = $1", params![operation.as_str()])
    }
}
