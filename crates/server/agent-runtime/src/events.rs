//! Events, which webhooks deliver.

use crate::exceptions::{self, Occurrence};
use crate::{Record, Result, Tx};
use formwork_model::{Json, ProjectId};
use formwork_platform::work;

/// Something that happened, for webhooks.
#[derive(Clone, Debug)]
pub struct Event<'a> {
    /// The project that it happened in.
    pub project: &'a ProjectId,
    /// Its name (`agents.generation.completed`).
    pub name: &'a str,
    /// The type of what it is about.
    pub resource_type: &'a str,
    /// The id of what it is about.
    pub resource_id: &'a str,
    /// The `data` of the payload.
    pub data: Json,
}

/// Writes the deliveries of an event in the transaction of its cause.
pub fn emit(tx: &mut Tx<'_>, event: &Event<'_>) -> Result<()> {
    let Event { project, name, resource_type, resource_id, data } = event;
    // Wake the worker only if the event has queued work.
    if work::emit(tx.raw, tx.env, &work::Event { project, name, resource_type, resource_id, data })? > 0 {
        tx.wake();
    }
    // An event that reports a failure also creates an exception, a record that a person must resolve.
    Occurrence::of_event(name, resource_id, data).map_or(Ok(()), |occurrence| raise(tx, project, occurrence))
}

/// Files an exception, and sends `exceptions.created` unless it repeats an open one.
pub(crate) fn raise(tx: &mut Tx<'_>, project: &ProjectId, occurrence: Occurrence) -> Result<()> {
    let Some(new) = occurrence.file(tx, project)? else { return Ok(()) };
    let resource_type = exceptions::TYPE;
    let data = serde_json::json!({ "exception": crate::listing::shown(&new) });
    emit(tx, &Event { project, name: "exceptions.created", resource_type, resource_id: &new.id, data })
}

/// Emits an event whose subject is this record.
pub(crate) fn emit_about(tx: &mut Tx<'_>, record: &Record, name: &str, data: Json) -> Result<()> {
    let project = &record.project;
    let resource_type = &*record.type_name;
    let resource_id = &*record.id;
    emit(tx, &Event { project, name, resource_type, resource_id, data })
}
