//! Durable work: orchestration runs, eval runs, the actions of tasks, trigger firings and webhook deliveries.
//!
//! Each is a record with an entry in the platform's queue. A process claims the entry under a [`lease`], and every
//! write of the work checks that claim. An agent process claims whatever is due; a request with `wait` claims its own.

mod audit_feed;
mod commit_status;
mod deliveries;
mod evals;
mod examples;
mod ingestions;
mod lease;
mod limits;
mod listener;
mod paused;
mod releases;
mod runs;
mod signature;
mod slack;
pub(crate) mod tasks;
mod triggers;
mod worker;

pub use listener::Listener;
pub(crate) use runs::{approval_decided as wake_run, go_on as continue_run};
pub use worker::send_due_deliveries;
pub(crate) use worker::serve;

use crate::depth::DEPTH;
use crate::route::Route;
use crate::{Caller, Code, Error, Record, Result, Runtime, StoredCaller, Tx, generation};
use formwork_model::{InstanceKey, Json, ProjectId};
use formwork_platform::records::PURGED;
use formwork_server::Shutdown;
use serde::Deserialize;
use serde_json::json;

pub(crate) fn routes() -> Vec<Route> {
    let topics = [
        runs::routes(),
        evals::routes(),
        releases::routes(),
        triggers::routes(),
        tasks::routes(),
        paused::routes(),
        ingestions::routes(),
        examples::routes(),
    ];
    topics.into_iter().flatten().collect()
}

/// Sets members of a record's system part.
fn set(tx: &mut Tx<'_>, record: &Record, members: Json) -> Result<Record> {
    tx.rewrite(record, |_, system| {
        if let Json::Object(members) = members {
            system.extend(members);
        }
    })
}

/// Derives a stable record id from its cause, so that work which is repeated after a crash finds the record that it
/// created before.
fn derived_id(key: &InstanceKey, prefix: &str, cause: &str) -> String {
    let digest = key.token(&[b"derived-id", prefix.as_bytes(), cause.as_bytes()]);
    format!("{prefix}_{}", formwork_secret::hex(&digest[..12]))
}

/// The caller to store in a new run, with one level less of call depth, so that runs cannot start each other without
/// end.
fn one_deeper(caller: &Caller, project: &ProjectId) -> Result<StoredCaller> {
    let mut stored = caller.stored(project);
    let left = stored.lineage.depth_left.unwrap_or(DEPTH).checked_sub(1).ok_or_else(|| {
        let message = "Runs and agents are nested too deeply. Check for an orchestration that starts itself.";
        Error::new(Code::MaxCallDepthExceeded, message)
    })?;
    stored.lineage.depth_left = Some(left);
    Ok(stored)
}

/// Restores the caller who started a run, with their current permissions and the run's tool context.
async fn starter(runtime: &Runtime, run: &Record) -> Result<Caller> {
    #[derive(Deserialize)]
    struct StartedBy {
        caller: StoredCaller,
        /// Encrypted.
        tool_context: Option<String>,
    }
    let started_by: StartedBy = run.system_part()?;
    let mut caller = runtime.restore(&started_by.caller).await?;
    if let Some(sealed) = started_by.tool_context {
        caller.add_tool_context(&runtime.unseal(&run.id, &sealed)?)?;
    }
    Ok(caller)
}

/// Authorises an action of background work. The refusal names what is missing, since it is read later.
async fn authorise_work(
    runtime: &Runtime,
    caller: &Caller,
    action: &str,
    record: &Record,
) -> Result<crate::Permit> {
    runtime.authorise(caller, action, record).await.map_err(|error| match error.status {
        403 => {
            Error { message: format!("'{}' may not do {action} on '{}'", caller.actor(), record.id), ..error }
        }
        _ => error,
    })
}

/// Cancels a generation when the work that waits for it is dropped.
struct CancelOnDrop(Shutdown);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.trigger();
    }
}

/// Authorises and runs a generation for background work. Dropping the future cancels the generation.
async fn ask(
    runtime: &Runtime,
    caller: &Caller,
    agent: &Record,
    request: generation::Request,
) -> Result<generation::Outcome> {
    let permit = Some(authorise_work(runtime, caller, "agents:CreateAgentGeneration", agent).await?);
    let cancel = CancelOnDrop(Shutdown::new());
    let request = generation::Request { permit, cancel: Some(cancel.0.clone()), ..request };
    Box::pin(generation::generate(runtime, caller, agent, request)).await
}

/// Loads a tool, and checks and audits the caller's permission to call it.
async fn permitted_tool(
    runtime: &Runtime,
    caller: &Caller,
    project: &ProjectId,
    tool: &str,
) -> Result<Record> {
    let tool = runtime.get(project, "tool", tool).await?;
    let permit = authorise_work(runtime, caller, "tools:CallTool", &tool).await?;
    runtime.audit(permit).await.map(|()| tool)
}

/// Authorises and calls a tool for background work.
async fn call_tool(
    runtime: &Runtime,
    caller: &Caller,
    project: &ProjectId,
    tool_id: &str,
    call: crate::tools::Invocation,
) -> Result<Json> {
    let tool = permitted_tool(runtime, caller, project, tool_id).await?;
    Box::pin(crate::tools::call(runtime, caller, &tool, call)).await
}

/// Fails if a generation has called a client tool, since background work has no client.
fn ensure_needs_no_client(outcome: &generation::Outcome) -> Result<()> {
    if outcome.pending.is_empty() {
        return Ok(());
    }
    let message = "The agent called a client tool, which background work cannot answer. Remove the tool from the agent.";
    Err(Error::new(Code::GenerationRequiresAction, message).with("generation_id", &*outcome.generation_id))
}

/// Whether a generation must hold no content. Check it when you store a copy: an earlier purge found none to clear.
fn is_purged(tx: &mut Tx<'_>, project: &ProjectId, generation: &str) -> Result<bool> {
    Ok(tx.find(project, "generation", generation)?.is_some_and(|found| !found.system(PURGED).is_null()))
}

/// A reference to one of the platform's schemas in the OpenAPI document.
fn schema(name: &str) -> Json {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}
