//! Brings the ledger of an earlier release to the newest format: its tables, and the shapes of its records.

use super::conceal::{conceal_past, read_facts};
use super::{AdminError, Ledger, with_inheritance};
use crate::sql::encryption::PRIVATE_OBJECTS;
use crate::sql::schema::{Stage, migrate_tables};
use crate::sql::{Cipher, SqlRow, SqlTables, params};
use crate::{Concealment, Conversion, StoreError, StoredObject};
use formwork_core_model::{InstanceKey, Row};
use formwork_store_core::backend::{
    ObjectTables as _, OperationTables as _, RowPlacement, RowTables as _, StoreResult,
};

impl Ledger {
    /// Migrates the tables and converts the records in one transaction, and then erases the remains of the old records.
    /// A store opens only when both are done, so after a kill this is called again, and does what is left.
    ///
    /// # Errors
    /// `key` is not the ledger's, which changes nothing; the store fails.
    pub fn migrate(&mut self, key: &InstanceKey, conversion: &dyn Conversion) -> Result<(), AdminError> {
        let dialect = self.dialect;
        let stage = self.transaction(|tables, format| {
            if format == 0 {
                return Err(AdminError::NoLedger);
            }
            let key = match tables.instance()? {
                Some(record) => with_inheritance(key, record)?,
                None => key.clone(),
            };
            migrate_tables(tables.tx, dialect)?;
            if Stage::read(tables.tx)? == Stage::Records {
                tables.cipher = Cipher(Some(key.clone()));
                convert_objects(tables, &key, conversion)?;
                encrypt_objects_and_saved_plans(tables)?;
                let mut concealment = conversion.concealment(&key, read_facts(tables)?);
                convert_rows(tables, &mut *concealment)?;
                conceal_past(tables, &mut *concealment)?;
                Stage::Remains.write(tables.tx)?;
            }
            Ok(Stage::read(tables.tx)?)
        })?;
        if stage == Stage::Remains {
            self.erase_remains()?;
            self.transaction(|tables, _| Ok(Stage::Done.write(tables.tx)?))?;
        }
        Ok(())
    }
}

/// Passes over a damaged record, which gives an error wherever it is used, and must not keep the rest from opening.
pub(super) fn unless_damaged(result: StoreResult<()>) -> StoreResult<()> {
    match result {
        Err(StoreError::Unreadable { .. }) => Ok(()),
        other => other,
    }
}

fn convert_objects(
    tables: &mut SqlTables<'_>,
    key: &InstanceKey,
    conversion: &dyn Conversion,
) -> StoreResult<()> {
    for type_name in conversion.object_types() {
        for_objects(tables, type_name, |tables, object| conversion.convert_object(tables, key, object))?;
    }
    Ok(())
}

fn encrypt_objects_and_saved_plans(tables: &mut SqlTables<'_>) -> StoreResult<()> {
    for (type_name, _) in PRIVATE_OBJECTS {
        for_objects(tables, type_name, |tables, object| tables.update_object(&object))?;
    }
    for hash in tables.all("SELECT hash FROM saved_plans", &[], |found| Ok(found.text(0)?.to_owned()))? {
        let Ok(hash) = hash.parse() else { continue };
        let found = tables.saved_plan(&hash);
        unless_damaged(found.and_then(|found| found.map_or(Ok(()), |saved| tables.save_plan(&saved))))?;
    }
    Ok(())
}

fn for_objects(
    tables: &mut SqlTables<'_>,
    type_name: &str,
    each: impl Fn(&mut SqlTables<'_>, StoredObject) -> StoreResult<()>,
) -> StoreResult<()> {
    let sql = "SELECT id FROM objects WHERE type = $1";
    for id in tables.all(sql, params![type_name], |found| Ok(found.text(0)?.to_owned()))? {
        let found = tables.object(&id);
        unless_damaged(found.and_then(|found| found.map_or(Ok(()), |object| each(tables, object))))?;
    }
    Ok(())
}

fn convert_rows(tables: &mut SqlTables<'_>, concealment: &mut dyn Concealment) -> StoreResult<()> {
    let read = |found: &dyn SqlRow| found.text(1).map(str::to_owned);
    tables.for_each_by_id("SELECT id, body FROM rows WHERE id > $1", read, |tables, id, body| {
        unless_damaged(body.and_then(|body| {
            let mut row: Row = tables.unpack("row", id, &body)?;
            if concealment.conceal_row(tables, &mut row)? || row.is_target() {
                tables.update_row(&row, RowPlacement::Kept)?;
            }
            Ok(())
        }))
    })
}
