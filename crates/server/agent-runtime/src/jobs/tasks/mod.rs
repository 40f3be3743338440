//! The automation of workflows: the action and the stall of a task's state, and transitions that need an approval.
//!
//! The platform moves a task and queues it. [`advance`] then makes one attempt at its action, and `outcome` stores the
//! result and takes the next transition in one transaction.
//!
//! A task moves through the states of a workflow. It stalls if it stays in one state beyond that state's time limit.

mod dispatch;
mod moves;
mod outcome;
mod routes;

pub(crate) use moves::decided;
pub(super) use routes::{kept, routes};

use super::derived_id;
use super::lease::{Lease, until};
use crate::{Code, Record, Result, Runtime, Tx};
use dispatch::{Job, Step};
use formwork_model::{ActorId, ErrorCode, Timestamp};
use formwork_platform::work::tasks::{self, ActiveDispatch, Automation, TaskState, Work, WorkflowVersion};
use serde_json::json;

/// Announces a due stall of a claimed task, makes the attempt that is due, and stores its outcome.
pub(super) async fn advance(runtime: &Runtime, lease: &Lease) -> Result<()> {
    let Some(job) = lease.write(runtime, begin).await? else { return Ok(()) };
    let step = tokio::select! {
        step = Box::pin(dispatch::perform(runtime, &job)) => step,
        fault = stall_meanwhile(runtime, lease, job.task_state.stalls_at) => return fault,
    };
    let step = match step {
        Err(_) if runtime.stopping.is_triggered() => return lease.release(runtime).await,
        // A fault of the store says nothing about the attempt, which is made again when the lease has run out.
        Err(error) if error.transient && error.code == ErrorCode::InternalError.as_str() => {
            return Err(error);
        }
        // After an approval a call may have run, so the failure is not retried.
        Err(error) => Step::Failed { error, is_final: !job.task_state.approvals.is_empty() },
        Ok(step) => step,
    };
    let settled = lease.write(runtime, move |tx, task| outcome::settle(tx, &task, step)).await;
    match (settled, job.task_state.awaited_run()) {
        // The task may have moved on before its run existed, and so without cancelling it.
        (Err(error), Some(run)) if error.is(Code::LeaseLost) => {
            let run = run.to_owned();
            let task = ActorId::from(&*lease.id);
            let cancel = move |tx: &mut Tx<'_>| {
                let is_awaited = !tasks::awaiting(tx.raw, &run)?.is_empty();
                Ok(if is_awaited { Ok(()) } else { tasks::cancel_run(tx.raw, tx.env, &run, &task) }?)
            };
            runtime.write(cancel).await
        }
        (settled, _) => settled,
    }
}

/// Announces a stall that is due, and returns the attempt to make, if there is one.
fn begin(tx: &mut Tx<'_>, task: Record) -> Result<Option<Job>> {
    let now = tx.now()?;
    let task = if TaskState::from_task(&task)?.stalls_at.is_some_and(|due| due <= now) {
        stall(tx, &task)?
    } else {
        task
    };
    let mut task_state = TaskState::from_task(&task)?;
    // The action's run exists already, so only its state needs checking.
    if task_state.awaited_run().map(|run| tx.raw.get(run)).transpose()?.flatten().is_some() {
        return outcome::settle(tx, &task, Step::Started).map(|()| None);
    }
    let machine = WorkflowVersion::load(tx.raw, tx.env.key, &task)?;
    let is_due =
        task_state.awaited_run().is_some() || task_state.attempt.is_some_and(|attempt| attempt.due <= now);
    let due_attempt = if is_due { task_state.attempt } else { None };
    let (Some(attempt), Ok(Some(action))) = (due_attempt, machine.action(&task_state.state)) else {
        task_state.schedule(tx.raw, &task.id)?;
        return Ok(None);
    };
    let key = format!("{}:{}:{}", task.id, task_state.visits, attempt.number);
    let mut task = task;
    // A task that only checks on its approvals keeps the dispatch that asked for them.
    if task_state.approvals.is_empty() {
        let kind = action.dispatch.target.work();
        // The run's id is stored before the run, so that a move can cancel it and a takeover finds it.
        let id = (kind == Work::OrchestrationRun).then(|| derived_id(tx.env.key, "orch_run", &key));
        let id = task_state.awaited_run().map(str::to_owned).or(id);
        let attempt = action.retry.map(|_| attempt.number);
        task_state.active_dispatch = Some(ActiveDispatch { kind, id, status: Automation::Running, attempt });
        task.object = task_state.save(tx.raw, tx.env, &task)?;
    }
    let secrets = machine.secrets_of(&task_state.state);
    Ok(Some(Job { task, task_state, dispatch: action.dispatch, secrets, key }))
}

/// Sends `tasks.stalled`, once for each stay in a state.
fn stall(tx: &mut Tx<'_>, task: &Record) -> Result<Record> {
    let task_state = TaskState { stalls_at: None, ..TaskState::from_task(task)? };
    let object = task_state.save(tx.raw, tx.env, task)?;
    tasks::announce(tx.raw, tx.env, &object, "stalled", json!({ "state": task_state.state }))?;
    tx.wake();
    Ok(Record { object, project: task.project.clone() })
}

/// Announces a stall that becomes due while an attempt runs. It returns only with an error.
async fn stall_meanwhile(runtime: &Runtime, lease: &Lease, due: Option<Timestamp>) -> Result<()> {
    if let Some(due) = due {
        tokio::time::sleep(until(runtime.now(), due)).await;
        lease.write(runtime, |tx, task| stall(tx, &task)).await?;
    }
    std::future::pending().await
}
