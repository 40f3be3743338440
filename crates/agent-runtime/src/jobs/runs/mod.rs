//! Orchestration runs: starting one, and answering one that waits.

mod driver;
mod graph;
mod nodes;
mod progress;

pub(super) use driver::advance;

use super::worker::attend;
use super::{one_deeper, schema, set};
use crate::route::{Call, Reply, Route};
use crate::{Caller, Error, Permit, Record, Result, Runtime, Tx};
use formwork_http::Method;
use formwork_json_schema::{Faults, JsonSchema, Verdict};
use formwork_model::{Json, WireCode};
use formwork_platform::records;
use formwork_platform::work::queue::{self, Kind};
use formwork_store_core::UniqueKey;
use graph::Graph;
use progress::{Outcome, Progress};
use serde::Deserialize as _;
use serde_json::{Map, json};
use std::sync::Arc;
use std::time::Duration;

pub(super) const START: &str = "orchestrations:StartRun";
const ANSWER: &str = "orchestrations:SubmitHumanInput";
const RESUME: &str = "orchestrations:ResumeRun";
const TYPE: &str = "orchestration_run";
/// A request stops waiting for a run that sleeps for longer.
const PATIENCE: Duration = Duration::from_secs(5 * 60);

pub(super) fn routes() -> Vec<Route> {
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

/// A run to start.
pub(super) struct NewRun {
    pub(super) id: String,
    /// `input`, `tool_context` and `wait`.
    pub(super) properties: Json,
    /// The run whose node starts it.
    pub(super) parent: Option<String>,
    pub(super) permit: Permit,
}

/// Records and queues a run, unless one with the id exists.
pub(super) async fn start(
    runtime: &Runtime,
    caller: &Caller,
    orchestration: &Record,
    new: NewRun,
) -> Result<Record> {
    let NewRun { id, mut properties, parent, mut permit } = new;
    let project = orchestration.project.clone();
    let mut members = started_by(runtime, caller, &project, &id)?;
    members["parent_run_id"] = json!(parent);
    // Clients iterate over these without looking at the status.
    members["node_executions"] = json!([]);
    members["active_nodes"] = json!([]);
    properties["orchestration_id"] = json!(orchestration.id);
    let actor = caller.actor().clone();
    runtime
        .write(move |tx| {
            if let Some(earlier) = tx.find(&project, TYPE, &id)? {
                return Ok(earlier);
            }
            if let Some(parent) = &parent
                && queue::get(tx.raw, parent)?.is_none()
            {
                return Err(Error::new(
                    409,
                    "ORCHESTRATION_RUN_ENDED",
                    format!("Run '{parent}' was cancelled"),
                ));
            }
            let run = tx.create(&project, TYPE, Some(&id), properties, &actor)?;
            queue::push(tx.raw, Kind::Run, &id)?;
            permit.0.subject = id;
            tx.audit(permit)?;
            set(tx, &run, members)
        })
        .await
}

/// The members of the system part that say who a run acts as.
fn started_by(
    runtime: &Runtime,
    caller: &Caller,
    project: &formwork_model::ProjectId,
    id: &str,
) -> Result<Json> {
    let context = (!caller.tool_context.is_empty()).then(|| runtime.seal(id, &json!(caller.tool_context)));
    let trigger_id = &caller.lineage.trigger_id;
    Ok(json!({ "caller": one_deeper(caller, project)?, "tool_context": context, "trigger_id": trigger_id }))
}

/// Checks an input, which may be null, by the orchestration's `input_schema`. Messages quote no value.
pub(super) fn check_input(runtime: &Runtime, orchestration: &Record, input: &Json) -> Result<()> {
    let properties = runtime.open(orchestration)?;
    let Some(schema) = properties.expose().get("input_schema") else { return Ok(()) };
    let schema = JsonSchema::read(schema)
        .map_err(|error| Error::invalid(format!("The orchestration's `input_schema` {error}")))?;
    let input = if input.is_null() { &json!({}) } else { input };
    let problems: Vec<String> = match schema.judge(input) {
        Verdict::Fits => return Ok(()),
        Verdict::TooLarge | Verdict::Unfit(Faults::Untold) => vec!["it is too large to check".to_owned()],
        Verdict::Unfit(Faults::Told(faults)) => faults
            .iter()
            .take(10)
            .map(|fault| format!("input{}: {}", fault.instance_path().as_str(), fault.masked()))
            .collect(),
    };
    Err(Error::invalid(format!("The input does not match `input_schema`: {}", problems.join("; "))))
}

/// The graph of the version that a run was started on.
async fn graph_of(runtime: &Runtime, run: &Record) -> Result<Graph> {
    let orchestration = run.text("orchestration_id").unwrap_or_default();
    let value = format!("{orchestration}:{}", run.system("orchestration_version"));
    let key = UniqueKey { key: "version".to_owned(), value };
    let version = runtime.reader.find_object(Some(&run.project), "orchestration_version", &key).await?;
    let version = version.ok_or_else(|| Error::not_found("orchestration_version", &key.value))?;
    let mut sealed = version.doc["sealed"].as_array().into_iter().flatten();
    if sealed.any(|path| path[1] == "nodes" || path[1] == "edges") {
        return Err(Error::invalid(
            "The orchestration's graph holds a secret, which the run would store and show. Put it in a `secret` \
             resource and refer to it from the tool that needs it.",
        ));
    }
    Ok(Graph::of(&version.doc["properties"]["properties"]))
}

/// The stored progress of a run; `None` before its first round.
fn progress_of(run: &Record) -> Result<Option<Progress>> {
    if run.system("state").is_null() {
        return Ok(None);
    }
    let unreadable = |error| Error::internal(format!("the progress of '{}' is unreadable: {error}", run.id));
    Progress::deserialize(&run.doc["system"]).map(Some).map_err(unreadable)
}

async fn start_run(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let mut caller = call.caller()?;
    let (id, named) =
        (call.field::<String>("orchestration_id")?.unwrap_or_default(), call.field::<String>("project_id")?);
    let project = caller.project(named.as_deref());
    if named.is_some() {
        project.clone()?;
    }
    let found = runtime.reader.object(&id).await?.and_then(Record::of).filter(|found| {
        let is_there = named.as_ref().is_none_or(|named| named == found.project.as_str());
        found.type_name == "orchestration" && is_there && caller.sees(&found.project)
    });
    let Some(orchestration) = found else {
        if let Ok(project) = project {
            runtime.authorise_any(&caller, START, &project, "orchestration").await?;
        }
        return Err(Error::wire(WireCode::OrchestrationNotFound, format!("Orchestration not found: {id}")));
    };
    let permit = runtime.authorise(&caller, START, &orchestration).await?;
    caller.add_tool_context(call.json("tool_context"))?;
    check_input(&runtime, &orchestration, call.json("input"))?;
    let properties = ["input", "tool_context", "wait"].map(|name| (name, call.json(name).clone()));
    let (id, properties) = (records::new_id("orch_run"), properties.into_iter().collect());
    let run =
        start(&runtime, &caller, &orchestration, NewRun { id, properties, parent: None, permit }).await?;
    if run.get("wait") == true {
        return rested(&runtime, &run, 201).await;
    }
    runtime.wake.notify_one();
    Ok(Reply::Json(201, run.shown()?))
}

async fn rested(runtime: &Runtime, run: &Record, status: u16) -> Result<Reply> {
    Ok(Reply::Json(status, attend(runtime, run, PATIENCE).await?.record.shown()?))
}

async fn named_run(runtime: &Runtime, caller: &Caller, id: &str) -> Result<Record> {
    runtime.named(caller, TYPE, id).await.map_err(|error| match error.status {
        404 => Error::wire(WireCode::OrchestrationRunNotFound, format!("Orchestration run not found: {id}")),
        _ => error,
    })
}

fn not_waiting(run: &Record) -> Error {
    let message =
        format!("Run '{}' is {} and does not wait for input.", run.id, graph::label(run.system("status")));
    Error::new(409, "ORCHESTRATION_RUN_NOT_AWAITING_INPUT", message)
}

/// Fails for a run that a restore has paused, since it would not go on.
fn demand_resumed(tx: &mut Tx<'_>, run: &Record) -> Result<()> {
    if queue::get(tx.raw, &run.id)?.is_none_or(|entry| !entry.paused) {
        return Ok(());
    }
    let message = format!(
        "Run '{}' is paused since a restore. An admin resumes it with `formwork resume-automation`.",
        run.id
    );
    Err(Error::new(409, "ORCHESTRATION_RUN_PAUSED", message))
}

/// The run goes on as whoever started it, not as whoever answers.
async fn submit_input(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let run = named_run(&runtime, &caller, call.id(0)).await?;
    let permit = runtime.authorise(&caller, ANSWER, &run).await?;
    let node_id = call.field::<String>("node_id")?.unwrap_or_default();
    let output = Json::Object(call.field::<Map<String, Json>>("output")?.unwrap_or_default());
    let graph = graph_of(&runtime, &run).await?;
    let answered = runtime.write(move |tx| {
        let run = tx.get(&run.project, TYPE, &run.id)?;
        demand_resumed(tx, &run)?;
        let waiting = progress_of(&run)?.filter(|_| run.system("status") == "awaiting_input");
        let mut progress = waiting.ok_or_else(|| not_waiting(&run))?;
        let awaited = progress.awaited_nodes();
        let Some(node) = graph.node(&node_id).filter(|_| awaited.contains(&&*node_id)) else {
            let message =
                format!("Node '{node_id}' does not wait for input. Waiting: {}.", awaited.join(", "));
            return Err(Error::new(400, "ORCHESTRATION_HUMAN_NODE_MISMATCH", message));
        };
        progress.settle(node, Ok(Outcome::Done(output)), tx.now()?);
        let mut members = driver::members_of(&progress);
        (members["status"], members["required_action"]) = (json!("queued"), Json::Null);
        queue::push(tx.raw, Kind::Run, &run.id)?;
        tx.audit(permit)?;
        set(tx, &run, members)
    });
    rested(&runtime, &answered.await?, 200).await
}

/// Waits for a run. One that an earlier release left `queued` is started, as the caller.
async fn resume(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let mut caller = call.caller()?;
    let run = named_run(&runtime, &caller, call.id(0)).await?;
    let permit = runtime.authorise(&caller, RESUME, &run).await?;
    let mut adoption = None;
    if run.system("caller").is_null() {
        runtime.authorise(&caller, START, &run).await?;
        caller.add_tool_context(run.get("tool_context"))?;
        adoption = Some(started_by(&runtime, &caller, &run.project, &run.id)?);
    }
    let resumed = runtime.write(move |tx| {
        let run = tx.get(&run.project, TYPE, &run.id)?;
        if matches!(run.system("status").as_str(), Some("succeeded" | "failed" | "cancelled")) {
            return Err(not_waiting(&run));
        }
        demand_resumed(tx, &run)?;
        tx.audit(permit)?;
        let Some(members) = adoption.filter(|_| run.system("caller").is_null()) else { return Ok(run) };
        queue::push(tx.raw, Kind::Run, &run.id)?;
        set(tx, &run, members)
    });
    rested(&runtime, &resumed.await?, 200).await
}
