//! The context and helpers for executing one node of an orchestration run, whatever its type.

use crate::jobs::lease::{Lease, after};
use crate::jobs::runs::progress::{RequiredAction, Task, WaitKind};
use crate::jobs::runs::spec::Node;
use crate::jobs::starter;
use crate::models::Tokens;
use crate::{Caller, Error, Record, Result, Runtime, logic};
use formwork_model::{Json, Timestamp};

/// One execution of a node.
pub(in crate::jobs::runs) struct Execution<'a> {
    pub(in crate::jobs::runs) runtime: &'a Runtime,
    pub(in crate::jobs::runs) lease: &'a Lease,
    pub(in crate::jobs::runs) run: &'a Record,
    pub(in crate::jobs::runs) node: &'a Node,
    pub(in crate::jobs::runs) task: Task,
    pub(in crate::jobs::runs) state: &'a Json,
    /// The trace of the run's first `agent` node, once there is one.
    pub(in crate::jobs::runs) trace_id: Option<&'a str>,
}

/// The side effects that are stored in the same transaction as a node's result.
#[derive(Default)]
pub(in crate::jobs::runs) struct Effects {
    /// The name and the data of an event to emit.
    pub(in crate::jobs::runs) event: Option<(String, Json)>,
    /// The trace and the tokens of a generation.
    pub(in crate::jobs::runs) generation: Option<(String, Tokens)>,
    /// The approvals that it has asked for.
    pub(in crate::jobs::runs) approvals: Vec<String>,
}

impl Execution<'_> {
    /// The idempotency key. It is the same whenever this attempt is repeated.
    pub(super) fn key(&self) -> String {
        format!("{}:{}:{}", self.run.id, self.node.id, self.task.attempt)
    }

    /// Restores the run's starter with their current permissions, and marks their work as coming from this node.
    pub(super) async fn caller(&self) -> Result<Caller> {
        let mut caller = starter(self.runtime, self.run).await?;
        caller.lineage.orchestration_run_id = Some(self.run.id.clone());
        caller.lineage.node_id = Some(self.node.id.clone());
        caller.lineage.node_attempt = Some(self.task.attempt.into());
        Ok(caller)
    }

    /// The value of a mapping over the state.
    pub(super) fn value(&self, mapping: &Json) -> Result<Json> {
        logic::in_run(mapping, self.state)
    }

    /// Describes the input that the node waits for. `default` is the prompt if `prompt` is null.
    pub(super) fn action(&self, kind: WaitKind, prompt: &Json, default: &str) -> Box<RequiredAction> {
        Box::new(RequiredAction {
            kind,
            node_id: self.node.id.clone(),
            prompt: if prompt.is_null() { default.into() } else { prompt.clone() },
            context: self.task.input.clone(),
            options: self.node.options.clone(),
            approval_id: None,
            expires_at: None,
            orchestration_run_id: None,
        })
    }

    /// The current time plus `duration`. `field` names the node's field in the error.
    pub(super) fn after(&self, field: &str, duration: &str) -> Result<Timestamp> {
        let duration = formwork_core_model::parse_duration(duration).ok_or_else(|| {
            Error::invalid(format!("`{field}` must be a duration such as `500ms`, `5s`, `2h` or `PT5S`"))
        })?;
        Ok(after(self.runtime.now(), duration))
    }
}
