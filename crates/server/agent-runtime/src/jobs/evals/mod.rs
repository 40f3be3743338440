//! Eval runs, which test an agent on each item of a dataset and score its answers. Each item's result is stored when
//! it is known, so a resumed run skips it.

mod item;
mod record;
mod scoring;

pub(super) use record::EvalRunFacts;

use super::lease::Lease;
use super::worker::wait_for_work;
use super::{derived_id, is_purged, one_deeper, schema, set, starter};
use crate::events::emit_about;
use crate::route::{Call, Reply, Route};
use crate::{Caller, Code, Error, Permit, Record, Result, Runtime};
use formwork_http::Method;
use formwork_model::{Json, Secret};
use formwork_platform::TraceContentMode;
use formwork_platform::purged::keep_only_code;
use formwork_platform::records::iso;
use formwork_platform::work::queue::{self, Kind};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use item::RunContext;
use record::{Change, EvalRunProperties, ItemResult};
use serde::Deserialize;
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

/// Handles `POST /evals/{id}/runs`. With `wait`, it responds when the run has ended.
async fn run_eval(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    #[derive(Deserialize)]
    struct Body {
        project_id: Option<String>,
        #[serde(flatten)]
        asked: EvalRunProperties,
    }
    let (caller, eval, permit) = call.authorise(&runtime, RUN, "eval").await?;
    let Body { project_id, asked } = call.body()?;
    for (name, named, own) in
        [("eval_id", &asked.eval_id, &*eval.id), ("project_id", &project_id, eval.project.as_str())]
    {
        if named.as_ref().is_some_and(|named| named != own) {
            return Err(Error::invalid(format!("`{name}` must be that of the eval in the path")));
        }
    }
    let mut run = start(&runtime, &caller, &eval, None, json!(asked), permit).await?;
    if asked.wait == Some(true) {
        run = wait_for_work(&runtime, &run, Duration::MAX).await?.record;
    }
    Ok(Reply::Json(201, run.shown()?))
}

/// Records and queues a run with these properties, unless one with the id exists.
pub(super) async fn start(
    runtime: &Runtime,
    caller: &Caller,
    eval: &Record,
    id: Option<String>,
    mut properties: Json,
    mut permit: Permit,
) -> Result<Record> {
    // The run acts as this caller, with one level less of call depth.
    let stored = one_deeper(caller, &eval.project)?;
    properties["eval_id"] = json!(eval.id);
    runtime
        .write(move |tx| {
            let project = &stored.project;
            if let Some(earlier) = id.as_ref().map(|id| tx.find(project, "eval_run", id)).transpose()?.flatten() {
                return Ok(earlier);
            }
            let run = tx.create(project, "eval_run", id.as_deref(), properties, &stored.actor)?;
            if run.system_part::<EvalRunFacts>()?.item_count > MOST_ITEMS {
                return Err(Error::invalid(format!("An eval can run at most {MOST_ITEMS} items. Split the dataset.")));
            }
            queue::push(tx.raw, Kind::EvalRun, &run.id)?;
            permit.0.subject.clone_from(&run.id);
            tx.audit(permit)?;
            // A request that waits carries out the run itself, so the worker need not be woken.
            if run.properties::<EvalRunProperties>()?.wait != Some(true) {
                tx.wake();
            }
            let trigger_id = &stored.lineage.trigger_id;
            set(tx, &run, json!({ "caller": stored, "trigger_id": trigger_id, "completed_count": 0, "errored_count": 0 }))
        })
        .await
}

/// Scores the items of a claimed run that have no result yet, and ends it.
pub(super) async fn carry_out(runtime: &Runtime, lease: &Lease) -> Result<()> {
    let begun = lease.write(runtime, |tx, run| {
        let EvalRunFacts { started_at, completed_count, errored_count, .. } = run.system_part()?;
        let started_at = Some(started_at.unwrap_or(iso(tx.now()?)));
        set(tx, &run, json!(Change::Running { started_at, completed_count, errored_count }))
    });
    let run = begun.await?;
    let ending = match score_all(runtime, lease, run).await {
        Ok(Some(ending)) => ending,
        // The process is stopping. Another will resume the run.
        Ok(None) => return lease.release(runtime).await,
        // The store failed or the claim ended: that says nothing about the run.
        Err(error) if error.is(Code::LeaseLost) || error.status >= 500 => return Err(error),
        Err(error) => Change::Failed { error: error.to_json() },
    };
    lease
        .write(runtime, move |tx, run| {
            let mut members = json!(ending);
            members["finished_at"] = json!(iso(tx.now()?));
            queue::remove(tx.raw, &run.id)?;
            let run = set(tx, &run, members)?;
            let (event, passed, sums) = match ending {
                Change::Completed { passed, aggregate_scores, .. } => ("eval_run.completed", passed, aggregate_scores),
                _ => ("eval_run.failed", None, Json::Null),
            };
            let eval_id = run.properties::<EvalRunProperties>()?.eval_id;
            let data = json!({ "eval_id": eval_id, "eval_run_id": run.id, "passed": passed, "aggregate_scores": sums });
            emit_about(tx, &run, event, &data)
        })
        .await
}

