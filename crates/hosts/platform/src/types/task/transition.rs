//! Moving a task from one state to another. Requests, actions and approvals all pass through [`transition`].

use super::entering::enter;
use super::machine::WorkflowVersion;
use super::state::{EncodedCaller, Gate, Principal, Status, TaskState, announce, sealed};
use super::{guard_context, history, resolve_alias};
use crate::definition::{Act, Env};
use crate::document::Document;
use crate::draft::{self, WriteInput};
use crate::findings::Refusal;
use crate::json_logic;
use crate::properties::Completeness;
use crate::route::ActionField;
use crate::view::representation;
use formwork_core_model::{ActorId, ErrorCode, Json, Kind};
use formwork_secret::Secret;
use formwork_store_core::{DomainError, DomainTx, StoredObject};
use serde_json::{Map, json};

/// The operation that moves a task.
pub(super) const OPERATION: &str = "TransitionTask";

/// The fields of its body.
pub(super) static FIELDS: [ActionField; 4] = [
    ActionField::required("transition", Kind::String, "Which way to go."),
    ActionField::optional(
        "payload",
        Kind::Object,
        "Changes to the payload, by key. Guards read the changed payload.",
    ),
    ActionField::optional("comment", Kind::String, "Why, for the history."),
    ActionField::optional("note", Kind::String, "Another name for `comment`."),
];

/// Who creates or moves a task.
#[derive(Clone)]
pub struct Mover {
    /// Their kind, if it is known.
    pub kind: Option<Principal>,
    /// The user or key; for an action, the one that it ran as.
    pub actor: ActorId,
    /// Who later actions run as. `None` keeps the task's.
    pub runs_as: Option<EncodedCaller>,
    /// The tool context of later actions. `None` keeps the task's.
    pub tool_context: Option<Secret<Json>>,
    /// Whether an action or a tool makes the move, which lengthens the task's chain.
    pub is_machine: bool,
}

impl Mover {
    /// A caller of a server without the runtime.
    pub(crate) fn without_runtime(kind: Option<Principal>, actor: &ActorId, task: &StoredObject) -> Self {
        let runs_as = Some(EncodedCaller(json!({ "actor": actor, "project": task.project })));
        Self { kind, actor: actor.clone(), runs_as, tool_context: None, is_machine: false }
    }

    /// The `principal.id` of guards. An action has none, so it never passes for the user whom it runs as.
    pub(super) fn id(&self) -> Option<&ActorId> {
        (self.kind != Some(Principal::Automation)).then_some(&self.actor)
    }
}

/// A request to take a transition.
#[derive(Clone)]
pub struct Move {
    /// The transition's name.
    pub transition: String,
    /// Members to write to the payload.
    pub payload: Option<Map<String, Json>>,
    /// Why, for the history.
    pub comment: Option<String>,
    /// Who asks.
    pub by: Mover,
    /// The work whose outcome it is.
    pub cause: history::Cause,
}

/// The outcome of a [`Move`] that is not refused.
pub enum Moved {
    /// The task, in its new state.
    Done(StoredObject),
    /// Nothing was written, because the transition to this state needs an approval: file one, and call `hold`.
    NeedsApproval(String),
}

/// Handles `POST …/transitions` on a server without the agent runtime, which cannot ask for approvals.
pub(super) fn act(tx: &mut dyn DomainTx, act: &Act<'_>) -> Result<Json, DomainError> {
    let mut body = act.body.clone();
    body.retain(|_, value| !value.is_null());
    resolve_alias(&mut body, "note", "comment")?;
    let text = |name: &str| body.get(name).and_then(Json::as_str).map(str::to_owned);
    let request = Move {
        transition: text("transition").unwrap_or_default(),
        payload: body.get("payload").and_then(Json::as_object).cloned(),
        comment: text("comment"),
        by: Mover::without_runtime(Some(act.actor_kind.into()), act.actor, &act.object),
        cause: history::Cause::default(),
    };
    if let Moved::Done(task) = transition(tx, act.env, &act.object, &request)? {
        return representation(act.entry, &task);
    }
    let message = format!(
        "Transition '{}' requires approval, which a server without agents cannot ask for.",
        request.transition
    );
    Err(conflict(
        &WorkflowVersion::load(tx, act.env.key, &act.object)?,
        &TaskState::from_task(&act.object)?,
        message,
    ))
}

