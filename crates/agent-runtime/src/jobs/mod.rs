//! Durable work: orchestration runs, eval runs, trigger firings and webhook deliveries.

use crate::route::Route;
use crate::{Result, Runtime, Tx};
use formwork_model::{Json, ProjectId};

/// What is kept in memory.
#[derive(Debug, Default)]
pub struct State {}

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
pub fn emit(_tx: &mut Tx<'_>, _event: &Event<'_>) -> Result<()> {
    Ok(())
}

/// Claims and runs queued work, in an agent process.
pub(crate) async fn serve(_runtime: &Runtime) {
    std::future::ready(()).await;
}

pub(crate) fn routes() -> Vec<Route> {
    Vec::new()
}
