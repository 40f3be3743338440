//! The code that all stores in SQL share: the queries, the schema and the group commit.
//!
//! The SQL here is what both understand. Parameters are `$1`, `$2`, … and stand in that order: to
//! SQLite such a parameter is a name, numbered by its first appearance.

pub mod admin;
mod blobs;
mod encryption;
mod history;
mod indexes;
mod ledger;
mod operations;
mod records;
mod relative;
mod schema;
mod store;
mod worker;

pub use store::SqlStore;

pub(crate) use schema::{Dialect, create_or_check};
pub(crate) use worker::{Access, Connection, Control, LONG_LOCK_MILLIS};

use crate::{InstanceRecord, StoreError};
use encryption::Cipher;
use formwork_core_model::{InstanceKey, Sealed, SlotId, Timestamp, Unreadable, is_storable, read_stored};
use formwork_store_core::Record as _;
use formwork_store_core::backend::{ObjectTables as _, StoreResult};
use serde::{Serialize, de::DeserializeOwned};
use std::collections::HashMap;

/// How many connections of a store read.
pub(crate) const READERS: usize = 2;

/// A parameter of a statement.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Param<'a> {
    Text(&'a str),
    Int(i64),
    Null,
}

impl<'a> From<&'a str> for Param<'a> {
    fn from(text: &'a str) -> Self {
        Self::Text(text)
    }
}

impl<'a> From<&'a String> for Param<'a> {
    fn from(text: &'a String) -> Self {
        Self::Text(text)
    }
}

impl From<u64> for Param<'_> {
    /// Converts a counter or a limit, saturating at `i64::MAX`.
    fn from(number: u64) -> Self {
        Self::Int(i64::try_from(number).unwrap_or(i64::MAX))
    }
}

impl From<usize> for Param<'_> {
    fn from(number: usize) -> Self {
        Self::Int(i64::try_from(number).unwrap_or(i64::MAX))
    }
}

impl From<bool> for Param<'_> {
    fn from(yes: bool) -> Self {
        Self::Int(i64::from(yes))
    }
}

impl From<Timestamp> for Param<'_> {
    fn from(at: Timestamp) -> Self {
        Self::Int(at.0)
    }
}

impl<'a, T: Into<Param<'a>>> From<Option<T>> for Param<'a> {
    fn from(value: Option<T>) -> Self {
        value.map_or(Param::Null, Into::into)
    }
}

/// The parameters of a statement.
macro_rules! params {
    ($($value:expr),* $(,)?) => {
        &[$($crate::sql::Param::from($value)),*]
    };
}
use params;

/// A row of a result.
pub(crate) trait SqlRow {
    fn maybe_text(&self, column: usize) -> StoreResult<Option<&str>>;
    fn maybe_int(&self, column: usize) -> StoreResult<Option<i64>>;
}

impl dyn SqlRow + '_ {
    fn text(&self, column: usize) -> StoreResult<&str> {
        self.maybe_text(column).map(Option::unwrap_or_default)
    }

    /// A counter.
    fn number(&self, column: usize) -> StoreResult<u64> {
        Ok(self.maybe_int(column)?.map_or(0, |number| u64::try_from(number).unwrap_or_default()))
    }

    fn flag(&self, column: usize) -> StoreResult<bool> {
        Ok(self.maybe_int(column)?.is_some_and(|number| number != 0))
    }

    fn time(&self, column: usize) -> StoreResult<Timestamp> {
        Ok(Timestamp(self.maybe_int(column)?.unwrap_or_default()))
    }
}

