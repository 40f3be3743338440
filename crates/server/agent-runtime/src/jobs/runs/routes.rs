//! The routes that start and continue an orchestration run, and its reaction to decisions on its approvals.

use super::graph::Graph;
use super::progress::NodeOutcome;
use super::record::{Change, RUN, RunFacts, RunProperties, Status, graph_of, progress_of};
use super::spec::Kind;
use super::start::{NewRun, START, StartedBy, check_input, start};
use crate::jobs::worker::wait_for_work;
use crate::jobs::{schema, set};
use crate::route::{Call, Reply, Route};
use crate::{Caller, Code, Error, Record, Result, Runtime, Tx};
use formwork_http::Method;
use formwork_model::{ErrorCode, Json, ProjectId};
use formwork_platform::records;
use formwork_platform::work::{self, queue};
use serde::Deserialize;
use serde_json::{Map, json};
use std::sync::Arc;
use std::time::Duration;

const ANSWER: &str = "orchestrations:SubmitHumanInput";
const RESUME: &str = "orchestrations:ResumeRun";
/// A request stops waiting for a run that sleeps for longer.
const PATIENCE: Duration = Duration::from_mins(5);
/// How long a decision on an approval waits for its run.
const AFTER_DECISION: Duration = Duration::from_secs(10);

pub(in crate::jobs) fn routes() -> Vec<Route> {
    let answering = |route: Route, status| {
        route.answers_with(status, Some(schema("OrchestrationRun"))).refuses(&[409]).patient()
    };
    let start =
        Route::new(Method::POST, "/orchestration-runs", "startRun", "Start a run", start_run).body(&[
            ("project_id", "string", "The orchestration's project."),
            ("orchestration_id*", "string", "The orchestration to run."),
            ("input", "object", "Its input."),
            ("tool_context", "object", "Strings that are sent to tools, by header name."),
            ("wait", "boolean", "Whether to answer only when the run ends or needs input."),
        ]);
    let answer = Route::new(
        Method::POST,
        "/orchestration-runs/{run_id}/human-input",
        "submitHumanInput",
        "Answer a node that waits for input, and continue the run",
        submit_input,
    )
    .body(&[("node_id*", "string", "The node that waits."), ("output", "object", "The node's artifact.")]);
    let resume = Route::new(
        Method::POST,
        "/orchestration-runs/{run_id}/resume",
        "resumeOrchestrationRun",
        "Continue a run that has not ended, and wait for it",
        resume,
    );
    vec![
        answering(start.permission(START), 201),
        answering(answer.permission(ANSWER), 200),
        answering(resume.permission(RESUME), 200),
    ]
}

/// Handles `POST /orchestration-runs`: queues a run, and waits for it if asked to.
async fn start_run(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    #[derive(Deserialize)]
    struct Body {
        project_id: Option<String>,
        #[serde(flatten)]
        asked: RunProperties,
    }
    let mut caller = call.caller()?;
    let Body { project_id: named, asked } = call.body()?;
    let id = &asked.orchestration_id;
    let project = caller.project(named.as_deref());
    // A named project must be within the credential's scope. Otherwise the orchestration determines the project.
    if named.is_some() {
        project.clone()?;
    }
    let found = runtime.record(id).await?.filter(|found| {
        let is_there = named.as_ref().is_none_or(|named| named == found.project.as_str());
        found.type_name == "orchestration" && is_there && caller.sees(&found.project)
    });
    let Some(orchestration) = found else {
        // A caller who may not start runs gets 403, whether or not the orchestration exists.
        if let Ok(project) = project {
            runtime.authorise_any(&caller, START, &project, "orchestration").await?;
        }
        return Err(Error::wire(ErrorCode::OrchestrationNotFound, format!("Orchestration not found: {id}")));
    };
    let permit = runtime.authorise(&caller, START, &orchestration).await?;
    crate::tool_context::refuse_reserved(&asked.tool_context)?;
    caller.add_tool_context(&asked.tool_context)?;
    check_input(&runtime, &orchestration, &asked.input)?;
    let new = NewRun { id: records::new_id("orch_run"), properties: json!(asked), parent: None, permit };
    let run = start(&runtime, &caller, &orchestration, new).await?;
    // A run that begins with approvals has no work to queue, so the response can name them.
    let asks_first =
        |graph: Graph| !graph.nodes.is_empty() && graph.starts().all(|node| node.kind == Kind::Approval);
    if asked.wait == Some(true)
        || (asked.wait.is_none() && graph_of(&runtime, &run).await.is_ok_and(asks_first))
    {
        return Ok(Reply::Json(201, wait_for_run(&runtime, &run).await?.shown()?));
    }
    runtime.wake.notify_one();
    Ok(Reply::Json(201, run.shown()?))
}

/// Waits for a run and, once it has ended, for the runs above it that it has woken.
async fn wait_for_run(runtime: &Runtime, run: &Record) -> Result<Record> {
    let run = wait_for_work(runtime, run, PATIENCE).await?.record;
    let mut facts: RunFacts = run.system_part()?;
    while let Some(parent) = facts.parent_run_id.take()
        && facts.status.has_ended()
    {
        let Some(parent) = runtime.find(&run.project, RUN, &parent).await? else { break };
        if parent.system_part::<RunFacts>()?.status != Status::Queued {
            break;
        }
        facts = wait_for_work(runtime, &parent, PATIENCE).await?.record.system_part()?;
    }
    Ok(run)
}

