//! Reads usage events: as a list, summed by a dimension, and as the receipt of a generation or a run.

use super::{CACHED, EVENT, INDEXED, INPUT, METER, OUTPUT, projects_of, query, scan};
use crate::route::{Call, Reply, Route};
use crate::{Error, Result, Runtime};
use formwork_http::Method;
use formwork_model::{Json, Timestamp};
use formwork_platform::records::iso;
use formwork_store_core::StoredObject;
use serde_json::json;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

const SRN_TYPE: &str = "usage";
const LIST: &str = "usage:ListUsageMeters";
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
/// Each `group_by`, and the field that it reads.
const DIMENSIONS: [(&str, &str); 7] = [
    ("model", "model"),
    ("agent", "agent_id"),
    ("run", "orchestration_run_id"),
    ("actor", "actor_id"),
    ("session", "session_id"),
    ("meter_type", "meter_type"),
    ("day", ""),
];

/// The quantity and cost of each component. A cost is `None` while nothing has had a price.
#[derive(Default)]
struct Sum(BTreeMap<String, (u64, Option<f64>)>);

fn plus(sum: Option<f64>, more: Option<f64>) -> Option<f64> {
    more.map(|more| more + sum.unwrap_or(0.0)).or(sum)
}

impl Sum {
    fn add(&mut self, event: &Json) {
        for part in event["components"].as_array().into_iter().flatten() {
            let (quantity, cost) =
                self.0.entry(part["component"].as_str().unwrap_or_default().to_owned()).or_default();
            *quantity = quantity.saturating_add(part["quantity"].as_u64().unwrap_or(0));
            *cost = plus(*cost, part["cost_usd"].as_f64());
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

fn shown(event: StoredObject) -> Json {
    let mut shown = event.doc;
    shown["id"] = json!(event.id);
    shown["project_id"] = json!(event.project);
    shown["created_at"] = json!(iso(event.created_at));
    shown
}

/// The `limit` and `offset` of a list.
fn paging(call: &Call) -> Result<(usize, usize)> {
    let number = |name: &str, default: usize| {
        let given = call.request.query.get(name).map_or(Ok(default), |text| text.parse());
        given.map_err(|_| Error::invalid(format!("`{name}` must be a whole number, 0 or more")))
    };
    match number("limit", 50)?.min(100) {
        0 => Err(Error::invalid("`limit` must be between 1 and 100")),
        limit => Ok((limit, number("offset", 0)?)),
    }
}

fn paged(route: Route) -> Route {
    route.query("limit", "integer", "How many items: 1 to 100, 50 if not given.").query(
        "offset",
        "integer",
        "How many items to skip.",
    )
}

async fn list(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let ((limit, offset), caller) = (paging(&call)?, call.caller()?);
    let mut projects = match call.query("project_id") {
        None => projects_of(&runtime, &caller).await?,
        named => vec![caller.project(named)?],
    };
    projects.retain(|project| caller.may_any(LIST, project, SRN_TYPE));
    let filters: Vec<(&str, &str)> =
        FILTERS.iter().filter_map(|name| Some((*name, call.query(name)?))).collect();
    let linked = INDEXED.iter().find_map(|name| Some((*name, call.query(name)?)));
    // The store lists oldest first, so the newest are those left at the end.
    let (mut newest, mut total) = (VecDeque::new(), 0_usize);
    if !projects.is_empty() {
        let keep = |event: StoredObject| {
            if filters.iter().all(|(name, value)| event.doc[*name] == *value) {
                total += 1;
                newest.push_front(event.id);
                newest.truncate(offset.saturating_add(limit));
            }
        };
        scan(&runtime, query(EVENT, projects, linked), keep).await?;
    }
    let mut data = Vec::new();
    for id in newest.into_iter().skip(offset) {
        data.extend(runtime.reader.object(&id).await?.map(shown));
    }
    Ok(Reply::Json(200, json!({ "data": data, "total": total, "limit": limit, "offset": offset })))
}

fn moment(call: &Call, name: &str) -> Result<Option<Timestamp>> {
    let read = |text: &str| {
        let time = text.parse::<jiff::Timestamp>().or_else(|_| format!("{text}T00:00:00Z").parse());
        time.map(|time| Timestamp(time.as_millisecond())).map_err(|_| {
            Error::invalid(format!("`{name}` must be a date or a time like 2026-01-31T00:00:00Z"))
        })
    };
    call.query(name).map(read).transpose()
}

async fn sum(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let project = caller.project(call.query("project_id"))?;
    drop(runtime.authorise_any(&caller, SUM, &project, SRN_TYPE).await?);
    runtime.settings(&project).await?;
    let group_by = call.query("group_by").unwrap_or("model");
    let Some((_, field)) = DIMENSIONS.into_iter().find(|(name, _)| *name == group_by) else {
        let names = DIMENSIONS.map(|(name, _)| name).join(", ");
        return Err(Error::invalid(format!("`group_by` must be one of: {names}")));
    };
    let (from, to, meter) = (moment(&call, "from")?, moment(&call, "to")?, call.query("meter_type"));
    let (mut groups, mut totals) = (BTreeMap::<Option<String>, Sum>::new(), Sum::default());
    let add = |StoredObject { doc, created_at: at, .. }: StoredObject| {
        let is_within = from.is_none_or(|from| from <= at) && to.is_none_or(|to| at <= to);
        if is_within && meter.is_none_or(|meter| doc["meter_type"] == meter) {
            let day = (group_by == "day").then(|| super::window::key("rolling_24h", at));
            groups.entry(day.or_else(|| doc[field].as_str().map(str::to_owned))).or_default().add(&doc);
            totals.add(&doc);
        }
    };
    scan(&runtime, query(EVENT, vec![project.clone()], None), add).await?;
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

async fn receipt(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let (type_name, id) = match (call.query("generation_id"), call.query("orchestration_run_id")) {
        (Some(id), None) => ("generation", id),
        (None, Some(id)) => ("orchestration_run", id),
        _ => return Err(Error::invalid("Give either `generation_id` or `orchestration_run_id`")),
    };
    let project = runtime.named(&caller, type_name, id).await?.project;
    if !caller.may_any(RECEIPT, &project, SRN_TYPE) {
        return Err(Error::not_found(type_name, id));
    }
    let (field, mut lines, mut sum) = (format!("{type_name}_id"), Vec::new(), Sum::default());
    let add = |StoredObject { id, doc, .. }: StoredObject| {
        sum.add(&doc);
        lines.push(json!({
            "event_id": id, "meter_type": doc["meter_type"], "provider": doc["provider"], "model": doc["model"],
            "cost_usd": doc["cost_usd"], "components": doc["components"],
        }));
    };
    scan(&runtime, query(EVENT, vec![project], Some((&field, id))), add).await?;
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
        Route::new(Method::GET, "/usage/meters", "listUsageMeters", "List model calls, newest first", list)
            .permission(LIST)
            .query("project_id", "string", "List only this project's.");
    let meters = FILTERS
        .into_iter()
        .fold(meters, |route, name| route.query(name, "string", "List only those with this value."));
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
        paged(meters).answers(200),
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
