//! Drives a claimed run: executes the tasks of its [`Progress`] and stores it before and after each side effect.
//!
//! A task is one node to execute. A pure node has no effect outside the run.

use super::graph::Graph;
use super::nodes::{Effects, Execution};
use super::progress::{Next, Progress, Task};
use super::record::{Change, Members, RUN, RunFacts, RunProperties, Status, graph_of, progress_of};
use crate::events::emit_about;
use crate::guardrails::approvals::APPROVAL;
use crate::guardrails::{self, Approval};
use crate::jobs::lease::Lease;
use crate::jobs::set;
use crate::records::shown_without;
use crate::{Record, Result, Runtime, Tx};
use formwork_model::Json;
use formwork_platform::records::iso;
use formwork_platform::work::queue::{self, Kind};
use formwork_platform::work::runs;
use futures_util::{StreamExt as _, stream};
use serde_json::json;

/// How many nodes of one round run at once.
const AT_ONCE: usize = 16;

/// Runs rounds (sets of nodes that execute together) until the run ends or has to wait.
pub(in crate::jobs) async fn advance(runtime: &Runtime, lease: &Lease, run: Record) -> Result<()> {
    let begun = lease.write(runtime, |tx, run| {
        let now = tx.now()?;
        let is_first = run.system_part::<RunFacts>()?.started_at.is_none();
        let change = Change { started_at: is_first.then(|| iso(now)), ..Change::to(Status::Running) };
        let run = change.write(tx, &run, None)?;
        if is_first {
            announce(tx, &run, "started")?;
        }
        let mut progress = progress_of(&run)?;
        if let Some(progress) = &mut progress {
            // Nodes that are still marked as running were interrupted in another process.
            progress.take_over();
            wake_nodes(tx, progress)?;
        }
        Ok((now, progress))
    });
    // The run was claimed because the store's clock said that it is due, so that clock decides which nodes are.
    let (claimed_at, progress) = begun.await?;
    let graph = match graph_of(runtime, &run).await {
        Ok(graph) => graph,
        // A server fault is retried when the lease runs out. Any other error fails the run.
        Err(error) if error.status >= 500 => return Err(error),
        Err(error) => {
            return suspend_or_finish(runtime, lease, None, Next::Fail { error: error.to_json() }).await;
        }
    };
    let input = run.properties::<RunProperties>()?.input;
    let mut progress = progress.unwrap_or_else(|| Progress::start(&graph, &input));
    loop {
        if runtime.stopping.is_triggered() {
            save(runtime, lease, &progress, None).await?;
            return lease.release(runtime).await;
        }
        match progress.next(&graph, runtime.now().max(claimed_at)) {
            Next::Execute(tasks) => round(runtime, lease, &run, &graph, &mut progress, tasks).await?,
            rest => return suspend_or_finish(runtime, lease, Some(progress), rest).await,
        }
    }
}

/// Makes the nodes due for which an approval was decided or a child run has ended. Returns whether there are any.
fn wake_nodes(tx: &mut Tx<'_>, progress: &mut Progress) -> Result<bool> {
    progress.wake(|id| {
        Ok(match tx.raw.get(id)?.and_then(Record::from_object) {
            Some(record) if record.type_name == APPROVAL => {
                record.properties::<Approval>()?.status != guardrails::Status::Pending
            }
            Some(record) if record.type_name == RUN => record.system_part::<RunFacts>()?.status.has_ended(),
            // A record that has been deleted counts as ended.
            _ => true,
        })
    })
}

