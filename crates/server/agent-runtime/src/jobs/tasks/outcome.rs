//! Stores the outcome of an attempt at a workflow task's action, and takes the transition that follows from it.
//!
//! The action is the agent, tool or orchestration that a task's state runs.

use super::dispatch::{Step, data, mapped};
use super::moves;
use crate::jobs::lease::after;
use crate::jobs::limits::{DEEPEST, abridged, cut};
use crate::{Code, Error, Record, Result, StoredCaller, Tx, logic};
use formwork_model::{ErrorCode, Json, depth};
use formwork_platform::work::tasks::{
    self, Action, Attempt, Automation, Cause, Move, Mover, Principal, Target, TaskState, WorkflowVersion,
};
use serde::Deserialize;
use serde_json::json;
use std::time::Duration;

/// The most bytes of a result.
const LARGEST: usize = 1 << 20;
/// A run's end wakes its task. The task stays in the queue meanwhile, so that a restore pauses it.
const RUN_CHECK: Duration = Duration::from_secs(3600);

/// The system part of a run that has ended.
#[derive(Deserialize)]
struct EndedRun {
    status: String,
    #[serde(default)]
    state: Json,
    error: Option<Failure>,
    /// The decision that ended a branch, so that its work was not done.
    refusal: Option<String>,
}

#[derive(Deserialize)]
struct Failure {
    message: Option<String>,
}

/// A task whose attempt has an outcome to store.
struct Settling {
    task: Record,
    task_state: TaskState,
    action: Action,
    cause: Cause,
}

/// Stores the outcome of an attempt, and then waits, retries or takes a transition. This ends the claim on the task.
pub(super) fn settle(tx: &mut Tx<'_>, task: &Record, step: Step) -> Result<()> {
    let task_state = TaskState::from_task(task)?;
    let action = WorkflowVersion::load(tx.raw, tx.env.key, task)?.action(&task_state.state).ok().flatten();
    let action =
        action.ok_or_else(|| Error::internal(format!("the state of '{}' has no action", task.id)))?;
    let tool_id =
        if let Target::Tool { tool_id, .. } = &action.dispatch.target { Some(tool_id.clone()) } else { None };
    let mut settling =
        Settling { task: task.clone(), task_state, action, cause: Cause { tool_id, ..Cause::default() } };
    tx.wake();
    match step {
        Step::Done { result, generation_id } => {
            settling.cause.generation_id = generation_id;
            settling.complete(tx, result)
        }
        Step::Started => settling.follow_run(tx),
        Step::Waits { generation_id, approvals, pause } => {
            settling.cause.generation_id = generation_id;
            settling.task_state.approvals = approvals;
            settling.wait(tx, pause)
        }
        Step::Failed { error, is_final } => {
            // A failure after approvals may name no generation, so fall back to the one that asked for them.
            let waited = if is_final {
                settling.task_state.active_dispatch.as_ref().and_then(|dispatch| dispatch.id.clone())
            } else {
                None
            };
            settling.cause.generation_id = error.meta["generation_id"].as_str().map(str::to_owned).or(waited);
            settling.fail(tx, &error, is_final)
        }
    }
}

/// Returns an error of the request or data as `Ok`, to be recorded. An internal error stays `Err`, and aborts the
/// transaction.
fn unless_internal(error: Error) -> Result<Error> {
    if error.code == ErrorCode::InternalError.as_str() { Err(error) } else { Ok(error) }
}

impl Settling {
    /// Checks the action's orchestration run, and keeps waiting, completes or fails accordingly.
    fn follow_run(mut self, tx: &mut Tx<'_>) -> Result<()> {
        let id = self.task_state.awaited_run().unwrap_or_default().to_owned();
        let run = tx.find(&self.task.project, "orchestration_run", &id)?;
        self.cause.orchestration_run_id = Some(id.clone());
        let (status, why) = match run {
            Some(run) if !tasks::has_ended(&run) => return self.wait(tx, RUN_CHECK),
            Some(run) => match run.system_part()? {
                EndedRun { status, refusal: Some(refusal), .. } if status == "succeeded" => {
                    (refusal, Some("no edge handles that decision, so the work was not done".to_owned()))
                }
                EndedRun { status, state, .. } if status == "succeeded" => return self.complete(tx, state),
                EndedRun { status, error, .. } => (status, error.and_then(|error| error.message)),
            },
            None => ("deleted".to_owned(), None),
        };
        let why = why.map_or_else(|| ".".to_owned(), |why| format!(": {why}"));
        let error = Error::new(Code::TaskActionFailed, format!("Run '{id}' ended as {status}{why}"));
        // A run that a person has cancelled must not be started again.
        self.fail(tx, &error.with("orchestration_run_id", id), status != "failed")
    }

    /// Stores the task's state, with this status of the latest attempt. Any claim ends.
    fn save(&mut self, tx: &mut Tx<'_>, status: Automation) -> Result<()> {
        if let Some(dispatch) = &mut self.task_state.active_dispatch {
            dispatch.status = status;
            dispatch.id =
                self.cause.generation_id.clone().or_else(|| self.cause.orchestration_run_id.clone());
        }
        if status != Automation::Running {
            self.task_state.approvals.clear();
        }
        self.task.object = self.task_state.save(tx.raw, tx.env, &self.task)?;
        Ok(self.task_state.schedule(tx.raw, &self.task.id)?)
    }

