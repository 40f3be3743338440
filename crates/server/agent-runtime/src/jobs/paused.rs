//! The routes of work that is paused until an operator resumes it.
//!
//! After an upgrade, that is the webhooks, triggers and workflows that an earlier release stored and did not run, and
//! whoever may change one may resume it.
//! After a restore, it is the work that the backup held, and only an admin decides on it.

use super::tasks;
use crate::route::{Call, Reply, Route};
use crate::{Caller, Error, Permit, Record, Result, Runtime};
use formwork_control::{PausedWork, RestoreDecision};
use formwork_http::Method;
use formwork_model::Json;
use formwork_platform::{RestRoute, work};
use formwork_store_core::ListQuery;
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The members of a paused object that show an operator what it would do.
const SHOWN: [&str; 11] = [
    "id",
    "project_id",
    "name",
    "url",
    "events",
    "paused_events",
    "cron",
    "event_pattern",
    "target_type",
    "target_id",
    "active",
];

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

/// The notice for the start of an agent process, if an upgrade has paused anything.
pub async fn paused_notice(runtime: &Runtime) -> Option<String> {
    let paused = all_paused(runtime).await.ok().filter(|paused| !paused.is_empty())?;
    let kinds = paused.chunk_by(|(one, _), (other, _)| one.type_name == other.type_name);
    let counts: Vec<_> =
        kinds.map(|kind| format!("{} {}(s)", kind.len(), kind[0].1.type_name.replace('_', " "))).collect();
    Some(format!(
        "An earlier version deployed automation that it did not run, which is paused: {}. Run `formwork \
         list-paused-automation` to see it and `formwork resume-automation` to start it.",
        counts.join(", ")
    ))
}

/// Lists the records in all projects that an upgrade has paused, each with the REST route of its type.
async fn all_paused(runtime: &Runtime) -> Result<Vec<(Record, &'static RestRoute)>> {
    let mut paused = Vec::new();
    for route in work::pausable().collect::<Vec<_>>() {
        let all = runtime.reader.objects(&ListQuery::of_type(route.type_name)).await?.items;
        let found = all.into_iter().filter(work::is_migrated).filter_map(Record::of);
        paused.extend(found.map(|record| (record, route)));
    }
    Ok(paused)
}

/// The records paused by an upgrade that the caller may read, each with the permission that resuming it needs.
async fn visible(runtime: &Runtime, caller: &Caller) -> Result<Vec<(Record, String)>> {
    let paused = all_paused(runtime).await?.into_iter();
    Ok(paused
        .filter(|(record, route)| caller.may(&route.permission(route.get), record))
        .filter_map(|(record, route)| Some((record, route.permission(route.update?))))
        .collect())
}

/// The response entry for a record that an upgrade paused.
fn summary(record: &Record) -> Result<Json> {
    let shown = record.shown()?;
    let mut summary = json!({ "type": record.type_name, "paused_by": "upgrade" });
    for name in SHOWN {
        if let Some(value) = shown.get(name) {
            summary[name] = value.clone();
        }
    }
    Ok(summary)
}

/// The response entry for work that a restore paused.
fn restored_summary(work: &PausedWork) -> Json {
    let mut summary = json!(work);
    summary["paused_by"] = json!("restore");
    summary
}

/// Lists paused work. Only an admin sees the work that a restore paused.
async fn list(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let mut paused = Vec::new();
    if caller.principal.is_admin() {
        paused.extend(runtime.control.restored_work().paused().await?.iter().map(restored_summary));
    }
    for (record, _) in visible(&runtime, &caller).await? {
        paused.push(summary(&record)?);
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

/// Resumes the named work, or all that the caller can see. Nothing resumes unless every id is known and permitted.
async fn resume(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let mut paused = visible(&runtime, &caller).await?;
    // Ids paused by an upgrade and held tasks are taken out of `others`. The remaining ids must be restored work.
    let mut others = call.body::<Choice>()?.ids;
    let mut held = Vec::new();
    if let Some(ids) = &mut others {
        paused.retain(|(record, _)| ids.remove(&record.id));
        held = held_tasks(&runtime, &caller, ids).await?;
    }
    let is_restored = !runtime.control.restored_work().paused().await?.is_empty();
    let means_restored = match others.as_ref().map(BTreeSet::first) {
        Some(Some(unknown)) if !is_restored => {
            return Err(Error::not_found("paused automation", unknown));
        }
        Some(other) => other.is_some(),
        // A caller who could resume nothing is refused, and does not get an empty success.
        None => is_restored && (caller.principal.is_admin() || paused.is_empty()),
    };
    // Authorise everything before resuming anything.
    let mut permitted = Vec::new();
    for (record, action) in paused {
        permitted.push((runtime.authorise(&caller, &action, &record).await?, record));
    }
    let mut resumed = Vec::new();
    if means_restored {
        let work = runtime
            .control
            .restored_work()
            .decide(&caller.principal, RestoreDecision::Resume, others)
            .await?;
        resumed.extend(work.iter().map(restored_summary));
        runtime.wake.notify_one();
    }
    let resumed = runtime.write(move |tx| {
        // Each record is read again, since another request may have resumed it.
        for (permit, seen) in permitted {
            let record = tx.find(&seen.project, &seen.type_name, &seen.id)?;
            if let Some(record) = record.filter(|record| work::is_migrated(record)) {
                work::resume(tx.raw, tx.key, &record)?;
                tx.audit(permit)?;
                resumed.push(summary(&record)?);
            }
        }
        for (permit, seen) in held {
            let task = tx.find(&seen.project, &seen.type_name, &seen.id)?;
            if let Some(task) = task.filter(|task| work::tasks::is_held(task)) {
                work::tasks::start_held(tx.raw, tx.key, &task, json!(tasks::kept(&caller, &task.project)))?;
                tx.audit(permit)?;
                tx.wake();
                resumed.push(summary(&task)?);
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
    let work =
        runtime.control.restored_work().decide(&caller.principal, RestoreDecision::Discard, ids).await?;
    Ok(Reply::Json(200, json!({ "discarded": work.iter().map(restored_summary).collect::<Json>() })))
}
