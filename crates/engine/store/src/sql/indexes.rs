//! The indexes and the batched reads in SQL, and how a migration fills the indexes.
//!
//! The trait [`IndexTables`] documents each query. SQLite joins the tables of a `CROSS JOIN` in their order, so each
//! query starts from the index that it is meant for.

use super::records::{OBJECT, object};
use super::{Param, SqlRow, SqlTables, decode, encode, params};
use crate::{
    HistoryKey, KeyRange, Link, STACK_LABEL_KEY, STACK_TYPE, StoreError, StoredObject, TargetUse,
    TypeAtTarget, UseFilter, index_links,
};
use formwork_core_model::{
    Event, OperationId, OperationRecord, ProjectId, Row, StackId, TargetName, TypeName,
};
use formwork_store_core::backend::{IndexTables, StoreResult};
use std::collections::BTreeMap;

/// The most values in one statement.
const BATCH: usize = 500;

/// Stands in a statement for the table `wanted`, whose column `value` has the values of one batch.
const WANTED: &str = "{wanted}";

impl SqlTables<'_> {
    /// Runs a query for each batch of `values`. Its own parameters `more` are written `{1}`, `{2}`, …
    fn for_values<T>(
        &mut self,
        sql: &str,
        values: &[&str],
        more: &[Param<'_>],
        mut read: impl FnMut(&dyn SqlRow) -> StoreResult<T>,
    ) -> StoreResult<Vec<T>> {
        let mut found = Vec::new();
        for batch in values.chunks(BATCH) {
            let places: Vec<_> = (1..=batch.len()).map(|at| format!("(CAST(${at} AS TEXT))")).collect();
            let mut sql =
                sql.replace(WANTED, &format!("WITH wanted (value) AS (VALUES {})", places.join(", ")));
            for at in 1..=more.len() {
                sql = sql.replace(&format!("{{{at}}}"), &format!("${}", batch.len() + at));
            }
            let mut params: Vec<Param<'_>> = batch.iter().map(|value| Param::Text(value)).collect();
            params.extend_from_slice(more);
            found.extend(self.all(&sql, &params, &mut read)?);
        }
        Ok(found)
    }

    /// The distinct values of a column of `stack_targets`. Unlike `DISTINCT`, this jumps from each value to the next.
    fn distinct_uses<T: for<'t> From<&'t str>>(&mut self, column: &str) -> StoreResult<Vec<T>> {
        let sql = format!(
            "WITH RECURSIVE found (name) AS (SELECT MIN({column}) FROM stack_targets UNION ALL \
             SELECT (SELECT MIN(s.{column}) FROM stack_targets s WHERE s.{column} > found.name) \
             FROM found WHERE found.name IS NOT NULL) \
             SELECT name FROM found WHERE name IS NOT NULL ORDER BY name"
        );
        self.texts(&sql, &[])
    }

    /// Fills the index of targets from the rows of a store that had none.
    pub(super) fn index_targets(&mut self) -> StoreResult<()> {
        let mut counts: BTreeMap<(String, TypeAtTarget), u64> = BTreeMap::new();
        let sql = "SELECT id, stack, body FROM rows WHERE live = 1 AND id > $1";
        let read =
            |found: &dyn SqlRow| StoreResult::Ok((found.text(1)?.to_owned(), found.text(2)?.to_owned()));
        self.for_each_by_id(sql, read, |tables, id, found| {
            let (stack, body) = found?;
            let entries = match tables.unpack::<Row>("row", id, &body) {
                Ok(row) => TypeAtTarget::of_row(&row),
                Err(StoreError::Unreadable { .. }) => vec![TypeAtTarget::unknown()],
                Err(error) => return Err(error),
            };
            let column = encode("row", id, &entries)?;
            tables.execute("UPDATE rows SET targets = $1 WHERE id = $2", params![&column, id])?;
            for at in entries {
                *counts.entry((stack.clone(), at)).or_default() += 1;
            }
            Ok(())
        })?;
        for ((stack, at), count) in counts {
            self.execute(
                "INSERT INTO stack_targets (stack, target, type, resources) VALUES ($1, $2, $3, $4)",
                params![&stack, at.target.as_str(), at.type_name.as_str(), count],
            )?;
        }
        Ok(())
    }

    /// Adds the links that index the records of stacks. An unreadable record is skipped: it gives an error wherever it is
    /// used.
    pub(super) fn index_stacks(&mut self) -> StoreResult<()> {
        let cipher = self.cipher.clone();
        let sql = format!("SELECT {OBJECT} FROM objects WHERE type = '{STACK_TYPE}' AND id > $1");
        let read = |found: &dyn SqlRow| object(&cipher, found);
        self.for_each_by_id(&sql, read, |tables, id, record| {
            for Link { field, to } in record.iter().flat_map(index_links) {
                tables.execute(
                    "INSERT INTO object_links (from_id, field, to_id) VALUES ($1, $2, $3) \
                     ON CONFLICT DO NOTHING",
                    params![id, &field, &to],
                )?;
            }
            Ok(())
        })
    }
}

