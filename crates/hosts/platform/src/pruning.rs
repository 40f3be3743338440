//! The usage events, webhook deliveries and trigger firings that may be pruned once they are old.

use crate::automation::queue;
use crate::document::Document;
use formwork_core_model::ProjectId;
use formwork_store_core::{DomainError, DomainTx, ListQuery, PrunableType, StoredObject};
use serde::Deserialize;
use std::collections::BTreeSet;

/// The longest window over which a guardrail sums usage events.
const GUARDRAIL_WINDOW: u64 = 30 * 24 * 3_600_000;
/// For so long a signed request can be replayed, which its firing prevents.
const REPLAY_WINDOW: u64 = 10 * 60_000;
/// The start of the variables with which a guardrail reads usage.
const USAGE_VARIABLES: &str = "runtime.usage";

/// The type of usage events.
pub const USAGE_EVENT: &str = "usage_event";
/// The type of webhook deliveries.
pub const DELIVERY: &str = "webhook_delivery";
/// The type of trigger firings.
pub const FIRING: &str = "trigger_firing";

pub(crate) const TYPES: [PrunableType; 3] = [
    PrunableType { type_name: USAGE_EVENT, counted_as: "usage_events" },
    PrunableType { type_name: DELIVERY, counted_as: "deliveries" },
    PrunableType { type_name: FIRING, counted_as: "firings" },
];

/// The part of a usage event that pruning reads.
#[derive(Deserialize)]
struct UsageEvent {
    orchestration_run_id: Option<String>,
}

/// The ids of those of these old objects that nothing needs.
pub(crate) fn prunable(tx: &mut dyn DomainTx, old: Vec<StoredObject>) -> Result<Vec<String>, DomainError> {
    let now = tx.now()?;
    let has_usage = old.iter().any(|object| object.type_name == USAGE_EVENT);
    let guarded = if has_usage { guarded_by_usage(tx)? } else { BTreeSet::new() };
    let mut prunable = Vec::new();
    for object in old {
        let age = now.since(object.created_at);
        let is_needed = if object.type_name == USAGE_EVENT {
            // A usage event is needed while a guardrail may sum it, or while its run has not ended.
            let is_summed = object.project.as_ref().is_some_and(|project| guarded.contains(project));
            (is_summed && age <= GUARDRAIL_WINDOW) || may_be_of_open_run(tx, &object)?
        } else {
            // Not decoded as a whole, so that damage to another member does not cost a record its protection.
            let properties = &object.doc["properties"];
            queue::get(tx, &object.id)?.is_some()
                || matches!(properties["status"].as_str(), Some("pending" | "running"))
                || (properties["source"] == "webhook" && age <= REPLAY_WINDOW)
        };
        if !is_needed {
            prunable.push(object.id);
        }
    }
    Ok(prunable)
}

/// The projects with a guardrail that may read usage. Quotas and thresholds have totals of their own.
fn guarded_by_usage(tx: &mut dyn DomainTx) -> Result<BTreeSet<ProjectId>, DomainError> {
    let mut projects = BTreeSet::new();
    for guardrail in tx.list(&ListQuery::of_type("guardrail"))?.items {
        // Pruning has no key, so an encrypted expression may read anything. So may one that is damaged.
        let reads_no_usage = Document::from_object(&guardrail).is_ok_and(|document| {
            document.sealed.is_empty() && !document.properties.to_string().contains(USAGE_VARIABLES)
        });
        if !reads_no_usage {
            projects.extend(guardrail.project);
        }
    }
    Ok(projects)
}

/// Whether a usage event belongs to a run that has not ended. A damaged event or run counts as such and is no error, so
/// that one record does not stop the pruning of all others.
fn may_be_of_open_run(tx: &mut dyn DomainTx, event: &StoredObject) -> Result<bool, DomainError> {
    let Ok(event) = event.decode::<UsageEvent>() else { return Ok(true) };
    let Some(id) = event.orchestration_run_id else { return Ok(false) };
    let Some(run) = tx.get(&id)? else { return Ok(false) };
    let Ok(run) = Document::from_object(&run) else { return Ok(true) };
    Ok(run.system.get("completed_at").is_none_or(serde_json::Value::is_null))
}