    /// Keeps the attempt running, and checks it again after `pause`.
    fn wait(mut self, tx: &mut Tx<'_>, pause: Duration) -> Result<()> {
        let due = after(tx.now()?, pause);
        self.task_state.attempt = self.task_state.attempt.map(|attempt| Attempt { due, ..attempt });
        self.save(tx, Automation::Running)
    }

    /// Emits the event `tasks.<what>`, with `more` added to its data.
    fn announce(&self, tx: &mut Tx<'_>, what: &str, more: Json) -> Result<()> {
        Ok(tasks::announce(tx.raw, tx.env, &self.task, what, more)?)
    }

    /// Records a failed attempt. Schedules a retry if one is allowed, and otherwise takes the `on_failure` transition.
    fn fail(mut self, tx: &mut Tx<'_>, error: &Error, is_final: bool) -> Result<()> {
        let number = self.task_state.attempt.map_or(1, |attempt| attempt.number);
        let shown = error.to_json();
        let message = shown["message"].as_str().unwrap_or_default().to_owned();
        self.task_state.automation_error = shown;
        let retry = if is_final { None } else { self.action.retry };
        if let Some((retry, pause)) = retry.and_then(|retry| Some((retry, retry.pause_after(number)?))) {
            self.task_state.attempt = Some(Attempt { number: number + 1, due: after(tx.now()?, pause) });
            self.save(tx, Automation::Failed)?;
            let Cause { generation_id, orchestration_run_id, .. } = &self.cause;
            let more = json!({
                "attempt": number, "max_attempts": retry.attempts(), "error": message,
                "generation_id": generation_id, "orchestration_run_id": orchestration_run_id,
            });
            return self.announce(tx, "automation_retrying", more);
        }
        self.task_state.attempt = None;
        self.task_state.automation_status = Some(Automation::Failed);
        self.save(tx, Automation::Failed)?;
        let Some(transition) = self.action.on_failure().map(str::to_owned) else { return Ok(()) };
        // The next state clears `automation_error`, so the history keeps it.
        let comment = format!("{}: {}", error.code, cut(&message, 2000));
        let Err(refused) = self.take(tx, &transition, Some(comment)) else { return Ok(()) };
        let more = json!({ "transition": transition, "errorCode": unless_internal(refused)?.code });
        self.announce(tx, "automation_rejected", more)
    }

    /// Stores the result, and takes the matching `on_complete` transition. The action has succeeded, so an error here
    /// is neither retried nor routed to `on_failure`.
    fn complete(mut self, tx: &mut Tx<'_>, result: Json) -> Result<()> {
        let mut data = data(&self.task, &self.task_state);
        let fits = depth(&result) <= DEEPEST && result.to_string().len() <= LARGEST;
        data["result"] = if fits { result } else { abridged(result) };
        self.task_state.last_result = data["result"].clone();
        self.task_state.automation_error = Json::Null;
        self.task_state.attempt = None;
        self.task_state.automation_status = Some(Automation::Completed);
        self.save(tx, Automation::Completed)?;
        let message = format!(
            "The result has more than {LARGEST} bytes or {DEEPEST} levels, so no transition was taken."
        );
        let chosen =
            if fits { self.apply(tx, &data) } else { Err(Error::new(Code::PayloadTooLarge, message)) };
        let (transition, error) = match chosen {
            Ok(None) => return self.announce(tx, "automation_unrouted", json!({ "result": data["result"] })),
            Ok(Some(transition)) => match self.take(tx, &transition, None) {
                Ok(()) => return Ok(()),
                Err(error) => (Some(transition), unless_internal(error)?),
            },
            Err(error) => (None, unless_internal(error)?),
        };
        // No transition could be taken, so the task stays in its state with the reason.
        self.task_state.automation_status = Some(Automation::Unrouted);
        self.task_state.automation_error = error.to_json();
        self.save(tx, Automation::Completed)?;
        let more = json!({ "result": data["result"], "transition": transition, "errorCode": error.code });
        self.announce(tx, "automation_rejected", more)
    }

    /// Makes the `payload_writes`, and returns the transition of the first route that matches.
    fn apply(&mut self, tx: &mut Tx<'_>, data: &Json) -> Result<Option<String>> {
        let writes = mapped(&self.action.dispatch.payload_writes, data)?;
        if writes.values().any(|value| depth(value) > DEEPEST) {
            return Err(Error::wire(ErrorCode::TaskPayloadInvalid, "`payload_writes` are nested too deeply"));
        }
        if !writes.is_empty() {
            self.task.object =
                tasks::write_payload(tx.raw, tx.env, &self.task, &writes, &self.mover()?.actor)?;
        }
        for route in self.action.on_complete.iter().flatten() {
            if route.when.as_ref().map_or(Ok(true), |when| logic::holds(when, data))? {
                return Ok(Some(route.transition.clone()));
            }
        }
        Ok(None)
    }

    /// The author of an automated move: the task's stored caller, marked as automation.
    fn mover(&self) -> Result<Mover> {
        let StoredCaller { actor, .. } = self.task.parse(&self.task_state.caller.0)?;
        Ok(Mover {
            kind: Some(Principal::Automation),
            actor,
            runs_as: None,
            tool_context: None,
            is_machine: true,
        })
    }

    /// Moves the task along a transition, as automation.
    fn take(&self, tx: &mut Tx<'_>, transition: &str, comment: Option<String>) -> Result<()> {
        let transition = transition.to_owned();
        let cause = self.cause.clone();
        moves::take(tx, &self.task, Move { transition, payload: None, comment, by: self.mover()?, cause })
            .map(drop)
    }
}
