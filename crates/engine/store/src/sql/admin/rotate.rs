//! Encrypts every sealed value of a ledger for a new instance key.
//!
//! A sealed value is an encrypted one. The *instance key* encrypts all of a ledger's secrets.

use super::layout::{Record, Table, tables_of};
use super::{AdminError, Ledger, with_inheritance};
use crate::sql::blobs::{PACKED, is_packed};
use crate::sql::encryption::SEALED;
use crate::sql::schema::{KNOWN_FORMAT, migrate_tables};
use crate::sql::{SqlTables, encode, params};
use crate::{InstanceRecord, encode_over};
use formwork_core_model::{InstanceKey, Sealed};
use formwork_store_core::backend::{LeaseTables as _, ObjectTables as _, StoreResult};
use serde_json::json;

/// The tables that hold users' values and no sealed ones.
const NEVER_SEALED: [&str; 2] = ["audit", "operations"];

impl Ledger {
    /// Makes `new` the ledger's key in place of `old`, in one transaction. Returns the number of values encrypted.
    ///
    /// The caller must have stored `new` durably, and no server may be using the ledger.
    ///
    /// # Errors
    /// `old` is not the ledger's key, `new` is or was, an operation is running, or the store fails.
    pub fn rotate_key(&mut self, old: &InstanceKey, new: &InstanceKey) -> Result<u64, AdminError> {
        let dialect = self.dialect;
        self.transaction(|tables, format| {
            if format == 0 {
                return Err(AdminError::NoLedger);
            }
            migrate_tables(tables.tx, dialect)?;
            let old = with_inheritance(old, tables.instance()?.ok_or(AdminError::OtherKey)?)?;
            if old.descends_from(new.id()) {
                return Err(AdminError::UsedKey);
            }
            // A lease that has not expired means that a server is running an operation.
            let sql = "SELECT operation FROM leases WHERE expires_at > $1 LIMIT 1";
            let now = tables.now()?;
            if let Some(operation) = tables.one(sql, params![now], |row| Ok(row.text(0)?.into()))? {
                return Err(AdminError::Running(operation));
            }
            let mut count = 0;
            let rewrap = |sealed: &Sealed| old.rewrap(sealed, new);
            for table in
                tables_of(KNOWN_FORMAT)?.iter().filter(|table| !NEVER_SEALED.contains(&table.name.as_str()))
            {
                table.scan(tables, |tables, record| {
                    count += table.rewrap_record(tables, record, &rewrap)?;
                    Ok(())
                })?;
            }
            let record =
                InstanceRecord { key_id: new.id().to_string(), inheritance: Some(old.bequeath(new)) };
            let stored = tables.object(InstanceRecord::ID)?.map_or_default(|object| object.doc);
            let record = encode_over(&record, &stored);
            tables.execute(
                "UPDATE objects SET doc = $1, version = version + 1, updated_at = $2 WHERE id = $3",
                params![&encode("object", InstanceRecord::ID, &record)?, now, InstanceRecord::ID],
            )?;
            tables.tx.change_key(new);
            tables.audit_admin("RotateKey", json!({ "old_key_id": old.id(), "new_key_id": new.id() }))?;
            Ok(count)
        })
    }
}

impl Table {
    /// Rewraps the sealed values in one record, and returns their number.
    fn rewrap_record(
        &self,
        tables: &mut SqlTables<'_>,
        record: &Record,
        rewrap: &impl Fn(&Sealed) -> Option<Sealed>,
    ) -> StoreResult<u64> {
        // The record of the instance key is rewritten separately.
        if self.name == "objects" && record.first().is_some_and(|id| id == InstanceRecord::ID) {
            return Ok(0);
        }
        let mut total = 0;
        for (at, column) in self.columns.iter().enumerate().filter(|(at, _)| !self.key.contains(at)) {
            let Some(stored) = record[at].as_str() else { continue };
            let (start, data) = stored.split_at(self.sealed_length(record, stored));
            let (text, count @ 1..) = rewrapped(start, rewrap) else { continue };
            self.set_text(tables, record, &column.name, &(text + data))?;
            total += count;
        }
        Ok(total)
    }

    /// The length of the part of a record's text that may have sealed values. The rest has users' values, and text in it
    /// that looks sealed must stay.
    fn sealed_length(&self, record: &Record, text: &str) -> usize {
        match self.name.as_str() {
            "history" if record[0].as_str().is_some_and(|key| key.starts_with("texts/")) => text.len(),
            "blobs" if !text.starts_with(SEALED) => 0,
            name if PACKED.contains(&name) => text.find('\n').filter(|_| is_packed(text)).unwrap_or(0),
            _ => text.len(),
        }
    }
}

/// A text with each sealed value in it replaced, and their number.
fn rewrapped(mut rest: &str, rewrap: &impl Fn(&Sealed) -> Option<Sealed>) -> (String, u64) {
    let mut out = String::new();
    let mut count = 0;
    while let Some(start) = rest.find(SEALED) {
        let (before, found) = rest.split_at(start);
        out.push_str(before);
        let replaced = sealed_at(found).and_then(|sealed| Some((sealed.as_str().len(), rewrap(&sealed)?)));
        out.push_str(replaced.as_ref().map_or(SEALED, |(_, new)| new.as_str()));
        count += u64::from(replaced.is_some());
        rest = &found[replaced.map_or(SEALED.len(), |(length, _)| length)..];
    }
    out.push_str(rest);
    (out, count)
}

/// The sealed value at the start of a text.
fn sealed_at(text: &str) -> Option<Sealed> {
    let word = |from: usize| {
        let is_part = |byte: &&u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
        Some(from + text.as_bytes().get(from..)?.iter().take_while(is_part).count())
    };
    Sealed::parse(text.get(..word(word(SEALED.len())? + 1)?)?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_values_of_the_old_key_are_replaced() {
        let [old, new, other] = [1, 2, 3].map(|byte| InstanceKey::from_bytes([byte; 32]));
        let ours = old.seal(b"a", b"value");
        let theirs = other.seal(b"a", b"value");
        let doc = json!(["apps/v1.", "v1.é", "v1.2.3", theirs, ours, { "$sealed": ours }, "v1."]);
        let (text, count) = rewrapped(&doc.to_string(), &|sealed| old.rewrap(sealed, &new));
        let after: Vec<serde_json::Value> = serde_json::from_str(&text).unwrap();
        assert_eq!((count, &after[..4], &after[6]), (2, &doc.as_array().unwrap()[..4], &doc[6]));
        let new = new.inherit(&old.bequeath(&new)).unwrap();
        for value in [&after[4], &after[5]["$sealed"]] {
            let sealed = Sealed::parse(value.as_str().unwrap()).unwrap();
            assert_eq!(new.open(b"a", &sealed).unwrap().expose(), b"value");
            assert!(old.open(b"a", &sealed).is_err());
        }
    }
}
