//! The webhook event of an operation that ends.

use super::MAX_EVENTS;
use super::commands::{command_name, shortfall};
use super::outcomes::{self, ChangeCounts, CommandState};
use formwork_access::operations::{follows, stacks_of};
use formwork_core_model::restore::{restore_id, restored_apply};
use formwork_core_model::{Event, Json, OperationId, OperationRecord, OperationStatus, Timestamp};
use formwork_deploy::shared::history::Provenance;
use formwork_deploy::shared::restore::RestoredResource;
use formwork_engine::Ending;
use formwork_platform::work;
use formwork_services::services::Services;
use formwork_services::services::notifier::{Notifier, described};
use formwork_store_core::{ObjectWrite, Reader, StoreError};
use futures_util::future::BoxFuture;

/// The writes that queue its deliveries. A restore whose steps have succeeded waits for its report, which may find it incomplete.
pub fn announce_end<'a>(
    reader: &'a dyn Reader,
    notifier: &'a Notifier,
    ending: &'a Ending<'_>,
) -> BoxFuture<'a, Result<Vec<ObjectWrite>, StoreError>> {
    Box::pin(async move {
        let awaits_report =
            ending.status == OperationStatus::Succeeded && restored_apply(ending.operation).is_some();
        let found = reader.operation(ending.operation).await?;
        let Some(record) = found.filter(|_| !awaits_report) else { return Ok(Vec::new()) };
        let record = OperationRecord { status: ending.status, failure: ending.failure.cloned(), ..record };
        announce(reader, notifier, &record, ending.events, ending.at).await
    })
}

/// The same for the restore that [`announce_end`] has held back, once its report has these resources.
pub(crate) async fn announce_restore(
    services: &Services,
    apply: &OperationId,
    resources: &[RestoredResource],
) -> Result<Vec<ObjectWrite>, StoreError> {
    let found = services.reader.operation(&restore_id(apply)).await?;
    let Some(mut record) = found.filter(|record| record.status == OperationStatus::Succeeded) else {
        return Ok(Vec::new());
    };
    record.is_incomplete |= !resources.iter().all(RestoredResource::is_settled);
    announce(&*services.reader, &services.notifier, &record, &[], services.clock.now()).await
}

/// `unstored` are the operation's last events. A failure's message may quote values, so only its code is sent.
async fn announce(
    reader: &dyn Reader,
    notifier: &Notifier,
    record: &OperationRecord,
    unstored: &[Event],
    at: Timestamp,
) -> Result<Vec<ObjectWrite>, StoreError> {
    let OperationRecord { project, id, .. } = record;
    let state = CommandState::from_record(record);
    let (name, outcome) = match state {
        CommandState::Success => ("stacks.operation.succeeded", "Succeeded"),
        _ => ("stacks.operation.failed", state.as_str()),
    };
    let event = work::Event {
        project,
        name,
        resource_type: "operation",
        resource_id: id.as_str(),
        data: &Json::Null,
    };
    let audience = notifier.audience(event, at).await?;
    if audience.is_empty() {
        return Ok(Vec::new());
    }
    let about = Provenance::load(reader, project, id).await?;
    let mut events = reader.events(id, 0, MAX_EVENTS).await?;
    events.extend_from_slice(unstored);
    let updates = reader.plan_outline(id).await?.map(|plan| outcomes::updates(&plan, &events, state, &[]));
    let changes = ChangeCounts::from_updates(&updates.unwrap_or_default()).resources;
    let command = command_name(record, &about, events.first());
    let failure = record.failure.clone().or_else(|| record.is_incomplete.then(|| shortfall(command)));
    let stacks: Vec<&str> = stacks_of(record).collect();
    let person = about.person.unwrap_or_else(|| record.actor.to_string());
    let data = serde_json::json!({
        "summary": format!("{outcome}: {}, by {person}", described(command, &stacks, &changes)),
        "command": command,
        "stacks": stacks,
        "changes": changes,
        "person": person,
        "review_id": about.review_id,
        "emergency": about.emergency,
        "error_code": failure.map(|failure| failure.code),
    });
    // Only subscribers who may follow the operation get the event.
    Ok(audience.writes(|principal| follows(principal, record).then(|| data.clone())))
}
