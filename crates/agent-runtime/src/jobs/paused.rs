//! The routes of work that is paused until an operator resumes it.
//!
//! After an upgrade, that is the webhooks and schedules that an earlier release stored, and whoever may change one may
//! resume it. After a restore, it is the work that the backup held, and only an admin decides on it.

use crate::route::{Call, Reply, Route};
use crate::{Caller, Error, Record, Result, Runtime};
use formwork_control::{PausedWork, Verdict};
use formwork_http::Method;
use formwork_model::Json;
use formwork_platform::work;
use formwork_store_core::{ListQuery, StoredObject};
use serde_json::json;
use std::collections::BTreeSet;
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
        .body(&[("ids", "array", "Resume only the work with these ids.")])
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
    let webhooks = paused.iter().filter(|(record, ..)| record.type_name == "webhook").count();
    Some(format!(
        "{webhooks} webhook(s) and {} schedule(s) were deployed by an earlier version and are paused. \
         Run `formwork list-paused-automation` to see them and `formwork resume-automation` to start them.",
        paused.len() - webhooks
    ))
}

fn is_paused_by_upgrade(object: &StoredObject) -> bool {
    work::is_paused(object) && !work::restored::is_marked(object)
}

async fn all_paused(runtime: &Runtime) -> Result<Vec<(Record, &'static str, &'static str)>> {
    let mut paused = Vec::new();
    for (type_name, get, update) in TYPES {
        let (type_name, projects) = (type_name.to_owned(), Vec::new());
        let mut query = ListQuery { type_name, projects, linked: None, limit: PAGE, offset: 0 };
        loop {
            let page = runtime.reader.objects(&query).await?.items;
            let is_last = page.len() < PAGE;
            let found = page.into_iter().filter(is_paused_by_upgrade).filter_map(Record::of);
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
    let mut summary = json!({ "type": record.type_name, "paused_by": "upgrade" });
    for name in ["id", "project_id", "name", "url", "events", "cron", "target_type", "target_id", "active"] {
        if let Some(value) = shown.get(name) {
            summary[name] = value.clone();
        }
    }
    Ok(summary)
}

fn restored_summary(work: &PausedWork) -> Json {
    let mut summary = json!(work);
    summary["paused_by"] = json!("restore");
    summary
}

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

/// Resumes nothing unless every id is known and permitted.
async fn resume(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let mut paused = visible(&runtime, &caller).await?;
    let mut others = call.field::<BTreeSet<String>>("ids")?;
    if let Some(ids) = &mut others {
        paused.retain(|(record, _)| ids.remove(&record.id));
    }
    let is_restored = !runtime.control.restored_work().paused().await?.is_empty();
    let means_restored = match others.as_ref().map(BTreeSet::first) {
        Some(Some(unknown)) if !is_restored => {
            return Err(Error::not_found("paused webhook or schedule", unknown));
        }
        Some(other) => other.is_some(),
        // A caller who could resume nothing is refused, and does not get an empty success.
        None => is_restored && (caller.principal.is_admin() || paused.is_empty()),
    };
    let mut permitted = Vec::new();
    for (record, action) in paused {
        permitted.push((runtime.authorise(&caller, action, &record).await?, record));
    }
    let mut resumed = Vec::new();
    if means_restored {
        let work = runtime.control.restored_work().decide(&caller.principal, Verdict::Resume, others).await?;
        resumed.extend(work.iter().map(restored_summary));
        runtime.wake.notify_one();
    }
    let resumed = runtime.write(move |tx| {
        for (permit, seen) in permitted {
            let record = tx.find(&seen.project, &seen.type_name, &seen.id)?;
            if let Some(record) = record.filter(|record| is_paused_by_upgrade(record)) {
                work::resume(tx.raw, tx.key, &record)?;
                tx.audit(permit)?;
                resumed.push(summary(&record)?);
            }
        }
        Ok(resumed)
    });
    Ok(Reply::Json(200, json!({ "resumed": resumed.await? })))
}

async fn discard(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let ids = call.field::<BTreeSet<String>>("ids")?;
    if ids.is_some() == call.field::<bool>("all")?.unwrap_or(false) {
        return Err(Error::invalid("Give either `ids` or `all`."));
    }
    let work = runtime.control.restored_work().decide(&caller.principal, Verdict::Discard, ids).await?;
    Ok(Reply::Json(200, json!({ "discarded": work.iter().map(restored_summary).collect::<Json>() })))
}
