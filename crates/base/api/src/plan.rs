//! The wire types of plans and dependency graphs.

use crate::{
    CauseKind, ChangeDetails, ChangeEffect, Detail, ErrorDetail, Lookup, PlanPart, PlanRefresh, PlannedHook,
    RuleChecks, SettingChange, SourcePlace, StackUser, WaitingForma,
};
use formwork_model::{Json, Unabsorbed};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The response to a plan request.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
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
    /// The policies, descriptions and outputs that the plan adds, changes or removes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub settings: Vec<SettingChange>,
    /// Of a plan that is only shown: the errors that applying it would end with, as far as they are known.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refusals: Vec<ErrorDetail>,
    /// The lookups that the forma was evaluated with.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lookups: Vec<Lookup>,
    /// The stacks outside the plan that use values which it changes. Its warnings name them too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub users: Vec<StackUser>,
    /// The resources that the plan has not read. Absent if it was to read all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refresh: Option<PlanRefresh>,
    /// Whether a failure of its apply is restored. The warnings `cannot-be-undone` name the exceptions.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub restores: bool,
    /// Whether a failure of its apply deletes the objects that it has created.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rolls_back: bool,
    /// The hooks that applying it runs, such as those of a Helm chart. Those of one release are in their order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hooks: Vec<PlannedHook>,
    /// How many rules have checked how many changes. Absent if there are no rules.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rule_checks: Option<RuleChecks>,
    /// Of a plan of several formae: their files, upstream first, whether they change or not.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<PlanPart>,
    /// The formae that the plan leaves out. They need another plan once it is applied.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting: Vec<WaitingForma>,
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
    /// Its targets, changed properties and inner changes.
    #[serde(flatten)]
    pub details: ChangeDetails,
    /// The action to show, and whether it destroys data.
    #[serde(flatten)]
    pub effect: ChangeEffect,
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
    /// In a change, the kind of reason: `new`, `replacement`, `property`, `setting`, `drift`, `reference`, `upstream` (a
    /// reason of the resource that the reference leads to) or `other`. A newer server may have others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub kind: Option<CauseKind>,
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
