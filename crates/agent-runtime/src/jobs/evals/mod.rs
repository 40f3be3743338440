//! Eval runs. Each item's result is stored when it is known, so a run that is taken up again skips it.

mod item;
mod scoring;

use super::lease::{LOST, Lease};
use super::worker::attend;
use super::{derived_id, emit_about, one_deeper, schema, set, starter};
use crate::route::{Call, Reply, Route};
use crate::{Caller, Error, Permit, Record, Result, Runtime};
use formwork_http::Method;
use formwork_model::Json;
use formwork_platform::TraceContentMode;
use formwork_platform::records::iso;
use formwork_platform::work::queue::{self, Kind};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use item::Setting;
use scoring::Scored;
use serde::Deserialize as _;
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

pub(super) const RUN: &str = "evaluations:RunEval";
/// How many items of one run are generated at once.
const AT_ONCE: usize = 4;
const MOST_ITEMS: usize = 10_000;

pub(super) fn routes() -> Vec<Route> {
    let run = Route::new(Method::POST, "/evals/{eval_id}/runs", "runEval", "Run an eval", run_eval).body(&[
        ("project_id", "string", "The eval's project."),
        ("eval_id", "string", "The eval in the path."),
        ("agent_version", "integer", "The agent's version (default: the stable one, else the current)."),
        ("baseline_run_id", "string", "A completed run of the same eval to compare with."),
        ("wait", "boolean", "Whether to answer only when the run ends (at most 25 items)."),
    ]);
    vec![run.permission(RUN).answers_with(201, Some(schema("EvalRun"))).refuses(&[409]).patient()]
}

async fn run_eval(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let eval = runtime.named(&caller, "eval", call.id(0)).await?;
    let permit = runtime.authorise(&caller, RUN, &eval).await?;
    for (name, own) in [("eval_id", &*eval.id), ("project_id", eval.project.as_str())] {
        if call.field::<String>(name)?.is_some_and(|named| named != own) {
            return Err(Error::invalid(format!("`{name}` must be that of the eval in the path")));
        }
    }
    let options = ["agent_version", "baseline_run_id", "wait"].map(|name| (name, call.json(name).clone()));
    let mut run = start(&runtime, &caller, &eval, (None, options.into_iter().collect()), permit).await?;
    if run.get("wait") == true {
        run = attend(&runtime, &run, Duration::MAX).await?.record;
    }
    Ok(Reply::Json(201, run.shown()?))
}

/// Records and queues a run with these properties, unless one with the id exists.
pub(super) async fn start(
    runtime: &Runtime,
    caller: &Caller,
    eval: &Record,
    (id, mut properties): (Option<String>, Json),
    mut permit: Permit,
) -> Result<Record> {
    let stored = one_deeper(caller, &eval.project)?;
    properties["eval_id"] = json!(eval.id);
    runtime
        .write(move |tx| {
            let project = &stored.project;
            if let Some(earlier) = id.as_ref().map(|id| tx.find(project, "eval_run", id)).transpose()?.flatten() {
                return Ok(earlier);
            }
            let run = tx.create(project, "eval_run", id.as_deref(), properties, &stored.actor)?;
            if item_count(&run) > MOST_ITEMS {
                return Err(Error::invalid(format!("An eval can run at most {MOST_ITEMS} items. Split the dataset.")));
            }
            queue::push(tx.raw, Kind::EvalRun, &run.id)?;
            permit.0.subject.clone_from(&run.id);
            tx.audit(permit)?;
            if run.get("wait") != true {
                tx.wake();
            }
            let trigger_id = &stored.lineage.trigger_id;
            set(tx, &run, json!({ "caller": stored, "trigger_id": trigger_id, "completed_count": 0, "errored_count": 0 }))
        })
        .await
}

fn item_count(run: &Record) -> usize {
    usize::deserialize(run.system("item_count")).unwrap_or(0)
}

