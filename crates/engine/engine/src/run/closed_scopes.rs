//! Records the scopes to which an operation must send nothing, because a stack there requires approval.
//!
//! This record covers the targets whose scopes were not known when the operation began.

use formwork_core_model::{Json, OperationId};
use formwork_plugin::Scope;
use formwork_store_core::{ObjectWrite, Reader, Record, StoreError};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The closed scopes of one operation, by the label of the target.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ClosedScopes {
    targets: BTreeMap<String, Vec<ClosedScope>>,
}

/// A place that is closed with all of its parts, and the members of the audit record for an attempt to reach it.
#[derive(Debug, Serialize, Deserialize)]
pub struct ClosedScope {
    /// The place.
    pub scope: String,
    /// The action that is denied.
    pub action: String,
    /// The name of the stack that guards the place.
    pub subject: String,
    /// The details.
    pub detail: Json,
}

impl Record for ClosedScopes {
    const TYPE: &'static str = "closed_scopes";
    const REMEDY: &'static str = "repeat the request, since the record ends with its operation";
}

impl ClosedScopes {
    /// Closes a place to a target.
    pub fn close(&mut self, target: &str, closed: ClosedScope) {
        self.targets.entry(target.to_owned()).or_default().push(closed);
    }

    /// The write that records them for an operation, if there are any.
    pub fn insertion(&self, operation: &OperationId) -> Option<ObjectWrite> {
        (!self.targets.is_empty()).then(|| ObjectWrite::Insert(self.new_object(&record_id(operation), None)))
    }

    /// The write that removes the record of an operation that ends, if it has one.
    ///
    /// # Errors
    /// The store fails.
    pub async fn deletion(
        reader: &dyn Reader,
        operation: &OperationId,
    ) -> Result<Option<ObjectWrite>, StoreError> {
        let record = reader.object(&record_id(operation)).await?;
        Ok(record.map(|record| ObjectWrite::Delete { id: record.id }))
    }

    /// The closed places that a target of an operation leads to, given its scope.
    pub(crate) async fn reached(
        reader: &dyn Reader,
        operation: &OperationId,
        target: &str,
        scope: &Scope,
    ) -> Result<Vec<ClosedScope>, StoreError> {
        let record = Self::load(reader, &record_id(operation)).await?;
        let mut reached = record.and_then(|mut record| record.doc.targets.remove(target)).unwrap_or_default();
        reached.retain(|closed| !Scope::new(closed.scope.as_str()).is_apart_from(scope));
        Ok(reached)
    }
}

fn record_id(operation: &OperationId) -> String {
    format!("cls_{operation}")
}