impl IndexTables for SqlTables<'_> {
    fn add_use(&mut self, stack: &StackId, at: &TypeAtTarget) -> StoreResult<()> {
        self.execute(
            "INSERT INTO stack_targets (stack, target, type, resources) VALUES ($1, $2, $3, 1) \
             ON CONFLICT (stack, target, type) DO UPDATE SET resources = stack_targets.resources + 1",
            params![stack.as_str(), at.target.as_str(), at.type_name.as_str()],
        )
    }

    fn remove_use(&mut self, stack: &StackId, at: &TypeAtTarget) -> StoreResult<()> {
        let key = params![stack.as_str(), at.target.as_str(), at.type_name.as_str()];
        self.execute(
            "DELETE FROM stack_targets WHERE stack = $1 AND target = $2 AND type = $3 AND resources <= 1",
            key,
        )?;
        self.execute(
            "UPDATE stack_targets SET resources = resources - 1 WHERE stack = $1 AND target = $2 AND type = $3",
            key,
        )
    }

    fn target_uses(&mut self, project: &ProjectId, filter: &UseFilter) -> StoreResult<Vec<TargetUse>> {
        let column = match filter {
            UseFilter::Targets(_) => "target",
            UseFilter::Types(_) => "type",
            UseFilter::Stacks(_) => "stack",
        };
        let sql = format!(
            "{WANTED} SELECT s.stack, s.target, s.type, \
             (SELECT k.value FROM object_keys k WHERE k.object = s.stack AND k.key = {{1}}), s.resources \
             FROM wanted w CROSS JOIN stack_targets s WHERE s.{column} = w.value \
             AND (SELECT o.project FROM objects o WHERE o.id = s.stack) = {{2}}"
        );
        let more = params![STACK_LABEL_KEY, project.as_str()];
        let mut found = self.for_values(&sql, &filter.values(), more, |row| {
            Ok(TargetUse {
                stack: row.text(0)?.into(),
                label: row.maybe_text(3)?.map(str::to_owned),
                at: TypeAtTarget { target: row.text(1)?.into(), type_name: row.text(2)?.into() },
                rows: usize::try_from(row.number(4)?).unwrap_or(usize::MAX),
            })
        })?;
        found.sort_unstable();
        Ok(found)
    }

    fn used_types(&mut self) -> StoreResult<Vec<TypeName>> {
        self.distinct_uses("type")
    }

    fn used_targets(&mut self) -> StoreResult<Vec<TargetName>> {
        self.distinct_uses("target")
    }

    fn key_range(&mut self, range: &KeyRange) -> StoreResult<Vec<(String, String)>> {
        self.all(
            "SELECT value, object FROM object_keys WHERE project = $1 AND type = $2 AND key = $3 \
             AND value >= $4 ORDER BY value LIMIT $5",
            params![range.project.as_str(), &range.type_name, &range.key, &range.from, range.limit],
            |row| Ok((row.text(0)?.to_owned(), row.text(1)?.to_owned())),
        )
    }

    fn objects_by_id(&mut self, ids: &[String]) -> StoreResult<Vec<StoredObject>> {
        let ids: Vec<&str> = ids.iter().map(String::as_str).collect();
        let sql = format!("{WANTED} SELECT {OBJECT} FROM wanted w CROSS JOIN objects WHERE id = w.value");
        let cipher = self.cipher.clone();
        self.for_values(&sql, &ids, &[], |row| object(&cipher, row))
    }

    fn rows_of_stacks(&mut self, stacks: &[StackId]) -> StoreResult<Vec<Row>> {
        let stacks: Vec<&str> = stacks.iter().map(StackId::as_str).collect();
        let sql =
            format!("{WANTED} SELECT r.id, r.body FROM wanted w CROSS JOIN rows r WHERE r.stack = w.value");
        let texts = self
            .for_values(&sql, &stacks, &[], |row| Ok((row.text(0)?.to_owned(), row.text(1)?.to_owned())))?;
        self.unpack_rows(&texts)
    }

    fn newest_operations(
        &mut self,
        keys: &[HistoryKey],
    ) -> StoreResult<BTreeMap<HistoryKey, OperationRecord>> {
        let texts: Vec<&str> = keys.iter().map(HistoryKey::as_str).collect();
        let sql = format!(
            "{WANTED} SELECT w.value, o.id, o.body FROM wanted w CROSS JOIN operations o \
             WHERE o.number = (SELECT MAX(h.number) FROM history h WHERE h.key = w.value)"
        );
        let found = self.for_values(&sql, &texts, &[], |row| {
            let record = decode::<OperationRecord>("operation", row.text(1)?, row.text(2)?);
            Ok((row.text(0)?.to_owned(), record))
        })?;
        let mut found: BTreeMap<_, _> = found.into_iter().collect();
        Ok(keys.iter().filter_map(|key| Some((key.clone(), found.remove(key.as_str())?.ok()?))).collect())
    }

    fn first_events(&mut self, operations: &[OperationId]) -> StoreResult<Vec<Event>> {
        let ids: Vec<&str> = operations.iter().map(OperationId::as_str).collect();
        let sql = format!(
            "{WANTED} SELECT e.operation, e.sequence, e.body FROM wanted w CROSS JOIN events e \
             WHERE e.sequence = (SELECT MIN(f.sequence) FROM events f WHERE f.operation = w.value)"
        );
        let records = self.for_values(&sql, &ids, &[], |row| {
            Ok((row.text(0)?.to_owned(), row.number(1)?, row.text(2)?.to_owned()))
        })?;
        let mut events = Vec::new();
        for (id, last, body) in records {
            let mut run = super::history::numbered(self.unpack_run::<Event>("event of", &id, &body)?, last);
            events.extend(run.next().map(|(sequence, event)| Event { sequence, ..event }));
        }
        Ok(events)
    }
}