/// Loads the run that a request names, with the error code for runs if it is missing.
async fn named_run(runtime: &Runtime, caller: &Caller, id: &str) -> Result<Record> {
    runtime.named(caller, RUN, id).await.map_err(|error| match error.status {
        404 => Error::wire(ErrorCode::OrchestrationRunNotFound, format!("Orchestration run not found: {id}")),
        _ => error,
    })
}

fn not_waiting(run: &Record, status: Status) -> Error {
    let message = format!("Run '{}' is {} and does not wait for input.", run.id, status.name());
    Error::new(Code::OrchestrationRunNotAwaitingInput, message)
}

/// Fails for a run that a restore has paused, since it would not go on.
fn ensure_not_paused(tx: &mut Tx<'_>, run: &Record) -> Result<()> {
    if queue::get(tx.raw, &run.id)?.is_none_or(|entry| !entry.paused) {
        return Ok(());
    }
    let message = format!(
        "Run '{}' is paused since a restore. An admin resumes it with `formwork resume-automation`.",
        run.id
    );
    Err(Error::new(Code::OrchestrationRunPaused, message))
}

/// Gives a waiting `human` or `webhook` node its result, and waits for the run. The run continues as its starter, not
/// as the caller who answers.
async fn submit_input(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Body {
        node_id: String,
        output: Map<String, Json>,
    }
    let caller = call.caller()?;
    let run = named_run(&runtime, &caller, call.id(0)).await?;
    let permit = runtime.authorise(&caller, ANSWER, &run).await?;
    let Body { node_id, output } = call.body()?;
    let graph = graph_of(&runtime, &run).await?;
    let answered = runtime.write(move |tx| {
        let run = tx.get(&run.project, RUN, &run.id)?;
        ensure_not_paused(tx, &run)?;
        let status = run.system_part::<RunFacts>()?.status;
        let mut progress = match progress_of(&run)? {
            Some(progress) if status == Status::AwaitingInput => progress,
            _ => return Err(not_waiting(&run, status)),
        };
        progress.ensure_awaits_input(&node_id)?;
        let node = graph.node(&node_id).ok_or_else(|| Error::not_found("node", &node_id))?;
        // The input becomes the node's result, and the run is queued to continue from there.
        progress.settle(node, Ok(NodeOutcome::Done(output.into())), tx.now()?);
        queue::push(tx.raw, queue::Kind::Run, &run.id)?;
        tx.audit(permit)?;
        Change::to(Status::Queued).write(tx, &run, Some(&progress))
    });
    Ok(Reply::Json(200, wait_for_run(&runtime, &answered.await?).await?.shown()?))
}

/// Waits for a run. One that a server without the runtime of agents left `queued` is started, as the caller.
async fn resume(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let mut caller = call.caller()?;
    let run = named_run(&runtime, &caller, call.id(0)).await?;
    let permit = runtime.authorise(&caller, RESUME, &run).await?;
    let mut adoption = None;
    // The run has no stored starter, so this caller becomes it, and must be allowed to start runs.
    if run.system_part::<RunFacts>()?.caller.is_none() {
        runtime.authorise(&caller, START, &run).await?;
        let asked: RunProperties = runtime.open_as(&run)?;
        caller.add_tool_context(&asked.tool_context)?;
        adoption = Some(StartedBy::new(&runtime, &caller, &run.project, &run.id)?);
    }
    let resumed = runtime.write(move |tx| {
        let run = tx.get(&run.project, RUN, &run.id)?;
        let facts: RunFacts = run.system_part()?;
        if facts.status.has_ended() {
            return Err(not_waiting(&run, facts.status));
        }
        ensure_not_paused(tx, &run)?;
        tx.audit(permit)?;
        if facts.caller.is_some() {
            return Ok(run);
        }
        let Some(started_by) = adoption else { return Ok(run) };
        queue::push(tx.raw, queue::Kind::Run, &run.id)?;
        set(tx, &run, json!(started_by))
    });
    Ok(Reply::Json(200, wait_for_run(&runtime, &resumed.await?).await?.shown()?))
}

/// Wakes the run that an approval is part of, in the transaction of the decision. Nothing can be approved for a run
/// that was cancelled or has failed, or for the runs below it.
pub(crate) fn approval_decided(
    tx: &mut Tx<'_>,
    project: &ProjectId,
    run: &str,
    is_approved: bool,
) -> Result<()> {
    // Check the run and each of its ancestors. A rejection or expiry needs no check.
    let mut next = is_approved.then(|| run.to_owned());
    while let Some(id) = next {
        let facts = tx.find(project, RUN, &id)?.map(|run| run.system_part::<RunFacts>()).transpose()?;
        let Some(facts) = facts.filter(|facts| !matches!(facts.status, Status::Cancelled | Status::Failed))
        else {
            let message =
                format!("Run '{id}' has ended, so its call can no longer run. Reject the approval.");
            return Err(Error::new(Code::OrchestrationRunEnded, message));
        };
        next = facts.parent_run_id;
    }
    tx.wake();
    Ok(work::runs::wake(tx.raw, tx.env, run)?)
}

/// Continues a run in the background after a decision, so that no worker is needed, and waits briefly for it to end or
/// pause.
pub(crate) async fn go_on(runtime: &Runtime, project: ProjectId, run: String) {
    let handle = runtime.handle();
    let work = runtime.spawn(async move {
        let rest = async { wait_for_run(&handle, &handle.get(&project, RUN, &run).await?).await };
        if let Err(error) = Box::pin(rest).await {
            tracing::warn!(run, %error, "the run is left to an agent process");
        }
    });
    let _ = tokio::time::timeout(AFTER_DECISION, work).await;
}
