//! Moves a task into a workflow state: ends the work of the old state and queues that of the new one. A task's
//! `TaskState` is the server's record of its state and automation, and a `WorkflowVersion` is its workflow.

use super::machine::WorkflowVersion;
use super::state::{
    ActiveDispatch, Attempt, Automation, EncodedCaller, Placement, Principal, Status, TaskState, announce,
    sealed,
};
use super::{AWAITS, transition::Mover};
use crate::automation::{
    approvals::withdraw_all,
    queue::{self, Kind},
};
use crate::body;
use crate::caller::CallerKind;
use crate::definition::Env;
use crate::draft::{self, CHANGED_BY, WriteInput};
use crate::properties::Completeness;
use crate::rewrite::rewrite;
use crate::types::queued;
use crate::view::iso;
use formwork_core_model::{ActorId, ErrorCode, Json, ProjectId, Timestamp};
use formwork_store_core::{DomainError, DomainTx, ListQuery, StoredObject};
use serde_json::json;

/// Creates a task from the body of a request, in a state of its workflow or else in the initial one.
pub fn create(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    project: &ProjectId,
    body: Json,
    state: Option<&str>,
    by: &Mover,
) -> Result<StoredObject, DomainError> {
    let entry = env.catalog.require("task")?;
    let given =
        WriteInput::plain(body::of_create(entry, Some(project), body)?, Completeness::Whole, &by.actor);
    let task = draft::insert(tx, env, entry, None, Some(project), &given)?;
    // Unlike `draft::create`, `insert` has not placed the task or emitted an event.
    place(tx, env, &task.object, state, by)
}

/// Puts a new task into its first state.
pub(crate) fn place(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    task: &StoredObject,
    state: Option<&str>,
    by: &Mover,
) -> Result<StoredObject, DomainError> {
    let machine = WorkflowVersion::load(tx, env.key, task)?;
    let mut task_state = TaskState::from_task(task)?;
    // Otherwise creating a task in a state would bypass the guards that lead to it.
    if let Some(state) = state.filter(|state| machine.is_guarded(state)) {
        let message = format!(
            "A task reaches the state '{state}' only through a guard or an approval. Create it without `state`, and then run \
             `formwork transition-task`."
        );
        return Err(crate::findings::Refusal::new(ErrorCode::TaskTransitionConflict, message).into());
    }
    let state = state.map_or_else(|| machine.initial(), Ok)?;
    task_state.placement =
        Placement { state: state.to_owned(), principal_kind: by.kind, principal_id: by.id().cloned() };
    let task = enter(tx, env, task, task_state, &machine, state, by)?;
    announce(tx, env, &task, "created", json!({}))?;
    if machine.is_terminal(state) {
        announce(tx, env, &task, "closed", json!({}))?;
    }
    Ok(task)
}

/// Puts a task into a state. The work of the state that it leaves ends, and that of the new one is queued.
pub(super) fn enter(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    task: &StoredObject,
    left: TaskState,
    machine: &WorkflowVersion,
    state: &str,
    by: &Mover,
) -> Result<StoredObject, DomainError> {
    let now = tx.now()?;
    let run = left.awaited_run().map(str::to_owned);
    let is_open = !machine.is_terminal(state);
    // The progress of the old state's action is reset. Only the members that are listed below carry over.
    let context = by.tool_context.as_ref().map(|context| sealed(env.key, &task.id, context));
    let mut task_state = TaskState {
        state: state.to_owned(),
        status: if is_open { Status::Open } else { Status::Closed },
        open_in: if is_open {
            task.doc["properties"]["workflow_id"].as_str().map(str::to_owned)
        } else {
            None
        },
        entered_state_at: Some(iso(now)),
        visits: left.visits + 1,
        automation_chain_depth: if by.is_machine { left.automation_chain_depth + 1 } else { 0 },
        stalls_at: if is_open && machine.acts {
            machine.stalled_after(state).map(|millis| now.plus(millis))
        } else {
            None
        },
        caller: by.runs_as.clone().unwrap_or(left.caller),
        tool_context: if is_open { context.unwrap_or(left.tool_context) } else { Json::Null },
        workflow_version: left.workflow_version,
        placement: left.placement,
        last_result: left.last_result,
        ..TaskState::default()
    };
    // A workflow that an upgrade has paused starts no action, and the task says why.
    if machine.acts {
        begin(&mut task_state, machine, now);
    } else if machine.has_on_enter(state) {
        let message = format!(
            "An earlier version stored this workflow, so its actions are paused. Run `formwork resume-automation` to \
             start them for later moves, and `formwork resume-automation --ids '[\"{}\"]'` to run this one.",
            task.id
        );
        task_state.automation_error = json!({ "code": "AUTOMATION_PAUSED", "message": message });
    }
    let entered = rewrite(tx, env, task, |document| {
        task_state.write_into(&mut document.system);
        document.system.insert(CHANGED_BY.to_owned(), json!(by.actor));
    })?;
    // The entry is removed first, since a pause after a restore applied only to the old state's work.
    queue::remove(tx, &task.id)?;
    task_state.schedule(tx, &task.id)?;
    // The run and the approvals of the old state end.
    run.map_or(Ok(()), |run| cancel_run(tx, env, &run, &by.actor))?;
    withdraw_all(tx, env, &left.approvals, "Its task has left the state.")?;
    Ok(entered)
}

