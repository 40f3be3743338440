//! Reads usage events: as a list, summed by a dimension, and as the receipt of a generation or a run.
//!
//! A usage event records the tokens and cost of one model call.

use super::window::Window;
use super::{CACHED, Component, EVENT, INDEXED, INPUT, METER, OUTPUT, UsageEvent};
use crate::listing::{Listing, query, scan};
use crate::route::{Call, Reply, Route};
use crate::{Error, Result, Runtime};
use formwork_http::Method;
use formwork_model::{Json, Timestamp};
use formwork_platform::records::iso;
use formwork_store_core::{ListQuery, StoredObject};
use serde::Deserialize as _;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;

const SRN_TYPE: &str = "usage";
const LIST: Listing = Listing {
    type_name: EVENT,
    permission: ("usage:ListUsageMeters", SRN_TYPE),
    filters: &FILTERS,
    indexed: &INDEXED,
};
const SUM: &str = "usage:GetUsage";
const RECEIPT: &str = "usage:GetReceipt";
const FILTERS: [&str; 9] = [
    "agent_id",
    "generation_id",
    "orchestration_run_id",
    "trace_id",
    "actor_id",
    "session_id",
    "trigger_id",
    "action_id",
    "meter_type",
];

/// The group of an event that happened at a time.
type Dimension = fn(UsageEvent, Timestamp) -> Option<String>;

/// Each `group_by`.
const DIMENSIONS: [(&str, Dimension); 7] = [
    ("model", |event, _| Some(event.model)),
    ("agent", |event, _| event.agent_id),
    ("run", |event, _| event.orchestration_run_id),
    ("actor", |event, _| event.actor_id),
    ("session", |event, _| event.session_id),
    ("meter_type", |event, _| Some(event.meter_type)),
    ("day", |_, at| Some(Window::Day.key(at))),
];

/// The quantity and cost of each component. A cost is `None` while nothing has had a price.
#[derive(Default)]
struct Sum(BTreeMap<String, (u64, Option<f64>)>);

/// Adds two optional costs. The result is `None` only if both are.
fn plus(sum: Option<f64>, more: Option<f64>) -> Option<f64> {
    more.map(|more| more + sum.unwrap_or(0.0)).or(sum)
}

impl Sum {
    fn add(&mut self, parts: &[Component]) {
        for part in parts {
            let (quantity, cost) = self.0.entry(part.name.clone()).or_default();
            *quantity = quantity.saturating_add(part.quantity);
            *cost = plus(*cost, part.cost_usd);
        }
    }

    fn quantity(&self, name: &str) -> u64 {
        self.0.get(name).map_or(0, |(quantity, _)| *quantity)
    }

    fn cost(&self) -> Option<f64> {
        self.0.values().map(|(_, cost)| *cost).fold(None, plus)
    }

    fn to_json(&self) -> Json {
        let components = self.0.iter().map(|(name, (quantity, cost))| {
            json!({ "component": name, "unit": "token", "quantity": quantity, "cost_usd": cost })
        });
        json!({
            "cost_usd": self.cost(), INPUT: self.quantity(INPUT), OUTPUT: self.quantity(OUTPUT),
            CACHED: self.quantity(CACHED), "components": components.collect::<Vec<_>>(),
        })
    }
}

/// Visits the usage events that a query means. One that cannot be read is an error, since a sum would be too low.
async fn each_event(
    runtime: &Runtime,
    query: ListQuery,
    mut visit: impl FnMut(StoredObject, UsageEvent) + Send,
) -> Result<()> {
    let mut unreadable = None;
    let read = |object: StoredObject| match UsageEvent::deserialize(&object.doc) {
        Ok(event) => visit(object, event),
        Err(_) => unreadable = Some(object.id),
    };
    scan(runtime, query, read).await?;
    unreadable.map_or(Ok(()), |id| Err(Error::internal(format!("the usage event '{id}' is unreadable"))))
}

async fn list(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    LIST.page(&runtime, &call).await
}

/// Parses a query parameter as a time, or as a date at midnight UTC.
fn moment(call: &Call, name: &str) -> Result<Option<Timestamp>> {
    let read = |text: &str| {
        let time = text.parse::<jiff::Timestamp>().or_else(|_| format!("{text}T00:00:00Z").parse());
        time.map(|time| Timestamp(time.as_millisecond())).map_err(|_| {
            Error::invalid(format!("`{name}` must be a date or a time like 2026-01-31T00:00:00Z"))
        })
    };
    call.query(name).map(read).transpose()
}

