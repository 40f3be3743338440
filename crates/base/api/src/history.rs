//! The wire types of the history: who started an operation and from where, which operation set each property, and the
//! requests to roll a stack back or to rotate a generated value.

#![allow(unused_qualifications, reason = "the schema derive names types by their full paths")]

use crate::{OnDependents, ResourceDrift, Time};
use formwork_model::Json;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// The request header in which a client reports where a change comes from. Its value is a query string with any of
/// `host`, `account`, `commit`, `commit_url`, `dirty`, `file`, `message`, `mcp_client` and `invocation`. A cancel
/// accepts its own `invocation` in place of the id of the running operation that was started with the same one.
pub const SOURCE_HEADER: &str = "formwork-source";

/// The most characters of each value in [`SOURCE_HEADER`]. A server cuts longer ones.
pub const MAX_SOURCE_TEXT: usize = 500;

/// Who started an operation, from where, and why. The client reports `host`, `commit`, `dirty`, `file` and `message`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Provenance {
    /// The user who owns the credential. For a data directory's own token, the account on the client's machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<String>,
    /// The client's machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// The git commit of the source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// Whether the working tree differed from that commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dirty: Option<bool>,
    /// The forma or the template.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    /// The user's description of the change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// The name that a coding assistant gave itself, if it started the operation through `formwork mcp`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mcp_client: Option<String>,
    /// The variables. Secrets read `{"no_echo": true}`. Empty unless the caller may see the plan.
    #[serde(default)]
    #[schema(value_type = Object)]
    pub variables: BTreeMap<String, Json>,
    /// The review that it applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub review_id: Option<String>,
    /// The person who approved that review.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approved_by: Option<String>,
    /// The reason that was given for applying it without the approval that a stack requires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub emergency: Option<String>,
    /// The operation that it rolls back to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback_to: Option<String>,
    /// The generator that it rotates, as `STACK/LABEL`, if it does nothing else.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rotates: Option<String>,
    /// The number of changes of resources that it has made and that were not undone, by action. In a blame, the planned ones.
    #[serde(default)]
    pub changes: BTreeMap<String, u64>,
    /// The same for the objects of Terraform roots and module calls.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub object_changes: BTreeMap<String, u64>,
}

/// The origin of each property of a resource.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Blame {
    /// `STACK/TYPE/LABEL`.
    pub address: String,
    /// The applied properties. The members of objects are listed singly, down to three levels.
    #[serde(default)]
    pub properties: Vec<BlamedProperty>,
    /// The operations that they name, newest first.
    #[serde(default)]
    pub operations: Vec<BlamedOperation>,
    /// The drift since; absent if there is none, or the caller may not plan the stack.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drift: Option<ResourceDrift>,
    /// Whether the object was read for this request. If not, `drift` is that of the last sync.
    #[serde(default)]
    pub live: bool,
    /// When a sync last read the object, if the caller may plan the stack.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub synced_at: Option<Time>,
    /// The objects of a Terraform root or module call, if the caller may plan the stack.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub objects: Vec<BlamedObject>,
}

/// One object of a Terraform root or module call, with its last change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BlamedObject {
    /// Its address there.
    pub address: String,
    /// The operation that last changed it; absent if that was pruned, or the caller may not see it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation_id: Option<String>,
    /// The file that declared it then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    /// The line in that file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<u32>,
}

/// One applied property. Secrets read `{"no_echo": true}`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BlamedProperty {
    /// Its path.
    pub path: String,
    /// The same as a JSON pointer, which is how drift names it.
    pub pointer: String,
    /// Its value.
    #[schema(value_type = Value)]
    pub value: Json,
    /// The operation that set it; absent if that was pruned, or the caller may not see it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation_id: Option<String>,
    /// The value that it replaced; absent if there was none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Value)]
    pub before: Option<Json>,
    /// Whether that value was drift.
    #[serde(default)]
    pub reverted_drift: bool,
    /// The file that declared it then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    /// The line in that file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<u32>,
}

/// An operation that set a property.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BlamedOperation {
    /// Its id.
    pub id: String,
    /// The credential that started it.
    pub actor: String,
    /// When it began.
    pub started_at: Time,
    /// Its circumstances; absent for an operation of an older release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provenance: Option<Provenance>,
}

/// A request to return a stack's resources to their declarations after an earlier operation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Rollback {
    /// The project; the default one if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_id: Option<String>,
    /// The stack's label.
    pub stack: String,
    /// The id of an operation on that stack.
    pub to: String,
    /// The resources to leave as they are now.
    #[serde(default)]
    pub exclude: Vec<String>,
    /// Whether to overwrite drift.
    #[serde(default)]
    pub force: bool,
    /// The resources whose drift may be overwritten without `force`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub force_resources: Vec<String>,
    /// Whether the drifted resources that the rollback does not change are left as they are.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_drift: bool,
    /// How dependents in other stacks are handled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_dependents: Option<OnDependents>,
    /// Whether to only plan.
    #[serde(default)]
    pub simulate: bool,
    /// The approved plan. Any other is rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan_hash: Option<String>,
}

/// A request to give a generator a new value, and to update the resources that use it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Rotation {
    /// The project; the default one if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_id: Option<String>,
    /// The generator: `LABEL`, `STACK/LABEL` or `STACK/TYPE/LABEL`.
    pub generator: String,
    /// Whether to overwrite the drift of those resources.
    #[serde(default)]
    pub force: bool,
    /// Whether to only plan.
    #[serde(default)]
    pub simulate: bool,
    /// The approved plan. Any other is rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan_hash: Option<String>,
}
