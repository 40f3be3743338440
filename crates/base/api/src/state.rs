//! The wire types of the state (Formwork's record of the resources that it manages), of its edits, and of stacks'
//! outputs.

use formwork_model::Json;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// One resource in the state. Secrets read `{"no_echo": true}`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StateEntry {
    /// `STACK/TYPE/LABEL`.
    pub address: String,
    /// Its stack.
    pub stack: String,
    /// Its type.
    #[serde(rename = "type")]
    pub type_name: String,
    /// Its label.
    pub label: String,
    /// Its target; empty for a type of the platform.
    pub target: String,
    /// The provider's id; absent until a create is known to have succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// How its last step ended: `pending`, `created`, `updated` or `failed`.
    pub status: String,
    /// `delete`, `retain` or `protect`.
    pub deletion_policy: String,
    /// The properties that were last applied. Only if one address was asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub properties: Option<Json>,
    /// The properties that the provider returned. Present only for a single address and a caller who may plan the stack.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub attributes: Option<Json>,
    /// The objects of a Terraform root or module call. Only in a list, and for a caller who may plan the stack.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub objects: Vec<StateObject>,
}

/// One object of a Terraform root or module call.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StateObject {
    /// Its address there, such as `aws_subnet.private[0]`.
    pub address: String,
    /// The provider's name for its type.
    #[serde(rename = "type")]
    pub type_name: String,
    /// The provider's id, unless that is secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
}

/// A request to change the state without calling a provider.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StateCommand {
    /// The project; the default one if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_id: Option<String>,
    /// The resources, each as `LABEL`, `STACK/LABEL` or `STACK/TYPE/LABEL`.
    pub resources: Vec<String>,
    /// Whether only to plan.
    #[serde(default)]
    pub simulate: bool,
    /// The plan that was approved; another one is rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan_hash: Option<String>,
}

/// A request to give a resource another stack or label without calling a provider.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StateMove {
    /// The project; the default one if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_id: Option<String>,
    /// The resource, as `LABEL`, `STACK/LABEL` or `STACK/TYPE/LABEL`.
    pub source: String,
    /// Its new address in the same form, or `STACK/` to keep the label. A stack that does not exist is created.
    pub destination: String,
    /// Whether `destination` may be `CALL/ADDRESS`, an address in a module call, as `source` may. A server that would take
    /// it for a stack and a label rejects this field.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_name_call: bool,
    /// Whether only to plan.
    #[serde(default)]
    pub simulate: bool,
    /// The plan that was approved; another one is rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan_hash: Option<String>,
}

/// The outputs of one stack.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StackOutputs {
    /// The stack's label.
    pub stack: String,
    /// The values, by name.
    #[schema(value_type = Object)]
    pub outputs: serde_json::Map<String, Json>,
    /// The outputs that have no value, because their source does not exist, is secret, or may not be read by the caller.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unavailable: Vec<String>,
    /// The outputs that are secret. `GET /outputs/secret` returns their values.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub secret: Vec<String>,
    /// The id of the project directory that owns the stack, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_project: Option<String>,
    /// The environment of that project which the stack belongs to, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_environment: Option<String>,
    /// The forma that last changed the stack: relative to that directory, and otherwise absolute.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_file: Option<String>,
}