/// Handles `GET /usage`: sums a project's usage over a period, by group and in total.
async fn sum(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let project = caller.project(call.query("project_id"))?;
    drop(runtime.authorise_any(&caller, SUM, &project, SRN_TYPE).await?);
    // Fails with 404 if the project does not exist.
    runtime.settings(&project).await?;
    let group_by = call.query("group_by").unwrap_or("model");
    let Some((_, group_of)) = DIMENSIONS.into_iter().find(|(name, _)| *name == group_by) else {
        let names = DIMENSIONS.map(|(name, _)| name).join(", ");
        return Err(Error::invalid(format!("`group_by` must be one of: {names}")));
    };
    let from = moment(&call, "from")?;
    let to = moment(&call, "to")?;
    let meter = call.query("meter_type");
    let mut groups = BTreeMap::<Option<String>, Sum>::new();
    let mut totals = Sum::default();
    let add = |StoredObject { created_at: at, .. }: StoredObject, mut event: UsageEvent| {
        let is_within = from.is_none_or(|from| from <= at) && to.is_none_or(|to| at <= to);
        if is_within && meter.is_none_or(|meter| event.meter_type == meter) {
            let parts = std::mem::take(&mut event.components);
            groups.entry(group_of(event, at)).or_default().add(&parts);
            totals.add(&parts);
        }
    };
    each_event(&runtime, query(EVENT, vec![project.clone()], None), add).await?;
    let groups = groups.into_iter().map(|(key, sum)| {
        let mut group = sum.to_json();
        group["key"] = json!(key);
        group
    });
    let report = json!({
        "project_id": project, "from": from.map(iso), "to": to.map(iso), "group_by": group_by, "meter_type": meter,
        "groups": groups.collect::<Vec<_>>(), "totals": totals.to_json(),
    });
    Ok(Reply::Json(200, report))
}

/// Handles `GET /usage/receipt`: lists and sums the model calls of one generation or orchestration run.
async fn receipt(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let (type_name, id) = match (call.query("generation_id"), call.query("orchestration_run_id")) {
        (Some(id), None) => ("generation", id),
        (None, Some(id)) => ("orchestration_run", id),
        _ => return Err(Error::invalid("Give either `generation_id` or `orchestration_run_id`")),
    };
    let project = runtime.named(&caller, type_name, id).await?.project;
    // Without the permission, the caller does not learn that the object exists.
    if !caller.may_any(RECEIPT, &project, SRN_TYPE) {
        return Err(Error::not_found(type_name, id));
    }
    let field = format!("{type_name}_id");
    let mut lines = Vec::new();
    let mut sum = Sum::default();
    let add = |object: StoredObject, event: UsageEvent| {
        sum.add(&event.components);
        lines.push(json!({
            "event_id": object.id, "meter_type": event.meter_type, "provider": event.provider, "model": event.model,
            "cost_usd": event.cost_usd, "components": event.components,
        }));
    };
    each_event(&runtime, query(EVENT, vec![project], Some((&field, id))), add).await?;
    let receipt = json!({
        field: id, "currency": "USD", "line_items": lines,
        "by_meter_type": [{ "meter_type": METER, "cost_usd": sum.cost() }],
        "total_input_tokens": sum.quantity(INPUT), "total_output_tokens": sum.quantity(OUTPUT),
        "total_cached_tokens": sum.quantity(CACHED), "total_cost_usd": sum.cost(),
    });
    Ok(Reply::Json(200, receipt))
}

pub(super) fn routes() -> Vec<Route> {
    let meters =
        Route::new(Method::GET, "/usage/meters", "listUsageMeters", "List model calls, newest first", list);
    vec![
        Route::new(Method::GET, "/usage", "getUsage", "Sum a project's tokens and cost", sum)
            .permission(SUM)
            .query("project_id", "string", "The project; by default the credential's.")
            .query(
                "group_by",
                "string",
                "`model` (default), `agent`, `run`, `actor`, `session`, `meter_type` or `day`.",
            )
            .query("from", "string", "The earliest time.")
            .query("to", "string", "The latest time.")
            .query("meter_type", "string", "Sum only this meter.")
            .answers(200),
        LIST.describe(meters),
        Route::new(
            Method::GET,
            "/usage/receipt",
            "getUsageReceipt",
            "Show the cost of a generation or a run",
            receipt,
        )
        .permission(RECEIPT)
        .query("generation_id", "string", "The generation.")
        .query("orchestration_run_id", "string", "The orchestration run.")
        .answers(200),
    ]
}