/// Executes the tasks of one round concurrently, and records each result as it arrives.
async fn round(
    runtime: &Runtime,
    lease: &Lease,
    run: &Record,
    graph: &Graph,
    progress: &mut Progress,
    tasks: Vec<Task>,
) -> Result<()> {
    let state = &progress.state.clone();
    let trace_id = &progress.trace_id.clone();
    let mut executions = Vec::new();
    for task in tasks {
        let trace_id = trace_id.as_deref();
        let node = graph.node(&task.node);
        executions.extend(node.map(|node| Execution { runtime, lease, run, node, task, state, trace_id }));
    }
    // Store that the nodes are running before any side effect, so that a takeover knows they were interrupted.
    if executions.iter().any(|execution| !execution.node.is_pure()) {
        save(runtime, lease, progress, None).await?;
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
        // The shutdown may have caused the failure, so the next process repeats the attempt.
        if result.is_err() && runtime.stopping.is_triggered() {
            continue;
        }
        if let Some((trace_id, tokens)) = effects.generation {
            progress.count(trace_id, tokens);
        }
        // Record the node's approvals first, since a node that has any is not retried.
        progress.hold(node, effects.approvals);
        progress.settle(node, result, runtime.now());
        if !node.is_pure() {
            save(runtime, lease, progress, effects.event).await?;
        }
    }
    Ok(())
}

/// Stores the progress, and emits a node's event in the same transaction.
async fn save(
    runtime: &Runtime,
    lease: &Lease,
    progress: &Progress,
    event: Option<(String, Json)>,
) -> Result<()> {
    let members = json!(Members::from_progress(progress));
    lease
        .write(runtime, move |tx, run| {
            if let Some((name, data)) = event {
                emit_about(tx, &run, &name, &data)?;
            }
            set(tx, &run, members).map(drop)
        })
        .await
}

/// Stores that the run sleeps, waits for input or has ended, and gives up the claim. Wakes a parent that waits for its
/// end.
async fn suspend_or_finish(
    runtime: &Runtime,
    lease: &Lease,
    mut progress: Option<Progress>,
    rest: Next,
) -> Result<()> {
    let (mut change, mut wake) = match rest {
        Next::Execute(_) => (Change::to(Status::Running), Some(runtime.now())),
        Next::Rest { action: None, wake } => (Change::to(Status::Sleeping), wake),
        Next::Rest { action: Some(action), wake } => {
            (Change { required_action: Some(*action), ..Change::to(Status::AwaitingInput) }, wake)
        }
        Next::Succeed { output } => (Change { output: Some(output), ..Change::to(Status::Succeeded) }, None),
        Next::Fail { error } => (Change { error: Some(error), ..Change::to(Status::Failed) }, None),
    };
    lease
        .write(runtime, move |tx, run| {
            let facts: RunFacts = run.system_part()?;
            let now = tx.now()?;
            // Nothing wakes a run while it is claimed, so this is the last moment to notice a decision.
            if progress.as_mut().map(|progress| wake_nodes(tx, progress)).transpose()? == Some(true) {
                change = Change::to(Status::Running);
                wake = Some(now);
            }
            let has_ended = change.status.has_ended();
            change.completed_at = has_ended.then(|| iso(now));
            // A timer of another branch may have woken a run that still waits for the same thing.
            change.announced_node = change.required_action.as_ref().map(|action| action.subject().to_owned());
            let is_news = change.announced_node.is_some() && change.announced_node != facts.announced_node;
            match wake {
                Some(due) => queue::put(tx.raw, Kind::Run, &run.id, due)?,
                None => queue::remove(tx.raw, &run.id)?,
            }
            let run = change.write(tx, &run, progress.as_ref())?;
            if change.status == Status::Failed {
                runs::withdraw_approvals(tx.raw, tx.env, &run)?;
            }
            if let Some(parent) = facts.parent_run_id
                && has_ended
            {
                runs::wake(tx.raw, tx.env, &parent)?;
            }
            if has_ended || is_news { announce(tx, &run, &change.status.name()) } else { Ok(()) }
        })
        .await
}

/// Emits an event of the run's life. Its data is the run without its tool context, which may hold credentials.
fn announce(tx: &mut Tx<'_>, run: &Record, what: &str) -> Result<()> {
    let data = shown_without(run, "tool_context")?;
    emit_about(tx, run, &format!("orchestration_runs.{what}"), &data)
}
