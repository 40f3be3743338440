//! The wire types for formae: the requests to apply, destroy, discover and extract, their responses, and the stored
//! stacks, targets and resources.
//!
//! The client evaluates a forma, and sends the result as JSON. A *target* is a provider configuration.

#![allow(unused_qualifications, reason = "the schema derive names types by their full paths")]

use crate::{OnFailure, PlanResult, ResourceDrift};
use formwork_model::Json;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The operation to perform on a forma.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum FormaCommandKind {
    /// Creates or updates the declared resources.
    Apply,
    /// Deletes the declared resources.
    Destroy,
}

/// Whether an apply deletes the resources of its stacks that the forma does not declare.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum FormaMode {
    /// Undeclared resources are deleted.
    Reconcile,
    /// Undeclared resources are kept.
    Patch,
}

/// How resources in other stacks are handled if they depend on one that is replaced or destroyed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum OnDependents {
    /// The request is rejected.
    #[default]
    Abort,
    /// The change cascades to them.
    Cascade,
}

/// A request to apply or destroy a forma. Exactly one of `forma`, `plan` and `query` is required.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct FormaCommand {
    /// The operation to perform.
    pub command: FormaCommandKind,
    /// The project; the default one if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_id: Option<String>,
    /// The evaluated forma, in JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub forma: Option<Json>,
    /// To apply: a plan that an earlier request answered with as `plan_file`, as it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<String>,
    /// To destroy: which resources.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub query: Option<String>,
    /// The places of its values in its source, as the command line sends them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub places: Option<Json>,
    /// To apply a forma: the bytes of the files that it uploads, in Base64, by their names below their targets' working
    /// directories. They are used in place of the server's own files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub uploads: Option<Json>,
    /// Whether undeclared resources are deleted or kept; required to apply a forma.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<FormaMode>,
    /// Whether to only plan.
    #[serde(default)]
    pub simulate: bool,
    /// With `simulate`: whether to return the plan as a string that can be applied later.
    #[serde(default)]
    pub plan_out: bool,
    /// Whether to overwrite drift.
    #[serde(default)]
    pub force: bool,
    /// How undeclared dependents are handled.
    #[serde(default)]
    pub on_dependents: OnDependents,
    /// How a failed step is handled; `keep` by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_failure: Option<OnFailure>,
    /// The approved plan. Any other is rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan_hash: Option<String>,
}

/// The result of a request to apply or destroy a forma.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct FormaAnswer {
    /// The operation to follow; absent where nothing is done.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command_id: Option<String>,
    /// Whether there is anything to do.
    pub changes_required: bool,
    /// The plan.
    pub plan: PlanResult,
    /// The drift that would be overwritten.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub drift: Vec<ResourceDrift>,
    /// The plan as a string that can be applied later, with its secrets encrypted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan_file: Option<String>,
}

/// A request for the dependency graph of a forma.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct GraphForma {
    /// The project; the default one if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_id: Option<String>,
    /// The evaluated forma, in JSON.
    #[schema(value_type = Object)]
    pub forma: Json,
    /// The places of its values in its source, as the command line sends them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub places: Option<Json>,
}

/// A request for the drift of a stack.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct CheckDrift {
    /// The project; the default one if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_id: Option<String>,
    /// The evaluated forma whose root modules are run, in JSON. Without it, their last applied code is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub forma: Option<Json>,
}

/// A resource of a stack, secrets masked.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct FormaResource {
    /// The id of its state entry, or of the record of its discovery.
    pub id: String,
    /// Its label.
    pub label: String,
    /// Its type.
    #[serde(rename = "Type")]
    pub type_name: String,
    /// Its stack.
    pub stack: String,
    /// Its target.
    pub target: String,
    /// The name that groups it with others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// The provider's id.
    #[serde(rename = "NativeID", default, skip_serializing_if = "Option::is_none")]
    pub native_id: Option<String>,
    /// Whether a forma declares it. Discovered resources are in the stack `$unmanaged`.
    pub managed: bool,
    /// The properties as last applied or discovered; absent in a summary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub properties: Option<Json>,
}

/// A stack.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct FormaStack {
    /// Its id.
    #[serde(rename = "ID")]
    pub id: String,
    /// Its label.
    pub label: String,
    /// Its purpose.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// Its policies.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<Object>)]
    pub policies: Vec<Json>,
    /// How many resources it has.
    pub resources: u64,
    /// When it was created.
    pub created_at: crate::Time,
}

