//! Validates and records a user's decisions about calls with an unknown outcome.
//!
//! A decision either adopts an object as the result of an interrupted create (`--adopt`), or says that there is none
//! (`--discard`). A claim reserves an existing object for one row.

use crate::BeginError;
use crate::reads::observe::Observer;
use formwork_core_model::{
    Action, ActorId, ErrorCode, Event, EventAction, EventStatus, EventSubject, Failure, NativeId,
    OperationId, Plan, Row, RowId, Step, StepId, Stored, Timestamp, TypeCapabilities, TypeName,
};
use formwork_plugin::CallContext;
use formwork_store_core::{Claim, OwnedObject};
use std::collections::BTreeMap;

/// A decision with the properties of the object to adopt.
pub(crate) type Decision = (StepId, Option<(NativeId, Stored)>);

/// Reads the objects to adopt. Rejects a decision while its call may still take effect, because the user may have
/// checked too early.
pub(crate) async fn read(
    observer: &Observer,
    plan: &Plan,
    rows: &[Row],
    context: &CallContext,
    decisions: BTreeMap<StepId, Option<NativeId>>,
) -> Result<Vec<Decision>, BeginError> {
    let mut read = Vec::with_capacity(decisions.len());
    for (id, adopt) in decisions {
        let Some((step, row)) = step_and_row(plan, rows, id) else { continue };
        let Some(intent) = &row.intent else { continue };
        let capabilities = plan.types.get(&intent.type_name).map(|pinned| &pinned.capabilities);
        let until = effect_deadline(intent.not_after, capabilities);
        if observer.shared.clock.now() < until {
            return Err(BeginError::MayLand { step: id, until });
        }
        let Some(native_id) = adopt else {
            read.push((id, None));
            continue;
        };
        let mut others = rows.iter().filter(|other| other.id != row.id && other.target() == row.target());
        if others.any(|other| other.has(&intent.type_name, &native_id)) {
            return Err(BeginError::NotAdoptable { step: id, failure: Some(already_managed()) });
        }
        let properties = if capabilities.is_some_and(|found| found.read) {
            let choice = observer.shared.versions().for_reading(&step.stack).await;
            let found =
                choice.scope(observer.adoptable(context.clone(), plan, step, row, rows, &native_id)).await;
            found
                .map_err(|failure| BeginError::NotAdoptable { step: id, failure: Some(failure) })?
                .ok_or(BeginError::NotAdoptable { step: id, failure: None })?
        } else {
            // The type cannot be read, so the user's decision is trusted.
            intent.sent.clone()
        };
        read.push((id, Some((native_id, properties))));
    }
    Ok(read)
}

/// The step that a decision is about, and its row.
fn step_and_row<'a>(plan: &'a Plan, rows: &'a [Row], id: StepId) -> Option<(&'a Step, &'a Row)> {
    let step = plan.step(id)?;
    let row = step.row.existing()?;
    Some((step, rows.iter().find(|other| other.id == *row)?))
}

/// Builds an event for each decision: who made it, about which resource, and when.
pub(crate) fn events(
    plan: &Plan,
    rows: &[Row],
    decisions: &[Decision],
    operation: &OperationId,
    actor: &ActorId,
    now: Timestamp,
) -> Vec<Event> {
    let event = |(id, adopt): &Decision| {
        let (step, row) = step_and_row(plan, rows, *id)?;
        let native_id = adopt.as_ref().map(|(native_id, _)| native_id.clone());
        let verb = if native_id.is_some() { "adopted" } else { "discarded" };
        Some(Event {
            sequence: 0,
            at: now,
            operation: operation.clone(),
            stack: step.stack.clone(),
            subject: Some(EventSubject {
                row: row.id.clone(),
                label: step.label.clone(),
                type_name: row.intent.as_ref().map_or(&step.type_name, |intent| &intent.type_name).clone(),
                step: step.id,
            }),
            action: EventAction::Decide,
            status: EventStatus::Succeeded,
            native_id,
            failure: None,
            attempt: None,
            note: Some(format!("{verb} by {actor}")),
        })
    };
    decisions.iter().filter_map(event).collect()
}

/// The operation's claims on existing objects: those adopted by a decision, and those adopted by the plan.
pub(crate) fn claims(
    plan: &Plan,
    rows: &[Row],
    minted: &[RowId],
    decisions: &[Decision],
    elsewhere: &BTreeMap<StepId, Vec<RowId>>,
) -> Vec<Claim> {
    let claim = |step: StepId, row: &RowId, native_id: &NativeId, type_name: TypeName| Claim {
        row: row.clone(),
        object: OwnedObject { native_id: native_id.clone(), type_name },
        elsewhere: elsewhere.get(&step).cloned().unwrap_or_default(),
    };
    let decided = decisions.iter().filter_map(|(id, adopt)| {
        let (native_id, _) = adopt.as_ref()?;
        let (_, row) = step_and_row(plan, rows, *id)?;
        let type_name = row.intent.as_ref().map(|intent| intent.type_name.clone())?;
        Some(claim(*id, &row.id, native_id, type_name))
    });
    let planned = plan.steps.iter().filter_map(|step| {
        let Action::Adopt { native_id } = &step.action else { return None };
        let row = step.row.id(minted)?;
        Some(claim(step.id, row, native_id, step.type_name.clone()))
    });
    decided.chain(planned).collect()
}

/// The error for a claim that the store rejected, naming the step that made the claim.
pub(crate) fn not_claimed(plan: &Plan, minted: &[RowId], row: &RowId) -> Option<BeginError> {
    let is_for_row = |step: &&Step| step.row.id(minted) == Some(row);
    let adopts = |step: &&Step| matches!(step.action, Action::Resolve | Action::Adopt { .. });
    let step = plan.steps.iter().filter(adopts).find(is_for_row)?.id;
    Some(BeginError::NotAdoptable { step, failure: Some(already_managed()) })
}

fn already_managed() -> Failure {
    Failure::new(ErrorCode::ValidationFailed, "another resource manages it")
}

/// The latest time at which the effect of a call can become visible.
fn effect_deadline(not_after: Timestamp, capabilities: Option<&TypeCapabilities>) -> Timestamp {
    not_after.plus(capabilities.map_or(0, |found| found.settle_millis))
}