/// Statements within one transaction.
pub(crate) trait SqlTx {
    /// Runs a statement without a result. Its error may only show at a later query, or at the commit.
    fn execute(&mut self, sql: &str, params: &[Param<'_>]) -> StoreResult<()>;

    /// Runs a query and passes its rows.
    fn query(
        &mut self,
        sql: &str,
        params: &[Param<'_>],
        each: &mut dyn FnMut(&dyn SqlRow) -> StoreResult<()>,
    ) -> StoreResult<()>;

    /// The clock that leases run by.
    fn now(&mut self) -> StoreResult<Timestamp>;

    /// An SQL expression for the time at which a lease expires.
    fn lease_expiry(&self) -> &'static str {
        "expires_at"
    }

    /// Says that this transaction makes a key the store's. Only a database that is encrypted as a whole needs to know.
    fn change_key(&mut self, _key: &InstanceKey) {}

    /// Implements [`rehearse`](formwork_store_core::backend::LeaseTables::rehearse).
    fn rehearse(&mut self, _steps: &mut dyn FnMut(&mut dyn SqlTx)) {}

    /// Drops the answers that were fetched for rehearsals, if they come from the table that a statement writes.
    fn forget_rehearsed(&mut self, _write: &str) {}
}

/// The tables, in SQL.
pub(crate) struct SqlTables<'a> {
    tx: &'a mut dyn SqlTx,
    /// The clock, read once per job.
    now: Option<Timestamp>,
    /// The last event that the job stored.
    last_event: Option<u64>,
    cipher: Cipher,
    /// The blobs that the job stored, by hash, and the last of them.
    new_blobs: HashMap<String, u64>,
    last_blob: Option<u64>,
    /// The action of a write job, until it is known that the store still belongs to the cipher's key.
    unchecked_write: Option<&'static str>,
}

/// A write of a process that was left running during a rotation.
#[derive(Debug, thiserror::Error)]
#[error("the instance key was rotated; restart this process with the new key")]
struct KeyRotated;

impl<'a> SqlTables<'a> {
    pub(crate) fn new(tx: &'a mut dyn SqlTx) -> Self {
        Self {
            tx,
            now: None,
            last_event: None,
            new_blobs: HashMap::new(),
            last_blob: None,
            unchecked_write: None,
            cipher: Cipher::default(),
        }
    }

