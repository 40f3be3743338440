//! The MCP tools `get_operation` and `history`. An *operation* is one execution of a plan; the API calls it a
//! command.

use super::{Call, inventory};
use crate::{Failure, Get, INTERRUPTED, Job, limit};
use formwork_api::{CommandStatus, CommandStatuses, CommandUpdate, Provenance};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The longest wait, in seconds.
const MAX_WAIT: u64 = 30;
/// The most operations of one result.
const PAGE: &str = "20";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Operation {
    id: Option<String>,
    wait: Option<u64>,
    #[serde(default)]
    offset: usize,
}

/// The tool `get_operation`: waits for an operation and reports it, or lists the recent ones if there is no id.
pub(super) async fn get(call: &Call<'_>, arguments: Operation) -> Result<Value, Failure> {
    match arguments.id.filter(|id| !id.is_empty()) {
        Some(id) => wait(call, &id, arguments.wait.unwrap_or(MAX_WAIT).min(MAX_WAIT), arguments.offset).await,
        None => history(call, History::default()).await,
    }
}

/// An operation's state, after it has ended or the time is over.
pub(super) async fn wait(call: &Call<'_>, id: &str, seconds: u64, offset: usize) -> Result<Value, Failure> {
    let mut found: CommandStatuses =
        call.job(Job::Operation { id: id.to_owned(), seconds }).await?.decode()?;
    let command = found.commands.pop().ok_or_else(Failure::unexpected)?;
    let updates = command.resource_updates.as_deref().unwrap_or_default();
    let is_interrupted = command.state == INTERRUPTED;
    let status_of = |update: &CommandUpdate| {
        status(if is_interrupted && update.state == "InProgress" { INTERRUPTED } else { &update.state })
            .to_owned()
    };
    let mut progress = BTreeMap::new();
    for update in updates {
        *progress.entry(status_of(update)).or_insert(0_usize) += 1;
    }
    let mut unfinished: Vec<&CommandUpdate> =
        updates.iter().filter(|update| update.state != "Success").collect();
    // Failed steps come first, then running ones.
    unfinished.sort_by_key(|update| (update.state != "Failed", update.state != "InProgress"));
    let entry = |update: &CommandUpdate| {
        limit::without_empty(json!({
            "action": update.operation,
            "address": format!("{}/{}/{}", update.stack_name, update.resource_type, update.resource_label),
            "status": status_of(update),
            "provider_message": update.error_message.as_ref().or(update.state_message.as_ref()),
        }))
    };
    let head = json!({
        "operation_id": command.command_id,
        "status": status(&command.state),
        "stacks": command.stacks,
        "progress": progress,
        "error": command.error.as_ref().map(|error| json!({ "code": error.shown_code(), "message": error.message })),
        "next": command.end_ts.is_none().then(|| advice(&command)),
    });
    let unfinished = unfinished.into_iter().map(entry).collect();
    Ok(limit::without_empty(limit::page_of(limit::without_empty(head), "unfinished", unfinished, offset)))
}

/// The next step for an operation that has not ended.
fn advice(command: &CommandStatus) -> String {
    let finish = format!("the person can finish it with `formwork history {} --watch`", command.command_id);
    if command.state == INTERRUPTED {
        format!("Its process has died, so waiting does not help; {finish}.")
    } else {
        format!("It has not ended. Call `get_operation` with its id. If it makes no progress, {finish}.")
    }
}

/// Converts a state of the API to the word that the tools' results use.
fn status(state: &str) -> &str {
    match state {
        "NotStarted" => "waiting",
        "InProgress" => "running",
        "Success" => "succeeded",
        "Failed" => "failed",
        "Canceling" => "canceling",
        "Canceled" => "canceled",
        "Rejected" => "rejected",
        "Undone" => "undone",
        "Left" => "left",
        INTERRUPTED => "interrupted",
        other => other,
    }
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct History {
    stack: Option<String>,
    address: Option<String>,
    since: Option<String>,
    before: Option<String>,
}

/// The tool `history`: a page of past operations, the newest first.
pub(super) async fn history(call: &Call<'_>, arguments: History) -> Result<Value, Failure> {
    let query = [
        ("max_results", Some(PAGE)),
        ("stack", arguments.stack.as_deref()),
        ("resource", arguments.address.as_deref()),
        ("since", arguments.since.as_deref()),
        ("before", arguments.before.as_deref()),
    ];
    let CommandStatuses { commands, more } = call.get(Get::new("/commands/status", &query)).await?;
    if let Some(stack) = arguments.stack.as_deref()
        && commands.is_empty()
    {
        // An empty list may mean a misspelt stack. A destroyed stack still has its history, so that is checked first.
        let any = Get::new("/commands/status", &[("max_results", Some("1")), ("stack", Some(stack))]);
        if call.get::<CommandStatuses>(any).await?.commands.is_empty() {
            inventory::ensure_stack_exists(call, stack).await?;
        }
    }
    let mut document = limit::first(json!({}), "operations", commands.iter().map(entry).collect(), "");
    let shown = document["operations"].as_array().map_or(0, Vec::len);
    if let Some(last) = commands[..shown].last()
        && (more || shown < commands.len())
    {
        let id = &last.command_id;
        document["left_out"] = format!("older operations: call `history` with `before` {id}").into();
    }
    Ok(document)
}

/// Converts an operation to an entry of the history.
fn entry(command: &CommandStatus) -> Value {
    let unknown = Provenance::default();
    let about = command.provenance.as_ref().unwrap_or(&unknown);
    limit::without_empty(json!({
        "id": command.command_id,
        "command": command.name.as_ref().unwrap_or(&command.command),
        "status": status(&command.state),
        "stacks": command.stacks,
        "started": command.start_ts,
        "by": about.person.as_ref().unwrap_or(&command.subject),
        "mcp_client": about.mcp_client,
        "approved_by": about.approved_by,
        "emergency": about.emergency,
        "changes": about.changes,
        "file": about.file,
        "commit": about.commit,
        "message": about.message,
        "error": command.error.as_ref().map(formwork_api::ErrorDetail::shown_code),
        "next": (command.state == INTERRUPTED).then(|| advice(command)),
    }))
}
