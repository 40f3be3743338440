//! The wire types of plans and dependency graphs.

use crate::{Detail, SourcePlace};
use formwork_model::{Json, Unabsorbed};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The response to a plan request.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PlanResult {
    /// One change per resource, and one for each object that an earlier operation replaced and left.
    pub changes: Vec<PlanChange>,
    /// The errors that would stop a deploy; absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unauthorized_actions: Vec<UnauthorizedAction>,
    /// Send this as `plan_hash` to deploy exactly this plan or fail.
    pub plan_hash: String,
    /// The warnings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Detail>,
}

/// The planned change to one resource.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PlanChange {
    /// Its stack, where the plan is about several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stack: Option<String>,
    /// Its logical id.
    pub logical_id: String,
    /// Its type.
    pub resource_type: String,
    /// `create`, `update`, `delete` or `no-op`; `replace` if an update is not possible in place; `adopt` if an existing
    /// object is imported. `replace-cleanup` deletes an object that an earlier operation replaced and could not delete, and
    /// `replace-retained` removes it from the state.
    pub action: String,
    /// Its object; absent on a create.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub physical_resource_id: Option<String>,
    /// The properties compared; absent on a delete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diff: Option<PlanDiff>,
    /// The drift that the declaration lacks. Its `status` is `gone`, or `changed` with `properties`: each has a
    /// `name`, whether the declaration changed too (`conflict`), and the `amendments` (`op`, `path`, `value`) that turn
    /// `diff.desired` into the live value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub drift: Option<Unabsorbed>,
    /// Why, from the effect to the change that started it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cause: Vec<CauseLink>,
    /// Where it is declared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<SourcePlace>,
}

/// The properties that a change compares, credentials masked.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PlanDiff {
    /// As declared, after substitution.
    #[schema(value_type = Object)]
    pub desired: Json,
    /// As they are; null where there is nothing to compare.
    #[schema(required, value_type = Option<Object>)]
    pub current: Option<Json>,
}

/// One link of the reason for a change.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CauseLink {
    /// A message for people.
    pub text: String,
    /// Its location in the source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<SourcePlace>,
}

/// An action that the caller may not do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UnauthorizedAction {
    /// On which resource.
    pub logical_id: String,
    /// Of which type.
    pub resource_type: String,
    /// Which action.
    pub action: String,
}

/// The dependency graph of a template or a forma, in the order of creation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Graph {
    /// The resources.
    pub nodes: Vec<GraphNode>,
    /// The dependencies.
    pub edges: Vec<GraphEdge>,
}

/// A resource of a graph.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GraphNode {
    /// Its name in edges, if that is not its logical id: a forma's labels are unique only by stack and type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// Its stack; of a resource of a forma.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stack: Option<String>,
    /// Its logical id.
    pub logical_id: String,
    /// Its type.
    pub resource_type: String,
}

/// A dependency of one resource on another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GraphEdge {
    /// The dependent.
    pub from: String,
    /// The resource that it depends on.
    pub to: String,
    /// The kind of dependency; in a forma: `dependency`, `attachesTo`, `runtimeDependency` or `target`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
}