    fn execute(&mut self, sql: &str, params: &[Param<'_>]) -> StoreResult<()> {
        self.require_key()?;
        self.tx.forget_rehearsed(sql);
        self.tx.execute(sql, params)
    }

    /// Fails if the store belongs to another key than that of a write job. The job checks that before its first write or
    /// at its end, so that the record is fetched together with the job's own reads.
    fn require_key(&mut self) -> StoreResult<()> {
        let (Some(doing), Some(key)) = (self.unchecked_write, &self.cipher.0) else { return Ok(()) };
        let expected = key.id().to_string();
        let record = InstanceRecord::decode_found(self.object(InstanceRecord::ID)?)?;
        if record.is_some_and(|record| record.doc.key_id != expected) {
            return Err(StoreError::Fault { doing, source: Box::new(KeyRotated) });
        }
        self.unchecked_write = None;
        Ok(())
    }

    /// Rehearses steps on tables of their own, so that the job remembers nothing of them.
    fn rehearse_sql<T>(&mut self, mut steps: impl FnMut(&mut SqlTables<'_>) -> T) {
        self.tx.rehearse(&mut |tx| {
            drop(steps(&mut SqlTables { cipher: self.cipher.clone(), ..SqlTables::new(tx) }));
        });
    }

    /// Runs a query, and converts each row of the result with `read`.
    fn all<T>(
        &mut self,
        sql: &str,
        params: &[Param<'_>],
        mut read: impl FnMut(&dyn SqlRow) -> StoreResult<T>,
    ) -> StoreResult<Vec<T>> {
        let mut found = Vec::new();
        self.tx.query(sql, params, &mut |row| {
            found.push(read(row)?);
            Ok(())
        })?;
        Ok(found)
    }

    /// Runs a query, and returns its first row, converted with `read`.
    fn one<T>(
        &mut self,
        sql: &str,
        params: &[Param<'_>],
        read: impl FnMut(&dyn SqlRow) -> StoreResult<T>,
    ) -> StoreResult<Option<T>> {
        self.all(sql, params, read).map(|found| found.into_iter().next())
    }

    /// Runs a query for one number, which is 0 if the result has none.
    fn number(&mut self, sql: &str, params: &[Param<'_>]) -> StoreResult<u64> {
        Ok(self.one(sql, params, |row| row.number(0))?.unwrap_or_default())
    }

    fn count(&mut self, sql: &str, params: &[Param<'_>]) -> StoreResult<usize> {
        Ok(usize::try_from(self.number(sql, params)?).unwrap_or(usize::MAX))
    }

    /// Runs a query that has one column of text.
    fn texts<T: for<'t> From<&'t str>>(&mut self, sql: &str, params: &[Param<'_>]) -> StoreResult<Vec<T>> {
        self.all(sql, params, |row| Ok(row.text(0)?.into()))
    }

    /// Passes each record of a query to `each`, with its id, and holds only one page at a time. The query selects the id
    /// first, and its condition ends with `id > $1`.
    fn for_each_by_id<T>(
        &mut self,
        query: &str,
        read: impl Fn(&dyn SqlRow) -> T,
        mut each: impl FnMut(&mut Self, &str, T) -> StoreResult<()>,
    ) -> StoreResult<()> {
        let sql = format!("{query} ORDER BY id LIMIT 500");
        let mut last = String::new();
        loop {
            let page = self.all(&sql, params![&last], |row| Ok((row.text(0)?.to_owned(), read(row))))?;
            let Some((end, _)) = page.last() else { return Ok(()) };
            last.clone_from(end);
            page.into_iter().try_for_each(|(id, record)| each(self, &id, record))?;
        }
    }
}

/// A record as compact JSON. What can't be read again must not be written (INV-18).
fn encode(kind: &str, id: &str, record: &impl Serialize) -> StoreResult<String> {
    let text = serde_json::to_string(record).map_err(|error| unreadable(kind, id, &error))?;
    if !is_storable(&text) {
        return Err(unreadable(kind, id, &Unreadable::TooDeep));
    }
    Ok(text)
}

/// A record from its JSON. A damaged one affects nothing but itself.
fn decode<T: DeserializeOwned>(kind: &str, id: &str, text: &str) -> StoreResult<T> {
    read_stored(text).map_err(|error| unreadable(kind, id, &error))
}

/// Reads a slot's id and its encrypted value, without decrypting that.
fn slot(row: &dyn SqlRow) -> StoreResult<(SlotId, Sealed)> {
    let id = row.text(0)?;
    Ok((id.into(), Sealed::parse(row.text(1)?).map_err(|error| unreadable("slot", id, &error))?))
}

/// The error for a record that cannot be read, or could not be read again.
fn unreadable(kind: &str, id: &str, reason: &(impl ToString + ?Sized)) -> StoreError {
    StoreError::Unreadable { record: format!("{kind} {id}"), reason: reason.to_string() }
}

/// A failure of the store. `doing` completes "the store failed while …".
pub(crate) fn fault(
    doing: &'static str,
    error: impl std::error::Error + Send + Sync + 'static,
) -> StoreError {
    StoreError::Fault { doing, source: Box::new(error) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::STORED_DEPTH;
    use serde_json::json;

    #[test]
    fn what_could_not_be_read_again_is_not_written() {
        let deep = (0..=STORED_DEPTH).fold(json!(1), |inner, _| json!([inner]));
        let wide = json!(vec![json!({}); 2 * STORED_DEPTH]);
        assert!(encode("row", "r", &wide).is_ok());
        assert!(matches!(encode("row", "r", &deep), Err(StoreError::Unreadable { .. })));
        let text = encode("row", "r", &deep[0]).unwrap();
        assert_eq!(decode::<formwork_core_model::Json>("row", "r", &text).unwrap(), deep[0]);
    }
}
