//! Records the drift that a sync has found in a stack, and announces what is new in the same transaction.

use crate::watched_stacks::StackRef;
use formwork_access::authorise;
use formwork_access::stacks::{PLAN, stack_request};
use formwork_commands::records::stacks::known_stack;
use formwork_commands::records::upstream::{ChangedUpstream, Upstreams};
use formwork_commands::template::Formations;
use formwork_core_model::{Json, ProjectId, Row, RowId, Timestamp, sha256_hex};
use formwork_deploy::observe::drift::known_drift::{KnownDrift, Reading, Seen};
use formwork_forma_model::is_forma_stack;
use formwork_platform::work::Event;
use formwork_services::error::ControlError;
use formwork_services::records::writes::write_all;
use formwork_services::services::Services;
use formwork_services::services::notifier::{Notifier, some_names};
use formwork_store_core::{DomainError, DomainTx, Store};
use serde_json::json;
use std::collections::BTreeMap;

/// The most resources that an event lists.
const MAX_LISTED: usize = 50;

/// The findings of a sync about one stack.
pub(crate) struct Findings {
    /// Each object that it has read.
    pub(crate) seen: BTreeMap<RowId, Reading>,
    pub(crate) behind: Option<Behind>,
}

/// The finding that a stack is behind.
pub(crate) struct Behind {
    upstreams: Vec<ChangedUpstream>,
    /// It differs once the stack was applied, so that falling behind again is announced again.
    mark: String,
}

impl Behind {
    /// Compares a stack, which has these rows, with its upstreams. A damaged record must not stop a sync, and is only logged.
    pub(crate) async fn find(
        services: &Services,
        project: &ProjectId,
        stack: &StackRef,
        rows: &[Row],
    ) -> Option<Self> {
        if !is_forma_stack(&stack.id) {
            return None;
        }
        Self::compare(services, project, &stack.name, rows).await.unwrap_or_else(|error| {
            tracing::warn!(%error, stack = stack.name, "cannot compare a stack with its upstreams");
            None
        })
    }

    async fn compare(
        services: &Services,
        project: &ProjectId,
        label: &str,
        rows: &[Row],
    ) -> Result<Option<Self>, ControlError> {
        let Some(record) = known_stack(services, project, label).await?.record else { return Ok(None) };
        let mut upstreams = Upstreams::new(services, project).changed(&record.doc, rows).await?;
        // Each apply of an upstream makes its outputs uncertain for a while, which is no news.
        upstreams.retain(|upstream| !upstream.is_uncertain);
        if upstreams.is_empty() {
            return Ok(None);
        }
        let values: Vec<_> = upstreams.iter().map(|upstream| (&upstream.name, &upstream.values)).collect();
        let revisions: u64 = rows.iter().map(|row| row.revision).sum();
        let mark = sha256_hex(json!([values, record.doc, revisions]).to_string().as_bytes());
        Ok(Some(Self { upstreams, mark }))
    }
}

/// Updates a stack's known drift and queues webhooks for new drift.
pub(crate) async fn record(
    store: &dyn Store,
    notifier: &Notifier,
    project: &ProjectId,
    stack: &StackRef,
    findings: Findings,
    now: Timestamp,
) -> Result<(), ControlError> {
    let Findings { seen, behind } = findings;
    if seen.is_empty() {
        return Ok(());
    }
    let reader = store.reader();
    let known = KnownDrift::load_to_update(&*reader, &stack.id).await?;
    if known.is_empty() && behind.is_none() && seen.values().all(|reading| reading.seen == Seen::AsApplied) {
        return Ok(());
    }
    let rows = reader.rows(&stack.id).await?;
    let mark = behind.as_ref().map(|behind| behind.mark.clone());
    let is_known = known.behind() == mark.as_deref();
    let upstreams = behind.filter(|_| !is_known).map_or_default(|behind| behind.upstreams);
    let Some((write, new)) = known.updated(project, &rows, &seen, mark, now) else { return Ok(()) };
    let mut deliveries = Vec::new();
    if !new.is_empty() || !upstreams.is_empty() {
        let (resource_type, resource_id, request) = if is_forma_stack(&stack.id) {
            ("stack", stack.name.as_str(), stack_request(PLAN, project, &stack.name))
        } else {
            ("formation", stack.id.as_str(), Formations::planning(project, Some(&stack.id)))
        };
        let data = &event_data(&stack.name, &new, &[]);
        let event = Event { project, name: "stacks.drift.detected", resource_type, resource_id, data };
        let audience = notifier.audience(event, now).await?;
        // Only subscribers who may plan the stack are told of its drift.
        deliveries = audience.writes(|principal| {
            let seen_by = |upstream: &ChangedUpstream| upstream.clone().seen_by(principal, project);
            let upstreams: Vec<_> = upstreams.iter().map(seen_by).collect();
            authorise::may(principal, &request).then(|| event_data(&stack.name, &new, &upstreams))
        });
    }
    let stack = stack.id.clone();
    let job = Box::new(move |tx: &mut dyn DomainTx| {
        // The stack was destroyed during the sync.
        if tx.get(stack.as_str())?.is_none() {
            return Ok(Json::Null);
        }
        match write_all(tx, vec![write]) {
            // Another sync or a destroy came first. The next sync reports whatever is still new.
            Err(
                DomainError::VersionConflict { .. }
                | DomainError::KeyTaken { .. }
                | DomainError::NotFound { .. },
            ) => {}
            written => written.and_then(|()| write_all(tx, deliveries))?,
        }
        Ok(Json::Null)
    });
    store.domain(None, None, job).await?;
    Ok(())
}

/// The payload of the event `stacks.drift.detected`.
fn event_data(stack: &str, new: &[(&Row, Seen)], behind: &[ChangedUpstream]) -> Json {
    let resource = |(row, seen): &(&Row, Seen)| {
        let status = if *seen == Seen::Gone { "gone" } else { "changed" };
        json!({ "type": row.type_name, "label": row.label, "status": status })
    };
    let named = |(row, seen): &(&Row, Seen)| {
        format!("{} was {}", row.label, if *seen == Seen::Gone { "deleted" } else { "changed" })
    };
    let mut findings: Vec<String> = new.iter().map(named).collect();
    for upstream in behind {
        findings.push(format!("it is behind {}", upstream.name.as_deref().unwrap_or("a hidden stack")));
    }
    let mut data = json!({
        "summary": format!("New drift in {stack}: {}", some_names(&findings)),
        "stack": stack,
        "count": new.len(),
        "resources": new.iter().take(MAX_LISTED).map(resource).collect::<Json>(),
    });
    if !behind.is_empty() {
        let entry =
            |upstream: &ChangedUpstream| json!({ "upstream": upstream.name, "values": upstream.values });
        data["behind"] = behind.iter().map(entry).collect();
    }
    data
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_event_of_a_stack_that_is_behind_names_its_upstream() {
        let upstream = ChangedUpstream {
            name: Some("db".to_owned()),
            is_formation: false,
            is_uncertain: false,
            values: ["port".to_owned()].into(),
        };
        let data = event_data("app", &[], &[upstream]);
        assert_eq!(data["summary"], "New drift in app: it is behind db");
        assert_eq!(data["behind"], json!([{ "upstream": "db", "values": ["port"] }]));
    }
}
