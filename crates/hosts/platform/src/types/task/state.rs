//! The part of a task that only the server writes: its workflow state, and the progress of that state's action.

use crate::automation::{
    events::{Event, emit},
    queue::{self, Kind},
};
use crate::definition::Env;
use crate::document::Document;
use crate::rewrite::rewrite;
use crate::view;
use formwork_core_model::{ActorId, InstanceKey, Json, Timestamp};
use formwork_secret::Secret;
use formwork_store_core::{DomainError, DomainTx, StoredObject};
use serde::{Deserialize, Serialize};
use serde_json::{Map, json};

const TOOL_CONTEXT: &str = "tool_context";

/// Whether a task is in a terminal state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Status {
    /// It is not.
    #[default]
    Open,
    /// It is.
    Closed,
}

/// How far the action of a task's state is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Automation {
    /// It runs, or waits for a process or a retry.
    Running,
    /// It gave a result.
    Completed,
    /// Its last attempt failed.
    Failed,
    /// It gave a result, and the transition for that was refused.
    Unrouted,
}

/// The kind of work that an action starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Work {
    /// An agent's generation.
    Generation,
    /// A run of an orchestration.
    OrchestrationRun,
    /// A call of a tool.
    ToolCall,
}

/// The latest attempt of an action.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActiveDispatch {
    /// The kind of its work.
    pub kind: Work,
    /// The generation or run, once it is known.
    pub id: Option<String>,
    /// How far it is.
    pub status: Automation,
    /// Its number, if the action has a `retry`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attempt: Option<u32>,
}

/// The attempt that is to be made or finished.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt {
    /// Its number, from 1.
    pub number: u32,
    /// When a process takes it up.
    pub due: Timestamp,
}

/// The caller as whom a task's actions run. Only the agent runtime decodes it, as its `StoredCaller`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct EncodedCaller(pub Json);

/// A transition that waits for an approval, with what its request brought.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Gate {
    /// The approval.
    pub approval_id: String,
    pub(super) transition: String,
    pub(super) payload: Option<Map<String, Json>>,
    pub(super) caller: EncodedCaller,
    pub(super) tool_context: Json,
}

/// Who moves a task, as guards and the history call it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Principal {
    /// A login, or the owner of the data directory.
    User,
    /// An API key or a created token.
    ApiKey,
    /// The outcome of an action.
    Automation,
    /// A decision on an approval.
    Approval,
}

/// How a task began.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placement {
    /// Its first state.
    pub state: String,
    /// The kind of its creator, if that is known.
    pub principal_kind: Option<Principal>,
    /// Its creator.
    pub principal_id: Option<ActorId>,
}

/// The system part of a task. A member that is missing has its default.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct TaskState {
    /// The version of the workflow that it goes by.
    pub workflow_version: u64,
    /// Its state.
    pub state: String,
    /// Whether that is terminal.
    pub status: Status,
    /// The workflow, while it is open.
    pub open_in: Option<String>,
    /// Why the state's action did not run or failed, or null.
    pub automation_error: Json,
    /// How it began.
    pub placement: Placement,
    /// When it entered its state.
    pub entered_state_at: Option<String>,
    /// How many states it has entered.
    pub visits: u64,
    /// How far the state's action is.
    pub automation_status: Option<Automation>,
    /// The latest attempt.
    pub active_dispatch: Option<ActiveDispatch>,
    /// The attempt that is outstanding.
    pub attempt: Option<Attempt>,
    /// The approvals that the attempt's agent left pending. The attempt ends when their calls have run.
    pub approvals: Vec<String>,
    /// How many moves in a row no person made.
    pub automation_chain_depth: u32,
    /// The result of the last action that gave one.
    pub last_result: Json,
    /// When `tasks.stalled` is due.
    pub stalls_at: Option<Timestamp>,
    /// The transition that waits for an approval.
    pub gate: Option<Gate>,
    /// Who its actions run as, in the form that the runtime stores callers in.
    pub caller: EncodedCaller,
    /// The encrypted tool context, or null.
    pub tool_context: Json,
}

impl TaskState {
    /// The system part of a stored task.
    pub fn from_task(task: &StoredObject) -> Result<Self, DomainError> {
        Self::deserialize(&task.doc["system"]).map_err(|error| DomainError::Fault(Box::new(error)))
    }

    /// The run that the outstanding attempt waits for.
    pub fn awaited_run(&self) -> Option<&str> {
        let dispatch = self.active_dispatch.as_ref()?;
        let waits = dispatch.kind == Work::OrchestrationRun && dispatch.status == Automation::Running;
        if waits { dispatch.id.as_deref() } else { None }
    }

    /// The tool context of the task with this id: an object, or null. `None` if it cannot be decrypted.
    pub fn open_tool_context(&self, key: &InstanceKey, id: &str) -> Option<Secret<Json>> {
        if self.tool_context.is_null() {
            return Some(Secret::new(Json::Null));
        }
        let text = Document::open_text(key, id, TOOL_CONTEXT, &self.tool_context)?;
        serde_json::from_str(text.expose()).ok().map(Secret::new)
    }

    /// Writes it to its task. The task's entry in the queue, and any claim on that, stay as they are.
    pub fn save(
        &self,
        tx: &mut dyn DomainTx,
        env: Env<'_>,
        task: &StoredObject,
    ) -> Result<StoredObject, DomainError> {
        rewrite(tx, env, task, |document| self.write_into(&mut document.system))
    }

    /// Copies the members into a system part, and keeps its other members.
    pub(super) fn write_into(&self, system: &mut Map<String, Json>) {
        if let Json::Object(members) = json!(self) {
            system.extend(members);
        }
    }

    /// Queues the task with this id for its next attempt or its stall, or takes it out of the queue. Any claim ends.
    pub fn schedule(&self, tx: &mut dyn DomainTx, id: &str) -> Result<(), DomainError> {
        match self.attempt.map(|attempt| attempt.due).into_iter().chain(self.stalls_at).min() {
            Some(due) => queue::put(tx, Kind::Task, id, due),
            None => queue::remove(tx, id),
        }
    }
}

/// Encrypts a tool context for the task with this id.
pub(super) fn sealed(key: &InstanceKey, id: &str, context: &Secret<Json>) -> Json {
    Document::seal_text(key, id, TOOL_CONTEXT, &Secret::new(context.expose().to_string()))
}

/// Emits `tasks.<what>`. Its data is `task` and the members of the object `more`.
pub fn announce(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    task: &StoredObject,
    what: &str,
    mut more: Json,
) -> Result<(), DomainError> {
    let Some(project) = &task.project else { return Ok(()) };
    more["task"] = view::shown(env.catalog, task)?;
    let name = &format!("tasks.{what}");
    emit(tx, env, &Event { project, name, resource_type: "task", resource_id: &task.id, data: &more })
        .map(drop)
}
