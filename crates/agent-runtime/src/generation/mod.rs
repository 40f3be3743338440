//! Generations: an agent's loop of model calls and tool calls, and its records.

mod types;

pub use types::{Outcome, Progress, Request};

use crate::models::Message;
use crate::route::{Reply, Route};
use crate::{Caller, Error, Record, Result, Runtime};
use formwork_model::Json;
use std::future::ready;

/// What is kept in memory.
#[derive(Debug, Default)]
pub struct State {}

/// A generation whose checks have passed and whose record exists.
pub struct Started {
    /// Its id.
    pub generation_id: String,
    /// Its trace.
    pub trace_id: String,
}

fn not_yet<T>() -> Result<T> {
    Err(Error::unsupported("Agents cannot generate yet"))
}

impl Started {
    /// Runs it to its end or its next pause. It goes on if this future is dropped.
    pub async fn run(self) -> Result<Outcome> {
        ready(not_yet()).await
    }

    /// Runs it and answers with server-sent events. `then` gets the outcome before the last frame is sent.
    pub fn stream<F>(self, _then: impl FnOnce(Result<Outcome>) -> F + Send + 'static) -> Reply
    where
        F: Future<Output = Result<Outcome>> + Send + 'static,
    {
        Reply::Empty
    }
}

/// Checks depth, settings and quotas, and writes the generation's record. The caller checks the permission.
pub async fn begin(
    _runtime: &Runtime,
    _caller: &Caller,
    _agent: &Record,
    _request: Request,
) -> Result<Started> {
    ready(not_yet()).await
}

/// [`begin`], then [`Started::run`].
pub async fn generate(
    runtime: &Runtime,
    caller: &Caller,
    agent: &Record,
    request: Request,
) -> Result<Outcome> {
    begin(runtime, caller, agent, request).await?.run().await
}

/// Takes a paused generation up with the `tool_outputs` of a request. The caller checks the permission.
pub async fn resume(
    _runtime: &Runtime,
    _caller: &Caller,
    _generation: &Record,
    _tool_outputs: &Json,
) -> Result<Started> {
    ready(not_yet()).await
}

/// Reads the `messages` of a request: roles `user` and `assistant`, with documents and tool outputs resolved.
pub async fn read_messages(
    _runtime: &Runtime,
    _caller: &Caller,
    _project: &formwork_model::ProjectId,
    _messages: &Json,
) -> Result<Vec<Message>> {
    ready(not_yet()).await
}

pub(crate) async fn serve(_runtime: &Runtime) {
    ready(()).await;
}

pub(crate) fn routes() -> Vec<Route> {
    Vec::new()
}
