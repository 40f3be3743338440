//! Events, which webhooks deliver.

use crate::exceptions::{self, Occurrence};
use crate::{Record, Result, Tx};
use formwork_model::{Json, ProjectId};
use formwork_platform::work;

pub use work::Event;

/// Writes the deliveries of an event in the transaction of its cause.
pub fn emit(tx: &mut Tx<'_>, event: &Event<'_>) -> Result<()> {
    let Event { project, name, resource_id, data, .. } = *event;
    // Wake the worker only if the event has queued work.
    if work::emit(tx.raw, tx.env, event)? > 0 {
        tx.wake();
    }
    // An event that reports a failure also creates an exception, a record that a person must resolve.
    Occurrence::of_event(name, resource_id, data).map_or(Ok(()), |occurrence| raise(tx, project, occurrence))
}

/// Files an exception, and sends `exceptions.created` unless it repeats an open one.
pub(crate) fn raise(tx: &mut Tx<'_>, project: &ProjectId, occurrence: Occurrence) -> Result<()> {
    let Some(new) = occurrence.file(tx, project)? else { return Ok(()) };
    let resource_type = exceptions::TYPE;
    let data = &serde_json::json!({ "exception": crate::listing::shown(&new) });
    emit(tx, &Event { project, name: "exceptions.created", resource_type, resource_id: &new.id, data })
}

/// Emits an event whose subject is this record.
pub(crate) fn emit_about(tx: &mut Tx<'_>, record: &Record, name: &str, data: &Json) -> Result<()> {
    let Record { project, object } = record;
    emit(tx, &Event { project, name, resource_type: &object.type_name, resource_id: &object.id, data })
}
