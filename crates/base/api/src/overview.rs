//! Views of a project that come from the state alone.

use crate::{DriftStatus, GraphEdge, GraphNode, ResourceDrift, StateEntry, Time};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The stacks and formations of a project.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Overview {
    /// Those that the caller may see, by name.
    pub stacks: Vec<StackOverview>,
    /// How many there are on all pages. Only for a request with `limit` or `offset`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub total: Option<u64>,
    /// The size of the page. Only for such a request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<u64>,
    /// For a request with `names`, in place of `stacks`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<StackName>,
    /// For a request with `names`: the types of their resources, sorted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub types: Vec<String>,
}

/// The name of a stack or a formation.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StackName {
    /// Its name.
    pub name: String,
    /// Its id, if it is a formation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub formation_id: Option<String>,
    /// Whether the caller may plan it, and so see its drift.
    pub may_plan: bool,
}

/// A stack or a formation.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StackOverview {
    /// Its name.
    pub name: String,
    /// Its id, if it is a formation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub formation_id: Option<String>,
    /// Its description.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// The environment that it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
    /// How many resources it has.
    pub resources: u64,
    /// The types of its resources, sorted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub types: Vec<String>,
    /// How many of its resources had drifted at their last sync. Only for a caller who may plan it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drifted: Option<u64>,
    /// The upstreams that have changed a value since it was applied with it. Only for a caller who may plan it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub behind: Vec<crate::ChangedUpstream>,
    /// When a TTL policy destroys it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Time>,
    /// Whether its changes need an approved review.
    pub requires_approval: bool,
    /// Its latest operation that the caller may see.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_operation: Option<LastOperation>,
}

/// The latest operation of a stack.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LastOperation {
    /// Its id.
    pub id: String,
    /// `apply`, `destroy`, `rollback`, `restore`, `rotate`, `state rm` or `state mv`.
    pub command: String,
    /// The state of the stack's part: `NotStarted`, `InProgress`, `Canceling`, `Success`, `Failed`, `Canceled`, `Skipped`, `Undone` or `Stopped`.
    pub state: String,
    /// When it began.
    pub started_at: Time,
}

/// A resource in a list, without its properties.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ResourceOverview {
    /// Its entry in the state.
    #[serde(flatten)]
    #[schema(inline)]
    pub entry: StateEntry,
    /// The drift that its last sync found. Only for a caller who may plan its stack.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drift: Option<ResourceDrift>,
}

/// The references between resources in the state.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StateGraph {
    /// At most 200 resources or types, unless all resources were asked for.
    pub nodes: Vec<StateGraphNode>,
    /// The references.
    pub edges: Vec<GraphEdge>,
    /// How many resources have no node, because of that limit.
    pub omitted: u64,
}

/// A resource, with the id `STACK/TYPE/LABEL`; or all resources of a type, with the id `STACK/TYPE`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StateGraphNode {
    /// Its names.
    #[serde(flatten)]
    #[schema(inline)]
    pub node: GraphNode,
    /// For a type: how many resources it has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub count: Option<u64>,
    /// For a resource: the drift that its last sync found. Only for a caller who may plan its stack.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drift: Option<DriftStatus>,
    /// For a resource: whether its last step failed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub failed: bool,
}