/// Loads the item results of the run with this `id`. `run` supplies only the project.
async fn results_of(runtime: &Runtime, run: &Record, id: &str) -> Result<Vec<ItemResult>> {
    let results = runtime.list(&run.project, "eval_result", Some(("eval_run_id", id)), MOST_ITEMS).await?;
    results.iter().map(Record::properties).collect()
}

/// Loads the eval, the tested version of the agent and the content setting, which all items share.
async fn load_context(runtime: &Runtime, run: Record) -> Result<RunContext> {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Agent {
        output_schema: Json,
        trace_content_mode: Option<String>,
    }
    // Fail the whole run if its starter has lost access.
    starter(runtime, &run).await?;
    let EvalRunFacts { agent_id, agent_version, .. } = run.system_part()?;
    let eval_id = run.properties::<EvalRunProperties>()?.eval_id.unwrap_or_default();
    let eval = runtime.get(&run.project, "eval", &eval_id).await?;
    let agent = runtime.get(&run.project, "agent", &agent_id).await?;
    let version = runtime.open_version(&agent, agent_version.unwrap_or(1)).await?;
    let Agent { output_schema, .. } = agent.parse(version.expose())?;
    let keeps_content = runtime.settings(&run.project).await?.trace_content_mode == TraceContentMode::Full
        && agent.properties::<Agent>()?.trace_content_mode.as_deref() != Some("none");
    let eval = Secret::new(runtime.open_as(&eval)?);
    Ok(RunContext { run, agent, agent_version, eval_id, eval, output_schema, keeps_content })
}

/// Scores the remaining items and aggregates all results. `None` if the process is stopping.
async fn score_all(runtime: &Runtime, lease: &Lease, run: Record) -> Result<Option<Change>> {
    let setting = &load_context(runtime, run).await?;
    let run = &setting.run;
    let eval = setting.eval.expose();
    let dataset = Some(("dataset_id", &*eval.dataset_id));
    let count = run.system_part::<EvalRunFacts>()?.item_count;
    let mut items = runtime.list(&run.project, "dataset_item", dataset, count).await?;
    let done: BTreeSet<String> =
        results_of(runtime, run, &run.id).await?.into_iter().map(|result| result.dataset_item_id).collect();
    items.retain(|item| !done.contains(&item.id));
    let scoring = stream::iter(items).map(|item| Box::pin(score_item(runtime, lease, setting, item)));
    scoring.buffer_unordered(AT_ONCE).try_collect::<()>().await?;
    if runtime.stopping.is_triggered() {
        return Ok(None);
    }
    let results = results_of(runtime, run, &run.id).await?;
    let (mut sums, passed) = scoring::aggregate(&results, eval.pass_threshold);
    if let Some(baseline) = run.properties::<EvalRunProperties>()?.baseline_run_id {
        sums["baseline"] = scoring::compare(&results, &baseline, &results_of(runtime, run, &baseline).await?);
    }
    Ok(Some(Change::Completed { passed, aggregate_scores: sums, item_count: results.len() }))
}

/// Evaluates one item, and stores its result together with the run's new counts.
async fn score_item(runtime: &Runtime, lease: &Lease, setting: &RunContext, item: Record) -> Result<()> {
    if runtime.stopping.is_triggered() {
        return Ok(());
    }
    let mut result = item::result(runtime, setting, &item).await?;
    let has_failed = result.error.is_some();
    if has_failed && runtime.stopping.is_triggered() {
        // The shutdown may have caused the failure, so leave the item for the resumed run.
        return Ok(());
    }
    let id = derived_id(&runtime.key, "evres", &format!("{}:{}", lease.id, item.id));
    lease
        .write(runtime, move |tx, run| {
            let EvalRunFacts { caller, started_at, completed_count, errored_count, .. } =
                run.system_part()?;
            let starter = caller.ok_or_else(|| Error::internal("a claimed eval run has no caller"))?;
            if let Some(generation) = &result.generation_id
                && is_purged(tx, &run.project, generation)?
            {
                result.output = None;
                if let Some(error) = &mut result.error {
                    keep_only_code(error);
                }
                for score in &mut result.scores {
                    score.reasoning = None;
                }
            }
            tx.create(&run.project, "eval_result", Some(&id), json!(result), &starter.actor)?;
            let completed_count = completed_count + u64::from(!has_failed);
            let errored_count = errored_count + u64::from(has_failed);
            set(tx, &run, json!(Change::Running { started_at, completed_count, errored_count })).map(drop)
        })
        .await
}
