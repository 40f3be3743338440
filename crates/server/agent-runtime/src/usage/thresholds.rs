//! Usage thresholds: they send an event when a project's usage reaches them, and limit nothing.

use super::totals;
use super::window::{Metric, Window};
use crate::events;
use crate::listing::{Listing, new_object, query, shown};
use crate::route::{Call, Reply, Route};
use crate::{Error, Record, Result, Runtime, Tx};
use formwork_http::Method;
use formwork_model::{ProjectId, Timestamp};
use formwork_platform::records::iso;
use formwork_store_core::{ObjectChange, encode_over};
use serde::{Deserialize, Serialize};
use serde_json::{Number, json};
use std::sync::Arc;

const TYPE: &str = "usage_threshold";
const MANAGE: &str = "usage:ManageThresholds";
/// How many a project may have. Each model call reads them all.
const MOST: usize = 50;
const LIST: Listing =
    Listing { type_name: TYPE, permission: ("usage:ListThresholds", "usage"), filters: &[], indexed: &[] };

#[derive(Serialize, Deserialize)]
struct Threshold {
    metric: Metric,
    window: Window,
    #[serde(rename = "threshold")]
    level: Number,
    last_fired_at: Option<String>,
    fired_window_key: Option<String>,
}

/// Sends `usage.threshold_crossed` for each threshold that the project has reached, once in each window.
pub(super) fn check(tx: &mut Tx<'_>, project: &ProjectId, now: Timestamp) -> Result<()> {
    let stored = tx.raw.list(&query(TYPE, vec![project.clone()], None))?.items;
    for record in stored.into_iter().filter_map(Record::from_object) {
        let threshold: Threshold = record.parse(&record.doc)?;
        let key = Some(threshold.window.key(now));
        let used =
            totals::get(tx, project, project.as_str(), threshold.window, now)?.amount(threshold.metric);
        // Skip a threshold that has already fired in this window, or is not reached.
        if threshold.fired_window_key == key || threshold.level.as_f64().is_none_or(|level| used < level) {
            continue;
        }
        let data = json!({
            "threshold_id": record.id, "project_id": project, "metric": threshold.metric, "window": threshold.window,
            "window_key": key, "threshold": threshold.level, "observed_value": used,
        });
        let fired = Threshold { last_fired_at: Some(iso(now)), fired_window_key: key, ..threshold };
        let doc = encode_over(&fired, &record.doc);
        let id = record.id.clone();
        let expected_version = Some(record.version);
        tx.raw.update(ObjectChange { id, expected_version, doc, keys: Vec::new(), links: Vec::new() })?;
        events::emit_about(tx, &record, "usage.threshold_crossed", &data)?;
    }
    Ok(())
}

async fn create(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let project = call.project(&caller)?;
    let permit = runtime.authorise_any(&caller, MANAGE, &project, "usage").await?;
    // Fails with 404 if the project does not exist.
    runtime.settings(&project).await?;
    let threshold: Threshold = call.body()?;
    if threshold.metric == Metric::Requests || threshold.level.as_f64().is_none_or(|level| level <= 0.0) {
        return Err(Error::invalid("`metric` must be `tokens` or `cost_usd`, and `threshold` above 0"));
    }
    let made = runtime.write(move |tx| {
        if tx.raw.list(&query(TYPE, vec![project.clone()], None))?.total >= MOST {
            return Err(Error::invalid(format!(
                "A project can have {MOST} usage thresholds. Remove one with `delete-usage-threshold`"
            )));
        }
        tx.audit(permit)?;
        Ok(tx.raw.insert(new_object(TYPE, "uthr", Some(&project), json!(threshold)))?)
    });
    Ok(Reply::Json(201, shown(&made.await?)))
}

async fn list(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    LIST.page(&runtime, &call).await
}

async fn delete(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let record = runtime.named(&caller, TYPE, call.id(0)).await?;
    let permit = runtime.authorise_any(&caller, MANAGE, &record.project, "usage").await?;
    let deleted = runtime.write(move |tx| {
        tx.audit(permit)?;
        Ok(tx.raw.delete(&record.id)?)
    });
    deleted.await.map(|_| Reply::Empty)
}

pub(super) fn routes() -> Vec<Route> {
    let all = "/usage/thresholds";
    let one = "/usage/thresholds/{threshold_id}";
    vec![
        Route::new(Method::POST, all, "createUsageThreshold", "Ask for an event at a level of usage", create)
            .permission(MANAGE)
            .body(&[
                ("project_id", "string", "The project; by default the credential's."),
                ("metric*", "string", "`tokens` or `cost_usd`."),
                ("window*", "string", "A window as for quotas, such as `rolling_24h` or `calendar_month`."),
                ("threshold*", "number", "The level."),
            ])
            .answers(201),
        LIST.describe(Route::new(Method::GET, all, "listUsageThresholds", "List usage thresholds", list)),
        Route::new(Method::DELETE, one, "deleteUsageThreshold", "Delete a usage threshold", delete)
            .permission(MANAGE)
            .answers(204),
    ]
}