/// A target, secrets masked.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct FormaTarget {
    /// Its label.
    pub label: String,
    /// The namespace of the types that live there.
    pub namespace: String,
    /// Its configuration.
    #[schema(value_type = Object)]
    pub config: Json,
    /// Whether resources are discovered there.
    pub discoverable: bool,
    /// When its resources are removed from the state if it stays unreachable; absent if that is not set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub reaping: Option<Json>,
    /// `unknown`, `reachable`, `unreachable`, `reap-pending` or `reaped`.
    pub health: String,
    /// When it last answered a sync or a discovery.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_seen_at: Option<crate::Time>,
    /// When it became unreachable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_unreachable_at: Option<crate::Time>,
}

/// A request to discover unmanaged resources.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Discover {
    /// The project; the default one if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_id: Option<String>,
    /// The target to search; all discoverable ones if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
}

/// The result of a discovery.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct DiscoverAnswer {
    /// The unmanaged resources.
    pub found: Vec<FoundResource>,
    /// The types that could not be listed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<LeftOut>,
    /// Whether something that was to be checked was not read. Absent if everything was.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub incomplete: bool,
    /// The extent of the scan of each target.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub targets: Vec<crate::ScannedTarget>,
}

/// An unmanaged resource, with secrets masked.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct FoundResource {
    /// A suggested label. Declaring it with this label or with its id imports it.
    pub label: String,
    /// Its type.
    #[serde(rename = "Type")]
    pub type_name: String,
    /// The target.
    pub target: String,
    /// The provider's id.
    #[serde(rename = "NativeID")]
    pub native_id: String,
    /// Its properties.
    #[schema(value_type = Object)]
    pub properties: Json,
}

/// A type that could not be listed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct LeftOut {
    /// The type.
    #[serde(rename = "Type")]
    pub type_name: String,
    /// The target.
    pub target: String,
    /// The reason.
    pub reason: String,
}

/// A forma generated from existing resources.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ExtractedForma {
    /// Its files, the main one first.
    pub files: Vec<ExtractedFile>,
    /// The details that it omits or only approximates.
    pub reports: Vec<ExtractReport>,
    /// The schema packages that it imports, by the names that it imports them by.
    pub packages: Vec<String>,
    /// The URI of each package, if the schema location is `remote`.
    #[serde(default, skip_serializing_if = "std::collections::BTreeMap::is_empty")]
    pub published: std::collections::BTreeMap<String, String>,
}

/// An extracted forma, and the versions of providers that it is written for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ExtractAnswer {
    /// The forma.
    #[serde(flatten)]
    pub forma: ExtractedForma,
    /// The version of each of its packages whose provider is installed in several.
    #[serde(default, skip_serializing_if = "std::collections::BTreeMap::is_empty")]
    pub provider_versions: std::collections::BTreeMap<String, String>,
}

/// A file of a forma.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ExtractedFile {
    /// Its path, relative to where the forma is.
    pub path: String,
    /// Its text.
    pub text: String,
}

/// A detail that the generated forma omits or only approximates.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ExtractReport {
    /// The label of the resource, stack, target or policy.
    pub label: String,
    /// The type of a resource.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub type_name: Option<String>,
    /// The stack of a resource.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stack: Option<String>,
    /// Which property it is about; absent if the whole thing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// The kind of loss. With `would-replace`, `would-delete` or `invalid`, the forma is not safe to apply as it is.
    #[schema(
        pattern = "^(left-out|unreadable|gone|property-left-out|secret|renamed|untyped|differs|would-replace|would-delete|invalid)$"
    )]
    pub loss: String,
    /// The property of the forma, or the parameter of the template, as which a secret must be given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub property: Option<String>,
    /// The reason.
    pub message: String,
}

/// A policy of stacks.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub struct FormaPolicy {
    /// Its label; a stack's own needs none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    /// Its type; absent for one that stacks only refer to.
    #[serde(rename = "Type", default, skip_serializing_if = "Option::is_none")]
    pub type_name: Option<String>,
    /// Its content.
    #[schema(value_type = Object)]
    pub config: Json,
    /// The stacks that have it, by label.
    pub attached_stacks: Vec<String>,
}