/// The refusal of a transition, with the task's state and the transitions that are possible from it.
fn conflict(machine: &WorkflowVersion, task_state: &TaskState, message: String) -> DomainError {
    let can_move = task_state.status == Status::Open && task_state.gate.is_none();
    let possible = if can_move { machine.leading_from(&task_state.state) } else { Vec::new() };
    let meta = json!({ "state": task_state.state, "possible": possible });
    Refusal::new(ErrorCode::TaskTransitionConflict, message).meta(meta).into()
}

/// Takes a transition. A refusal comes before any write, so a caller may go on with its transaction.
pub fn transition(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    task: &StoredObject,
    request: &Move,
) -> Result<Moved, DomainError> {
    let machine = WorkflowVersion::load(tx, env.key, task)?;
    let task_state = TaskState::from_task(task)?;
    let id = &task.id;
    let name = &*request.transition;
    let from = task_state.state.clone();
    let Some(definition) = machine.transition(name) else {
        let workflow = task.doc["properties"]["workflow_id"].as_str().unwrap_or_default();
        let message =
            format!("Workflow '{workflow}' has no transition '{name}' at version {}.", machine.version());
        return Err(Refusal::new(ErrorCode::TaskTransitionNotFound, message).into());
    };
    // The task must be open, wait for no approval (its gate), and be in a state that the transition leaves.
    let problem = match &task_state.gate {
        _ if task_state.status == Status::Closed => Some(format!("Task '{id}' is closed, in state '{from}'.")),
        Some(Gate { transition, approval_id, .. }) => Some(format!(
            "Task '{id}' waits for the approval of '{transition}'. Approve or reject '{approval_id}' first."
        )),
        None if !definition.from.contains(&&*from) => {
            Some(format!("Task '{id}' is in state '{from}', which '{name}' does not lead from."))
        }
        None => (definition.requires_approval && !machine.acts).then(|| {
            format!(
                "Transition '{name}' requires approval, and an earlier version stored its workflow. Run `formwork \
                 resume-automation` to enable its approvals."
            )
        }),
    };
    if let Some(message) = problem {
        return Err(conflict(&machine, &task_state, message));
    }
    history::check_comment(request.comment.as_deref())?;
    let mut properties =
        Document::from_object(task)?.open_whole(env.key, &task.id)?.properties.expose().clone();
    // The guard reads the changed payload, which is not stored yet.
    if let Some(changes) = &request.payload {
        properties["payload"] = merged(&properties, changes);
        machine.check_payload(&properties["payload"])?;
    }
    // The guard is not evaluated yet: `approve` comes through here again, and it is evaluated then.
    if definition.requires_approval && request.by.kind != Some(Principal::Approval) {
        return Ok(Moved::NeedsApproval(definition.to.to_owned()));
    }
    let verdict = definition
        .guard
        .map(|guard| json_logic::holds(guard, &guard_context::build(id, &properties, &task_state, request)));
    let problem = match verdict {
        None | Some(Ok(true)) => None,
        Some(Ok(false)) => Some("does not hold".to_owned()),
        Some(Err(unevaluated)) => Some(format!("could not be evaluated: {unevaluated}")),
    };
    if let Some(problem) = problem {
        let message = format!("The guard of transition '{name}' for task '{id}' {problem}.");
        return Err(Refusal::new(ErrorCode::TaskGuardRejected, message).into());
    }
    // The writes begin here, after all checks.
    let task = match &request.payload {
        Some(changes) => &write_payload(tx, env, task, changes, &request.by.actor)?,
        None => task,
    };
    let task = enter(tx, env, task, task_state, &machine, definition.to, &request.by)?;
    let entry = history::Entry { transition: Some(name), from_state: &from, to_state: definition.to };
    entry.write(tx, env, &task, request.comment.as_deref(), &request.by, &request.cause)?;
    announce(tx, env, &task, "transitioned", json!({ "transition": name, "fromState": from }))?;
    if machine.is_terminal(definition.to) {
        announce(tx, env, &task, "closed", json!({}))?;
    }
    Ok(Moved::Done(task))
}