/// Makes the first attempt of the state's action due, if it has one.
fn begin(task_state: &mut TaskState, machine: &WorkflowVersion, now: Timestamp) {
    match machine.action(&task_state.state) {
        Ok(None) => {}
        Ok(Some(action)) => {
            let kind = action.dispatch.target.work();
            let status = Automation::Running;
            task_state.automation_error = Json::Null;
            task_state.automation_status = Some(status);
            task_state.active_dispatch =
                Some(ActiveDispatch { kind, id: None, status, attempt: action.retry.map(|_| 1) });
            task_state.attempt = Some(Attempt { number: 1, due: now });
        }
        Err(message) => {
            task_state.automation_status = Some(Automation::Failed);
            task_state.automation_error =
                json!({ "code": ErrorCode::WorkflowValidationFailed.as_str(), "message": message });
        }
    }
}

/// Whether a task is in a state whose action an earlier version, or the pause after it, did not run.
pub fn is_held(task: &StoredObject) -> bool {
    TaskState::from_task(task).is_ok_and(|task_state| {
        task_state.automation_status.is_none() && !task_state.automation_error.is_null()
    })
}

/// Starts the action of a task that [`is_held`], as this caller.
pub fn start_held(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    task: &StoredObject,
    caller: Json,
) -> Result<StoredObject, DomainError> {
    let machine = WorkflowVersion::load(tx, env.key, task)?;
    let mut task_state = TaskState { caller: EncodedCaller(caller), ..TaskState::from_task(task)? };
    begin(&mut task_state, &machine, tx.now()?);
    task_state.schedule(tx, &task.id)?;
    task_state.save(tx, env, task)
}

/// Whether an orchestration run has ended.
pub fn has_ended(run: &StoredObject) -> bool {
    matches!(run.doc["system"]["status"].as_str(), Some("succeeded" | "failed" | "cancelled" | "expired"))
}

/// Cancels a run that a task no longer waits for.
pub fn cancel_run(tx: &mut dyn DomainTx, env: Env<'_>, id: &str, actor: &ActorId) -> Result<(), DomainError> {
    let Some(object) = tx.get(id)?.filter(|run| !has_ended(run)) else { return Ok(()) };
    queued::cancel_as(tx, env, object, actor)
}

/// The tasks that wait for a run or an approval.
pub fn awaiting(tx: &mut dyn DomainTx, id: &str) -> Result<Vec<StoredObject>, DomainError> {
    Ok(tx.list(&ListQuery::of_type("task").linked_to(AWAITS, id).page(1, 0))?.items)
}

/// Queues the task that waits for a run. A claimed task is skipped: its process reads the run before it releases it.
pub(crate) fn wake_those_awaiting(tx: &mut dyn DomainTx, run: &str) -> Result<(), DomainError> {
    for task in awaiting(tx, run)? {
        if queue::get(tx, &task.id)?.is_none_or(|entry| entry.claim.is_none()) {
            queue::push(tx, Kind::Task, &task.id)?;
        }
    }
    Ok(())
}

/// Ends the work of a task that was deleted: its entry in the queue, its run and its approvals.
pub(crate) fn abandon(tx: &mut dyn DomainTx, env: Env<'_>, task: &StoredObject) -> Result<(), DomainError> {
    let task_state = TaskState::from_task(task)?;
    queue::remove(tx, &task.id)?;
    task_state.awaited_run().map_or(Ok(()), |run| cancel_run(tx, env, run, &ActorId::from(&*task.id)))?;
    let mut approvals = task_state.approvals;
    approvals.extend(task_state.gate.map(|gate| gate.approval_id));
    withdraw_all(tx, env, &approvals, "Its task was deleted.")
}

/// Ends the queued work of a task without running it and without an event. The task stays in its state.
pub(crate) fn discard(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    task: &StoredObject,
    error: Json,
    actor: &ActorId,
) -> Result<(), DomainError> {
    let mut task_state = TaskState { stalls_at: None, approvals: Vec::new(), ..TaskState::from_task(task)? };
    let run = task_state.awaited_run().map(str::to_owned);
    if task_state.attempt.take().is_some() {
        task_state.automation_status = Some(Automation::Failed);
        task_state.automation_error = error;
        if let Some(dispatch) = &mut task_state.active_dispatch {
            dispatch.status = Automation::Failed;
        }
    }
    task_state.save(tx, env, task)?;
    queue::remove(tx, &task.id)?;
    run.map_or(Ok(()), |run| cancel_run(tx, env, &run, actor))
}

impl From<CallerKind> for Principal {
    fn from(kind: CallerKind) -> Self {
        match kind {
            CallerKind::User => Self::User,
            CallerKind::ApiKey => Self::ApiKey,
        }
    }
}
