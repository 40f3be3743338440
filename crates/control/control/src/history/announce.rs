//! The webhook event of an operation that ends.

use formwork_access::operations::{follows, stacks_of};
use formwork_commands::operations::{CommandState, command_name};
use formwork_core_model::Json;
use formwork_deploy::shared::history::{HistorySubject, Provenance, read_entry};
use formwork_engine::Ending;
use formwork_platform::work::Event;
use formwork_services::services::notifier::{Notifier, described};
use formwork_store_core::{ObjectWrite, Reader, StoreError};

/// The writes that queue its deliveries. A failure's message may quote values, so only its code is sent.
pub(crate) async fn announce_end(
    reader: &dyn Reader,
    notifier: &Notifier,
    ending: &Ending<'_>,
) -> Result<Vec<ObjectWrite>, StoreError> {
    let project = &ending.plan.project;
    let id = ending.operation;
    let code = ending.failure.map(|failure| failure.code.as_str());
    let Some(mut record) = reader.operation(id).await? else { return Ok(Vec::new()) };
    record.status = ending.status;
    record.failure = ending.failure.cloned();
    let (name, outcome) = match CommandState::from_record(&record) {
        CommandState::Success => ("stacks.operation.succeeded", "Succeeded"),
        state => ("stacks.operation.failed", state.as_str()),
    };
    let event =
        Event { project, name, resource_type: "operation", resource_id: id.as_str(), data: &Json::Null };
    let audience = notifier.audience(event, ending.at).await?;
    if audience.is_empty() {
        return Ok(Vec::new());
    }
    let about = reader.history_of(id, &HistorySubject::About(project).key()).await?;
    let about: Provenance = about.and_then(|body| read_entry(body).ok()).unwrap_or_default();
    let command = command_name(&record, &about, reader.events(id, 0, 1).await?.first());
    let stacks: Vec<&str> = stacks_of(&record).collect();
    let person = about.person.unwrap_or_else(|| record.actor.to_string());
    let data = serde_json::json!({
        "summary": format!("{outcome}: {}, by {person}", described(command, &stacks, &about.changes)),
        "command": command,
        "stacks": stacks,
        "changes": about.changes,
        "person": person,
        "review_id": about.review_id,
        "emergency": about.emergency,
        "error_code": code,
    });
    // Only subscribers who may follow the operation get the event.
    Ok(audience.writes(|principal| follows(principal, &record).then(|| data.clone())))
}
