//! Distinguishes drift from gaps that Formwork itself has left in a *covering* object: one that applies to all objects
//! of some type.
//!
//! For example, a grant on all tables misses a table that was created after the grant was written: by another stack, by
//! an apply in patch mode, or by a failed apply.

use crate::describe::drift::{DriftChange, DriftFound, ResourceDrift};
use crate::history::HistorySubject;
use crate::stages::Assessor;
use formwork_control_core::error::ControlError;
use formwork_core_model::{Json, NativeId, Observation, OperationStatus, Path, Row, Stored, TypeName};
use std::collections::BTreeSet;

/// The output in which a read of a covering object lists the ids of all objects that make it differ.
const UNCOVERED: &str = "$uncovered";

impl Assessor {
    /// Whether a row's object only fails to cover objects that Formwork has created since it was written.
    pub(super) async fn is_own_gap(
        &self,
        row: &Row,
        seen: &Observation,
        drift: &ResourceDrift,
    ) -> Result<bool, ControlError> {
        let hints = self.catalog.hints().coverage(&row.type_name);
        let Observation::Present { properties, .. } = seen else { return Ok(false) };
        let Some(Stored::Plain(Json::Array(uncovered))) = properties.at(&Path::of([UNCOVERED])) else {
            return Ok(false);
        };
        if uncovered.is_empty() || !only_lacks(&drift.found) {
            return Ok(false);
        }
        let Some(written) = self.last_written(row).await? else { return Ok(false) };
        let types: BTreeSet<&TypeName> = hints.iter().map(|hint| &hint.covered_type).collect();
        for id in &uncovered {
            let id = NativeId::new(id.as_str().unwrap_or_default());
            if !self.was_created_after(written, row, &types, &id).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Whether the object `id` has one of these types, is at the row's target, and was created by an operation whose
    /// history number is greater than `operation`.
    async fn was_created_after(
        &self,
        operation: u64,
        row: &Row,
        types: &BTreeSet<&TypeName>,
        id: &NativeId,
    ) -> Result<bool, ControlError> {
        for type_name in types {
            for owner in self.locator.owners(type_name, id).await? {
                let created = self.reader.history(&HistorySubject::Created(&owner.id).key(), None, 1).await?;
                if owner.target() == row.target()
                    && created.first().is_some_and(|entry| entry.number > operation)
                {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// The number of the last operation after which a row's object is known to have covered everything.
    async fn last_written(&self, row: &Row) -> Result<Option<u64>, ControlError> {
        let mut last = None;
        for key in [HistorySubject::Created(&row.id).key(), HistorySubject::Changed(&row.id).key()] {
            let Some(entry) = self.reader.history(&key, None, 1).await?.pop() else { continue };
            // An operation that failed may have created an object, and skipped the write that was to cover it.
            let has_succeeded = entry.operation?.status == OperationStatus::Succeeded;
            last = last.max(Some(if has_succeeded { entry.number } else { entry.number.saturating_sub(1) }));
        }
        Ok(last)
    }
}

/// Whether the drift only removes values or list elements, so that writing the object again loses nothing.
fn only_lacks(found: &DriftFound) -> bool {
    let has_shrunk = |change: &DriftChange| match (&change.was, &change.is) {
        (_, None | Some(Json::Null)) => true,
        (Some(Json::Array(was)), Some(Json::Array(is))) => {
            is.len() < was.len() && is.iter().all(|element| was.contains(element))
        }
        _ => false,
    };
    match found {
        DriftFound::Changed(changes) => changes.iter().all(has_shrunk),
        DriftFound::Gone | DriftFound::Unreadable(_) => false,
    }
}
