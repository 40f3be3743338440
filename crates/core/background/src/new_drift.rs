//! Records the drift that a sync has found in a stack, and announces what is new in the same transaction.

use crate::watched_stacks::StackRef;
use formwork_access::authorise;
use formwork_access::stacks::{PLAN, stack_request};
use formwork_commands::formation::Formations;
use formwork_core_model::{Generation, Json, ProjectId, Row, RowId, Timestamp};
use formwork_deploy::observe::drift::known_drift::{KnownDrift, Seen};
use formwork_forma_model::is_forma_stack;
use formwork_platform::work::Event;
use formwork_services::error::ControlError;
use formwork_services::records::writes::write_all;
use formwork_services::services::notifier::{Notifier, some_names};
use formwork_store_core::{DomainError, DomainTx, Store};
use serde_json::json;
use std::collections::BTreeMap;

/// The most resources that an event lists.
const MAX_LISTED: usize = 50;

/// Updates a stack's known drift and queues webhooks for new drift.
///
/// `seen` has each object that the sync has read, with the generation of its row.
pub(crate) async fn record(
    store: &dyn Store,
    notifier: &Notifier,
    project: &ProjectId,
    stack: &StackRef,
    seen: BTreeMap<RowId, (Generation, Seen)>,
    now: Timestamp,
) -> Result<(), ControlError> {
    if seen.is_empty() {
        return Ok(());
    }
    let reader = store.reader();
    let known = KnownDrift::load_to_update(&*reader, &stack.id).await?;
    if known.is_empty() && seen.values().all(|(_, seen)| *seen == Seen::AsApplied) {
        return Ok(());
    }
    let rows = reader.rows(&stack.id).await?;
    let Some((write, new)) = known.updated(project, &rows, &seen, now) else { return Ok(()) };
    let mut deliveries = Vec::new();
    if !new.is_empty() {
        let (resource_type, resource_id, request) = if is_forma_stack(&stack.id) {
            ("stack", stack.name.as_str(), stack_request(PLAN, project, &stack.name))
        } else {
            ("formation", stack.id.as_str(), Formations::planning(project, Some(&stack.id)))
        };
        let data = &event_data(&stack.name, &new);
        let event = Event { project, name: "stacks.drift.detected", resource_type, resource_id, data };
        let audience = notifier.audience(event, now).await?;
        // Only subscribers who may plan the stack are told of its drift.
        deliveries = audience.writes(|principal| authorise::may(principal, &request).then(|| data.clone()));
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
fn event_data(stack: &str, new: &[(&Row, Seen)]) -> Json {
    let resource = |(row, seen): &(&Row, Seen)| {
        let status = if *seen == Seen::Gone { "gone" } else { "changed" };
        json!({ "type": row.type_name, "label": row.label, "status": status })
    };
    let named = |(row, seen): &(&Row, Seen)| {
        format!("{} was {}", row.label, if *seen == Seen::Gone { "deleted" } else { "changed" })
    };
    json!({
        "summary": format!("New drift in {stack}: {}", some_names(&new.iter().map(named).collect::<Vec<_>>())),
        "stack": stack,
        "count": new.len(),
        "resources": new.iter().take(MAX_LISTED).map(resource).collect::<Json>(),
    })
}
