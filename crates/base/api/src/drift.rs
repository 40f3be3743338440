//! The wire types of drift checks and syncs. *Drift* is a change that was made to an object outside Formwork, and a
//! *sync* reads the managed objects and records their live values.
//!
//! A *stack* is a group of resources that is applied together.

use crate::{ChangedUpstream, SourcePlace, Time};
use formwork_model::{Json, Path, Unabsorbed};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The drift of a formation since its last deploy.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct FormationDrift {
    /// The formation.
    pub formation_id: String,
    /// Whether drift was found, or cannot be ruled out because an object could not be read.
    pub drifted: bool,
    /// The number of objects that were read.
    pub checked: u64,
    /// The resources that have drifted or could not be read, in the order of the template.
    pub resources: Vec<ResourceDrift>,
    /// Whether something that was to be checked was not read. Absent if everything was.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub incomplete: bool,
    /// The changes of computed attributes that are not drift.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub computed: Vec<ResourceDrift>,
}

/// The drift of a stack since its last apply.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StackDrift {
    /// The stack, by name.
    pub stack: String,
    /// Its id, if it is a formation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub formation_id: Option<String>,
    /// Whether drift was found, or cannot be ruled out because an object could not be read.
    pub drifted: bool,
    /// The number of objects that were read.
    pub checked: u64,
    /// The resources that have drifted or could not be read, by type and label.
    pub resources: Vec<ResourceDrift>,
    /// Whether something that was to be checked was not read. Absent if everything was.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub incomplete: bool,
    /// The changes of computed attributes that are not drift.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub computed: Vec<ResourceDrift>,
    /// The upstreams that have changed a value since the stack was applied with it. Any makes `drifted` true.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub behind: Vec<ChangedUpstream>,
    /// Whether a failed apply has left the stack without resources. That makes `drifted` true.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unapplied: bool,
    /// With `behind`: the forma that the stack was last applied from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_file: Option<String>,
}

/// The drift of a project.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ProjectDrift {
    /// Whether drift was found, or cannot be ruled out because an object could not be read.
    pub drifted: bool,
    /// The stacks and formations that the caller may plan, by name.
    pub stacks: Vec<StackDrift>,
    /// The names of those that were skipped because an operation is changing them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub busy: Vec<String>,
    /// Whether something that was to be checked was not read. Absent if everything was.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub incomplete: bool,
}

/// The member that the graph of a forma has if `last_sync` was asked for.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LastSync {
    /// The declared resources that had drifted at the last sync, or that their schemas say an apply would replace.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub divergences: Vec<ResourceDiff>,
}

/// A declared resource that differs from its stored state.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = Divergence)]
pub struct ResourceDiff {
    /// Its stack.
    pub stack: String,
    /// Its type.
    pub resource_type: String,
    /// Its label.
    pub label: String,
    /// Its declared properties, secrets masked.
    #[schema(value_type = Object)]
    pub declared: Json,
    /// The drift that the declaration does not contain, as in the change of a plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub drift: Option<Unabsorbed>,
    /// The paths of the create-only properties that change.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<Object>)]
    pub replaced_by: Vec<Path>,
    /// Whether an apply would refuse to replace it.
    #[serde(default)]
    pub protected: bool,
}

/// A request to read live objects and record their drift.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Synchronize {
    /// The project; the default one if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_id: Option<String>,
    /// A query that selects the resources, such as `stack:site type:AWS::*`; all if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub query: Option<String>,
}

/// The result of refreshing objects.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Synchronized {
    /// Whether drift was found, or cannot be ruled out because an object could not be read.
    pub drifted: bool,
    /// How many objects answered, those that are gone included.
    pub checked: u64,
    /// The number of unchanged objects.
    pub as_left: u64,
    /// The number of changed objects.
    pub changed: u64,
    /// The number of objects that are gone.
    pub gone: u64,
    /// The number of objects that could not be read.
    pub failed: u64,
    /// The number of skipped resources.
    pub skipped: u64,
    /// The drifted resources, by stack, type and label; at most 1,000.
    pub resources: Vec<StackResourceDrift>,
    /// The number of further differences.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub resources_not_listed: u64,
    /// Why objects were not seen: one for each reason and place.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unseen: Vec<Unseen>,
    /// Whether something that was to be checked was not read. Absent if everything was.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub incomplete: bool,
}

/// A drifted object of a stack.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StackResourceDrift {
    /// The stack, or the formation, by name.
    pub stack: String,
    /// The differences.
    pub drift: ResourceDrift,
}

/// A group of objects that could not be read.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Unseen {
    /// The property that they share: `stack`, `namespace`, `type` or `target`.
    pub what: String,
    /// Its name.
    pub name: String,
    /// How many there are.
    pub resources: u64,
    /// Why they were not seen.
    pub reason: String,
}

/// A stack that a policy acted on.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PolicyActed {
    /// The stack, by name.
    pub stack: String,
    /// The command that does it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command_id: Option<String>,
    /// Why there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// The result of reconciling a stack.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StackReconciled {
    /// The command; none if the stack is as declared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command_id: Option<String>,
}

/// An object that has drifted, or could not be read.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ResourceDrift {
    /// The resource's logical id.
    pub logical_id: String,
    /// Its type.
    pub resource_type: String,
    /// The object.
    pub physical_resource_id: String,
    /// The result of the read.
    pub status: DriftStatus,
    /// The declared properties that were changed; absent where none is known to be.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<DriftChange>,
    /// Why it could not be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The last time that it is known to have been as applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changed_after: Option<Time>,
    /// When a synchronisation first saw it changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_seen_at: Option<Time>,
    /// Where it was declared when it was last applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<SourcePlace>,
    /// In the report of a stack: the patches that its source lacks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub patch: Option<PatchOrigin>,
}

/// The part of a resource's drift that patches have made.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PatchOrigin {
    /// Whether a patch created or adopted the object.
    pub created: bool,
    /// The patched properties. Their changes come first in `changes`.
    pub properties: Vec<String>,
    /// The patches, oldest first, without those that were pruned from the history.
    pub applied: Vec<AppliedPatch>,
}

/// The operation of a patch.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AppliedPatch {
    /// Its id.
    pub operation_id: String,
    /// The person or job that applied it.
    pub author: String,
    /// When it started.
    pub at: Time,
}

/// The result of reading an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum DriftStatus {
    /// It has other properties.
    Changed,
    /// It is gone.
    Gone,
    /// It could not be read.
    Unreadable,
}

/// A declared property that was changed out of band, credentials masked.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct DriftChange {
    /// Which property, as a JSON Pointer.
    pub path: String,
    /// The value after the last deploy; absent if there was none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub was: Option<Json>,
    /// The live value; absent if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub is: Option<Json>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "what serde calls")]
fn is_zero(count: &u64) -> bool {
    *count == 0
}
