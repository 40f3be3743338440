//! The routes of work that is paused until an operator resumes it.
//!
//! That is the work that a restored backup held, or the automation that a migration has paused. Only an admin decides on
//! it. Whoever may move a task may start the action that a paused workflow has held back.

use super::tasks;
use crate::route::{Call, Reply, Route};
use crate::{Caller, Error, Permit, Record, Result, Runtime};
use formwork_control::{PausedWork, RestoreDecision};
use formwork_http::Method;
use formwork_model::Json;
use formwork_platform::work;
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Arc;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new(
            Method::GET,
            "/automation/paused",
            "listPausedAutomation",
            "List the work that is paused since a restore or an upgrade",
            list,
        )
        .answers(200),
        Route::new(
            Method::POST,
            "/automation/resume",
            "resumeAutomation",
            "Resume the work that is paused since a restore or an upgrade",
            resume,
        )
        .body(&[(
            "ids",
            "array",
            "Resume only the work with these ids. A task's id runs the action that a pause held back.",
        )])
        .answers(200),
        Route::new(
            Method::POST,
            "/automation/discard",
            "discardAutomation",
            "End the work that is paused since a restore, without running it",
            discard,
        )
        .body(&[
            ("ids", "array", "Discard the work with these ids."),
            ("all", "boolean", "Discard all of it."),
        ])
        .answers(200),
    ]
}

/// The response entry for paused work.
fn summary(work: &PausedWork) -> Json {
    let mut summary = json!(work);
    summary["paused_by"] = json!("restore");
    summary
}

/// Lists paused work. Only an admin sees it.
async fn list(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let mut paused = Vec::new();
    if caller.principal.is_admin() {
        paused.extend(runtime.control.restored_work.paused().await?.iter().map(summary));
    }
    Ok(Reply::Json(200, json!({ "paused": paused })))
}

/// The body of a request to resume or discard.
#[derive(Deserialize)]
struct Choice {
    ids: Option<BTreeSet<String>>,
    all: Option<bool>,
}

/// Removes from `ids` the tasks whose action a pause held back, and returns them with their permits. A client may have
/// done their work meanwhile, so they resume only when named.
async fn held_tasks(
    runtime: &Runtime,
    caller: &Caller,
    ids: &mut BTreeSet<String>,
) -> Result<Vec<(Permit, Record)>> {
    let mut held = Vec::new();
    for id in ids.clone().into_iter().filter(|id| id.starts_with("task_")) {
        let task = runtime.readable(caller, "tasks:GetTask", "task", &id).await?;
        if work::tasks::is_held(&task) {
            ids.remove(&id);
            held.push((runtime.authorise(caller, "tasks:TransitionTask", &task).await?, task));
        }
    }
    Ok(held)
}

/// Resumes the named work, or all of it. Nothing resumes unless every id is known and permitted.
async fn resume(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let mut ids = call.body::<Choice>()?.ids;
    let mut held = Vec::new();
    if let Some(ids) = &mut ids {
        held = held_tasks(&runtime, &caller, ids).await?;
    }
    let mut resumed = Vec::new();
    if ids.as_ref().is_none_or(|ids| !ids.is_empty()) {
        let work =
            runtime.control.restored_work.decide(&caller.principal, RestoreDecision::Resume, ids).await?;
        resumed.extend(work.iter().map(summary));
        runtime.wake.notify_one();
    }
    let resumed = runtime.write(move |tx| {
        // Each task is read again, since another request may have started its action.
        for (permit, seen) in held {
            let task = tx.find(&seen.project, &seen.type_name, &seen.id)?;
            if let Some(task) = task.filter(|task| work::tasks::is_held(task)) {
                work::tasks::start_held(tx.raw, tx.env, &task, json!(tasks::kept(&caller, &task.project)))?;
                tx.audit(permit)?;
                tx.wake();
                resumed.push(json!({ "type": task.type_name, "id": task.id, "project_id": task.project }));
            }
        }
        Ok(resumed)
    });
    Ok(Reply::Json(200, json!({ "resumed": resumed.await? })))
}

/// Ends work that a restore paused, without running it.
async fn discard(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let Choice { ids, all } = call.body()?;
    if ids.is_some() == all.unwrap_or(false) {
        return Err(Error::invalid("Give either `ids` or `all`."));
    }
    let work = runtime.control.restored_work.decide(&caller.principal, RestoreDecision::Discard, ids).await?;
    Ok(Reply::Json(200, json!({ "discarded": work.iter().map(summary).collect::<Json>() })))
}
