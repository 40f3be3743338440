//! Webhooks and schedules that an earlier release stored. They stay paused until an operator resumes them.

use crate::route::{Call, Reply, Route};
use crate::{Caller, Error, Record, Result, Runtime};
use formwork_http::Method;
use formwork_model::Json;
use formwork_platform::work;
use formwork_store_core::ListQuery;
use serde_json::json;
use std::sync::Arc;

/// Each type that can be paused, with the actions of reading and resuming one.
const TYPES: [(&str, &str, &str); 2] = [
    ("webhook", "webhooks:GetWebhook", "webhooks:UpdateWebhook"),
    ("trigger", "triggers:GetTrigger", "triggers:UpdateTrigger"),
];
const PAGE: usize = 500;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new(
            Method::GET,
            "/automation/paused",
            "listPausedAutomation",
            "List the webhooks and schedules that are paused since an upgrade",
            list,
        )
        .answers(200),
        Route::new(
            Method::POST,
            "/automation/resume",
            "resumeAutomation",
            "Resume the webhooks and schedules that are paused since an upgrade",
            resume,
        )
        .body(&[("ids", "array", "Resume only these webhooks and triggers.")])
        .answers(200),
    ]
}

/// What to tell the operator at the start of an agent process, if anything is paused.
pub async fn paused_notice(runtime: &Runtime) -> Option<String> {
    let paused = all_paused(runtime).await.ok().filter(|paused| !paused.is_empty())?;
    let webhooks = paused.iter().filter(|(record, ..)| record.type_name == "webhook").count();
    Some(format!(
        "{webhooks} webhook(s) and {} schedule(s) were deployed by an earlier version and are paused. \
         Run `formwork list-paused-automation` to see them and `formwork resume-automation` to start them.",
        paused.len() - webhooks
    ))
}

async fn all_paused(runtime: &Runtime) -> Result<Vec<(Record, &'static str, &'static str)>> {
    let mut paused = Vec::new();
    for (type_name, get, update) in TYPES {
        let (type_name, projects) = (type_name.to_owned(), Vec::new());
        let mut query = ListQuery { type_name, projects, linked: None, limit: PAGE, offset: 0 };
        loop {
            let page = runtime.reader.objects(&query).await?.items;
            let is_last = page.len() < PAGE;
            let found = page.into_iter().filter(work::is_paused).filter_map(Record::of);
            paused.extend(found.map(|record| (record, get, update)));
            if is_last {
                break;
            }
            query.offset += PAGE;
        }
    }
    Ok(paused)
}

/// The paused records that a caller may read, each with the action of resuming it.
async fn visible(runtime: &Runtime, caller: &Caller) -> Result<Vec<(Record, &'static str)>> {
    let paused = all_paused(runtime).await?.into_iter();
    Ok(paused
        .filter(|(record, get, _)| caller.may(get, record))
        .map(|(record, _, it)| (record, it))
        .collect())
}

fn summary(record: &Record) -> Result<Json> {
    let shown = record.shown()?;
    let mut summary = json!({ "type": record.type_name });
    for name in ["id", "project_id", "name", "url", "events", "cron", "target_type", "target_id", "active"] {
        if let Some(value) = shown.get(name) {
            summary[name] = value.clone();
        }
    }
    Ok(summary)
}

async fn list(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let paused = visible(&runtime, &call.caller()?).await?;
    let paused: Vec<Json> = paused.iter().map(|(record, _)| summary(record)).collect::<Result<_>>()?;
    Ok(Reply::Json(200, json!({ "paused": paused })))
}

/// Resumes all or nothing.
async fn resume(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let mut paused = visible(&runtime, &caller).await?;
    if let Some(ids) = call.field::<Vec<String>>("ids")? {
        if let Some(unknown) = ids.iter().find(|id| paused.iter().all(|(record, _)| record.id != **id)) {
            return Err(Error::not_found("paused webhook or schedule", unknown));
        }
        paused.retain(|(record, _)| ids.contains(&record.id));
    }
    let mut permitted = Vec::new();
    for (record, action) in paused {
        permitted.push((runtime.authorise(&caller, action, &record).await?, record));
    }
    let resumed = runtime.write(move |tx| {
        let mut resumed = Vec::new();
        for (permit, seen) in permitted {
            let record = tx.find(&seen.project, &seen.type_name, &seen.id)?;
            if let Some(record) = record.filter(|record| work::is_paused(record)) {
                work::resume(tx.raw, tx.key, &record)?;
                tx.audit(permit)?;
                resumed.push(summary(&record)?);
            }
        }
        Ok(resumed)
    });
    Ok(Reply::Json(200, json!({ "resumed": resumed.await? })))
}
