//! Tasks, for the agent runtime, which creates them, runs the actions of their states and moves them.

use crate::registry;
use crate::types::task;
use formwork_core_model::{ActorId, InstanceKey, Json, ProjectId};
use formwork_store_core::{DomainError, DomainTx, StoredObject};
use serde_json::Map;

pub use crate::types::task::{
    Action, ActionSecrets, ActiveDispatch, Attempt, Automation, Cause, Dispatch, EncodedCaller, Gate, Move,
    Moved, Mover, Placement, Principal, Retry, Route, Status, Target, TaskState, Work, WorkflowVersion,
    awaiting, has_ended, is_held, task_data,
};

/// Creates a task from the body of a request, in a state of its workflow or else in the initial one.
pub fn create(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    project: &ProjectId,
    body: Json,
    state: Option<&str>,
    by: &Mover,
) -> Result<StoredObject, DomainError> {
    task::create(tx, registry::catalog(), key, project, body, state, by)
}

/// Starts the action of a task that [`is_held`], as this caller.
pub fn start_held(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    task: &StoredObject,
    caller: Json,
) -> Result<StoredObject, DomainError> {
    task::start_held(tx, registry::catalog(), key, task, caller)
}

/// Cancels a run that a task no longer waits for.
pub fn cancel_run(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    id: &str,
    actor: &ActorId,
) -> Result<(), DomainError> {
    task::cancel_run(tx, registry::catalog(), key, id, actor)
}

/// Takes a transition. A refusal comes before any write, so a caller may go on with its transaction.
pub fn transition(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    task: &StoredObject,
    request: &Move,
) -> Result<Moved, DomainError> {
    task::transition(tx, registry::catalog(), key, task, request)
}

/// Writes members of a task's payload, by the same rules as any change of it.
pub fn write_payload(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    task: &StoredObject,
    changes: &Map<String, Json>,
    actor: &ActorId,
) -> Result<StoredObject, DomainError> {
    task::write_payload(tx, registry::catalog(), key, task, changes, actor)
}

/// Makes a task wait for an approval. Nothing that the request brings takes effect before it is approved.
pub fn hold(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    task: &StoredObject,
    request: Move,
    approval_id: String,
) -> Result<StoredObject, DomainError> {
    task::hold(tx, registry::catalog(), key, task, request, approval_id)
}

/// Takes the transition that a task waits with. Later actions run as whoever asked for it, not as the
/// approver. If the transition is refused by now, the task stays, and its history and an event say why.
pub fn approve(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    task: &StoredObject,
    approver: &ActorId,
) -> Result<(), DomainError> {
    task::approve(tx, registry::catalog(), key, task, approver)
}

/// Ends a task's wait for an approval without moving it, and notes why in its history.
pub fn release(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    task: &StoredObject,
    why: &str,
    actor: &ActorId,
) -> Result<(), DomainError> {
    task::release(tx, registry::catalog(), key, task, why, actor)
}

/// Emits `tasks.<what>`. Its data is `task` and the members of the object `more`.
pub fn announce(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    task: &StoredObject,
    what: &str,
    more: Json,
) -> Result<(), DomainError> {
    task::announce(tx, registry::catalog(), key, task, what, more)
}

impl TaskState {
    /// Writes it to its task. The task's entry in the queue, and any claim on that, stay as they are.
    pub fn save(
        &self,
        tx: &mut dyn DomainTx,
        key: &InstanceKey,
        task: &StoredObject,
    ) -> Result<StoredObject, DomainError> {
        self.store(tx, registry::catalog(), key, task)
    }
}
