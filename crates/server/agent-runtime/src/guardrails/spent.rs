//! The values of `runtime.usage.*`, summed from the usage events when a guardrail reads them.

use crate::Result;
use crate::tools::Scope;
use formwork_model::Json;
use formwork_store_core::{Link, ListQuery};
use serde::Deserialize;
use serde_json::{Map, json};

/// The most events in one sum. A larger sum has no value, so the guardrail falls back to its default.
const MOST_EVENTS: usize = 20_000;
const PAGE: usize = 500;
const HOUR: u64 = 3_600_000;

/// A usage event.
#[derive(Deserialize)]
struct Event {
    components: Vec<Component>,
    cost_usd: Option<f64>,
}

#[derive(Deserialize)]
struct Component {
    quantity: Json,
    unit: String,
}

/// Computes the `runtime.usage.*` variables among `paths`. A variable that cannot be computed is left out.
pub(super) async fn read(scope: &Scope<'_>, paths: &[&str]) -> Result<Json> {
    let mut values = Map::new();
    for name in paths {
        let Some(name) = name.strip_prefix("runtime.usage.").filter(|name| !values.contains_key(*name))
        else {
            continue;
        };
        // A name ends in its time window. Without one, it means the whole of the current orchestration run.
        let (hours, run) = match (name.rsplit('_').next(), &scope.caller.lineage.orchestration_run_id) {
            (Some("1h"), _) => (1, None),
            (Some("24h"), _) => (24, None),
            (Some("7d"), _) => (7 * 24, None),
            (Some("30d"), _) => (30 * 24, None),
            (_, Some(run)) => (u64::MAX, Some(run.as_str())),
            (_, None) => continue,
        };
        if let Some((tokens, cost)) = sum(scope, hours.saturating_mul(HOUR), run).await? {
            values.insert(name.to_owned(), if name.contains("tokens") { json!(tokens) } else { json!(cost) });
        }
    }
    Ok(values.into())
}

/// Sums the tokens and cost of the project, or of a run, over the last `millis`. The cost is `None` if an event has no
/// price, and the whole result is `None` if there are too many events.
async fn sum(scope: &Scope<'_>, millis: u64, run: Option<&str>) -> Result<Option<(u64, Option<f64>)>> {
    let of_run = run.map(|run| Link { field: "orchestration_run_id".to_owned(), to: run.to_owned() });
    let mut query = ListQuery::of_type("usage_event").in_project(scope.project).linked(of_run).page(1, 0);
    let now = scope.runtime.now();
    let total = scope.runtime.reader.objects(&query).await?.total;
    let mut end = total;
    let mut tokens = 0_u64;
    let mut cost = Some(0.0);
    // Events are listed oldest first, so read backwards until one is outside the window.
    while end > 0 {
        if total - end >= MOST_EVENTS {
            return Ok(None);
        }
        query.offset = end.saturating_sub(PAGE);
        query.limit = end - query.offset;
        for event in scope.runtime.reader.objects(&query).await?.items.iter().rev() {
            if now.since(event.created_at) > millis {
                return Ok(Some((tokens, cost)));
            }
            let event: Event = event.decode()?;
            let in_tokens = event.components.iter().filter(|component| component.unit.contains("token"));
            tokens = in_tokens
                .filter_map(|component| component.quantity.as_u64())
                .fold(tokens, u64::saturating_add);
            cost = cost.zip(event.cost_usd).map(|(sum, more)| sum + more);
        }
        end = query.offset;
    }
    Ok(Some((tokens, cost)))
}
