//! The record of what the applies of a stack have read, and with which providers they have planned.
//!
//! A row is not written while it is unchanged, so it cannot hold these facts. Apart from the unfinished reads of data sources, it
//! is only an optimisation: without it, a provider is asked about each of its objects, and the time of the last read is unknown.

use formwork_core_model::group::is_module_call;
use formwork_core_model::{
    Catalog as _, Json, OperationId, OperationStatus, Row, RowId, StackId, Timestamp, TypeName,
    canonical_bytes, sha256_hex,
};
use formwork_services::error::ControlError;
use formwork_services::records::damaged::to_replace;
use formwork_services::types::catalog::TypeCatalog;
use formwork_store_core::{ObjectWrite, Original, Reader, Record};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The record of one stack or formation.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct ReadLog {
    /// When an apply last read all objects.
    pub(crate) all_read_at: Option<Timestamp>,
    /// The exceptions to that. `None` is for a row that a state edit has moved here.
    pub(crate) rows: BTreeMap<RowId, Option<Timestamp>>,
    /// For each type and target, the [`PlanningBasis`] on which all of its rows were last planned.
    pub(crate) bases: BTreeMap<String, String>,
    /// The rows that an operation was to change or read again although their declarations were as applied. If it has not
    /// succeeded, only a read shows whether it got to them.
    pub(crate) unfinished: BTreeMap<OperationId, BTreeSet<RowId>>,
    /// The last operation, if it deletes an object of a provider. If it has not succeeded, that may have damaged
    /// others.
    pub(crate) deleting: Option<OperationId>,
}

impl Record for ReadLog {
    const TYPE: &'static str = "stack_reads";
    const REMEDY: &'static str = "replace it by applying the stack";
}

/// The inputs that a provider's plans for one type and target share: its build and the target's settings.
pub(crate) struct PlanningBasis {
    pub(crate) key: String,
    /// The digest of the provider's build and of the target's settings, without its secrets.
    pub(crate) digest: String,
}

impl PlanningBasis {
    /// `None` for a type whose provider does not plan.
    pub(crate) fn from_target(
        catalog: &TypeCatalog,
        type_name: &TypeName,
        target: &str,
        config: &Json,
    ) -> Option<Self> {
        let rules = catalog.get(type_name).filter(|rules| rules.abilities().plans)?;
        if is_module_call(type_name) {
            // A call of a module may run any installed provider.
            return Some(Self::new(type_name, Some(&catalog.provider_versions()), target, config));
        }
        Some(Self::new(type_name, rules.provider_version(), target, config))
    }

    pub(crate) fn new(
        type_name: &TypeName,
        provider_version: Option<&str>,
        target: &str,
        config: &Json,
    ) -> Self {
        let facts = serde_json::json!([provider_version.unwrap_or_default(), config]);
        Self { key: format!("{type_name} {target}"), digest: sha256_hex(&canonical_bytes(&facts)) }
    }
}

/// The stored configuration of a target, with its secrets masked.
pub(crate) fn stored_config(target: Option<&Row>) -> Json {
    let config = target.and_then(|target| target.as_target().config());
    config.map_or_default(|config| config.masked())
}

pub(crate) fn record_id(stack: &StackId) -> String {
    format!("reads_{stack}")
}

/// The write that deletes a stack's record, with the stack.
pub fn deletion(stack: &StackId) -> ObjectWrite {
    ObjectWrite::Delete { id: record_id(stack) }
}

/// Whether an operation that has not succeeded was to read a data source again.
///
/// # Errors
/// The store fails.
pub async fn may_be_unread(reader: &dyn Reader, data_source: &Row) -> Result<bool, ControlError> {
    let (log, _) = ReadLog::for_stack(reader, &data_source.stack).await?;
    Ok(log.unfinished.values().any(|rows| rows.contains(&data_source.id)))
}

async fn has_succeeded(reader: &dyn Reader, operation: &OperationId) -> bool {
    let record = reader.operation(operation).await.ok().flatten();
    record.is_some_and(|record| record.status == OperationStatus::Succeeded)
}

impl ReadLog {
    /// A stack's record, without the operations that have succeeded. A damaged one counts as empty.
    pub(crate) async fn for_stack(
        reader: &dyn Reader,
        stack: &StackId,
    ) -> Result<(Self, Option<Original>), ControlError> {
        let (log, original) = to_replace::<Self>(reader.object(&record_id(stack)).await?);
        let mut log = log.unwrap_or_default();
        for (operation, rows) in std::mem::take(&mut log.unfinished) {
            if !has_succeeded(reader, &operation).await {
                log.unfinished.insert(operation, rows);
            }
        }
        if let Some(operation) = log.deleting.take()
            && !has_succeeded(reader, &operation).await
        {
            log.bases.clear();
        }
        Ok((log, original))
    }

    /// When an apply last read or created a row's object.
    pub(crate) fn read_at(&self, row: &RowId) -> Option<Timestamp> {
        self.rows.get(row).copied().unwrap_or(self.all_read_at)
    }

    /// Whether the applies so far have left nothing to do for a row, on the basis that it has now.
    pub(super) fn is_up_to_date(&self, row: &RowId, basis: Option<&PlanningBasis>) -> bool {
        basis.is_none_or(|basis| self.bases.get(&basis.key) == Some(&basis.digest))
            && self.rows.get(row) != Some(&None)
            && self.unfinished.values().all(|rows| !rows.contains(row))
    }
}
