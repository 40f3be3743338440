//! The types that an orchestration run's state machine exchanges with its driver.

use crate::jobs::runs::graph::Decision;
use formwork_model::{Json, Timestamp};
use serde::{Deserialize, Serialize};

/// A node to execute.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::jobs::runs) struct Task {
    pub(crate) node: String,
    pub(crate) attempt: u32,
    /// How often this attempt has slept.
    pub(crate) sleeps: u32,
    pub(crate) input: Json,
    /// The approvals that this attempt has asked for.
    pub(crate) approvals: Vec<String>,
    /// Whether another process was executing it when it stopped or died.
    pub(crate) was_interrupted: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(in crate::jobs::runs) enum WaitKind {
    HumanInput,
    WebhookReceive,
    Approval,
    ChildRun,
}

/// The input, approval or child run that a node waits for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(in crate::jobs::runs) struct RequiredAction {
    #[serde(rename = "type")]
    pub(crate) kind: WaitKind,
    pub(crate) node_id: String,
    pub(crate) prompt: Json,
    pub(crate) context: Json,
    pub(crate) options: Json,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) approval_id: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) expires_at: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) orchestration_run_id: Option<String>,
}

impl RequiredAction {
    /// The approval, the child run or the node that somebody has to attend to.
    pub(crate) fn subject(&self) -> &str {
        self.approval_id.as_ref().or(self.orchestration_run_id.as_ref()).unwrap_or(&self.node_id)
    }
}

/// The result of executing a node. Its artifact is the value that later nodes can read.
#[derive(Debug)]
pub(in crate::jobs::runs) enum NodeOutcome {
    Done(Json),
    /// It has this artifact, and the decision picks its edges.
    Decided(Decision, Json),
    /// The same attempt goes on at this time.
    Sleep(Timestamp),
    /// It waits for input, or goes on when one of these approvals or child runs has ended.
    Await(Box<RequiredAction>, Vec<String>),
}

/// The next step of a run.
#[derive(Debug, PartialEq)]
pub(in crate::jobs::runs) enum Next {
    Execute(Vec<Task>),
    /// Nothing, until the action is answered or the time has come.
    Rest {
        action: Option<Box<RequiredAction>>,
        wake: Option<Timestamp>,
    },
    Succeed {
        output: Json,
    },
    Fail {
        error: Json,
    },
}
