//! Triggers and firings as the runtime reads them. Their `input` may hold secrets, and is not part of these types.

use formwork_model::{ActorId, Json};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum TargetType {
    Agent,
    Orchestration,
    Tool,
    Eval,
}

impl TargetType {
    pub(super) fn type_name(self) -> &'static str {
        match self {
            Self::Agent => "agent",
            Self::Orchestration => "orchestration",
            Self::Tool => "tool",
            Self::Eval => "eval",
        }
    }
}

/// The properties of a trigger.
#[derive(Deserialize)]
pub(super) struct Trigger {
    pub(super) target_type: TargetType,
    pub(super) target_id: String,
    pub(super) action: Option<String>,
    pub(super) policy_id: Option<String>,
    pub(super) active: Option<bool>,
}

/// The system part of a trigger.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct TriggerState {
    #[serde(skip_serializing)]
    pub(super) created_by: Option<ActorId>,
    /// The encrypted signing secret.
    #[serde(skip_serializing)]
    pub(super) signing_secret: Json,
    /// A copy of `signing_secret`, made when a request first has a timestamped signature. While the two are equal,
    /// plain signatures are refused.
    pub(super) timed_signatures_of: Json,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Status {
    Pending,
    Running,
    Succeeded,
    Failed,
}

/// The properties of a firing.
#[derive(Deserialize)]
pub(super) struct Firing {
    pub(super) trigger_id: String,
    pub(super) status: Status,
}

/// The system part of a firing that has not ended.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Queued {
    /// The event triggers that led to it, its own last.
    pub(super) causes: Vec<String>,
    pub(super) event: Option<HeldEvent>,
}

/// The event of a firing. Its data joins the input once the trigger's creator is known to be allowed to read it.
#[derive(Deserialize)]
pub(super) struct HeldEvent {
    pub(super) resource_type: String,
    pub(super) resource_id: String,
    pub(super) data: Json,
}

/// The `result` of a firing.
#[derive(Serialize)]
pub(super) struct Fired {
    pub(super) target_type: TargetType,
    pub(super) result_id: Option<String>,
    #[serde(flatten)]
    pub(super) started: Started,
}

/// The fields of a run or an eval run that a firing reports.
#[derive(Serialize, Deserialize)]
pub(super) struct Started {
    pub(super) status: String,
    #[serde(default)]
    pub(super) output: Json,
    /// Why the target failed, or null.
    #[serde(default, skip_serializing)]
    pub(super) error: Json,
}
