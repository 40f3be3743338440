//! Describes the patches that a stack's source lacks as drift, with their authors.

use super::{DriftChange, DriftFound, ResourceDrift};
use crate::shared::history::{HistorySubject, Provenance, read_entry};
use formwork_core_model::{OperationId, Path, Row, Timestamp};
use formwork_planner::{PatchMark, PatchedProperty};
use formwork_services::error::ControlError;
use formwork_store_core::Reader;
use std::sync::Arc;

/// The part of a resource's drift that patches have made.
#[derive(Clone, Debug)]
pub struct PatchOrigin {
    /// Whether a patch created or adopted the object.
    pub is_created: bool,
    /// The patched properties. Their changes come first in the drift.
    pub properties: Vec<Arc<str>>,
    /// The patches, oldest first, without those that were pruned from the history.
    pub applied: Vec<AppliedPatch>,
}

/// The operation of a patch.
#[derive(Clone, Debug)]
pub struct AppliedPatch {
    pub operation: OperationId,
    pub author: String,
    pub at: Timestamp,
}

/// Adds some of a row's patched properties to its drift. An object that is gone or unreadable is reported only as that.
///
/// # Errors
/// The store fails.
pub async fn add_patches(
    reader: &dyn Reader,
    row: &Row,
    mark: &PatchMark,
    patched: Vec<PatchedProperty>,
    drift: &mut ResourceDrift,
) -> Result<(), ControlError> {
    add_values(mark, patched, drift);
    let Some(origin) = &mut drift.patch else { return Ok(()) };
    for number in mark.numbers() {
        let entry = reader.history(&HistorySubject::Patched(&row.id, number).key(), None, 1).await?.pop();
        let Some(record) = entry.and_then(|entry| entry.operation.ok()) else { continue };
        let about = reader.history_of(&record.id, &HistorySubject::About(&record.project).key()).await?;
        let about = about.and_then(|body| read_entry::<Provenance>(body).ok());
        let person = about.and_then(|about| about.submitted_by.or(about.person));
        let author = person.unwrap_or_else(|| record.actor.to_string());
        origin.applied.push(AppliedPatch { operation: record.id, author, at: record.started_at });
    }
    Ok(())
}

/// Like [`add_patches`], without the authors.
pub(super) fn add_values(mark: &PatchMark, patched: Vec<PatchedProperty>, drift: &mut ResourceDrift) {
    let DriftFound::Changed(changes) = &mut drift.found else { return };
    let mut origin = PatchOrigin { is_created: mark.is_created, properties: Vec::new(), applied: Vec::new() };
    for property in patched {
        let [was, is] = [property.before, property.patched].map(|value| (!value.is_null()).then_some(value));
        let path = Path::of([&property.name]);
        let is_patched = mark.has_changed(&path);
        changes.insert(origin.properties.len(), DriftChange { path, was, is });
        if is_patched {
            origin.properties.push(property.name);
        } else {
            // This manual change is older than the patch that kept it.
            drift.changed_after = None;
        }
    }
    drift.patch = Some(origin);
}

/// A row's mark and its patched properties; `None` if no patch remains.
pub fn patches_of(row: &Row) -> Option<(PatchMark, Vec<PatchedProperty>)> {
    let mark = PatchMark::from_metadata(row.declared_metadata())?;
    let patched = mark.properties(&row.current.as_ref()?.sent);
    (mark.is_created || !patched.is_empty()).then_some((mark, patched))
}
