//! Drives a claimed run: executes the tasks of its [`Progress`] and stores it before and after each side effect.

use super::graph::Graph;
use super::nodes::{Effects, Execution};
use super::progress::{Next, Progress, Task};
use super::{graph_of, progress_of};
use crate::jobs::lease::Lease;
use crate::jobs::{emit_about, set};
use crate::{Record, Result, Runtime, Tx};
use formwork_model::Json;
use formwork_platform::records::iso;
use formwork_platform::work::queue::{self, Kind};
use futures_util::{StreamExt as _, stream};
use serde_json::json;

/// How many nodes of one round run at once.
const AT_ONCE: usize = 16;

/// Runs rounds until the run rests or ends.
pub(in crate::jobs) async fn advance(runtime: &Runtime, lease: &Lease, run: Record) -> Result<()> {
    let begun = lease.write(runtime, |tx, run| {
        let is_first = run.system("started_at").is_null();
        let mut members = json!({ "status": "running", "required_action": null });
        if is_first {
            members["started_at"] = json!(iso(tx.now()?));
        }
        let run = set(tx, &run, members)?;
        if is_first {
            announce(tx, &run, "started")?;
        }
        tx.now()
    });
    // The run was claimed because the store's clock said that it is due, so that clock decides which nodes are.
    let claimed_at = begun.await?;
    let graph = match graph_of(runtime, &run).await {
        Ok(graph) => graph,
        Err(error) if error.status >= 500 => return Err(error),
        Err(error) => {
            return come_to_rest(runtime, lease, json!({}), Next::Fail { error: error.to_json() }).await;
        }
    };
    let mut progress = progress_of(&run)?.unwrap_or_else(|| Progress::start(&graph, run.get("input")));
    loop {
        if runtime.stopping.is_triggered() {
            save(runtime, lease, &progress, Effects::default()).await?;
            return lease.release(runtime).await;
        }
        match progress.next(&graph, runtime.now().max(claimed_at)) {
            Next::Execute(tasks) => round(runtime, lease, (&run, &graph), &mut progress, tasks).await?,
            rest => return come_to_rest(runtime, lease, members_of(&progress), rest).await,
        }
    }
}

async fn round(
    runtime: &Runtime,
    lease: &Lease,
    (run, graph): (&Record, &Graph),
    progress: &mut Progress,
    tasks: Vec<Task>,
) -> Result<()> {
    let state = &progress.state.clone();
    let mut executions = Vec::new();
    for task in tasks {
        executions.extend(graph.node(&task.node).map(|node| Execution { runtime, run, node, task, state }));
    }
    if executions.iter().any(|execution| !execution.node.is_pure()) {
        save(runtime, lease, progress, Effects::default()).await?;
    }
    let mut pending = Vec::new();
    for execution in executions {
        pending.push(Box::pin(async move {
            let mut effects = Effects::default();
            (execution.node, execution.execute(&mut effects).await, effects)
        }));
    }
    let mut finished = stream::iter(pending).buffer_unordered(AT_ONCE);
    while let Some((node, result, effects)) = finished.next().await {
        // The stop may be what it failed of, so the next process repeats the attempt.
        if result.is_err() && runtime.stopping.is_triggered() {
            continue;
        }
        progress.settle(node, result, runtime.now());
        if !node.is_pure() {
            save(runtime, lease, progress, effects).await?;
        }
    }
    Ok(())
}

/// The members of the system part that hold a run's progress.
pub(super) fn members_of(progress: &Progress) -> Json {
    let mut members = json!(progress);
    members["active_nodes"] = json!(progress.active_nodes());
    members
}

async fn save(runtime: &Runtime, lease: &Lease, progress: &Progress, effects: Effects) -> Result<()> {
    let mut members = members_of(progress);
    lease
        .write(runtime, move |tx, run| {
            if let Some((name, data)) = effects.event {
                emit_about(tx, &run, &name, data)?;
            }
            if let Some((trace_id, tokens)) = effects.generation {
                if run.system("trace_id").is_null() {
                    members["trace_id"] = json!(trace_id);
                }
                for (name, more) in [
                    ("total_input_tokens", tokens.input_tokens),
                    ("total_cached_tokens", tokens.cached_tokens),
                    ("total_output_tokens", tokens.output_tokens),
                ] {
                    let before = run.system("usage")[name].as_u64().unwrap_or(0);
                    members["usage"][name] = json!(before.saturating_add(more));
                }
            }
            set(tx, &run, members).map(drop)
        })
        .await
}

/// Stores how the run rests or ends, and gives up the claim.
async fn come_to_rest(runtime: &Runtime, lease: &Lease, mut members: Json, rest: Next) -> Result<()> {
    let (status, wake) = match rest {
        Next::Execute(_) => ("running", Some(runtime.now())),
        Next::Rest { action: None, wake } => ("sleeping", wake),
        Next::Rest { action: Some(action), wake } => {
            members["required_action"] = action;
            ("awaiting_input", wake)
        }
        Next::Succeed { output } => {
            members["output"] = output;
            ("succeeded", None)
        }
        Next::Fail { error } => {
            members["error"] = error;
            ("failed", None)
        }
    };
    lease
        .write(runtime, move |tx, run| {
            members["status"] = json!(status);
            let has_ended = matches!(status, "succeeded" | "failed");
            if has_ended {
                members["completed_at"] = json!(iso(tx.now()?));
            }
            // A timer of another branch may have woken a run that still waits for the same input.
            let awaited = members["required_action"]["node_id"].clone();
            let is_news = !awaited.is_null() && awaited != *run.system("announced_node");
            members["announced_node"] = awaited;
            match wake {
                Some(due) => queue::put(tx.raw, Kind::Run, &run.id, due)?,
                None => queue::remove(tx.raw, &run.id)?,
            }
            let run = set(tx, &run, members)?;
            if has_ended || is_news { announce(tx, &run, status) } else { Ok(()) }
        })
        .await
}

/// Emits an event of the run's life. Its data is the run without its tool context, which may hold credentials.
fn announce(tx: &mut Tx<'_>, run: &Record, what: &str) -> Result<()> {
    let mut data = run.shown()?;
    if let Some(members) = data.as_object_mut() {
        members.shift_remove("tool_context");
    }
    emit_about(tx, run, &format!("orchestration_runs.{what}"), data)
}
