//! Operations: one run of one plan each.

use crate::{ActorId, ErrorCode, Json, OperationId, PlanHash, ProjectId, StackId, Timestamp};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The kind of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OperationKind {
    /// The first deploy of a stack.
    Create,
    /// A further deploy.
    Update,
    /// The teardown of a stack.
    Delete,
}

/// How far an operation got.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OperationStatus {
    /// Accepted, not begun.
    Pending,
    /// Begun, not finished; also while its process is dead and nobody has recovered it yet.
    Running,
    /// Finished as planned.
    Succeeded,
    /// Finished with a failure, or cancelled.
    Failed,
}

impl OperationStatus {
    /// Whether it will not change any more.
    pub fn is_final(self) -> bool {
        matches!(self, Self::Succeeded | Self::Failed)
    }
}

/// The reason for a failure, in the form in which it is shown.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Failure {
    /// The wire code. A text, since handlers and providers bring their own.
    pub code: String,
    /// One sentence or more.
    pub message: String,
    /// Facts: `logical_id`, `resource_type`, `failures`, …
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub meta: Option<Json>,
}

impl Failure {
    /// A failure without metadata.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code: code.as_str().to_owned(), message: message.into(), meta: None }
    }

    /// Whether the error of a successful operation says that it could not delete a removed resource, or that a plugin has
    /// dropped a declared value. The old object of a replacement does not count: the API specifies that its disposal fails no deploy.
    pub fn fails_command(code: &str, meta: Option<&Json>) -> bool {
        code == ErrorCode::FormationDeleteFailed.as_str()
            || meta.is_some_and(|meta| meta.get("failed_removals").or(meta.get("dropped_values")).is_some())
    }

    /// Sets the metadata.
    #[must_use]
    pub fn meta(mut self, meta: Json) -> Self {
        self.meta = Some(meta);
        self
    }
}

/// The stored record of an operation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OperationRecord {
    /// Its id.
    pub id: OperationId,
    /// The project.
    pub project: ProjectId,
    /// The stacks it holds.
    pub stacks: Vec<StackId>,
    /// Their names when it began, in the same order: a stack may be gone before anybody asks. Records of older
    /// versions have none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<Arc<str>>,
    /// The kind of operation.
    pub kind: OperationKind,
    /// How far it got.
    pub status: OperationStatus,
    /// Who asked for it: recovery runs as them.
    pub actor: ActorId,
    /// The plan it carries out.
    pub plan_hash: PlanHash,
    /// When it began.
    pub started_at: Timestamp,
    /// When it last changed.
    pub updated_at: Timestamp,
    /// When it ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<Timestamp>,
    /// Why it failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<Failure>,
    /// Whether its plan leaves a part of the request undone, as that of an incomplete rollback does.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_incomplete: bool,
}

impl OperationRecord {
    /// Its status as reports give it. An operation whose steps leave a part of its request undone has failed.
    pub fn reported_status(&self) -> OperationStatus {
        let has_error =
            self.failure.as_ref().is_some_and(|own| Failure::fails_command(&own.code, own.meta.as_ref()));
        match self.status {
            OperationStatus::Succeeded if self.is_incomplete || has_error => OperationStatus::Failed,
            status => status,
        }
    }
}
