//! The webhook event of an operation that ends.

use formwork_access::operations::{follows, stacks_of};
use formwork_commands::operations::command_name;
use formwork_core_model::restore::restored_apply;
use formwork_core_model::{ErrorCode, Json, OperationStatus};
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
    let (name, outcome) = match ending.status {
        OperationStatus::Succeeded => ("stacks.operation.succeeded", "Succeeded"),
        _ if code == Some(ErrorCode::Canceled.as_str()) => ("stacks.operation.failed", "Canceled"),
        _ => ("stacks.operation.failed", "Failed"),
    };
    let event =
        Event { project, name, resource_type: "operation", resource_id: id.as_str(), data: &Json::Null };
    let audience = notifier.audience(event, ending.at).await?;
    if audience.is_empty() {
        return Ok(Vec::new());
    }
    let Some(record) = reader.operation(id).await? else { return Ok(Vec::new()) };
    let about = reader.history_of(id, &HistorySubject::About(project).key()).await?;
    let about: Provenance = about.and_then(|body| read_entry(body).ok()).unwrap_or_default();
    let command = if about.rollback_to.is_some() {
        "rollback"
    } else if about.rotates.is_some() {
        "rotate"
    } else if restored_apply(id).is_some() {
        "restore"
    } else {
        command_name(&record, &reader.events(id, 0, 1).await?)
    };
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
