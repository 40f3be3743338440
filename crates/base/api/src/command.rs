//! The wire types of commands. A command is an operation that applies or destroys a forma.

use crate::{ErrorDetail, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// Commands, newest first.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct CommandStatuses {
    /// The commands.
    pub commands: Vec<CommandStatus>,
    /// Whether there are more than were asked for.
    #[serde(default)]
    pub more: bool,
}

/// A command: one run of one plan.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct CommandStatus {
    /// Its id, which is also its operation's.
    pub command_id: String,
    /// The kind of command, such as `apply` or `destroy`.
    #[schema(pattern = "^(apply|destroy)$")]
    pub command: String,
    /// The origin of the request: a user or a policy.
    #[schema(pattern = "^(user|stack-expirer|auto-reconciler|secret-rotator)$")]
    pub source: String,
    /// Who asked for it.
    pub subject: String,
    /// Its state. An incomplete one, such as a rollback that leaves a resource, has failed. Only its part in one stack can be `Skipped`, `Undone` or `Stopped`.
    #[schema(pattern = "^(NotStarted|InProgress|Canceling|Success|Failed|Canceled|Skipped|Undone|Stopped)$")]
    pub state: String,
    /// When it began.
    pub start_ts: Time,
    /// When it ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end_ts: Option<Time>,
    /// The stacks that it changes and that the caller may see, by name.
    pub stacks: Vec<String>,
    /// Why it failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<ErrorDetail>,
    /// The state of each resource; absent in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resource_updates: Option<Vec<CommandUpdate>>,
    /// `apply`, `destroy`, `rollback`, `restore`, `rotate`, `state rm` or `state mv`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The state of its part in each stack. That is a command's state, or `Skipped`, `Undone` or `Stopped` after a failure in another stack.
    #[serde(default)]
    pub stack_states: BTreeMap<String, String>,
    /// The number of resources in each state of `ResourceUpdates`, and of those that are `Unchanged`; absent in lists.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub resource_counts: BTreeMap<String, usize>,
    /// `state rm` or `state mv`, if the command only edited the state. `Command` is then `destroy` or `apply`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state_edit: Option<String>,
    /// Who started it, from where, and why; absent for a command of an older release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provenance: Option<crate::Provenance>,
}

impl CommandStatus {
    /// Whether all of the request was done.
    pub fn is_success(&self) -> bool {
        self.state == "Success"
    }
}

/// The change to one resource, or to one object of a Terraform root or module call, and its state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct CommandUpdate {
    /// Its stack, by name.
    pub stack_name: String,
    /// Its type.
    pub resource_type: String,
    /// Its label; for an object, `LABEL/ADDRESS`.
    pub resource_label: String,
    /// For an object, its address in its root or module call.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The action (`create`, `update`, `replace`, `delete`, …).
    pub operation: String,
    /// The state of that action. A resource that an incomplete command has not brought to the requested state is `Left`.
    #[schema(pattern = "^(NotStarted|InProgress|Success|Failed|Rejected|Canceled|Undone|Left)$")]
    pub state: String,
    /// The provider's id.
    #[serde(rename = "NativeID", default, skip_serializing_if = "Option::is_none")]
    pub native_id: Option<String>,
    /// Why it failed, was not begun or was left.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error_message: Option<String>,
    /// The reason for a wait, or the result of its undo.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state_message: Option<String>,
    /// The attempt, from 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current_attempt: Option<u32>,
    /// When it began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Time>,
    /// How long it took until it last changed, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub duration: Option<u64>,
}

/// The body of `POST /commands/cancel`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CancelCommands {
    /// The project; the default one if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_id: Option<String>,
    /// Which command, in whichever project.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command_id: Option<String>,
    /// Which commands; the caller's last one if neither is given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub query: Option<String>,
    /// Whether the rollback is skipped too.
    #[serde(default)]
    pub force: bool,
}

/// The commands that were asked to stop.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct CanceledCommands {
    /// Their ids.
    pub command_ids: Vec<String>,
    /// Whether the rollback is skipped too.
    pub forced: bool,
}