/// Scores the items of a claimed run that have no result yet, and ends it.
pub(super) async fn carry_out(runtime: &Runtime, lease: &Lease) -> Result<()> {
    let begun = lease.write(runtime, |tx, run| {
        let now = json!(iso(tx.now()?));
        let started_at = Some(run.system("started_at")).filter(|at| !at.is_null()).unwrap_or(&now);
        set(tx, &run, json!({ "status": "running", "started_at": started_at }))
    });
    let run = begun.await?;
    let (event, ending) = match score_all(runtime, lease, run).await {
        Ok(Some(ending)) => ("eval_run.completed", ending),
        Ok(None) => return lease.release(runtime).await,
        // The store failed or the claim ended: that says nothing about the run.
        Err(error) if error.code == LOST || error.status >= 500 => return Err(error),
        Err(error) => ("eval_run.failed", json!({ "status": "failed", "error": error.to_json() })),
    };
    lease
        .write(runtime, move |tx, run| {
            let mut ending = ending;
            ending["finished_at"] = json!(iso(tx.now()?));
            queue::remove(tx.raw, &run.id)?;
            let run = set(tx, &run, ending)?;
            let data = json!({
                "eval_id": run.get("eval_id"),
                "eval_run_id": run.id,
                "passed": run.system("passed"),
                "aggregate_scores": run.system("aggregate_scores"),
            });
            emit_about(tx, &run, event, data)
        })
        .await
}

async fn results_of(runtime: &Runtime, run: &Record, id: &str) -> Result<Vec<Scored>> {
    let results = runtime.list(&run.project, "eval_result", Some(("eval_run_id", id)), MOST_ITEMS).await?;
    let read = |result: &Record| {
        Scored::deserialize(&result.doc["properties"])
            .map_err(|error| Error::internal(format!("the result '{}' is unreadable: {error}", result.id)))
    };
    results.iter().map(read).collect()
}

async fn setting(runtime: &Runtime, run: Record) -> Result<Setting> {
    starter(runtime, &run).await?;
    let eval = runtime.get(&run.project, "eval", run.text("eval_id").unwrap_or_default()).await?;
    let agent =
        runtime.get(&run.project, "agent", run.system("agent_id").as_str().unwrap_or_default()).await?;
    let version = runtime.open_version(&agent, run.system("agent_version").as_u64().unwrap_or(1)).await?;
    let keeps_content = runtime.settings(&run.project).await?.trace_content_mode == TraceContentMode::Full
        && agent.text("trace_content_mode") != Some("none");
    let (eval, output_schema) = (runtime.open(&eval)?, version.expose()["output_schema"].clone());
    Ok(Setting { run, agent, eval, output_schema, keeps_content })
}

/// The members that end the run; `None` if the process stops first.
async fn score_all(runtime: &Runtime, lease: &Lease, run: Record) -> Result<Option<Json>> {
    let setting = &setting(runtime, run).await?;
    let (run, eval) = (&setting.run, setting.eval.expose());
    let dataset = Some(("dataset_id", eval["dataset_id"].as_str().unwrap_or_default()));
    let mut items = runtime.list(&run.project, "dataset_item", dataset, item_count(run)).await?;
    let done: BTreeSet<String> =
        results_of(runtime, run, &run.id).await?.into_iter().map(|result| result.dataset_item_id).collect();
    items.retain(|item| !done.contains(&item.id));
    let scoring = stream::iter(items).map(|item| Box::pin(score_item(runtime, lease, setting, item)));
    scoring.buffer_unordered(AT_ONCE).try_collect::<()>().await?;
    if runtime.stopping.is_triggered() {
        return Ok(None);
    }
    let results = results_of(runtime, run, &run.id).await?;
    let (mut sums, passed) = scoring::aggregate(&results, eval["pass_threshold"].as_f64());
    if let Some(baseline) = run.text("baseline_run_id") {
        sums["baseline"] = scoring::compare(&results, baseline, &results_of(runtime, run, baseline).await?);
    }
    Ok(Some(
        json!({ "status": "completed", "passed": passed, "aggregate_scores": sums, "item_count": results.len() }),
    ))
}

async fn score_item(runtime: &Runtime, lease: &Lease, setting: &Setting, item: Record) -> Result<()> {
    if runtime.stopping.is_triggered() {
        return Ok(());
    }
    let result = item::result(runtime, setting, &item).await?;
    let count = if result["error"].is_null() { "completed_count" } else { "errored_count" };
    if !result["error"].is_null() && runtime.stopping.is_triggered() {
        // The stop may be what it failed of.
        return Ok(());
    }
    let id = derived_id(&runtime.key, "evres", &format!("{}:{}", lease.id, item.id));
    lease
        .write(runtime, move |tx, run| {
            let actor = run.system("caller")["actor"].as_str().unwrap_or_default().into();
            tx.create(&run.project, "eval_result", Some(&id), result, &actor)?;
            set(tx, &run, json!({ count: run.system(count).as_u64().unwrap_or(0) + 1 })).map(drop)
        })
        .await
}
