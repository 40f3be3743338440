//! Knowledge: embeddings, search, and what an agent remembers.

use crate::generation::Outcome;
use crate::models::Message;
use crate::route::Route;
use crate::usage::Attribution;
use crate::{Caller, Error, Result, Runtime};
use formwork_model::{Json, ProjectId};
use std::future::ready;

/// What is kept in memory.
#[derive(Debug, Default)]
pub struct State {}

/// The `results` for the body of a search request. Only what the caller may read is found.
pub async fn search(
    _runtime: &Runtime,
    _caller: &Caller,
    _project: &ProjectId,
    _body: &Json,
) -> Result<Vec<Json>> {
    ready(Err(Error::unsupported("Knowledge cannot be searched yet"))).await
}

/// The text of the user message that goes before a generation's own, if anything is found for `query`. `config` is the
/// agent's `knowledge_config` and `more` the request's; either may be null.
pub async fn context(
    _runtime: &Runtime,
    _caller: &Caller,
    _project: &ProjectId,
    _config: &Json,
    _more: &Json,
    _query: &str,
) -> Result<Option<String>> {
    ready(Ok(None)).await
}

/// Writes an entry and answers `{action, …}`. It checks the permission; `agent` holds the properties of the writing
/// agent, or null.
pub async fn write_memory(
    _runtime: &Runtime,
    _caller: &Caller,
    _attribution: &Attribution,
    _agent: &Json,
    _memory_id: &str,
    _content: &str,
) -> Result<Json> {
    ready(Err(Error::unsupported("Memories cannot be written by agents yet"))).await
}

/// A turn that an agent completed.
pub struct Turn {
    /// Who asked.
    pub caller: Caller,
    /// Whose usage it is.
    pub attribution: Attribution,
    /// The properties of the version that ran.
    pub agent: Json,
    /// The request's `extract`.
    pub extract: Option<bool>,
    /// What it was asked.
    pub messages: Vec<Message>,
    /// What it answered.
    pub outcome: Outcome,
}

/// Runs in the background after each completed turn of an agent that has a `write_memory_id`.
pub async fn after_turn(_runtime: &Runtime, _turn: Turn) {
    ready(()).await;
}

/// The background work of an agent process.
pub(crate) async fn serve(_runtime: &Runtime) {
    ready(()).await;
}

pub(crate) fn routes() -> Vec<Route> {
    Vec::new()
}