/// A task's payload with these members written over it.
fn merged(properties: &Json, changes: &Map<String, Json>) -> Json {
    let mut payload = properties["payload"].as_object().cloned().unwrap_or_default();
    payload.extend(changes.clone());
    payload.into()
}

/// Writes members of a task's payload, by the same rules as any change of it.
pub fn write_payload(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    task: &StoredObject,
    changes: &Map<String, Json>,
    actor: &ActorId,
) -> Result<StoredObject, DomainError> {
    let payload =
        merged(Document::from_object(task)?.open_whole(env.key, &task.id)?.properties.expose(), changes);
    let given = WriteInput::plain(json!({ "payload": payload }), Completeness::Partial, actor);
    draft::update(tx, env, env.catalog.require(&task.type_name)?, task.clone(), &given, &[])
}

/// Makes a task wait for an approval. Nothing that the request brings takes effect before it is approved.
pub fn hold(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    task: &StoredObject,
    request: Move,
    approval_id: String,
) -> Result<StoredObject, DomainError> {
    let task_state = TaskState::from_task(task)?;
    let Move { transition, payload, by, .. } = request;
    let context = by.tool_context.map(|context| sealed(env.key, &task.id, &context));
    let gate = Gate {
        approval_id,
        transition,
        payload,
        caller: by.runs_as.unwrap_or_else(|| task_state.caller.clone()),
        tool_context: context.unwrap_or_else(|| task_state.tool_context.clone()),
    };
    TaskState { gate: Some(gate), ..task_state }.save(tx, env, task)
}

/// The mover for a decision on an approval.
fn decider(actor: &ActorId) -> Mover {
    let kind = Some(Principal::Approval);
    Mover { kind, actor: actor.clone(), runs_as: None, tool_context: None, is_machine: false }
}

/// Takes the transition that a task waits with. Later actions run as whoever asked for it, not as the
/// approver. If the transition is refused by now, the task stays, and its history and an event say why.
pub fn approve(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    task: &StoredObject,
    approver: &ActorId,
) -> Result<(), DomainError> {
    let mut task_state = TaskState::from_task(task)?;
    // The wait is cleared and stored first, because `transition` refuses a task that waits.
    let Some(gate) = task_state.gate.take() else { return Ok(()) };
    let task = task_state.save(tx, env, task)?;
    let context =
        TaskState { tool_context: gate.tool_context, ..task_state }.open_tool_context(env.key, &task.id);
    let request = Move {
        transition: gate.transition,
        payload: gate.payload,
        comment: Some(format!("Approved with {}.", gate.approval_id)),
        by: Mover { runs_as: Some(gate.caller), tool_context: context, ..decider(approver) },
        cause: history::Cause::default(),
    };
    let Err(error) = transition(tx, env, &task, &request) else { return Ok(()) };
    let DomainError::Refused { code, message, .. } = error else { return Err(error) };
    release(
        tx,
        env,
        &task,
        &format!("Approved with {}, but not taken: {message}", gate.approval_id),
        approver,
    )?;
    announce(
        tx,
        env,
        &task,
        "approval_failed",
        json!({ "transition": request.transition, "errorCode": code }),
    )
}

/// Ends a task's wait for an approval without moving it, and notes why in its history.
pub fn release(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    task: &StoredObject,
    why: &str,
    actor: &ActorId,
) -> Result<(), DomainError> {
    let task_state = TaskState { gate: None, ..TaskState::from_task(task)? };
    let task = task_state.save(tx, env, task)?;
    let why: String = why.chars().take(history::LONGEST_COMMENT).collect();
    let entry =
        history::Entry { transition: None, from_state: &task_state.state, to_state: &task_state.state };
    entry.write(tx, env, &task, Some(&why), &decider(actor), &history::Cause::default())
}
